/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Creating containers with a file system, and connecting by names. Mounts of one process made by
 * names share pool connections and container handles: a list of them, counted, under one lock.
 * As in public DAOS, a handle stays open after its last mount, for the next one: it is *cached*.
 * The list is the library's only state that is not reached through a handle, as daos_init()'s is.
 */
#include "dfs/dfs_internal.h"
#include "container/cont_client_eviction.h"
#include "dc/dc_call.h"
#include "dfs/dir/dfs_sorted.h"

#include <daos_creation.h>
#include "base/list.h"
#include "base/release.h"
#include "dfs/dfs_connect.h"

/* ---- creating ---- */

int
dfs_roots_make(daos_handle_t coh, const dfs_attr_t *attr, enum daos_otype_t root_type, struct daos_prop_co_roots *ret_roots)
{
	struct daos_prop_co_roots roots = {.cr_oids[0].hi = DFS_OID_HI_SUPER,
					   .cr_oids[1].hi = DFS_OID_HI_ROOT};
	daos_oclass_id_t          cid   = attr->da_dir_oclass_id;
	int                       rc;

	if (cid == OC_UNKNOWN)
		cid = attr->da_oclass_id;
	rc = daos_obj_generate_oid(coh, &roots.cr_oids[0], DAOS_OT_MULTI_HASHED, OC_UNKNOWN, 0, 0);
	if (rc == 0)
		rc = daos_obj_generate_oid(coh, &roots.cr_oids[1], root_type, cid, 0, 0);
	if (rc == 0)
		*ret_roots = roots;
	return daos_der2errno(rc);
}

int
dfs_roots_publish(daos_handle_t coh, const struct daos_prop_co_roots *roots)
{
	daos_prop_t *prop = daos_prop_alloc(1);
	int          rc;

	if (prop == NULL)
		return ENOMEM;
	prop->dpp_entries[0].dpe_type = DAOS_PROP_CO_ROOTS;
	rc = daos_prop_entry_set_ptr(&prop->dpp_entries[0], roots, sizeof(*roots));
	if (rc == 0)
		rc = daos_cont_set_prop(coh, prop, NULL);
	daos_prop_free(prop);
	return daos_der2errno(rc);
}

/** The properties a file system sets itself, and then the caller's others. */
static daos_prop_t *
props_make(daos_prop_t *given, const char *label)
{
	daos_prop_t *own = daos_prop_alloc(label == NULL ? 2 : 3), *all;
	int          rc  = 0;

	if (own == NULL)
		return NULL;
	own->dpp_entries[0].dpe_type = DAOS_PROP_CO_LAYOUT_TYPE;
	own->dpp_entries[0].dpe_val  = DAOS_PROP_CO_LAYOUT_POSIX;
	own->dpp_entries[1].dpe_type = DAOS_PROP_CO_LAYOUT_VER;
	own->dpp_entries[1].dpe_val  = DFS_LAYOUT_VERSION;
	if (label != NULL) {
		own->dpp_entries[2].dpe_type = DAOS_PROP_CO_LABEL;
		rc = daos_prop_entry_set_str(&own->dpp_entries[2], label, strlen(label));
	}
	if (rc != 0) {
		daos_prop_free(own);
		return NULL;
	}
	if (given == NULL)
		return own;
	all = daos_prop_merge(given, own);
	daos_prop_free(own);
	return all;
}

int
dfs_attr_check(const dfs_attr_t *given, dfs_attr_t *ret_attr)
{
	daos_oclass_hints_t file, dir;

	*ret_attr = given == NULL ? (dfs_attr_t){0} : *given;
	if (ret_attr->da_chunk_size == 0)
		ret_attr->da_chunk_size = DFS_DEFAULT_CHUNK_SIZE;
	if (ret_attr->da_mode != DFS_BALANCED)
		ret_attr->da_mode = DFS_RELAXED;
	if (memchr(ret_attr->da_hints, 0, sizeof(ret_attr->da_hints)) == NULL)
		return EINVAL;
	return dfs_hints_parse(ret_attr->da_hints, &file, &dir);
}

/** Writes an empty file system. *@ret_coh stays open, also after an error. */
static int
fill_container(const struct daos_cont_creation *creation, dfs_attr_t *attr, bool has_chunk_size, enum daos_otype_t root_type,
	       daos_handle_t *ret_coh)
{
	struct daos_prop_co_roots roots;
	unsigned                  features = dfs_attr_names_file_class(attr) ? 0 : dfs_default_features();
	int rc = daos_der2errno(daos_cont_open(creation->cc_poh, creation->cc_name, DAOS_COO_RW, ret_coh, NULL, NULL));

	if (rc == 0)
		rc = dfs_attr_choose(*ret_coh, has_chunk_size, attr);
	if (rc == 0)
		rc = dfs_roots_make(*ret_coh, attr, root_type, &roots);
	if (rc == 0)
		rc = dfs_super_create(*ret_coh, &roots, attr, features, false);
	return rc != 0 ? rc : dfs_roots_publish(*ret_coh, &roots);
}

/** After a success, the caller closes *@ret_coh and ends the creation. */
static int
creation_begin(daos_handle_t poh, const char *label, dfs_attr_t *given, enum daos_otype_t root_type,
	       struct daos_cont_creation *ret_creation, daos_handle_t *ret_coh)
{
	daos_prop_t *props;
	dfs_attr_t   attr;
	int          rc = dfs_attr_check(given, &attr);

	if (rc != 0)
		return rc;
	props = props_make(attr.da_props, label);
	if (props == NULL)
		return ENOMEM;
	rc = daos_der2errno(daos_cont_creation_begin(poh, props, ret_creation));
	daos_prop_free(props);
	if (rc != 0)
		return rc;
	*ret_coh = DAOS_HDL_INVAL;
	rc = fill_container(ret_creation, &attr, given != NULL && given->da_chunk_size != 0, root_type, ret_coh);
	if (rc != 0 && daos_handle_is_valid(*ret_coh))
		(void)daos_cont_close(*ret_coh, NULL);
	return rc != 0 ? daos_cont_creation_end(ret_creation, rc) : 0;
}

int
dfs_cont_creation_begin(daos_handle_t poh, const char *label, dfs_attr_t *attr, struct daos_cont_creation *creation)
{
	daos_handle_t coh;
	int           rc = creation_begin(poh, label, attr, DAOS_OT_MULTI_HASHED, creation, &coh);

	if (rc == 0)
		(void)daos_cont_close(coh, NULL);
	return rc;
}

static int
cont_create(daos_handle_t poh, const char *label, uuid_t *ret_uuid, dfs_attr_t *given, daos_handle_t *ret_coh, dfs_t **ret_dfs)
{
	struct daos_cont_creation creation;
	daos_handle_t             coh;
	dfs_t                    *dfs = NULL;
	int                       rc, end_rc;

	if (ret_dfs != NULL && ret_coh == NULL)
		return EINVAL; /* a mount needs its handle */
	rc = creation_begin(poh, label, given, DAOS_OT_MULTI_HASHED, &creation, &coh);
	if (rc != 0)
		return rc;
	if (ret_dfs != NULL)
		rc = dfs_mount(poh, coh, O_RDWR | DFS_BALANCED, &dfs);
	if (ret_coh == NULL) /* before others can see the container, which they may want to open exclusively */
		(void)daos_cont_close(coh, NULL);
	end_rc = daos_cont_creation_end(&creation, rc);
	if (end_rc != 0) {
		if (dfs != NULL)
			(void)dfs_umount(dfs);
		if (ret_coh != NULL)
			(void)daos_cont_close(coh, NULL);
		return rc != 0 ? rc : daos_der2errno(end_rc);
	}
	if (ret_uuid != NULL)
		uuid_copy(*ret_uuid, creation.cc_uuid);
	if (ret_coh != NULL)
		*ret_coh = coh;
	if (ret_dfs != NULL)
		*ret_dfs = dfs;
	return 0;
}

int
dfs_cont_create(daos_handle_t poh, uuid_t *uuid, dfs_attr_t *attr, daos_handle_t *coh, dfs_t **dfs)
{
	if (uuid == NULL)
		return EINVAL; /* it has no other name */
	return cont_create(poh, NULL, uuid, attr, coh, dfs);
}

int
dfs_cont_create_sorted(daos_handle_t poh, uuid_t *ret_uuid, daos_handle_t *ret_coh, dfs_t **ret_dfs)
{
	struct daos_cont_creation creation;
	int                       rc = creation_begin(poh, NULL, NULL, DAOS_OT_DKEY_LEXICAL, &creation, ret_coh);

	if (rc != 0)
		return rc;
	uuid_copy(*ret_uuid, creation.cc_uuid);
	rc = dfs_mount(poh, *ret_coh, O_RDWR | DFS_BALANCED, ret_dfs);
	if (rc == 0)
		return 0;
	(void)daos_cont_close(*ret_coh, NULL);
	return daos_cont_creation_end(&creation, rc);
}

int
dfs_cont_create_with_label(daos_handle_t poh, const char *label, dfs_attr_t *attr, uuid_t *uuid,
			   daos_handle_t *coh, dfs_t **dfs)
{
	return label == NULL ? EINVAL : cont_create(poh, label, uuid, attr, coh, dfs);
}

int
dfs_cont_set_owner(daos_handle_t coh, d_string_t user, uid_t uid, d_string_t group, gid_t gid)
{
	struct stat st  = {.st_uid = uid, .st_gid = gid};
	int         set = 0, rc = 0;
	dfs_t      *dfs;

	if (user != NULL && uid == (uid_t)-1)
		rc = daos_acl_principal_to_uid(user, &st.st_uid);
	if (rc == 0 && group != NULL && gid == (gid_t)-1)
		rc = daos_acl_principal_to_gid(group, &st.st_gid);
	if (rc == 0)
		rc = daos_cont_set_owner_no_check(coh, user, group, NULL);
	if (rc != 0)
		return daos_der2errno(rc);
	set = (user != NULL ? DFS_SET_ATTR_UID : 0) | (group != NULL ? DFS_SET_ATTR_GID : 0);
	rc = dfs_mount(DAOS_HDL_INVAL, coh, O_RDWR | DFS_BALANCED, &dfs);
	if (rc != 0)
		return rc;
	rc = dfs_osetattr(dfs, &dfs->root, &st, set);
	dfs_umount(dfs);
	return rc;
}

/* ---- connecting ---- */

/** A pool connection, or with a container a handle of that; counted. */
struct dfs_handles {
	d_list_t            link;
	struct dfs_handles *pool; /* of a container */
	daos_handle_t       hdl;
	uint32_t            ref_nr;
	pid_t               pid; /* who opened it: after fork() it is of no use to the child */
	bool                writable;
	bool                cached; /* the cache holds one of the references */
	char                name[DAOS_PROP_MAX_LABEL_BUF_LEN];
	char                sys[DAOS_SYS_NAME_MAX + 1];
};

static struct {
	pthread_mutex_t lock;
	d_list_t        handles;
	uint32_t        init_nr;
	uint64_t        unshared_nr; /* ended handles that were taken off the list */
} connections = {.lock = PTHREAD_MUTEX_INITIALIZER, .handles = D_LIST_HEAD_INIT(connections.handles)};

int
dfs_init(void)
{
	int rc = daos_der2errno(daos_init());

	if (rc != 0)
		return rc;
	pthread_mutex_lock(&connections.lock);
	connections.init_nr++;
	pthread_mutex_unlock(&connections.lock);
	return 0;
}

static void
handles_put(struct dfs_handles *h)
{
	struct dfs_handles *pool;

	if (h == NULL || --h->ref_nr > 0)
		return;
	pool = h->pool;
	d_list_del(&h->link);
	if (pool != NULL)
		daos_cont_close(h->hdl, NULL);
	else
		daos_pool_disconnect(h->hdl, NULL);
	free(h);
	handles_put(pool);
}

static void
handles_cache(struct dfs_handles *h)
{
	h->ref_nr += !h->cached;
	h->cached = true;
}

/** Removes @h from the cache. It is closed now, or with its last mount. */
static void
handles_uncache(struct dfs_handles *h)
{
	h->cached = false;
	handles_put(h);
}

/** A cached handle that this process opened; NULL: there is none. */
static struct dfs_handles *
cached_any(void)
{
	struct dfs_handles *h;

	d_list_for_each(h, &connections.handles, link)
		if (h->cached && h->pid == getpid())
			return h;
	return NULL;
}

static bool
handles_is_idle(const struct dfs_handles *h)
{
	return h->cached && h->ref_nr == 1 && h->pid == getpid();
}

/** A handle that only the cache holds, of a container of the pool; NULL: there is none. */
static struct dfs_handles *
idle_of_pool(const char *pool, const char *sys)
{
	struct dfs_handles *h;

	d_list_for_each(h, &connections.handles, link)
		if (handles_is_idle(h) && h->pool != NULL && strcmp(h->pool->name, pool) == 0 && strcmp(h->sys, sys ?: "") == 0)
			return h;
	return NULL;
}

/** Closes the containers of a pool that no mount uses. Returns whether there were any. */
static bool
idle_close(const char *pool, const char *sys)
{
	struct dfs_handles *h;
	bool                any = false;

	for (; (h = idle_of_pool(pool, sys)) != NULL; any = true)
		handles_uncache(h);
	return any;
}

int
dfs_fini(void)
{
	struct dfs_handles *h;
	int                 rc = 0;

	pthread_mutex_lock(&connections.lock);
	if (connections.init_nr == 0)
		rc = EINVAL;
	else
		connections.init_nr--;
	while (connections.init_nr == 0 && (h = cached_any()) != NULL)
		handles_uncache(h);
	pthread_mutex_unlock(&connections.lock);
	return rc == 0 ? daos_der2errno(daos_fini()) : rc;
}

bool
dfs_is_init(void)
{
	bool is_init;

	pthread_mutex_lock(&connections.lock);
	is_init = connections.init_nr > 0;
	pthread_mutex_unlock(&connections.lock);
	return is_init;
}

/** In no list, so no other mount finds them: they end with the process that shares them. */
int
dfs_handles_give(dfs_t *dfs, daos_handle_t poh, daos_handle_t coh)
{
	struct dfs_handles *pool = calloc(1, sizeof(*pool)), *cont = calloc(1, sizeof(*cont));

	if (pool == NULL || cont == NULL) {
		free(pool);
		free(cont);
		return ENOMEM;
	}
	*pool = (struct dfs_handles){.hdl = poh, .ref_nr = 1};
	*cont = (struct dfs_handles){.hdl = coh, .ref_nr = 1, .pool = pool};
	d_list_init(&pool->link);
	d_list_init(&cont->link);
	dfs->handles = cont;
	return 0;
}

static struct dfs_handles *
handles_find(struct dfs_handles *pool, const char *name, const char *sys, bool writable)
{
	struct dfs_handles *h;

	d_list_for_each(h, &connections.handles, link)
		if (h->pool == pool && h->writable == writable && strcmp(h->name, name) == 0 && strcmp(h->sys, sys) == 0 &&
		    h->pid == getpid())
			return h;
	return NULL;
}

static int
handles_add(struct dfs_handles *pool, const char *name, const char *sys, bool writable,
	    daos_handle_t hdl, struct dfs_handles **ret)
{
	struct dfs_handles *h = calloc(1, sizeof(*h));

	if (h == NULL)
		return ENOMEM;
	h->pool     = pool;
	h->hdl      = hdl;
	h->ref_nr   = 1;
	h->pid = getpid();
	h->writable = writable;
	snprintf(h->name, sizeof(h->name), "%s", name);
	snprintf(h->sys, sizeof(h->sys), "%s", sys);
	d_list_add(&h->link, &connections.handles);
	*ret = h;
	return 0;
}

static int
pool_get(const char *pool, const char *sys, bool writable, struct dfs_handles **ret)
{
	const char         *key = sys == NULL ? "" : sys;
	struct dfs_handles *h   = handles_find(NULL, pool, key, writable);
	daos_handle_t       poh;
	int                 rc;

	if (h != NULL && handles_is_idle(h) && daos_pool_query(h->hdl, NULL, NULL, NULL, NULL) != 0) { /* evicted meanwhile */
		handles_uncache(h);
		h = NULL;
	}
	if (h != NULL) {
		h->ref_nr++;
		*ret = h;
		return 0;
	}
	rc = daos_pool_connect(pool, sys, writable ? DAOS_PC_RW : DAOS_PC_RO, &poh, NULL, NULL);
	if (rc == -DER_NO_PERM &&
	    writable) /* to write into a container takes no more than to read the pool */
		rc = daos_pool_connect(pool, sys, DAOS_PC_RO, &poh, NULL, NULL);
	rc = daos_der2errno(rc);
	if (rc == 0) {
		rc = handles_add(NULL, pool, key, writable, poh, ret);
		if (rc != 0)
			daos_pool_disconnect(poh, NULL);
	}
	return rc;
}

/** While a handle is idle, others may evict it, destroy its container, or give the label to another container. */
static bool
cont_is_current(const struct dfs_handles *h)
{
	daos_prop_t     *label = daos_prop_alloc(1);
	daos_cont_info_t info;
	uuid_t           uuid;
	bool             current = label != NULL;

	if (current) {
		label->dpp_entries[0].dpe_type = DAOS_PROP_CO_LABEL;
		current = daos_cont_query(h->hdl, &info, label, NULL) == 0;
	}
	if (current && uuid_parse(h->name, uuid) != 0)
		current = label->dpp_entries[0].dpe_str != NULL && strcmp(label->dpp_entries[0].dpe_str, h->name) == 0;
	daos_prop_free(label);
	return current;
}

static int
cont_get(struct dfs_handles *pool, const char *cont, bool writable, bool create, dfs_attr_t *attr,
	 struct dfs_handles **ret)
{
	struct dfs_handles *h     = handles_find(pool, cont, pool->sys, writable);
	unsigned int        flags = writable ? DAOS_COO_RW : DAOS_COO_RO;
	daos_handle_t       coh;
	int                 rc;

	if (h != NULL && handles_is_idle(h) && !cont_is_current(h)) {
		handles_uncache(h);
		h = NULL;
	}
	if (h != NULL) {
		h->ref_nr++;
		handles_put(pool); /* the container's own reference is enough */
		*ret = h;
		return 0;
	}
	rc = daos_cont_open(pool->hdl, cont, flags, &coh, NULL, NULL);
	if (rc == -DER_NONEXIST && create) {
		rc = daos_errno2der(dfs_cont_create_with_label(pool->hdl, cont, attr, NULL, NULL, NULL));
		if (rc == 0 || rc == -DER_EXIST)
			rc = daos_cont_open(pool->hdl, cont, flags, &coh, NULL, NULL);
	}
	if (rc != 0)
		return daos_der2errno(rc);
	rc = handles_add(pool, cont, pool->sys, writable, coh, ret);
	if (rc != 0)
		daos_cont_close(coh, NULL);
	return rc;
}

/** What to mount of a container: NULL, or a snapshot by epoch or name. */
struct snap_name {
	daos_epoch_t epoch;
	const char  *name;
};

static int
connect_locked(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr,
	       const struct snap_name *snap, dfs_t **ret_dfs)
{
	bool                writable = (flags & O_ACCMODE) == O_RDWR;
	struct dfs_handles *ph = NULL, *ch = NULL;
	dfs_t              *dfs;
	int                 rc;

	if (connections.init_nr == 0)
		return EACCES; /* dfs_init() comes first */
	rc = pool_get(pool, sys, writable, &ph);
	if (rc != 0)
		return rc;
	rc = cont_get(ph, cont, writable, flags & O_CREAT, attr, &ch);
	if (rc != 0) {
		handles_put(ph);
		return rc;
	}
	pthread_mutex_unlock(&connections.lock); /* a container whose targets are slow must not stop connects to other containers */
	rc = snap == NULL ? dfs_mount(ch->pool->hdl, ch->hdl, flags & (O_ACCMODE | DFS_BALANCED), &dfs)
			  : dfs_mount_snap(ch->pool->hdl, ch->hdl, O_RDONLY, snap->epoch, snap->name, &dfs);
	pthread_mutex_lock(&connections.lock);
	if (rc != 0) {
		handles_put(ch);
		return rc;
	}
	dfs->handles = ch;
	*ret_dfs     = dfs;
	return 0;
}

/** Mounts may still hold handles that were evicted. This keeps new mounts from sharing them. */
static void
ended_unshare(const char *pool, const char *sys, const char *cont, bool writable)
{
	struct dfs_handles *ph = handles_find(NULL, pool, sys ?: "", writable);
	struct dfs_handles *ended = ph == NULL ? NULL : handles_find(ph, cont, ph->sys, writable);

	if (ph != NULL && daos_pool_query(ph->hdl, NULL, NULL, NULL, NULL) == -DER_NO_HDL)
		ended = ph;
	else if (ended == NULL || cont_is_current(ended))
		return;
	connections.unshared_nr++;
	d_list_del(&ended->link);
	if (ended->cached)
		handles_uncache(ended);
}

static int
connect_any(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr, const struct snap_name *snap,
	    bool cache, dfs_t **dfs)
{
	uint64_t unshared_nr;
	int      rc;

	if (pool == NULL || cont == NULL || dfs == NULL || (flags & O_ACCMODE) == O_WRONLY ||
	    strlen(pool) > DAOS_PROP_LABEL_MAX_LEN || strlen(cont) > DAOS_PROP_LABEL_MAX_LEN ||
	    (sys != NULL && strlen(sys) > DAOS_SYS_NAME_MAX))
		return EINVAL;
	if ((flags & O_CREAT) && (flags & O_ACCMODE) != O_RDWR)
		return EINVAL;
	pthread_mutex_lock(&connections.lock);
	unshared_nr = connections.unshared_nr;
	rc = connect_locked(pool, sys, cont, flags, attr, snap, dfs);
	if (rc != 0 && idle_close(pool, sys)) /* the cached connection to the pool may have been evicted */
		rc = connect_locked(pool, sys, cont, flags, attr, snap, dfs);
	if (rc == EINVAL)
		ended_unshare(pool, sys, cont, (flags & O_ACCMODE) == O_RDWR);
	if (rc == EINVAL && connections.unshared_nr != unshared_nr) /* by this thread, or by another one while this one mounted */
		rc = connect_locked(pool, sys, cont, flags, attr, snap, dfs);
	if (rc == 0 && cache && !d_compat_3480b63())
		handles_cache((*dfs)->handles);
	pthread_mutex_unlock(&connections.lock);
	return rc;
}

int
dfs_connect(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr,
	    dfs_t **dfs)
{
	return connect_any(pool, sys, cont, flags, attr, NULL, true, dfs);
}

int
dfs_connect_uncached(const char *pool, const char *sys, const char *cont, int flags, dfs_attr_t *attr, dfs_t **dfs)
{
	return connect_any(pool, sys, cont, flags, attr, NULL, false, dfs);
}

int
dfs_connect_snap(const char *pool, const char *sys, const char *cont, int flags, daos_epoch_t epoch, const char *name, dfs_t **dfs)
{
	const struct snap_name snap = {.epoch = epoch, .name = name};

	return (flags & O_ACCMODE) == O_WRONLY ? EINVAL : connect_any(pool, sys, cont, O_RDONLY, NULL, &snap, true, dfs);
}

bool
dfs_handle_was_refused(dfs_t *dfs)
{
	return dc_cont_was_refused(client_current(), dfs->coh);
}

int
dfs_disconnect(dfs_t *dfs)
{
	struct dfs_handles *h;
	int                 rc;

	if (dfs == NULL || dfs->handles == NULL)
		return EINVAL;
	h            = dfs->handles;
	dfs->handles = NULL;
	rc           = dfs_umount(dfs);
	if (rc != 0) {
		dfs->handles = h;
		return rc;
	}
	pthread_mutex_lock(&connections.lock);
	handles_put(h);
	pthread_mutex_unlock(&connections.lock);
	return 0;
}

int
dfs_destroy(const char *pool, const char *sys, const char *cont, int force, daos_event_t *ev)
{
	struct dfs_handles *h = NULL;
	int                 rc;

	if (pool == NULL || cont == NULL)
		return EINVAL;
	pthread_mutex_lock(&connections.lock);
	(void)idle_close(pool, sys); /* all of the pool, because the container may be cached under its other name */
	rc = connections.init_nr == 0 ? EACCES : pool_get(pool, sys, true, &h);
	if (rc == 0) {
		rc = daos_der2errno(daos_cont_destroy(h->hdl, cont, force, ev));
		if (rc == 0 && ev != NULL)
			handles_cache(h); /* the connection has to outlive the call, so it stays until dfs_fini() */
		handles_put(h);
	}
	pthread_mutex_unlock(&connections.lock);
	return rc;
}
