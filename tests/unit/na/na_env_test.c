/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * The environment of a program that uses libfabric itself. Each case is a process of its own, since
 * libfabric reads its variables once: it sends to an endpoint of this one, which has none set.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>
#include <daos_errno.h>
#include <rdma/fabric.h>
#include "na/na_class.h"
#include "platform/platform.h"

#define MSG_BYTES 12000u
#define LIMIT_NS  (20 * NSEC_PER_SEC)

static char     uri[NA_URI_BYTES_MAX];
static uint32_t got_nr;

static void
recv_cb(void *arg, struct na_msg *msg)
{
	assert_int_equal(msg->len, MSG_BYTES);
	got_nr++;
	na_msg_put(*(struct na_ep **)arg, msg);
}

static void
failed_cb(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	fprintf(stderr, "cannot be sent: %d\n", rc);
	exit(3);
}

static struct na_ep *ep;

/** Uses libfabric's TCP, because it has the layer rxm as verbs does. */
static struct na *
open_ep(void)
{
	struct na_attr    attr = {.provider = "ofi+tcp;ofi_rxm", .interface = "lo"};
	struct na_ep_attr ep_attr = {.recv = recv_cb, .send_failed = failed_cb, .arg = &ep};
	struct na        *na;

	if (na_ofi_class.open(&attr, &na) != 0 || na_ep_open(na, &ep_attr, &ep) != 0)
		exit(2);
	return na;
}

/** As MPI_Init() does. */
static void
use_libfabric(void)
{
	struct fi_info *info;

	if (fi_getinfo(FI_VERSION(1, 15), NULL, NULL, 0, NULL, &info) == 0)
		fi_freeinfo(info);
}

/** The other process: 0 when its message has been taken, and its environment is as it was. */
static int
send_one(const char *to, bool first)
{
	char         **env = environ;
	char          *size = getenv("FI_OFI_RXM_BUFFER_SIZE");
	uint64_t       end = plat_now_ns() + LIMIT_NS;
	struct na     *na;
	struct na_msg *msg;
	na_addr_t      addr;

	if (first)
		use_libfabric();
	na = open_ep();
	if (environ != env || getenv("FI_OFI_RXM_BUFFER_SIZE") != size ||
	    getenv("FI_OFI_RXM_MSG_RX_SIZE") != NULL)
		return 4;
	if (na_addr_insert(ep, to, &addr) != 0)
		return 5;
	msg = na_msg_get(ep);
	msg->len = MSG_BYTES;
	na_msg_send(ep, addr, msg);
	while (na_ep_busy(ep) && plat_now_ns() < end)
		na_ep_progress(ep, 16);
	while (getppid() != 1 && read(0, &(char){0}, 1) < 0) /* until the other end has it */
		na_ep_progress(ep, 16);
	na_ep_close(ep);
	na_close(na);
	return 0;
}

struct setting {
	const char *name, *value;
	bool        first; /**< libfabric is used by something else before */
};

/** Returns its exit status. */
static int
run_sender(const struct setting *s)
{
	uint64_t end = plat_now_ns() + LIMIT_NS;
	int      done[2], status = -1;
	pid_t    pid;

	got_nr = 0;
	assert_int_equal(pipe(done), 0);
	pid = fork();
	if (pid == 0) {
		dup2(done[0], 0);
		close(done[1]);
		setenv(s->name, s->value, 1);
		execl("/proc/self/exe", "na_env_test", uri, s->first ? "first" : "last", NULL);
		_exit(9);
	}
	close(done[0]);
	while (got_nr == 0 && plat_now_ns() < end && waitpid(pid, &status, WNOHANG) == 0)
		na_ep_progress(ep, 16);
	close(done[1]);
	if (status == -1)
		waitpid(pid, &status, 0);
	return WIFEXITED(status) ? WEXITSTATUS(status) : -1;
}

static void
settings_for_others(void **state)
{
	static const struct setting table[] = {
		{"FI_OFI_RXM_BUFFER_SIZE", "8192"},
		{"FI_OFI_RXM_BUFFER_SIZE", "65536"},
		{"FI_OFI_RXM_EAGER_LIMIT", "32768"},
		{"FI_OFI_RXM_BUFFER_SIZE", "8192", .first = true},
	};

	for (size_t i = 0; i < ARRAY_NR(table); i++) {
		if (table[i].first && FI_VERSION_GE(fi_version(), FI_VERSION(1, 20)))
			continue; /* peers refuse such connections; an error says so */
		print_message("%s=%s%s\n", table[i].name, table[i].value,
			      table[i].first ? ", used before" : "");
		assert_int_equal(run_sender(&table[i]), 0);
		assert_int_equal(got_nr, 1);
	}
}

int
main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(settings_for_others)};
	struct na              *na;
	int                     rc;

	if (argc == 3)
		return send_one(argv[1], strcmp(argv[2], "first") == 0);
	na = open_ep();
	if (na_ep_uri(ep, uri, sizeof(uri)) != 0)
		return 1;
	rc = cmocka_run_group_tests_name("na_env", tests, NULL, NULL);
	na_ep_close(ep);
	na_close(na);
	return rc;
}
