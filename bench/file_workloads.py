# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What people do with a file system: a tree of sources, a large file and a database. bench_dfuse.py runs this on each system."""
import json
import pathlib
import subprocess
import time
from collections.abc import Callable

TREE = ('usr/include/linux', 'usr/include/c++', 'usr/include/x86_64-linux-gnu', 'usr/lib/python3.11')
PAUSE_S = 6  # before the second reading, so that caches which only last for some seconds have expired
FOR_TWO_SECONDS = '--runtime=2 --time_based'


def unit_of(row: str) -> str:
    return 'MiB/s' if row.startswith('seq') else '1/s' if row.startswith('rand') else 'ms'


def shell(command: str) -> str:
    return subprocess.run(['bash', '-eo', 'pipefail', '-c', command], check=True, text=True, stdout=subprocess.PIPE, timeout=400).stdout


def milliseconds(command: str) -> float:
    begin = time.monotonic()
    shell(command)
    return (time.monotonic() - begin) * 1000


def fio_rate(mnt: pathlib.Path, options: str) -> float:
    """Requests a second, on a file of 512 MiB."""
    out = shell(f'fio --output-format=json --name=x --filename={mnt}/big --size=512m {options}')
    job = json.loads(out[out.index('{'):])['jobs'][0]
    return float(job['read']['iops'] + job['write']['iops'])


def tree_read(top: pathlib.Path) -> float:
    """tar(1) reads no contents if it writes to /dev/null itself."""
    return milliseconds(f'tar -C {top}/tree -cf - . | cat >/dev/null')


def large_file_rates(mnt: pathlib.Path) -> dict[str, float]:
    direct_reads = f'--rw=randread --bs=4k --direct=1 --ioengine=libaio {FOR_TWO_SECONDS}'
    return {'seqread1m': fio_rate(mnt, '--rw=read --bs=1m'),
            'randread4k': fio_rate(mnt, f'{direct_reads} --iodepth=1'),
            'randread4k_x16': fio_rate(mnt, f'{direct_reads} --iodepth=16'),
            'randwrite4k_sync': fio_rate(mnt, f'--rw=randwrite --bs=4k --fdatasync=1 {FOR_TWO_SECONDS}')}


class Workloads:
    def __init__(self, archive: pathlib.Path) -> None:
        self.archive = archive
        shell(f'tar -C / -cf {archive} {" ".join(TREE)}')

    def run(self, mount: Callable[[], pathlib.Path], umount: Callable[[pathlib.Path], object],
            snapshot_mount: Callable[[], pathlib.Path] | None = None) -> dict[str, float]:
        """Returns the figures of one round, and leaves the file system empty and unmounted."""
        def make_cold(mnt: pathlib.Path) -> pathlib.Path:
            """The servers keep running. The programs of the benchmark are loaded again."""
            umount(mnt)
            shell(f'sync; echo 3 >/proc/sys/vm/drop_caches; cat {self.archive} >/dev/null; fio --version; tar --version; ls -l /')
            return mount()

        mnt = mount()
        shell(f'cat {self.archive} >/dev/null')
        rows = {'unpack': milliseconds(f'mkdir {mnt}/tree; tar -C {mnt}/tree -xf {self.archive}; sync {mnt}/tree; sync -f {mnt}/tree'),
                'seqwrite1m': fio_rate(mnt, '--rw=write --bs=1m --end_fsync=1')}
        mnt = make_cold(mnt)
        rows['list_cold'] = milliseconds(f'ls -lR {mnt}/tree >/dev/null')
        mnt = make_cold(mnt)
        rows['read_tree_cold'] = tree_read(mnt)
        time.sleep(PAUSE_S)
        rows['read_tree_again'] = tree_read(mnt)
        rows['python_start'] = milliseconds(f'for i in 1 2 3 4 5; do PYTHONHOME={mnt}/tree/usr /usr/bin/python3 -S '
                                            '-c "import asyncio, json, email.parser, unittest"; done')
        rows |= large_file_rates(mnt)
        rows['sqlite_commits'] = milliseconds(f'(echo "create table t(a);"; seq 300 | sed "s/.*/insert into t values(&);/") | sqlite3 {mnt}/db')
        shell(f'rm {mnt}/big {mnt}/db')
        if snapshot_mount is not None:
            snapshot = snapshot_mount()
            tree_read(snapshot)
            time.sleep(PAUSE_S)
            rows['read_snapshot_again'] = tree_read(snapshot)
            umount(snapshot)
        rows['remove_tree'] = milliseconds(f'rm -r {mnt}/tree')
        umount(mnt)
        return rows
