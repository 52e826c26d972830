/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_error.h"

#include <errno.h>

static const struct s3_error errors[] = {
	[S3_OK] = {"", 200, ""},
#define X(code, name, status, text) [S3_##code] = {name, status, text},
	S3_CODES(X)
#undef X
};

const struct s3_error *
s3_error(enum s3_code code)
{
	return &errors[code];
}

enum s3_code
s3_error_of(int err)
{
	switch (err) {
	case 0:
		return S3_OK;
	case ENOENT:
		return S3_NO_SUCH_KEY;
	case EACCES:
	case EPERM:
	case EROFS:
		return S3_ACCESS_DENIED;
	case ENAMETOOLONG:
		return S3_KEY_TOO_LONG;
	case EISDIR:
	case ENOTDIR:
	case ENOTEMPTY:
	case EEXIST:
		return S3_NAME_CONFLICT;
	case EDQUOT:
	case ENOSPC:
		return S3_NO_SPACE;
	case EINVAL:
		return S3_INVALID_ARGUMENT;
	case EBUSY:
	case ESTALE:
		return S3_TOO_MANY;
	default:
		return S3_INTERNAL;
	}
}
