# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Erasure-coded files survive the loss of engines, and take the space that their class says. EC_TEST_MIB: how much is written."""
import json
import mmap
import os
import pathlib
import random
import typing

import pytest
from cluster import Cluster, store, wait_until

os.environ['DAOS_REBUILD_AFTER'] = '1'
MIB = 1 << 20
FILE_BYTES = 8 * MIB + 12345
FILES = int(os.environ.get('EC_TEST_MIB', '48')) // 8


def query(c: Cluster) -> typing.Any:
    return json.loads(c.dmg('-j', 'pool', 'query', 'tank', check=True).out)['response']


def used(c: Cluster) -> int:
    return sum(tier['total'] - tier['free'] for tier in query(c)['tier_stats'])


def wait_rebuilt(c: Cluster, disabled: list[int]) -> None:
    def rebuilt() -> bool:
        pool = query(c)
        return pool['disabled_ranks'] == disabled and pool['rebuild']['state'] == 'done' and pool['state'] != 'Degraded'
    wait_until('other ranks have all cells', rebuilt, 240)


def content(n: int) -> bytes:
    return random.Random(n).randbytes(FILE_BYTES)


def write(m: pathlib.Path, numbers: range) -> None:
    for n in numbers:
        with mmap.mmap(-1, FILE_BYTES) as pages:  # else the kernel cuts writes inside of stripes, which are folded much later
            pages[:] = content(n)
            (m / f'file{n}').write_bytes(pages)
    store(m)


def check(m: pathlib.Path, number: int) -> None:
    for n in range(number):
        assert (m / f'file{n}').read_bytes() == content(n), n


@pytest.mark.quick
def test_files_survive_an_engine_in_half_as_much_again() -> None:
    with Cluster(engines=4, targets=2, disk='2GiB') as c:
        c.up()
        c.pool('tank', '6400MB', '--properties=rd_fac:1')
        c.cont('tank', 'home', '--file-oclass=EC_2P1GX')
        m = c.mount('tank', 'home', '--disable-caching')
        before = used(c)
        write(m, range(FILES // 2))
        factor = (used(c) - before) / (FILES // 2 * FILE_BYTES)
        assert 1.4 < factor <= 1.6, factor
        c.lose(1)
        check(m, FILES // 2)
        write(m, range(FILES // 2, FILES))
        check(m, FILES)
        wait_rebuilt(c, [1])
        check(m, FILES)
        after = (used(c) - before * 3 // 4) / (FILES * FILE_BYTES)
        print(f'# space for a byte: {factor:.3f}, after rebuilding {after:.3f}')
        assert after <= 1.6, after
        assert not query(c)['rebuild']['reduced']
        assert not c.daos('-j', 'container', 'check', 'tank', 'home', check=True).json['response']['inconsistent']
        refused = c.dmg('pool', 'drain', 'tank', '--ranks=2')
        assert refused.rc == 1 and 'erasure-coded' in refused.err, refused
        c.lose(3)  # what was rebuilt is needed
        check(m, FILES)
        wait_until('copies are whole again', lambda: query(c)['disabled_ranks'] == [1, 3] and query(c)['state'] == 'Ready', 240)
        health = c.dmg('pool', 'query', 'tank', '--health-only', check=True).out
        assert 'Data redundancy: reduced' in health and 'need 3 nodes, and 2 are left: they survive the loss of 0 more' in health, health
        assert c.daos('-j', 'container', 'query', 'tank', 'home', check=True).json['response']['file_cells_lacking'] == 1


def test_an_exclusion_is_refused_after_which_no_rank_could_come_back() -> None:
    with Cluster(engines=6, targets=1, disk='1GiB') as c:
        c.up()
        c.pool('tank', '3GB', '--properties=rd_fac:2')
        c.cont('tank', 'home', '--file-oclass=EC_4P2G1')
        m = c.mount('tank', 'home', '--disable-caching')
        write(m, range(1))
        c.dmg('pool', 'exclude', 'tank', '--ranks=4,5', check=True)
        wait_until('copies are whole again', lambda: query(c)['rebuild']['state'] == 'done' and query(c)['state'] == 'Ready', 240)
        c.dmg('pool', 'exclude', 'tank', '--ranks=3', check=True)
        refused = c.dmg('pool', 'exclude', 'tank', '--ranks=2')
        assert refused.rc != 0 and '--force' in refused.err, refused
        wait_until('the replicated objects are rebuilt', lambda: query(c)['rebuild']['state'] == 'done', 240)
        refused = c.dmg('pool', 'exclude', 'tank', '--ranks=2')
        assert refused.rc != 0 and '--force' in refused.err, refused
        c.dmg('pool', 'reintegrate', 'tank', '--ranks=3', check=True)
        wait_until('the rank is back', lambda: query(c)['disabled_ranks'] == [4, 5] and query(c)['state'] == 'Ready', 240)
        check(m, 1)


class Racks(Cluster):
    def server_config(self, i: int) -> str:
        return f'fault_path: /rack{i % 2}/host{i}\n' + super().server_config(i)


def test_new_file_systems_choose_erasure_code_where_there_is_room() -> None:
    with Racks(engines=5, targets=1, disk='1GiB') as c:
        c.up()
        c.pool('tank', '3GB', '--properties=rd_fac:1,perf_domain:group,ec_pda:2')
        for label, more, name, chunk in (('plain', [], 'EC_2P1G', MIB), ('wide', ['--properties=ec_cell_sz:768KiB'], 'EC_2P1G', 1536 << 10),
                                         ('sealed', ['--properties=cksum:crc32,compression:lz4'], 'EC_2P1G', MIB),
                                         ('named', ['--file-oclass=RP_2GX'], 'RP_2G', MIB), ('once', ['--properties=rd_fac:0'], 'S', MIB)):
            c.cont('tank', label, *more)
            got = c.daos('-j', 'container', 'query', 'tank', label, check=True).json['response']
            assert got['file_object_class'].startswith(name) and got['chunk_size'] == chunk, got
        racks = {m['rank']: m['fault_domain'].split('/')[1] for m in c.dmg('-j', 'system', 'query', check=True).json['response']['members']}
        for n in range(1, 9):
            layout = c.daos('-j', 'object', 'query', 'tank', 'plain', f'{32 << 48 | 1 << 32}.{n}', check=True).json['response']
            first, second, third = (racks[member['rank']] for member in layout['shards'][0]['replicas'])
            assert first == second != third, layout
        assert c.dmg('pool', 'set-prop', 'tank', 'ec_pda:1').rc != 0
        c.cont('tank', 'same', '--properties=ec_pda:2')
        other = c.daos('container', 'create', 'tank', 'other', '--properties=ec_pda:1')
        assert other.rc != 0 and 'DER_NOTSUPPORTED' in other.out + other.err, other
