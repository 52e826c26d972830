# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The programs that work on the container all the time, and the mounts and the gateway that serve them."""
import collections, contextlib, os, pathlib, random, signal, threading, traceback
import cluster
from .interfaces import Failed, Interrupted, Libdfs, Mount, Process, Python, S3
from .model import FOLDERS, Doubt

NAMES_PER_FOLDER, FILE_BYTES_MAX = 16, 3 << 20
SIZES = 1, 100, 4096, 5000, 20000, 70000, 70000, 1 << 20
CONTEST = 'contest/'

# The engines admit this user by the ACL. The capabilities let it mount, and reach the build wherever that lies.
CAPABILITIES = '+dac_override,+sys_admin'
NOBODY = ('setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups',
          f'--inh-caps={CAPABILITIES}', f'--ambient-caps={CAPABILITIES}')


# ---- changes: each plan returns the arguments of its call after the paths, and the new contents of each path ----

def some_bytes(dice):
    size = dice.choice(SIZES)
    return dice.randbytes(size) if dice.random() < 0.7 else (dice.randbytes(50) * (size // 50 + 1))[:size]  # These compress.


def plan_whole(dice, old):
    data = some_bytes(dice)
    return [data], [data]


def plan_overwrite(dice, old):
    data, offset = some_bytes(dice), dice.randrange(min(len(old) + 10000, FILE_BYTES_MAX))
    return [offset, data], [old[:offset].ljust(offset, b'\0') + data + old[offset + len(data):]]


def plan_append(dice, old):
    data = some_bytes(dice)
    return [data], [old + data]


def plan_truncate(dice, old):
    size = dice.choice([0, dice.randrange(len(old) + 10000)])
    return [size], [old[:size].ljust(size, b'\0')]


def plan_punch(dice, old):
    offset, length = dice.randrange(len(old) + 1), dice.choice(SIZES)
    return [offset, length], [old[:offset] + bytes(len(old[offset:offset + length])) + old[offset + length:]]


# A program makes each change for which its interface has a method. @exists says what the first path must be; None admits both.
Change = collections.namedtuple('Change', 'plan weight exists is_atomic path_nr', defaults=(True, False, 1))
CHANGES = {
    'create': Change(plan_whole, 3, exists=False),
    'replace': Change(plan_whole, 1, exists=None, is_atomic=True),
    'upload': Change(plan_whole, 1, exists=None, is_atomic=True),
    'overwrite': Change(plan_overwrite, 5),
    'append': Change(plan_append, 3),
    'truncate': Change(plan_truncate, 1),
    'punch': Change(plan_punch, 1),
    'rename': Change(lambda dice, old: ([], [None, old]), 1, is_atomic=True, path_nr=2),
    'remove': Change(lambda dice, old: ([], [None]), 1, is_atomic=True),
}


# ---- programs ----

class Program(threading.Thread):
    def __init__(self, life, process):
        super().__init__(name=process.name, daemon=True)
        self.life, self.model, self.report, self.process = life, life.model, life.report, process
        self.dice, self.acknowledged = random.Random(f'{life.options.seed} {self.name}'), 0

    def run(self):
        while not self.life.clients.ending.wait(self.dice.uniform(0, 2 * self.life.options.pause)):
            try:
                self.step()
            except Interrupted:
                self.report.count('calls that a kill has interrupted')
            except Failed as error:
                self.report.wrong(str(error))
            except Exception:
                self.report.wrong(traceback.format_exc())
                return

    def note(self, call):
        self.acknowledged += 1
        self.report.count(f'{self.process.kind.__name__}.{call}')

    def calls(self):
        return [f'{self.process.kind.__name__}.{call}' for call in self.repertoire()]


class Worker(Program):
    """Changes files that all workers share. Another client then reads the result."""

    def repertoire(self):
        return [name for name in (*CHANGES, 'list') if hasattr(self.process.kind, name)]

    def step(self):
        names = self.repertoire()
        untried = [name for name, call in zip(names, self.calls()) if not self.report.counts[call]]
        name = self.dice.choice(untried or [name for name in names for _ in range(CHANGES[name].weight if name in CHANGES else 1)])
        if name == 'list':
            self.list(self.dice.choice(list(FOLDERS)))
        else:
            self.change(name, CHANGES[name])
        with self.model.try_hold(path := self.some_path()) as is_held:
            if is_held:
                self.read(self.process, path)

    def some_path(self, exists=None):
        """Low numbers are chosen more often. The other files rest long enough to be aggregated."""
        paths = {f'{folder}{nr:02}': 1 / (1 + nr) for folder in FOLDERS for nr in range(NAMES_PER_FOLDER)}
        fitting = [path for path in paths if exists in (None, self.model.files.get(path) is not None)] or list(paths)
        return self.dice.choices(fitting, [paths[path] for path in fitting])[0]

    def change(self, name, change):
        paths = [self.some_path(change.exists), self.some_path()][:change.path_nr]
        with self.model.try_hold(*paths) as is_held:
            before = {path: self.model.files.get(path) for path in paths}
            if not is_held or len(before) < len(paths) or change.exists not in (None, before[paths[0]] is not None):
                return
            args, contents = change.plan(self.dice, before[paths[0]])
            after = dict(zip(paths, contents))
            cause = f'{name}{[len(arg) if isinstance(arg, bytes) else arg for arg in args] or paths} by {self.name}'
            try:
                self.process.call(name, *paths, *args)
            except Exception:
                self.model.update(dict.fromkeys(paths, Doubt(before, after, change.is_atomic)), f'failed {cause}')
                raise
            self.model.update(after, cause)
            self.note(name)
            for path in paths:
                self.read(self.dice.choice(self.life.clients.readers), path)

    def read(self, process, path):
        self.model.compare(path, process.call('read', path), self.model.files.get(path), f'for {process.name}')

    def list(self, folder):
        with self.model.try_hold(folder) as is_held:
            if is_held:
                self.model.compare_names(folder, self.process.call('list', folder), self.model.state_of(folder), f'for {self.name}')
                self.report.count(f'{self.process.kind.__name__}.list')


class Rival(Program):
    """Competes with a program on the other mount: both create the same names exclusively, and append to one log."""

    def __init__(self, *args):
        super().__init__(*args)
        self.claims, self.records = [], {}  # The records map to whether they were acknowledged.

    def repertoire(self):
        return ['claim']

    def step(self):
        path = f'{CONTEST}claim{int(self.report.seconds() / 2)}'
        if self.process.call('claim', path, self.name.encode()):
            self.claims.append(path)
        self.note('claim')
        filling = self.dice.randbytes(self.dice.choice([10, 1000]))
        record = f'{self.name} {len(self.records)} {filling.hex()}\n'.encode()
        self.records[record] = False
        self.process.call('append', f'{CONTEST}log', record)
        self.records[record] = True


# ---- services: what the processes of programs depend on ----

class Service:
    """As it stands, this is a library, which needs nothing but its arguments."""

    def __init__(self, life, name, kind, *args, user=()):
        self.life, self.system, self.name, self.kind, self.args, self.user = life, life.system, name, kind, args, user
        self.processes = []

    def process(self, role=''):
        self.processes.append(Process(self.system, f'{self.name} {role}'.strip(), self.kind, self.user))
        return self.processes[-1]

    def start(self):
        for process in self.processes:
            process.start(*self.args)

    def stop(self):
        for process in self.processes:
            process.stop()

    @contextlib.contextmanager
    def stopped(self):
        """Calls wait until the service is back."""
        with contextlib.ExitStack() as stack:
            for process in self.processes:
                stack.enter_context(process.lock)
            self.stop()
            yield
            self.start()

    @contextlib.contextmanager
    def crashed(self):
        """Only the calls in flight may fail."""
        for process in self.processes:
            process.is_cut_off = True
        self.kill()
        with self.stopped():
            yield


class Dfuse(Service):
    def __init__(self, life, name, *options, container='home', user=()):
        self.path, self.options = life.system.dir / name, (container, *options)
        super().__init__(life, name, Mount, self.path, user=user)

    def start(self):
        self.system.run(*self.user, 'mkdir', '-p', self.path, check=True)
        self.system.run(*self.user, 'dfuse', self.path, 'tank', *self.options, check=True,
                        env={'D_LOG_FILE': f'{self.path}.log'})
        self.system.mounts.append(self.path)
        super().start()

    def stop(self):
        super().stop()
        self.system.umount(self.path)

    def kill(self):
        os.kill(cluster.daemon_of(self.path), signal.SIGKILL)


class Gateway(Service):
    keys = None

    def start(self):
        if not self.keys:
            user = self.system.run('daos_s3', '-j', 'user', 'add', 'tank', 'ann', '--admin', check=True).json['response']
            self.keys = user['access_key'], user['secret_key']
        before = self.system.console('web').count(' is at ')
        self.system.start('web', 'daos_s3', 'start', 'tank', '--port', 0, env={'D_LOG_FILE': f'{self.system.dir}/gateway.log'})
        cluster.wait_until('the gateway listens', lambda: self.system.console('web').count(' is at ') > before)
        self.args = self.system.console('web').split(' is at ')[-1].split()[0], self.keys
        super().start()

    def stop(self):
        super().stop()
        self.life.report.expect(not self.system.stop('web'), 'the gateway ends with an error')

    def kill(self):
        self.system.stop('web', signal.SIGKILL)


@contextlib.contextmanager
def new_reader(life, container='home'):
    """Yields a process on a new mount, which has nothing in any cache."""
    mount = Dfuse(life, 'new-mount', '--disable-caching', container=container)
    process = mount.process()
    mount.start()
    try:
        yield process
    finally:
        mount.stop()


class Clients:
    def __init__(self, life):
        self.life, self.ending = life, threading.Event()
        has_users = pathlib.Path('/proc/self/uid_map').read_text().split()[2] != '1'
        if not has_users:
            life.report.say('Only root can become another user, so both mounts have the same one.')
        self.mounts = [Dfuse(life, 'mount-a'), Dfuse(life, 'mount-b', user=NOBODY if has_users else ())]
        self.gateway = Gateway(life, 's3', S3)
        libdaos = str(cluster.build.resolve() / 'src/dfs/libdaos.so.2')
        self.libraries = [Service(life, 'libdfs', Libdfs, libdaos), Service(life, 'python', Python)]
        others = [self.gateway, *self.libraries]
        uncached = Dfuse(life, 'uncached', '--disable-caching')
        self.services = [*self.mounts, *others, uncached]

        workers = [Worker(life, service.process()) for service in self.mounts + others]
        workers += [Worker(life, mount.process('second')) for mount in self.mounts]
        self.rivals = [Rival(life, mount.process('rival')) for mount in self.mounts]
        self.programs = workers + self.rivals
        self.uncached = uncached.process()
        self.readers = [self.uncached, *(worker.process for worker in workers)]

    def start(self):
        self.make_folders()
        for each in self.services + self.programs:
            each.start()

    def make_folders(self):
        """Each folder gets files that nobody changes, so that no later write covers their damage."""
        with new_reader(self.life) as process:
            for folder, object_class in (FOLDERS | {CONTEST: None}).items():
                process.call('mkdir', folder)
                if object_class:
                    self.life.command(f'daos fs set-attr tank home --dfs-path /{folder[:-1]} --oclass {object_class}')
        with new_reader(self.life) as process:
            process.call('create', f'{CONTEST}log', b'')
            files = {f'{folder}old{size}': self.life.dice.randbytes(size) for folder in FOLDERS for size in (100, 70000, 2200000)}
            for path, data in files.items():
                process.call('create', path, data)
            self.life.model.update(files, 'create')

    def watch_progress(self, steps):
        """Returns a function that complains of the programs that have not had so many further changes acknowledged."""
        goals = {program: program.acknowledged + steps for program in self.programs}

        def complaint():
            waiting = [program.name for program, goal in goals.items() if program.acknowledged < goal]
            return waiting and f'these programs still wait: {", ".join(waiting)}'
        return complaint

    def reconnect_libraries(self):
        for library in self.libraries:
            with library.stopped():
                pass

    def end_programs(self):
        self.ending.set()
        for program in self.programs:
            program.join()

    def stop_services(self):
        while self.services:
            self.services[-1].stop()
            self.services.pop()

    def kill(self):
        self.ending.set()
        for service in self.services:
            for process in service.processes:
                process.kill()
