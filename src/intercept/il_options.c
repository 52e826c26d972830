/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "intercept/il_options.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>
#include "base/util.h"

struct il_options il_options;

static bool
number_get(const char *name, long min, long *ret_value)
{
	const char *text = secure_getenv(name);
	char       *end;

	if (text == NULL)
		return false;
	*ret_value = strtol(text, &end, 10);
	if (*end == '\0' && *ret_value >= min)
		return true;
	dprintf(STDERR_FILENO, "[" IL_LIBRARY "] %s=%s is ignored: the value must be an integer of at least %ld\n", name, text,
		min);
	return false;
}

static bool
kernel_is_at_least(long major, long minor)
{
	struct utsname system;
	char          *end;
	long           own;

	if (uname(&system) != 0)
		return false;
	own = strtol(system.release, &end, 10);
	return own > major || (own == major && *end == '.' && strtol(end + 1, NULL, 10) >= minor);
}

__attribute__((constructor)) static void
options_read(void)
{
	int  saved_errno = errno;
	long value;

	il_options.report = number_get("D_IL_REPORT", -1, &value);
	if (il_options.report)
		il_options.report_nr = value < 0 ? UINT64_MAX : (uint64_t)value;
	if (number_get("D_IL_MAX_EQ", 0, &value))
		il_options.ctx_nr_max = value == 0 ? 1 : (uint32_t)MIN_OF(value, (long)INT32_MAX);
	il_options.eager = number_get("D_IL_EAGER", 0, &value) && value != 0;
	il_options.eager_names = il_options.eager || (number_get("D_IL_NO_BYPASS", 0, &value) && value != 0);
	il_options.unordered = number_get("D_IL_UNORDERED", 0, &value) && value != 0;
	il_options.pages_wait = kernel_is_at_least(6, 16);
	if (il_options.report && secure_getenv("D_IL_MOUNT_POINT") != NULL)
		dprintf(STDERR_FILENO, "[" IL_LIBRARY "] D_IL_MOUNT_POINT is ignored: mount the container there with dfuse\n");
	errno = saved_errno;
}
