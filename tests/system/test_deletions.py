# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Nothing is destroyed on the word of a record (docs/internals/deletions.md): pools, containers, ranks and disks."""
import contextlib, json, os, signal, struct, subprocess
from cluster import Cluster, wait_until
from installed import Installed
from test_check import DISCARD, INTERACT, ON_MS, check_pools, crc32c, edited

GHOST = '01234567-89ab-cdef-0123-456789abcdef'
SERVICE = 0xffffffff  # the target of a service's blobs


def stored(c):
    return json.loads((c.dir / 'engine0/daos_system.json').read_text())['db']


def pools_on_disks(c):
    return {p['uuid'] for p in c.post('host/storage-pools')['response']['pools']}


def pool_with_data(c, label, *more):
    uuid = c.pool(label, '100MB', *more)['uuid']
    c.daos('cont', 'create', label, 'values', check=True)
    c.daos('kv', 'put', label, 'values', 'key', 'only copy', check=True)
    return uuid


def has_data(c, label):
    return c.daos('kv', 'get', label, 'values', 'key').out.strip() == 'only copy'


@contextlib.contextmanager
def full(folder):
    with contextlib.suppress(OSError):
        (folder / 'filler').write_bytes(bytes(2 << 20))
    yield
    (folder / 'filler').unlink()


def test_a_full_system_disk_confirms_no_creation_and_no_destruction():
    with Cluster() as c:
        folder = c.dir / 'engine0'
        folder.mkdir()
        subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=1M', 'none', folder], check=True)
        c.up()
        old = c.pool('old', '100MB')['uuid']
        os.kill(c.engine_pid(), signal.SIGSTOP)
        create = c.start('create', 'dmg', '-o', c.dir / 'dmg.yml', 'pool', 'create', 'new', '-z', '100MB')
        wait_until('the creation is recorded', lambda: len(stored(c)['pools']) == 2)
        with full(folder):
            os.kill(c.engine_pid(), signal.SIGCONT)
            assert create.wait() == 1 and 'system database cannot be written' in c.console('create'), c.console('create')
            assert [p['state'] for p in stored(c)['pools']] == ['ready', 'creating'] and old in pools_on_disks(c)
            refused = c.dmg('pool', 'destroy', 'old')
            assert refused.rc == 1 and 'destroy the pool again' in refused.err, refused
        c.dmg('pool', 'destroy', 'old', check=True)
        wait_until('the new pool is ready', lambda: [(p['label'], p['state']) for p in stored(c)['pools']] == [('new', 'ready')])
        assert pools_on_disks(c) == {stored(c)['pools'][0]['uuid']}
        c.daos('cont', 'create', 'new', 'values', check=True)
        c.down()
        subprocess.run(['umount', folder], check=True)


def test_the_shards_decide_what_becomes_of_an_unfinished_creation():
    with Cluster() as c:
        c.up()
        used, empty, dropped = pool_with_data(c, 'used'), c.pool('empty', '100MB')['uuid'], pool_with_data(c, 'dropped')
        leftover = c.pool('leftover', '100MB')['uuid']
        with edited(c) as db:
            old = {p['label']: {**p, 'state': 'creating'} for p in db['pools']}
            db['pools'] = [old['used'], old['empty'], {**old['empty'], 'uuid': GHOST, 'label': 'ghost'}]
            db['left'] = [{key: old[label][key] for key in ('uuid', 'label', 'ranks')} for label in ('dropped', 'leftover')]
        wait_until('the clean-up has ended', lambda: stored(c)['left'] == [])
        assert pools_on_disks(c) == {used, empty, dropped}, leftover
        assert {p['label']: p['state'] for p in stored(c)['pools']} == {'used': 'ready', 'empty': 'ready'}
        assert has_data(c, 'used')
        wait_until('an event names the kept shards', lambda: 'containers of pool dropped' in c.dmg('system', 'events').out)

        too_large = c.post('pool/create', {'label': 'again', 'uuid': dropped, 'total_bytes': 1 << 40})
        assert 'have shards of a pool' in too_large['error'], too_large
        c.dmg('check', 'enable', check=True)
        assert set(check_pools(c)) == {(ON_MS, dropped)}
        assert has_data(c, 'dropped')


def test_an_interrupted_extension_can_be_repeated():
    with Cluster(engines=2) as c:
        c.up()
        pool_with_data(c, 'tank', '--ranks', '0')
        with edited(c) as db:
            db['pools'][0]['ranks'].append(1)
        c.dmg('pool', 'extend', 'tank', '--ranks', '1', '--wait', check=True)
        assert 'already has rank 1' in c.dmg('pool', 'extend', 'tank', '--ranks', '1').err
        assert stored(c)['pools'][0]['ranks'] == [0, 1] and has_data(c, 'tank')


def test_the_checker_does_not_act_on_an_old_report():
    with Cluster() as c:
        c.up()
        uuid = pool_with_data(c, 'tank')
        c.dmg('check', 'enable', check=True)
        with edited(c) as db:
            record = db['pools'].pop()
        report = check_pools(c, '-p', 'POOL_NONEXIST_ON_MS:INTERACT')[ON_MS, uuid]
        assert report['action'] == INTERACT
        with edited(c) as db:
            db['pools'].append(record)
        refused = c.dmg('check', 'repair', report['seq'], report['act_choices'].index(DISCARD))
        assert refused.rc == 1 and 'nothing was removed' in refused.err, refused
        assert has_data(c, 'tank')


def test_the_checker_discards_only_the_pools_that_were_named():
    with Cluster() as c:
        c.up()
        junk, kept = (pool_with_data(c, label) for label in ('junk', 'kept'))
        c.dmg('check', 'enable', check=True)
        with edited(c) as db:
            db['pools'].clear()
        assert c.dmg('check', 'start', '-p', 'POOL_NONEXIST_ON_MS:DISCARD', '').rc == 2
        check_pools(c, '--find-orphans', '-p', 'POOL_NONEXIST_ON_MS:DISCARD', 'junk')
        assert pools_on_disks(c) == {kept} != {junk}


def test_a_pool_without_its_service_is_not_taken_for_empty():
    with Cluster(engines=2) as c:
        c.up()
        pool = c.pool('tank', '200MB', '--properties=rd_fac:0,svc_rf:0')
        c.cont()
        mnt = c.mount()
        for name in range(20):
            (mnt / str(name)).write_bytes(os.urandom(100 << 10))
        c.umount(mnt)
        voter = pool['svc_reps'][0]
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        host = next(m['addr'] for m in members if m['rank'] == voter)
        c.dmg('system', 'stop', '--ranks', voter, '--force', check=True)
        c.dmg('-l', host, 'storage', 'format', '--force', '--replace', check=True)
        refused = c.dmg('pool', 'destroy', 'tank')
        assert refused.rc == 1 and 'has containers' in refused.err, refused
        c.dmg('pool', 'destroy', 'tank', '--recursive', '--force', check=True)


def test_a_host_name_does_not_stand_for_a_failed_rank_and_its_replacement():
    def ranks():
        return {m['rank']: m['state'] for m in c.dmg('-j', 'system', 'query', check=True).json['response']['members']}

    with Cluster(engines=2) as c:
        c.up()
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        old = next(m['rank'] for m in members if m['addr'].endswith(':10002'))
        c.dmg('system', 'stop', '--ranks', old, check=True)
        refused = c.dmg('storage', 'format', '--force')
        assert refused.rc == 1 and 'Name the host with -l' in refused.err, refused
        assert len(ranks()) == 2
        c.dmg('-l', 'localhost:10002', 'storage', 'format', '--force', check=True)

        refused = c.dmg('system', 'remove', '--rank-hosts', 'localhost:10002', '--force')
        assert refused.rc == 1 and f'--ranks {old}' in refused.err, refused
        c.dmg('system', 'remove', '--ranks', old, '--force', check=True)
        assert ranks() == {1 - old: 'Joined', 2: 'Joined'}


class TwoEngines(Cluster):
    def server_config(self, i):
        head, engine = super().server_config(i).split('engines:\n')
        second = engine.replace('engine0', 'engine1').replace('disk0', 'disk1').replace('port: 31416', 'port: 31516')
        return f'{head}engines:\n{engine}{second}'

    def identities(self):
        return [json.loads((self.dir / f'engine{i}/superblock.json').read_text())['db']['uuid'] for i in range(2)]


def test_a_format_spares_the_engines_that_are_merely_stopped():
    def erased_by(*options, rc=0):
        c.dmg('system', 'stop', check=True)
        before = c.identities()
        result = c.dmg('storage', 'format', '--force', *options)
        assert result.rc == rc, result
        return [i for i in range(2) if c.identities()[i] != before[i]]

    with TwoEngines(targets=1, disk='256MiB') as c:
        c.start_server()
        c.dmg('storage', 'format', check=True)
        assert erased_by('--replace', rc=1) == []
        assert erased_by('--engines', '2', rc=1) == []
        assert erased_by('--engines', 'all', rc=2) == []
        assert erased_by('--replace', '--engines', '1') == [1]
        c.dmg('system', 'stop', check=True)
        (c.dir / 'disk0').unlink()
        assert erased_by('--replace', rc=1) == [0]
        assert erased_by() == [0, 1]


def test_a_format_spares_a_disk_that_has_taken_the_name_of_another_engines():
    with TwoEngines(targets=1, disk='256MiB') as c:
        c.start_server()
        c.dmg('storage', 'format', check=True)
        c.dmg('system', 'stop', check=True)
        before = c.identities()
        (c.dir / 'disk1').rename(c.dir / 'disk0')
        refused = c.dmg('storage', 'format', '--force', '--replace', '--engines', '0')
        assert refused.rc == 1 and 'data of engine 1' in refused.out + refused.err, refused
        assert c.dmg('storage', 'format', '--force', '--replace').rc == 1 and c.identities() == before


def test_a_format_spares_an_engine_that_lacks_one_of_its_disks():
    class WithSecondDisk(TwoEngines):
        def server_config(self, i):
            return super().server_config(i).replace(f'{self.dir}/disk0', f'{self.dir}/disk0, {self.dir}/second')

    with WithSecondDisk(targets=1, disk='256MiB') as c:
        c.start_server()
        c.dmg('storage', 'format', check=True)
        c.dmg('system', 'stop', check=True)
        before = c.identities()
        (c.dir / 'second').unlink()
        assert c.dmg('storage', 'format', '--force', '--replace').rc == 1 and c.identities() == before


def mark_as_unfinished(disk, pool):
    """Adds that mark, in the disk's last cluster, to both blob tables (docs/internals/formats/device.md)."""
    mark = bytes.fromhex(pool.replace('-', '')) + struct.pack('<6I', 0xffffffff, 4, 1, 0, (disk.stat().st_size >> 20) - 1, 1)
    with open(disk, 'r+b') as file:
        for offset in 1 << 20, 2 << 20:
            [nr] = struct.unpack('<I', os.pread(file.fileno(), 4, offset + 40))
            table = bytearray(os.pread(file.fileno(), 4096 + 256 * nr, offset) + mark.ljust(256, b'\0'))
            struct.pack_into('<I', table, 40, nr + 1)
            struct.pack_into('<I', table, 12, 0)
            struct.pack_into('<I', table, 12, crc32c(table))
            os.pwrite(file.fileno(), table, offset)


def test_an_old_mark_of_unfinished_shards_erases_no_container():
    """A disk can bring such a mark back after the shards on the other disks have gone into service."""
    with Cluster() as c:
        c.up()
        used, empty = pool_with_data(c, 'used'), c.pool('empty', '100MB')['uuid']
        for pool in empty, used:
            c.dmg('system', 'stop', check=True)
            mark_as_unfinished(c.dir / 'disk0', pool)
            c.dmg('system', 'start', check=True)
            [engine] = c.post('host/pool-parts', role='server')['response']['engines']
            assert engine['pools'][pool]['targets'] == (pool == used), engine
        assert has_data(c, 'used')


def blobs_of(disk, pool):
    """The offset of each blob of that pool, by its target and its role."""
    with open(disk, 'rb') as file:
        [nr] = struct.unpack('<I', os.pread(file.fileno(), 4, (1 << 20) + 40))
        entries = struct.iter_unpack('<16s5I220x', os.pread(file.fileno(), 256 * nr, (1 << 20) + 4096))
    return {(tgt, role): cluster << 20 for uuid, tgt, role, _, _, cluster in entries if uuid.hex() == pool.replace('-', '')}


def invert_metadata(disk, pool, target=0):
    """The shard does not open until the next call."""
    with open(disk, 'r+b') as file:
        offset = blobs_of(disk, pool)[target, 2]
        os.pwrite(file.fileno(), os.pread(file.fileno(), 1 << 20, offset).translate(bytes(range(255, -1, -1))), offset)


def test_a_pool_that_does_not_open_is_not_taken_for_empty():
    def invert(*places):
        c.dmg('system', 'stop', '--force', check=True)
        for pool, target in places:
            invert_metadata(c.dir / 'disk0', pool, target)
        c.dmg('system', 'start', check=True)

    with Cluster(targets=1) as c:
        c.up()
        serviceless, closed, empty = pool_with_data(c, 'serviceless'), pool_with_data(c, 'closed'), c.pool('empty', '100MB')['uuid']
        damage = (serviceless, SERVICE), (closed, SERVICE), (closed, 0)
        invert(*damage, (empty, SERVICE))
        results = {label: c.dmg('pool', 'destroy', label) for label in ('serviceless', 'closed', 'empty')}
        assert {label for label, result in results.items() if result.rc == 0} == {'empty'}, results
        assert 'has containers on 1 ranks' in results['serviceless'].err and '1 ranks do not tell' in results['closed'].err
        invert(*damage)
        assert has_data(c, 'serviceless') and has_data(c, 'closed')


class TwoDisks(Cluster):
    def server_config(self, i):
        return super().server_config(i).replace(f'{self.dir}/disk0', f'{self.dir}/disk0, {self.dir}/second')


def test_the_disk_of_a_service_that_does_not_start_is_kept():
    def invert():
        c.dmg('system', 'stop', '--force', check=True)
        invert_metadata(c.dir / 'disk0', pool, SERVICE)
        c.dmg('system', 'start', check=True)

    with TwoDisks(targets=1) as c:
        c.up()
        c.pool('filler', '100MB')
        pool = pool_with_data(c, 'tank')
        c.dmg('pool', 'destroy', 'filler', check=True)
        assert {target for target, _ in blobs_of(c.dir / 'disk0', pool)} == {SERVICE}
        invert()
        [host] = c.dmg('-j', 'storage', 'query', 'list-devices', check=True).json['response']['host_responses'].values()
        [disk] = (d['uuid'] for d in host['bdevs'] if d['path'].endswith('disk0'))
        c.dmg('storage', 'set', 'nvme-faulty', '--force', '-l', 'localhost:10001', '--uuid', disk, check=True)
        result = c.dmg('storage', 'remove', 'disk', '-l', 'localhost:10001', disk)
        assert result.rc == 1 and 'last copy of a whole pool' in result.err, result
        invert()
        assert has_data(c, 'tank')


def test_a_mark_of_unfinished_shards_erases_no_unreadable_shard_of_another_disk():
    with TwoDisks(targets=1, disk='512MiB') as c:
        c.up()
        unfinished, used = c.pool('unfinished', '100MB')['uuid'], pool_with_data(c, 'used')
        first, second = c.dir / 'disk0', c.dir / 'second'
        for pool, disk in (unfinished, first), (used, second):
            c.dmg('system', 'stop', check=True)
            invert_metadata(disk, pool)
            mark_as_unfinished(first, pool)
            c.dmg('system', 'start', check=True)
            assert ((0, 2) in blobs_of(disk, pool)) == (pool == used)
        c.dmg('system', 'stop', check=True)
        invert_metadata(second, used)
        c.dmg('system', 'start', check=True)
        assert has_data(c, 'used')


def test_an_engine_starts_with_a_mark_of_unfinished_shards_on_each_disk():
    with TwoDisks(targets=2, disk='512MiB') as c:
        c.up()
        unfinished, disks = c.pool('unfinished', '100MB')['uuid'], (c.dir / 'disk0', c.dir / 'second')
        c.dmg('system', 'stop', check=True)
        for disk in disks:
            mark_as_unfinished(disk, unfinished)
        c.dmg('system', 'start', check=True)
        assert not [blob for disk in disks for blob in blobs_of(disk, unfinished) if blob[0] != SERVICE or blob[1] == 4]


def test_the_test_of_a_pool_destroys_only_its_own_container():
    with Cluster() as c:
        c.up()
        c.pool('tank', '300MB')
        c.daos('cont', 'create', 'tank', 'autotest_cont', check=True)
        c.daos('pool', 'autotest', 'tank', check=True)
        assert 'pool_space_low' not in c.dmg('system', 'events', check=True).out
        assert [cont['label'] for cont in c.daos('-j', 'cont', 'list', 'tank', check=True).json['response']] == ['autotest_cont']


def test_a_forced_format_needs_a_host_while_the_management_service_is_away():
    with Cluster(engines=3, targets=1, disk='256MiB') as c:
        c.up()
        members = c.dmg('-j', 'system', 'query', check=True).json['response']['members']
        c.dmg('system', 'stop', '--ranks', next(m['rank'] for m in members if m['addr'].endswith(':10003')), check=True)
        c.stop('server0')
        identity = (c.dir / 'engine2/superblock.json').read_text()
        refused = c.dmg('storage', 'format', '--force')
        assert (c.dir / 'engine2/superblock.json').read_text() == identity
        assert refused.rc == 1 and 'Name the host with -l' in refused.err, refused
        (c.dir / 'dmg.yml').write_text(f'hostlist: [localhost:10003]\ndiscover_hosts: true\n{c.transport("admin")}\n')
        refused = c.dmg('storage', 'format', '--force', '--replace')
        assert (c.dir / 'engine2/superblock.json').read_text() == identity
        assert refused.rc == 1 and 'Name the host with -l' in refused.err, refused


def test_an_engine_does_not_start_without_its_identity():
    with Installed(hosts=1, disk='512MiB', targets=1) as c:
        c.up()
        c.stop('server0')
        superblock = c.dir / 'engine0/superblock.json'
        good = superblock.read_text()
        superblock.write_text(good[:-20])
        c.start_server(0)
        c.replace_program('systemctl', 'exit 0')
        repeated = c.run(*c.on_host(0), 'daos_server', 'init')
        assert repeated.rc != 0 and 'superblock.json is damaged' in repeated.err, repeated
        assert superblock.read_text() == good[:-20]
        superblock.write_text(good)
        c.run(*c.on_host(0), 'daos_server', 'init', check=True)
        assert [rank['rank'] for rank in c.dmg('-j', 'system', 'query', check=True).json['response']['members']] == [0]


def test_a_format_spares_the_disk_of_an_engine_whose_superblock_is_damaged():
    with TwoEngines(targets=1, disk='256MiB') as c:
        c.start_server()
        c.dmg('storage', 'format', check=True)
        c.dmg('system', 'stop', check=True)
        c.stop('server0')
        (c.dir / 'engine1/superblock.json').write_text('damaged')
        (c.dir / 'disk1').rename(c.dir / 'disk0')
        c.start_server()
        c.dmg('system', 'stop')
        refused = c.dmg('storage', 'format', '--force', '--replace', '--engines', '0')
        assert refused.rc == 1 and 'data of engine 1' in refused.out + refused.err, refused


def test_an_erasure_names_a_disk_that_it_has_not_found():
    with Cluster(targets=1, disk='256MiB') as c:
        c.up()
        c.dmg('system', 'stop', check=True)
        (c.dir / 'disk0').rename(c.dir / 'detached')
        assert 'disk0 was not found' in c.dmg('system', 'erase', check=True).out


def test_a_link_to_a_missing_configuration_is_not_replaced_or_skipped():
    with Cluster() as c:
        for name in 'server.yml', '.daos_control.yml':
            (c.dir / name).symlink_to(c.dir / 'share' / name)
        server = c.run('daos_server', 'start', '--auto', '-o', c.dir / 'server.yml', '--storage', c.dir / 'store', '--size', '1GB')
        assert server.rc != 0 and 'cannot read' in server.err and (c.dir / 'server.yml').is_symlink(), server
        assert '.daos_control.yml' in c.run('dmg', 'system', 'query', env={'HOME': str(c.dir)}).err
