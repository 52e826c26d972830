# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What a system of nine targets stores in pool `tank`, from release 3 on: a split directory, holds of open files, a history,
a follower's copy and a chain of backups. write() stores it and check() compares it."""
import contextlib, errno, os, pathlib, signal, time
from stored_features import cluster, data, mounted, sync

PROCESSES, FILES_EACH = 24, 100
SHARED = 'mdtest-hard'
STATE_NR = 3
HISTORY_DAYS = 3650  # the longest period; the moments of an archive expire after it
MOMENT = '@%Y-%m-%dT%H:%M:%SZ'


def new_cluster() -> cluster.Cluster:
    """A directory splits only in a pool of eight or more targets."""
    return cluster.BareCluster(engines=3, targets=3, disk='1GiB')


def create(c: cluster.Cluster, label: str, *more: str) -> None:
    c.daos('cont', 'create', 'tank', label, '--type', 'POSIX', *more, check=True)


# ---- a split directory ----

def crowd(c: cluster.Cluster, phase: str) -> None:
    c.run(cluster.build / 'bench/io500_bench', phase, PROCESSES, FILES_EACH, 'tank', 'split', check=True, timeout=600)


def has_split(c: cluster.Cluster) -> bool:
    return bool(c.daos('-j', 'fs', 'get-attr', 'tank', 'split', '--dfs-path', f'/{SHARED}', check=True).json['response'].get('split_groups'))


def write_split(c: cluster.Cluster) -> None:
    create(c, 'split')
    crowd(c, 'prepare')
    crowd(c, 'mdtest_hard_write')
    assert has_split(c), 'the processes were too slow to crowd the directory; use an idle machine'
    with mounted(c, 'split', {}) as m:
        (m / SHARED / 'late').write_text('in the tail')
        sync(m / SHARED / 'late', m / SHARED)


def check_split(c: cluster.Cluster) -> None:
    assert has_split(c)
    crowd(c, 'mdtest_hard_read')
    names = ['late', *(f'{owner}.file.{nr}' for owner in range(PROCESSES) for nr in range(FILES_EACH))]
    with mounted(c, 'split', {}) as m:
        assert sorted(os.listdir(m / SHARED)) == sorted(names)
        (m / SHARED / 'late').rename(m / SHARED / '0.file.0')
        assert (m / SHARED / '0.file.0').read_text() == 'in the tail' and not (m / SHARED / 'late').exists()


# ---- holds ----

def outlives_its_name(fd: int, path: pathlib.Path) -> bool:
    path.unlink()
    try:
        os.fchmod(fd, 0o644)
    except OSError as error:
        assert error.errno in (errno.ESTALE, errno.ENOENT), error
        return False
    return True


def write_holds(c: cluster.Cluster) -> None:
    """A mount dies while it holds one file that has a name, and one that has none."""
    create(c, 'held')
    names = ['named', *(f'spare{nr}' for nr in range(60))]
    holder = c.mount('tank', 'held', '--disable-caching', name='holder')
    with mounted(c, 'held', {}) as m:
        for name in names:
            (m / name).write_bytes(data(name, 70_000))
            sync(m / name)
        fds = {name: os.open(holder / name, os.O_RDONLY) for name in names}
        while not outlives_its_name(fds[names[-1]], m / names.pop()):  # a mount takes its holds late, in the order of the opens
            time.sleep(0.5)
        os.kill(cluster.daemon_of(holder), signal.SIGKILL)
        for name in names[1:]:
            (m / name).unlink()
        sync(m)
    for fd in fds.values():
        with contextlib.suppress(OSError):  # the daemon is dead
            os.close(fd)
    c.umount(holder)
    c.daos('cont', 'evict', 'tank', 'held', check=True)


def check_holds(c: cluster.Cluster) -> None:
    with mounted(c, 'held', {}) as m:
        assert os.listdir(m) == ['named'] and (m / 'named').read_bytes() == data('named', 70_000)
        (m / 'named').unlink()
        assert os.listdir(m) == []
    c.wait_closed('tank', 'held')
    c.daos('fs', 'check', 'tank', 'held', '--flags', 'remove', check=True)
    assert 'leaked OIDs in namespace = 0' in c.daos('fs', 'check', 'tank', 'held', check=True).out


# ---- past states and copies ----

def state(nr: int) -> dict[str, bytes]:
    """Each state adds a file, deletes one, and changes a part of a large one."""
    large = bytearray(data('large', 1_500_000))
    for step in range(1, nr + 1):
        large[step * 300_000:step * 300_000 + 5000] = data(f'step {step}', 5000)
    return {'large': bytes(large), 'same': b'same', f'only in {nr}': data(str(nr), 9000)}


def files_in(folder: pathlib.Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def files_of(c: cluster.Cluster, label: str) -> dict[str, bytes]:
    with mounted(c, label, {}) as m:
        return files_in(m)


def advance(c: cluster.Cluster, nr: int) -> None:
    """Gives the source state @nr, and sends it to the backups and to the follower's copy."""
    with mounted(c, 'source', {}) as m:
        if nr == 1:
            for name in 'large', 'same':
                (m / name).write_bytes(state(0)[name])
        (m / f'only in {nr - 1}').unlink(missing_ok=True)
        (m / f'only in {nr}').write_bytes(state(nr)[f'only in {nr}'])
        with open(m / 'large', 'r+b', 0) as large:
            os.pwrite(large.fileno(), data(f'step {nr}', 5000), nr * 300_000)
        sync(*m.iterdir(), m)
    made = c.daos('-j', 'cont', 'backup', 'tank', 'source', '--to', c.dir / 'backup', check=True).json['response']
    assert (made.get('since') or 0) == nr - 1, made
    c.start('follower', 'daos', 'cont', 'backup', 'tank', 'source', '--follow', '--to', 'daos://tank/copy')
    cluster.wait_until(f'the copy has state {nr}', lambda: c.daos('cont', 'query', 'tank', 'copy').rc == 0 and files_of(c, 'copy') == state(nr))
    c.stop('follower')


def write_states(c: cluster.Cluster) -> None:
    create(c, 'source', '--properties', f'history:{HISTORY_DAYS}d')
    for nr in range(1, STATE_NR + 1):
        advance(c, nr)
        second = int(time.time()) + 1
        cluster.wait_until('the moment is over', lambda: time.time() > second + 1)
        c.daos('cont', 'set-attr', 'tank', 'source', f'moment{nr}:{second}', check=True)


def check_states(c: cluster.Cluster) -> None:
    assert files_of(c, 'copy') == state(STATE_NR)
    advance(c, STATE_NR + 1)  # the chain and the copy continue
    for nr in range(1, STATE_NR + 2):
        c.daos('cont', 'restore', 'tank', f'restored{nr}', '--from', c.dir / 'backup', '-n', nr, check=True)
        assert files_of(c, f'restored{nr}') == state(nr), nr
    c.daos('cont', 'promote', 'tank', 'copy', '--force', check=True)
    assert files_of(c, 'copy') == state(STATE_NR + 1)
    moments = {one['name']: int(one['text']) for one in c.daos('-j', 'cont', 'get-attr', 'tank', 'source', check=True).json['response']}
    if moments['moment1'] < time.time() - (HISTORY_DAYS - 1) * 86400:
        return
    with mounted(c, 'source', {}) as m:
        for nr in range(1, STATE_NR + 1):
            assert files_in(m / '.snapshots' / time.strftime(MOMENT, time.gmtime(moments[f'moment{nr}']))) == state(nr), nr


def write(c: cluster.Cluster) -> None:
    write_states(c)
    write_holds(c)
    write_split(c)


def check(c: cluster.Cluster) -> None:
    """All that write() stored. It can be called once."""
    check_split(c)
    check_states(c)
    check_holds(c)
