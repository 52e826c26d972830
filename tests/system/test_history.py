# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The window of history as users meet it: .snapshots/@TIME, `dfuse --snap @TIME`, and undoing to a time.

HISTORY_SECONDS is the number of seconds whose states are recorded before the ransomware strikes.
HISTORY_MOMENTS is the number of moments that one mount visits."""
import errno, os, random, time
import pytest
import cluster
from cluster import Cluster, wait_until
from file_trees import WRONG_TIMES, change_randomly, describe, differences, regular_files, remove, write_at

SECONDS = int(os.environ.get('HISTORY_SECONDS', 3))
MOMENTS = int(os.environ.get('HISTORY_MOMENTS', 2))
STRIPE_BYTES = 128 << 10
CIPHER = bytes(byte ^ 0x5a for byte in range(256))


@cluster.shared
def system():
    c = Cluster(engines=4, targets=1, disk='2GiB').up()
    c.pool('tank', '6GB', '--properties=rd_fac:1')
    return c


def mount_new(c, label, properties='history:1d', *more):
    c.cont('tank', label, f'--properties={properties}', *more)
    return c.mount('tank', label, name=label)


def utc(second):
    return time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(second))


def await_second(second):
    wait_until('the second begins', lambda: time.time() > second + 0.01, second - time.time() + 60)
    return second


def synced_second(mnt):
    """Returns a second whose moment has the present state of the mount."""
    cluster.store(mnt)
    return await_second(int(time.time()) + 1)


def record_states(mnt, halfway):
    """Records every second, unless the machine is too busy to change and read the tree within one."""
    def record_until(end):
        while True:
            write_at(mnt / 'large', rng.randrange(3 << 19), rng.randbytes(rng.choice((100, 400_000))))
            for _ in range(2):
                change_randomly(mnt / 'tree', rng, dir_nr=2, avoid=[WRONG_TIMES])
            cluster.store(mnt)
            second = int(time.time()) + 1
            states[second] = describe(mnt)
            if await_second(second) >= end:
                return
    rng, states = random.Random(int(os.environ.get('SEED', 1))), {}
    (mnt / 'tree').mkdir()
    write_at(mnt / 'large', 0, rng.randbytes(2 << 20))
    for _ in range(20):
        change_randomly(mnt / 'tree', rng, dir_nr=2, avoid=[WRONG_TIMES])
    record_until(time.time() + SECONDS / 2)
    halfway()
    record_until(time.time() + SECONDS / 2)
    return states


def compare(top, state, avoid):
    """The engines encode a stripe when they like, and a past state takes that for a write. No test can keep them from it.
    So to avoid WRONG_TIMES, the comparison leaves out the times of files that have a whole stripe."""
    def asked(tree):
        coded = {name for name, facts in tree.items() if WRONG_TIMES in avoid and facts.get('size', 0) >= STRIPE_BYTES}
        return {name: facts | {'mtime': None} if name in coded else facts for name, facts in tree.items()}
    return [f'{top.name}/{line}' for line in differences(asked(describe(top)), asked(state))]


def survive_ransomware(c, label, file_class, halfway=lambda: None):
    mnt = mount_new(c, label, 'history:1d', *file_class)
    other = c.mount('tank', label, name=f'{label}-other')
    states = record_states(mnt, halfway)
    for path in regular_files(mnt):
        write_at(path, 0, path.read_bytes().translate(CIPHER))
    for path in list(mnt.iterdir()):
        remove(path)
    (mnt / 'PAY-US').write_text('or else')
    assert os.listdir(other) == ['PAY-US']
    wait_until('a rebuild has ended', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 300)

    avoid = [WRONG_TIMES] if file_class else []
    wrong = [line for second, state in states.items()
             for line in compare(other / f'.snapshots/@{utc(second)}', state, avoid)]
    assert not wrong, '\n'.join([f'of {utc(min(states))} to {utc(max(states))}:', *wrong])
    last = max(states)
    out = c.daos('fs', 'undo', mnt, '--to', utc(last), check=True).out
    assert compare(other, states[last], avoid) == [] and describe(mnt) == describe(other)
    assert os.listdir(mnt / '.snapshots') == []
    print(f'{label}: {len(states)} states in {last - min(states) + 1} s. {out.splitlines()[-1]}')
    c.run('sh', '-c', out.splitlines()[0].split(': ', 1)[1], check=True)
    assert os.listdir(other) == ['PAY-US']


def test_replicated():
    survive_ransomware(system(), 'replicated', [])


def test_erasure_coded():
    survive_ransomware(system(), 'coded', ['--file-oclass=EC_2P1GX'])


def test_names_of_moments():
    c = system()
    mnt = mount_new(c, 'names')
    (mnt / 'file').write_text('first')
    c.daos('kv', 'put', 'tank', 'names', 'key', 'first', check=True)
    first = synced_second(mnt)
    assert (mnt / '.snapshots/@now/file').read_text() == 'first'
    fixed = c.mount('tank', 'names', '--snap', '@now', name='fixed')
    c.daos('cont', 'create-snap', 'tank', 'names', '--snap', '@0s ago', check=True)
    (mnt / 'file').write_text('later')
    c.daos('kv', 'put', 'tank', 'names', 'key', 'later', check=True)
    later = synced_second(mnt)
    assert (mnt / '.snapshots/@now/file').read_text() == 'later'
    assert (fixed / 'file').read_text() == (mnt / '.snapshots/@0s ago/file').read_text() == 'first'
    with pytest.raises(OSError):
        (mnt / '.snapshots/@now/file').write_text('x')
    local = utc(first + 5 * 3600).replace('T', ' ')[:-1]
    assert c.daos('kv', 'get', 'tank', 'names', 'key', '--at', local, env={'TZ': 'EAST-5'}).out == 'first'
    for when, why in ((utc(first + 9999), 'is in the future'), ('2 days ago', 'is before the history'), ('soon', 'nor a time')):
        assert not (mnt / f'.snapshots/@{when}').exists()
        for r in (c.daos('fs', 'undo', mnt, '--to', when), c.run('dfuse', c.dir / 'agent', 'tank', 'names', '--snap', f'@{when}')):
            assert r.rc == 1 and why in r.err, r

    c.umount(fixed)
    c.umount(mnt)
    c.wait_closed('tank', 'names')
    c.daos('cont', 'rollback', 'tank', 'names', '--to', utc(first), check=True)
    c.mount('tank', 'names', name='names')
    assert (mnt / 'file').read_text() == 'first'
    c.daos('fs', 'undo', mnt / 'file', '--to', utc(later), check=True)
    assert (mnt / 'file').read_text() == 'later'


def test_a_moment_expires_while_in_use():
    c = system()
    mnt = mount_new(c, 'expiring')
    write_at(mnt / 'file', 0, b'old')
    moment = mnt / f'.snapshots/@{utc(synced_second(mnt))}'
    write_at(mnt / 'file', 0, b'new')

    def snapshots():
        return c.daos('-j', 'cont', 'list-snaps', 'tank', 'expiring', check=True).json['response']

    def is_stale():
        try:
            assert os.pread(file.fileno(), 3, 0) == b'old'
        except OSError as e:
            assert e.errno == errno.ESTALE
            return True
    with open(os.open(moment / 'file', os.O_RDONLY | os.O_DIRECT), 'rb') as file:
        c.daos('cont', 'set-prop', 'tank', 'expiring', 'history:1s', check=True)
        [kept] = wait_until('the moment has become a snapshot', lambda: not is_stale() and snapshots())
        assert kept['name'].startswith('reading-') and not is_stale()
        c.daos('cont', 'destroy-snap', 'tank', 'expiring', '--snap', kept['name'], check=True)
        wait_until('the moment is gone', is_stale, 180)
    wait_until('its name is gone', lambda: not os.path.exists(moment))
    c.daos('cont', 'set-prop', 'tank', 'expiring', 'history:off', check=True)
    assert 'the history is off' in c.daos('fs', 'undo', mnt, '--to', 'now').err


def test_a_mount_forgets_old_moments():
    c = system()
    mnt = mount_new(c, 'many')

    def inode_nr():
        return c.daos('-j', 'fs', 'query', mnt, check=True).json['response']['inodes']
    (mnt / 'file').write_text('text')
    first = synced_second(mnt)
    with open(mnt / f'.snapshots/@{utc(first)}/file') as held:
        before = inode_nr()
        for second in range(first + 1, first + 1 + MOMENTS):
            assert (mnt / f'.snapshots/@{utc(await_second(second))}/file').read_text() == 'text'
        wait_until('at most 64 moments are left', lambda: inode_nr() <= before + 2 * 64)
        for minutes in range(200):  # other names of the first moment take the places of all others
            name = f'@{utc(first + 60 * minutes)[:-1]}+{minutes // 60:02}:{minutes % 60:02}'
            assert os.listdir(mnt / '.snapshots' / name) == ['file']
        wait_until('only that moment is left', lambda: inode_nr() <= before)
        assert held.read() == 'text'


@pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='the kernel cannot repeat requests')
def test_moments_outlive_the_daemon():
    c = system()
    c.cont('tank', 'restarted', '--properties=history:1d')
    mnt = c.mount('tank', 'restarted', '--supervise', name='restarted')
    (mnt / 'file').write_text('old')
    synced_second(mnt)
    fixed = c.mount('tank', 'restarted', '--supervise', '--snap', '@now', name='restarted-fixed')
    with open(mnt / '.snapshots/@now/file') as held:
        (mnt / 'file').write_text('new')
        synced_second(mnt)
        for each in (mnt, fixed):
            c.run('dfuse', '--upgrade', each, check=True)
        assert held.read() == (fixed / 'file').read_text() == 'old'


def test_with_an_engine_lost():
    """The files are erasure-coded and the directories are replicated, so the rebuild has to bring the history of both."""
    def lose_engine():
        c.lose(2)
        c.dmg('system', 'exclude', '--ranks=2', check=True)
        wait_until('the pool knows', lambda: 'Disabled ranks: [2]' in c.dmg('pool', 'query', 'tank').out)
        c.dmg('pool', 'rebuild', 'start', 'tank')
    c = system()
    try:
        survive_ransomware(c, 'degraded', ['--file-oclass=EC_2P1GX'], lose_engine)
    finally:
        cluster.end_shared()
