/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos kv: values stored and read from the shell. A store is an object of one value a key. Those
 * named here are found by their name alone: its hash is the object's ID, and their class has one
 * group of targets, which depends on the container's redundancy factor and not on the pool's size.
 */
#include <daos.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "control/daos/daos_moment.h"
#include "control/daos/daos_undo_cmd.h"

#define STORE_DEFAULT "default"
#define HASHED_BIT                                                                                 \
	(1ULL << 31) /* in hi: apart from IDs that containers allocate, which count up from 0 */
#define LIST_NR    1024
#define LIST_BYTES ((1 << 20) + 1024) /* the longest key, and more */
#define READ_BYTES (64 << 10)

struct kv {
	daos_handle_t oh;
	daos_handle_t th; /**< reads the state of --at, or is DAOS_TX_NONE */
	daos_obj_id_t oid;
	char          oid_text[48];
	const char   *key, *value; /**< arguments */
};

struct bytes {
	char  *data;
	size_t len;
};

/* ---- what goes in and out ---- */

/** All of a file, or of standard input. */
static int
read_all(struct cli *cli, const char *path, struct bytes *ret)
{
	bool    std = path == NULL || strcmp(path, "-") == 0;
	int     fd = std ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
	size_t  cap = 0;
	ssize_t got = fd < 0 ? -1 : 1;

	*ret = (struct bytes){0};
	while (got > 0) {
		if (cap - ret->len < READ_BYTES) {
			char *more = realloc(ret->data, cap = 2 * cap + READ_BYTES);

			if (more == NULL) {
				errno = ENOMEM;
				got = -1;
				break;
			}
			ret->data = more;
		}
		do
			got = read(fd, ret->data + ret->len, cap - ret->len);
		while (got < 0 && errno == EINTR);
		ret->len += got > 0 ? got : 0;
	}
	if (got < 0)
		cli_fail(cli, CLI_FAILED, -DER_IO, "%s: %s", std ? "standard input" : path,
			 strerror(errno));
	if (!std && fd >= 0)
		close(fd);
	return got < 0 ? CLI_FAILED : CLI_OK;
}

/** As it is; on a terminal its end can be seen. */
static int
write_all(struct cli *cli, const char *path, const struct bytes *value)
{
	bool  std = path == NULL || strcmp(path, "-") == 0;
	FILE *file = std ? stdout : fopen(path, "we");
	bool  ok = file != NULL && fwrite(value->data, 1, value->len, file) == value->len;

	if (ok && std && isatty(STDOUT_FILENO) &&
	    (value->len == 0 || value->data[value->len - 1] != '\n'))
		fputc('\n', file);
	if (file != NULL && (std ? fflush(file) : fclose(file)) != 0)
		ok = false;
	return ok ? CLI_OK
		  : cli_fail(cli, CLI_FAILED, -DER_IO, "%s: %s", std ? "standard output" : path,
			     strerror(errno));
}

/** Text as a string, what is none as {"base64": ...}. */
static json_t *
json_of(const char *data, size_t len)
{
	json_t *text = json_stringn(len > 0 ? data : "", len);
	char   *base64;

	if (text != NULL || len > INT32_MAX / 2)
		return text;
	base64 = malloc((len + 2) / 3 * 4 + 1);
	if (base64 == NULL)
		return NULL;
	EVP_EncodeBlock((unsigned char *)base64, (const unsigned char *)data, len);
	text = json_pack("{s:s}", "base64", base64);
	free(base64);
	return text;
}

/* ---- the store ---- */

static int
find_store(struct cli *cli, struct kv *kv)
{
	struct daos_cli *s = cli->data;
	const char      *name = cli_get(cli, "store") ?: STORE_DEFAULT;
	XXH128_hash_t    hash;
	int              rc;

	if (cli_has(cli, "oid"))
		return daos_cli_oid(cli, cli_get(cli, "oid"), &kv->oid);
	hash = XXH3_128bits(name, strlen(name));
	kv->oid.lo = hash.low64;
	kv->oid.hi = (hash.high64 & UINT32_MAX) | HASHED_BIT;
	rc = daos_obj_generate_oid(s->coh, &kv->oid, DAOS_OT_KV_HASHED, OC_UNKNOWN,
				   DAOS_OCH_SHD_TINY, 0);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "store", name, rc);
}

static int
open_past(struct cli *cli, struct kv *kv)
{
	struct daos_cli   *s = cli->data;
	struct daos_moment moment;
	int                rc = daos_cli_moment(cli, cli_get(cli, "at"), &moment);

	if (rc != CLI_OK)
		return rc;
	(void)daos_cont_pin_moment(s->coh, moment.dm_epoch, &(uint64_t){0}); /* until the container is closed */
	rc = daos_tx_open_snap(s->coh, moment.dm_epoch, &kv->th, NULL);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "container", s->cont, rc);
}

/** Open the container and the store, and take @arg_nr arguments, of which the last @optional may
 * lack. */
static int
kv_open(struct cli *cli, bool change, int arg_nr, int optional, struct kv *kv)
{
	struct daos_cli *s = cli->data;
	int              rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO,
                               change ? DAOS_COO_RW : DAOS_COO_RO);

	*kv = (struct kv){0};
	if (rc != CLI_OK)
		return rc;
	if (arg_nr > optional && cli_arg(cli, s->arg_first + arg_nr - optional - 1) == NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify a key; see --help");
	if (cli_arg(cli, s->arg_first + arg_nr) != NULL)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "unexpected argument '%s'; see --help",
				cli_arg(cli, s->arg_first + arg_nr));
	kv->key = arg_nr > 0 ? cli_arg(cli, s->arg_first) : NULL;
	kv->value = arg_nr > 1 ? cli_arg(cli, s->arg_first + 1) : NULL;
	if (kv->key != NULL && kv->key[0] == '\0')
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "the key must not be empty");
	rc = find_store(cli, kv);
	if (rc == CLI_OK && cli_has(cli, "at"))
		rc = open_past(cli, kv);
	if (rc != CLI_OK)
		return rc;
	snprintf(kv->oid_text, sizeof(kv->oid_text), "%lu.%lu", kv->oid.hi, kv->oid.lo);
	rc = daos_kv_open(s->coh, kv->oid, change ? DAOS_OO_RW : DAOS_OO_RO, &kv->oh, NULL);
	if (rc == -DER_INVAL)
		return cli_fail(cli, CLI_FAILED, rc, "object %s is not a key-value store", kv->oid_text);
	return rc == 0 ? CLI_OK : daos_cli_error(cli, "object", kv->oid_text, rc);
}

static void
kv_close(struct cli *cli, struct kv *kv)
{
	if (daos_handle_is_valid(kv->th))
		daos_tx_close(kv->th, NULL);
	if (daos_handle_is_valid(kv->oh))
		daos_kv_close(kv->oh, NULL);
	daos_cli_close(cli);
}

static int
kv_error(struct cli *cli, const struct kv *kv, int rc)
{
	if (rc == -DER_NONEXIST)
		return cli_fail(cli, CLI_FAILED, rc, "there is no key '%s'", kv->key);
	if (rc == -DER_EXIST)
		return cli_fail(cli, CLI_FAILED, rc, "key '%s' already exists", kv->key);
	return daos_cli_error(cli, "key", kv->key, rc);
}

static int
print_json(struct cli *cli, const struct kv *kv, size_t size, const struct bytes *value)
{
	json_t *doc = json_pack("{s:s, s:o, s:I}", "oid", kv->oid_text, "key",
				json_of(kv->key, strlen(kv->key)), "size", (json_int_t)size);
	int     rc;

	if (value != NULL)
		json_object_set_new(doc, "value", json_of(value->data, value->len));
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

/* ---- commands ---- */

static int
run_put(struct cli *cli)
{
	struct bytes value = {0};
	struct kv    kv;
	int          err, rc = kv_open(cli, true, 2, 1, &kv);

	if (rc == CLI_OK && kv.value != NULL && cli_has(cli, "file"))
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify either a value or --file, not both");
	else if (rc == CLI_OK && kv.value == NULL)
		rc = read_all(cli, cli_get(cli, "file"), &value);
	if (rc == CLI_OK) {
		size_t len = kv.value != NULL ? strlen(kv.value) : value.len;

		err =
			daos_kv_put(kv.oh, DAOS_TX_NONE, cli_has(cli, "new") ? DAOS_COND_KEY_INSERT : 0,
				    kv.key, len, kv.value ?: value.data, NULL);
		rc = err != 0 ? kv_error(cli, &kv, err) : print_json(cli, &kv, len, NULL);
	}
	free(value.data);
	kv_close(cli, &kv);
	return rc;
}

/** Others may replace it by a longer one between asking for its size and reading it. */
static int
get_value(const struct kv *kv, struct bytes *ret)
{
	daos_size_t size = 0;
	int         rc;

	do {
		rc = daos_kv_get(kv->oh, kv->th, DAOS_COND_KEY_GET, kv->key, &size, NULL, NULL);
		if (rc != 0)
			return rc;
		free(ret->data);
		ret->data = malloc(size + 1);
		if (ret->data == NULL)
			return -DER_NOMEM;
		if (size > 0)
			rc = daos_kv_get(kv->oh, kv->th, DAOS_COND_KEY_GET, kv->key, &size, ret->data, NULL);
	} while (rc == -DER_REC2BIG);
	ret->len = size;
	return rc;
}

static int
run_get(struct cli *cli)
{
	const char  *path = cli_get(cli, "file");
	struct bytes value = {0};
	struct kv    kv;
	int          err, rc = kv_open(cli, false, 1, 0, &kv);

	if (rc == CLI_OK) {
		err = get_value(&kv, &value);
		rc = err != 0 ? kv_error(cli, &kv, err) : CLI_OK;
	}
	if (rc == CLI_OK && (!cli->json || path != NULL))
		rc = write_all(cli, path, &value);
	if (rc == CLI_OK && cli->json)
		rc = print_json(cli, &kv, value.len, path == NULL ? &value : NULL);
	free(value.data);
	kv_close(cli, &kv);
	return rc;
}

static int
run_del(struct cli *cli)
{
	struct kv kv;
	int       err, rc = kv_open(cli, true, 1, 0, &kv);

	if (rc == CLI_OK) {
		err = daos_kv_remove(kv.oh, DAOS_TX_NONE, DAOS_COND_KEY_REMOVE, kv.key, NULL);
		rc = err != 0 ? kv_error(cli, &kv, err) : CLI_OK;
	}
	if (rc == CLI_OK && cli->json)
		rc = daos_cli_json(cli, json_pack("{s:s, s:o}", "oid", kv.oid_text, "key",
						  json_of(kv.key, strlen(kv.key))));
	kv_close(cli, &kv);
	return rc;
}

static void
list_part(struct cli *cli, const daos_key_desc_t *kds, uint32_t nr, const char *keys, json_t *doc)
{
	for (uint32_t i = 0; i < nr; keys += kds[i++].kd_key_len) {
		if (cli->json) {
			json_array_append_new(doc, json_of(keys, kds[i].kd_key_len));
			continue;
		}
		fwrite(keys, 1, kds[i].kd_key_len, stdout);
		fputc(cli_has(cli, "null") ? '\0' : '\n', stdout);
	}
}

static int
list_keys(struct cli *cli, const struct kv *kv, json_t *doc)
{
	daos_key_desc_t *kds = calloc(LIST_NR, sizeof(*kds));
	char            *keys = malloc(LIST_BYTES);
	daos_anchor_t    anchor = {0};
	int              rc = kds == NULL || keys == NULL ? -DER_NOMEM : 0;

	while (rc == 0 && !daos_anchor_is_eof(&anchor)) {
		d_iov_t     iov = {keys, LIST_BYTES, LIST_BYTES};
		d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};
		uint32_t    nr = LIST_NR;

		rc = daos_kv_list(kv->oh, kv->th, &nr, kds, &sgl, &anchor, NULL);
		if (rc == 0)
			list_part(cli, kds, nr, keys, doc);
	}
	free(kds);
	free(keys);
	return rc;
}

static int
run_list(struct cli *cli)
{
	json_t   *doc = json_array();
	struct kv kv;
	int       err, rc = kv_open(cli, false, 0, 0, &kv);

	if (rc == CLI_OK) {
		err = list_keys(cli, &kv, doc);
		rc = err != 0 ? daos_cli_error(cli, "object", kv.oid_text, err) : CLI_OK;
	}
	if (rc == CLI_OK && cli->json)
		rc = daos_cli_json(cli, json_pack("{s:s, s:O}", "oid", kv.oid_text, "keys", doc));
	if (rc == CLI_OK && fflush(stdout) != 0)
		rc = cli_fail(cli, CLI_FAILED, -DER_IO, "standard output: %s", strerror(errno));
	json_decref(doc);
	kv_close(cli, &kv);
	return rc;
}

static int
run_undo(struct cli *cli)
{
	struct kv kv;
	int       rc = kv_open(cli, !cli_has(cli, "dry-run"), 1, 1, &kv);

	if (rc == CLI_OK)
		rc = undo_run_object(cli, kv.oid, kv.key);
	kv_close(cli, &kv);
	return rc;
}

#define STORE_OPTS                                                                                 \
	{"store", 's', CLI_VALUE, "NAME", "use the key-value store with this name"},         \
	{                                                                                          \
		"oid", 'i', CLI_VALUE, "HI.LO", "use the key-value object with this ID, created by a program"        \
	}

static const struct cli_opt put_opts[] = {
	{"file", 'f', CLI_VALUE, "PATH", "read the value from this file; - or no value means standard input"},
	{"new", 'n', CLI_FLAG, NULL, "fail if the key already exists"},
	STORE_OPTS,
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt get_opts[] = {
	{"at", 0, CLI_VALUE, "TIME", "read a snapshot, or the state at a time such as 14:02"},
	{"file", 'f', CLI_VALUE, "PATH", "write the value to a file"},
	STORE_OPTS,
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt list_opts[] = {
	{"at", 0, CLI_VALUE, "TIME", "read a snapshot, or the state at a time such as 14:02"},
	{"null", '0', CLI_FLAG, NULL, "end each key with a NUL byte instead of a newline"},
	STORE_OPTS,
	POOL_CONT_OPTS,
	{0},
};
static const struct cli_opt undo_opts[] = {UNDO_OPTS, STORE_OPTS, POOL_CONT_OPTS, {0}};
static const struct cli_opt del_opts[] = {STORE_OPTS, POOL_CONT_OPTS, {0}};

const struct cli_cmd daos_kv_cmds[] = {
	{"put", "set", "Store a value, or replace it", "<pool> <container> <key> [<value>]", 0, 4, put_opts, .run = run_put},
	{"get", NULL, "Print a value", "<pool> <container> <key>", 0, 3, get_opts, .run = run_get},
	{"list", "ls", "Print the keys", "<pool> <container>", 0, 2, list_opts, .run = run_list},
	{"del", "delete,rm", "Delete a key and its value", "<pool> <container> <key>", 0, 3, del_opts, .run = run_del},
	{"undo", NULL, "Restore a key, or all keys, as at a time or in a snapshot", "<pool> <container> [<key>]", 0, 3, undo_opts,
	 .run = run_undo},
	{0},
};
