/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** dmg console: who may log in to the web console. */
#include <daos_errno.h>
#include <openssl/crypto.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "cli/cli_text.h"
#include "control/pki/ctl_password.h"
#include "control/dmg/dmg.h"

/** A line of stdin, without an echo on a terminal. false: there is none, or it is too long. */
static bool
read_password(const char *prompt, char *buf, int bytes)
{
	struct termios before, silent;
	bool           tty = tcgetattr(STDIN_FILENO, &before) == 0, ok;

	if (tty) {
		fputs(prompt, stderr);
		silent = before;
		silent.c_lflag &= ~(tcflag_t)ECHO;
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent);
	}
	ok = fgets(buf, bytes, stdin) != NULL && (strchr(buf, '\n') != NULL || feof(stdin));
	if (tty) {
		(void)tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
		fputc('\n', stderr);
	}
	if (ok)
		buf[strcspn(buf, "\r\n")] = '\0';
	return ok;
}

/** @ret_hash of what is typed, twice on a terminal. An exit code. */
static int
ask_password(struct cli *cli, char ret_hash[CTL_PASSWORD_BYTES])
{
	char password[CTL_PASSWORD_MAX + 2], again[CTL_PASSWORD_MAX + 2];
	int  rc = CLI_OK, err;

	if (!read_password("Password: ", password, sizeof(password)))
		rc = cli_fail(cli, CLI_USAGE, -DER_INVAL,
			      "no password was given: type one, or pass it on standard input (at most %d bytes)", CTL_PASSWORD_MAX);
	else if (isatty(STDIN_FILENO) &&
		 (!read_password("Repeat the password: ", again, sizeof(again)) || strcmp(password, again) != 0))
		rc = cli_fail(cli, CLI_FAILED, -DER_INVAL, "the passwords do not match; nothing was changed");
	if (rc == CLI_OK) {
		err = ctl_password_hash(password, ret_hash);
		if (err == -DER_INVAL)
			rc = cli_fail(cli, CLI_FAILED, err, "the password must be %d to %d bytes long", CTL_PASSWORD_MIN,
				      CTL_PASSWORD_MAX);
		else if (err != 0)
			rc = cli_fail(cli, CLI_FAILED, err, "the libcrypt on this host does not support yescrypt");
	}
	OPENSSL_cleanse(password, sizeof(password));
	OPENSSL_cleanse(again, sizeof(again));
	return rc;
}

static int
done(struct cli *cli, json_t *resp, const char *what)
{
	int rc = dmg_json_done(cli, resp);

	if (rc >= 0)
		return rc;
	json_decref(resp);
	printf("%s: %s\n", cli_arg(cli, 0), what);
	return CLI_OK;
}

static int
run_add(struct cli *cli)
{
	const char *name = cli_arg(cli, 0);
	char        hash[CTL_PASSWORD_BYTES];
	json_t     *resp = NULL;
	int         rc;

	if (!ctl_user_name_ok(name))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "'%s' is not a valid user name: use 1 to 63 letters, digits and ._-",
				name);
	rc = ask_password(cli, hash);
	if (rc == CLI_OK)
		rc = dmg_ms(cli, "console/set-user",
			    json_pack("{s:s, s:s, s:b}", "name", name, "hash", hash, "admin", cli_has(cli, "admin")), &resp);
	return rc != CLI_OK ? rc : done(cli, resp, cli_has(cli, "admin") ? "may log in, as an administrator" : "may log in");
}

static int
run_remove(struct cli *cli)
{
	json_t *resp = NULL;
	int     rc = dmg_ms(cli, "console/remove-user", json_pack("{s:s}", "name", cli_arg(cli, 0)), &resp);

	return rc != CLI_OK ? rc : done(cli, resp, "removed");
}

static int
run_list(struct cli *cli)
{
	static const char *const titles[] = {"User", "Rights"};
	json_t                  *resp, *user, *users;
	struct text_table       *table;
	size_t                   i;
	int                      rc = dmg_ms(cli, "console/users", json_object(), &resp);

	if (rc != CLI_OK)
		return rc;
	users = json_object_get(resp, "users");
	json_array_foreach(users, i, user)
		json_object_del(user, "hash");
	if ((rc = dmg_json_done(cli, resp)) >= 0)
		return rc;
	table = text_table_new(2, titles);
	json_array_foreach(users, i, user) {
		const char *cells[] = {jstr(user, "name"), json_is_true(json_object_get(user, "admin"))
								   ? "administrator"
								   : "set by access control lists"};

		text_table_row(table, cells);
	}
	if (json_array_size(users) == 0)
		printf("No users; add one with `dmg console user add NAME`\n");
	else
		text_table_print(table, stdout);
	text_table_free(table);
	json_decref(resp);
	return CLI_OK;
}

static const struct cli_opt add_opts[] = {
	{"admin", 'a', CLI_FLAG, NULL, "grant the same rights as dmg has (default: only what access control lists allow)"},
	{0},
};
static const struct cli_cmd user_cmds[] = {
	{"add", NULL, "Add a user, or change a user's password and rights; the password is read from standard input", "<name>", 1,
	 1, add_opts, .run = run_add},
	{"list", "ls", "List the users who can log in", .run = run_list},
	{"remove", "rm", "Remove a user, whose open sessions end within a minute", "<name>", 1, 1, .run = run_remove},
	{0},
};
const struct cli_cmd dmg_console_cmds[] = {{"user", NULL, "Users", .subs = user_cmds}, {0}};
