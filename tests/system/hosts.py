# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A cluster whose servers have a network namespace each, so that a host can be cut off."""
import subprocess
from cluster import Cluster, end_shared, wait_until


def sh(cmd):
    subprocess.run(cmd.split(), check=True)


class Hosts(Cluster):
    """Servers with addresses from 10.0.0.1, and clients with 10.0.0.100, all on interfaces called eth0. The first @replicas
    have the system database."""

    def __init__(self, replicas=3, nr=3, disk='1GiB', security='signed'):
        end_shared()  # it may have the same network
        self.replicas, self.nr = replicas, nr
        sh('mount -t tmpfs none /run')
        sh('ip link add eth0 type bridge')
        sh('ip addr add 10.0.0.100/24 dev eth0')
        sh('ip link set eth0 up')
        for i in range(nr):
            sh(f'ip netns add host{i}')
            sh(f'ip link add port{i} type veth peer name eth0 netns host{i}')
            sh(f'ip link set port{i} master eth0 up')
            for cmd in (f'addr add 10.0.0.{i + 1}/24 dev eth0', 'link set eth0 up', 'link set lo up'):
                sh(f'ip -n host{i} {cmd}')
        super().__init__(engines=nr, targets=1, disk=disk, security=security)

    def configure(self):
        self.hosts = ', '.join(f'"10.0.0.{i + 1}"' for i in range(self.nr))
        super().configure()
        (self.dir / 'dmg.yml').write_text(f'hostlist: [{self.hosts}]\n{self.transport("admin")}\n')

    def configure_agent(self, name, provider_idx=0):
        super().configure_agent(name, provider_idx)
        conf = self.dir / f'{name}.yml'
        conf.write_text(conf.read_text().replace('"localhost:10001"', self.hosts) + 'disable_caching: true\n')

    def server_config(self, i):
        text = super().server_config(i).replace('"localhost:10001"', self.hosts[:12 * self.replicas - 2]).replace(f'port: {10001 + i}\n', 'port: 10001\n')
        return text.replace('fabric_iface: lo', 'fabric_iface: eth0')

    def on_host(self, i):
        """The words that run a command on that host."""
        return 'nsenter', f'--net=/run/netns/host{i}'

    def start(self, name, *cmd, env=None):
        if name.startswith('server'):
            cmd = (*self.on_host(int(name[-1])), *cmd)
        return super().start(name, *cmd, env=env)

    def close(self):
        try:
            super().close()
        finally:
            self.unplug()

    def unplug(self):
        for i in range(self.nr):
            sh(f'ip link del port{i}')
            sh(f'ip netns del host{i}')
        sh('ip link del eth0')
        sh('umount -l /run')

    def stop_servers(self):
        for i in range(self.nr):
            self.stop(f'server{i}')

    def db(self, i):
        return self.dir / f'engine{i}' / 'daos_system.json'

    def ms(self, i, *cmd):
        return self.run('daos_server', 'ms', *cmd, '-o', self.server_yml(i), check=True).out

    def start_again(self, i):
        """Until its engine has joined. Right after the start the system may still know it from before."""
        before = self.console(f'server{i}').count('joined as rank')
        self.start_server(i)
        wait_until('it joins again', lambda: self.console(f'server{i}').count('joined as rank') > before)

    def cut_off(self, i, off=True):
        sh(f'ip link set port{i} {"down" if off else "up"}')

    def leader(self):
        """The number of the server that leads; None: none does."""
        r = self.dmg('-j', 'system', 'leader-query')
        return int(r.json['response']['current_leader'].split(':')[0][-1]) - 1 if r.rc == 0 else None

    def rank_of(self, i):
        members = self.dmg('-j', 'system', 'query', check=True).json['response']['members']
        return next(m['rank'] for m in members if m['addr'] == f'10.0.0.{i + 1}:10001')

    def pools(self):
        return sorted(p['label'] for p in self.dmg('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools'])
