# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands about hosts: configurations that are generated, logs that are collected, disks and their drivers, the system database."""
import json, os, pathlib, shutil, tarfile, uuid
import cluster
from cluster import Cluster, wait_until
from test_check import write_database


@cluster.shared
def system():
    c = Cluster(engines=2, disk='1GiB').up()
    c.pool(size='300MB')
    return c


def sysfs(top):
    """A /sys with two NVMe disks, one of them with another driver, and a slot with an indicator."""
    def put(path, text=''):
        (top / path).parent.mkdir(parents=True, exist_ok=True)
        (top / path).write_text(text)
    for i, driver in enumerate(('nvme', 'vfio-pci')):
        pci = f'0000:0{i + 1}:00.0'
        put(f'bus/pci/devices/{pci}/class', '0x010802\n')
        put(f'bus/pci/devices/{pci}/numa_node', '0\n')
        put(f'bus/pci/devices/{pci}/driver_override', '(null)\n')
        put(f'bus/pci/drivers/{driver}/unbind')
        (top / f'bus/pci/devices/{pci}/driver').symlink_to(f'../../drivers/{driver}')
    put('bus/pci/devices/0000:01:00.0/nvme/nvme0/nvme0n1/size', '1000\n')
    put('bus/pci/drivers_probe')
    put('bus/pci/slots/3/address', '0000:01:00\n')
    put('bus/pci/slots/3/attention', '0\n')
    put('block/nvme0n1/size', '2000000000\n')
    put('block/nvme0n1/device/address', '0000:01:00.0\n')
    put('block/nvme0n1/device/model', 'FAST DISK        \n')
    return {'SYSFS_PATH': str(top)}


def test_a_generated_configuration_starts():
    c = system()
    for cmd in (['daos_server', 'config', 'generate'], ['dmg', '-o', c.dir / 'dmg.yml', 'config', 'generate', '-r', 'localhost']):
        text = c.run(*cmd, check=True).out
        conf = json.loads(c.run(*cmd[:1], '-j', *cmd[1:], check=True).out)['response']
        assert conf['provider'] == 'ofi+tcp' and conf['mgmt_svc_replicas'] == ['localhost'] and conf['engines'][0]['fabric_iface'] == 'lo', conf
        assert conf['engines'][0]['storage'][1]['class'] == 'file' and conf['fabric_security'] == 'signed', conf
        home = c.dir / 'generated'
        text = text.replace('/var/lib/daos', str(home)).replace('/var/log', str(home)).replace('/etc/daos/certs', str(home / 'certs'))
        text += f'port: 10009\nsocket_dir: {home}/run\n'
        (c.dir / 'generated.yml').write_text(text)
        c.run('daos_server', 'cert', 'generate', '--force', '-d', home / 'certs', check=True)
        c.run('daos_server', 'config', 'check', '-o', c.dir / 'generated.yml', check=True)
    r = c.run('daos_server', 'config', 'generate', '--net-class', 'infiniband')
    assert r.rc == 1 and 'no infiniband interface' in r.err, r
    two = c.run('daos_server', '-j', 'config', 'gen', '-e', '2', '-f', '4000,5000', '-s', '-m', '/meta', check=True).json['response']
    assert [e['fabric_iface_port'] for e in two['engines']] == [4000, 5000] and len(two['engines'][0]['storage']) == 1, two
    assert two['control_metadata'] == {'path': '/meta'}
    assert c.run('daos_server', 'config', 'generate', '-e', 'x').rc == 2


def test_storage_formatted_at_the_start():
    with Cluster() as c:
        c.start('server0', 'daos_server', 'start', '-o', c.server_yml(0), '--auto-format', env={'D_LOG_FILE': ''})
        wait_until('the engine joined', lambda: c.joined() == 1, 90)


def test_logs_are_collected():
    c = system()
    r = c.dmg('-j', 'support', 'collect-log', '-t', c.dir / 'all', check=True).json['response']
    assert r['failed'] == 0 and r['files'] > 10, r
    for i in range(2):
        host = c.dir / f'all/localhost:{10001 + i}'
        assert (host / f'logs/engine{i}.log').read_bytes() == (c.dir / f'engine{i}.log').read_bytes()
        assert 'Linux' in (host / 'system/uname').read_text()
    assert len(json.loads((c.dir / 'all/dmg/system-query.json').read_text())['members']) == 2
    path = c.dmg('-j', 'support', 'collect-log', '-t', c.dir / 'packed', '-z', '-e', 'server', check=True).json['response']['path']
    with tarfile.open(path) as t:
        names = t.getnames()
    assert any(n.endswith('logs/engine1.log') for n in names) and not any('uname' in n for n in names), names
    log = c.dir / 'agent.log'
    log.write_text('2026/01/01-10:00:00.1 old\n  of it\n2026/01/02-10:00:00.1 new\n  of that\n2026/01/03-10:00:00.1 late\n')
    c.run('daos_agent', '-o', c.dir / 'agent.yml', '-l', log, 'support', 'collect-log', '-t', c.dir / 'client', '-D', '01-02-2026', '-F',
          '01-02-2026', '-S', '09:00:00', '-E', '11:00:00', check=True)
    found = list((c.dir / 'client').glob('*/logs/agent.log'))
    assert found and found[0].read_text() == '2026/01/02-10:00:00.1 new\n  of that\n', found[0].read_text()
    c.run('daos_server', 'support', 'collect-log', '-o', c.server_yml(0), '-t', c.dir / 'own', check=True)
    assert list((c.dir / 'own').glob('*/config/server0.yml')) and list((c.dir / 'own').glob('*/logs/engine0.log'))
    assert c.dmg('support', 'collect-log', '-D', 'yesterday').rc == 2


def test_persistent_memory():
    """ndctl makes and removes the block devices: one that notes what it is told."""
    c = Cluster()
    env = sysfs(c.dir / 'sys')
    for name, available in (('region0', 1 << 30), ('region1', 0)):
        region = c.dir / 'sys/bus/nd/devices' / name
        region.mkdir(parents=True)
        (region / 'size').write_text(f'{1 << 30}\n')
        (region / 'available_size').write_text(f'{available}\n')
    ndctl, told = c.dir / 'tools/ndctl', c.dir / 'told'
    ndctl.parent.mkdir()
    ndctl.write_text(f'#!/bin/sh\necho "$*" >>{told}\n')
    ndctl.chmod(0o755)
    env['PATH'] = f'{ndctl.parent}:{c.env["PATH"]}'
    assert 'region1' in c.run('daos_server', 'scm', 'scan', env=env, check=True).out
    c.run('daos_server', 'scm', 'prepare', env=env, check=True)
    assert told.read_text() == 'create-namespace --mode=fsdax --region=region0\n'
    told.unlink()
    assert c.run('daos_server', '-j', 'scm', 'reset', env=env, check=True).json['response'] == {'regions': 2}
    assert told.read_text() == ''.join(f'destroy-namespace --force --region=region{i} all\n' for i in (0, 1))
    ndctl.write_text('#!/bin/sh\nexit 1\n')
    r = c.run('daos_server', 'scm', 'reset', env=env)
    assert r.rc == 1 and 'ndctl failed for 2 regions' in r.err, r
    c.close()


def test_disks_and_their_drivers():
    c = Cluster()
    env = sysfs(c.dir / 'sys')
    scan = c.run('daos_server', '-j', 'nvme', 'scan', env=env, check=True).json['response']
    assert [(d['pci'], d['driver']) for d in scan['controllers']] == [('0000:01:00.0', 'nvme'), ('0000:02:00.0', 'vfio-pci')], scan
    assert scan['controllers'][0]['block_devices'] == ['/dev/nvme0n1'] and scan['block_devices'][0]['model'] == 'FAST DISK', scan
    out = c.run('daos_server', 'nvme', 'prepare', '--pci-block-list', '0000:02:00.0', env=env, check=True).out
    assert 'already' in out and (c.dir / 'sys/bus/pci/drivers_probe').read_text() == ''
    assert '1 controllers' in c.run('daos_server', 'nvme', 'prepare', env=env, check=True).out
    assert (c.dir / 'sys/bus/pci/drivers/vfio-pci/unbind').read_text() == '0000:02:00.0'
    assert (c.dir / 'sys/bus/pci/drivers_probe').read_text() == '0000:02:00.0'
    (c.dir / 'sys/bus/pci/drivers_probe').write_text('')
    assert '1 controllers' in c.run('daos_server', 'nvme', 'reset', '0000:02:00.0', env=env, check=True).out
    assert (c.dir / 'sys/bus/pci/drivers_probe').read_text() == '0000:02:00.0'
    assert 'No persistent memory' in c.run('daos_server', 'scm', 'scan', env=env, check=True).out
    assert 'nothing to do' in c.run('daos_server', 'scm', 'prepare', env=env, check=True).out
    assert 'FAST DISK' in c.run('daos_server', 'dump-topology', env=env, check=True).out
    c.run('daos_agent', 'dump-topology', '-o', c.dir / 'topology', env=env, check=True)
    assert 'FAST DISK' in (c.dir / 'topology').read_text()
    assert 'ofi+tcp' in c.run('daos_agent', 'net-scan', check=True).out
    c.close()


def test_leds_and_drivers_of_running_servers():
    with Cluster() as c:
        env = sysfs(c.dir / 'sys')
        (c.dir / 'sys/block/disk0/device').mkdir(parents=True)
        (c.dir / 'sys/block/disk0/device/address').write_text('0000:01:00.0\n')
        os.environ.update(env)
        c.env.update(env)
        try:
            c.up()
        finally:
            del os.environ['SYSFS_PATH']
        dev = c.dmg('-j', 'storage', 'scan', check=True).json['response']['host_responses']['localhost:10001']['bdevs'][0]['uuid']
        light = c.dir / 'sys/bus/pci/slots/3/attention'
        assert 'LED:OFF' in c.dmg('storage', 'led', 'check', dev, check=True).out
        assert 'LED:ON' in c.dmg('storage', 'led', 'identify', dev, check=True).out and light.read_text()[0] == '1'
        assert 'LED:OFF' in c.dmg('storage', 'led', 'identify', '--reset', dev, check=True).out and light.read_text()[0] == '0'
        assert c.dmg('storage', 'led', 'check', 'none').rc == 1
        assert '/dev/nvme0n1' in c.dmg('storage', 'nvme-rebind', '-a', '0000:01:00.0', check=True).out
        r = c.dmg('storage', 'nvme-rebind', '-a', '0000:09:00.0')
        assert r.rc == 1 and 'not an NVMe controller' in r.err, r


def test_no_database_is_restored_under_a_server_that_listens_on_one_interface():
    with Cluster() as c:
        c.server_yml(0).write_text('control_iface: eth0\n' + c.server_config(0).replace('localhost', '10.0.0.1').replace(': lo\n', ': eth0\n'))
        script = f'''ip link set lo up; ip link add eth0 type bridge; ip addr add 10.0.0.1/24 dev eth0; ip link set eth0 up
            exec daos_server start -o {c.server_yml(0)}'''
        server = c.start('server0', 'unshare', '--net', 'sh', '-ec', script)
        wait_until('the server listens', lambda: 'listening on' in c.console('server0'))
        r = c.run('nsenter', '--net', '--target', str(server.pid), 'daos_server', 'ms', 'restore', '--force', '--path', c.dir / 'backup',
                  '-o', c.server_yml(0))
        assert r.rc == 1 and 'stop it first' in r.err, r


def test_the_system_database_moves():
    with Cluster() as c:
        c.up()
        c.pool(size='300MB')
        assert 'v2.' in c.run('daos_agent', '-o', c.dir / 'agent.yml', 'server-version', check=True).out
        c.run('daos_agent', '-o', c.dir / 'agent.yml', 'dump-attachinfo', '--output', c.dir / 'attach', check=True)
        assert json.loads((c.dir / 'attach').read_text())
        assert 'Pool-upgrade command succeeded' in c.dmg('pool', 'upgrade', 'tank', check=True).out
        conf = ('-o', c.server_yml(0))
        r = c.run('daos_server', 'ms', 'recover', *conf)
        assert r.rc == 1 and 'stop it first' in r.err, r
        c.dmg('system', 'stop', check=True)
        c.stop('server0')
        status = c.run('daos_server', '-j', 'ms', 'status', *conf, check=True).json['response']
        assert status['ranks'] == '0' and status['pools'] == ['tank'], status
        shutil.copy(status['path'], c.dir / 'backup')
        erased = {**json.loads((c.dir / 'backup').read_text())['db'], 'uuid': str(uuid.uuid4()), 'map_version': 1000, 'pools': []}
        write_database(pathlib.Path(status['path']).with_suffix('.copy.json'), erased)
        assert c.run('daos_server', '-j', 'ms', 'recover', '--force', *conf, check=True).json['response']['pools'] == ['tank']
        for unreadable in status['path'], c.dir:  # The lookup fails, and then the read.
            pathlib.Path(status['path']).unlink()
            pathlib.Path(status['path']).symlink_to(unreadable)
            assert 'It may be intact' in c.run('daos_server', 'ms', 'status', *conf).err
        pathlib.Path(status['path']).unlink()
        shutil.copy(c.dir / 'backup', status['path'])
        for kind in 'copy', 'keys':  # Each may be newer than the database.
            unreadable = pathlib.Path(status['path']).with_suffix(f'.{kind}.json')
            unreadable.unlink(missing_ok=True)
            unreadable.mkdir()
            assert c.run('daos_server', 'ms', *(['recover'] if kind == 'copy' else ['restore', '--path', c.dir / 'backup']),
                         '--force', *conf).rc == 1, kind
            unreadable.rmdir()
        pathlib.Path(status['path']).write_text('damaged')
        r = c.run('daos_server', 'ms', 'status', *conf)
        assert r.rc == 1 and 'damaged' in r.err, r
        assert c.run('daos_server', 'ms', 'restore', '--path', c.dir / 'backup', *conf, input='no\n').rc == 1
        c.run('daos_server', 'ms', 'restore', '--path', c.dir / 'backup', *conf, input='yes\n', check=True)
        c.run('daos_server', 'ms', 'recover', *conf, check=True)
        c.start_server()
        c.dmg('system', 'start', check=True)
        c.wait_joined()
        assert [p['label'] for p in c.dmg('-j', 'pool', 'list', check=True).json['response']['pools']] == ['tank']
