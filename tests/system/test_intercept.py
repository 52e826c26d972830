# SPDX-License-Identifier: BSD-2-Clause-Patent
"""libioil: programs get the same results with it as without, and their data does not pass the mount."""
import contextlib, fcntl, os, pathlib, re, signal, struct, subprocess, sys
from collections.abc import Callable, Iterator
import pytest
import cluster
from configurations import System
from defects import attempts

MIB = 1 << 20
LIBRARY = cluster.build.resolve() / 'src/intercept/libioil.so'
MOUNTS = {'cached': [], 'write-through': ['--disable-wb-cache'], 'uncached': ['--disable-caching']}


@cluster.shared
def system() -> cluster.Cluster:
    """One for all tests, each of which has files of its own."""
    c = System()
    c.up().pool()
    for name, options in MOUNTS.items():
        c.cont('tank', name, may_be_aged=False)  # With a quota, all writes go through the mount.
        c.mount('tank', name, *options, name=name)
    return c


def run(*cmd: object, check: bool = True, **env: str) -> cluster.Result:
    return system().run(*cmd, check=check, timeout=300, env={'LD_PRELOAD': str(LIBRARY), 'D_IL_REPORT': '0', **env})


def counts(r: cluster.Result) -> tuple[int, ...]:
    """Reads, writes and files of the process that ended last."""
    return tuple(int(n) for n in re.findall(r'\[libioil\] Performed (\d+) reads and (\d+) writes from (\d+) files', r.err)[-1])


def program(name: str, mount: str = 'cached', *more: object, check: bool = True) -> cluster.Result:
    return run(sys.executable, cluster.top / 'tests/system/intercepted.py', name, system().dir / mount, *more, check=check, D_IL_EAGER='1')


def data_requests(mount: pathlib.Path) -> int:
    """Reads and writes that dfuse has served."""
    stats, fd = bytearray(24 * 64), os.open(mount, os.O_RDONLY)
    fcntl.ioctl(fd, 0x8000a3cd | len(stats) << 16, stats)  # DFUSE_IOCTL_STATS(64)
    os.close(fd)
    by_name = {name.rstrip(b'\0'): nr for nr, name in struct.iter_unpack('Q16s', stats)}
    return by_name[b'READ'] + by_name[b'WRITE']


@pytest.mark.quick
def test_data_goes_past_the_mount() -> None:
    c, data = system(), os.urandom(4 * MIB)
    (c.dir / 'source').write_bytes(data)
    for mount in c.mounts:
        before = data_requests(mount)
        r = run('dd', f'if={c.dir}/source', f'of={mount}/dd', 'bs=1M', D_IL_REPORT='2')
        assert counts(r) == (0, 4, 1) and r.err.count('[libioil] Intercepting write of size 1048576\n') == 2, r
        r = run('dd', f'if={mount}/dd', f'of={c.dir}/back', 'bs=1M', 'count=4', D_IL_REPORT='-1', D_IL_MAX_EQ='1')
        assert counts(r) == (4, 0, 1) and r.err.count('Intercepting read') == 4, r
        assert data_requests(mount) == before
        assert (c.dir / 'back').read_bytes() == (mount / 'dd').read_bytes() == data


@pytest.mark.skipif(cluster.kernel_version() < (6, 16), reason='needs Linux 6.16')
def test_reads_need_no_request_of_the_mount() -> None:
    mnt = system().dir / 'cached'
    (mnt / 'unasked').write_bytes(bytes(2 * MIB))
    code = f'import os\nfd = os.open("{mnt}/unasked", os.O_RDONLY)\nwhile input():\n    print(len(os.pread(fd, 4096, 0)), flush=True)'
    env = {**system().env, 'LD_PRELOAD': str(LIBRARY), 'D_IL_EAGER': '1'}
    with subprocess.Popen([sys.executable, '-c', code], env=env, text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        for meanwhile in (contextlib.nullcontext(), cluster.stopped(cluster.daemon_of(mnt))):
            with meanwhile:
                p.stdin.write('read\n')
                assert p.stdout.readline() == '4096\n'
        p.stdin.write('\n')


def test_small_files_cost_no_connection() -> None:
    small = system().dir / 'cached/small'
    small.write_text('small\n')
    r = run('grep', '-h', '', small, '/proc/self/maps', D_IL_MAX_EQ='many')
    assert r.out.startswith('small\n') and 'libioil' in r.out and 'libdaos_il' not in r.out, r
    assert 'D_IL_MAX_EQ=many is ignored' in r.err, r


def test_calls_and_streams_as_on_a_local_file() -> None:
    for mount in MOUNTS:
        for name in ('random_calls', 'streams'):
            r = program(name, mount)
            assert min(counts(r)) > 0, (name, mount, r)


def test_mapped_files() -> None:
    read_nr = 1 if cluster.kernel_version() >= (6, 16) else 0  # Older kernels read a file with written pages themselves.
    assert counts(program('mapped'))[:2] == (read_nr, 2)


def test_threads_fork_and_exec() -> None:
    for mount in ('cached', 'uncached'):
        r = program('family', mount)
        assert counts(r)[1] >= 16 and 'and 8 writes' in r.err and 'through the mount' not in r.err, r


def test_a_failed_write_spares_the_records_of_others() -> None:
    assert counts(program('failing_neighbour'))[1] == 100


def test_fsync_learns_of_a_lost_write() -> None:
    c = system()
    c.cont('tank', 'limited')
    c.daos('fs', 'set-quota', 'tank', 'limited', '--bytes', '2GiB', check=True)  # dfuse buffers nothing within 1 GiB of it
    mount = c.mount('tank', 'limited', '--disable-caching', name='limited')
    (mount / 'file').write_bytes(b'stored')
    c.umount(mount)
    c.mount('tank', 'limited', name='limited')
    try:
        assert counts(program('lost_write', 'limited'))[0] == 1
    finally:
        c.umount(mount)


def test_a_write_hides_none_of_another_host() -> None:
    c = system()
    other = c.mount('tank', 'cached', '--disable-caching', name='other')
    try:
        assert counts(program('two_hosts', 'cached', other))[1] == 100
    finally:
        c.umount(other)


def test_sizes_are_known_at_once() -> None:
    for mount in MOUNTS:
        assert counts(program('growing', mount))[1] >= 59


def test_a_killed_program_loses_nothing() -> None:
    assert program('killed', check=False).rc == -signal.SIGKILL
    assert (system().dir / 'cached/killed').read_bytes() == b'k' * MIB


@contextlib.contextmanager
def waiting_writer(c: cluster.Cluster, fd: int, size: int, before: Callable[[], object] = lambda: None,
                   preload: str = '') -> Iterator[subprocess.Popen]:
    """A child that shares @fd writes 4 MiB. After @before, its write of @size bytes waits for the engines until the block ends."""
    code = f'import os\nprint(os.write({fd}, b"w" * {4 * MIB}), flush=True)\ninput()\nos.write({fd}, b"w" * {size})'
    env = {**c.env, 'LD_PRELOAD': f'{LIBRARY} {preload}'}
    with subprocess.Popen([sys.executable, '-c', code], env=env, pass_fds=[fd], bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as p:
        assert int(p.stdout.readline()) == 4 * MIB
        before()
        with c.engines_stopped():
            p.stdin.write(b'\n')
            cluster.wait_until('it has taken its range', lambda: os.lseek(fd, 0, os.SEEK_CUR) == 4 * MIB + size)
            cluster.wait_until('it waits', lambda: 'poll' in pathlib.Path(f'/proc/{p.pid}/wchan').read_text())
            yield p


OVERTAKER = '''
#include <sys/syscall.h>
#include <unistd.h>
/* Another writer takes 1 MiB just after the library has looked at the position. */
off_t lseek(int fd, off_t offset, int whence)
{
    off_t at = syscall(SYS_lseek, fd, offset, whence);

    if (offset == 0 && whence == SEEK_CUR && at == 5 << 20)
        syscall(SYS_lseek, fd, 1L << 20, SEEK_CUR);
    return at;
}
off_t lseek64(int, off_t, int) __attribute__((alias("lseek")));
'''


@pytest.mark.parametrize('other_writes, end', [('never', 4 * MIB), ('before', 6 * MIB), ('meanwhile', 6 * MIB)])
def test_a_failed_write_gives_back_no_range_of_another(other_writes: str, end: int) -> None:
    c, name = system(), f'evicted-{other_writes}'
    preload = str(c.dir / 'overtaker.so') if other_writes == 'meanwhile' else ''
    if preload:
        c.run('gcc', '-shared', '-fPIC', '-xc', '-', '-o', preload, input=OVERTAKER, check=True)
    c.cont('tank', name, may_be_aged=False)
    mount = c.mount('tank', name, '--disable-caching', name=name)
    try:
        with contextlib.suppress(OSError), open(mount / 'file', 'wb', 0) as f:
            with waiting_writer(c, f.fileno(), MIB, lambda: c.daos('cont', 'evict', 'tank', name, '--all', check=True),
                                preload) as p:
                f.seek(MIB if other_writes == 'before' else 0, os.SEEK_CUR)  # as another intercepted write
            position = f.tell()
        assert p.returncode == 1 and position == end
    finally:
        c.umount(mount)


@pytest.mark.parametrize('cause', [
    'chunks', pytest.param('position', marks=pytest.mark.known_defect('intercepted-write-leaves-zeros'))])
def test_a_killed_writer_leaves_no_zeros(cause: str) -> None:
    """The bytes of the second chunk travel in their request. Those of the first die with the writer."""
    path = system().dir / f'uncached/zeros-{cause}'
    for _ in attempts() if cause == 'position' else range(3):
        with open(path, 'wb', 0) as f:
            chunk = path.stat().st_blksize
            with waiting_writer(system(), f.fileno(), chunk - 4 * MIB % chunk + (100 if cause == 'chunks' else 0)) as p:
                p.kill()
                p.wait()
            if cause == 'position':
                f.write(b'next')
        cluster.expect_right(0 not in path.read_bytes(), 'the file has zeros that no program wrote')


@pytest.mark.parametrize('options', [[], ['--disable-caching']], ids=['cached', 'uncached'])
def test_a_full_target_leaves_no_zeros(options: list[str]) -> None:
    """Another file fills the targets of one group. The other groups would still take their chunks."""
    c = system()
    c.pool('tiny', '100MB')
    c.cont('tiny', 'full')
    c.cont('tiny', 'filler', '--file-oclass', 'S1', '--properties', 'rd_fac:0')
    mount, filler = c.mount('tiny', 'full', *options, name='full'), c.mount('tiny', 'filler', '--disable-caching', name='filler')
    try:
        c.run('dd', 'if=/dev/zero', f'of={filler}/file', 'bs=1M')
        (c.dir / 'letters').write_bytes(b'w' * 32 * MIB)
        r = run('dd', f'if={c.dir}/letters', f'of={mount}/file', 'bs=32M', check=False)
        assert r.rc == 1 and 'No space left' in r.err, r
        assert (mount / 'file').read_bytes().count(0) == 0
    finally:
        c.umount(mount)
        c.umount(filler)
        c.dmg('pool', 'destroy', 'tiny', '--force', '--recursive', check=True)


@pytest.mark.parametrize('unordered', ['0', '1'])
def test_a_write_overwrites_and_extends(unordered: str) -> None:
    c, data = system(), os.urandom(5 * MIB + 7)
    (c.dir / 'longer').write_bytes(data)
    (c.dir / 'cached/extended').write_bytes(b'o' * (2 * MIB + 5))
    r = run('dd', f'if={c.dir}/longer', f'of={c.dir}/cached/extended', 'bs=8M', 'seek=3', 'oflag=seek_bytes', 'conv=notrunc',
            D_IL_UNORDERED=unordered)
    assert counts(r) == (0, 1, 1) and (c.dir / 'cached/extended').read_bytes() == b'ooo' + data


def test_descriptors_and_signals_stay_the_programs() -> None:
    r = program('own_descriptors')
    assert counts(r) == (0, 3, 2) and 'the client has ended' in r.err, r


def test_the_kernel_refuses_what_it_must() -> None:
    assert counts(program('refusals'))[:2] == (1, 1)


def test_modification_times() -> None:
    for mount in MOUNTS:
        assert counts(program('times', mount)) == (0, 3, 1)


def test_removed_file() -> None:
    assert counts(program('without_a_name')) == (1, 1, 1)


def test_program_with_libdaos() -> None:
    assert counts(program('beside_libdaos', 'cached', cluster.build.resolve() / 'src/dfs/libdaos.so.2')) == (0, 2, 1)


def test_snapshot() -> None:
    c = system()
    (c.dir / 'cached/old').write_text('o' * MIB)
    c.daos('cont', 'create-snap', 'tank', 'cached', '--snap', 'then', check=True)
    (c.dir / 'cached/old').write_text('n' * MIB)
    r = run('dd', f'if={c.dir}/cached/.snapshots/then/old', 'bs=1M')
    assert r.out == 'o' * MIB and counts(r) == (1, 0, 1), r


def test_without_an_agent_the_mount_serves() -> None:
    c = system()
    r = run('dd', 'if=/dev/zero', f'of={c.dir}/cached/alone', 'bs=1M', 'count=2', DAOS_AGENT_DRPC_DIR=str(c.dir))
    assert counts(r) == (0, 0, 0) and r.err.count('does daos_agent run') == 1, r
    assert (c.dir / 'cached/alone').read_bytes() == bytes(2 * MIB)


def test_rights_are_the_users_own() -> None:
    """The program asks an agent in whose user namespace it is nobody, so it has fewer rights than the mount."""
    c = system()
    c.cont('tank', 'guarded', may_be_aged=False)
    mount = c.mount('tank', 'guarded', name='guarded')
    try:
        c.configure_agent('stranger')
        c.start('stranger', 'unshare', '--map-user=nobody', '--map-group=nogroup', 'daos_agent', '-o', c.dir / 'stranger.yml')
        cluster.wait_until('the agent listens', lambda: 'listening on' in c.console('stranger'))
        c.dmg('pool', 'update-acl', 'tank', '--entry', 'A::nobody@:r', check=True)
        (mount / 'from').write_bytes(b'g' * MIB)
        for rights, read_nr in (('rtaA', 1), ('aA', 0)):
            c.daos('cont', 'update-acl', 'tank', 'guarded', '--entry', f'A::nobody@:{rights}', check=True)
            r = run('dd', f'if={mount}/from', f'of={mount}/{rights}', 'bs=1M', DAOS_AGENT_DRPC_DIR=str(c.dir / 'stranger'))
            assert counts(r)[:2] == (read_nr, 0) and 'going through the mount' in r.err, r
            assert (mount / rights).read_bytes() == b'g' * MIB
    finally:
        c.stop('stranger')
        c.umount(mount)
