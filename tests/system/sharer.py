# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A program that appends, locks, creates and renames where others do the same, until its mount fails or it is told to stop. Its
journal, on a local disk, says what was synced; check() is the model of what all journals allow."""
import collections, contextlib, fcntl, itertools, os, pathlib, random, signal, sys

TOKEN_NR = 8
PLACES = ('a/{}', 'a/{}.moved', 'b/{}')


def sync(path):
    fd = os.open(path, os.O_RDONLY)
    os.fsync(fd)
    os.close(fd)


def prepare(top):
    for name in ('a', 'b', 'claims', 'own0', 'own1'):
        (top / name).mkdir()
    files = {'log': '', 'counter': '0', **{PLACES[0].format(k): str(k) for k in range(TOKEN_NR)}}
    for name, text in files.items():
        (top / name).write_text(text)
    for name in (*files, '.'):
        sync(top / name)


class Sharer:
    def __init__(self, top, host, life, journal):
        self.top, self.host, self.life, self.journal = top, host, life, journal
        self.rng, self.claim_nr, self.own_nr, self.append_nr = random.Random(life), 0, 0, 0

    def note(self, *words):
        print(*words, file=self.journal, flush=True)

    def append(self):
        with open(self.top / 'log', 'ab', buffering=0) as f:
            f.write(f'{self.life} {self.append_nr}\n'.encode())
            os.fsync(f)
        self.note('appended', self.life, self.append_nr)
        self.append_nr += 1

    def count(self):
        with open(self.top / 'counter', 'r+b', buffering=0) as f:
            fcntl.lockf(f, fcntl.LOCK_EX)
            value = int(f.read()) + 1
            self.note('counting', value)
            os.pwrite(f.fileno(), str(value).encode(), 0)
            os.fsync(f)
            self.note('counted', value)

    def claim(self):
        while True:
            self.claim_nr += 1
            with contextlib.suppress(FileExistsError), open(self.top / f'claims/{self.claim_nr}', 'xb', buffering=0) as f:
                f.write(str(self.life).encode())
                os.fsync(f)
                return self.note('claimed', self.claim_nr, self.life)

    def move(self):
        token = self.rng.randrange(TOKEN_NR)
        for a, b in itertools.permutations(self.rng.sample(PLACES, len(PLACES)), 2):
            with contextlib.suppress(FileNotFoundError):
                return os.rename(self.top / a.format(token), self.top / b.format(token))

    def make_own(self):
        """Nobody else looks there, so the mount has a lease, and mostly something unsent."""
        for _ in range(5):
            (self.top / f'own{self.host}/{self.life}.{self.own_nr}').write_text(str(self.own_nr))
            self.own_nr += 1
        if self.rng.randrange(8) == 0:
            sync(self.top / f'own{self.host}')
            self.note('made', self.life, self.own_nr)

    def run(self):
        going = [True]
        signal.signal(signal.SIGTERM, lambda *_: going.clear())
        while going:
            self.rng.choice((self.append, self.count, self.claim, self.move))()
            self.make_own()
            self.note('step')


def check_log(top, appended):
    found = collections.defaultdict(list)
    for line in (top / 'log').read_text().splitlines():
        life, nr = map(int, line.split())
        found[life].append(nr)
    assert all(nrs == list(range(len(nrs))) for nrs in found.values()), 'a line is missing, twice there or out of order'
    assert all(nr < len(found[life]) for life, nr in appended), 'a synced line is lost'


def check_own(top, made):
    """A directory is left in a state that it had."""
    found = collections.defaultdict(dict)
    for path in top.glob('own*/*'):
        life, nr = map(int, path.name.split('.'))
        found[life][nr] = path.read_text()
    for life, texts in found.items():
        last = len(texts) - 1
        assert {**texts, last: str(last)} == {nr: str(nr) for nr in range(last + 1)} and texts[last] in ('', str(last)), life
    assert all(found[life].get(nr - 1) == str(nr - 1) for life, nr in made), 'a synced file is lost'


def check(top, journals):
    said = collections.defaultdict(list)
    for kind, *numbers in (line.split() for journal in journals for line in journal.read_text().splitlines()):
        said[kind].append(tuple(map(int, numbers)))
    assert all(said[kind] for kind in ('appended', 'counted', 'claimed', 'made')), 'too little was done'
    check_log(top, said['appended'])
    check_own(top, said['made'])
    assert len(set(said['counted'])) == len(said['counted']), 'two had the lock at once, or one read an old value'
    assert max(said['counted']) <= (int((top / 'counter').read_text()),) <= max(said['counting'])
    assert all((top / f'claims/{nr}').read_text() == str(life) for nr, life in said['claimed']), 'two made one name'
    tokens = [(path.name.split('.')[0], path.read_text()) for path in top.glob('[ab]/*')]
    assert sorted(tokens) == [(str(k), str(k)) for k in range(TOKEN_NR)], tokens


if __name__ == '__main__':
    with open(sys.argv[4], 'a') as to:
        os.chdir(sys.argv[1])  # it stays in the mount when that is taken away
        Sharer(pathlib.Path(), int(sys.argv[2]), int(sys.argv[3]), to).run()
