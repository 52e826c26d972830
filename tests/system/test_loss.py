# SPDX-License-Identifier: BSD-2-Clause-Patent
"""More hosts fail than the redundancy factor allows. The system says so, lists the affected files, and serves all the others."""
import contextlib, errno, os, random, signal, struct
import pytest
from cluster import Cluster, store, wait_until
from defects import outcome

os.environ['DAOS_REBUILD_AFTER'] = '300'
FILES = [f'f{n}' for n in range(60)] + [f'tree/d{n}/f' for n in range(40)]
STORES = [f'store{n}' for n in range(20)]


def content(name, version):
    return f'{name} version {version}\n'.encode() * 300


def write_all(c, version):
    m = c.mount()
    for name in FILES:
        (m / name).parent.mkdir(exist_ok=True)
        with open(m / name, 'r+b' if version > 1 else 'wb') as f:
            f.write(content(name, version))
    store(m)
    c.umount(m)


@contextlib.contextmanager
def five_hosts(rd_fac=1):
    """The superblock and the two top directories have three replicas. Files and the directories in /tree have two."""
    with Cluster(engines=5, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '1500MB', f'--properties=rd_fac:{rd_fac}')
        c.cont('tank', 'home', '--oclass=RP_3G1', '--dir-oclass=RP_3G1', '--file-oclass=RP_2G1')
        m = c.mount()
        (m / 'tree').mkdir()
        c.umount(m)
        c.daos('fs', 'set-attr', 'tank', 'home', '--dfs-path=/tree', '--oclass=RP_2G1', check=True)
        write_all(c, 1)
        yield c


def power_off(c, *hosts):
    engines = [c.engine_pid(i) for i in hosts]
    for pid in engines:
        os.kill(pid, signal.SIGSTOP)
    for i, pid in zip(hosts, engines):
        c.stop(f'server{i}', signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


def wait_for_pool(c, data_state, disabled):
    def has_come():
        r = c.dmg('-j', 'pool', 'query', 'tank', '--health-only')
        pool = r.json['response'] if r.rc == 0 else None
        return pool and (pool['data_state'], pool['disabled_ranks']) == (data_state, disabled) and pool['rebuild']['state'] != 'busy'
    wait_until(f'the data is {data_state}, without ranks {disabled}', has_come, 240)


def wait_for_event(c, name):
    wait_until(f'the event {name}', lambda: name in c.dmg('-j', 'system', 'events').out)


def metric_sum(c, name):
    texts = (c.run('daos_metrics', '--socket_dir', c.dir / f'socket{i}', '--csv', '-p', 'pool', check=True).out for i in range(c.engines))
    return sum(int(line.split(',')[1]) for text in texts for line in text.splitlines() if f'/{name},' in line)


def status(c, cont='home'):
    return c.daos('-j', 'cont', 'query', 'tank', cont, check=True).json['response']['health']


def damaged(c, cont='home'):
    """A rank that is down must have left the list of the agent, or be excluded, before the command lists anything."""
    r = wait_until('the list', lambda: (r := c.daos('-j', 'cont', 'list-damaged', '--all', 'tank', cont)).rc == 0 and r)
    return r.json['response']['damaged']


def affected_files(rows):
    paths = {row['path'] for row in rows}
    return {name for name in FILES if f'/{name}' in paths or f'/{os.path.dirname(name)}' in paths}


def read_all(c, names=FILES):
    """{name: its version, or the errno}"""
    m, found = c.mount('tank', 'home', '--disable-caching'), {}
    for name in names:
        try:
            data = (m / name).read_bytes()
            found[name] = next((version for version in (1, 2) if data == content(name, version)), data)
        except OSError as e:
            found[name] = errno.errorcode[e.errno]
    c.umount(m)
    return found


def test_a_loss_is_reported_listed_and_accepted():
    """Host 1 is down while all files are overwritten, and then host 2 loses its disk."""
    with five_hosts() as c:
        c.cont('tank', 'safe', '--properties=rd_fac:2')
        c.daos('cont', 'create', 'tank', 'keys', check=True)
        for name in STORES:
            c.daos('kv', 'put', 'tank', 'keys', '--store', name, 'key', 'value', check=True)
        assert damaged(c) == []
        power_off(c, 1)
        wait_for_pool(c, 'available', [1])
        write_all(c, 2)
        c.lose(2)
        c.start_server(2)
        c.dmg('-l', 'localhost:10003', 'storage', 'format', '--replace', check=True)
        c.start_server(1)
        wait_for_event(c, 'pool_data_lost')
        wait_for_pool(c, 'lost', [])

        for text in (c.dmg('pool', 'query', 'tank', check=True).out, c.daos('pool', 'query', 'tank', check=True).out):
            assert 'state=DataLost' in text and 'Data state: some data is lost' in text and 'normal' not in text, text
        assert c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['state'] == 'Degraded'
        listed = c.dmg('pool', 'list', check=True).out
        assert 'DataLost' in listed and 'dmg pool accept-loss tank' in listed, listed
        checked = c.daos('health', 'check')
        assert checked.rc == 1, checked
        health = checked.out
        assert 'tank: Degraded: some data is lost' in health and 'home: Unclean' in health and 'safe: Healthy' in health, health
        refused = c.daos('cont', 'set-prop', 'tank', 'home', 'status:healthy')
        assert refused.rc == 1 and 'accept-loss' in refused.err, refused

        rows = damaged(c)
        lost = affected_files(rows)
        assert {row['state'] for row in rows} == {'lost'} and {'file', 'directory'} <= {row['type'] for row in rows}, rows
        assert read_all(c) == {name: 'EIO' if name in lost else 2 for name in FILES}
        text = c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out
        assert all(f' {row["path"]}\n' in text for row in rows if row['path']) and f'{len(rows)} lost, 0 waiting' in text, text
        assert damaged(c, 'safe') == []
        objects = damaged(c, 'keys')
        assert objects and {(row['state'], row['type'], row['path']) for row in objects} == {('lost', 'object', None)}, objects
        wait_until('the metric shows the loss', lambda: metric_sum(c, 'svc/data_lost') == 1)

        c.down()
        c.up(format=False)
        explained = c.dmg('pool', 'accept-loss', 'tank')
        assert explained.rc == 1 and 'list-damaged' in explained.out and '--force' in explained.err, explained
        wait_for_pool(c, 'lost', [])
        assert status(c) == 'UNCLEAN' and affected_files(damaged(c)) == lost

        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        wait_for_event(c, 'pool_loss_accepted')
        wait_for_pool(c, 'available', [])
        wait_until('the redundancy is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out)
        kept = damaged(c)
        assert status(c) == 'HEALTHY' and affected_files(kept) == lost and {row['state'] for row in kept} == {'reverted'}, kept
        c.daos('cont', 'set-prop', 'tank', 'home', 'status:healthy', check=True)
        reverted = {row['path'][1:] for row in rows if row['type'] == 'file'}
        found = read_all(c)
        assert all(found[name] == 2 for name in set(FILES) - lost) and all(found[name] == 1 for name in reverted), found
        assert all(found[name] in (1, 2) for name in lost), found
        assert not c.daos('-j', 'cont', 'check', 'tank', 'home', check=True).json['response']['inconsistent']


def test_a_late_host_serves_although_another_is_dead():
    """After a power cut, host 3 boots late and host 4 never does."""
    with five_hosts() as c:
        power_off(c, *range(5))
        for i in range(3):
            c.start_server(i)
        wait_for_pool(c, 'waiting', [3, 4])
        wait_for_event(c, 'pool_data_unavailable')
        rows = damaged(c)
        waiting = affected_files(rows)
        assert status(c) == 'UNCLEAN' and waiting and {row['state'] for row in rows} == {'waiting'}, rows
        assert set(read_all(c, set(FILES) - waiting).values()) == {1}

        c.start_server(3)
        wait_for_pool(c, 'available', [4])
        wait_for_event(c, 'pool_data_available')
        assert status(c) == 'HEALTHY' and set(read_all(c).values()) == {1}


def test_ranks_that_never_return_are_given_up():
    with five_hosts() as c:
        c.dmg('pool', 'rebuild', 'stop', 'tank', check=True)
        power_off(c, 3, 4)
        wait_for_pool(c, 'waiting', [3, 4])
        for text in (c.dmg('pool', 'query', 'tank', check=True).out, c.daos('pool', 'query', 'tank', check=True).out):
            assert 'Rebuild stopped (state=idle, status=-2027)' in text and 'some data is unavailable' in text, text
        lost = affected_files(damaged(c))
        c.dmg('pool', 'rebuild', 'start', 'tank', check=True)

        refused = c.dmg('pool', 'accept-loss', 'tank', '--ranks=2,3', '--force')
        assert refused.rc == 1 and 'excluded' in refused.err, refused
        assert status(c) == 'UNCLEAN'
        c.dmg('pool', 'accept-loss', 'tank', '--ranks=3,4', '--force', check=True)
        wait_until('the redundancy is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 240)
        found = read_all(c)
        assert 'EIO' in found.values() and status(c) == 'UNCLEAN'
        assert lost and all(found[name] in ('EIO', 'ENOENT') if name in lost else found[name] == 1 for name in FILES), found

        c.wait_closed('tank', 'home')
        c.daos('fs', 'check', 'tank', 'home', '--flags=relink', check=True)
        write_all(c, 1)
        assert set(read_all(c).values()) == {1} and status(c) == 'HEALTHY'


def test_files_with_fewer_replicas_than_the_container_wait_for_their_hosts():
    """Two hosts are away during a rebuild. They return once, and are given up the second time."""
    def rebuild_without_two_hosts():
        power_off(c, 3, 4)
        wait_until('both are excluded', lambda: (r := c.dmg('-j', 'pool', 'query', 'tank', '--health-only')).rc == 0 and
                   r.json['response']['disabled_ranks'] == [3, 4])
        c.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True, timeout=240)

    with five_hosts(rd_fac=2) as c:
        c.cont('tank', 'safe')
        assert 'rd_fac:1, or objects that are as weak' in c.dmg('system', 'stop', '--ranks=3,4').err
        rebuild_without_two_hosts()
        meanwhile = c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['data_state'], status(c), status(c, 'safe')
        rows = damaged(c)
        for i in 3, 4:
            c.start_server(i)
        wait_for_pool(c, 'available', [])
        assert set(read_all(c).values()) == {1} and status(c) == 'HEALTHY'
        assert meanwhile == ('waiting', 'UNCLEAN', 'HEALTHY') and {row['state'] for row in rows} == {'waiting'}, rows

        rebuild_without_two_hosts()
        c.dmg('pool', 'accept-loss', 'tank', '--ranks=3,4', '--force', check=True)
        wait_for_pool(c, 'available', [3, 4])
        found, lost = read_all(c), affected_files(rows)
        assert lost and all(found[name] in ('EIO', 'ENOENT') if name in lost else found[name] == 1 for name in FILES), found
        assert (status(c), status(c, 'safe')) == ('UNCLEAN', 'HEALTHY')


def check_shared_handle(c, lost):
    """Another process learns of the loss with the handle. Earlier releases refuse a length that includes more than the map."""
    c.mount('tank', 'home', '--dump-handles', c.dir / 'handles')
    length, replica_nr, map_bytes = struct.unpack_from('<8xQ64xII', (c.dir / 'handles').read_bytes(), 16)
    assert length == 88 + 4 * replica_nr + map_bytes
    (m := c.dir / 'shared').mkdir()
    c.run('dfuse', '-m', m, '--read-handles', c.dir / 'handles', check=True)
    c.mounts.append(m)
    assert {name for name in FILES if outcome((m / name).read_bytes) == 'EIO'} == lost
    c.umount(m)


@pytest.mark.parametrize('returns', [True, False], ids=['returns', 'given-up'])
def test_a_drain_moves_unreplicated_files_beside_a_dead_rank(returns):
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        c.up().pool('tank', '400MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--properties=rd_fac:0', '--oclass=RP_2G1', '--file-oclass=S1')
        (c.mount() / 'tree').mkdir()
        c.umount(c.mounts[0])
        write_all(c, 1)
        power_off(c, 1)
        wait_for_pool(c, 'waiting', [1])
        waiting = affected_files(damaged(c))
        c.dmg('pool', 'drain', 'tank', '--ranks=3', check=True)
        c.dmg('pool', 'rebuild', 'start', 'tank', check=True)
        wait_for_pool(c, 'waiting', [1, 3])
        assert waiting and affected_files(damaged(c)) == waiting
        if returns:
            c.start_server(1)
        else:
            c.dmg('pool', 'exclude', 'tank', '--ranks=1', '--force', check=True)
        wait_for_pool(c, 'available', [3] if returns else [1, 3])
        assert status(c) == ('HEALTHY' if returns else 'UNCLEAN')
        assert read_all(c) == {name: 1 if returns or name not in waiting else 'EIO' for name in FILES}
        assert affected_files(damaged(c)) == (set() if returns else waiting)
        check_shared_handle(c, set() if returns else waiting)


@pytest.mark.parametrize('options, types', [([], {'file', 'entry'}), (['--hints=file:max'], {'file', 'size', 'entry'})],
                         ids=['progressive', 'plain'])
def test_the_list_of_a_container_with_default_classes(options, types):
    """Two disks are lost at once. Files are erasure-coded, and have all sizes, hard links and names that are not text.
    The size of a small file of the progressive layout is known whenever its data is."""
    sizes = [100, 70_000, 200_000, 1 << 20, (2 << 20) + 5]
    files = {f'f{n}\n\\'.encode() + b'\xff' * (n % 2): random.Random(n).randbytes(sizes[n % 5]) for n in range(60)}
    with Cluster(engines=5, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '1500MB')
        c.cont('tank', 'home', *options)
        m = os.fsencode(c.mount())
        for n, (name, data) in enumerate(files.items()):
            with open(m + b'/' + name, 'wb') as f:
                f.write(data)
            if n % 3 == 0:
                os.link(m + b'/' + name, m + b'/link%d' % n)
        store(c.mounts[0])
        c.umount(c.mounts[0])
        for i in (3, 4):
            c.lose(i)
        for i in (3, 4):
            c.start_server(i)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
        wait_for_pool(c, 'lost', [])

        def path_of(row):
            return row['path'].encode() if row['path'] else row.get('escaped_path', '').encode().decode('unicode_escape').encode('latin1')

        def inode_of(row):
            return tuple(int(half) & 0xffffffff for half in row['oid'].split('.'))

        inodes = [{inode_of(row) for row in damaged(c) if (row['type'] == 'object') == is_nameless} for is_nameless in (False, True)]
        assert not inodes[0] & inodes[1], 'the tail of a listed file is listed again, as an object without a path'
        rows = {path_of(row)[1:]: row for row in damaged(c) if row['type'] != 'object'}
        assert {row['type'] for row in rows.values()} == types, rows
        m = os.fsencode(c.mount('tank', 'home', '--disable-caching'))
        unreadable = set()
        for name, data in files.items():
            try:
                with open(m + b'/' + name, 'rb') as f:
                    assert f.read() == data, name
            except OSError as e:
                assert e.errno == errno.EIO and name in rows, (name, e)
                unreadable.add(name)
        assert {name for name in files.keys() & rows.keys() if rows[name]['type'] != 'size'} <= unreadable, rows
        c.umount(c.mounts[0])
        lines = c.daos('cont', 'list-damaged', 'tank', 'home', check=True).out.splitlines()
        if 'size' in types:
            assert '--all lists them' in lines.pop(), lines
        assert all(line.startswith('lost ') for line in lines[1:-1]) and ' lost, 0 waiting' in lines[-1], lines

        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        wait_until('the redundancy is back', lambda: 'Data redundancy: normal' in c.dmg('pool', 'query', 'tank').out, 240)
        m = os.fsencode(c.mount('tank', 'home', '--disable-caching'))
        for name, data in files.items():
            if name not in rows or rows[name]['type'] == 'size':
                with open(m + b'/' + name, 'rb') as f:
                    assert f.read() == data, name
