# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Programs on all mounts that take turns under locks, with no help from the model.

A book holds one entry. A teller locks it, reads that entry, and replaces it with a new one that the test notes as its successor.
If locks exclude, and a holder that has lost its lock changes nothing, all acknowledged entries form one chain."""
import itertools, threading, time
from .books import BOOKS, FIRST_ENTRY
from .interfaces import Failed, Interrupted
from .programs import Program


class Ledger:
    def __init__(self, report):
        self.report, self.lock, self.serials = report, threading.Lock(), itertools.count(1)
        self.predecessors, self.acknowledged = {}, {book: set() for book in BOOKS}

    def successor(self, entry, author):
        new = f'{author} {next(self.serials)}'.encode()
        self.predecessors[new] = entry
        return new

    def acknowledge(self, book, entry):
        with self.lock:
            self.acknowledged[book].add(entry)

    def state(self):
        with self.lock:
            return {book: set(entries) for book, entries in self.acknowledged.items()}

    def compare(self, book, found, expected, where):
        """@expected are the entries that were acknowledged before the read began."""
        self.report.count('comparisons')
        chain = [found]
        while chain[-1] in self.predecessors:
            chain.append(self.predecessors[chain[-1]])
        self.report.expect(found == FIRST_ENTRY or found in self.predecessors, f'{where}, {book} has {found}, which nobody wrote')
        with self.lock:
            lost = (expected & self.acknowledged[book]) - set(chain)
            self.acknowledged[book] -= lost  # One report is enough.
        self.report.expect(not lost, f'{where}, {book} has {found}, and so has lost the entries {sorted(lost)[:5]}')


class Auditor(Program):
    """Works on a read-only mount. Its lock must keep the tellers out."""
    is_writer = False

    def __init__(self, life, process, mount):
        super().__init__(life, process)
        self.ledger, self.mount, self.locked_book = life.ledger, mount, None

    def repertoire(self):
        return [f'{"change" if self.is_writer else "audit"} {book}' for book in BOOKS]

    def step(self):
        book, call = self.dice.choice(list(zip(BOOKS, self.repertoire())))
        stalls = {mount: mount.stalls for mount in (self.mount, *self.life.clients.mounts)}
        try:
            self.transact(book)
            self.note(call)
        except Failed as error:
            # As on a local disk, a reader cannot roll back the journal that a writer has left within its commit.
            causes = stalls if not self.is_writer and 'attempt to write a readonly database' in str(error) else [self.mount]
            if isinstance(error, Interrupted) or not any(mount.has_stalled_since(stalls[mount]) for mount in causes):
                raise
            self.report.say(f'  {error}')
            self.report.count('transactions that have lost their lock')

    def transact(self, book):
        expected = self.ledger.state()[book]
        with self.process.lock:
            try:
                entry = self.process.call('begin', book, self.is_writer)
                self.locked_book = book
                self.ledger.compare(book, entry, expected, f'for {self.name}')
                time.sleep(self.dice.uniform(0, 2 * self.life.options.pause))  # Faults often meet a program that has a lock.
                self.finish(book, entry)
            finally:
                self.locked_book = None
                self.process.call('end', book)

    def finish(self, book, entry):
        again = self.process.call('entry', book)
        self.report.expect(again == entry, f'{self.name} has a lock on {book}, and {entry} has become {again}')


class Teller(Auditor):
    is_writer = True

    def finish(self, book, entry):
        new = self.ledger.successor(entry, self.name)
        self.process.call('commit', book, new)
        self.ledger.acknowledge(book, new)
