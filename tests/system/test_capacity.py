# SPDX-License-Identifier: BSD-2-Clause-Patent
"""More small files than the metadata holds, and helpers that take work from a target."""
import concurrent.futures
import os
import random
import signal

from cluster import Cluster, wait_until

FILE_NR, FILE_BYTES = 6000, 3900


def metric(c: Cluster, path: str, name: str) -> int:
    lines = c.run('daos_metrics', '-C', '--socket_dir', c.dir / 'socket0', '--path', path, check=True).out.splitlines()
    return sum(int(line.split(',')[1]) for line in lines if name in line.split(',')[0])


def content(idx: int, size: int = FILE_BYTES) -> bytes:
    return random.Random(idx).randbytes(size)


def test_small_files_outgrow_the_metadata() -> None:
    with Cluster(targets=1) as c:
        c.up()
        c.dmg('pool', 'create', 'tank', '--scm-size', '20MiB', '--nvme-size', '128MiB', check=True)
        c.cont('tank', 'home')
        c.cont('tank', 'summed', '--properties', 'cksum:crc32')
        mounts = [c.mount('tank', name, name=name) for name in ('home', 'summed')]
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda i: (mounts[i % 2] / str(i)).write_bytes(content(i)), range(FILE_NR)))
        for mount in mounts:
            c.umount(mount)
        os.kill(c.engine_pid(), signal.SIGKILL)
        wait_until('the engine is back', lambda: c.join_nr() == [2])
        mounts = [c.mount('tank', name, name=name) for name in ('home', 'summed')]
        assert all((mounts[i % 2] / str(i)).read_bytes() == content(i) for i in range(FILE_NR))
        wait_until('the metrics tell', lambda: metric(c, 'pool', 'nvme_packed') > FILE_NR * FILE_BYTES // 2)


def test_a_helper_takes_checksums() -> None:
    with Cluster(targets=1, helpers=1) as c:
        c.up()
        c.pool()
        c.cont('tank', 'home', '--properties', 'cksum:sha256,srv_cksum:on')
        mount = c.mount('tank', 'home', '--disable-caching')

        def write_and_read(idx: int) -> bool:
            (mount / str(idx)).write_bytes(content(idx, 2 << 20))
            return (mount / str(idx)).read_bytes() == content(idx, 2 << 20)

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            assert all(pool.map(write_and_read, range(48)))
        wait_until('the metrics tell', lambda: metric(c, 'sched', 'xs_3/borrowed') > 0)
