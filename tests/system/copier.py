# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A program that writes files to a mount, syncs each and keeps a journal of it, while a test breaks what is below."""
import os, random, signal, subprocess, sys, time


LARGE_BYTES = 1500 << 20  # files of this many bytes together; then small ones at the same pace, so that no pool is ever full
BURST_BYTES = 64 << 20  # at full speed; then large files at RATE on average, so that there are some all through a long test
RATE = int(os.environ.get('COPIER_MIBS', '2')) << 20


def content(seed, size):
    return random.Random(seed).randbytes(size)


class Copier:
    """A process that writes files and syncs each; what it was told is durable stands in its journal, on a local disk. A process
    of its own: one that starts others must not have files of the mount open, or their start waits for the engine."""

    def __init__(self, c, root, seed):
        self.journal = c.dir / f'journal-{seed}'
        self.journal.write_text('')
        self.p = subprocess.Popen([sys.executable, __file__, root, self.journal, str(seed)], env=c.env, stdin=subprocess.DEVNULL)

    def read(self, kind):
        lines = [line.split() for line in self.journal.read_text().splitlines(True) if line.endswith('\n')]
        return {x[1]: (int(x[2]), int(x[3])) for x in lines if x[0] == kind}

    @property
    def synced(self):
        return self.read('synced')

    @property
    def begun(self):
        return self.read('begun')

    def pause_since(self, begin):
        """The longest time between two files that were synced after @begin (time.monotonic()), in seconds."""
        lines = [line.split() for line in self.journal.read_text().splitlines(True) if line.endswith('\n')]
        at = [begin, *(t for t in (float(x[4]) for x in lines if x[0] == 'synced') if t > begin)]
        return max((b - a for a, b in zip(at, at[1:])), default=0.0)

    @property
    def error(self):
        return [line for line in self.journal.read_text().splitlines() if line.startswith('error')]

    @property
    def pause_s(self):
        """The longest time between two files; known when it has ended."""
        return next(float(line.split()[1]) for line in self.journal.read_text().splitlines() if line.startswith('pause'))

    def stop(self):
        self.p.send_signal(signal.SIGTERM)
        assert self.p.wait(250) == 0


def copy(root, journal, seed):
    rnd, going = random.Random(seed), [True]
    signal.signal(signal.SIGTERM, lambda *_: going.clear())
    last, pause, written = time.monotonic(), 0.0, 0
    begin = last
    with open(journal, 'a', buffering=1) as log:
        i = 0
        while going and i < 100000:
            large = written < min(BURST_BYTES + RATE * (time.monotonic() - begin), LARGE_BYTES)
            size = rnd.choice([0, 10, 5000, 40000, 1 << 20, 3 << 20] if large else [0, 10, 5000])
            written += size
            if not large:
                time.sleep(0.04)
            log.write(f'begun f{i} {i} {size}\n')
            try:
                fd = os.open(f'{root}/f{i}', os.O_CREAT | os.O_WRONLY | os.O_EXCL, 0o644)
                try:
                    data, done = content(i, size), 0
                    while done < size:
                        done += os.write(fd, data[done:done + (256 << 10)])
                    os.fsync(fd)
                finally:
                    os.close(fd)
                log.write(f'synced f{i} {i} {size} {time.monotonic()}\n')
                last, pause = time.monotonic(), max(pause, time.monotonic() - last)
            except OSError as e:
                log.write(f'error f{i} {e}\n')
            i += 1
        log.write(f'pause {pause:.1f}\n')


def check(root, copier):
    have, synced, begun = set(os.listdir(root)), copier.synced, copier.begun
    for name, (seed, size) in synced.items():
        assert name in have, f'{name} was synced and is gone'
        assert (root / name).read_bytes() == content(seed, size), f'{name} was synced and differs'
    for name in have - set(synced):
        assert name in begun, f'{name} was never written'
        seed, size = begun[name]
        got, want = (root / name).read_bytes(), content(seed, size)
        assert len(got) <= size, f'{name} is longer than what was written'
        # chunks that were written are right; those that were not read as zeroes
        for k in range(0, len(got), 4096):
            piece = got[k:k + 4096]
            assert piece == want[k:k + len(piece)] or not any(piece) or k + 4096 > len(got), f'{name}: wrong bytes at {k}'


if __name__ == '__main__':
    copy(sys.argv[1], sys.argv[2], int(sys.argv[3]))
