/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * daos filesystem: what files are made like, permissions, repairs. A file is named by its path in a mount (--path), or by pool,
 * container and its path in there (--dfs-path).
 */
#include <daos_damage.h>
#include <daos/dfs_lib_int.h>
#include <dfuse_ioctl.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/errno_map.h"
#include "base/text_parse.h"
#include "base/util.h"
#include "control/daos/daos_capture.h"
#include "control/daos/daos_fs_cmd.h"

/* ---- finding the file ---- */

struct target {
	dfs_t      *dfs;
	const char *path; /**< in the container */
	char        dir[PATH_MAX];
	const char *name; /**< after @dir */
};

static int
target_open(struct cli *cli, unsigned cont_flags, struct target *t)
{
	struct daos_cli *s = cli->data;
	bool             by_path = cli_has(cli, "path"), write = !(cont_flags & DAOS_COO_RO);
	int              err, rc;

	if (by_path && (cli_has(cli, "dfs-path") || cli_has(cli, "dfs-prefix")))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"--path already identifies the pool, container and file: use either --path, or a pool and "
				"container with --dfs-path");
	if (!by_path && !cli_has(cli, "dfs-path"))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL,
				"specify the file with --path, or with a pool, a container and --dfs-path");
	rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, cont_flags);
	if (rc != CLI_OK)
		return rc;
	err = dfs_mount(s->poh, s->coh, (write ? O_RDWR : O_RDONLY) | DFS_BALANCED, &t->dfs);
	if (err != 0)
		return daos_cli_errno(cli, "file system of container", s->cont, err);
	if (cli_has(cli, "dfs-prefix"))
		err = dfs_set_prefix(t->dfs, cli_get(cli, "dfs-prefix"));
	t->path = by_path ? s->rel_path : cli_get(cli, "dfs-path");
	if (err != 0 || t->path[0] != '/' || strlen(t->path) >= sizeof(t->dir))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "%s: a path in a container must begin with '/'",
				err != 0 ? cli_get(cli, "dfs-prefix") : t->path);
	return CLI_OK;
}

static void
target_close(struct cli *cli, struct target *t)
{
	if (t->dfs != NULL)
		(void)dfs_umount(t->dfs);
	daos_cli_close(cli);
}

/** Directory and name of what need not be there. */
static void
target_split(struct target *t)
{
	size_t len = strlen(t->path);
	char  *slash;

	while (len > 1 && t->path[len - 1] == '/')
		len--;
	snprintf(t->dir, sizeof(t->dir), "%.*s", (int)len, t->path);
	slash = strrchr(t->dir, '/');
	t->name = t->path + (slash - t->dir) + 1;
	slash[slash == t->dir] = '\0';
}

/* ---- attributes of creation ---- */

struct made_like {
	daos_size_t      chunk_size;
	daos_oclass_id_t cid;
};

/** A file that is not there is made, and made like that. */
static int
create_like(struct target *t, const struct made_like *m)
{
	dfs_obj_t *dir, *obj;
	int        err;

	target_split(t);
	err = dfs_lookup(t->dfs, t->dir, O_RDWR, &dir, NULL, NULL);
	if (err != 0)
		return err;
	err = dfs_open(t->dfs, dir, t->name, S_IFREG | 0664, O_CREAT | O_EXCL | O_RDWR, m->cid, m->chunk_size, NULL, &obj);
	(void)dfs_release(dir);
	return err == 0 ? dfs_release(obj) : err;
}

static int
set_like(struct target *t, enum fs_verb verb, const struct made_like *m)
{
	dfs_obj_t *obj;
	int        err = dfs_lookup(t->dfs, t->path, O_RDWR, &obj, NULL, NULL);

	if (err == ENOENT && verb == FS_SET_ATTR)
		return create_like(t, m);
	if (err != 0)
		return err;
	if (verb == FS_SET_ATTR ? m->cid != 0 : verb != FS_RESET_CHUNK_SIZE)
		err = dfs_obj_set_oclass(t->dfs, obj, 0, m->cid);
	if (err == 0 && (verb == FS_SET_ATTR ? m->chunk_size != 0 : verb != FS_RESET_OCLASS))
		err = dfs_obj_set_chunk_size(t->dfs, obj, 0, m->chunk_size);
	(void)dfs_release(obj);
	return err;
}

/** The mount that was named remembers what the directory was like. */
static void
tell_mount(const char *path)
{
	struct dfuse_mem_query q;
	int                    fd = path == NULL ? -1 : open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	if (fd < 0)
		return;
	(void)!ioctl(fd, DFUSE_IOCTL_DFUSE_EVICT, &q); /* ENOTTY: a link outside of a mount */
	close(fd);
}

int
fs_run_set(struct cli *cli)
{
	enum fs_verb     verb = cli->path[cli->depth - 1]->data;
	struct target    t = {0};
	struct made_like m = {0};
	int              err, rc = CLI_OK;

	if (verb == FS_SET_ATTR)
		rc = daos_cli_chunk_size(cli, &m.chunk_size);
	if (rc == CLI_OK && verb == FS_SET_ATTR)
		rc = daos_cli_oclass(cli, "oclass", &m.cid);
	if (rc == CLI_OK && verb == FS_SET_ATTR && m.chunk_size == 0 && m.cid == 0)
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify --chunk-size, --oclass or both");
	if (rc == CLI_OK)
		rc = target_open(cli, DAOS_COO_RW, &t);
	if (rc == CLI_OK) {
		err = set_like(&t, verb, &m);
		tell_mount(cli_get(cli, "path"));
		if (err == ENOTSUP)
			rc = cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				      "%s is not a directory: the object class of an existing file cannot be changed", t.path);
		else
			rc = err != 0 ? daos_cli_errno(cli, "attributes of", t.path, err) : daos_cli_done(cli);
	}
	target_close(cli, &t);
	return rc;
}

/** If @head is a file of the progressive layout, describes its two objects after the members and lines that public DAOS has. */
static void
add_two_objects(const struct cli *cli, daos_obj_id_t head, json_t *doc)
{
	char          tail_oid[48], head_cls[MAX_OBJ_CLASS_NAME_LEN] = "UNKNOWN";
	daos_obj_id_t tail;

	if (dfs_oid2tail(head, &tail) != 0)
		return;
	snprintf(tail_oid, sizeof(tail_oid), "%llu.%llu", (unsigned long long)tail.hi, (unsigned long long)tail.lo);
	(void)daos_oclass_id2name(daos_obj_id2class(head), head_cls);
	if (!cli->json)
		printf("First Chunk Object Class = %s\nLater Chunks OID = %s\n", head_cls, tail_oid);
	json_object_set_new(doc, "first_chunk_oclass", json_string(head_cls));
	json_object_set_new(doc, "later_chunks_oid", json_string(tail_oid));
}

/** A directory whose class has one group can be listed in several parts only after it has split. */
static void
add_split(const struct cli *cli, const dfs_obj_info_t *info, uint32_t part_nr, json_t *doc)
{
	if ((uint16_t)info->doi_oclass_id != 1 || part_nr <= 1)
		return;
	if (!cli->json)
		printf("Split Over Groups = %u\n", part_nr - 1);
	json_object_set_new(doc, "split_groups", json_integer(part_nr - 1));
}

/** @param part_nr  of a directory: what dfs_obj_anchor_split() has returned */
static int
print_like(struct cli *cli, const dfs_obj_info_t *info, mode_t mode, uint32_t part_nr)
{
	char    oid[48], cls[16] = "UNKNOWN", dir_cls[16] = "UNKNOWN", file_cls[16] = "UNKNOWN";
	json_t *doc;
	int     rc;

	snprintf(oid, sizeof(oid), "%llu.%llu", (unsigned long long)info->doi_oid.hi, (unsigned long long)info->doi_oid.lo);
	(void)daos_oclass_id2name(info->doi_oclass_id, cls);
	(void)daos_oclass_id2name(info->doi_dir_oclass_id, dir_cls);
	(void)daos_oclass_id2name(info->doi_file_oclass_id, file_cls);
	if (!cli->json) {
		printf("OID = %s\nObject Class = %s\n", oid, cls);
		if (S_ISDIR(mode))
			printf("Directory Creation Object Class = %s\nFile Creation Object Class = %s\n", dir_cls, file_cls);
		printf("%s Chunk Size = %llu\n", S_ISDIR(mode) ? "File Creation" : "Object",
		       (unsigned long long)info->doi_chunk_size);
	}
	if (S_ISDIR(mode))
		doc = json_pack("{s:{s:s, s:s}, s:{s:s, s:s, s:I}}", "object", "oid", oid, "oclass", cls, "directory", "dir_oclass",
				dir_cls, "file_oclass", file_cls, "chunk_size", (json_int_t)info->doi_chunk_size);
	else
		doc = json_pack("{s:s, s:s, s:I}", "oid", oid, "oclass", cls, "chunk_size", (json_int_t)info->doi_chunk_size);
	add_two_objects(cli, info->doi_oid, doc);
	add_split(cli, info, part_nr, doc);
	rc = daos_cli_json(cli, doc);
	return rc < 0 ? CLI_OK : rc;
}

int
fs_run_get(struct cli *cli)
{
	struct target  t = {0};
	dfs_obj_info_t info;
	dfs_obj_t     *obj;
	mode_t         mode;
	uint32_t       part_nr = 0;
	int            err, rc = target_open(cli, DAOS_COO_RO, &t);

	if (rc == CLI_OK) {
		err = dfs_lookup(t.dfs, t.path, O_RDONLY, &obj, &mode, NULL);
		if (err == 0) {
			err = dfs_obj_get_info(t.dfs, obj, &info);
			if (err == 0 && S_ISDIR(mode))
				err = dfs_obj_anchor_split(obj, &part_nr, NULL);
			(void)dfs_release(obj);
		}
		rc = err != 0 ? daos_cli_errno(cli, "attributes of", t.path, err) : print_like(cli, &info, mode, part_nr);
	}
	target_close(cli, &t);
	return rc;
}

int
fs_run_chmod(struct cli *cli)
{
	const char   *text = cli_get(cli, "mode");
	struct target t = {0};
	struct stat   st;
	dfs_obj_t    *obj;
	char         *end;
	int           err, rc;

	st.st_mode = (mode_t)strtoul(text, &end, 8);
	if (text[0] < '0' || text[0] > '7' || *end != '\0' || st.st_mode > 07777)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--mode=%s: expected permissions as octal digits, such as 0755", text);
	rc = target_open(cli, DAOS_COO_RW, &t);
	if (rc == CLI_OK) {
		err = dfs_lookup(t.dfs, t.path, O_RDWR, &obj, NULL, NULL);
		if (err == 0) {
			err = dfs_osetattr(t.dfs, obj, &st, DFS_SET_ATTR_MODE);
			(void)dfs_release(obj);
		}
		rc = err != 0 ? daos_cli_errno(cli, "permissions of", t.path, err) : daos_cli_done(cli);
	}
	target_close(cli, &t);
	return rc;
}

/* ---- the upgrade of the layout ---- */

static int
upgrade_report(struct cli *cli, int err)
{
	const struct daos_cli *s = cli->data;

	if (err == ENOTSUP)
		return cli_fail(cli, CLI_FAILED, -DER_NOTSUPPORTED,
				"container %s was created with an object class or a hint for its files, which is used as named; "
				"to keep small files in one place, copy them to a container that was created without one",
				s->cont);
	if (err != 0 && err != EALREADY)
		return daos_cli_errno(cli, "upgrade of container", s->cont, err);
	if (!cli->json)
		printf("Container %s %s: new files keep their first chunk in one redundancy group\n", s->cont,
		       err == 0 ? "is upgraded" : "needs no upgrade");
	return daos_cli_done(cli);
}

/** The exclusive handle ensures that no client of an earlier release has the file system mounted. */
int
fs_run_upgrade(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	dfs_t           *dfs;
	int              err, rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_EX);

	if (rc == CLI_OK) {
		err = dfs_mount(s->poh, s->coh, O_RDWR | DFS_BALANCED, &dfs);
		if (err == 0) {
			err = dfs_begin_maintenance(dfs);
			if (err == 0)
				err = dfs_upgrade_layout(dfs);
			(void)dfs_umount(dfs);
		}
		rc = upgrade_report(cli, err);
	}
	daos_cli_close(cli);
	return rc;
}

/* ---- repairs ---- */

static int
chunk_size_check(struct cli *cli, daos_size_t *size)
{
	struct daos_cli *s = cli->data;
	daos_size_t      longest = 0;
	int              err = dfs_check_chunk_size(s->poh, s->coh, size, &longest);

	if (err == 0 || cli_has(cli, "force"))
		return CLI_OK;
	if (err != ERANGE)
		return cli_fail(
			cli, CLI_FAILED, daos_errno2der(err),
			"cannot compare the chunk size with the files of container %s: %s. If you are sure of it, add --force",
			s->cont, strerror(err));
	return cli_fail(cli, CLI_FAILED, -DER_INVAL,
			"the files of container %s might be read wrongly with chunks of %llu bytes. They were written with "
			"--chunk-size=%llu, or with more if all large files are sparse. If you are sure of your size, add --force",
			s->cont, (unsigned long long)*size, (unsigned long long)longest);
}

int
fs_run_fix_sb(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	dfs_attr_t       attr = {0};
	int              err, rc = daos_cli_chunk_size(cli, &attr.da_chunk_size);

	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "oclass", &attr.da_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "dir-oclass", &attr.da_dir_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_oclass(cli, "file-oclass", &attr.da_file_oclass_id);
	if (rc == CLI_OK)
		rc = daos_cli_mode(cli, &attr.da_mode);
	if (cli_has(cli, "hints"))
		snprintf(attr.da_hints, sizeof(attr.da_hints), "%s", cli_get(cli, "hints"));
	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_EX);
	if (rc == CLI_OK)
		rc = chunk_size_check(cli, &attr.da_chunk_size);
	if (rc == CLI_OK) {
		err = dfs_recreate_sb(s->coh, &attr);
		rc = err != 0 ? daos_cli_errno(cli, "superblock of container", s->cont, err) : daos_cli_done(cli);
	}
	daos_cli_close(cli);
	return rc;
}

int
fs_run_fix_root(struct cli *cli)
{
	struct daos_cli *s = cli->data;
	int              err, rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, DAOS_COO_EX);

	if (rc == CLI_OK) {
		err = dfs_relink_root(s->coh);
		if (err == EEXIST && !cli->json)
			printf("The root directory of container %s is intact\n", s->cont);
		rc = err != 0 && err != EEXIST ? daos_cli_errno(cli, "root directory of container", s->cont, err)
					       : daos_cli_done(cli);
	}
	daos_cli_close(cli);
	return rc;
}

static int
fail_for_replica(struct cli *cli)
{
	return cli_fail(cli, CLI_FAILED, -DER_AGAIN,
			"an absent replica may have what the others have lost. Start all hosts, and repeat the command when "
			"`dmg pool query` shows full redundancy");
}

static int
fix_name(struct target *t, int (*fix)(dfs_t *dfs, dfs_obj_t *dir, const char *name))
{
	dfs_obj_t *dir;
	int        err;

	target_split(t);
	err = dfs_begin_maintenance(t->dfs);
	if (err == 0)
		err = dfs_lookup(t->dfs, t->dir, O_RDWR, &dir, NULL, NULL);
	if (err != 0)
		return err;
	err = fix(t->dfs, dir, t->name);
	(void)dfs_release(dir);
	return err;
}

static int
fix_chunk_size(struct target *t, daos_size_t bytes)
{
	dfs_obj_t *obj;
	int        err = dfs_begin_maintenance(t->dfs);

	if (err == 0)
		err = dfs_lookup(t->dfs, t->path, O_RDWR, &obj, NULL, NULL);
	if (err != 0)
		return err;
	err = dfs_file_update_chunk_size(t->dfs, obj, bytes);
	(void)dfs_release(obj);
	return err;
}

int
fs_run_fix_entry(struct cli *cli)
{
	struct target t = {0};
	daos_size_t   chunk_size = 0;
	int           err = 0, rc = daos_cli_chunk_size(cli, &chunk_size);

	if (rc == CLI_OK && (chunk_size != 0 || cli_has(cli, "type")) == cli_has(cli, "remove"))
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify --type, --chunk-size or both, or else --remove");
	if (rc == CLI_OK)
		rc = target_open(cli, DAOS_COO_EX, &t);
	if (rc == CLI_OK) {
		if (cli_has(cli, "type"))
			err = fix_name(&t, dfs_obj_fix_type);
		if (cli_has(cli, "remove"))
			err = fix_name(&t, dfs_remove_sizeless);
		if (err == 0 && chunk_size != 0)
			err = fix_chunk_size(&t, chunk_size);
		if (err == EHOSTDOWN)
			rc = fail_for_replica(cli);
		else if (err == EALREADY)
			rc = cli_fail(cli, CLI_FAILED, -DER_INVAL, "%s has not lost its size: delete it on a mount", t.path);
		else
			rc = err != 0 ? daos_cli_errno(cli, "entry", t.path, err) : daos_cli_done(cli);
	}
	target_close(cli, &t);
	return rc;
}

/* ---- reports of the library ---- */

static int
scan(struct cli *cli, const char **damage)
{
	struct daos_cli *s = cli->data;

	return dfs_cont_scan(s->poh, s->cont, 0, cli_get(cli, "dir-name"));
}

/** Run what prints a report; an exit code. */
static int
report(struct cli *cli, const char *what, int (*fn)(struct cli *cli, const char **damage))
{
	const char      *damage = NULL;
	struct daos_cli *s = cli->data;
	struct capture   c;
	json_t          *doc = NULL;
	int              err = cli->json ? capture_begin(&c) : 0;

	if (err == 0) {
		err = fn(cli, &damage);
		doc = cli->json ? capture_end(&c) : NULL;
	}
	if (err != 0) {
		json_decref(doc);
		if (err == ELOOP && fn != scan)
			return cli_fail(cli, CLI_FAILED, -DER_EXIST,
					"container %s has directories that were moved into each other. Nobody deleted them, so "
					"they were kept: recover them with --flags relink",
					s->cont);
		if (err == EHOSTDOWN && fn != scan)
			return fail_for_replica(cli);
		return daos_cli_errno(cli, what, s->cont, err);
	}
	return daos_cli_verdict(cli, doc, damage);
}

int
fs_run_scan(struct cli *cli)
{
	int rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RO, 0);

	if (rc == CLI_OK)
		rc = report(cli, "scan of container", scan);
	daos_cli_close(cli);
	return rc;
}

/** "print,relink"; an exit code. */
static int
check_flags(struct cli *cli, uint64_t *ret_flags)
{
	static const struct {
		const char *name;
		uint64_t    flag;
	} known[] = {{"print", DFS_CHECK_PRINT},   {"remove", DFS_CHECK_REMOVE},
		     {"relink", DFS_CHECK_RELINK}, {"drop-lost", DFS_CHECK_DROP_LOST | DFS_CHECK_RELINK},
		     {"verify", DFS_CHECK_VERIFY}, {"evict", DFS_CHECK_EVICT_ALL}};
	size_t i;

	*ret_flags = 0;
	for (struct text_list l = {cli_get(cli, "flags")}; text_list_next(&l);) {
		for (i = 0; i < ARRAY_NR(known) && !text_list_item_is(&l, known[i].name); i++)
			;
		if (i == ARRAY_NR(known))
			return cli_fail(cli, CLI_USAGE, -DER_INVAL,
					"--flags: '%.*s' is not one of print, remove, relink, drop-lost, verify, evict", (int)l.len,
					l.item);
		*ret_flags |= known[i].flag;
	}
	if ((*ret_flags & DFS_CHECK_REMOVE) && (*ret_flags & DFS_CHECK_RELINK))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--flags: remove cannot be combined with relink or drop-lost");
	return CLI_OK;
}

static int
check(struct cli *cli, const char **damage)
{
	struct daos_cli *s = cli->data;
	struct dfs_findings left = {0};
	uint64_t         flags;
	int                 err;

	(void)check_flags(cli, &flags); /* they are right: fs_run_check() */
	err = dfs_cont_check_findings(s->poh, s->cont, flags, cli_get(cli, "dir-name"), &left);
	if (left.df_mismatch_nr > 0)
		*damage = "replicas or parity differ; the log (D_LOG_FILE) names the ranks and keys";
	else if (left.df_entry_nr > 0)
		*damage = "the file system has damaged entries; repair them with `daos filesystem fix-entry`";
	else if (left.df_disputed_nr > 0)
		*damage = "old copies have restored former names or entries; repair that with --flags relink";
	else if (left.df_hidden_nr > 0)
		*damage = "readers do not see parts of some files or directories; recover them with --flags relink";
	else if (left.df_orphan_nr > 0 && (flags & DFS_CHECK_REMOVE))
		*damage = "the check has kept orphans that may have lost their names; recover them with --flags relink, "
			  "or run `daos container accept-loss` before you delete them";
	else if (left.df_orphan_nr > 0)
		*damage = "the file system has orphans; recover them with --flags relink, or delete them with --flags remove";
	return err;
}

int
fs_run_check(struct cli *cli)
{
	uint64_t flags;
	int      rc = check_flags(cli, &flags);

	if (rc == CLI_OK)
		rc = daos_cli_open(cli, WANT_POOL | WANT_CONT, DAOS_PC_RW, 0);
	if (rc == CLI_OK)
		rc = report(cli, "check of container", check);
	daos_cli_close(cli);
	return rc;
}
