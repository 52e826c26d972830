# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Rights that end: docs/operate/keys.md, and changed access control lists."""
import contextlib, http.server, json, os, re, shutil, signal, ssl, subprocess, threading
import pytest
from cluster import Cluster, daemon_of, wait_until
from defects import outcome, paused, write_synced
from installed import Installed
from life_cycle import under_load
from test_check import write_database

REVOKED = 'was removed from the system'
NOT_SENT = 'nothing was sent to this server'


class Site(Installed):
    def __init__(self, **options):
        super().__init__(targets=1, **{'disk': '256MiB'} | options)

    def certs(self, i):
        return self.server_yml(i).with_name('certs')

    def secrets(self, i):
        return re.findall('[0-9a-f]{64}', (self.certs(i) / 'fabric.key').read_text())

    def dmg_with(self, certs, host, *words):
        (self.dir / 'other.yml').write_text(f'hostlist: [{self.address_of(host)}]\n{self.transport("admin", certs)}\n')
        return self.run('dmg', '-o', self.dir / 'other.yml', *words)

    def join_client(self, token):
        self.set_up([*self.with_folders_of('client'), 'daos_agent', 'join', token], 'daos_agent', lambda: None)

    def restore(self, backup):
        self.stop('server0')
        self.run(*self.on_host(0), 'daos_server', 'ms', 'restore', '--force', '--path', backup, check=True)
        self.start_again(0)

    def start_agent_with(self, name, certs):
        self.configure_agent(name)
        config = self.dir / f'{name}.yml'
        config.write_text(config.read_text().replace(str(self.dir / 'client/etc/daos/certs'), str(certs)))
        self.start_agent(name)


@contextlib.contextmanager
def false_leader(certs):
    """A mock that grants each request. Yields its address, and the paths that are called."""
    calls = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            calls.append(self.path)
            self.rfile.read(int(self.headers['Content-Length']))
            body = json.dumps({'status': 0, 'response': {'ca_cert': (certs / 'daosCA.crt').read_text(), 'servers': {}, 'proof': '00'}})
            self.wfile.write(f'HTTP/1.0 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}'.encode())
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certs / 'server.crt', certs / 'server.key')
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler) as server:
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f'127.0.0.1:{server.server_port}', calls
        finally:
            server.shutdown()


def problems(c, *options):
    return {problem['id']: problem for problem in c.dmg(*options, '-j', 'status').json['response']['problems']}


def advised(text):
    return re.search('`dmg (key [^`]*)`', text)[1].split()


def test_a_changed_acl_applies_to_a_mount():
    with Site(hosts=2) as c:
        c.up().pool('tank', '200MB')
        c.cont()
        file = c.mount('tank', 'home', '--disable-caching') / 'file'

        def allow(permissions):
            c.daos('cont', 'update-acl', 'tank', 'home', '--entry', f'A::OWNER@:{permissions}', check=True)
        write_synced(file, b'allowed')
        allow('rt')
        assert outcome(write_synced, file, b'refused') in ('EPERM', 'EACCES') and file.read_bytes() == b'allowed'
        allow('t')
        assert outcome(file.read_bytes) in ('EPERM', 'EACCES')
        allow('rwt')
        c.dmg('pool', 'update-acl', 'tank', '--entry', 'A::OWNER@:r', check=True)
        write_synced(file, b'again')
        c.dmg('pool', 'update-acl', 'tank', '--entry', 'A::OWNER@:', check=True)
        with pytest.raises(OSError):
            file.read_bytes()


class WithGroups(Site):
    """The agent has a file of groups of its own."""

    def set_groups(self, *names):
        (self.dir / 'group').write_text(''.join(f'{name}:x:{5000 + i}:root\n' for i, name in enumerate(names)))

    def allow(self, kind, *entries):
        (self.dir / 'acl').write_text(''.join(f'A:G:{entry}\n' for entry in entries))
        tool, names = (self.dmg, ['tank']) if kind == 'pool' else (self.daos, ['tank', 'home'])
        tool(kind, 'overwrite-acl', *names, '--acl-file', self.dir / 'acl', check=True)

    def start(self, name, *cmd, env=None):
        if name == 'agent':
            cmd = ('unshare', '--mount', 'sh', '-c', f'mount --bind {self.dir}/group /etc/group && exec "$@"', 'sh', *cmd)
        return super().start(name, *cmd, env=env)


@pytest.mark.parametrize('last', ['pool', 'cont'])
def test_a_changed_acl_counts_the_present_groups(last):
    with WithGroups(hosts=1, disk='2GiB') as c:
        groups = ['first']
        c.set_groups(*groups)
        c.up().pool('tank', '1500MB')
        c.cont()
        c.allow('cont', 'first@:rwtTaA')
        c.dmg('cont', 'set-owner', 'tank', 'home', '--user', 'ann@', check=True)  # an owner never loses all rights
        top = c.mount('tank', 'home', *(['--disable-caching'] if last == 'pool' else []))
        for kind, *entries in (('cont', 'b@:rwtTaA'), ('cont', 'c@:rwtTaA', 'b@:rt'), ('pool', 'd@:rw'), ('pool', 'e@:rw')):
            groups.append(name := entries[0][0])
            c.set_groups(*groups)
            c.allow(kind, *entries)
            if name == 'e':
                assert os.statvfs(top).f_blocks > 0  # the first request goes to the service
            (top / name).mkdir()
            write_synced(top / name / 'file', b'text')
        c.allow(last, 'others@:rwt')
        with pytest.raises(OSError):
            write_synced(top / 'b/file', b'refused')
        c.set_groups(*groups, 'others')
        c.wait_closed('tank', 'home')


def test_groups_that_the_pool_refuses_give_no_right_in_a_container():
    with WithGroups(hosts=1, disk='2GiB') as c:
        c.set_groups('readers', 'writers')
        c.up().pool('tank', '1500MB')
        c.cont()
        c.allow('pool', 'readers@:rw')
        c.allow('cont', 'readers@:rwtTaA')
        c.set_groups('readers')
        top = c.mount('tank', 'home', '--disable-caching')
        c.allow('cont', 'readers@:rt', 'writers@:rwt')
        c.set_groups('writers')
        assert c.daos('cont', 'list', 'tank').rc == 1
        with pytest.raises(PermissionError):
            (top / 'refused').mkdir()
        c.set_groups('readers', 'writers')
        (top / 'allowed').mkdir()
        assert os.listdir(top) == ['allowed']


def test_closed_files_are_stored_before_an_acl_changes():
    with Site(hosts=1, disk='2GiB') as c:
        c.up().pool('tank', '1500MB')
        c.cont()
        for name, command, rights in (('cont', ('daos', 'cont', 'update-acl', 'tank', 'home'), 'rwtT'),
                                      ('pool', ('dmg', '-o', c.dir / 'dmg.yml', 'pool', 'update-acl', 'tank'), 'rw')):
            top = c.mount(name=name)
            daemon = daemon_of(top)
            (top / name).mkdir()
            (top / name / 'file').write_bytes(b'closed')
            with paused(daemon), contextlib.suppress(subprocess.TimeoutExpired):
                change = c.start(name, *command, '--entry', 'A::OWNER@:')
                change.wait(1)  # the right change waits for dfuse
            assert change.wait() == 0
            with pytest.raises(OSError):
                write_synced(top / name / 'later', b'x')
            c.run(*command, '--entry', f'A::OWNER@:{rights}', check=True)
            assert (c.mount('tank', 'home', '--disable-caching', name=f'{name}2') / name / 'file').read_bytes() == b'closed'


def test_an_acl_changes_with_unsent_data_and_a_dead_host():
    with Site(disk='2GiB') as c:
        c.up().pool('tank', '4GB', '--properties=rd_fac:1')
        c.cont()
        top = c.mount('tank', 'home')
        write_synced(top / 'kept', b'kept')
        daemon, synced = daemon_of(top), []
        (top / 'cached').mkdir()
        for name in 'abcdef':
            (top / 'cached' / name).write_bytes(b'unsent')
        with paused(daemon):
            c.stop('server2', signal.SIGKILL)
            c.daos('cont', 'update-acl', 'tank', 'home', '--entry', 'A::OWNER@:rt', check=True)
        for name in 'abcdef':
            with contextlib.suppress(OSError), open(top / 'cached' / name, 'rb') as file:
                os.fsync(file.fileno())
                synced.append(name)
        with pytest.raises(OSError):
            write_synced(top / 'refused', b'refused')
        c.daos('cont', 'update-acl', 'tank', 'home', '--entry', 'A::OWNER@:rwtT', check=True)
        (top / 'new').mkdir()
        write_synced(top / 'new/file', b'again')
        other = c.mount('tank', 'home', '--disable-caching', name='other')
        assert (other / 'kept').read_bytes() == b'kept' and (other / 'new/file').read_bytes() == b'again'
        assert all((other / 'cached' / name).read_bytes() == b'unsent' for name in synced)


def test_clients_refuse_a_removed_server_and_follow_new_ones():
    with Site(hosts=2, spares=2) as c:
        c.up().dmg('-l', c.address_of(1), 'system', 'remove', '--ranks=1', check=True)
        assert NOT_SENT in c.dmg('-l', c.address_of(1), 'network', 'scan').err
        c.stop('agent')
        c.join_client(c.token('client'))

        def agent_calls(host):
            config = c.dir / 'asking.yml'
            config.write_text(re.sub('access_points.*', f'access_points: [{c.address_of(host)}]', (c.dir / 'agent.yml').read_text()))
            return c.run('daos_agent', '-o', config, 'server-version')
        c.stop('server1')
        c.run('daos_server', 'cert', 'renew', '-d', c.certs(1), check=True)  # a key that nobody has revoked
        c.start_server(1)
        wait_until('the agent refuses it', lambda: NOT_SENT in agent_calls(1).err)
        with false_leader(c.certs(1)) as (address, calls):
            with pytest.raises(AssertionError, match='the token was not sent'):
                c.join_client(re.sub('@.*', f'@{address}', c.token('client')))
            c.join_client(c.token('client').replace('@', f'@{address},'))
        assert '/v1/join/enroll' not in calls
        c.stop('server1')

        for new, old in (2, 0), (3, 2):  # the agent misses two generations of hosts
            c.join(new)
            c.dmg('system', 'remove', f'--ranks={old}', check=True)
        assert agent_calls(3).rc == 0 and NOT_SENT in agent_calls(0).err


def test_a_server_returns_when_all_hosts_that_it_knew_are_gone():
    with Site(hosts=2, spares=2) as c:
        c.up().dmg('key', 'close', check=True)
        c.stop('server1')
        for new, old in (2, 0), (3, 2):
            c.join(new)
            c.dmg('system', 'remove', f'--ranks={old}', check=True)
            c.stop(f'server{old}')
        c.start_again(1)
        assert c.secrets(1) == c.secrets(3) and REVOKED in str(c.dmg_with(c.certs(2), 1, 'network', 'scan'))


def test_a_full_list_drops_a_client_that_is_gone():
    with Site(hosts=1) as c:
        c.up()
        wait_until('the host has reported its keys',
                   lambda: 'server' in {key['role'] for key in c.dmg('-j', 'key', 'list', check=True).json['response']['keys']})
        c.stop('server0')  # The server would replace an older document with the copy on its disk.
        db = json.loads((c.state_of(0) / 'engine0/daos_system.json').read_text())['db']
        trust, gone = db['trust'], f'{7:032x}'
        for key in trust['keys'].values():
            key['last_day'] = 100
        trust['keys'] |= {f'{i:032x}': {'role': 'agent', 'host': 'job', 'last_day': 100} for i in range(8192)}
        trust['keys'][gone]['last_day'] = 1
        trust.update(day=100, closed=True)
        write_database(c.state_of(0) / 'engine0/daos_system.json', db)
        c.start_again(0)
        c.join_client(c.token('client'))
        assert set(trust['keys']) - {key['id'] for key in c.dmg('-j', 'key', 'list').json['response']['keys']} == {gone}
        with pytest.raises(AssertionError, match='have called recently'):
            c.join_client(c.token('client'))


def test_a_format_brings_a_removed_host_back():
    with Site(hosts=2) as c:
        (c.up().dir / 'certs/daosCA.crt.servers').mkdir()  # as for a user who cannot write there
        c.dmg('system', 'remove', '--ranks=1', check=True)
        assert 'work again' in c.dmg('-l', c.address_of(1), 'storage', 'format', '--force', check=True).err
        c.pool('tank', '100MB', '--ranks=2')
        c.cont()
        assert c.dmg_with(c.certs(1), 0, 'system', 'query').rc == 0


def test_a_restore_keeps_later_keys_and_revocations():
    with Site(hosts=1, spares=1) as c:
        backup = shutil.copy(c.up().state_of(0) / 'engine0/daos_system.json', c.dir / 'backup')
        c.join(1)
        c.dmg('system', 'remove', '--ranks=1', check=True)
        c.join_client(c.token('client'))
        keys = set(c.dmg('key', 'list', check=True).out.splitlines())
        c.restore(backup)
        assert set(c.dmg('key', 'list').out.splitlines()) == keys and REVOKED in c.dmg_with(c.certs(1), 0, 'system', 'query').err


def test_a_list_that_may_lack_clients_waits_for_the_administrator():
    with Site(hosts=2) as c:
        backup = shutil.copy(c.up().state_of(0) / 'engine0/daos_system.json', c.dir / 'backup')
        c.stop('agent')
        c.join_client(c.token('client'))
        c.restore(backup)  # as after an upgrade, no record names that client
        wait_until('both ranks have joined', lambda: c.joined() == 2)
        assert 'still work' in c.dmg('system', 'remove', '--ranks=1', check=True).out
        assert REVOKED in c.dmg_with(c.certs(1), 0, 'system', 'query').err
        c.start_agent()
        c.daos('pool', 'list', check=True)
        assert advised(problems(c)['key_list_open']['advice'][0])[-2:] == ['key', 'close']
        c.dmg('key', 'close', check=True)
        c.daos('pool', 'list', check=True)
        c.run('daos_server', 'cert', 'renew', '-d', c.certs(1), check=True)
        assert 'is unknown' in c.dmg_with(c.certs(1), 0, 'system', 'query').err and 'key_list_open' not in problems(c)


def test_nothing_of_a_removed_host_works():
    with Site(hosts=3, spares=1, disk='2GiB') as c:
        c.up().pool('tank', '3GB', '--ranks=1,2', '--properties=rd_fac:1')
        c.cont()
        c.start_agent_with('former', c.certs(0))
        c.daos('pool', 'query', 'tank', env=c.agent_env('former'), check=True)
        idle = c.mount('tank', 'home', '--disable-caching', name='idle')
        engines = [c.engine_pid(i) for i in (1, 2)]
        with under_load(c):
            assert 'still work' not in c.dmg('system', 'remove', '--ranks=0', check=True).out
        write_synced(idle / 'file', b'data')
        assert engines == [c.engine_pid(i) for i in (1, 2)]
        assert len(c.secrets(1)) == 1 and c.secrets(1) == c.secrets(2) and c.secrets(1)[0] not in c.secrets(0)
        assert not any(c.secrets(1)[0] in path.read_text() for i in (1, 2) for path in c.state_of(i).rglob('*.json'))

        issued = shutil.copytree(c.certs(0), c.dir / 'issued')
        c.run('daos_server', 'cert', 'renew', '-d', issued, check=True)
        for host in 1, 2:
            assert REVOKED in str(c.dmg_with(c.certs(0), host, 'network', 'scan'))
            assert 'is unknown' in str(c.dmg_with(issued, host, 'network', 'scan'))
            assert c.dmg_with(c.certs(3 - host), host, 'network', 'scan').rc == 0
        assert c.daos('pool', 'query', 'tank', env=c.agent_env('former')).rc != 0
        report = c.run(*c.on_host(0), 'dmg', '-j', 'status').json['response']
        assert [problem['id'] for problem in report['problems']] == ['rank_removed']
        with pytest.raises(AssertionError, match=f'the server key of host0 {REVOKED}'):
            c.set_up([*c.on_host(0), 'daos_server', 'join', c.token('storage')], 'daos_server', lambda: None)
        c.stop('server0')

        c.dmg(*advised(c.dmg_with(issued, 1, 'system', 'query').err), check=True)
        assert c.dmg_with(issued, 1, 'system', 'query').rc == 0
        key = (c.certs(1) / 'server.key').read_text()
        c.run('daos_server', 'cert', 'renew', '-d', c.certs(1), check=True)
        assert (c.certs(1) / 'server.key').read_text() == key

        absent = 3 - c.leader()  # it will not know the key of the next leader
        c.stop(f'server{absent}')
        c.join(3)
        c.dmg('system', 'set-replicas', c.address_of(3), check=True)
        c.start_again(absent)
        assert c.dmg_with(c.certs(3), 2, 'network', 'scan').rc == 0 and REVOKED in str(c.dmg_with(c.certs(0), 3, 'network', 'scan'))
        wait_until('all hosts have the list', lambda: not any('revo' in name for name in problems(c)))


def test_a_host_and_an_agent_miss_a_replacement():
    with Site(hosts=4, spares=1) as c:
        c.up().pool('tank', '100MB', '--ranks=2')
        for name in 'agent', 'server2', 'server3':
            c.stop(name)
        wait_until('two ranks are out', lambda: c.joined() == 2)
        c.set_up_storage(4, 'join', c.token('storage'), '--replace', '3', '--force')
        assert c.secrets(4) == c.secrets(0) != c.secrets(2)
        c.start_again(2)
        c.start_agent()
        c.cont()
        assert c.secrets(2) == c.secrets(0) and REVOKED in str(c.dmg_with(c.certs(3), 2, 'network', 'scan'))


@pytest.mark.parametrize('step', ['add', 'use'])
def test_a_rotation_waits_for_each_host_and_outlives_its_leader(step):
    with Site() as c:
        leader = c.up().leader()
        other, first = (leader + 1) % 3, c.secrets(leader)
        if step == 'add':
            file = c.certs(other) / 'fabric.key'
            file.rename(c.dir / 'saved')
            file.mkdir()
            assert 'cannot write' in c.dmg('key', 'rotate').err and 'fabric.key' in problems(c)['revocation_incomplete']['summary']
            assert c.secrets(leader)[:-1] == first
        else:
            c.start('rotate', 'dmg', '-o', c.dir / 'dmg.yml', 'key', 'rotate')
            wait_until('the new secret is in use', lambda: c.secrets(leader)[:1] != first)
        c.stop(f'server{leader}', signal.SIGKILL)
        if step == 'add':
            file.rmdir()
            shutil.copy(c.dir / 'saved', file)
        wait_until('the former secret is gone', lambda: first[0] not in c.secrets(other), 120)
        c.start_again(leader)
        wait_until('health', lambda: not problems(c))
        assert c.secrets(0) == c.secrets(1) == c.secrets(2)
        c.pool('tank', '300MB')


def test_the_key_that_removes_its_own_host_is_spared():
    with Site(hosts=2) as c:
        assert 'still work' in c.up().dmg_with(c.certs(1), 0, 'system', 'remove', '--ranks=1').out
        revoke = advised(problems(c)['admin_key_not_revoked']['advice'][0])
        assert 'uses the key that it is to revoke' in c.dmg_with(c.certs(1), 0, *revoke).err
        in_use = next(key['id'] for key in c.dmg('-j', 'key', 'list').json['response']['keys'] if key['host'] == 'host0')
        for words, message in ((('revoke', in_use), 'host0 uses this key'), (('revoke', 'x'), 'no key has')):
            assert message in c.dmg('key', *words).err
        assert 'hexadecimal' in c.dmg('key', 'trust', 'x').err and 'no warning' in c.dmg('key', 'dismiss', 'x').err
        c.dmg(*revoke, check=True)
        c.stop('server0')
        shutil.copy(c.certs(1) / 'fabric.key', c.certs(0))  # as from a backup
        c.start_again(0)
        wait_until('the restored secret is replaced', lambda: c.secrets(1)[0] not in c.secrets(0) and not problems(c))
        assert REVOKED in c.dmg_with(c.certs(1), 0, 'system', 'query').err


def test_shared_certificates_are_reported():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        assert 'still work' in c.up().dmg('system', 'remove', '--rank-hosts=localhost:10002', check=True).out
        c.dmg(*advised(problems(c)['keys_not_revoked']['advice'][0]), check=True)
        assert not problems(c)


@pytest.mark.parametrize('kept', [1, 3, 6])
def test_init_completes_half_made_certificates(kept):
    names = [f'{name}.{kind}' for name in ('daosCA', 'server', 'agent', 'admin') for kind in ('key', 'crt')] + ['fabric.key']
    with Site(hosts=1) as c:
        c.run('daos_server', 'cert', 'generate', '-d', c.certs(0), check=True)
        for name in names[kept:]:
            (c.certs(0) / name).unlink()
        before = {path: path.read_text() for path in c.certs(0).iterdir()}
        c.up()
        assert {path: path.read_text() for path in before} == before and all((c.certs(0) / name).exists() for name in names)
