# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Appends that cross the border of a chunk, by several mounts."""
import concurrent.futures, os
import pytest
import cluster
from cluster import Cluster, daemon_of, wait_until
from defects import paused
from test_mount_handover import daemon_kill, needs_resend
from test_mount_restart import Supervised

RECORD_BYTES = 900_001


@cluster.shared
def system():
    c = Cluster(engines=3, disk='400MiB').up()
    c.pool('tank', '600MB')
    return c


def append(path, letter, nr):
    with open(path, 'ab', buffering=0) as file:
        for _ in range(nr):
            assert file.write(letter * RECORD_BYTES) == RECORD_BYTES


@pytest.mark.parametrize('name, options', [('coded', ['--file-oclass', 'EC_2P1GX', '--properties', 'rd_fac:1']),
                                           ('sealed', ['--properties', 'rd_fac:1,cksum:crc32,compression:lz4'])])
def test_a_paused_append_stays_in_one_piece(name, options):
    """One mount appends while the other one is stopped in the middle of its appends. Then both go on."""
    c = system()
    c.daos('cont', 'create', 'tank', name, '--type', 'POSIX', *options, check=True)
    one, two = (c.mount('tank', name, name=f'{name}{i}') for i in range(2))
    daemon = daemon_of(one)
    append(two / 'log', b'b', 1)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        slow = pool.submit(append, one / 'log', b'a', 12)
        while not slow.done() and (two / 'log').stat().st_size == RECORD_BYTES:
            pass
        with paused(daemon):
            append(two / 'log', b'b', 1)
        append(two / 'log', b'b', 6)
        slow.result()
    data = (two / 'log').read_bytes()
    letters = data[::RECORD_BYTES]
    is_whole = data == b''.join(bytes([letter]) * RECORD_BYTES for letter in letters)
    assert is_whole and bytes(sorted(letters)) == b'a' * 12 + b'b' * 8


@needs_resend
@pytest.mark.parametrize('name, options', [('parity', ['--file-oclass', 'EC_2P1GX', '--properties', 'rd_fac:1']),
                                           ('secret', ['--properties', 'rd_fac:1,encryption:aes-gcm256'])])
def test_receipts_decide_appends_after_a_crash(name, options, monkeypatch):
    def work():
        with open(m.mnt / 'log', 'ab', buffering=0) as file:
            while is_running:
                record = bytes([len(records) % 256]) * (RECORD_BYTES if len(records) < 3 else 1001)
                assert file.write(record) == len(record)
                records.append(record)

    c, records, is_running = system(), [], True
    (c.dir / 'key').touch(0o600)
    (c.dir / 'key').write_text(os.urandom(32).hex())
    monkeypatch.setitem(c.env, 'DAOS_KEY_FILE', str(c.dir / 'key'))
    c.daos('cont', 'create', 'tank', name, '--type', 'POSIX', *options, check=True)
    with Supervised(c, name, 'tank', name, '-t', '2') as m, concurrent.futures.ThreadPoolExecutor(1) as pool:
        job = pool.submit(work)
        try:
            for _ in range(4):
                nr = len(records)
                wait_until('it appends', lambda: len(records) > nr + 1 or job.done())
                daemon_kill(m)
        finally:
            is_running = False
        job.result()
        is_whole = (m.mnt / 'log').read_bytes() == b''.join(records)
        assert is_whole
        for size in (1 << 20, 5, 0):  # the receipts are no data
            os.truncate(m.mnt / 'log', size)
            m.crash()
            assert (m.mnt / 'log').stat().st_size == size
