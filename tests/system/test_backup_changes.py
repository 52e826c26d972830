# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Incremental backups restore exactly, cost as much as the changes, manage their base snapshot, and stay encrypted."""
import json, os, random, shutil
import pytest
import cluster
from test_backup import everything, same

MIB = 1 << 20
SEED = int(os.environ.get('SEED', 1))
ROUNDS = int(os.environ.get('BACKUP_ROUNDS', 3))
FILE_COUNTS = [int(nr) for nr in os.environ.get('BACKUP_FILES', '200,2000').split(',')]
LARGE_MIB = int(os.environ.get('BACKUP_LARGE_MIB', 16))


@cluster.shared
def one_engine():
    gib = 1 + LARGE_MIB // 700 + sum(FILE_COUNTS) // 100_000
    c = cluster.Cluster(disk=f'{2 * gib}GiB').up()
    c.pool('tank', f'{gib}GB', *(['--tier-ratio', '50'] if sum(FILE_COUNTS) > 10_000 else []))
    return c


@cluster.shared
def three_engines():
    c = cluster.Cluster(engines=3, targets=1).up()
    c.pool(size='2GB')
    return c


def backup(c, label, *more, env=None):
    r = c.daos('-j', 'cont', 'backup', 'tank', label, '--to', c.dir / f'{label}.backups', *more, check=True, env=env, timeout=3600)
    return {**r.json['response'], 'notes': r.err}


def stored_bytes(c, label, number):
    return sum(p.stat().st_size for p in (c.dir / f'{label}.backups/{number:06}').iterdir())


def contents(c, label, env=None):
    m = c.mount(cont=label, name=f'{label}.reader', env=env)
    found = everything(m)
    c.umount(m)
    return found


def restored(c, label, number, env=None):
    c.daos('cont', 'restore', 'tank', f'{label}-{number}', '--from', c.dir / f'{label}.backups', '-n', number, check=True, env=env)
    return contents(c, f'{label}-{number}', env)


def snapshots(c, label):
    return [one['name'] for one in c.daos('-j', 'cont', 'list-snaps', 'tank', label, check=True).json['response']]


def write_at(path, offset, data):
    with open(path, 'r+b') as f:
        f.seek(offset)
        f.write(data)


def change_files(c, m, rng, step_nr):
    for _ in range(step_nr):
        paths = sorted(p for p in m.rglob('*') if not p.is_symlink())
        files, dirs = [p for p in paths if p.is_file()], [p for p in paths if p.is_dir()]
        new = rng.choice([m, *dirs]) / f'{rng.getrandbits(40):x}'
        offset, size = rng.randrange(rng.choice([100, 3 * MIB])), 1 + rng.randrange(rng.choice([100, 200_000, 2 * MIB]))
        if len(files) < 8 or len(dirs) < 2:
            new.mkdir() if len(dirs) < 2 else new.write_bytes(rng.randbytes(size))
            continue
        file, other = rng.sample(files, 2)
        folder = rng.choice(dirs)
        rng.choice([
            *[lambda: write_at(file, offset, rng.randbytes(size))] * 4,
            lambda: os.truncate(file, rng.choice([0, offset, offset])),
            lambda: c.run('fallocate', '--punch-hole', '--offset', offset, '--length', size, file, check=True),
            lambda: file.rename(rng.choice([new, other])),
            lambda: folder in new.parents or folder.rename(new),
            lambda: rng.choice([file.unlink, file.unlink, lambda: shutil.rmtree(folder)])(),
            lambda: rng.choice([new.touch, new.mkdir, lambda: new.symlink_to('nowhere'), lambda: os.link(file, new)])(),
            lambda: file.chmod(0o600 | rng.randrange(0o100)),
            lambda: os.utime(rng.choice(paths), ns=(0, rng.randrange(2 * 10**18))),
            lambda: os.removexattr(file, 'user.a') if os.listxattr(file) else os.setxattr(file, 'user.a', rng.randbytes(9)),
        ])()
    cluster.store(m)


def client_program(c):
    program, lib = c.dir / 'backup_client', cluster.build / 'src/dfs'
    if not program.exists():
        c.run('gcc', '-O', '-Wall', f'-I{cluster.top}/include', cluster.top / 'tests/system/backup_client.c', '-o', program,
              f'-L{lib}', '-ldaos', f'-Wl,-rpath,{lib}', check=True)
    return program


@pytest.mark.parametrize('oclass, options', [('RP_2G1', ()), ('EC_2P1G1', ('--file-oclass', 'EC_2P1G1'))])
def test_random_changes(oclass, options):
    """Two mounts take turns. Beside its files, the container has objects with keys of all kinds."""
    c, rng, states = three_engines(), random.Random(SEED), []
    c.cont('tank', oclass, *options)
    mounts = [c.mount(cont=oclass, name=f'{oclass}.{i}') for i in range(2)]

    def values(label):
        return c.run(client_program(c), 'print', 'tank', label, oclass, check=True).out.splitlines()
    for i in range(ROUNDS + 1):
        change_files(c, mounts[i % 2], rng, 25)
        c.run(client_program(c), 'change', 'tank', oclass, oclass, rng.getrandbits(31), check=True)
        if i == ROUNDS:  # Mounts free removed files in the background, which would change the count of objects below.
            for mount in mounts:
                c.umount(mount)
            c.wait_closed('tank', oclass)
        last = backup(c, oclass, '--workers', rng.choice([1, 3, 8]))
        assert last['since'] == i, last
        states.append((contents(c, oclass), values(oclass)))
    assert backup(c, oclass, '--full')['objects'] == last['objects']
    for number, (files, keys) in enumerate(states, 1):
        same(restored(c, oclass, number), files)
        assert values(f'{oclass}-{number}') == keys, number
        c.daos('cont', 'destroy', 'tank', f'{oclass}-{number}', '--force', check=True)


def request_nr(c):
    lines = c.run('daos_metrics', '-C', '--socket_dir', c.dir / 'socket0', '--path', 'pool', check=True).out.splitlines()
    return sum(int(line.split(',')[1]) for line in lines if '/ops/' in line and '/tgt_' in line)


def cost_of_100_changes(c, file_nr):
    label = f'files{file_nr}'
    c.cont('tank', label)
    m = c.mount(cont=label, name=label)
    for i in range(file_nr):
        if i < 10:
            (m / str(i)).mkdir()
        with open(f'{m}/{i % 10}/{i}', 'wb', buffering=0) as f:
            f.write(b'text')
    assert backup(c, label)['objects'] > file_nr
    changes = [lambda p: write_at(p, 1, b'x'), lambda p: p.unlink(), lambda p: p.rename(f'{p}.moved'), lambda p: p.chmod(0o600),
               lambda p: p.with_suffix('.new').write_text('new')]
    for step, i in enumerate(random.Random(SEED).sample(range(file_nr), 100)):
        changes[step % len(changes)](m / f'{i % 10}/{i}')
    c.umount(m)
    c.wait_closed('tank', label)
    before = request_nr(c)
    r = backup(c, label)
    assert r['since'] == 1, r
    return {'objects': r['changed'], 'requests': request_nr(c) - before, 'bytes': stored_bytes(c, label, 2)}


def test_the_cost_does_not_grow_with_the_files():
    few, many = (cost_of_100_changes(one_engine(), nr) for nr in FILE_COUNTS)
    print(dict(zip(FILE_COUNTS, (few, many))))
    assert all(0 < many[measure] < 1.25 * few[measure] for measure in few), (few, many)


def test_a_restore_does_not_remove_the_data_of_temporary_files():
    def requests_of_restore(number):
        before = request_nr(c)
        c.daos('cont', 'restore', 'tank', f'churn-{number}', '--from', c.dir / 'churn.backups', '-n', number, check=True)
        return request_nr(c) - before
    c, file_nr = one_engine(), 100
    c.cont('tank', 'churn', '--properties', 'history:1h')
    m = c.mount('tank', 'churn', '--disable-caching', name='churn')
    (m / 'emptied').touch()
    backup(c, 'churn')
    for _ in range(file_nr):
        with open(m / 'temporary', 'wb', buffering=0) as file:
            os.pwrite(file.fileno(), b'x', 8 * MIB)
            os.fsync(file.fileno())
        (m / 'temporary').unlink()
    (m / 'emptied').write_bytes(b'x')
    os.truncate(m / 'emptied', 0)
    wanted = everything(m)
    c.umount(m)
    c.wait_closed('tank', 'churn')
    backup(c, 'churn')
    added = -requests_of_restore(1) + requests_of_restore(2)
    print(f'{file_nr} temporary files add {added} requests')
    assert added < 1.5 * file_nr  # The punches of their objects would add three for each.
    same(contents(c, 'churn-2'), wanted)


def test_one_byte_of_a_large_file():
    c, block = one_engine(), os.urandom(MIB)
    c.cont('tank', 'large')
    m = c.mount(cont='large', name='large')
    with open(m / 'file', 'wb') as f:
        f.writelines([block] * LARGE_MIB)
    backup(c, 'large')
    write_at(m / 'file', LARGE_MIB * MIB // 2, bytes([block[0] ^ 1]))
    backup(c, 'large')
    print(f'one byte of {LARGE_MIB} MiB:', stored_bytes(c, 'large', 2), 'bytes')
    assert stored_bytes(c, 'large', 2) < 64 << 10
    wanted = contents(c, 'large')
    c.umount(m)
    c.daos('cont', 'destroy', 'tank', 'large', '--force', check=True)
    same(restored(c, 'large', 2), wanted)


def test_the_base_snapshot():
    c = one_engine()
    c.daos('cont', 'create', 'tank', 'base', '--properties', 'max_snapshot:3', check=True)

    def step(value, *more):
        c.daos('kv', 'put', 'tank', 'base', 'key', value, check=True)
        r = backup(c, 'base', *more)
        c.daos('cont', 'restore', 'tank', value, '--from', c.dir / 'base.backups', check=True)
        assert c.daos('kv', 'get', 'tank', value, 'key', check=True).out.strip() == value
        return r
    c.daos('cont', 'create-snap', 'tank', 'base', '--snap', 'backup-mine', check=True)
    assert step('first')['since'] == 0 and step('second')['since'] == 1
    _, base = snapshots(c, 'base')
    c.daos('cont', 'destroy-snap', 'tank', 'base', '--snap', base, check=True)
    assert 'no longer exists' in step('without-base')['notes']
    assert step('last', '--no-base')['since'] == 3 and snapshots(c, 'base') == ['backup-mine']
    backup(c, 'base')
    c.daos('cont', 'create-snap', 'tank', 'base', '--snap', 'other', check=True)
    assert 'max_snapshot' in step('at-the-limit')['notes'] and snapshots(c, 'base') == ['backup-mine', 'other']

    description = c.dir / 'base.backups/000001/backup.json'
    description.write_text(json.dumps({k: v for k, v in json.loads(description.read_text()).items() if k != 'checksum'} | {'epoch': 1}))
    r = c.daos('cont', 'restore', 'tank', 'mixed', '--from', c.dir / 'base.backups', '-n', 2)
    assert r.rc == 1 and 'no backup 1 that fits' in r.err, r


def test_a_rollback_and_a_locked_history():
    c, rng = one_engine(), random.Random(SEED)
    c.cont('tank', 'undone', '--properties', 'history:1h,history_lock:on')
    m = c.mount('tank', 'undone', '--disable-caching', name='undone')
    change_files(c, m, rng, 15)
    (m / 'old').write_text('text')
    os.utime(m / 'old', ns=(10**18, 10**18))
    c.daos('cont', 'create-snap', 'tank', 'undone', '--snap', 'good', check=True)
    write_at(m / 'old', 0, b'x')
    change_files(c, m, rng, 15)
    c.umount(m)
    backup(c, 'undone')
    c.wait_closed('tank', 'undone')
    c.daos('cont', 'rollback', 'tank', 'undone', '--snap', 'good', check=True)
    assert backup(c, 'undone')['since'] == 1
    same(restored(c, 'undone', 2), contents(c, 'undone'))
    c.daos('cont', 'clone', '--src', 'daos://tank/undone', '--dst', 'daos://tank/undone-clone', check=True)
    for label, status in ('undone', 1), ('undone-2', 0), ('undone-clone', 0):
        assert c.daos('cont', 'destroy', 'tank', label, '--force').rc == status


def secret(c, name):
    (c.dir / name).write_text(os.urandom(32).hex())
    return {'DAOS_KEY_FILE': str(c.dir / name)}


def test_encryption():
    c = one_engine()
    key, other, place = secret(c, 'key'), secret(c, 'other'), c.dir / 'private.backups'
    c.daos('cont', 'create', 'tank', 'private', '--type', 'POSIX', '--properties', 'encryption:aes-gcm256', check=True, env=key)
    m = c.mount(cont='private', name='private', env=key)
    for i in range(2):
        (m / f'confidential{i}').write_text('confidential' * 10_000)
        write_at(m / 'confidential0', 50_000, bytes([i]))
        assert backup(c, 'private', env=key)['since'] == i
    assert not [p for p in place.glob('*/*') if b'confidential' in p.read_bytes()]
    for env in other, None:
        for command in ('backup', 'tank', 'private', '--to'), ('restore', 'tank', 'refused', '--from'):
            r = c.daos('cont', *command, place, env=env)
            assert r.rc == 1 and 'the secret is missing or wrong' in r.err, r
    same(restored(c, 'private', 2, key), contents(c, 'private', key))
    assert 'aes-gcm256' in c.daos('cont', 'get-prop', 'tank', 'private-2', check=True).out

    c.daos('cont', 'set-key', 'tank', 'private', '--key-file', c.dir / 'other', check=True, env=key)
    assert 'another secret' in backup(c, 'private', env=other)['notes']
    c.daos('cont', 'restore', 'tank', 'private-3', '--from', place, check=True, env=other)

    # The checksums fit, so only the cipher can notice that files have another name.
    shutil.copytree(place / '000001', place / '000009')
    r = c.daos('cont', 'restore', 'tank', 'refused', '--from', place, '-n', 9, env=key)
    assert r.rc == 1 and 'damaged' in r.err, r
