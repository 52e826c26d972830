#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What checksums, compression and encryption cost, and what deduplication would save. docs/reference/performance.md"""
import hashlib
import io
import json
import os
import random
import subprocess
import sys
import tarfile
import time
import typing

os.environ.setdefault('ROUNDS', '5')
from measure import ROUNDS, record, top  # noqa: E402
import cluster  # noqa: E402

CONTS = {'plain': 'cksum:off', 'crc32': 'cksum:crc32', 'xts': 'encryption:aes-xts256'}
CHUNK, LEAST = 32768, 4096  # cksum_size and dedup_threshold


def rounds(system: cluster.BareCluster, *args: object) -> dict[str, list[typing.Any]]:
    figures: dict[str, list[typing.Any]] = {}
    for _ in range(ROUNDS):
        for name, value in json.loads(system.run(cluster.build / 'bench/seal_bench', *args, check=True).out).items():
            figures.setdefault(name, []).append(value)
    return figures


def source_files(commit: str) -> list[bytes]:
    packed = subprocess.check_output(['git', 'archive', commit, 'src', 'include', 'docs', 'sim', 'tests/unit', 'tests/system'], cwd=top)
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        return [file.read() for file in map(tar.extractfile, tar) if file is not None]


def dedup(out: str, write_us: list[float]) -> None:
    """Of the last release and this tree. A file's object decides its target, which can only share what it stores itself."""
    files = source_files((top / 'tests/formats/release').read_text().split()[0]) + source_files('HEAD')
    for target_nr in 1, 2, 8:
        rnd, seen, saved = random.Random(1), set(), 0
        for data in files:
            target = rnd.randrange(target_nr)
            for chunk in (data[at:at + CHUNK] for at in range(0, len(data), CHUNK)):
                saved += len(chunk) if len(chunk) >= LEAST and (target, chunk) in seen else 0
                seen.add((target, chunk))
        record(out, f'seal.dedup.saved.{target_nr}', 'KiB', [saved / 1024], [sum(map(len, files)) / 1024])
    begun = time.perf_counter()
    hashlib.sha256(bytes(64 << 20))
    record(out, 'seal.dedup.sha256', 'us', [(time.perf_counter() - begun) * 1e6 / 64], write_us)


def main() -> None:
    out = sys.argv[1]
    cluster.isolate()
    with cluster.BareCluster(targets=1, disk='6GiB') as system:
        system.env['DAOS_KEY_COMMAND'] = f'echo {random.randbytes(32).hex()}'
        text = system.dir / 'text'
        text.write_bytes(b''.join(path.read_bytes() for path in sorted((top / 'src').glob('*/*.c'))))
        for name, pairs in rounds(system, 'memory', text).items():
            record(out, f'seal.memory.{name}', 'MiB/s', [1e6 / us for us, _ in pairs], [1e6 / us for _, us in pairs], '>= 0.7')
        system.up()
        system.pool('tank', '5GB')
        for label, props in CONTS.items():
            system.daos('container', 'create', 'tank', label, '--properties', props, check=True)
        us = rounds(system, 'io', 'tank', *CONTS)
    for kind, label, goal in ('write1m', 'crc32', '<= 1.05'), ('read1m', 'crc32', '<= 1.15'), ('write1m', 'xts', '<= 1.3'), ('read1m', 'xts', ''):
        record(out, f'seal.{kind}.{label}', 'us', us[f'{kind}.{label}'], us[f'{kind}.plain'], goal)
    for kind in 'write4k', 'read4k':  # the reference is a plain one and 3 us
        record(out, f'seal.{kind}.crc32', 'us', us[f'{kind}.crc32'], [plain + 3 for plain in us[f'{kind}.plain']], '<= 1')
    if (top / '.git').exists():
        dedup(out, us['write1m.plain'])


main()
