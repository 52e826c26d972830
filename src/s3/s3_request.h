/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A request on its way: routed and permitted when its headers are there (s3_route.c), its body taken as it comes
 * (s3_body.c), done by the function of its operation when all is there, answered (s3_reply.c). Each has a thread of its
 * own, so operations may wait.
 */
#pragma once

#include <microhttpd.h>
#include <netinet/in.h>

#include "s3/s3_accept.h"
#include "s3/s3_chunk.h"
#include "s3/s3_load.h"
#include "s3/s3_session.h"
#include "s3/s3_sum.h"
#include "s3/s3_text.h"
#include "s3/s3_user.h"
#include "s3/s3_version.h"
#include "s3/s3_xml.h"

#define S3_BODY_MAX (4u << 20) /**< of requests that are documents */
#define S3_XML_HEAD "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

struct s3_gateway {
	struct s3_pool        pool;
	struct s3_keyring     keyring; /**< of server-side encryption; empty without a key file */
	struct s3_users       users;
	const char           *domain;             /**< "bucket.domain" is a host's name, too; NULL */
	struct s3_access_log *access_log;         /**< NULL: none is written */
	struct s3_webhooks   *webhooks;           /**< NULL: none are configured */
	struct s3_outbox     *outbox;             /**< the same */
	_Atomic uint64_t      webhook_warning_ns; /**< when a webhook that is missing may be logged again */

	/* Of s3_http.c. */
	bool                  secure;
	struct MHD_Daemon    *http, *metrics_http;
	struct ctl_admission *admission;
	char                 *cert, *key; /**< PEM */
	struct s3_load        load;
	struct s3_metrics    *metrics;
	struct s3_read_cache *read_cache;
	_Atomic uint64_t      next_id;
	atomic_uint           request_nr; /**< in flight */
	atomic_bool           draining;
	int                   listen_fd; /**< while it drains; else -1 */
};

/** How a request has ended, for the access log and the metrics. */
struct s3_outcome {
	unsigned status;
	uint64_t received_bytes, sent_bytes, took_ns;
};

struct s3_req;

enum s3_level { S3_SERVICE, S3_BUCKET, S3_OBJECT };
enum s3_body_kind {
	S3_NO_BODY,
	S3_DOCUMENT,
	S3_PART_LIST, /**< a document, but the x-amz-checksum-* headers describe the object */
	S3_FILE,
	S3_FORM, /**< multipart/form-data, which s3_op_form.c turns into a PUT */
};

/** What a request can ask for: found by method, level and the parameter that names a part of the resource. */
struct s3_op {
	const char       *method;
	enum s3_level     level;
	const char       *arg;    /**< "uploads" for ?uploads; NULL: none */
	const char       *action; /**< what a policy calls it; "": @run asks for itself */
	enum s3_body_kind body;
	enum s3_code (*run)(struct s3_req *r);
	bool            owner; /**< no policy can take it from the bucket's owner */
	struct s3_takes takes;
};

struct s3_req {
	struct s3_gateway     *gw;
	struct MHD_Connection *conn;
	char                  *target;
	const char            *method;
	char                   method_text[16]; /**< the library's copy ends before the request is logged */
	char                   id[17];
	bool                   started;
	uint64_t               begin_ns;
	struct s3_load_share   share;
	struct s3_uri          uri;
	struct s3_headers      sent;   /**< the request's headers */
	char                  *bucket; /**< "": none */
	const char            *key;
	struct s3_auth         auth;
	struct s3_user         user;
	struct s3_session      session;        /**< of temporary credentials; else zeroed */
	bool                   object_decided; /**< the permission rests on the ACL or the tags of the object */
	struct s3_grant       *grants;         /**< see s3_permit_confirm() */
	json_t                *body_tags;      /**< that PutObjectTagging sets */
	struct s3_form        *form;           /**< of S3_FORM */
	uint64_t               received_bytes; /**< of the body, with all framing */
	const struct s3_op    *op;
	struct s3_bucket      *b;
	json_t                *config; /**< the bucket's */

	enum s3_code code;
	char         detail[512]; /**< what an error's own text does not say */

	/* The body. */
	char             payload[S3_SHA256_TEXT + 8]; /**< x-amz-content-sha256 */
	bool             chunked;
	struct s3_chunks chunks;
	EVP_MD_CTX      *sha;
	struct s3_sum    sum;
	uint64_t         want_bytes, got_bytes; /**< as they come over the network; UINT64_MAX: not known */
	uint64_t         content_bytes;         /**< without the framing of aws-chunked */
	struct s3_text   body;                  /**< of S3_DOCUMENT */
	struct s3_new   *file;                  /**< of S3_FILE */

	struct s3_sum_value  checksum;   /**< of @file, once all of it is there */
	struct s3_encryption encryption; /**< of @file, or of the upload that the request begins */

	/* The answer. */
	unsigned             status;  /**< 0: 200 */
	struct s3_text       headers; /**< "name\0value\0" each */
	struct s3_text       out;
	const char          *type;     /**< of @out; NULL: XML */
	struct MHD_Response *response; /**< instead of @out */
	uint64_t             response_bytes; /**< the length of @response, for the access log */
	bool                 last;           /**< the connection is closed after the response */
};

/* ---- what operations use ---- */

const char *s3_header(const struct s3_req *r, const char *name);
const char *s3_arg(const struct s3_req *r, const char *name);
/** The client's address. Returns @ret_ip. */
const char *s3_peer_ip(const struct s3_req *r, char ret_ip[INET6_ADDRSTRLEN]);
/**
 * A parameter that is a number: @dflt if it is missing. INVALID_ARGUMENT: it is none, or above @max (then it is @max
 * with @clamp).
 */
enum s3_code s3_arg_number(struct s3_req *r, const char *name, uint32_t dflt, uint32_t max, uint32_t *ret_value);
/** End with @code, and say more than its text does. Returns @code. */
enum s3_code s3_fail(struct s3_req *r, enum s3_code code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/** End with what libdfs returned: @err 0 is S3_OK. */
enum s3_code s3_fail_errno(struct s3_req *r, int err);
void         s3_set_header(struct s3_req *r, const char *name, const char *value);
/** What s3_set_header() was given for @name; NULL: nothing. It is valid until the next call of that function. */
const char *s3_response_header(const struct s3_req *r, const char *name);

/* ---- s3_permit.c ---- */

/** What a request wants to do something to. */
struct s3_resource {
	const char   *bucket;
	const json_t *config;
	const char   *key;     /**< "": the bucket itself */
	const char   *version; /**< NULL: the current object */
	const json_t *meta;    /**< of the object, if it is open; NULL: it is looked up if its ACL or its tags matter */
};

/** May the user do @action, or for a version the action that goes with it? ACCESS_DENIED */
enum s3_code s3_permit(struct s3_req *r, const char *action, const struct s3_resource *on) MUST_CHECK;
/** For what a request does on the side, such as setting tags: only a Deny stops it. */
enum s3_code s3_permit_unless_denied(struct s3_req *r, const char *action, const struct s3_resource *on) MUST_CHECK;
/** If the request has the header @name, it must name the owner in @config. */
enum s3_code s3_permit_owner(struct s3_req *r, const char *name, const json_t *config) MUST_CHECK;
/** May a copy get the @tags of its source, which can be NULL? Until the source is open, a policy sees only the header. */
enum s3_code s3_permit_inherited_tags(struct s3_req *r, json_t *tags) MUST_CHECK;
/** May the upload that has the metadata @upload replace the object that its key has now? A policy can test both together. */
enum s3_code s3_permit_completion(struct s3_req *r, const json_t *upload) MUST_CHECK;
/** Renews r->config. Operations whose body says what they need call this, because a client can send a body very slowly. */
enum s3_code s3_permit_refresh(struct s3_req *r) MUST_CHECK;
/** May the user run r->op? */
enum s3_code s3_permit_op(struct s3_req *r) MUST_CHECK;
/** The same once the body is there, if it has tags or an ACL, which a policy can test. An ACL becomes the header x-amz-acl. */
enum s3_code s3_permit_body(struct s3_req *r) MUST_CHECK;
/**
 * Call this with on->meta after opening the object. If the permission rested on an object's ACL or tags, it is tested again,
 * because the key may have got another object in between.
 */
enum s3_code s3_permit_opened(struct s3_req *r, const char *action, const struct s3_resource *on) MUST_CHECK;
/**
 * A permission that rests on an object's tags is remembered in r->grants. A change must call this within its transaction,
 * because the key may have got other tags or another object since. @meta is that of the version that it has found, or NULL.
 */
enum s3_code s3_permit_confirm(struct s3_req *r, const char *key, const char *version, const json_t *meta) MUST_CHECK;
/** Empties r->grants. */
void s3_permit_forget(struct s3_req *r);
/** Do the settings in @config allow the canned ACL @acl? ACL_NOT_SUPPORTED | ACCESS_DENIED */
enum s3_code s3_permit_acl(struct s3_req *r, const json_t *config, const char *acl) MUST_CHECK;

/* ---- s3_signer.c ---- */

/** Verify the signature of the request, whose body has the hash @payload, and set r->user. An unsigned request passes. */
enum s3_code s3_authenticate(struct s3_req *r, const char *service, const char *payload) MUST_CHECK;
/** The same for a browser's form, whose fields @fields sign the text of its policy. */
enum s3_code s3_authenticate_form(struct s3_req *r, const json_t *fields) MUST_CHECK;

/* ---- s3_op_access.c ---- */

/** Before CreateBucket: can its ACL and its ownership setting be applied? */
enum s3_code s3_access_check_new(struct s3_req *r) MUST_CHECK;
/** After CreateBucket: apply them. */
enum s3_code s3_access_set_new(struct s3_req *r) MUST_CHECK;

/* ---- s3_op_form.c: as the functions of s3_body.c, for S3_FORM ---- */

void s3_form_start(struct s3_req *r);
void s3_form_take(struct s3_req *r, const char *data, size_t len);
/** Also stores the object, and prepares the response. */
void s3_form_end(struct s3_req *r);
void s3_form_fini(struct s3_req *r);

/* ---- s3_route.c ---- */

/** Find out what is asked for, by whom, and whether it may be. Sets r->code. */
void s3_route(struct s3_req *r);
/** Tables of operations; each ends with a zeroed entry. */
extern const struct s3_op s3_bucket_ops[], s3_config_ops[], s3_delete_ops[], s3_object_ops[], s3_upload_ops[];
extern const struct s3_op s3_attribute_ops[], s3_encryption_ops[], s3_lock_ops[];
extern const struct s3_op s3_access_ops[], s3_notify_ops[], s3_form_op, s3_sts_op;
/** Turn a form into the PUT of r->key with the headers r->sent, if that is understood and permitted. */
enum s3_code s3_route_as_put(struct s3_req *r) MUST_CHECK;

/* ---- s3_body.c ---- */

/** The kind of the request's x-amz-checksum-* header, if it has one. INVALID_REQUEST: it has several */
enum s3_code s3_body_sum_kind(struct s3_req *r, enum s3_sum_kind *ret_kind);
void s3_body_start(struct s3_req *r);
void s3_body_take(struct s3_req *r, const char *data, size_t len);
/** The last byte was there: compare all checksums. */
void s3_body_end(struct s3_req *r);
void s3_body_fini(struct s3_req *r);
/**
 * The body as XML, whose root is the first row of @shapes; s3_xml_free(). @ret_doc is NULL after an error.
 * MALFORMED_XML | NOT_IMPLEMENTED it has elements that are not in @shapes
 */
enum s3_code s3_body_document(struct s3_req *r, const struct s3_xml_shape *shapes, struct s3_xml **ret_doc) MUST_CHECK;

/* ---- s3_reply.c ---- */

enum MHD_Result s3_reply(struct s3_req *r);

/** Work that can take longer than a client waits for the next byte. */
struct s3_steps {
	bool (*advance)(void *arg); /**< returns true once r->out has the whole document */
	void (*release)(void *arg); /**< can run after the request has ended */
	void *arg;
};

/**
 * Replies with 200 at once, and sends a blank after each step. r->out must begin with S3_XML_HEAD.
 * The steps end if the client leaves. They are released after an error too.
 */
enum s3_code s3_reply_in_steps(struct s3_req *r, const struct s3_steps *steps) MUST_CHECK;
/** What rules for other origins (CORS) allow, as headers. */
void s3_cors_headers(struct s3_req *r);
/** Answer a question of a browser before its request. */
void s3_cors_preflight(struct s3_req *r);
