# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Engines on block devices that fail (dm-flakey) and that lose power (dm-log-writes). CUTS sets the number of power cuts."""
import contextlib, os, pathlib, random, shutil
import pytest
import write_log
from cluster import wait_until
from guest import PATIENCE, System, content, sh, write

DISK = '/dev/mapper/disk'
DISK_BYTES = 400 << 20
TIER = f'{{class: kdev, bdev_list: [{DISK}]}}'
LOG_DEVICE = '/dev/nvme0n1'
FILE_NR = 16


@pytest.fixture(scope='module', autouse=True)
def modules():
    sh('modprobe -a dm-flakey dm-log-writes loop fuse nvme')


def dmsetup(words):
    return sh(f'DM_DISABLE_UDEV=1 dmsetup {words}')


class Disk:
    """DISK, on top of an empty file. In a device-mapper target, {} stands for the loop device of that file."""
    image = '/tmp/disk.img'

    def __init__(self, target='linear {} 0'):
        self.loop = sh(f'truncate -s {DISK_BYTES} {self.image} && losetup -f --show --sector-size {write_log.SECTOR} {self.image}')
        dmsetup(f'create disk {self.table(target)}')

    def table(self, target):
        return f'--table "0 {DISK_BYTES // 512} {target.format(self.loop)}"'

    def become(self, target):
        dmsetup(f'load disk {self.table(target)}')
        dmsetup('resume --nolockfs disk')

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        dmsetup('remove --retry disk')
        sh(f'losetup -d {self.loop} && rm {self.image}')


def test_programs_see_no_error_of_a_disk():
    def device():
        r = c.dmg('-j', '-l', 'localhost:10003', 'storage', 'query', 'list-devices', '--health', check=True)
        [host] = r.json['response']['host_responses'].values()
        return host['bdevs'][0]

    with Disk() as disk, System({2: TIER}, engines=3) as c:
        c.up()
        c.pool('tank', '750MB', '--properties=rd_fac:1')
        c.cont()
        mnt = c.mount()
        write(mnt, range(24))

        disk.become('flakey {} 0 0 3600')  # all reads and writes fail
        c.check(24)
        assert device()['health']['errors'] > 0
        write(mnt, range(24, 32))
        wait_until('the disk is faulty', lambda: device()['state'] == 'faulty', PATIENCE)
        c.wait_rebuilt_without_one_target()
        c.check(32)

        disk.become('linear {} 0')
        c.dmg('system', 'stop', f'--ranks={c.rank_of(2)}', '--force', check=True)
        c.dmg('system', 'start', f'--ranks={c.rank_of(2)}', check=True)
        c.wait_whole()
        c.lose(1)
        c.check(32)


def record(c):
    """Writes files, and marks in the log when each fsync has returned. For one more file, the disk ignores all flushes."""
    with Disk(f'log-writes {{}} {LOG_DEVICE}'), contextlib.ExitStack() as stack:
        stack.callback(c.down)
        c.up()
        c.pool('tank', '250MB')
        c.cont()
        mnt = c.mount()
        shutil.copytree(c.dir / 'engine0', c.dir / 'engine0.saved')
        dmsetup('message disk 0 mark start')
        for n in range(FILE_NR + 1):
            if n == FILE_NR:
                pathlib.Path(f'/sys/block/dm-{os.minor(os.stat(DISK).st_rdev)}/queue/write_cache').write_text('write through')
            write(mnt, [n])
            dmsetup(f'message disk 0 mark file{n}')
    return write_log.read(LOG_DEVICE)


def intact_files_after(c, entries, rnd):
    """Starts the system on the disk that the entries leave. A file may lack bytes, but must not have wrong ones."""
    with Disk() as disk, contextlib.ExitStack() as stack:
        stack.callback(c.down)
        write_log.replay(entries, disk.image, rnd)
        shutil.rmtree(c.dir / 'engine0')
        shutil.copytree(c.dir / 'engine0.saved', c.dir / 'engine0')
        c.up(format=False)
        mnt = c.mount()
        files = {int(path.name.removeprefix('file')): path.read_bytes() for path in mnt.iterdir()}
        write(mnt, [102])
    intact = {n for n, data in files.items() if data == content(n)}
    for n in files.keys() - intact:
        assert len(files[n]) <= len(content(n)) and all(got in (0, want) for got, want in zip(files[n], content(n))), n
    return intact


@pytest.mark.timeout(1800)
def test_synced_files_outlive_power_cuts():
    rnd = random.Random(int(os.environ.get('SEED', '1')))
    with System({0: TIER}) as c:
        entries = record(c)
        marks = write_log.marks(entries)
        after_fsync = [marks[f'file{n}'] for n in range(FILE_NR)]
        after_write = [i + 1 for i in range(marks['start'], after_fsync[-1]) if entries[i].size > 0]
        for i in range(int(os.environ.get('CUTS', '4'))):
            cut = rnd.choice(after_write if i % 2 else after_fsync)
            synced = {n for n in range(FILE_NR) if after_fsync[n] <= cut}
            assert intact_files_after(c, entries[:cut], rnd) >= synced, f'cut at entry {cut}'
        # The file that was never flushed is lost, so this test would notice an engine that does not flush.
        assert intact_files_after(c, entries[:marks[f'file{FILE_NR}']], rnd) == set(range(FILE_NR))
