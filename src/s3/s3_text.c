/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_text.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>

void
s3_text_fini(struct s3_text *t)
{
	free(t->data);
	*t = (struct s3_text){0};
}

static bool
make_room(struct s3_text *t, size_t more)
{
	size_t room = MAX_OF(t->room, (size_t)256);
	char  *data;

	if (t->failed || more < t->room - t->len)
		return !t->failed;
	while (room - t->len <= more)
		room *= 2;
	data = realloc(t->data, room);
	if (data == NULL) {
		t->failed = true;
		return false;
	}
	t->data = data;
	t->room = room;
	return true;
}

void
s3_text_add(struct s3_text *t, const void *data, size_t len)
{
	if (!make_room(t, len))
		return;
	if (len > 0)
		memcpy(t->data + t->len, data, len);
	t->len += len;
	t->data[t->len] = '\0';
}

void
s3_text_str(struct s3_text *t, const char *text)
{
	s3_text_add(t, text, strlen(text));
}

void
s3_text_fmt(struct s3_text *t, const char *fmt, ...)
{
	va_list ap;
	int     len;

	va_start(ap, fmt);
	len = vsnprintf(NULL, 0, fmt, ap);
	va_end(ap);
	if (len < 0 || !make_room(t, (size_t)len))
		return;
	va_start(ap, fmt);
	vsnprintf(t->data + t->len, (size_t)len + 1, fmt, ap);
	va_end(ap);
	t->len += (size_t)len;
}

/** Bytes of the character that begins at @p, if it is UTF-8 that XML 1.0 can hold; else 0. */
static size_t
xml_char(const unsigned char *p)
{
	uint32_t c = p[0];
	size_t   len = c < 0x80 ? 1 : (c & 0xe0) == 0xc0 ? 2
			      : (c & 0xf0) == 0xe0       ? 3
			      : (c & 0xf8) == 0xf0       ? 4
							 : 0;

	if (len <= 1)
		return len == 1 && (c >= 0x20 || c == '\t' || c == '\n' || c == '\r') ? 1 : 0;
	c &= 0x7f >> len;
	for (size_t i = 1; i < len; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (p[i] & 0x3f);
	}
	if (c < (len == 2   ? 0x80u
		 : len == 3 ? 0x800u
			    : 0x10000u) ||
	    c > 0x10ffff || (c >= 0xd800 && c < 0xe000) || c == 0xfffe || c == 0xffff)
		return 0;
	return len;
}

static void
xml_add(struct s3_text *t, const char *text, bool is_exact)
{
	const unsigned char *p = (const unsigned char *)text;

	while (*p != '\0') {
		size_t len = xml_char(p);

		if (*p == '&')
			s3_text_str(t, "&amp;");
		else if (*p == '<')
			s3_text_str(t, "&lt;");
		else if (*p == '>')
			s3_text_str(t, "&gt;");
		else if (*p == '"')
			s3_text_str(t, "&quot;");
		else if (*p == '\r')
			s3_text_str(t, "&#13;");
		else if (len == 0 && !is_exact)
			s3_text_str(t, "?");
		else if (len == 0 && *p < 0x20)
			s3_text_fmt(t, "&#x%x;", *p);
		else
			s3_text_add(t, p, len == 0 ? 1 : len);
		p += len == 0 ? 1 : len;
	}
}

void
s3_text_xml(struct s3_text *t, const char *text)
{
	xml_add(t, text, false);
}

void
s3_text_xml_key(struct s3_text *t, const char *key)
{
	xml_add(t, key, true);
}

void
s3_text_tag(struct s3_text *t, const char *tag, const char *text)
{
	s3_text_fmt(t, "<%s>", tag);
	s3_text_xml(t, text);
	s3_text_fmt(t, "</%s>", tag);
}

static bool
is_plain(unsigned char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.' ||
	       c == '~';
}

void
s3_text_url(struct s3_text *t, const char *text, size_t len, const char *keep)
{
	static const char digits[] = "0123456789ABCDEF";
	size_t            begin = 0; /* of the bytes that stay as they are */

	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char)text[i];

		if (is_plain(c) || (c != '\0' && strchr(keep, c) != NULL))
			continue;
		s3_text_add(t, text + begin, i - begin);
		s3_text_add(t, (char[]){'%', digits[c >> 4], digits[c & 15]}, 3);
		begin = i + 1;
	}
	if (begin < len)
		s3_text_add(t, text + begin, len - begin);
}

static int
digit(char c)
{
	return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10
					: c >= 'A' && c <= 'F'       ? c - 'A' + 10
								     : -1;
}

ssize_t
s3_url_decode(const char *text, size_t len, bool plus, char *buf)
{
	size_t n = 0;

	for (size_t i = 0; i < len; i++) {
		if (text[i] == '%') {
			int high = i + 2 < len ? digit(text[i + 1]) : -1;
			int low = high >= 0 ? digit(text[i + 2]) : -1;

			if (low < 0)
				return -1;
			buf[n++] = (char)(high << 4 | low);
			i += 2;
		} else {
			buf[n++] = plus && text[i] == '+' ? ' ' : text[i];
		}
	}
	buf[n] = '\0';
	return (ssize_t)n;
}

bool
s3_words_have(const char *words, const char *word)
{
	for (const char *p = words + strspn(words, " "); *p != '\0'; p += strspn(p, " ")) {
		size_t len = strcspn(p, " ");

		if (p[len - 1] == '*' ? strncmp(p, word, len - 1) == 0 : strncmp(p, word, len) == 0 && word[len] == '\0')
			return true;
		p += len;
	}
	return false;
}

bool
s3_number_parse(const char *text, uint64_t *ret_value)
{
	size_t len = strspn(text, "0123456789");

	if (len == 0 || len > 18 || text[len] != '\0')
		return false;
	*ret_value = strtoull(text, NULL, 10);
	return true;
}

void
s3_hex(const uint8_t *bytes, size_t len, char *ret_hex)
{
	static const char digits[] = "0123456789abcdef";

	for (size_t i = 0; i < len; i++) {
		ret_hex[2 * i] = digits[bytes[i] >> 4];
		ret_hex[2 * i + 1] = digits[bytes[i] & 15];
	}
	ret_hex[2 * len] = '\0';
}

bool
s3_unhex(const char *hex, uint8_t *ret_bytes, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		int high = digit(hex[2 * i]), low = high < 0 ? -1 : digit(hex[2 * i + 1]);

		if (low < 0)
			return false;
		ret_bytes[i] = (uint8_t)(high << 4 | low);
	}
	return hex[2 * len] == '\0';
}

/* ---- times ---- */

const char *
s3_time_iso(struct timespec ts, char buf[S3_TIME_BYTES])
{
	struct tm tm;
	size_t    len;

	if (gmtime_r(&ts.tv_sec, &tm) == NULL)
		return "1970-01-01T00:00:00.000Z";
	len = strftime(buf, S3_TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
	snprintf(buf + len, S3_TIME_BYTES - len, ".%03ldZ", ts.tv_nsec / 1000000);
	return buf;
}

const char *
s3_time_http(time_t t, char buf[S3_TIME_BYTES])
{
	struct tm tm;

	if (gmtime_r(&t, &tm) == NULL || strftime(buf, S3_TIME_BYTES, "%a, %d %b %Y %H:%M:%S GMT", &tm) == 0)
		return "Thu, 01 Jan 1970 00:00:00 GMT";
	return buf;
}

static bool
parse_as(const char *text, const char *const *formats, time_t *ret_time)
{
	for (; *formats != NULL; formats++) {
		struct tm   tm = {0};
		const char *end = strptime(text, *formats, &tm);

		if (end == NULL)
			continue;
		if (*end == '.')
			end += 1 + strspn(end + 1, "0123456789");
		if (*end == 'Z')
			end++;
		if (*end == '\0') {
			*ret_time = timegm(&tm);
			return true;
		}
	}
	return false;
}

bool
s3_time_parse(const char *text, time_t *ret_time)
{
	static const char *const formats[] = {"%a, %d %b %Y %H:%M:%S GMT", "%Y-%m-%dT%H:%M:%S", "%Y-%m-%d", NULL};

	return parse_as(text, formats, ret_time);
}

bool
s3_time_parse_amz(const char *text, time_t *ret_time)
{
	static const char *const formats[] = {"%Y%m%dT%H%M%S", NULL};

	return strlen(text) == 16 && parse_as(text, formats, ret_time);
}
