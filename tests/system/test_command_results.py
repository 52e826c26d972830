# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A command does all that it was asked and nothing else, or it fails and says why."""
import json, shutil, socket

import pytest
from cluster import Cluster, wait_until


def fails(result, *words):
    assert result.rc in (1, 2) and all(word in result.err for word in words), result


class TestWithASystem:
    @pytest.fixture(scope='class')
    def c(self):
        with Cluster(targets=1).up() as c:
            c.pool('tank', '400MB')
            c.cont()
            yield c

    @pytest.fixture(params=['dmg', 'daos'])
    def acl(self, request, c):
        """Runs a command on the access control list of the pool, or of the container."""
        if request.param == 'dmg':
            return lambda verb, *more: c.dmg('pool', verb, 'tank', *more)
        return lambda verb, *more: c.daos('cont', verb, 'tank', 'home', *more)

    def test_a_long_acl_is_stored_whole(self, c, acl):
        entries = ['A::OWNER@:rwt'] + [f'A::u{i}@:r' for i in range(1600)]
        (c.dir / 'acl').write_bytes(b'\xef\xbb\xbf' + ' \r\n  \r\n'.join(entries).encode())
        assert acl('overwrite-acl', '--acl-file', c.dir / 'acl').rc == 0
        assert acl('get-acl', '-j').json['response']['entries'] == entries
        (c.dir / 'acl').write_text(''.join(f'A::v{i}@:r\n' for i in range(100)))
        fails(acl('update-acl', '--acl-file', c.dir / 'acl'), '64 KiB')
        (c.dir / 'acl').write_text('A::OWNER@:rw\nA::ann:r\n')
        fails(acl('overwrite-acl', '--acl-file', c.dir / 'acl'), 'line 2', 'A::ann:r')
        assert acl('get-acl', '-j').json['response']['entries'] == entries
        (c.dir / 'acl').write_text('A::OWNER@:rwt\n')
        assert acl('overwrite-acl', '--acl-file', c.dir / 'acl').rc == 0

    def test_a_new_pool_or_container_gets_the_whole_acl(self, c):
        (c.dir / 'acl').write_text('A::OWNER@:rwt\n' + ''.join(f'A::u{i}@:r\n' for i in range(1100)))
        c.pool('shared', '200MB', '--acl-file', c.dir / 'acl')
        assert 'A::u1099@:r' in c.dmg('pool', 'get-acl', 'shared', check=True).out
        c.daos('cont', 'create', 'tank', 'shared', '--acl-file', c.dir / 'acl', check=True)
        assert 'A::u1099@:r' in c.daos('cont', 'get-acl', 'tank', 'shared', check=True).out

    def test_an_acl_is_printed_with_its_owners_and_one_heading(self, c, acl):
        for result in (acl('update-acl', '--entry', ' A::ann@:r '), acl('get-acl'), acl('delete-acl', '--principal', 'u:ann@')):
            assert result.out.startswith('# Owner: root@\n# Owner Group: root@\n# Entries:\nA::OWNER@'), result
        fails(acl('update-acl', '--entry', 'A::ann@:r', '--acl-file', c.dir / 'dmg.yml'), 'either')
        fails(acl('get-acl', '--force', '--outfile', '/dev/full'), 'No space left')

    def test_hosts_are_known_by_name(self, c):
        for hosts in ('localhost', 'localhost:10001', '127.0.0.[1-1]', socket.gethostname()):
            assert 'Joined' in c.dmg('system', 'query', '--rank-hosts', hosts, check=True).out
        assert 'Joined' in c.dmg('-l', '127.0.0.[1-2]', 'system', 'query', check=True).out

    @pytest.mark.parametrize('words, cause', [
        ('system stop --rank-hosts nosuch.invalid', 'nosuch.invalid'),
        ('system stop --rank-hosts localhost:1', 'localhost:1'),
        ('system stop --rank-hosts=', 'no host'),
        ('system stop --ranks 0,7', 'rank(s): 7'),
        ('system stop --ranks=', 'empty'),
        ('system start --ranks 7', 'rank(s): 7'),
        ('system query --ranks 7', 'not members'),
        ('system query --with-states jioned', 'jioned'),
        ('pool exclude tank --ranks 0 --target-idx=', 'empty'),
        ('pool query-targets tank --rank one', 'number'),
        ('storage query list-devices --rank one', 'number'),
    ])
    def test_a_wrong_selection_fails_and_changes_nothing(self, c, words, cause):
        fails(c.dmg(*words.split()), cause)
        assert c.joined() == 1

    def test_json_of_a_failure_is_one_document_with_a_status(self, c):
        for words in ('-l localhost,localhost:1 storage scan', 'server set-logmasks LOUD', 'system query --ranks 7',
                      'storage query device-health --uuid 00000000-0000-0000-0000-000000000001'):
            result = c.dmg('-j', *words.split())
            assert result.rc == 1 and result.json['status'] != 0 and result.json['error'], result

    def test_logs_that_cannot_be_collected_are_a_failure(self, c):
        collect = ('support', 'collect-log', '--target-folder', c.dir / 'support', '--log-type')
        fails(c.dmg(*collect, 'engine'), '--log-type')
        fails(c.dmg(*collect, 'control', '--extra-logs-dir', c.dir), 'below /var/log')
        fails(c.dmg(*collect, 'control', '--extra-logs-dir', '/var/log/no-such-directory'), 'extra-logs-dir')

    def test_a_container_that_is_named_twice_is_not_destroyed(self, c):
        fails(c.daos('cont', 'destroy', '--pool', 'tank', '--cont', 'home', 'other'), "'other'")
        c.daos('cont', 'query', 'tank', 'home', check=True)

    def test_attributes_are_not_cut(self, c):
        c.cont('tank', 'tagged')
        for first in range(0, 1088, 64):
            c.daos('cont', 'set-attr', 'tank', 'tagged', ','.join(f'k{i}:v' for i in range(first, first + 64)), check=True)
        value = 'a,b:c' + 'x' * 9000
        c.daos('cont', 'set-attr', 'tank', 'tagged', '--attr', 'long', '--value', value, check=True)
        assert len(c.daos('-j', 'cont', 'list-attr', 'tank', 'tagged', check=True).json['response']) == 1089
        assert c.daos('-j', 'cont', 'get-attr', 'tank', 'tagged', 'long', check=True).json['response']['text'] == value


@pytest.mark.parametrize('program', ['dmg', 'daos', 'daos_server', 'daos_agent'])
@pytest.mark.parametrize('words', ['version', '-j version', '--help'])
def test_output_that_is_lost_is_a_failure(program, words):
    with Cluster() as c:
        result = c.run('sh', '-c', f'{program} {words} >/dev/full')
        assert result.rc == 1 and 'standard output' in result.err, result


def test_cert_generate_replaces_no_file_unasked():
    with Cluster() as c:
        for kept in (c.dir / 'certs').iterdir():
            folder = c.dir / f'only-{kept.name}'
            folder.mkdir()
            (folder / kept.name).write_text('in use')
            fails(c.run('daos_server', 'cert', 'generate', '-d', folder), kept.name, '--force')
            assert {f.name: f.read_text() for f in folder.iterdir()} == {kept.name: 'in use'}
        c.run('daos_server', 'cert', 'generate', '--force', '-d', folder, check=True)
        assert len(list(folder.iterdir())) == 9


@pytest.mark.parametrize('old, new, cause', [
    ('class: file, bdev_list: [', 'class: kdev, bdev_list: [/dev/nosuch, ', '/dev/nosuch'),
    ('bdev_list: [', 'bdev_list: [{dir}/dmg.yml, {dir}/./dmg.yml, ', 'same disk'),
    ('31416', '10000', '`port: 10001`'),
    ('"localhost:10001"', '10.0.0.1, 10.0.0.2, 10.0.0.3', 'loopback'),
    ('"localhost:10001"', 'localhost, 127.0.0.1:2, nosuch.invalid', 'nosuch.invalid'),
    ('engines:', 'console_port: 8443\nengines:', 'admin.key'),
    ('class: ram', 'class: dcpm', 'class dcpm'),
    ('- targets', '\t- targets', 'tabs are not allowed'),
])
def test_config_check_refuses_what_cannot_work(old, new, cause):
    with Cluster() as c:
        (c.dir / 'certs/admin.key').unlink()
        c.server_yml(0).write_text(c.server_config(0).replace(old, new.format(dir=c.dir)))
        fails(c.run('daos_server', 'config', 'check', '-o', c.server_yml(0)), cause)


def test_config_check_warns_of_an_engine_without_a_disk():
    with Cluster() as c:
        c.server_yml(0).write_text(c.server_config(0).split('  - {class: file')[0])
        warnings = c.run('daos_server', '-j', 'config', 'check', '-o', c.server_yml(0), check=True).json['response']['warnings']
        assert 'loses all its data' in json.dumps(warnings)


def test_a_server_starts_with_debians_hosts_file_and_a_lost_name():
    """The host's own name maps to 127.0.1.1, and host3 is no longer in the file."""
    with Cluster() as c:
        (c.dir / 'hosts').write_text('127.0.0.1 localhost\n127.0.1.1 host1\n10.0.0.2 host2\n')
        c.server_yml(0).write_text(c.server_config(0).replace('"localhost:10001"', 'host1, host2, host3').replace(': lo\n', ': eth0\n'))
        script = f'''ip link set lo up; ip link add eth0 type bridge; ip addr add 10.0.0.1/24 dev eth0; ip link set eth0 up
            mount --bind {c.dir}/hosts /etc/hosts; exec daos_server start -o {c.server_yml(0)}'''
        server = c.start('server0', 'unshare', '--net', '--mount', 'sh', '-ec', script)
        wait_until('the server listens', lambda: 'listening on' in c.console('server0') or server.poll() is not None)
        assert 'listening on 10.0.0.1:10001' in c.console('server0') and 'host3 cannot be resolved' in c.console('server0')


def test_start_fails_for_a_rank_that_its_host_no_longer_has():
    with Cluster(engines=2, targets=1).up() as c:
        c.stop('server1')
        shutil.rmtree(c.dir / 'engine1')
        c.start_server(1)
        result = c.dmg('system', 'start', '--ranks', '1')
        assert result.rc == 1 and 'does not have this rank' in result.out, result
