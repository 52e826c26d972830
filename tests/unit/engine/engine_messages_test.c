/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Messages are what a release made them, but for fields that were added at their end: engines and clients of two releases talk
 * to each other. tests/formats/messages.txt has those of the last release; with MESSAGES_WRITE=1 this writes it.
 */
#include "testcluster.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cart/crt_internal.h"

static const char *path;

/** Of a message whose lists are empty: also what is inside a field's type. */
static size_t
bytes_of(int (*proc)(struct crt_proc *p, void *v), size_t struct_bytes)
{
	struct crt_proc p = {.op = CRT_PROC_MEASURE};
	void           *v = calloc(1, struct_bytes + 1);

	assert_non_null(v);
	assert_int_equal(proc(&p, v), 0);
	free(v);
	return p.bytes;
}

/** A handle travels as a uuid. */
static const char *
as_on_wire(const char *fields)
{
	static char text[4096];
	char       *at;

	snprintf(text, sizeof(text), "%s", fields);
	while ((at = strstr(text, "handle ")) != NULL)
		memmove(mempcpy(at, "uuid", 4), at + 6, strlen(at + 6) + 1);
	return text;
}

static void
print_all(struct crt *crt, FILE *f)
{
	for (uint32_t mod = 0; mod < ARRAY_NR(crt->protos); mod++)
		for (const struct crt_proto_node *n = crt->protos[mod]; n != NULL; n = n->next)
			for (uint32_t i = 0; i < n->proto->rpc_nr; i++) {
				const struct crt_req_format *fmt = n->proto->rpcs[i].format;

				fprintf(f, "%08x %s\n\t%zu %s\n\t%zu %s\n", CRT_OPC(mod, n->proto->version, i), fmt->name,
					bytes_of(fmt->proc_in, fmt->in_bytes), as_on_wire(fmt->in_fields),
					bytes_of(fmt->proc_out, fmt->out_bytes), fmt->out_fields);
			}
}

/** @line: as it was: "BYTES FIELDS" */
static bool
has_grown_only(const char *line, int (*proc)(struct crt_proc *p, void *v), size_t struct_bytes, const char *fields)
{
	char  *was;
	size_t bytes_was = strtoul(line, &was, 10), bytes = bytes_of(proc, struct_bytes);

	if (*was++ != ' ' || strncmp(was, fields, strlen(was)) != 0)
		return false;
	return strlen(was) == strlen(fields) ? bytes == bytes_was : bytes > bytes_was;
}

static void
line_of(FILE *f, char *buf, size_t bytes)
{
	assert_non_null(fgets(buf, (int)bytes, f));
	assert_non_null(strchr(buf, '\n'));
	*strchr(buf, '\n') = '\0';
}

static void
compare(struct crt *crt, FILE *f)
{
	static char                 head[256], in[4096], out[4096];
	const struct crt_proto_rpc *def;
	uint32_t                    nr = 0, bad = 0;

	while (fgets(head, sizeof(head), f) != NULL) {
		crt_opcode_t opc = strtoul(head, NULL, 16);

		line_of(f, in, sizeof(in));
		line_of(f, out, sizeof(out));
		nr++;
		if (crt_proto_find(crt, opc, &def) == 0 &&
		    has_grown_only(in + 1, def->format->proc_in, def->format->in_bytes, as_on_wire(def->format->in_fields)) &&
		    has_grown_only(out + 1, def->format->proc_out, def->format->out_bytes, def->format->out_fields))
			continue;
		bad++;
		print_error("not as it was released: %s%s\n%s\n", head, in, out);
	}
	assert_int_equal(bad, 0);
	assert_true(nr > 50);
}

static void
released_messages_grow_only(void **state)
{
	struct testcluster *tc = tc_start(&(struct tc_opts){.engine_nr = 1, .tgt_nr = 1});
	bool                write = getenv("MESSAGES_WRITE") != NULL;
	FILE               *f = fopen(path, write ? "w" : "r");

	if (f == NULL)
		fail_msg("%s: %s", path, strerror(errno));
	(write ? print_all : compare)(dss_crt(tc_engine(tc, 0)), f);
	assert_int_equal(fclose(f), 0);
	tc_stop(tc);
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(released_messages_grow_only),
	};

	path = argc > 1 ? argv[1] : "tests/formats/messages.txt";
	return cmocka_run_group_tests_name("engine/messages", tests, NULL, NULL);
}
