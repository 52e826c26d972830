# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Lets several Python processes of one user work on an embedded system.

Only one process can have the folder open: the owner. Its Server makes the calls of the other processes, whose GuestDriver sends
them over a Unix socket. So the workers of multiprocessing or PyTorch reach an embedded system as they reach a cluster."""
from __future__ import annotations

import collections
import contextlib
import errno
import functools
import hashlib
import itertools
import os
import socket
import struct
import threading
import weakref
from multiprocessing.connection import Connection
from typing import Any, NamedTuple

from ._driver import Driver, Handle, State
from ._native import PyDError

# All sockets of this module. A forked child closes its copies, so that each side notices when the other one ends.
_sockets: weakref.WeakSet[socket.socket | Connection] = weakref.WeakSet()


def _close_inherited_sockets() -> None:
    for inherited in list(_sockets):
        inherited.close()


os.register_at_fork(after_in_child=_close_inherited_sockets)


class HandleId(NamedTuple):
    """Stands for a Handle in messages."""
    number: int


def socket_address(folder: str) -> bytes:
    """A name in the abstract namespace. It needs no file, and it disappears with the owner."""
    st = os.stat(folder)
    identity = repr((os.geteuid(), st.st_dev, st.st_ino, os.path.realpath(folder)))
    return b'\0pydaos-1-' + hashlib.sha256(identity.encode()).hexdigest().encode()


def _is_same_user(sock: socket.socket) -> bool:
    """Messages are pickles, which can run code. So neither side reads one from another user."""
    _, uid, _ = struct.unpack('iII', sock.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return bool(uid == os.geteuid())


def _new_socket() -> socket.socket:
    sock = socket.socket(socket.AF_UNIX)
    sock.setblocking(True)  # whatever socket.setdefaulttimeout() says
    _sockets.add(sock)
    return sock


def _connection_of(sock: socket.socket) -> Connection:
    sock.setblocking(True)
    connection = Connection(sock.detach())
    _sockets.add(connection)
    return connection


def listen(address: bytes) -> socket.socket | None:
    """Makes this process the owner, or returns None if there is one."""
    sock = _new_socket()
    try:
        sock.bind(address)
    except OSError as e:
        sock.close()
        if e.errno != errno.EADDRINUSE:
            raise
        return None
    sock.listen(socket.SOMAXCONN)
    return sock


class Server:
    """Runs in the owner. It has a thread for each connection, and a guest has a connection for each of its calls in flight."""

    def __init__(self, listener: socket.socket, driver: Driver) -> None:
        self._listener, self._driver = listener, driver
        self._numbers = itertools.count()
        self._handles_of_guests: dict[bytes, dict[int, Handle]] = {}
        threading.Thread(target=self._accept_guests, name='pydaos server', daemon=True).start()

    def stop(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)  # wakes the thread that accepts
        self._listener.close()

    def _accept_guests(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                sock, _ = self._listener.accept()
                if _is_same_user(sock):
                    threading.Thread(target=self._serve_guest, args=(_connection_of(sock),), name='pydaos guest', daemon=True).start()
                sock.close()

    def _serve_guest(self, connection: Connection) -> None:
        """The first connection of a guest lasts as long as the guest. When it ends, the guest's handles are closed."""
        guest, is_first = b'', False
        try:
            guest, is_first = connection.recv()
            handles = self._handles_of_guests.setdefault(guest, {}) if is_first else self._handles_of_guests[guest]
            connection.send(None)
            while True:
                method, args = connection.recv()
                if not self._driver.is_live():
                    break
                connection.send(self._answer_call(handles, method, args))
        except (EOFError, OSError, KeyError):
            pass
        finally:
            connection.close()
            if is_first:
                self._handles_of_guests.pop(guest).clear()

    def _answer_call(self, handles: dict[int, Handle], method: str, args: tuple[Any, ...]) -> tuple[Any, Exception | None]:
        try:
            if method == 'release':
                del handles[args[0].number]
                return None, None
            args = tuple(handles[arg.number] if isinstance(arg, HandleId) else arg for arg in args)
            if method == 'array_read':
                data = bytearray(args[3])
                self._driver.array_read(args[0], args[1], args[2], memoryview(data))
                return data, None
            return self._with_ids(handles, getattr(self._driver, method)(*args)), None
        except Exception as e:
            return None, e.with_traceback(None)

    def _with_ids(self, handles: dict[int, Handle], result: Any) -> Any:
        if isinstance(result, Handle):
            number = next(self._numbers)
            handles[number] = result
            return HandleId(number)
        return tuple(self._with_ids(handles, part) for part in result) if type(result) is tuple else result


class GuestDriver:
    """Has the methods of Driver, and lets the owner of the folder run them."""

    def __init__(self, folder: str, address: bytes) -> None:
        """Raises ConnectionError or EOFError if there is no owner."""
        self._folder, self._address, self._pid, self._state = folder, address, os.getpid(), State.RUNNING
        self._token = os.urandom(16)
        self._idle: collections.deque[Connection] = collections.deque()
        self._lifeline = self._connect(is_first=True)

    def _connect(self, is_first: bool) -> Connection:
        with _new_socket() as sock:
            sock.connect(self._address)
            if not _is_same_user(sock):
                raise PyDError(f'{self._folder} cannot be opened, because another user has taken the name of its socket', errno.EACCES)
            connection = _connection_of(sock)
        connection.send((self._token, is_first))
        connection.recv()
        return connection

    def is_live(self, _getpid: Any = os.getpid, _running: State = State.RUNNING) -> bool:
        return self._state is _running and self._pid == _getpid()

    def stop(self) -> None:
        self._state = State.STOPPED
        self._lifeline.close()
        self._idle.clear()

    def release(self, handle: Handle) -> None:
        with contextlib.suppress(ConnectionError):
            self._forward('release', handle)

    def array_read(self, handle: Handle, name: str, ranges: bytes, out: memoryview) -> None:
        out[:] = self._forward('array_read', handle, name, ranges, out.nbytes)

    def __getattr__(self, method: str) -> Any:
        if method.startswith('_') or not hasattr(Driver, method):
            raise AttributeError(method)
        return functools.partial(self._forward, method)

    def _forward(self, method: str, *args: Any) -> Any:
        request = method, tuple(map(_as_message, args))
        try:
            connection = self._take_connection()
            result, error = _exchange(connection, request)
        except TimeoutError:  # No socket here has a timeout, so a signal handler of the program has raised it.
            raise
        except (EOFError, OSError) as e:
            self.stop()
            raise ConnectionResetError(errno.ECONNRESET, f'The process that had {self._folder} open has ended or closed it. '
                                       'This call may or may not have taken effect') from e
        self._idle.append(connection)
        if error is not None:
            raise error
        return self._with_handles(result)

    def _take_connection(self) -> Connection:
        try:
            return self._idle.pop()
        except IndexError:
            return self._connect(is_first=False)

    def _with_handles(self, result: Any) -> Any:
        if isinstance(result, HandleId):
            driver: Any = self
            return Handle(driver, result, 'release')
        return tuple(map(self._with_handles, result)) if type(result) is tuple else result


def _exchange(connection: Connection, request: Any) -> Any:
    """An interrupted call ends before its exception goes on, as in the owner. Otherwise it could overwrite what the next call stores."""
    try:
        connection.send(request)
        return connection.recv()
    except BaseException:
        with connection, socket.socket(fileno=os.dup(connection.fileno())) as sock, contextlib.suppress(ConnectionError):
            sock.shutdown(socket.SHUT_WR)
            while sock.recv(1 << 20):
                pass
        raise


def _as_message(arg: Any) -> Any:
    if isinstance(arg, Handle):
        return arg.value
    return arg.tobytes() if isinstance(arg, memoryview) else arg
