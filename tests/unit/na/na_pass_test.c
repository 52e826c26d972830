/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The file with the secrets, as people save it; grants as text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cmocka.h>
#include <daos_errno.h>
#include "na/auth/na_ticket.h"

#define HALF   "000102030405060708090a0B0C0d0e0f"
#define SECRET HALF HALF

static struct na_secrets secrets;
static char              why[500];

static int
load(const char *text, size_t bytes, mode_t mode)
{
	char path[] = "/tmp/na_pass_XXXXXX";
	int  fd = mkstemp(path), rc;

	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, bytes), bytes);
	assert_int_equal(fchmod(fd, mode), 0);
	close(fd);
	rc = na_secrets_load(path, NA_SECURE_SIGNED, &secrets, why, sizeof(why));
	assert_true(rc == 0 || strstr(why, path) != NULL);
	unlink(path);
	return rc;
}

static void
files_are_read_or_refused(void **state)
{
	static const struct {
		const char *text;
		uint32_t    nr;
		const char *why;
	} cases[] = {
		{SECRET, 1},
		{"\xef\xbb\xbf" SECRET "\r\n", 1},
		{"# the present one\n\n  " SECRET " # of May\n\t" SECRET "\n", 2},
		{"", 0, "has no secret"},
		{"#\n" HALF "\n", 0, "line 2"},
		{SECRET "00", 0, "line 1"},
		{SECRET "0", 0, "line 1"},
		{HALF "xy0102030405060708090a0B0C0d0e0f", 0, "line 1"},
		{SECRET "\n" SECRET "\n" SECRET "\n" SECRET "\n" SECRET, 0, "line 5"},
	};
	static char large[5000];

	for (size_t i = 0; i < ARRAY_NR(cases); i++) {
		assert_int_equal(load(cases[i].text, strlen(cases[i].text), 0640), cases[i].nr > 0 ? 0 : -DER_INVAL);
		if (cases[i].nr > 0)
			assert_true(secrets.nr == cases[i].nr && secrets.keys[secrets.nr - 1][NA_KEY_BYTES - 4] == 12);
		else
			assert_non_null(strstr(why, cases[i].why));
	}
	assert_int_equal(load(large, sizeof(large), 0600), -DER_INVAL);
	assert_int_equal(load(SECRET, strlen(SECRET), 0644), -DER_NO_PERM);
	assert_int_equal(na_secrets_load("/nowhere/fabric.key", NA_SECURE_SIGNED, &secrets, why, sizeof(why)), -DER_NO_CERT);
	assert_int_equal(na_secrets_load("/tmp", NA_SECURE_SIGNED, &secrets, why, sizeof(why)), -DER_INVAL);
}

static void
an_engine_finds_the_key_that_an_agent_made(void **state)
{
	struct na_session_ticket grant, alice, bob;
	char                     text[NA_TICKET_TEXT_BYTES];
	uint8_t        key[NA_KEY_BYTES];

	assert_int_equal(load(SECRET, strlen(SECRET), 0600), 0);
	assert_int_equal(na_ticket_issue(&secrets, 1000, 1, &grant), 0);
	na_ticket_print(&grant, text);
	assert_int_equal(na_ticket_from_agent_key(text, "alice@", &alice), 0);
	assert_int_equal(na_ticket_from_agent_key(text, "bob@", &bob), 0);
	assert_int_equal(na_ticket_from_agent_key(text + 2, "bob@", &bob), -DER_PROTO);
	assert_int_equal(na_ticket_key(&secrets, &alice.ticket, 999, key), 0);
	assert_memory_equal(key, alice.key, sizeof(key));
	assert_memory_not_equal(key, bob.key, sizeof(key));
	assert_int_equal(na_ticket_key(&secrets, &alice.ticket, 1000, key), -DER_TIMEDOUT);
	secrets.level = NA_SECURE_ENCRYPTED;
	assert_int_equal(na_ticket_key(&secrets, &alice.ticket, 999, key), -DER_NO_PERM);
}

static void
agent_key_print(uint32_t end_s, uint32_t serial, char ret_text[NA_TICKET_TEXT_BYTES])
{
	struct na_session_ticket key;

	assert_int_equal(na_ticket_issue(&secrets, end_s, serial, &key), 0);
	na_ticket_print(&key, ret_text);
}

static void
an_agent_keeps_its_key_for_an_hour_unless_the_secret_changes(void **state)
{
	char held[NA_TICKET_TEXT_BYTES], issued[NA_TICKET_TEXT_BYTES];

	assert_int_equal(load(SECRET, strlen(SECRET), 0600), 0);
	agent_key_print(1000, 1, held);
	agent_key_print(1000 + NA_AGENT_KEY_USE_S - 1, 2, issued);
	assert_true(na_agent_key_is_current(held, issued));
	assert_false(na_agent_key_is_current("", issued) || na_agent_key_is_current(held, ""));
	agent_key_print(1000 + NA_AGENT_KEY_USE_S, 3, issued);
	assert_false(na_agent_key_is_current(held, issued));
	secrets.keys[0][0]++;
	agent_key_print(1000, 4, issued);
	assert_false(na_agent_key_is_current(held, issued));
	agent_key_print(1000, 0, held);
	assert_false(na_agent_key_is_current(held, issued));
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_are_read_or_refused),
		cmocka_unit_test(an_engine_finds_the_key_that_an_agent_made),
		cmocka_unit_test(an_agent_keeps_its_key_for_an_hour_unless_the_secret_changes),
	};

	return cmocka_run_group_tests_name("na/pass", tests, NULL, NULL);
}
