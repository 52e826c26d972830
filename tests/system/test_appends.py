# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Appends that cross the border of a chunk, by several mounts."""
import concurrent.futures
import pytest
import cluster
from cluster import Cluster, daemon_of
from defects import paused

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
