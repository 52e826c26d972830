/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_capture.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int
capture_begin(struct capture *c)
{
	fflush(stdout);
	c->fd = memfd_create("report", MFD_CLOEXEC);
	c->out = c->fd < 0 ? -1 : dup(STDOUT_FILENO);
	if (c->out >= 0 && dup2(c->fd, STDOUT_FILENO) >= 0)
		return 0;
	if (c->out >= 0)
		close(c->out);
	if (c->fd >= 0)
		close(c->fd);
	return errno;
}

static void
add_line(json_t *doc, json_t *lines, char *line)
{
	char              *colon = strstr(line, ": "), *end, *p;
	unsigned long long value = colon == NULL ? 0 : strtoull(colon + 2, &end, 10);

	if (colon == NULL || end == colon + 2 || *end != ' ') {
		json_array_append_new(lines, json_string(line));
		return;
	}
	for (p = ++end; *p != '\0'; p++)
		*p = *p == ' ' ? '_' : *p;
	json_object_set_new(doc, end, json_integer((json_int_t)value));
}

json_t *
capture_end(struct capture *c)
{
	json_t *doc = json_object(), *lines = json_array();
	char   *line = NULL;
	size_t  room = 0;
	ssize_t len;
	FILE   *f;

	fflush(stdout);
	dup2(c->out, STDOUT_FILENO);
	close(c->out);
	f = fdopen(c->fd, "r");
	if (f != NULL) {
		bool is_at_start = fseek(f, 0, SEEK_SET) == 0;

		while (is_at_start && (len = getline(&line, &room, f)) > 0) {
			line[strcspn(line, "\n")] = '\0';
			add_line(doc, lines, line);
		}
		free(line);
		fclose(f);
	}
	json_object_set_new(doc, "lines", lines);
	return doc;
}
