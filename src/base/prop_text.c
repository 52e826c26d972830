/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Property values as people read and write them. */
#include <errno.h>
#include <strings.h>
#include "base/prop_table.h"
#include "base/rank_list.h"
#include "base/text_parse.h"

int
prop_bytes_from_text(const char *text, uint64_t *ret_bytes)
{
	return text_parse_size_as(text, TEXT_EXPONENT, ret_bytes);
}

int
prop_bytes_to_text(uint64_t bytes, char *buf, size_t buf_bytes)
{
	static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
	double                   value = (double)bytes;
	unsigned                 unit = 0;

	while (value >= 1024 && unit + 1 < ARRAY_NR(units)) {
		value /= 1024;
		unit++;
	}
	if (unit == 0)
		return snprintf(buf, buf_bytes, "%u B", (unsigned)bytes);
	return snprintf(buf, buf_bytes, value < 10 ? "%.1f %s" : "%.0f %s", value, units[unit]);
}

static int
number_from_text(const char *text, uint64_t *ret_value)
{
	char              *end;
	unsigned long long value;

	if (!isdigit((unsigned char)text[0]))
		return -DER_INVAL;
	errno = 0;
	value = strtoull(text, &end, 10);
	if (errno != 0 || *end != '\0')
		return -DER_INVAL;
	*ret_value = value;
	return 0;
}

static int
percent_from_text(const char *text, uint64_t *ret_value)
{
	char   buf[16];
	size_t len = strlen(text);

	if (len == 0 || len >= sizeof(buf))
		return -DER_INVAL;
	memcpy(buf, text, len + 1);
	if (buf[len - 1] == '%')
		buf[len - 1] = '\0';
	return number_from_text(buf, ret_value);
}

/** "none", or an amount with or without "/s". What is more than nothing must not be rounded to it: that is no limit. */
static int
rate_from_text(const struct prop_desc *desc, const char *text, uint64_t *ret_value)
{
	char   amount[32];
	size_t len = strlen(text);

	if (strcasecmp(text, "none") == 0 || strcmp(text, "0") == 0) {
		*ret_value = 0;
		return 0;
	}
	if (len >= 2 && strcasecmp(text + len - 2, "/s") == 0)
		len -= 2;
	if (len >= sizeof(amount) || (desc->form == PROP_FORM_RATE && strpbrk(text, "bBiI") != NULL))
		return -DER_INVAL;
	memcpy(amount, text, len);
	amount[len] = '\0';
	return prop_bytes_from_text(amount, ret_value) != 0 || *ret_value == 0 ? -DER_INVAL : 0;
}

/** Exactly, with the largest unit that allows it. */
static int
speed_to_text(uint64_t bytes, char *buf, size_t buf_bytes)
{
	static const struct prop_word units[] = {
		{"TiB", 1ULL << 40}, {"TB", 1000000000000}, {"GiB", 1 << 30}, {"GB", 1000000000}, {"MiB", 1 << 20}, {"MB", 1000000}, {"KiB", 1 << 10}, {"kB", 1000}, {"B", 1}};
	const struct prop_word *unit = units;

	while (bytes % unit->value != 0)
		unit++;
	return snprintf(buf, buf_bytes, "%lu %s/s", (unsigned long)(bytes / unit->value), unit->word);
}

static const struct prop_word period_units[] = {{"d", 86400}, {"h", 3600}, {"m", 60}, {"s", 1}};

/** A number without a unit is refused, and so is "M": a wrong guess would keep far less than the user expects. */
static int
period_from_text(const char *text, uint64_t *ret_seconds)
{
	return text_parse_period(strcasecmp(text, "off") == 0 ? "0" : text, 0, UINT64_MAX, ret_seconds);
}

static int
period_to_text(uint64_t seconds, char *buf, size_t buf_bytes)
{
	const struct prop_word *unit = period_units;

	if (seconds == 0)
		return snprintf(buf, buf_bytes, "off");
	while (seconds % unit->value != 0)
		unit++;
	return snprintf(buf, buf_bytes, "%lu%s", (unsigned long)(seconds / unit->value), unit->word);
}

static int
word_from_text(const struct prop_word *words, const char *text, size_t len, uint64_t *ret_value)
{
	for (const struct prop_word *w = words; w->word != NULL; w++) {
		if (strncasecmp(w->word, text, len) == 0 && w->word[len] == '\0') {
			*ret_value = w->value;
			return 0;
		}
	}
	return -DER_INVAL;
}

static int
flags_from_text(const struct prop_word *words, const char *text, uint64_t *ret_value)
{
	uint64_t flags = 0, flag;
	int      rc;

	if (strcasecmp(text, "none") == 0) {
		*ret_value = 0;
		return 0;
	}
	for (;;) {
		size_t len = strcspn(text, ";");

		rc = word_from_text(words, text, len, &flag);
		if (rc != 0)
			return rc;
		flags |= flag;
		if (text[len] == '\0')
			break;
		text += len + 1;
	}
	*ret_value = flags;
	return 0;
}

static int
value_from_text(const struct prop_desc *desc, const char *text, uint64_t *ret_value)
{
	switch (desc->form) {
	case PROP_FORM_BYTES:
		return prop_bytes_from_text(text, ret_value);
	case PROP_FORM_PERCENT:
		return percent_from_text(text, ret_value);
	case PROP_FORM_RATE:
	case PROP_FORM_SPEED:
		return rate_from_text(desc, text, ret_value);
	case PROP_FORM_PERIOD:
		return period_from_text(text, ret_value);
	case PROP_FORM_SECONDS:
		return text_parse_period(text, TEXT_BARE_SECONDS, UINT64_MAX, ret_value);
	case PROP_FORM_WORD:
		return word_from_text(desc->words, text, strlen(text), ret_value);
	case PROP_FORM_FLAGS:
		return flags_from_text(desc->words, text, ret_value);
	case PROP_FORM_LEVEL:
		if (strcmp(text, "-1") == 0) {
			*ret_value = UINT32_MAX;
			return 0;
		}
		return number_from_text(text, ret_value);
	case PROP_FORM_STATUS:
		if (strcasecmp(text, "healthy") != 0)
			return -DER_INVAL;
		*ret_value = DAOS_PROP_CO_STATUS_VAL(DAOS_PROP_CO_HEALTHY, DAOS_PROP_CO_CLEAR, 0);
		return 0;
	default:
		return number_from_text(text, ret_value);
	}
}

/** "hi.lo,hi.lo,hi.lo,hi.lo" */
static int
roots_from_text(const char *text, void **ret_ptr)
{
	struct daos_prop_co_roots roots, *copy;
	char                     *end;

	for (unsigned i = 0; i < ARRAY_NR(roots.cr_oids); i++) {
		roots.cr_oids[i].hi = strtoull(text, &end, 0);
		if (end == text || *end != '.')
			return -DER_INVAL;
		text = end + 1;
		roots.cr_oids[i].lo = strtoull(text, &end, 0);
		if (end == text || *end != (i + 1 < ARRAY_NR(roots.cr_oids) ? ',' : '\0'))
			return -DER_INVAL;
		text = end + 1;
	}
	copy = malloc(sizeof(*copy));
	if (copy == NULL)
		return -DER_NOMEM;
	*copy = roots;
	*ret_ptr = copy;
	return 0;
}

int
prop_entry_from_text(const struct prop_desc *desc, const char *text, struct daos_prop_entry *entry)
{
	struct daos_prop_entry e = {.dpe_type = desc->type};
	void                  *ptr = NULL;
	int                    rc;

	if (desc->kind == PROP_KIND_NUM) {
		rc = value_from_text(desc, text, &e.dpe_val);
	} else if (desc->kind == PROP_KIND_STR) {
		ptr = strdup(text);
		rc = ptr == NULL ? -DER_NOMEM : 0;
	} else if (desc->kind == PROP_KIND_ROOTS) {
		rc = roots_from_text(text, &ptr);
	} else {
		rc = -DER_INVAL;
	}
	if (rc != 0)
		return rc;
	if (desc->kind != PROP_KIND_NUM)
		e.dpe_val_ptr = ptr;
	rc = prop_entry_check(desc, &e);
	if (rc != 0) {
		free(ptr);
		return rc;
	}
	*entry = e;
	return 0;
}

static int
flags_to_text(const struct prop_word *words, uint64_t flags, char *buf, size_t buf_bytes)
{
	int len = 0;

	if (flags == 0)
		return snprintf(buf, buf_bytes, "none");
	for (const struct prop_word *w = words; w->word != NULL; w++) {
		if (flags & w->value)
			len += snprintf(buf + MIN_OF((size_t)len, buf_bytes), buf_bytes - MIN_OF((size_t)len, buf_bytes),
					"%s%s", len > 0 ? ";" : "", w->word);
	}
	return len;
}

static int
number_to_text(const struct prop_desc *desc, uint64_t value, char *buf, size_t buf_bytes)
{
	struct daos_co_status status;

	switch (desc->form) {
	case PROP_FORM_BYTES:
		return prop_bytes_to_text(value, buf, buf_bytes);
	case PROP_FORM_PERCENT:
		return snprintf(buf, buf_bytes, "%lu%%", (unsigned long)value);
	case PROP_FORM_RATE:
		return value == 0 ? snprintf(buf, buf_bytes, "none") : snprintf(buf, buf_bytes, "%lu/s", (unsigned long)value);
	case PROP_FORM_SPEED:
		return value == 0 ? snprintf(buf, buf_bytes, "none") : speed_to_text(value, buf, buf_bytes);
	case PROP_FORM_PERIOD:
		return period_to_text(value, buf, buf_bytes);
	case PROP_FORM_WORD:
		for (const struct prop_word *w = desc->words; w->word != NULL; w++) {
			if (w->value == value)
				return snprintf(buf, buf_bytes, "%s", w->word);
		}
		return snprintf(buf, buf_bytes, "unknown (%lu)", (unsigned long)value);
	case PROP_FORM_FLAGS:
		return flags_to_text(desc->words, value, buf, buf_bytes);
	case PROP_FORM_LEVEL:
		return value == UINT32_MAX ? snprintf(buf, buf_bytes, "-1") : snprintf(buf, buf_bytes, "%lu", (unsigned long)value);
	case PROP_FORM_STATUS:
		daos_prop_val_2_co_status(value, &status);
		return snprintf(buf, buf_bytes, status.dcs_status == DAOS_PROP_CO_HEALTHY ? "HEALTHY" : "UNCLEAN");
	default:
		return snprintf(buf, buf_bytes, "%lu", (unsigned long)value);
	}
}

static int
roots_to_text(const struct daos_prop_co_roots *roots, char *buf, size_t buf_bytes)
{
	int len = 0;

	for (unsigned i = 0; i < ARRAY_NR(roots->cr_oids); i++)
		len += snprintf(buf + MIN_OF((size_t)len, buf_bytes), buf_bytes - MIN_OF((size_t)len, buf_bytes),
				"%s%lu.%lu", i > 0 ? ", " : "", (unsigned long)roots->cr_oids[i].hi,
				(unsigned long)roots->cr_oids[i].lo);
	return len;
}

int
prop_entry_to_text(const struct prop_desc *desc, const struct daos_prop_entry *entry, char *buf, size_t buf_bytes)
{
	if (entry->dpe_flags & DAOS_PROP_ENTRY_NOT_SET)
		return snprintf(buf, buf_bytes, "not set");
	if (desc->kind == PROP_KIND_NUM)
		return number_to_text(desc, entry->dpe_val, buf, buf_bytes);
	if (entry->dpe_val_ptr == NULL)
		return snprintf(buf, buf_bytes, "not set");
	switch (desc->kind) {
	case PROP_KIND_STR:
		return snprintf(buf, buf_bytes, "%s", entry->dpe_str);
	case PROP_KIND_RANKS:
		return d_rank_list_format(entry->dpe_val_ptr, buf, buf_bytes);
	case PROP_KIND_ROOTS:
		return roots_to_text(entry->dpe_val_ptr, buf, buf_bytes);
	default:
		return -DER_INVAL;
	}
}

static int
words_list(const struct prop_desc *desc, char *buf, size_t buf_bytes)
{
	int len = desc->form == PROP_FORM_FLAGS ? snprintf(buf, buf_bytes, "none") : 0;

	for (const struct prop_word *w = desc->words; w->word != NULL; w++)
		len += snprintf(buf + MIN_OF((size_t)len, buf_bytes), buf_bytes - MIN_OF((size_t)len, buf_bytes),
				"%s%s", len > 0 ? ", " : "", w->word);
	return len;
}

int
prop_desc_values(const struct prop_desc *desc, char *buf, size_t buf_bytes)
{
	char lo[32], hi[32];

	if (desc->kind == PROP_KIND_STR)
		return snprintf(buf, buf_bytes, "%s", desc->flags & PROP_OWNED ? "name@" : "a label of 1-127 characters a-z A-Z 0-9 . _ : -");
	if (desc->kind == PROP_KIND_ROOTS)
		return snprintf(buf, buf_bytes, "hi.lo,hi.lo,hi.lo,hi.lo");
	if (desc->kind != PROP_KIND_NUM)
		return snprintf(buf, buf_bytes, "-");
	if (desc->words != NULL)
		return words_list(desc, buf, buf_bytes);
	if (desc->form == PROP_FORM_STATUS)
		return snprintf(buf, buf_bytes, "healthy");
	if (desc->form == PROP_FORM_RATE)
		return snprintf(buf, buf_bytes, "operations a second from 1 to 1T, such as 500 or 20k, or none");
	if (desc->form == PROP_FORM_SPEED)
		return snprintf(buf, buf_bytes, "bytes a second from 1KiB to 1PiB, such as 100MiB or 2GB/s, or none");
	if (desc->form == PROP_FORM_PERIOD)
		return snprintf(buf, buf_bytes, "a period of up to 3650d, such as " TEXT_PERIOD_EXAMPLES ", or off");
	if (desc->form == PROP_FORM_SECONDS)
		return snprintf(buf, buf_bytes, "%lu-%lu seconds, or such a period with units, as in 5min",
				(unsigned long)desc->min, (unsigned long)desc->max);
	if (desc->max == UINT64_MAX)
		return snprintf(buf, buf_bytes, "a number");
	if (desc->form == PROP_FORM_BYTES) {
		prop_bytes_to_text(desc->min, lo, sizeof(lo));
		prop_bytes_to_text(desc->max, hi, sizeof(hi));
		return snprintf(buf, buf_bytes, "%s-%s", lo, hi);
	}
	return snprintf(buf, buf_bytes, "%lu-%lu", (unsigned long)desc->min, (unsigned long)desc->max);
}

/** What daos_prop_from_str() leaves to daos_prop_entry_set_str() and its like. */
static const uint32_t not_as_text[] = {DAOS_PROP_CO_LAYOUT_TYPE, DAOS_PROP_CO_LAYOUT_VER, DAOS_PROP_CO_REDUN_LVL,
				       DAOS_PROP_CO_SNAPSHOT_MAX, DAOS_PROP_CO_STATUS, DAOS_PROP_CO_OBJ_VERSION};

/** As in public DAOS, these take any number in the notation of C. Creating the container checks their ranges. */
static const uint32_t any_number[] = {DAOS_PROP_CO_CSUM_CHUNK_SIZE, DAOS_PROP_CO_DEDUP_THRESHOLD, DAOS_PROP_CO_EC_CELL_SZ,
				      DAOS_PROP_CO_EC_PDA,          DAOS_PROP_CO_RP_PDA,          DAOS_PROP_CO_PERF_DOMAIN};

static int
any_number_from_text(uint32_t type, const char *text, struct daos_prop_entry *entry)
{
	bool     takes_any = false;
	char    *end;
	uint64_t value;

	for (size_t i = 0; i < ARRAY_NR(any_number); i++)
		takes_any |= type == any_number[i];
	if (!takes_any || !isdigit((unsigned char)text[0]))
		return -DER_INVAL;
	errno = 0;
	value = strtoull(text, &end, 0);
	if (errno != 0 || *end != '\0')
		return -DER_INVAL;
	*entry = (struct daos_prop_entry){.dpe_type = type, .dpe_val = value};
	return 0;
}

/** One "name:value" of a list; the text is cut where it ends. */
static int
pair_from_text(char *pair, struct daos_prop_entry *entry)
{
	char                   *colon = strchr(pair, ':');
	const struct prop_desc *desc;
	int                     rc;

	if (colon == NULL)
		return -DER_INVAL;
	*colon = '\0';
	desc = prop_desc_by_name(PROP_CONT, pair);
	if (desc == NULL || (desc->flags & (PROP_SERVICE | PROP_COPIED | PROP_OWNED)))
		return -DER_INVAL;
	for (size_t i = 0; i < ARRAY_NR(not_as_text); i++)
		if (desc->type == not_as_text[i])
			return -DER_INVAL;
	rc = prop_entry_from_text(desc, colon + 1, entry);
	return rc == -DER_INVAL ? any_number_from_text(desc->type, colon + 1, entry) : rc;
}

int
daos_prop_from_str(const char *str, daos_size_t len, daos_prop_t **prop)
{
	daos_prop_t *list;
	char        *copy, *pair, *save = NULL;
	uint32_t     nr = 1;
	int          rc = 0;

	if (str == NULL || prop == NULL || len == 0)
		return -DER_INVAL;
	copy = strndup(str, len);
	if (copy == NULL)
		return -DER_NOMEM;
	for (const char *p = copy; *p != '\0'; p++)
		nr += *p == ';';
	list = daos_prop_alloc(nr);
	if (list == NULL) {
		free(copy);
		return nr > DAOS_PROP_ENTRIES_MAX_NR ? -DER_INVAL : -DER_NOMEM;
	}
	nr = 0;
	for (pair = strtok_r(copy, ";", &save); pair != NULL && rc == 0; pair = strtok_r(NULL, ";", &save))
		rc = pair_from_text(pair, &list->dpp_entries[nr++]);
	free(copy);
	list->dpp_nr = nr;
	if (rc == 0 && nr == 0)
		rc = -DER_INVAL;
	for (uint32_t i = 0; i < nr && rc == 0; i++)
		if (daos_prop_entry_get(list, list->dpp_entries[i].dpe_type) != &list->dpp_entries[i])
			rc = -DER_INVAL; /* the property occurs twice */
	if (rc != 0) {
		daos_prop_free(list);
		return rc;
	}
	*prop = list;
	return 0;
}
