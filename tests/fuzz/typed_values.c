/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: sizes, periods, lists and shapes of pools. The first byte chooses the dialect, and the rest is the text. */
#include <stdlib.h>
#include <string.h>
#include "base/text_parse.h"
#include "fuzz_replay.h"
#include "placement/pl_shape.h"

void
fuzz_start(void)
{
}

/** A dialect adds spellings. It never changes a period, or a size that ends with B. */
static void
read_amounts(const char *text, unsigned dialect)
{
	uint64_t plain, other = 0;
	double   percent;
	int      rc = text_parse_period(text, dialect, UINT32_MAX, &other);

	if (other > UINT32_MAX || (text_parse_period(text, 0, UINT32_MAX, &plain) == 0 && (rc != 0 || other != plain)))
		abort();
	rc = text_parse_size_as(text, dialect, &other);
	if (text_parse_size(text, &plain) == 0 && strchr(text, 'B') != NULL && (rc != 0 || other != plain))
		abort();
	if (text_parse_percent(text, &percent) == 0 && !(percent > 0 && percent <= 100))
		abort();
}

static void
read_lists(const char *text)
{
	uint32_t *numbers, nr;

	for (struct text_list l = {text}; text_list_next(&l);)
		if (l.item[0] == ' ' || memchr(l.item, ',', l.len) != NULL)
			abort();
	for (unsigned dialect = TEXT_KEEPS_SPACES; dialect <= TEXT_HOSTS; dialect <<= 1)
		for (struct text_list l = {text, .dialect = dialect}; text_list_next(&l);)
			if (memchr(l.item, '\0', l.len) != NULL)
				abort();
	if (text_parse_ranges(text, 100, &numbers, &nr) != 0)
		return;
	for (uint32_t i = 1; i < nr; i++)
		if (i >= 100 || numbers[i] <= numbers[i - 1])
			abort();
	free(numbers);
}

static void
read_shape(const uint8_t *text, size_t len)
{
	struct pl_shape shape;

	if (pl_shape_parse(text, len, &shape) && (shape.node_nr == 0 || shape.node_nr > shape.tgt_nr))
		abort();
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = size > 0 ? strndup((const char *)data + 1, size - 1) : NULL;

	if (text != NULL) {
		read_amounts(text, data[0]);
		read_lists(text);
		read_shape(data + 1, size - 1);
	}
	free(text);
	return 0;
}
