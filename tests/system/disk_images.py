# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Searches and damages the files that serve as disks. Most of such a file is a hole, which is not read."""
import errno, os, re

BLOCK = 4096


def written_parts(disk):
    """Yields the offset and the bytes of each part that is no hole.
    A part includes the first block of the next hole, so that a pattern that ends in zeros still matches."""
    with open(disk, 'rb', buffering=0) as file:
        fd, end = file.fileno(), 0
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)  # engines write past the page cache
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_RANDOM)  # a hole that was read ahead can count as data
        while True:
            try:
                start = os.lseek(fd, end, os.SEEK_DATA)
            except OSError as e:
                assert e.errno == errno.ENXIO
                return
            end = os.lseek(fd, start, os.SEEK_HOLE) + BLOCK
            assert end - start < 2000 << 20, 'one read does not return so much'
            yield start, os.pread(fd, end - start, start)


def blocks_with(disk, head):
    """Yields the offset and the bytes of each block that begins with @head."""
    for start, part in written_parts(disk):
        yield from ((start + at, part[at:at + BLOCK]) for at in range(0, len(part), BLOCK) if part.startswith(head, at))


def spans_of(disk, pattern):
    """The start and the end of each match of a regular expression."""
    return [(start + found.start(), start + found.end())
            for start, part in written_parts(disk) for found in re.finditer(pattern, part, re.S)]


def places_of(disk, text):
    return [start for start, _ in spans_of(disk, re.escape(text))]


def flip_bits(disk, places):
    """Flips one bit of each of these bytes. Only their blocks are written, so an engine may be using the disk."""
    with open(disk, 'r+b', buffering=0) as file:
        fd = file.fileno()
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_RANDOM)
        for at in places:
            os.pwrite(fd, bytes([os.pread(fd, 1, at)[0] ^ 1]), at)
        os.fsync(fd)
