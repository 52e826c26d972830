/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A rule's pass over a bucket lists a batch of what is due, and then removes it. Clients go on meanwhile, so the listing only
 * proposes. The transaction that removes something tests the rule again, and commits only if the bucket still has that rule.
 */
#include "s3/s3_lifecycle.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_arrival.h"
#include "s3/s3_commit.h"
#include "s3/s3_lock.h"
#include "s3/s3_outbox.h"
#include "s3/s3_recover.h"
#include "s3/s3_rule.h"
#include "s3/s3_upload.h"

#define DAY_S     86400
#define BUCKET_WAIT_S 60u /* a pass goes on to the next bucket after that time */
#define TICK_S    1
#define LEFT_S    DAY_S /* what a request that broke off left behind is that old */
#define RULES_CHANGED EXDEV
#define REMOVE_AT 1000u /* objects between two looks at the bucket */

enum due_kind { DUE_CURRENT, DUE_NONCURRENT, DUE_MARKER };

/** The members of an entry in the list of what is due. */
enum { DUE_KIND, DUE_KEY, DUE_VERSION, DUE_INO, DUE_WITNESS };

/** One rule's pass over a bucket. */
struct sweep {
	struct s3_bucket     *b;
	const json_t         *lifecycle; /**< the document that has the rule */
	const struct s3_rule *rule;
	time_t                now;
	time_t                bucket_arrival;
	json_t               *due;
	int                   first_error; /**< the next pass tries again */
	struct {
		daos_obj_id_t    oid;
		time_t           arrival;
		enum s3_stamping stamping;
	} dir; /**< of the last current object that was listed */
};

/** What the versions of a key have shown so far, from the newest on. */
struct tally {
	uint64_t version_nr;
	uint64_t content_nr; /**< noncurrent versions that the filter selects, without delete markers */
	/** The first version that has the age of NoncurrentDays, or "". All older ones have been noncurrent for that long. */
	char witness[S3_VERSION_BYTES];
};

/** Returns @rc. It is no error if another client has changed the object or the rules, or if a retention keeps the object. */
static int
note_result(struct sweep *s, int rc)
{
	if (s->first_error == 0 && rc != ENOENT && rc != ESTALE && rc != ECANCELED && rc != RULES_CHANGED)
		s->first_error = rc;
	return rc;
}

/* ---- the rule ---- */

/** @days 0: never. */
static bool
have_passed(const struct sweep *s, uint64_t days, time_t arrival)
{
	return days > 0 && MAX_OF(arrival, s->bucket_arrival) <= s->now - (time_t)days * DAY_S;
}

static bool
is_selected(const struct sweep *s, const struct s3_object *obj)
{
	return s3_rule_selects(s->rule, (uint64_t)obj->st.st_size, json_object_get(obj->meta, "tags"));
}

static bool
is_expired(const struct sweep *s, time_t arrival)
{
	time_t when;

	return s3_rule_expiry(s->rule, MAX_OF(arrival, s->bucket_arrival), &when) && s->now >= when;
}

static bool
has_noncurrent_age(const struct sweep *s, const struct s3_object *obj)
{
	return have_passed(s, s->rule->noncurrent_days, s3_arrival_of_file(obj));
}

/** The part of the rule that one version decides alone. */
static bool
may_be_due(const struct sweep *s, enum due_kind kind, const struct s3_object *obj)
{
	if (!is_selected(s, obj))
		return false;
	if (kind == DUE_MARKER)
		return s->rule->expire_markers && s3_version_is_mark(obj);
	if (kind == DUE_CURRENT)
		return !s3_version_is_mark(obj) && is_expired(s, s3_arrival_of_file(obj));
	return has_noncurrent_age(s, obj);
}

static void
tally_add(struct tally *t, const struct sweep *s, const struct s3_object *obj, bool newest)
{
	t->version_nr++;
	t->content_nr += !newest && !s3_version_is_mark(obj) && is_selected(s, obj);
	if (t->witness[0] == '\0' && has_noncurrent_age(s, obj))
		snprintf(t->witness, sizeof(t->witness), "%s", s3_version_of(obj));
}

/* ---- listing ---- */

struct key_scan {
	struct sweep              *s;
	const struct s3_list_item *item;
	struct tally               tally;
	json_t                    *marker; /**< the entry for the newest version, if that is a delete marker */
};

static json_t *
due_entry(const struct key_scan *k, enum due_kind kind, const struct s3_object *obj)
{
	return json_pack("[i, o, s, I, s]", kind, json_string_nocheck(k->item->key), s3_version_of(obj), (json_int_t)obj->st.st_ino,
			 k->tally.witness);
}

/** Stamps the directories of a current object if they have changed after it. Most buckets never need a stamp. */
static bool
is_path_expired(struct sweep *s, const char *key, const struct s3_object *obj)
{
	daos_obj_id_t dir_oid;
	int           rc = 0;

	(void)dfs_obj_where(obj->file, &dir_oid);
	if (!dfs_same_oid(dir_oid, s->dir.oid)) {
		s->dir.stamping = S3_STAMPS_READ;
		rc = s3_arrival_of_path(s->b, NULL, key, obj->st.st_ino, s->dir.stamping, &s->dir.arrival);
	}
	if (rc == 0 && s->dir.stamping == S3_STAMPS_READ && s->dir.arrival > s3_arrival_of_file(obj)) {
		s->dir.stamping = S3_STAMPS_WRITE;
		rc = s3_arrival_of_path(s->b, NULL, key, obj->st.st_ino, s->dir.stamping, &s->dir.arrival);
	}
	s->dir.oid = note_result(s, rc) == 0 ? dir_oid : DAOS_OBJ_NIL;
	return rc == 0 && is_expired(s, s->dir.arrival);
}

static int
look_at_version(void *arg, const struct s3_object *obj, bool newest)
{
	struct key_scan *k = arg;
	struct sweep    *s = k->s;

	if (!newest) {
		if (k->tally.witness[0] != '\0' && k->tally.content_nr >= s->rule->noncurrent_kept &&
		    may_be_due(s, DUE_NONCURRENT, obj))
			json_array_append_new(s->due, due_entry(k, DUE_NONCURRENT, obj));
	} else if (may_be_due(s, DUE_MARKER, obj)) {
		k->marker = due_entry(k, DUE_MARKER, obj);
	} else if (k->item->now && (s->rule->expire_days == 0 || is_path_expired(s, k->item->key, obj)) &&
		   may_be_due(s, DUE_CURRENT, obj)) {
		json_array_append_new(s->due, due_entry(k, DUE_CURRENT, obj));
	}
	tally_add(&k->tally, s, obj, newest);
	return 0;
}

static int
look_at(void *arg, const struct s3_list_item *item)
{
	struct key_scan k = {.s = arg, .item = item};

	if (item->folder)
		return 0;
	if (note_result(k.s, s3_version_each(k.s->b, item, look_at_version, &k)) == 0 && k.marker != NULL &&
	    k.tally.version_nr == 1)
		json_array_append(k.s->due, k.marker);
	json_decref(k.marker);
	return json_array_size(k.s->due) >= REMOVE_AT ? S3_LIST_STOP : 0;
}

/* ---- testing again, inside the transaction ---- */

struct removal {
	const struct sweep *s;
	enum due_kind       kind;
	const char         *key, *version, *witness;
	ino_t               ino;
	struct tally        tally;
};

/** Makes @txn depend on the bucket's rules. RULES_CHANGED */
static int
confirm_rules(const struct sweep *s, struct dfs_txn *txn, const char *key)
{
	json_t *config;
	int     rc = s3_bucket_config_in(s->b, txn, key, &config);

	if (rc != 0)
		return rc;
	rc = json_equal(json_object_get(config, "lifecycle"), s->lifecycle) ? 0 : RULES_CHANGED;
	json_decref(config);
	return rc;
}

static enum s3_code
confirm_version(void *arg, const struct s3_object *obj)
{
	const struct removal *r = arg;

	return obj != NULL && obj->st.st_ino == r->ino && may_be_due(r->s, r->kind, obj) ? S3_OK : S3_PRECONDITION_FAILED;
}

/** A directory that has moved since the listing may have taken the file out of the rule's prefix. */
static int
confirm_path(const struct removal *r, struct dfs_txn *txn)
{
	time_t arrival;
	int    rc = s3_arrival_of_path(r->s->b, txn, r->key, r->ino, S3_STAMPS_READ, &arrival);

	return rc == 0 && !is_expired(r->s, arrival) ? ECANCELED : rc;
}

static int
count_until_second(void *arg, const struct s3_object *obj, bool newest)
{
	struct removal *r = arg;

	return ++r->tally.version_nr > 1 ? ECANCELED : 0;
}

static int
count_until_kept(void *arg, const struct s3_object *obj, bool newest)
{
	struct removal *r = arg;

	if (strcmp(s3_version_of(obj), r->version) == 0)
		return ECANCELED;
	tally_add(&r->tally, r->s, obj, newest);
	return r->tally.content_nr >= r->s->rule->noncurrent_kept ? S3_LIST_STOP : 0;
}

static int
confirm_older_witness(const struct removal *r)
{
	struct s3_object obj = {0};
	dfs_obj_t       *dir;
	int              rc = s3_versions_open(r->s->b, r->key, false, &dir);

	if (rc != 0)
		return rc == ENOENT ? ECANCELED : rc;
	rc = s3_versions_load(r->s->b, NULL, dir, r->witness, &obj);
	if (rc == 0)
		rc = s3_object_finish(r->s->b, dir, S3_FOR_METADATA, &obj);
	if (rc == ENOENT || (rc == 0 && !has_noncurrent_age(r->s, &obj)))
		rc = ECANCELED;
	s3_object_close(&obj);
	(void)dfs_release(dir);
	return rc;
}

/** Visits only the versions that the rule keeps, and the witness. A key can have very many others that are not due yet. */
static int
confirm_newer_versions(struct removal *r)
{
	int rc = s3_version_each_of_key(r->s->b, r->key, count_until_kept, r);

	if (rc != S3_LIST_STOP)
		return rc == 0 ? ECANCELED : rc;
	return r->tally.witness[0] != '\0' ? 0 : confirm_older_witness(r);
}

/** The other versions are read outside @txn. That is safe, because each change of the key conflicts with it (s3_commit.c). */
static int
confirm_surroundings(struct dfs_txn *txn, void *arg)
{
	struct removal *r = arg;
	int             rc = confirm_rules(r->s, txn, r->key);

	r->tally = (struct tally){0};
	if (rc != 0)
		return rc;
	if (r->kind == DUE_CURRENT)
		return confirm_path(r, txn);
	return r->kind == DUE_MARKER ? s3_version_each_of_key(r->s->b, r->key, count_until_second, r) : confirm_newer_versions(r);
}

/* ---- removing ---- */

static int
remove_entry(const struct sweep *s, const json_t *entry)
{
	struct removal r = {
		.s = s,
		.kind = (enum due_kind)json_integer_value(json_array_get(entry, DUE_KIND)),
		.key = json_string_value(json_array_get(entry, DUE_KEY)),
		.version = json_string_value(json_array_get(entry, DUE_VERSION)),
		.witness = json_string_value(json_array_get(entry, DUE_WITNESS)),
		.ino = (ino_t)json_integer_value(json_array_get(entry, DUE_INO)),
	};
	struct s3_change change = {
		.b = s->b,
		.key = r.key,
		.version = r.kind == DUE_CURRENT ? NULL : r.version,
		.condition = confirm_version,
		.arg = &r,
		.also = confirm_surroundings,
		.also_arg = &r,
		.noncurrent_only = true,
	};

	return s3_commit_delete(&change);
}

/** false: the owner has changed the rules meanwhile. */
static bool
remove_due(struct sweep *s)
{
	json_t *entry;
	size_t  i;

	json_array_foreach(s->due, i, entry)
		if (note_result(s, remove_entry(s, entry)) == RULES_CHANGED)
			return false;
	return true;
}

/** @param made  when the upload's directory was created, which a copy or an undo does again; 0: not known yet */
static bool
is_upload_due(const struct sweep *s, const json_t *meta, time_t made)
{
	const char *created = json_string_value(json_object_get(meta, "created"));
	time_t      began;

	return strncmp(json_string_value(json_object_get(meta, "key")), s->rule->prefix, strlen(s->rule->prefix)) == 0 &&
	       created != NULL && s3_time_parse(created, &began) && have_passed(s, s->rule->abort_days, MAX_OF(began, made));
}

static int
confirm_upload(void *sweep, const struct s3_upload *u, struct dfs_txn *txn)
{
	if (!is_upload_due(sweep, u->meta, u->obj.item.entry.ctime.tv_sec))
		return ECANCELED;
	return s3_bucket_refresh(u->b->pool, u->b) ? confirm_rules(sweep, txn, u->id) : EIO;
}

static void
abort_uploads(struct sweep *s)
{
	json_t *list, *u;
	size_t  i;

	if (s->rule->abort_days == 0 || note_result(s, s3_upload_list(s->b, &list)) != 0)
		return;
	json_array_foreach(list, i, u)
		if (is_upload_due(s, u, 0) && note_result(s, s3_upload_remove(s->b, json_string_value(json_object_get(u, "id")),
									      confirm_upload, s)) == RULES_CHANGED)
			break;
	json_decref(list);
}

static void
apply_rule(struct sweep *s, unsigned nr)
{
	char                after[S3_KEY_MAX + 1] = "";
	const char         *prefix = s->rule->prefix;
	struct s3_list_args args = {
		.prefix = prefix, .delimiter = "", .after = after, .max = UINT32_MAX, .versions = true, .skips_lost = true};
	bool                more = true;

	s->first_error = 0;
	abort_uploads(s);
	while (more) {
		const char *last;

		s->due = json_array();
		if (note_result(s, s3_list(s->b, &args, look_at, s, &more)) != 0)
			more = false;
		last = json_string_value(json_array_get(json_array_get(s->due, json_array_size(s->due) - 1), DUE_KEY));
		more = remove_due(s) && more && last != NULL;
		if (more)
			snprintf(after, sizeof(after), "%s", last);
		json_decref(s->due);
	}
	if (s->first_error != 0)
		fprintf(stderr, "daos_s3: bucket %s: lifecycle rule %u is applied only in part: %s. The next pass tries again\n",
			s->b->name, nr, strerror(s->first_error));
}

/** Earlier releases stored rules that are refused today. These delete nothing. */
static void
apply_rules(struct s3_pool *pool, struct s3_bucket *b, time_t now)
{
	json_t        *config = s3_bucket_config(pool, b);
	struct s3_rule rule;
	struct sweep   s = {.b = b, .lifecycle = json_object_get(config, "lifecycle"), .rule = &rule, .now = now};
	struct s3_xml *doc = s3_xml_read(json_string_value(s.lifecycle), json_string_length(s.lifecycle), "LifecycleConfiguration");
	char           why[256];
	unsigned       nr = 0;
	int            rc = doc == NULL ? 0 : s3_arrival_of_bucket(b, S3_STAMPS_WRITE, &s.bucket_arrival);

	if (rc != 0)
		fprintf(stderr, "daos_s3: bucket %s: the lifecycle rules are not applied: %s. The next pass tries again\n", b->name,
			strerror(rc));
	for (const struct s3_xml *x = s3_xml_child(doc, "Rule"); rc == 0 && x != NULL; x = s3_xml_next(x)) {
		nr++;
		if (!s3_rule_read(x, &rule, why, sizeof(why)))
			fprintf(stderr, "daos_s3: bucket %s: lifecycle rule %u is not applied: %s. Put the lifecycle again\n",
				b->name, nr, why);
		else if (rule.enabled)
			apply_rule(&s, nr);
	}
	s3_xml_free(doc);
	json_decref(config);
}

/* ---- the threads ---- */

static void
bucket_job(void *gateway, const char *name)
{
	struct s3_gateway *gw = gateway;
	struct s3_pool    *pool = &gw->pool;
	int64_t            now_ms, latest_ms;
	struct s3_bucket  *b;
	json_t            *config;

	if (s3_bucket_get(pool, name, &b) != S3_OK)
		return;
	s3_outbox_resume(gw->outbox, name, BUCKET_WAIT_S);
	(void)s3_lock_record(b); /* earlier releases did not */
	if (s3_time_bounds(b, &now_ms, &latest_ms) == 0) {
		config = s3_bucket_config(pool, b);
		s3_recover_and_clean(b, config, now_ms / 1000 - LEFT_S);
		json_decref(config);
		apply_rules(pool, b, now_ms / 1000);
	}
	s3_bucket_put_idle(pool, b);
	s3_bucket_close_idle(pool, name); /* no other gateway can delete a bucket that is open here */
}

/** Visits one bucket after the other, but leaves a slow one behind. */
static void
pass_job(void *keeper, const char *unused)
{
	const struct s3_keeper *k = keeper;
	struct s3_pool         *pool = &k->gw->pool;
	json_t                 *list, *one;
	size_t                  i;

	if (s3_pool_list(pool, &list) != S3_OK)
		return;
	json_array_foreach(list, i, one)
		(void)s3_jobs_run(&pool->jobs, bucket_job, k->gw, json_string_value(json_object_get(one, "name")),
				  MIN_OF(k->interval_s, BUCKET_WAIT_S));
	json_decref(list);
}

/** Delivers the events that the gateway's last run has left, without the wait for the first pass. */
static void
start_job(void *gateway, const char *unused)
{
	struct s3_gateway *gw = gateway;
	json_t            *list, *one;
	size_t             i;

	if (s3_pool_list(&gw->pool, &list) != S3_OK)
		return;
	json_array_foreach(list, i, one)
		s3_outbox_resume(gw->outbox, json_string_value(json_object_get(one, "name")), BUCKET_WAIT_S);
	json_decref(list);
}

static void *
keep(void *arg)
{
	struct s3_keeper *k = arg;
	uint64_t          next_ns = plat_now_ns() + k->interval_s * NSEC_PER_SEC;

	if (k->gw->outbox != NULL)
		(void)s3_jobs_run(&k->gw->pool.jobs, start_job, k->gw, "", 0);
	pthread_mutex_lock(&k->lock);
	while (!k->stop) {
		struct timespec until;

		clock_gettime(CLOCK_MONOTONIC, &until);
		until.tv_sec += TICK_S;
		pthread_cond_clockwait(&k->wake, &k->lock, CLOCK_MONOTONIC, &until);
		if (k->stop)
			break;
		pthread_mutex_unlock(&k->lock);
		if (plat_now_ns() >= next_ns) {
			next_ns = plat_now_ns() + k->interval_s * NSEC_PER_SEC;
			(void)s3_jobs_run(&k->gw->pool.jobs, pass_job, k, "", 0);
		}
		s3_outbox_tidy(k->gw->outbox);
		s3_pool_tidy(&k->gw->pool);
		pthread_mutex_lock(&k->lock);
	}
	pthread_mutex_unlock(&k->lock);
	return NULL;
}

int
s3_keeper_start(struct s3_keeper *k, struct s3_gateway *gw, uint32_t interval_s)
{
	*k = (struct s3_keeper){.gw = gw, .interval_s = interval_s};
	pthread_mutex_init(&k->lock, NULL);
	pthread_cond_init(&k->wake, NULL);
	return pthread_create(&k->thread, NULL, keep, k);
}

void
s3_keeper_stop(struct s3_keeper *k)
{
	pthread_mutex_lock(&k->lock);
	k->stop = true;
	pthread_cond_signal(&k->wake);
	pthread_mutex_unlock(&k->lock);
	pthread_join(k->thread, NULL);
	s3_outbox_hurry(k->gw->outbox);
	s3_jobs_finish(&k->gw->pool.jobs);
	s3_outbox_flush(k->gw->outbox);
	pthread_cond_destroy(&k->wake);
	pthread_mutex_destroy(&k->lock);
}
