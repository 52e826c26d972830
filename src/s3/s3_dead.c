/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "s3/s3_dead.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "platform/platform.h"

#define KEEP_S      30 /* how long a dead file stays, and a pin counts; the rest is a margin for clocks and slow requests */
#define PIN_EVERY_S 5
#define REAP_WAIT_S 1 /* for the pass over one bucket; pins must not wait much longer */

/* The name of a dead file or a pin is its kind, the inode number, and the time until which it stays. */
#define KIND_FILE   "file-"
#define KIND_PIN    "pin-"
#define NAME_FORMAT "%s%016" PRIx64 "-%016" PRIx64

struct s3_pin {
	d_list_t          link;
	struct s3_bucket *b;
	ino_t             ino;
	uint64_t          due_ns;
};

struct s3_reaper {
	struct s3_pool *pool;
	pthread_t       thread;
	pthread_mutex_t lock; /**< of what follows; taken before the lock of the pool */
	pthread_cond_t  wake;
	bool            stops;
	d_list_t        pins; /**< in the order in which they are due */
	json_t         *due;  /**< for each bucket that has dead files or pins, the time of its next pass */
};

static void
make_name(char ret_name[DFS_MAX_NAME + 1], const char *kind, ino_t ino)
{
	snprintf(ret_name, DFS_MAX_NAME + 1, NAME_FORMAT, kind, (uint64_t)ino, (uint64_t)time(NULL) + KEEP_S);
}

int
s3_dead_add(struct s3_bucket *b, struct dfs_txn *txn, dfs_obj_t *dir, const struct s3_object *obj, dfs_obj_t **dead_dir)
{
	char name[DFS_MAX_NAME + 1];
	int  rc = *dead_dir != NULL ? 0 : s3_bucket_hidden(b, "dead", true, dead_dir);

	make_name(name, KIND_FILE, obj->st.st_ino);
	return rc != 0 ? rc : dfs_txn_retire(txn, dir, &obj->item, *dead_dir, name);
}

static void
schedule_pass(struct s3_reaper *r, const char *bucket)
{
	pthread_mutex_lock(&r->lock);
	if (json_object_get(r->due, bucket) == NULL) /* without memory, the next lifecycle pass finds the files */
		json_object_set_new(r->due, bucket, json_integer(time(NULL) + KEEP_S + 1));
	pthread_mutex_unlock(&r->lock);
}

void
s3_dead_schedule(struct s3_bucket *b)
{
	schedule_pass(b->pool->reaper, b->name);
}

/* ---- pins ---- */

int
s3_pin_begin(struct s3_bucket *b, ino_t ino, struct s3_pin **ret_pin)
{
	struct s3_reaper *r = b->pool->reaper;
	struct s3_pin    *pin = malloc(sizeof(*pin));

	if (pin == NULL)
		return ENOMEM;
	*pin = (struct s3_pin){.b = b, .ino = ino, .due_ns = plat_now_ns() + PIN_EVERY_S * NSEC_PER_SEC};
	pthread_mutex_lock(&r->lock);
	d_list_add_tail(&pin->link, &r->pins);
	pthread_mutex_unlock(&r->lock);
	*ret_pin = pin;
	return 0;
}

void
s3_pin_end(struct s3_pin *pin)
{
	if (pin == NULL)
		return;
	pthread_mutex_lock(&pin->b->pool->reaper->lock);
	d_list_del(&pin->link);
	pthread_mutex_unlock(&pin->b->pool->reaper->lock);
	free(pin);
}

/** If this fails, the download ends with an error when its file is reaped. */
static void
store_pin(struct s3_bucket *b, ino_t ino)
{
	char       name[DFS_MAX_NAME + 1];
	dfs_obj_t *dir, *file;

	if (s3_bucket_hidden(b, "dead", true, &dir) != 0)
		return;
	make_name(name, KIND_PIN, ino);
	if (dfs_open(b->dfs, dir, name, S_IFREG | 0600, O_RDWR | O_CREAT | O_EXCL, 0, 0, NULL, &file) == 0)
		(void)dfs_release(file);
	(void)dfs_release(dir);
	s3_dead_schedule(b);
}

/** The caller holds the lock. */
static struct s3_pin *
find_due_pin(struct s3_reaper *r, const char *bucket, uint64_t now_ns)
{
	struct s3_pin *pin;

	d_list_for_each(pin, &r->pins, link) {
		if (pin->due_ns > now_ns)
			break;
		if (strcmp(pin->b->name, bucket) == 0)
			return pin;
	}
	return NULL;
}

static void
pin_job(void *reaper, const char *bucket)
{
	struct s3_reaper *r = reaper;
	uint64_t          now_ns = plat_now_ns();
	struct s3_pin    *pin;

	pthread_mutex_lock(&r->lock);
	while ((pin = find_due_pin(r, bucket, now_ns)) != NULL) {
		struct s3_bucket *b = s3_bucket_hold(r->pool, pin->b);
		ino_t             ino = pin->ino;

		pin->due_ns = plat_now_ns() + PIN_EVERY_S * NSEC_PER_SEC;
		d_list_del(&pin->link);
		d_list_add_tail(&pin->link, &r->pins);
		pthread_mutex_unlock(&r->lock);
		store_pin(b, ino);
		s3_bucket_put_idle(r->pool, b);
		pthread_mutex_lock(&r->lock);
	}
	pthread_mutex_unlock(&r->lock);
}

static void
store_due_pins(struct s3_reaper *r)
{
	uint64_t       now_ns = plat_now_ns();
	json_t        *buckets = json_object(), *unused;
	const char    *name;
	struct s3_pin *pin;

	pthread_mutex_lock(&r->lock);
	d_list_for_each(pin, &r->pins, link)
		if (pin->due_ns <= now_ns)
			json_object_set_new(buckets, pin->b->name, json_true());
	pthread_mutex_unlock(&r->lock);
	json_object_foreach(buckets, name, unused)
		(void)s3_jobs_run(&r->pool->jobs, pin_job, r, name, 0);
	json_decref(buckets);
}

/* ---- reaping ---- */

/** One pass over the directory of dead files. */
struct reaping {
	struct s3_bucket    *b;
	dfs_obj_t           *dir;
	enum s3_reap_urgency urgency;
	uint64_t             now;
	json_t              *pinned; /**< has a member for each inode number, in hexadecimal */
	uint32_t             removed_nr, left_nr;
};

static int
reap_name(void *arg, const char *name, mode_t type)
{
	struct reaping *p = arg;
	bool            is_pin = strncmp(name, KIND_PIN, strlen(KIND_PIN)) == 0, stays;
	const char     *numbers = name + strlen(is_pin ? KIND_PIN : KIND_FILE), *dash = strchr(numbers, '-');
	size_t          ino_len = dash == NULL ? 0 : (size_t)(dash - numbers);

	if (dash == NULL)
		return 0; /* no gateway has made this name */
	stays = strtoull(dash + 1, NULL, 16) >= p->now && (is_pin || p->urgency == S3_REAP_DUE);
	if (is_pin && stays && json_object_setn_new_nocheck(p->pinned, numbers, ino_len, json_true()) != 0)
		return ENOMEM;
	if (!is_pin && json_object_getn(p->pinned, numbers, ino_len) != NULL)
		stays = true;
	if (stays || dfs_remove(p->b->dfs, p->dir, name, false, NULL) != 0)
		p->left_nr++;
	else
		p->removed_nr += !is_pin;
	return 0;
}

uint32_t
s3_dead_reap(struct s3_bucket *b, enum s3_reap_urgency urgency)
{
	struct reaping p = {.b = b, .urgency = urgency, .now = (uint64_t)time(NULL)};
	int            rc = s3_bucket_hidden(b, "dead", false, &p.dir);

	if (rc != 0)
		return 0;
	p.pinned = json_object(); /* below, "g" sorts behind all hexadecimal digits */
	rc = p.pinned == NULL ? ENOMEM : s3_dir_each(p.dir, KIND_PIN, KIND_PIN "g", reap_name, &p);
	if (rc == 0)
		rc = s3_dir_each(p.dir, KIND_FILE, KIND_FILE "g", reap_name, &p);
	json_decref(p.pinned);
	(void)dfs_release(p.dir);
	if (rc != 0 || p.left_nr > 0)
		s3_dead_schedule(b);
	return p.removed_nr;
}

/* ---- the thread ---- */

/** Takes a bucket whose pass is due off the schedule. The caller holds the lock. */
static bool
take_due_bucket(struct s3_reaper *r, char ret_name[DAOS_PROP_MAX_LABEL_BUF_LEN])
{
	const char *name;
	json_t     *when;

	json_object_foreach(r->due, name, when) {
		if (json_integer_value(when) > time(NULL))
			continue;
		snprintf(ret_name, DAOS_PROP_MAX_LABEL_BUF_LEN, "%s", name);
		json_object_del(r->due, ret_name);
		return true;
	}
	return false;
}

static void
reap_job(void *pool, const char *name)
{
	struct s3_bucket *b;

	if (s3_bucket_get(pool, name, &b) != S3_OK)
		return;
	(void)s3_dead_reap(b, S3_REAP_DUE);
	s3_bucket_put_idle(pool, b);
}

static void *
reaper_main(void *arg)
{
	struct s3_reaper *r = arg;
	char              name[DAOS_PROP_MAX_LABEL_BUF_LEN];

	pthread_mutex_lock(&r->lock);
	while (!r->stops) {
		bool is_due = take_due_bucket(r, name);

		if (!is_due)
			pthread_cond_timedwait(&r->wake, &r->lock, &(struct timespec){.tv_sec = dfs_now().tv_sec + 2});
		pthread_mutex_unlock(&r->lock);
		store_due_pins(r);
		if (is_due && !s3_jobs_run(&r->pool->jobs, reap_job, r->pool, name, REAP_WAIT_S))
			schedule_pass(r, name);
		pthread_mutex_lock(&r->lock);
	}
	pthread_mutex_unlock(&r->lock);
	return NULL;
}

static void
reaper_free(struct s3_pool *p)
{
	json_decref(p->reaper->due);
	pthread_cond_destroy(&p->reaper->wake);
	pthread_mutex_destroy(&p->reaper->lock);
	free(p->reaper);
	p->reaper = NULL;
}

int
s3_reaper_start(struct s3_pool *p)
{
	struct s3_reaper *r = calloc(1, sizeof(*r));
	sigset_t          all, before;
	int               rc;

	if (r == NULL)
		return ENOMEM;
	p->reaper = r;
	r->pool = p;
	r->due = json_object();
	d_list_init(&r->pins);
	pthread_mutex_init(&r->lock, NULL);
	pthread_cond_init(&r->wake, NULL);
	sigfillset(&all); /* signals are for the main thread */
	pthread_sigmask(SIG_BLOCK, &all, &before);
	rc = r->due == NULL ? ENOMEM : pthread_create(&r->thread, NULL, reaper_main, r);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	if (rc != 0)
		reaper_free(p);
	return rc;
}

void
s3_reaper_stop(struct s3_pool *p)
{
	pthread_mutex_lock(&p->reaper->lock);
	p->reaper->stops = true;
	pthread_cond_signal(&p->reaper->wake);
	pthread_mutex_unlock(&p->reaper->lock);
	pthread_join(p->reaper->thread, NULL);
	reaper_free(p);
}
