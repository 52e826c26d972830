# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Other stores, as Debian packages them, with all data on the disk of a given folder. They listen on loopback, in the
network namespace of the benchmark."""
import json
import pathlib
import shutil
import signal
import subprocess
import uuid
from typing import Any

from cluster import wait_until


class Programs:
    """Processes that end with the benchmark."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.folder = folder
        self.folder.mkdir()
        self.processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *args: object) -> None:
        for process in reversed(self.processes):
            process.send_signal(signal.SIGTERM)
        for process in self.processes:
            try:
                process.wait(30)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        shutil.rmtree(self.folder)

    def start(self, *command: object) -> None:
        with open(self.folder / 'log', 'ab') as log:
            self.processes.append(subprocess.Popen([str(c) for c in command], stdout=log, stderr=log))

    def run(self, *command: object) -> str:
        done = subprocess.run([str(c) for c in command], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, timeout=300)
        if done.returncode != 0:
            raise RuntimeError(f'{" ".join(str(c) for c in command)}: {done.stderr[-2000:]}')
        return done.stdout


class Redis(Programs):
    """A server and its replica. Both write each change to their log, and flush it, before they answer."""
    SETTINGS = 'appendonly yes, appendfsync always, one replica, WAIT 1 after each SET'

    def __init__(self, folder: pathlib.Path, port: int = 7379) -> None:
        super().__init__(folder)
        self.port = port
        # The package with the program alone calls it by one of its other names; the package redis-server would start a service.
        (folder / 'redis-server').symlink_to('/usr/bin/redis-check-rdb')
        for i in range(2):
            (folder / str(i)).mkdir()
            replica = ('--replicaof', '127.0.0.1', port) if i else ()
            self.start(folder / 'redis-server', '--port', port + i, '--bind', '127.0.0.1', '--dir', folder / str(i), '--save', '',
                       '--appendonly', 'yes', '--appendfsync', 'always', *replica)
        wait_until('the replica follows', self.follows, 30)

    def follows(self) -> bool:
        done = subprocess.run(['redis-cli', '-p', str(self.port + 1), 'info', 'replication'], stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL, text=True)
        return 'master_link_status:up' in done.stdout


class Ceph(Programs):
    """A monitor, a manager, and storage daemons with BlueStore; a pool with a copy on each of them."""
    SETTINGS = 'two OSDs with BlueStore on files, size 2, min_size 2, 32 placement groups, no authentication, no compression'

    def __init__(self, folder: pathlib.Path, disk_bytes: int = 4 << 30, osd_nr: int = 2) -> None:
        super().__init__(folder)
        self.conf = folder / 'ceph.conf'
        self.conf.write_text(f'''[global]
fsid = {uuid.uuid4()}
mon_host = [v2:127.0.0.1:13300/0]
public_network = 127.0.0.0/8
auth_cluster_required = none
auth_service_required = none
auth_client_required = none
run_dir = {folder}
admin_socket = {folder}/$name.asok
log_file = {folder}/$name.log
mon_data = {folder}/mon
mgr_data = {folder}/mgr
osd_data = {folder}/osd$id
osd_crush_chooseleaf_type = 0
mds_data = {folder}/mds
osd_pool_default_size = {osd_nr}
osd_pool_default_min_size = {osd_nr}
osd_objectstore = bluestore
bluestore_block_size = {disk_bytes}
mon_allow_pool_size_one = true
''')
        monmap = folder / 'monmap'
        fsid = self.conf.read_text().split('fsid = ')[1].split()[0]
        self.run('monmaptool', '--create', '--fsid', fsid, '--addv', 'a', '[v2:127.0.0.1:13300]', monmap)
        self.run('ceph-mon', '-c', self.conf, '--mkfs', '-i', 'a', '--monmap', monmap)
        self.start('ceph-mon', '-c', self.conf, '-f', '-i', 'a')
        (folder / 'mgr').mkdir()
        self.start('ceph-mgr', '-c', self.conf, '-f', '-i', 'x')
        for i in range(osd_nr):
            self.osd_add(i)
        self.ceph('osd', 'pool', 'create', 'bench', '32', '32')
        wait_until('placement groups are active', self.is_clean, 120)

    def osd_add(self, number: int) -> None:
        """Debian's storage daemon crashes at some starts, so it is started again until it is up."""
        (self.folder / f'osd{number}').mkdir()
        name = str(uuid.uuid4())
        self.ceph('osd', 'new', name)
        self.run('ceph-osd', '-c', self.conf, '-i', number, '--mkfs', '--osd-uuid', name)
        self.start('ceph-osd', '-c', self.conf, '-f', '-i', number)

        def is_up() -> bool:
            if self.processes[-1].poll() is not None:
                self.start('ceph-osd', '-c', self.conf, '-f', '-i', number)
            return bool(json.loads(self.ceph('osd', 'stat', '-f', 'json'))['num_up_osds'] > number)

        wait_until('the OSD is up', is_up, 120)

    def ceph(self, *args: str) -> str:
        return self.run('ceph', '-c', self.conf, '--connect-timeout', '60', *args)

    def is_clean(self) -> bool:
        states = json.loads(self.ceph('pg', 'stat', '-f', 'json'))['pg_summary']['num_pg_by_state']
        return bool(states) and all(state['name'] == 'active+clean' for state in states)

    def rados_bench(self, kind: str, seconds: int, *args: str) -> float:
        """Operations a second; @kind: write, or rand for reads of what was written."""
        out = self.run('rados', '-c', self.conf, '-p', 'bench', 'bench', str(seconds), kind, '-t', '16', *args)
        return float(next(line for line in out.splitlines() if line.startswith('Average IOPS')).split(':')[1])


class CephFS(Ceph):
    """A file system with one metadata server, and one copy of everything."""
    SETTINGS = 'one OSD with BlueStore on a file, size 1, one MDS, no authentication, ceph-fuse'

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder, disk_bytes=12 << 30, osd_nr=1)
        (folder / 'mds').mkdir()
        self.ceph('osd', 'pool', 'create', 'metadata', '8')
        self.ceph('fs', 'new', 'files', 'metadata', 'bench')
        self.start('ceph-mds', '-c', self.conf, '-f', '-i', 'a')
        wait_until('the MDS is active', lambda: 'up:active' in self.ceph('mds', 'stat'), 120)

    def mount(self, mnt: pathlib.Path) -> None:
        """The daemon would keep a pipe open, so it gets none."""
        subprocess.run(['ceph-fuse', '-c', self.conf, mnt], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True, timeout=300)


class Gluster(Programs):
    """A volume of one brick."""
    SETTINGS = 'one brick, the defaults of `gluster volume create`, its FUSE client'
    ADDRESS = '192.0.2.1'  # it refuses bricks on 127.0.0.1

    def __init__(self, folder: pathlib.Path) -> None:
        super().__init__(folder)
        self.run('ip', 'address', 'add', f'{self.ADDRESS}/32', 'dev', 'lo')
        for place in ('/var/lib/glusterd', '/var/log/glusterfs', '/run'):  # hides those of a Gluster that runs on this machine
            self.run('mount', '--mkdir', '-t', 'tmpfs', 'gluster', place)
        self.start('glusterd', '--no-daemon')
        wait_until('glusterd answers', lambda: subprocess.run(['gluster', 'volume', 'list'], capture_output=True).returncode == 0, 60)
        self.volume('create', f'{self.ADDRESS}:{folder}/brick', 'force')
        self.volume('start')

    def mount(self, mnt: pathlib.Path) -> None:
        self.run('glusterfs', f'--volfile-server={self.ADDRESS}', '--volfile-id=bench', mnt)
        wait_until('it is mounted', mnt.is_mount, 60)

    def __exit__(self, *args: object) -> None:
        self.volume('stop')
        super().__exit__(*args)

    def volume(self, verb: str, *args: str) -> None:
        self.run('gluster', '--mode=script', 'volume', verb, 'bench', *args)
