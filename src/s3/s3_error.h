/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What a request can end with: S3's codes, with the HTTP status and text of each. */
#pragma once

#include "base/util.h"

#define S3_CODES(X) \
	X(ACCESS_DENIED, "AccessDenied", 403, "Access denied: neither the owner, nor does a policy of the bucket allow it") \
	X(ACL_NOT_SUPPORTED, "AccessControlListNotSupported", 400, \
	  "The bucket's ownership setting is BucketOwnerEnforced, which disables ACLs: grant access with a bucket policy") \
	X(ACL_WITH_OWNERSHIP, "InvalidBucketAclWithObjectOwnership", 400, \
	  "A bucket with the ownership setting BucketOwnerEnforced must have the ACL private") \
	X(EXPIRED_TOKEN, "ExpiredToken", 400, "The temporary credentials have expired: request new ones") \
	X(INVALID_TOKEN, "InvalidToken", 400, "The session token is damaged, or belongs to another access key") \
	X(INVALID_POLICY_DOCUMENT, "InvalidPolicyDocument", 400, "The policy of the form cannot be understood") \
	X(MALFORMED_ACL, "MalformedACLError", 400, "The body is not an access control policy") \
	X(MALFORMED_POST, "MalformedPOSTRequest", 400, "The body is not complete and well-formed multipart/form-data") \
	X(POST_FIELDS_TOO_LARGE, "MaxPostPreDataLengthExceededError", 400, "The fields before the file have more than 20 KiB") \
	X(STS_POLICY, "MalformedPolicyDocument", 400, "The session policy cannot be understood") \
	X(STS_VALIDATION, "ValidationError", 400, "A parameter has an invalid value") \
	X(BAD_DIGEST, "BadDigest", 400, "The body is not what its checksum says") \
	X(BUCKET_EXISTS, "BucketAlreadyExists", 409, \
	  "The name is taken: by a bucket of another user, or by a container that holds no files") \
	X(BUCKET_OWNED, "BucketAlreadyOwnedByYou", 409, "You have this bucket already") \
	X(BUCKET_NOT_EMPTY, "BucketNotEmpty", 409, "The bucket has objects, or versions of them: delete these first") \
	X(CONFLICT, "ConditionalRequestConflict", 409, "Other requests kept changing the object: try again") \
	X(CONTENT_SHA256, "XAmzContentSHA256Mismatch", 400, "The body is not what x-amz-content-sha256 says") \
	X(ENTITY_TOO_LARGE, "EntityTooLarge", 400, \
	  "The object is larger than 5 TiB, or the body larger than this request can have") \
	X(ENTITY_TOO_SMALL, "EntityTooSmall", 400, "All parts but the last need at least 5 MiB") \
	X(INCOMPLETE_BODY, "IncompleteBody", 400, "The body is shorter than its length says") \
	X(INTERNAL, "InternalError", 500, "The storage failed; the log of daos_s3 says how. Try again") \
	X(INVALID_ACCESS_KEY, "InvalidAccessKeyId", 403, "No user has this access key: `daos_s3 user list` shows them") \
	X(INVALID_ARGUMENT, "InvalidArgument", 400, "A parameter has a value it cannot have") \
	X(INVALID_BUCKET_NAME, "InvalidBucketName", 400, "A bucket's name has 3 to 63 small letters, digits, dots and dashes") \
	X(INVALID_BUCKET_STATE, "InvalidBucketState", 409, "The bucket is not in a state for this") \
	X(INVALID_DIGEST, "InvalidDigest", 400, "The checksum is none") \
	X(INVALID_ENCRYPTION, "InvalidEncryptionAlgorithmError", 400, "The encryption algorithm must be AES256") \
	X(INVALID_KEY, "InvalidObjectName", 400, "The key of an object cannot be empty") \
	X(INVALID_OBJECT_STATE, "InvalidObjectState", 403, "The object cannot be decrypted, or a mount has changed it") \
	X(INVALID_PART, "InvalidPart", 400, "A part was not uploaded, or has another ETag") \
	X(INVALID_PART_NUMBER, "InvalidPartNumber", 416, "The object has no part of this number") \
	X(INVALID_PART_ORDER, "InvalidPartOrder", 400, "Parts are listed by ascending number") \
	X(INVALID_RANGE, "InvalidRange", 416, "The object ends before the range begins") \
	X(INVALID_REQUEST, "InvalidRequest", 400, "The request cannot be done") \
	X(INVALID_RETENTION_PERIOD, "InvalidRetentionPeriod", 400, "A default retention has 1 to 36500 days, or 1 to 100 years") \
	X(KEY_TOO_LONG, "KeyTooLongError", 400, "A key has at most 1024 bytes") \
	X(MALFORMED_POLICY, "MalformedPolicy", 400, "The policy cannot be understood") \
	X(MALFORMED_XML, "MalformedXML", 400, "The body is not the XML that this request needs") \
	X(METADATA_TOO_LARGE, "MetadataTooLarge", 400, "The metadata has more than 2 KiB") \
	X(METHOD_NOT_ALLOWED, "MethodNotAllowed", 405, "The method does not go with this resource") \
	X(MISSING_LENGTH, "MissingContentLength", 411, "The request needs a Content-Length") \
	X(NAME_CONFLICT, "InvalidObjectName", 409, \
	  "A symbolic link or a special file is in the way of the key: remove it on a mount") \
	X(NO_SUCH_BUCKET, "NoSuchBucket", 404, "There is no such bucket") \
	X(NO_SUCH_CORS, "NoSuchCORSConfiguration", 404, "The bucket has no rules for other origins") \
	X(NO_SUCH_KEY, "NoSuchKey", 404, "There is no such object") \
	X(NO_SUCH_LIFECYCLE, "NoSuchLifecycleConfiguration", 404, "The bucket has no lifecycle") \
	X(NO_SUCH_POLICY, "NoSuchBucketPolicy", 404, "The bucket has no policy") \
	X(NO_SUCH_REPLICATION, "ReplicationConfigurationNotFoundError", 404, "The bucket is not replicated to others") \
	X(NO_SUCH_TAGS, "NoSuchTagSet", 404, "The bucket has no tags") \
	X(NO_SUCH_UPLOAD, "NoSuchUpload", 404, "There is no such upload: it was completed or aborted, or never begun") \
	X(NO_SUCH_VERSION, "NoSuchVersion", 404, "The object has no such version") \
	X(NO_SUCH_ENCRYPTION, "ServerSideEncryptionConfigurationNotFoundError", 404, "The bucket has no default encryption") \
	X(NO_SUCH_WEBSITE, "NoSuchWebsiteConfiguration", 404, "The gateway serves no websites") \
	X(NO_SUCH_LOCK, "ObjectLockConfigurationNotFoundError", 404, "The bucket has no object lock") \
	X(NO_SUCH_OBJECT_LOCK, "NoSuchObjectLockConfiguration", 404, "The object has no such lock") \
	X(NO_SUCH_OWNERSHIP, "OwnershipControlsNotFoundError", 404, "The bucket has no ownership controls") \
	X(NO_SUCH_ACCESS_BLOCK, "NoSuchPublicAccessBlockConfiguration", 404, "The bucket has no public access block") \
	X(NOT_IMPLEMENTED, "NotImplemented", 501, "The gateway cannot do this") \
	X(NOT_MODIFIED, "NotModified", 304, "") \
	X(NO_SPACE, "InsufficientStorage", 507, "The pool is full, or a quota is used up") \
	X(OBJECT_GOVERNED, "AccessDenied", 403, \
	  "Access denied: the version is protected by object lock in governance mode. To override that, send " \
	  "x-amz-bypass-governance-retention: true as a user who has s3:BypassGovernanceRetention") \
	X(OBJECT_HELD, "AccessDenied", 403, "Access denied: the version is protected by object lock. Remove its legal hold first") \
	X(OBJECT_LOCKED, "AccessDenied", 403, \
	  "Access denied: the version is protected by object lock in compliance mode until its retain-until date. " \
	  "If that date has passed, an administrator finds the reason with dmg status") \
	X(PRECONDITION_FAILED, "PreconditionFailed", 412, "A condition of the request does not hold") \
	X(SIGNATURE, "SignatureDoesNotMatch", 403, \
	  "The signature is not that of the secret key, or something changed the request on its way") \
	X(TIME_TOO_SKEWED, "RequestTimeTooSkewed", 403, "The clocks of client and gateway differ by more than 15 minutes") \
	X(BUCKET_REOPENING, "ServiceUnavailable", 503, "The gateway has to open the bucket again: try again") \
	X(TOO_MANY, "SlowDown", 503, "Too many requests at once: try again")

enum s3_code {
	S3_OK,
#define X(code, name, status, text) S3_##code,
	S3_CODES(X)
#undef X
};

struct s3_error {
	const char *name;
	unsigned    status;
	const char *text;
};

const struct s3_error *s3_error(enum s3_code code);
/** For an errno of libdfs where nothing is known of the request. */
enum s3_code s3_error_of(int err);
