/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_check.h"

#include <string.h>

static const char *const class_names[] = {NULL, CHECK_CLASSES(CHECK_NAME)};
static const char *const action_names[] = {CHECK_ACTIONS(CHECK_NAME)};

const char *
check_class_name(size_t class)
{
	return class > 0 && class < CHECK_CLASS_END ? class_names[class] : "UNKNOWN";
}

const char *
check_action_name(size_t action)
{
	return action < CHECK_ACTION_END ? action_names[action] : "UNKNOWN";
}

/** The number of a name, with the prefix or without. @nr: there is none. */
static size_t
parse(const char *const *names, size_t nr, const char *prefix, const char *name)
{
	size_t i;

	if (strncmp(name, prefix, strlen(prefix)) == 0)
		name += strlen(prefix);
	for (i = 0; i < nr; i++)
		if (names[i] != NULL && strcmp(names[i], name) == 0)
			return i;
	return nr;
}

enum check_class
check_class_parse(const char *name)
{
	size_t class = parse(class_names, CHECK_CLASS_END, "CIC_", name);

	return class < CHECK_CLASS_END ? (enum check_class) class : (enum check_class)0;
}

enum check_action
check_action_parse(const char *name)
{
	return (enum check_action)parse(action_names, CHECK_ACTION_END, "CIA_", name);
}
