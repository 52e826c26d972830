/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Fuzz target: the document of the system database. What was read is written so that it reads the same again. */
#include <stdlib.h>
#include "control/server/sysdb/ms_db.h"
#include "fuzz_replay.h"

void
fuzz_start(void)
{
}

static json_t *
rewrite_doc(json_t *doc)
{
	const struct ms_db *db;
	struct ms_db       *draft;
	json_t             *written;

	if (ms_db_decode(doc, &db, NULL) != 0)
		return NULL;
	draft = ms_db_draft(db);
	written = draft != NULL ? ms_db_encode(draft) : NULL;
	if (written == NULL)
		abort();
	ms_db_release(draft);
	ms_db_release(db);
	return written;
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	json_t *input = json_loadb((const char *)data, bytes, 0, NULL), *first = rewrite_doc(input), *second = rewrite_doc(first);

	if (first != NULL && !json_equal(first, second))
		abort();
	json_decref(input);
	json_decref(first);
	json_decref(second);
	return 0;
}
