# SPDX-License-Identifier: BSD-2-Clause-Patent
"""How far copying is, and why it waits: `dmg pool query`, and --wait of the commands that begin it."""
import os, pty, signal, subprocess
from cluster import Cluster, store, wait_until
from test_disk_faults import System, bad_disk  # noqa: F401

os.environ['DAOS_REBUILD_AFTER'] = '300'


def pool(c):
    return c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']


def filled(c, files=60, pool_size='3200MB'):
    c.up()
    c.pool('tank', pool_size, '--properties=rd_fac:1')
    c.cont()
    m = c.mount()
    for i in range(files):
        (m / f'file{i}').write_bytes(os.urandom(500_000))
    store(m)
    return m


def test_commands_wait_until_data_was_copied():
    with Cluster(engines=4, targets=1, disk='2GiB') as c:
        filled(c)
        r = c.dmg('pool', 'drain', 'tank', '--ranks=2', '--wait', check=True)
        assert r.out.endswith('tank: rebuild complete\n'), r
        rebuild = pool(c)['rebuild']
        assert pool(c)['disabled_ranks'] == [2] and rebuild['next'] == 'nothing', pool(c)
        assert rebuild['total_objects'] >= rebuild['objects'] > 0 and rebuild['bytes'] > 5_000_000, rebuild
        r = c.dmg('-j', 'pool', 'reintegrate', 'tank', '--ranks=2', '--wait', check=True).json
        assert r['status'] == 0 and pool(c)['disabled_ranks'] == [], r

        c.dmg('pool', 'exclude', 'tank', '--ranks=1', '--wait', check=True)
        assert pool(c)['state'] == 'Ready' and pool(c)['disabled_ranks'] == [1]
        r = c.dmg('system', 'reintegrate', '--ranks=1', '--wait', check=True)
        assert 'rebuild complete' in r.out and pool(c)['disabled_ranks'] == [], r


def test_a_terminal_shows_a_bar_and_can_interrupt_it(bad_disk):  # noqa: F811
    with System(engines=4) as c:
        c.env['DAOS_BDEV_TIMEOUT'] = '300'
        filled(c, 200, '2GB')
        with c.first_disk_behind(bad_disk, 3) as switch:
            c.wait_whole()
            switch('hang').touch()  # otherwise the copying can end before dmg first looks
            ours, theirs = pty.openpty()
            p = subprocess.Popen(['dmg', '-o', str(c.dir / 'dmg.yml'), 'pool', 'drain', 'tank', '--ranks=2', '--wait'], env=c.env,
                                 stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs)
            os.close(theirs)
            seen = b''
            while b'[' not in seen or b'objects' not in seen:
                seen += os.read(ours, 1000)
            p.send_signal(signal.SIGINT)
            while True:
                try:
                    seen += os.read(ours, 1000)
                except OSError:
                    break
            assert p.wait(10) == 1 and b'the rebuild continues' in seen, seen
            switch('hang').unlink()
            wait_until('it went on', lambda: pool(c)['disabled_ranks'] == [2] and pool(c)['rebuild']['state'] == 'done', 120)


def test_what_cannot_be_copied_says_why():
    with Cluster(engines=2, targets=1) as c:
        c.up()
        c.pool('tank', '500MB', '--properties=rd_fac:1')
        r = c.dmg('pool', 'exclude', 'tank', '--ranks=1', '--wait')
        assert r.rc == 1 and 'too few nodes are left' in r.err and 'dmg pool extend tank' in r.err, r
        assert pool(c)['rebuild']['next'] == 'waits'
        assert any('too few nodes' in n for n in pool(c)['notes']), pool(c)
