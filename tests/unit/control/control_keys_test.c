/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Which servers a client accepts, and which keys the system may forget. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "control/pki/ctl_servers.h"
#include "control/server/keys/ms_trust.h"
#include "control/server/sysdb/server_db.h"

enum { FIRST, SECOND, THIRD, HOST_NR };

/** Takes @chain. The client knows only the key @listed. */
static bool
accepts(const char *listed, int version, json_t *chain, const char *id)
{
	json_t *list = json_pack("{s:i, s:[s]}", "version", version, "keys", listed);
	bool    ok = ctl_servers_lead_to(list, chain, id);

	assert_non_null(chain);
	json_decref(list);
	json_decref(chain);
	return ok;
}

static void
only_later_keys_of_listed_sponsors_count(void **state)
{
	char    id[HOST_NR + 1][CTL_KEY_ID_BYTES] = {0};
	json_t *by[HOST_NR]; /* each host endorses the next, in versions 10, 20 and 30 */

	for (int i = THIRD; i >= FIRST; i--) {
		EVP_PKEY *key = i == FIRST ? EVP_RSA_gen(2048) : EVP_EC_gen("P-256");
		json_t   *pem = ctl_pki_private_key_pem(key);

		by[i] = ctl_servers_endorse(json_string_value(pem), id[i + 1], 10L * (i + 1));
		ctl_servers_sponsor(by[i], id[i]);
		json_decref(pem);
		EVP_PKEY_free(key);
	}
	assert_true(accepts(id[FIRST], 9, json_pack("[OO]", by[SECOND], by[FIRST]), id[THIRD]));
	assert_false(accepts(id[FIRST], 9, json_pack("[O]", by[SECOND]), id[THIRD]));
	assert_false(accepts(id[FIRST], 9, json_pack("[O]", by[FIRST]), id[THIRD]));
	assert_false(accepts(id[FIRST], 9, json_pack("[{s:i, s:s}]", "version", 10, "sponsor", "zz"), id[SECOND]));
	/* Version 15 lacks the second host, so that host was removed. */
	assert_false(accepts(id[FIRST], 15, json_pack("[O]", by[FIRST]), id[SECOND]));
	assert_false(accepts(id[FIRST], 15, json_pack("[OO]", by[SECOND], by[FIRST]), id[THIRD]));
	json_object_set_new(by[FIRST], "version", json_integer(16));
	assert_false(accepts(id[FIRST], 15, json_pack("[O]", by[FIRST]), id[SECOND]));
	for (int i = 0; i < HOST_NR; i++)
		json_decref(by[i]);
}

static const struct ms_db *
full_list(void)
{
	json_t             *keys = json_object(), *doc = json_pack("{s:{s:o}}", "trust", "keys", keys);
	const struct ms_db *db;
	char                id[16];

	for (int i = 0; i < MS_KEYS_MAX; i++) {
		snprintf(id, sizeof(id), "%d", i);
		json_object_set_new(keys, id, json_pack("{s:s}", "role", "agent"));
	}
	assert_int_equal(ms_db_decode(doc, &db, NULL), 0);
	json_decref(doc);
	return db;
}

static void
a_full_list_drops_only_silent_clients(void **state)
{
	const struct ms_db *db = full_list();
	struct ms_db       *draft = ms_db_draft(db);
	json_t             *used = json_object();
	uint32_t            date = 20000;

	ms_trust_close(draft);
	MS_EACH(key, db->trust.keys)
		json_object_set_new(used, key->id, json_object());
	json_object_del(used, "7");
	for (int day = 1; day <= 41; day++) {
		assert_true(ms_trust_lacks_call(draft, ms_trust_key(draft, "0"), date += 1000)); /* a jump counts as one day */
		ms_trust_record_calls(draft, used, date);
		assert_false(ms_trust_lacks_call(draft, ms_trust_key(draft, "0"), date));
		if (day == 20)
			json_object_del(used, "8");
		assert_int_equal(ms_trust_make_room(draft), day == 4 || day == 41);
		if (day == 4) {
			ms_trust_add(draft, "new", "agent", "host");
			json_object_set_new(used, "new", json_object());
		}
	}
	assert_true(ms_trust_key(draft, "7") == NULL && ms_trust_key(draft, "8") == NULL);
	json_decref(used);
	ms_db_release(draft);
	ms_db_release(db);
}

static void
a_full_list_and_an_erase_forget_no_client(void **state)
{
	const struct ms_db *db = full_list();
	struct ms_db       *draft = ms_db_draft(db);

	assert_false(ms_trust_make_room(draft));
	ms_trust_add(draft, "gone", "server", "host");
	ms_trust_revoke(draft, "gone");
	assert_false(draft->trust.closed);
	ms_trust_revoke(draft, "1");
	ms_trust_revoke(draft, "2");
	assert_false(ms_trust_make_room(draft));
	ms_trust_close(draft);
	assert_true(ms_trust_make_room(draft));
	assert_int_equal(server_db_erase(draft, NULL, NULL), 0);
	assert_true(draft->trust.closed);
	assert_non_null(ms_trust_key(draft, "0"));
	ms_db_release(draft);
	ms_db_release(db);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_later_keys_of_listed_sponsors_count),
		cmocka_unit_test(a_full_list_drops_only_silent_clients),
		cmocka_unit_test(a_full_list_and_an_erase_forget_no_client),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
