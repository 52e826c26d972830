# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The directory .snapshots of a mount: nothing in it leads to present files, and a mount can close it to other users."""
import errno, os, pathlib, time
import pytest
import cluster
from cluster import wait_until
from configurations import System
from test_mount_loss import errno_of
from test_names_and_users import ANN, as_user, needs_users


@cluster.shared
def system():
    c = System().up()
    c.pool()
    c.cont('tank', 'home', '--properties', 'history:1h')
    c.cont('tank', 'linked')
    c.home = c.mount('tank', 'home', '--multi-user', name='home')
    c.home.chmod(0o755)
    c.daos('cont', 'link', 'tank', 'linked', '--path', c.home / 'link', check=True)
    (c.home / 'link/file').write_text('present')
    (c.home / 'secret').write_text('once public')
    (c.home / 'secret').chmod(0o644)
    cluster.store(c.home)
    c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'monday', check=True)
    second = int(time.time()) + 1
    c.moment = time.strftime('@%FT%TZ', time.gmtime(second))
    wait_until('the moment is in the history', lambda: time.time() > second and (c.home / '.snapshots' / c.moment).exists())
    (c.home / 'secret').chmod(0o600)
    return c


@pytest.mark.parametrize('kind', ['snapshot', 'moment', 'mounted snapshot'])
def test_a_link_in_a_snapshot_does_not_lead_to_present_files(kind):
    c = system()
    past = c.home / '.snapshots' / (c.moment if kind == 'moment' else 'monday')
    if kind == 'mounted snapshot':
        past = c.mount('tank', 'home', '--snap', 'monday', name='monday')
    assert c.run('rm', '-rf', past / 'link').rc != 0
    assert errno_of(pathlib.Path.touch, past / 'link/new') in (errno.EROFS, errno.EACCES)
    assert c.daos('cont', 'destroy', '--force', '--path', past / 'link').rc != 0
    assert os.listdir(past / 'link') == [] and os.listxattr(past / 'link') == []
    assert os.listdir(c.home / 'link') == ['file'] and (c.home / 'link/file').read_text() == 'present'


@needs_users
def test_private_snapshots_are_closed_to_other_users():
    c = system()
    private = c.mount('tank', 'home', '--multi-user', '-o', 'private_snapshots', name='private')
    for name in 'monday', c.moment:
        read = pathlib.Path('.snapshots', name, 'secret').read_text
        assert as_user(ANN, c.home, read) == (private / '.snapshots' / name / 'secret').read_text() == 'once public'
        assert as_user(ANN, private, read) == 'EACCES'
    for path in '.snapshots', 'link/.snapshots':
        assert as_user(ANN, private, lambda: os.listdir(path)) == 'EACCES'
    assert as_user(ANN, private, pathlib.Path('link/file').read_text) == 'present'
