# SPDX-License-Identifier: BSD-2-Clause-Patent
"""daos container backup --follow, between two systems. The second one has its own network namespace, and one link joins them."""
import contextlib, os, random, re, signal, socket, sys, threading, time, urllib.request
import pytest
import cluster
from cluster import Cluster, wait_until
from defects import outcome, write_synced
from hosts import sh
from test_backup import same
from test_backup_changes import SEED, change_files, client_program, contents, secret, snapshots

CUTS = int(os.environ.get('FOLLOW_CUTS', 1))
SLOT_NR = 6

# These two stand in for sshd and ssh. The server runs the receiver for each connection, with the label that it gets.
SERVER = '''
import socket, subprocess
server = socket.create_server(('10.9.0.2', 0))
print(server.getsockname()[1], flush=True)
while True:
    with server.accept()[0] as link:
        link.settimeout(20)
        try:
            label = link.recv(64).decode().strip()
        except OSError:
            continue
        link.settimeout(None)
        subprocess.Popen(['daos', 'container', 'receive', 'tank', label], stdin=link, stdout=link)
'''
CLIENT = '''
import os, socket, sys, threading
link = socket.create_connection(('10.9.0.2', int(sys.argv[1])))
link.sendall(sys.argv[-1].encode().ljust(64))
def send():
    while data := os.read(0, 1 << 20):
        link.sendall(data)
    os._exit(0)
threading.Thread(target=send, daemon=True).start()
while data := link.recv(4096):
    os.write(1, data)
'''


class SecondSite(Cluster):
    ENTER = ('nsenter', '--net=/run/netns/second')

    def run(self, *cmd, **kw):
        return super().run(*self.ENTER, *cmd, **kw)

    def start(self, name, *cmd, env=None):
        return super().start(name, *self.ENTER, *cmd, env=env)


@pytest.fixture(scope='module')
def sites():
    for command in ('mount -t tmpfs none /run', 'ip netns add second', 'ip link add wan type veth peer name wan netns second',
                    'ip addr add 10.9.0.1/24 dev wan', 'ip link set wan up', 'ip -n second addr add 10.9.0.2/24 dev wan',
                    'ip -n second link set wan up', 'ip -n second link set lo up'):
        sh(command)
    with Cluster(disk='2GiB') as a, SecondSite(disk='2GiB') as b:
        for site in a, b:
            site.up().pool(size='1500MB')
        b.key = secret(b, 'key')
        b.start('relay', sys.executable, '-c', SERVER, env=b.key)
        (a.dir / 'remote.py').write_text(CLIENT)
        a.via = f'{sys.executable} {a.dir}/remote.py {wait_until("the relay listens", lambda: b.console("relay")).strip()}'
        yield a, b
    for command in 'ip link del wan', 'ip netns del second', 'umount -l /run':
        sh(command)


class Follower:
    def __init__(self, site, label, *more, env=None):
        with socket.create_server(('127.0.0.1', 0)) as unused:
            self.address = f'127.0.0.1:{unused.getsockname()[1]}'
        self.site, self.name = site, f'follow-{label}'
        self.command = ('cont', 'backup', 'tank', label, '--follow', '--to', f'daos://tank/{label}', '--via', site.via)
        self.process = site.start(self.name, 'daos', *self.command, '--interval', 1, '--metrics', self.address, *more, env=env)

    def metric(self, name):
        def page():
            assert self.process.poll() is None, self.site.console(self.name)
            with contextlib.suppress(OSError):
                return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f'http://{self.address}/metrics').read()
        return float(re.search(rf'^daos_follow_{name}{{.*}} (\S+)$', wait_until('metrics', page).decode(), re.M)[1])

    def catch_up(self):
        """Returns when the lag says that the copy has all earlier writes."""
        begin = time.time()
        try:
            wait_until('the copy catches up', lambda: time.time() - self.metric('lag_seconds') > begin, 120)
        finally:
            print(self.site.console(self.name)[-1000:])

    def kill(self):
        self.site.stop(self.name, signal.SIGKILL)


def content_of(step):
    return f'{step:8}'.encode() * (1 + step * 7919 % 9000)


@contextlib.contextmanager
def load(m):
    """Step n replaces the file in directory n % SLOT_NR. So each state of the source has consecutive steps, and whole files."""
    def write(step):
        with open(m / 'next', 'wb', buffering=0) as f:
            f.write(content_of(step))
            os.fsync(f.fileno())
        (m / 'next').rename(m / f'{step % SLOT_NR}/file')
        cluster.store(m)

    def write_until_stopped():
        step = SLOT_NR
        while not stop.wait(0.01):
            write(step)
            step += 1
    for slot in range(SLOT_NR):
        (m / str(slot)).mkdir()
        write(slot)
    stop, writer = threading.Event(), threading.Thread(target=write_until_stopped)
    writer.start()
    try:
        yield
        assert writer.is_alive()
    finally:
        stop.set()
        writer.join()


def step_in(m):
    files = sorted((m / f'{slot}/file').read_bytes() for slot in range(SLOT_NR))
    first = int(files[0][:8])
    assert all(data == content_of(first + i) for i, data in enumerate(files)), [(data[:8], len(data)) for data in files]
    if (m / 'next').exists():
        assert content_of(first + SLOT_NR).startswith((m / 'next').read_bytes())
    return first


def step_of_copy(b):
    m = b.mount(name='probe')
    step = step_in(m)
    b.umount(m)
    return step


def update_nr(site):
    lines = site.run('daos_metrics', '-C', '--socket_dir', site.dir / 'socket0', '--path', 'pool', check=True).out.splitlines()
    return sum(int(line.split(',')[1]) for line in lines if '/ops/update/tgt_' in line)


def test_a_link_that_breaks_under_load(sites):
    a, b = sites
    a.cont()
    m, rng = a.mount(), random.Random(SEED)
    with load(m):
        follower = Follower(a, 'home', '--timeout', 3)
        follower.catch_up()
        early = b.mount('tank', 'home', '--disable-caching', name='early')
        steps = [step_in(early)]

        def probe():
            steps.append(step_of_copy(b))
            assert steps[-1] >= steps[-2]
            return True
        for _ in range(CUTS):
            wait_until('the copy advances', lambda: probe() and steps[-1] > steps[-2])
            sent = follower.metric('sent_bytes_total')
            if rng.random() < 0.7:
                wait_until('a transfer runs', lambda: follower.metric('sent_bytes_total') > sent)
            sh('ip -n second link set wan down')
            cut_at = time.time()
            wait_until('the follower notices', lambda: probe() and follower.metric('connected') == 0)
            assert time.time() - cut_at < follower.metric('lag_seconds')
            behind = steps[-1]
            sh('ip -n second link set wan up')
            wait_until('the copy advances again', lambda: probe() and steps[-1] > behind, 120)
        second = a.daos(*follower.command)
        assert second.rc == 1 and 'another follower' in second.err, second
        assert step_in(early) == steps[0], 'a reader keeps its moment'
    follower.catch_up()
    same(contents(b, 'home'), contents(a, 'home'))
    assert a.console(follower.name).count('whole container') == 1
    print(f'{CUTS} cuts; {len(steps)} readers saw {len(set(steps))} states, up to step {steps[-1]}')

    with pytest.raises(PermissionError):
        (early / 'file').touch()
    assert 'is in use' in b.daos('cont', 'promote', 'tank', 'home').err
    b.umount(early)
    wait_until('old snapshots are destroyed', lambda: len(snapshots(a, 'home')) == len(snapshots(b, 'home')) == 1)
    b.daos('cont', 'promote', 'tank', 'home', '--force', check=True)
    assert follower.process.wait(120) == 1 and 'has been promoted' in a.console(follower.name)


def interrupt_a_transfer(a, b, m):
    """Leaves the copy with a part of a transfer. The source then deletes the large file, so no later transfer mentions it."""
    (m / 'large').write_bytes(os.urandom(24 << 20))
    a.daos('cont', 'set-prop', 'tank', 'work', 'max_bw:4MiB', check=True)
    before, follower = update_nr(b), Follower(a, 'work', '--workers', 1)
    wait_until('a part has arrived', lambda: follower.metric('sent_bytes_total') > 3 << 20 and update_nr(b) > before)
    follower.kill()
    a.daos('cont', 'set-prop', 'tank', 'work', 'max_bw:none', check=True)
    (m / 'large').unlink()


def test_kills_and_promotion(sites):
    a, b = sites
    a.cont('tank', 'work')
    m, rng = a.mount(cont='work', name='work'), random.Random(SEED)

    def change():
        change_files(a, m, rng, 20)
        a.run(client_program(a), 'change', 'tank', 'work', 'SX', rng.getrandbits(31), check=True)

    def state(site):
        return {**contents(site, 'work'), 'values': site.run(client_program(a), 'print', 'tank', 'work', 'SX', check=True).out}
    for i in range(1 + CUTS):
        follower = Follower(a, 'work')
        a.daos('cont', 'set-attr', 'tank', 'work', f'note{i}:text', check=True)
        a.daos('cont', 'del-attr', 'tank', 'work', f'note{i - 1}')
        change()
        follower.catch_up()
        follower.kill()
        wanted = state(a)
        change()
        interrupt_a_transfer(a, b, m)
        same(state(b), wanted)
    assert b.run(client_program(a), 'change', 'tank', 'work', 'SX', 1).rc == 1
    assert b.daos('cont', 'rollback', 'tank', 'work', '--snap', snapshots(b, 'work')[0]).rc == 1

    b.daos('cont', 'promote', 'tank', 'work', '--force', check=True)
    same(state(b), wanted)
    assert snapshots(b, 'work') == []
    assert b.daos('-j', 'cont', 'list-attrs', 'tank', 'work', check=True).json['response'] == [f'note{CUTS}']
    assert 'has been promoted' in a.daos(*follower.command).err
    promoted = b.mount(cont='work', name='work')
    (promoted / 'new').write_text('text')
    assert (promoted / 'new').stat().st_ino >> 32 not in {p.lstat().st_ino >> 32 for p in m.rglob('*')}, 'an object ID is reused'
    b.umount(promoted)
    b.wait_closed('tank', 'work')
    leaks = b.daos('fs', 'check', 'tank', 'work', '--flags', 'print').out
    assert int(re.search(r'leaked OIDs in namespace = (\d+)', leaks)[1]) <= 3, 'only the objects of the client have no name'


def start_and_evict(site):
    site.start_server()
    site.wait_joined()
    site.dmg('pool', 'evict', 'tank', check=True)


def test_both_systems_restart(sites):
    a, b = sites
    a.daos('cont', 'create', 'tank', 'keys', check=True)
    follower = Follower(a, 'keys')
    for value, site in enumerate(sites):
        follower.catch_up()
        site.stop('server0')
        start_and_evict(site)
        a.daos('kv', 'put', 'tank', 'keys', 'key', value, check=True)
    follower.catch_up()
    follower.kill()
    assert b.daos('kv', 'get', 'tank', 'keys', 'key', check=True).out.strip() == '1'


def test_an_encrypted_copy_that_loses_its_base(sites):
    a, b = sites
    key = secret(a, 'key')
    a.daos('cont', 'create', 'tank', 'private', '--properties', 'encryption:aes-gcm256', check=True, env=key)
    for name in 'first', 'second':
        a.daos('kv', 'put', 'tank', 'private', name, 'confidential', check=True, env=key)
        follower = Follower(a, 'private', env=key)
        follower.catch_up()
        follower.kill()
        assert b.daos('kv', 'list', 'tank', 'private', check=True, env=b.key).out.split() == [name]
        a.daos('kv', 'del', 'tank', 'private', name, check=True, env=key)
        a.daos('cont', 'destroy-snap', 'tank', 'private', '--epcrange', f'1-{1 << 62}', check=True)
    assert b.daos('kv', 'get', 'tank', 'private', 'second', check=True, env=b.key).out.strip() == 'confidential'
    assert b.daos('kv', 'get', 'tank', 'private', 'second').rc == 1
    new = secret(b, 'new')
    follower = Follower(a, 'private', env=key)
    follower.catch_up()
    assert 'stop its follower' in b.daos('cont', 'set-key', 'tank', 'private', '--key-file', b.dir / 'new', env=b.key).err
    follower.kill()
    b.wait_closed('tank', 'private', env=b.key)
    b.daos('cont', 'set-key', 'tank', 'private', '--key-file', b.dir / 'new', env=b.key, check=True)
    b.daos('kv', 'list', 'tank', 'private', check=True, env=new)
    assert 'keep their secrets' in a.daos('cont', 'set-key', 'tank', 'private', '--key-file', a.dir / 'key', env=key, check=True).err
    for env, which in (key, 'copy'), (None, 'source'):
        assert f'the {which} is encrypted, and the secret is missing or wrong' in a.daos(*follower.command, env=env).err


def test_a_source_that_has_gone_back_in_time_does_not_overwrite_its_copy(sites):
    a, b = sites

    def back_up():
        return a.daos('cont', 'backup', 'tank', 'rewound', '--to', a.dir / 'rewound', check=True).err

    def transfer(key):
        a.daos('kv', 'put', 'tank', 'rewound', key, 'data', check=True)
        assert 'back in time' not in back_up()
        follower = Follower(a, 'rewound')
        follower.catch_up()
        follower.kill()

    @contextlib.contextmanager
    def stopped():
        a.stop('server0')
        yield
        start_and_evict(a)
    a.daos('cont', 'create', 'tank', 'rewound', check=True)
    transfer('older')
    with stopped():
        a.run('cp', '--sparse=always', a.dir / 'disk0', a.dir / 'image', check=True)
    transfer('newer')
    with stopped():
        (a.dir / 'image').replace(a.dir / 'disk0')
    assert 'gone back in time' in back_up()
    follower = Follower(a, 'rewound')
    wait_until('the follower refuses', lambda: 'gone back in time' in a.console(follower.name))
    follower.kill()
    assert b.daos('kv', 'get', 'tank', 'rewound', 'newer', check=True).out.strip() == 'data'
    follower = Follower(a, 'rewound', '--full')
    follower.catch_up()
    follower.kill()
    assert b.daos('kv', 'list', 'tank', 'rewound', check=True).out.split() == ['older']


def test_an_upgrade_of_a_mount_does_not_mix_two_states_of_a_copy(sites):
    a, b = sites
    a.cont('tank', 'moving')
    source = a.mount(cont='moving', name='moving')
    write_synced(source / 'file', b'old' * 10000)
    follower = Follower(a, 'moving')
    follower.catch_up()
    copy = b.mount('tank', 'moving', '--disable-caching', name='moving')
    reader = os.open(copy / 'file', os.O_RDONLY)
    try:
        b.run('dfuse', '--upgrade', copy, check=True)
        assert os.read(reader, 3) == b'old'
        write_synced(source / 'file', b'new' * 10000)
        follower.catch_up()
        b.run('dfuse', '--upgrade', copy, check=True)
        assert outcome(os.read, reader, 3) == 'ESTALE'
    finally:
        outcome(os.close, reader)
        follower.kill()
    assert (copy / 'file').read_bytes() == b'new' * 10000
    b.umount(copy)
    a.umount(source)


def test_a_follower_ends_when_another_container_takes_the_label(sites):
    a, _ = sites
    for label in 'swapped', 'successor':
        a.daos('cont', 'create', 'tank', label, check=True)
    follower = Follower(a, 'swapped')
    follower.catch_up()
    a.daos('cont', 'set-prop', 'tank', 'swapped', 'label:former', check=True)
    follower.catch_up()
    a.daos('cont', 'set-prop', 'tank', 'successor', 'label:swapped', check=True)
    assert follower.process.wait(60) == 1 and 'another container' in a.console(follower.name)


def test_the_copy_follows_the_changes_of_the_acl(sites):
    def entries():
        return {line for line in b.daos('cont', 'get-acl', 'tank', 'guarded', check=True).out.splitlines() if line.startswith('A:')}

    def change(site, *entries, deleted=()):
        for entry in entries:
            site.daos('cont', 'update-acl', 'tank', 'guarded', '--entry', entry, check=True)
        for user in deleted:
            site.daos('cont', 'delete-acl', 'tank', 'guarded', '--principal', f'u:{user}@', check=True)
    a, b = sites
    a.daos('cont', 'create', 'tank', 'guarded', check=True)
    change(a, 'A::ann@:rt', 'A::bob@:rwt', 'A::cat@:rt', 'A::dan@:rt')
    follower = Follower(a, 'guarded')
    follower.catch_up()
    change(b, 'A::local@:rt', deleted=['cat'])
    first = entries()
    change(a, 'A::bob@:rt', 'A:G:new@:r', 'A::OWNER@:rwtaA', deleted=['ann'])
    follower.catch_up()
    second = first - {'A::ann@:rt', 'A::bob@:rwt'} | {'A::bob@:rt', 'A:G:new@:r'}
    assert entries() == second and 'A::local@:rt' in second and 'A::cat@:rt' not in second
    follower.kill()
    change(a, 'A::cat@:r', deleted=['dan'])
    follower = Follower(a, 'guarded')
    follower.catch_up()
    follower.kill()
    assert entries() == second - {'A::dan@:rt'}
    b.daos('cont', 'promote', 'tank', 'guarded', '--force', check=True)
    assert 'daos.internal' not in b.daos('cont', 'list-attr', 'tank', 'guarded', check=True).out


def test_the_receiver_does_not_lock_itself_out(sites):
    a, b = sites
    a.daos('cont', 'create', 'tank', 'narrowed', check=True)
    a.daos('cont', 'update-acl', 'tank', 'narrowed', '--entry', 'A:G:GROUP@:rwtTaA', check=True)
    a.daos('cont', 'delete-acl', 'tank', 'narrowed', '--principal', 'OWNER@', check=True)
    follower = Follower(a, 'narrowed')
    follower.catch_up()
    for entry in 'A::OWNER@:rwtTaA', 'A:G:GROUP@:t':
        a.daos('cont', 'update-acl', 'tank', 'narrowed', '--entry', entry, check=True)
    follower.catch_up()
    follower.kill()
    assert 'A:G:GROUP@:t\n' in b.daos('cont', 'get-acl', 'tank', 'narrowed', check=True).out
    b.daos('cont', 'promote', 'tank', 'narrowed', '--force', check=True)


def test_mistakes_are_refused(sites):
    a, _ = sites
    a.cont('tank', 'mine')
    for options, message in {'--follow --to daos://tank/mine': 'never a copy', '--follow --to daos://none/x': 'pool does not exist',
                             '--follow --to folder': 'expected daos://', '--to daos://tank/x': 'needs --follow',
                             '--follow --to daos://tank/x --snap s': 'cannot be used with',
                             '--follow --to daos://tank/x --workers 0': '--workers',
                             f'--follow --to daos://tank/x --via {a.dir}/missing': 'check --via'}.items():
        r = a.daos('cont', 'backup', 'tank', 'mine', *options.split())
        assert r.rc != 0 and message in r.err, r
    assert "not a follower's copy" in a.daos('cont', 'promote', 'tank', 'mine', '--force').err
    assert snapshots(a, 'mine') == []
    assert a.daos('container', 'receive', 'tank', 'stray', input='Welcome! This is the banner of a login shell.\n').rc == 1
    assert 'stray' not in a.daos('cont', 'list', 'tank', check=True).out
