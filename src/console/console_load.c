/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Downloads and uploads. A file appears whole: an upload goes to a hidden file beside it, which takes the name at the end, or is
 * removed if the browser goes away.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include <openssl/rand.h>

#include "console/console_open.h"
#include "console/console_ops.h"
#include "dfs/dfs_loss.h"
#include "console/console_path.h"
#include "cli/cli_text.h"
#include "dc/dc.h"
#include "placement/pl_class.h"

#define READ_BYTES (1u << 20)

static int
transfer(dfs_t *dfs, dfs_obj_t *file, void *buf, daos_off_t off, daos_size_t *bytes, bool writes)
{
	d_iov_t     iov;
	d_sg_list_t sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, *bytes);
	return writes ? dfs_write(dfs, file, &sgl, off, NULL) : dfs_read(dfs, file, &sgl, off, bytes, NULL);
}

/* ---- down ---- */

struct download {
	struct console     *con;
	struct con_session *session;
	struct con_place    place;
	dfs_obj_t          *file;
	uint64_t            first;
};

/** The connection's thread asks for the next piece. */
static ssize_t
read_more(void *cls, uint64_t pos, char *buf, size_t max)
{
	struct download *d = cls;
	daos_size_t      bytes = max;
	int              rc;

	client_set_current(d->session->cl);
	rc = transfer(d->place.dfs, d->file, buf, d->first + pos, &bytes, false);
	client_set_current(NULL);
	return rc != 0 || bytes == 0 ? MHD_CONTENT_READER_END_WITH_ERROR : (ssize_t)bytes; /* it became shorter meanwhile */
}

static void
download_free(void *cls)
{
	struct download *d = cls;

	client_set_current(d->session->cl);
	if (d->file != NULL)
		(void)dfs_release(d->file);
	con_close(&d->place);
	con_session_put(d->con, d->session);
	free(d);
}

/** "bytes=5-", "bytes=5-9", "bytes=-5" of @size; anything else is the whole file. false: there is no such part. */
static bool
parse_range(const char *text, uint64_t size, uint64_t *ret_first, uint64_t *ret_nr)
{
	char    *end;
	uint64_t first, last = size - 1;

	*ret_first = 0;
	*ret_nr = size;
	if (text == NULL || strncmp(text, "bytes=", 6) != 0 || strchr(text, ',') != NULL)
		return true;
	text += 6;
	if (*text == '-') {
		first = strtoull(text + 1, &end, 10);
		first = first < size ? size - first : 0;
	} else {
		first = strtoull(text, &end, 10);
		if (*end == '-' && end[1] != '\0')
			last = strtoull(end + 1, NULL, 10);
	}
	last = MIN_OF(last, size - 1);
	if (size == 0 || first > last)
		return false;
	*ret_first = first;
	*ret_nr = last - first + 1;
	return true;
}

/** For browsers a name is percent-encoded UTF-8 (RFC 6266). */
static void
name_header(struct MHD_Response *resp, const char *path)
{
	static const char hex[] = "0123456789ABCDEF", plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
	const char       *slash = strrchr(path, '/');
	char              text[64 + 3 * (DFS_MAX_NAME + 1)];
	size_t            len = (size_t)snprintf(text, sizeof(text), "attachment; filename*=UTF-8''");

	for (const char *p = slash != NULL ? slash + 1 : path; *p != '\0' && len + 4 < sizeof(text); p++) {
		if (strchr(plain, *p) != NULL) {
			text[len++] = *p;
			continue;
		}
		text[len++] = '%';
		text[len++] = hex[(unsigned char)*p >> 4];
		text[len++] = hex[*p & 15];
	}
	text[len] = '\0';
	MHD_add_response_header(resp, "Content-Disposition", text);
}

static int
answer_download(struct con_req *r, struct download *d, uint64_t size)
{
	const char *range = MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, "Range");
	char        text[96];
	uint64_t    nr;

	if (!parse_range(range, size, &d->first, &nr)) {
		r->http = MHD_HTTP_RANGE_NOT_SATISFIABLE;
		return con_fail(r, -DER_INVAL, "the file has %llu bytes", (unsigned long long)size);
	}
	r->response = MHD_create_response_from_callback(nr, READ_BYTES, read_more, d, download_free);
	if (r->response == NULL)
		return -DER_NOMEM;
	if (nr < size) {
		r->http = MHD_HTTP_PARTIAL_CONTENT;
		snprintf(text, sizeof(text), "bytes %llu-%llu/%llu", (unsigned long long)d->first,
			 (unsigned long long)(d->first + nr - 1), (unsigned long long)size);
		MHD_add_response_header(r->response, "Content-Range", text);
	}
	MHD_add_response_header(r->response, "Accept-Ranges", "bytes");
	MHD_add_response_header(r->response, "Content-Type", "application/octet-stream");
	MHD_add_response_header(r->response, "Cache-Control", "no-store");
	name_header(r->response, con_arg(r, "path"));
	return 0;
}

int
con_run_download(struct con_req *r)
{
	const char      *path = con_arg(r, "path");
	struct download *d = calloc(1, sizeof(*d));
	mode_t           mode = 0;
	struct stat      st;
	int              err, rc;

	if (d == NULL)
		return -DER_NOMEM;
	d->con = r->con;
	rc = con_open_files(r, false, &d->place);
	if (rc == 0) {
		err = dfs_lookup(d->place.dfs, path, O_RDONLY, &d->file, &mode, &st);
		if (err == 0 && !S_ISREG(mode))
			err = EISDIR;
		if (err == 0)
			err = dfs_loss_check_end(d->file);
		rc = err == 0 ? 0 : con_fail_errno(r, path, err);
	}
	d->session = con_session_ref(r->con, r->session);
	if (rc == 0)
		rc = answer_download(r, d, (uint64_t)st.st_size);
	if (rc != 0)
		download_free(d);
	client_set_current(NULL);
	return rc;
}

/* ---- up ---- */

struct upload {
	struct con_place place;
	struct con_path  to;
	char             part[DFS_MAX_NAME + 1]; /**< the hidden file; "": there is none */
	dfs_obj_t       *file;
	uint64_t         bytes;
};

static bool
is_compressed(daos_handle_t coh)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_COMPRESS};

	return daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL) == 0 &&
	       entry.dpe_val != DAOS_PROP_CO_COMPRESS_OFF;
}

/** An upper bound for the size of a new file in @dir, after the pool's reserve and the file's redundancy. */
static uint64_t
largest_file(const struct con_place *place, dfs_obj_t *dir)
{
	struct daos_prop_entry   reserve_pct = {.dpe_type = DAOS_PROP_PO_SPACE_RB};
	daos_pool_info_t         pool = {.pi_bits = DPI_SPACE};
	const struct daos_space *space = &pool.pi_space.ps_space;
	dfs_obj_info_t           info;
	struct pl_class          cls;
	uint64_t                 bytes;
	unsigned                 tier;

	if (is_compressed(place->coh) ||
	    daos_pool_query(place->poh, NULL, &pool, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &reserve_pct}, NULL) != 0)
		return UINT64_MAX;
	tier = space->s_total[DAOS_MEDIA_NVME] > 0 ? DAOS_MEDIA_NVME : DAOS_MEDIA_SCM;
	bytes = space->s_free[tier] - MIN_OF(space->s_free[tier], space->s_total[tier] / 100 * reserve_pct.dpe_val);
	if (dfs_obj_get_info(place->dfs, dir, &info) != 0 || pl_class_find(info.doi_file_oclass_id, &cls) != 0)
		return bytes;
	return bytes / cls.grp_size * (cls.ec ? cls.grp_size - cls.parity_nr : 1);
}

/** Opens the directory of an upload. Refuses a file of @bytes that cannot fit, which would fill the pool for all its users. */
static int
open_destination(struct con_req *r, struct upload *u, uint64_t bytes)
{
	const char *path = con_arg(r, "path");
	char        size[32], available[32];
	uint64_t    largest;
	dfs_obj_t  *root;
	int         err, rc = con_open_files(r, true, &u->place);

	if (rc != 0)
		return rc;
	err = con_path_open(u->place.dfs, path, &u->to);
	if (err != 0)
		return con_fail_errno(r, path, err);
	if (bytes <= READ_BYTES || dfs_lookup(u->place.dfs, "/", O_RDONLY, &root, NULL, NULL) != 0)
		return 0;
	largest = largest_file(&u->place, u->to.parent != NULL ? u->to.parent : root);
	(void)dfs_release(root);
	if (bytes <= largest)
		return 0;
	return con_fail(r, -DER_NOSPACE, "%s has %s, but the pool has space for only %s", path,
			text_bytes(bytes, size, sizeof(size)), text_bytes(largest, available, sizeof(available)));
}

/** ?pool&cont&path&size. A browser sends a whole file before it reads the response, so the page checks an upload first. */
int
con_run_upload_check(struct con_req *r)
{
	struct upload u = {0};
	struct stat   st;
	uint64_t      bytes;
	int           rc;

	if (text_parse_size(con_arg(r, "size"), &bytes) != 0)
		return con_fail(r, -DER_INVAL, "'%.40s' is not a size", con_arg(r, "size"));
	rc = open_destination(r, &u, bytes);
	if (rc == 0)
		r->out = json_pack("{s:b}", "exists", dfs_stat(u.place.dfs, u.to.parent, u.to.name, &st) == 0);
	con_path_close(&u.to);
	con_close(&u.place);
	return rc;
}

static int
begin_upload(struct con_req *r, struct upload *u)
{
	const char *path = con_arg(r, "path");
	const char *length = MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, "Content-Length");
	uint64_t    random;
	int         err = 0, rc = open_destination(r, u, length != NULL ? strtoull(length, NULL, 10) : 0);

	if (rc != 0)
		return rc;
	if (RAND_bytes((unsigned char *)&random, sizeof(random)) != 1)
		err = EIO;
	if (err == 0) {
		snprintf(u->part, sizeof(u->part), CON_UPLOAD_PREFIX "%016llx", (unsigned long long)random);
		err = dfs_open(u->place.dfs, u->to.parent, u->part, S_IFREG | 0644, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL,
			       &u->file);
		if (err != 0)
			u->part[0] = '\0';
	}
	return err == 0 ? 0 : con_fail_errno(r, path, err);
}

/** What began with the first piece; an empty file has none. */
static struct upload *
upload_of(struct con_req *r)
{
	struct upload *u = r->state;

	if (u != NULL) {
		client_set_current(r->session->cl);
		return u;
	}
	u = calloc(1, sizeof(*u));
	r->state = u;
	r->rc = u == NULL ? -DER_NOMEM : begin_upload(r, u);
	return u;
}

void
con_upload_take(struct con_req *r, const char *data, size_t bytes)
{
	struct upload *u = upload_of(r);
	daos_size_t    nr = bytes;
	int            err;

	if (r->rc == 0) {
		err = transfer(u->place.dfs, u->file, (void *)data, u->bytes, &nr, true);
		u->bytes += bytes;
		if (err != 0)
			r->rc = con_fail_errno(r, con_arg(r, "path"), err);
	}
	client_set_current(NULL);
}

/** A directory is not replaced, another file only if that was asked for. */
static int
finish_upload(const struct con_req *r, struct upload *u, bool replace)
{
	struct con_path part = {.parent = u->to.parent};
	struct stat     st;
	int             err = dfs_stat(u->place.dfs, u->to.parent, u->to.name, &st);

	if (err == 0 && (S_ISDIR(st.st_mode) || !replace))
		return S_ISDIR(st.st_mode) ? EISDIR : EEXIST;
	if (err != 0 && err != ENOENT)
		return err;
	memcpy(part.name, u->part, sizeof(part.name));
	con_path_own(u->place.dfs, &part, r->session->user);
	err = replace ? dfs_move(u->place.dfs, u->to.parent, u->part, u->to.parent, u->to.name, NULL)
		      : con_path_rename_new(u->place.dfs, &part, &u->to);
	if (err == 0)
		u->part[0] = '\0';
	return err;
}

int
con_run_upload(struct con_req *r)
{
	struct upload *u = upload_of(r);
	int            err, rc = r->rc;

	if (rc == 0) {
		err = finish_upload(r, u, strcmp(con_arg(r, "replace"), "1") == 0);
		rc = err == 0 ? 0 : con_fail_errno(r, con_arg(r, "path"), err);
	}
	client_set_current(NULL);
	return rc;
}

void
con_upload_end(struct con_req *r)
{
	struct upload *u = r->state;

	if (u == NULL)
		return;
	client_set_current(r->session->cl);
	if (u->file != NULL)
		(void)dfs_release(u->file);
	if (u->part[0] != '\0')
		(void)dfs_remove(u->place.dfs, u->to.parent, u->part, false, NULL);
	con_path_close(&u->to);
	con_close(&u->place);
	free(u);
	r->state = NULL;
}
