# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects of disks and hosts (docs/reference/known-defects.md)."""
import shutil
import cluster
from cluster import Cluster, wait_until
from defects import outcome
from disk_images import blocks_with
from test_loss import power_off, wait_for_pool


# ---- hosts that return ----

def content(name):
    return f'the file {name:10}'.encode() * 500


def names_on(disk, names):
    starts = {block[:32] for _, block in blocks_with(disk, b'the file ')}
    return [name for name in names if content(name)[:32] in starts]


@cluster.shared
def after_a_loss():
    """Host 4 is off until its data is rebuilt. Hosts 2 and 3 then lose their disks, host 4 returns, and the loss is accepted."""
    c = Cluster(engines=5, targets=1, disk='256MiB')
    c.env['DAOS_REBUILD_AFTER'] = '1'
    c.up().pool('tank', '500MB', '--properties=rd_fac:1,svc_rf:2')
    c.cont('tank', 'home', '--oclass=RP_4G1', '--dir-oclass=RP_4G1', '--file-oclass=RP_2G1')
    mnt, c.names = c.mount(), [str(i) for i in range(150)]
    for name in c.names:
        (mnt / name).write_bytes(content(name))
    c.umount(mnt)
    c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True)
    c.stop('server4')
    c.names_of_host4 = names_on(c.dir / 'disk4', c.names)
    wait_until('the data is rebuilt', lambda: 'Rebuild done' in c.dmg('pool', 'query', 'tank').out, 240)
    power_off(c, 2, 3)
    c.start_server(4)
    for i in 2, 3:
        shutil.rmtree(c.dir / f'engine{i}')
        (c.dir / f'disk{i}').unlink()
        c.start_server(i)
        c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
    c.wait_joined()
    r = c.repeat_while('is in the system, but does not answer', 'dmg', 'pool', 'recover-service', 'tank', limit=240, check=False)
    assert r.rc == 0 or 'needs no recovery' in r.err, r  # That depends on which hosts had the voters.
    wait_for_pool(c, 'lost', [])
    c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
    wait_for_pool(c, 'available', [])
    c.mnt = c.mount()
    return c


def test_a_host_that_returns_gives_the_last_copy():
    c = after_a_loss()
    wrong = [name for name in c.names_of_host4 if outcome((c.mnt / name).read_bytes) != content(name)]
    assert c.names_of_host4 and not wrong, f'a running host had {len(wrong)} of the lost files'


def test_a_backup_after_a_loss_equals_its_source():
    c = after_a_loss()
    for path in c.mnt.iterdir():  # A backup refuses lost files. Those that went back in time remain.
        if outcome(path.read_bytes) == 'EIO':
            path.unlink()
    c.daos('cont', 'accept-loss', 'tank', 'home', '--force', check=True)
    notices = [c.daos('cont', 'backup', 'tank', 'home', '--to', c.dir / 'backup', check=True).err for _ in range(2)]
    assert 'a loss was accepted' in notices[0] and 'full' not in notices[1], notices
    c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backup', check=True)
    restored, source = ({path.name: outcome(path.read_bytes) for path in mnt.iterdir()}
                        for mnt in (c.mount(cont='restored', name='restored'), c.mnt))
    assert restored == source
