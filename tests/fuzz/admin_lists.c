/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: the lists that administrators write. Each input is read as an ACL file and as a list of hosts. */
#include <daos_security.h>
#include <stdlib.h>
#include <string.h>
#include "control/common/ctl_acl.h"
#include "control/common/ctl_hostlist.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

/** What is accepted must be a list that the engines take. */
static void
read_as_acl(const uint8_t *data, size_t size)
{
	char             why[CTL_ACL_WHY_BYTES] = "";
	struct daos_acl *acl = NULL;
	json_t          *entries;
	const char     **strings;

	if (ctl_acl_parse((const char *)data, size, CTL_ACL_CONT, &entries, why) != 0) {
		if (why[0] == '\0')
			abort();
		return;
	}
	strings = ctl_acl_strings(entries);
	if (daos_acl_from_strs(strings, json_array_size(entries), &acl) != 0)
		abort();
	daos_acl_free(acl);
	free(strings);
	json_decref(entries);
}

static void
read_as_hosts(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size), *hosts = NULL, why[256] = "";

	if (text != NULL && (ctl_hostlist_expand(text, &hosts, why, sizeof(why)) == 0 ? hosts[0] : why[0]) == '\0')
		abort();
	free(hosts);
	free(text);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	read_as_acl(data, size);
	read_as_hosts(data, size);
	return 0;
}
