/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations of object lock: the settings of a bucket, and the retention and legal hold of a version. */
#include <errno.h>
#include <string.h>

#include "dfs/dfs_feature.h"
#include "s3/s3_exclusive.h"
#include "s3/s3_lock.h"
#include "s3/s3_store.h"

#define XMLNS    " xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">"

/* ---- buckets ---- */

static enum s3_code
get_lock_settings(struct s3_req *r)
{
	const json_t *rule = json_object_get(r->config, "default_retention");
	const char   *mode = json_string_value(json_object_get(rule, "mode"));
	bool          in_years = json_object_get(rule, "years") != NULL;
	const char   *unit = in_years ? "Years" : "Days";

	if (!s3_lock_is_enabled(r->b))
		return S3_NO_SUCH_LOCK;
	s3_text_str(&r->out, S3_XML_HEAD "<ObjectLockConfiguration" XMLNS "<ObjectLockEnabled>Enabled</ObjectLockEnabled>");
	if (mode != NULL) {
		s3_text_str(&r->out, "<Rule><DefaultRetention>");
		s3_text_tag(&r->out, "Mode", mode);
		s3_text_fmt(&r->out, "<%s>%" JSON_INTEGER_FORMAT "</%s></DefaultRetention></Rule>", unit,
			    json_integer_value(json_object_get(rule, in_years ? "years" : "days")), unit);
	}
	s3_text_str(&r->out, "</ObjectLockConfiguration>\n");
	return S3_OK;
}

/** No other client has the container open, so versioning cannot be suspended meanwhile. EDOM: it is not enabled */
static int
enable_when_alone(daos_handle_t poh, const char *id, daos_handle_t coh, void *arg)
{
	json_t *config = NULL;
	dfs_t  *dfs;
	int     rc = dfs_mount(poh, coh, O_RDWR, &dfs);

	if (rc != 0)
		return rc;
	rc = s3_config_read(coh, &config);
	if (rc == 0)
		rc = s3_versioning_of(config) == S3_VERSIONS_ON ? dfs_add_feature(dfs, DFS_FEATURE_OBJECT_LOCK) : EDOM;
	(void)dfs_umount(dfs);
	json_decref(config);
	return rc;
}

/** Mounts that exist already would stay writable, so all other clients must close the container first. Opens r->b anew. */
static enum s3_code
enable_lock(struct s3_req *r)
{
	struct s3_bucket *b = r->b;
	int               rc = EDOM;

	if (json_object_get(r->config, "owner") == NULL && !r->user.admin)
		return s3_fail(
			r, S3_ACCESS_DENIED,
			"Access denied: this container was not made through S3, and object lock would make its mounts read-only "
			"for good. Only an administrator can enable it");
	if (s3_versioning_of(r->config) == S3_VERSIONS_ON) {
		r->b = NULL;
		rc = s3_bucket_run_alone(&r->gw->pool, b, enable_when_alone, NULL);
	}
	if (rc == EDOM)
		return s3_fail(r, S3_INVALID_BUCKET_STATE, "Object lock needs versioning: enable that first");
	if (rc == EBUSY)
		return s3_fail(r, S3_INVALID_BUCKET_STATE,
			       "The bucket is in use by a mount, a program or other requests: end these, and try again");
	return rc != 0 ? s3_fail_errno(r, rc) : s3_bucket_get(&r->gw->pool, r->bucket, &r->b);
}

/** @ret_default stays NULL if the document has no rule. */
static enum s3_code
read_lock_settings(struct s3_req *r, json_t **ret_default)
{
	static const struct s3_xml_shape shapes[] = {
		{"ObjectLockConfiguration", "ObjectLockEnabled Rule"},
		{"Rule", "DefaultRetention"},
		{"DefaultRetention", "Mode Days Years"},
		{0},
	};
	struct s3_xml        *doc;
	enum s3_code          code = s3_body_document(r, shapes, &doc);
	const struct s3_xml  *rule = s3_xml_child(doc, "Rule");
	enum s3_default_fault fault = S3_DEFAULT_OK;

	if (code == S3_OK && strcmp(s3_xml_text(doc, "ObjectLockEnabled"), "Enabled") != 0)
		code = s3_fail(r, S3_MALFORMED_XML, "ObjectLockEnabled must be Enabled: object lock cannot be turned off");
	if (code == S3_OK && rule != NULL)
		fault = s3_retention_read_default(s3_xml_child(rule, "DefaultRetention"), ret_default);
	s3_xml_free(doc);
	if (fault == S3_DEFAULT_MALFORMED)
		return s3_fail(r, S3_MALFORMED_XML,
			       "DefaultRetention needs the Mode GOVERNANCE or COMPLIANCE, and either Days or Years");
	return fault == S3_DEFAULT_BAD_PERIOD ? S3_INVALID_RETENTION_PERIOD : code;
}

static enum s3_code
put_lock_settings(struct s3_req *r)
{
	json_t      *by_default = NULL;
	enum s3_code code = read_lock_settings(r, &by_default);

	if (code == S3_OK && !s3_lock_is_enabled(r->b))
		code = enable_lock(r);
	if (code == S3_OK)
		code = s3_lock_record(r->b);
	if (code == S3_OK)
		code = s3_bucket_configure(&r->gw->pool, r->b, "default_retention", json_incref(by_default));
	if (code == S3_OK) /* a gateway that has not seen the change would store objects with the old default */
		s3_bucket_await_gateways();
	json_decref(by_default);
	return code;
}

/* ---- reading the lock of a version ---- */

static enum s3_code
open_locked(struct s3_req *r, struct s3_object *ret_obj)
{
	enum s3_code code = s3_lock_require(r);

	return code != S3_OK ? code : s3_store_open(r, ret_obj);
}

static enum s3_code
get_retention(struct s3_req *r)
{
	struct s3_retention retention;
	struct s3_object    obj;
	char                date[S3_TIME_BYTES];
	enum s3_code        code = open_locked(r, &obj);

	if (code != S3_OK)
		return code;
	retention = s3_retention_of(obj.meta);
	s3_object_close(&obj);
	if (retention.mode == S3_RETAIN_NONE)
		return s3_fail(r, S3_NO_SUCH_OBJECT_LOCK, "The object has no retention");
	s3_text_str(&r->out, S3_XML_HEAD "<Retention" XMLNS);
	s3_text_tag(&r->out, "Mode", s3_retention_mode_name(retention.mode));
	s3_text_tag(&r->out, "RetainUntilDate", s3_retention_format_date(retention.until_ms, date));
	s3_text_str(&r->out, "</Retention>\n");
	return S3_OK;
}

static enum s3_code
get_legal_hold(struct s3_req *r)
{
	struct s3_object obj;
	const char      *status;
	enum s3_code     code = open_locked(r, &obj);

	if (code != S3_OK)
		return code;
	status = json_string_value(json_object_get(obj.meta, "legal_hold"));
	if (status == NULL) {
		code = s3_fail(r, S3_NO_SUCH_OBJECT_LOCK, "The object has never had a legal hold");
	} else {
		s3_text_str(&r->out, S3_XML_HEAD "<LegalHold" XMLNS);
		s3_text_tag(&r->out, "Status", status);
		s3_text_str(&r->out, "</LegalHold>\n");
	}
	s3_object_close(&obj);
	return code;
}

/* ---- changing the lock of a version ---- */

struct lock_edit {
	const struct s3_bucket *b;
	const char         *hold; /**< NULL: the retention is changed instead */
	struct s3_retention retention;
	bool                bypass;
	int64_t                 client_ms;
};

/** Runs inside the transaction, so neither a deletion nor another change can come between the test and the update. */
static enum s3_code
edit_lock(void *arg, struct s3_object *obj)
{
	const struct lock_edit *e = arg;
	enum s3_protection      obstacle;

	if (e->hold != NULL)
		return json_object_set_new(obj->meta, "legal_hold", json_string(e->hold)) == 0 ? S3_OK : S3_INTERNAL;
	obstacle = s3_retention_check_change(s3_retention_of(obj->meta), e->retention,
					     s3_lock_time_for(e->b, obj->meta, e->client_ms), e->bypass);
	if (obstacle != S3_UNPROTECTED)
		return s3_lock_refusal(obstacle);
	return s3_retention_store(obj->meta, e->retention) ? S3_OK : S3_INTERNAL;
}

/** A document without Mode and RetainUntilDate removes the retention. */
static enum s3_code
put_retention(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {{"Retention", "Mode RetainUntilDate"}, {0}};
	struct lock_edit                 e = {.b = r->b, .bypass = s3_lock_is_bypassed(r, r->key, s3_arg(r, "versionId"))};
	struct s3_xml                   *doc = NULL;
	enum s3_code                     code = s3_lock_require(r);
	const char                      *mode, *date;

	e.client_ms = s3_lock_client_ms(r);
	if (code == S3_OK)
		code = s3_body_document(r, shapes, &doc);
	mode = s3_xml_text(doc, "Mode");
	date = s3_xml_text(doc, "RetainUntilDate");
	e.retention.mode = s3_retention_mode_named(mode);
	if (e.retention.mode != S3_RETAIN_NONE && date[0] != '\0')
		code = s3_lock_read_date(r, date, &e.retention.until_ms);
	else if (mode[0] != '\0' || date[0] != '\0')
		code = s3_fail(r, S3_MALFORMED_XML, "A Retention needs the Mode GOVERNANCE or COMPLIANCE, and a RetainUntilDate");
	s3_xml_free(doc);
	return code != S3_OK ? code : s3_store_edit(r, edit_lock, &e);
}

static enum s3_code
put_legal_hold(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {{"LegalHold", "Status"}, {0}};
	struct s3_xml                   *doc = NULL;
	enum s3_code                     code = s3_lock_require(r);

	if (code == S3_OK)
		code = s3_body_document(r, shapes, &doc);
	if (code == S3_OK && !s3_words_have("ON OFF", s3_xml_text(doc, "Status")))
		code = s3_fail(r, S3_MALFORMED_XML, "The Status of a LegalHold must be ON or OFF");
	if (code == S3_OK)
		code = s3_store_edit(r, edit_lock, &(struct lock_edit){.hold = s3_xml_text(doc, "Status")});
	s3_xml_free(doc);
	return code;
}

/* Amazon S3 once needed this token to enable object lock for an existing bucket. It has no meaning today. */
static const char lock_token[] = "x-amz-bucket-object-lock-token";

const struct s3_op s3_lock_ops[] = {
	{"GET", S3_BUCKET, "object-lock", "s3:GetBucketObjectLockConfiguration", S3_NO_BODY, get_lock_settings},
	{"PUT", S3_BUCKET, "object-lock", "s3:PutBucketObjectLockConfiguration", S3_DOCUMENT, put_lock_settings,
	 .takes = {NULL, lock_token}},
	{"GET", S3_OBJECT, "retention", "s3:GetObjectRetention", S3_NO_BODY, get_retention, .takes = {"versionId"}},
	{"PUT", S3_OBJECT, "retention", "s3:PutObjectRetention", S3_DOCUMENT, put_retention,
	 .takes = {"versionId", S3_TAKES_BYPASS}},
	{"GET", S3_OBJECT, "legal-hold", "s3:GetObjectLegalHold", S3_NO_BODY, get_legal_hold, .takes = {"versionId"}},
	{"PUT", S3_OBJECT, "legal-hold", "s3:PutObjectLegalHold", S3_DOCUMENT, put_legal_hold, .takes = {"versionId"}},
	{0}};
