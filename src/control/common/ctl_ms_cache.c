/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_ms_cache.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <unistd.h>

#include "control/common/ctl_dir.h"

#define HOSTS_MAX 8

json_t *
ctl_ms_cache_read(const char *path, const json_t *configured)
{
	json_t *doc = json_load_file(path, 0, NULL), *hosts = json_array(), *host;
	size_t  i;

	if (json_equal(configured, json_object_get(doc, "configured")))
		json_array_foreach(json_object_get(doc, "hosts"), i, host)
			if (json_is_string(host) && i < HOSTS_MAX)
				json_array_append(hosts, host);
	json_decref(doc);
	return hosts;
}

void
ctl_ms_cache_write(const char *path, json_t *configured, json_t *hosts)
{
	char    temp[PATH_MAX];
	json_t *doc;
	bool    written;
	int     fd;

	snprintf(temp, sizeof(temp), "%s", path);
	if (ctl_dirs_make(dirname(temp), 0755) != 0)
		return;
	snprintf(temp, sizeof(temp), "%s.XXXXXX", path);
	fd = mkostemp(temp, O_CLOEXEC);
	if (fd < 0)
		return;
	doc = json_pack("{s:O, s:O}", "configured", configured, "hosts", hosts);
	written = json_dumpfd(doc, fd, JSON_INDENT(1)) == 0 && fsync(fd) == 0;
	json_decref(doc);
	close(fd);
	if (!written || rename(temp, path) != 0)
		unlink(temp);
}
