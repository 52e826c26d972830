# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The ways in which programs share a file under locks. Each book is opened once, and stays open. ledgers.py judges the results."""
import contextlib, fcntl, os, sqlite3
from .mapping import Mapping

FOLDER, FIRST_ENTRY, ENTRY_BYTES = 'books/', b'', 100
SQLITE_WAIT_S = 280


class Record:
    """One of the neighbouring records of a file, each with a lock of its own."""
    PATH = f'{FOLDER}records'

    def __init__(self, flags, nr):
        self.fd, self.offset = os.open(self.PATH, flags), nr * ENTRY_BYTES

    def begin(self, is_writer):
        fcntl.lockf(self.fd, fcntl.LOCK_EX if is_writer else fcntl.LOCK_SH, ENTRY_BYTES, self.offset)

    def entry(self):
        return os.pread(self.fd, ENTRY_BYTES, self.offset).rstrip(b'\0')

    def commit(self, entry):
        assert os.pwrite(self.fd, entry.ljust(ENTRY_BYTES, b'\0'), self.offset) == ENTRY_BYTES
        os.fsync(self.fd)

    def end(self):
        fcntl.lockf(self.fd, fcntl.LOCK_UN, ENTRY_BYTES, self.offset)

    def close(self):
        os.close(self.fd)


class Mapped:
    PATH = f'{FOLDER}mapped'

    def __init__(self, flags):
        self.fd = os.open(self.PATH, flags)
        self.mapping = Mapping(self.fd, ENTRY_BYTES, flags == os.O_RDWR)

    def begin(self, is_writer):
        fcntl.flock(self.fd, fcntl.LOCK_EX if is_writer else fcntl.LOCK_SH)

    def entry(self):
        return self.mapping.load(0, ENTRY_BYTES).rstrip(b'\0')

    def commit(self, entry):
        self.mapping.store(0, entry.ljust(ENTRY_BYTES, b'\0'))

    def end(self):
        fcntl.flock(self.fd, fcntl.LOCK_UN)

    def close(self):
        self.mapping.close()
        os.close(self.fd)


class Database:
    """Each entry is stored in rows on several pages, so half a transaction shows."""
    PATH, ROWS = f'{FOLDER}sqlite/db', 3

    def __init__(self, flags):
        mode = 'rwc' if flags & os.O_CREAT else 'rw' if flags == os.O_RDWR else 'ro'
        self.db = sqlite3.connect(f'file:{self.PATH}?mode={mode}', uri=True, isolation_level=None, timeout=SQLITE_WAIT_S)
        self.db.execute('PRAGMA synchronous = EXTRA')  # By default, the removal of the journal is not synced.

    def create(self):
        self.db.execute('CREATE TABLE book (entry, filling)')
        self.db.executemany('INSERT INTO book VALUES (?, zeroblob(3000))', [[FIRST_ENTRY]] * self.ROWS)

    def begin(self, is_writer):
        self.db.execute('BEGIN IMMEDIATE' if is_writer else 'BEGIN')

    def entry(self):
        entries = [entry for entry, in self.db.execute('SELECT entry FROM book')]
        return entries[0] if entries == entries[:1] * self.ROWS else f'the rows {entries}'.encode()

    def commit(self, entry):
        self.db.execute('UPDATE book SET entry = ?', [entry])
        self.db.execute('COMMIT')

    def end(self):
        self.db.rollback()

    def close(self):
        self.db.close()


BOOKS = {'the first record': lambda flags: Record(flags, 0), 'the second record': lambda flags: Record(flags, 1),
         'the mapping': Mapped, 'the database': Database}


class Books:
    """The interface of tellers and auditors."""

    def __init__(self, root):
        os.chdir(root)
        self.open = {}

    def create(self):
        os.makedirs(os.path.dirname(Database.PATH))
        for path in Record.PATH, Mapped.PATH:
            with open(path, 'xb') as file:
                file.write(bytes(2 * ENTRY_BYTES))
        with contextlib.closing(Database(os.O_CREAT)) as database:
            database.create()

    def begin(self, book, is_writer):
        if book not in self.open:
            self.open[book] = BOOKS[book](os.O_RDWR if is_writer else os.O_RDONLY)
        self.open[book].begin(is_writer)
        return self.entry(book)

    def entry(self, book):
        return self.open[book].entry()

    def commit(self, book, entry):
        try:
            self.open[book].commit(entry)
        except OSError:
            # As on a local disk, each descriptor of the file reports a failed write once. The neighbour's next entry is not meant.
            for neighbour in self.open.values():
                if isinstance(neighbour, Record) and isinstance(self.open[book], Record):
                    with contextlib.suppress(OSError):
                        os.fsync(neighbour.fd)
            raise

    def end(self, book):
        if book in self.open:
            self.open[book].end()

    def close_files(self):
        while self.open:
            self.open.popitem()[1].close()
