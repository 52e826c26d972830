/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Operations on the encryption settings of a bucket. s3_sse.h describes how they are stored. */
#include <string.h>

#include "dfs/dfs_feature.h"
#include "s3/s3_sse.h"

static enum s3_code
get_encryption(struct s3_req *r)
{
	const json_t *settings = json_object_get(r->config, "encryption");

	if (settings == NULL)
		return S3_NO_SUCH_ENCRYPTION;
	s3_text_str(&r->out, "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
			     "<ServerSideEncryptionConfiguration xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Rule>");
	if (json_is_true(json_object_get(settings, "default")))
		s3_text_str(&r->out, "<ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
				     "</ApplyServerSideEncryptionByDefault>");
	s3_text_tag(&r->out, "BucketKeyEnabled", json_is_true(json_object_get(settings, "bucket_key")) ? "true" : "false");
	if (json_is_true(json_object_get(settings, "no_customer_keys")))
		s3_text_str(&r->out, "<BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>");
	s3_text_str(&r->out, "</Rule></ServerSideEncryptionConfiguration>\n");
	return S3_OK;
}

static enum s3_code
check_default(struct s3_req *r, const struct s3_xml *by_default)
{
	const char *algorithm = s3_xml_text(by_default, "SSEAlgorithm");

	if (s3_words_have("aws:*", algorithm))
		return s3_fail(r, S3_NOT_IMPLEMENTED, "The gateway has no key management service: use the SSEAlgorithm AES256");
	if (strcmp(algorithm, "AES256") != 0)
		return s3_fail(r, S3_MALFORMED_XML, "SSEAlgorithm must be AES256");
	if (s3_xml_text(by_default, "KMSMasterKeyID")[0] != '\0')
		return s3_fail(r, S3_INVALID_ARGUMENT, "KMSMasterKeyID does not go with the SSEAlgorithm AES256");
	if (r->gw->keyring.nr == 0)
		return s3_fail(r, S3_NOT_IMPLEMENTED,
			       "This gateway has no key. Its administrator must start it with --sse-key-file");
	return S3_OK;
}

/** BucketKeyEnabled concerns only a key management service. It is stored because deployment tools compare what they read back. */
static enum s3_code
store_rule(struct s3_req *r, const struct s3_xml *rule)
{
	const struct s3_xml *by_default = s3_xml_child(rule, "ApplyServerSideEncryptionByDefault");
	const struct s3_xml *blocked = s3_xml_child(s3_xml_child(rule, "BlockedEncryptionTypes"), "EncryptionType");
	enum s3_code         code = by_default == NULL ? S3_OK : check_default(r, by_default);
	json_t              *settings;

	if (code != S3_OK)
		return code;
	if (by_default == NULL && blocked == NULL)
		return s3_fail(r, S3_MALFORMED_XML, "The document needs a Rule with ApplyServerSideEncryptionByDefault");
	if (blocked != NULL && !s3_words_have("NONE SSE-C", blocked->text))
		return s3_fail(r, S3_MALFORMED_XML, "EncryptionType must be NONE or SSE-C");
	settings = json_pack("{s:b, s:b, s:b}", "default", by_default != NULL, "no_customer_keys",
			     blocked != NULL && strcmp(blocked->text, "SSE-C") == 0, "bucket_key",
			     strcmp(s3_xml_text(rule, "BucketKeyEnabled"), "true") == 0);
	if (settings == NULL)
		return S3_INTERNAL;
	return s3_bucket_configure(&r->gw->pool, r->b, "encryption", settings);
}

static enum s3_code
put_encryption(struct s3_req *r)
{
	static const struct s3_xml_shape shapes[] = {
		{"ServerSideEncryptionConfiguration", "Rule"},
		{"Rule", "ApplyServerSideEncryptionByDefault BucketKeyEnabled BlockedEncryptionTypes"},
		{"ApplyServerSideEncryptionByDefault", "SSEAlgorithm KMSMasterKeyID"},
		{"BlockedEncryptionTypes", "EncryptionType"},
		{0},
	};
	struct s3_xml *doc;
	enum s3_code   code = s3_body_document(r, shapes, &doc);

	if (code == S3_OK)
		code = store_rule(r, s3_xml_child(doc, "Rule"));
	s3_xml_free(doc);
	/* An older gateway would ignore the default, and one that has not seen it yet would still store plaintext. */
	if (code == S3_OK)
		code = s3_fail_errno(r, dfs_add_feature(r->b->dfs, DFS_FEATURE_ENCRYPTED_OBJECTS));
	if (code == S3_OK)
		s3_bucket_await_gateways();
	return code;
}

static enum s3_code
delete_encryption(struct s3_req *r)
{
	r->status = MHD_HTTP_NO_CONTENT;
	return s3_bucket_configure(&r->gw->pool, r->b, "encryption", NULL);
}

const struct s3_op s3_encryption_ops[] = {
	{"GET", S3_BUCKET, "encryption", "s3:GetEncryptionConfiguration", S3_NO_BODY, get_encryption},
	{"PUT", S3_BUCKET, "encryption", "s3:PutEncryptionConfiguration", S3_DOCUMENT, put_encryption},
	{"DELETE", S3_BUCKET, "encryption", "s3:PutEncryptionConfiguration", S3_NO_BODY, delete_encryption},
	{0}};
