# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A mount can show only a subdirectory, and can give root the rights of the user nobody."""
import contextlib, errno, fcntl, os, pathlib, stat, struct, subprocess
import pytest
import cluster
from configurations import System
from test_mount_restart import errno_of
from test_names_and_users import ANN, as_user, exchange, make, needs_users

NOBODY, IOCTL_IL = 65534, 0x8040a3c1


@cluster.shared
def system():
    c = System().up()
    c.pool()
    c.cont()
    c.whole = c.mount('tank', 'home', '--multi-user', name='whole')
    return c


@pytest.fixture
def c():
    return system()


def snapshot(c, name):
    os.statvfs(c.whole)  # stores the cached changes
    c.daos('cont', 'create-snap', 'tank', 'home', '--snap', name, check=True)


def test_nothing_leads_out_of_a_subdirectory(c):
    top = c.whole / 'teams/red'
    (top / 'secret').mkdir(parents=True)
    snapshot(c, 'predecessor')
    top.rename(c.whole / 'teams/former')
    (top / 'link').mkdir(parents=True)
    (top / 'f').write_text('old')
    os.setxattr(top / 'link', 'user.daos', link := os.getxattr(c.whole, 'user.daos'))
    snapshot(c, 'ours')
    with c.mounted(red=['-o', 'subdir=/teams//red/'], then=['--snap', 'ours', '-o', 'subdir=teams/red']) as mounts:
        red = mounts['red']
        (red / 'f').write_text('new')
        assert [(dir / 'f').read_text() for dir in (top, red / '.snapshots/ours', mounts['then'])] == ['new', 'old', 'old']
        assert sorted(os.listdir(red)) == ['f', 'link'] and os.listdir(red / 'link') == []
        assert errno_of(os.listdir, red / '.snapshots/predecessor') == errno.ENOENT
        assert [errno_of(os.getxattr, dir, 'user.daos') for dir in (red, red / 'link')] == [errno.ENODATA] * 2
        assert errno_of(os.setxattr, red, 'user.daos', link) == errno.EOPNOTSUPP
        assert c.daos('fs', 'get-attr', '--path', red / 'f').rc != 0
        top.rename(c.whole / 'renamed')
        (red / 'later').mkdir()
        assert (c.whole / 'renamed/later').is_dir()


def test_a_confined_mount_tells_no_program_how_to_bypass_it(c):
    def error_in(dir):
        with open(dir / 'f') as f:
            return errno_of(fcntl.ioctl, f, IOCTL_IL, bytes(256))

    (c.whole / 'blue').mkdir()
    (c.whole / 'blue/f').touch()
    with c.mounted(blue=['-o', 'subdir=blue'], squashed=['-o', 'root_squash']) as mounts:
        assert [error_in(dir) for dir in (c.whole / 'blue', mounts['blue'], mounts['squashed'] / 'blue')] == [0] + [errno.ENOTTY] * 2


@pytest.mark.parametrize('options, text', [('subdir=missing', 'No such file'), ('subdir=symlink', 'Not a directory'),
                                           ('subdir=a/../b', '".."'), ('subdir=', 'characters'), ('subdir=a,export', '--export')])
def test_a_wrong_subdirectory_is_refused(c, options, text):
    errno_of(os.symlink, '.', c.whole / 'symlink')
    (c.dir / 'unused').mkdir(exist_ok=True)
    refused = c.run('dfuse', c.dir / 'unused', 'tank', 'home', '-o', options)
    assert refused.rc != 0 and text in refused.err and 'subdir' in refused.err


def acl_for_nobody(perms):
    return struct.pack('<I' + 'HHi' * 5, 2, 1, 6, -1, 2, perms, NOBODY, 4, 4, -1, 0x10, 6, -1, 0x20, 4, -1)


def users_tree_make(top):
    for name, mode in {'': 0o755, 'private': 0o700, 'private/sub': 0o777, 'sticky': 0o1777, 'open': 0o2777, 'open/dir': 0o755}.items():
        make(top / name, ANN, stat.S_IFDIR | mode)
    for name, mode in {'secret': 0o600, 'public': 0o644, 'setuid': 0o4777, 'program': 0o744, 'granted': 0o600, 'denied': 0o644,
                       'private/sub/f': 0o666, 'sticky/f': 0o666, 'open/f': 0o600}.items():
        make(top / name, ANN, mode)
        os.setxattr(top / name, 'user.a', b'v')
    make(top / 'sticky/own', NOBODY, group=ANN)
    os.setxattr(top / 'granted', 'system.posix_acl_access', acl_for_nobody(6))
    os.setxattr(top / 'denied', 'system.posix_acl_access', acl_for_nobody(0))


def calls_try():
    """Returns the error of each call."""
    P, calls = pathlib.Path, []
    for f in ('secret', 'public', 'setuid', 'granted', 'denied', 'private/sub/f', 'sticky/f', 'sticky/own'):
        calls += [(P.read_text, P(f)), (P.write_text, P(f), 'x'), (os.truncate, f, 1), (os.utime, f), (os.utime, f, (1, 1)),
                  (os.chown, f, 0, -1), (os.chown, f, -1, 0), (os.chmod, f, 0o2700), (os.getxattr, f, 'user.a'),
                  (os.setxattr, f, 'user.b', b'v'), (os.removexattr, f, 'user.a'), (os.setxattr, f, 'trusted.a', b'v'),
                  (os.setxattr, f, 'system.posix_acl_access', acl_for_nobody(7))]
    for dir in ('.', 'private', 'private/sub', 'sticky', 'open'):
        calls += [(os.listdir, dir), (os.mkdir, f'{dir}/d'), (P.touch, P(dir, 'new'), 0o2755), (os.symlink, 'a', f'{dir}/s'),
                  (os.link, 'sticky/own', f'{dir}/l'), (os.rename, f'{dir}/f', f'{dir}/g'), (os.unlink, f'{dir}/f')]
    calls += [(os.mknod, 'open/null', stat.S_IFCHR, os.makedev(1, 3)), (os.rename, 'open/dir', 'sticky/dir'), (os.rmdir, 'open/dir'),
              (exchange, 'sticky/own', 'sticky/f'), (os.unlink, 'sticky/l'), (subprocess.run, './program')]
    return [(call.__name__, args, errno_of(call, *args)) for call, *args in calls]


@needs_users
def test_squashed_root_can_do_what_the_kernel_allows_nobody(c):
    def attributes(top):
        return {str(path.relative_to(top)): (path.lstat().st_mode, path.lstat()[4:6]) for path in top.rglob('*')}

    for name in ('by_nobody', 'by_root'):
        users_tree_make(c.whole / name)
    with c.mounted(squashed=['-o', 'multi_user,root_squash']) as mounts:
        top = mounts['squashed'] / 'by_root'
        assert as_user(ANN, top, pathlib.Path('private/sub/f').read_text) == str(ANN)  # the kernel now has this path cached
        with contextlib.chdir(top):
            errors = calls_try()
    assert errors == as_user(NOBODY, c.whole / 'by_nobody', calls_try)
    assert attributes(c.whole / 'by_root') == attributes(c.whole / 'by_nobody')
