# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Client processes that end as they please: what they leave open is closed, what others use is not."""
import subprocess
import cluster
from cluster import Cluster, IdleClients, wait_until


# Opens a container, forks, and ends; the child holds what it inherited until its input ends.
FORKS = r'''
#include <daos.h>
#include <stdio.h>
#include <unistd.h>
int main(int argc, char **argv)
{
	daos_handle_t poh, coh;
	char          c;

	if (daos_init() || daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL) ||
	    daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL))
		return 1;
	if (fork() != 0)
		_exit(0);
	puts("ready");
	fflush(stdout);
	return read(0, &c, 1) != 0;
}
'''


# The first process connects and describes its handles in a file; the others, started afterwards, use them. Each writes a
# value and a file, and reads those of the one before.
SHARES = r'''
#include <daos.h>
#include <daos_fs.h>
#include <daos_fs_sys.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#define DO(call) do { int rc_ = (call); if (rc_ != 0) { fprintf(stderr, "%d: %s: %d\\n", rank, #call, rc_); exit(1); } } while (0)
static int rank;
static void
save(const char *name, d_iov_t *glob, int (*describe)(daos_handle_t, d_iov_t *), daos_handle_t hdl)
{
	FILE *f = fopen(name, "w");

	DO(describe(hdl, glob));
	glob->iov_buf = malloc(glob->iov_buf_len);
	DO(describe(hdl, glob));
	DO(fwrite(glob->iov_buf, glob->iov_len, 1, f) != 1);
	DO(fclose(f));
}
static d_iov_t
load(const char *name)
{
	static char buf[1 << 16];
	d_iov_t     glob;
	FILE       *f = fopen(name, "r");

	d_iov_set(&glob, buf, fread(buf, 1, sizeof(buf), f));
	fclose(f);
	return glob;
}
static int
describe_fs(daos_handle_t hdl, d_iov_t *glob)
{
	return dfs_sys_local2global_all((dfs_sys_t *)hdl.cookie, glob);
}
static void
use(daos_handle_t coh, dfs_sys_t *fs)
{
	daos_obj_id_t oid = {.lo = 7};
	daos_handle_t kv;
	daos_size_t   bytes = sizeof(int);
	char          name[16];
	int           seen;
	dfs_obj_t    *file;

	DO(daos_obj_generate_oid(coh, &oid, DAOS_OT_KV_HASHED, 0, 0, 0));
	DO(daos_kv_open(coh, oid, DAOS_OO_RW, &kv, NULL));
	snprintf(name, sizeof(name), "/%d", rank);
	DO(daos_kv_put(kv, DAOS_TX_NONE, 0, name, sizeof(rank), &rank, NULL));
	DO(dfs_sys_open(fs, name, S_IFREG | 0644, O_CREAT | O_EXCL | O_RDWR, 0, 0, NULL, &file));
	DO(dfs_sys_close(file));
	if (rank > 0) {
		snprintf(name, sizeof(name), "/%d", rank - 1);
		DO(daos_kv_get(kv, DAOS_TX_NONE, 0, name, &bytes, &seen, NULL));
		DO(bytes != sizeof(seen) || seen != rank - 1);
		DO(dfs_sys_access(fs, name, F_OK, 0));
	}
	DO(daos_kv_close(kv, NULL));
}
int
main(int argc, char **argv)
{
	daos_handle_t poh, coh;
	dfs_sys_t    *fs;
	d_iov_t       globs[3] = {0};
	char          next[8];
	int           status;

	rank = atoi(argv[3]);
	DO(dfs_init());
	if (rank == 0) {
		DO(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL));
		DO(daos_cont_open(poh, argv[2], DAOS_COO_RW, &coh, NULL, NULL));
		DO(dfs_sys_connect(argv[1], NULL, argv[2], O_RDWR, 0, NULL, &fs));
		save("pool", &globs[0], daos_pool_local2global, poh);
		save("cont", &globs[1], daos_cont_local2global, coh);
		save("fs", &globs[2], describe_fs, (daos_handle_t){(uint64_t)fs});
	} else {
		DO(daos_pool_global2local(load("pool"), &poh));
		DO(daos_cont_global2local(poh, load("cont"), &coh));
		DO(dfs_sys_global2local_all(O_RDWR, 0, load("fs"), &fs));
	}
	use(coh, fs);
	for (int i = 1; rank == 0 && i < 4; i++) {
		snprintf(next, sizeof(next), "%d", i);
		if (fork() == 0)
			return execl(argv[0], argv[0], argv[1], argv[2], next, NULL);
		DO(wait(&status) < 0 || status != 0);
	}
	if (rank == 0)
		DO(daos_cont_query(coh, NULL, NULL, NULL)); /* the others closed theirs only */
	DO(dfs_sys_disconnect(fs));
	DO(daos_cont_close(coh, NULL));
	DO(daos_pool_disconnect(poh, NULL));
	DO(dfs_fini());
	return 0;
}
'''


# A child starts the library anew and works beside its parent; both learn about the system.
STARTS_ANEW = r'''
#include <daos.h>
#include <daos_fs.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>
#define DO(call) do { int rc_ = (call); if (rc_ != 0) { fprintf(stderr, "%s: %d\n", #call, rc_); return 1; } } while (0)
int main(int argc, char **argv)
{
	struct daos_sys_info *info;
	daos_handle_t         poh, coh;
	dfs_t                *fs;
	uuid_t                uuid;
	int                   status;

	DO(daos_reinit() != -DER_UNINIT);
	DO(daos_init());
	DO(dfs_init());
	DO(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL));
	DO(dfs_connect(argv[1], NULL, "home", O_RDWR, NULL, &fs));
	if (fork() == 0) {
		DO(daos_reinit());
		DO(daos_pool_query(poh, NULL, NULL, NULL, NULL) != -DER_NO_HDL);
		DO(dfs_connect(argv[1], NULL, "home", O_RDWR, NULL, &fs)); /* what the parent has open is not its own */
		DO(dfs_mkdir(fs, NULL, "of_the_child", 0755, 0));
		DO(dfs_disconnect(fs));
		DO(daos_pool_connect(argv[1], NULL, DAOS_PC_RW, &poh, NULL, NULL));
		DO(daos_cont_create_with_label(poh, "of_the_child", NULL, &uuid, NULL));
		DO(daos_pool_disconnect(poh, NULL));
		DO(daos_fini());
		return 0;
	}
	DO(wait(&status) < 0 || status != 0);
	DO(dfs_access(fs, NULL, "of_the_child", F_OK));
	DO(dfs_disconnect(fs));
	DO(dfs_fini());
	DO(daos_cont_open(poh, "of_the_child", DAOS_COO_RO, &coh, NULL, NULL));
	DO(daos_cont_close(coh, NULL));
	DO(daos_pool_disconnect(poh, NULL));
	DO(daos_mgmt_get_sys_info(NULL, NULL) != -DER_INVAL);
	DO(daos_mgmt_get_sys_info(NULL, &info));
	printf("%s %s %u %u\n", info->dsi_system_name, info->dsi_fabric_provider, info->dsi_nr_ranks, info->dsi_nr_ms_ranks);
	daos_mgmt_put_sys_info(info);
	DO(daos_fini());
	return 0;
}
'''


def compile(c, name, text):
    (c.dir / f'{name}.c').write_text(text)
    c.run('gcc', f'-I{cluster.top}/include', c.dir / f'{name}.c', '-o', c.dir / name, f'-L{cluster.build}/src/client', '-ldaos',
          f'-Wl,-rpath,{cluster.build}/src/client', check=True)
    return c.dir / name


def destroyed(c, name):
    """Whether nothing had the container open any more."""
    r = c.daos('cont', 'destroy', 'tank', name)
    assert r.rc == 0 or 'DER_BUSY' in r.err, r
    return r.rc == 0


def test_handles_of_a_killed_program_are_closed():
    with Cluster() as c:
        c.up()
        c.pool()
        c.cont()
        with IdleClients(c, 2) as clients:
            clients.procs[0].kill()
            wait_until('the agent closes the handles', lambda: 'closed 1 handles' in c.console('agent'))
            assert not destroyed(c, 'home'), 'the handle of the other one is gone'
            clients.get(1)
            clients.procs[1].kill()
            wait_until('the container is free', lambda: destroyed(c, 'home'))


def test_a_forked_process_keeps_what_it_has():
    with Cluster() as c:
        c.up()
        c.pool()
        c.cont()
        p = subprocess.Popen([compile(c, 'forks', FORKS), 'tank', 'home'], env=c.env, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert p.stdout.readline() == 'ready\n'
        assert p.wait(60) == 0
        c.daos('cont', 'query', 'tank', 'home', check=True)  # the agent has heard whatever there was
        assert not destroyed(c, 'home'), 'the handle of a living process was closed'
        p.stdin.close()
        wait_until('the container is free', lambda: destroyed(c, 'home'))


def test_processes_share_handles():
    with Cluster(engines=2) as c:
        c.up()
        c.pool()
        c.cont()
        c.run('sh', '-c', f'cd {c.dir} && {compile(c, "shares", SHARES)} tank home 0', check=True)
        assert destroyed(c, 'home'), 'a handle was left open'


def test_a_forked_process_starts_anew():
    with Cluster() as c:
        c.up()
        c.pool()
        c.cont()
        out = c.run(compile(c, 'anew', STARTS_ANEW), 'tank', check=True).out.split()
        assert out[0] == 'daos_server' and out[2:] == ['1', '1'], out


def test_eviction_can_be_turned_off():
    with Cluster() as c:
        with open(c.dir / 'agent.yml', 'a') as f:
            f.write('disable_auto_evict: true\n')
        c.up()
        c.pool()
        c.cont()
        with IdleClients(c, 1) as clients:
            clients.procs[0].kill()
            clients.procs[0].wait()
        c.daos('cont', 'query', 'tank', 'home', check=True)
        assert not destroyed(c, 'home'), 'the handle was closed all the same'
        assert c.dmg('-j', 'pool', 'evict', 'tank', check=True).json['response']['count'] == 1
