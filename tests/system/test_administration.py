# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A mistake in a command or a configuration is refused and loses nothing. Exit status 0 means that all was done."""
import fcntl, os, shutil, subprocess

import pytest
from cluster import Cluster, wait_until


def fails(result, *words):
    assert result.rc in (1, 2) and all(word in result.err + result.out for word in words), result


def value(c):
    return c.daos('kv', 'get', 'tank', 'home', 'key', check=True).out.strip()


class Injecting(Cluster):
    def server_config(self, i):
        return super().server_config(i).replace('  storage:', '  env_vars: [CRT_CTL_ENABLE=1]\n  storage:')


class TestWithData:
    @pytest.fixture(scope='class')
    def c(self):
        with Injecting(targets=2).up() as c:
            c.pool('tank', '400MB')
            c.cont()
            c.daos('kv', 'put', 'tank', 'home', 'key', 'kept', check=True)
            yield c

    @pytest.mark.parametrize('program, words', [('dmg', 'pool {} tank'), ('daos', 'cont {} tank home')])
    def test_no_acl_option_is_dropped(self, c, program, words):
        def acl(verb, *more):
            return getattr(c, program)(*words.format(verb).split(), *more)
        fails(acl('update-acl', '--entry', 'A::ann@:r', '--entry', 'A::bob@:r'), 'more than once')
        assert acl('update-acl', '--entry', 'A::ann@:r').rc == acl('update-acl', '--entry', 'A::bob@:r').rc == 0
        fails(acl('delete-acl', '--principal', 'u:ann@', '--principal', 'u:bob@'), 'more than once')
        assert 'bob@' in acl('get-acl').out

    def test_a_copy_that_leaves_something_out_fails(self, c):
        source = c.dir / 'tree'
        source.mkdir()
        os.mkfifo(source / 'fifo')
        copy = ('fs', 'copy', '--src', source, '--dst', 'daos://tank/home')
        result = c.daos(*copy)
        fails(result, '1 FIFOs')
        assert 'Successfully' not in result.out
        c.daos(*copy, '--ignore-unsupported', check=True)
        fails(c.daos(*copy, '--ignore-unsupported', '--preserve-props', c.dir / 'props'), 'specify the file')

    def test_a_copy_preserves_properties_when_asked(self, c):
        secret = c.dir / 'secret'
        secret.write_text('a secret that is long enough for a container')
        secret.chmod(0o600)
        env, preserve = {'DAOS_KEY_FILE': str(secret)}, ('--preserve-props', c.dir / 'kept.json')
        (c.dir / 'in').write_text('content')
        for command in (('cont', 'create', 'tank', 'first', '--type', 'POSIX', '--properties', 'cksum:crc32,encryption:aes-gcm256'),
                        ('cont', 'set-attr', 'tank', 'first', 'colour:blue'),
                        ('fs', 'copy', '--src', c.dir / 'in', '--dst', 'daos://tank/first'),
                        ('fs', 'copy', '--src', 'daos://tank/first/in', '--dst', c.dir / 'out', *preserve),
                        ('fs', 'copy', '--src', c.dir / 'out', '--dst', 'daos://tank/second', *preserve),
                        ('fs', 'copy', '--src', 'daos://tank/second/out', '--dst', c.dir / 'back')):
            c.daos(*command, env=env, check=True)
        assert (c.dir / 'back').read_text() == 'content'
        properties = c.daos('cont', 'get-prop', 'tank', 'second', env=env, check=True).out
        assert 'crc32' in properties and 'aes-gcm256' in properties and 'first' not in properties
        assert 'blue' in c.daos('cont', 'get-attr', 'tank', 'second', 'colour', env=env, check=True).out

    def test_a_clone_is_of_a_whole_container(self, c):
        fails(c.daos('cont', 'clone', '--src', 'daos://tank/home/public', '--dst', 'daos://tank/part'), 'inside a container')
        fails(c.daos('cont', 'clone', '--src', 'daos://tank/home', '--dst', 'daos://tank/part/below'), '--dst')
        assert c.daos('cont', 'query', 'tank', 'part').rc == 1
        c.daos('cont', 'clone', '--src', 'daos://tank/home/', '--dst', 'daos://tank/whole/', check=True)

    def test_backups_that_cannot_be_listed_are_a_failure(self, c):
        place = c.dir / 'backups'
        fails(c.daos('cont', 'list-backups', '--from', place), 'no backup')
        fails(c.daos('cont', 'list-backups', '--from', ''), 'empty')
        for _ in range(2):
            c.daos('cont', 'backup', 'tank', 'home', '--full', '--to', place, check=True)
        (place / '000001/backup.json.parity').unlink()
        (place / '000001/backup.json').write_text('{')
        fails(c.daos('cont', 'list-backups', '--from', place), 'damaged')
        shutil.rmtree(place / '000001')
        assert len(c.daos('-j', 'cont', 'list-backups', '--from', place, check=True).json['response']) == 1

    @pytest.mark.parametrize('words', [
        'faults container tank nosuch -l DAOS_CONT_DESTROY_FAIL_CORPC',
        'faults container tank nosuch -l DAOS_CHK_CONT_ORPHAN',
        'faults container tank home -l DAOS_CHK_CONT_ORPHAN --frequency 0',
        'faults container tank home -l DAOS_CHK_CONT_ORPHAN --rank 9',
        'faults set-param --reset --rank 9',
        'object query tank home 1',
        'object query tank nosuch 1.1',
        'fs get-attr tank home --dfs-path /nosuch',
        'fs set-attr tank home --dfs-path /no/such --chunk-size 4096',
        'fs reset-attr tank home --dfs-path /nosuch',
        'fs chmod tank home --dfs-path /nosuch --mode 700',
        'fs fix-entry tank home --dfs-path /nosuch --type',
        'fs scan tank home --dir-name /nosuch',
        'fs check tank nosuch',
        'fs set-quota tank home --dfs-path /nosuch --files 1',
        'cont backup tank home --to /dev/null/below',
        'cont restore tank new --from /dev/null/below',
        'cont rollback tank home --snap nosuch',
        'cont rollback tank home --abandon',
    ])
    def test_what_cannot_be_done_fails(self, c, words):
        fails(c.daos(*words.split()), 'ERROR')
        assert value(c) == 'kept'

    def test_a_forced_format_that_is_refused_keeps_the_data(self, c):
        c.dmg('system', 'stop', check=True)
        with open(c.dir / 'disk0') as disk:
            fcntl.flock(disk, fcntl.LOCK_EX)
            fails(c.dmg('storage', 'format', '--force'), 'in use')
        assert (c.dir / 'engine0/superblock.json').exists()
        c.dmg('system', 'start', check=True)
        assert value(c) == 'kept'

    def test_an_engine_does_not_start_with_fewer_targets_than_its_pools_have(self, c):
        c.down()
        c.server_yml(0).write_text(c.server_config(0).replace('targets: 2', 'targets: 1'))
        c.start_server()
        wait_until('the engine refuses', lambda: 'have data on 2 targets' in c.logs(), 20)
        c.down()
        c.configure()
        assert value(c.up(format=False)) == 'kept'

    def test_a_lost_system_database_is_to_be_restored(self, c):
        c.down()
        (c.dir / 'engine0/daos_system.json').rename(c.dir / 'copy.json')
        c.start_server()
        wait_until('the engine is refused', lambda: 'does not know it' in c.console('server0'))
        assert 'ms restore' in c.console('server0') and 'destroys its data and lets it join' in c.console('server0')
        c.down()
        c.run('daos_server', 'ms', 'restore', '-o', c.server_yml(0), '--path', c.dir / 'copy.json', input='yes\n', check=True)
        assert value(c.up(format=False)) == 'kept'


def test_a_mounted_image_is_not_formatted():
    with Cluster(targets=1, disk='300MiB') as c:
        image, mnt = c.dir / 'disk0', c.dir / 'image'
        mnt.mkdir()
        script = f'PATH=$PATH:/usr/sbin; truncate -s 16M {image}; mkfs.ext4 -q {image}; mount -o loop {image} {mnt}'
        if c.run('sh', '-ec', script).rc != 0:
            pytest.skip('this user cannot mount an image')
        try:
            c.start_server()
            fails(c.dmg('storage', 'format', '--force'), 'in use')
        finally:
            subprocess.run(['umount', mnt], check=True)
        c.dmg('storage', 'format', '--force', check=True)


@pytest.mark.parametrize('old, new, cause', [
    ('certs/daosCA.crt', 'other/daosCA.crt', 'not issued'),
    ('certs/server.key', 'other/server.key', 'not the key'),
    ('certs/server.crt', 'dmg.yml', 'not a certificate'),
    ('engine0.log', 'disk0', 'also in bdev_list'),
    ('engine0}', 'dmg.yml}', 'not a directory'),
])
def test_config_check_refuses_files_that_do_not_fit(old, new, cause):
    with Cluster() as c:
        c.run('daos_server', 'cert', 'generate', '-d', c.dir / 'other', check=True)
        c.run('daos_server', 'config', 'check', '-o', c.server_yml(0), check=True)
        c.server_yml(0).write_text(c.server_config(0).replace(old, new))
        fails(c.run('daos_server', 'config', 'check', '-o', c.server_yml(0)), cause)


@pytest.mark.skipif('4294967295' not in open('/proc/self/uid_map').read(), reason='needs root, to give a file to another user')
def test_a_renewed_key_keeps_its_owner():
    with Cluster() as c:
        key = c.dir / 'certs/agent.key'
        before = key.read_bytes()
        os.chown(key, 1, 2)
        key.chmod(0o440)
        c.run('daos_server', 'cert', 'renew', '-d', c.dir / 'certs', check=True)
        assert key.read_bytes() != before
        assert (key.stat().st_uid, key.stat().st_gid, key.stat().st_mode & 0o777) == (1, 2, 0o440)
