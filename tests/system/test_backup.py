# SPDX-License-Identifier: BSD-2-Clause-Patent
"""daos container backup and restore: a container is backed up twice, destroyed and restored, to and from folders and S3; what is damaged."""
import hashlib, os, pathlib, shutil, stat, sys

import pytest
import cluster
from cluster import wait_until
import configurations
from configurations import System
sys.path.insert(0, str(cluster.top / 'tests/formats'))
from stored import objects_program


def everything(path):
    """{relative name: all attributes and the content's hash}"""
    out = {}
    for p in [path, *sorted(path.rglob('*'))]:
        s = p.lstat()
        xattrs = {n: os.getxattr(p, n, follow_symlinks=False) for n in os.listxattr(p, follow_symlinks=False)} if not p.is_symlink() else {}
        what = os.readlink(p) if p.is_symlink() else hashlib.sha256(p.read_bytes()).hexdigest() if p.is_file() else ''
        size = s.st_size if not p.is_dir() else 0
        out[str(p.relative_to(path))] = (stat.filemode(s.st_mode), s.st_uid, s.st_gid, size, s.st_mtime_ns, xattrs, what)
    return out


def fill(m):
    (m / 'dir/deep').mkdir(parents=True)
    (m / 'dir/text').write_text('text')
    (m / 'dir/deep/large').write_bytes(os.urandom(20_000_000))
    (m / 'empty').touch()
    with open(m / 'holes', 'wb') as f:
        f.seek(5_000_000)
        f.write(b'end')
        f.truncate(7_000_000)
    (m / 'link').symlink_to('dir/text')
    os.setxattr(m / 'dir/text', 'user.colour', b'green\0blue')
    os.chmod(m / 'dir/text', 0o640)
    os.utime(m / 'dir/text', ns=(10**18, 10**18 + 5))
    os.utime(m / 'dir', ns=(10**18, 10**18 + 7))


def change(m):
    (m / 'dir/text').write_text('another text')
    (m / 'dir/new').write_text('new')
    (m / 'empty').unlink()
    (m / 'link').unlink()
    (m / 'holes').rename(m / 'dir/holes')
    os.setxattr(m / 'dir/deep', 'user.late', b'1')


def same(a, b):
    diff = [(k, a.get(k), b.get(k)) for k in {**a, **b} if a.get(k) != b.get(k)]
    assert not diff, diff[:10]


def backed_up_twice(c, place, env=None):
    """Returns what the container was like each time."""
    m = c.mount('tank', 'home', '--disable-caching')
    fill(m)
    c.daos('cont', 'set-attr', 'tank', 'home', 'note:a note', check=True)
    first = everything(m)
    r = c.daos('-j', 'cont', 'backup', 'tank', 'home', '--to', place, check=True, env=env).json['response']
    assert r['number'] == 1 and r['since'] == 0 and r['bytes'] > 20_000_000, r
    change(m)
    second = everything(m)
    r = c.daos('-j', 'cont', 'backup', 'tank', 'home', '--to', place, check=True, env=env).json['response']
    assert r['number'] == 2 and r['since'] == 1, r
    assert r['bytes'] < 1_000_000 or configurations.NAME == 'five-hosts', r  # the known defect encoded-stripes-are-sent-again
    c.umount(m)
    c.wait_closed('tank', 'home')
    return first, second


def restored(c, place, label, *more, env=None):
    c.daos('cont', 'restore', 'tank', label, '--from', place, *more, check=True, env=env)
    m = c.mount('tank', label, '--disable-caching', name=f'mnt-{label}')
    found = everything(m)
    (m / 'after').write_text('it can be written')
    c.umount(m)
    return found


@pytest.mark.quick
def test_files_in_a_folder():
    with System(disk='2GiB') as c:
        c.up()
        c.pool(size='1500MB')
        c.cont()
        place = c.dir / 'backups/home'
        first, second = backed_up_twice(c, place)
        assert len(c.daos('-j', 'cont', 'list-backups', '--from', place, check=True).json['response']) == 2
        assert 'a container home already exists' in c.daos('cont', 'restore', 'tank', '--from', place).err
        c.daos('cont', 'destroy', 'tank', 'home', check=True)
        c.daos('cont', 'restore', 'tank', '--from', place, check=True)
        m = c.mount('tank', 'home')
        same(everything(m), second)
        c.umount(m)
        same(restored(c, place, 'older', '--number', 1), first)
        assert c.daos('-j', 'cont', 'get-attr', 'tank', 'older', 'note', check=True).out.count('a note') == 1

        # What was restored is another container: its changes do not build on those backups.
        r = c.daos('cont', 'backup', 'tank', 'home', '--to', place)
        assert r.rc == 1 and 'belong to another container' in r.err, r
        r = c.daos('-j', 'cont', 'backup', 'tank', 'home', '--to', place, '--full', check=True).json['response']
        assert r['number'] == 3 and r['since'] == 0, r


def test_keys_of_all_kinds():
    """A container that holds no files: objects of every kind, and every value under a key."""
    with System(disk='2GiB') as c:
        c.up()
        c.pool(size='1500MB')
        c.daos('cont', 'create', 'tank', 'keys', check=True)
        objects = objects_program(c)
        c.run(objects, 'write', 'tank', 'keys', check=True)
        for i in range(30):
            c.daos('kv', 'put', 'tank', 'keys', f'key {i}', f'value {i}' * (i + 1), check=True)
        c.daos('cont', 'backup', 'tank', 'keys', '--to', c.dir / 'k', check=True)
        c.daos('kv', 'put', 'tank', 'keys', 'key 3', 'changed', check=True)
        c.daos('kv', 'del', 'tank', 'keys', 'key 4', check=True)
        c.daos('kv', 'put', 'tank', 'keys', '--store', 'two', 'x', 'y', check=True)

        def all_keys():
            return {(o, k): c.daos('kv', 'get', 'tank', 'keys', *o, k, check=True).out
                    for o in ((), ('--store', 'two')) for k in c.daos('kv', 'list', 'tank', 'keys', *o, check=True).out.splitlines()}
        before = all_keys()
        assert len(before) == 30, before
        r = c.daos('-j', 'cont', 'backup', 'tank', 'keys', '--to', c.dir / 'k', check=True).json['response']
        assert 0 < r['changed'] < r['objects'], r
        c.daos('cont', 'destroy', 'tank', 'keys', check=True)
        c.daos('cont', 'restore', 'tank', 'keys', '--from', c.dir / 'k', check=True)
        assert all_keys() == before

        # One without a label gets one; and a clone is the same as a backup that is restored at once.
        uuid = c.daos('-j', 'cont', 'create', 'tank', check=True).json['response']['container_uuid']
        c.daos('kv', 'put', 'tank', uuid, 'x', 'y', check=True)
        c.daos('cont', 'backup', 'tank', uuid, '--to', c.dir / 'u', check=True)
        c.daos('cont', 'restore', 'tank', 'named', '--from', c.dir / 'u', check=True)
        c.daos('cont', 'restore', 'tank', '--from', c.dir / 'u', check=True)
        c.daos('cont', 'clone', '--src', 'daos://tank/keys', '--dst', 'daos://tank/copy', check=True)
        for label in ('keys', 'copy'):  # snapshots, which the program looks for last, are not part of either
            assert c.run(objects, 'check', 'tank', label).err == '0 snapshots, there was one\n'
        assert c.daos('kv', 'get', 'tank', 'named', 'x', check=True).out.strip() == 'y'


def test_to_an_s3_server():
    """The one of a pool: so backups go to another system, too."""
    with System(disk='2GiB') as c:
        c.up()
        c.pool(size='1500MB')
        c.cont()
        p = c.start('web', 'daos_s3', 'start', 'tank', '--port', 0)
        wait_until('the gateway listens', lambda: ' is at ' in c.console('web') or p.poll() is not None)
        keys = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'backup', check=True).json['response']
        env = {'AWS_ACCESS_KEY_ID': keys['access_key'], 'AWS_SECRET_ACCESS_KEY': keys['secret_key'],
               'AWS_ENDPOINT_URL': c.console('web').split(' is at ')[1].split()[0]}
        r = c.daos('cont', 'backup', 'tank', 'home', '--to', 's3://backups/home', env=env)
        assert r.rc == 1 and 'no such bucket' in r.err, r
        assert 'no such bucket' in c.daos('cont', 'restore', 'tank', 'x', '--from', 's3://backups/home', env=env).err
        c.cont(label='backups')
        first, second = backed_up_twice(c, 's3://backups/home', env)
        c.daos('cont', 'destroy', 'tank', 'home', check=True)
        same(restored(c, 's3://backups/home', 'home', env=env), second)
        same(restored(c, 's3://backups/home', 'older', '--number', 1, env=env), first)
        r = c.daos('cont', 'backup', 'tank', 'home', '--to', 's3://backups/home', env={**env, 'AWS_SECRET_ACCESS_KEY': 'wrong'})
        assert r.rc == 1 and 'SignatureDoesNotMatch' in r.err, r


def test_what_is_damaged_is_refused():
    with System(disk='2GiB') as c:
        c.up()
        c.pool(size='1500MB')
        c.cont()
        place = c.dir / 'b'
        assert 'there are no backups' in c.daos('cont', 'restore', 'tank', 'x', '--from', place).err
        m = c.mount()
        (m / 'file').write_bytes(os.urandom(100_000))
        c.daos('cont', 'backup', 'tank', 'home', '--to', place, check=True)
        for name in ('data.000000', 'objects.000000', 'times.000000', 'backup.json'):
            file = pathlib.Path(place / '000001' / name)
            good = file.read_bytes()
            file.with_name(f'{name}.parity').unlink()  # test_backup_damage.py keeps it
            for bad in (good[:-1], b'x' + good[1:], None):
                file.unlink() if bad is None else file.write_bytes(bad)
                r = c.daos('cont', 'restore', 'tank', 'x', '--from', place)
                assert r.rc == 1 and ('damaged' in r.err or 'no backup 1' in r.err), (name, r)
                assert c.daos('cont', 'query', 'tank', 'x').rc == 1  # nothing is left of it
            file.write_bytes(good)
        shutil.copytree(place, c.dir / 'copy')
        c.daos('cont', 'restore', 'tank', 'x', '--from', c.dir / 'copy', check=True)
        assert c.daos('cont', 'backup', 'tank', 'home', '--to', '/proc/none').rc == 1
