/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_file.h"

#include <daos_errno.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int
explain_errno(int err, char *why, size_t why_bytes)
{
	snprintf(why, why_bytes, "%s", strerror(err));
	switch (err) {
	case ENOENT:
		return -DER_NONEXIST;
	case EACCES:
		return -DER_NO_PERM;
	case ENOMEM:
		return -DER_NOMEM;
	default:
		return -DER_INVAL;
	}
}

int
ctl_file_read(const char *path, char **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	FILE  *f = fopen(path, "re");
	char  *data;
	size_t bytes;
	int    rc = 0;

	if (f == NULL)
		return explain_errno(errno, why, why_bytes);
	data = malloc(CTL_FILE_BYTES_MAX + 1);
	bytes = data != NULL ? fread(data, 1, CTL_FILE_BYTES_MAX + 1, f) : 0;
	if (data == NULL || ferror(f)) {
		rc = explain_errno(errno, why, why_bytes);
	} else if (bytes > CTL_FILE_BYTES_MAX) {
		snprintf(why, why_bytes, "the file is larger than the limit of %u MiB; is it the right file?",
			 CTL_FILE_BYTES_MAX >> 20);
		rc = -DER_INVAL;
	} else {
		data[bytes] = '\0';
		*ret_data = data;
		*ret_bytes = bytes;
		data = NULL;
	}
	(void)fclose(f);
	free(data);
	return rc;
}
