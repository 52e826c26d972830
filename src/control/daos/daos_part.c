/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_part.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

#define PARITY_NAME_BYTES (sizeof(((struct part *)0)->name) + sizeof(PART_PARITY_SUFFIX))

/** What could be read of a file. */
struct remains {
	enum store_found found;
	bool             has_gaps; /**< The disk could not read some pages. */
	void            *data;
	size_t           bytes;
};

static struct remains
read_remains(struct store *store, const char *name, char *why, size_t why_bytes)
{
	struct remains r = {0};

	r.found = store_get(store, name, &r.data, &r.bytes, why, why_bytes);
	r.has_gaps = r.found == STORE_FAILED && store_get_readable(store, name, &r.data, &r.bytes);
	if (r.has_gaps)
		r.found = STORE_FOUND;
	return r;
}

static struct remains
read_parity(struct store *store, const char *name, char *why, size_t why_bytes)
{
	char parity_name[PARITY_NAME_BYTES];

	snprintf(parity_name, sizeof(parity_name), "%s" PART_PARITY_SUFFIX, name);
	return read_remains(store, parity_name, why, why_bytes);
}

static enum part_state
lacks_memory(char *why, size_t why_bytes)
{
	snprintf(why, why_bytes, "out of memory");
	return PART_FAILED;
}

bool
part_put_parity(struct store *store, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	char   parity_name[PARITY_NAME_BYTES];
	size_t parity_bytes = 0;
	void  *parity = parity_make(data, bytes, &parity_bytes);
	bool   is_stored;

	if (parity == NULL) {
		(void)lacks_memory(why, why_bytes);
		return false;
	}
	snprintf(parity_name, sizeof(parity_name), "%s" PART_PARITY_SUFFIX, name);
	is_stored = store_put(store, parity_name, parity, parity_bytes, why, why_bytes);
	free(parity);
	return is_stored;
}

bool
part_put(struct store *store, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	return part_put_parity(store, name, data, bytes, why, why_bytes) && store_put(store, name, data, bytes, why, why_bytes);
}

static enum part_verdict
check_part(const struct part *part, const void *data, size_t bytes)
{
	if (part->bytes == 0)
		return part->check_text(data, bytes);
	return bytes == part->bytes && d_crc32c(0, data, bytes) == part->crc ? VERDICT_INTACT : VERDICT_DAMAGED;
}

static enum part_state
recover(struct store *store, const struct part *part, const struct remains *file, void **ret_data, size_t *ret_bytes, char *why,
	size_t why_bytes)
{
	struct remains     parity = read_parity(store, part->name, why, why_bytes);
	size_t             usable = part->bytes == 0 ? file->bytes : MIN_OF(file->bytes, part->bytes), padded = 0;
	enum parity_result result = PARITY_USELESS;

	if (parity.found == STORE_FAILED)
		return PART_FAILED;
	if (parity.found == STORE_FOUND)
		result = parity_repair(parity.data, parity.bytes, file->data, usable, ret_data, &padded);
	free(parity.data);
	if (result == PARITY_NO_MEMORY)
		return lacks_memory(why, why_bytes);
	if (result == PARITY_REPAIRED) {
		*ret_bytes = part->bytes == 0 ? strnlen(*ret_data, padded) : MIN_OF(padded, part->bytes);
		if (check_part(part, *ret_data, *ret_bytes) == VERDICT_INTACT)
			return PART_RECOVERED;
		free(*ret_data);
		*ret_data = NULL;
	}
	return file->found == STORE_NONE && (part->bytes != 0 || parity.found == STORE_NONE) ? PART_MISSING : PART_DAMAGED;
}

enum part_state
part_get(struct store *store, const struct part *part, void **ret_data, size_t *ret_bytes, char *why, size_t why_bytes)
{
	struct remains    file = read_remains(store, part->name, why, why_bytes);
	enum part_verdict verdict = VERDICT_DAMAGED;
	enum part_state   state = PART_INTACT;

	*ret_data = NULL;
	if (file.found == STORE_FAILED)
		return PART_FAILED;
	if (file.found == STORE_FOUND && !file.has_gaps)
		verdict = check_part(part, file.data, file.bytes);
	if (verdict != VERDICT_INTACT)
		state = recover(store, part, &file, ret_data, ret_bytes, why, why_bytes);
	/* An earlier release can have written its shorter text beside the parity of an unfinished backup. */
	if (verdict == VERDICT_INTACT || (verdict == VERDICT_UNCHECKED && (state != PART_RECOVERED || *ret_bytes != file.bytes))) {
		free(*ret_data);
		*ret_data = file.data;
		*ret_bytes = file.bytes;
		why[0] = '\0';
		return PART_INTACT;
	}
	free(file.data);
	if (state == PART_DAMAGED && file.has_gaps) /* The disk's errors may pass. */
		return PART_FAILED;
	if (state == PART_RECOVERED) {
		why[0] = '\0';
		json_object_set_new(store_recovered(store), part->name, json_true());
	}
	return state;
}

bool
part_salvage(struct store *store, const struct part *part, enum part_state state, void **ret_data, struct parity_map *ret_map,
	     char *why, size_t why_bytes)
{
	struct remains file = read_remains(store, part->name, why, why_bytes);
	struct remains parity = read_parity(store, part->name, why, why_bytes);
	bool is_read = file.found != STORE_FAILED && parity.found != STORE_FAILED && (state != PART_FAILED || file.has_gaps);

	*ret_data = calloc(1, part->bytes);
	if (*ret_data != NULL && file.data != NULL)
		memcpy(*ret_data, file.data, MIN_OF(file.bytes, part->bytes));
	if (is_read &&
	    (*ret_data == NULL || !parity_map_make(parity.data, parity.bytes, *ret_data, part->bytes, part->crc, ret_map))) {
		(void)lacks_memory(why, why_bytes);
		is_read = false;
	}
	free(file.data);
	free(parity.data);
	return is_read;
}

enum part_state
part_check_parity(struct store *store, const char *name, const void *data, size_t bytes, char *why, size_t why_bytes)
{
	struct remains  stored = read_parity(store, name, why, why_bytes);
	size_t          right_bytes = 0;
	void           *right;
	enum part_state state = PART_DAMAGED;

	if (stored.found != STORE_FOUND)
		return stored.found == STORE_NONE ? PART_MISSING : PART_FAILED;
	why[0] = '\0';
	right = parity_make(data, bytes, &right_bytes);
	if (right == NULL)
		state = lacks_memory(why, why_bytes);
	else if (!stored.has_gaps && stored.bytes == right_bytes && memcmp(stored.data, right, right_bytes) == 0)
		state = PART_INTACT;
	free(right);
	free(stored.data);
	return state;
}
