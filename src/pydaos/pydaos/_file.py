# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The files that the fsspec file system opens."""
from __future__ import annotations

import contextlib
import errno
import io
import os
import stat
import threading
from collections.abc import Iterator
from typing import Any

from fsspec.spec import AbstractBufferedFile  # type: ignore[import]
from fsspec.transaction import Transaction  # type: ignore[import]

from ._client import close_before_stop
from ._driver import Attrs, Stat
from ._open_file import FileReader, FileWriter, Opener, WriterState


def details_of(path: str, st: Stat) -> dict[str, Any]:
    """The attributes of a file, as fsspec's info() returns them."""
    kind = {stat.S_IFREG: 'file', stat.S_IFDIR: 'directory'}.get(stat.S_IFMT(st.mode), 'other')
    return {'name': path, 'size': st.size if kind == 'file' else 0, 'type': kind, 'mtime': st.mtime, 'mode': st.mode, 'uid': st.uid,
            'gid': st.gid, 'ino': st.ino, 'islink': stat.S_ISLNK(st.mode)}


@contextlib.contextmanager
def errors_naming(path: str) -> Iterator[None]:
    """Puts the whole URL into errors. The driver knows only the path within the container."""
    try:
        yield
    except OSError as e:
        if e.errno is not None and not str(e.filename).startswith('daos://'):
            e.filename = f'daos://{path}'
        raise


class _Buffer(io.BytesIO):
    def __del__(self) -> None:
        """The garbage collector finalizes a cycle in any order. The finalizers of a file and its wrappers still use the buffer."""


class DaosFile(AbstractBufferedFile):  # type: ignore[misc]
    """
    A file for reading ('rb'), writing ('wb', 'xb') or appending ('ab'). A written file appears whole when it is closed. It does
    not appear if a write fails, if an exception ends the code that writes it, or if nobody closes it. An older file then stays.
    """
    DEFAULT_BLOCK_SIZE = 4 << 20
    READ_BLOCK_SIZE = 1 << 20
    attrs: Attrs | None = None  # for a new file, in place of those that it would get
    _reader: FileReader
    _writer: FileWriter
    _skips_close = False  # the next close() comes from the finalizer of a wrapper

    def __init__(self, fs: Any, path: str, mode: str, opener: Opener, block_size: Any = None, **options: Any) -> None:
        self._busy = threading.RLock()  # The end of the program closes an appended file, while a daemon thread may be writing it.
        if mode == 'rb':
            self._reader = FileReader(opener)
            st = self._reader.stat
            block_size = self.READ_BLOCK_SIZE if block_size in (None, 'default') else block_size
            options['size'] = st.size
        else:
            handle, st = opener()
            self._writer = FileWriter(handle, f'daos://{path}')
        super().__init__(fs, path, 'wb' if mode == 'xb' else mode, block_size or 'default', **options)
        self._details = details_of(path, st) if mode == 'rb' else None
        if mode == 'ab':
            self.loc = st.size
            close_before_stop(handle.driver, self)

    @property
    def buffer(self) -> io.BytesIO:
        """What was written and not yet sent. fsspec assigns an empty buffer after each transfer."""
        return self._buffer

    @buffer.setter
    def buffer(self, empty: io.BytesIO) -> None:
        self._buffer = _Buffer()

    @property
    def is_published(self) -> bool:
        return self.mode == 'wb' and self._writer.state is WriterState.PUBLISHED

    @property
    def needs_explicit_close(self) -> bool:
        return self.mode == 'wb' and self._writer.needs_explicit_close

    def _fetch_range(self, start: int, end: int) -> bytes:
        with errors_naming(self.path):
            return self._reader.read(start, end)

    def write(self, data: Any) -> int:
        if self.mode != 'rb':
            self._writer.refuse_if_inherited()
        with self._busy:
            return int(super().write(data))

    def _upload_chunk(self, final: bool = False) -> bool:
        with errors_naming(self.path), self.buffer.getbuffer() as data:
            self._writer.write(None if self.mode == 'ab' else self.offset, data)
        return True

    def flush(self, force: bool = False) -> None:
        """Bytes that were appended are durable and visible afterwards. A new file still has no name."""
        if self.mode != 'rb' and self._writer.is_inherited():  # The buffer is the parent's, and a lost thread may have the lock.
            return
        with self._busy:
            if self.mode == 'ab' and not force and not self.closed and self.buffer.tell() > 0:
                self._upload_chunk()
                self.buffer = io.BytesIO()
            super().flush(force)

    def check_complete(self) -> None:
        if self.mode == 'wb' and not (self.closed or self.forced):
            raise OSError(errno.EBUSY, 'The file cannot be committed, because it was not closed', f'daos://{self.path}')
        if self.mode == 'wb':
            self._writer.raise_failure()

    def commit(self) -> None:
        """Gives a new file its name. close() does this, unless an fsspec transaction is open."""
        if self.mode == 'wb':
            self.check_complete()
            with errors_naming(self.path):
                self._writer.publish(self.attrs)

    def discard(self) -> None:
        if self.mode != 'rb':
            self._writer.discard()
            self.closed = True

    def close(self) -> None:
        if self._skips_close:
            self._skips_close = False
        elif self.mode == 'rb':
            super().close()
            if self.closed:
                self._reader.close()
        elif not self.closed and not getattr(self, '_unclosable', False):
            self._close_writer()

    def _close_writer(self) -> None:
        if self.mode == 'wb':
            self._writer.discard_if_unwinding()
        if self._writer.is_inherited() or self._writer.state is WriterState.DISCARDED:
            self.discard()
            return
        try:
            super().close()
        except BaseException:
            self.discard()
            raise
        if self.mode == 'ab':
            self._writer.discard()  # all is stored, so this only closes the handle
        elif self.autocommit:
            self.commit()

    def seekable(self) -> bool:
        """A text file asks only a seekable file for its position. It must know that, or it appends another byte order mark."""
        return bool(self.mode != 'wb')

    def __exit__(self, kind: Any, *rest: Any) -> None:
        if kind is not None and self.mode == 'wb':
            self._writer.discard_at_exit(kind)
            self.discard()
        self._skips_close = False
        self.close()

    def _dealloc_warn(self, wrapper: object) -> None:
        """Python calls this before the finalizer of a TextIOWrapper or BufferedWriter closes the file. The program has not closed it."""
        self._skips_close = self.needs_explicit_close

    def __del__(self) -> None:
        if not self.closed and self.needs_explicit_close:
            self._writer.discard_unclosed()
        elif not self.closed:
            self.close()
        elif getattr(self, 'mode', None) == 'wb':  # A failed open leaves no mode.
            self._writer.discard_uncommitted()

    def __reduce__(self) -> tuple[Any, ...]:
        if self.mode != 'rb':
            raise ValueError('a file that is open for writing cannot be pickled')
        return _reopen, (self.fs, self.path, self._reader.stat.ino, self.blocksize, self.loc)


def _reopen(fs: Any, path: str, ino: int, block_size: int, position: int) -> DaosFile:
    """A pickled copy goes on where the original was, so it must find the same file."""
    file: DaosFile = fs.open(path, 'rb', block_size)
    if file.details['ino'] != ino:
        raise OSError(errno.ESTALE, 'Another client has replaced the file', f'daos://{path}')
    file.seek(position)
    return file


class CompressedFile(io.BufferedIOBase):
    """A compressor that writes to a DaosFile. fsspec's own compressors leave it to the finalizer to close their file."""

    def __init__(self, codec: Any, file: DaosFile) -> None:
        self._codec, self._file, self.mode = codec, file, file.mode
        self._skips_close = False

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        self._codec.write(data)
        return memoryview(data).nbytes

    def tell(self) -> int:
        return int(self._codec.tell())

    def flush(self) -> None:
        if not self._file.closed:
            self._codec.flush()

    def __getattr__(self, name: str) -> Any:
        if name.startswith('_'):
            raise AttributeError(name)
        return getattr(self._codec, name)

    def close(self) -> None:
        if self._skips_close:
            self._skips_close = False
        elif not self.closed:
            try:
                with self._file:
                    self._codec.close()
            finally:
                super().close()

    def __exit__(self, kind: Any, *rest: Any) -> None:  # type: ignore[override]
        if kind is not None and self.mode == 'wb':
            self._file.__exit__(kind, *rest)
            self._abandon()
        self.close()

    def _abandon(self) -> None:
        self._file.discard()
        with contextlib.suppress(ValueError):  # the compressor finds its file closed
            self._codec.close()
        super().close()

    def _dealloc_warn(self, wrapper: object) -> None:
        self._skips_close = self._file.needs_explicit_close

    def __del__(self) -> None:
        if self.closed or not self._file.needs_explicit_close:
            self.close()
        else:
            self._file.__del__()
            self._abandon()


class DaosTextFile(io.TextIOWrapper):
    """Passes the exception of its `with` block on to the DaosFile."""

    def __exit__(self, kind: Any, *rest: Any) -> None:  # type: ignore[override]
        if kind is not None and getattr(self.buffer, 'mode', None) == 'wb':
            self.buffer.__exit__(kind, *rest)
        self.close()


class DaosTransaction(Transaction):  # type: ignore[misc]
    """Publishes nothing if a file is still open. It always ends: a file system that stayed in it would publish no later file."""

    def __init__(self, fs: Any) -> None:
        super().__init__(fs)
        self.pid = os.getpid()
        self._blocks: list[int] = []  # for each open `with` block, the number of files from before it
        self._thread = 0  # that has these blocks

    def __enter__(self) -> DaosTransaction:
        if self._blocks and self._thread != threading.get_ident():
            raise OSError(errno.EBUSY, 'Another thread has a transaction on this file system. Give each thread its own, with '
                          "fsspec.filesystem('daos')")
        if not self.fs._intrans:
            self.start()
        self._thread = threading.get_ident()
        self._blocks.append(len(self.files))
        return self

    def __exit__(self, kind: Any, *rest: Any) -> None:
        kept_nr = self._blocks.pop()
        if not self._blocks and (kind is None or kept_nr == 0):  # A failed block spares the earlier files of start_transaction().
            self.complete(commit=kind is None)
        while kind is not None and len(self.files) > kept_nr:
            if (file := self.files.pop()).mode == 'wb':
                file.discard()

    def complete(self, commit: bool = True) -> None:
        files: list[DaosFile] = list(self.files)
        self.files.clear()
        self.fs._intrans, self.fs._transaction = False, None
        try:
            for file in files if commit else []:
                file.check_complete()
            for file in files if commit else []:
                file.commit()
        finally:
            for file in files:
                if file.mode == 'wb':
                    file.discard()
