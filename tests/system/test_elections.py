# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands and clients go on when the management service changes its leader, and a resent command takes effect once."""
import glob, uuid
from cluster import stopped, wait_until
from installed import Installed


class Electing(Installed):
    def __init__(self):
        super().__init__(disk='600MiB', targets=1)

    def call(self, method, request):
        """Asks the leader, as an administrator."""
        def attempt():
            reply = self.post(method, request, address=self.address_of(self.leader()))
            return (reply['status'] == 0 or 'leader' not in (reply['response'] or ())) and reply
        return wait_until(f'a leader answers {method}', attempt)

    def depose(self, leader):
        """Its server stalls, as on an overloaded host, until another one leads."""
        def leads(i):
            return 'this host leads' in self.console(f'server{i}').rpartition('this host has stopped leading')[2]
        with stopped(self.procs[f'server{leader}'].pid):
            wait_until('another host leads', lambda: any(leads(i) for i in range(3) if i != leader))


def test_a_command_takes_effect_once():
    with Electing() as c:
        c.up().pool('old', '60MB', '--ranks=0')
        c.dmg('pool', 'update-acl', 'old', '-e', 'A::ann@:r', check=True)
        sent = [(method, {**request, 'request_id': str(uuid.uuid4())}) for method, request in (
            ('pool/create', {'label': 'gone', 'total_bytes': 60_000_000, 'ranks': [0]}),
            ('pool/destroy', {'id': 'gone'}),
            ('pool/create', {'label': 'gone', 'total_bytes': 60_000_000, 'ranks': [0]}),
            ('pool/extend', {'id': 'old', 'ranks': [1]}),
            ('pool/delete-acl', {'id': 'old', 'principal': 'u:ann@'}),
            ('pool/set-prop', {'id': 'old', 'properties': [{'name': 'label', 'value': 'new'}]}),
            ('system/set-attr', {'attributes': {'color': 'red'}}),
            ('token/create', {'role': 'client'}),
            ('check/enable', {}))]
        first = [c.call(*each) for each in sent]
        assert not any(reply['status'] for reply in first), first
        c.dmg('system', 'set-attr', 'color:blue', check=True)
        token_nr = len(c.call('token/list', {})['response']['tokens'])
        c.depose(c.leader())
        again = [c.call(*each) for each in sent[1:]]  # as if the replies had been lost
        assert not any(reply['status'] for reply in again), again
        assert again[1]['response']['uuid'] == first[2]['response']['uuid'] and c.pools() == ['gone', 'new']
        assert 'blue' in c.dmg('system', 'get-attr').out and len(c.call('token/list', {})['response']['tokens']) == token_nr
        assert 'exists already' in c.dmg('pool', 'create', 'gone', '-z', '60MB').err
        assert 'must be a UUID' in c.call('pool/destroy', {'id': 'gone', 'request_id': 7})['error']

        leader = c.leader()
        with stopped(c.engine_pid(leader)):
            c.start('create', 'dmg', '-o', c.dir / 'dmg.yml', '-l', c.address_of(leader), 'pool', 'create', 'late', '-z', '180MB')
            wait_until('the creation is recorded', lambda: '"late"' in c.db((leader + 1) % 3).read_text())
            c.depose(leader)
        assert c.procs['create'].wait() == 0, c.console('create')
        assert c.pools() == ['gone', 'late', 'new']
        c.cont('late', 'home')


def test_the_status_blames_no_pool_for_an_election():
    """The check has found the leader, and its probe then waits for a stopped engine."""
    with Electing() as c:
        c.up().pool('tank', '100MB', '--ranks=2')
        leader = c.leader()
        with stopped(c.engine_pid(2)):
            status = c.start('status', 'dmg', '-o', c.dir / 'dmg.yml', '-l', c.address_of((leader + 1) % 3), '-j', 'status')
            wait_until('the probe runs', lambda: c.run('grep', '-qzx', 'probe', *glob.glob('/proc/[0-9]*/cmdline')).rc == 0)
            c.depose(leader)
        status.wait()
        assert 'usable_bytes' in c.console('status') and 'pool_unresponsive' not in c.console('status'), c.console('status')


def test_clients_reach_a_host_that_returns_after_an_election():
    """The agent must not keep its old addresses for the 30 s in which it does not wait for the servers."""
    with Electing() as c:
        c.up().pool('tank', '100MB', '--ranks=2')
        c.stop('server2')
        wait_until('the agent drops the rank', lambda: c.address_of(2) not in c.daos('-j', 'system', 'query', check=True).out)
        with stopped(c.procs['server1'].pid):
            wait_until('the agent finds no leader',
                       lambda: c.daos('system', 'query').rc == 0 and 'last known addresses' in c.console('agent'))
        c.start_again(2)
        wait_until('clients reach the rank', lambda: c.daos('pool', 'query', 'tank').rc == 0, 18)
        c.cont()
