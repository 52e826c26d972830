# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`dmg` tells the truth: in its guards, in the status, and about hosts that have lost their files or disks."""
import base64, ctypes, json, os, secrets, shutil, signal, subprocess, uuid
import pytest
from cluster import Cluster, build, wait_until
from installed import Installed
from test_clients import FORKS, compile
from test_membership import members
from test_status import wait_healthy, wait_named


def test_stop_keeps_the_last_copy_and_exclude_warns():
    with Installed(disk='400MiB', targets=1) as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont('tank', 'weak', '--properties=rd_fac:0')
        wait_healthy(c)
        assert 'a container with rd_fac:0' in c.dmg('system', 'stop', '--ranks=2').err
        c.daos('cont', 'destroy', 'tank', 'weak', check=True)
        assert 'would lose the last copy' in c.dmg('system', 'stop', '--ranks=1,2').err and c.joined() == 3
        assert c.dmg('system', 'exclude', '--ranks=2', check=True).err == ''
        assert 'WARNING: pool tank' in c.dmg('system', 'exclude', '--ranks=1', check=True).err
        refused = c.dmg('pool', 'query', 'tank')
        assert 'recover-service' in refused.err and 'management service' not in refused.err, refused


def test_a_pool_that_refuses_clients_is_not_healthy():
    """The engine reads a new secret at its start, while its server still issues tickets from the old one."""
    with Installed(hosts=1, disk='300MiB', targets=1) as c:
        c.up().pool('tank', '100MB')
        wait_healthy(c)
        key = c.server_yml(0).with_name('certs') / 'fabric.key'
        old = key.read_text()
        for text in secrets.token_hex(32), old:
            key.write_text(text)
            for verb in 'stop', 'start':
                c.dmg('system', verb, check=True)
            if text != old:
                assert 'fabric.key' in wait_named(c, 'probe_failed', 'tank', 'rank 0')['advice'][0]
                assert c.daos('cont', 'list', 'tank').rc == 1
        wait_healthy(c)
        c.dmg('pool', 'destroy', 'tank', check=True)  # a handle or a container would prevent that


def test_a_probe_that_hangs_ends_although_its_parent_blocks_signals():
    with subprocess.Popen([build / 'bin/daos_server', 'probe'], stdin=subprocess.PIPE,
                          preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])) as probe:
        assert probe.wait(60) == -signal.SIGALRM


def test_a_new_system_has_no_pools():
    def assert_empty():
        assert c.dmg('-j', 'pool', 'list', check=True).json['response']['pools'] == []
        assert all('no such pool' in c.dmg('pool', verb, 'tank').err for verb in ('query', 'destroy', 'get-acl'))
        c.run('daos_agent', '-o', c.dir / 'agent.yml', 'dump-attachinfo', check=True)
    with Cluster(engines=1, targets=1, disk='256MiB') as c:
        c.start_server(0)
        c.start_agent()
        assert_empty()
        c.dmg('storage', 'format', check=True)
        assert_empty()
        c.daos('system', 'query', check=True)
        for verb in 'stop', 'erase':
            c.dmg('system', verb, check=True)
        assert_empty()
        c.post('clock', {'sys_uuid': str(uuid.uuid4())}, 'server')  # as from a member, after this host has lost its files and disks
        assert 'does not know the pools' in c.dmg('pool', 'list').err


def test_a_service_that_refuses_connections_is_not_healthy():
    with Installed(hosts=1, disk='300MiB', targets=1) as c:
        c.up().pool('tank', '100MB')
        c.cont()
        wait_healthy(c)
        program = compile(c, 'exclusive', FORKS.replace('DAOS_PC_RW', 'DAOS_PC_EX'))
        with subprocess.Popen([program, 'tank', 'home'], env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            assert holder.stdout.readline() == b'ready\n' and c.daos('cont', 'list', 'tank').rc == 1
            assert '`dmg pool evict tank`' in str(c.dmg('-j', 'status').json['response']['problems'])
            c.dmg('pool', 'evict', 'tank', check=True)
            wait_healthy(c)


def description_of(path):
    """It is the first zstd frame on the disk."""
    with open(path, 'rb') as disk:
        head = disk.read(4 << 20)
    zstd, text, frame = ctypes.CDLL('libzstd.so.1'), ctypes.create_string_buffer(1 << 20), head[head.index(b'\x28\xb5\x2f\xfd'):]
    size = zstd.ZSTD_decompress(text, len(text), frame, zstd.ZSTD_findFrameCompressedSize(frame, len(frame)))
    return json.loads(text.raw[:size])


def test_copies_of_the_database():
    with Cluster(engines=2, targets=1, disk='256MiB') as c:
        c.up()
        database = c.dir / 'engine0/daos_system.json'
        old = json.loads(database.read_text())['db']
        assert 'warning' not in c.pool('tank', '100MB')
        assert c.post('host/db-copy', {'db': old}, 'server')['status'] == 0  # a request that was overtaken
        assert [pool['label'] for pool in description_of(c.dir / 'disk0')['db']['pools']] == ['tank']

        assert c.post('system/set-attr', {'attributes': {'large': base64.b64encode(os.urandom(1 << 20)).decode()}})['status'] == 0
        wait_named(c, 'description_outdated', 'do not fit')
        c.dmg('system', 'del-attr', 'large', check=True)
        wait_healthy(c)

        c.stop('server0')
        shutil.rmtree(c.dir / 'engine0')
        c.start_server(0)
        for command in ('pool', 'list'), ('pool', 'query', 'tank'):
            refused = c.dmg('-l', 'localhost:10001', *command)
            assert refused.rc == 1 and 'does not know the pools' in refused.err, refused
        assert 'does not know the pools' in c.post('attach-info', role='agent')['error']


def test_an_abandoned_replacement_binds_nobody():
    with Installed(hosts=2, spares=1, disk='300MiB', targets=1) as c:
        c.up().stop('server1')
        wait_until('the rank is out', lambda: members(c)[1]['state'] != 'Joined')
        join, systemctl = [*c.on_host(2), 'daos_server', 'join', c.token('storage')], (c.dir / 'bin/systemctl').read_text()
        c.replace_program('systemctl', '[ "$1" != start ]')
        with pytest.raises(AssertionError, match='systemctl'):
            c.set_up_storage(2, *join[-2:], '--replace', '1')
        assert (c.state_of(2) / 'engine0/daos_system.claim.json').exists() and c.address_of(2) not in c.db(0).read_text()
        c.replace_program('systemctl', systemctl)
        assert c.set_up(join, 'daos_server', lambda: c.start_again(2))['ranks'] == [2]

        c.dmg('system', 'remove', '--ranks=1', '--force', check=True)
        with pytest.raises(AssertionError, match='was removed from the system'):
            c.set_up([*c.on_host(1), *join[-3:]], 'daos_server', lambda: c.start_server(1))


def test_no_command_waits_for_erased_ranks():
    def erase(i, *options):
        c.dmg('system', 'stop', f'--ranks={i}', '--force', check=True)
        c.dmg('-l', c.address_of(i), 'storage', 'format', '--force', *options, check=True)
    with Installed(disk='600MiB', targets=1) as c:
        c.env['DAOS_REBUILD_AFTER'] = '1h'
        c.up().pool('tank', '150MB', '--properties=rd_fac:1')
        for label in 'triple', 'other':
            c.pool(label, '150MB', '--properties=rd_fac:2')
        erase(2)
        c.wait_joined(3)
        wait_until('the rank is excluded', lambda: 'Disabled ranks: [2]' in c.dmg('pool', 'query', 'tank').out)
        c.dmg('pool', 'extend', 'tank', '--ranks=3', '--wait', check=True)
        erase(1, '--replace')
        c.wait_joined(3)
        assert 'on rank 0' in c.dmg('pool', 'recover-service', 'triple', check=True).out
        wait_named(c, 'pool_unresponsive', 'other', 'no leader of its service', 'recover-service')
