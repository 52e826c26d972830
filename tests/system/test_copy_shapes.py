# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Backups, clones and followers copy a container into a pool of another width."""
import random
import pytest
import cluster
from cluster import wait_until
from installed import Installed
from test_backup import change, everything, fill, same
from test_backup_changes import client_program

SHAPE = 'daos.internal.pool_shape'


@cluster.shared
def system():
    c = Installed(hosts=4, disk='2GiB').up()
    c.pool('wide', '1200MB', '--properties=rd_fac:1')
    c.pool('narrow', '1000MB', '--ranks=0,1', '--properties=rd_fac:1')
    return c


def contents(c, pool, label):
    m = c.mount(pool, label, name=f'{pool}.{label}')
    found = everything(m)
    c.umount(m)
    return found


def restore(c, source, label, pool, copy):
    c.daos('cont', 'backup', source, label, '--to', c.dir / f'{source}.{label}.backups', check=True)
    c.daos('cont', 'restore', pool, copy, '--from', c.dir / f'{source}.{label}.backups', check=True)


def clone(c, source, label, pool, copy):
    c.daos('cont', 'clone', '--src', f'daos://{source}/{label}', '--dst', f'daos://{pool}/{copy}', check=True)


def follow(c, source, label, pool, copy, meanwhile=lambda: None):
    name = f'follower-{copy}'
    follower = c.start(name, 'daos', 'cont', 'backup', source, label, '--follow', '--to', f'daos://{pool}/{copy}', '--interval', 1)

    def has_arrived():
        assert follower.poll() is None, c.console(name)
        return (c.daos('-j', 'cont', 'list-snaps', pool, copy).json['response'] or []) != []
    wait_until('the first transfer has ended', has_arrived)
    meanwhile()
    c.stop(name)
    c.daos('cont', 'promote', pool, copy, check=True)


def values(c, pool, label, oclass):
    return c.run(client_program(c), 'print', pool, label, oclass, check=True).out.splitlines()


def attributes(c, pool, label):
    return c.daos('-j', 'cont', 'list-attrs', pool, label, check=True).json['response'] or []


def test_a_narrower_pool_takes_the_files_and_keeps_them_when_it_grows():
    c = system()
    c.pool('growing', '400MB', '--ranks=0,1', '--properties=rd_fac:1')
    c.cont('wide', 'home')
    m = c.mount('wide', 'home')
    fill(m)
    cluster.store(m)
    restore(c, 'wide', 'home', 'growing', 'home')
    same(contents(c, 'growing', 'home'), everything(m))
    c.umount(m)

    m = c.mount('growing', 'home')
    change(m)
    (m / 'empty').write_bytes(random.Random(1).randbytes(9_000_000))  # its class was chosen in the wide pool
    cluster.store(m)
    expected = everything(m)
    c.umount(m)
    c.dmg('pool', 'extend', 'growing', '--ranks=2', '--wait', check=True)
    c.dmg('pool', 'drain', 'growing', '--ranks=0', '--wait', check=True)
    same(contents(c, 'growing', 'home'), expected)
    c.daos('fs', 'check', 'growing', 'home', check=True)


@pytest.mark.parametrize('copy', [restore, clone, follow])
@pytest.mark.parametrize('source, pool, oclasses', [('wide', 'narrow', ('RP_2GX', 'RP_2G4')), ('narrow', 'wide', ('RP_2GX',))])
def test_a_program_computes_the_same_ids_in_a_copy(copy, source, pool, oclasses):
    c, label = system(), f'{copy.__name__}-{source}'
    c.daos('cont', 'create', source, label, check=True)
    empty = values(c, source, label, 'RP_2GX')
    for oclass in oclasses:
        c.run(client_program(c), 'change', source, label, oclass, 1, check=True)
    copy(c, source, label, pool, label)
    for oclass in oclasses:
        assert values(c, pool, label, oclass) == values(c, source, label, oclass) != empty

    c.run(client_program(c), 'change', pool, label, 'RP_2GX', 2, check=True)
    copy(c, pool, label, source, f'{label}-back')
    assert values(c, source, f'{label}-back', 'RP_2GX') == values(c, pool, label, 'RP_2GX') != values(c, source, label, 'RP_2GX')


def test_a_program_finds_the_objects_that_it_has_made_after_an_extension():
    c = system()
    c.pool('grown', '200MB', '--ranks=0,1', '--properties=rd_fac:1')
    c.dmg('pool', 'extend', 'grown', '--ranks=2,3', '--wait', check=True)
    c.daos('cont', 'create', 'grown', 'later', check=True)
    c.run(client_program(c), 'change', 'grown', 'later', 'RP_2G4', 1, check=True)
    clone(c, 'grown', 'later', 'narrow', 'later')
    assert values(c, 'narrow', 'later', 'RP_2G4') == values(c, 'grown', 'later', 'RP_2G4')


def test_a_copy_takes_new_files_although_its_default_class_is_too_wide():
    c = system()
    c.cont('wide', 'classed', '--oclass=RP_2G4')
    clone(c, 'wide', 'classed', 'narrow', 'classed')
    m = c.mount('narrow', 'classed', name='classed')
    fill(m)
    cluster.store(m)
    same(contents(c, 'narrow', 'classed'), everything(m))
    c.umount(m)
    c.daos('cont', 'query', 'narrow', 'classed', check=True)


def test_a_copy_in_the_same_pool_gets_no_attribute():
    c = system()
    c.daos('cont', 'create', 'wide', 'plain', check=True)
    for pool, expected in ('wide', []), ('narrow', [SHAPE]):
        clone(c, 'wide', 'plain', pool, 'plain-copy')
        assert attributes(c, pool, 'plain-copy') == expected


def test_a_user_can_give_a_copy_the_shape_of_its_source():
    c = system()
    c.daos('cont', 'create', 'wide', 'keys', check=True)
    c.run(client_program(c), 'change', 'wide', 'keys', 'RP_2GX', 1, check=True)
    clone(c, 'wide', 'keys', 'narrow', 'keys')
    c.daos('cont', 'del-attr', 'narrow', 'keys', SHAPE, check=True)
    assert values(c, 'narrow', 'keys', 'RP_2GX') != values(c, 'wide', 'keys', 'RP_2GX')
    for wrong in '4', '4/8/2/', '4/8/2/8/1', '4/8/2/7', '0/8/2/8', '9/8/2/8', '4/8/02/8', '-4/8/2/8', '4/4294967304/2/8':
        assert 'DER_INVAL' in c.daos('cont', 'set-attr', 'narrow', 'keys', f'{SHAPE}:{wrong}').err, wrong
    c.daos('cont', 'set-attr', 'narrow', 'keys', f'{SHAPE}:4/8/2/8', check=True)
    assert values(c, 'narrow', 'keys', 'RP_2GX') == values(c, 'wide', 'keys', 'RP_2GX')


def test_a_running_follower_passes_a_new_shape_on():
    def set_shape():
        c.daos('cont', 'set-attr', 'wide', 'mended', f'{SHAPE}:3/6/2/8', check=True)
        c.run(client_program(c), 'change', 'wide', 'mended', 'RP_2GX', 1, check=True)
        expected = values(c, 'wide', 'mended', 'RP_2GX')
        wait_until('the copy has the values', lambda: values(c, 'narrow', 'mended', 'RP_2GX') == expected)
    c = system()
    c.daos('cont', 'create', 'wide', 'mended', check=True)
    follow(c, 'wide', 'mended', 'narrow', 'mended', set_shape)


def test_a_restore_names_too_few_hosts_as_a_cause():
    c = system()
    c.cont('wide', 'coded', '--file-oclass=EC_2P1GX')
    m = c.mount('wide', 'coded', name='coded')
    (m / 'large').write_bytes(bytes(5_000_000))
    c.umount(m)
    c.daos('cont', 'backup', 'wide', 'coded', '--to', c.dir / 'coded.backups', check=True)
    assert 'too few hosts' in c.daos('cont', 'restore', 'narrow', 'coded', '--from', c.dir / 'coded.backups').err
    assert 'coded' not in c.daos('cont', 'list', 'narrow', check=True).out
