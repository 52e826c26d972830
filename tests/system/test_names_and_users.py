# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A change needs permission on the entry that it really changes, and not on the one that the kernel has seen under that name.
The mount `stale` has a planted bug, so its kernel certainly checks an entry that another mount has replaced."""
import concurrent.futures, contextlib, ctypes, errno, os, pathlib, pickle, stat, struct, subprocess, sys, threading
import pytest
import cluster
from configurations import System
from defects import attempts

ANN, BOB, TEAM = 1001, 1002, 2000
RENAME_EXCHANGE, AT_FDCWD, CAP_CHOWN, CAP_FOWNER, PR_SET_KEEPCAPS = 2, -100, 0, 3, 8
CLONE_NEWUSER = 0x10000000
libc = ctypes.CDLL(None, use_errno=True)
needs_users = pytest.mark.skipif(pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1', reason='needs root')


@cluster.shared
def system():
    c = System().up()
    c.pool()
    c.cont()
    c.leased, c.other = (c.mount('tank', 'home', '--multi-user', name=name) for name in ('leased', 'other'))
    c.plain = c.mount('tank', 'home', '--disable-caching', name='plain')
    c.uncached = c.mount('tank', 'home', '--multi-user', '--disable-caching', name='uncached')
    (c.dir / 'planted').mkdir()
    (c.dir / 'planted/dfuse').symlink_to(cluster.build.resolve() / 'tests/system/dfuse_planted')
    c.stale = c.mount('tank', 'home', '--multi-user', name='stale',
                      env={'PATH': f'{c.dir}/planted:{os.environ["PATH"]}', 'DFUSE_PLANTED': 'stale_kernel'})
    return c


@pytest.fixture
def top(request):
    """A sticky directory in which everybody may create names."""
    make(system().plain / request.node.name, 0, stat.S_IFDIR | 0o1777)
    return request.node.name


def make(path, owner, mode=0o600, group=None):
    path.mkdir() if stat.S_ISDIR(mode) else path.write_text(str(owner))
    os.chown(path, owner, owner if group is None else group)
    path.chmod(stat.S_IMODE(mode))


def remove(path):
    path.rmdir() if path.is_dir() else path.unlink()


def exchange(first, second):
    if libc.renameat2(AT_FDCWD, os.fsencode(first), AT_FDCWD, os.fsencode(second), RENAME_EXCHANGE) != 0:
        raise OSError(ctypes.get_errno(), 'renameat2')


def as_user(uid, folder, function, groups=(), capabilities=0):
    """Calls @function in a process of that user in @folder. Returns its result, or the name of its errno."""
    ours, theirs = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            os.chdir(folder)
            os.setgroups(groups)
            os.setgid(uid)
            libc.prctl(PR_SET_KEEPCAPS, 1)
            os.setuid(uid)
            assert libc.capset(struct.pack('Ii', 0x20080522, 0), struct.pack('6I', capabilities, capabilities, 0, 0, 0, 0)) == 0
            try:
                result = function()
            except OSError as e:
                result = errno.errorcode[e.errno]
            os.write(theirs, pickle.dumps(result))
        finally:
            os._exit(0)
    os.close(theirs)
    os.waitpid(child, 0)
    with open(ours, 'rb') as f:
        return pickle.loads(os.read(f.fileno(), 1 << 16))


def create(name, flags=os.O_RDWR | os.O_TRUNC):
    with open(os.open(name, os.O_CREAT | flags, 0o600), 'wb', 0) as f:
        f.write(b'new') if flags & os.O_ACCMODE else None


@needs_users
@pytest.mark.parametrize('owner, mode, flags, result', [
    (BOB, 0o600, os.O_RDWR | os.O_TRUNC, 'EACCES'), (BOB, 0o600, os.O_RDONLY, 'EACCES'), (BOB, 0o644, os.O_WRONLY, 'EACCES'),
    (BOB, 0o644, os.O_RDONLY | os.O_TRUNC, 'EACCES'), (BOB, 0o606, os.O_WRONLY, 'EACCES'), (ANN, 0o400, os.O_WRONLY, 'EACCES'),
    (BOB, 0o660, os.O_WRONLY | os.O_TRUNC, None), (BOB, 0o666, os.O_RDWR | os.O_TRUNC, None), (ANN, 0o600, os.O_RDWR | os.O_TRUNC, None)])
def test_a_create_that_finds_a_file_needs_its_permissions(top, owner, mode, flags, result):
    c = system()
    (c.plain / top).chmod(0o777)
    assert not (c.stale / top / 'file').exists()
    make(c.plain / top / 'file', owner, mode, TEAM)
    assert as_user(ANN, c.stale / top, lambda: create('file', flags), [TEAM]) == result
    assert (c.plain / top / 'file').read_text() == (str(owner) if result else 'new')


@needs_users
def test_a_create_that_finds_a_symbolic_link_follows_it(top):
    c = system()
    (c.plain / top).chmod(0o777)
    assert not (c.stale / top / 'link').exists()
    (c.plain / top / 'link').symlink_to('file')
    assert as_user(ANN, c.stale / top, lambda: create('link')) is None
    assert (c.plain / top / 'file').read_text() == 'new'


@needs_users
def test_of_two_users_who_create_one_name_one_is_refused(top):
    c, name_nr = system(), 40
    pipes = os.pipe(), os.pipe()

    def create_all(idx):
        created = []
        for nr in range(name_nr):
            os.write(pipes[idx][1], b'.')
            os.read(pipes[1 - idx][0], 1)
            with contextlib.suppress(PermissionError):
                create(str(nr))
                created.append(nr)
        return created

    with concurrent.futures.ThreadPoolExecutor() as pool:
        anns, bobs = pool.map(lambda uid, mount, idx: as_user(uid, mount / top, lambda: create_all(idx)), (ANN, BOB),
                              (c.leased, c.other), (0, 1))
    for fd in sum(pipes, ()):
        os.close(fd)
    assert sorted(anns + bobs) == list(range(name_nr))


CHANGES = {'unlink': (0o600, lambda: os.unlink('name')), 'rmdir': (stat.S_IFDIR | 0o700, lambda: os.rmdir('name')),
           'rename': (0o600, lambda: os.rename('name', 'new')), 'replace': (0o600, lambda: os.rename('own', 'name')),
           'exchange': (0o600, lambda: exchange('own', 'name'))}


@needs_users
@pytest.mark.parametrize('new_owner', [ANN, BOB])
@pytest.mark.parametrize('change', CHANGES)
def test_a_sticky_directory_protects_an_entry_that_has_taken_the_name(top, change, new_owner):
    c, (mode, function) = system(), CHANGES[change]
    name = c.plain / top / 'name'
    make(name, ANN, mode)
    make(c.plain / top / 'own', ANN)
    assert (c.stale / top / 'name').stat().st_uid == ANN
    remove(name)
    make(name, new_owner, mode)
    before = name.stat().st_ino
    assert as_user(ANN, c.stale / top, function) == ('EPERM' if new_owner == BOB else None)
    assert (name.exists() and name.stat().st_ino == before) == (new_owner == BOB)


@needs_users
def test_a_sticky_directory_protects_a_name_that_was_missing(top):
    c = system()
    make(c.plain / top / 'own', ANN)
    assert not (c.stale / top / 'name').exists()
    make(c.plain / top / 'name', BOB)
    assert as_user(ANN, c.stale / top, CHANGES['replace'][1]) == 'EPERM'
    assert (c.plain / top / 'name').read_text() == str(BOB)


@needs_users
@pytest.mark.parametrize('reason', ['hard link', 'owner of the directory', 'CAP_FOWNER'])
@pytest.mark.parametrize('change', ['unlink', 'rename', 'replace', 'exchange'])
def test_a_sticky_directory_permits_what_the_kernel_permits(top, change, reason):
    c = system()
    folder = c.leased / top
    make(folder / 'own', ANN)
    make(folder / 'name', ANN if reason == 'hard link' else BOB)
    if reason == 'hard link':
        os.link(folder / 'name', folder / 'second')
    if reason == 'owner of the directory':
        os.chown(folder, ANN, ANN)
    assert as_user(ANN, folder, CHANGES[change][1], capabilities=(reason == 'CAP_FOWNER') << CAP_FOWNER) is None


@needs_users
@pytest.mark.parametrize('mode, result', [(0o755, 'EACCES'), (0o775, None)])
def test_moving_a_directory_needs_write_permission_on_the_one_that_moves(top, mode, result):
    c = system()
    (c.plain / top).chmod(0o777)
    make(c.plain / top / 'below', ANN, stat.S_IFDIR | 0o755)
    make(c.plain / top / 'name', ANN, stat.S_IFDIR | 0o755)
    assert (c.stale / top / 'name').stat().st_uid == ANN
    remove(c.plain / top / 'name')
    make(c.plain / top / 'name', BOB, stat.S_IFDIR | mode, TEAM)
    assert as_user(ANN, c.stale / top, lambda: os.rename('name', 'below/name'), [TEAM]) == result
    assert (c.plain / top / 'name').exists() == (result is not None)


@needs_users
@pytest.mark.parametrize('function', [lambda: os.chmod('name', 0o666), lambda: os.truncate('name', 0), lambda: create('name'),
                                      lambda: os.setxattr('name', 'user.a', b'1'), lambda: os.link('name', 'second')],
                         ids=['chmod', 'truncate', 'open', 'setxattr', 'link'])
def test_a_call_on_a_replaced_file_does_not_reach_its_successor(top, function):
    c = system()
    name = c.plain / top / 'name'
    make(name, ANN)
    assert (c.stale / top / 'name').stat().st_uid == ANN
    remove(name)
    make(name, BOB)
    may_link = pathlib.Path('/proc/sys/fs/protected_hardlinks').read_text().strip() == '0'
    is_linked = as_user(ANN, c.stale / top, function) is None and (c.plain / top / 'second').exists()
    assert (name.read_text(), stat.S_IMODE(name.stat().st_mode), os.listxattr(name)) == (str(BOB), 0o600, [])
    assert may_link or not is_linked


def acl_for_all(nr):
    entries = [(1, 6, -1), (2, 6, nr), (4, 6, -1), (16, 6, -1), (32, 6, -1)]
    return struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries)


@pytest.mark.parametrize('function', [lambda fd, nr: os.fchmod(fd, 0o666 + nr % 2), lambda fd, nr: os.setxattr(fd, 'user.a', b'%d' % nr),
                                      lambda fd, nr: os.setxattr(fd, 'system.posix_acl_access', acl_for_all(0))],
                         ids=['chmod', 'setxattr', 'acl'])
def test_attributes_do_not_go_to_a_file_that_takes_the_name_meanwhile(top, function):
    c, is_done = system(), threading.Event()
    for name in 'ours', 'theirs':
        make(c.plain / top / name, 0)

    def swap():
        try:
            for _ in range(100):
                exchange(c.other / top / 'ours', c.other / top / 'theirs')
        finally:
            is_done.set()

    with open(c.plain / top / 'ours') as ours, concurrent.futures.ThreadPoolExecutor() as pool:
        swapping, nr = pool.submit(swap), 0
        while not is_done.is_set():
            try:
                function(ours.fileno(), nr := nr + 1)
            except OSError as e:
                assert e.errno == errno.ESTALE  # the file has changed its name too often during the call
        swapping.result()
    theirs = c.plain / top / 'theirs'
    assert (stat.S_IMODE(theirs.stat().st_mode), os.listxattr(theirs)) == (0o600, [])


ACL_OF_ANN = struct.pack('<I' + 'HHi' * 5, 2, 1, 6, -1, 2, 6, ANN, 4, 4, -1, 16, 6, -1, 32, 4, -1)
OWNERS_CALLS = {'chmod': lambda fd: os.fchmod(fd, 0o4755), 'chgrp': lambda fd: os.fchown(fd, -1, ANN),
                'chown': lambda fd: os.fchown(fd, ANN, -1), 'utime': lambda fd: os.utime(fd, (1, 1)),
                'acl': lambda fd: os.setxattr(fd, 'system.posix_acl_access', ACL_OF_ANN)}


@needs_users
@pytest.mark.parametrize('call', OWNERS_CALLS)
def test_a_descriptor_keeps_no_right_of_a_former_owner(top, call):
    """The kernel checks these calls against its cached owner. A lock makes dfuse learn the new one without telling the kernel."""
    c = system()
    for locks in False, True:
        make(c.plain / top / f'{locks}', ANN, 0o644)
        with open(c.leased / top / f'{locks}', 'r+b', 0) as f:
            os.chown(c.plain / top / f'{locks}', 0, 0)
            before = (c.plain / top / f'{locks}').stat()
            if locks:
                os.lockf(f.fileno(), os.F_LOCK, 0)
            assert as_user(ANN, '/', lambda: OWNERS_CALLS[call](f.fileno())) == 'EPERM'
        assert (c.plain / top / f'{locks}').stat() == before


refused_in_a_pod = pytest.mark.known_defect('capable-former-owner-is-refused', under='pod')


@needs_users
@refused_in_a_pod
@pytest.mark.parametrize('call', OWNERS_CALLS)
def test_a_former_owner_keeps_the_rights_of_its_capabilities(top: str, call: str) -> None:
    c = system()
    needed, useless = (CAP_CHOWN, CAP_FOWNER) if call in ('chown', 'chgrp') else (CAP_FOWNER, CAP_CHOWN)
    make(c.plain / top / 'file', ANN, 0o644)
    with open(c.leased / top / 'file', 'r+b', 0) as f:
        os.chown(c.plain / top / 'file', BOB, BOB)
        before = (c.plain / top / 'file').stat()
        assert as_user(ANN, '/', lambda: OWNERS_CALLS[call](f.fileno()), capabilities=1 << useless) == 'EPERM'
        assert (c.plain / top / 'file').stat().st_ctime_ns == before.st_ctime_ns
        result = as_user(ANN, '/', lambda: OWNERS_CALLS[call](f.fileno()), capabilities=1 << needed)
    cluster.expect_right(result is None, f'the call fails with {result}')
    assert (c.plain / top / 'file').stat().st_ctime_ns != before.st_ctime_ns


@needs_users
@pytest.mark.parametrize('call, users, groups, is_allowed', [
    ('chmod', 1, 1, False), pytest.param('chmod', 2, 1, True, marks=refused_in_a_pod),
    ('chgrp', 2, 1, False), pytest.param('chgrp', 2, 2, True, marks=refused_in_a_pod)])
def test_capabilities_of_a_container_cover_only_its_own_users(top: str, call: str, users: int, groups: int, is_allowed: bool) -> None:
    """Ann is root there. Bob is the second user and the second group, if it has two."""
    c = system()
    make(c.plain / top / 'file', ANN, 0o644)
    with open(c.leased / top / 'file', 'r+b', 0) as f:
        code = f'''import ctypes, os
assert ctypes.CDLL(None).unshare({CLONE_NEWUSER}) == 0
input('unshared\\n')
os.setgid(0), os.setuid(0)
{'os.fchmod(%d, 0o600)' if call == 'chmod' else 'os.fchown(%d, -1, 0)'}''' % f.fileno()
        with subprocess.Popen([sys.executable, '-uc', code], pass_fds=[f.fileno()], text=True, stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE) as p:
            assert p.stdout.readline() == 'unshared\n'
            pathlib.Path(f'/proc/{p.pid}/uid_map').write_text(f'0 {ANN} {users}')
            pathlib.Path(f'/proc/{p.pid}/gid_map').write_text(f'0 {ANN} {groups}')
            os.chown(c.plain / top / 'file', BOB, BOB)
            said = p.communicate('\n')[1]
    assert said == '' or 'Operation not permitted' in said, said
    cluster.expect_right((said == '') == is_allowed, said or 'the call is allowed')


@needs_users
def test_a_capable_former_owner_sets_the_mode_by_name(top):
    c = system()
    make(c.plain / top / 'file', ANN)
    assert (c.leased / top / 'file').stat().st_uid == ANN
    os.chown(c.plain / top / 'file', BOB, BOB)
    for capabilities, result in (0, 'EPERM'), (1 << CAP_FOWNER, None):
        assert as_user(ANN, c.leased / top, lambda: os.chmod('file', 0o640), capabilities=capabilities) == result


@needs_users
def test_a_capable_user_gives_a_file_away_and_then_sets_its_mode(top):
    def unpack():
        fd = os.open('file', os.O_CREAT | os.O_WRONLY)
        os.fchown(fd, BOB, BOB)
        os.fchmod(fd, 0o640)
    c = system()
    assert as_user(ANN, c.leased / top, unpack, capabilities=1 << CAP_CHOWN | 1 << CAP_FOWNER) is None
    assert stat.S_IMODE((c.plain / top / 'file').stat().st_mode) == 0o640


@needs_users
@pytest.mark.known_defect('late-lookup-keeps-old-mode')
def test_a_new_mode_applies_at_once_beside_lookups(top):
    def may_search():
        libc.setfsuid(ANN)
        try:
            return os.access('.', os.F_OK, dir_fd=fd, effective_ids=True)
        finally:
            libc.setfsuid(0)
    c = system()
    with contextlib.ExitStack() as stack:
        fd = os.open(c.leased / top, os.O_RDONLY)
        stack.callback(os.close, fd)
        for _ in range(4):
            looker = subprocess.Popen([sys.executable, '-c', 'import os, sys\nwhile True: os.stat(sys.argv[1])', c.leased / top])
            stack.callback(stack.enter_context(looker).kill)
        for _ in attempts():
            for mode in 0o700, 0o777:
                (c.other / top).chmod(mode)
                cluster.expect_right(may_search() == (mode == 0o777), f'the mode {mode:o} does not apply')


CLEARING_CALLS = {'write': lambda fd: os.write(fd, b'x'), 'truncate': lambda fd: os.ftruncate(fd, 1),
                  'chgrp': OWNERS_CALLS['chgrp']}


def mode_after(top, call, old_mode, new_mode, mnt=None):
    """Ann has her file open, while root on another host takes it and changes its mode."""
    c = system()
    path = c.plain / top / f'{new_mode:o}'
    make(path, ANN, old_mode)
    with open((mnt or c.uncached) / top / path.name, 'r+b', 0) as f:
        os.chown(path, 0, 0)
        path.chmod(new_mode)
        as_user(ANN, '/', lambda: CLEARING_CALLS[call](f.fileno()))
    return stat.S_IMODE(path.stat().st_mode)


@needs_users
@pytest.mark.parametrize('call', CLEARING_CALLS)
def test_clearing_set_user_id_restores_no_old_permissions(top, call):
    assert mode_after(top, call, 0o4777, 0o600) == 0o600
    if call != 'chgrp':  # That one is refused.
        assert mode_after(top, call, 0o4777, 0o6750) == 0o750


@needs_users
@pytest.mark.parametrize('caching', [(), ('--disable-caching',), ('-o', 'no_read_leases')], ids=['leased', 'uncached', 'timed'])
def test_a_mount_with_allow_suid_clears_the_privileges_that_another_host_has_set(top, caching):
    c = system()
    mnt = c.mount('tank', 'home', '--multi-user', '-o', 'allow_suid', *caching, name='suid')
    try:
        for call in 'write', 'truncate':
            assert mode_after(top, call, 0o755, 0o6755, mnt) == 0o755, call
        make(c.plain / top / 'capable', ANN)
        with open(mnt / top / 'capable', 'r+b', 0) as f:
            for _ in range(2):
                os.setxattr(c.plain / top / 'capable', 'security.capability', struct.pack('<5I', 0x2000001, 1, 0, 0, 0))
                assert as_user(ANN, '/', lambda: os.write(f.fileno(), b'x')) == 1
                assert not os.listxattr(c.plain / top / 'capable')
    finally:
        c.umount(mnt)


@needs_users
@pytest.mark.known_defect('write-keeps-new-set-user-id')
def test_a_write_clears_the_set_user_id_bit_that_another_host_has_set(top):
    cluster.expect_right(mode_after(top, 'write', 0o755, 0o4755) == 0o755, 'the bit stays')
