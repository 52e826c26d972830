/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Mounting POSIX containers. Each mount has its own handles. dfs_connect() would share them within the process, but a forked child
 * cannot use the handles that it finds there.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/errno_map.h"
#include "pydaos/pydaos_files.h"

/** It is no error if another process has just created the container. */
static int
create_container(const char *pool, const char *cont)
{
	daos_handle_t poh;
	int           rc = daos_der2errno(daos_pool_connect(pool, NULL, DAOS_PC_RW, &poh, NULL, NULL));

	if (rc != 0)
		return rc;
	rc = dfs_cont_create_with_label(poh, cont, NULL, NULL, NULL, NULL);
	(void)daos_pool_disconnect(poh, NULL);
	return rc == EEXIST ? 0 : rc;
}

static int
open_container(struct pydaos_mount *fs, const char *pool, const char *cont, enum pydaos_access access, bool *ret_writable)
{
	int rc = daos_cont_open(fs->poh, cont, access == PYDAOS_READ ? DAOS_COO_RO : DAOS_COO_RW, &fs->coh, NULL, NULL);

	*ret_writable = access != PYDAOS_READ;
	if (rc == -DER_NO_PERM && access == PYDAOS_WRITE_IF_ALLOWED) {
		*ret_writable = false;
		rc = daos_cont_open(fs->poh, cont, DAOS_COO_RO, &fs->coh, NULL, NULL);
	} else if (rc == -DER_NONEXIST && access == PYDAOS_CREATE) {
		rc = create_container(pool, cont);
		if (rc != 0)
			return rc;
		rc = daos_cont_open(fs->poh, cont, DAOS_COO_RW, &fs->coh, NULL, NULL);
	}
	return daos_der2errno(rc);
}

int
pydaos_fs_connect(const char *pool, const char *cont, int access, struct pydaos_mount **ret)
{
	struct pydaos_mount *fs = calloc(1, sizeof(*fs));
	bool                 writable = false;
	int                  rc;

	if (fs == NULL)
		return ENOMEM;
	rc = daos_der2errno(daos_pool_connect(pool, NULL, DAOS_PC_RO, &fs->poh, NULL, NULL));
	if (rc == 0)
		rc = open_container(fs, pool, cont, access, &writable);
	if (rc == 0)
		rc = dfs_sys_mount(fs->poh, fs->coh, writable ? O_RDWR : O_RDONLY, 0, &fs->sys);
	if (rc == 0)
		rc = dfs_sys2base(fs->sys, &fs->dfs);
	if (rc == 0)
		*ret = fs;
	else
		(void)pydaos_fs_disconnect(fs);
	return rc;
}

int
pydaos_fs_disconnect(struct pydaos_mount *fs)
{
	int rc = 0;

	if (fs->sys != NULL)
		rc = daos_handle_is_valid(fs->coh) ? dfs_sys_umount(fs->sys) : dfs_sys_disconnect(fs->sys);
	if (daos_handle_is_valid(fs->coh))
		(void)daos_cont_close(fs->coh, NULL);
	if (daos_handle_is_valid(fs->poh))
		(void)daos_pool_disconnect(fs->poh, NULL);
	free(fs);
	return rc;
}

int
pydaos_fs_describe(struct pydaos_mount *fs, void *buf, uint64_t *bytes)
{
	d_iov_t glob = {.iov_buf = buf, .iov_buf_len = *bytes};
	int     rc = dfs_sys_local2global_all(fs->sys, &glob);

	*bytes = rc == 0 && buf != NULL ? glob.iov_len : glob.iov_buf_len;
	return rc;
}

int
pydaos_fs_attach(void *buf, uint64_t bytes, int writable, struct pydaos_mount **ret)
{
	struct pydaos_mount *fs = calloc(1, sizeof(*fs));
	d_iov_t              glob;
	int                  rc;

	if (fs == NULL)
		return ENOMEM;
	d_iov_set(&glob, buf, bytes);
	rc = dfs_sys_global2local_all(writable ? O_RDWR : O_RDONLY, 0, glob, &fs->sys);
	if (rc == 0)
		rc = dfs_sys2base(fs->sys, &fs->dfs);
	if (rc == 0)
		*ret = fs;
	else
		(void)pydaos_fs_disconnect(fs);
	return rc;
}

/** Asks again with more room while containers are being created. The caller frees *ret_conts, also after an error. */
static int
list_containers(daos_handle_t poh, struct daos_pool_cont_info **ret_conts, daos_size_t *ret_nr)
{
	int rc = -DER_TRUNC;

	for (*ret_nr = 0; rc == -DER_TRUNC;) {
		free(*ret_conts);
		*ret_nr += 16;
		*ret_conts = calloc(*ret_nr, sizeof(**ret_conts));
		rc = *ret_conts == NULL ? -DER_NOMEM : daos_pool_list_cont(poh, ret_nr, *ret_conts, NULL);
	}
	return daos_der2errno(rc);
}

int
pydaos_pool_list(const char *pool, char **ret_buf, uint64_t *ret_bytes)
{
	struct daos_pool_cont_info *conts = NULL;
	daos_handle_t               poh;
	daos_size_t                 nr;
	int                         rc = daos_der2errno(daos_pool_connect(pool, NULL, DAOS_PC_RO, &poh, NULL, NULL));

	if (rc != 0)
		return rc;
	rc = list_containers(poh, &conts, &nr);
	(void)daos_pool_disconnect(poh, NULL);
	if (rc == 0 && (*ret_buf = calloc(nr + 1, sizeof(conts->pci_label))) == NULL)
		rc = ENOMEM;
	*ret_bytes = 0;
	for (daos_size_t i = 0; rc == 0 && i < nr; i++) {
		char *name = *ret_buf + *ret_bytes;

		if (conts[i].pci_label[0] == '\0' || strcmp(conts[i].pci_label, DAOS_PROP_NO_CO_LABEL) == 0)
			uuid_unparse_lower(conts[i].pci_uuid, name);
		else
			memcpy(name, conts[i].pci_label, strnlen(conts[i].pci_label, DAOS_PROP_LABEL_MAX_LEN));
		*ret_bytes += strlen(name) + 1;
	}
	free(conts);
	return rc;
}
