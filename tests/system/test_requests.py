# SPDX-License-Identifier: BSD-2-Clause-Patent
"""How many requests to engines the calls on a mount without leases take (the table in docs/reference/performance.md)."""
import itertools, os, pathlib, re, statistics, typing
import cluster

FILES = 100
ORPHAN_REQUESTS = 3  # at most, to free one removed file in the background


def write(path: str) -> None:
    fd = os.open(path, os.O_CREAT | os.O_WRONLY)
    os.write(fd, b'x' * 3000)
    os.close(fd)


# With two targets; each step works on what those before it left.
STEPS: list[tuple[str, typing.Callable[[str], object], int]] = [
    ('create', lambda p: os.close(os.open(p + '.empty', os.O_CREAT | os.O_WRONLY)), 2),
    ('create and write', lambda p: write(p + '.new'), 3),
    ('rename what was just written', lambda p: os.rename(p + '.new', p + '.old'), 5),
    ('chmod', lambda p: os.chmod(p + '.old', 0o600), 4),  # one is the first lookup of the new name
    ('set times', lambda p: os.utime(p + '.old', (1, 2)), 3),
    ('rename', lambda p: os.rename(p + '.old', p), 5),
    ('mkdir', lambda p: os.mkdir(p + '.dir'), 2),
    ('unlink', lambda p: os.unlink(p + '.empty'), 2),
]


def sent(log: pathlib.Path) -> int:
    return len(re.findall(r'obj_(?!read_lease)\w+ id \S+ to rank \d+ tag \d+: sent', log.read_text()))


def measure() -> dict[str, int]:
    """Returns the requests for one call of each step. The mount adds some in the background, for orphans, so the median counts."""
    with cluster.Cluster() as c:
        c.up().pool()
        c.cont()
        for name in ('dfuse-attr-time', 'dfuse-dentry-time', 'dfuse-data-cache'):  # nothing expires meanwhile
            c.daos('cont', 'set-attr', 'tank', 'home', f'{name}:1h', check=True)
        log = c.dir / 'requests.txt'
        m = c.mount('tank', 'home', '-o', 'dirsync', env={'D_LOG_FILE': str(log), 'D_LOG_MASK': 'ERR,rpc=DEBUG', 'D_LOG_FLUSH': 'DEBUG'})
        found = {}
        for name, call, _ in STEPS:
            counts = [sent(log)]
            for i in range(FILES):
                call(f'{m}/{i}')
                counts.append(sent(log))
            found[name] = statistics.median_low(after - before for before, after in itertools.pairwise(counts))
            assert (counts[-1] - counts[0]) / FILES < found[name] + (ORPHAN_REQUESTS if name == 'unlink' else 0.5), (name, counts)
        seen = os.stat(c.mount(name='other') / '0')
        assert (seen.st_mode & 0o777, seen.st_size, seen.st_atime, seen.st_mtime) == (0o600, 3000, 1, 2), seen
    return found


def test_requests_of_each_call() -> None:
    assert measure() == {name: nr for name, _, nr in STEPS}
