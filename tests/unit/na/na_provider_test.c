/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Choosing a provider: what this machine lacks, or nobody knows, is refused with a message that helps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>
#include <rdma/fabric.h>
#include <daos_errno.h>
#include "base/log.h"
#include "na/na.h"
#include "na/na_ofi.h"

static char log_path[64];

/** What the log says since it was asked last. */
static const char *
said(void)
{
	static char buf[16384];
	static long at;
	FILE       *f = fopen(log_path, "r");
	size_t      n;

	assert_non_null(f);
	assert_int_equal(fseek(f, at, SEEK_SET), 0);
	n      = fread(buf, 1, sizeof(buf) - 1, f);
	buf[n] = '\0';
	at     = ftell(f);
	fclose(f);
	return buf;
}

static int
open_close(const char *provider, const char *interface)
{
	struct na_attr attr = {.provider = provider, .interface = interface};
	struct na     *na;
	int            rc = na_open(&attr, &na);

	if (rc == 0)
		na_close(na);
	return rc;
}

static void
unknown_class(void **state)
{
	assert_int_equal(open_close("mpi", NULL), -DER_INVAL);
	assert_non_null(strstr(said(), "provider 'mpi' is not known; use ofi+tcp"));
	assert_int_equal(open_close(NULL, NULL), -DER_INVAL);
}

static void
unknown_provider(void **state)
{
	const char *text;

	assert_int_equal(open_close("ofi+nonsense", NULL), -DER_NONEXIST);
	text = said();
	assert_non_null(strstr(text, "provider 'ofi+nonsense' is not available"));
	assert_non_null(strstr(text, "`fi_info -p 'nonsense'`"));
}

static bool
machine_has(const char *prov)
{
	struct fi_info *hints = fi_allocinfo(), *info = NULL;
	int             rc;

	hints->fabric_attr->prov_name = strdup(prov);
	rc = fi_getinfo(FI_VERSION(1, 15), NULL, NULL, 0, hints, &info);
	fi_freeinfo(hints);
	if (rc == 0)
		fi_freeinfo(info);
	return rc == 0;
}

static void
verbs_without_hardware(void **state)
{
	const char *names[] = {"ofi+verbs;ofi_rxm", "ofi+verbs"};

	if (machine_has("verbs;ofi_rxm"))
		skip();
	for (size_t i = 0; i < ARRAY_NR(names); i++) {
		const char *text;

		assert_int_equal(open_close(names[i], "lo"), -DER_NONEXIST);
		text = said();
		assert_non_null(strstr(text, names[i]));
		assert_non_null(strstr(text, "is not available on interface 'lo'"));
		assert_non_null(strstr(text, "`fi_info -p 'verbs;ofi_rxm'`"));
	}
}

static void
no_such_interface(void **state)
{
	assert_int_equal(open_close("ofi+tcp", "nosuch0"), -DER_NONEXIST);
	assert_non_null(strstr(said(), "interface 'nosuch0' does not exist"));
}

static void
names_of_tcp(void **state)
{
	struct na_attr attr = {.provider = "ofi+tcp", .interface = "lo"};
	struct na     *na;

	assert_int_equal(na_open(&attr, &na), 0);
	assert_string_equal(na_provider(na), "ofi+tcp;ofi_rxm");
	na_close(na);
}

struct pair {
	struct na_ep *ep[2];
	int           done_nr;
	char          remote[10000], local[10000];
};
static struct pair pair;

static void
nothing_received(void *arg, struct na_msg *msg)
{
	fail();
}

static void
not_sent(void *arg, const struct na_msg *msg, na_addr_t to, int rc)
{
	fail();
}

static void
rma_done(struct na_rma *rma, int rc)
{
	assert_int_equal(rc, 0);
	pair.done_nr++;
}

static void
transfer(enum na_rma_kind kind, na_addr_t peer, const struct na_mr_remote *remote)
{
	struct na_rma rma = {.kind = kind,
			     .peer = peer,
			     .local = pair.local,
			     .bytes = sizeof(pair.local),
			     .remote = remote->base,
			     .key = remote->key,
			     .done = rma_done};

	pair.done_nr = 0;
	na_rma_start(pair.ep[0], &rma);
	while (pair.done_nr == 0) {
		na_ep_progress(pair.ep[0], 16);
		na_ep_progress(pair.ep[1], 16);
	}
	assert_memory_equal(pair.local, pair.remote, sizeof(pair.local));
}

/** Side 0 writes and reads the memory of side 1. Both run libfabric's TCP, except for @own_side. */
static void
transfer_through_libfabric(int own_side)
{
	struct na_attr      attr = {.provider = "ofi+tcp;ofi_rxm", .interface = "lo"};
	struct na_ep_attr   ep_attr = {.recv = nothing_received, .send_failed = not_sent};
	char                uri[NA_URI_BYTES_MAX];
	struct na_mr_remote remote;
	struct na_mr       *mr;
	struct na          *na, *own;
	na_addr_t           peer;

	assert_int_equal(na_ofi_class.open(&attr, &na), 0);
	assert_int_equal(na_open(&attr, &own), 0);
	na->has_rdma = true; /* The bytes then do not travel in messages. */
	CONTAINER_OF(na, struct ofi_na, na)->info->ep_attr->max_msg_size = 3000;
	for (int i = 0; i < 2; i++)
		assert_int_equal(na_ep_open(i == own_side ? own : na, &ep_attr, &pair.ep[i]), 0);
	assert_int_equal(na_ep_uri(pair.ep[1], uri, sizeof(uri)), 0);
	assert_int_equal(na_addr_insert(pair.ep[0], uri, &peer), 0);
	assert_int_equal(na_mr_create(pair.ep[1], pair.remote, sizeof(pair.remote),
				      NA_MR_PEER_READS | NA_MR_PEER_WRITES, &mr, &remote),
			 0);
	for (size_t i = 0; i < sizeof(pair.local); i++)
		pair.local[i] = (char)(i * 7 + i / 251);
	transfer(NA_RMA_WRITE, peer, &remote);
	memset(pair.local, 0, sizeof(pair.local));
	transfer(NA_RMA_READ, peer, &remote);
	assert_int_equal(pair.local[9999], (char)(9999 * 7 + 9999 / 251));
	na_mr_destroy(pair.ep[1], mr);
	for (int i = 0; i < 2; i++)
		na_ep_close(pair.ep[i]);
	na_close(na);
	na_close(own);
}

/** Providers for cards take a gibibyte or so at a time. */
static void
transfers_beyond_the_providers_limit(void **state)
{
	transfer_through_libfabric(-1);
}

static void
transfers_between_our_tcp_and_that_of_libfabric(void **state)
{
	transfer_through_libfabric(0);
	transfer_through_libfabric(1);
}

/** Files of shm whose process is not available, as a PID: one is left over, one is somebody's in
 * another namespace. */
static void
shared_memory_of_others(void **state)
{
	char  paths[2][64];
	void *mem = NULL;
	pid_t pid = fork();
	int   fd;

	if (pid == 0)
		_exit(0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	for (int i = 0; i < 2; i++) {
		snprintf(paths[i], sizeof(paths[i]), "/dev/shm/%d:%d:%d", pid, geteuid(), i);
		fd = open(paths[i], O_CREAT | O_EXCL | O_RDWR, 0600);
		assert_true(fd >= 0);
		assert_int_equal(ftruncate(fd, 4096), 0);
		if (i == 1)
			mem = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		close(fd);
	}
	assert_ptr_not_equal(mem, MAP_FAILED);
	assert_int_equal(open_close("ofi+shm", NULL), 0);
	assert_int_not_equal(access(paths[0], F_OK), 0);
	assert_int_equal(unlink(paths[1]), 0);
	munmap(mem, 4096);
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(unknown_class),
		cmocka_unit_test(unknown_provider),
		cmocka_unit_test(verbs_without_hardware),
		cmocka_unit_test(no_such_interface),
		cmocka_unit_test(names_of_tcp),
		cmocka_unit_test(shared_memory_of_others),
		cmocka_unit_test(transfers_beyond_the_providers_limit),
		cmocka_unit_test(transfers_between_our_tcp_and_that_of_libfabric),
	};
	int rc;

	snprintf(log_path, sizeof(log_path), "/tmp/na_provider.XXXXXX");
	close(mkstemp(log_path));
	setenv("D_LOG_FILE", log_path, 1);
	setenv("D_LOG_MASK", "ERR", 1);
	rc = d_log_init();
	if (rc == 0)
		rc = cmocka_run_group_tests_name("na_provider", tests, NULL, NULL);
	unlink(log_path);
	return rc;
}
