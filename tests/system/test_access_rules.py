# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Each access rule of the manual, with a user who may not and one who may.

The pool and the containers belong to root. The user is `nobody'. The rules of S3, of the console and of the management API have
their tests in test_s3_access.py, test_console.py and test_security.py."""
import os
import pathlib
import re
import shlex
import shutil
import time
import typing

import pytest

import cluster
from configurations import System

ALL = 'rwdtTaAo'
OWNER = 'owner'


class Rule(typing.NamedTuple):
    command: str  # of `daos', on the container box
    refused: str  # the most permissions with which it fails, as POOL/CONTAINER
    allowed: str | None  # the least with which it works; None: no user may
    says: str = 'NO_PERM'  # a regular expression
    setup: str = ''  # a command of root
    properties: str = 'rd_fac:0'


def without(letters):
    return 'r/' + ''.join(letter for letter in ALL if letter not in letters)


def recipe(page):
    """The permissions with which a page admits a user to one container."""
    text = (cluster.top / 'docs' / page).read_text()
    return '/'.join(re.search(rf'^{tool} update-acl .*A::ann@:(\w*)', text, re.M)[1] for tool in ('dmg pool', 'daos container'))


SNAP, KEY = 'cont create-snap tank box --snap s', 'kv put tank box key value'
LOCKED = dict(properties='history:1d,history_lock:on', says='locked')
RULES = {
    # plan/access-control.md
    'connect': Rule('pool query tank', 'c/', 'r/'),
    'pool and container': Rule('cont list-attr tank box', f'/{ALL}', 'r/r'),
    'open': Rule('cont list-snaps tank box', 'rw/', 'r/r'),
    'create': Rule('cont create tank {new}', 'rd/', 'rc/'),
    'pool attributes': Rule('pool set-attr tank a:b', 'rcd/', 'rw/'),
    'destroy by the pool': Rule('cont destroy tank box', 'rc/', 'rd/'),
    'destroy by the container': Rule('cont destroy tank box', 'rc/rwtTaAo', 'rc/d'),
    'recipe': Rule('cont destroy tank box', recipe('plan/access-control.md'), 'rw/'),
    'recipe of the console': Rule('cont destroy tank box', recipe('operate/console.md'), 'rw/'),
    'read': Rule('kv get tank box key', without('r'), 'r/rt', setup=KEY),
    'write': Rule(KEY, without('w'), recipe('plan/access-control.md')),
    'read attributes': Rule('cont list-attr tank box', without('r'), 'r/r'),
    'set attributes': Rule('cont set-attr tank box a:b', without('w'), 'r/rw'),
    'read properties': Rule('cont get-prop tank box label', without('t'), 'r/t'),
    'set properties': Rule('cont set-prop tank box history:1d', without('T'), 'r/tT'),
    'read the list': Rule('cont get-acl tank box', without('a'), 'r/a'),
    'set the list': Rule('cont update-acl tank box -e A::daemon@:r', without('A'), 'r/aA'),
    'owner sets the list': Rule('cont update-acl tank box -e A::daemon@:r', without('A'), OWNER),
    'set the owner': Rule('cont set-owner tank box --user daemon@', without('o'), 'r/rwto'),
    'evict all': Rule('cont evict tank box --all', f'rw/{ALL}', OWNER, 'only its owner'),
    'evict for a check': Rule('fs check tank box --flags evict', f'rw/{ALL}', OWNER, 'not permitted'),
    'mark as unfinished': Rule('cont set-attr tank box daos.internal.unfinished:x', f'rw/{ALL}', OWNER),
    'mark as a copy': Rule(f'cont set-attr tank box daos.internal.copy:{"x" * 56}', f'rw/{ALL}', OWNER),
    'remove the mark': Rule('cont rollback tank box --abandon', f'rw/{ALL}', OWNER,
                            setup='cont set-attr tank box daos.internal.unfinished:x'),
    # use/snapshots.md, use/history.md
    'snapshot': Rule(SNAP, without('w'), 'r/rw'),
    'snapshot of a moment': Rule(SNAP + ' --at {moment}', without('w'), 'r/rw', properties='history:1d'),
    'destroy a snapshot': Rule('cont destroy-snap tank box --snap s', without('w'), 'r/rw', setup=SNAP),
    'roll back': Rule('cont rollback tank box --snap s', without('w'), 'r/rw', 'permission to write', SNAP),
    'evict for a rollback': Rule('cont rollback tank box --snap s --evict', f'rw/{ALL}', OWNER, 'its owner', SNAP),
    'undo': Rule('fs undo daos://tank/box/ --to s', 'r/rta', 'r/rwt', 'NO_PERM|does not allow you to write', SNAP),
    'diff': Rule('fs diff tank box --from s --to s', 'r/t', 'r/rt', 'permission denied', SNAP),
    'shorten a locked history': Rule('cont set-prop tank box history:1h', OWNER, None, **LOCKED),
    'unlock a history': Rule('cont set-prop tank box history_lock:off', OWNER, None, **LOCKED),
    'destroy a locked history': Rule('cont destroy tank box --force', OWNER, None, **LOCKED),
    # operate/backup.md, operate/quotas.md, operate/rate-limits.md, plan/encryption.md
    'back up': Rule('cont backup tank box --to {dir}/{new}', without('a'), 'r/rwta', "permission 'a'"),
    'back up the present': Rule('cont backup tank box --to {dir}/{new}', without('w'), 'r/rwta'),
    'back up a snapshot': Rule('cont backup tank box --snap s --to {dir}/{new}', without('r'), 'r/rta', setup=SNAP),
    'quota without A': Rule('fs set-quota tank box --bytes 1GB', without('A'), 'r/rwtA', 'permi'),
    'quota without w': Rule('fs set-quota tank box --bytes 1GB', without('w'), 'r/rwtA', 'permi'),
    'rate limit': Rule('cont set-prop tank box max_iops:500', without('T'), 'r/tT'),
    'secret': Rule('cont set-key tank box --key-file {dir}/new.key', without('o'), 'r/rwto', 'permission to change the owner',
                   properties='encryption:aes-gcm256'),
}


@cluster.shared
def system():
    c = System()
    c.dir.chmod(0o755)
    c.public = c.dir / 'public'  # The build may be where only root can look.
    c.public.mkdir()
    c.public.chmod(0o777)
    for file in 'bin/daos', 'src/dfs/libdaos.so.2':
        shutil.copy(cluster.build / file, c.public)
    for name in 'old', 'new':
        (c.public / f'{name}.key').write_text(name * 16)
        (c.public / f'{name}.key').chmod(0o600)
        shutil.chown(c.public / f'{name}.key', 'nobody')
    c.env['DAOS_KEY_COMMAND'] = f'cat {c.public}/old.key'
    c.up().pool('tank', '200MB')
    return c


def run_with(c, rights, box, words):
    pool, _, cont = ('rw/' if rights == OWNER else rights).partition('/')
    c.dmg('pool', 'update-acl', 'tank', '-e', f'A::nobody@:{pool}', check=True)
    if rights == OWNER:
        c.dmg('cont', 'set-owner', 'tank', box, '--user', 'nobody@', check=True)
    else:
        c.daos('cont', 'update-acl', 'tank', box, '-e', f'A::nobody@:{cont}', check=True)
    return lambda: c.run('setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups', c.public / 'daos', *words,
                         env={'D_LOG_FILE': '', 'LD_LIBRARY_PATH': str(c.public)})


@pytest.mark.parametrize('name', RULES)
def test_a_rule_holds(name):
    if os.geteuid() != 0 or pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1':
        pytest.skip('only root can become another user')
    c, rule, box = system(), RULES[name], name.replace(' ', '-')
    c.cont('tank', box, '--properties', rule.properties)
    second = int(time.time()) + 1
    if '{moment}' in rule.command:
        cluster.wait_until('the history has a moment', lambda: time.time() > second + 0.01)

    def words(command):
        moment = time.strftime('%FT%TZ', time.gmtime(second))
        return shlex.split(re.sub(r'\bbox\b', box, command).format(new=f'{box}-new', dir=c.public, moment=moment))
    refused = run_with(c, rule.refused, box, words(rule.command))
    if rule.setup:
        c.daos(*words(rule.setup), check=True)
    if name == 'undo':
        c.daos('fs', 'chmod', 'tank', box, '--dfs-path', '/', '--mode', '700', check=True)
    r = refused()
    assert r.rc == 1 and re.search(rule.says, r.err), r
    if rule.allowed:
        r = run_with(c, rule.allowed, box, words(rule.command))()
        assert r.rc == 0, r


def test_one_command_gives_a_user_a_file_system():
    if os.geteuid() != 0 or pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1':
        pytest.skip('only root can become another user')
    c = system()
    c.pool('homes', '100MB')
    for home, config in ('admin', (c.dir / 'dmg.yml').read_text()), ('guest', f'transport_config:\n  cert: {c.dir}/missing.crt\n'):
        (c.dir / home).mkdir()
        (c.dir / home / '.daos_control.yml').write_text(config)

    def create(label, user, home, *more):
        return c.daos('cont', 'create', 'homes', label, '--type', 'POSIX', '--user', user, *more,
                      env={'HOME': str(c.dir / home)})
    assert 'no such user' in create('hers', 'nobody-at-all', 'admin').err
    assert 'dmg pool update-acl homes --entry A::nobody@:r`' in create('hers', 'nobody', 'guest').err
    assert 'hers' not in c.daos('cont', 'list', 'homes', check=True).out

    c.dmg('pool', 'update-acl', 'homes', '-e', 'A:G:nogroup@:c', check=True)
    assert (made := create('hers', 'nobody', 'admin')).rc == 0, made
    assert 'A::nobody@:rc\n' in c.dmg('pool', 'get-acl', 'homes', check=True).out
    assert (made := create('second', 'nobody@', 'guest', '--group', 'nogroup@')).rc == 0, made
    c.dmg('pool', 'update-acl', 'homes', '-e', 'A::nobody@:r', check=True)
    c.run('setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups', c.public / 'daos', 'fs', 'copy', '--src',
          c.public / 'old.key', '--dst', 'daos://homes/hers/', env={'D_LOG_FILE': '', 'LD_LIBRARY_PATH': str(c.public)}, check=True)
    root = c.mount(pool='homes', cont='hers')
    assert root.owner() == (root / 'old.key').owner() == 'nobody'
