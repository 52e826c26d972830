/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An upgrade is a restart at a quiet moment. The daemon lets its requests finish, leaves new ones unanswered, and exits. The kernel
 * repeats the unanswered requests, among them the one that asked for the upgrade. So the new daemon answers that one.
 */
#include "dfuse/restart/restart_internal.h"

#include <dfuse_ioctl.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include "platform/platform.h"

#define DRAIN_NS (2 * NSEC_PER_SEC) /* a request may wait for one that is left unanswered; it is then repeated as after a crash */
#define CHECK_NS NSEC_PER_MSEC

static MAY_YIELD void
requests_drain(struct dfuse *d, enum restart_hold hold, _Atomic uint32_t *nr, uint32_t own_nr)
{
	uint64_t until_ns = plat_now_ns() + DRAIN_NS;

	d->restart->hold = hold;
	while (*nr > own_nr && plat_now_ns() < until_ns && dfuse_pause(CHECK_NS))
		;
}

static MAY_YIELD void
daemon_hand_over(struct dfuse *d)
{
	D_NOTE("exiting for an upgrade\n");
	requests_drain(d, RESTART_HOLD_CHANGES, &d->changing_nr, 0);
	requests_drain(d, RESTART_HOLD_ALL, &d->restart->serving_nr, 1);
	ult_mutex_lock(&d->lock);
	for (struct dfuse_cont *cont = d->conts; cont != NULL; cont = cont->next)
		if (!cont->read_only && !dfuse_cont_is_stale(cont) && dfs_quota_sync(cont->dfs) != 0)
			D_WARN("cannot store the usage of quotas; run `daos filesystem recount-quota`\n");
	_exit(0);
}

MAY_YIELD void
restart_upgrade_serve(fuse_req_t req)
{
	struct dfuse *d = dfuse_of(req);
	uid_t         uid = fuse_req_ctx(req)->uid;
	uint32_t      phase = RESTART_SERVING;

	if (uid != 0 && uid != geteuid()) {
		fuse_reply_err(req, EPERM);
	} else if (d->restart == NULL || getppid() != d->restart->state.header->supervisor_pid) {
		fuse_reply_err(req, ESRCH);
	} else if (dfuse_request_self()->unique & RESTART_RESENT) {
		struct restart_upgrade_result result = {(uint32_t)getpid(), d->restart->state.header->is_fallback};

		fuse_reply_ioctl(req, 0, &result, sizeof(result));
	} else if (d->phase != DFUSE_SERVING ||
		   !atomic_compare_exchange_strong(&d->restart->state.header->phase, &phase, RESTART_HANDING_OVER)) {
		fuse_reply_err(req, EBUSY);
	} else {
		daemon_hand_over(d);
	}
}

static const char *
refusal_text(int error)
{
	switch (error) {
	case ENOTTY:
		return "it is not a dfuse mount, or its dfuse is too old; unmount it and mount it again";
	case ESRCH:
		return "it has no supervisor; unmount it, and mount it again with --supervise";
	case EPERM:
		return "only root and the user who mounted it can do that";
	case EBUSY:
		return "its daemon is about to exit";
	}
	return strerror(error);
}

int
restart_upgrade_ask(const char *mount_path)
{
	struct restart_upgrade_result result = {0};
	int                           fd = open(mount_path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int                           rc = fd < 0 || ioctl(fd, DFUSE_IOCTL_UPGRADE, &result) != 0 ? errno : 0;

	if (fd >= 0)
		close(fd);
	if (rc != 0)
		fprintf(stderr, "dfuse: cannot upgrade %s: %s\n", mount_path, refusal_text(rc));
	else if (result.is_fallback)
		fprintf(stderr,
			"dfuse: the installed dfuse did not take over %s, which keeps working with the dfuse that mounted it; "
			"its log says why\n",
			mount_path);
	else
		printf("%s is now served by process %u\n", mount_path, result.pid);
	return rc != 0 || result.is_fallback;
}
