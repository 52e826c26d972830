/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/hardware/ctl_disk_name.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/util.h"

enum name_quality { NAME_USELESS, NAME_ORDINARY, NAME_UNIQUE };

static enum name_quality
name_quality(const char *name)
{
	static const struct {
		const char       *prefix;
		enum name_quality quality;
	} prefixes[] = {
		{".", NAME_USELESS},   {"lvm-pv-uuid-", NAME_USELESS}, /* comes from the content, so formatting removes it */
		{"wwn-", NAME_UNIQUE}, {"nvme-eui.", NAME_UNIQUE},     {"nvme-uuid.", NAME_UNIQUE},
	};

	for (size_t i = 0; i < ARRAY_NR(prefixes); i++)
		if (strncmp(name, prefixes[i].prefix, strlen(prefixes[i].prefix)) == 0)
			return prefixes[i].quality;
	return NAME_ORDINARY;
}

bool
ctl_disk_name(const char *folder, const char *path, char *buf, size_t bytes)
{
	char              device[PATH_MAX], link[PATH_MAX], target[PATH_MAX];
	enum name_quality best = NAME_USELESS;
	struct dirent   **names;
	int               nr = realpath(path, device) == NULL ? -1 : scandir(folder, &names, NULL, alphasort);

	for (int i = 0; i < nr; i++) {
		enum name_quality quality = name_quality(names[i]->d_name);

		snprintf(link, sizeof(link), "%s/%s", folder, names[i]->d_name);
		if (quality > best && strlen(link) < bytes && realpath(link, target) != NULL && strcmp(target, device) == 0) {
			best = quality;
			memcpy(buf, link, strlen(link) + 1);
		}
		free(names[i]);
	}
	if (nr >= 0)
		free(names);
	return best != NAME_USELESS;
}
