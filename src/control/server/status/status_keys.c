/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The rules of `dmg status` about revoked keys (docs/operate/keys.md). */
#include <string.h>

#include "control/server/status/status_verdict.h"
#include "control/server/sysdb/server_file.h"

static void
report_removed_host(struct verdict *v)
{
	const char *name = v->facts->revoked->name;

	json_array_clear(v->problems);
	v->worst = HEALTHY;
	add_problem(v, WARNING, "rank_removed", json_string(name),
		    "An administrator has removed %s, so it cannot check the system (%s).", name, v->facts->refusal);
	add_advice(v, "Switch %s off, and take it out of `hostlist`.", name);
}

static void
report_exposure(struct verdict *v, const json_t *exposure)
{
	const char *host = db_str(exposure, "host"), *cause = db_str(exposure, "cause");

	if (strcmp(cause, "authority") == 0) {
		add_problem(v, WARNING, "key_list_open", json_string(host),
			    "The removed host %s can still issue certificates, because the list of keys may lack clients.", host);
		add_advice(v,
			   "Start each client once. When the list of keys shows all of them and no others, run `dmg key close`.");
		return;
	}
	if (strcmp(cause, "admin") == 0) {
		add_problem(v, WARNING, "admin_key_not_revoked", json_string(host),
			    "The administrator's key of the removed host %s still works, because an administrator depended on it.",
			    host);
		add_advice(v, "On a remaining storage host, run `dmg key revoke %s`.", db_str(exposure, "key"));
		return;
	}
	add_problem(v, WARNING, "keys_not_revoked", json_string(host), "The keys of the removed host %s still work, because %s.",
		    host,
		    strcmp(cause, "shared") == 0 ? "they were distributed by hand, and other hosts may use them"
						 : "it never ran a release that records them");
	add_advice(v, "Erase the certificates and keys on that host, and then run `dmg key dismiss %s`.", host);
	add_advice(v, "If somebody else may have them, first follow \"Replace all certificates\" in the manual.");
}

void
status_check_keys(struct verdict *v)
{
	const struct status_facts *f = v->facts;
	const char                *work = db_str(f->keys, "waits_for"), *blocked = db_str(f->keys, "blocked");
	json_t                    *exposure;
	size_t                     i;

	if (f->revoked != NULL) {
		report_removed_host(v);
		return;
	}
	json_array_foreach(json_object_get(f->keys, "exposures"), i, exposure)
		report_exposure(v, exposure);
	if (work[0] != '\0') {
		add_problem(v, WARNING, "revocation_incomplete", json_string(f->system), "Former keys still work while %s%s%s.",
			    work, blocked[0] != '\0' ? ". That waits, because " : "", blocked);
		add_advice(v, blocked[0] != '\0' ? "Correct that, or remove that host. The work then continues by itself."
						 : "Wait. This takes ten seconds.");
		return;
	}
	for (i = 0; i < f->host_nr; i++) {
		const char *error = db_str(json_object_get(f->keys, "failures"), f->hosts[i].addr);

		if (error[0] == '\0' || f->hosts[i].reply != STATUS_REPLIED)
			continue;
		add_problem(v, WARNING, "revocation_incomplete", json_string(f->hosts[i].name),
			    "Host %s has not confirmed the list of revoked keys (%s).", f->hosts[i].name, error);
		add_advice(v, "Correct that. The leader sends the list again every few seconds.");
	}
}
