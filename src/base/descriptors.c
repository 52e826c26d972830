/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_BASE
#include "base/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/resource.h>
#include <unistd.h>
#include "base/log.h"

void
d_descriptors_raise_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
		return;
	limit.rlim_cur = limit.rlim_max;
	(void)setrlimit(RLIMIT_NOFILE, &limit); /* on failure the old limit stays, and is reported when it is reached */
}

void
d_descriptors_report(int err)
{
	static atomic_ulong report_nr;
	unsigned long       nr = ++report_nr;
	struct rlimit       limit = {0};

	if ((nr & (nr - 1)) != 0) /* only the 1st, 2nd, 4th, 8th ... is logged */
		return;
	if (err == ENFILE) {
		D_ERROR("this machine has run out of file descriptors; raise fs.file-max with sysctl\n");
		return;
	}
	(void)getrlimit(RLIMIT_NOFILE, &limit);
	D_ERROR("this process has run out of file descriptors: the limit is %llu open files, and each connection needs one; "
		"raise it with 'ulimit -n', or with LimitNOFILE in a systemd unit\n",
		(unsigned long long)limit.rlim_cur);
}

bool
d_descriptors_exhausted(void)
{
	int fd = open("/", O_PATH | O_CLOEXEC);

	if (fd >= 0) {
		close(fd);
		return false;
	}
	if (errno != EMFILE && errno != ENFILE)
		return false;
	d_descriptors_report(errno);
	return true;
}
