/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Whether a user may do something. The first of these steps that decides ends the test:
 *
 * 1. The policy of temporary credentials refuses what it does not allow.
 * 2. An administrator may do everything.
 * 3. A Deny in the bucket's policy refuses.
 * 4. The owner of the bucket may do everything.
 * 5. An Allow in the bucket's policy permits, unless RestrictPublicBuckets suspends that policy.
 * 6. The ACL of the bucket or of the object permits, unless ACLs are disabled or ignored.
 */
#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdlib.h>
#include <string.h>

#include "s3/s3_acl.h"
#include "s3/s3_action.h"
#include "s3/s3_meta.h"
#include "s3/s3_policy.h"

/** One test of a permission. */
struct inquiry {
	struct s3_req            *r;
	const struct s3_resource *on;
	struct s3_ask             ask;
	char                      ip[INET6_ADDRSTRLEN];
	bool                      looked_up;
	json_t                   *meta;    /**< of the object, after it was looked up; NULL: there is none */
	enum s3_code              failure; /**< of that lookup */
	json_t                   *header_tags;
	bool                      has_read_tags; /**< of the object */
};

/** A permitted action whose test has read the tags of an object in the request's bucket. */
struct s3_grant {
	struct s3_grant *next;
	const char      *action; /**< static */
	char            *key, *version;
	bool             only_deny, properties_elsewhere;
	json_t          *new_tags, *properties;
	time_t           when; /**< A slow upload must not fail a condition on the time that it had met. */
};

/** A bucket without an owner, as containers that were not made here are, belongs to all users. */
static bool
is_owner(const struct s3_req *r, const json_t *config)
{
	const char *owner = json_string_value(json_object_get(config, "owner"));

	return r->user.name[0] != '\0' && (owner == NULL || strcmp(owner, r->user.name) == 0);
}

static void
look_up_object(struct inquiry *q)
{
	const struct s3_resource *on = q->on;
	struct s3_bucket         *b;
	struct s3_object          obj;
	int                       rc;

	q->looked_up = true;
	q->failure = s3_bucket_get(&q->r->gw->pool, on->bucket, &b);
	if (q->failure != S3_OK)
		return;
	rc = on->version == NULL ? s3_object_open(b, on->key, &obj) : s3_version_open(b, on->key, on->version, &obj);
	if (rc == 0) {
		q->meta = json_incref(obj.meta);
		s3_object_close(&obj);
	} else if (s3_error(s3_error_of(rc))->status >= MHD_HTTP_INTERNAL_SERVER_ERROR) {
		q->failure = s3_fail_errno(q->r, rc);
	}
	s3_bucket_put(&q->r->gw->pool, b);
}

static const json_t *
object_meta(struct inquiry *q)
{
	if (q->on->key[0] == '\0' || q->on->config == NULL)
		return NULL;
	q->r->object_decided = true;
	if (q->on->meta != NULL)
		return q->on->meta;
	if (!q->looked_up)
		look_up_object(q);
	return q->meta;
}

static const json_t *
object_tags(void *arg)
{
	struct inquiry *q = arg;

	q->has_read_tags = true;
	return json_object_get(object_meta(q), "tags");
}

static const char *
tls_version(const struct s3_req *r)
{
	const union MHD_ConnectionInfo *info;

	if (!r->gw->secure)
		return NULL;
	info = MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_PROTOCOL);
	return info != NULL && info->protocol == GNUTLS_TLS1_3 ? "1.3" : "1.2"; /* the server offers no older one */
}

static bool
has_selector(const struct s3_req *r, const char *selectors)
{
	return r->op->arg != NULL && s3_words_have(selectors, r->op->arg);
}

/** Only policies need these facts. */
static void
describe_request(struct inquiry *q)
{
	struct s3_req *r = q->r;
	struct s3_ask *ask = &q->ask;
	const char    *tagging = s3_header(r, "x-amz-tagging");
	bool           stores = strcmp(ask->action, "s3:PutObject") == 0;

	ask->user = r->user.name;
	ask->bucket = q->on->bucket;
	ask->key = q->on->key;
	ask->version = q->on->version;
	ask->ip = s3_peer_ip(r, q->ip);
	ask->tls_version = tls_version(r);
	ask->listing = r->op->level == S3_BUCKET ? &r->uri : NULL;
	ask->headers = &r->sent;
	ask->auth = &r->auth;
	ask->now = ask->now ?: time(NULL);
	ask->token_issued = r->session.issued;
	ask->object_tags = object_tags;
	ask->arg = q;
	ask->creates_nothing = stores && (has_selector(r, "uploads") || s3_arg(r, "partNumber") != NULL);
	ask->properties_elsewhere |= stores && has_selector(r, "uploadId") && ask->properties == NULL;
	if (ask->new_tags == NULL && tagging != NULL) {
		q->failure = s3_tags_from_header(r, tagging, &q->header_tags);
		ask->new_tags = q->header_tags;
	}
}

static bool
is_allowed_by_acl(struct inquiry *q)
{
	const json_t *config = q->on->config;
	bool          is_signed = q->r->user.name[0] != '\0';

	if (s3_acl_is_disabled(config) || s3_acl_blocks(config, "IgnorePublicAcls"))
		return false;
	if (s3_acl_covers_object(q->ask.action))
		return s3_acl_object_allows(json_string_value(json_object_get(object_meta(q), "acl")), is_signed);
	return s3_acl_bucket_allows(json_string_value(json_object_get(config, "acl")), q->ask.action, is_signed);
}

/** Steps 2 to 6. */
static enum s3_code
decide_by_bucket(struct inquiry *q, bool only_deny)
{
	struct s3_req  *r = q->r;
	const json_t   *policy = json_object_get(q->on->config, "policy");
	const char     *action = q->ask.action;
	enum s3_verdict verdict;
	bool            restricted;

	if (r->user.admin || (r->op->owner && is_owner(r, q->on->config)))
		return S3_OK;
	verdict = s3_policy_ask(policy, &q->ask);
	if (verdict == S3_DENY_UNCLEAR)
		return s3_fail(
			r, S3_ACCESS_DENIED,
			"Access denied: the bucket's policy has a Deny that the gateway does not understand, and that may be "
			"meant for %s. The owner must put the policy again; the gateway then says what to correct",
			action);
	if (verdict == S3_DENY)
		return s3_fail(r, S3_ACCESS_DENIED, "Access denied: the bucket's policy denies %s", action);
	if (only_deny || is_owner(r, q->on->config))
		return S3_OK;
	restricted = s3_acl_blocks(q->on->config, "RestrictPublicBuckets") && s3_policy_is_public(policy);
	if ((verdict == S3_ALLOW && !restricted) || is_allowed_by_acl(q))
		return S3_OK;
	if (verdict == S3_ALLOW)
		return s3_fail(r, S3_ACCESS_DENIED,
			       "Access denied: the bucket's policy is public, and it has RestrictPublicBuckets");
	return s3_fail(r, S3_ACCESS_DENIED, "Access denied: you do not own the bucket, and no policy allows you %s", action);
}

static bool
remember_grant(const struct inquiry *q, const char *action, bool only_deny)
{
	const struct s3_resource *on = q->on;
	struct s3_grant          *g;

	if (!q->has_read_tags || !q->looked_up || strcmp(on->bucket, q->r->bucket) != 0)
		return true;
	g = malloc(sizeof(*g));
	if (g == NULL)
		return false;
	*g = (struct s3_grant){.next = q->r->grants, .action = action, .only_deny = only_deny, .when = q->ask.now};
	g->key = strdup(on->key);
	g->version = strdup(on->version ?: "");
	g->properties_elsewhere = q->ask.properties_elsewhere;
	g->new_tags = json_incref((json_t *)q->ask.new_tags);
	g->properties = json_incref((json_t *)q->ask.properties);
	q->r->grants = g;
	return g->key != NULL && g->version != NULL;
}

/** @param only_deny  permit the action if no policy says anything about it */
static enum s3_code
decide_inquiry(struct inquiry *q, const char *action, bool only_deny)
{
	const json_t   *session = q->r->session.policy;
	enum s3_verdict verdict = S3_ALLOW;
	enum s3_code    code;

	q->ask.action = q->on->version == NULL ? action : s3_action_on_version(action);
	if (session != NULL || json_object_get(q->on->config, "policy") != NULL)
		describe_request(q);
	if (session != NULL)
		verdict = s3_policy_ask_session(session, &q->ask);
	if (q->failure != S3_OK)
		code = q->failure;
	else if (verdict == S3_ALLOW || (verdict == S3_SILENT && only_deny))
		code = decide_by_bucket(q, only_deny);
	else
		code = s3_fail(q->r, S3_ACCESS_DENIED, "Access denied: the policy of these temporary credentials does not allow %s",
			       q->ask.action);
	if (code == S3_OK && !remember_grant(q, action, only_deny))
		code = S3_INTERNAL;
	json_decref(q->meta);
	json_decref(q->header_tags);
	if (q->failure == S3_OK || q->failure == code)
		return code;
	q->r->detail[0] = '\0';
	return q->failure; /* the tags that could not be read might have been denied */
}

enum s3_code
s3_permit(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	return decide_inquiry(&(struct inquiry){.r = r, .on = on}, action, false);
}

enum s3_code
s3_permit_unless_denied(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	return decide_inquiry(&(struct inquiry){.r = r, .on = on}, action, true);
}

static struct s3_resource
resource_of(const struct s3_req *r)
{
	return (struct s3_resource){.bucket = r->bucket, .config = r->config, .key = r->key, .version = s3_arg(r, "versionId")};
}

enum s3_code
s3_permit_inherited_tags(struct s3_req *r, json_t *tags)
{
	const struct s3_resource on = resource_of(r);
	json_t                  *none = json_object();
	struct inquiry           q = {.r = r, .on = &on, .ask.new_tags = tags != NULL ? tags : none};
	enum s3_code             code = none == NULL ? S3_INTERNAL : decide_inquiry(&q, "s3:PutObject", false);

	json_decref(none);
	return code;
}

/** The beginning of the upload has decided all that does not depend on the object at the key. */
static enum s3_code
decide_again(struct s3_req *r, const json_t *upload, const char *action, bool only_deny)
{
	const struct s3_resource on = resource_of(r);
	const json_t            *tags = json_object_get(json_object_get(upload, "object"), "tags");
	struct inquiry           q = {.r = r, .on = &on, .ask.new_tags = tags ?: json_null()};
	enum s3_code             code;

	q.ask.properties = json_object_get(upload, "properties");
	code = decide_inquiry(&q, action, only_deny);
	if (code == S3_ACCESS_DENIED && !q.has_read_tags) {
		r->detail[0] = '\0';
		return S3_OK;
	}
	return code;
}

enum s3_code
s3_permit_completion(struct s3_req *r, const json_t *upload)
{
	static const struct {
		const char *member, *action;
	} side_effects[] = {
		{"tags", "s3:PutObjectTagging"},
		{"acl", "s3:PutObjectAcl"},
		{"retention", "s3:PutObjectRetention"},
		{"legal_hold", "s3:PutObjectLegalHold"},
	};
	enum s3_code code;

	if (!json_is_object(json_object_get(upload, "properties"))) /* An earlier release has begun the upload. */
		return S3_OK;
	code = decide_again(r, upload, "s3:PutObject", false);
	for (size_t i = 0; code == S3_OK && i < ARRAY_NR(side_effects); i++)
		if (json_object_get(json_object_get(upload, "object"), side_effects[i].member) != NULL)
			code = decide_again(r, upload, side_effects[i].action, true);
	return code;
}

enum s3_code
s3_permit_refresh(struct s3_req *r)
{
	if (!s3_bucket_refresh(&r->gw->pool, r->b))
		return s3_fail(r, S3_INTERNAL, "The bucket's settings cannot be read: try again");
	json_decref(r->config);
	r->config = s3_bucket_config(&r->gw->pool, r->b);
	return S3_OK;
}

/** Does the operation set an ACL or tags that may be in its body? */
static bool
has_properties_in_body(const struct s3_req *r)
{
	return s3_words_have("s3:PutObjectAcl s3:PutBucketAcl s3:PutObjectTagging", r->op->action);
}

enum s3_code
s3_permit_opened(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	struct inquiry q = {.r = r, .on = on, .ask.new_tags = r->body_tags};

	D_ASSERT(on->meta != NULL);
	return r->object_decided ? decide_inquiry(&q, action, false) : S3_OK;
}

enum s3_code
s3_permit_confirm(struct s3_req *r, const char *key, const char *version, const json_t *meta)
{
	const struct s3_resource on = {r->bucket, r->config, key, version, meta ?: json_null()};
	enum s3_code             code = S3_OK;

	for (const struct s3_grant *g = r->grants; code == S3_OK && g != NULL; g = g->next) {
		struct inquiry q = {
			.r = r, .on = &on, .ask = {.new_tags = g->new_tags, .properties = g->properties, .now = g->when}};

		q.ask.properties_elsewhere = g->properties_elsewhere;
		if (g->key == NULL || g->version == NULL)
			code = S3_INTERNAL;
		else if (strcmp(g->key, key) == 0 && strcmp(g->version, version ?: "") == 0)
			code = decide_inquiry(&q, g->action, g->only_deny);
	}
	return code;
}

void
s3_permit_forget(struct s3_req *r)
{
	while (r->grants != NULL) {
		struct s3_grant *g = r->grants;

		r->grants = g->next;
		free(g->key);
		free(g->version);
		json_decref(g->new_tags);
		json_decref(g->properties);
		free(g);
	}
}

enum s3_code
s3_permit_owner(struct s3_req *r, const char *name, const json_t *config)
{
	const char *expected = s3_header(r, name), *owner = json_string_value(json_object_get(config, "owner"));

	if (expected == NULL || strcmp(expected, owner == NULL ? r->user.name : owner) == 0)
		return S3_OK;
	return s3_fail(r, S3_ACCESS_DENIED, "Access denied: %s is not the name of the user who owns the bucket", name);
}

enum s3_code
s3_permit_acl(struct s3_req *r, const json_t *config, const char *acl)
{
	if (!s3_acl_is_public(acl))
		return S3_OK;
	if (s3_acl_is_disabled(config))
		return S3_ACL_NOT_SUPPORTED;
	if (s3_acl_blocks(config, "BlockPublicAcls"))
		return s3_fail(r, S3_ACCESS_DENIED, "Access denied: the ACL %s is public, and the bucket has BlockPublicAcls", acl);
	return S3_OK;
}

enum s3_code
s3_permit_op(struct s3_req *r)
{
	const struct s3_resource on = resource_of(r);
	struct inquiry           q = {.r = r, .on = &on, .ask.properties_elsewhere = has_properties_in_body(r)};
	const char              *acl = s3_header(r, "x-amz-acl");
	enum s3_code             code = s3_permit_owner(r, "x-amz-expected-bucket-owner", r->config);

	if (code != S3_OK || r->op->action[0] == '\0')
		return code;
	if (r->config == NULL && r->user.name[0] == '\0') /* each user may list and create buckets */
		return S3_ACCESS_DENIED;
	code = decide_inquiry(&q, r->op->action, false);
	if (code != S3_OK || !s3_acl_is_public(acl) || strcmp(r->op->action, "s3:PutObject") != 0 || has_selector(r, "uploadId"))
		return code;
	code = s3_permit_acl(r, r->config, acl);
	return code == S3_OK ? s3_permit(r, "s3:PutObjectAcl", &on) : code;
}

/** A document with grants counts as the canned ACL that has these grants. */
static enum s3_code
read_acl_body(struct s3_req *r)
{
	const char    *owner = json_string_value(json_object_get(r->config, "owner")), *acl;
	struct s3_xml *doc;
	enum s3_code   code;

	if (r->body.len == 0)
		return S3_OK;
	if (s3_header(r, "x-amz-acl") != NULL)
		return s3_fail(r, S3_INVALID_REQUEST, "A request has either x-amz-acl or a body with grants");
	code = s3_body_document(r, s3_acl_shapes, &doc);
	if (code != S3_OK)
		return code == S3_MALFORMED_XML ? S3_MALFORMED_ACL : code;
	acl = s3_acl_read(doc, owner == NULL ? r->user.name : owner);
	s3_xml_free(doc);
	if (acl == NULL)
		return s3_fail(r, S3_NOT_IMPLEMENTED,
			       "The gateway implements only the grants of canned ACLs: give users access with a bucket policy");
	return s3_headers_add(&r->sent, "x-amz-acl", acl) ? S3_OK : S3_INTERNAL;
}

enum s3_code
s3_permit_body(struct s3_req *r)
{
	struct s3_resource on;
	enum s3_code       code;

	if (r->op->body != S3_DOCUMENT || !has_properties_in_body(r))
		return S3_OK;
	on = resource_of(r);
	code = has_selector(r, "acl") ? read_acl_body(r) : s3_tags_from_xml(r, 10, &r->body_tags);
	if (code != S3_OK)
		return code;
	return decide_inquiry(&(struct inquiry){.r = r, .on = &on, .ask.new_tags = r->body_tags}, r->op->action, false);
}
