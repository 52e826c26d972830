/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * libds3 against an engine in this process: users, buckets, objects with versions, uploads in parts; what is listed,
 * and in what order.
 */
#include "testcluster.h"

#include <daos.h>
#include <daos_s3.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/client_init.h"

static struct testcluster *tc;
static ds3_t              *ds3;
static bool                is_full;                 /* Writes and new links fail. */
static int                 next_attr_rc, latest_rc; /* the errors of the next read of an attribute, and of lookups of "[latest]" */

typeof(daos_cont_get_attr) __real_daos_cont_get_attr, __wrap_daos_cont_get_attr;
typeof(dfs_lookup_rel)     __real_dfs_lookup_rel, __wrap_dfs_lookup_rel;
typeof(dfs_open)           __real_dfs_open, __wrap_dfs_open;
typeof(dfs_write)          __real_dfs_write, __wrap_dfs_write;

int
__wrap_dfs_open(dfs_t *dfs, dfs_obj_t *dir, const char *name, mode_t mode, int flags, daos_oclass_id_t class,
		daos_size_t chunk_bytes, const char *text, dfs_obj_t **obj)
{
	return is_full && S_ISLNK(mode) ? ENOSPC : __real_dfs_open(dfs, dir, name, mode, flags, class, chunk_bytes, text, obj);
}

int
__wrap_dfs_write(dfs_t *dfs, dfs_obj_t *file, d_sg_list_t *sgl, daos_off_t off, daos_event_t *ev)
{
	return is_full ? ENOSPC : __real_dfs_write(dfs, file, sgl, off, ev);
}

int
__wrap_daos_cont_get_attr(daos_handle_t coh, int n, char const *const names[], void *const bufs[], size_t sizes[], daos_event_t *ev)
{
	int rc = next_attr_rc;

	next_attr_rc = 0;
	return rc ?: __real_daos_cont_get_attr(coh, n, names, bufs, sizes, ev);
}

int
__wrap_dfs_lookup_rel(dfs_t *dfs, dfs_obj_t *dir, const char *name, int flags, dfs_obj_t **obj, mode_t *mode, struct stat *st)
{
	if (latest_rc != 0 && strstr(name, "[latest]") != NULL)
		return latest_rc;
	return __real_dfs_lookup_rel(dfs, dir, name, flags, obj, mode, st);
}

static int
start(void **state)
{
	tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 2});
	tc_pool_create(tc, "pool", NULL);
	assert_int_equal(client_default_init(tc_client_attr(tc)), 0);
	assert_int_equal(ds3_init(), 0);
	assert_int_equal(ds3_connect("pool", NULL, &ds3, NULL), 0);
	return 0;
}

static int
stop(void **state)
{
	assert_int_equal(ds3_disconnect(ds3, NULL), 0);
	assert_int_equal(ds3_fini(), 0);
	client_default_fini();
	tc_stop(tc);
	return 0;
}

/** Each connection ends for itself, and so does each use of the library. */
static void
connections_are_counted(void **state)
{
	ds3_t *other;

	assert_int_equal(ds3_init(), 0);
	assert_int_equal(ds3_connect("none", NULL, &other, NULL), -ENOENT);
	assert_int_equal(ds3_connect(NULL, NULL, &other, NULL), -EINVAL);
	assert_int_equal(ds3_connect("pool", NULL, &other, NULL), 0);
	assert_int_equal(ds3_disconnect(other, NULL), 0);
	assert_int_equal(ds3_disconnect(NULL, NULL), 0);
	assert_int_equal(ds3_fini(), 0);
	assert_int_equal(ds3_connect("pool", NULL, &other, NULL), 0);
	assert_int_equal(ds3_disconnect(other, NULL), 0);
}

/* ---- users ---- */

static void
check_user(int (*get)(const char *, struct ds3_user_info *, ds3_t *, daos_event_t *), const char *name, const char *want)
{
	char                 buf[16] = "";
	struct ds3_user_info info = {.encoded = buf, .encoded_length = sizeof(buf)};

	assert_int_equal(get(name, &info, ds3, NULL), want == NULL ? -ENOENT : 0);
	if (want != NULL) {
		assert_int_equal(info.encoded_length, strlen(want));
		assert_memory_equal(buf, want, strlen(want));
	}
}

static void
users_have_names_emails_and_keys(void **state)
{
	const char          *ids[] = {"id1", "id2"}, *new_ids[] = {"id3"};
	struct ds3_user_info ann = {.name = "ann",
				    .email = "ann@home",
				    .access_ids = ids,
				    .access_ids_nr = 2,
				    .encoded = "of ann",
				    .encoded_length = 6};
	struct ds3_user_info moved = {.name = "ann",
				      .email = "ann@work",
				      .access_ids = new_ids,
				      .access_ids_nr = 1,
				      .encoded = "ann",
				      .encoded_length = 3};
	struct ds3_user_info small = {.encoded = ids, .encoded_length = 1};

	assert_int_equal(ds3_user_set("ann", &ann, NULL, ds3, NULL), 0);
	check_user(ds3_user_get, "ann", "of ann");
	check_user(ds3_user_get_by_email, "ann@home", "of ann");
	check_user(ds3_user_get_by_key, "id2", "of ann");
	assert_int_equal(ds3_user_get("ann", &small, ds3, NULL), -ERANGE);
	assert_int_equal(small.encoded_length, 6);
	check_user(ds3_user_get, "../access_keys/id1", NULL);

	is_full = true;
	assert_int_equal(ds3_user_set("ann", &moved, &ann, ds3, NULL), -ENOSPC);
	is_full = false;
	check_user(ds3_user_get_by_key, "id2", "of ann");
	assert_int_equal(ds3_user_set("ann", &ann, &ann, ds3, NULL), 0);
	check_user(ds3_user_get_by_key, "id2", "of ann");
	check_user(ds3_user_get_by_email, "ann@home", "of ann");

	assert_int_equal(ds3_user_set("ann", &moved, &ann, ds3, NULL), 0);
	check_user(ds3_user_get, "ann", "ann");
	check_user(ds3_user_get_by_email, "ann@home", NULL);
	check_user(ds3_user_get_by_email, "ann@work", "ann");
	check_user(ds3_user_get_by_key, "id1", NULL);
	check_user(ds3_user_get_by_key, "id3", "ann");

	assert_int_equal(ds3_user_remove("ann", &moved, ds3, NULL), 0);
	assert_int_equal(ds3_user_remove("ann", &moved, ds3, NULL), 0);
	check_user(ds3_user_get, "ann", NULL);
	check_user(ds3_user_get_by_key, "id3", NULL);
	assert_int_equal(ds3_user_set("", &ann, NULL, ds3, NULL), -EINVAL);
	assert_int_equal(ds3_user_get("ann", NULL, ds3, NULL), -EINVAL);
}

/* ---- buckets ---- */

static void
make_bucket(const char *name)
{
	struct ds3_bucket_info info = {.encoded = (void *)name, .encoded_length = strlen(name)};

	assert_int_equal(ds3_bucket_create(name, &info, NULL, ds3, NULL), 0);
}

static void
buckets_are_listed_by_name(void **state)
{
	char                   text[3][8], marker[DS3_MAX_BUCKET_NAME] = "";
	struct ds3_bucket_info info = {.encoded = "x", .encoded_length = 1}, found[3];
	ds3_bucket_t          *b;
	daos_size_t            nr = 2;
	dfs_t                 *plain;
	bool                   more;

	make_bucket("bb");
	make_bucket("aa");
	make_bucket("cc");
	assert_int_equal(ds3_bucket_create("aa", &info, NULL, ds3, NULL), -EEXIST);
	assert_int_equal(ds3_bucket_create("_METADATA", &info, NULL, ds3, NULL), -EINVAL);
	assert_int_equal(dfs_connect("pool", NULL, "plain", O_RDWR | O_CREAT, NULL, &plain), 0); /* no bucket */
	assert_int_equal(dfs_disconnect(plain), 0);

	for (int i = 0; i < 3; i++)
		found[i] = (struct ds3_bucket_info){.encoded = text[i], .encoded_length = sizeof(text[i])};
	assert_int_equal(ds3_bucket_list(&nr, found, marker, &more, ds3, NULL), 0);
	assert_int_equal(nr, 2);
	assert_true(more);
	assert_string_equal(found[0].name, "aa");
	assert_memory_equal(found[1].encoded, "bb", 2);
	assert_string_equal(marker, "bb");
	found[0].encoded_length = sizeof(text[0]);
	assert_int_equal(ds3_bucket_list(&nr, found, marker, &more, ds3, NULL), 0);
	assert_int_equal(nr, 1);
	assert_false(more);
	assert_string_equal(found[0].name, "cc");

	assert_int_equal(ds3_bucket_open("none", &b, ds3, NULL), -ENOENT);
	assert_int_equal(ds3_bucket_open("_METADATA", &b, ds3, NULL), -ENOENT);
	assert_int_equal(ds3_bucket_open("bb", &b, ds3, NULL), 0);
	assert_int_equal(ds3_bucket_set_info(&info, b, NULL), 0);
	found[0].encoded_length = sizeof(text[0]);
	assert_int_equal(ds3_bucket_get_info(&found[0], b, NULL), 0);
	assert_int_equal(found[0].encoded_length, 1);
	assert_int_equal(text[0][0], 'x');
	assert_int_equal(ds3_bucket_close(b, NULL), 0);
	for (int i = 0; i < 3; i++)
		assert_int_equal(ds3_bucket_destroy((const char *[]){"aa", "bb", "cc"}[i], false, ds3, NULL), 0);
	assert_int_equal(ds3_bucket_destroy("aa", false, ds3, NULL), -ENOENT);
}

/** The number of buckets from "u" on, or the error. */
static int
count_buckets(void)
{
	struct ds3_bucket_info found[4] = {0};
	char                   marker[DS3_MAX_BUCKET_NAME] = "u";
	daos_size_t            nr = 4;
	bool                   more;

	return ds3_bucket_list(&nr, found, marker, &more, ds3, NULL) ?: (int)nr;
}

static size_t
info_bytes_of_first(void)
{
	char                   encoded[64], marker[DS3_MAX_BUCKET_NAME] = "u";
	struct ds3_bucket_info found = {.encoded = encoded, .encoded_length = sizeof(encoded)};

	assert_int_equal(ds3_bucket_list(&(daos_size_t){1}, &found, marker, &(bool){false}, ds3, NULL), 0);
	assert_string_equal(found.name, "unwell");
	return found.encoded_length;
}

static void
no_bucket_is_omitted_for_an_error(void **state)
{
	daos_handle_t poh, coh;

	make_bucket("unwell");
	assert_int_not_equal(info_bytes_of_first(), 0);
	next_attr_rc = -DER_TIMEDOUT;
	assert_int_equal(count_buckets(), -ETIMEDOUT);
	next_attr_rc = -DER_NO_PERM;
	assert_int_equal(count_buckets(), 0);

	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "unwell", DAOS_COO_EX, &coh, NULL, NULL), 0);
	assert_int_equal(count_buckets(), 1);
	assert_int_equal(info_bytes_of_first(), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);

	assert_int_equal(daos_cont_create_with_label(poh, "unmountable", NULL, NULL, NULL), 0);
	assert_int_equal(count_buckets(), 1);
	assert_int_equal(daos_cont_open(poh, "unmountable", DAOS_COO_EX, &coh, NULL, NULL), 0);
	assert_int_equal(count_buckets(), 1);
	assert_int_equal(daos_cont_close(coh, NULL), 0);

	assert_int_equal(daos_cont_destroy(poh, "unmountable", 0, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(ds3_bucket_destroy("unwell", false, ds3, NULL), 0);
}

static void
set_history(daos_handle_t coh, uint64_t seconds)
{
	struct daos_prop_entry period = {.dpe_type = DAOS_PROP_CO_HISTORY, .dpe_val = seconds};

	assert_int_equal(daos_cont_set_prop(coh, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &period}, NULL), 0);
}

static void
past_states_keep_a_bucket(void **state)
{
	struct ds3_bucket_info info = {.encoded = "i", .encoded_length = 1};
	daos_handle_t          poh, coh;
	daos_epoch_t           snap;

	assert_int_equal(ds3_bucket_create("past", &info, NULL, ds3, NULL), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "past", DAOS_COO_RW, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_create_snap(coh, &snap, NULL, NULL), 0);
	assert_int_equal(ds3_bucket_destroy("past", false, ds3, NULL), -ENOTEMPTY);
	assert_int_equal(daos_cont_destroy_snap(coh, (daos_epoch_range_t){snap, snap}, NULL), 0);
	set_history(coh, 3600);
	assert_int_equal(ds3_bucket_destroy("past", false, ds3, NULL), -ENOTEMPTY);
	set_history(coh, 0);
	assert_int_equal(ds3_bucket_destroy("past", false, ds3, NULL), 0); /* although it is open */
	(void)daos_cont_close(coh, NULL);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
}

static void
an_evicted_handle_is_not_shared(void **state)
{
	struct ds3_bucket_info info = {.encoded = "i", .encoded_length = 1};
	ds3_bucket_t          *evicted, *again;
	daos_handle_t          poh, coh;

	assert_int_equal(ds3_bucket_create("evicted", &info, NULL, ds3, NULL), 0);
	assert_int_equal(ds3_bucket_open("evicted", &evicted, ds3, NULL), 0);
	assert_int_equal(daos_pool_connect("pool", NULL, DAOS_PC_RW, &poh, NULL, NULL), 0);
	assert_int_equal(daos_cont_open(poh, "evicted", DAOS_COO_EX | DAOS_COO_EVICT_ALL, &coh, NULL, NULL), 0);
	assert_int_equal(daos_cont_close(coh, NULL), 0);
	assert_int_equal(daos_pool_disconnect(poh, NULL), 0);
	assert_int_equal(ds3_bucket_open("evicted", &again, ds3, NULL), 0);
	assert_int_equal(ds3_bucket_close(evicted, NULL), 0);
	assert_int_equal(ds3_bucket_close(again, NULL), 0);
	assert_int_equal(ds3_bucket_destroy("evicted", false, ds3, NULL), 0);
}

/* ---- objects ---- */

static void
put(ds3_bucket_t *b, const char *key)
{
	struct ds3_object_info info = {.encoded = (void *)key, .encoded_length = strlen(key)};
	daos_size_t            size = strlen(key);
	ds3_obj_t             *o;

	assert_int_equal(ds3_obj_create(key, &o, b), 0);
	assert_int_equal(ds3_obj_write((void *)key, 0, &size, b, o, NULL), 0);
	assert_int_equal(ds3_obj_set_info(&info, b, o), 0);
	assert_int_equal(ds3_obj_close(o), 0);
}

static void
check_object(ds3_bucket_t *b, const char *key, const char *want)
{
	char                   buf[64], text[64];
	struct ds3_object_info info = {.encoded = text, .encoded_length = sizeof(text)};
	daos_size_t            size = sizeof(buf);
	ds3_obj_t             *o;

	assert_int_equal(ds3_obj_open(key, &o, b), 0);
	assert_int_equal(ds3_obj_read(buf, 0, &size, b, o, NULL), 0);
	assert_int_equal(size, strlen(want));
	assert_memory_equal(buf, want, size);
	assert_int_equal(ds3_obj_get_info(&info, b, o), 0);
	assert_int_equal(info.encoded_length, strlen(want));
	assert_int_equal(ds3_obj_close(o), 0);
}

/** All of a folder in pages of @page, as "a b/ c". */
static void
list(ds3_bucket_t *b, const char *prefix, uint32_t page, bool versions, const char *want)
{
	struct ds3_object_info        *objs = calloc(page, sizeof(*objs));
	struct ds3_common_prefix_info *cps = calloc(page, sizeof(*cps));
	char                           marker[DS3_MAX_KEY_BUFF] = "", text[64], got[512] = "";
	bool                           more = true;

	while (more) {
		uint32_t obj_nr = page, cp_nr = page, o = 0, c = 0;

		for (uint32_t i = 0; i < page; i++)
			objs[i] = (struct ds3_object_info){.encoded = text, .encoded_length = sizeof(text)};
		assert_int_equal(ds3_bucket_list_obj(&obj_nr, objs, &cp_nr, cps, prefix, "/", marker, versions, &more, b), 0);
		while (o < obj_nr || c < cp_nr) { /* each list is in order */
			bool obj = c == cp_nr || (o < obj_nr && strcmp(objs[o].key, cps[c].prefix) < 0);

			snprintf(got + strlen(got), sizeof(got) - strlen(got), "%s ", obj ? objs[o++].key : cps[c++].prefix);
		}
	}
	assert_string_equal(got, want);
	free(objs);
	free(cps);
}

static void
objects_with_folders_and_versions(void **state)
{
	uint32_t      nr = 1;
	daos_event_t  ev;
	daos_size_t   size = 3;
	char          buf[4] = "";
	ds3_bucket_t *b;
	ds3_obj_t    *o;
	bool          ended;

	make_bucket("objects");
	assert_int_equal(ds3_bucket_open("objects", &b, ds3, NULL), 0);
	for (int i = 0; i < 6; i++)
		put(b, (const char *[]){"dir/a", "dir-a", "dir/sub/b", "z", "v[1]", "v[2]"}[i]);
	check_object(b, "dir/sub/b", "dir/sub/b");
	check_object(b, "/dir/a", "dir/a");
	assert_int_equal(ds3_obj_mark_latest("v[1]", b), 0);
	is_full = true;
	assert_int_equal(ds3_obj_mark_latest("v[2]", b), -ENOSPC);
	is_full = false;
	check_object(b, "v[latest]", "v[1]");
	assert_int_equal(ds3_obj_mark_latest("v[2]", b), 0);
	check_object(b, "v[latest]", "v[2]");
	check_object(b, "z[latest]", "z");
	assert_int_equal(ds3_obj_mark_latest("v[latest]", b), -EINVAL);
	assert_int_equal(ds3_obj_create("v[latest]", &o, b), -EINVAL);
	assert_int_equal(ds3_obj_open("none", &o, b), -ENOENT);
	assert_int_equal(ds3_obj_open("dir", &o, b), -EISDIR);
	for (uint32_t page = 1; page < 8; page++) {
		list(b, NULL, page, true, "dir-a dir/ v[1] v[2] z ");
		list(b, NULL, page, false, "dir-a dir/ v[2] z ");
		list(b, "dir/", page, false, "dir/a dir/sub/ ");
		list(b, "dir/s", page, false, "dir/sub/ ");
	}
	assert_int_equal(ds3_bucket_list_obj(&nr, NULL, &nr, NULL, "", "-", NULL, false, NULL, b), -EINVAL);
	latest_rc = ETIMEDOUT;
	assert_int_equal(
		ds3_bucket_list_obj(&nr, &(struct ds3_object_info){0}, &(uint32_t){0}, NULL, "v", "/", NULL, false, &ended, b),
		-ETIMEDOUT);
	latest_rc = 0;

	assert_int_equal(ds3_obj_open("z", &o, b), 0);
	assert_int_equal(daos_event_init(&ev, DAOS_HDL_INVAL, NULL), 0);
	assert_int_equal(ds3_obj_write("abc", 0, &size, b, o, &ev), 0);
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_WAIT, &ended), 0);
	assert_int_equal(ds3_obj_read(buf, 0, &size, b, o, &ev), 0);
	assert_int_equal(daos_event_test(&ev, DAOS_EQ_WAIT, &ended), 0);
	assert_string_equal(buf, "abc");
	assert_int_equal(daos_event_fini(&ev), 0);
	assert_int_equal(ds3_obj_close(o), 0);
	assert_int_equal(ds3_obj_destroy("z", b), 0);
	assert_int_equal(ds3_obj_destroy("z", b), -ENOENT);
	assert_int_equal(ds3_bucket_close(b, NULL), 0);
	assert_int_equal(ds3_bucket_destroy("objects", false, ds3, NULL), -ENOTEMPTY);
	assert_int_equal(ds3_bucket_destroy("objects", true, ds3, NULL), 0);
}

/* ---- uploads ---- */

static void
begin(const char *id, const char *key)
{
	struct ds3_multipart_upload_info up = {.encoded = "up", .encoded_length = 2};

	snprintf(up.upload_id, sizeof(up.upload_id), "%s", id);
	snprintf(up.key, sizeof(up.key), "%s", key);
	assert_int_equal(ds3_upload_init(&up, "up", ds3), 0);
	assert_int_equal(ds3_upload_init(&up, "up", ds3), -EEXIST);
}

static void
put_part(uint64_t nr, bool with_info)
{
	struct ds3_multipart_part_info info = {.encoded = "i", .encoded_length = 1};
	daos_size_t                    size = 2;
	ds3_part_t                    *p;
	char                           buf[2];

	assert_int_equal(ds3_part_open("up", "u1", nr, false, &p, ds3), -ENOENT);
	assert_int_equal(ds3_part_open("up", "u1", nr, true, &p, ds3), 0);
	assert_int_equal(ds3_part_write("ab", 0, &size, p, ds3, NULL), 0);
	assert_int_equal(ds3_part_read(buf, 0, &size, p, ds3, NULL), 0);
	assert_memory_equal(buf, "ab", 2);
	if (with_info)
		assert_int_equal(ds3_part_set_info(&info, p, ds3, NULL), 0);
	assert_int_equal(ds3_part_close(p), 0);
}

static void
uploads_and_their_parts(void **state)
{
	static struct ds3_multipart_upload_info mps[4];
	static struct ds3_common_prefix_info    cps[4];
	struct ds3_multipart_part_info          parts[4];
	char                                    text[4], marker[DS3_MAX_KEY_BUFF] = "";
	uint32_t                                nr = 2, cp_nr = 4, part_nr = 2, part_marker = 0;
	bool                                    more;

	make_bucket("up");
	begin("u1", "b");
	begin("u2", "a/x");
	begin("u3", "a/y");
	begin("u4", "c");
	for (int i = 0; i < 4; i++) {
		mps[i] = (struct ds3_multipart_upload_info){.encoded = text, .encoded_length = sizeof(text)};
		parts[i] = (struct ds3_multipart_part_info){.encoded = text, .encoded_length = sizeof(text)};
	}
	assert_int_equal(ds3_bucket_list_multipart("up", &nr, mps, &cp_nr, cps, NULL, "/", marker, &more, ds3), 0);
	assert_int_equal(nr, 2);
	assert_int_equal(cp_nr, 1);
	assert_false(more);
	assert_string_equal(cps[0].prefix, "a/");
	assert_string_equal(mps[0].key, "b");
	assert_string_equal(mps[1].upload_id, "u4");
	marker[0] = '\0';
	nr = 1;
	mps[0].encoded_length = sizeof(text);
	assert_int_equal(ds3_bucket_list_multipart("up", &nr, mps, &cp_nr, cps, "a/", NULL, marker, &more, ds3), 0);
	assert_true(more);
	assert_string_equal(mps[0].key, "a/x");
	assert_string_equal(marker, "a/x");

	put_part(10, true);
	put_part(2, true);
	put_part(3, false);
	put_part(1, true);
	assert_int_equal(ds3_upload_list_parts("up", "u1", &part_nr, parts, &part_marker, &more, ds3), 0);
	assert_int_equal(part_nr, 2);
	assert_true(more);
	assert_int_equal(parts[0].part_num, 1);
	assert_int_equal(parts[1].part_num, 2);
	parts[0].encoded_length = sizeof(text);
	assert_int_equal(ds3_upload_list_parts("up", "u1", &part_nr, parts, &part_marker, &more, ds3), 0);
	assert_int_equal(part_nr, 1);
	assert_false(more);
	assert_int_equal(parts[0].part_num, 10);

	mps[0].encoded_length = sizeof(text);
	assert_int_equal(ds3_upload_get_info(mps, "up", "u1", ds3), 0);
	assert_string_equal(mps[0].key, "b");
	assert_int_equal(ds3_upload_remove("up", "u1", ds3), 0);
	assert_int_equal(ds3_upload_get_info(mps, "up", "u1", ds3), -ENOENT);
	assert_int_equal(ds3_bucket_destroy("up", false, ds3, NULL), 0);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(connections_are_counted),         cmocka_unit_test(users_have_names_emails_and_keys),
		cmocka_unit_test(buckets_are_listed_by_name),      cmocka_unit_test(past_states_keep_a_bucket),
		cmocka_unit_test(an_evicted_handle_is_not_shared), cmocka_unit_test(objects_with_folders_and_versions),
		cmocka_unit_test(uploads_and_their_parts),         cmocka_unit_test(no_bucket_is_omitted_for_an_error),
	};

	return cmocka_run_group_tests_name("ds3", tests, start, stop);
}
