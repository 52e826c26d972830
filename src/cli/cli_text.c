/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <uuid/uuid.h>

#include "base/util.h"
#include "cli/cli_text.h"

static char *
scaled(uint64_t bytes, double base, const char *const *units, char *buf, size_t buf_bytes)
{
	double value = (double)bytes;
	int    i = 0;

	/* By what will be shown: 999999 is 1.0 MB, not 1000 kB. */
	while (i < 6 && (i == 0 ? value >= base : round(value) >= base)) {
		value /= base;
		i++;
	}
	if (i == 0)
		snprintf(buf, buf_bytes, "%llu %s", (unsigned long long)bytes, units[0]);
	else
		snprintf(buf, buf_bytes, value < 9.95 ? "%.1f %s" : "%.0f %s", value, units[i]);
	return buf;
}

char *
text_bytes(uint64_t bytes, char *buf, size_t buf_bytes)
{
	static const char *const units[] = {"B", "kB", "MB", "GB", "TB", "PB", "EB"};

	return scaled(bytes, 1000, units, buf, buf_bytes);
}

char *
text_ibytes(uint64_t bytes, char *buf, size_t buf_bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};

	return scaled(bytes, 1024, units, buf, buf_bytes);
}

char *
text_ranks(const uint32_t *ranks, uint32_t nr)
{
	char    *text = NULL;
	size_t   bytes = 0;
	FILE    *f = open_memstream(&text, &bytes);
	uint32_t i, j;

	if (f == NULL)
		return NULL;
	for (i = 0; i < nr; i = j) {
		for (j = i + 1; j < nr && ranks[j] == ranks[j - 1] + 1; j++)
			;
		fprintf(f, j - i > 1 ? "%s%u-%u" : "%s%u", i ? "," : "", ranks[i], ranks[j - 1]);
	}
	fclose(f);
	return text;
}

bool
text_is_uuid(const char *text)
{
	uuid_t uuid;

	return uuid_parse(text, uuid) == 0;
}

bool
text_is_label(const char *text)
{
	size_t len = strlen(text);

	return len >= 1 && len <= 127 && !text_is_uuid(text) &&
	       strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._:-") == len;
}

/* ---- tables ---- */

struct text_table {
	int    column_nr, row_nr, row_max;
	char **cells; /**< row 0 is the head */
};

static void
table_add(struct text_table *t, const char *const *cells)
{
	int i;

	if (t->row_nr == t->row_max) {
		int    max = t->row_max ? t->row_max * 2 : 16;
		char **bigger = realloc(t->cells, (size_t)max * t->column_nr * sizeof(char *));

		if (bigger == NULL)
			return;
		t->cells = bigger;
		t->row_max = max;
	}
	for (i = 0; i < t->column_nr; i++)
		t->cells[t->row_nr * t->column_nr + i] = strdup(cells[i] ? cells[i] : "");
	t->row_nr++;
}

struct text_table *
text_table_new(int column_nr, const char *const *titles)
{
	struct text_table *t = calloc(1, sizeof(*t));

	if (t == NULL)
		return NULL;
	t->column_nr = column_nr;
	table_add(t, titles);
	return t;
}

void
text_table_row(struct text_table *t, const char *const *cells)
{
	if (t != NULL)
		table_add(t, cells);
}

static const char *
cell(const struct text_table *t, int row, int col)
{
	const char *text = t->cells[row * t->column_nr + col];

	return text ? text : "";
}

static int
column_width(const struct text_table *t, int col)
{
	int row, width = 0;

	for (row = 0; row < t->row_nr; row++)
		width = MAX_OF(width, (int)strlen(cell(t, row, col)));
	return width;
}

void
text_table_print(const struct text_table *t, FILE *f)
{
	int row, col, k;

	for (row = 0; t != NULL && row < t->row_nr; row++) {
		for (col = 0; col < t->column_nr; col++)
			fprintf(f, "%-*s%s", column_width(t, col), cell(t, row, col), col + 1 < t->column_nr ? " " : "\n");
		for (col = 0; row == 0 && col < t->column_nr; col++) {
			int width = (int)strlen(cell(t, 0, col));

			for (k = 0; k < column_width(t, col); k++)
				fputc(k < width ? '-' : ' ', f);
			fputc(col + 1 < t->column_nr ? ' ' : '\n', f);
		}
	}
}

void
text_table_free(struct text_table *t)
{
	int i;

	if (t == NULL)
		return;
	for (i = 0; i < t->row_nr * t->column_nr; i++)
		free(t->cells[i]);
	free(t->cells);
	free(t);
}
