# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs get no error between the failure of a disk and the exclusion of its targets."""
import concurrent.futures, itertools, os, re, threading
import pytest
from cluster import Cluster, wait_until
from defects import write_synced

WORKER_NR = 12


def work(folder, begun, stop):
    folder.mkdir()
    with open(folder / 'log', 'ab', buffering=0) as log:
        for nr in itertools.count(1):
            log.write(b'x')
            assert os.fstat(log.fileno()).st_size == nr
            write_synced(folder / 'new', b'text')
            (folder / 'new').rename(folder / 'old')
            if nr == 1:
                begun.wait(120)
            if stop.is_set():
                return


@pytest.mark.parametrize('oclass', ['RP_2G1', 'EC_2P1G1'])
def test_the_disk_of_the_service_leader_fails(oclass):
    """The exclusion then has to wait for an election."""
    def query():
        return c.dmg('-j', 'pool', 'query', 'tank').json['response'] or {}

    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', f'--file-oclass={oclass}')
        mnt, leader = c.mount('tank', 'home', '--disable-caching'), query()['svc_ldr']
        host = next(f'localhost:{10001 + i}' for i in range(3) if f'joined as rank {leader}' in c.console(f'server{i}'))
        disk = re.search(r'\w{8}-[\w-]{27}', c.dmg('-l', host, 'storage', 'query', 'list-devices', check=True).out)[0]
        begun, stop = threading.Barrier(WORKER_NR + 1), threading.Event()
        with concurrent.futures.ThreadPoolExecutor(WORKER_NR) as threads:
            workers = [threads.submit(work, mnt / str(nr), begun, stop) for nr in range(WORKER_NR)]
            try:
                begun.wait(120)
                c.dmg('-l', host, 'storage', 'set', 'nvme-faulty', '--force', '--uuid', disk, check=True)
                wait_until('the target is excluded', lambda: query().get('disabled_targets') == 1)
            finally:
                stop.set()
        for worker in workers:
            worker.result()
