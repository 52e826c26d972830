/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Facilities and kinds of debug messages that programs name themselves. A facility whose level was never set has the one of
 * libdaos's own, "client". Names are compared without case.
 *
 * Invariants, checked by facilities_check_invariants():
 *  1. Every change is made under the lock, and ends with unlock_changed(). After that, d_log_xst and d_dbglog_data hold the
 *     settings that d_log_check() uses, and no cache has an older answer.
 *  2. d_log_check() takes no lock, so a facility is never moved or removed.
 *
 * facilities() in tests/unit/compat/gurt/gurt_test.c covers the effect of changes on d_log_check().
 */
#include <assert.h>
#include <pthread.h>
#include <strings.h>
#include <daos/debug.h>
#include "base/invariants.h"
#include "compat/gurt/gurt_wrap.h"

#define FAC_NR     64
#define GROUP_NR   32
#define BIT_NR     16 /* The number of bits in DLOG_DBG. */
#define NAME_BYTES 32

static struct dlog_fac facs[FAC_NR] = {{(char *)"misc", (char *)"misc", DLOG_ERR, true}};
static struct {
	char name[NAME_BYTES], lname[NAME_BYTES];
	int  level; /* A DLOG_* level, or 0 for the level of "client". */
} fac_own[FAC_NR];

struct d_log_xstate d_log_xst = {.dlog_facs = facs, .fac_cnt = 1};
struct d_debug_data d_dbglog_data = {.dd_mask = DLOG_DBG, .dd_prio_err = DLOG_EMERG};

/** The kinds of debug messages, indexed by their bit. A free entry has no name. */
static struct d_debug_bit kinds[BIT_NR];
static struct {
	char     name[NAME_BYTES], lname[NAME_BYTES];
	d_dbug_t bit;
} kind_own[BIT_NR];
static d_dbug_t           library_bits; /* The library's own bits, which are never freed. */
static struct d_debug_grp groups[GROUP_NR];
static char               group_names[GROUP_NR][NAME_BYTES];

int gurt_log_cache[] = {_D_LOG_KINDS(_D_LOG_INITIALIZE_FIELD, , DAOS_FOREACH_DB)};
static struct cache {
	int          *answers;
	int           nr;
	struct cache *next;
} library_cache = {gurt_log_cache, ARRAY_SIZE(gurt_log_cache), NULL}, *caches = &library_cache;

static int             client_level = DLOG_ERR;
static bool            disabled;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/** The caller holds the lock. This uses assert(), because a failing D_ASSERT of <gurt/debug.h> would log and take the lock. */
static void
facilities_check_invariants(void)
{
	assert(d_log_xst.dlog_facs == facs && d_log_xst.fac_cnt >= 1 && d_log_xst.fac_cnt <= FAC_NR);
	for (int i = 0; i < d_log_xst.fac_cnt; i++)
		assert(facs[i].fac_mask != 0 && (i == 0 || facs[i].fac_aname == fac_own[i].name));
}

/** Applies a change to the masks and caches, and releases the lock (invariant 1). */
static void
unlock_changed(void)
{
	for (int i = 0; i < d_log_xst.fac_cnt; i++) {
		int level = fac_own[i].level != 0 ? fac_own[i].level : client_level;

		if (level < DLOG_INFO)
			level &= (int)d_dbglog_data.dd_mask;
		facs[i].fac_mask = level != 0 ? level : DLOG_INFO;
	}
	d_dbglog_data.dbg_bit_cnt = d_dbglog_data.dbg_grp_cnt = 0;
	for (int i = 0; i < BIT_NR; i++)
		d_dbglog_data.dbg_bit_cnt += kinds[i].db_name != NULL;
	for (int i = 0; i < GROUP_NR; i++)
		d_dbglog_data.dbg_grp_cnt += groups[i].dg_name != NULL;
	for (struct cache *cache = caches; cache != NULL; cache = cache->next)
		for (int i = 0; i < cache->nr; i++)
			__atomic_store_n(&cache->answers[i], (int)DLOG_UNINIT, __ATOMIC_RELAXED);
	D_CHECK_INVARIANTS(facilities_check_invariants());
	pthread_mutex_unlock(&lock);
}

int
d_log_check(int flags)
{
	int                    nr = flags & DLOG_FACMASK, prio = flags & DLOG_PRIMASK;
	const struct dlog_fac *fac = &facs[nr < d_log_xst.fac_cnt ? nr : 0];

	if (disabled || (!fac->is_enabled && prio < DLOG_ERR))
		return 0;
	return (prio >= DLOG_INFO ? prio >= fac->fac_mask : (prio & fac->fac_mask) != 0) ? flags : 0;
}

int
d_log_check_keep(int *kept, int flags)
{
	int answer;

	pthread_mutex_lock(&lock); /* The lock prevents storing an answer after a change has outdated it. */
	answer = d_log_check(flags);
	__atomic_store_n(kept, answer, __ATOMIC_RELAXED);
	pthread_mutex_unlock(&lock);
	return answer;
}

void
d_log_add_cache(int *cache, int nr)
{
	struct cache *added = malloc(sizeof(*added));

	pthread_mutex_lock(&lock);
	if (added != NULL) { /* Without memory, the cache keeps its first answers. */
		*added = (struct cache){.answers = cache, .nr = cache == NULL ? 0 : nr, .next = caches};
		caches = added;
	}
	unlock_changed();
}

static bool
name_is(const char *name, const char *text, size_t len)
{
	return name != NULL && strlen(name) == len && strncasecmp(name, text, len) == 0;
}

/* ---- levels ---- */

/** Returns the priority with a given name, or 0 if there is none. */
static int
level_of(const char *name, size_t len)
{
#define LEVEL(id, name, lname, mask, arg) {(char *)#name, mask, sizeof(#name)},
	static const struct d_debug_priority levels[] = {
		D_FOREACH_PRIO_MASK(LEVEL, ) LEVEL(, error, , DLOG_ERR, ) LEVEL(, warning, , DLOG_WARN, )
			LEVEL(, emerg, , DLOG_EMERG, ) LEVEL(, dbug, , DLOG_DBG, )};
#undef LEVEL

	for (size_t i = 0; i < ARRAY_SIZE(levels); i++)
		if (name_is(levels[i].dd_name, name, len))
			return (int)levels[i].dd_prio;
	return 0;
}

static bool
fac_is(int nr, const char *text, size_t len)
{
	return name_is(facs[nr].fac_aname, text, len) || name_is(facs[nr].fac_lname, text, len);
}

/** Applies a list such as "ERR,mine=DEBUG" to facility @nr. The last matching entry wins. The caller holds the lock. */
static void
take_masks(int nr, const char *masks)
{
	while (masks != NULL && *masks != '\0') {
		size_t      len = strcspn(masks, ",");
		const char *equals = memchr(masks, '=', len);
		size_t      name_len = equals != NULL ? (size_t)(equals - masks) : 0;
		int         level = equals != NULL ? level_of(equals + 1, len - name_len - 1) : 0;

		if (equals == NULL && level_of(masks, len) != 0)
			fac_own[nr].level = 0;
		else if (level != 0 && fac_is(nr, masks, name_len))
			fac_own[nr].level = level;
		masks += len + (masks[len] == ',');
	}
}

/**
 * Applies D_LOG_MASK and DD_SUBSYS to facility @nr. For the library's facility, the level of "client" already reflects DD_SUBSYS.
 * The caller holds the lock.
 */
static void
take_environment(int nr)
{
	const char *list = getenv(DD_FAC_ENV);

	take_masks(nr, getenv(D_LOG_MASK_ENV));
	facs[nr].is_enabled = nr == 0 || list == NULL || *list == '\0';
	while (!facs[nr].is_enabled && *list != '\0') {
		size_t len = strcspn(list, DD_SEP);

		facs[nr].is_enabled = name_is(DD_FAC_ALL, list, len) || fac_is(nr, list, len);
		list += len + (list[len] != '\0');
	}
}

void
gurt_facilities_set(const char *masks)
{
	pthread_mutex_lock(&lock);
	for (int i = 0; i < d_log_xst.fac_cnt; i++)
		take_masks(i, masks);
	unlock_changed();
}

int
d_log_allocfacility(const char *aname, const char *lname)
{
	int nr;

	pthread_mutex_lock(&lock);
	nr = d_log_xst.fac_cnt < FAC_NR ? d_log_xst.fac_cnt : -1;
	if (nr >= 0) {
		snprintf(fac_own[nr].name, NAME_BYTES, "%s", aname != NULL ? aname : "");
		snprintf(fac_own[nr].lname, NAME_BYTES, "%s", lname != NULL ? lname : "");
		facs[nr] = (struct dlog_fac){.fac_aname = fac_own[nr].name, .fac_lname = fac_own[nr].lname};
		take_environment(nr);
		d_log_xst.fac_cnt++;
	}
	unlock_changed();
	return nr;
}

int
d_init_log_facility(int *fac, const char *aname, const char *lname)
{
	int nr = d_log_allocfacility(aname, lname);

	if (nr < 0)
		return -DER_UNINIT;
	*fac = nr;
	return 0;
}

int
d_log_setlogmask(int facility, int mask)
{
	int rc = -1;

	pthread_mutex_lock(&lock);
	if (facility >= 0 && facility < d_log_xst.fac_cnt) {
		fac_own[facility].level = mask & DLOG_PRIMASK;
		rc = 0;
	}
	unlock_changed();
	return rc;
}

void
d_log_disable_logging(void)
{
	pthread_mutex_lock(&lock);
	disabled = true;
	unlock_changed();
}

/* ---- kinds of debug messages; static functions want the lock ---- */

static bool
name_fits(const char *name)
{
	return name != NULL && name[0] != '\0' && strlen(name) < NAME_BYTES;
}

static struct d_debug_bit *
kind_find(const char *text, size_t len)
{
	for (size_t i = 0; i < BIT_NR; i++)
		if (name_is(kinds[i].db_name, text, len) || name_is(kinds[i].db_lname, text, len))
			return &kinds[i];
	return NULL;
}

static struct d_debug_grp *
group_find(const char *text, size_t len)
{
	for (size_t i = 0; i < GROUP_NR; i++)
		if (name_is(groups[i].dg_name, text, len))
			return &groups[i];
	return NULL;
}

/** Returns the debug bits of a kind or a group, or 0 if the name is unknown. */
static d_dbug_t
bits_of(const char *text, size_t len)
{
	const struct d_debug_bit *kind = kind_find(text, len);
	const struct d_debug_grp *group = group_find(text, len);

	if (name_is(DB_ALL_BITS, text, len))
		return DLOG_DBG;
	if (kind != NULL)
		return *kind->db_bit;
	return group != NULL ? group->dg_mask : 0;
}

static void
kind_set(int nr, const char *name, const char *lname)
{
	snprintf(kind_own[nr].name, NAME_BYTES, "%s", name);
	snprintf(kind_own[nr].lname, NAME_BYTES, "%s", name_fits(lname) ? lname : name);
	kind_own[nr].bit = (d_dbug_t)1 << (DLOG_DPRISHIFT + nr);
	kinds[nr] = (struct d_debug_bit){&kind_own[nr].bit, kind_own[nr].name, kind_own[nr].lname, strlen(kind_own[nr].name) + 1,
					 strlen(kind_own[nr].lname) + 1};
}

/** Sets the debug mask from a list such as "io,net". A list without a known name changes nothing. */
static void
take_kinds(const char *list)
{
	d_dbug_t mask = 0;

	while (list != NULL && *list != '\0') {
		size_t len = strcspn(list, DD_SEP);

		mask |= bits_of(list, len);
		list += len + (list[len] != '\0');
	}
	if (mask != 0)
		d_dbglog_data.dd_mask = mask;
}

int
d_log_getdbgbit(d_dbug_t *dbgbit, char *bitname)
{
	d_dbug_t bits;

	if (bitname == NULL)
		return 0;
	pthread_mutex_lock(&lock);
	bits = bits_of(bitname, strlen(bitname));
	pthread_mutex_unlock(&lock);
	if (bits != 0)
		*dbgbit = bits;
	return bits != 0 ? 0 : -1;
}

int
d_log_dbg_bit_alloc(d_dbug_t *dbgbit, char *name, char *lname)
{
	d_dbug_t bits;

	if (dbgbit == NULL || !name_fits(name))
		return -1;
	pthread_mutex_lock(&lock);
	bits = bits_of(name, strlen(name));
	for (int nr = BIT_NR - 1; bits == 0 && nr >= 0; nr--) {
		if (kinds[nr].db_name == NULL) {
			kind_set(nr, name, lname);
			bits = *kinds[nr].db_bit;
		}
	}
	unlock_changed();
	if (bits != 0)
		*dbgbit = bits;
	return bits != 0 ? 0 : -1;
}

int
d_log_dbg_bit_dealloc(char *name)
{
	struct d_debug_bit *kind;

	if (!name_fits(name))
		return -1;
	pthread_mutex_lock(&lock);
	kind = kind_find(name, strlen(name));
	if (kind != NULL && (*kind->db_bit & library_bits) == 0)
		*kind = (struct d_debug_bit){0};
	unlock_changed();
	return kind != NULL || strcasecmp(name, DB_ALL_BITS) == 0 ? 0 : -1;
}

int
d_log_dbg_grp_alloc(d_dbug_t dbgmask, char *grpname, uint32_t flags)
{
	struct d_debug_grp *group;

	if (dbgmask == 0 || !name_fits(grpname))
		return -1;
	pthread_mutex_lock(&lock);
	group = group_find(grpname, strlen(grpname));
	for (size_t i = 0; group == NULL && i < GROUP_NR; i++) {
		if (groups[i].dg_name == NULL) {
			group = &groups[i];
			*group = (struct d_debug_grp){strcpy(group_names[i], grpname), strlen(grpname) + 1, 0};
		}
	}
	if (group != NULL)
		group->dg_mask = dbgmask;
	if (group != NULL && (flags & D_LOG_SET_AS_DEFAULT) && getenv(DD_MASK_ENV) == NULL)
		d_dbglog_data.dd_mask = dbgmask;
	unlock_changed();
	return group != NULL ? 0 : -1;
}

int
d_log_dbg_grp_dealloc(char *grpname)
{
	struct d_debug_grp *group;

	if (!name_fits(grpname))
		return -1;
	pthread_mutex_lock(&lock);
	group = group_find(grpname, strlen(grpname));
	if (group != NULL)
		*group = (struct d_debug_grp){0};
	unlock_changed();
	return group != NULL ? 0 : -1;
}

void
d_log_sync_mask_ex(const char *log_mask, const char *dd_mask)
{
	if (log_mask != NULL)
		(void)d_log_setmasks(log_mask, -1);
	pthread_mutex_lock(&lock);
	take_kinds(dd_mask);
	unlock_changed();
}

void
d_log_sync_mask(void)
{
	d_log_sync_mask_ex(getenv(D_LOG_MASK_ENV), getenv(DD_MASK_ENV));
}

/* ---- the library's log ---- */

void
gurt_facilities_follow(bool open, int client_prio, int stderr_prio, const char *host)
{
	pthread_mutex_lock(&lock);
	if (open && d_log_xst.tag == NULL) {
		take_kinds(getenv(DD_MASK_ENV));
		for (int i = 0; i < d_log_xst.fac_cnt; i++)
			take_environment(i);
	}
	d_log_xst.tag = open ? (char *)"DAOS" : NULL;
	d_log_xst.nodename = (char *)host;
	d_dbglog_data.dd_prio_err = stderr_prio == 0 ? DLOG_DBG : (d_dbug_t)stderr_prio << DLOG_PRISHIFT;
	client_level = client_prio == 0 ? DLOG_DBG : client_prio << DLOG_PRISHIFT;
	unlock_changed();
}

static __attribute__((constructor)) void
facilities_init(void)
{
#define KIND(id, name, lname, mask, arg) {#name, #lname, mask},
	static const struct {
		const char *name, *lname;
		d_dbug_t    bit;
	} library[] = {D_FOREACH_GURT_DB(KIND, ) DAOS_FOREACH_DB(KIND, )};
#undef KIND

	if (d_log_xst.dlog_facs !=
	    facs) /* The program has both libdaos and libdaos_embed, and the exported state is the other's. */
		return;
	pthread_mutex_lock(&lock);
	for (size_t i = 0; i < ARRAY_SIZE(library); i++) {
		if (library[i].bit != DLOG_DBG) {
			kind_set(__builtin_ctzll(library[i].bit) - DLOG_DPRISHIFT, library[i].name, library[i].lname);
			library_bits |= library[i].bit;
		}
	}
	unlock_changed();
	gurt_log_watch();
}

/* ---- the log as a whole ---- */

int
d_log_open(char *tag, int maxfac_hint, int default_mask, int stderr_mask, char *logfile, int flags, d_log_id_cb_t id_cb)
{
	(void)tag;
	(void)maxfac_hint;
	(void)stderr_mask;
	(void)flags;
	(void)id_cb;
	if (logfile != NULL && setenv(D_LOG_FILE_ENV, logfile, 1) != 0)
		return -1;
	if (d_log_init() != 0)
		return -1;
	if (getenv(D_LOG_MASK_ENV) == NULL && default_mask != 0)
		(void)d_log_setlogmask(0, default_mask);
	return 0;
}

int
d_log_init_adv(char *log_tag, char *log_file, unsigned int flavor, d_dbug_t def_mask, d_dbug_t err_mask, d_log_id_cb_t id_cb)
{
	return d_log_open(log_tag, 0, (int)def_mask, (int)err_mask, log_file, (int)flavor, id_cb);
}

void
d_log_close(void)
{
	d_log_fini();
}

void
d_log_rank_setup(int rank)
{
	(void)rank; /* The log identifies processes by their IDs. */
}

void
d_log_reset(void)
{
	/* The log has no state for each thread. */
}

int
daos_debug_init_ex(char *logfile, d_dbug_t logmask)
{
	return d_log_open(NULL, 0, (int)logmask, 0, logfile, 0, NULL) == 0 ? 0 : -DER_UNINIT;
}

int
daos_debug_init(char *logfile)
{
	return daos_debug_init_ex(logfile, 0);
}

void
daos_debug_fini(void)
{
	d_log_fini();
}

void
daos_debug_set_id_cb(d_log_id_cb_t id_cb)
{
	(void)id_cb;
}
