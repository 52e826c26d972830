# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What the container must hold. A state maps paths to their bytes, and None stands for a missing file."""
import collections, contextlib, dataclasses, threading

# Each folder, with the object class of its files. None leaves the choice to the product.
FOLDERS = {'default/': None, 'replicated/': 'RP_2G1', 'coded/': 'EC_2P1G1'}


@dataclasses.dataclass(eq=False)
class Doubt:
    """Takes the place of a file's bytes after a change that was not acknowledged, and so may or may not have taken effect."""
    before: dict
    after: dict
    is_atomic: bool

    def admits(self, path, found):
        old, new = self.before[path], self.after[path]
        if found in (old, new):
            return True
        if self.is_atomic or found is None:
            return False
        shortest, longest = sorted((len(old or b''), len(new)))
        choices = zip((old or b'').ljust(longest, b'\0'), new.ljust(longest, b'\0'))
        return shortest <= len(found) <= longest and all(byte in pair for byte, pair in zip(found, choices))


def difference(path, found, expected):
    """Returns None if the file is right."""
    if isinstance(expected, Doubt):
        return None if expected.admits(path, found) else 'is neither as before nor as after an interrupted change'
    if found == expected:
        return None
    if found is None:
        return f'is lost; it had {len(expected)} bytes'
    if expected is None:
        return f'should not exist, and has {len(found)} bytes'
    offsets = [offset for offset, (a, b) in enumerate(zip(found, expected)) if a != b]
    text = f'has wrong contents: {len(found)} bytes for {len(expected)}'
    if offsets:
        zeros = sum(not found[offset] for offset in offsets)
        text += f'; {len(offsets)} differ from {offsets[0]} to {offsets[-1]}, of which {zeros} are zero'
    return text


class Model:
    """Any client may change any file, but holds its path meanwhile. So each read has exactly one right result."""

    def __init__(self, report):
        self.report, self.files = report, {}
        self.held, self.changed = [], threading.Condition()
        self.past = collections.defaultdict(lambda: collections.deque(maxlen=4))
        self.spoiled = set()  # Files that were wrong. They stay as evidence, and are not reported again.

    def overlapping(self, path):
        return [other for other in self.held if other.startswith(path) or path.startswith(other)]

    def release(self, paths):
        with self.changed:
            for path in paths:
                self.held.remove(path)
            self.changed.notify_all()

    @contextlib.contextmanager
    def try_hold(self, *paths):
        """Yields whether the caller has got these files or folders for itself."""
        with self.changed:
            is_free = not any(self.overlapping(path) or path in self.spoiled or isinstance(self.files.get(path), Doubt)
                              for path in paths)
            taken = paths if is_free else ()
            self.held += taken
        try:
            yield is_free
        finally:
            self.release(taken)

    @contextlib.contextmanager
    def frozen(self, *folders):
        """Keeps the clients out of these folders, and yields the state of each. Only one thread at a time may call this."""
        with self.changed:
            self.held += folders
            self.changed.wait_for(lambda: all(self.overlapping(folder) == [folder] for folder in folders))
        try:
            yield {folder: self.state_of(folder) for folder in folders}
        finally:
            self.release(folders)

    def state_of(self, folder):
        with self.changed:
            return {path: data for path, data in self.files.items() if path.startswith(folder) and data is not None}

    def update(self, state, cause):
        with self.changed:
            self.files.update(state)
            for path in state:
                self.past[path].append(f'{cause} at {self.report.seconds():.1f} s')

    def restore(self, folder, state, cause):
        self.update(dict.fromkeys(self.state_of(folder)) | state, cause)

    def compare(self, path, found, expected, where):
        self.report.count('comparisons')
        if path not in self.spoiled and (text := difference(path, found, expected)):
            self.spoiled.add(path)
            self.report.wrong(f'{where}, {path} {text}. Its last changes: {", ".join(self.past[path])}')

    def compare_names(self, folder, names, state, where):
        doubtful = {path for path, data in state.items() if isinstance(data, Doubt)}
        left_out = self.spoiled | doubtful | {draft_of(path) for path in doubtful}
        found, expected = (collections.Counter(path for path in paths if path not in left_out)
                           for paths in ([folder + name for name in names], state))
        self.report.expect(found == expected,
                           f'{where}, the listing lacks {list(expected - found)}, and should not have {list(found - expected)}')


def draft_of(path):
    """The name under which a program writes the successor of a file."""
    return f'{path}.draft'
