#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""PUT and GET of 4 KiB and 1 MiB with 1 and 16 connections: daos_s3 beside MinIO and SeaweedFS, where these are on the PATH.

Each system has one server, one replica, default settings and the same disk. wrk sends presigned requests. ROUNDS and DURATION, in
seconds, set how often and how long each row is measured. PEERS limits the other systems, as in PEERS=minio or PEERS=none."""
import contextlib
import dataclasses
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import sys
import time
from collections.abc import Iterator

import measure
import cluster

cluster.isolate()
from others import Programs  # noqa: E402
from s3_clients import Boto  # noqa: E402

DURATION = int(os.environ.get('DURATION', '2'))
SIZES = {'4k': (4096, 3000), '1m': (1 << 20, 100)}  # the bytes of an object, and the number of keys that are written in turn
CONNECTIONS = (1, 16)
PEER_KEYS = ('k' * 20, 's' * 40)
WRK_SCRIPT = '''urls = {{{urls}}}
body = {body}
i = 0
function request()
  i = i + 1
  return wrk.format("{method}", urls[i % #urls + 1], nil, body)
end
'''


@contextlib.contextmanager
def start_daos(folder: pathlib.Path) -> Iterator[Boto]:
    with cluster.BareCluster(disk='12GiB') as c:
        c.up()
        c.pool(size='90%')
        keys = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'bench', check=True).json['response']
        p = c.start('web', 'daos_s3', 'start', 'tank', '--port', 0)
        cluster.wait_until('the gateway listens', lambda: ' is at ' in c.console('web') or p.poll() is not None)
        yield Boto(c.console('web').split(' is at ')[1].split()[0], keys['access_key'], keys['secret_key'], folder)


@contextlib.contextmanager
def start_minio(folder: pathlib.Path) -> Iterator[Boto]:
    with Programs(folder) as programs:
        programs.start('env', f'HOME={folder}', 'MINIO_UPDATE=off', 'MINIO_BROWSER=off', f'MINIO_ROOT_USER={PEER_KEYS[0]}',
                       f'MINIO_ROOT_PASSWORD={PEER_KEYS[1]}', 'minio', 'server', '--address', '127.0.0.1:9100', folder / 'data')
        yield Boto('http://127.0.0.1:9100', *PEER_KEYS, folder)


@contextlib.contextmanager
def start_seaweedfs(folder: pathlib.Path) -> Iterator[Boto]:
    with Programs(folder) as programs:
        (folder / 'data').mkdir()
        programs.start('env', f'AWS_ACCESS_KEY_ID={PEER_KEYS[0]}', f'AWS_SECRET_ACCESS_KEY={PEER_KEYS[1]}', 'weed', 'server',
                       '-ip', '127.0.0.1', '-ip.bind', '127.0.0.1', '-dir', folder / 'data', '-filer', '-s3', '-volume.max', 60,
                       '-master.volumeSizeLimitMB', 1024)
        yield Boto('http://127.0.0.1:8333', *PEER_KEYS, folder)


PEERS = {'minio': ('minio', start_minio), 'seaweedfs': ('weed', start_seaweedfs)}


def make_bucket(client: Boto, bucket: str) -> None:
    """A system that has just started refuses connections, and then writes, for a while."""
    deadline = time.monotonic() + 120
    while True:
        try:
            if bucket not in client.buckets():
                client.make_bucket(bucket)
            client.call('put_object', Bucket=bucket, Key='ready', Body=b'x' * 4096)
            return
        except Exception:  # botocore's errors have no common base with ours
            if time.monotonic() > deadline:
                raise
            time.sleep(0.3)


@dataclasses.dataclass
class Workload:
    client: Boto
    bucket: str
    script: pathlib.Path

    def prepare(self, method: str, keys: list[str], size: int) -> None:
        operation, url = f'{method.lower()}_object', self.client.s3.meta.endpoint_url
        urls = (self.client.s3.generate_presigned_url(operation, {'Bucket': self.bucket, 'Key': key}) for key in keys)
        self.script.write_text(WRK_SCRIPT.format(urls=','.join(f'"{one[len(url):]}"' for one in urls), method=method,
                                                 body=f'string.rep("x", {size})' if method == 'PUT' else 'nil'))

    def rate(self, connections: int) -> float:
        """Requests per second that succeeded."""
        command = ['wrk', '-t1', f'-c{connections}', f'-d{DURATION}', '--timeout', '10', '-s', str(self.script)]
        out = subprocess.run([*command, self.client.s3.meta.endpoint_url], check=True, text=True, capture_output=True).stdout
        found = [re.search(pattern, out) for pattern in (r'Requests/sec: *([\d.]+)', r'(\d+) requests in', r'Non-2xx.*: (\d+)')]
        rate, total, failed = (float(m[1]) if m else 0 for m in found)
        if failed * 50 > total:
            sys.exit(f'more than 2 % of the requests failed:\n{out}')
        return rate * (1 - failed / total) if total else 0


def run_round(work: Workload) -> Iterator[tuple[str, float]]:
    make_bucket(work.client, work.bucket)
    work.prepare('PUT', ['warm-up'], 4096)
    cluster.wait_until('the system takes writes', lambda: work.rate(1) > 0)  # SeaweedFS stalls while it creates a bucket's volumes
    for name, (size, key_nr) in SIZES.items():
        work.prepare('PUT', [f'{name}/{i}' for i in range(key_nr)], size)
        for connections in CONNECTIONS:
            yield f'put{name}_x{connections}', work.rate(connections)
        work.client.call('put_object', Bucket=work.bucket, Key=f'{name}/0', Body=b'x' * size)
        pages = work.client.s3.get_paginator('list_objects_v2').paginate(Bucket=work.bucket, Prefix=f'{name}/')
        work.prepare('GET', [one['Key'] for page in pages for one in page['Contents']], size)  # a slow system has not written all
        for connections in CONNECTIONS:
            yield f'get{name}_x{connections}', work.rate(connections)


def main() -> None:
    wanted = os.environ.get('PEERS', ','.join(PEERS)).split(',')
    systems = {'daos': start_daos} | {name: start for name, (program, start) in PEERS.items() if name in wanted and shutil.which(program)}
    for name in sorted(PEERS.keys() & wanted - systems.keys()):
        print(f's3: {name} is left out, because `{PEERS[name][0]}` is not on the PATH')
    figures: dict[str, dict[str, list[float]]] = {name: {} for name in systems}
    with cluster.BareCluster() as scratch:  # for its directory, which is on the disk that daos uses
        for name, start in systems.items():
            with start(scratch.dir / name) as client:
                for n in range(measure.ROUNDS):
                    for row, rate in run_round(Workload(client, f'round-{n}', scratch.dir / 'wrk.lua')):
                        figures[name].setdefault(row, []).append(rate)
    print(f'{"requests per second":20}' + ''.join(f'{name:>12}' for name in systems))
    for row, ours in figures['daos'].items():
        print(f'{row:20}' + ''.join(f'{statistics.median(rows[row]):12.0f}' for rows in figures.values()))
        for name in list(systems)[1:]:
            measure.record(sys.argv[1], f's3.{row}.{name}', '1/s', ours, figures[name][row], '>= 2' if '4k_x16' in row else '>= 1')


if __name__ == '__main__':
    main()
