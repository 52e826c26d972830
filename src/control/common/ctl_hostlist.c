/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/common/ctl_hostlist.h"

#include <daos_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/text_parse.h"
#include "control/common/ctl_addr.h"

#define DIGITS_MAX 9

struct expansion {
	FILE  *out;
	size_t host_nr;
	char  *why;
	size_t why_bytes;
};

static int
append_host(struct expansion *e, const char *host)
{
	struct ctl_addr addr;
	int             rc = ctl_addr_parse(host, 0, &addr, e->why, e->why_bytes);

	if (rc != 0)
		return rc;
	if (e->host_nr == CTL_HOSTLIST_MAX) {
		snprintf(e->why, e->why_bytes, "the list has more than %d hosts", CTL_HOSTLIST_MAX);
		return -DER_INVAL;
	}
	fprintf(e->out, "%s%s", e->host_nr++ > 0 ? "," : "", host);
	return 0;
}

/** Reads a number and moves *@at past it and its spaces. Returns the count of its digits, or 0 if there is no number. */
static int
read_number(const char **at, unsigned long *ret_number)
{
	size_t digits;

	*at += strspn(*at, " ");
	digits = strspn(*at, "0123456789");
	*ret_number = strtoul(*at, NULL, 10);
	*at += digits + strspn(*at + digits, " ");
	return digits <= DIGITS_MAX ? (int)digits : 0;
}

static int
refuse_range(const struct expansion *e, const char *pattern)
{
	snprintf(e->why, e->why_bytes, "'%.200s' has a malformed range; write it like node[1-3,7]", pattern);
	return -DER_INVAL;
}

/** Expands the first range of @pattern, and the later ones by recursion. */
static int
expand_pattern(struct expansion *e, const char *pattern)
{
	const char *open = pattern[0] == '[' ? NULL : strchr(pattern, '[');
	const char *close = open != NULL ? strchr(open, ']') : NULL;
	int         rc = 0;

	if (open == NULL)
		return append_host(e, pattern);
	if (close == NULL)
		return refuse_range(e, pattern);
	for (const char *at = open + 1; at <= close && rc == 0; at++) {
		unsigned long first, last;
		int           width = read_number(&at, &first);
		bool          valid = width > 0;
		char          host[CTL_ADDR_TEXT + DIGITS_MAX];

		last = first;
		if (*at == '-') {
			at++;
			valid = read_number(&at, &last) > 0 && valid;
		}
		if (!valid || last < first || (*at != ',' && at != close))
			return refuse_range(e, pattern);
		for (unsigned long n = first; n <= last && rc == 0; n++) {
			snprintf(host, sizeof(host), "%.*s%0*lu%s", (int)(open - pattern), pattern, width, n, close + 1);
			rc = expand_pattern(e, host);
		}
	}
	return rc;
}

static int
expand_list(struct expansion *e, const char *text)
{
	char pattern[CTL_ADDR_TEXT];
	int  rc = 0;

	for (struct text_list l = {text, .dialect = TEXT_HOSTS}; rc == 0 && text_list_next(&l);) {
		if (l.len >= sizeof(pattern)) {
			snprintf(e->why, e->why_bytes, "'%.40s...' is too long for a host name", l.item);
			return -DER_INVAL;
		}
		snprintf(pattern, sizeof(pattern), "%.*s", (int)l.len, l.item);
		rc = l.len > 0 ? expand_pattern(e, pattern) : 0;
	}
	if (rc == 0 && e->host_nr == 0) {
		snprintf(e->why, e->why_bytes, "no host is given");
		return -DER_INVAL;
	}
	return rc;
}

int
ctl_hostlist_expand(const char *text, char **ret_hosts, char *why, size_t why_bytes)
{
	char            *hosts = NULL;
	size_t           bytes;
	struct expansion e = {.out = open_memstream(&hosts, &bytes), .why = why, .why_bytes = why_bytes};
	int              rc = e.out != NULL ? expand_list(&e, text) : -DER_NOMEM;

	if (e.out != NULL && fclose(e.out) != 0)
		rc = -DER_NOMEM;
	if (rc == -DER_NOMEM)
		snprintf(why, why_bytes, "out of memory");
	if (rc == 0)
		*ret_hosts = hosts;
	else
		free(hosts);
	return rc;
}
