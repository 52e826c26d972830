#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""More metadata than memory: 20 million keys with values of 64 bytes in 1 GiB. One round, which takes half an hour and 16 GB of the
disk. COLD_BENCH=store or engine runs one half; COLD_KEYS=N takes another number of keys. docs/reference/performance.md"""
import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import time
import typing

from limited import Limited
from measure import record
import cluster

KEYS = int(os.environ.get('COLD_KEYS', '20000000'))
PART = KEYS // 20
MEMORY = 1 << 30
HEAP = 512 * KEYS // (1 << 20) + 512


def lines(program: str, *args: object, **options: typing.Any) -> list[typing.Any]:
    done = subprocess.run([cluster.build / program, *map(str, args)], check=True, stdout=subprocess.PIPE, timeout=7200, **options)
    return [json.loads(line) for line in done.stdout.splitlines()]


def store(out: str, group: Limited) -> None:
    print('  settings: one target alone. All but the last twentieth is put in without waiting; the rest durably, 16 in flight; then\n'
          '  as many are read at random, twice, and the second time counts. rocksdb: 16 threads, see bench/kv_bench.c. device: 4 KiB,\n'
          '  16 in flight, before and after the reads.', flush=True)
    with tempfile.TemporaryDirectory(dir=cluster.build) as name, group.inside():
        work = pathlib.Path(name)
        perf = ('src/tools/vos_perf', '--json', '--path', work / 'dev', '--keep', '-s', 64, '-M', f'{HEAP}M', '-D', '64M', '-i', 16)
        raw = ('bench/raw_bench', 'read', work / 'raw', 4096, 16, PART // 2, 0)
        lines(*perf, '-n', KEYS - PART, '-P', 'update')
        insert = lines(*perf, '--existing', '-n', KEYS, '--first', KEYS - PART, '--durable', '-P', 'update')[-1]['rate']
        device = [lines(*raw)[0]['rate']]
        read = lines(*perf, '--existing', '-n', KEYS, '--fetches', PART, '-P', 'fetch,fetch')[-1]['rate']
        device.append(lines(*raw)[0]['rate'])
        (work / 'dev').unlink()
        rocksdb = lines('bench/kv_bench', 'rocksdb', work / 'rocksdb', KEYS, 64, 'cold')[0]
    record(out, 'vos.cold.insert.rocksdb', '1/s', [insert], [rocksdb['update']], '>= 1')
    record(out, 'vos.cold.read.rocksdb', '1/s', [read], [rocksdb['fetch']], '>= 1')
    record(out, 'vos.cold.read.device', '1/s', [read], device, '>= 0.5')


def client(system: cluster.BareCluster, *args: object) -> float:
    return float(lines('bench/cold_bench', 'tank', 'cold', *args, env=system.env)[0]['rate'])


def restart_s(system: cluster.BareCluster) -> float:
    """From a kill in the middle of inserts until a new client has read a value."""
    command = [str(cluster.build / 'bench/cold_bench'), 'tank', 'cold', 'put', '64', str(KEYS), str(2 * KEYS)]
    with subprocess.Popen(command, env=system.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as writer:
        time.sleep(8)  # most of the time between two checkpoints
        os.kill(system.engine_pid(), signal.SIGKILL)
        begin = time.monotonic()
        writer.kill()
    while system.run(cluster.build / 'bench/cold_bench', 'tank', 'cold', 'pick', 1, 1, KEYS).rc != 0:  # refused while it is down
        assert time.monotonic() < begin + 60, system.logs()
    return time.monotonic() - begin


def engine(out: str, group: Limited) -> None:
    print('  settings: a server and its engine of one target have that memory; a client on the same machine, over TCP. The first and\n'
          '  the last twentieth are inserted 16 in flight, those between 256. After the kill every value is read and compared.', flush=True)
    with cluster.BareCluster(targets=1, disk=f'{HEAP + 2048}MiB') as system:
        with group.inside():
            system.up()
        system.dmg('pool', 'create', 'tank', '--scm-size', f'{HEAP}MiB', '--nvme-size', '64MiB', check=True)
        system.daos('cont', 'create', 'tank', 'cold', check=True)
        first = client(system, 'put', 16, 0, PART)
        client(system, 'put', 256, PART, KEYS - PART)
        last = client(system, 'put', 16, KEYS - PART, KEYS)
        record(out, 'vos.cold.engine.last_inserts', 's', [PART / last], [PART / first], '<= 2.5')
        record(out, 'vos.cold.engine.read', '1/s', [client(system, 'pick', 16, PART // 2, KEYS)], [0], 'reported')
        assert system.join_nr() == [1], 'the engine was restarted'
        record(out, 'vos.cold.engine.restart', 's', [restart_s(system)], [2], '<= 1')
        record(out, 'vos.cold.engine.read_all', '1/s', [client(system, 'get', 256, 0, KEYS)], [0], 'reported')
        assert system.join_nr() == [2], 'the engine was restarted again'


def main() -> None:
    cluster.isolate()
    try:
        group = Limited(MEMORY)
    except OSError as error:
        print(f'cold: left out, since no control group can be made ({error})')
        return
    with group:
        if os.environ.get('COLD_BENCH') != 'engine':
            store(sys.argv[1], group)
        if os.environ.get('COLD_BENCH') != 'store':
            engine(sys.argv[1], group)


main()
