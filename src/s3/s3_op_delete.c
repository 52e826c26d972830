/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations that delete objects and versions: one, or up to 1,000 at once. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_lock.h"
#include "s3/s3_notify.h"
#include "s3/s3_store.h"

#define DELETE_MAX 1000u
#define SILENT_NS  (2 * NSEC_PER_SEC) /* after this time, the reply to a list begins before its end */

/** One object or version to delete. */
struct deletion {
	struct s3_req *r;
	const char    *key;
	const char    *version; /**< NULL: the current object */
	const char    *etags;   /**< the condition, as in If-Match; NULL: none */
	/* The result. */
	bool mark;                      /**< a delete marker was made or removed */
	char mark_id[S3_VERSION_BYTES]; /**< of one that was made */
};

static enum s3_code
test_etags(void *arg, const struct s3_object *obj)
{
	const struct deletion *d = arg;

	if (obj == NULL)
		return S3_NO_SUCH_KEY;
	return !s3_version_is_mark(obj) && s3_meta_has_etag(d->etags, obj->etag) ? S3_OK : S3_PRECONDITION_FAILED;
}

static enum s3_code
confirm_deletion(void *arg, const struct s3_object *obj)
{
	const struct deletion *d = arg;

	return s3_permit_confirm(d->r, d->key, d->version, obj == NULL ? NULL : obj->meta);
}

static enum s3_code
delete_key(struct s3_req *r, struct deletion *d)
{
	struct s3_change change = {
		.b = r->b, .key = d->key, .version = d->version, .condition = d->etags == NULL ? NULL : test_etags, .arg = d};
	struct s3_notice notice;
	int rc;

	change.bypass_governance = s3_lock_is_bypassed(r, d->key, d->version);
	change.permission = confirm_deletion;
	change.client_ms = s3_lock_client_ms(r);
	s3_notify_deletion(&notice, r, &change);
	rc = s3_commit_delete(&change);
	s3_notify_end(&notice, rc);
	if (rc == ENOENT && d->etags == NULL)
		return S3_OK;
	d->mark = rc == 0 && change.mark;
	memcpy(d->mark_id, change.id, sizeof(d->mark_id));
	return s3_store_outcome(r, &change, rc);
}

static enum s3_code
delete_object(struct s3_req *r)
{
	struct deletion d = {.r = r, .key = r->key, .version = s3_arg(r, "versionId"), .etags = s3_header(r, "If-Match")};
	enum s3_code    code;

	if (d.version != NULL && d.version[0] == '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "versionId is empty: name a version, or leave the parameter out");
	code = delete_key(r, &d);
	if (code != S3_OK)
		return code;
	r->status = MHD_HTTP_NO_CONTENT;
	if (d.version != NULL || d.mark)
		s3_set_header(r, "x-amz-version-id", d.version != NULL ? d.version : d.mark_id);
	if (d.mark)
		s3_set_header(r, "x-amz-delete-marker", "true");
	return S3_OK;
}

/* ---- many ---- */

static void
write_result(struct s3_req *r, const struct deletion *d, enum s3_code code)
{
	s3_text_str(&r->out, code == S3_OK ? "<Deleted>" : "<Error>");
	s3_text_tag(&r->out, "Key", d->key);
	if (d->version != NULL)
		s3_text_tag(&r->out, "VersionId", d->version);
	if (code != S3_OK) {
		code = s3_bucket_error(r->b, code);
		s3_text_tag(&r->out, "Code", s3_error(code)->name);
		s3_text_tag(&r->out, "Message", r->detail[0] != '\0' ? r->detail : s3_error(code)->text);
	} else if (d->mark) {
		s3_text_str(&r->out, "<DeleteMarker>true</DeleteMarker>");
		s3_text_tag(&r->out, "DeleteMarkerVersionId", d->version != NULL ? d->version : d->mark_id);
	}
	s3_text_str(&r->out, code == S3_OK ? "</Deleted>" : "</Error>");
}

/** NULL: there is no such child, or it is empty. */
static const char *
optional_text(const struct s3_xml *x, const char *name)
{
	return s3_xml_text(x, name)[0] == '\0' ? NULL : s3_xml_text(x, name);
}

static void
delete_listed(struct s3_req *r, const struct s3_xml *x, bool quiet)
{
	struct deletion d = {
		.r = r,
		.key = s3_xml_text(x, "Key"),
		.version = optional_text(x, "VersionId"),
		.etags = optional_text(x, "ETag"),
	};
	enum s3_code    code = s3_permit(r, "s3:DeleteObject", &(struct s3_resource){r->bucket, r->config, d.key, d.version});

	if (code == S3_OK && d.version == NULL && s3_xml_child(x, "VersionId") != NULL)
		code = s3_fail(r, S3_INVALID_ARGUMENT, "VersionId is empty. Leave it out to delete the current version.");
	if (code == S3_OK)
		code = delete_key(r, &d);
	if (code != S3_OK || !quiet)
		write_result(r, &d, code);
	r->detail[0] = '\0';
	s3_permit_forget(r);
}

struct delete_list {
	struct s3_req       *r;
	struct s3_xml       *doc;
	const struct s3_xml *next;
};

static bool
delete_next(void *arg)
{
	struct delete_list *list = arg;

	delete_listed(list->r, list->next, strcmp(s3_xml_text(list->doc, "Quiet"), "true") == 0);
	list->next = s3_xml_next(list->next);
	if (list->next == NULL)
		s3_text_str(&list->r->out, "</DeleteResult>\n");
	return list->next == NULL;
}

static void
delete_list_free(void *arg)
{
	struct delete_list *list = arg;

	s3_xml_free(list->doc);
	free(list);
}

/** Takes over @doc, which lists at least one object. */
static enum s3_code
delete_all(struct s3_req *r, struct s3_xml *doc)
{
	struct delete_list *list = malloc(sizeof(*list));
	uint64_t            until_ns = plat_now_ns() + SILENT_NS;

	if (list == NULL) {
		s3_xml_free(doc);
		return S3_INTERNAL;
	}
	*list = (struct delete_list){.r = r, .doc = doc, .next = s3_xml_child(doc, "Object")};
	s3_text_str(&r->out, S3_XML_HEAD "<DeleteResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
	while (!delete_next(list))
		if (plat_now_ns() >= until_ns)
			return s3_reply_in_steps(r, &(struct s3_steps){delete_next, delete_list_free, list});
	delete_list_free(list);
	return S3_OK;
}

static enum s3_code
delete_many(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {
		{"Delete", "Quiet", "Object"},
		{"Object", "Key VersionId ETag"},
		{0},
	};
	struct s3_xml *doc;
	enum s3_code   code = s3_permit_refresh(r);
	uint32_t       nr = 0;

	if (code == S3_OK)
		code = s3_body_document(r, shapes, &doc);
	if (code != S3_OK)
		return code;
	for (const struct s3_xml *x = s3_xml_child(doc, "Object"); x != NULL; x = s3_xml_next(x))
		nr++;
	if (nr == 0 || nr > DELETE_MAX) {
		s3_xml_free(doc);
		return s3_fail(r, S3_MALFORMED_XML, "The document must list 1 to 1000 objects");
	}
	return delete_all(r, doc);
}

const struct s3_op s3_delete_ops[] = {
	{"DELETE", S3_OBJECT, NULL, "s3:DeleteObject", S3_NO_BODY, delete_object,
	 .takes = {"versionId", "if-match " S3_TAKES_BYPASS}},
	{"POST", S3_BUCKET, "delete", "", S3_DOCUMENT, delete_many, .takes = {NULL, S3_TAKES_BYPASS}}, /* it asks for each key */
	{0}};
