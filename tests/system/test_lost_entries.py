# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A page of a directory that all replicas have lost costs only its own names: the rest can be listed, backed up and repaired."""
import contextlib, os, re
import pytest
from cluster import wait_until
from defects import outcome
from installed import Installed
from s3_http import Connection
from test_damaged_shards import SHARD_MB, events
from test_lost_pages import attributes, value_in_its_own_page
from test_s3 import Gateway
from test_scrub import all_serve, turn_bits_of_small_values

NAMES = [f'name-of-file-{nr:03}' for nr in range(120)]


@contextlib.contextmanager
def mounted(c, *options, cont='home'):
    mnt = c.mount('tank', cont, '--disable-caching', *options)
    yield mnt
    c.umount(mnt)
    c.wait_closed('tank', cont)


def state(path):
    st = path.stat()
    return path.read_text(), st.st_mode, st.st_mtime_ns


def listed(top):
    """The files that a listing shows, and that can be read."""
    return {name: got for name in os.listdir(top) if name in NAMES and (got := outcome(state, top / name)) != 'EIO'}


def start(c, hosts):
    c.up().pool('tank', f'{hosts * SHARD_MB}MB', f'--properties=rd_fac:{hosts - 1}')
    c.cont()


def fill(c, place):
    """All names come before all data, so that a page of names holds nothing else."""
    start(c, 1)
    with mounted(c) as mnt:
        (mnt / place).mkdir(exist_ok=True)
        for name in NAMES:
            os.mknod(mnt / place / name)
        for nr, name in enumerate(NAMES):
            with open(mnt / place / name, 'r+') as file:
                file.write(f'<data of {nr}>')
        return listed(mnt / place)


def lose_page(c, mark):
    """Host 0 has the only replica in service."""
    c.dmg('system', 'stop', check=True)
    turn_bits_of_small_values(c.disks_of(0)[0], mark)
    c.dmg('system', 'start', check=True)
    wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c) and all_serve(c, 1))


def salvaged_keys(c):
    user = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'ann', check=True).json['response']
    gateway = Gateway(c, '--salvage')
    with contextlib.closing(Connection(gateway.url, (user['access_key'], user['secret_key']))) as s3:
        body = s3.must('GET', '/home').body.decode()
    c.stop(gateway.name)
    return set(re.findall('(name-of-file-...)</Key>', body))


def check(c, flags, *options):
    return c.daos('fs', 'check', 'tank', 'home', '--flags', flags, *options)


@pytest.mark.parametrize('place', ['.', 'dir'])
def test_the_other_names_are_salvaged_and_the_directory_is_repaired(place):
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        before = fill(c, place)
        lose_page(c, NAMES[60].encode())
        with mounted(c) as mnt:
            intact = {name: got for name in NAMES if (got := outcome(state, mnt / place / name)) != 'EIO'}
            assert intact.items() < before.items() and len(intact) > 50 and outcome(os.listdir, mnt / place) == 'EIO'
            assert 'busy' in check(c, 'drop-lost').err
        with mounted(c, '-o', 'salvage') as mnt:
            assert listed(mnt / place) == intact

        backup = ('cont', 'backup', 'tank', 'home', '--no-base', '--to')
        assert 'DER_IO' in c.daos(*backup, c.dir / 'refused').err
        r = c.daos(*backup, c.dir / 'salvaged', '--salvage')
        assert r.rc == 1 and 'Left out: the damaged names in /' in r.err, r
        c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'salvaged')
        with mounted(c, cont='restored') as mnt:
            assert {name: state(mnt / place / name) for name in os.listdir(mnt / place)} == intact

        assert check(c, 'remove').rc == 1 and check(c, 'drop-lost,remove').rc == 2, 'files without a name would be deleted'
        r = check(c, 'drop-lost', '--dir-name', 'found')
        assert r.rc == 0, r
        with mounted(c) as mnt:
            assert listed(mnt / place) == intact and set(os.listdir(mnt / place)) - {'lost+found'} == set(intact)
            found = [path.read_text() for path in (mnt / 'lost+found/found').iterdir()]
            assert sorted(found) == sorted(before[name][0] for name in NAMES if name not in intact)
            (mnt / place / NAMES[60]).write_text('again')
        assert 'unreadable ' not in c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out
        c.daos(*backup, c.dir / 'whole', check=True)


def test_nothing_is_dropped_while_a_replica_is_absent():
    with Installed(hosts=2, targets=1, disk='512MiB') as c:
        start(c, 2)
        with mounted(c) as mnt:
            mark = value_in_its_own_page(mnt)
            before = attributes(mnt / 'marked')
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', check=True)
        lose_page(c, mark)
        assert 'an absent replica' in check(c, 'drop-lost').err
        c.dmg('pool', 'reintegrate', 'tank', '--ranks=1', '--wait', check=True)
        wait_until('the keys are back', lambda: 'It lacks no keys now' in events(c) and all_serve(c, 2))
        with mounted(c) as mnt:
            assert attributes(mnt / 'marked') == before


def test_a_file_that_has_lost_an_attribute_keeps_its_name_and_the_others():
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        start(c, 1)
        with mounted(c) as mnt:
            mark = value_in_its_own_page(mnt)
        lose_page(c, mark)
        with mounted(c) as mnt:
            left = attributes(mnt / 'marked')
        r = check(c, 'drop-lost')
        assert r.rc == 0 and '"marked" has lost extended attributes' in r.out, r
        with mounted(c) as mnt:
            assert left[14] == 'EIO' and attributes(mnt / 'marked') == ['ENODATA' if got == 'EIO' else got for got in left]


def test_a_file_whose_size_is_lost_hides_no_others_and_can_be_removed():
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        before = fill(c, 'dir')
        lose_page(c, b'<data of 60>')
        keys = salvaged_keys(c)
        with mounted(c) as mnt:
            sizeless = [name for name in NAMES if outcome(os.unlink, mnt / 'dir' / name) == 'EIO']
            (mnt / 'intact').touch()
        assert keys == set(NAMES) - set(sizeless)
        remove = ('fs', 'fix-entry', 'tank', 'home', '--remove', '--dfs-path')
        assert 0 < len(sizeless) < len(before) and 'has not lost its size' in c.daos(*remove, '/intact').err
        for name in sizeless:
            c.daos(*remove, f'/dir/{name}', check=True)
        with mounted(c) as mnt:
            assert os.listdir(mnt / 'dir') == [] and (mnt / 'intact').exists()
        assert check(c, 'remove').rc == 0
        assert 'unreadable ' not in c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out


def test_hard_links_whose_entries_are_lost_stop_no_restore_and_are_relinked():
    """Only the marked row is updated. A neighbour could lose just a part of its entry, which is `lost-root-costs-a-shard`."""
    with Installed(hosts=1, targets=1, disk='512MiB') as c:
        before = fill(c, 'dir')
        with mounted(c) as mnt:
            for nr, name in enumerate([*NAMES, NAMES[60]]):  # The last link lies far from its entry.
                os.link(mnt / 'dir' / name, mnt / str(nr))
            row = f'e{(mnt / "60").stat().st_ino:x}'
        lose_page(c, row.encode())
        c.daos('cont', 'backup', 'tank', 'home', '--no-base', '--salvage', '--to', c.dir / 'salvaged')
        c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'salvaged')
        with mounted(c, cont='restored') as mnt:
            restored = listed(mnt / 'dir')
        r = check(c, 'drop-lost', '--dir-name', 'found')
        assert r.rc == 0 and 'dropping the hard link' in r.out, r
        with mounted(c) as mnt:
            assert listed(mnt / 'dir') == restored
            assert {path.read_text() for path in mnt.rglob('*') if path.is_file()} == {got[0] for got in before.values()}
