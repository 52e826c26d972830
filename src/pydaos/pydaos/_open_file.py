# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Open files, for the fsspec file system and for pydaos.torch. Neither needs more than this to obey the two rules:

1. A reader resolves the name once. All its bytes are of that file, or the read fails.
2. A new file gets its name from publish() alone, and only if every write has succeeded."""
from __future__ import annotations

import contextlib
import enum
import errno
import logging
import os
import re
import sys
from collections.abc import Callable

from ._driver import Attrs, Buffer, Handle, Stat
from ._unwinding import exception_given_to_fsspec, handled_exception, is_freeing_exception, is_unwinding, understands_bytecode

Opener = Callable[[], tuple[Handle, Stat]]
_log = logging.getLogger('pydaos')
# The values of DAOS_COMPAT for the releases in which every close() published a file, even that of a finalizer.
_EVERY_CLOSE_PUBLISHED = {'1', '2', '3', '83982d6', '8d816ae', '3480b63', 'd558e95'}


def current_umask() -> int:
    """os.umask() would change it for a moment, also for other threads."""
    with contextlib.suppress(OSError), open('/proc/self/status', 'rb') as status:
        found = re.search(rb'^Umask:\s*(\d+)', status.read(), re.M)
        if found:
            return int(found[1], 8)
    return 0o077


class FileReader:
    """Any number of threads may read."""

    def __init__(self, opener: Opener) -> None:
        self._opener = opener
        handle, self.stat = opener()
        self._handle: Handle | None = handle

    def read(self, start: int, end: int) -> bytes:
        """A forked child opens the file again. It must find the same file."""
        handle = self._handle
        if handle is None or not handle.is_usable():
            handle, st = self._opener()
            if st.ino != self.stat.ino:
                raise OSError(errno.ESTALE, 'Another client has replaced the file')
            self._handle = handle
        return handle.driver.file_read(handle, start, min(end, self.stat.size) - start)

    def close(self) -> None:
        self._handle = None


class WriterState(enum.Enum):
    OPEN = enum.auto()
    PUBLISHED = enum.auto()
    DISCARDED = enum.auto()
    FAILED = enum.auto()


class FileWriter:
    """A file without a name, or one that is open for appending. Any number of threads may write. `name` is for messages."""

    def __init__(self, handle: Handle, name: str) -> None:
        self._handle: Handle | None = handle  # closing it deletes a file that has no name
        self._name, self._pid, self.state = name, os.getpid(), WriterState.OPEN
        self._failure = OSError(errno.EBADF, 'The file cannot be written: it was discarded, the client has stopped, or another '
                                'process opened it', name)
        self._older_exception = handled_exception()  # a program may well save its state because of an exception
        self._is_of_finalizer = is_freeing_exception()  # or in a finalizer
        self.needs_explicit_close = os.environ.get('DAOS_COMPAT') not in _EVERY_CLOSE_PUBLISHED

    def _open_handle(self) -> Handle:
        handle = self._handle
        if handle is None or not handle.is_usable():
            raise self._failure
        return handle

    def _end(self, state: WriterState) -> None:
        if self.state is WriterState.OPEN:
            self.state, self._handle, self._older_exception = state, None, None

    def fail(self, cause: BaseException) -> None:
        """The file lacks bytes now. Each later write, and publish(), fails in the same way."""
        if self.state is WriterState.OPEN:
            self._failure = cause if isinstance(cause, OSError) else OSError(errno.EINTR, 'A write was interrupted', self._name)
            self._end(WriterState.FAILED)

    def raise_failure(self) -> None:
        if self.state is WriterState.FAILED:
            raise self._failure

    def write(self, offset: int | None, data: Buffer) -> None:
        """Without an offset, it appends."""
        try:
            handle = self._open_handle()
            if len(data) > 0 and offset is None:
                handle.driver.file_append(handle, data)
            elif len(data) > 0 and offset is not None:
                handle.driver.file_write(handle, offset, data)
        except BaseException as e:
            self.fail(e)
            raise

    def publish(self, attrs: Attrs | None = None) -> None:
        if self.state in (WriterState.PUBLISHED, WriterState.DISCARDED):
            return
        try:
            handle = self._open_handle()
            handle.driver.file_publish(handle, attrs)
        except BaseException as e:
            self.fail(e)
            raise
        self._end(WriterState.PUBLISHED)

    def discard(self) -> None:
        self._end(WriterState.DISCARDED)

    def is_inherited(self) -> bool:
        """A forked child must leave the file, and its buffered bytes, to the parent."""
        return self._pid != os.getpid()

    def refuse_if_inherited(self) -> None:
        """For a write() that only fills a buffer."""
        if self.is_inherited():
            raise self._failure

    def discard_if_unwinding(self) -> bool:
        """For close(): discards the file if the call is the clean-up for an exception that has ended its writing."""
        if self.needs_explicit_close and (kind := exception_given_to_fsspec()):
            self._discard_and_tell(f'{kind.__name__} ended its writing')
            return True
        if self.needs_explicit_close and not self._is_of_finalizer and is_freeing_exception():
            self._discard_and_tell('an exception left it to the finalizer of another object')
            return True
        cause = handled_exception()
        if cause is None or cause is self._older_exception or not self.needs_explicit_close:
            return False
        if not understands_bytecode():
            self.fail(OSError(errno.ENOTSUP, f'The file was not stored. With this version of Python, pydaos cannot tell whether '
                              f'{type(cause).__name__} has ended its writing. Close it after the except block', self._name))
            return False
        if not is_unwinding(cause):
            return False
        self._discard_and_tell(f'{type(cause).__name__} ended its writing')
        return True

    def discard_at_exit(self, kind: type[BaseException]) -> None:
        """For a `with` block that an exception leaves. Python reports nothing about two of them."""
        if issubclass(kind, (GeneratorExit, SystemExit)):
            self._discard_and_tell(f'{kind.__name__} ended its writing')
        self.discard()

    def discard_unclosed(self) -> None:
        """For finalizers."""
        self._discard_and_tell('the program did not close it')

    def discard_uncommitted(self) -> None:
        """For finalizers."""
        self._discard_and_tell('its transaction was not completed')

    def _discard_and_tell(self, reason: str) -> None:
        """No caller gets an error. So the message goes to stderr, however the program has set up its logging."""
        is_lost = self.state is WriterState.OPEN and not self.is_inherited()
        self.discard()
        if is_lost:
            message = f'pydaos: {self._name} was not stored, because {reason}. An older file of that name is unchanged'
            with contextlib.suppress(AttributeError, OSError, ValueError):  # stderr is None or closed
                sys.stderr.write(message + '\n')
            if _log.hasHandlers():
                _log.error(message)
