# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects that need release 3 (docs/reference/known-defects.md). OLD has its programs."""
import os, pathlib, subprocess, sys, time
import pytest
import cluster
from cluster import Cluster, expect_right, wait_until
from defects import attempts, outcome, write_synced
from disk_images import flip_bits, places_of
from file_trees import write_at
from partial import CLIENTS
from test_backup_changes import client_program
from test_clocks import Local
from test_copy_shapes import values
from test_damaged_shards import events
from test_last_good_block import aggregate_now
from test_loss import wait_for_pool
from test_lost_pages import write_small_files
from test_scrub import STRIPE_MAGIC, all_serve
from test_sessions import intercepted
from test_shrinking import pool_led_by_rank_0, write_files
from test_upgrade import OLD, Releases
from wrong_clock import DAY

pytestmark = pytest.mark.skipif('OLD' not in os.environ, reason='needs the programs of release 3')
OLD_RELEASE = {'PATH': f'{OLD}:{os.environ["PATH"]}'}
THIS_RELEASE = {'PATH': f'{cluster.bindir}:{os.environ["PATH"]}'}


@pytest.mark.known_defect('slow-old-client-dates-files-early')
def test_a_slow_mount_of_release_3_makes_no_file_old():
    with Local(targets=1, disk='256MiB') as c:
        c.up().pool(size='100MB')
        c.cont()
        c.set_clock('old', -40 * DAY)
        began, old = time.time(), c.mount('tank', 'home', name='old', env={**c.clock_env('old'), **OLD_RELEASE})
        (old / 'file').touch()
        c.umount(old)
        c.wait_closed('tank', 'home')
        changed = (c.mount('tank', 'home') / 'file').stat().st_ctime
        expect_right(changed > began - 5, 'lifecycle rules take the new file for 40 days old')


@pytest.mark.known_defect('upgrade-frees-open-file')
def test_a_removed_file_stays_open_on_servers_of_release_3():
    with Cluster(targets=1, disk='256MiB') as c:
        c.env.update(OLD_RELEASE)
        c.up().pool(size='100MB')
        c.cont()
        reader, remover = (c.mount('tank', 'home', '--disable-caching', name=name, env=THIS_RELEASE) for name in ('one', 'two'))
        write_synced(reader / 'file', b'text')
        with open(reader / 'file', 'rb', buffering=0) as file:
            (remover / 'file').unlink()
            c.umount(remover)
            wait_until('the remover has ended', lambda: not cluster.processes_of(remover))
            got = outcome(file.read, 4)
        expect_right(got == b'text', f'the open file gives {got}')


@pytest.mark.known_defect('earlier-copy-changes-computed-ids')
def test_a_program_finds_its_objects_in_a_backup_by_release_3():
    with Cluster(engines=2, disk='512MiB') as c:
        c.up().pool('narrow', '100MB', '--ranks=0', '--properties=rd_fac:0')
        c.pool('wide', '200MB', '--properties=rd_fac:0')
        c.daos('cont', 'create', 'narrow', 'keys', check=True)
        c.run(client_program(c), 'change', 'narrow', 'keys', 'SX', 1, check=True)
        c.daos('cont', 'backup', 'narrow', 'keys', '--to', c.dir / 'backup', check=True, env=OLD_RELEASE)
        c.daos('cont', 'restore', 'wide', 'keys', '--from', c.dir / 'backup', check=True)
        expect_right(values(c, 'wide', 'keys', 'SX') == values(c, 'narrow', 'keys', 'SX'), 'the copy has other values')


def upgrade_offline(c, meanwhile=lambda: None):
    c.dmg('system', 'stop', check=True)
    c.down()
    meanwhile()
    c.env.update(THIS_RELEASE)
    c.up(format=False)


@pytest.mark.known_defect('earlier-release-records-no-loss')
def test_a_file_is_whole_or_fails_after_release_3_has_accepted_a_loss():
    with Cluster(engines=4, targets=1, disk='256MiB') as c:
        c.env.update(OLD_RELEASE)
        pool_led_by_rank_0(c)
        c.cont('tank', 'home', '--oclass=RP_4G1', '--dir-oclass=RP_4G1', '--file-oclass=RP_2G1')
        files = write_files(c, 'home', 40, 5000)
        for i in 1, 2:
            c.lose(i)
        for i in 1, 2:
            c.start_server(i)
            c.dmg('-l', f'localhost:{10001 + i}', 'storage', 'format', '--replace', check=True)
        wait_for_pool(c, 'lost', [])
        c.dmg('pool', 'accept-loss', 'tank', '--force', check=True)
        wait_for_pool(c, 'available', [])
        upgrade_offline(c)
        mnt = c.mount('tank', 'home', '--disable-caching')
        wrong = {name: len(got) for name, data in files.items() if (got := outcome((mnt / name).read_bytes)) not in (data, 'EIO')}
        expect_right(not wrong, f'lost files give no error, and have these sizes: {wrong}')


@pytest.mark.known_defect('intercepted-call-takes-a-mapping-error')
@pytest.mark.parametrize('old', ['library', 'dfuse'])
def test_fsync_reports_a_lost_page_after_an_intercepted_write_with_release_3(monkeypatch, old):
    """The servers are old too. New ones refuse the old library beside a new mount, so it would intercept nothing."""
    size = 128 << 20  # more than the pool holds
    with Cluster(targets=1, disk='256MiB') as c:
        c.env.update(OLD_RELEASE)
        c.up().pool(size='100MB')
        c.cont()
        path = c.mount(env=OLD_RELEASE if old == 'dfuse' else THIS_RELEASE) / 'file'
        write_synced(path, b'older')
        os.truncate(path, size)
        if old == 'library':
            monkeypatch.setattr(cluster, 'build', pathlib.Path(OLD).parent)  # intercepted() takes the library from there
        with intercepted(c, path) as call:
            assert call('os.pread(fd, 5, 0)') == "b'older'"
            assert call(f'(mapping := mmap.mmap(fd, 0)).write(os.urandom({size}))') == str(size)
            written, synced = call('os.pwrite(fd, bytes(4096), 0)'), call('os.fsync(fd)')
        assert synced in ('ENOSPC', 'None')
        expect_right(synced == 'ENOSPC', f'the write gives {written}, and fsync succeeds')


@pytest.mark.known_defect('old-copy-forgets-a-punch')
def test_a_truncation_lasts_on_a_host_that_has_caught_up_under_release_3():
    """As test_a_returning_host_does_not_undo_a_truncation_in_a_lost_page, with an upgrade before the page is lost."""
    def exclude(rank):
        c.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', '--force', check=True)

    def reintegrate(rank):
        c.dmg('pool', 'reintegrate', 'tank', f'--ranks={rank}', check=True)
        wait_until('it has caught up', lambda: all_serve(c, 2))

    def lose_pages():
        disk = c.dir / f'disk{leader}'
        flip_bits(disk, [at for mark in (marks[10], marks[15], STRIPE_MAGIC) for at in places_of(disk, mark)])

    leader, outdated, current = range(3)
    with Cluster(engines=3, targets=1, disk='384MiB') as c:
        c.env.update(OLD_RELEASE)
        c.up().pool('tank', '300MB', '--properties=rd_fac:2')
        c.cont('tank', 'home', '--file-oclass=RP_3G1')
        mnt = c.mount('tank', 'home', '--disable-caching')
        marks = write_small_files(mnt)
        right = [(mnt / str(n)).read_bytes()[:3000 if n % 2 else 2999] for n in range(24)]
        exclude(leader)
        for n in range(1, 24, 2):
            write_at(mnt / str(n), 3000, b'appended')
        exclude(outdated)
        for n, data in enumerate(right):
            os.truncate(mnt / str(n), len(data))
        aggregate_now(mnt)
        reintegrate(leader)
        exclude(current)
        c.umount(mnt)
        upgrade_offline(c, lose_pages)
        wait_until('the page is cut out', lambda: 'It has lost some keys' in events(c))
        reintegrate(outdated)
        mnt = c.mount('tank', 'home', '--disable-caching')
        wrong = {n: len(got) for n, data in enumerate(right) if (got := outcome((mnt / str(n)).read_bytes)) not in (data, 'EIO')}
        expect_right(not wrong, f'truncated files have these sizes again: {wrong}')


# It prints the ID of a key-value store. For each line of its input, it takes the next step. A transaction reads from the leader.
WRITE_AND_ROLL_BACK = """import ctypes, sys
from ctypes import byref, c_uint64
sys.path.insert(0, sys.argv[1])
from tree_oracle import Libdfs
class Oid(ctypes.Structure):
    _fields_ = ('lo', c_uint64), ('hi', c_uint64)
fs, oid, value = Libdfs(sys.argv[2], 'tank', 'home'), Oid(1000000), ctypes.create_string_buffer(3)
lib, (coh, kv, tx, epoch, none) = fs.lib, (c_uint64() for _ in range(5))
fs.call('dfs_cont_get', byref(coh))
assert lib.daos_obj_generate_oid2(coh, byref(oid), 8, lib.daos_oclass_name2id(b'RP_2G1'), 0, 0) == 0  # DAOS_OT_KV_HASHED
assert lib.daos_kv_open(coh, oid, 4, byref(kv), None) == 0  # DAOS_OO_RW
assert lib.daos_kv_put(kv, none, none, b'key', c_uint64(3), b'old', None) == 0
assert lib.daos_cont_create_snap(coh, byref(epoch), None, None) == 0
input(f'{oid.hi}.{oid.lo}\\n')
assert lib.daos_kv_put(kv, none, none, b'key', c_uint64(3), b'new', None) == 0
input('\\n')
assert lib.daos_cont_rollback(coh, epoch, None) == 0
assert lib.daos_tx_open(coh, byref(tx), none, None) == 0
assert lib.daos_kv_get(kv, tx, none, b'key', byref(c_uint64(3)), value, None) == 0
print(value.raw.decode())
"""
# If the packets were only dropped, the rollback would wait for this host until its leases have ended.
REFUSE_PEERS = f"""table ip fault {{
    chain input {{
        type filter hook input priority 0;
        iifname eth0 ip saddr != {CLIENTS} meta l4proto tcp reject with tcp reset
    }}
}}
"""


def read_after_a_rollback():
    """The leader of the value is cut off from its peers. Its leases last for 3 s after the write. No signed system has shown the race."""
    def step():
        print(file=client.stdin, flush=True)
        return client.stdout.readline().strip()

    with Releases(replicas=1, disk='256MiB', security='none') as c:
        pool_led_by_rank_0(c)
        c.cont()
        command = sys.executable, '-c', WRITE_AND_ROLL_BACK, cluster.top / 'tests/system', cluster.build / 'src/dfs/libdaos.so.2'
        with subprocess.Popen(command, env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            layout = c.daos('-j', 'object', 'query', 'tank', 'home', client.stdout.readline().strip(), check=True).json['response']
            rank = layout['shards'][0]['replicas'][0]['rank']
            assert rank != 0, 'the store needs another ID'
            host = next(i for i in range(3) if c.rank_of(i) == rank)
            step()
            c.run(*c.on_host(host), 'nft', '-f', '-', input=REFUSE_PEERS, check=True)
            c.dmg('pool', 'exclude', 'tank', f'--ranks={rank}', check=True)
            return step()


@pytest.mark.known_defect('upgrade-shows-rolled-back-data')
def test_no_read_shows_what_engines_of_release_3_have_rolled_back():
    for _ in attempts():
        got = read_after_a_rollback()
        assert got in ('old', 'new')
        expect_right(got == 'old', 'a read after the rollback gives the discarded value')
