# SPDX-License-Identifier: BSD-2-Clause-Patent
"""
Files of a POSIX container as samples for PyTorch, and checkpoints of models. The interface is that of DAOS 2.8.

    data = pydaos.torch.Dataset('tank', 'images', transform_fn=decode)
    for batch in torch.utils.data.DataLoader(data, batch_size=32, num_workers=4):
        ...
    saved = pydaos.torch.Checkpoint('tank', 'models')
    with saved.writer('epoch-7') as f:
        torch.save(model.state_dict(), f)
    model.load_state_dict(torch.load(saved.reader('epoch-7')))
"""
from __future__ import annotations

import collections
import contextlib
import errno
import importlib.util
import io
import logging
import os
import re
import stat
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, NamedTuple, TypeVar

from ._client import DaosClient, Pool  # noqa: F401 (programs for DAOS 2.8 import DaosClient from here)
from ._driver import Access, Handle, NewFile
from ._open_file import FileReader, FileWriter, current_umask

_data: Any = None  # without PyTorch data sets are sequences all the same
if importlib.util.find_spec('torch') is not None:
    _data = importlib.import_module('torch.utils.data')
_MapBase: Any = object if _data is None else _data.Dataset
_IterableBase: Any = object if _data is None else _data.IterableDataset

IN_FLIGHT_OPS_MAX = 16
ITER_BATCH_SIZE = 32
READDIR_BATCH_SIZE = 128
PARALLEL_SCAN_WORKERS = 16
DIR_CACHE_SIZE = 64 << 10
DEFAULT_CHUNK_SIZE = 64 << 20
DEFAULT_CHUNKS_LIMIT = 4
_DEFAULT_MODE = 0o744
_HIDDEN_NAME = re.compile(r'\.pydaos-[0-9a-f]{16}')  # a file has it for a moment while it replaces another
Item = tuple[str, int]  # path, bytes
_Self = TypeVar('_Self', bound='_Connected')


def _require_at_least(least: int, **arguments: int) -> None:
    for name, value in arguments.items():
        if value < least:
            raise ValueError(f'{name} is {value}, but must be at least {least}')


class _Part(NamedTuple):
    """A part of a directory's listing."""
    path: str
    number: int
    ancestors: frozenset[int]  # the inode numbers of the directories that lead to it, and its own


class _Dfs:
    """A mounted container. It can be pickled, and used after fork(): another process mounts it again, without connecting."""

    def __init__(self, pool: str | None, cont: str | None, rd_only: bool = True, threads: int = IN_FLIGHT_OPS_MAX) -> None:
        if pool is None or cont is None:
            raise ValueError('a pool and a container are required')
        self._pool, self._threads, self._rd_only = Pool.named(pool), threads, rd_only
        to_write = Access.WRITE if self._pool.folder is None else Access.CREATE
        fs = self._pool.driver().fs_connect(pool, cont, Access.READ if rd_only else to_write)
        self._description: bytes | None = fs.driver.fs_describe(fs)  # None after close()
        self._mounted: tuple[Handle, ThreadPoolExecutor] | None = fs, ThreadPoolExecutor(threads, 'pydaos')

    def _mount(self) -> tuple[Handle, ThreadPoolExecutor]:
        mounted = self._mounted
        if self._description is None:
            raise ValueError('the data set or Checkpoint is closed')
        if mounted is None or not mounted[0].driver.is_live():
            fs = self._pool.driver().fs_attach(self._description, not self._rd_only)
            mounted = self._mounted = fs, ThreadPoolExecutor(self._threads, 'pydaos')
        return mounted

    def call(self, method: str, *args: Any) -> Any:
        fs = self._mount()[0]
        return getattr(fs.driver, method)(fs, *args)

    def submit(self, function: Callable[..., Any], *args: Any) -> Future[Any]:
        return self._mount()[1].submit(function, *args)

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, '_mounted': None}

    def close(self) -> None:
        mounted, self._mounted, self._description = self._mounted, None, None
        if mounted is not None and mounted[0].driver.is_live():
            mounted[1].shutdown()

    def _parts(self, path: str, ancestors: frozenset[int]) -> list[_Part]:
        return [_Part(path, number, ancestors) for number in range(self.call('fs_parts', path))]

    def _list_part(self, part: _Part) -> tuple[list[Item], list[_Part]]:
        """Follows symbolic links, except for those that lead back to an ancestor."""
        files, below = [], []
        for name, st in self.call('fs_list', part.path, part.number):
            path = os.path.join(part.path, name)
            try:
                st = self.call('fs_stat', path, True) if stat.S_ISLNK(st.mode) else st
            except OSError as e:
                if e.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL):
                    raise
                logging.getLogger('pydaos').warning('pydaos: the data set lacks %s: the link leads to nothing in the container', path)
            if stat.S_ISREG(st.mode) and not _HIDDEN_NAME.fullmatch(name):
                files.append((path, st.size))
            elif stat.S_ISDIR(st.mode) and st.ino not in part.ancestors:
                below += self._parts(path, part.ancestors | {st.ino})
        return files, below

    def parallel_list(self, path: str | None = None, workers: int = PARALLEL_SCAN_WORKERS) -> list[Item]:
        """All files below a directory with their sizes, in the order of their paths."""
        path = path or os.sep
        if not path.startswith(os.sep):
            raise ValueError(f"'{path}' does not begin with {os.sep}")
        found: list[Item] = []
        with ThreadPoolExecutor(workers, 'pydaos') as threads:
            todo = [threads.submit(self._list_part, part) for part in self._parts(path, frozenset([self.call('fs_stat', path, True).ino]))]
            while todo:
                files, below = todo.pop().result()
                found += files
                todo += [threads.submit(self._list_part, part) for part in below]
        return sorted(found)

    def batch_read(self, items: Sequence[Item]) -> list[bytearray]:
        """Reads whole files, several at a time. It ignores the listed sizes, because a file may have been replaced since."""
        paths = [item[0] for item in items]
        nr = min(self._threads, len(paths))
        if nr < 2:
            return list(map(bytearray, self.call('files_read', paths)))
        shares = [self.submit(self.call, 'files_read', paths[i::nr]) for i in range(nr)]
        result: list[Any] = [None] * len(paths)
        for i, share in enumerate(shares):
            result[i::nr] = map(bytearray, share.result())
        return result

    def make_directories(self, path: str) -> None:
        with contextlib.suppress(FileExistsError):
            try:
                self.call('fs_mkdir', path, current_umask())
            except FileNotFoundError:
                self.make_directories(os.path.dirname(path))
                self.call('fs_mkdir', path, current_umask())


def transform_fn_default(data: bytearray) -> Any:
    return data


class _Connected:
    """Stays connected to its container until close(), the end of its `with` block, or its last reference."""
    _dfs: _Dfs

    def close(self) -> None:
        self._dfs.close()

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()


class _Samples(_Connected):
    def _scan(self, pool: str | None, cont: str | None, path: str | None, transform_fn: Callable[[bytearray], Any],
              readdir_workers: int, in_flight_ops_max: int) -> None:
        _require_at_least(1, readdir_workers=readdir_workers, in_flight_ops_max=in_flight_ops_max)
        self._transform_fn = transform_fn
        self._dfs = _Dfs(pool, cont, threads=in_flight_ops_max)
        self.objects = self._dfs.parallel_list(path, readdir_workers)

    def _load(self, items: Sequence[Item]) -> list[Any]:
        return [self._transform_fn(data) for data in self._dfs.batch_read(items)]

    def worker_init(self, worker_id: int | None) -> None:
        """For a DataLoader's worker_init_fn. It is optional, because a worker mounts the container when it first reads."""


class Dataset(_Samples, _MapBase):  # type: ignore[misc]
    """
    The files below `path` of a POSIX container, as samples by index, in the order of their paths. `transform_fn` turns the bytes of
    a file into a sample. `readdir_workers` threads list the files once, and `in_flight_ops_max` threads read a batch.
    `readdir_batch_size` and `dir_cache_size` tune DAOS 2.8, and have no effect here.
    """

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | None = None,
                 transform_fn: Callable[[bytearray], Any] = transform_fn_default, readdir_batch_size: int = READDIR_BATCH_SIZE,
                 dir_cache_size: int = DIR_CACHE_SIZE, readdir_workers: int = PARALLEL_SCAN_WORKERS, *,
                 in_flight_ops_max: int = IN_FLIGHT_OPS_MAX) -> None:
        super().__init__()
        self._scan(pool, cont, path, transform_fn, readdir_workers, in_flight_ops_max)

    def __len__(self) -> int:
        return len(self.objects)

    def __getitem__(self, idx: int) -> Any:
        return self._load([self.objects[idx]])[0]

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        """Several at a time: loaders of PyTorch 2 ask so."""
        return self._load([self.objects[i] for i in indices])


class IterableDataset(_Samples, _IterableBase):  # type: ignore[misc]
    """The same files as a stream, which is read `batch_size` files at a time. Workers of a DataLoader divide them among themselves."""
    _workset: Sequence[Item] | None = None

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | None = None,
                 transform_fn: Callable[[bytearray], Any] = transform_fn_default, readdir_batch_size: int = READDIR_BATCH_SIZE,
                 batch_size: int = ITER_BATCH_SIZE, dir_cache_size: int = DIR_CACHE_SIZE, readdir_workers: int = PARALLEL_SCAN_WORKERS,
                 *, in_flight_ops_max: int = IN_FLIGHT_OPS_MAX) -> None:
        super().__init__()
        _require_at_least(1, batch_size=batch_size)
        self._batch_size = batch_size
        self._scan(pool, cont, path, transform_fn, readdir_workers, in_flight_ops_max)

    @property
    def workset(self) -> Sequence[Item]:
        """The files of the stream: all `objects`, unless the program has assigned some of them, such as the share of its host."""
        return self.objects if self._workset is None else self._workset

    @workset.setter
    def workset(self, items: Sequence[Item]) -> None:
        self._workset = items

    def __iter__(self) -> Iterator[Any]:
        worker = None if _data is None else _data.get_worker_info()
        share = self.workset if worker is None else self.workset[worker.id::worker.num_workers]
        for i in range(0, len(share), self._batch_size):
            yield from self._load(share[i:i + self._batch_size])


class WriteBuffer(io.BufferedIOBase):
    """A checkpoint that is being written. It has its name, and replaces what had it, once close() has returned."""
    _skips_close = False  # the next close() comes from the finalizer of a wrapper

    def __init__(self, writer: FileWriter, chunk_size: int, chunks_limit: int) -> None:
        super().__init__()
        self._writer, self._chunk_size, self._chunks_limit = writer, chunk_size, chunks_limit
        self._buffer, self._offset = bytearray(), 0  # what was not sent yet, and where it belongs
        self._threads = ThreadPoolExecutor(chunks_limit, 'pydaos')
        self._in_flight: collections.deque[Future[None]] = collections.deque()

    def _send_buffer(self) -> None:
        if len(self._in_flight) == self._chunks_limit:
            self._in_flight.popleft().result()
        self._in_flight.append(self._threads.submit(self._writer.write, self._offset, memoryview(self._buffer)))
        self._buffer, self._offset = bytearray(), self._offset + len(self._buffer)

    def write(self, data: Any) -> int:
        if self.closed:
            raise ValueError('I/O operation on closed file')
        self._writer.refuse_if_inherited()
        rest = memoryview(data).cast('B')
        size = len(rest)
        try:
            while self._chunk_size and len(self._buffer) + len(rest) >= self._chunk_size:
                room = self._chunk_size - len(self._buffer)
                self._buffer += rest[:room]
                rest = rest[room:]
                self._send_buffer()
            self._buffer += rest
        except BaseException as e:
            self._writer.fail(e)
            raise
        return size

    def tell(self) -> int:
        return self._offset + len(self._buffer)

    def writable(self) -> bool:
        return True

    def abort(self) -> None:
        """Forget it: what had the name stays."""
        self._writer.discard()
        if not self._writer.is_inherited():
            self._threads.shutdown(cancel_futures=True)
        self._buffer = bytearray()
        super().close()

    def close(self) -> None:
        if self._skips_close:
            self._skips_close = False
            return
        try:
            if not (self.closed or self._writer.is_inherited() or self._writer.discard_if_unwinding()):
                self._writer.write(self._offset, memoryview(self._buffer))
                for chunk in self._in_flight:
                    chunk.result()
                self._writer.publish()
        finally:
            self.abort()

    def __exit__(self, kind: Any, *rest: Any) -> None:
        self._skips_close = False
        if kind is None:
            self.close()
        else:
            self._writer.discard_at_exit(kind)
            self.abort()

    def _dealloc_warn(self, wrapper: object) -> None:
        """Python calls this before the finalizer of a TextIOWrapper or BufferedWriter closes the file."""
        self._skips_close = self._writer.needs_explicit_close

    def __del__(self) -> None:
        if self._writer.needs_explicit_close:
            self._writer.discard_unclosed()
        else:
            self.close()


class Checkpoint(_Connected):
    """
    Files below `prefix` to save models in and load them from. They are transferred in chunks of `transfer_chunk_size` bytes, or with
    0 in one piece. At most `workers` and `chunks_limit` chunks are in flight. Without `mode`, a new checkpoint has the mode 744, or
    that of the file that it replaces. With O_EXCL in `open_flags`, it replaces none.
    """

    def __init__(self, pool: str, cont: str, prefix: str = os.sep, mode: int | None = None,
                 open_flags: int = os.O_CREAT | os.O_RDWR, class_name: str = 'OC_UNKNOWN', file_chunk_size: int = 0,
                 transfer_chunk_size: int = DEFAULT_CHUNK_SIZE, chunks_limit: int = DEFAULT_CHUNKS_LIMIT, workers: int = 4) -> None:
        _require_at_least(0, file_chunk_size=file_chunk_size, transfer_chunk_size=transfer_chunk_size, chunks_limit=chunks_limit)
        self._prefix, self._chunk_size, self._appends = prefix, transfer_chunk_size, bool(open_flags & os.O_APPEND)
        self._chunks_limit = max(min(chunks_limit or workers, workers), 1)
        self._new_file = NewFile(class_name, file_chunk_size, _DEFAULT_MODE if mode is None else stat.S_IMODE(mode),
                                 is_exclusive=bool(open_flags & os.O_EXCL), imposes_mode=mode is not None)
        self._dfs = _Dfs(pool, cont, rd_only=False, threads=self._chunks_limit)

    def _path_of(self, file: str) -> str:
        if not file:
            raise ValueError('file is required')
        return os.path.join(self._prefix, file)

    def reader(self, file: str, stream: Any = None) -> Any:
        """
        The contents as io.BytesIO, or written to `stream`, which is rewound. They are those of one checkpoint. If a save replaces
        it meanwhile, the call may raise OSError with ESTALE.
        """
        path, stream = self._path_of(file), stream if stream is not None else io.BytesIO()
        reader = FileReader(lambda: self._dfs.call('file_open', path))
        step = self._chunk_size or max(reader.stat.size, 1)
        starts = range(0, reader.stat.size, step)
        for i in range(0, len(starts), self._chunks_limit):
            for chunk in [self._dfs.submit(reader.read, start, start + step) for start in starts[i:i + self._chunks_limit]]:
                failure = chunk.exception()
                if isinstance(failure, OSError):
                    failure.filename = path
                stream.write(chunk.result())
        stream.seek(0)
        return stream

    def writer(self, file: str, ensure_path: bool = True) -> WriteBuffer:
        """A file to write the checkpoint to. Unless it is closed, an earlier one stays. `ensure_path` creates missing directories."""
        path = self._path_of(file)
        if self._appends:
            raise OSError(errno.ENOTSUP, 'A checkpoint is written whole, so open_flags cannot have O_APPEND', path)
        try:
            handle, _ = self._dfs.call('file_create', path, self._new_file)
        except FileNotFoundError:
            if not ensure_path:
                raise
            self._dfs.make_directories(os.path.dirname(path))
            handle, _ = self._dfs.call('file_create', path, self._new_file)
        return WriteBuffer(FileWriter(handle, path), self._chunk_size, self._chunks_limit)
