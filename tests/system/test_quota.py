# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Quotas as people meet them: the commands, two mounts that were there before, df, a mount that dies."""
import errno, io, os, pathlib, signal, tarfile, time
from collections.abc import Callable
import pytest
import cluster
from cluster import Cluster, wait_until
from configurations import System
from test_read_leases import requests

MIB = 1 << 20


def fails(code: int, fn: Callable[..., object], *args: object) -> bool:
    try:
        fn(*args)
    except OSError as e:
        assert e.errno == code, e
        return True
    return False


def usage(c: Cluster, *args: object) -> dict[str, tuple[int, int]]:
    """By the name of a directory, or by kind."""
    quotas = c.daos('-j', 'fs', 'get-quota', *args, check=True).json['response']['quotas']
    return {q['name'] if 'id' not in q else q['kind']: (q['bytes'], q['files']) for q in quotas}


def limits_hold(c: Cluster, one: pathlib.Path, two: pathlib.Path) -> None:
    st = os.statvfs(two / 'project/sub')
    assert (st.f_blocks * st.f_frsize, st.f_bavail * st.f_frsize, st.f_files, st.f_ffree) == (4 * MIB, 3 * MIB, 6, 3), st
    assert os.statvfs(two).f_blocks * st.f_frsize > 100 * MIB
    with open(two / 'project/new', 'wb', 0) as f:
        f.write(bytes(3 * MIB))
        assert fails(errno.EDQUOT, f.write, b'x'), 'near the limit the write itself fails'
    with open(two / 'project/new', 'r+b', 0) as f:
        assert fails(errno.EDQUOT, f.truncate, 4 * MIB) and fails(errno.EDQUOT, os.posix_fallocate, f.fileno(), 0, 4 * MIB)
        assert fails(errno.EDQUOT, lambda: (os.pwrite(f.fileno(), b'x', 3 * MIB), os.fsync(f)))
    wait_until('the size is what fitted', lambda: (two / 'project/new').stat().st_size == 3 * MIB)
    wait_until('the mount tells by itself', lambda: usage(c, 'tank', 'home')['/project'] == (4 * MIB, 4))
    assert os.statvfs(one / 'project').f_bavail == 0
    (one / 'outside').write_text('text')
    assert fails(errno.EDQUOT, os.rename, one / 'outside', one / 'project/inside')
    assert fails(errno.EXDEV, os.link, one / 'outside', one / 'project/inside')
    assert fails(errno.EXDEV, os.rename, one / 'project/sub', one / 'sub')
    c.run('mv', one / 'project/sub', one / 'sub', check=True)
    os.rename(one / 'outside', one / 'project/inside')
    past = {'LD_PRELOAD': str(cluster.build.resolve() / 'src/intercept/libioil.so')}
    r = c.run('dd', 'if=/dev/zero', f'of={one}/project/past', 'bs=512K', 'count=2', env={**past, 'LC_ALL': 'C'})
    assert r.rc == 1 and 'Disk quota exceeded' in r.err, r
    expected = {'/project': (3 * MIB + MIB // 2 + 4, 4), '/': (4 * MIB + MIB // 2 + 4, 7)}
    wait_until('both mounts have reported each account', lambda: usage(c, '--path', one / 'project') == expected)


def mistakes_are_named(c: Cluster) -> None:
    for code, said, words in [(2, 'specify --bytes', 'set-quota'), (2, 'such as 10GiB', 'set-quota --bytes much'),
                              (2, 'above 0', 'set-quota --files 0'), (2, 'no such user', 'get-quota --user nemo-at-all'),
                              (2, 'only one of', 'get-quota --user 1 --group 1'), (1, 'has no quota', 'remove-quota --group 77'),
                              (1, 'Not a directory', 'set-quota --files 1 --dfs-path /project/new')]:
        r = c.daos('fs', *words.split(), 'tank', 'home')
        assert r.rc == code and said in r.err, r
    c.cont('tank', 'others')
    (c.dir / 'acl').write_text('A::OWNER@:rwdtTaAo\nA::EVERYONE@:rwtT\n')
    c.daos('cont', 'overwrite-acl', 'tank', 'others', '--acl-file', c.dir / 'acl', check=True)
    c.dmg('cont', 'set-owner', 'tank', 'others', '--user', 'elsewhere@', '--group', 'crew@', check=True)
    r = c.daos('fs', 'set-quota', 'tank', 'others', '--files', '5')
    assert r.rc == 1 and "ask the container's owner" in r.err, r


@pytest.mark.quick
def test_quotas_on_mounts() -> None:
    with System() as c:
        c.up()
        c.pool()
        c.cont(may_be_aged=False)
        one, two = c.mount(), c.dir / 'two'
        two.mkdir()
        c.start('dfuse', 'dfuse', '-f', two, 'tank', 'home')
        wait_until('mounted', two.is_mount)
        c.mounts.append(two)
        (one / 'project/sub').mkdir(parents=True)
        (two / 'project/sub/old').write_bytes(bytes(MIB))
        assert 'has no quotas' in c.daos('fs', 'get-quota', 'tank', 'home', check=True).out
        said = c.daos('fs', 'set-quota', '--path', one / 'project', '--bytes', '4MiB', '--files', '6', check=True).out
        assert 'directory /project 1.0 MiB 4.0 MiB 3 6' in ' '.join(said.split()), said
        limits_hold(c, one, two)
        mistakes_are_named(c)

        c.daos('fs', 'set-quota', '--path', two, '--user', os.getuid(), '--files', '9', check=True)
        (two / 'eighth').touch()
        with open(two / 'ninth', 'wb', 0) as f:
            assert fails(errno.EDQUOT, os.mkdir, two / 'tenth')
            for _ in range(3):
                f.write(bytes(MIB))
                os.fsync(f)
            c.stop('dfuse', signal.SIGKILL)
            assert fails(errno.ENOTCONN, f.close)
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'crashed', check=True)
        whole = (7 * MIB + MIB // 2 + 4, 9)
        assert usage(c, 'tank', 'home') == {'/': whole, 'user': whole, 'group': whole, '/project': (3 * MIB + MIB // 2 + 4, 4)}
        c.daos('fs', 'recount-quota', 'tank', 'home', check=True)
        assert usage(c, 'tank', 'home')['/'] == whole
        c.daos('fs', 'remove-quota', '--path', one / 'project', check=True)
        (one / 'project/past').write_bytes(bytes(5 * MIB))
        c.daos('fs', 'remove-quota', '--path', one, '--all', check=True)
        (one / 'tenth').mkdir()
        assert usage(c, 'tank', 'home') == {}
        c.daos('cont', 'rollback', 'tank', 'home', '--snap', 'crashed', '--evict', check=True)
        assert usage(c, 'tank', 'home')['/'] == whole, 'the snapshot has what the crashed mount had not reported'


def test_an_archive_is_unpacked_in_the_cache_until_the_limit_is_near() -> None:
    dir_nr, file_nr, size = 20, 600, 1000
    with Cluster() as c:
        c.up()
        c.pool('tank', '700MB', '--tier-ratio', '30')
        c.cont()
        with tarfile.open(c.dir / 'tree.tar', 'w') as tar:
            for nr in range(file_nr):
                info = tarfile.TarInfo(f'tree/{nr * dir_nr // file_nr}/{nr}')
                info.size, info.uid = size, 77
                tar.addfile(info, io.BytesIO(bytes(size)))
        mnt = c.mount()
        for name, limit in ('far', '1TB'), ('near', 40 * size):
            (mnt / name).mkdir()
            c.daos('fs', 'set-quota', 'tank', 'home', '--dfs-path', f'/{name}', '--bytes', limit, check=True)
        c.umount(mnt)
        mnt = c.mount(name='again')
        before, begin = requests(c, mnt)['engines'], time.monotonic()
        c.run('tar', '-xf', c.dir / 'tree.tar', '-C', mnt / 'far', check=True)
        c.run('sync', '-f', mnt, check=True)
        seconds, sent = time.monotonic() - begin, requests(c, mnt)['engines'] - before
        assert sent <= 1.5 * (file_nr + dir_nr) + 100 * max(seconds - 1, 0), 'batches and reports also follow the clock'
        refused = [fails(errno.EDQUOT, (mnt / f'near/{nr}').write_bytes, bytes(size)) for nr in range(42)]
        assert refused == [False] * 40 + [True] * 2
        c.run('sync', mnt / 'near', check=True)
        counted = usage(c, 'tank', 'home')
        assert (counted['/far'], counted['/near']) == ((file_nr * size, file_nr + dir_nr + 2), (40 * size, 43))
        if os.getuid() == 0:
            assert usage(c, 'tank', 'home', '--user', 77) == {'user': (file_nr * size, file_nr)}
