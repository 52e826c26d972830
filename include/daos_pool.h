/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Pools: storage reserved on a set of targets, holding containers. */
#ifndef __DAOS_POOL_H__
#define __DAOS_POOL_H__

#define daos_pool_connect daos_pool_connect2

#include <inttypes.h>
#include <uuid/uuid.h>
#include <daos_prop.h>
#include <daos_event.h>

#if defined(__cplusplus)
extern "C" {
#endif

typedef enum {
	DAOS_TS_UNKNOWN,
	DAOS_TS_DOWN_OUT, /**< failed, its data rebuilt elsewhere */
	DAOS_TS_DOWN,     /**< failed */
	DAOS_TS_UP,       /**< coming back, being filled */
	DAOS_TS_UP_IN,    /**< in use */
	DAOS_TS_NEW,      /**< being added */
	DAOS_TS_DRAIN,    /**< being emptied */
} daos_target_state_t;

typedef struct {
	int foo; /**< nothing is measured */
} daos_target_perf_t;

/** Tiers of storage: metadata and small values, bulk data. */
enum daos_media_type_t {
	DAOS_MEDIA_SCM = 0,
	DAOS_MEDIA_NVME,
	DAOS_MEDIA_MAX
};

/** Bytes, by tier. */
struct daos_space {
	uint64_t s_total[DAOS_MEDIA_MAX];
	uint64_t s_free[DAOS_MEDIA_MAX];
};

typedef struct {
	uint32_t            ta_padding;
	daos_target_state_t ta_state;
	daos_target_perf_t  ta_perf;
	struct daos_space   ta_space;
} daos_target_info_t;

struct daos_pool_space {
	struct daos_space ps_space; /**< of all targets together */
	uint64_t          ps_free_min[DAOS_MEDIA_MAX]; /**< the fullest target's, and so on */
	uint64_t          ps_free_max[DAOS_MEDIA_MAX];
	uint64_t          ps_free_mean[DAOS_MEDIA_MAX];
	uint32_t          ps_ntargets; /**< targets that answered */
	uint32_t          ps_padding;
};

enum daos_rebuild_state_t {
	DRS_IN_PROGRESS = 0,
	DRS_NOT_STARTED = 1,
	DRS_COMPLETED   = 2,
};

enum daos_rebuild_status_flag {
	DAOS_RSF_DEGRADED = (1 << 0),
};

struct daos_rebuild_status {
	uint32_t rs_version; /**< pool map version it works towards */
	uint32_t rs_seconds;
	int32_t  rs_errno;
	union {
		int32_t rs_state; /**< enum daos_rebuild_state_t */
		int32_t rs_done;
	};
	uint16_t rs_max_supported_layout_ver;
	uint8_t  rs_flags;
	uint8_t  rs_reserved_;
	int32_t  rs_fail_rank; /**< -1: none */
	uint64_t rs_toberb_obj_nr;
	uint64_t rs_obj_nr;
	uint64_t rs_rec_nr;
	uint64_t rs_size; /**< bytes */
};

/** What a query is to tell: in pi_bits, beside what it always does. */
enum daos_pool_info_bit {
	DPI_SPACE                  = 1ULL << 0,
	DPI_REBUILD_STATUS         = 1ULL << 1,
	DPI_ENGINES_ENABLED        = 1ULL << 2, /**< *ranks: those in use */
	DPI_ENGINES_DISABLED       = 1ULL << 3, /**< *ranks: those excluded */
	DPI_ENGINES_DEAD           = 1ULL << 4, /**< *ranks: those dead but not excluded */
	DPI_REBUILD_MAX_LAYOUT_VER = 1ULL << 5,
	DPI_SELF_HEAL_POLICY       = 1ULL << 6,
	DPI_ALL                    = -1,
};

typedef struct {
	uuid_t                     pi_uuid;
	uint32_t                   pi_ntargets;
	uint32_t                   pi_nnodes;
	uint32_t                   pi_ndisabled; /**< targets not in use */
	uint32_t                   pi_map_ver;
	uint32_t                   pi_leader; /**< rank that leads the pool service */
	uint64_t                   pi_bits;   /**< [in] DPI_* wanted [out] DPI_* filled */
	struct daos_pool_space     pi_space;
	struct daos_rebuild_status pi_rebuild_st;
} daos_pool_info_t;

/* ---- filters of the list of containers ---- */

/** What is compared. Times are of the hybrid clock: daos_hlc2timespec(). */
enum daos_pool_cont_filter_key {
	PCF_KEY_MD_OTIME = 0, /**< last opened */
	PCF_KEY_MD_MTIME,     /**< metadata last changed */
	PCF_KEY_NUM_SNAPSHOTS,
	PCF_KEY_NUM_HANDLES,
	PCF_KEY_MAX
};

/** How: the container's value stands left, the filter's right. */
enum daos_pool_cont_filter_func {
	PCF_FUNC_EQ = 0,
	PCF_FUNC_NE,
	PCF_FUNC_LT,
	PCF_FUNC_LE,
	PCF_FUNC_GT,
	PCF_FUNC_GE,
	PCF_FUNC_MAX
};

static inline const char *
daos_pool_cont_filter_key_str(enum daos_pool_cont_filter_key k)
{
	return k == PCF_KEY_MD_OTIME        ? "md_open_time"
	       : k == PCF_KEY_MD_MTIME      ? "md_modify_time"
	       : k == PCF_KEY_NUM_SNAPSHOTS ? "num_snapshots"
	       : k == PCF_KEY_NUM_HANDLES   ? "num_handles"
					    : "UNKNOWN";
}

static inline const char *
daos_pool_cont_filter_func_str(enum daos_pool_cont_filter_func f)
{
	return f == PCF_FUNC_EQ   ? "=="
	       : f == PCF_FUNC_NE ? "!="
	       : f == PCF_FUNC_LT ? "<"
	       : f == PCF_FUNC_LE ? "<="
	       : f == PCF_FUNC_GT ? ">"
	       : f == PCF_FUNC_GE ? ">="
				  : "UNKNOWN";
}

typedef struct daos_pool_cont_filter_part {
	uint32_t pcfp_func; /**< enum daos_pool_cont_filter_func */
	uint32_t pcfp_key;  /**< enum daos_pool_cont_filter_key */
	union {
		uint64_t   pcfp_val64;
		d_string_t pcfp_valstr; /**< of no key there is */
	};
} daos_pool_cont_filter_part_t;

enum daos_pool_cont_filter_combine {
	PCF_COMBINE_LOGICAL_AND = 0,
	PCF_COMBINE_LOGICAL_OR,
};

#define DAOS_POOL_CONT_FILTER_MAX_NPARTS 8

/** A filter without parts matches all containers. */
typedef struct daos_pool_cont_filter {
	uint32_t                            pcf_combine_func; /**< enum daos_pool_cont_filter_combine */
	uint32_t                            pcf_nparts;
	struct daos_pool_cont_filter_part **pcf_parts;
} daos_pool_cont_filter_t;

struct daos_pool_cont_info {
	uuid_t pci_uuid;
	char   pci_label[DAOS_PROP_LABEL_MAX_LEN + 1];
};

struct daos_pool_cont_info2 {
	struct daos_pool_cont_info pci_id;
	daos_cont_info_t           pci_cinfo; /**< as of daos_cont_query() */
	void                      *pci_reserved[2];
};

/**
 * Connect to a pool.
 * @param pool   label or UUID
 * @param sys    system name; NULL: the agent's default
 * @param flags  DAOS_PC_*
 * @param info   NULL, or filled as by daos_pool_query()
 * Errors: INVAL | NONEXIST | NO_PERM | BUSY exclusive use is asked for or held | AGENT_COMM |
 *         UNREACH | TIMEDOUT
 */
int
daos_pool_connect(const char *pool, const char *sys, unsigned int flags, daos_handle_t *poh,
		  daos_pool_info_t *info, daos_event_t *ev);

/** BUSY containers are open | NO_HDL */
int
daos_pool_disconnect(daos_handle_t poh, daos_event_t *ev);

/**
 * Describe a connection for another process, which need not be on the same host. Without a buffer (glob->iov_buf is NULL)
 * glob->iov_buf_len is set to the bytes it takes. Nothing is sent.
 * Errors: INVAL | NO_HDL | TRUNC the buffer is too small: glob->iov_buf_len says what it takes
 */
int
daos_pool_local2global(daos_handle_t poh, d_iov_t *glob);
/**
 * Use the connection of another process. Disconnecting ends this handle only; the connection ends with the process that made it,
 * or when that disconnects. INVAL: no such description
 */
int
daos_pool_global2local(d_iov_t glob, daos_handle_t *poh);

/**
 * @param ranks      NULL, or set to a list to be freed with d_rank_list_free(). With DPI_ENGINES_ENABLED in pi_bits, it has the
 *                   ranks whose targets are all enabled. Otherwise it has the ranks with disabled targets.
 * @param info       NULL or [in] pi_bits [out] the rest
 * @param pool_prop  NULL, or a list whose types are filled; no entries: all, allocated
 */
int
daos_pool_query(daos_handle_t poh, d_rank_list_t **ranks, daos_pool_info_t *info,
		daos_prop_t *pool_prop, daos_event_t *ev);

/**
 * List the names of the attributes users gave the pool.
 * @param buffer  NULL, or filled with names, each with its NUL
 * @param size    [in] of @buffer [out] bytes all the names take
 */
int
daos_pool_list_attr(daos_handle_t poh, char *buffer, size_t *size, daos_event_t *ev);

/**
 * Read attributes.
 * @param buffers  [n], or NULL to get sizes alone; a value that is longer is cut
 * @param sizes    [n] [in] of each buffer [out] of each value; 0: there is no such attribute
 * Errors: NO_HDL | INVAL | NONEXIST there is none of them
 */
int
daos_pool_get_attr(daos_handle_t poh, int n, char const *const names[], void *const buffers[],
		   size_t sizes[], daos_event_t *ev);

/** Create or replace attributes. A name has up to DAOS_ATTR_NAME_MAX characters. */
int
daos_pool_set_attr(daos_handle_t poh, int n, char const *const names[],
		   void const *const values[], size_t const sizes[], daos_event_t *ev);

/** Delete attributes. NONEXIST there is none of them */
int
daos_pool_del_attr(daos_handle_t poh, int n, char const *const names[], daos_event_t *ev);

/**
 * List the containers.
 * @param ncont  [in] room in @cbuf [out] containers there are
 * @param cbuf   NULL to count only. With *ncont of 0 the call only counts, too.
 * Errors: NO_HDL | INVAL | TRUNC there are more than *ncont was
 */
int
daos_pool_list_cont(daos_handle_t poh, daos_size_t *ncont, struct daos_pool_cont_info *cbuf,
		    daos_event_t *ev);

/** @param combine_func  enum daos_pool_cont_filter_combine. INVAL */
int
daos_pool_cont_filter_init(daos_pool_cont_filter_t *filt, uint32_t combine_func);
/** @param part  borrowed until the filter is not used any more. INVAL | NOMEM */
int
daos_pool_cont_filter_add(daos_pool_cont_filter_t *filt, daos_pool_cont_filter_part_t *part);
/** Free what the filter has allocated, not its parts. */
void
daos_pool_cont_filter_fini(daos_pool_cont_filter_t *filt);

/**
 * List the containers that a filter matches, with what daos_cont_query() says of them.
 * @param filter  NULL: all
 * @param ncont   [in] room in @cbuf [out] containers that match
 * @param cbuf    NULL to count only. With *ncont of 0 the call only counts, too.
 * Errors: NO_HDL | INVAL | TRUNC there are more than *ncont was
 */
int
daos_pool_filter_cont(daos_handle_t poh, daos_pool_cont_filter_t *filter, daos_size_t *ncont,
		      struct daos_pool_cont_info2 *cbuf, daos_event_t *ev);

/**
 * State and space of a target.
 * @param tgt   its number on @rank
 * Errors: NO_HDL | INVAL | NONEXIST the pool has no such target
 */
int
daos_pool_query_target(daos_handle_t poh, uint32_t tgt, d_rank_t rank, daos_target_info_t *info,
		       daos_event_t *ev);

/**
 * What a user of this host may do with a pool.
 * @param pool_prop  has DAOS_PROP_PO_ACL, DAOS_PROP_PO_OWNER and DAOS_PROP_PO_OWNER_GROUP
 * @param gids       [nr_gids] groups of the user
 * @param perms      set to enum daos_acl_perm bits
 * Errors: INVAL | NONEXIST the host knows no such user or group | NOMEM
 */
int
daos_pool_get_perms(daos_prop_t *pool_prop, uid_t uid, gid_t *gids, size_t nr_gids, uint64_t *perms);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_POOL_H__ */
