/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The actions that a bucket policy can name. Those of operations that the gateway lacks are included: nobody can do them. */
#pragma once

#include "base/util.h"

/** What an action applies to. A listing applies to the bucket, and has a prefix and a delimiter. */
enum s3_action_target { S3_ON_BUCKET, S3_ON_LISTING, S3_ON_OBJECT };

struct s3_action {
	const char           *name;
	enum s3_action_target target;
	const char           *current; /**< of an action on a version: the same action on the current object */
};

/** Ends with a zeroed row. */
extern const struct s3_action s3_actions[];

/** "s3:GetObjectVersion" for "s3:GetObject"; @action itself if versions have none of their own. */
const char *s3_action_on_version(const char *action);
/** The other way round. */
const char *s3_action_on_current(const char *action);
