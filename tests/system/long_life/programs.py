# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The programs that work on the container all the time. Each is a thread here, and makes its calls in a process of its own."""
import collections, random, threading, traceback
from .interfaces import FILE_BYTES_MAX, Failed, Interrupted
from .model import FOLDERS, Doubt

NAMES_PER_FOLDER = 16
SIZES = 1, 100, 4096, 5000, 20000, 70000, 70000, 1 << 20
CONTEST, JOBS = 'contest/', 'jobs/'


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


def plan_store(dice, old):
    offset = dice.randrange(min(len(old), FILE_BYTES_MAX) + 1)
    data = some_bytes(dice)[:min(len(old), FILE_BYTES_MAX) - offset]
    return [offset, data], [old[:offset] + data + old[offset + len(data):]]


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
    'bring': Change(plan_whole, 1, exists=False),
    'replace': Change(plan_whole, 1, exists=None, is_atomic=True),
    'upload': Change(plan_whole, 1, exists=None, is_atomic=True),
    'overwrite': Change(plan_overwrite, 5),
    'store': Change(plan_store, 3),
    'append': Change(plan_append, 3),
    'truncate': Change(plan_truncate, 1),
    'punch': Change(plan_punch, 1),
    'rename': Change(lambda dice, old: ([], [None, old]), 1, is_atomic=True, path_nr=2),
    'remove': Change(lambda dice, old: ([], [None]), 1, is_atomic=True),
}


# ---- programs ----

class Program(threading.Thread):
    NOTES = ()  # the fields that say what the program has stored

    def __init__(self, life, process):
        super().__init__(name=process.name, daemon=True)
        self.life, self.model, self.report, self.process = life, life.model, life.report, process
        self.dice, self.acknowledged = random.Random(f'{life.options.seed} {self.name}'), 0
        self.working = threading.RLock()  # Whoever takes this keeps the program between two steps.

    def run(self):
        while not self.life.clients.ending.wait(self.dice.uniform(0, 2 * self.life.options.pause)):
            try:
                with self.working:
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
    """Competes with programs on the other mounts: all create the same names exclusively, and append to one log."""
    NOTES = 'claims', 'records'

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


class Job(Program):
    """Saves results in a folder of its own, and never syncs them. So its mount has leases and cached changes when a fault comes."""
    NOTES, RESULTS_MAX = ('results',), 40
    BYTES_MAX = 70000  # The history keeps each result, and larger ones would fill the pool.

    def __init__(self, *args):
        super().__init__(*args)
        self.folder = f'{JOBS}{self.name.split()[0]}/'
        self.results, self.unsynced = {}, set()

    def repertoire(self):
        return ['save']

    def step(self):
        for _ in range(self.dice.choice([1, 1, 5])):
            path, data = f'{self.folder}{self.dice.randrange(self.RESULTS_MAX)}', some_bytes(self.dice)[:self.BYTES_MAX]
            self.unsynced.add(path)
            self.process.call('save', path, data, self.dice.random() < 0.5)
            self.results[path] = data
        self.note('save')

    def forget_unsynced(self):
        """A crash of the host may take what no other client has seen."""
        for path in self.unsynced:
            self.results.pop(path, None)

    def compare(self, reader, where):
        """The job must rest. The read makes the mount store its cache."""
        for path, data in self.results.items():
            self.model.compare(path, reader.call('read', path), data, where)
        self.unsynced.clear()
