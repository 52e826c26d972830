/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: part tables, key files, checksums, wrapped keys and retentions of the S3 gateway. Each reader gets every input. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz_replay.h"
#include "s3/s3_part_table.h"
#include "s3/s3_retention.h"

void
fuzz_start(void)
{
}

/** The first eight bytes are the size of the object. A table that is accepted must encode to the same bytes. */
static void
read_part_table(const uint8_t *data, size_t size)
{
	struct s3_part_table table;
	struct s3_part_row  *rows;
	struct s3_text       again = {0};
	uint64_t             object_size;
	uint8_t              buf[64] = {0};

	if (size < 8)
		return;
	memcpy(&object_size, data, 8);
	object_size = le64toh(object_size);
	if (!s3_part_table_decode(data + 8, size - 8, object_size, &table) || (rows = calloc(table.nr, sizeof(*rows))) == NULL)
		return;
	for (uint32_t i = 0; i < table.nr; i++)
		rows[i] = s3_part_table_row(&table, i);
	s3_part_table_encode(rows, table.nr, table.sum_kind, table.has_ivs, &again);
	if (again.len != size - 8 || memcmp(again.data, data + 8, again.len) != 0)
		abort();
	if (s3_part_table_decrypt(&table, &(struct s3_cipher_key){0}, 0, buf, sizeof(buf)) != (object_size >= sizeof(buf)))
		abort();
	s3_text_fini(&again);
	free(rows);
}

static void
read_keys(const char *data, size_t size, const char *text)
{
	struct s3_keyring    ring;
	struct s3_cipher_key key;
	char                 why[200] = "";

	if (s3_keyring_parse(data, size, &ring, why, sizeof(why)) != (why[0] == '\0'))
		abort();
	if (s3_cipher_unwrap(&(struct s3_cipher_key){0}, text, &key))
		abort(); /* no input can guess a wrapped key */
}

static void
read_retention(const char *data, size_t size, const char *text)
{
	struct s3_xml *doc = s3_xml_read(data, size, "DefaultRetention");
	json_t        *rule, *stored = json_loadb(data, size, 0, NULL);
	char           date[S3_TIME_BYTES];
	int64_t        ms;

	if (s3_retention_parse_date(text, &ms))
		(void)s3_retention_format_date(ms, date);
	(void)s3_protection_of(stored, 0, false);
	(void)s3_retention_default(stored, 0);
	(void)s3_retention_format_date(s3_retention_of(stored).until_ms, date);
	if (s3_retention_read_default(doc, &rule) == S3_DEFAULT_OK) {
		json_t *config = json_pack("{s:o}", "default_retention", rule);

		if (s3_retention_default(config, 0).until_ms <= 0)
			abort(); /* an accepted default takes effect */
		json_decref(config);
	}
	json_decref(stored);
	s3_xml_free(doc);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct s3_sum_value value;
	char               *text = strndup(size == 0 ? "" : (const char *)data, size);

	if (text == NULL)
		return 0;
	read_part_table(data, size);
	read_keys((const char *)data, size, text);
	read_retention((const char *)data, size, text);
	for (enum s3_sum_kind kind = S3_SUM_NONE; kind < S3_SUM_KIND_NR; kind++)
		if (s3_sum_parse(kind, text, &value) && value.kind != kind)
			abort();
	free(text);
	return 0;
}
