/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each take_*() function advances its cursor if the text matches, and otherwise leaves the cursor where it was. */
#define D_LOGFAC LOG_FAC_BASE
#include "base/text_parse.h"

#include <daos_errno.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"

#define DAY_SECONDS  86400ULL
#define FRACTION_ONE 1000000000000000000ULL
#define EXPONENT_MAX 30
#define RANK_NR_MAX  65536u

/* ---- words and numbers ---- */

static bool
is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static int
lower_of(char c)
{
	return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

static void
skip_spaces(const char **at)
{
	*at += strspn(*at, " ");
}

/** Takes @c, or its capital. */
static bool
take_char(const char **at, char c)
{
	if (lower_of(**at) != c)
		return false;
	(*at)++;
	return true;
}

static bool
take_word(const char **at, const char *word)
{
	const char *p = *at;

	while (*word != '\0' && take_char(&p, *word))
		word++;
	if (*word != '\0' || (lower_of(*p) >= 'a' && lower_of(*p) <= 'z'))
		return false;
	*at = p;
	return true;
}

static bool
take_whole(const char **at, uint64_t *ret_number)
{
	const char *p = *at;
	uint64_t    number = 0;

	if (!is_digit(*p))
		return false;
	for (; is_digit(*p); p++)
		if (ckd_mul(&number, number, 10) || ckd_add(&number, number, *p - '0'))
			return false;
	*at = p;
	*ret_number = number;
	return true;
}

/** A double would lose bytes of large sizes. */
struct decimal {
	uint64_t whole;
	uint64_t fraction; /**< in parts of FRACTION_ONE */
};

static void
take_exponent(const char **at, struct decimal *number)
{
	unsigned __int128 parts = (unsigned __int128)number->whole * FRACTION_ONE + number->fraction;
	const char       *p = *at;
	uint64_t          power;
	bool              is_negative;

	if (!take_char(&p, 'e'))
		return;
	is_negative = !take_char(&p, '+') && take_char(&p, '-');
	if (!take_whole(&p, &power) || power > EXPONENT_MAX)
		return;
	for (; power > 0; power--) {
		parts = is_negative ? parts / 10 : parts * 10;
		if (parts / FRACTION_ONE > UINT64_MAX)
			return;
	}
	*number = (struct decimal){(uint64_t)(parts / FRACTION_ONE), (uint64_t)(parts % FRACTION_ONE)};
	*at = p;
}

/** Also takes the spaces after the number. */
static bool
take_decimal(const char **at, unsigned dialect, struct decimal *ret_number)
{
	struct decimal number = {0};
	const char    *p = *at;
	bool           is_complete = take_whole(&p, &number.whole);

	if (take_char(&p, '.')) {
		is_complete = is_digit(*p) || (is_complete && (dialect & TEXT_EXPONENT));
		for (uint64_t weight = FRACTION_ONE / 10; is_digit(*p); weight /= 10)
			number.fraction += weight * (uint64_t)(*p++ - '0');
	}
	if (!is_complete)
		return false;
	if (dialect & TEXT_EXPONENT)
		take_exponent(&p, &number);
	skip_spaces(&p);
	*at = p;
	*ret_number = number;
	return true;
}

/* ---- sizes ---- */

/** Returns the bytes of @unit, or 0. */
static uint64_t
size_unit_of(const char *unit, unsigned dialect)
{
	static const char letters[] = "kmgtpe";
	const char       *letter = strchr(letters, lower_of(*unit));
	uint64_t          bytes = 1;

	if (*unit == '\0')
		return dialect & TEXT_BARE_GIB ? 1 << 30 : dialect & TEXT_BARE_MIB ? 1 << 20 : 1;
	if (letter != NULL) {
		bool is_binary;

		unit++;
		is_binary = take_char(&unit, 'i') || (*unit == '\0' && (dialect & TEXT_BINARY_LETTERS));
		for (const char *l = letters; l <= letter; l++)
			bytes *= is_binary ? 1024 : 1000;
	}
	take_char(&unit, 'b');
	return *unit == '\0' ? bytes : 0;
}

int
text_parse_size_as(const char *text, unsigned dialect, uint64_t *ret_bytes)
{
	struct decimal    number;
	unsigned __int128 unit, bytes;

	if (!take_decimal(&text, dialect, &number))
		return -DER_INVAL;
	unit = size_unit_of(text, dialect);
	bytes = unit * number.whole + unit * number.fraction / FRACTION_ONE;
	if (unit == 0 || bytes > UINT64_MAX)
		return -DER_INVAL;
	*ret_bytes = (uint64_t)bytes;
	return 0;
}

int
text_parse_size(const char *text, uint64_t *ret_bytes)
{
	return text_parse_size_as(text, 0, ret_bytes);
}

int
text_parse_percent(const char *text, double *ret_percent)
{
	struct decimal number;
	double         percent;

	skip_spaces(&text);
	take_char(&text, '+');
	if (!take_decimal(&text, TEXT_EXPONENT, &number) || strcmp(text, "%") != 0)
		return -DER_INVAL;
	percent = (double)number.whole + (double)number.fraction / (double)FRACTION_ONE;
	if (percent <= 0 || percent > 100)
		return -DER_INVAL;
	*ret_percent = percent;
	return 0;
}

/* ---- periods ---- */

/** Returns the seconds of the unit, or 0. Months are missing, because they differ in length. */
static uint64_t
take_period_unit(const char **at, unsigned dialect)
{
	static const struct {
		const char *names[5];
		uint64_t    seconds;
	} units[] = {
		{{"s", "sec", "secs", "second", "seconds"}, 1}, {{"m", "min", "mins", "minute", "minutes"}, 60},
		{{"h", "hr", "hrs", "hour", "hours"}, 3600},    {{"d", "day", "days"}, DAY_SECONDS},
		{{"w", "week", "weeks"}, 7 * DAY_SECONDS},      {{"y", "year", "years"}, 365 * DAY_SECONDS},
	};
	const char *p = *at;

	if (*p == 'M' && !(dialect & TEXT_M_IS_MINUTES) && take_word(&p, "m"))
		return 0;
	for (size_t i = 0; i < ARRAY_NR(units); i++)
		for (size_t k = 0; k < ARRAY_NR(units[i].names) && units[i].names[k] != NULL; k++)
			if (take_word(at, units[i].names[k]))
				return units[i].seconds;
	return 0;
}

/** Takes a number with its unit, and adds it to @sum. */
static bool
take_period_term(const char **at, unsigned dialect, uint64_t *sum)
{
	const char *p = *at;
	uint64_t    number = 1, unit;

	if (!take_whole(&p, &number) && !take_word(&p, "a") && !take_word(&p, "an"))
		return false;
	skip_spaces(&p);
	unit = take_period_unit(&p, dialect);
	if (unit == 0 || number > (UINT64_MAX - *sum) / unit)
		return false;
	skip_spaces(&p);
	*at = p;
	*sum += number * unit;
	return true;
}

bool
text_take_period(const char **at, unsigned dialect, uint64_t *ret_seconds)
{
	const char *begin = *at;
	uint64_t    sum = 0;

	while (take_period_term(at, dialect, &sum))
		*ret_seconds = sum;
	return *at != begin;
}

int
text_parse_period(const char *text, unsigned dialect, uint64_t max_seconds, uint64_t *ret_seconds)
{
	uint64_t seconds = 0;
	bool     is_period = text_take_period(&text, dialect, &seconds) ||
			 (take_whole(&text, &seconds) && (seconds == 0 || (dialect & TEXT_BARE_SECONDS)));

	if (!is_period || *text != '\0' || seconds > max_seconds)
		return -DER_INVAL;
	*ret_seconds = seconds;
	return 0;
}

/* ---- the environment ---- */

static const char *
value_of_env(const char *name)
{
	const char *text = getenv(name);

	return text == NULL || *text == '\0' ? NULL : text + strspn(text, " \t+");
}

uint64_t
text_period_of_env(const char *name, uint64_t max_seconds, uint64_t fallback)
{
	const char *text = value_of_env(name);
	uint64_t    seconds = fallback;

	if (text != NULL && text_parse_period(text, TEXT_BARE_SECONDS, max_seconds, &seconds) != 0)
		D_WARN("%s=%s is not a number of seconds up to %llu, or such a period with units; using the default", name, text,
		       (unsigned long long)max_seconds);
	return seconds;
}

uint64_t
text_mib_of_env(const char *name, uint64_t fallback)
{
	const char *text = value_of_env(name);
	uint64_t    bytes;

	if (text == NULL)
		return fallback;
	if (text_parse_size_as(text, TEXT_BARE_MIB, &bytes) == 0 && bytes >> 20 <= UINT32_MAX)
		return bytes >> 20;
	D_WARN("%s=%s is not a number of MiB, or a size such as " TEXT_SIZE_EXAMPLES "; using the default", name, text);
	return fallback;
}

/* ---- lists ---- */

static size_t
host_length(const char *text)
{
	bool   in_brackets = false;
	size_t len = 0;

	for (; text[len] != '\0' && (in_brackets || strchr(", ", text[len]) == NULL); len++)
		in_brackets = text[len] == '[' || (in_brackets && text[len] != ']');
	return len;
}

bool
text_list_next(struct text_list *list)
{
	bool trims = !(list->dialect & TEXT_KEEPS_SPACES);

	if (list->rest == NULL || *list->rest == '\0')
		return false;
	list->item = list->rest + (trims ? strspn(list->rest, " ") : 0);
	list->len = list->dialect & TEXT_HOSTS ? host_length(list->item) : strcspn(list->item, ",");
	list->rest = list->item + list->len + (list->item[list->len] == ',');
	while (trims && list->len > 0 && list->item[list->len - 1] == ' ')
		list->len--;
	return true;
}

bool
text_list_item_is(const struct text_list *list, const char *word)
{
	return strlen(word) == list->len && memcmp(word, list->item, list->len) == 0;
}

static bool
take_comma(const char **at)
{
	const char *p = *at;

	skip_spaces(&p);
	if (!take_char(&p, ','))
		return false;
	skip_spaces(&p);
	*at = p;
	return true;
}

/** Returns how many numbers the list has, or -1. Stores them unless @numbers is NULL. */
static int64_t
expand_ranges(const char *at, uint32_t max_nr, uint32_t *numbers)
{
	const char *end = take_char(&at, '[') ? "]" : "";
	uint64_t    nr = 0, low, high;

	if (strcmp(at, end) == 0)
		return 0;
	do {
		if (!take_whole(&at, &low))
			return -1;
		high = low;
		if (take_char(&at, '-') && !take_whole(&at, &high))
			return -1;
		if (low > high || high >= UINT32_MAX || nr + high - low >= max_nr)
			return -1;
		for (uint64_t i = 0; numbers != NULL && i <= high - low; i++)
			numbers[nr + i] = (uint32_t)(low + i);
		nr += high - low + 1;
	} while (take_comma(&at));
	return strcmp(at, end) == 0 ? (int64_t)nr : -1;
}

static int
compare_numbers(const void *a, const void *b)
{
	uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;

	return x < y ? -1 : x > y;
}

int
text_parse_ranges(const char *text, uint32_t max_nr, uint32_t **ret_numbers, uint32_t *ret_nr)
{
	int64_t   nr = expand_ranges(text, max_nr, NULL);
	uint32_t *numbers = NULL, unique_nr = 0;

	if (nr < 0)
		return -DER_INVAL;
	if (nr > 0) {
		numbers = calloc((size_t)nr, sizeof(*numbers));
		if (numbers == NULL)
			return -DER_NOMEM;
		expand_ranges(text, max_nr, numbers);
		qsort(numbers, (size_t)nr, sizeof(*numbers), compare_numbers);
	}
	for (int64_t i = 0; i < nr; i++)
		if (i == 0 || numbers[i] != numbers[i - 1])
			numbers[unique_nr++] = numbers[i];
	*ret_numbers = numbers;
	*ret_nr = unique_nr;
	return 0;
}

int
text_parse_ranks(const char *text, uint32_t **ret_ranks, uint32_t *ret_nr)
{
	return text_parse_ranges(text, RANK_NR_MAX, ret_ranks, ret_nr);
}
