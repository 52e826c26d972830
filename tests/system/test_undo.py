# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`daos filesystem undo`, `daos kv undo` and `daos object undo`, from snapshots. test_history.py uses times."""
import itertools, os, random, shutil, signal
import pytest
import cluster
from cluster import wait_until
from configurations import System
from file_trees import WRONG_TIMES, change_randomly, describe, differences, write_at

ROUNDS = int(os.environ.get('UNDO_ROUNDS', 2))
numbers = itertools.count()


@cluster.shared
def system():
    c = System().up()
    c.pool()
    return c


class Files:
    """A new container with two mounts."""
    def __init__(self, *options):
        self.c, self.label = system(), f'files{next(numbers)}'
        self.c.cont('tank', self.label, *options)
        self.m, self.other = (self.c.mount('tank', self.label, name=self.label + side) for side in 'ab')

    def daos(self, group, verb, *args):
        return self.c.daos('-j', group, verb, 'tank', self.label, *args, check=True).json['response']

    def snap(self):
        return self.daos('cont', 'create-snap', '--snap', f'snap{next(numbers)}')['name']

    def undo(self, path, to, *more):
        return self.c.daos('-j', 'fs', 'undo', path, '--to', to, *more, check=True).json['response']

    def umount(self):
        for mnt in list(self.c.mounts):
            self.c.umount(mnt)
        self.c.wait_closed('tank', self.label)


@pytest.fixture
def f(request):
    files = Files(*getattr(request, 'param', ()))
    yield files
    files.umount()


def test_random_trees_with_quotas(f):
    f.daos('fs', 'set-quota', '--bytes=1GB')
    rng, states = random.Random(int(os.environ.get('SEED', 1))), {}
    for _ in range(ROUNDS):
        for change_nr in (40, 25):
            for _ in range(change_nr):
                change_randomly(f.m, rng, avoid=[WRONG_TIMES])
            states[f.snap()] = present = describe(f.other)
        to = rng.choice(list(states)[:-1])
        planned = f.undo(f.m, to, '--dry-run')
        assert describe(f.other) == present and planned['changes'] and planned['before'] is None
        done = f.undo(f.m, to)
        assert (done['recreated'], done['removed']) == (planned['recreated'], planned['removed'])
        wrong = [f'{top.name}/{line}' for top in (f.m / '.snapshots' / to, f.other, f.m)
                 for line in differences(describe(top), states[to])]
        assert not wrong, '\n'.join(wrong)
        assert f.undo(f.m, to, '--verbose')['changes'] == []
        states[done['before']] = present
    f.umount()
    usage = f.daos('fs', 'get-quota')
    f.daos('fs', 'recount-quota')
    assert f.daos('fs', 'get-quota') == usage
    assert 'leaked OIDs in namespace = 0' in f.c.daos('fs', 'check', 'tank', f.label, '--flags=print').out


@pytest.mark.quick
def test_one_file_and_the_way_back(f):
    name = "deep/er/it's here"
    (f.m / 'deep/er').mkdir(0o750, parents=True)
    write_at(f.m / name, 1 << 40, b'end')
    (f.m / 'deep/sibling').touch()
    to = f.snap()
    shutil.rmtree(f.m / 'deep')
    out = f.c.run('env', '-C', f.m, 'daos', 'fs', 'undo', name, '--to', to, check=True).out
    st = (f.other / name).stat()
    assert st.st_size == (1 << 40) + 3 and st.st_blocks < 100
    assert os.listdir(f.other / 'deep') == ['er'] and (f.other / 'deep/er').stat().st_mode & 0o777 == 0o750
    for line in out.splitlines()[:-1]:  # With a history, there is no snapshot to destroy.
        f.c.run('sh', '-c', line.split(': ', 1)[1], check=True)
    assert not (f.other / name).exists()


@pytest.mark.parametrize('f', [['--properties=max_snapshot:4']], indirect=True)
def test_only_what_was_named_and_has_changed(f):
    f.daos('cont', 'set-prop', 'history:off')  # With a history, an undo needs no snapshot for the way back.
    for snapshot in f.daos('cont', 'list-snaps') or ():
        f.daos('cont', 'destroy-snap', '--snap', snapshot['name'])
    for name in ('same', 'forged', 'linked', 'target'):
        (f.m / name).write_text('old')
    os.link(f.m / 'linked', f.m / 'second')
    (f.m / 'symlink').symlink_to('same')
    to, same, forged = f.snap(), (f.other / 'same').stat(), (f.other / 'forged').stat()
    for name in ('forged', 'target', 'later'):
        write_at(f.m / name, 0, b'new')
    os.utime(f.m / 'forged', ns=(forged.st_atime_ns, forged.st_mtime_ns))
    f.c.run('sh', '-c', f'cd {f.m} && rm second && ln -sf target symlink', check=True)
    f.undo(f.m / 'symlink', to)
    f.undo(f'daos://tank/{f.label}/second', to)
    assert os.readlink(f.other / 'symlink') == 'same' and (f.other / 'target').read_text() == 'new'
    assert (f.other / 'second').samefile(f.other / 'linked')
    assert f.undo(f.m, to, '--keep-new')['replaced'] == 2
    assert (f.other / 'forged').read_text() == 'old' and (f.other / 'same').stat() == same
    for path, when, why in ((f.m / 'later', to, 'did not exist then'), (f.m / 'same/x', to, 'not a directory'),
                            (f.c.dir, to, 'not in a container'), ('', to, 'not in a container'), (f.m, to, '--no-snapshot'),
                            (f.m, '', 'neither a snapshot nor a time'), (f.m, '25:00', 'no such date')):
        r = f.c.daos('fs', 'undo', path, '--to', when)
        assert r.rc == 1 and why in r.err, r
    assert f.undo(f.m, to, '--no-snapshot')['removed'] == 1


def test_a_directory_that_has_become_a_link(f):
    for name in ('dir', 'other'):
        (f.m / name).mkdir()
        (f.m / name / 'file').write_text(name)
    to = f.snap()
    f.c.run('sh', '-c', f'cd {f.m} && rm -r dir && ln -s other dir && printf new > other/file', check=True)
    for path in ('dir/file', 'dir/'):
        assert '/dir is a symbolic link' in f.c.daos('fs', 'undo', f'{f.m}/{path}', '--to', to).err
    (f.c.dir / 'shortcut').symlink_to(f.m)
    f.undo(f.c.dir / 'shortcut/dir', to)
    assert [(f.other / name / 'file').read_text() for name in ('dir', 'other')] == ['dir', 'new']


def test_a_full_quota(f):
    f.daos('fs', 'set-quota', '--bytes=2500000')
    for name in 'ab':
        write_at(f.m / name, 999_999, b'x')
    to, then = f.snap(), describe(f.other)
    write_at(f.m / 'a', 0, b'y')
    (f.m / 'b').rename(f.m / 'renamed')
    os.statvfs(f.m)  # the mount reports its usage
    r = f.c.daos('fs', 'undo', f.m, '--to', to, '--keep-new')
    assert r.rc == 1 and '/b: Disk quota exceeded' in r.err and '/a:' not in r.err, r
    f.undo(f.m, to)
    assert describe(f.other) == then


@pytest.mark.parametrize('number', (signal.SIGTERM, signal.SIGKILL))
def test_an_interrupted_undo(f, number):
    def write_all(data):
        for i in range(12):
            for piece in range(4):
                write_at(f.m / str(i), piece << 19, data)
        return describe(f.other)
    old, to, new = write_all(b'old'), f.snap(), write_all(b'new')
    f.daos('cont', 'set-prop', 'max_iops:40')
    undo = f.c.start(f.label, 'daos', 'fs', 'undo', f.m, '--to', to)
    wait_until('the undo has begun', lambda: 'To undo this undo' in f.c.console(f.label))
    if number == signal.SIGKILL:
        undo.kill()
    else:
        cluster.signal_twice(undo.pid, number)
    f.daos('cont', 'set-prop', 'max_iops:none')
    assert undo.wait(60) != 0 and (number == signal.SIGKILL or 'interrupted' in f.c.console(f.label))
    mixed = describe(f.other)
    assert mixed.keys() == old.keys() and all(mixed[name] in (old[name], new[name]) for name in old)
    assert f.undo(f.m, to)['replaced'] == sum(mixed[name] != old[name] for name in old)
    assert describe(f.other) == old


def test_keys():
    c = system()

    def run(group, verb, *args):
        return c.daos(group, verb, 'tank', 'keys', *args, check=True).out

    def contents(*at):
        return {key: run('kv', 'get', key, *at) for key in run('kv', 'list', *at).split()}

    def put(values):
        for key, value in values.items():
            run('kv', 'put', key, value)
    run('cont', 'create')
    old, new = {'a': 'old', 'empty': '', 'gone': 'x'}, {'a': '', 'empty': 'full', 'later': 'y'}
    put(old)
    run('cont', 'create-snap', '--snap', 'old')
    put(new)
    oid = c.daos('-j', 'kv', 'del', 'tank', 'keys', 'gone').json['response']['oid']
    assert contents('--at', 'old') == old
    assert 'did not exist then' in c.daos('kv', 'undo', 'tank', 'keys', 'later', '--to', 'old').err
    way_back = run('kv', 'undo', 'gone', '--to', 'old').splitlines()[0].split(': ', 1)[1]
    assert run('kv', 'get', 'gone') == 'x'
    c.run('sh', '-c', way_back, check=True)
    assert '1 recreated, 2 replaced, 0 with attributes reset, 1 removed' in run('kv', 'undo', '--to', 'old', '--dry-run')
    assert contents() == new
    run('object', 'undo', oid, '--to', 'old')
    assert contents() == old and 'Nothing to undo' in run('kv', 'undo', '--to', 'old')


def test_a_copy_does_not_become_a_link_of_its_original():
    f = Files()
    for nr in range(20):  # The walk meets the names of each round in another order.
        (f.m / f'a{nr}').write_text(f'text {nr}')
        os.link(f.m / f'a{nr}', f.m / f'b{nr}')
        shutil.copy2(f.m / f'a{nr}', f.m / f'c{nr}')
    snap = f.snap()
    for nr in range(20):
        (f.m / f'b{nr}').unlink()
        (f.m / f'a{nr}').rename(f.m / f'c{nr}')
    f.undo(f.m, snap)
    inodes = [[(f.other / f'{name}{nr}').stat().st_ino for name in 'abc'] for nr in range(20)]
    assert [(a == b, a == c) for a, b, c in inodes] == [(True, False)] * 20
    f.umount()
