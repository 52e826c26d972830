#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The time of an update in a container with `history:1h`, beside a container without history.

The two containers take short turns, because the speed of the machine drifts. Half of the updates overwrite a value."""
import contextlib
import os
import subprocess
import sys
import time

from measure import ROUNDS, record
import cluster

NUMBER = int(os.environ.get('HISTORY_NUMBER', '400'))  # small updates in one turn
TURN_NR = 4 * ROUNDS
CONTAINERS = {'on': ('--properties', 'history:1h'), 'off': ()}
# The name of the row, the object class, the bytes of a value, the updates in flight, and the updates in one turn.
CASES = [(f'{size}.{kind[:4]}.{in_flight}', kind, value_bytes, in_flight, NUMBER)
         for size, value_bytes in (('64', 64), ('4k', 4096)) for kind in ('S1', 'RP_2G1') for in_flight in (1, 16)]
CASES += [('1m.RP_2.1', 'RP_2G1', 1 << 20, 1, 8)]


def wait_ready(client: subprocess.Popen[bytes]) -> None:
    if client.stdout is None or client.stdout.readline() != b'ready\n':
        raise RuntimeError('the client has failed')


def command_us(client: subprocess.Popen[bytes], command: str) -> float:
    """Times a command of work_client.c."""
    assert client.stdin is not None
    begin = time.monotonic()
    client.stdin.write(f'{command}\n'.encode())
    wait_ready(client)
    return (time.monotonic() - begin) * 1e6


def main() -> None:
    cluster.isolate()
    with cluster.BareCluster(engines=2, targets=1, disk='3GiB') as system, contextlib.ExitStack() as stack:
        system.up()
        system.pool('tank', '5GB')
        clients = {}
        for label, options in CONTAINERS.items():
            system.daos('container', 'create', 'tank', label, *options, check=True)
            clients[label] = stack.enter_context(subprocess.Popen([cluster.build / 'bench/work_client', 'tank', label], bufsize=0,
                                                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=system.env))
            wait_ready(clients[label])
        for object_id, (name, kind, value_bytes, in_flight, number) in enumerate(CASES, 1):
            times: dict[str, list[float]] = {label: [] for label in clients}
            for turn in range(1 + TURN_NR):  # the first turn makes the connections, and does not count
                command = f'update {kind} {object_id} {value_bytes} {in_flight} {turn * number // 2} {number}'
                for label in sorted(clients, reverse=turn % 2 == 1):
                    times[label].append(command_us(clients[label], command) / number)
            record(sys.argv[1], f'history.{name}', 'us', times['on'][1:], times['off'][1:], '<=1.1')


main()
