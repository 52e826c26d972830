# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The recipes of docs/use/nfs.md and docs/use/smb.md, with the kernel's clients.

The configuration files and the commands come from those pages. The guest has no systemd, so the tests start the servers themselves.
It is the storage host, the gateway and the client at once. A second mount of each container stands for another host."""
import contextlib, errno, fcntl, os, pathlib, pwd, random, re, shutil, signal, socket, struct, subprocess, tempfile
import pytest
import cluster
from cluster import Cluster, wait_until

PASSWORD = 'secret'
SMALL_REPLIES = '-o rsize=32768'  # otherwise an NFS client gets a listing of up to 1 MiB in one reply
ALL_CLIENTS = pytest.mark.parametrize('client', ['nfs4', 'nfs3', 'smb'], indirect=True)
NFS_CLIENTS = pytest.mark.parametrize('client', ['nfs4', 'nfs3'], indirect=True)
LOCKING_CLIENTS = pytest.mark.parametrize('client', ['nfs4', 'smb'], indirect=True)
SMB_CLIENT = pytest.mark.parametrize('client', ['smb'], indirect=True)


class Page:
    def __init__(self, name):
        self.text = (cluster.top / 'docs/use' / name).read_text()

    def block_with(self, words):
        """The commands of the first `sh` block that has these words."""
        return next(block for block in re.findall(r'^```sh\n(.*?)^```', self.text, re.M | re.S) if words in block).splitlines()

    def write_file(self, path):
        """Writes the block that follows the mention of this path."""
        os.makedirs(os.path.dirname(path), exist_ok=True)
        pathlib.Path(path).write_text(re.search(rf'`{re.escape(path)}`:\n\n```text\n(.*?)^```', self.text, re.M | re.S)[1])


class Gateway:
    """A server on a mount, set up as its page says."""

    def __init__(self, c):
        self.c, self.page, self.mnt = c, Page(self.page_name), pathlib.Path('/mnt', self.container)
        self.page.write_file(self.config)
        self.follow('apt install')
        self.direct = c.mount('tank', self.container, '--multi-user', name=self.container)

    def follow(self, words, mount_options=''):
        """Runs the block of the page that has these words."""
        for command in self.page.block_with(words):
            if verb := re.fullmatch(rf'systemctl (stop|start|restart) {self.unit}', command):
                self.stop()
                if verb[1] != 'stop':
                    self.start()
            elif not command.startswith('apt install '):
                self.shell(re.sub('^(dfuse|mount) ', rf'\1 {mount_options} ', command))
            if command.startswith('umount '):  # takes the device number that the mount had
                self.c.run('mount', '-t', 'tmpfs', 'none', tempfile.mkdtemp(dir='/mnt'), check=True)

    def shell(self, command):
        self.c.run('sh', '-c', command, check=True, env={'PASSWD': PASSWORD}, input=f'{PASSWORD}\n' * 2, timeout=300)

    def start(self):
        server = self.c.start(self.unit, 'setsid', *self.command)
        wait_until(f'{self.unit} is ready', lambda: server.poll() is not None or self.is_ready(), 120)
        assert server.poll() is None, self.c.logs()

    def stop(self, sig=signal.SIGTERM):
        """Like systemd, it returns when the server's children have ended too."""
        if server := self.c.procs.get(self.unit):
            os.killpg(server.pid, sig)
            self.c.stop(self.unit, sig)
            wait_until(f'{self.unit} has ended', lambda: not group_is_running(server.pid))


class Ganesha(Gateway):
    page_name, container, unit, config = 'nfs.md', 'projects', 'nfs-ganesha', '/etc/ganesha/ganesha.conf'
    log = pathlib.Path('/out/ganesha.log')
    command = ['ganesha.nfsd', '-F', '-f', config, '-L', log, '-N', 'NIV_EVENT']

    def start_nr(self):
        return self.log.read_text().count('NFS SERVER INITIALIZED') if self.log.exists() else 0

    def start(self):
        self.earlier_nr = self.start_nr()
        super().start()

    def is_ready(self):
        return self.start_nr() > self.earlier_nr


class Samba(Gateway):
    page_name, container, unit, config = 'smb.md', 'office', 'smbd', '/etc/samba/smb.conf'
    command = ['smbd', '--foreground', '--no-process-group', '--log-basename=/out']

    def is_ready(self):
        return listens(445)


class Client:
    """A mount of the kernel's client. The file @counters has the number of its listing requests, as the groups of @pattern."""

    def __init__(self, gateway, words, counters, pattern, options=''):
        self.gateway, self.counters, self.pattern = gateway, pathlib.Path(counters), pattern
        self.mnt = pathlib.Path(gateway.page.block_with(words)[-1].split()[-1])
        gateway.follow(words, options)

    def listing_request_nr(self):
        return sum(int(nr) for nr in re.findall(self.pattern, self.counters.read_text()))


def listens(port):
    with socket.socket() as s:
        return s.connect_ex(('127.0.0.1', port)) == 0


def group_is_running(group):
    for stat in pathlib.Path('/proc').glob('[0-9]*/stat'):
        with contextlib.suppress(OSError):
            state, _, its_group = stat.read_text().rsplit(')', 1)[1].split()[:3]
            if int(its_group) == group and state != 'Z':
                return True
    return False


def make_folders(*paths):
    for path in paths:
        os.makedirs(path, exist_ok=True)


@pytest.fixture(scope='module')
def c():
    subprocess.run('''set -e
        modprobe -a fuse nvme ext4
        until [ -b /dev/nvme0n1 ]; do sleep 0.1; done
        mkdir /disk; mkfs.ext4 -q -O ^has_journal /dev/nvme0n1; mount /dev/nvme0n1 /disk
        ip address add 10.0.0.1/32 dev lo; echo 10.0.0.1 host1 >>/etc/hosts
        echo alice:x:1001:100::/tmp:/bin/sh >>/etc/passwd
        echo bob:x:1002:1002::/tmp:/bin/sh >>/etc/passwd; echo bob:x:1002: >>/etc/group''', shell=True, check=True)
    tempfile.tempdir = '/disk'
    with Cluster(targets=1) as c:
        c.dir.chmod(0o755)
        c.up().pool()
        yield c
        for log in [*c.dir.glob('*.log'), *c.dir.glob('*.console')]:
            shutil.copy(log, '/out')


@pytest.fixture(scope='module')
def ganesha(c):
    make_folders('/run/rpcbind', '/run/ganesha', '/var/lib/nfs/ganesha')
    c.start('rpcbind', 'rpcbind', '-f')
    wait_until('rpcbind listens', lambda: listens(111))
    gateway = Ganesha(c)
    gateway.follow('systemctl restart')
    yield gateway
    gateway.stop()
    c.run('umount', gateway.mnt, check=True)


@pytest.fixture(scope='module')
def samba(c):
    make_folders('/run/samba', '/var/lib/samba/private', '/var/cache/samba', '/var/log/samba')
    gateway = Samba(c)
    gateway.follow('smbpasswd')
    yield gateway
    gateway.stop()
    c.run('umount', gateway.mnt, check=True)


def mounted(client):
    yield client
    client.gateway.c.run('umount', client.mnt, check=True)


@pytest.fixture(scope='module')
def nfs4(ganesha):
    yield from mounted(Client(ganesha, 'vers=4', '/proc/self/mountstats', r'READDIR: (\d+)', SMALL_REPLIES))


@pytest.fixture(scope='module')
def nfs3(ganesha):
    yield from mounted(Client(ganesha, 'vers=3', '/proc/self/mountstats', r'READDIR(?:PLUS)?: (\d+)', SMALL_REPLIES))


@pytest.fixture(scope='module')
def smb(samba):
    yield from mounted(Client(samba, 'mount -t cifs', '/proc/fs/cifs/Stats', r'QueryDirectories: (\d+)'))


@pytest.fixture
def client(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def there(request, client):
    """The directory of this test, on the direct mount. Everybody may write to it and to its new files, also a squashed root."""
    mask = os.umask(0)
    path = client.gateway.direct / re.sub(r'\W', '_', request.node.name)
    path.mkdir()
    yield path
    os.umask(mask)


@pytest.fixture
def here(client, there):
    """The same directory on the client."""
    wait_until('the client sees the directory', lambda: there.name in os.listdir(client.mnt))
    return client.mnt / there.name


def content_of(path):
    """None if there is no such file. Listing the directory makes a client check the names that it has cached."""
    with contextlib.suppress(FileNotFoundError):
        return path.read_bytes() if path.name in os.listdir(path.parent) else None


def wait_for(path, content):
    wait_until(f'{path} has its new content', lambda: content_of(path) == content)


def try_lock(fd, kind, start, length):
    """A lock of the open file description, so that one process can be several owners."""
    try:
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack('hhqqi4x', kind, os.SEEK_SET, start, length, 0))
    except OSError as e:
        assert e.errno in (errno.EAGAIN, errno.EACCES)
        return False
    return True


def run_as(user, *command):
    entry = pwd.getpwnam(user)
    return subprocess.run(command, user=entry.pw_uid, group=entry.pw_gid, extra_groups=[], capture_output=True, text=True)


# ---- all protocols ----

@ALL_CLIENTS
def test_data_goes_both_ways(here, there):
    ours, theirs = (random.Random(seed).randbytes((2 << 20) + 123) for seed in (1, 2))
    (here / 'ours').write_bytes(ours)
    wait_for(there / 'ours', ours)
    (there / 'theirs').write_bytes(theirs)
    wait_for(here / 'theirs', theirs)
    with open(here / 'theirs', 'r+b') as f:
        f.truncate(5000)
        f.seek(9000)
        f.write(b'end')
    wait_for(there / 'theirs', theirs[:5000] + bytes(4000) + b'end')


@ALL_CLIENTS
def test_a_listing_skips_nothing_while_names_are_removed(client):
    """The clients of one gateway share the directory, because filling it is slow here."""
    names, there, here = {f'{i:0200}' for i in range(640)}, client.gateway.direct / 'many', client.mnt / 'many'
    there.mkdir(exist_ok=True)
    there.chmod(0o777)
    for name in names - set(os.listdir(there)):
        os.close(os.open(there / name, os.O_CREAT | os.O_WRONLY))
        os.chmod(there / name, 0o666)
    wait_until('the client sees the directory', lambda: 'many' in os.listdir(client.mnt))
    seen, request_nrs = [], []
    with os.scandir(here) as listing:
        for entry in listing:
            if len(seen) % 16 == 0:
                os.unlink(entry.path)
                request_nrs.append(client.listing_request_nr())
            seen.append(entry.name)
    assert request_nrs[0] < request_nrs[-1], 'the client had the whole listing before the first removal'
    assert sorted(seen) == sorted(names)
    wait_until('the names are gone', lambda: set(os.listdir(there)) == names - set(seen[::16]))


@ALL_CLIENTS
def test_renames(here, there):
    (here / 'dir').mkdir()
    (here / 'dir/old').write_text('old')
    (here / 'new').write_text('new')
    os.rename(here / 'new', here / 'dir/old')
    os.rename(here / 'dir', here / 'moved')
    assert (here / 'moved/old').read_text() == 'new'
    wait_until('the direct mount sees it', lambda: os.listdir(there) == ['moved'])
    assert os.listdir(there / 'moved') == ['old'] and (there / 'moved/old').read_text() == 'new'


@ALL_CLIENTS
def test_changes_of_another_mount_are_seen(here, there):
    (here / 'f').write_bytes(b'one')
    assert (here / 'f').read_bytes() == b'one' and not (here / 'g').exists()
    wait_for(there / 'f', b'one')
    (there / 'f').write_bytes(b'two')  # the size does not give it away
    wait_for(here / 'f', b'two')
    (there / 'new').write_bytes(b'replaced')
    os.rename(there / 'new', there / 'f')
    wait_for(here / 'f', b'replaced')
    os.rename(there / 'f', there / 'g')
    wait_for(here / 'g', b'replaced')
    os.unlink(there / 'g')
    wait_until('the name is gone', lambda: os.listdir(here) == [])


@LOCKING_CLIENTS
def test_locks_exclude_a_direct_mount_and_carry_its_data(here, there):
    (here / 'f').write_bytes(b'.' * 200)
    with open(here / 'f', 'r+b', buffering=0) as ours, open(there / 'f', 'r+b', buffering=0) as theirs:
        for holder, other, text in ((ours, theirs, b'client'), (theirs, ours, b'direct'), (ours, theirs, b'again!')):
            assert try_lock(holder, fcntl.F_WRLCK, 0, 100)
            assert not try_lock(other, fcntl.F_RDLCK, 99, 1)
            assert try_lock(other, fcntl.F_WRLCK, 100, 100) and try_lock(other, fcntl.F_UNLCK, 100, 100)
            os.pwrite(holder.fileno(), text, 0)
            assert try_lock(holder, fcntl.F_UNLCK, 0, 100) and try_lock(other, fcntl.F_RDLCK, 0, 100)
            assert os.pread(other.fileno(), 6, 0) == text
            assert try_lock(other, fcntl.F_UNLCK, 0, 100)
        assert try_lock(ours, fcntl.F_WRLCK, 0, 100)
        ours.close()
        wait_until('closing has released the lock', lambda: try_lock(theirs, fcntl.F_WRLCK, 0, 100))


@LOCKING_CLIENTS
@pytest.mark.skipif(cluster.kernel_version() < (6, 9), reason='--supervise needs a newer VM_KERNEL')
def test_a_supervised_mount_hides_a_crash_and_an_upgrade(c, client, here, there):
    def crash():
        daemon, = filter(is_daemon, pathlib.Path('/proc').glob('[0-9]*/stat'))
        os.kill(int(daemon.parent.name), signal.SIGKILL)

    def is_daemon(stat):
        with contextlib.suppress(OSError):
            parent = pathlib.Path('/proc', stat.read_text().rsplit(')', 1)[1].split()[1])
            return (parent / 'comm').read_text() == 'dfuse-super\n' and bytes(client.gateway.mnt) in (parent / 'cmdline').read_bytes()

    client.gateway.follow('systemctl stop', '--supervise')
    wait_until('the client has reconnected', lambda: os.access(here, os.W_OK))
    with open(here / 'f', 'wb', buffering=0) as ours:
        assert try_lock(ours, fcntl.F_WRLCK, 0, 100)
        for restart in (crash, lambda: c.run('dfuse', '--upgrade', client.gateway.mnt, check=True)):
            restart()
            ours.write(b'more')
            os.fsync(ours.fileno())
            with open(there / 'f', 'r+b') as theirs:
                assert not try_lock(theirs, fcntl.F_WRLCK, 0, 100) and theirs.read() == b'more' * (ours.tell() // 4)
    client.gateway.follow('systemctl stop')
    wait_until('the client has reconnected', lambda: os.access(here, os.W_OK))


# ---- NFS ----

@NFS_CLIENTS
def test_users_keep_their_numbers_and_root_is_squashed(client, there):
    name = there.name + '.file'
    assert run_as('alice', 'touch', client.mnt / name).returncode == 0
    for mnt in (client.mnt, client.gateway.direct):
        assert ((mnt / name).owner(), (mnt / name).group()) == ('alice', 'users')
    for user in ('bob', 'root'):
        assert 'Permission denied' in run_as(user, 'touch', client.mnt / f'{name}.{user}').stderr


@pytest.mark.parametrize('client', ['nfs4'], indirect=True)
@pytest.mark.parametrize('how', ['server_killed', 'mounted_again', 'dfuse_killed'])
def test_file_handles_and_locks_outlive_a_restart(ganesha, nfs3, here, there, how):
    """Both versions at once, because a restart is slow. The files are renamed meanwhile, so only their handles lead to them."""
    (here / 'a/b').mkdir(parents=True)
    wait_until('the other client sees it', lambda: there.name in os.listdir(nfs3.mnt))
    with contextlib.ExitStack() as stack:
        files, folders = {}, {}
        for name, top in (('v4', here), ('v3', nfs3.mnt / there.name)):
            folders[name] = os.open(top / 'a/b', os.O_RDONLY)
            stack.callback(os.close, folders[name])
            files[name] = stack.enter_context(open(top / 'a/b' / name, 'w+b', buffering=0))
            files[name].write(b'before ')
            os.fsync(files[name].fileno())
        assert try_lock(files['v4'], fcntl.F_WRLCK, 0, 100)
        device = ganesha.mnt.stat().st_dev
        if how == 'dfuse_killed':
            os.kill(cluster.daemon_of(ganesha.mnt), signal.SIGKILL)
        ganesha.stop(signal.SIGKILL if how == 'server_killed' else signal.SIGTERM)
        try:
            for name in files:
                os.rename(there / 'a/b' / name, there / name)
            with open(there / 'v4', 'r+b') as theirs:
                wait_until('the lock is released', lambda: try_lock(theirs, fcntl.F_WRLCK, 0, 100))
        finally:
            ganesha.follow('systemctl restart' if how == 'server_killed' else 'systemctl stop')
        assert (ganesha.mnt.stat().st_dev == device) == (how == 'server_killed')
        for name, file in files.items():
            file.write(b'after')
            os.fsync(file.fileno())
            os.mkdir(f'new_{name}', dir_fd=folders[name])
            wait_for(there / name, b'before after')
        with open(there / 'v4', 'r+b') as theirs:
            assert not try_lock(theirs, fcntl.F_WRLCK, 0, 100)
    assert sorted(os.listdir(there / 'a/b')) == ['new_v3', 'new_v4']


# ---- SMB ----

@SMB_CLIENT
def test_windows_acls_are_stored_and_enforced(c, samba, here, there):
    def smbcacls(*args):
        return c.run('smbcacls', '//host1/office', f'{there.name}/f', '-U', f'alice%{PASSWORD}', '--numeric', *args, check=True).out

    bob = f'S-1-22-1-{pwd.getpwnam("bob").pw_uid}'  # Samba's identifier for a user of the host
    (here / 'f').write_text('text')
    assert (there / 'f').owner() == 'alice'
    smbcacls('--set', f'ACL:S-1-22-1-{pwd.getpwnam("alice").pw_uid}:0/0x0/0x001f01ff')
    without_bob = os.getxattr(there / 'f', 'security.NTACL')
    wait_until('bob is refused', lambda: 'Permission denied' in run_as('bob', 'cat', there / 'f').stderr)
    smbcacls('--add', f'ACL:{bob}:0/0x0/0x001300a9')  # read and delete: no POSIX ACL can say that
    assert os.getxattr(there / 'f', 'security.NTACL') != without_bob
    wait_until('bob may read', lambda: run_as('bob', 'cat', there / 'f').stdout == 'text')
    assert 'Permission denied' in run_as('bob', 'truncate', '-s0', there / 'f').stderr
    samba.follow('systemctl stop')
    assert f'ACL:{bob}:0/0x0/0x001300a9' in smbcacls()
    wait_until('the client has reconnected', lambda: os.access(here / 'f', os.R_OK))
    assert (here / 'f').read_text() == 'text'
