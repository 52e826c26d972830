/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Whether a user may do something: by being an administrator, by the bucket's policy, or by owning the bucket. */
#include <arpa/inet.h>
#include <string.h>

#include "s3/s3_action.h"
#include "s3/s3_policy.h"
#include "s3/s3_request.h"

static void
peer_ip(const struct s3_req *r, char ip[INET6_ADDRSTRLEN])
{
	const union MHD_ConnectionInfo *info = MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);

	ip[0] = '\0';
	if (info != NULL && info->client_addr->sa_family == AF_INET)
		inet_ntop(AF_INET, &((const struct sockaddr_in *)info->client_addr)->sin_addr, ip, INET6_ADDRSTRLEN);
	else if (info != NULL && info->client_addr->sa_family == AF_INET6)
		inet_ntop(AF_INET6, &((const struct sockaddr_in6 *)info->client_addr)->sin6_addr, ip, INET6_ADDRSTRLEN);
	if (strncmp(ip, "::ffff:", 7) == 0)
		memmove(ip, ip + 7, strlen(ip + 7) + 1);
}

/** A bucket without an owner, as containers that were not made here are, belongs to all users. */
static bool
is_owner(const struct s3_req *r, const json_t *config)
{
	const char *owner = json_string_value(json_object_get(config, "owner"));

	return r->user.name[0] != '\0' && (owner == NULL || strcmp(owner, r->user.name) == 0);
}

static enum s3_verdict
ask_policy(const struct s3_req *r, const char *action, const struct s3_resource *on)
{
	char                ip[INET6_ADDRSTRLEN];
	const struct s3_ask ask = {
		.user = r->user.name,
		.action = action,
		.bucket = on->bucket,
		.key = on->key,
		.ip = ip,
		.secure = r->gw->secure,
		.prefix = r->op->level == S3_BUCKET ? s3_arg(r, "prefix") : NULL,
		.delimiter = r->op->level == S3_BUCKET ? s3_arg(r, "delimiter") : NULL,
		.agent = s3_header(r, "User-Agent"),
		.referer = s3_header(r, "Referer"),
	};

	if (r->user.admin)
		return S3_ALLOW;
	peer_ip(r, ip);
	return s3_policy_ask(json_object_get(on->config, "policy"), &ask);
}

/** @param by_default  the answer if the policy says nothing */
static enum s3_code
permit_action(struct s3_req *r, const char *action, const struct s3_resource *on, bool by_default)
{
	const char     *asked = on->version == NULL ? action : s3_action_on_version(action);
	enum s3_verdict verdict = ask_policy(r, asked, on);

	if (verdict == S3_DENY_UNCLEAR)
		return s3_fail(
			r, S3_ACCESS_DENIED,
			"Access denied: the bucket's policy has a Deny that the gateway does not understand, and that may be "
			"meant for %s. The owner must put the policy again; the gateway then says what to correct",
			asked);
	if (verdict == S3_DENY)
		return s3_fail(r, S3_ACCESS_DENIED, "Access denied: the bucket's policy denies %s", asked);
	if (verdict == S3_SILENT && !by_default)
		return s3_fail(r, S3_ACCESS_DENIED, "Access denied: you do not own the bucket, and no policy allows you %s", asked);
	return S3_OK;
}

enum s3_code
s3_permit(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	return permit_action(r, action, on, is_owner(r, on->config));
}

enum s3_code
s3_permit_unless_denied(struct s3_req *r, const char *action, const struct s3_resource *on)
{
	return permit_action(r, action, on, true);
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
s3_permit_op(struct s3_req *r)
{
	const struct s3_resource on = {.bucket = r->bucket, .config = r->config, .key = r->key, .version = s3_arg(r, "versionId")};
	enum s3_code             code = s3_permit_owner(r, "x-amz-expected-bucket-owner", r->config);

	if (code != S3_OK)
		return code;
	if (r->op->level == S3_SERVICE || strcmp(r->op->action, "s3:CreateBucket") == 0)
		return r->user.name[0] == '\0' ? S3_ACCESS_DENIED : S3_OK;
	if (r->op->action[0] == '\0' || (r->op->owner && is_owner(r, r->config)))
		return S3_OK;
	return s3_permit(r, r->op->action, &on);
}
