/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_ace_from_str() decides whether an entry is valid. This file removes the spacing before, and finds the words for a fault. */
#include "control/common/ctl_acl.h"

#include <daos_errno.h>
#include <daos_security.h>
#include <errno.h>
#include <iconv.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "control/common/ctl_file.h"

#define QUOTE_BYTES_MAX 80

enum {
	FIELD_TYPE,
	FIELD_FLAGS,
	FIELD_PRINCIPAL,
	FIELD_PERMS,
	FIELD_NR,
};

static const struct {
	const char *what, *letters;
} permissions[] = {
	[CTL_ACL_POOL] = {"a permission of a pool", "rwcdt"},
	[CTL_ACL_CONT] = {"a permission of a container", "rwdtTaAo"},
};

/** Editors, and text copied from web pages, leave invisible characters besides the space and the tab. */
static const char *const blanks[] = {
	" ",
	"\t",
	"\xc2\xa0",     /* no-break space */
	"\xe2\x80\xaf", /* narrow no-break space */
	"\xe2\x80\x8b", /* zero-width space */
	"\xef\xbb\xbf", /* byte order mark */
};

/** A piece of text without a closing NUL. */
struct span {
	const char *at;
	size_t      len;
};

struct acl_reader {
	enum ctl_acl_kind kind;
	const char       *unit;       /**< "line" or "entry" */
	size_t            number;     /**< of the current line or entry, from 1 */
	struct span       text;       /**< the current line or entry */
	json_t           *entries;    /**< accepted so far */
	json_t           *principals; /**< {principal: the number of its line or entry} */
	size_t            acl_bytes;  /**< of the accepted entries in their stored form */
	char             *why;
};

/* ---- one entry ---- */

static struct span
span_trim(struct span s)
{
	for (size_t before = 0; before != s.len;) {
		before = s.len;
		for (size_t i = 0; i < ARRAY_NR(blanks); i++) {
			size_t n = strlen(blanks[i]);

			if (s.len >= n && memcmp(s.at, blanks[i], n) == 0)
				s = (struct span){s.at + n, s.len - n};
			if (s.len >= n && memcmp(s.at + s.len - n, blanks[i], n) == 0)
				s.len -= n;
		}
	}
	return s;
}

static bool
span_is(struct span s, const char *text)
{
	return s.len == strlen(text) && memcmp(s.at, text, s.len) == 0;
}

static bool
span_has(struct span s, char letter)
{
	return memchr(s.at, letter, s.len) != NULL;
}

/** The message quotes the entry in ASCII, so that it is valid in JSON and shows the bytes that an editor hides. */
static int PRINTF_LIKE(2, 3) refuse_entry(const struct acl_reader *r, const char *fmt, ...)
{
	char    quote[4 * QUOTE_BYTES_MAX + 1] = "";
	size_t  len = 0;
	va_list ap;

	for (size_t i = 0; i < MIN_OF(r->text.len, (size_t)QUOTE_BYTES_MAX); i++) {
		unsigned char ch = (unsigned char)r->text.at[i];

		len += (size_t)snprintf(quote + len, sizeof(quote) - len, ch >= ' ' && ch <= '~' ? "%c" : "\\x%02x", ch);
	}
	len = (size_t)snprintf(r->why, CTL_ACL_WHY_BYTES, "%s %zu: '%s%s': ", r->unit, r->number, quote,
			       r->text.len > QUOTE_BYTES_MAX ? "..." : "");
	va_start(ap, fmt);
	vsnprintf(r->why + len, CTL_ACL_WHY_BYTES - len, fmt, ap);
	va_end(ap);
	return -DER_INVAL;
}

/** A name may contain `#`, so a comment can only begin in the last field. */
static int
split_fields(const struct acl_reader *r, struct span fields[FIELD_NR])
{
	const char *at = r->text.at, *end = at + r->text.len, *stop;

	for (int i = 0; i < FIELD_NR; i++) {
		stop = memchr(at, i == FIELD_PERMS ? '#' : ':', (size_t)(end - at));
		if (stop == NULL && i != FIELD_PERMS)
			return refuse_entry(r, "an entry has four fields, TYPE:FLAGS:PRINCIPAL:PERMISSIONS, such as A::bob@:rw");
		fields[i] = span_trim((struct span){at, (size_t)((stop != NULL ? stop : end) - at)});
		at = stop != NULL ? stop + 1 : end;
	}
	if (span_has(fields[FIELD_PERMS], ':'))
		return refuse_entry(r, "the entry has more than four fields; write one entry per line, such as A::bob@:rw");
	return 0;
}

static int
check_letters(const struct acl_reader *r, struct span field, const char *what, const char *letters)
{
	for (size_t i = 0; i < field.len; i++) {
		char ch = field.at[i];

		if (ch < ' ' || ch > '~')
			return refuse_entry(r, "byte \\x%02x is not %s; use the letters %s", (unsigned char)ch, what, letters);
		if (strchr(letters, ch) == NULL)
			return refuse_entry(r, "'%c' is not %s; use the letters %s, in this case", ch, what, letters);
		if (span_has((struct span){field.at, i}, ch))
			return refuse_entry(r, "the letter '%c' is given twice", ch);
	}
	return 0;
}

static int
check_principal(const struct acl_reader *r, struct span name, bool group)
{
	const char *sign = memchr(name.at, '@', name.len);
	json_t     *utf8 = json_stringn(name.at, name.len);
	bool        is_utf8 = utf8 != NULL;

	json_decref(utf8);
	if (name.len > DAOS_ACL_MAX_PRINCIPAL_LEN)
		return refuse_entry(r, "the principal is longer than %d bytes", DAOS_ACL_MAX_PRINCIPAL_LEN);
	if (!is_utf8)
		return refuse_entry(r, "the principal is not valid UTF-8; save the file as UTF-8");
	for (size_t i = 0; i < name.len; i++)
		if ((unsigned char)name.at[i] < ' ')
			return refuse_entry(r, "the principal contains a control character");
	if (sign == NULL || sign == name.at || sign != memrchr(name.at, '@', name.len))
		return refuse_entry(r, "a principal is a name followed by one @, such as bob@, or OWNER@, GROUP@ or EVERYONE@");
	if (!group && span_is(name, DAOS_ACL_PRINCIPAL_OWNER_GRP))
		return refuse_entry(r, "GROUP@ needs the flag G, as in A:G:GROUP@:rw");
	if (group && (span_is(name, DAOS_ACL_PRINCIPAL_OWNER) || span_is(name, DAOS_ACL_PRINCIPAL_EVERYONE)))
		return refuse_entry(r, "the flag G is for groups only; remove it");
	return 0;
}

static int
check_fields(const struct acl_reader *r, const struct span fields[FIELD_NR])
{
	struct span type = fields[FIELD_TYPE], flags = fields[FIELD_FLAGS];
	int         rc = check_letters(r, type, "a type of entry (A allows access)", "AUL");

	if (rc == 0 && type.len == 0)
		rc = refuse_entry(r, "the type is missing; begin the entry with A, which allows access");
	if (rc == 0)
		rc = check_letters(r, flags, "a flag (G marks a group)", "GSFP");
	if (rc == 0 && (span_has(type, 'U') || span_has(type, 'L')) != (span_has(flags, 'S') || span_has(flags, 'F')))
		rc = refuse_entry(r, "the types U and L need the flag S or F, and only they take these flags");
	if (rc == 0)
		rc = check_principal(r, fields[FIELD_PRINCIPAL], span_has(flags, 'G'));
	if (rc == 0)
		rc = check_letters(r, fields[FIELD_PERMS], permissions[r->kind].what, permissions[r->kind].letters);
	return rc;
}

/** Adds an entry that is valid by itself, unless it repeats a principal or makes the list too large. */
static int
append_entry(struct acl_reader *r, const char *text, struct daos_ace *ace)
{
	char          key[DAOS_ACL_MAX_PRINCIPAL_BUF_LEN + 8];
	const json_t *earlier;

	snprintf(key, sizeof(key), "%u:%s", ace->dae_principal_type, daos_ace_get_principal_str(ace));
	earlier = json_object_get(r->principals, key);
	if (earlier != NULL)
		return refuse_entry(r, "%s %lld names the same principal; put all its permissions into one entry", r->unit,
				    (long long)json_integer_value(earlier));
	r->acl_bytes += (size_t)daos_ace_get_size(ace);
	if (r->acl_bytes > DAOS_ACL_MAX_ACE_LEN)
		return refuse_entry(
			r, "the list is full after %zu entries (its limit is %d KiB); give access to groups instead of users",
			json_array_size(r->entries), DAOS_ACL_MAX_ACE_LEN >> 10);
	if (json_object_set_new(r->principals, key, json_integer((json_int_t)r->number)) != 0 ||
	    json_array_append_new(r->entries, json_string(text)) != 0)
		return -DER_NOMEM;
	return 0;
}

static int
read_entry(struct acl_reader *r)
{
	struct span      f[FIELD_NR] = {0};
	struct daos_ace *ace;
	char             text[DAOS_ACL_MAX_ACE_STR_LEN + 1];
	int              rc = split_fields(r, f);

	if (rc == 0)
		rc = check_fields(r, f);
	if (rc != 0)
		return rc;
	snprintf(text, sizeof(text), "%.*s:%.*s:%.*s:%.*s", (int)f[FIELD_TYPE].len, f[FIELD_TYPE].at, (int)f[FIELD_FLAGS].len,
		 f[FIELD_FLAGS].at, (int)f[FIELD_PRINCIPAL].len, f[FIELD_PRINCIPAL].at, (int)f[FIELD_PERMS].len, f[FIELD_PERMS].at);
	rc = daos_ace_from_str(text, &ace);
	if (rc != 0)
		return rc == -DER_INVAL ? refuse_entry(r, "this is not a valid entry, such as A::bob@:rw") : rc;
	rc = append_entry(r, text, ace);
	daos_ace_free(ace);
	return rc;
}

/* ---- lists ---- */

static struct acl_reader
reader_begin(enum ctl_acl_kind kind, const char *unit, char *why)
{
	return (struct acl_reader){.kind = kind, .unit = unit, .entries = json_array(), .principals = json_object(), .why = why};
}

static int
reader_end(struct acl_reader *r, int rc, json_t **ret_entries)
{
	if (rc == -DER_NOMEM)
		snprintf(r->why, CTL_ACL_WHY_BYTES, "out of memory");
	if (rc == 0 && json_array_size(r->entries) == 0) {
		snprintf(r->why, CTL_ACL_WHY_BYTES, "there are no entries; give at least one, such as A::OWNER@:rw");
		rc = -DER_INVAL;
	}
	if (rc == 0)
		*ret_entries = json_incref(r->entries);
	json_decref(r->entries);
	json_decref(r->principals);
	return rc;
}

static int
read_lines(struct acl_reader *r, const char *at, size_t bytes)
{
	const char *end = at + bytes;
	int         rc = 0;

	while (at < end && rc == 0) {
		const char *stop = at;

		while (stop < end && *stop != '\n' && *stop != '\r')
			stop++;
		r->number++;
		r->text = span_trim((struct span){at, (size_t)(stop - at)});
		if (span_has(r->text, '\0'))
			rc = refuse_entry(r, "the line contains a NUL byte; save the file as UTF-8 text");
		else if (r->text.len > 0 && r->text.at[0] != '#')
			rc = read_entry(r);
		if (end - stop >= 2 && stop[0] == '\r' && stop[1] == '\n')
			stop++;
		at = stop < end ? stop + 1 : end;
	}
	return rc;
}

/** Windows PowerShell writes UTF-16 when output is redirected to a file. */
static int
read_utf16_lines(struct acl_reader *r, const char *data, size_t bytes)
{
	size_t  room = 2 * bytes;
	char   *utf8 = malloc(room), *in = (char *)data, *out = utf8;
	iconv_t converter = iconv_open("UTF-8", "UTF-16");
	bool    opened = (intptr_t)converter != -1;
	int     rc = utf8 != NULL ? -DER_INVAL : -DER_NOMEM;

	if (utf8 != NULL && opened && iconv(converter, &in, &bytes, &out, &room) != (size_t)-1)
		rc = read_lines(r, utf8, (size_t)(out - utf8));
	else
		snprintf(r->why, CTL_ACL_WHY_BYTES, "the file begins as UTF-16, but cannot be decoded; save it as UTF-8");
	if (opened)
		iconv_close(converter);
	free(utf8);
	return rc;
}

int
ctl_acl_parse(const char *data, size_t bytes, enum ctl_acl_kind kind, json_t **ret_entries, char why[CTL_ACL_WHY_BYTES])
{
	struct acl_reader r = reader_begin(kind, "line", why);
	bool              utf16 = bytes >= 2 && (memcmp(data, "\xff\xfe", 2) == 0 || memcmp(data, "\xfe\xff", 2) == 0);

	return reader_end(&r, utf16 ? read_utf16_lines(&r, data, bytes) : read_lines(&r, data, bytes), ret_entries);
}

static int
read_next_entry(struct acl_reader *r, const char *text, size_t len)
{
	r->number++;
	r->text = span_trim((struct span){text, len});
	if (span_has(r->text, '\n'))
		return refuse_entry(r, "an entry must not contain a line break");
	return read_entry(r);
}

int
ctl_acl_check(const json_t *list, enum ctl_acl_kind kind, json_t **ret_entries, char why[CTL_ACL_WHY_BYTES])
{
	struct acl_reader r = reader_begin(kind, "entry", why);
	const json_t     *item;
	size_t            i;
	int               rc = 0;

	json_array_foreach(list, i, item) {
		if (json_is_string(item)) {
			rc = read_next_entry(&r, json_string_value(item), json_string_length(item));
		} else {
			snprintf(why, CTL_ACL_WHY_BYTES, "entry %zu is not a string", i + 1);
			rc = -DER_INVAL;
		}
		if (rc != 0)
			break;
	}
	return reader_end(&r, rc, ret_entries);
}

int
ctl_acl_option_once(struct cli *cli, const char *name)
{
	int nr = 0;

	for (int i = 0; i < cli->value_nr; i++)
		nr += strcmp(cli->values[i].opt->name, name) == 0;
	if (nr > 1)
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "--%s is given more than once; run the command once for each", name);
	return CLI_OK;
}

int
ctl_acl_from_options(struct cli *cli, enum ctl_acl_kind kind, json_t **ret_entries)
{
	const char *path = cli_get(cli, "acl-file"), *entry = cli_get(cli, "entry");
	char        why[CTL_ACL_WHY_BYTES], *data;
	size_t      bytes;
	int         rc;

	if ((path == NULL) == (entry == NULL))
		return cli_fail(cli, CLI_USAGE, -DER_INVAL, "specify either --acl-file or --entry");
	if (ctl_acl_option_once(cli, entry != NULL ? "entry" : "acl-file") != CLI_OK)
		return CLI_USAGE;
	if (entry != NULL) {
		struct acl_reader r = reader_begin(kind, "entry", why);

		rc = reader_end(&r, read_next_entry(&r, entry, strlen(entry)), ret_entries);
		return rc == 0 ? CLI_OK : cli_fail(cli, CLI_USAGE, rc, "%s", why);
	}
	rc = ctl_file_read(path, &data, &bytes, why, sizeof(why));
	if (rc == 0) {
		rc = ctl_acl_parse(data, bytes, kind, ret_entries, why);
		free(data);
	}
	return rc == 0 ? CLI_OK : cli_fail(cli, CLI_FAILED, rc, "ACL file %s: %s", path, why);
}

const char **
ctl_acl_strings(const json_t *entries)
{
	const char **strings = calloc(json_array_size(entries) + 1, sizeof(*strings));

	for (size_t i = 0; strings != NULL && i < json_array_size(entries); i++)
		strings[i] = json_string_value(json_array_get(entries, i));
	return strings;
}

/* ---- output ---- */

static void
write_acl(FILE *f, const json_t *acl, bool verbose)
{
	const json_t *entries = json_object_get(acl, "entries"), *entry;
	const char   *user = json_string_value(json_object_get(acl, "owner_user"));
	const char   *group = json_string_value(json_object_get(acl, "owner_group"));
	char          words[2 * DAOS_ACL_MAX_ACE_STR_LEN];
	size_t        i;

	fprintf(f, "# Owner: %s\n# Owner Group: %s\n# Entries:\n", user != NULL ? user : "", group != NULL ? group : "");
	if (json_array_size(entries) == 0)
		fputs("#   None\n", f);
	json_array_foreach(entries, i, entry) {
		if (verbose && daos_ace_str_get_verbose(json_string_value(entry), words, sizeof(words)) == 0)
			fprintf(f, "# %s\n", words);
		fprintf(f, "%s\n", json_string_value(entry));
	}
}

static int
save_acl(struct cli *cli, const char *path, const json_t *acl)
{
	FILE *f = fopen(path, cli_has(cli, "force") ? "we" : "wxe");
	bool  failed;

	if (f == NULL && errno == EEXIST)
		return cli_fail(cli, CLI_FAILED, -DER_EXIST, "%s: %m (--force overwrites)", path);
	if (f == NULL)
		return cli_fail(cli, CLI_FAILED, -DER_IO, "cannot create %s: %m", path);
	write_acl(f, acl, cli_has(cli, "verbose"));
	failed = ferror(f) != 0;
	if (fclose(f) != 0 || failed)
		return cli_fail(cli, CLI_FAILED, -DER_IO, "cannot write %s: %m; the file is incomplete", path);
	return CLI_OK;
}

int
ctl_acl_print(struct cli *cli, json_t *acl)
{
	const char *path = cli_get(cli, "outfile");
	int         rc = path != NULL ? save_acl(cli, path, acl) : CLI_OK;

	if (rc == CLI_OK && cli->json)
		return cli_json_out(cli, json_incref(acl), NULL, 0) == 0 ? CLI_OK : CLI_FAILED;
	if (path == NULL)
		write_acl(stdout, acl, cli_has(cli, "verbose"));
	return rc;
}
