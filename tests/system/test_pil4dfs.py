# SPDX-License-Identifier: BSD-2-Clause-Patent
"""libpil4dfs: programs get the same answers with it as without, and the mount is not asked. Reads and writes: test_intercept.py"""
import fcntl, os, pathlib, re, shutil, struct, sys, textwrap
import pytest
import cluster
from configurations import System

LIBRARY = cluster.build.resolve() / 'src/intercept/libpil4dfs.so'
pytestmark = pytest.mark.skipif(cluster.kernel_version() < (6, 8), reason='needs Linux 6.8')
ROOT = pathlib.Path('/proc/self/uid_map').read_text().split()[2] != '1'  # there are other users


@cluster.shared
def system() -> cluster.Cluster:
    """Programs use `mnt`. `maker` is a second mount."""
    c = System()
    c.dir.chmod(0o755)
    c.up().pool()
    c.cont('tank', 'home', '--chunk-size', '300000')
    c.mount(name='maker')
    c.mount('tank', 'home', *(['--multi-user'] if ROOT else []))
    return c


def folder(name: str) -> tuple[pathlib.Path, pathlib.Path]:
    """A new directory with a file, where it is made and where it is used."""
    made, used = system().dir / 'maker' / name, system().dir / 'mnt' / name
    made.mkdir()
    (made / 'file').write_text('12345')
    os.stat(f'{used}/.')
    return made, used


def run(*cmd: object, **env: str) -> cluster.Result:
    return system().run(*cmd, check=True, timeout=300, env={'LD_PRELOAD': str(LIBRARY), 'D_IL_REPORT': '0', 'D_IL_NO_BYPASS': '1', **env})


def python(where: pathlib.Path, code: str, **env: str) -> cluster.Result:
    return run(sys.executable, '-I', '-c', f'import os, sys\nos.chdir({str(where)!r})\n{textwrap.dedent(code)}', **env)


def looked_up(r: cluster.Result) -> list[int]:
    return [int(n) for n in re.findall(r'\[libpil4dfs\] Looked up (\d+) names', r.err)]


def lookups_of_the_mount() -> int:
    stats, fd = bytearray(24 * 64), os.open(system().dir / 'mnt', os.O_RDONLY)
    fcntl.ioctl(fd, 0x8000a3cd | len(stats) << 16, stats)  # DFUSE_IOCTL_STATS(64)
    os.close(fd)
    return {name.rstrip(b'\0'): nr for nr, name in struct.iter_unpack('Q16s', stats)}[b'LOOKUP']


def test_the_same_answers_as_the_kernel() -> None:
    made, used = folder('same')
    (made / 'dir/sub').mkdir(parents=True)
    (made / 'dir/inner').write_bytes(bytes(700000))
    os.utime(made / 'dir/inner', ns=(1, 2000000003))
    (made / 'hard').touch(0o400)
    os.link(made / 'hard', made / 'dir/hard')
    os.mkfifo(made / 'fifo')
    for name, text in {'link': 'file', 'to_dir': 'dir', 'dangling': 'none', 'loop': 'loop', 'out': '../../dmg.yml'}.items():
        (made / name).symlink_to(text)
    system().daos('cont', 'create-snap', 'tank', 'home', '--snap', 'then', check=True)
    paths = ['dir', 'dir/', 'dir/.', 'dir/..', 'dir/sub', 'dir/inner', 'dir//hard', 'to_dir/none', 'to_dir', 'hard', 'fifo', 'link',
             'link/', 'file/', 'file/below', 'dangling', 'loop', 'out', 'none', 'none/below', '', 'n' * 256, f'{used}/file', '../.snapshots',
             '../.snapshots/then/same/dir/hard', '../.snapshots/then/same/fifo']
    for call in ('os.stat(p)', 'os.lstat(p)', 'os.stat(p, dir_fd=fd, follow_symlinks=False)', 'os.access(p, os.F_OK)'):
        code = f'''
            fd = os.open('.', os.O_RDONLY)
            for p in {paths}:
                try:
                    st = {call}
                    print(p, [getattr(st, n) for n in dir(st) if n.startswith('st_')] or st)
                except OSError as e:
                    print(p, e.errno)'''
        plain, ours = python(used, code, LD_PRELOAD=''), python(used, code)
        assert ours.out == plain.out and looked_up(ours)[0] >= 6, (call, plain, ours)
    statx = ['env', '-C', used, 'stat', '-c', '%n %f %d %i %h %u %g %s %b %o %t %T %x %y %z %w', 'file', 'dir/inner', 'hard', 'fifo', 'link']
    ours = run(*statx)
    assert ours.out == run(*statx, LD_PRELOAD='').out and looked_up(ours) == [5], ours


@pytest.mark.quick
def test_the_mount_is_not_asked() -> None:
    made, used = folder('past')
    for i in range(20):
        (made / str(i)).touch()
    before = lookups_of_the_mount()
    r = python(used, 'assert [os.path.exists(str(i)) for i in range(40)] == [True] * 20 + [False] * 20')
    assert looked_up(r) == [40] and lookups_of_the_mount() == before + 1, r  # for chdir


def test_what_the_kernel_has_not_sent_counts() -> None:
    made, used = folder('unsent')
    r = python(used, '''
        os.path.exists('none')
        fd = os.open('file', os.O_WRONLY)
        os.pwrite(fd, b'x', 20000)
        seen, known = os.stat('file'), os.fstat(fd)
        assert (seen.st_size, seen.st_mtime_ns) == (20001, known.st_mtime_ns), seen''')
    assert looked_up(r) == [1], r


def test_a_directory_that_is_lent_to_the_mount_stays_so() -> None:
    """Whether the library knows it from before or not. A lookup at the engines would end the lease."""
    c = system()
    lent = c.mount(name='lent') / 'lent'
    (c.dir / 'maker/lent').mkdir()
    os.stat(f'{lent}/.')
    r = python(lent, '''
        assert not os.path.exists('none')
        os.mkdir('made')
        for i in range(100):
            for dir in ('.', 'made'):
                os.symlink('text', f'{dir}/{i}')
                assert os.path.lexists(f'{dir}/{i}') and not os.path.lexists(f'{dir}/none{i}')''')
    assert looked_up(r) == [1], r
    os.listdir(c.dir / 'maker/lent')
    cluster.wait_until('the lease has ended', lambda: looked_up(python(lent, 'os.path.exists("none")')) == [1])


def test_directories_that_may_not_be_searched() -> None:
    if not ROOT:
        return
    made, used = folder('closed')
    used.chmod(0o744)
    r = python(used, '''
        assert not os.path.exists('none')
        os.seteuid(12345)
        for name in ('file', 'none'):
            try:
                sys.exit(str(os.stat(name)))
            except PermissionError:
                pass
        os.seteuid(0)
        os.setreuid(12345, 0)
        assert not os.access('file', os.F_OK)''')
    assert looked_up(r) == [1], r


def test_a_file_that_is_mounted_on() -> None:
    made, used = folder('covered')
    (system().dir / 'cover').write_text('more than five')
    system().run('mount', '--bind', system().dir / 'cover', used / 'file', check=True)
    try:
        r = python(used, 'assert os.stat("file").st_size == 14')
        assert 'another file system is mounted inside the mount' in r.err, r
    finally:
        system().run('umount', used / 'file', check=True)


def test_a_file_that_is_mounted_on_later() -> None:
    made, used = folder('covered-later')
    (system().dir / 'cover').write_text('more than five')
    r = python(used, f'''
        import subprocess
        assert not os.path.exists('absent')
        subprocess.run(['mount', '--bind', '{system().dir}/cover', 'file'], check=True, env={{**os.environ, 'LD_PRELOAD': ''}})
        print(os.stat('file').st_size)''')
    system().run('umount', used / 'file', check=True)
    assert r.out == '14\n' and looked_up(r)[-1] == 1, r


def test_another_container_in_the_same_place() -> None:
    c = system()
    for name in ('first', 'second'):
        c.cont('tank', name)
        c.daos('cont', 'set-attr', 'tank', name, 'dfuse-attr-time:1h', check=True)
    (c.dir / 'place').mkdir()
    r = python(c.dir, '''
        import subprocess
        for name, other in (('first', 'second'), ('second', 'first')):
            subprocess.run(['dfuse', '-o', 'dirsync', 'place', 'tank', name], check=True, env={**os.environ, 'LD_PRELOAD': ''})
            try:
                os.symlink('text', f'place/{name}')
                assert os.path.lexists(f'place/{name}') and not os.path.lexists(f'place/{other}')
            finally:
                subprocess.run(['fusermount3', '-u', 'place'], check=True)''')
    assert looked_up(r)[-1] >= 2, r


def test_threads_and_children() -> None:
    r = python(folder('family')[1], '''
        import concurrent.futures
        def look(job):
            return [os.path.exists(name) for name in ['file'] + [f'{job}.{i}' for i in range(50)]] == [True] + [False] * 50
        assert look('first')
        if os.fork() == 0:
            sys.exit(not look('child'))
        assert all(concurrent.futures.ThreadPoolExecutor(4).map(look, range(4))) and os.wait()[1] == 0''')
    assert min(looked_up(r)) >= 50 and max(looked_up(r)) >= 251, r


def test_only_many_lookups_are_worth_a_connection() -> None:
    code = 'any(os.path.exists(str(i)) for i in range({}))\nprint("libdaos_il" in open("/proc/self/maps").read())'
    used = folder('few')[1]
    assert python(used, code.format(100), D_IL_NO_BYPASS='0').out == 'False\n'
    assert python(used, code.format(2100), D_IL_NO_BYPASS='0').out == 'True\n'
    r = python(used, 'assert os.stat("file").st_size == 5', DAOS_AGENT_DRPC_DIR=str(system().dir))
    assert 'does daos_agent run' in r.err and not looked_up(r), r


def test_usual_programs() -> None:
    """Those that are installed. Only in `make soak` does each connect, since that takes its time."""
    c = system()
    (c.dir / 'maker/work').mkdir()
    steps = {
        'cp': f'cp -r {cluster.top}/src/intercept tree && ls -lR tree >list && du -s tree && mv tree src && seq 400000 >src/large',
        'tar': 'tar cf all.tar src && mkdir back && tar xf all.tar -C back && diff -r src back/src && rm -r back',
        'git': 'git init -q . && git add src && git -c user.name=n -c user.email=n@localhost commit -qm m && git fsck && git diff --quiet',
        'sqlite3': 'sqlite3 db "create table t(a); insert into t values (randomblob(3000000))" && sqlite3 db "pragma integrity_check" | grep -x ok',
        'gcc': 'echo "int main(void) { return 0; }" >main.c && gcc -I. main.c -o main && ./main',
        'rsync': 'rsync -a src/ copy && diff -r src copy',
        'fio': 'fio --name=f --size=4m --bs=4k --rw=randwrite --direct=1 --verify=crc32c --output=fio.out',
    }
    for program, commands in steps.items():
        if shutil.which(program):
            eager = os.environ.get('PIL4DFS_EAGER', '0')
            r = run('sh', '-ec', f'cd {c.dir}/maker/work; {commands}', D_IL_NO_BYPASS=eager, D_IL_EAGER=eager)
            assert 'going through the mount' not in r.err, (program, r)
