/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <ctype.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "tools/tool_args.h"

static void
say(const char *fmt, va_list args)
{
	fflush(stdout);
	fprintf(stderr, "%s: ", program_invocation_short_name);
	vfprintf(stderr, fmt, args);
	fputc('\n', stderr);
}

void
tool_say(const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	say(fmt, args);
	va_end(args);
}

[[noreturn]] void
tool_misused(const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	say(fmt, args);
	va_end(args);
	fprintf(stderr, "%s --help shows the options\n", program_invocation_short_name);
	exit(2);
}

/** 0: no unit. */
static uint64_t
unit(char c)
{
	static const struct {
		char     name;
		uint64_t factor;
	} units[] = {{'k', 1000}, {'m', 1000000}, {'g', 1000000000}, {'K', 1 << 10}, {'M', 1 << 20}, {'G', 1 << 30}};

	for (size_t i = 0; i < ARRAY_NR(units); i++) {
		if (units[i].name == c)
			return units[i].factor;
	}
	return 0;
}

bool
tool_number(const char *text, uint64_t min, uint64_t max, const char **end, uint64_t *ret)
{
	char    *rest;
	uint64_t n, factor;

	if (!isdigit((unsigned char)text[0]))
		return false;
	errno = 0;
	n = strtoull(text, &rest, 0);
	factor = unit(*rest);
	if (errno != 0 || (factor != 0 && n > UINT64_MAX / factor))
		return false;
	if (factor != 0) {
		n *= factor;
		rest++;
	}
	if ((end == NULL && *rest != '\0') || n < min || n > max)
		return false;
	if (end != NULL)
		*end = rest;
	*ret = n;
	return true;
}

uint64_t
tool_option_number(const char *option, const char *text, uint64_t min, uint64_t max)
{
	uint64_t n = 0;

	if (!tool_number(text, min, max, NULL, &n))
		tool_misused("%s %s: a number from %lu to %lu is expected, as 4096, 4k or 4K", option, text, min, max);
	return n;
}
