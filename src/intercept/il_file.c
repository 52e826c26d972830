/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A descriptor is looked at whenever LOOK_BYTES have gone through it. So it does not matter where it came from (open, dup, a
 * parent, a socket), and programs with small files never pay for a connection. An object stays in its slot until the next takes it.
 */
#include "intercept/il_file.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include "base/invariants.h"
#include "base/util.h"
#include "intercept/il_client.h"
#include "intercept/il_marks.h"
#include "intercept/il_options.h"
#include "intercept/il_report.h"

#define LOOK_BYTES (1u << 20)

struct slot {
	struct il_file *file;      /* under the lock; a reference */
	atomic_uint     moved;     /* bytes since the last look */
	atomic_uint     min_bytes; /* of calls that are taken over; 0: @file is not this descriptor's */
};

static struct slot     slots[IL_FD_NR];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

void
il_file_forget(int fd)
{
	if (fd >= 0 && fd < IL_FD_NR && (slots[fd].min_bytes != 0 || slots[fd].moved != 0))
		slots[fd].min_bytes = slots[fd].moved = 0;
}

static bool
is_due(struct slot *slot, size_t bytes)
{
	unsigned min_bytes = slot->min_bytes;

	if (min_bytes != 0)
		return bytes >= min_bytes;
	return il_options.eager || bytes >= LOOK_BYTES || atomic_fetch_add(&slot->moved, (unsigned)bytes) + bytes >= LOOK_BYTES;
}

/** A file of a mount, but no small one that is read into a large buffer. */
static bool
is_worth_opening(int fd, bool write, const struct statx *stx)
{
	struct dfuse_il_reply reply = {0};

	if (!write && stx->stx_size < LOOK_BYTES && !il_options.eager)
		return false;
	return ioctl(fd, (unsigned)DFUSE_IOCTL_IL, &reply) == 0 && reply.fir_version == DFUSE_IOCTL_VERSION;
}

bool
il_file_is_candidate(int fd, bool write, size_t bytes, struct statx *ret_stx)
{
	const unsigned wanted = STATX_TYPE | STATX_MODE | STATX_INO | STATX_SIZE | STATX_MTIME | STATX_MNT_ID | STATX_MNT_ID_UNIQUE;

	if (fd < 0 || fd >= IL_FD_NR || bytes == 0 || il_is_inside() || !is_due(&slots[fd], bytes))
		return false;
	slots[fd].moved = 0;
	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, wanted, ret_stx) == 0 && S_ISREG(ret_stx->stx_mode) &&
	    ret_stx->stx_dev_major == 0 && (slots[fd].min_bytes != 0 || is_worth_opening(fd, write, ret_stx)))
		return true;
	il_file_forget(fd);
	return false;
}

void
il_file_put(struct il_file *file)
{
	if (file == NULL || --file->ref > 0)
		return;
	if (file->life == il_client_life())
		il_client_store()->close(file->object);
	free(file);
}

static unsigned
min_bytes_of(bool paged)
{
	return paged && !il_options.eager ? IL_LARGE_BYTES : 1;
}

/** The client's handle may be newer than a rollback or an eviction that has ended @fd, and that the mount has not noticed. */
static bool
object_open(int fd, struct dfuse_bypass_file *where, struct il_object **ret_object)
{
	if (!il_client_open(where, ret_object))
		return false;
	if (ioctl(fd, DFUSE_IOCTL_BYPASS_CONFIRM) == 0 || errno == ENOTTY)
		return true;
	il_report_fault("the mount cannot reach the file", strerror(errno));
	il_client_store()->close(*ret_object);
	return false;
}

/** With a reference for the caller and one for the slot. */
static struct il_file *
file_open(int fd, size_t bytes, const struct statx *stx)
{
	struct dfuse_bypass_file *where = calloc(1, sizeof(*where));
	struct il_file           *file = calloc(1, sizeof(*file));

	if (where == NULL || file == NULL || ioctl(fd, DFUSE_IOCTL_BYPASS_FILE, where) != 0 || where->magic != DFUSE_BYPASS_MAGIC ||
	    bytes < min_bytes_of(where->paged) || !object_open(fd, where, &file->object)) {
		free(where);
		free(file);
		return NULL;
	}
	file->paged = where->paged;
	file->write_back = where->write_back;
	file->mount_id = stx->stx_mnt_id;
	file->dev_minor = stx->stx_dev_minor;
	file->ino = stx->stx_ino;
	file->life = il_client_life();
	file->ref = 2;
	free(where);
	il_report_file();
	return file;
}

static bool
is_same(const struct il_file *file, const struct statx *stx)
{
	return file->life == il_client_life() && file->mount_id == stx->stx_mnt_id && file->dev_minor == stx->stx_dev_minor &&
	       file->ino == stx->stx_ino;
}

/** Checks the invariants in README.md for one descriptor. The caller holds the lock. */
static void
il_slot_check_invariants(const struct slot *slot)
{
	unsigned min_bytes = slot->min_bytes; /* il_file_forget() clears it without the lock */

	D_ASSERT(il_is_inside()); /* invariant 4 */
	D_ASSERT(slot->file == NULL || slot->file->ref > 0);
	D_ASSERT(min_bytes == 0 || slot->file != NULL);
}

struct il_file *
il_file_get(int fd, size_t bytes, const struct statx *stx)
{
	struct slot    *slot = &slots[fd];
	struct il_file *file, *old;

	pthread_mutex_lock(&lock);
	D_CHECK_INVARIANTS(il_slot_check_invariants(slot));
	file = slot->min_bytes != 0 && is_same(slot->file, stx) ? slot->file : NULL;
	if (file != NULL)
		file->ref++;
	pthread_mutex_unlock(&lock);
	if (file != NULL)
		return file;

	file = file_open(fd, bytes, stx);
	pthread_mutex_lock(&lock);
	old = slot->file;
	slot->file = file;
	slot->min_bytes = file == NULL ? 0 : min_bytes_of(file->paged);
	pthread_mutex_unlock(&lock);
	il_file_put(old);
	return file;
}

/** A new daemon sets all marks of the last one. So the next read asks, and learns of the new marks. */
int
il_file_may_read(struct il_file *file, int fd)
{
	const _Atomic uint16_t          *mark = file->lock_mark;
	const struct dfuse_bypass_marks *marks;
	struct dfuse_bypass_lock_mark    where;

	if (mark != NULL && *mark == 0)
		return 0;
	if (ioctl(fd, DFUSE_IOCTL_BYPASS_READ, &where) != 0)
		return errno == ENOTTY ? 0 : errno;
	marks = where.marks_token == 0 ? NULL : il_marks_get(where.marks_id, where.marks_token);
	file->lock_mark = marks == NULL ? NULL : &marks->counts[where.idx % DFUSE_BYPASS_MARK_NR];
	return 0;
}
