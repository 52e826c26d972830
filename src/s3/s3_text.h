/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Texts that grow, and the forms that S3 gives them: XML, percent signs, hexadecimal digits, times. */
#pragma once

#include <sys/types.h>
#include <time.h>

#include "base/util.h"

/** Zeroed it is empty. Once memory ran out, @failed is set and the text takes no more. */
struct s3_text {
	char  *data; /**< NULL, or ended by a NUL */
	size_t len, room;
	bool   failed;
};

void s3_text_fini(struct s3_text *t);
void s3_text_add(struct s3_text *t, const void *data, size_t len);
void s3_text_str(struct s3_text *t, const char *text);
void s3_text_fmt(struct s3_text *t, const char *fmt, ...) PRINTF_LIKE(2, 3);
/** As the text of an element: what XML cannot hold becomes a question mark. */
void s3_text_xml(struct s3_text *t, const char *text);
/**
 * As s3_text_xml(), but a client must never read another key than the stored one. As in Amazon S3, a control character becomes a
 * reference, which strict parsers refuse. Bytes that are not UTF-8 stay. Such clients then ask for encoding-type=url.
 */
void s3_text_xml_key(struct s3_text *t, const char *key);
/** <tag>text</tag> */
void s3_text_tag(struct s3_text *t, const char *tag, const char *text);
/** As a part of an address: all bytes but letters, digits, "-_.~" and those in @keep become %XX. */
void s3_text_url(struct s3_text *t, const char *text, size_t len, const char *keep);

/**
 * Undo %XX; with @plus also "+" for a space. @buf: strlen(@text) + 1. Returns the length, which NULs may be in, or -1:
 * bad escape.
 */
ssize_t s3_url_decode(const char *text, size_t len, bool plus, char *buf);

/** Is @word one of @words, which spaces separate? A word that ends with "*" stands for all that begin so. */
bool s3_words_have(const char *words, const char *word);
/** Only decimal digits, at most 18. false: it is something else */
bool s3_number_parse(const char *text, uint64_t *ret_value);

void s3_hex(const uint8_t *bytes, size_t len, char *ret_hex);
/** @hex of 2 * @len digits. false: it is none */
bool s3_unhex(const char *hex, uint8_t *ret_bytes, size_t len);

#define S3_TIME_BYTES 40
/** "2026-01-31T12:00:00.000Z" */
const char *s3_time_iso(struct timespec ts, char buf[S3_TIME_BYTES]);
/** "Sat, 31 Jan 2026 12:00:00 GMT" */
const char *s3_time_http(time_t t, char buf[S3_TIME_BYTES]);
/** Either of these, with or without a fraction, or only a date. false: it is none */
bool s3_time_parse(const char *text, time_t *ret_time);
/** "20260131T120000Z" */
bool s3_time_parse_amz(const char *text, time_t *ret_time);
