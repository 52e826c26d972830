# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The installed system, whose hosts and disks change during its life."""
import contextlib, os, pathlib, signal, subprocess
from cluster import bytes_of, wait_until
from installed import Installed
from wrong_clock import WrongClocks

HOSTS_MAX = 10  # Hosts names a server by one digit.
DISK, POOL_MB_PER_HOST = '2GiB', 1500


def address(host):
    return f'10.0.0.{host + 1}'


def has_ended(pid):
    """The last thread must have gone, because until then the process holds its disks and its ports."""
    try:
        status = pathlib.Path(f'/proc/{pid}/status').read_text()
    except (FileNotFoundError, ProcessLookupError):
        return True
    return 'State:\tZ' in status and 'Threads:\t1\n' in status


class System(WrongClocks, Installed):
    """Host i has rank i. A host that was removed never returns."""

    def __init__(self, hosts, targets):
        super().__init__(hosts=hosts, spares=HOSTS_MAX - hosts, disk=DISK, targets=targets)
        self.members, self.spares = list(range(hosts)), list(range(hosts, HOSTS_MAX))
        self.new_disks = {}

    def disk_of(self, host):
        return self.new_disks.get(host, self.disks_of(host)[0])

    def make_blank(self, disk):
        with open(disk, 'wb') as file:
            file.truncate(bytes_of(self.disk))

    def adopt_disk(self, host, new):
        """Enters a replacement in the host's configuration, as the manual asks, and throws the old disk away."""
        old, self.new_disks[host] = self.disk_of(host), new
        self.server_yml(host).write_text(self.server_yml(host).read_text().replace(str(old), str(new)))
        old.unlink()

    def add_spare(self):
        host = self.spares.pop(0)
        self.join(host)
        self.members.append(host)
        return host

    def retire(self, host):
        self.stop(f'server{host}')
        self.members.remove(host)
        self.disk_of(host).unlink()
        self.server_yml(host).unlink()
        self.configure_dmg()

    def signal_engine(self, host, number):
        """Returns the engine's process, or None while the server restarts it."""
        with contextlib.suppress(ProcessLookupError):
            if pid := self.engine_pid(host):
                os.kill(pid, number)
            return pid

    def power_off(self, *hosts):
        """The engines stop first, so that none of them reacts to the end of its server."""
        engines = [pid for host in hosts if (pid := self.signal_engine(host, signal.SIGSTOP))]
        for host in hosts:
            self.stop(f'server{host}', signal.SIGKILL)
        for pid in engines:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        wait_until('the engines end', lambda: all(map(has_ended, engines)))

    def query(self):
        """Returns None if the pool does not answer."""
        return self.dmg('-j', 'pool', 'query', 'tank', timeout=300).json['response']

    def has_all_targets(self):
        pool = self.query()
        return self.joined() == len(self.members) and pool and pool['state'] == 'Ready' and not pool['disabled_targets']

    def await_exclusion(self):
        wait_until('the pool excludes the host', lambda: (self.query() or {}).get('disabled_targets'), 120)

    def problems(self):
        """What `dmg status` complains of, as sentences by their `id`. Nothing means `healthy`."""
        result = self.dmg('-j', 'status')
        if not (status := result.json['response']):
            return {'no_answer': result.json['error']}
        assert (status['verdict'] == 'healthy') == (not status['problems']), result
        return {problem['id']: ' '.join([problem['summary'], *problem['advice']]) for problem in status['problems']}

    def last_state(self):
        """For the report of a run that ends early. Its logs do not show whether a rebuild is stuck or slow."""
        try:
            return ''.join(f'\n--- dmg {line}\n{self.dmg(*line.split(), timeout=20).out}' for line in ('status', 'pool query tank'))
        except subprocess.TimeoutExpired as error:
            return f'\n{error}'

    def scrub(self):
        return self.dmg('pool', 'scrub', 'tank', '--wait', timeout=600)

    def quotas(self):
        return self.daos('-j', 'fs', 'get-quota', 'tank', 'home', check=True).json['response']['quotas']

    def share_used(self):
        """Of the data tier."""
        tier = self.query()['tier_stats'][1]
        return 1 - tier['free'] / tier['total']

    def used_bytes(self):
        return {tier['media_type']: tier['total'] - tier['free'] for tier in self.query()['tier_stats']}
