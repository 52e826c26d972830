#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A black-box checker. Programs work on two default mounts while hosts, disks and the network fail, and a third mount reads.

Each program keeps a model of what `fsync` has acknowledged. The checker compares the files with the models during the faults, after
them, and once more without one host. A call may fail during a fault, and its file is then left out. No call may return wrong bytes.
No fault destroys more than the pool survives, so the pool must heal after each one without an administrator.

    SEED=1 CHECKER_SECONDS=600 CHECKER_FAULTS=cut_link,old_image python3 tests/system/checker.py

The seed chooses the faults and the calls. Their timing differs from run to run."""
import collections, contextlib, ctypes, os, random, shutil, signal, sys, threading, time, traceback
import cluster
from cluster import wait_until
from hosts import Hosts, sh

SEED = int(os.environ.get('SEED', '1'))
SECONDS = int(os.environ.get('CHECKER_SECONDS', '300'))
HOSTS, FILES, FILE_BYTES_MAX = 4, 12, 3 << 20
CLIENTS = '10.0.0.100'
CLONE_FILES = 0x400

counts = collections.Counter()
violations = []
begun = time.monotonic()


def say(text):
    print(f'{time.monotonic() - begun:6.1f} {text}', flush=True)


def expect(condition, text):
    counts['comparisons'] += 1
    if not condition:
        violations.append(text)
        say(f'WRONG: {text}')


def content_of(path):
    """None: there is no such file."""
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


def expect_content(path, model, when):
    found = content_of(path)
    sizes = ' and '.join('no file' if data is None else f'{len(data)} bytes' for data in (found, model))
    expect(found == model, f'{path} differs from what was acknowledged, {when}: {sizes}')


@contextlib.contextmanager
def synced(path, flags):
    fd = os.open(path, flags, 0o644)
    try:
        yield fd
        os.fsync(fd)
    finally:
        os.close(fd)


def sync_directory(path):
    with synced(path, os.O_RDONLY):
        pass


def write_whole(fd, data):
    if os.write(fd, data) != len(data):
        raise OSError('short write')


# ---- programs ----

class Program(threading.Thread):
    """Takes steps until it is told to end. A step holds the lock, so that a snapshot can be taken between two of them."""

    def __init__(self, name, mount, reader):
        super().__init__(name=name, daemon=True)
        self.mount, self.reader, self.random = mount, reader, random.Random(f'{SEED} {name}')
        self.lock, self.ending, self.serial = threading.Lock(), threading.Event(), 0

    def run(self):
        # Otherwise each command that the main thread starts would inherit this thread's files, and wait for a mount to close them.
        expect(ctypes.CDLL(None).unshare(CLONE_FILES) == 0, 'a thread cannot have its own file descriptors')
        while not self.ending.wait(0.1):
            self.serial += 1
            try:
                with self.lock:
                    self.step()
            except OSError as e:
                counts[f'failed calls ({e.strerror or e})'] += 1
            except Exception:
                expect(False, traceback.format_exc())
                return


class Files(Program):
    """Changes its own files in a directory that all programs share. The model maps a name to its bytes, or to None if it is gone."""

    def __init__(self, *args):
        super().__init__(*args)
        self.model = {}

    def step(self):
        present = [name for name, data in self.model.items() if data is not None]
        name = self.random.choice(present) if len(present) >= FILES else f'{self.name}{self.serial}'
        old = self.model.pop(name, None)  # If the call fails, it may take effect at any later time.
        changes = [self.overwrite] * 4 + [self.append] * 2 + [self.truncate, self.replace, self.rename, self.remove]
        change = self.replace if old is None else self.random.choice(changes)
        self.model.update(change(self.mount / name, old))
        counts['acknowledged changes'] += 1
        for name in (name, self.random.choice(list(self.model))):
            expect_content(self.reader / name, self.model[name], 'during the faults')

    def some_bytes(self):
        return self.random.randbytes(self.random.choice([1, 100, 4096, 5000, 70000, 70000, 1 << 20]))

    def overwrite(self, path, old):
        data, offset = self.some_bytes(), self.random.randrange(min(len(old) + 10000, FILE_BYTES_MAX))
        with synced(path, os.O_WRONLY) as fd:
            os.lseek(fd, offset, os.SEEK_SET)
            write_whole(fd, data)
        return {path.name: old[:offset].ljust(offset, b'\0') + data + old[offset + len(data):]}

    def append(self, path, old):
        data = self.some_bytes()
        with synced(path, os.O_WRONLY | os.O_APPEND) as fd:
            write_whole(fd, data)
        return {path.name: old + data}

    def truncate(self, path, old):
        size = self.random.choice([0, self.random.randrange(len(old) + 10000)])
        with synced(path, os.O_WRONLY) as fd:
            os.ftruncate(fd, size)
        return {path.name: old[:size].ljust(size, b'\0')}

    def replace(self, path, old):
        data, draft = self.some_bytes(), self.mount / f'{self.name}{self.serial}.draft'
        with synced(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as fd:
            write_whole(fd, data)
        os.rename(draft, path)
        sync_directory(self.mount)
        return {path.name: data, draft.name: None}

    def rename(self, path, old):
        new = self.mount / f'{self.name}{self.serial}'
        os.rename(path, new)
        sync_directory(self.mount)
        return {path.name: None, new.name: old}

    def remove(self, path, old):
        os.unlink(path)
        sync_directory(self.mount)
        return {path.name: None}

    def verify(self, mount, when):
        for name, data in self.model.items():
            expect_content(mount / name, data, when)


class Rival(Program):
    """Competes with a program on another mount: both create the same names exclusively, and append to one log."""
    winners = collections.defaultdict(list)

    def __init__(self, *args):
        super().__init__(*args)
        self.records = []

    def step(self):
        name = f'claim{int(time.monotonic() - begun)}'
        with contextlib.suppress(FileExistsError):
            with synced(self.mount / name, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as fd:
                write_whole(fd, self.name.encode())
            self.winners[name].append(self.name)
        record = f'{self.name} {self.serial} {self.random.randbytes(self.random.choice([10, 1000])).hex()}\n'.encode()
        with synced(self.mount / 'log', os.O_WRONLY | os.O_APPEND) as fd:
            write_whole(fd, record)
        self.records.append(record)
        counts['acknowledged changes'] += 1

    def verify(self, mount, when):
        log = content_of(mount / 'log') or b''
        lines = collections.Counter(log.replace(b'\0', b'').splitlines(keepends=True))  # A failed append may leave a hole.
        for record in self.records:
            expect(lines[record] == 1, f'the log has the record {record[:20]} {lines[record]} times, {when}')
        for name, winners in self.winners.items():
            if self.name in winners:
                expect(len(winners) == 1, f'{winners} have all created {name} exclusively')
                expect_content(mount / name, self.name.encode(), when)


# ---- faults ----

class Faults:
    """Each fault takes a host and a number of seconds, and has ended when it returns."""
    KINDS = ('cut_host', 'cut_link', 'cut_one_direction', 'cut_from_clients', 'split_in_halves', 'kill_engine', 'pause_engine',
             'kill_host', 'kill_all_hosts', 'old_image', 'lose_disk')

    def __init__(self, c):
        self.c, self.random = c, random.Random(SEED)

    def drop_packets(self, links, seconds):
        """@links are pairs of a sending host and an address. A wrong hardware address loses the packets without any error."""
        for host, address in links:
            sh(f'ip -n host{host} neigh replace {address} lladdr 02:00:00:00:00:01 dev eth0 nud permanent')
        time.sleep(seconds)
        for host, address in links:
            sh(f'ip -n host{host} neigh del {address} dev eth0')

    def separate(self, some, others, seconds):
        self.drop_packets([(a, f'10.0.0.{b + 1}') for x in some for y in others for a, b in ((x, y), (y, x))], seconds)

    def another(self, host):
        return self.random.choice([other for other in range(HOSTS) if other != host])

    def cut_host(self, host, seconds):
        """Clients still reach the host, which must not serve them old data."""
        self.separate([host], set(range(HOSTS)) - {host}, seconds)

    def cut_link(self, host, seconds):
        self.separate([host], [self.another(host)], seconds)

    def cut_one_direction(self, host, seconds):
        self.drop_packets([(host, f'10.0.0.{self.another(host) + 1}')], seconds)

    def cut_from_clients(self, host, seconds):
        self.drop_packets([(host, CLIENTS)], seconds)

    def split_in_halves(self, host, seconds):
        half = {host, self.another(host)}
        self.separate(half, set(range(HOSTS)) - half, seconds)

    def signal_engine(self, pid, sig):
        with contextlib.suppress(ProcessLookupError):
            if pid is not None:
                os.kill(pid, sig)

    def kill_engine(self, host, seconds):
        self.signal_engine(self.c.engine_pid(host), signal.SIGKILL)
        time.sleep(seconds)

    @contextlib.contextmanager
    def engine_paused(self, host):
        pid = self.c.engine_pid(host)
        self.signal_engine(pid, signal.SIGSTOP)
        yield
        self.signal_engine(pid, signal.SIGCONT)

    def pause_engine(self, host, seconds):
        with self.engine_paused(host):
            time.sleep(seconds)

    def power_off(self, *hosts):
        engines = [pid for host in hosts if (pid := self.c.engine_pid(host))]
        for pid in engines:
            self.signal_engine(pid, signal.SIGSTOP)
        for host in hosts:
            self.c.stop(f'server{host}', signal.SIGKILL)
        for pid in engines:
            self.signal_engine(pid, signal.SIGKILL)
            with contextlib.suppress(ChildProcessError):  # This program is the first process of its namespace, so it inherits them.
                os.waitpid(pid, 0)

    def kill_host(self, host, seconds):
        self.power_off(host)
        time.sleep(seconds)
        self.c.start_server(host)

    def kill_all_hosts(self, host, seconds):
        self.power_off(*range(HOSTS))
        for host in self.random.sample(range(HOSTS), HOSTS):
            self.c.start_server(host)
            time.sleep(self.random.uniform(0, seconds / 2))

    def old_image(self, host, seconds):
        disk, image = self.c.dir / f'disk{host}', self.c.dir / 'image'
        with self.engine_paused(host):
            self.c.run('cp', '--sparse=always', disk, image, check=True)
        time.sleep(max(seconds, 3))
        self.power_off(host)
        os.replace(image, disk)
        self.c.start_server(host)

    def lose_disk(self, host, seconds):
        self.power_off(host)
        shutil.rmtree(self.c.dir / f'engine{host}')
        (self.c.dir / f'disk{host}').unlink()
        time.sleep(seconds)
        self.c.start_server(host)
        wait_until('the new disk is formatted',
                   lambda: self.c.dmg('-l', f'10.0.0.{host + 1}', 'storage', 'format', '--replace').rc == 0, 120)

    def schedule(self):
        """Each kind comes once before any comes again."""
        kinds = os.environ.get('CHECKER_FAULTS', ','.join(self.KINDS)).split(',')
        assert set(kinds) <= set(self.KINDS), f'CHECKER_FAULTS may name only {", ".join(self.KINDS)}'
        while True:
            for kind in self.random.sample(kinds, len(kinds)):
                yield kind, self.random.randrange(HOSTS), self.random.choice([1, 3, 8, 20])


# ---- the run ----

def is_healed(c):
    text = c.dmg('pool', 'query', 'tank').out
    return c.joined() == HOSTS and 'Data redundancy: normal' in text and 'Disabled ranks' not in text and 'Rebuild busy' not in text


def take_snapshot(c, program, snapshots):
    """Keeps the three newest snapshots, each with the model of @program."""
    name = f's{counts["faults"]}'
    with program.lock:
        if c.daos('cont', 'create-snap', 'tank', 'home', '--snap', name).rc == 0:
            snapshots[name] = dict(program.model)
    if len(snapshots) > 3:
        name = next(iter(snapshots))
        del snapshots[name]
        c.daos('cont', 'destroy-snap', 'tank', 'home', '--snap', name)


def verify_all(c, programs, snapshots, when):
    """Any error of a call ends the run here."""
    mount = c.mount('tank', 'home', '--disable-caching', name='verifier')
    for program in programs:
        program.verify(mount, when)
    for snapshot, model in snapshots.items():
        for name, data in model.items():
            expect_content(mount / '.snapshots' / snapshot / name, data, when)
    c.umount(mount)
    say(f'compared {when}')


def run(c):
    c.up().pool('tank', f'{800 * HOSTS}MB', '--properties=rd_fac:1')
    c.cont()
    mounts = [c.mount(name='a'), c.mount(name='b')]
    reader = c.mount('tank', 'home', '--disable-caching', name='reader')
    (reader / 'log').touch()
    programs = [kind(f'{kind.__name__.lower()}-{mount.name}-', mount, reader) for kind in (Files, Rival) for mount in mounts]
    for program in programs:
        program.start()

    faults, snapshots, end = Faults(c), {}, time.monotonic() + SECONDS
    for kind, host, seconds in faults.schedule():
        before = counts['acknowledged changes']
        wait_until('programs make progress', lambda: counts['acknowledged changes'] >= before + 20, 300)
        if time.monotonic() >= end:
            break
        take_snapshot(c, programs[counts['faults'] % 2], snapshots)
        say(f'{kind}, host {host}, {seconds} s')
        counts['faults'] += 1
        getattr(faults, kind)(host, seconds)
        wait_until(f'the pool heals after {kind}', lambda: is_healed(c), 300)

    for program in programs:
        program.ending.set()
    wait_until('all calls end', lambda: not any(program.is_alive() for program in programs), 300)
    for mount in list(c.mounts):
        c.umount(mount)
    wait_until('the pool heals', lambda: is_healed(c), 300)
    verify_all(c, programs, snapshots, 'after the faults')
    result = c.daos('-j', 'cont', 'check', 'tank', 'home', timeout=600)
    expect(result.rc == 0 and result.json['response']['inconsistent'] == 0, f'the replicas differ: {result}')
    host = faults.random.randrange(HOSTS)
    c.stop(f'server{host}')
    verify_all(c, programs, snapshots, f'without host {host}')
    for log in [*c.dir.glob('*.log'), *c.dir.glob('*.console')]:
        expect('assertion failed' not in log.read_text(errors='replace'), f'{log.name} reports a failed assertion')


def main():
    cluster.isolate()
    with Hosts(nr=HOSTS) as c:
        try:
            run(c)
            assert not violations, f'{len(violations)} violations, the first: {violations[0]}'
        except BaseException:
            say(f'SEED={SEED} has failed')
            raise
    say(', '.join(f'{number} {what}' for what, number in sorted(counts.items())))


if __name__ == '__main__':
    sys.exit(main())
