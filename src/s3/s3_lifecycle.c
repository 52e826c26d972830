/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_lifecycle.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"
#include "s3/s3_commit.h"
#include "s3/s3_recover.h"
#include "s3/s3_rule.h"
#include "s3/s3_upload.h"

#define DAY_S     86400
#define BUCKET_WAIT_S 60u /* a pass goes on to the next bucket after that time */
#define TICK_S    1
#define LEFT_S    DAY_S /* what a request that broke off left behind is that old */
#define REMOVE_AT 1000u /* objects between two looks at the bucket */

/* ---- which objects ---- */

/** @days 0: never. */
static bool
have_passed(uint64_t days, time_t since, time_t now)
{
	return days > 0 && now - since >= (time_t)days * DAY_S;
}

static bool
is_expired(const struct s3_rule *rule, time_t stored, time_t now)
{
	time_t when;

	return s3_rule_expiry(rule, stored, &when) && now >= when;
}

/** One rule's pass over a bucket. It lists a batch of what is due, and then removes it. */
struct sweep {
	struct s3_pool       *pool;
	struct s3_bucket     *b;
	const json_t         *lifecycle; /**< the document that has the rule */
	const struct s3_rule *rule;
	time_t                now;
	json_t               *due; /**< [[key, version or null, inode number]] */
	/* Of the key that is being listed. */
	const char *key;
	time_t      newer;         /**< when the version before was stored, which made the next one noncurrent */
	uint64_t    noncurrent_nr; /**< so far */
	uint64_t    content_nr;    /**< those of them that the filter selects and that are not delete markers */
	json_t     *mark;          /**< as in @due, if the newest version is a delete marker */
};

static json_t *
due_entry(const struct sweep *s, const char *id, const struct s3_object *obj)
{
	return json_pack("[s, s?, I]", s->key, id, (json_int_t)obj->st.st_ino);
}

static int
look_at_version(void *arg, const struct s3_object *obj, bool newest)
{
	struct sweep *s = arg;
	time_t        since = s->newer;

	s->newer = obj->st.st_mtim.tv_sec;
	s->noncurrent_nr += !newest;
	if (!s3_rule_selects(s->rule, (uint64_t)obj->st.st_size, json_object_get(obj->meta, "tags")))
		return 0;
	if (newest && s3_version_is_mark(obj))
		s->mark = due_entry(s, s3_version_of(obj), obj);
	else if (newest && is_expired(s->rule, obj->st.st_mtim.tv_sec, s->now))
		json_array_append_new(s->due, due_entry(s, NULL, obj));
	if (newest)
		return 0;
	/* Delete markers do not count towards the versions to keep: the user wants that many contents. */
	s->content_nr += !s3_version_is_mark(obj);
	if (s->content_nr + s3_version_is_mark(obj) > s->rule->noncurrent_kept &&
	    have_passed(s->rule->noncurrent_days, since, s->now))
		json_array_append_new(s->due, due_entry(s, s3_version_of(obj), obj));
	return 0;
}

static int
look_at(void *arg, const struct s3_list_item *item)
{
	struct sweep *s = arg;
	int           rc;

	if (item->folder)
		return 0;
	s->key = item->key;
	s->newer = s->now;
	s->noncurrent_nr = s->content_nr = 0;
	s->mark = NULL;
	rc = s3_version_each(s->b, item, look_at_version, s);
	if (rc == 0 && s->rule->expire_markers && s->mark != NULL && s->noncurrent_nr == 0)
		json_array_append(s->due, s->mark);
	json_decref(s->mark);
	return json_array_size(s->due) >= REMOVE_AT ? S3_LIST_STOP : 0;
}

/* ---- removing ---- */

/** Only the file that was listed is due: a client may have stored another one at its key since. */
static enum s3_code
is_listed_file(void *entry, const struct s3_object *obj)
{
	return obj != NULL && obj->st.st_ino == (ino_t)json_integer_value(json_array_get(entry, 2)) ? S3_OK
												    : S3_PRECONDITION_FAILED;
}

static void
remove_entry(struct s3_bucket *b, json_t *entry)
{
	struct s3_change change = {
		.b = b,
		.key = json_string_value(json_array_get(entry, 0)),
		.version = json_string_value(json_array_get(entry, 1)),
		.condition = is_listed_file,
		.arg = entry,
		.noncurrent_only = true,
	};

	(void)!s3_commit_delete(&change);
}

/** false: the owner has changed the rules meanwhile. */
static bool
remove_due(struct sweep *s)
{
	json_t *entry;
	size_t  i;

	json_array_foreach(s->due, i, entry) {
		json_t *config = s3_bucket_refresh(s->pool, s->b) ? s3_bucket_config(s->pool, s->b) : NULL;
		bool    same = json_equal(json_object_get(config, "lifecycle"), s->lifecycle);

		if (same)
			remove_entry(s->b, entry);
		json_decref(config);
		if (!same)
			return false;
	}
	return true;
}

static void
abort_uploads(const struct sweep *s)
{
	json_t *list, *u;
	size_t  i;
	time_t  began;

	if (s->rule->abort_days == 0 || s3_upload_list(s->b, &list) != 0)
		return;
	json_array_foreach(list, i, u)
		if (strncmp(json_string_value(json_object_get(u, "key")), s->rule->prefix, strlen(s->rule->prefix)) == 0 &&
		    s3_time_parse(json_string_value(json_object_get(u, "created")), &began) &&
		    have_passed(s->rule->abort_days, began, s->now))
			(void)s3_upload_remove(s->b, json_string_value(json_object_get(u, "id")));
	json_decref(list);
}

static void
apply_rule(struct sweep *s)
{
	char                after[S3_KEY_MAX + 1] = "";
	const char         *prefix = s->rule->prefix;
	struct s3_list_args args = {.prefix = prefix, .delimiter = "", .after = after, .max = UINT32_MAX, .versions = true};
	bool                more = true;

	abort_uploads(s);
	while (more) {
		const char *last;

		s->due = json_array();
		if (s3_list(s->b, &args, look_at, s, &more) != 0)
			more = false;
		last = json_string_value(json_array_get(json_array_get(s->due, json_array_size(s->due) - 1), 0));
		more = remove_due(s) && more && last != NULL;
		if (more)
			snprintf(after, sizeof(after), "%s", last);
		json_decref(s->due);
	}
}

/** Earlier releases stored rules that are refused today. These delete nothing. */
static void
apply_rules(struct s3_pool *pool, struct s3_bucket *b, time_t now)
{
	json_t        *config = s3_bucket_config(pool, b);
	struct s3_rule rule;
	struct sweep   s = {.pool = pool, .b = b, .lifecycle = json_object_get(config, "lifecycle"), .rule = &rule, .now = now};
	struct s3_xml *doc = s3_xml_read(json_string_value(s.lifecycle), json_string_length(s.lifecycle), "LifecycleConfiguration");
	char           why[256];
	unsigned       nr = 0;

	for (const struct s3_xml *x = s3_xml_child(doc, "Rule"); x != NULL; x = s3_xml_next(x)) {
		nr++;
		if (!s3_rule_read(x, &rule, why, sizeof(why)))
			fprintf(stderr, "daos_s3: bucket %s: lifecycle rule %u is not applied: %s. Put the lifecycle again\n",
				b->name, nr, why);
		else if (rule.enabled)
			apply_rule(&s);
	}
	s3_xml_free(doc);
	json_decref(config);
}

/* ---- the threads ---- */

static void
bucket_job(void *pool, const char *name)
{
	time_t            now = time(NULL);
	struct s3_bucket *b;
	json_t           *config;

	if (s3_bucket_get(pool, name, &b) != S3_OK)
		return;
	config = s3_bucket_config(pool, b);
	s3_recover_and_clean(b, config, now - LEFT_S);
	json_decref(config);
	apply_rules(pool, b, now);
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
		(void)s3_jobs_run(&pool->jobs, bucket_job, pool, json_string_value(json_object_get(one, "name")),
				  MIN_OF(k->interval_s, BUCKET_WAIT_S));
	json_decref(list);
}

static void *
keep(void *arg)
{
	struct s3_keeper *k = arg;
	uint64_t          next_ns = plat_now_ns() + k->interval_s * NSEC_PER_SEC;

	pthread_mutex_lock(&k->lock);
	while (!k->stop) {
		struct timespec until;

		clock_gettime(CLOCK_REALTIME, &until);
		until.tv_sec += TICK_S;
		pthread_cond_timedwait(&k->wake, &k->lock, &until);
		if (k->stop)
			break;
		pthread_mutex_unlock(&k->lock);
		if (plat_now_ns() >= next_ns) {
			next_ns = plat_now_ns() + k->interval_s * NSEC_PER_SEC;
			(void)s3_jobs_run(&k->gw->pool.jobs, pass_job, k, "", 0);
		}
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
	s3_jobs_finish(&k->gw->pool.jobs);
	pthread_cond_destroy(&k->wake);
	pthread_mutex_destroy(&k->lock);
}
