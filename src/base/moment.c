/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each take_*() function advances its cursor if the text matches, and otherwise leaves the cursor where it was. */
#include "base/moment.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/text_parse.h"

#define HOUR_SEC 3600L
#define DAY_SEC  (24 * HOUR_SEC)
#define TIME_MAX 253370764800L /* the beginning of the year 9999 */

/** A time of the calendar, as it was written. */
struct written_time {
	bool has_date, has_zone;
	int  year, month, day;
	int  days_back; /* without a date */
	int  hour, minute, second;
	long offset; /* of the zone, in seconds east of UTC */
};

static bool
take_char(const char **at, char c)
{
	if (**at != c)
		return false;
	(*at)++;
	return true;
}

static bool
take_spaces(const char **at)
{
	size_t nr = strspn(*at, " ");

	*at += nr;
	return nr > 0;
}

/** Takes a whole word, in upper or lower case, and the spaces after it. */
static bool
take_word(const char **at, const char *word)
{
	size_t len = strlen(word);

	if (strncasecmp(*at, word, len) != 0 || isalpha((unsigned char)(*at)[len]))
		return false;
	*at += len;
	take_spaces(at);
	return true;
}

static bool
take_digits(const char **at, size_t min_nr, size_t max_nr, int *ret_number)
{
	size_t nr = strspn(*at, "0123456789");

	if (nr < min_nr)
		return false;
	*ret_number = 0;
	for (nr = MIN_OF(nr, max_nr); nr > 0; nr--)
		*ret_number = *ret_number * 10 + (*(*at)++ - '0');
	return true;
}

static bool
take_date(const char **at, struct written_time *w)
{
	const char *p = *at;

	w->has_date = take_digits(&p, 4, 4, &w->year) && take_char(&p, '-') && take_digits(&p, 2, 2, &w->month) &&
		      take_char(&p, '-') && take_digits(&p, 2, 2, &w->day);
	if (w->has_date)
		*at = p;
	return w->has_date;
}

/** Reads "now" or "... ago". */
static bool
read_age(const char *at, int64_t *ret_seconds)
{
	uint64_t seconds = 0;
	bool     is_age = take_word(&at, "now") || (text_take_period(&at, TEXT_M_IS_MINUTES, &seconds) && take_word(&at, "ago"));

	*ret_seconds = (int64_t)MIN_OF(seconds, (uint64_t)TIME_MAX);
	return is_age && *at == '\0';
}

/** Reads the rest of the text after the clock. */
static bool
read_zone(const char *at, struct written_time *w)
{
	int sign = *at == '-' ? -1 : 1, hours, minutes = 0;

	w->has_zone = *at != '\0';
	if (!w->has_zone || take_word(&at, "Z") || take_word(&at, "UTC"))
		return *at == '\0';
	if ((!take_char(&at, '+') && !take_char(&at, '-')) || !take_digits(&at, 2, 2, &hours))
		return false;
	if ((take_char(&at, ':') || isdigit((unsigned char)*at)) && !take_digits(&at, 2, 2, &minutes))
		return false;
	take_spaces(&at);
	w->offset = sign * (hours * HOUR_SEC + minutes * 60L);
	return *at == '\0' && hours < 24 && minutes < 60;
}

static bool
read_calendar(const char *at, struct written_time *w)
{
	if (take_date(&at, w)) {
		bool has_space = take_spaces(&at);

		if (*at == '\0')
			return true;
		if (!has_space && !take_word(&at, "T"))
			return false;
	} else if (take_word(&at, "yesterday")) {
		w->days_back = 1;
	} else {
		take_word(&at, "today");
	}
	if (!take_digits(&at, 1, 2, &w->hour) || !take_char(&at, ':') || !take_digits(&at, 2, 2, &w->minute))
		return false;
	if (take_char(&at, ':') && !take_digits(&at, 2, 2, &w->second))
		return false;
	take_spaces(&at);
	return read_zone(at, w);
}

static long
local_offset(time_t time)
{
	struct tm tm;

	return localtime_r(&time, &tm) != NULL ? tm.tm_gmtoff : 0;
}

/** Computes the time that @w would be in UTC. False: the calendar or the clock has no such reading. */
static bool
clock_reading(const struct written_time *w, time_t now, time_t *ret_reading)
{
	struct tm tm = {.tm_year = w->year - 1900, .tm_mon = w->month - 1, .tm_mday = w->day};
	time_t    midnight;

	if (w->has_date) {
		midnight = timegm(&tm);
		if (tm.tm_mon != w->month - 1 || tm.tm_mday != w->day)
			return false;
	} else {
		midnight = ((now + (w->has_zone ? w->offset : local_offset(now))) / DAY_SEC - w->days_back) * DAY_SEC;
	}
	*ret_reading = midnight + w->hour * HOUR_SEC + w->minute * 60L + w->second;
	return w->hour < 24 && w->minute < 60 && w->second < 60;
}

/** Finds the one time at which local clocks showed @reading. mktime() would guess when daylight saving time begins or ends. */
static bool
local_to_utc(time_t reading, time_t *ret_time, char *why)
{
	time_t by_old = reading - local_offset(reading - DAY_SEC), by_new = reading - local_offset(reading + DAY_SEC);
	bool   old_fits = by_old + local_offset(by_old) == reading, new_fits = by_new + local_offset(by_new) == reading;
	char   first[MOMENT_TEXT_BYTES], second[MOMENT_TEXT_BYTES];

	*ret_time = old_fits ? by_old : by_new;
	if (by_old == by_new || old_fits != new_fits)
		return true;
	snprintf(why, MOMENT_WHY_BYTES, "this local time %s; write %s or %s",
		 old_fits ? "occurs twice, because clocks are set back" : "does not exist, because clocks are set forward",
		 moment_format(MIN_OF(by_old, by_new), first), moment_format(MAX_OF(by_old, by_new), second));
	return false;
}

enum moment_form
moment_parse(const char *text, uint64_t now, uint64_t *ret_time, char why[MOMENT_WHY_BYTES])
{
	struct written_time w = {0};
	int64_t             age;
	time_t              time;

	tzset();
	take_spaces(&text);
	if (read_age(text, &age)) {
		time = (time_t)now - age;
	} else if (!read_calendar(text, &w)) {
		snprintf(why, MOMENT_WHY_BYTES,
			 "write a time as 14:02, 2026-12-29T14:02:30, 'yesterday 14:02' or '10 minutes ago'");
		return MOMENT_UNKNOWN;
	} else if (!clock_reading(&w, (time_t)now, &time)) {
		snprintf(why, MOMENT_WHY_BYTES, "there is no such date or time of day; write YEAR-MONTH-DAY, and 0:00 to 23:59:59");
		return MOMENT_REFUSED;
	} else if (w.has_zone) {
		time -= w.offset;
	} else if (!local_to_utc(time, &time, why)) {
		return MOMENT_REFUSED;
	}
	if (time < 0 || time >= TIME_MAX) {
		snprintf(why, MOMENT_WHY_BYTES, "a time must be in the years 1970 to 9998");
		return MOMENT_REFUSED;
	}
	*ret_time = (uint64_t)time;
	return w.has_date ? MOMENT_FIXED : MOMENT_RELATIVE;
}

const char *
moment_format(uint64_t time, char text[MOMENT_TEXT_BYTES])
{
	struct tm tm = {0};
	time_t    reading;
	size_t    len;
	int       minutes;

	tzset();
	minutes = (int)(local_offset((time_t)time) / 60);
	reading = (time_t)time + minutes * 60L;
	gmtime_r(&reading, &tm);
	len = strftime(text, MOMENT_TEXT_BYTES, "%Y-%m-%dT%H:%M:%S", &tm);
	if (minutes == 0)
		snprintf(text + len, MOMENT_TEXT_BYTES - len, "Z");
	else
		snprintf(text + len, MOMENT_TEXT_BYTES - len, "%c%02d:%02d", minutes < 0 ? '-' : '+', abs(minutes) / 60,
			 abs(minutes) % 60);
	return text;
}
