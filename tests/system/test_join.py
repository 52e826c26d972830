# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Hosts that join by token: docs/start/install-cluster.md and docs/operate/tokens.md."""
import json, os, re, shlex, stat, time
import pytest
import cluster
import test_manual
from certificates import reissue
from cluster import wait_until
from machines import Machines
from test_disk_contents import loop  # noqa: F401
from test_manual import installed_tree  # noqa: F401
from test_security import OtherAgent

CERTS = '/etc/daos/certs'
LIMIT = 300
DAY = 86400


class Bare(Machines):
    """Hosts with the packages and a blank /dev/sdb, and nothing else."""

    def __init__(self, nr):
        super().__init__(test_manual.installed_in, nr)
        for name in self.names:
            self.shell(test_manual.BLANK_DISK, name)

    def works(self, command, name='host1'):
        return self.shell(f'if {{ {command}; }} >/dev/null 2>&1; then echo yes; fi', name) == 'yes\n'

    def eventually(self, command, name='host1'):
        wait_until(f'{name}: {command}', lambda: self.works(command, name), LIMIT)

    def refuses(self, command, says, name='host1'):
        """The command fails, gives that reason, and leaves the configuration and the keys as they were."""
        files = 'find /etc/daos -type f -exec sha256sum {} + | sort'
        before = self.shell(files, name)
        assert says in self.shell(f'if {command}; then exit 1; fi', name)
        assert self.shell(files, name) == before

    def response(self, command, name='host1'):
        return json.loads(self.shell(f'{command} -j 2>/dev/null', name))['response']

    def token(self, options, name='host1'):
        return self.shell(f'dmg token create {options} 2>/dev/null', name).strip()

    def post(self, method, body, role=None):
        """Calls the management API of host1, without a certificate unless @role names one."""
        identity = f'--cert {CERTS}/{role}.crt --key {CERTS}/{role}.key' if role else ''
        return json.loads(self.shell(f'curl -sS --cacert {CERTS}/daosCA.crt --connect-to ::10.0.0.1: {identity} '
                                     f'-d {shlex.quote(json.dumps(body))} https://server:10001/v1/{method}'))

    def start_enabled_units(self, name):
        self.shell('systemctl start $(ls -r /etc/systemd/system/multi-user.target.wants | grep ^daos_)', name)

    def await_replicas(self, nr):
        self.eventually(f'dmg -j system leader-query | jq -e ".response | (.replicas | length) == {nr} and .down_replicas == []"')


def follow_the_manual(m):
    """Runs the commands of the page as they stand, with the tokens that the first one prints."""
    first, *others = [command.text for command in test_manual.commands_of('docs/start/install-cluster.md')]
    assert 1 + len(others) <= 7 and not re.search(r'[;&|<>`(\n]', ' '.join([first, *others]))
    storage, client = re.findall(r"join '(\S+)'", m.shell(first))
    for command in others:
        m.shell(f'STORAGE_TOKEN={storage} CLIENT_TOKEN={client}; {command}')


def check_that_a_program_needs_an_agent(m):
    """The program learns the addresses of the engines, but gets no session ticket."""
    (m.dir / 'agent').mkdir(exist_ok=True)
    (m.dir / 'agent/daos_agent.sock').symlink_to(m.root('host4') / 'run/daos_agent/daos_agent.sock')
    with OtherAgent(m, lambda ticket: ticket) as env:
        m.daos('pool', 'query', 'tank', env={'DAOS_AGENT_DRPC_DIR': env['DAOS_AGENT_DRPC_DIR']}, check=True)
    with OtherAgent(m, lambda ticket: b'\x7a' + ticket[1:]) as env:
        r = m.daos('pool', 'query', 'tank', env=env)
    assert r.rc != 0 and 'permission' in r.err, r


def test_seven_commands_make_a_cluster_that_survives_its_first_host():
    with Bare(4) as m:
        follow_the_manual(m)
        m.shell('head -c 8M /dev/urandom > data; cp data /mnt/before; sync /mnt/before /mnt', 'host4')
        check_that_a_program_needs_an_agent(m)
        assert m.shell(f'ls {CERTS}', 'host4').split() == ['agent.crt', 'agent.key', 'daosCA.crt']
        keys = [key for name in m.names for key in m.root(name).glob('etc/daos/certs/[as]*.key')]
        assert len({key.read_text() for key in keys}) == 10 and {stat.S_IMODE(key.stat().st_mode) for key in keys} == {0o400}
        assert len(m.shell('dmg server-version').splitlines()) == 3
        assert sorted(re.findall(r'host (\w+) received certificates', m.shell('dmg system events'))) == m.names[1:]
        m.shell('daos_server config check', 'host2')

        m.await_replicas(3)
        m.shell(f'umount /mnt; until {test_manual.DFUSE_HAS_ENDED}; do sleep 0.1; done; systemctl stop daos_agent', 'host4')
        m.cut_off(0)
        m.start_enabled_units('host4')
        m.eventually('dmg pool query tank --health-only | grep -F "Disabled ranks: [0]"', 'host2')
        m.eventually('daos container query tank home', 'host4')
        m.shell('dfuse /mnt tank home; cmp data /mnt/before; cp data /mnt/after; sync /mnt/after /mnt', 'host4')

        # The survivors admit a new storage host, and that host comes back from a restart.
        m.shell(f'daos_server join {m.token("storage", "host2")} --storage /dev/sdb', 'host4')
        m.shell('systemctl stop daos_agent daos_server', 'host4')
        m.start_enabled_units('host4')
        m.eventually('dmg system query -v --ranks 3 | grep Joined', 'host4')

        # The first host is reinstalled. It joins the system that it once created, and does not begin another.
        m.shell(f'systemctl stop daos_agent daos_server; rm -r /etc/daos /var/lib/daos /dev/sdb /srv/sdb; {test_manual.BLANK_DISK}')
        m.cut_off(0, False)
        assert 'rank 4' in m.shell(f'daos_server join {m.token("storage", "host2")} --storage /dev/sdb')
        m.eventually('daos container query tank home')


def test_a_reinstalled_host_returns_with_its_data():
    with Bare(2) as m:
        join = f'daos_server join {m.response("daos_server init --storage /dev/sdb")["storage_token"]} --storage /dev/sdb'
        m.refuses(f'{join} --keep-data', 'is not the disk of an engine', 'host2')
        m.shell(f'{join}; dmg pool create tank -z 80% --ranks 1; daos container create tank keys; daos kv put tank keys key kept', 'host2')
        m.shell('systemctl stop daos_agent daos_server; rm -r /etc/daos/* /var/lib/daos', 'host2')
        m.refuses(join, '--keep-data', 'host2')
        assert m.response(f'{join} --keep-data', 'host2')['ranks'] == [1]
        m.eventually('daos kv get tank keys key | grep kept', 'host2')


def test_the_system_of_quickstart_grows():
    """These hosts have no systemd, and each resolves its own name to a loopback address, as Debian does."""
    with Bare(3) as m:
        for name in m.names:
            m.shell(f'rm -r /run/systemd; printf "127.0.0.1 localhost\n127.0.1.1 {name}\n" > /etc/hosts', name)
        m.shell(f'''mkdir /var/lib/daos; mount -t tmpfs -o size=4G none /var/lib/daos
                    daos_quickstart /mnt/home; echo kept > /mnt/home/file; umount /mnt/home
                    until {test_manual.DFUSE_HAS_ENDED}; do sleep 0.1; done
                    echo "crt_timeout: 77" >> /etc/daos/daos_server.yml''')
        m.refuses('dmg token create client', 'daos_server init')
        token = m.response('daos_server init')['storage_token']
        m.shell('grep "crt_timeout: 77" /etc/daos/daos_server.yml')
        for name in m.names[1:]:
            assert 'will not start at boot' in m.shell(f'echo {token} | daos_server join - --storage /dev/sdb', name)
            m.shell('grep "fabric_security: signed" /etc/daos/daos_server.yml', name)
        m.await_replicas(3)
        m.shell('dmg pool extend tank --ranks 1,2 --wait')
        for name in ('host1', 'host3'):
            m.shell('mkdir -p /mnt/home; dfuse /mnt/home tank home; grep kept /mnt/home/file', name)


def test_a_system_of_an_earlier_release_grows_and_keeps_its_setting():
    with Bare(3) as m:
        m.shell(f'''mkdir /var/lib/daos; mount -t tmpfs -o size=4G none /var/lib/daos
                    systemctl start daos_server; systemctl stop daos_server
                    sed -i -E '/^(fabric_security|fabric_key|ca_key):/d' /etc/daos/daos_server.yml; rm {CERTS}/fabric.key''')
        assert 'not authenticated' in m.shell('daos_server init')
        join = f'daos_server join {m.token("storage")} --storage /dev/sdb'
        printed = m.shell(f'ssh host2 {join} & ssh host3 {join}; wait $!')  # both at once
        assert printed.count('not authenticated') == 2 and 'is on 3 hosts' in printed


@cluster.shared
def system():
    """host1 has a system. host2 stays bare. Each further host belongs to one test."""
    m = Bare(5)
    try:
        m.shell('daos_server init --storage /dev/sdb')
    except BaseException:
        m.close()
        raise
    return m


def test_a_token_that_is_not_valid_is_refused():
    m = system()
    good, short_lived, revoked = (m.response(f'dmg token create client --ttl {ttl}') for ttl in ('1h', '1s', '7d'))
    m.shell(f'dmg token revoke {revoked["id"]}')
    wait_until('the token expires', lambda: short_lived['id'] not in m.shell('dmg token list'))
    token = good['token']
    pin, secret = re.split('[.@]', token)[2:4]
    assert good['id'] in m.shell('dmg token list') and secret not in m.shell('cat /var/lib/daos/engine0/daos_system.json')
    for wrong, says in ((short_lived['token'], 'has expired'), (revoked['token'], 'was revoked'),
                        (token.replace(secret, '0' * 32), 'mistyped'), (token.replace(pin, '0' * 64), 'the token was not sent'),
                        (token[:60], 'incomplete'), ('host1', 'not a join token'), (m.token('storage'), 'is for storage hosts'),
                        (token.replace('@10.0.0.1', '@10.0.0.2'), 'is daos_server running there?')):
        m.refuses(f'daos_agent join {wrong}', says, 'host2')
    for ttl in ('0s', '24', '366d', 'h', '1.5h'):
        m.refuses(f'dmg token create client --ttl {ttl}', 'not a valid time')
    m.refuses('dmg token create admin', 'not a valid role')
    m.refuses(f'dmg token revoke {revoked["id"]}', 'no token has this ID')


@pytest.mark.quick
def test_a_client_token_gets_only_the_certificate_of_an_agent():
    m = system()
    token = m.token('client')
    m.refuses(f'daos_server join {token.replace("client", "storage")} --storage /dev/sdb', 'was created for client hosts', 'host2')
    key = m.shell('openssl ecparam -genkey -noout -name prime256v1 | openssl pkey -pubout')
    request = {'secret': re.split('[.@]', token)[3], 'role': 'client'}
    for keys in ({'agent': key, 'admin': key}, {'agent': key, 'server': key}, {'server': key}, {'agent': 'no key'}, None):
        reply = m.post('join/enroll', {**request, 'public_keys': keys})
        assert reply['status'] != 0 and reply['response'] is None, reply
    reply = m.post('join/enroll', {**request, 'public_keys': {'agent': key}})['response']
    assert set(reply) == {'ca_cert', 'certs', 'system'} and set(reply['certs']) == {'agent'}
    assert re.search('CN ?= ?agent$', m.shell(f'openssl x509 -noout -subject <<<"{reply["certs"]["agent"]}"'))
    with pytest.raises(AssertionError, match='curl: '):  # the server ends the connection
        m.post('join/enroll', {**request, 'public_keys': {'agent': key}, 'padding': 'x' * 5000})
    assert 'may not call' in m.post('token/create', {'role': 'storage'}, 'agent')['error']
    assert 'no certificate' in m.post('token/create', {'role': 'storage'})['error']


def test_nothing_on_a_host_is_overwritten():
    m = system()
    m.shell('echo thesis > /srv/used; truncate -s 1G /srv/used', 'host2')
    join = f'daos_server join {m.token("storage")}'
    for command in ('daos_server init', join):
        for options, says in (('/dev/sdb,/srv/used', 'is not empty'), ('/dev/sdx', 'No such file'), ('/dev/sdb,/srv/sdb', 'twice'),
                              ('/dev/sdb --iface eth9', 'eth0 (10.0.0.2)')):
            m.refuses(f'{command} --storage {options}', says, 'host2')
    m.shell('daos_server cert generate; echo "name: mine" > /etc/daos/daos_server.yml', 'host3')
    m.refuses(join, 'set up for another system', 'host3')
    m.refuses(f'daos_agent join {m.token("client")}', 'set up for another system', 'host3')
    m.refuses('daos_server init', 'was written by hand', 'host3')
    assert m.response('daos_server init --storage /dev/sdb')['ranks'] == [0]


def shorten(m, name, role, seconds):
    """Replaces a certificate of a host with one that ends in so many seconds."""
    reissue(m, m.root(name) / f'etc/daos/certs/{role}.key', m.root() / 'etc/daos/certs', time.time() + seconds)


def lasts(role, days=1000):
    return f'openssl x509 -checkend {days * DAY} -in {CERTS}/{role}.crt'


def test_hosts_return_after_their_certificates_have_expired():
    m = system()
    m.shell(f'dmg pool create tank -z 80%; ssh host5 daos_agent join {m.token("client")}; systemctl stop daos_agent daos_server')
    for name, role in (('host1', 'server'), ('host1', 'admin'), ('host1', 'agent'), ('host5', 'agent')):
        shorten(m, name, role, -DAY)
    m.shell('systemctl start daos_agent daos_server')  # the agent starts with the expired one
    m.eventually('dmg pool query tank && daos pool query tank')
    m.shell('systemctl restart daos_agent', 'host5')
    m.refuses('daos pool query tank', 'expired', 'host5')
    for cert in (m.shell(f'cat {CERTS}/agent.crt', 'host5'), m.shell(f'cat {CERTS}/admin.crt'), (m.dir / 'certs/agent.crt').read_text(), ''):
        assert 'not a valid certificate of an agent' in m.post('cert/renew', {'cert': cert}, 'agent')['error']
    m.shell('sed -i s/10.0.0.1/10.0.0.2/ /etc/daos/daos_agent.yml', 'host5')  # as if the only host that it knew were gone
    m.shell(f'daos_agent join " {m.token("client")} "; daos pool query tank', 'host5')


def test_disks_get_stable_names_and_a_failed_join_can_be_repeated(loop):  # noqa: F811
    m = system()
    for name in ('sdc', 'sdd'):
        os.mknod(m.root('host4') / 'dev' / name, stat.S_IFBLK | 0o600, os.stat(loop(1 << 30)).st_rdev)
        m.shell(f'mkdir -p /dev/disk/by-id; ln -s ../../{name} /dev/disk/by-id/wwn-{name}', 'host4')
    join = f'daos_server join {m.token("storage")} --storage /dev/sdc,/dev/sdd'
    m.shell('mkdir -p /var/lib/daos; touch /var/lib/daos/engine0', 'host4')  # the engine needs a directory there
    assert 'repeat this command' in m.shell(f'! {join}', 'host4')
    m.shell('rm /var/lib/daos/engine0', 'host4')
    assert m.response(join, 'host4')['ranks'] == m.response(join, 'host4')['ranks'] == [1]
    assert re.findall('/dev/[^"]*', m.shell('cat /etc/daos/daos_server.yml', 'host4')) == ['/dev/disk/by-id/wwn-sdc', '/dev/disk/by-id/wwn-sdd']
    cluster.end_shared()  # the loop devices end with this test


def test_certificates_renew_in_service():
    with Bare(2) as m:
        token = m.response('daos_server init --storage /dev/sdb')['client_token']
        m.shell('echo "console_port: 8443" >> /etc/daos/daos_server.yml; systemctl restart daos_server')
        m.shell(f'dmg pool create tank -z 80%; ssh host2 daos_agent join {token}')
        for name, role in (('host1', 'server'), ('host1', 'admin'), ('host2', 'agent')):
            shorten(m, name, role, 20 * DAY)
            assert not m.works(lasts(role), name)
        m.shell(f'cd {CERTS}; openssl x509 -in daosCA.crt -key daosCA.key -days 20 -out new; mv new daosCA.crt; '
                f'ssh host2 "cat > {CERTS}/daosCA.crt" < daosCA.crt; ! {lasts("daosCA")}')
        m.shell('systemctl reload daos_server')
        m.eventually(f'{lasts("server")} && {lasts("admin")} && {lasts("daosCA", 3000)}')
        for port in (10001, 8443):
            m.eventually(f'openssl s_client -connect 10.0.0.1:{port} </dev/null | openssl x509 | cmp - {CERTS}/server.crt')
        m.shell('systemctl reload daos_agent', 'host2')
        m.eventually(f'{lasts("agent")} && {lasts("daosCA", 3000)}', 'host2')
        m.shell('dmg pool query tank; ssh host2 daos pool query tank')
        assert m.shell('cat /var/log/daos_server.journal.log').count('joined as rank') == 2  # once for each start
