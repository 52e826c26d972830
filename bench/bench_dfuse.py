#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Rows local.*, gluster.* and cephfs.* compare a mount with the local disk and with those systems, on the workloads of
file_workloads.py. They need root, and are the only rows by default.

Rows dfuse.* compare it with a FUSE pass-through (libfuse's own example, compiled from Debian's package, on /dev/fuse) over the file
system that holds the storage: the same commands on both mounts. Sequential I/O goes through the page cache and ends with a sync; random
I/O goes past the kernel's cache of the mount, one at a time, writes durable; caches are dropped between. The pass-through cannot take
O_DIRECT writes, so its random I/O is on a second mount without caching (of FUSE; below it the local file system has its own).
Rows that end in _device compare with O_DIRECT on the local file system instead.

Rows pil4dfs.* compare programs with libpil4dfs and without, on one mount.

Rows bound.* say what FUSE leaves of the goals, without dfuse: the pass-through with O_DIRECT against the device, and the
pass-through over tmpfs against the one over the disk.

PARTS=local,gluster,cephfs,data,names,tree,pil4dfs,bound chooses among the rows. OPTIONS gives mount options, such as dirsync.
dfuse uses io_uring if root can let the kernel offer it, unless FUSE_URING=N."""
import contextlib, json, os, pathlib, resource, shutil, sys, time
from collections.abc import Iterator
from measure import ROUNDS, compare, file_unit, record
import cluster
import file_workloads
from others import CephFS, Gluster

cluster.isolate()
FILES = 2000
LEASE_ENDS_S = 4
PARTS = os.environ.get('PARTS', 'local,gluster,cephfs').split(',')
URING = os.environ.get('FUSE_URING', 'Y') if os.access(cluster.URING_SWITCH, os.W_OK) else None
# The pass-through keeps a descriptor for each file. Where it may not have enough, the tree is a part of /usr/include.
FD_NR = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (FD_NR, FD_NR))
TREE = '/usr/include' if sum(1 for _ in pathlib.Path('/usr/include').rglob('*')) + 2 * FILES < FD_NR else '/usr/include/linux'
GOALS = {'seqwrite1m': '>=0.9', 'seqread1m': '>=1', 'randread4k': '>=1', 'randread4k_device': '>=0.65', 'randwrite4k_device': '>=0.8',
         'create': '>=1', 'stat': '>=1', 'unlink': '>=1', 'create8': '>=1.5', 'stat8': '>=1.5', 'unlink8': '>=1.5',
         'copy_tree': '<=1.2', 'remove_tree': '<=1.2'}
OPTIONS = os.environ.get('OPTIONS', 'rw')
AIMS = {'unpack': '<=1.5', 'list_cold': '<=2', 'read_tree_cold': '<=2', 'read_tree_again': '<=2', 'read_snapshot_again': '<=1.3',
        'python_start': '<=1.2', 'sqlite_commits': '<=3'}


def fio(c, mnt, name, *args):
    r = c.run('fio', '--output-format=json', f'--name={name}', f'--directory={mnt}', '--filename=fio', '--size=256m', '--ioengine=psync',
              '--randseed=1', '--allow_mounted_write=1', *args, check=True, timeout=600)
    job = json.loads(r.out[r.out.index('{'):])['jobs'][0]
    side = job['write'] if 'write' in args[0] else job['read']
    return side['bw_bytes'] / 1048576, side['iops']


def drop_caches(what='3'):
    try:
        pathlib.Path('/proc/sys/vm/drop_caches').write_text(what)
    except OSError:
        pass


def random_rate(c: cluster.BareCluster, dir: pathlib.Path, *options: str) -> float:
    return float(fio(c, dir, 'random', *options, '--bs=4k', '--time_based', '--runtime=1')[1])


def random_io(c, dir, *direct):
    """Reads, and durable writes, a second."""
    return random_rate(c, dir, '--rw=randread', *direct), random_rate(c, dir, '--rw=randwrite', '--sync=dsync', *direct)


def data(c, mnt, uncached, local):
    """@local: below the pass-through; None for dfuse."""
    out = {'seqwrite1m': fio(c, mnt, 'sw', '--rw=write', '--bs=1m', '--end_fsync=1')[0]}
    drop_caches()
    out['seqread1m'] = fio(c, mnt, 'sr', '--rw=read', '--bs=1m')[0]
    out['randread4k'], out['randwrite4k'] = plain = random_io(c, uncached, *([] if local else ['--direct=1']))
    out['randread4k_device'], out['randwrite4k_device'] = random_io(c, local, '--direct=1') if local else plain
    os.unlink(f'{mnt}/fio')
    return out


def names(c, mnt, jobs=(('', 1), ('8', 8))):
    out = {}
    for suffix, job_nr in jobs:
        for call in ('create', 'stat', 'unlink'):
            if call == 'stat':
                drop_caches('2')
            r = c.run(sys.executable, cluster.top / 'bench/name_calls.py', call, mnt, job_nr, FILES // job_nr, check=True)
            out[call + suffix] = float(r.out)
    return out


def tree(c, mnt):
    c.run('tar', '-cf', '/dev/zero', TREE, check=True)  # into memory
    out = {}
    for name, command, top in (('copy_tree', ['cp', '-r', TREE], 'include'), ('remove_tree', ['rm', '-r'], 'include'),
                               ('archive_tree', ['cp', '-a', TREE], 'archive'), ('chmod_tree', ['chmod', '-R', 'g+w'], 'archive')):
        if name == 'chmod_tree':
            time.sleep(LEASE_ENDS_S)  # the files are old
        begin = time.monotonic()
        c.run(*command, mnt / top, check=True, timeout=600)
        out[name] = (time.monotonic() - begin) * 1000
    shutil.rmtree(mnt / 'archive')
    return out


def measure(c, mnt, uncached, local=None):
    parts = {'data': lambda: data(c, mnt, uncached, local), 'names': lambda: names(c, mnt), 'tree': lambda: tree(c, mnt)}
    return {name: value for part in PARTS if part in parts for name, value in parts[part]().items()}


def preloaded(c, mnt, library):
    c.env.update(LD_PRELOAD=str(library), D_IL_NO_BYPASS='1')
    out = names(c, mnt, [('', 1)])
    out['randread4k'] = fio(c, mnt, 'rr', '--rw=randread', '--bs=4k', '--time_based', '--ramp_time=1', '--runtime=1', '--direct=1')[1]
    begin = time.monotonic()
    c.run('sh', '-c', 'for i in $(seq 100); do /bin/true; done', check=True)
    out['start'] = (time.monotonic() - begin) * 1e6 / 100
    c.env['LD_PRELOAD'] = ''
    return out


@contextlib.contextmanager
def passed_through(c: cluster.BareCluster, back: pathlib.Path) -> Iterator[tuple[pathlib.Path, pathlib.Path]]:
    """Two mounts of a new folder: the usual one, and one without caching."""
    mounts = c.dir / 'ref', c.dir / 'ref-uncached'
    back.mkdir()
    for dir, more in zip(mounts, ('', ',cache=never')):
        dir.mkdir(exist_ok=True)
        c.run(c.dir / 'passthrough', '-o', f'source={back}{more}', dir, check=True)
        c.mounts.append(dir)
    yield mounts
    for dir in mounts:
        c.umount(dir)
    shutil.rmtree(back)


def bounds(c: cluster.BareCluster, through_fuse: bool) -> dict[str, float]:
    back = c.dir / 'back'
    with passed_through(c, back) as (_, uncached):
        fio(c, back, 'sw', '--rw=write', '--bs=1m', '--end_fsync=1', '--direct=1')
        dir, direct_writes = (uncached, []) if through_fuse else (back, ['--direct=1'])
        out = {'randread4k_device': random_rate(c, dir, '--rw=randread', '--direct=1'),
               'randwrite4k_device': random_rate(c, dir, '--rw=randwrite', '--sync=dsync', *direct_writes)}
    with passed_through(c, c.dir / 'memory/back' if through_fuse else back) as (mnt, _):
        return {**out, **names(c, mnt, [('8', 8)])}


def ours_round(c: cluster.BareCluster, work: file_workloads.Workloads) -> dict[str, float]:
    def snapshot_mount() -> pathlib.Path:
        c.daos('container', 'create-snap', 'tank', 'home', '--snap', 'tree', check=True)
        return c.mount('tank', 'home', '--snap', 'tree', name='snapshot', io_uring=URING)

    figures = work.run(lambda: c.mount('tank', 'home', '-o', OPTIONS, name='ours', io_uring=URING), c.umount, snapshot_mount)
    c.daos('container', 'destroy-snap', 'tank', 'home', '--snap', 'tree', check=True)
    return figures


def versus(c: cluster.BareCluster, out: str) -> None:
    """Runs all systems in turn in each round, because the speed of the machine drifts."""
    work, mnt, local = file_workloads.Workloads(c.dir / 'tree.tar'), c.dir / 'other', c.dir / 'local'
    mnt.mkdir()
    local.mkdir()
    with contextlib.ExitStack() as stack:
        mounters = {'local': lambda mnt: c.run('mount', '--bind', local, mnt, check=True)} if 'local' in PARTS else {}
        for name, system in (('gluster', Gluster), ('cephfs', CephFS)):
            if name in PARTS:
                print(f'  settings of {name}: {system.SETTINGS}')
                mounters[name] = stack.enter_context(system(c.dir / name)).mount
        rounds: dict[str, list[dict[str, float]]] = {name: [] for name in ('ours', *mounters)}
        for _ in range(ROUNDS):
            rounds['ours'].append(ours_round(c, work))
            for name, mount in mounters.items():
                rounds[name].append(work.run(lambda: (mount(mnt), mnt)[1], lambda mnt: c.run('umount', mnt, check=True)))
    for name in mounters:
        for row in rounds['ours'][0]:
            unit = file_workloads.unit_of(row)
            goal = AIMS.get(row, '') if name == 'local' else '<=1' if unit == 'ms' else '>=1'
            theirs = [figures.get(row, figures['read_tree_again']) for figures in rounds[name]]  # only ours has a snapshot
            record(out, f'{name}.{row}', unit, [figures[row] for figures in rounds['ours']], theirs, goal)


with cluster.BareCluster(disk='6GiB') as c:
    c.up()
    c.pool('tank', '5GB', '--tier-ratio', '30')
    c.cont()
    src = '/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c'
    flags = c.run('pkg-config', '--cflags', '--libs', 'fuse3', check=True).out.split()
    c.run('gcc', '-O2', '-D_GNU_SOURCE', '-DFUSE_USE_VERSION=34', '-DHAVE_POSIX_FALLOCATE', src, '-o', c.dir / 'passthrough', *flags, check=True)

    def ours(n, what=lambda m: measure(c, m, m)):
        m = c.mount('tank', 'home', '-o', OPTIONS, name=f'ours{n}', io_uring=URING)
        out = what(m)
        c.umount(m)
        return out

    def reference(n):
        with passed_through(c, c.dir / 'back') as (m, uncached):
            return measure(c, m, uncached, c.dir / 'back')

    if {'local', 'gluster', 'cephfs'} & set(PARTS):
        if not os.access('/proc/sys/vm/drop_caches', os.W_OK):
            sys.exit('bench_dfuse.py: comparing file systems needs root; PARTS=data,names,tree runs without')
        versus(c, sys.argv[1])
    if {'data', 'names', 'tree'} & set(PARTS):
        compare(sys.argv[1], 'dfuse', lambda name: 'ms' if name.endswith('_tree') else file_unit(name), ours, reference, GOALS)
    if 'bound' in PARTS:
        (c.dir / 'memory').mkdir()
        c.run('mount', '-t', 'tmpfs', 'memory', c.dir / 'memory', check=True)
        compare(sys.argv[1], 'bound', file_unit, lambda n: bounds(c, True), lambda n: bounds(c, False))
        c.run('umount', c.dir / 'memory', check=True)
    if 'pil4dfs' in PARTS:
        m, library = c.mount(io_uring=URING), cluster.build.resolve() / 'src/intercept/libpil4dfs.so'
        compare(sys.argv[1], 'pil4dfs', lambda name: 'us' if name == 'start' else '1/s', lambda n: preloaded(c, m, library),
                lambda n: preloaded(c, m, ''), {'stat': '>=3', 'create': '>=1.4', 'randread4k': '>=1.2'})
