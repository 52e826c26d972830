/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/pki/ctl_token.h"

#include <daos_errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/text_parse.h"

#define PREFIX "daos1."

const char *const ctl_token_role_names[CTL_TOKEN_ROLE_NR] = {"client", "storage"};

const char *const *
ctl_token_identities(enum ctl_token_role role)
{
	static const char *const of_client[] = {"agent", NULL};
	static const char *const of_storage[] = {"agent", "admin", "server", NULL};

	return role == CTL_TOKEN_STORAGE ? of_storage : of_client;
}

int
ctl_token_role_parse(const char *name, enum ctl_token_role *ret_role)
{
	for (enum ctl_token_role role = 0; role < CTL_TOKEN_ROLE_NR; role++) {
		if (strcmp(name, ctl_token_role_names[role]) == 0) {
			*ret_role = role;
			return 0;
		}
	}
	return -DER_INVAL;
}

/** Copies the text before the next @separator, or before the end, and moves @at behind the field. */
static bool
take_field(const char **at, char separator, char *field, size_t field_bytes)
{
	const char *end = strchrnul(*at, separator);
	size_t      len = (size_t)(end - *at);

	if (len == 0 || len >= field_bytes || (end[0] != '\0' && end[1] == '\0'))
		return false;
	memcpy(field, *at, len);
	field[len] = '\0';
	*at = *end == '\0' ? end : end + 1;
	return true;
}

static bool
take_hex(const char **at, char separator, char *field, size_t digit_nr)
{
	return take_field(at, separator, field, digit_nr + 1) && strspn(field, "0123456789abcdef") == digit_nr;
}

static bool
take_hosts(const char *at, struct ctl_token *token)
{
	struct ctl_addr addr;
	char            ignored[8];

	while (*at != '\0' && token->host_nr < CTL_TOKEN_HOSTS_MAX) {
		char *host = token->hosts[token->host_nr++];

		if (!take_field(&at, ',', host, CTL_ADDR_TEXT) || ctl_addr_parse(host, 1, &addr, ignored, sizeof(ignored)) != 0 ||
		    !addr.has_port)
			return false;
	}
	return *at == '\0' && token->host_nr > 0;
}

int
ctl_token_parse(const char *text, struct ctl_token *token, char *why)
{
	char role[16];

	*token = (struct ctl_token){0};
	if (strncmp(text, PREFIX, strlen(PREFIX)) != 0)
		return CTL_FAIL(why, -DER_INVAL,
				"this is not a join token, which begins with `" PREFIX "`; `dmg token create` prints one");
	text += strlen(PREFIX);
	if (!take_field(&text, '.', role, sizeof(role)) || ctl_token_role_parse(role, &token->role) != 0 ||
	    !take_hex(&text, '.', token->pin, CTL_DIGEST_CHARS) || !take_hex(&text, '@', token->secret, CTL_TOKEN_SECRET_CHARS) ||
	    !take_hosts(text, token))
		return CTL_FAIL(why, -DER_INVAL, "the token is incomplete or damaged; copy it again, as one word");
	return 0;
}

void
ctl_token_format(const struct ctl_token *token, char text[CTL_TOKEN_BYTES])
{
	size_t len = (size_t)snprintf(text, CTL_TOKEN_BYTES, PREFIX "%s.%s.%s", ctl_token_role_names[token->role], token->pin,
				      token->secret);

	for (uint32_t i = 0; i < token->host_nr; i++)
		len += (size_t)snprintf(text + len, CTL_TOKEN_BYTES - len, "%c%s", i == 0 ? '@' : ',', token->hosts[i]);
}

int
ctl_token_ttl_parse(const char *text, uint32_t *ret_seconds)
{
	uint64_t seconds;

	if (text_parse_period(text, 0, CTL_TOKEN_TTL_MAX_S, &seconds) != 0 || seconds == 0)
		return -DER_INVAL;
	*ret_seconds = (uint32_t)seconds;
	return 0;
}
