# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system as a release leaves it on disk: what is in it, how it is written, and how it is compared. All content follows from
names and numbers here, so nothing needs to be kept beside the stored system itself."""
import hashlib, json, os, pathlib, random, stat, subprocess, sys

here = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(here.parent / 'system'))
import cluster  # noqa: E402

attributes = {'purpose': 'comparing formats', 'long': 'x' * 3000}


def data(name: str, size: int) -> bytes:
    """A quarter of it by chance, the rest repeats itself, so that it packs well."""
    piece = random.Random(name).randbytes(min(size, 1 + size // 4, 20000))
    return (piece * (size // max(len(piece), 1) + 1))[:size]


def tree() -> dict[str, tuple]:
    """name: (kind, mode, time, content or target, attributes)"""
    out: dict[str, tuple] = {}
    sizes = (0, 1, 100, 4095, 4096, 4097, 16384, 65537, 1 << 20, (1 << 20) + 3, 3000000)
    for i, size in enumerate(sizes):
        name = f'size {size}'
        out[name] = ('file', 0o644 if i % 2 else 0o600, 1500000000 + i, data(name, size), {'user.nr': str(i).encode()} if i % 3 == 0 else {})
    for d in range(6):
        out[f'dir{d}'] = ('dir', 0o755 if d else 0o700, 1600000000 + d, None, {'user.dir': b'\x00\xff' * d} if d else {})
        for i in range(25):
            name = f'dir{d}/{"é" if i == 3 else "f"}{i}'
            out[name] = ('file', 0o640, 1550000000 + i, data(name, 37 * i), {})
        out[f'dir{d}/deeper'] = ('dir', 0o750, 1610000000 + d, None, {})
        out[f'dir{d}/deeper/{"n" * 200}'] = ('file', 0o444, 1620000000 + d, data(str(d), 5000), {})
    out['link'] = ('link', 0, 0, 'dir1/f7', {})
    out['broken link'] = ('link', 0, 0, '/nowhere/' + 'x' * 300, {})
    return out


def write_tree(top: pathlib.Path) -> None:
    entries = tree()
    for name, (kind, _, _, content, attrs) in entries.items():
        p = top / name
        if kind == 'dir':
            p.mkdir()
        elif kind == 'link':
            p.symlink_to(content)
        else:
            p.write_bytes(content)
        for key, value in attrs.items():
            os.setxattr(p, key, value)
    for name in sorted(entries, key=len, reverse=True):  # what is below first: it changes the times above
        kind, mode, mtime = entries[name][:3]
        if kind != 'link':
            os.chmod(top / name, mode)
            os.utime(top / name, (mtime, mtime))


def differences(top: pathlib.Path) -> list[str]:
    wanted, bad = tree(), []
    there = {str(p.relative_to(top)) for p in top.rglob('*')}
    bad += [f'{name}: missing' for name in sorted(set(wanted) - there)] + [f'{name}: nobody wrote it' for name in sorted(there - set(wanted))]
    for name in sorted(there & set(wanted)):
        kind, mode, mtime, content, attrs = wanted[name]
        p, st = top / name, os.lstat(top / name)
        if kind == 'link':
            if not stat.S_ISLNK(st.st_mode) or os.readlink(p) != content:
                bad.append(f'{name}: is no link to {content}')
            continue
        if (stat.S_IMODE(st.st_mode), int(st.st_mtime)) != (mode, mtime):
            bad.append(f'{name}: mode {stat.S_IMODE(st.st_mode):o}, time {st.st_mtime}; wanted {mode:o}, {mtime}')
        if {k: os.getxattr(p, k) for k in os.listxattr(p) if k.startswith('user.')} != attrs:
            bad.append(f'{name}: other attributes')
        if kind == 'file' and hashlib.sha256(p.read_bytes()).digest() != hashlib.sha256(content).digest():
            bad.append(f'{name}: other content')
    return bad


def objects_program(c: cluster.Cluster) -> pathlib.Path:
    """Built against the headers and the library of the build that is tested."""
    source = json.loads((cluster.build / 'meson-info/meson-info.json').read_text())['directories']['source']
    program, lib = c.dir / 'stored_objects', cluster.build / 'src/dfs'
    c.run('gcc', '-Wall', f'-I{source}/include', here / 'stored_objects.c', '-o', program, f'-L{lib}', '-ldaos', f'-Wl,-rpath,{lib}', check=True)
    return program


def new_cluster(engines: int = 1) -> cluster.Cluster:
    return cluster.BareCluster(engines=engines, disk='256MiB' if engines == 1 else '512MiB', targets=2)


def pack(c: cluster.Cluster, archive: pathlib.Path) -> None:
    names = [f'{kind}{i}' for i in range(c.engines) for kind in ('engine', 'disk')] + [p.name for p in c.dir.glob('backup')]
    for disk in c.dir.glob('disk?'):
        c.run('cp', '--sparse=always', disk, c.dir / 'sparse', check=True)
        (c.dir / 'sparse').rename(disk)
    c.run('tar', '-C', c.dir, '--sparse', '--owner=0', '--group=0', '-I', 'zstd -19 --long=27', '-cf', archive, *names, check=True,
          timeout=600)


def unpack(c: cluster.Cluster, archive: pathlib.Path) -> None:
    subprocess.run(['tar', '-C', c.dir, '--no-same-owner', '-I', 'zstd', '-xf', archive], check=True)
