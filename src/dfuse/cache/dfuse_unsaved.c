/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Keeps cached files that the engines have refused in a folder of the client host, as editors do with their buffers. */
#include "dfuse/dfuse.h"

#include <fcntl.h>
#include <unistd.h>
#include "client/client_internal.h"
#include "container/cont_client.h"
#include "dfs/writeback/wb_conflict.h"

/** The data of a container that may be encrypted must not reach a disk. @param cont  NULL: it is not open */
static const char *
folder_of(const struct dfuse_cont *cont)
{
	struct dc_cont *handle = cont == NULL ? NULL : dc_hdl2cont(client_current(), cont->coh);
	bool            is_plain = handle != NULL && !dc_cont_is_opaque(handle);
	const char     *chosen = getenv("DFUSE_UNSAVED_DIR");

	if (handle != NULL)
		dc_cont_put(handle);
	if (chosen != NULL)
		return chosen;
	return is_plain ? "/var/tmp" : "/dev/shm";
}

static int
file_fill(int fd, const struct dfs_unsaved_file *file)
{
	for (size_t done = 0; done < file->bytes;) {
		ssize_t bytes = write(fd, (const char *)file->data + done, file->bytes - done);

		if (bytes < 0)
			return errno;
		done += (size_t)bytes;
	}
	(void)!fchown(fd, file->uid, (gid_t)-1); /* only root can */
	return 0;
}

/** All users can list the folder, so only the log has the file's name. */
static void
file_keep(void *folder, const struct dfs_unsaved_file *file)
{
	char path[PATH_MAX];
	int  fd, rc;

	snprintf(path, sizeof(path), "%s/dfuse-unsaved-%jx-XXXXXX", (char *)folder, (uintmax_t)file->ino);
	fd = mkostemp(path, O_CLOEXEC);
	rc = fd < 0 ? errno : file_fill(fd, file);
	if (fd >= 0 && close(fd) != 0 && rc == 0)
		rc = errno;
	if (rc == 0)
		D_ERROR("the data of \"%s\" in directory \"%s\" is kept in %s on this host\n", file->name, file->dir_name, path);
	else
		D_ERROR("cannot keep the data of \"%s\" in %s: %s. Set DFUSE_UNSAVED_DIR to a folder with free space\n", file->name,
			path, strerror(rc));
}

void
dfuse_unsaved_init(struct dfuse_cont *cont)
{
	dfs_leases_watch_unsaved(cont->dfs, file_keep, (void *)folder_of(cont));
}

bool
dfuse_unsaved_keep_journal(const struct dfuse_cont *cont, void *const *records, size_t nr)
{
	return dfs_journal_keep_files(records, nr, file_keep, (void *)folder_of(cont));
}
