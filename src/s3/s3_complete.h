/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The operation CompleteMultipartUpload. */
#pragma once

#include "s3/s3_request.h"

enum s3_code s3_complete_upload(struct s3_req *r);
