# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Starts and stops the drivers of a process: one for the cluster, and one for an embedded system."""
from __future__ import annotations

import atexit
import gc
import io
import os
import sys
import threading
import weakref
from typing import Any, NamedTuple

from ._driver import Driver
from ._native import ALREADY, BUSY, CLUSTER_LIBRARY, EMBEDDED_LIBRARY, INVAL, NONEXIST, PyDError, check, load, text

ELECTION_TRIES = 1000
WRAPPERS_MAX = 5  # around one file
_ADVICE = {BUSY: ', because a server, a C program or a child of its last owner has it open',
           ALREADY: ', because this process was forked from one that had an embedded system open'}

_lock = threading.RLock()
_cluster: Driver | None = None
_embedded: EmbeddedSystem | None = None
_closed_folders: set[str] = set()  # objects that are left of these must not open them again
_appended_files: weakref.WeakValueDictionary[tuple[int, int], io.IOBase] = weakref.WeakValueDictionary()


def _replace_lock() -> None:
    """A thread that the forked child does not have may hold the lock."""
    global _lock
    _lock = threading.RLock()


os.register_at_fork(after_in_child=_replace_lock)


def close_before_stop(driver: Driver, file: io.IOBase) -> None:
    """Appended bytes need no close(). But the finalizer that would store them runs only after the driver has stopped."""
    with _lock:
        _appended_files[id(driver), id(file)] = file


def _with_wrappers(files: list[Any]) -> list[Any]:
    """Adds the text files and compressors that write to these files, which have bytes in buffers of their own. The outermost come first."""
    layer = files
    for _ in range(WRAPPERS_MAX):
        owners = gc.get_referrers(*layer) if layer else []
        attributes = [owner for owner in owners if isinstance(owner, dict)]
        owners += gc.get_referrers(*attributes) if attributes else []
        # From Python 3.12 on, a GzipFile owns a stream that refers back to it. That is no wrapper.
        layer = [owner for owner in owners if issubclass(type(owner), io.IOBase) and type(owner).__name__ != '_WriteBufferStream']
        files = layer + files
    return files


def _stop(driver: Driver) -> None:
    for file in _with_wrappers([file for (owner, _), file in list(_appended_files.items()) if owner == id(driver) and not file.closed]):
        try:
            file.close()
        except (OSError, ValueError) as error:
            print(f'pydaos: bytes that were appended to a file were not stored: {error}', file=sys.stderr)
    driver.stop()


def cluster_driver() -> Driver:
    global _cluster
    with _lock:
        if _cluster is None or not _cluster.is_live():
            lib = load(CLUSTER_LIBRARY)
            check('cannot initialize DAOS (does daos_agent run on this host? To work without a server, call pydaos.embed())', lib.pydaos_start())
            _cluster = Driver(lib)
        return _cluster


class DaosClient:
    """Starts the client of the cluster. Other classes do that when they first need it, and a forked child starts its own."""

    def __new__(cls) -> DaosClient:
        cluster_driver()
        return super().__new__(cls)

    @classmethod
    def cleanup(cls) -> None:
        """Closes all handles, and stops the client. This happens by itself when the program exits."""
        with _lock:
            if _cluster is not None and _cluster.is_live():
                _stop(_cluster)


class EmbeddedSystem:
    """What embed() returns. It can be used in a `with` statement, which closes it at the end."""

    def __init__(self, folder: str, pool: str) -> None:
        self.folder, self.pool = folder, pool
        self._driver: Any = None
        self._server: Any = None  # if this process is the owner

    def driver(self, new_system: tuple[int, int, int] | None = None) -> Driver:
        """`new_system` has the size, the metadata share and the number of targets, for the case that the folder is empty."""
        with _lock:
            if self._driver is None or not self._driver.is_live():
                self._server = None
                self._driver = self._join_or_open(new_system)
            driver: Driver = self._driver
            return driver

    def _join_or_open(self, new_system: tuple[int, int, int] | None) -> Any:
        from . import _sharing  # it imports multiprocessing, which programs for a cluster may not need
        address = _sharing.socket_address(self.folder)
        for _ in range(ELECTION_TRIES):
            listener = _sharing.listen(address)
            if listener is not None:
                try:
                    driver = self._open_folder(new_system)
                except BaseException:
                    listener.close()
                    raise
                self._server = _sharing.Server(listener, driver)
                return driver
            try:
                return _sharing.GuestDriver(self.folder, address)
            except (ConnectionError, EOFError):
                os.sched_yield()  # the owner has just ended, or is not listening yet
        raise PyDError(f'{self.folder} cannot be opened, because the process that has it open does not answer', BUSY)

    def _open_folder(self, new_system: tuple[int, int, int] | None) -> Driver:
        lib = load(EMBEDDED_LIBRARY)
        pool = None if new_system is None else text(self.pool)
        rc = lib.pydaos_start_embedded(os.fsencode(self.folder), pool, *(new_system or (0, 0, 0)))
        check(f'{self.folder} cannot be opened as an embedded system{_ADVICE.get(rc, "")}', rc)
        return Driver(lib)

    def close(self) -> None:
        """Closes all handles and releases the folder. Other processes that work through this one get an error."""
        global _embedded
        with _lock:
            if self._driver is not None and self._driver.is_live():
                _stop(self._driver)
                if self._server is not None:
                    self._server.stop()
            if _embedded is self:
                _embedded = None
                _closed_folders.add(self.folder)

    def __enter__(self) -> EmbeddedSystem:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

    def __repr__(self) -> str:
        return f'pydaos.embed({self.folder!r}, pool={self.pool!r})'


def _embedded_system(folder: str, pool: str) -> EmbeddedSystem:
    global _embedded
    if _embedded is None:
        _embedded = EmbeddedSystem(folder, pool)
    elif (_embedded.folder, _embedded.pool) != (folder, pool):
        raise PyDError(f"{folder} with the pool '{pool}' cannot be opened before {_embedded!r} is closed", BUSY)
    return _embedded


def embed(folder: str | os.PathLike[str], pool: str = 'local', size: int = 0, meta_percent: int = 0, targets: int = 0) -> EmbeddedSystem:
    """
    Opens a folder as a system without servers. From then on, the name `pool` refers to the folder. Other pools are those of the
    cluster. If the folder is missing or empty, a system is created there with `size` bytes (default: 1 GiB), of which
    `meta_percent` (default: 25) are for keys and small values, and with `targets` storage threads (default: 1).
    """
    if not (0 <= size < 2 ** 63 and 0 <= meta_percent < 100 and 0 <= targets <= 64):
        raise PyDError('size must not be negative, meta_percent must be below 100, and targets at most 64', INVAL)
    path = os.path.realpath(os.path.expanduser(folder))
    with _lock:
        was_open = _embedded is not None
        system = _embedded_system(path, pool)
        try:
            os.makedirs(path, 0o700, exist_ok=True)
            _require_pool(system.driver((size, meta_percent, targets)), path, pool)
        except BaseException:
            if not was_open:
                system.close()
            raise
        _closed_folders.discard(path)
        return system


def _require_pool(driver: Driver, folder: str, pool: str) -> None:
    try:
        driver.pool_list(pool)
    except FileNotFoundError:
        raise PyDError(f"{folder} has no pool '{pool}'. Pass the name that the folder was created with", NONEXIST) from None


class Pool(NamedTuple):
    """A pool, and the system that has it. A pickled copy finds the same system from another process."""
    name: str
    folder: str | None  # None: the cluster

    @classmethod
    def named(cls, name: str) -> Pool:
        system = _embedded
        return cls(name, system.folder if system is not None and system.pool == name else None)

    @classmethod
    def embedded(cls) -> Pool | None:
        system = _embedded
        return None if system is None else cls(system.pool, system.folder)

    def driver(self) -> Driver:
        if self.folder is None:
            return cluster_driver()
        with _lock:
            if self.folder in _closed_folders:
                raise ValueError(f'the embedded system in {self.folder} is closed. Call pydaos.embed() again')
            return _embedded_system(self.folder, self.name).driver()


@atexit.register
def _stop_drivers() -> None:
    if _embedded is not None:
        # multiprocessing waits for its processes at exit too, but perhaps only after this function. They may need this process.
        multiprocessing = sys.modules.get('multiprocessing')
        for child in multiprocessing.active_children() if multiprocessing is not None else []:
            if not child.daemon:
                child.join()
        _embedded.close()
    DaosClient.cleanup()
