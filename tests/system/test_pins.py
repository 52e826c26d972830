# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Restoring from a moment never destroys that moment, although the copies fill the pool and the history gives way."""
import random
import re
import time

import pytest

import cluster
from cluster import wait_until

FILE_NR, FILE_BYTES = 12, 3 << 20  # 38 % of the pool


@cluster.shared
def system():
    return cluster.Cluster(targets=1).up()


@pytest.fixture
def c():
    c = system()
    c.pool('tank', '100MB')
    yield c
    for mnt in list(c.mounts):
        c.umount(mnt)
    c.dmg('pool', 'destroy', 'tank', '--recursive', '--force', check=True)


def next_moment(mnt=None):
    if mnt:
        cluster.store(mnt)
    second = int(time.time()) + 1
    wait_until('the next second has begun', lambda: time.time() > second + 0.01)
    return time.strftime('%FT%TZ', time.gmtime(second))


def content(name):
    return random.Random(name).randbytes(FILE_BYTES)


def snapshots(c):
    return [snap['name'] for snap in c.daos('-j', 'cont', 'list-snaps', 'tank', 'home', check=True).json['response']]


def history_has(c, moment):
    return c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response']['history']['oldest'] <= moment


def overwritten_files(c):
    """Returns a mount, and the moment before all its files were overwritten."""
    c.cont('tank', 'home', '--properties', 'history:1d')
    mnt, moments = c.mount(), []
    for prefix in '', 'bad':
        for n in range(FILE_NR):
            with open(mnt / str(n), 'r+b' if prefix else 'wb') as f:
                f.write(content(f'{prefix}{n}'))
        moments.append(next_moment(mnt))
    return mnt, moments[0]


def assert_good(c, name, path=''):
    """Reads through a new mount, which has nothing cached."""
    top = c.mount(name=name) / path
    assert [n for n in range(FILE_NR) if (top / str(n)).read_bytes() != content(str(n))] == []


def test_an_undo_that_does_not_fit_says_so_and_a_forced_one_keeps_its_moment(c):
    mnt, good = overwritten_files(c)
    for more in ['--dry-run'], []:
        r = c.daos('fs', 'undo', mnt, '--to', good, *more)
        assert r.rc == 1 and 'the copies need about 38 MB' in r.err and 'daos container rollback' in r.err, r
    assert (mnt / '0').read_bytes() == content('bad0') and history_has(c, good) and snapshots(c) == []
    c.daos('fs', 'undo', mnt / '0', '--to', good, check=True)
    assert 'did not exist' in c.daos('fs', 'undo', mnt / 'typo', '--to', good).err
    assert snapshots(c) == []
    r = c.daos('fs', 'undo', mnt, '--to', good, '--force')
    source, way_back = snapshots(c)
    assert not history_has(c, good) and all(name.startswith('pinned-') and f'--snap {name}' in r.err for name in (source, way_back)), r
    assert_good(c, 'again', f'.snapshots/@{good}')
    before = re.search(r'To undo this undo: .* --to (\S+)', r.out)[1]
    top = c.mount('tank', 'home', '--snap', f'@{before}', name='before')
    assert [n for n in range(FILE_NR) if (top / str(n)).read_bytes() != content(f'bad{n}' if n else '0')] == []


def test_a_failed_undo_keeps_its_snapshot_until_it_succeeds(c):
    c.cont('tank', 'home', '--properties', 'history:1d')
    mnt = c.mount()
    (mnt / 'a').write_text('old')
    (mnt / 'b').write_text('old')
    good = next_moment(mnt)
    (mnt / 'a').write_text('new')
    (mnt / 'b').unlink()
    (mnt / 'b').mkdir()
    assert c.daos('fs', 'undo', mnt, '--to', good, '--keep-new').rc == 1
    assert [name[:7] for name in snapshots(c)] == ['pinned-']
    assert c.daos('fs', 'undo', mnt / 'typo', '--to', good).rc == 1 and len(snapshots(c)) == 1
    c.daos('fs', 'undo', mnt, '--to', good, check=True)
    assert snapshots(c) == []


@pytest.mark.parametrize('own_mount', [False, True])
def test_a_copy_from_a_moment_keeps_it(c, own_mount):
    mnt, good = overwritten_files(c)
    source = c.mount('tank', 'home', '--snap', f'@{good}', name='then') if own_mount else mnt / f'.snapshots/@{good}'
    c.run('cp', '-a', f'{source}/.', mnt / 'restored')
    c.run('sync', '-f', mnt)
    for each in list(c.mounts):
        c.umount(each)
    assert not history_has(c, good)
    c.daos('cont', 'rollback', 'tank', 'home', '--to', good, '--evict', check=True)
    assert_good(c, 'again')


def test_an_undo_of_objects_that_does_not_fit_says_so(c):
    c.daos('cont', 'create', 'tank', 'home', '--properties', 'history:1d', check=True)
    moments = []
    for prefix in 'good', 'bad':
        (c.dir / 'value').write_bytes(content(prefix) * 3)
        for key in range(FILE_NR // 3):
            c.daos('kv', 'put', 'tank', 'home', key, '--file', c.dir / 'value', check=True)
        moments.append(next_moment())
    r = c.daos('kv', 'undo', 'tank', 'home', '--to', moments[0])
    assert r.rc == 1 and 'the copies need about 38 MB' in r.err and history_has(c, moments[0]), r
    c.daos('kv', 'undo', 'tank', 'home', '--to', moments[0], '--force')
    assert not history_has(c, moments[0])
    c.daos('cont', 'rollback', 'tank', 'home', '--to', moments[0], check=True)


def test_a_moment_becomes_a_snapshot_and_a_mounted_one_does_not_expire(c):
    c.cont('tank', 'home', '--properties', 'history:1d')
    mnt, moments = c.mount(), {}
    for text in 'kept', 'mounted', 'forgotten', 'last':
        (mnt / 'file').write_text(text)
        moments[text] = next_moment(mnt)
    c.daos('cont', 'create-snap', 'tank', 'home', '--at', moments['kept'], '--snap', 'good', check=True)
    assert 'already' in c.daos('cont', 'create-snap', 'tank', 'home', '--at', moments['kept']).err
    assert 'DER_EXIST' in c.daos('cont', 'create-snap', 'tank', 'home', '--at', moments['last'], '--snap', 'good').err
    then = c.mount('tank', 'home', '--snap', f'@{moments["mounted"]}', name='then')
    c.daos('cont', 'set-prop', 'tank', 'home', 'history:1s', check=True)
    wait_until('the moments have expired', lambda: not history_has(c, moments['last']))
    assert (then / 'file').read_text() == 'mounted' and (mnt / '.snapshots/good/file').read_text() == 'kept'
    assert 'before the history' in c.daos('cont', 'create-snap', 'tank', 'home', '--at', moments['forgotten']).err
    assert [name[:8] for name in snapshots(c)] == ['good', 'reading-']
    c.umount(then)
    wait_until('the snapshot of the reader is gone', lambda: snapshots(c) == ['good'])
