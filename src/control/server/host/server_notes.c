/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_notes.h"

#include <stdlib.h>
#include <string.h>

#include "cli/cli_text.h"
#include "control/server/sysdb/server_db.h"

/** How a sentence about ranks in a state goes on; %s are the ranks again. */
static const struct {
	enum ms_member_state state;
	const char          *one, *several;
} states[] = {
	{MS_MEMBER_STOPPED, "Rank %s is stopped: `dmg system start --ranks %s`",
	 "Ranks %s are stopped: `dmg system start --ranks %s`"},
	{MS_MEMBER_ERRORED, "The engine of rank %s exited and is being restarted; `dmg system query -v` shows the reason",
	 "The engines of ranks %s exited and are being restarted; `dmg system query -v` shows the reason"},
	{MS_MEMBER_EXCLUDED, "Rank %s does not answer, and pools continue without it. `dmg status` shows the cause and the remedy",
	 "Ranks %s do not answer, and pools continue without them. `dmg status` shows the causes and the remedies"},
	{MS_MEMBER_BARRED, "Rank %s was excluded by an administrator: `dmg system clear-exclude --ranks %s` allows it to rejoin",
	 "Ranks %s were excluded by an administrator: `dmg system clear-exclude --ranks %s` allows them to rejoin"},
	{MS_MEMBER_UNRESPONSIVE, "The server of rank %s does not answer: check that its host is up and runs `daos_server`",
	 "The servers of ranks %s do not answer: check that their hosts are up and run `daos_server`"},
};

json_t *
server_notes_system(const struct ms_db *db)
{
	uint32_t *ranks = calloc(db->members.n + 1, sizeof(*ranks));
	json_t   *notes = json_array();

	for (size_t s = 0; s < ARRAY_NR(states) && ranks != NULL; s++) {
		uint32_t nr = 0;
		char    *text;

		MS_EACH(m, db->members)
			if (m->state == states[s].state)
				ranks[nr++] = m->rank;
		text = nr > 0 ? text_ranks(ranks, nr) : NULL;
		if (text != NULL)
			json_array_append_new(notes, json_sprintf(nr > 1 ? states[s].several : states[s].one, text, text));
		free(text);
	}
	free(ranks);
	return notes;
}

/** One line, with the label in place of "{pool}". */
static json_t *
with_label(const char *line, size_t len, const char *label)
{
	static const char mark[] = "{pool}";
	size_t            bytes = len * (strlen(label) + 1) + 1, at = 0;
	char             *text = malloc(bytes);
	json_t           *value;

	if (text == NULL)
		return json_null();
	for (size_t i = 0; i < len;) {
		bool is_mark = len - i >= sizeof(mark) - 1 && strncmp(line + i, mark, sizeof(mark) - 1) == 0;

		at += (size_t)snprintf(text + at, bytes - at, "%.*s", is_mark ? (int)strlen(label) : 1, is_mark ? label : line + i);
		i += is_mark ? sizeof(mark) - 1 : 1;
	}
	value = json_string(text);
	free(text);
	return value;
}

json_t *
server_notes_pool(const char *lines, const char *label, const char *dead)
{
	json_t *notes = json_array();

	if (dead[0] != '\0')
		json_array_append_new(notes, json_sprintf("Ranks %s are not running, and the pool has not excluded them: calls "
							  "that need them wait. `dmg system query` shows how to bring them back",
							  dead));
	for (size_t n; *lines != '\0'; lines += n + (lines[n] != '\0')) {
		n = strcspn(lines, "\n");
		if (n > 0)
			json_array_append_new(notes, with_label(lines, n, label));
	}
	return notes;
}
