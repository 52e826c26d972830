/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Event notifications as text: the rules of a bucket, and the message for one event. Pure.
 *
 * The rules are stored as the member "notification" of the bucket's configuration, a list of objects:
 *
 *     kind            "Queue" or "Topic": the element that the client used
 *     id, arn         as the client gave them
 *     webhook         the name in the ARN
 *     events          ["s3:ObjectCreated:*", ...]
 *     prefix, suffix  of the keys; optional
 */
#pragma once

#include <jansson.h>

#include "s3/s3_error.h"
#include "s3/s3_text.h"
#include "s3/s3_xml.h"

struct s3_event {
	const char     *name; /**< "s3:ObjectCreated:Put" */
	const char     *key;
	const char     *version, *etag; /**< NULL or "": none */
	uint64_t        size;           /**< only with @etag */
	const char     *bucket, *owner, *user, *ip, *request_id;
	struct timespec time;
};

/** The elements of the document NotificationConfiguration. */
extern const struct s3_xml_shape s3_event_shapes[];

/** The rules of @doc; json_decref(). On an error @why says what is wrong. INVALID_ARGUMENT | NOT_IMPLEMENTED */
enum s3_code s3_event_rules_read(const struct s3_xml *doc, json_t **ret_rules, char *why, size_t why_bytes) MUST_CHECK;
/** Appends the document. @rules may be NULL. */
void s3_event_rules_write(struct s3_text *out, const json_t *rules);
/** The name of the webhook to which @rule sends @event. NULL: the rule does not match. */
const char *s3_event_webhook(const json_t *rule, const struct s3_event *event);
/** The JSON that is sent, in the format of Amazon S3; free(). NULL: there is no memory. */
char *s3_event_message(const json_t *rule, const struct s3_event *event);
/** Does one of @rules send events to @webhook? @rules may be NULL. */
bool s3_event_rules_name(const json_t *rules, const char *webhook);

/** The stored form of a @message that is not delivered yet; free(). NULL: there is no memory. */
char *s3_event_pack(const char *webhook, const char *message);
/**
 * The reverse; free() both results, also after a failure. The message names @bucket, whatever was stored: the container
 * may have been renamed or cloned, and its writers must not speak for other buckets.
 */
bool s3_event_unpack(const char *stored, size_t bytes, const char *bucket, char **ret_webhook, char **ret_message) MUST_CHECK;
