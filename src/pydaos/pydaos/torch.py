# SPDX-License-Identifier: BSD-2-Clause-Patent
"""
Files of a POSIX container as samples for PyTorch, and checkpoints of models.

    data = pydaos.torch.Dataset('tank', 'images', transform_fn=decode)
    for batch in torch.utils.data.DataLoader(data, batch_size=32, num_workers=4):
        ...
    saved = pydaos.torch.Checkpoint('tank', 'models')
    with saved.writer('epoch-7') as f:
        torch.save(model.state_dict(), f)
    model.load_state_dict(torch.load(saved.reader('epoch-7')))
"""
from __future__ import annotations

import errno
import importlib.util
import io
import os
import stat
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

from ._client import Pool
from ._driver import Access, Handle

_data: Any = None  # without PyTorch data sets are sequences all the same
if importlib.util.find_spec('torch') is not None:
    _data = importlib.import_module('torch.utils.data')
_MapBase: Any = object if _data is None else _data.Dataset
_IterableBase: Any = object if _data is None else _data.IterableDataset

IN_FLIGHT_OPS_MAX = 16
READDIR_BATCH_SIZE = 128
PARALLEL_SCAN_WORKERS = 8
DEFAULT_CHUNK_SIZE = 64 << 20
DEFAULT_CHUNKS_LIMIT = 4
Item = tuple[str, int]  # path, bytes


class _Dfs:
    """A mounted container. It can be pickled, and used after fork(): another process mounts it again, without connecting."""

    def __init__(self, pool: str | None, cont: str | None, rd_only: bool = True, threads: int = IN_FLIGHT_OPS_MAX) -> None:
        if pool is None or cont is None:
            raise ValueError('a pool and a container are required')
        self._pool, self._threads, self._rd_only = Pool.named(pool), threads, rd_only
        to_write = Access.WRITE if self._pool.folder is None else Access.CREATE
        fs = self._pool.driver().fs_connect(pool, cont, Access.READ if rd_only else to_write)
        self._description = fs.driver.fs_describe(fs)
        self._mounted: tuple[Handle, ThreadPoolExecutor] | None = fs, ThreadPoolExecutor(threads, 'pydaos')

    def _mount(self) -> tuple[Handle, ThreadPoolExecutor]:
        mounted = self._mounted
        if mounted is None or not mounted[0].driver.is_live():
            fs = self._pool.driver().fs_attach(self._description, not self._rd_only)
            mounted = self._mounted = fs, ThreadPoolExecutor(self._threads, 'pydaos')
        return mounted

    @property
    def fs(self) -> Handle:
        return self._mount()[0]

    def __getstate__(self) -> dict[str, Any]:
        return {**self.__dict__, '_mounted': None}

    def close(self) -> None:
        mounted, self._mounted = self._mounted, None
        if mounted is not None and mounted[0].driver.is_live():
            mounted[1].shutdown()

    disconnect = close

    def submit(self, fn: Callable[..., Any], *args: Any) -> Future[Any]:
        return self._mount()[1].submit(fn, *args)

    # ---- listing ----

    def _list_part(self, path: str, part: int) -> tuple[list[Item], list[Item]]:
        """Files of a part of a directory with their sizes, and directories with their parts."""
        entries = [(os.path.join(path, name), st) for name, st in self.fs.driver.fs_list(self.fs, path, part)]
        return ([(name, st.size) for name, st in entries if stat.S_ISREG(st.mode)],
                [(name, self._parts(name)) for name, st in entries if stat.S_ISDIR(st.mode)])

    def _parts(self, path: str) -> int:
        return self.fs.driver.fs_parts(self.fs, path)

    def parallel_list(self, path: str | None = None, readdir_batch_size: int = READDIR_BATCH_SIZE,
                      workers: int = PARALLEL_SCAN_WORKERS) -> list[Item]:
        """All files below a directory with their sizes, in the order of their paths."""
        path = path or os.sep
        if not path.startswith(os.sep):
            raise ValueError(f"'{path}' does not begin with {os.sep}")
        found: list[Item] = []
        todo = [self.submit(self._list_part, path, i) for i in range(self._parts(path))]
        while todo:
            files, dirs = todo.pop().result()
            found += files
            todo += [self.submit(self._list_part, d, i) for d, parts in dirs for i in range(parts)]
        return sorted(found)

    # ---- reading and writing ----

    def _read_some(self, items: Sequence[tuple[Any, ...]]) -> list[bytearray]:
        return self.fs.driver.fs_read(self.fs, [(item[0], item[1], item[2] if len(item) > 2 else 0) for item in items])

    def read(self, path: str, size: int) -> bytearray:
        return self._read_some([(path, size)])[0]

    def batch_read(self, items: Sequence[tuple[Any, ...]], in_flight_ops_max: int = 0) -> list[bytearray]:
        """Read files, or with (path, bytes, offset) parts of them, several at a time; in the order of `items`."""
        nr = min(in_flight_ops_max or self._threads, len(items))
        if nr < 2:
            return self._read_some(items) if items else []
        shares = [self.submit(self._read_some, items[i::nr]) for i in range(nr)]
        result: list[Any] = [None] * len(items)
        for i, share in enumerate(shares):
            result[i::nr] = share.result()
        return result

    def get_file_size(self, path: str) -> int:
        st = self.fs.driver.fs_stat(self.fs, path, True)
        if not stat.S_ISREG(st.mode):
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), path)
        return st.size

    def write(self, path: str, mode: int, open_flags: int, class_name: str, chunk_size: int, offset: int, data: Any) -> None:
        self.fs.driver.fs_write(self.fs, path, mode, open_flags, class_name, chunk_size, offset, memoryview(data))

    def rename(self, path: str, name: str) -> None:
        self.fs.driver.fs_rename(self.fs, path, os.path.join(os.path.dirname(path), name))

    def remove(self, path: str) -> None:
        self.fs.driver.fs_remove(self.fs, path, False)


def transform_fn_default(data: bytearray) -> Any:
    return data


class Dataset(_MapBase):  # type: ignore[misc]
    """
    The files below `path` of a POSIX container, as samples by index, in the order of their paths; `transform_fn` makes of a file's
    bytes what a sample is. Which files there are, and how long they are, is found out once. Workers of a DataLoader need no
    worker_init_fn.
    """

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | None = None,
                 transform_fn: Callable[[bytearray], Any] = transform_fn_default, readdir_batch_size: int = READDIR_BATCH_SIZE,
                 in_flight_ops_max: int = IN_FLIGHT_OPS_MAX) -> None:
        super().__init__()
        self._transform_fn = transform_fn
        self._dfs = _Dfs(pool, cont, threads=in_flight_ops_max)
        self.objects = self._dfs.parallel_list(path, readdir_batch_size)

    def __len__(self) -> int:
        return len(self.objects)

    def __getitem__(self, idx: int) -> Any:
        return self._transform_fn(self._dfs.read(*self.objects[idx]))

    def __getitems__(self, indices: Sequence[int]) -> list[Any]:
        """Several at a time: loaders of PyTorch 2 ask so."""
        return [self._transform_fn(data) for data in self._dfs.batch_read([self.objects[i] for i in indices])]

    def worker_init(self, worker_id: int) -> None:
        """For a DataLoader's worker_init_fn; nothing is left to do."""


class IterableDataset(_IterableBase):  # type: ignore[misc]
    """The same files one after the other. Workers of a DataLoader divide them among themselves."""

    def __init__(self, pool: str | None = None, cont: str | None = None, path: str | None = None,
                 transform_fn: Callable[[bytearray], Any] = transform_fn_default, readdir_batch_size: int = READDIR_BATCH_SIZE,
                 in_flight_ops_max: int = IN_FLIGHT_OPS_MAX) -> None:
        super().__init__()
        self._transform_fn, self._in_flight = transform_fn, in_flight_ops_max
        self._dfs = _Dfs(pool, cont, threads=in_flight_ops_max)
        self.objects = self._dfs.parallel_list(path, readdir_batch_size)

    def __iter__(self) -> Iterator[Any]:
        worker = None if _data is None else _data.get_worker_info()
        share = self.objects if worker is None else self.objects[worker.id::worker.num_workers]
        for i in range(0, len(share), self._in_flight):
            for data in self._dfs.batch_read(share[i:i + self._in_flight]):
                yield self._transform_fn(data)

    def worker_init(self, worker_id: int) -> None:
        """For a DataLoader's worker_init_fn; nothing is left to do."""


class WriteBuffer(io.BufferedIOBase):
    """A checkpoint that is being written. It has its name, and replaces what had it, once close() has returned."""

    def __init__(self, dfs: _Dfs, path: str, mode: int, open_flags: int, class_name: str, file_chunk_size: int,
                 transfer_chunk_size: int, chunks_limit: int, workers: int) -> None:
        super().__init__()
        self._dfs, self._name, self._position, self._offset = dfs, os.path.basename(path), 0, 0
        self._temporary = os.path.join(os.path.dirname(path), f'.{os.urandom(12).hex()}.part')
        self._chunk, self._buffer = transfer_chunk_size, bytearray()
        self._running: list[Future[None]] = []
        self._room = threading.Semaphore(min(chunks_limit or workers, workers) if transfer_chunk_size else 1)
        self._how = mode, class_name, file_chunk_size
        try:
            dfs.write(self._temporary, mode, open_flags | os.O_CREAT | os.O_EXCL | os.O_RDWR, class_name, file_chunk_size, 0, b'')
        except OSError:
            super().close()
            raise

    def _send(self, data: bytearray) -> None:
        """Waits while as many chunks as may be are on their way."""
        def write(offset: int) -> None:
            try:
                mode, class_name, file_chunk_size = self._how
                self._dfs.write(self._temporary, mode, os.O_RDWR, class_name, file_chunk_size, offset, data)
            finally:
                self._room.release()
        self._room.acquire()
        self._running = [f for f in self._running if not f.done() or f.exception()]
        self._running.append(self._dfs.submit(write, self._offset))
        self._offset += len(data)

    def write(self, data: Any) -> int:
        if self.closed:
            raise ValueError('I/O operation on closed file')
        view = memoryview(data).cast('B')
        for at in range(0, len(view), self._chunk or max(len(view), 1)):
            self._buffer += view[at:at + (self._chunk or len(view))]
            while self._chunk and len(self._buffer) >= self._chunk:
                full, self._buffer = self._buffer[:self._chunk], self._buffer[self._chunk:]
                self._send(full)
        self._position += len(view)
        return len(view)

    def tell(self) -> int:
        return self._position

    def writable(self) -> bool:
        return True

    def abort(self) -> None:
        """Forget it: what had the name stays."""
        if not self.closed:
            for sent in self._running:
                sent.exception()
            self._dfs.remove(self._temporary)
            super().close()

    def close(self) -> None:
        if self.closed:
            return
        try:
            if self._buffer:
                self._send(self._buffer)
            for sent in self._running:
                sent.result()
        except OSError:
            self.abort()
            raise
        self._dfs.rename(self._temporary, self._name)
        super().close()

    def __exit__(self, kind: Any, *rest: Any) -> None:
        if kind is None:
            self.close()
        else:
            self.abort()


class Checkpoint:
    """
    Files below `prefix` to save models in and load them from. Data is written in chunks of `transfer_chunk_size` bytes, `workers` and
    `chunks_limit` of them at a time at most; 0: all at the end.
    """

    def __init__(self, pool: str, cont: str, prefix: str = os.sep, mode: int = stat.S_IFREG | 0o744,
                 open_flags: int = os.O_CREAT | os.O_RDWR, class_name: str = 'OC_UNKNOWN', file_chunk_size: int = 0,
                 transfer_chunk_size: int = DEFAULT_CHUNK_SIZE, chunks_limit: int = DEFAULT_CHUNKS_LIMIT, workers: int = 4) -> None:
        self._prefix, self._transfer, self._limit = prefix, transfer_chunk_size, chunks_limit or workers
        self._writer = mode, open_flags, class_name, file_chunk_size, transfer_chunk_size, chunks_limit, workers
        self._dfs = _Dfs(pool, cont, rd_only=False, threads=max(workers, 1))

    def reader(self, file: str, stream: Any = None) -> Any:
        """The contents as io.BytesIO, or written to `stream`, which is rewound."""
        if not file:
            raise ValueError('file is required')
        path, stream = os.path.join(self._prefix, file), stream if stream is not None else io.BytesIO()
        size = self._dfs.get_file_size(path)
        step = self._transfer or max(size, 1)
        chunks = [(path, min(step, size - at), at) for at in range(0, size, step)]
        for i in range(0, len(chunks), self._limit):
            for data in self._dfs.batch_read(chunks[i:i + self._limit]):
                stream.write(data)
        stream.seek(0)
        return stream

    def writer(self, file: str) -> WriteBuffer:
        """A file to write the checkpoint to. Unless it is closed, an earlier checkpoint of the name stays."""
        if not file:
            raise ValueError('file is required')
        return WriteBuffer(self._dfs, os.path.join(self._prefix, file), *self._writer)
