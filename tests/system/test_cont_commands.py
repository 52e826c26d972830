# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands of `daos container` beyond those of test_cli.py: each is judged by what it changed."""
import os
import pytest
import cluster
from configurations import System


@cluster.shared
def system():
    c = System(disk='3GiB').up()
    c.pool(size='1g')
    c.cont()
    return c


def cont(c, *args, **kw):
    return c.daos('container', *args, **kw)


def cont_json(c, *args):
    return c.daos('-j', 'cont', *args, check=True).json['response']


def test_a_path_linked_to_a_container():
    c = system()
    m = c.mount()
    path = c.dir / 'mnt/linked'
    c.cont('tank', 'other')
    cont(c, 'link', 'tank', 'other', '--path', path, check=True)
    (path / 'inside').write_text('x')
    assert cont_json(c, 'query', '--path', path)['container_label'] == 'other'
    m2 = c.mount('tank', 'other', name='other')
    assert (m2 / 'inside').read_text() == 'x'
    c.umount(m2)
    assert cont(c, 'link', 'tank', 'none', '--path', c.dir / 'mnt/none').rc == 1 and not (c.dir / 'mnt/none').exists()
    r = cont(c, 'link', 'tank', 'other', '--path', path)
    assert r.rc == 1 and 'exists' in r.err, r
    cont(c, 'create', 'tank', 'typeless', check=True)
    r = cont(c, 'link', 'tank', 'typeless', '--path', c.dir / 'mnt/typeless')
    assert r.rc == 1 and 'has no type' in r.err, r
    c.umount(m)


def test_handles_are_evicted():
    c = system()
    c.wait_closed('tank', 'home')
    m = c.mount()
    (m / 'f').write_text('x')
    assert cont_json(c, 'query', 'tank', 'home')['num_handles'] == 2  # the mount's, and its own
    cont(c, 'evict', 'tank', 'home', check=True)
    assert cont_json(c, 'query', 'tank', 'home')['num_handles'] == 1
    c.umount(m)
    m = c.mount()
    cont(c, 'evict', 'tank', 'home', '--all', check=True)
    assert cont_json(c, 'query', 'tank', 'home')['num_handles'] == 1
    c.umount(m)


def test_owners_of_containers_with_files():
    c = system()
    (c.dir / 'acl').write_text('A::OWNER@:rwdtTaAo\nA::root@:rwdtTaAo\n')
    c.cont('tank', 'owned', '--acl-file', c.dir / 'acl')
    r = cont(c, 'set-owner', 'tank', 'owned', '--user', 'elsewhere', '--no-check')
    assert r.rc == 2 and '--uid' in r.err, r
    cont(c, 'set-owner', 'tank', 'owned', '--user', 'elsewhere', '--group', 'crew@', '--no-check', '--uid', '4711', '--gid', '4712', check=True)
    acl = cont_json(c, 'get-acl', 'tank', 'owned')
    assert (acl['owner_user'], acl['owner_group']) == ('elsewhere@', 'crew@'), acl
    m = c.mount('tank', 'owned', name='owned')
    assert (m.stat().st_uid, m.stat().st_gid) == (4711, 4712)
    c.umount(m)
    assert cont(c, 'set-owner', 'tank', 'owned', '--user', 'root', '--uid', '0').rc == 2


@pytest.mark.quick
def test_single_entries_of_access_lists():
    c = system()
    c.cont('tank', 'listed')
    before = cont_json(c, 'get-acl', 'tank', 'listed')['entries']
    assert cont_json(c, 'update-acl', 'tank', 'listed', '--entry', 'A::bob@:r')['entries'] == sorted([*before, 'A::bob@:r'], key=order)
    (c.dir / 'entries').write_text('# two\nA::bob@:rw\nA:G:staff@:r\n')
    after = cont_json(c, 'update-acl', 'tank', 'listed', '--acl-file', c.dir / 'entries')['entries']
    assert 'A::bob@:rw' in after and 'A:G:staff@:r' in after and 'A::bob@:r' not in after, after
    cont(c, 'delete-acl', 'tank', 'listed', '--principal', 'u:bob@', check=True)
    cont(c, 'delete-acl', 'tank', 'listed', '-P', 'g:staff@', check=True)
    assert cont_json(c, 'get-acl', 'tank', 'listed')['entries'] == before
    assert cont(c, 'delete-acl', 'tank', 'listed', '-P', 'u:bob@').rc == 1
    assert cont(c, 'update-acl', 'tank', 'listed', '-e', 'nonsense').rc == 2
    assert cont(c, 'update-acl', 'tank', 'listed').rc == 2


def order(entry):
    """Owner, users, group, groups, everyone."""
    who = entry.split(':')[2]
    return ['OWNER@', None, 'GROUP@', 'EVERYONE@'].index(who if who.isupper() else None)


@pytest.mark.quick
def test_a_clone_has_all_of_the_container():
    c = system()
    c.cont('tank', 'original')
    mnt = c.mount(cont='original', name='original')
    (mnt / 'dir').mkdir()
    (mnt / 'dir/big').write_bytes(os.urandom(3_000_000))
    (mnt / 'small').write_text('few words')
    os.symlink('small', mnt / 'link')
    os.setxattr(mnt / 'small', 'user.note', b'x')
    before = cluster.tree(mnt)
    c.umount(mnt)
    c.daos('cont', 'set-attr', 'tank', 'original', 'colour:red', check=True)
    snapshots = c.daos('-j', 'cont', 'list-snap', 'tank', 'original', check=True).json['response']
    r = c.daos('-j', 'cont', 'clone', '--src', 'daos://tank/original', '--dst', 'daos://tank/twin', check=True).json['response']
    assert r == {'src_pool': 'tank', 'src_cont': 'original', 'dst_pool': 'tank', 'dst_cont': 'twin'}, r
    mnt = c.mount(cont='twin', name='twin')
    assert cluster.tree(mnt) == before and os.getxattr(mnt / 'small', 'user.note') == b'x'
    (mnt / 'new').write_text('its object IDs go on')
    c.umount(mnt)
    assert 'red' in c.daos('cont', 'get-attr', 'tank', 'twin', 'colour', check=True).out
    assert c.daos('cont', 'clone', '--src', 'daos://tank/original', '--dst', 'daos://tank/twin').rc == 1, 'it exists'
    assert c.daos('-j', 'cont', 'list-snap', 'tank', 'original', check=True).json['response'] == snapshots, 'the copied one is gone'

    mine = set(c.daos('-j', 'cont', 'list-objects', 'tank', 'original', check=True).json['response'])
    twin = set(c.daos('cont', 'list-objects', 'tank', 'twin', check=True).out.split())
    assert len(mine) >= 4 and mine < twin, (mine, twin)
    assert c.daos('-j', 'cont', 'stat', 'tank', 'original', check=True).json['response']['objects'] == len(mine)


@pytest.mark.quick
def test_a_rollback_brings_back_a_snapshot():
    c = system()
    c.cont('tank', 'past')
    mnt = c.mount(cont='past', name='past')
    (mnt / 'kept').write_text('kept')
    (mnt / 'changed').write_bytes(b'old' * 100_000)
    (mnt / 'gone').mkdir()
    (mnt / 'gone/file').write_text('here')
    before = cluster.tree(mnt)
    c.daos('cont', 'create-snap', 'tank', 'past', '--snap', 'monday', check=True)
    with open(mnt / 'changed', 'r+b') as f:
        f.write(b'new')
        f.truncate(5000)
    (mnt / 'gone/file').unlink()
    (mnt / 'gone').rmdir()
    (mnt / 'later').write_text('later')
    assert c.daos('cont', 'rollback', 'tank', 'past', '--snap', 'monday').rc == 1, 'it is mounted'
    c.umount(mnt)
    c.wait_closed('tank', 'past')
    assert c.daos('cont', 'rollback', 'tank', 'past', '--epc', '5').rc == 1
    for _ in range(2):
        c.wait_closed('tank', 'past')
        c.daos('cont', 'rollback', 'tank', 'past', '--snap', 'monday', check=True)
        mnt = c.mount(cont='past', name='past')
        assert cluster.tree(mnt) == before
        c.umount(mnt)
