/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "platform/platform_time.h"

#include <daos_errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define FD_VARIABLE "DAOS_CLOCK_FD"

struct origin {
	_Atomic int64_t  ns;
	_Atomic uint64_t steady_since_ns;
};

/* A process has one system time, as it has one wall clock. */
static struct origin  own_origin;
static struct origin *origin = &own_origin;
static int            origin_fd = -1;

uint64_t
plat_system_ns(void)
{
	return plat_time_by_origin(origin->ns);
}

void
plat_origin_set(int64_t origin_ns)
{
	origin->ns = origin_ns;
}

uint64_t
plat_steady_since_ns(void)
{
	return origin->steady_since_ns;
}

void
plat_steady_since_set(uint64_t system_ns)
{
	origin->steady_since_ns = system_ns;
}

static bool
origin_map(int fd, int protection)
{
	void *page = mmap(NULL, sizeof(*origin), protection, MAP_SHARED, fd, 0);

	if (page != MAP_FAILED)
		origin = page;
	return page != MAP_FAILED;
}

int
plat_origin_share(void)
{
	int fd = memfd_create("daos_clock", MFD_CLOEXEC);

	if (fd < 0)
		return -DER_NOMEM;
	if (ftruncate(fd, sizeof(*origin)) != 0 || !origin_map(fd, PROT_READ | PROT_WRITE)) {
		close(fd);
		return -DER_NOMEM;
	}
	origin_fd = fd;
	return 0;
}

void
plat_origin_pass(void)
{
	char text[16];

	snprintf(text, sizeof(text), "%d", origin_fd);
	if (fcntl(origin_fd, F_SETFD, 0) == 0)
		setenv(FD_VARIABLE, text, 1);
}

int
plat_origin_inherit(void)
{
	const char *text = getenv(FD_VARIABLE);
	struct stat st;
	int         fd;

	if (text == NULL)
		return 0;
	fd = (int)strtol(text, NULL, 10);
	if (fstat(fd, &st) != 0 || st.st_size != sizeof(*origin) || !origin_map(fd, PROT_READ))
		return -DER_INVAL;
	close(fd);
	return 0;
}
