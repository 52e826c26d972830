/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations on buckets and what is in them: create, delete, list. */
#include <errno.h>
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_checksum.h"
#include "s3/s3_destroy.h"
#include "s3/s3_list_objects.h"
#include "s3/s3_store.h"
#include "s3/s3_upload_page.h"

#define KEYS_MAX 1000u
#define XMLNS    " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"

static const char *
arg_or(const struct s3_req *r, const char *name)
{
	const char *value = s3_arg(r, name);

	return value == NULL ? "" : value;
}

/* ---- buckets ---- */

struct bucket_page {
	struct s3_req *r;
	uint32_t       room_nr;
	bool           more;
	struct s3_text rows;
	char           last[DAOS_PROP_MAX_LABEL_BUF_LEN];
};

static bool
add_bucket(void *arg, json_t *bucket)
{
	struct bucket_page *page = arg;
	const char         *owner = json_string_value(json_object_get(bucket, "owner"));

	if (owner != NULL && strcmp(owner, page->r->user.name) != 0 && !page->r->user.admin)
		return true;
	page->more = page->room_nr == 0;
	if (page->more)
		return false;
	page->room_nr--;
	snprintf(page->last, sizeof(page->last), "%s", json_string_value(json_object_get(bucket, "name")));
	s3_text_str(&page->rows, "<Bucket>");
	s3_text_tag(&page->rows, "Name", page->last);
	s3_text_tag(&page->rows, "CreationDate", json_string_value(json_object_get(bucket, "created")));
	s3_text_str(&page->rows, "</Bucket>");
	return true;
}

/** The continuation token is the last name of the page. */
static enum s3_code
list_buckets(struct s3_req *r)
{
	struct bucket_page page = {.r = r};
	enum s3_code       code = s3_arg_number(r, "max-buckets", INT32_MAX, INT32_MAX, &page.room_nr);

	if (code == S3_OK)
		code = s3_pool_each(&r->gw->pool, arg_or(r, "prefix"), arg_or(r, "continuation-token"), add_bucket, &page);
	if (code != S3_OK) {
		s3_text_fini(&page.rows);
		return code;
	}
	s3_text_str(&r->out, S3_XML_HEAD "<ListAllMyBucketsResult" XMLNS "<Owner>");
	s3_text_tag(&r->out, "ID", r->user.name);
	s3_text_tag(&r->out, "DisplayName", r->user.name);
	s3_text_fmt(&r->out, "</Owner><Buckets>%s</Buckets>", page.rows.data == NULL ? "" : page.rows.data);
	if (page.more)
		s3_text_tag(&r->out, "ContinuationToken", page.last);
	if (s3_arg(r, "prefix") != NULL)
		s3_text_tag(&r->out, "Prefix", s3_arg(r, "prefix"));
	s3_text_str(&r->out, "</ListAllMyBucketsResult>\n");
	r->out.failed |= page.rows.failed;
	s3_text_fini(&page.rows);
	return S3_OK;
}

static bool
is_bucket_name(const char *name)
{
	size_t len = strlen(name);

	if (len < 3 || len > 63 || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != len || strstr(name, "..") != NULL)
		return false;
	return name[0] != '-' && name[0] != '.' && name[len - 1] != '-' && name[len - 1] != '.';
}

static enum s3_code
create_bucket(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {
		{"CreateBucketConfiguration", "LocationConstraint"},
		{0},
	};
	const char       *lock = s3_header(r, "x-amz-bucket-object-lock-enabled");
	struct s3_xml    *doc = NULL;
	struct s3_bucket *b;
	char              location[80];
	enum s3_code      code;

	if (!is_bucket_name(r->bucket))
		return S3_INVALID_BUCKET_NAME;
	code = r->body.len > 0 ? s3_body_document(r, shapes, &doc) : S3_OK; /* any region will do */
	s3_xml_free(doc);
	if (code == S3_OK)
		code = s3_access_check_new(r);
	if (code != S3_OK)
		return code;
	code = s3_bucket_create(&r->gw->pool, r->bucket, r->user.name, lock != NULL && s3_words_have("true True", lock));
	if (code == S3_OK)
		code = s3_access_set_new(r);
	if (code == S3_BUCKET_EXISTS && s3_bucket_get(&r->gw->pool, r->bucket, &b) == S3_OK) {
		json_t     *config = s3_bucket_config(&r->gw->pool, b);
		const char *owner = json_string_value(json_object_get(config, "owner"));

		if (owner != NULL && strcmp(owner, r->user.name) == 0)
			code = S3_BUCKET_OWNED;
		json_decref(config);
		s3_bucket_put(&r->gw->pool, b);
	}
	snprintf(location, sizeof(location), "/%s", r->bucket);
	s3_set_header(r, "Location", location);
	return code;
}

static enum s3_code
delete_bucket(struct s3_req *r)
{
	struct s3_bucket *b = r->b;

	if (json_object_get(r->config, "owner") == NULL && !r->user.admin)
		return s3_fail(
			r, S3_ACCESS_DENIED,
			"Access denied: this container was not made through S3. An administrator can delete it, or its owner with "
			"`daos container destroy`");
	r->b = NULL;
	r->status = MHD_HTTP_NO_CONTENT;
	return s3_bucket_destroy(&r->gw->pool, b, r->detail, sizeof(r->detail));
}

static enum s3_code
head_bucket(struct s3_req *r)
{
	s3_set_header(r, "x-amz-bucket-region", "us-east-1");
	return S3_OK;
}

/* ---- listings ---- */

/** What all kinds of them have in common. */
struct listing {
	struct s3_req      *r;
	struct s3_list_args args;
	uint32_t            max, nr;
	bool                url, owner;
	struct s3_text      rows, prefixes, last;
	const char         *version_after; /**< of the key @args.after */
	char                last_version[S3_VERSION_BYTES];
	const char         *key; /**< that s3_version_each() is at */
};

/** As the text of an element, with escapes if the client asked for them. */
static void
add_key(struct listing *l, struct s3_text *t, const char *tag, const char *key)
{
	s3_text_fmt(t, "<%s>", tag);
	if (l->url)
		s3_text_url(t, key, strlen(key), "/");
	else
		s3_text_xml_key(t, key);
	s3_text_fmt(t, "</%s>", tag);
}

static void
add_common(struct listing *l, const char *prefix)
{
	s3_text_str(&l->prefixes, "<CommonPrefixes>");
	add_key(l, &l->prefixes, "Prefix", prefix);
	s3_text_str(&l->prefixes, "</CommonPrefixes>");
}

static void
add_object(struct listing *l, const char *key, const struct s3_object *obj)
{
	const char *owner = json_string_value(json_object_get(l->r->config, "owner"));
	char        date[S3_TIME_BYTES];

	add_key(l, &l->rows, "Key", key);
	s3_text_tag(&l->rows, "LastModified", s3_time_iso(obj->st.st_mtim, date));
	if (!s3_version_is_mark(obj))
		s3_text_fmt(&l->rows, "<ETag>&quot;%s&quot;</ETag><Size>%" PRIu64 "</Size><StorageClass>STANDARD</StorageClass>",
			    obj->etag, (uint64_t)obj->st.st_size);
	if (s3_object_is_as_stored(obj))
		s3_checksum_write_kind(&l->rows, obj->meta);
	if (l->owner) {
		s3_text_str(&l->rows, "<Owner>");
		s3_text_tag(&l->rows, "ID", owner == NULL ? "" : owner);
		s3_text_tag(&l->rows, "DisplayName", owner == NULL ? "" : owner);
		s3_text_str(&l->rows, "</Owner>");
	}
}

static void
keep_last(struct listing *l, const char *key)
{
	l->last.len = 0;
	s3_text_str(&l->last, key);
	l->nr++;
}

static void
list_one(void *arg, enum s3_listed_kind kind, const char *key, const struct s3_object *obj)
{
	struct listing *l = arg;

	keep_last(l, key);
	switch (kind) {
	case S3_LISTED_OBJECT:
		s3_text_str(&l->rows, "<Contents>");
		add_object(l, key, obj);
		s3_text_str(&l->rows, "</Contents>");
		break;
	case S3_LISTED_PREFIX:
		add_common(l, key);
		break;
	case S3_LISTED_GONE:
		l->nr--;
		break;
	}
}

static enum s3_code
listing_start(struct s3_req *r, const char *max_name, struct listing *l)
{
	const char  *encoding = s3_arg(r, "encoding-type");
	enum s3_code code;

	*l = (struct listing){.r = r, .args = {.prefix = arg_or(r, "prefix"), .delimiter = arg_or(r, "delimiter"), .after = ""}};
	if (encoding != NULL && strcmp(encoding, "url") != 0)
		return s3_fail(r, S3_INVALID_ARGUMENT, "encoding-type can only be url");
	l->url = encoding != NULL;
	code = s3_arg_number(r, max_name, KEYS_MAX, KEYS_MAX, &l->max);
	l->args.max = l->max;
	return code;
}

static void
listing_head(struct listing *l, const char *root, const char *max_name, bool more)
{
	struct s3_text *t = &l->r->out;

	s3_text_fmt(t, S3_XML_HEAD "<%s" XMLNS, root);
	s3_text_tag(t, strcmp(root, "ListMultipartUploadsResult") == 0 ? "Bucket" : "Name", l->r->bucket);
	add_key(l, t, "Prefix", l->args.prefix);
	if (l->args.delimiter[0] != '\0')
		add_key(l, t, "Delimiter", l->args.delimiter);
	s3_text_fmt(t, "<%s>%u</%s><IsTruncated>%s</IsTruncated>", max_name, l->max, max_name, more ? "true" : "false");
	if (l->url)
		s3_text_str(t, "<EncodingType>url</EncodingType>");
}

static enum s3_code
listing_end(struct listing *l, const char *root, int rc)
{
	struct s3_text *t = &l->r->out;

	if (l->rows.len > 0)
		s3_text_add(t, l->rows.data, l->rows.len);
	if (l->prefixes.len > 0)
		s3_text_add(t, l->prefixes.data, l->prefixes.len);
	s3_text_fmt(t, "</%s>\n", root);
	t->failed |= l->rows.failed || l->prefixes.failed || l->last.failed;
	s3_text_fini(&l->rows);
	s3_text_fini(&l->prefixes);
	s3_text_fini(&l->last);
	return rc != 0 ? s3_fail_errno(l->r, rc) : S3_OK;
}

static enum s3_code
list_v1(struct s3_req *r)
{
	struct listing l;
	bool           more = false;
	enum s3_code   code = listing_start(r, "max-keys", &l);
	int            rc;

	if (code != S3_OK)
		return code;
	l.owner = true;
	l.args.after = arg_or(r, "marker");
	rc = s3_list_objects(r->b, &l.args, list_one, &l, &more);
	listing_head(&l, "ListBucketResult", "MaxKeys", more);
	add_key(&l, &r->out, "Marker", l.args.after);
	if (more && l.last.data != NULL)
		add_key(&l, &r->out, "NextMarker", l.last.data);
	return listing_end(&l, "ListBucketResult", rc);
}

/** Tokens are the last key in base64, which clients do not look into. */
static enum s3_code
read_token(struct s3_req *r, const char *token, char after[S3_KEY_MAX + 4])
{
	int len, pad = 0;

	if (strlen(token) > (S3_KEY_MAX + 2) / 3 * 4 || strlen(token) % 4 != 0)
		return s3_fail(r, S3_INVALID_ARGUMENT, "The continuation token is not valid");
	len = EVP_DecodeBlock((unsigned char *)after, (const unsigned char *)token, (int)strlen(token));
	for (size_t at = strlen(token); at > 0 && token[at - 1] == '='; at--)
		pad++;
	if (len < 0 || pad > 2)
		return s3_fail(r, S3_INVALID_ARGUMENT, "The continuation token is not valid");
	after[len - pad] = '\0';
	return S3_OK;
}

static enum s3_code
list_v2(struct s3_req *r)
{
	const char    *token = s3_arg(r, "continuation-token"), *owner = s3_arg(r, "fetch-owner");
	char           after[S3_KEY_MAX + 4], next[2 * S3_KEY_MAX];
	struct listing l;
	bool           more = false;
	enum s3_code   code = listing_start(r, "max-keys", &l);
	int            rc;

	if (code == S3_OK && strcmp(arg_or(r, "list-type"), "2") != 0)
		code = s3_fail(r, S3_NOT_IMPLEMENTED, "list-type can only be 2");
	if (code == S3_OK && token != NULL)
		code = read_token(r, token, after);
	if (code != S3_OK)
		return code;
	l.owner = owner != NULL && strcmp(owner, "true") == 0;
	l.args.after = token != NULL ? after : arg_or(r, "start-after");
	rc = s3_list_objects(r->b, &l.args, list_one, &l, &more);
	listing_head(&l, "ListBucketResult", "MaxKeys", more);
	s3_text_fmt(&r->out, "<KeyCount>%u</KeyCount>", l.nr);
	if (s3_arg(r, "start-after") != NULL)
		add_key(&l, &r->out, "StartAfter", s3_arg(r, "start-after"));
	if (token != NULL)
		s3_text_tag(&r->out, "ContinuationToken", token);
	if (more && l.last.data != NULL && l.last.len <= S3_KEY_MAX) {
		EVP_EncodeBlock((unsigned char *)next, (const unsigned char *)l.last.data, (int)l.last.len);
		s3_text_tag(&r->out, "NextContinuationToken", next);
	}
	return listing_end(&l, "ListBucketResult", rc);
}

/* ---- versions ---- */

static int
list_version(void *arg, const struct s3_object *obj, bool newest)
{
	struct listing *l = arg;
	const char     *tag = s3_version_is_mark(obj) ? "DeleteMarker" : "Version";

	if (l->nr == l->max)
		return S3_LIST_STOP;
	s3_text_fmt(&l->rows, "<%s>", tag);
	s3_text_tag(&l->rows, "VersionId", s3_version_of(obj));
	s3_text_fmt(&l->rows, "<IsLatest>%s</IsLatest>", newest ? "true" : "false");
	add_object(l, l->key, obj);
	s3_text_fmt(&l->rows, "</%s>", tag);
	keep_last(l, l->key);
	s3_version_marker_of(obj, l->last_version);
	return 0;
}

static int
list_versions_of(void *arg, const struct s3_list_item *item)
{
	struct listing *l = arg;
	uint32_t        nr = l->nr;
	int             rc;

	if (item->common) {
		if (l->nr == l->max)
			return S3_LIST_STOP;
		add_common(l, item->key);
		keep_last(l, item->key);
		l->last_version[0] = '\0';
		return 0;
	}
	l->key = item->key;
	rc = s3_version_each_after(l->r->b, item, strcmp(item->key, l->args.after) == 0 ? l->version_after : NULL, list_version, l);
	return rc == 0 && l->nr == nr ? S3_LIST_SKIP : rc;
}

static enum s3_code
list_versions(struct s3_req *r)
{
	struct listing l;
	bool           more = false;
	enum s3_code   code = listing_start(r, "max-keys", &l);
	int            rc;

	if (code != S3_OK)
		return code;
	l.owner = true;
	l.args.versions = true;
	l.args.max = l.max == 0 ? 0 : l.max + 1; /* list_version() ends the page, because it counts versions and not keys */
	l.args.after = arg_or(r, "key-marker");
	l.version_after = arg_or(r, "version-id-marker");
	l.args.with_after = l.version_after[0] != '\0';
	if (l.args.with_after && l.args.after[0] == '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "version-id-marker needs a key-marker");
	rc = s3_list(r->b, &l.args, list_versions_of, &l, &more);
	listing_head(&l, "ListVersionsResult", "MaxKeys", more);
	add_key(&l, &r->out, "KeyMarker", l.args.after);
	s3_text_tag(&r->out, "VersionIdMarker", arg_or(r, "version-id-marker"));
	if (more && l.last.data != NULL) {
		add_key(&l, &r->out, "NextKeyMarker", l.last.data);
		s3_text_tag(&r->out, "NextVersionIdMarker", l.last_version);
	}
	return listing_end(&l, "ListVersionsResult", rc);
}

/* ---- multipart uploads ---- */

static void
add_upload(struct listing *l, const struct s3_upload_row *row)
{
	static const char *const roles[] = {"Initiator", "Owner"};
	const char              *user = json_string_value(json_object_get(row->meta, "user"));
	const char              *created = json_string_value(json_object_get(row->meta, "created"));

	s3_text_str(&l->rows, "<Upload>");
	add_key(l, &l->rows, "Key", row->key);
	s3_text_tag(&l->rows, "UploadId", row->id);
	for (size_t i = 0; i < ARRAY_NR(roles); i++) {
		s3_text_fmt(&l->rows, "<%s>", roles[i]);
		s3_text_tag(&l->rows, "ID", user == NULL ? "" : user);
		s3_text_tag(&l->rows, "DisplayName", user == NULL ? "" : user);
		s3_text_fmt(&l->rows, "</%s>", roles[i]);
	}
	s3_text_str(&l->rows, "<StorageClass>STANDARD</StorageClass>");
	s3_text_tag(&l->rows, "Initiated", created == NULL ? "" : created);
	s3_checksum_write_kind(&l->rows, json_object_get(row->meta, "object"));
	s3_text_str(&l->rows, "</Upload>");
}

static enum s3_code
list_uploads(struct s3_req *r)
{
	struct s3_upload_page page;
	struct listing        l;
	enum s3_code          code = listing_start(r, "max-uploads", &l);
	int                   rc;

	if (code != S3_OK)
		return code;
	l.args.after = arg_or(r, "key-marker");
	rc = s3_upload_page_read(r->b, &l.args, arg_or(r, "upload-id-marker"), &page);
	for (uint32_t i = 0; rc == 0 && i < page.nr; i++)
		if (page.rows[i].id[0] == '\0')
			add_common(&l, page.rows[i].key);
		else
			add_upload(&l, &page.rows[i]);
	page.more &= rc == 0;
	listing_head(&l, "ListMultipartUploadsResult", "MaxUploads", page.more);
	add_key(&l, &r->out, "KeyMarker", l.args.after);
	s3_text_tag(&r->out, "UploadIdMarker", arg_or(r, "upload-id-marker"));
	add_key(&l, &r->out, "NextKeyMarker", page.more ? page.rows[page.nr - 1].key : "");
	s3_text_tag(&r->out, "NextUploadIdMarker", page.more ? page.rows[page.nr - 1].id : "");
	s3_upload_page_fini(&page);
	return listing_end(&l, "ListMultipartUploadsResult", rc);
}

/* "metadata" is MinIO's and "allow-unordered" Ceph's. Their clients take an ordinary list, too. */
#define LIST_ARGS    "prefix delimiter encoding-type max-keys metadata allow-unordered "
#define LIST_HEADERS "x-amz-optional-object-attributes"

static const char buckets_args[] = "prefix max-buckets continuation-token bucket-region";
static const char versions_args[] = LIST_ARGS "key-marker version-id-marker";
static const char uploads_args[] = "prefix delimiter encoding-type max-uploads key-marker upload-id-marker";
static const char v1_args[] = LIST_ARGS "marker";
static const char v2_args[] = LIST_ARGS "continuation-token start-after fetch-owner";
static const char create_headers[] = "x-amz-bucket-object-lock-enabled x-amz-object-ownership x-amz-bucket-namespace";

const struct s3_op s3_bucket_ops[] = {
	{"GET", S3_SERVICE, NULL, "s3:ListAllMyBuckets", S3_NO_BODY, list_buckets, .takes = {buckets_args}},
	{"GET", S3_BUCKET, "versions", "s3:ListBucketVersions", S3_NO_BODY, list_versions, .takes = {versions_args, LIST_HEADERS}},
	{"GET", S3_BUCKET, "uploads", "s3:ListBucketMultipartUploads", S3_NO_BODY, list_uploads, .takes = {uploads_args}},
	{"GET", S3_BUCKET, "list-type", "s3:ListBucket", S3_NO_BODY, list_v2, .takes = {v2_args, LIST_HEADERS}},
	{"GET", S3_BUCKET, NULL, "s3:ListBucket", S3_NO_BODY, list_v1, .takes = {v1_args, LIST_HEADERS}},
	{"HEAD", S3_BUCKET, NULL, "s3:ListBucket", S3_NO_BODY, head_bucket},
	{"PUT", S3_BUCKET, NULL, "s3:CreateBucket", S3_DOCUMENT, create_bucket, .takes = {NULL, create_headers}},
	{"DELETE", S3_BUCKET, NULL, "s3:DeleteBucket", S3_NO_BODY, delete_bucket},
	{0}};
