# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The space of a history: it is shown, it comes back when moments expire, and it gives way in a full pool unless it is locked."""
import errno
import os
import time

import pytest

import cluster
from cluster import wait_until

MIB = 1 << 20
FILE_BYTES = 20 * MIB


@pytest.fixture(scope='module')
def system():
    with cluster.Cluster(engines=2, disk='768MiB') as c:
        yield c.up()


@pytest.fixture
def c(system):
    system.pool('tank', '400MB')
    yield system
    for m in list(system.mounts):
        system.umount(m)
    system.dmg('pool', 'destroy', 'tank', '--recursive', '--force', check=True)


def history(c):
    return c.daos('-j', 'cont', 'query', 'tank', 'home', check=True).json['response'].get('history')


def has_event(c, name):
    return name in c.dmg('system', 'events', check=True).out


def overwrite(m, value):
    """Returns the time of a moment that has the new content."""
    with open(os.open(m / 'file', os.O_WRONLY | os.O_CREAT), 'wb') as f:
        f.write(bytes([value]) * FILE_BYTES)
        f.flush()
        os.fsync(f.fileno())
    moment = int(time.time()) + 1
    wait_until('the next second has begun', lambda: time.time() > moment + 0.01)
    return time.strftime('%FT%TZ', time.gmtime(moment))


def value_after_rollback(c, m, moment):
    c.umount(m)
    c.daos('cont', 'rollback', 'tank', 'home', '--to', moment, '--evict', check=True)
    data = (c.mount(name='again') / 'file').read_bytes()
    assert data == data[:1] * FILE_BYTES
    return data[0]


def test_the_oldest_history_gives_way_with_an_event(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:1')
    assert history(c) is None
    m = c.mount()
    c.daos('cont', 'set-prop', 'tank', 'home', 'history:1d', check=True)
    moments = [overwrite(m, value) for value in range(2)]
    assert history(c)['bytes'] // MIB == 2 * FILE_BYTES // MIB
    moments += [overwrite(m, value) for value in range(2, 7)]
    wait_until('the event', lambda: has_event(c, 'history_shortened'))
    assert moments[0] < history(c)['oldest'] <= moments[5]
    assert c.daos('cont', 'rollback', 'tank', 'home', '--to', moments[0], '--evict').rc == 1
    assert value_after_rollback(c, m, moments[5]) == 5


def test_a_locked_history_stays(c):
    c.cont('tank', 'home', '--properties', 'rd_fac:1,history:1d,history_lock:on')
    for setting in 'history:1h', 'history:off', 'history_lock:off', 'history:1h,history_daily:9d':
        assert 'its history is locked' in c.daos('cont', 'set-prop', 'tank', 'home', setting).err
    assert 'its history is locked' in c.daos('cont', 'destroy', 'tank', 'home', '--force').err
    c.daos('cont', 'set-prop', 'tank', 'home', 'history:2d', check=True)
    m = c.mount()
    first = overwrite(m, 1)
    with pytest.raises(OSError) as full:
        for value in range(2, 12):
            overwrite(m, value)
    assert full.value.errno == errno.ENOSPC
    wait_until('the event', lambda: has_event(c, 'history_fills_pool'))
    assert value_after_rollback(c, m, first) == 1
    c.dmg('cont', 'unlock-history', 'tank', 'home', check=True)
    overwrite(c.dir / 'again', 20)
    c.daos('cont', 'set-prop', 'tank', 'home', 'history:off', check=True)
    assert history(c) is None
    assert 'needs a history' in c.daos('cont', 'set-prop', 'tank', 'home', 'history_lock:on').err
    for period in '3', '3M', '-1d', '3651d', '1.5h':
        assert 'such as 90s' in c.daos('cont', 'set-prop', 'tank', 'home', f'history:{period}').err


def test_moments_expire_in_an_idle_container(c):
    c.cont('tank', 'home', '--properties', 'history:1s')
    m = c.mount()
    moment = overwrite(m, 1)
    (m / 'file').unlink()
    c.umount(m)
    wait_until('the moment has expired', lambda: history(c)['oldest'] > moment and history(c)['bytes'] == 0, 120)
