# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Five hosts lose their storage one after the other, while a program writes files: in the end nothing is where it was."""
import os, shutil, signal, time
from cluster import wait_until
from copier import Copier, check
from hosts import Hosts

NR = 5


def redundant(c):
    """What an administrator looks at before the next host is taken away."""
    return 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out


def destroy(c, i):
    """The host with all that it has stored."""
    engine = c.engine_pid(i)
    c.stop(f'server{i}', signal.SIGKILL)
    if engine is not None:
        os.kill(engine, signal.SIGKILL)
    shutil.rmtree(c.dir / f'engine{i}')
    (c.dir / f'disk{i}').unlink()


def replace(c, i):
    c.cut_off(i, False)
    c.start_server(i)
    wait_until('its link works', lambda: c.dmg('-l', f'10.0.0.{i + 1}:10001', 'storage', 'scan').rc == 0)
    c.dmg('-l', f'10.0.0.{i + 1}:10001', 'storage', 'format', '--replace', check=True)
    c.wait_joined()


def test_each_host_loses_its_storage():
    with Hosts(nr=NR, disk='2GiB') as c:
        c.up()
        c.pool('tank', f'{1600 * NR}MB', '--properties=rd_fac:1')
        c.cont()
        root = c.mount() / 'files'
        root.mkdir()
        copier = Copier(c, root, int(os.environ.get('SEED', '1')))
        for i in map(int, os.environ.get('TURNS', '0,1,2,3,4').split(',')):
            wait_until('copies of everything', lambda: redundant(c), 300)
            n, cut, begin = len(copier.synced), i % 2 == 0, time.monotonic()
            if cut:
                c.cut_off(i)
            else:
                os.kill(c.engine_pid(i), signal.SIGKILL)
            wait_until('the program goes on', lambda: len(copier.synced) > n + 20 or copier.error, 120)
            print(f'host {i} {"is cut off" if cut else "has an engine that dies"}: a pause of {copier.pause_since(begin):.1f} s', flush=True)
            destroy(c, i)
            replace(c, i)
        wait_until('copies of everything', lambda: redundant(c), 300)
        copier.stop()
        assert not copier.error, f'the program saw {copier.error}'
        check(root, copier)


def test_a_host_has_new_disks_before_anybody_finds_it_dead():
    with Hosts(nr=3, disk='512MiB') as c:
        c.up()
        c.pool('tank', '300MB', '--properties=rd_fac:1,svc_rf:0')
        destroy(c, 2)
        replace(c, 2)
        wait_until('it is filled', lambda: 'pool_rebuild_finished' in c.dmg('system', 'events').out and redundant(c))
