# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What libdaos may not do to the program that uses it: take its signals, write into buffers that it has returned, or hide
that descriptors have run out."""
import pathlib, re, resource, signal
import pytest
import cluster
from cluster import Cluster, wait_until

OVER_TCP = {'DAOS_LOCAL_SHM': '0'}  # as from another host


def start(c):
    c.up().pool(size='1500MB')
    c.daos('cont', 'create', 'tank', 'objects', check=True)
    library = cluster.build.resolve() / 'src/dfs'
    c.run('cc', '-I', cluster.top / 'include', '-o', c.dir / 'client', pathlib.Path(__file__).with_name('client_process.c'),
          f'-L{library}', f'-Wl,-rpath,{library}', '-ldaos', '-luuid', check=True)
    return c


@cluster.shared
def system():
    """Its daemons start with a low soft limit of descriptors."""
    limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (500, limit[1]))
    c = start(Cluster(engines=2, targets=1))
    c.cont()
    c.mount()
    resource.setrlimit(resource.RLIMIT_NOFILE, limit)
    return c


@pytest.mark.quick
@pytest.mark.parametrize('sig', [signal.SIGABRT, signal.SIGSEGV, signal.SIGINT, signal.SIGTERM], ids=lambda sig: sig.name)
def test_a_signal_ends_the_program_as_usual(sig):
    c = system()
    r = c.run('prlimit', '--core=0', 'env', '--default-signal', c.dir / 'client', 'raise', int(sig), env=OVER_TCP)
    assert r.rc == -sig, r


def test_daemons_raise_their_limit_of_descriptors():
    c = system()
    for pid in (c.procs['server0'].pid, c.engine_pid(0), c.procs['agent'].pid, cluster.daemon_of(c.mounts[0])):
        soft, hard = resource.prlimit(pid, resource.RLIMIT_NOFILE)
        assert soft == hard, pathlib.Path(f'/proc/{pid}/comm').read_text()


@pytest.mark.quick
@pytest.mark.parametrize('when', ['before-init', 'before-put'])
def test_running_out_of_descriptors_is_named(when):
    c = system()
    env = {**OVER_TCP, 'DAOS_OBJ_RETRY_S': '1', 'D_LOG_FILE': ''}
    r = c.run('prlimit', '--nofile=200:', c.dir / 'client', 'exhaust', when, env=env)
    assert r.rc == 1 or (r.rc == 0 and when == 'before-put'), r  # the write can take a detour over a connection that exists
    assert re.search('out of file descriptors: the limit is 200 .*ulimit -n', r.err), r


@pytest.mark.parametrize('oclass', ['RP_2G1', 'EC_2P1G1'])
def test_a_stalled_engine_writes_into_no_returned_buffer(oclass):
    """The server of each engine stalls too, because it would otherwise kill the engine."""
    with Cluster(engines=3, targets=1) as c:
        start(c)
        pids = [f'{c.engine_pid(i)},{c.procs[f"server{i}"].pid}' for i in (1, 2)]
        c.run(c.dir / 'client', 'stall', oclass, *pids, env=OVER_TCP, timeout=600, check=True)


def test_a_program_that_is_stopped_in_a_large_read_gets_all_bytes(monkeypatch):
    """The engine gives the transfer up, and the program continues only then. Only unsigned transfers are single frames of TCP."""
    monkeypatch.setenv('CLUSTER_LOG', 'WARN')
    with Cluster(engines=2, targets=1, security='none') as c:
        start(c)
        client = c.start('client', c.dir / 'client', 'pause', env=OVER_TCP)
        try:
            wait_until('an engine has given up', lambda: any('in the middle of a transfer' in log.read_text()
                                                             for log in c.dir.glob('engine*.log')), 240)
        finally:
            client.send_signal(signal.SIGCONT)
        assert c.procs.pop('client').wait(120) == 0, c.logs()
