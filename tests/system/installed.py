# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system as docs/start/install-cluster.md makes it: by `daos_server init`, `daos_server join` and `daos_agent join`.

The product writes the configuration and the certificates, so these tests follow its defaults. Each storage host has its own name,
network, /dev/shm, /etc, /run, /var/lib and /var/log. The test itself is the client host, and so reaches the engines over TCP.
The test also plays systemd: the servers are its children, which it can stop and kill as in any other Cluster."""
import json, os, re, shutil, subprocess
from cluster import bytes_of
from hosts import Hosts

# Gives new namespaces the name and the folders of a host, and keeps them alive until its input ends.
BOOT = '''cd "$1"
hostname "${1##*/}"
for folder in etc var/lib; do mount -n --rbind /$folder machine/$folder; done
for folder in etc var/lib var/log run; do mount -n --bind $folder /$folder; done
mount -nt tmpfs none /dev/shm
echo booted
exec cat'''
# Passes its arguments to set_up(), and waits until that has done the work.
SYSTEMCTL = 'echo "systemctl $*"; read -r answer'


class Installed(Hosts):
    """up() installs @hosts storage hosts, and host i gets rank i. join() installs one of the further @spares hosts."""

    def __init__(self, hosts=3, spares=0, disks=1, disk='1GiB', targets=2):
        self.booted = {}
        super().__init__(nr=hosts + spares, disk=disk)
        self.engines, self.disks, self.targets = hosts, disks, targets

    def variables(self):
        """The network namespaces decide who shares memory."""
        return {'DAOS_CHECK_INVARIANTS': '1'}

    def address_of(self, i):
        return f'10.0.0.{i + 1}'

    def state_of(self, i):
        return self.dir / f'host{i}/var/lib/daos'

    def disks_of(self, i):
        return [self.dir / (f'disk{i}.{k}' if k else f'disk{i}') for k in range(self.disks)]

    def server_yml(self, i):
        return self.dir / f'host{i}/etc/daos/daos_server.yml'

    # ---- blank hosts ----

    def make_certificates(self):
        """`daos_server init` makes them."""

    def configure(self):
        (self.dir / 'bin').mkdir()
        self.env['PATH'] = f'{self.dir}/bin:{self.env["PATH"]}'
        self.replace_program('systemctl', SYSTEMCTL)
        self.boot('client')
        for i in range(self.nr):
            self.boot(f'host{i}')
            for link, path in ((f'engine{i}', 'var/lib/daos/engine0'), (f'engine{i}.log', 'var/log/daos_engine.0.log'),
                               (f'socket{i}', 'run/daos_server')):
                (self.dir / link).symlink_to(f'host{i}/{path}')
            (self.dir / f'engine{i}.log').touch()

    def replace_program(self, name, script):
        (self.dir / 'bin' / name).write_text(f'#!/bin/sh\n{script}\n')
        (self.dir / 'bin' / name).chmod(0o755)

    def boot(self, name):
        """Links lead to the machine's other entries of /etc and /var/lib. Unlike an overlay, they need no privilege."""
        root = self.dir / name
        for folder in 'etc/daos', 'machine/etc', 'machine/var/lib', 'run/systemd/system', 'run/daos_server', 'var/lib/daos', 'var/log':
            (root / folder).mkdir(parents=True)
        (root / 'etc/hosts').write_text(f'127.0.0.1 localhost\n127.0.1.1 {name}\n')
        (root / 'etc/nsswitch.conf').write_text('hosts: files\n')
        for folder in 'etc', 'var/lib':
            for entry in set(os.listdir(f'/{folder}')) - set(os.listdir(root / folder)):
                (root / folder / entry).symlink_to(root / 'machine' / folder / entry)
        self.keep_namespaces(name, '--mount', '--uts', '--ipc', 'sh', '-ec', BOOT, 'boot', root)

    def keep_namespaces(self, name, *arguments):
        """Runs unshare(1) until the system is closed, and returns its pid. Its command prints "booted" when it is ready."""
        self.booted[name] = subprocess.Popen(['unshare', *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.booted[name].stdout.readline() == 'booted\n', f'{name} does not boot'
        return self.booted[name].pid

    def close(self):
        try:
            super().close()
        finally:
            for host in self.booted.values():
                with host:
                    host.kill()

    def with_folders_of(self, name):
        return 'nsenter', f'--target={self.booted[name].pid}', '--mount', '--uts', '--ipc'

    def on_host(self, i):
        return *super().on_host(i), *self.with_folders_of(f'host{i}')

    def server_command(self, i):
        """As in daos_server.service."""
        return 'daos_server', 'start', '--auto', '-o', '/etc/daos/daos_server.yml'

    # ---- installation ----

    def set_up(self, command, service, start):
        """Runs `init` or `join`, and returns its response. Calls @start when the command asks systemd to start @service."""
        output = ''
        with subprocess.Popen([*command, '-j'], env=self.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
            for line in program.stdout:
                if line == f'systemctl start {service}\n':
                    start()
                if line.startswith('systemctl '):
                    print(file=program.stdin, flush=True)
                else:
                    output += line
        assert program.returncode == 0, f'{output}\n{self.logs()}'
        return json.loads(output)['response']

    def set_up_storage(self, i, *words):
        def start():
            # The generator chooses the targets by the cores, and a test must mean the same on every machine.
            mask = f'\n  log_mask: {os.environ["CLUSTER_LOG"]}' if 'CLUSTER_LOG' in os.environ else ''
            self.server_yml(i).write_text(re.sub(r'targets: \d+', f'targets: {self.targets}{mask}', self.server_yml(i).read_text()))
            self.start_again(i)
        for disk in self.disks_of(i):
            disk.touch()
            os.truncate(disk, bytes_of(self.disk))
        storage = ','.join(map(str, self.disks_of(i)))
        return self.set_up([*self.on_host(i), 'daos_server', *words, '--storage', storage], 'daos_server', start)

    def join(self, i):
        self.set_up_storage(i, 'join', self.token('storage'))
        self.engines = max(self.engines, i + 1)
        self.configure_dmg()

    def token(self, role):
        return self.dmg('token', 'create', role, check=True).out.strip()

    def configure_dmg(self):
        hosts = [self.address_of(i) for i in range(self.nr) if self.server_yml(i).exists()]
        (self.dir / 'dmg.yml').write_text(f'hostlist: {json.dumps(hosts)}\n{self.transport("admin")}\n')

    def configure_agent(self, name, provider_idx=0):
        """The agent must know the users of the test, so it runs with the test's /etc, and is told where its files are."""
        etc = self.dir / 'client/etc/daos'
        (self.dir / name).mkdir(exist_ok=True)
        (self.dir / f'{name}.yml').write_text(f'{(etc / "daos_agent.yml").read_text()}runtime_dir: {self.dir / name}\n'
                                              f'provider_idx: {provider_idx}\n{self.transport("agent", etc / "certs")}\n')

    def up(self, format=True):
        if not format:
            return super().up(format=False)
        self.set_up_storage(0, 'init')
        shutil.copytree(self.server_yml(0).with_name('certs'), self.dir / 'certs')
        self.run('daos_server', 'cert', 'renew', '-d', self.dir / 'certs', check=True)  # keys of its own, which outlive host 0
        self.configure_dmg()
        for i in range(1, self.engines):
            self.join(i)
        self.set_up([*self.with_folders_of('client'), 'daos_agent', 'join', self.token('client')], 'daos_agent',
                    lambda: self.configure_agent('agent'))
        self.start_agent()
        return self
