/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Creating a container in several steps, so that other clients find it either complete or absent. Not in public DAOS.
 *
 * Until its creation ends, the container has no label, is in no list, and can be opened only through the pool handle of its
 * creator. The pool service discards it if that handle is closed or evicted, as it is after the creator was killed.
 * Giving it a label with daos_cont_set_prop() also makes it visible.
 * While the service runs an earlier release, the container is visible from the beginning. The functions wait.
 */
#ifndef __DAOS_CREATION_H__
#define __DAOS_CREATION_H__

#include <daos.h>
#include <daos_fs.h>

#if defined(__cplusplus)
extern "C" {
#endif

struct daos_cont_creation {
	daos_handle_t cc_poh;
	uuid_t        cc_uuid;
	char          cc_name[DAOS_UUID_STR_SIZE]; /**< The UUID as text, for daos_cont_open(). */
	bool          cc_is_hidden;
};

/**
 * As daos_cont_create(). If another client is creating a container with the label in @props, the call waits for the outcome, but
 * for 10 seconds at most. After a success, daos_cont_creation_end() must follow.
 */
int daos_cont_creation_begin(daos_handle_t poh, daos_prop_t *props, struct daos_cont_creation *creation);

/** As above, and writes an empty file system as dfs_cont_create() does. @label and @attr may be NULL. Returns 0 or an errno. */
int dfs_cont_creation_begin(daos_handle_t poh, const char *label, dfs_attr_t *attr, struct daos_cont_creation *creation);

/**
 * Gives the container its label and makes it visible, if @rc is 0. Otherwise, or if that fails, it discards the container, and
 * evicts its handles.
 * @param rc  the outcome of the caller's steps: 0, or any error
 * Returns @rc if that is not 0. Errors: EXIST another container has got the label meanwhile | those of daos_cont_set_prop()
 */
int daos_cont_creation_end(const struct daos_cont_creation *creation, int rc);

#if defined(__cplusplus)
}
#endif

#endif /* __DAOS_CREATION_H__ */
