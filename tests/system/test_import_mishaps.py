# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Imports that fail half-way, or that meet what an earlier life of the host has left."""
import pathlib, subprocess
from cluster import INSECURE, Cluster, wait_until
from test_disk_contents import Host, disks, loop, signatures, tool  # noqa: F401
from test_disk_faults import bad_disk  # noqa: F401
from test_import import Moving


def test_an_import_that_could_not_write_its_configuration_is_repeated():
    with Moving(1) as c:
        c.up().pool('tank', '100MB')
        backup = (c.state_of(0) / 'engine0/daos_system.json').read_bytes()
        c.destroy(0)
        c.move_disks(0, 1)
        command = c.command(1)
        (obstacle := c.server_yml(1).with_name('certs')).touch()
        assert c.run(*command, input='').rc == 1
        obstacle.unlink()
        database = c.state_of(1) / 'engine0/daos_system.json'
        begun = database.read_bytes()
        database.write_bytes(backup)
        assert c.run(*command, input='').rc == 1 and database.read_bytes() == backup
        database.write_bytes(begun)
        c.follow(1, c.import_host(1)['client_token'])
        c.cont()


def test_an_import_does_not_open_an_unprotected_local_system_to_the_network():
    with Cluster(targets=1, disk='256MiB', security=INSECURE) as old, Moving(1) as c:
        old.up().pool(size='100MB')
        assert 'fabric_security' not in old.server_yml(0).read_text()
        old.down()
        c.bay(1).symlink_to(old.dir)
        assert c.import_host(1)['ranks'] == [0]
        assert 'signed' in c.server_yml(1).read_text()


def test_recovering_an_old_disk_keeps_a_newer_copy_of_the_database():
    with Moving(2) as c:
        c.up().pool('first', '100MB')
        old = c.description(1)
        c.pool('second', '100MB')
        c.down()
        c.description(1, put=old)
        (c.state_of(1) / 'engine0/superblock.json').unlink()
        c.run(*c.on_host(1), 'daos_server', 'storage', 'recover', check=True)
        [copy] = c.state_of(1).glob('engine0/*copy*')
        assert '"second"' in copy.read_text()


def test_a_host_returns_after_it_has_removed_one_disk_and_started_without_another():
    with Moving(1, disks=3) as c:
        c.up()
        _, removed, absent = c.disks_of(0)
        c.dmg('storage', 'remove', 'disk', removed, '--force', check=True)
        c.stop('server0')
        absent.rename(c.dir / 'away')
        c.start_server(0)
        c.wait_joined()
        c.pool('tank', '200MB')
        absent.touch()
        c.destroy(0)
        c.move_disks(0, 1)
        c.follow(1, c.import_host(1)['client_token'])
        assert str(c.bay(1) / 'y') not in c.server_yml(1).read_text()
        c.dmg('-l', c.address_of(1), 'storage', 'replace', 'disk', c.bay(1) / 'new', check=True)
        assert (c.bay(1) / 'new').stat().st_size == 400 << 20
        c.cont()


def test_the_copy_of_a_failing_disk_is_imported():
    with Moving(1) as c:
        c.up().pool('tank', '100MB')
        c.destroy(0)
        c.bay(1).mkdir()
        [old] = c.disks_of(0)
        c.run('ddb', '-w', '-R', f'dev_replace {old} {c.bay(1)}/copy', old, check=True)
        c.follow(1, c.import_host(1)['client_token'])
        c.cont()


def test_a_disk_that_hangs_is_left_out(bad_disk):  # noqa: F811
    with Moving(1) as c:
        c.up().pool('tank', '100MB')
        c.destroy(0)
        c.move_disks(0, 1)
        (c.dir / 'bad').mkdir()
        (c.dir / 'real').write_bytes(bytes(1 << 20))
        (hang := c.dir / 'real.hang').touch()
        (disk := c.bay(1) / 'a').symlink_to(c.dir / 'bad/disk')
        c.env['DAOS_BDEV_TIMEOUT'] = '5'
        with subprocess.Popen([*c.on_host(1), bad_disk, c.dir / 'real', c.dir / 'bad']) as daemon:
            try:
                wait_until('the disk is there', lambda: c.run(*c.on_host(1), 'test', '-e', disk).rc == 0)
                assert c.import_host(1)['ranks'] == [0]
            finally:
                hang.unlink()
                daemon.terminate()


OWN_DEV = '''mkdir "$0" "$0/shm"
for device in /dev/null /dev/zero /dev/urandom "$@"; do touch "$0/${device##*/}"; mount -n --bind $device "$0/${device##*/}"; done
mount -n --rbind "$0" /dev'''


def test_the_default_scan_finds_two_engines_among_other_disks(loop):  # noqa: F811
    """The new host's /dev has only disks of this test."""
    first, second, foreign, blank = loop(), loop(300 << 20, '--sector-size=4096'), loop(), loop()
    tool('mkfs.ext4', '-q', foreign)
    with Host() as old:
        old.serve(disks(first), disks(second))
        old.dmg('storage', 'format', check=True)
        old.start_agent()
        old.pool('tank', '200MB')
        old.cont()
        old.daos('filesystem', 'copy', '--src', __file__, '--dst', 'daos://tank/home/', check=True)
    with Moving(1) as c:
        c.run(*c.on_host(0), 'sh', '-ec', OWN_DEV, c.dir / 'dev', first, second, foreign, blank, check=True)
        assert len(c.run(*c.on_host(0), 'ls', '/dev', check=True).out.split()) == 8
        result = c.set_up([*c.on_host(0), 'daos_server', 'import'], 'daos_server', lambda: c.start_again(0))
        assert sorted(result['ranks']) == [0, 1] and signatures(foreign) == ['ext4'] and signatures(blank) == []
        c.follow(0, result['client_token'])
        assert (c.mount() / pathlib.Path(__file__).name).read_text() == pathlib.Path(__file__).read_text()
