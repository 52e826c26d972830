/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/daos/daos_history_text.h"

#include <time.h>
#include "base/prop_table.h"
#include "cli/cli_text.h"

#define TIME_BYTES 32

/** Returns NULL for the time 0. */
static const char *
time_text(uint64_t seconds, char buf[TIME_BYTES])
{
	time_t    at = (time_t)seconds;
	struct tm tm;

	return seconds == 0 || strftime(buf, TIME_BYTES, "%FT%TZ", gmtime_r(&at, &tm)) == 0 ? NULL : buf;
}

void
history_print(const struct daos_history_info *info)
{
	char text[TIME_BYTES];

	if (info->hi_oldest == 0)
		return;
	printf("  History begins              : %s\n", time_text(info->hi_oldest, text));
	if (info->hi_hours_from != 0 && info->hi_hours_from != info->hi_seconds_from)
		printf("  Every hour is kept from     : %s\n", time_text(info->hi_hours_from, text));
	if (info->hi_seconds_from != 0)
		printf("  Every second is kept from   : %s\n", time_text(info->hi_seconds_from, text));
	printf("  Space of the history        : %s\n", info->hi_bytes == UINT64_MAX
							       ? "unknown: an engine is offline or still counting"
							       : text_ibytes(info->hi_bytes, text, sizeof(text)));
}

void
history_add_json(json_t *doc, const struct daos_history_info *info)
{
	char oldest[TIME_BYTES], hours[TIME_BYTES], seconds[TIME_BYTES];

	if (info->hi_oldest == 0)
		return;
	json_object_set_new(doc, "history",
			    json_pack("{s:s, s:s?, s:s?, s:o}", "oldest", time_text(info->hi_oldest, oldest), "hours_from",
				      time_text(info->hi_hours_from, hours), "seconds_from",
				      time_text(info->hi_seconds_from, seconds), "bytes",
				      info->hi_bytes == UINT64_MAX ? json_null() : json_integer((json_int_t)info->hi_bytes)));
}

static bool
is_locked(const struct daos_cli *s)
{
	struct daos_prop_entry entry = {.dpe_type = DAOS_PROP_CO_HISTORY_LOCK};
	daos_handle_t          coh;
	int rc = daos_cont_open(s->poh, s->cont, DAOS_COO_RO | DAOS_COO_RO_MDSTATS | DAOS_COO_FORCE, &coh, NULL, NULL);

	if (rc != 0)
		return false;
	rc = daos_cont_query(coh, NULL, &(daos_prop_t){.dpp_nr = 1, .dpp_entries = &entry}, NULL);
	(void)daos_cont_close(coh, NULL);
	return rc == 0 && entry.dpe_val != 0;
}

int
history_explain_error(struct cli *cli, const char *what, int err)
{
	struct daos_cli *s = cli->data;

	if (err != -DER_NO_PERM || !is_locked(s))
		return daos_cli_error(cli, what, s->cont, err);
	return cli_fail(cli, CLI_FAILED, err,
			"%s %s: its history is locked. An administrator can unlock it with `dmg container unlock-history %s %s`",
			what, s->cont, s->pool, s->cont);
}

bool
history_is_named(daos_prop_t *props)
{
	for (uint32_t type = DAOS_PROP_CO_HISTORY; type <= DAOS_PROP_CO_HISTORY_LOCK; type++)
		if (daos_prop_entry_get(props, type) != NULL)
			return true;
	return false;
}

int
history_explain_setting(struct cli *cli, int err)
{
	struct daos_cli *s = cli->data;

	if (err == -DER_INVAL)
		return cli_fail(cli, CLI_FAILED, err, "container %s: history_lock needs a history, such as history:3d", s->cont);
	if (err == -DER_NOTSUPPORTED || err == -DER_DF_INVAL)
		return cli_fail(cli, CLI_FAILED, err,
				"container %s cannot have a history while an engine of the pool runs an earlier release", s->cont);
	return history_explain_error(cli, "set properties of container", err);
}
