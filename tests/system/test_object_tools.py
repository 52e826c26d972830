# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs that work on objects: obj_ctl changes and shows keys, in a container and in a file; daos_perf measures
and checks a load; daos_racer checks what is left of a race."""
import pathlib, re, tempfile
import pytest
import cluster
from cluster import Cluster, wait_until

OBJ_CTL, DAOS_PERF, DAOS_RACER = (cluster.build / 'bin' / name for name in ('obj_ctl', 'daos_perf', 'daos_racer'))


def lines(*commands):
    return '\n'.join(commands) + '\n'


def ctl_basics(run):
    """What any store does. @run gives obj_ctl its standard input."""
    r = run(lines('update o=1,d=sensor,a=state,v=on', 'update o=1,d=sensor,a=unit,v=one\\, two', 'UPDATE  o=1,d=door,a=state,v=shut ',
                  '# a remark', '', 'fetch o=1,d=sensor,a=state', 'fetch o=1,d=sensor,a=unit', 'fetch o=1,d=sensor,a=none', 'list o=1',
                  'list o=1,d=sensor', 'quit', 'nonsense'))
    assert r.rc == 0 and r.err == '', r
    out = r.out.splitlines()
    assert out[:3] == ['on', 'one, two', '<NULL>'], r
    assert sorted(out[3:5]) == ['door', 'sensor'] and out[5] == 'total 2 keys', r
    assert sorted(out[6:8]) == ['state', 'unit'] and out[8:] == ['total 2 keys'], r
    r = run(lines('punch o=1,d=sensor,a=unit', 'list o=1,d=sensor', 'punch o=1,d=sensor', 'list o=1', 'fetch o=1,d=sensor,a=state',
                  'punch o=1', 'list o=1'))
    assert r.rc == 0 and r.out.splitlines() == ['state', 'total 1 keys', 'door', 'total 1 keys', '<NULL>', 'total 0 keys'], r


def ctl_refuses(run):
    for line, why in (('frob o=1', "unknown command 'frob'"), ('update o=1,d=x,a=y', 'v=... is missing'), ('fetch o=x,d=x,a=y', 'o=x:'),
                      ('list o=1,a=y', 'takes no a='), ('punch o=1,a=y', 'd=... is missing'), ('update o=1,d=,a=y,v=z', 'd= is empty'),
                      ('update o=1,dkey=5', "'dkey=5'"), ('update o=1,d=x,a=y,v=z,e=0', 'e=0:'), ('fetch o=1,d=x,a=y,z=1', 'z=1:')):
        r = run(lines('help', line, 'update o=9,d=never,a=never,v=never'))
        assert r.rc == 1 and why in r.err and 'line 2' in r.err, (line, r)
    assert run(lines('list o=9')).out == 'total 0 keys\n'


@pytest.mark.quick
def test_obj_ctl_file():
    """The store of one target: a file keeps what was done; epochs tell versions apart; without a file all is in memory."""
    with tempfile.TemporaryDirectory() as d:
        file = pathlib.Path(d) / 'store'

        def run(text, *args, f=file):
            return Cluster.run(plain, OBJ_CTL, '-P', '32M', '-N', '32M', *args, 'vos', *([f] if f else []), input=text)
        ctl_basics(run)
        ctl_refuses(run)
        r = run(lines('update o=2,d=k,a=a,v=old,e=100', 'update o=2,d=k,a=a,v=new,e=200', 'fetch o=2,d=k,a=a,e=150', 'fetch o=2,d=k,a=a',
                      'fetch o=2,d=k,a=a,e=50'))
        assert r.out.splitlines() == ['old', 'new', '<NULL>'], r
        r = run('', '-R', 'list')
        assert '0.2.0' in r.out.splitlines(), r
        assert run('', '-R', 'fetch o=0.2.0,d=k,a=a').out == 'new\n'
        assert run(lines('update o=1,d=k,a=a,v=v', 'fetch o=1,d=k,a=a'), f=None).out == 'v\n'
        assert run(lines('list o=1'), f=None).out == 'total 0 keys\n'
        r = run('', '-X', 'nobody', '-R', 'list')
        assert r.rc == 1 and 'UUID' in r.err, r
        text = pathlib.Path(d) / 'text'
        text.write_text('no device\n' * 10000)
        r = run('', '-R', 'list', f=text)
        assert r.rc == 1 and str(text) in r.err and text.read_text().startswith('no device'), r


def test_obj_ctl_container():
    """A container that is there, seen by others, too; one of its own, which is gone afterwards."""
    with Cluster(disk='2GiB') as c:
        c.up()
        c.pool()
        c.cont()

        def run(text, *args):
            return c.run(OBJ_CTL, '-u', 'tank', '-X', 'home', *args, 'daos', input=text)
        ctl_basics(run)
        ctl_refuses(run)
        run(lines('update o=77,d=k,a=a,v=' + 'x' * 100000))
        assert run(lines('fetch o=77,d=k,a=a')).out == 'x' * 100000 + '\n'
        oid = next(o for o in c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split() if o.endswith('.77'))
        assert run(lines(f'list o={oid}')).out == 'k\ntotal 1 keys\n'
        r = c.run(OBJ_CTL, '-g', c.dir / 'dmg.yml', 'daos', input=lines('update o=1,d=k,a=a,v=v', 'fetch o=1,d=k,a=a'))
        assert r.rc == 0 and r.out == 'v\n' and r.err == '', r
        assert [p['label'] for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools']] == ['tank']
        r = c.run(OBJ_CTL, '-u', 'nowhere', 'daos', input='')
        assert r.rc == 1 and 'nowhere' in r.err, r


def figures(out):
    """[(command, {name: value})] of what daos_perf printed."""
    found = []
    for block in re.findall(r'^(\w+) successfully completed:\n((?:\t.*\n)+)', out, re.M):
        found.append((block[0], {k: float(v) for k, v in re.findall(r'\t(\w+) *: ([\d.]+)', block[1])}))
    return found


def test_daos_perf():
    """Figures that fit each other; values that others changed are found; a run with the same seed finds the same objects."""
    with Cluster(disk='2GiB') as c:
        c.up()
        c.pool()
        c.cont()

        def run(*args):
            return c.run(DAOS_PERF, '-u', 'tank', '-X', 'home', *args)
        small = ('-o', '2', '-d', '4', '-a', '3', '-n', '5')
        for more in (('-s', '100'), ('-s', '9K', '-A'), ('-s', '6k', '-AR', '-C', '7'), ('-s', '8K', '-C', '16', '-c', 'TINY')):
            r = run(*small, *more, '-R', 'U;p F;i=3;p V;p')
            assert r.rc == 0 and r.err == '', (more, r)
            got = figures(r.out)
            assert [name for name, _ in got] == ['UPDATE', 'FETCH', 'VERIFY'], r
            for (name, f), nr in zip(got, (120, 360, 120)):
                assert abs(f['rate'] * f['duration'] / nr - 1) < 0.05 and f['latency'] > 0 and f['bandwith'] > 0, (name, f)
        r = run(*small, '-A', '-s', '8K', '-R', 'U U;o=1000;s=5000 V V;o=4000;s=3K U;k;i=2 P;d O')
        assert r.rc == 0 and re.search(r'^listed \d+ objects$', r.out, re.M), r
        perf_finds_objects(c, run)
        perf_finds_changes(c)
        perf_refuses(run)
        r = c.run(DAOS_PERF, '-g', c.dir / 'dmg.yml', '-P', '64M', '-N', '256M', '-d', '2', '-R', 'U V')
        assert r.rc == 0 and r.err == '', r
        assert [p['label'] for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools']] == ['tank']


def perf_finds_objects(c, run):
    """A run with the same seed works on what another left."""
    before = set(c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split())
    assert run('-G', '5', '-d', '3', '-a', '2', '-n', '1', '-R', 'U').rc == 0
    new = set(c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split()) - before
    assert len(new) == 1, new
    r = c.run(OBJ_CTL, '-u', 'tank', '-X', 'home', 'daos', input=lines(f'list o={new.pop()}'))
    assert sorted(r.out.splitlines()) == ['dkey-0', 'dkey-1', 'dkey-2', 'total 3 keys'], r
    assert run('-G', '5', '-d', '3', '-a', '2', '-n', '1', '-R', 'P').rc == 0
    assert set(c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split()) <= before


def perf_finds_changes(c):
    """Somebody else punches the objects while they are verified again and again."""
    args = (DAOS_PERF, '-u', 'tank', '-X', 'home', '-G', '9', '-d', '4', '-C', '4', '-R')
    p = c.start('verifier', *args, 'U V;i=1g')
    wait_until('it verifies', lambda: 'Running VERIFY' in c.console('verifier') or p.poll() is not None)
    assert p.poll() is None, c.console('verifier')
    c.run(*args, 'P', check=True)
    assert p.wait(60) == 1 and 'nothing there' in c.console('verifier'), c.console('verifier')
    del c.procs['verifier']


def perf_refuses(run):
    for args, why in ((('-R', 'V'), 'put U before'), (('-R', 'U;x'), "'x' after U;"), (('-R', 'Z'), "'Z'"), (('-R', 'U;s=65'), 'stride of 64'),
                      (('-R', 'U;i'), '=NUMBER'), ((), '-R'), (('-d', '0', '-R', 'U'), '-d 0'), (('-T', 'vos', '-R', 'U'), 'vos_perf'),
                      (('-c', 'Q7', '-R', 'U'), 'Q7'), (('-R', 'U;o=8'), '-A writes arrays'), (('-R', ' '), 'no command')):
        r = run(*args)
        assert r.rc == 2 and why in r.err and r.out == '', (args, r)


def test_daos_racer():
    """Two engines, so that objects have replicas. A value that nobody could have written, put there by hand, is found."""
    with Cluster(engines=2, targets=1, disk='2GiB') as c:
        c.up()
        c.pool()
        c.cont()
        args = (DAOS_RACER, '-p', 'tank', '-c', 'home')
        r = c.run(*args, '-t', '3', '-n', '6', '-G', '1')
        assert r.rc == 0 and r.err == '', r
        assert 'racer start with 6 threads duration 3 secs' in r.out and 'Verified consistency after racer.' in r.out, r
        assert int(re.search(r'Operations: (\d+)', r.out)[1]) > 100 and int(re.search(r'Values: (\d+)', r.out)[1]) > 0, r
        oids = c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split()
        assert len(oids) >= 6, oids
        p = c.start('racer', *args, '-t', '600')
        wait_until('it races', lambda: 'racer start' in c.console('racer') or p.poll() is not None)
        new = next(o for o in wait_until('its objects', lambda: set(
            c.daos('cont', 'list-objects', 'tank', 'home', check=True).out.split()) - set(oids)))
        # It may be overwritten before it is read: put it there until it is found.
        wait_until('the value is found', lambda: c.run(OBJ_CTL, '-u', 'tank', '-X', 'home', 'daos', input=lines(
            f'update o={new},d=d1,a=a0,v=12345678')) and p.poll() is not None)
        assert p.wait() == 1 and 'which no update wrote' in c.console('racer'), c.console('racer')
        del c.procs['racer']
        for more, why in ((('-t', '0'), '-t 0'), (('-n', '1000'), '-n 1000'), (('x',), "'x'")):
            r = c.run(*args, *more)
            assert r.rc == 2 and why in r.err, r


class Plain:
    """Enough of a cluster to run programs that need none."""
    env = {'PATH': '/usr/bin:/bin'}


plain = Plain()
