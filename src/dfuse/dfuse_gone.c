/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "dfuse/dfuse_gone.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include "dfs/dfs_ext.h"

struct dfuse_gone_xattr {
	struct dfuse_gone_xattr *next;
	size_t                   name_bytes; /* with its NUL */
	size_t                   bytes;
	char                     data[]; /* name, value */
};

/** The link that leads to it, or the last one. */
static struct dfuse_gone_xattr **
find(const struct dfuse_gone_xattrs *x, const char *name)
{
	struct dfuse_gone_xattr *const *link = &x->first;

	while (*link != NULL && strcmp((*link)->data, name) != 0)
		link = &(*link)->next;
	return (struct dfuse_gone_xattr **)link;
}

static void
drop(struct dfuse_gone_xattr **link)
{
	struct dfuse_gone_xattr *old = *link;

	*link = old->next;
	free(old);
}

void
dfuse_gone_xattrs_fini(struct dfuse_gone_xattrs *x)
{
	while (x->first != NULL)
		drop(&x->first);
}

int
dfuse_gone_setxattr(struct dfuse_gone_xattrs *x, const char *name, const void *value, size_t bytes,
		    int flags)
{
	struct dfuse_gone_xattr **link = find(x, name), *fresh;
	size_t                    name_bytes = strlen(name) + 1;

	if ((flags & XATTR_CREATE) && *link != NULL)
		return EEXIST;
	if ((flags & XATTR_REPLACE) && *link == NULL)
		return ENODATA;
	fresh = malloc(sizeof(*fresh) + name_bytes + bytes);
	if (fresh == NULL)
		return ENOMEM;
	*fresh = (struct dfuse_gone_xattr){.name_bytes = name_bytes, .bytes = bytes};
	memcpy(fresh->data, name, name_bytes);
	if (bytes > 0)
		memcpy(fresh->data + name_bytes, value, bytes);
	if (*link != NULL)
		drop(link);
	fresh->next = *link;
	*link = fresh;
	return 0;
}

const void *
dfuse_gone_getxattr(const struct dfuse_gone_xattrs *x, const char *name, size_t *ret_bytes)
{
	const struct dfuse_gone_xattr *found = *find(x, name);

	if (found == NULL)
		return NULL;
	*ret_bytes = found->bytes;
	return found->data + found->name_bytes;
}

size_t
dfuse_gone_listxattr(const struct dfuse_gone_xattrs *x, char *list, size_t room)
{
	size_t used = 0;

	for (const struct dfuse_gone_xattr *a = x->first; a != NULL; a = a->next) {
		if (used + a->name_bytes <= room)
			memcpy(list + used, a->data, a->name_bytes);
		used += a->name_bytes;
	}
	return used;
}

int
dfuse_gone_removexattr(struct dfuse_gone_xattrs *x, const char *name)
{
	struct dfuse_gone_xattr **link = find(x, name);

	if (*link == NULL)
		return ENODATA;
	drop(link);
	return 0;
}

struct dfs_xattr *
dfuse_gone_xattrs_all(const struct dfuse_gone_xattrs *x, uint32_t *ret_nr)
{
	struct dfs_xattr *all;
	uint32_t          nr = 0;

	for (const struct dfuse_gone_xattr *a = x->first; a != NULL; a = a->next)
		nr++;
	*ret_nr = nr;
	all = calloc(nr + 1, sizeof(*all));
	for (const struct dfuse_gone_xattr *a = x->first; all != NULL && a != NULL; a = a->next)
		all[--nr] = (struct dfs_xattr){a->data, a->data + a->name_bytes, a->bytes};
	return all;
}

bool
dfuse_gone_xattr_next(const struct dfuse_gone_xattrs *x, const struct dfuse_gone_xattr **cursor, struct dfs_xattr *ret_xattr)
{
	const struct dfuse_gone_xattr *next = *cursor == NULL ? x->first : (*cursor)->next;

	if (next != NULL)
		*ret_xattr = (struct dfs_xattr){next->data, next->data + next->name_bytes, next->bytes};
	*cursor = next;
	return next != NULL;
}
