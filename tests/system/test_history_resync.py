# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A rank returns to a pool that a history has filled."""
import collections, concurrent.futures, os, threading
import cluster
from cluster import wait_until
from defects import outcome
from test_history_space import FILE_BYTES, MIB, overwrite

WRITERS = 16


def test_writers_do_not_wait_for_a_returning_rank_that_is_full():
    """Such a rank cannot catch up while writes are pending on it. The history then gives way to its resync."""
    def rewrite(path):
        with open(path, 'wb', buffering=0) as f:
            while not is_over.is_set():
                results.append(outcome(os.pwrite, f.fileno(), bytes(MIB), 0))
    with cluster.Cluster(engines=3, targets=1, disk='512MiB') as c, concurrent.futures.ThreadPoolExecutor(WRITERS) as threads:
        c.env['DAOS_OBJ_RETRY_S'] = '60'
        c.up().pool('tank', '600MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--properties=history:1d', '--file-oclass=RP_3G1')
        m, is_over, results = c.mount('tank', 'home', '--disable-caching', '-o', 'soft'), threading.Event(), []
        for value in range(10):
            overwrite(m, value)
        c.stop('server2')
        for value in range(10, 12):
            overwrite(m, value)
        writers = [threads.submit(rewrite, m / f'busy{nr}') for nr in range(WRITERS)]
        try:
            c.start_server(2)
            wait_until('the rank returns', lambda: not c.dmg('-j', 'pool', 'query', 'tank').json['response']['disabled_targets'])
            begun_nr = len(results)
            wait_until('the writers get answers', lambda: len(results) > begun_nr + 8 * WRITERS, 100)
        finally:
            is_over.set()
        for writer in writers:
            writer.result()
        assert set(results) <= {MIB, 'ENOSPC'}, collections.Counter(results)
        wait_until('the rank has caught up', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 180)
        assert (m / 'file').read_bytes() == bytes([11]) * FILE_BYTES
