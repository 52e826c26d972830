/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_action.h"

#include <string.h>

const struct s3_action s3_actions[] = {
	{"s3:CreateBucket", S3_ON_BUCKET},
	{"s3:DeleteBucket", S3_ON_BUCKET},
	{"s3:ListBucket", S3_ON_LISTING},
	{"s3:ListBucketVersions", S3_ON_LISTING},
	{"s3:ListBucketMultipartUploads", S3_ON_LISTING},
	{"s3:ListAllMyBuckets", S3_ON_BUCKET},
	{"s3:GetBucketLocation", S3_ON_BUCKET},
	{"s3:GetBucketPolicy", S3_ON_BUCKET},
	{"s3:PutBucketPolicy", S3_ON_BUCKET},
	{"s3:DeleteBucketPolicy", S3_ON_BUCKET},
	{"s3:GetBucketPolicyStatus", S3_ON_BUCKET},
	{"s3:GetBucketAcl", S3_ON_BUCKET},
	{"s3:PutBucketAcl", S3_ON_BUCKET},
	{"s3:GetBucketCORS", S3_ON_BUCKET},
	{"s3:PutBucketCORS", S3_ON_BUCKET},
	{"s3:GetBucketTagging", S3_ON_BUCKET},
	{"s3:PutBucketTagging", S3_ON_BUCKET},
	{"s3:GetBucketVersioning", S3_ON_BUCKET},
	{"s3:PutBucketVersioning", S3_ON_BUCKET},
	{"s3:GetLifecycleConfiguration", S3_ON_BUCKET},
	{"s3:PutLifecycleConfiguration", S3_ON_BUCKET},
	{"s3:GetBucketLogging", S3_ON_BUCKET},
	{"s3:PutBucketLogging", S3_ON_BUCKET},
	{"s3:GetBucketNotification", S3_ON_BUCKET},
	{"s3:PutBucketNotification", S3_ON_BUCKET},
	{"s3:GetBucketRequestPayment", S3_ON_BUCKET},
	{"s3:PutBucketRequestPayment", S3_ON_BUCKET},
	{"s3:GetBucketWebsite", S3_ON_BUCKET},
	{"s3:PutBucketWebsite", S3_ON_BUCKET},
	{"s3:DeleteBucketWebsite", S3_ON_BUCKET},
	{"s3:GetAccelerateConfiguration", S3_ON_BUCKET},
	{"s3:PutAccelerateConfiguration", S3_ON_BUCKET},
	{"s3:GetEncryptionConfiguration", S3_ON_BUCKET},
	{"s3:PutEncryptionConfiguration", S3_ON_BUCKET},
	{"s3:GetReplicationConfiguration", S3_ON_BUCKET},
	{"s3:PutReplicationConfiguration", S3_ON_BUCKET},
	{"s3:GetBucketObjectLockConfiguration", S3_ON_BUCKET},
	{"s3:PutBucketObjectLockConfiguration", S3_ON_BUCKET},
	{"s3:GetBucketOwnershipControls", S3_ON_BUCKET},
	{"s3:PutBucketOwnershipControls", S3_ON_BUCKET},
	{"s3:GetBucketPublicAccessBlock", S3_ON_BUCKET},
	{"s3:PutBucketPublicAccessBlock", S3_ON_BUCKET},
	{"s3:GetAnalyticsConfiguration", S3_ON_BUCKET},
	{"s3:PutAnalyticsConfiguration", S3_ON_BUCKET},
	{"s3:GetInventoryConfiguration", S3_ON_BUCKET},
	{"s3:PutInventoryConfiguration", S3_ON_BUCKET},
	{"s3:GetMetricsConfiguration", S3_ON_BUCKET},
	{"s3:PutMetricsConfiguration", S3_ON_BUCKET},
	{"s3:GetIntelligentTieringConfiguration", S3_ON_BUCKET},
	{"s3:PutIntelligentTieringConfiguration", S3_ON_BUCKET},
	{"s3:GetObject", S3_ON_OBJECT},
	{"s3:GetObjectVersion", S3_ON_OBJECT, "s3:GetObject"},
	{"s3:PutObject", S3_ON_OBJECT},
	{"s3:DeleteObject", S3_ON_OBJECT},
	{"s3:DeleteObjectVersion", S3_ON_OBJECT, "s3:DeleteObject"},
	{"s3:GetObjectAcl", S3_ON_OBJECT},
	{"s3:GetObjectVersionAcl", S3_ON_OBJECT, "s3:GetObjectAcl"},
	{"s3:PutObjectAcl", S3_ON_OBJECT},
	{"s3:PutObjectVersionAcl", S3_ON_OBJECT, "s3:PutObjectAcl"},
	{"s3:GetObjectTagging", S3_ON_OBJECT},
	{"s3:GetObjectVersionTagging", S3_ON_OBJECT, "s3:GetObjectTagging"},
	{"s3:PutObjectTagging", S3_ON_OBJECT},
	{"s3:PutObjectVersionTagging", S3_ON_OBJECT, "s3:PutObjectTagging"},
	{"s3:DeleteObjectTagging", S3_ON_OBJECT},
	{"s3:DeleteObjectVersionTagging", S3_ON_OBJECT, "s3:DeleteObjectTagging"},
	{"s3:GetObjectAttributes", S3_ON_OBJECT},
	{"s3:GetObjectVersionAttributes", S3_ON_OBJECT, "s3:GetObjectAttributes"},
	{"s3:AbortMultipartUpload", S3_ON_OBJECT},
	{"s3:ListMultipartUploadParts", S3_ON_OBJECT},
	{"s3:GetObjectTorrent", S3_ON_OBJECT},
	{"s3:GetObjectVersionTorrent", S3_ON_OBJECT, "s3:GetObjectTorrent"},
	{"s3:GetObjectLegalHold", S3_ON_OBJECT},
	{"s3:PutObjectLegalHold", S3_ON_OBJECT},
	{"s3:GetObjectRetention", S3_ON_OBJECT},
	{"s3:PutObjectRetention", S3_ON_OBJECT},
	{"s3:BypassGovernanceRetention", S3_ON_OBJECT},
	{"s3:RestoreObject", S3_ON_OBJECT},
	{"s3:GetObjectVersionForReplication", S3_ON_OBJECT},
	{"s3:ReplicateObject", S3_ON_OBJECT},
	{"s3:ReplicateDelete", S3_ON_OBJECT},
	{"s3:ReplicateTags", S3_ON_OBJECT},
	{"s3:ObjectOwnerOverrideToBucketOwner", S3_ON_OBJECT},
	{0},
};

const char *
s3_action_on_version(const char *action)
{
	for (const struct s3_action *a = s3_actions; a->name != NULL; a++)
		if (a->current != NULL && strcmp(a->current, action) == 0)
			return a->name;
	return action;
}

const char *
s3_action_on_current(const char *action)
{
	for (const struct s3_action *a = s3_actions; a->name != NULL; a++)
		if (a->current != NULL && strcmp(a->name, action) == 0)
			return a->current;
	return action;
}
