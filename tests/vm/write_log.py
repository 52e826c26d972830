# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Reads and replays the log of dm-log-writes.

The kernel logs a write when it becomes durable: at once if it has the flag FUA, and otherwise just before the next flush.
So each prefix of the log is a state in which a power cut can leave a disk that has a volatile cache."""
import collections, os, struct

MAGIC = 0x6a736677736872
FLUSH, FUA, DISCARD, MARK = 1, 2, 4, 8
SECTOR = 4096
Entry = collections.namedtuple('Entry', 'flags offset size data')


def read(device):
    entries = []
    with open(device, 'rb') as log:
        magic, version, entry_nr, sector_bytes = struct.unpack_from('<QQQI', log.read(SECTOR))
        assert (magic, version, sector_bytes) == (MAGIC, 1, SECTOR)
        for _ in range(entry_nr):
            head = log.read(SECTOR)
            sector, sector_nr, flags, mark_bytes = struct.unpack_from('<QQQQ', head)
            data = head[32:32 + mark_bytes] if flags & (MARK | DISCARD) else log.read(sector_nr * SECTOR)
            entries.append(Entry(flags, sector * SECTOR, sector_nr * SECTOR, data))
    return entries


def marks(entries):
    """{name: position in the log}"""
    return {entry.data.decode(): i for i, entry in enumerate(entries) if entry.flags & MARK}


def replay(entries, image, rnd):
    """Applies the entries to an empty file. Of the writes that no flush follows, each sector is lost with a chance of a half."""
    last_flush = max((i for i, entry in enumerate(entries) if entry.flags & FLUSH), default=-1)
    with open(image, 'r+b') as disk:
        for i, entry in enumerate(entries):
            data = bytes(entry.size) if entry.flags & DISCARD else entry.data[:entry.size]
            if i < last_flush or entry.flags & FUA:
                os.pwrite(disk.fileno(), data, entry.offset)
                continue
            for at in range(0, len(data), SECTOR):
                if rnd.random() < 0.5:
                    os.pwrite(disk.fileno(), data[at:at + SECTOR], entry.offset + at)
