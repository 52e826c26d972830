#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Does a mount's time grow faster than a directory or a file? Rates with FILES names (300,000) or EXTENTS pieces (a million), against
those with a tenth as many."""
import concurrent.futures, os, sys, time, typing
from measure import record
import cluster

cluster.isolate()
FILES, EXTENTS = int(os.environ.get('FILES', 300000)), int(os.environ.get('EXTENTS', 1000000))
PIECE, STRIDE, JOBS = 64, 128, 8


def rate(nr: int, fn: typing.Callable[[], object]) -> float:
    begin = time.monotonic()
    fn()
    return nr / (time.monotonic() - begin)


def directory(path: str, nr: int) -> dict[str, float]:
    def each(call: typing.Callable[[str], object], step: int = 1) -> float:
        return rate(nr // step, lambda: [call(f'{path}/{i}') for i in range(0, nr, step)])

    def listing() -> None:
        assert len(os.listdir(path)) == nr

    os.mkdir(path)
    return {'create': each(os.mknod), 'list': rate(nr, listing), 'stat': each(os.stat, 20), 'unlink': each(os.unlink, 20)}


def write_some(path: str, job: int, nr: int) -> None:
    fd = os.open(path, os.O_WRONLY)
    for i in range(job, nr, JOBS):
        os.pwrite(fd, b'x' * PIECE, i * STRIDE)
    os.close(fd)


def file(path: str, nr: int) -> dict[str, float]:
    def read() -> None:
        assert sum(os.pread(fd, 1 << 20, at).count(b'x') for at in range(0, nr * STRIDE, 1 << 20)) == nr * PIECE

    fd = os.open(path, os.O_CREAT | os.O_RDWR)
    with concurrent.futures.ProcessPoolExecutor(JOBS) as pool:
        out = {'write_extents': rate(nr, lambda: list(pool.map(write_some, [path] * JOBS, range(JOBS), [nr] * JOBS)))}
    out['read_extents'] = rate(nr, read)
    out['stat_extents'] = rate(nr, lambda: os.fstat(fd))
    out['cut_extents'] = rate(nr, lambda: os.ftruncate(fd, 1))
    os.close(fd)
    return out


with cluster.BareCluster(disk='6GiB') as c:
    c.up().pool('tank', '2GB', '--tier-ratio', '70')
    c.cont()
    for measure, nr, options in ((directory, FILES, []), (file, EXTENTS, ['--disable-caching'])):
        if nr > 0:
            m = c.mount('tank', 'home', *options)
            small, large = measure(f'{m}/small{measure.__name__}', nr // 10), measure(f'{m}/large{measure.__name__}', nr)
            c.umount(m)
            for name in large:
                record(sys.argv[1], f'huge.{name}', '1/s', [large[name]], [small[name]], '>=0.7')
