/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** What the table of commands is good for besides parsing: completing a line, and a manual page. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/cli_int.h"

/* ---- completion: bash gives the line in COMP_LINE, and takes candidates, one a line ---- */

static void
offer_opts(const struct cli_opt *opts, const char *word)
{
	for (; opts != NULL && opts->name != NULL; opts++)
		if (!opts->hidden && strncmp(opts->name, word + 2, strlen(word) > 2 ? strlen(word) - 2 : 0) == 0)
			printf("--%s\n", opts->name);
}

static void
offer_cmds(const struct cli_cmd *cmds, const char *word)
{
	for (; cmds != NULL && cmds->name != NULL; cmds++)
		if (!cmds->hidden && strncmp(cmds->name, word, strlen(word)) == 0)
			printf("%s\n", cmds->name);
}

/** Does the option before want this word? */
static bool
wants_value(const struct cli *cli, const char *word)
{
	const struct cli_opt *opt = NULL;

	if (word[0] != '-' || word[1] == '\0' || strchr(word, '=') != NULL)
		return false;
	if (word[1] == '-')
		return cli_find_long(cli, word + 2, strlen(word + 2), &opt) == 0 && opt->kind == CLI_VALUE;
	opt = cli_find_short(cli, word[strlen(word) - 1]);
	return opt != NULL && opt->kind == CLI_VALUE;
}

void
cli_complete(const struct cli_program *program, const char *line)
{
	struct cli            cli = {.program = program};
	char                 *copy = strdup(line), *word, *save = NULL;
	const char           *last = "";
	bool                  ended = line[0] == '\0' || line[strlen(line) - 1] == ' ', value = false;
	const struct cli_cmd *subs, *cmd;

	if (copy == NULL)
		return;
	for (word = strtok_r(copy, " ", &save); word != NULL; word = strtok_r(NULL, " ", &save)) {
		bool is_last = (save == NULL || save[strspn(save, " ")] == '\0') && !ended;

		if (word == copy)
			continue; /* the program */
		if (is_last) {
			last = word;
			break;
		}
		subs = cli.depth ? cli.path[cli.depth - 1]->subs : program->cmds;
		cmd = value || word[0] == '-' ? NULL : cli_find_cmd(subs, word);
		value = !value && wants_value(&cli, word);
		if (cmd != NULL && cli.depth < CLI_DEPTH_MAX)
			cli.path[cli.depth++] = cmd;
	}
	subs = cli.depth ? cli.path[cli.depth - 1]->subs : program->cmds;
	if (!value && last[0] == '-') {
		for (int i = cli.depth - 1; i >= 0; i--)
			offer_opts(cli.path[i]->opts, last);
		offer_opts(program->opts, last);
		offer_opts(cli_help_opts, last);
	} else if (!value) {
		offer_cmds(subs, last);
	}
	free(copy);
}

/* ---- the manual page ---- */

/** Hyphens and backslashes as troff wants them. */
static void
put_text(FILE *f, const char *text)
{
	for (; *text != '\0'; text++) {
		if (*text == '-' || *text == '\\')
			fputc('\\', f);
		fputc(*text == '\\' ? 'e' : *text, f);
	}
}

static void
put_opts(FILE *f, const struct cli_opt *opts)
{
	for (; opts != NULL && opts->name != NULL; opts++) {
		if (opts->hidden)
			continue;
		fputs(".TP\n\\fB", f);
		if (opts->letter != 0)
			fprintf(f, "\\-%c\\fR, \\fB", opts->letter);
		fputs("\\-\\-", f);
		put_text(f, opts->name);
		if (opts->kind == CLI_VALUE)
			fprintf(f, "\\fR=\\fI%s", opts->meta != NULL ? opts->meta : "VALUE");
		fputs("\\fR\n", f);
		put_text(f, opts->help != NULL ? opts->help : "");
		fputc('\n', f);
	}
}

static void
put_cmds(FILE *f, const char *before, const struct cli_cmd *cmds)
{
	char path[512];

	for (; cmds != NULL && cmds->name != NULL; cmds++) {
		if (cmds->hidden)
			continue;
		snprintf(path, sizeof(path), "%s %s", before, cmds->name);
		if (cmds->subs != NULL) {
			put_cmds(f, path, cmds->subs);
			continue;
		}
		fputs(".SS ", f);
		put_text(f, path);
		fprintf(f, " %s\n", cmds->args != NULL ? cmds->args : "");
		put_text(f, cmds->help);
		fputs(".\n", f);
		put_opts(f, cmds->opts);
	}
}

int
cli_run_manpage(struct cli *cli)
{
	const char *path = cli_get(cli, "output");
	FILE       *f = path == NULL ? stdout : fopen(path, "w");

	if (f == NULL)
		return cli_fail(cli, CLI_FAILED, -errno, "%s: %s", path, strerror(errno));
	fprintf(f, ".TH %s 8 \"\" \"DAOS %s\"\n.SH NAME\n%s \\- ", cli->program->name, D_RELEASE_NAME, cli->program->name);
	put_text(f, cli->program->help);
	fputs("\n.SH OPTIONS\n", f);
	put_opts(f, cli->program->opts);
	fputs(".SH COMMANDS\n", f);
	put_cmds(f, cli->program->name, cli->program->cmds);
	if (f != stdout && fclose(f) != 0)
		return cli_fail(cli, CLI_FAILED, -errno, "%s: %s", path, strerror(errno));
	return CLI_OK;
}

const struct cli_opt cli_manpage_opts[] = {{"output", 'o', CLI_VALUE, "PATH", "output file (default: standard output)"}, {0}};
