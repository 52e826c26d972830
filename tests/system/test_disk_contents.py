# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What is on a disk decides what happens to it: others' data is left alone, and engines find their own disks under any name."""
import contextlib, os, shutil, struct, subprocess
import pytest
import cluster
from cluster import wait_until


class Host(cluster.Cluster):
    """One server. `tiers` has the tier of devices for each of its engines."""
    tiers = ()

    def server_config(self, i):
        head = super().server_config(i).split('engines:')[0]
        return head + 'engines:\n' + ''.join(
            f'- {{targets: 1, fabric_iface: lo, fabric_iface_port: {31416 + 100 * k}, log_file: {self.dir}/engine{k}.log,\n'
            f'   storage: [{{class: ram, scm_mount: {self.dir}/engine{k}}}, {{{tier}}}]}}\n' for k, tier in enumerate(self.tiers))

    def serve(self, *tiers):
        self.stop('server0')
        self.tiers = tiers
        self.configure()
        self.start_server()

    def devices(self):
        [host] = self.dmg('-j', 'storage', 'scan', check=True).json['response']['host_responses'].values()
        return host['bdevs']

    def states(self):
        return [d['state'] for d in self.devices()]


def files(*paths):
    return f'class: file, bdev_size: 300MiB, bdev_list: [{", ".join(map(str, paths))}]'


def disks(*paths):
    return f'class: kdev, bdev_list: [{", ".join(map(str, paths))}]'


def tool(name, *args, check=True):
    program = shutil.which(name, path=os.environ['PATH'] + ':/usr/sbin:/sbin')
    if program is None:
        pytest.skip(f'{name} is not installed')
    return subprocess.run([program, *map(str, args)], capture_output=True, text=True, check=check).stdout.strip()


def signatures(path):
    return tool('wipefs', '--noheadings', '--output=TYPE', path).split()


def image(path, size=300 << 20):
    with open(path, 'wb') as f:
        f.truncate(size)
    return path


@pytest.fixture
def loop(tmp_path):
    """Makes block devices on new files."""
    made = []

    def make(size=300 << 20, *options):
        device = tool('losetup', '--find', '--show', *options, image(tmp_path / f'image{len(made)}', size), check=False)
        if not device:
            pytest.skip('this user gets no loop device')
        made.append(device)
        return device
    yield make
    for device in made:
        tool('losetup', '--detach', device)


@contextlib.contextmanager
def mounted(device, folder):
    folder.mkdir()
    tool('mount', device, folder)
    try:
        yield folder
    finally:
        tool('umount', folder)


def test_format_needs_force_for_a_file_system_and_changes_nothing_without():
    with Host() as c:
        blank, used = c.dir / 'blank', image(c.dir / 'used')
        tool('mkfs.ext4', '-q', used)
        c.serve(files(blank, used))
        assert c.states() == ['unformatted', 'foreign']
        assert 'holds a signature of ext4' in c.dmg('storage', 'scan', check=True).out
        r = c.dmg('storage', 'format')
        assert r.rc != 0 and 'ext4' in r.out and '--force' in r.out, r
        assert not blank.exists() and signatures(used) == ['ext4']
        c.dmg('storage', 'format', '--force', check=True)
        assert c.states() == ['ok', 'ok'] and signatures(used) == ['ocfs']


def test_a_disk_of_public_daos_needs_force_and_then_shows_our_label(loop):
    with Host() as c:
        with open(disk := loop(), 'r+b') as file:
            file.write(b'SPDKBLOB' + (3).to_bytes(4, 'little'))
        c.serve(disks(disk))
        r = c.dmg('storage', 'format')
        assert r.rc != 0 and 'SPDK blobstore' in r.out + r.err, r
        c.dmg('storage', 'format', '--force', check=True)
        assert signatures(disk) == ['ocfs']


def partition_of(disk):
    tool('partx', '--update', disk)  # not every kernel reads partition tables
    if not os.path.exists(f'{disk}p1'):
        pytest.skip('partitions do not appear in this /dev')
    return f'{disk}p1'


@pytest.mark.parametrize('sector', [512, 4096])
def test_other_tools_see_a_signature_and_no_partition(loop, sector):
    """lsblk shows what udev has learned from libblkid. kpartx would map a partition."""
    disk = loop(300 << 20, '--partscan', f'--sector-size={sector}')
    with Host() as c:
        c.serve(disks(disk))
        c.dmg('storage', 'format', check=True)
        [device] = c.devices()
    assert tool('lsblk', '--noheadings', '--output=TYPE', disk) == 'loop' and signatures(disk) == ['ocfs']
    assert {'LABEL=DAOS', f'UUID={device["uuid"]}'} < set(tool('blkid', '--probe', '--output=export', disk).split())
    asked = subprocess.run(['script', '-qc', f'PATH=$PATH:/sbin mkfs.ext4 {disk}', '/dev/null'], input='n\n', capture_output=True, text=True)
    assert "labelled 'DAOS'" in asked.stdout and signatures(disk) == ['ocfs'], asked


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82f63b78 * (crc & 1)
    return crc ^ 0xffffffff


def give_partition_label(disk):
    with open(disk, 'r+b') as f:
        block = bytearray(f.read(4096))
        block[12:16], block[446:512] = bytes(4), b'\0\xfe\xff\xff\xda\xfe\xff\xff' + struct.pack('<II48xH', 2048, 612352, 0xaa55)
        block[12:16] = struct.pack('<I', crc32c(block))
        for off, data in (0, block), (512 << 10, block), (8192, bytes(4096)):
            os.pwrite(f.fileno(), data, off)
        os.fsync(f.fileno())


def test_the_partition_of_an_earlier_label_is_no_storage_and_goes_at_the_next_start(loop):
    disk = loop(300 << 20, '--partscan')
    with Host() as owner:
        owner.serve(disks(disk))
        owner.dmg('storage', 'format', check=True)
        owner.stop('server0')
        give_partition_label(disk)
        with Host() as c:
            c.serve(disks(partition_of(disk)))
            r = c.dmg('storage', 'format', '--force')
            assert r.rc != 0 and f'lies inside the DAOS disk {disk}' in r.out + r.err, r
            assert c.states() == ['busy'] and 'dd if' not in c.dmg('storage', 'scan').out
        owner.start_server()
        owner.wait_joined()
    assert signatures(disk) == ['ocfs'] and not os.path.exists(f'{disk}p1')


def test_a_mounted_disk_is_never_formatted(loop):
    disk = loop()
    tool('mkfs.ext4', '-q', disk)
    with Host() as c, mounted(disk, c.dir / 'fs'):
        c.serve(disks(disk))
        assert c.states() == ['busy']
        r = c.dmg('storage', 'format', '--force')
        assert r.rc != 0 and 'is in use' in r.out, r
        assert signatures(disk) == ['ext4']


def test_an_added_disk_is_formatted_only_after_wipefs(loop):
    first, second = loop(), loop()
    with open(second, 'r+b') as f:  # a boot sector with one Linux partition
        f.write(bytes(446) + struct.pack('<4xB3xII48xH', 0x83, 2048, 100000, 0xaa55))
    with Host() as c:
        c.serve(disks(first))
        c.dmg('storage', 'format', check=True)
        c.serve(disks(first, second))
        wait_until('the engine refuses it', lambda: f'{second} holds a partition table (dos)' in c.logs())
        c.stop('server0')
        assert signatures(second) == ['dos']
        tool('wipefs', '--all', second)
        c.serve(disks(first, second))
        wait_until('the engine has taken it', lambda: all('uuid' in d for d in c.devices()))


def test_engines_whose_disks_have_traded_names_serve_their_own():
    with Host() as c:
        a, b = c.dir / 'a', c.dir / 'b'
        c.serve(files(a), files(b))
        c.dmg('storage', 'format', check=True)
        before = [d['uuid'] for d in c.devices()]
        c.stop('server0')
        a.rename(c.dir / 'x')
        b.rename(a)
        (c.dir / 'x').rename(b)
        c.start_server()
        wait_until('each has its disk', lambda: [d.get('uuid') for d in c.devices()] == before)
        assert [(d['path'], d['configured_path']) for d in c.devices()] == [(str(b), str(a)), (str(a), str(b))]


def test_a_new_disk_with_another_name_replaces_one_that_was_pulled(loop):
    old, new = loop(), loop()
    with Host() as c:
        name = c.dir / 'serial-number'
        name.symlink_to(old)
        c.serve(disks(name))
        c.dmg('storage', 'format', check=True)
        old_uuid = c.devices()[0]['uuid']
        c.dmg('storage', 'set', 'nvme-faulty', '--force', '--uuid', old_uuid, check=True)
        add = ('-j', 'storage', 'nvme-add-device', '-a', new, '-e', '0')
        assert c.dmg(*add).rc != 0
        name.unlink()
        new_uuid = c.dmg(*add, check=True).json['response']['uuid']
        c.dmg('storage', 'replace', 'nvme', '--old-uuid', old_uuid, '--new-uuid', new_uuid, check=True)
        for _ in range(2):
            c.serve(disks(name))
            wait_until('the engine finds the new disk', lambda: c.devices()[0].get('uuid') == new_uuid)


def test_a_file_on_btrfs_is_not_copied_on_write(loop):
    disk = loop(800 << 20)
    tool('mkfs.btrfs', '-q', disk)
    with Host() as c, mounted(disk, c.dir / 'fs') as fs:
        paths = fs / 'new', image(fs / 'sparse')
        try:
            c.serve(files(*paths))
            c.dmg('storage', 'format', check=True)
            assert all('C' in tool('lsattr', path).split()[0] for path in paths)
            assert 'copies this file on write' not in c.dmg('storage', 'scan', check=True).out
        finally:
            c.down()
