# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The kernel caches the names of busy directories (src/dfuse/readlease/readlease_loans.c)."""
import contextlib, os, struct, subprocess
import pytest
from test_outage import begin_or_finish_call, ready
from test_read_leases import cost_of, leased, mounted, system

STAT_NR = 500
SPOILS_FREED_MEMORY = {'GLIBC_TUNABLES': 'glibc.malloc.tcache_count=0:glibc.malloc.perturb=165'}


@pytest.fixture
def tops(request):
    """One directory on two mounts. The first mount is new, because a mount lends nothing for a while after a conflict."""
    c, name = system(), request.node.name
    (c.plain / name / 'a/b/c/d').mkdir(parents=True)
    (c.plain / name / 'other').mkdir()
    with mounted(c, leased(c, 'reader')) as mount:
        yield mount / name, c.plain / name


def make_busy(path):
    for _ in range(STAT_NR):
        os.stat(path)


def test_a_deep_path_costs_few_lookups(tops):
    here, there = tops
    (there / 'a/b/c/d/file').touch()
    assert cost_of(system(), here.parent, lambda: make_busy(here / 'a/b/c/d/file'))['lookup'] < 3 * STAT_NR


def replace_directory(top):
    (top / 'other').rename(top / 'a/b/c/d')


def move_ancestor(top):
    (top / 'a/b').rename(top / 'other/b')


def replace_by_link(top):
    (top / 'a/b').rename(top / 'a/old')
    (top / 'a/b').symlink_to('../other')


def inode_number(path):
    with contextlib.suppress(FileNotFoundError):
        return path.stat().st_ino


@pytest.mark.parametrize('change', [replace_directory, move_ancestor, replace_by_link])
def test_a_busy_path_follows_another_mount(tops, change):
    here, there = tops
    make_busy(here / 'a/b/c/d')
    change(there)
    assert inode_number(here / 'a/b/c/d') == inode_number(there / 'a/b/c/d')


def test_a_name_that_was_confirmed_is_recalled_again(tops):
    here, there = tops
    make_busy(here / 'a/b')
    (there / 'a/b').chmod(0o700)
    assert (here / 'a/b').stat().st_mode & 0o777 == 0o700
    move_ancestor(there)
    assert not (here / 'a/b').exists()


def test_a_name_that_was_moved_here_follows_another_mount(tops):
    here, there = tops
    make_busy(here / 'a/b')
    move_ancestor(here)
    (there / 'other/b').rename(there / 'other/new')
    assert not (here / 'other/b').exists()


def test_a_name_that_could_not_be_removed_follows_another_mount(tops):
    here, there = tops
    make_busy(here / 'a/b')
    with pytest.raises(OSError, match='not empty'):
        (here / 'a/b').rmdir()
    move_ancestor(there)
    assert not (here / 'a/b').exists()


@contextlib.contextmanager
def opened(path):
    fd = os.open(path, os.O_RDONLY)
    try:
        yield fd
    finally:
        os.close(fd)


def kernel_stat(form, path='-', fd=None):
    """Returns the attribute by which the kernel decides on permissions."""
    return subprocess.check_output(['stat', '--cached=always', '--printf', form, path], stdin=fd, text=True)


def test_a_request_that_has_waited_brings_no_old_mode(tops):
    """The kernel takes the first of two replies, and ignores the second."""
    here, there = tops
    earlier = [ready(here / 'a', 'fd = os.open(".", 0)', 'os.fstat(fd)') for _ in range(4)]
    with opened(here / 'a') as fd:
        make_busy(here / 'a/b')
        move_ancestor(there)
        for program in earlier:
            begin_or_finish_call(program)
        (there / 'a').chmod(0o700)
        os.fstat(fd)
        assert {program.wait(60) for program in earlier} == {0}
        assert kernel_stat('%a', fd=fd) == '700'


@pytest.mark.parametrize('giver', [0, 1], ids=['here', 'there'])
def test_a_directory_that_was_given_back_has_its_owner(tops, giver):
    here, there = tops
    with opened(here / 'a/b') as fd:
        make_busy(here / 'a/b')
        os.chown(tops[giver] / 'a/b', 1234, -1)
        assert os.fstat(fd).st_uid == 1234
        os.chown(there / 'a/b', 0, -1)
        assert kernel_stat('%u', here / 'a/b') == '0'


ACL = 'system.posix_acl_access'


def acl_of(user, mask=7):
    entries = (1, 7, -1), (2, 7, user), (4, 5, -1), (16, mask, -1), (32, 0, -1)
    return struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries)


def test_chmod_limits_an_acl_from_another_mount(tops):
    here, there = tops
    make_busy(here / 'a/b')
    os.setxattr(there / 'a/b', ACL, acl_of(1))
    (here / 'a/b').chmod(0o700)
    assert os.getxattr(there / 'a/b', ACL) == acl_of(1, mask=0)


def test_the_acl_of_a_directory_without_a_lease_follows_another_mount(tops):
    """An engine grants no lease for what it has just recalled eight times."""
    here, there = tops
    for user in range(1, 12):
        make_busy(here / 'a/b')
        for nr in range(10):
            (there / f'a/b/{user}.{nr}').touch()
            os.stat(here / 'a/b')
        for acl in acl_of(user), acl_of(user, mask=0):
            os.setxattr(there / 'a/b', ACL, acl)
            assert os.getxattr(here / 'a/b', ACL) == acl


def test_a_listing_lends_no_name(tops):
    """The kernel can take any time over a listing, and would then cache its names after their loans have ended."""
    def list_and_look_up():
        for _ in range(STAT_NR):
            os.stat(*os.listdir(fd), dir_fd=fd)

    here, _ = tops
    with opened(here / 'a') as fd:
        assert cost_of(system(), here.parent, list_and_look_up)['lookup'] > STAT_NR / 2


def test_the_kernel_may_forget_a_directory_whose_killed_request_waits():
    """A mount that shares its handles keeps no state for a restart, which would hold the inode."""
    c = system()
    for name in 'forgotten', 'later':
        (c.plain / name / 'busy').mkdir(parents=True)
    with mounted(c, leased(c, 'reader', '--dump-handles', c.dir / 'handles', env=SPOILS_FREED_MEMORY)) as mount:
        killed = ready(mount / 'forgotten', '', 'os.stat(".")')
        for name in 'forgotten', 'later':
            with contextlib.chdir(mount / name):
                make_busy('busy')
            (c.plain / name / 'busy').rmdir()
        begin_or_finish_call(killed)
        killed.kill()
        killed.wait(60)
        (c.plain / 'forgotten').rmdir()
        assert not (mount / 'forgotten').exists()
        assert os.listdir(mount / 'later') == []  # waits for longer than the killed request
