/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "control/server/host/server_prom.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <daos_errno.h>
#include "base/arena.h"
#include "base/telemetry.h"

/** A sample: a line, or the lines of a histogram. Strings are the arena's. */
struct sample {
	const char    *name, *help, *lines;
	enum prom_type type;
	uint32_t       seq; /**< samples of a family stay in the order in which they came */
};
struct prom {
	struct d_arena arena;
	struct sample *samples;
	uint32_t       nr, room;
	bool           lacks_memory;
};

int
prom_create(struct prom **ret_prom)
{
	struct prom *prom = calloc(1, sizeof(*prom));

	if (prom == NULL)
		return -DER_NOMEM;
	d_arena_init(&prom->arena);
	*ret_prom = prom;
	return 0;
}

void
prom_destroy(struct prom *prom)
{
	if (prom == NULL)
		return;
	d_arena_fini(&prom->arena);
	free(prom->samples);
	free(prom);
}

char *
prom_escape(const char *value, char *buf, size_t bytes)
{
	size_t at = 0;

	for (; *value != '\0' && at + 2 < bytes; value++) {
		if (*value == '\\' || *value == '"' || *value == '\n')
			buf[at++] = '\\';
		buf[at++] = *value == '\n' ? 'n' : *value;
	}
	buf[at] = '\0';
	return buf;
}

/* ---- samples ---- */

static void
add_lines(struct prom *prom, enum prom_type type, const char *name, const char *help, const char *lines)
{
	struct sample *s;

	if (prom->nr == prom->room) {
		uint32_t room = MAX_OF(2 * prom->room, 1024u);

		s = realloc(prom->samples, room * sizeof(*s));
		if (s == NULL) {
			prom->lacks_memory = true;
			return;
		}
		prom->samples = s;
		prom->room = room;
	}
	s = &prom->samples[prom->nr];
	*s = (struct sample){.name = d_arena_strdup(&prom->arena, name),
			     .help = d_arena_strdup(&prom->arena, help),
			     .lines = d_arena_strdup(&prom->arena, lines),
			     .type = type,
			     .seq = prom->nr};
	if (s->name == NULL || s->help == NULL || s->lines == NULL)
		prom->lacks_memory = true;
	else
		prom->nr++;
}

static int
print_line(char *buf, size_t bytes, const char *name, const char *labels, double value)
{
	const char *open = labels == NULL || labels[0] == '\0' ? "" : "{", *close = open[0] == '\0' ? "" : "}";

	return snprintf(buf, bytes, value == floor(value) && fabs(value) < 1e18 ? "%s%s%s%s %.0f\n" : "%s%s%s%s %.9g\n", name, open,
			labels == NULL ? "" : labels, close, value);
}

void
prom_add(struct prom *prom, enum prom_type type, const char *name, const char *help, const char *labels, double value)
{
	char line[PROM_NAME_BYTES + PROM_LABEL_BYTES + 64];

	(void)print_line(line, sizeof(line), name, labels, value);
	add_lines(prom, type, name, help, line);
}

static int
by_family(const void *a, const void *b)
{
	const struct sample *x = a, *y = b;
	int                  cmp = strcmp(x->name, y->name);

	return cmp != 0 ? cmp : x->seq < y->seq ? -1
						: x->seq > y->seq;
}

/** Of untyped text see server_prom.h. */
static const char *
type_name(const struct sample *s, bool typed)
{
	static const char *const names[] = {[PROM_COUNTER] = "counter", [PROM_GAUGE] = "gauge", [PROM_HISTOGRAM] = "histogram"};
	size_t                   len = strlen(s->name);
	bool                     is_total = len > 6 && strcmp(s->name + len - 6, "_total") == 0;

	return typed || s->type == PROM_HISTOGRAM || (s->type == PROM_COUNTER) == is_total ? names[s->type] : "untyped";
}

int
prom_text(struct prom *prom, bool typed, char **ret_text, size_t *ret_bytes)
{
	FILE *f = open_memstream(ret_text, ret_bytes);
	bool  failed;

	if (f == NULL)
		return -DER_NOMEM;
	if (prom->nr > 0)
		qsort(prom->samples, prom->nr, sizeof(prom->samples[0]), by_family);
	for (uint32_t i = 0; i < prom->nr; i++) {
		const struct sample *s = &prom->samples[i];

		if (i == 0 || strcmp(s->name, prom->samples[i - 1].name) != 0)
			fprintf(f, "# HELP %s %s\n# TYPE %s %s\n", s->name, s->help, s->name, type_name(s, typed));
		fputs(s->lines, f);
	}
	failed = ferror(f) != 0 || prom->lacks_memory;
	if (fclose(f) == 0 && !failed)
		return 0;
	free(*ret_text);
	return -DER_NOMEM;
}

/* ---- names ---- */

/** A path that is being taken apart. */
struct naming {
	const char *rest;
	char       *name, *labels;
	char        part[D_TM_NAME_BYTES];
	bool        fits;
};

static bool
next_part(struct naming *n)
{
	size_t len;

	n->rest += strspn(n->rest, "/");
	len = strcspn(n->rest, "/");
	if (len == 0)
		return false;
	snprintf(n->part, sizeof(n->part), "%.*s", (int)len, n->rest);
	n->rest += len;
	return true;
}

static void
append_name(struct naming *n, const char *part)
{
	size_t at = strlen(n->name);

	if (at + strlen(part) + 2 > PROM_NAME_BYTES) {
		n->fits = false;
		return;
	}
	if (at > 0)
		n->name[at++] = '_';
	for (; *part != '\0'; part++)
		n->name[at++] = isalnum((unsigned char)*part) ? (char)tolower((unsigned char)*part) : '_';
	n->name[at] = '\0';
}

static void
append_label(struct naming *n, const char *label, const char *value)
{
	char   escaped[2 * D_TM_NAME_BYTES];
	size_t at = strlen(n->labels);
	int    len = snprintf(n->labels + at, PROM_LABEL_BYTES - at, "%s%s=\"%s\"", at > 0 ? "," : "", label,
			      prom_escape(value, escaped, sizeof(escaped)));

	if (len < 0 || (size_t)len >= PROM_LABEL_BYTES - at)
		n->fits = false;
}

/** Whether the part tells one of several apart by its number: "tgt_3". */
static bool
is_numbered(struct naming *n)
{
	static const char *const kinds[][2] = {{"tgt_", "target"}, {"xs_", "xstream"}, {"ctx_", "context"}};

	for (size_t i = 0; i < ARRAY_NR(kinds); i++) {
		size_t len = strlen(kinds[i][0]);

		if (strncmp(n->part, kinds[i][0], len) == 0 && isdigit((unsigned char)n->part[len])) {
			append_label(n, kinds[i][1], n->part + len);
			return true;
		}
	}
	return false;
}

/** The part after some others is no part of the name. */
static const char *
label_after(const char *name)
{
	static const char *const labels[][2] = {{"pool", "pool"},
						{"sched_pool", "pool"},
						{"nvme", "device"},
						{"net_rpc", "request"},
						{"io_latency_update", "size"},
						{"io_latency_fetch", "size"},
						{"io_latency_tgt_update", "size"}};

	for (size_t i = 0; i < ARRAY_NR(labels); i++)
		if (strcmp(name, labels[i][0]) == 0)
			return labels[i][1];
	return NULL;
}

bool
prom_name(const char *path, uint32_t rank, char name[PROM_NAME_BYTES], char labels[PROM_LABEL_BYTES])
{
	struct naming n = {.rest = path, .name = name, .labels = labels, .fits = true};
	const char   *label = NULL;
	char          text[16];

	name[0] = labels[0] = '\0';
	while (next_part(&n)) {
		if (label != NULL) {
			for (char *c = n.part; *c != '\0' && strcmp(label, "device") == 0; c++)
				*c = *c == '!' ? '/' : *c; /* as the engine has written its path */
			append_label(&n, label, n.part);
			label = NULL;
		} else if (!is_numbered(&n)) {
			append_name(&n, n.part);
			label = label_after(name);
		}
	}
	snprintf(text, sizeof(text), "%u", rank);
	append_label(&n, "rank", text);
	return n.fits && name[0] != '\0';
}

/* ---- an engine ---- */

struct engine_visit {
	struct prom *prom;
	struct d_tm *tm;
	uint32_t     rank;
};

static void
add_stats(struct prom *prom, const char *name, const char *help, const char *labels, const struct d_tm_value *v)
{
	const struct {
		const char    *suffix;
		enum prom_type type;
		double         value;
	} stats[] = {{"", PROM_GAUGE, v->value},
		     {"_min", PROM_GAUGE, v->min},
		     {"_max", PROM_GAUGE, v->max},
		     {"_mean", PROM_GAUGE, v->mean},
		     {"_stddev", PROM_GAUGE, v->std_dev},
		     {"_sum", PROM_COUNTER, v->sum},
		     {"_samples", PROM_COUNTER, v->sample_nr}};
	char whole[PROM_NAME_BYTES + 16];

	for (size_t i = 0; i < ARRAY_NR(stats); i++) {
		snprintf(whole, sizeof(whole), "%s%s", name, stats[i].suffix);
		prom_add(prom, stats[i].type, whole, help, labels, stats[i].value);
	}
}

/** In seconds; the engine counts us. */
static void
add_histogram(struct prom *prom, const char *name, const char *help, const char *labels, const uint64_t counts[D_TM_BUCKET_NR],
	      uint64_t sum_us)
{
	char whole[PROM_NAME_BYTES + 16], lines[(D_TM_BUCKET_NR + 2) * 512], part[PROM_NAME_BYTES + 16],
		with_le[PROM_LABEL_BYTES + 32];
	size_t   at = 0;
	uint64_t total = 0;

	snprintf(whole, sizeof(whole), "%s_seconds", name);
	snprintf(part, sizeof(part), "%s_bucket", whole);
	for (uint32_t i = 0; i < D_TM_BUCKET_NR && at < sizeof(lines); i++) {
		total += counts[i];
		if (i == D_TM_BUCKET_NR - 1)
			snprintf(with_le, sizeof(with_le), "%s,le=\"+Inf\"", labels);
		else
			snprintf(with_le, sizeof(with_le), "%s,le=\"%g\"", labels, d_tm_bucket_bound(i) / 1e6);
		at += print_line(lines + at, sizeof(lines) - at, part, with_le, total);
	}
	snprintf(part, sizeof(part), "%s_sum", whole);
	if (at < sizeof(lines))
		at += print_line(lines + at, sizeof(lines) - at, part, labels, sum_us / 1e6);
	snprintf(part, sizeof(part), "%s_count", whole);
	if (at < sizeof(lines))
		at += print_line(lines + at, sizeof(lines) - at, part, labels, total);
	if (at < sizeof(lines))
		add_lines(prom, PROM_HISTOGRAM, whole, help, lines);
}

/** Prometheus counts in seconds: "run_net" in ns becomes "run_net_seconds". */
static double
in_seconds(char name[PROM_NAME_BYTES], uint64_t ns)
{
	size_t len = strlen(name);

	if (len > 3 && strcmp(name + len - 3, "_ns") == 0)
		len -= 3;
	snprintf(name + len, PROM_NAME_BYTES - len, "_seconds");
	return ns / 1e9;
}

static int
add_metric(const struct d_tm_visit *visit, void *arg)
{
	struct engine_visit *e = arg;
	char                 path_name[PROM_NAME_BYTES], name[PROM_NAME_BYTES + 8], labels[PROM_LABEL_BYTES];
	const char          *help = visit->desc[0] != '\0' ? visit->desc : visit->path;
	uint64_t             counts[D_TM_BUCKET_NR];
	struct d_tm_value    v;

	if (!prom_name(visit->path, e->rank, path_name, labels))
		return 0;
	snprintf(name, sizeof(name), "engine_%s", path_name);
	d_tm_read(visit->node, &v);
	if (d_tm_read_buckets(e->tm, visit->node, counts))
		add_histogram(e->prom, name, help, labels, counts, v.sum);
	else if (visit->type == D_TM_STATS_GAUGE || visit->type == D_TM_DURATION)
		add_stats(e->prom, name, help, labels, &v);
	else
		prom_add(e->prom, visit->type == D_TM_COUNTER ? PROM_COUNTER : PROM_GAUGE, name, help, labels,
			 strcmp(visit->units, "ns") == 0 ? in_seconds(name, v.value) : (double)v.value);
	return 0;
}

void
prom_add_engine(struct prom *prom, struct d_tm *tm, uint32_t rank)
{
	struct engine_visit e = {.prom = prom, .tm = tm, .rank = rank};

	(void)!d_tm_foreach(tm, "", D_TM_ALL, add_metric, &e);
}
