/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The last step of a diff compares the names that each inode has in the two states, and reports the changes in order. */
#include "dfs/diff/diff.h"

struct report {
	struct diff_run   *run;
	struct dfs_change *changes; /**< They own their paths. */
	size_t             change_nr;
};

/** A creation has no @old name, and a removal has no @new name. */
static int
change_add(struct report *report, enum dfs_change_kind kind, const struct diff_name *old, const struct diff_name *new)
{
	enum diff_side           side = kind == DFS_CHANGE_REMOVED ? DIFF_OLD : DIFF_NEW;
	const struct diff_name  *name = side == DIFF_OLD ? old : new;
	const struct diff_inode *inode = name->inodes[side];
	struct dfs_change       *change;

	if (diff_array_grow(&report->changes, report->change_nr, sizeof(*change)) != 0)
		return ENOMEM;
	change = &report->changes[report->change_nr++];
	*change = (struct dfs_change){
		.dfc_kind = kind, .dfc_path = diff_name_path(name, side), .dfc_mode = inode->entries[side].mode};
	if (kind == DFS_CHANGE_CREATED || kind == DFS_CHANGE_MODIFIED)
		change->dfc_size = inode->size;
	if (kind == DFS_CHANGE_MODIFIED) {
		change->dfc_parts = inode->parts;
		change->dfc_ranges = inode->ranges;
		change->dfc_range_nr = inode->range_nr;
	}
	if (kind == DFS_CHANGE_RENAMED)
		change->dfc_old_path = diff_name_path(old, DIFF_OLD);
	return change->dfc_path == NULL || (kind == DFS_CHANGE_RENAMED && change->dfc_old_path == NULL) ? ENOMEM : 0;
}

static bool
name_is_kept(const struct diff_run *run, const struct diff_name *name)
{
	return name->inodes[DIFF_OLD] == name->inodes[DIFF_NEW] && diff_name_is_reachable(run, name, DIFF_OLD) &&
	       diff_name_is_reachable(run, name, DIFF_NEW);
}

/** Returns the first name from @name on that its inode has lost, or NULL. */
static const struct diff_name *
first_lost_name(const struct diff_run *run, const struct diff_name *name)
{
	while (name != NULL && (!diff_name_is_reachable(run, name, DIFF_OLD) || name_is_kept(run, name)))
		name = name->next[DIFF_OLD];
	return name;
}

/** A lost name and a gained name of one inode make a rename. */
static int
inode_report(struct report *report, struct diff_inode *inode)
{
	struct diff_run        *run = report->run;
	const struct diff_name *lost = first_lost_name(run, inode->names[DIFF_OLD]);
	int                     rc = inode->names[DIFF_NEW] == NULL ? 0 : diff_compare(run, inode);

	for (const struct diff_name *name = inode->names[DIFF_NEW]; name != NULL && rc == 0; name = name->next[DIFF_NEW]) {
		bool is_gained = !name_is_kept(run, name);

		if (!diff_name_is_reachable(run, name, DIFF_NEW))
			continue;
		if (is_gained && lost == NULL) {
			rc = change_add(report, DFS_CHANGE_CREATED, NULL, name);
			continue;
		}
		if (is_gained) {
			rc = change_add(report, DFS_CHANGE_RENAMED, lost, name);
			lost = first_lost_name(run, lost->next[DIFF_OLD]);
		}
		if (rc == 0 && inode->parts != 0)
			rc = change_add(report, DFS_CHANGE_MODIFIED, NULL, name);
	}
	for (; lost != NULL && rc == 0; lost = first_lost_name(run, lost->next[DIFF_OLD]))
		rc = change_add(report, DFS_CHANGE_REMOVED, lost, NULL);
	return rc;
}

static int
change_cmp(const void *a, const void *b)
{
	const struct dfs_change *x = a, *y = b;
	int                      order = strcmp(x->dfc_path, y->dfc_path);

	return order != 0 ? order : (int)x->dfc_kind - (int)y->dfc_kind;
}

int
diff_report(struct diff_run *run, dfs_change_cb_t cb, void *arg)
{
	struct report report = {.run = run};
	int           rc = 0;

	for (struct diff_inode *inode = run->first; inode != NULL && rc == 0; inode = inode->next)
		rc = inode_report(&report, inode);
	if (rc == 0 && report.change_nr > 1)
		qsort(report.changes, report.change_nr, sizeof(*report.changes), change_cmp);
	for (size_t i = 0; i < report.change_nr; i++) {
		struct dfs_change change = report.changes[i];
		daos_range_t      whole = {.rg_len = change.dfc_size};

		if (change.dfc_kind == DFS_CHANGE_CREATED && change.dfc_size > 0) {
			change.dfc_ranges = &whole;
			change.dfc_range_nr = 1;
		}
		if (rc == 0)
			rc = cb(&change, arg);
		free((char *)change.dfc_path);
		free((char *)change.dfc_old_path);
	}
	free(report.changes);
	return rc;
}
