/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_accept.h"

#include <stdio.h>
#include <string.h>

#include "s3/s3_acl.h"
#include "s3/s3_sum.h"
#include "s3/s3_text.h"

/** Headers that can change what a request means. All others, such as those of proxies, are about transport. */
static const char meaningful[] = "x-amz-* if-* range content-range";

/** For all operations: signatures, checksums of the body, and what clients send with every request. */
static const char common_headers[] =
	"x-amz-date x-amz-content-sha256 x-amz-security-token x-amz-decoded-content-length x-amz-trailer "
	"x-amz-sdk-checksum-algorithm x-amz-checksum-algorithm x-amz-checksum-type x-amz-checksum-mode "
	"x-amz-user-agent x-amz-api-version x-amz-te x-amz-request-payer x-amz-expected-bucket-owner "
	"x-amz-acl x-amz-storage-class x-amz-meta-*";

/** HTTP lets a server answer a GET or HEAD with these in full. */
static const char read_headers[] = "range if-range if-none-match if-modified-since";

/** SDKs name the operation in "x-id", and S3 leaves other "x-" names to users. boto3 repeats two headers in presigned URLs. */
static const char common_args[] = "x-* content-type content-md5";

/** Headers of which the gateway implements only some values. */
static const struct {
	const char *name, *values, *hint;
} choices[] = {
	{"x-amz-acl", S3_CANNED_ACLS, "grant access with a bucket policy"},
	{"x-amz-storage-class", "STANDARD REDUCED_REDUNDANCY", "all objects are STANDARD"},
	{"x-amz-bucket-object-lock-enabled", "true True false False", "use true or false"},
	{"x-amz-object-ownership", "BucketOwnerEnforced BucketOwnerPreferred", "the bucket's owner owns all objects"},
	{"x-amz-bucket-namespace", "global", "a pool has one namespace"},
	{"x-amz-metadata-directive", "COPY REPLACE", "use COPY or REPLACE"},
	{"x-amz-tagging-directive", "COPY REPLACE", "use COPY or REPLACE"},
	{"x-amz-checksum-type", "COMPOSITE FULL_OBJECT", "use COMPOSITE or FULL_OBJECT"},
	{"x-amz-optional-object-attributes", "RestoreStatus", "leave the header out"},
};

static bool
is_taken_arg(const struct s3_offer *offer, const struct s3_takes *takes, const struct s3_arg *arg)
{
	if (s3_is_amz_name(arg->name) || s3_is_signature_arg(arg->name) || s3_words_have(common_args, arg->name))
		return true;
	if (offer->selector != NULL && strcmp(offer->selector, arg->name) == 0)
		return true;
	/* A parameter that names an operation has no value. */
	return (takes->args != NULL && s3_words_have(takes->args, arg->name)) || (offer->web_link && arg->value[0] != '\0');
}

static enum s3_code
accept_args(const struct s3_offer *offer, const struct s3_takes *takes, char *why, size_t why_bytes)
{
	for (uint32_t i = 0; i < offer->uri->arg_nr; i++) {
		const struct s3_arg *arg = &offer->uri->args[i];

		if (!is_taken_arg(offer, takes, arg)) {
			snprintf(why, why_bytes, "The gateway does not implement ?%.100s for this %s request, and did nothing",
				 arg->name, offer->method);
			return S3_NOT_IMPLEMENTED;
		}
		if (strcmp(s3_uri_arg(offer->uri, arg->name), arg->value) != 0) {
			snprintf(why, why_bytes, "The parameter %.100s has two different values", arg->name);
			return S3_INVALID_ARGUMENT;
		}
	}
	return S3_OK;
}

static bool
is_taken_header(const struct s3_offer *offer, const struct s3_takes *takes, const char *name)
{
	if (!s3_words_have(meaningful, name) || s3_words_have(common_headers, name) || s3_sum_kind_of(name) != S3_SUM_NONE)
		return true;
	if (s3_words_have("GET HEAD", offer->method) && s3_words_have(read_headers, name))
		return true;
	return takes->headers != NULL && s3_words_have(takes->headers, name);
}

/** NULL: the gateway implements this value. Otherwise what to do instead. */
static const char *
value_hint(const struct s3_header *h)
{
	static const char sums[] = "use CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256, SHA512, XXHASH64, XXHASH3 or XXHASH128";

	if (h->value[0] == '\0')
		return NULL;
	if (strcmp(h->name, "x-amz-trailer") == 0)
		return s3_sum_kind_of(h->value) == S3_SUM_NONE ? sums : NULL;
	if (s3_words_have("x-amz-checksum-algorithm x-amz-sdk-checksum-algorithm", h->name))
		return s3_sum_kind_named(h->value) == S3_SUM_NONE ? sums : NULL;
	for (size_t i = 0; i < ARRAY_NR(choices); i++)
		if (strcmp(choices[i].name, h->name) == 0 && !s3_words_have(choices[i].values, h->value))
			return choices[i].hint;
	return NULL;
}

enum s3_code
s3_accept(const struct s3_offer *offer, const struct s3_takes *takes, char *why, size_t why_bytes)
{
	enum s3_code code = accept_args(offer, takes, why, why_bytes);

	for (uint32_t i = 0; code == S3_OK && i < offer->headers->nr; i++) {
		const struct s3_header *h = &offer->headers->all[i];
		const char             *hint = value_hint(h);

		if (!is_taken_header(offer, takes, h->name))
			snprintf(why, why_bytes,
				 "The gateway does not implement the header %.100s for this %s request, and did nothing", h->name,
				 offer->method);
		else if (hint != NULL)
			snprintf(why, why_bytes, "The gateway does not implement %s: %.100s; %s", h->name, h->value, hint);
		else
			continue;
		code = S3_NOT_IMPLEMENTED;
	}
	return code;
}
