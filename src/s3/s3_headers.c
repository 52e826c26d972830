/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_headers.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "s3/s3_text.h"

static struct s3_header *
find_header(const struct s3_headers *h, const char *name)
{
	for (uint32_t i = 0; i < h->nr; i++)
		if (strcasecmp(h->all[i].name, name) == 0)
			return &h->all[i];
	return NULL;
}

const char *
s3_headers_get(const struct s3_headers *h, const char *name)
{
	const struct s3_header *found = find_header(h, name);

	return found == NULL ? NULL : found->value;
}

/** A new header without a value. */
static struct s3_header *
append_header(struct s3_headers *h, const char *name)
{
	struct s3_header *all = h->nr == S3_HEADERS_MAX ? NULL : realloc(h->all, (h->nr + 1) * sizeof(*all));

	if (all == NULL)
		return NULL;
	h->all = all;
	all[h->nr] = (struct s3_header){.name = strdup(name)};
	if (all[h->nr].name == NULL)
		return NULL;
	for (char *c = all[h->nr].name; *c != '\0'; c++)
		*c = (char)tolower((unsigned char)*c);
	return &all[h->nr++];
}

bool
s3_headers_add(struct s3_headers *h, const char *name, const char *value)
{
	struct s3_header *header = find_header(h, name);
	struct s3_text    joined = {0};
	size_t            len;

	value += strspn(value, " \t");
	for (len = strlen(value); len > 0 && isblank((unsigned char)value[len - 1]);)
		len--;
	if (header != NULL)
		s3_text_fmt(&joined, "%s,", header->value);
	s3_text_add(&joined, value, len);
	if (header == NULL && !joined.failed)
		header = append_header(h, name);
	if (header == NULL || joined.failed) {
		s3_text_fini(&joined);
		return false;
	}
	free(header->value);
	header->value = joined.data;
	return true;
}

/** With a line break, it would look like two headers in the signed text. */
static bool
can_be_header(const struct s3_arg *arg)
{
	for (const char *c = arg->name; *c != '\0'; c++)
		if (!isgraph((unsigned char)*c) || *c == ':')
			return false;
	return strpbrk(arg->value, "\r\n") == NULL;
}

bool
s3_headers_add_query(struct s3_headers *h, const struct s3_uri *uri)
{
	for (uint32_t i = 0; i < uri->arg_nr; i++) {
		const struct s3_arg *arg = &uri->args[i];
		const char          *sent;

		if (!s3_is_amz_name(arg->name) || s3_is_signature_arg(arg->name))
			continue;
		if (!can_be_header(arg))
			return false;
		sent = s3_headers_get(h, arg->name);
		if (sent == NULL ? !s3_headers_add(h, arg->name, arg->value) : strcmp(sent, arg->value) != 0)
			return false;
	}
	return true;
}

void
s3_headers_fini(struct s3_headers *h)
{
	for (uint32_t i = 0; i < h->nr; i++) {
		free(h->all[i].name);
		free(h->all[i].value);
	}
	free(h->all);
	*h = (struct s3_headers){0};
}

bool
s3_is_amz_name(const char *name)
{
	return strncasecmp(name, "x-amz-", strlen("x-amz-")) == 0;
}

bool
s3_is_signature_arg(const char *name)
{
	return s3_words_have("X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires X-Amz-SignedHeaders X-Amz-Signature "
			     "AWSAccessKeyId Expires Signature",
			     name);
}
