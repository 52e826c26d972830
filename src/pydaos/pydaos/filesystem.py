# SPDX-License-Identifier: BSD-2-Clause-Patent
"""
POSIX containers for pandas, PyArrow, Zarr and all other users of fsspec. No mount is needed.

    pandas.read_parquet('daos://tank/home/sales')
    fsspec.filesystem('daos').ls('tank/home')
"""
from __future__ import annotations

import contextlib
import datetime
import errno
import glob
import os
import posixpath
import re
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from fsspec.compression import compr  # type: ignore[import]
from fsspec.core import get_compression  # type: ignore[import]
from fsspec.implementations.local import make_path_posix  # type: ignore[import]
from fsspec.spec import AbstractFileSystem  # type: ignore[import]

from ._client import Pool
from ._driver import Access, Handle, NewFile, Stat
from ._file import CompressedFile, DaosFile, DaosTextFile, DaosTransaction, details_of, errors_naming
from ._open_file import current_umask

_DIRECTORY = Stat(size=0, ino=0, mtime=0.0, mode=stat.S_IFDIR | 0o555, uid=0, gid=0)  # of pools, which store no attributes


def _error(code: int, path: str, message: str | None = None) -> OSError:
    return OSError(code, message or os.strerror(code), f'daos://{path}')


def _is_skipped_by_walk(path: str, error: OSError) -> bool:
    """Does the path lead to no directory that the user may list? Any other error is a failure of the storage."""
    if error.errno == errno.EPERM:  # the ACL of a pool or a container
        return path.count('/') < 2
    return error.errno in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG, errno.EACCES)


def _may_be_same_file(ino: int, local: str) -> bool:
    """A mount changes the 16 highest bits of an inode number."""
    return os.path.isfile(local) and (os.stat(local).st_ino ^ ino) % (1 << 48) == 0


def _are_pairs(sources: Any, targets: Any) -> bool:
    return isinstance(sources, list) and isinstance(targets, list) and len(sources) == len(targets)


def _sort_pairs(sources: Any, targets: Any, key: Callable[[str], str]) -> tuple[Any, Any]:
    """Before 2023.9, fsspec sorts a list of sources, but not their targets."""
    if not _are_pairs(sources, targets):
        return sources, targets
    order = sorted(range(len(sources)), key=lambda i: key(os.fspath(sources[i])))
    return [sources[i] for i in order], [targets[i] for i in order]


def _inspect_local_source(path: str, recursive: bool, maxdepth: int | None) -> list[str]:
    """fsspec would upload the files that match a name with brackets, and omit a directory that it cannot list.
    Returns the links to directories that a recursive upload meets."""
    def fail(error: OSError) -> None:
        raise error

    path, links = os.path.expanduser(path.removeprefix('file://')), []
    if glob.has_magic(path) and os.path.lexists(path) and glob.glob(path) not in ([], [path]):
        raise ValueError(f"put() takes the name '{path}' for a pattern. Upload its files with put_file()")
    for source in [] if not recursive else [path] if os.path.lexists(path) else glob.glob(path):
        source = os.path.normpath(source)
        for top, names, _ in os.walk(source, onerror=fail) if os.path.isdir(source) else []:
            if maxdepth is not None and top[len(source):].count('/') + 1 >= maxdepth:
                names.clear()
            links += [f'{top}/{name}' for name in names if os.path.islink(f'{top}/{name}')]
    return links


def _report_links(links: list[str]) -> None:
    """fsspec neither follows nor recreates a link to a directory, and would not say so."""
    if links:
        raise OSError(errno.ENOTSUP, f'All else was copied, but a link to a directory cannot be, and there are {len(links)}. Use '
                      '`daos filesystem copy`, or a mount. The first is', links[0])


def _ancestors(path: str) -> list[str]:
    return [path[:at] for at, character in enumerate(path) if character == '/']


def _read_range(file: Handle, size: int, start: int | None, end: int | None) -> bytes:
    first, last, _ = slice(start, end).indices(size)
    return file.driver.file_read(file, first, last - first)


class DaosFileSystem(AbstractFileSystem):  # type: ignore[misc]
    """
    Paths have the form pool/container/path. The file system caches no names or attributes, so it always sees what other clients
    have finished. It can be pickled, and used after fork().

    `max_concurrency` is the number of files or ranges that cat() and cat_ranges() read at once. With `auto_mkdir`, writing a file
    creates missing directories. `embedded` is set in pickled copies, so that they find the embedded system of the original.
    """
    protocol = 'daos'
    _transaction: DaosTransaction | None

    def __init__(self, max_concurrency: int = 16, auto_mkdir: bool = True, embedded: tuple[str, str] | None = None, **options: Any) -> None:
        unknown = set(options) - {'use_listings_cache', 'listings_expiry_time', 'max_paths', 'skip_instance_cache', 'asynchronous', 'loop'}
        if unknown:
            raise TypeError(f"daos:// has no storage option '{min(unknown)}'. Its options are max_concurrency and auto_mkdir")
        if max_concurrency < 1:
            raise ValueError(f'max_concurrency is {max_concurrency}, but must be at least 1')
        super().__init__(**options)
        self.max_concurrency, self.auto_mkdir = max_concurrency, auto_mkdir
        self._embedded = None if embedded is None else Pool(*embedded)
        self._mounts: dict[tuple[Pool, str], Handle] = {}

    def __reduce__(self) -> tuple[Any, ...]:
        make, (cls, args, options) = super().__reduce__()
        pool = self._embedded or Pool.embedded()
        return make, (cls, args, options if pool is None else {**options, 'embedded': tuple(pool)})

    def close(self) -> None:
        """Disconnects from all containers, so that they can be destroyed. The next call connects again."""
        self._mounts.clear()

    def __enter__(self) -> DaosFileSystem:
        return self

    def __exit__(self, *exception: Any) -> None:
        self.close()

    def _leave_transaction_of_parent(self) -> None:
        """Nobody would complete it in a forked child."""
        if self._transaction is not None and self._transaction.pid != os.getpid():
            self._intrans, self._transaction = False, None

    @property
    def transaction(self) -> DaosTransaction:
        self._leave_transaction_of_parent()
        if self._transaction is None:
            self._transaction = DaosTransaction(self)
        return self._transaction

    def start_transaction(self) -> DaosTransaction:
        self.transaction.start()
        return self.transaction

    # ---- from paths to mounts ----

    @classmethod
    def _strip_protocol(cls, path: Any) -> Any:
        if isinstance(path, list):
            return [cls._strip_protocol(one) for one in path]
        return '/'.join(part for part in super()._strip_protocol(path).split('/') if part not in ('', '.'))

    def _pool(self, name: str) -> Pool:
        return self._embedded if self._embedded is not None and self._embedded.name == name else Pool.named(name)

    def _locate(self, path: str, to_write: bool = False) -> tuple[Handle, str]:
        """The mount of a stripped path, and the path within it. A write creates a missing container only in an embedded system."""
        pool_name, cont, inner = (path.split('/', 2) + ['', ''])[:3]
        if not cont:
            raise _error(errno.EINVAL, path, 'A path must name a pool and a container, as in daos://tank/home/file')
        pool = self._pool(pool_name)
        mount = self._mounts.get((pool, cont))
        if mount is None or not mount.driver.is_live():
            access = Access.CREATE if to_write and pool.folder is not None else Access.WRITE_IF_ALLOWED
            try:
                mount = self._mounts[pool, cont] = pool.driver().fs_connect(pool_name, cont, access)
            except FileNotFoundError:
                raise _error(errno.ENOENT, path, f"There is no container '{cont}' in a pool '{pool_name}'") from None
            except OSError as e:
                if e.errno != errno.EINVAL:
                    raise
                raise _error(errno.ENOTDIR, path, f"'{pool_name}/{cont}' is not a container of type POSIX, or has a "
                             'character that labels cannot have. They consist of letters, digits and ._:-') from None
        return mount, '/' + inner

    def _call(self, method: str, path: str, *args: Any, to_write: bool = False) -> Any:
        with errors_naming(path):
            mount, inner = self._locate(path, to_write)
            try:
                return getattr(mount.driver, method)(mount, inner, *args)
            except OSError as e:
                # The engines refuse a handle with EINVAL after it was evicted, as when its container was destroyed and created again.
                if e.errno != errno.EINVAL:
                    raise
            self._mounts = {key: other for key, other in list(self._mounts.items()) if other is not mount}
            mount, inner = self._locate(path, to_write)
            return getattr(mount.driver, method)(mount, inner, *args)

    def _concurrently(self, function: Callable[[Any], Any], items: Iterable[Any]) -> list[Any]:
        """For each item the result, or the OSError that it raised."""
        def attempt(item: Any) -> Any:
            try:
                return function(item)
            except OSError as e:
                return e
        items = list(items)
        # The first item runs alone, so that only one thread connects.
        results = [attempt(item) for item in items[:1]] if not self._mounts or len(items) == 1 else []
        if len(results) < len(items):
            with ThreadPoolExecutor(self.max_concurrency, 'pydaos') as threads:
                results += threads.map(attempt, items[len(results):])
        return results

    # ---- names and attributes ----

    def info(self, path: str, **kwargs: Any) -> dict[str, Any]:
        path = self._strip_protocol(path)
        if '/' not in path:
            if path:
                self._pool(path).driver().pool_list(path)
            return details_of(path, _DIRECTORY)
        return details_of(path, self._call('fs_stat', path, True))

    def exists(self, path: str, **kwargs: Any) -> bool:
        """Unlike fsspec's own method, this one does not report a failure as a missing file."""
        return self._type_of(path) is not None

    def isdir(self, path: str) -> bool:
        return self._type_of(path) == 'directory'

    def isfile(self, path: str) -> bool:
        return self._type_of(path) == 'file'

    def _type_of(self, path: str) -> str | None:
        try:
            return str(self.info(path)['type'])
        except (FileNotFoundError, NotADirectoryError):
            return None

    def modified(self, path: str) -> datetime.datetime:
        return datetime.datetime.fromtimestamp(self.info(path)['mtime'], datetime.timezone.utc)

    def ls(self, path: str, detail: bool = True, **kwargs: Any) -> list[Any]:
        path = self._strip_protocol(path)
        if not path:
            raise _error(errno.EINVAL, path, 'Name a pool, as in daos://tank. `daos pool list` shows them')
        try:
            found = sorted(self._children(path), key=lambda details: str(details['name']))
        except OSError as error:
            if not _is_skipped_by_walk(path, error):
                kwargs.get('_failures', []).append(error)
            raise
        return found if detail else [details['name'] for details in found]

    def _children(self, path: str) -> list[dict[str, Any]]:
        """A file is listed as itself."""
        if '/' not in path:
            return [details_of(f'{path}/{cont}', _DIRECTORY) for cont in self._pool(path).driver().pool_list(path)]
        try:
            return [self._listed(f'{path}/{name}', st) for name, st in self._entries(path)]
        except NotADirectoryError:
            return [self.info(path)]

    def walk(self, *args: Any, **kwargs: Any) -> Iterator[Any]:
        """fsspec's own method skips a directory that the storage cannot list, so a recursive copy would silently lack it."""
        failures: list[OSError] = []
        yield from super().walk(*args, **{**kwargs, '_failures': failures})
        if failures and 'on_error' not in kwargs:
            raise failures[0]

    def _entries(self, path: str) -> list[tuple[str, Stat]]:
        return [entry for part in range(self._call('fs_parts', path)) for entry in self._call('fs_list', path, part)]

    def _listed(self, path: str, st: Stat) -> dict[str, Any]:
        """A symbolic link to a file is listed as that file. Other links get the type 'other', so that no walk follows a loop."""
        if stat.S_ISLNK(st.mode):
            with contextlib.suppress(OSError):
                target = self.info(path)
                if target['type'] == 'file':
                    return {**target, 'islink': True}
        return details_of(path, st)

    def mkdir(self, path: str, create_parents: bool = True, **kwargs: Any) -> None:
        path = self._strip_protocol(path)
        try:
            self._call('fs_mkdir', path, current_umask(), to_write=True)
        except FileNotFoundError:
            if not create_parents or path.count('/') < 3:
                raise
            self.makedirs(posixpath.dirname(path), exist_ok=True)
            self._call('fs_mkdir', path, current_umask())

    def makedirs(self, path: str, exist_ok: bool = False) -> None:
        try:
            self.mkdir(path)
        except FileExistsError:
            if not exist_ok or not self.isdir(path):
                raise

    def rmdir(self, path: str) -> None:
        path = self._strip_protocol(path)
        if not stat.S_ISDIR(self._removable(path).mode):
            raise _error(errno.ENOTDIR, path)
        self._call('fs_rmdir', path)

    def rm_file(self, path: str) -> None:
        path = self._strip_protocol(path)
        if stat.S_ISDIR(self._removable(path).mode):
            raise _error(errno.EISDIR, path)
        self._call('fs_remove', path, False)

    def _removable(self, path: str) -> Stat:
        """The attributes of a name itself, not those of a link's target."""
        if path.count('/') < 2:
            raise _error(errno.EPERM, path, 'Pools and containers cannot be removed here. Remove pool/container/*, or run `daos container destroy`')
        st: Stat = self._call('fs_stat', path, False)
        return st

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None) -> None:
        """Removes paths, or what patterns match. It removes a symbolic link, and never what the link leads to."""
        if maxdepth is not None and maxdepth < 1:
            raise ValueError('maxdepth must be at least 1')
        for pattern in self._strip_protocol(list(path) if isinstance(path, (list, tuple, set)) else [path]):
            names = self.glob(pattern) if glob.has_magic(pattern) and not self.exists(pattern) else []
            for name in sorted(names, reverse=True) or [pattern]:
                self._remove_tree(name, recursive, maxdepth)

    def _remove_tree(self, path: str, recursive: bool, maxdepth: int | None) -> None:
        if recursive and path.count('/') == 1 and not self._entries(path):
            return  # Zarr clears the path of a new store. A container with files is refused, because its path may be an accident.
        is_dir = stat.S_ISDIR(self._removable(path).mode)
        if is_dir and not recursive:
            raise _error(errno.EISDIR, path, 'Is a directory. Pass recursive=True, or call rmdir()')
        if is_dir and maxdepth:
            for name, _ in self._entries(path):
                self._remove_tree(f'{path}/{name}', True, maxdepth - 1)
        self._call('fs_remove', path, is_dir and maxdepth is None)

    # ---- moving. fsspec's own mv() copies and then removes by pattern, which also removes copies that match. ----

    def mv(self, path1: Any, path2: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> None:
        """Moves one path after the other. Within a container, each move is an atomic rename. A transaction does not defer a move."""
        if maxdepth is not None:
            raise NotImplementedError('mv() moves whole directories, so it takes no maxdepth')
        if isinstance(path2, (list, tuple)):
            if not isinstance(path1, (list, tuple)) or len(path1) != len(path2):
                raise ValueError('a list of targets needs a list of as many sources')
            moves = list(zip(self._strip_protocol(list(path1)), self._strip_protocol(list(path2))))
        else:
            moves = self._plan_moves(path1, path2, recursive)
        self._check_order(moves)
        moves = [(source, target) for source, target in moves if source != target]
        for source, target in moves:
            if target.startswith(source + '/'):
                raise _error(errno.EINVAL, source, 'A directory cannot be moved into itself')
        for source, target in moves:
            self._move_one(source, target)

    def _check_order(self, moves: list[tuple[str, str]]) -> None:
        """No move may replace what an earlier one has brought, or what a later one is to take."""
        waiting, brought = {source for source, _ in moves}, set[str]()
        for source, target in moves:
            waiting.discard(source)
            brought.discard(source)
            if target in brought or (target in waiting and self.exists(target)):
                raise _error(errno.EEXIST, target, 'Two sources would have the same name, so one would replace the other')
            brought.add(target)

    def _plan_moves(self, sources: Any, destination: Any, recursive: bool) -> list[tuple[str, str]]:
        """Pairs of source and target. What a pattern matches keeps its path below the pattern's last plain directory."""
        target, is_list = self._strip_protocol(destination), isinstance(sources, (list, tuple))
        into_directory = is_list or str(destination).endswith('/') or self.isdir(target)
        moves: dict[str, str] = {}
        for pattern in self._strip_protocol(list(sources) if is_list else [sources]):
            if not glob.has_magic(pattern) or self.exists(pattern):
                moves[pattern] = f'{target}/{posixpath.basename(pattern)}' if into_directory else target
                continue
            base = posixpath.dirname(re.split(r'[*?[]', pattern)[0])
            matches = {name for name in self.glob(pattern) if name != base and (recursive or not self.isdir(name))}
            if not matches:
                raise _error(errno.ENOENT, pattern)
            moves.update({name: target + name[len(base):] for name in sorted(matches) if not matches.intersection(_ancestors(name))})
        return list(moves.items())

    def _move_one(self, source: str, target: str) -> None:
        is_dir = stat.S_ISDIR(self._removable(source).mode)
        if source.split('/')[:2] == target.split('/')[:2]:
            self._with_parents(target, lambda: self._call('fs_rename', source, self._locate(target)[1]))
            return
        # A label and a UUID can name the same container.
        for other in (target, *_ancestors(target)):
            if other.count('/') >= 2 and self.exists(other) and self._call('fs_stat', other, True) == self._call('fs_stat', source, True):
                raise _error(errno.EINVAL, source, 'A file or directory cannot be moved onto or into itself')
        self._copy_and_remove(source, target, is_dir)

    def _copy_and_remove(self, source: str, target: str, is_dir: bool) -> None:
        """Removes only what it has copied. So a file that another client adds meanwhile stays, and its directory too."""
        if is_dir:
            self._copy_directory_and_remove_entries(source, target)
            self._call('fs_rmdir', source)
        elif self.isfile(source):
            self._copy_file_and_remove(source, target)
        else:
            raise _error(errno.EXDEV, source, 'Only files and directories can be moved to another container')

    def _copy_directory_and_remove_entries(self, source: str, target: str) -> None:
        attrs = self._call('fs_get_attrs', source)
        self.makedirs(target, exist_ok=True)
        is_new = target.count('/') >= 2 and not self._entries(target)
        if is_new:  # before it has files, which its mode may have to protect
            self._call('fs_set_attrs', target, attrs)
        for name, st in self._entries(source):
            self._copy_and_remove(f'{source}/{name}', f'{target}/{name}', stat.S_ISDIR(st.mode))
        if is_new:  # the new entries have changed its time
            self._call('fs_set_attrs', target, attrs)

    def _copy_file_and_remove(self, source: str, target: str) -> None:
        """The copy gets its name at once, even in a transaction."""
        name, attrs = self._removable(source), self._call('fs_get_attrs', source)
        with self._open(source, 'rb', cache_type='none') as old, self._open(target, 'wb', autocommit=True) as new:
            new.attrs = attrs
            shutil.copyfileobj(old, new, DaosFile.DEFAULT_BLOCK_SIZE)
        is_torn = stat.S_ISLNK(name.mode) and self._call('fs_get_attrs', source).st != attrs.st  # the removal checks only the link
        try:
            if new.is_published and not is_torn:
                return self._call('fs_remove_if', source, name.ino, attrs)
        except OSError as error:
            if error.errno != errno.ESTALE:
                raise
        raise _error(errno.ESTALE, source, 'Another client has changed the file while it was copied, so it was not removed')

    # ---- contents ----

    def _with_parents(self, path: str, action: Callable[[], Any]) -> Any:
        try:
            return action()
        except FileNotFoundError:
            if not self.auto_mkdir or path.count('/') < 3:
                raise
        self.makedirs(posixpath.dirname(path), exist_ok=True)
        return action()

    def open(self, path: Any, mode: str = 'rb', block_size: Any = None, cache_options: Any = None, compression: str | None = None,
             **options: Any) -> Any:
        """As fsspec's own method. But a text file or a compressed file is published or discarded just as a binary file is."""
        text_options = {} if 'b' in mode else {name: options.pop(name) for name in ('encoding', 'errors', 'newline') if name in options}
        compression = get_compression(self._strip_protocol(path), compression)
        self._leave_transaction_of_parent()
        file = super().open(path, mode.replace('t', '').replace('b', '') + 'b', block_size, cache_options, **options)
        if compression is not None:
            codec = compr[compression](file, mode=mode[0])
            file = codec if 'r' in mode else CompressedFile(codec, file)
        return file if 'b' in mode else DaosTextFile(file, **text_options)

    def touch(self, path: str, truncate: bool = True, **kwargs: Any) -> None:
        """Creates an empty file. Without `truncate`, an existing file stays as it is, including its times."""
        self.open(path, 'wb' if truncate else 'ab').close()

    def _open(self, path: str, mode: str = 'rb', **options: Any) -> DaosFile:
        path = self._strip_protocol(path)
        if mode not in ('rb', 'wb', 'xb', 'ab'):
            raise NotImplementedError(f"daos:// files cannot be opened with the mode '{mode}'. The modes are r, w, x and a")
        pool = self._pool(path.split('/')[0])

        def opener() -> Any:
            if self._pool(pool.name) != pool:  # Inode numbers would not show that it is another file.
                raise _error(errno.ESTALE, path, f"'{pool.name}' is no longer the system in which the file was opened")
            if mode == 'rb':
                return self._call('file_open', path)
            if mode == 'ab':
                return self._with_parents(path, lambda: self._call('file_open_to_append', path, current_umask(), to_write=True))
            how = NewFile(umask=current_umask(), is_exclusive=mode == 'xb')
            return self._with_parents(path, lambda: self._call('file_create', path, how, to_write=True))
        return DaosFile(self, path, mode, opener, **options)

    def cat_file(self, path: str, start: int | None = None, end: int | None = None, **kwargs: Any) -> bytes:
        data: bytes = self._call('file_read_slice', self._strip_protocol(path), start, end)
        return data

    def cat_ranges(self, paths: list[str], starts: Any, ends: Any, max_gap: int | None = None, on_error: str = 'return',
                   **kwargs: Any) -> list[Any]:
        """Reads the ranges concurrently. Each file is opened once, so all of its ranges come from the same file."""
        if not isinstance(paths, list):
            raise TypeError('paths must be a list')
        starts, ends = (list(limits) if isinstance(limits, Iterable) else [limits] * len(paths) for limits in (starts, ends))
        if not len(paths) == len(starts) == len(ends):
            raise ValueError('paths, starts and ends must have the same length')
        paths = self._strip_protocol(paths)
        distinct = list(dict.fromkeys(paths))
        files = dict(zip(distinct, self._concurrently(lambda path: self._call('file_open', path), distinct)))

        def read(i: int) -> Any:
            if isinstance(files[paths[i]], OSError):
                return files[paths[i]]
            with errors_naming(paths[i]):
                file, st = files[paths[i]]
                return _read_range(file, st.size, starts[i], ends[i])
        results = self._concurrently(read, range(len(paths)))
        failures = [result for result in results if isinstance(result, OSError)]
        if failures and on_error != 'return':
            raise failures[0]
        return results

    def cat(self, path: Any, recursive: bool = False, on_error: str = 'raise', **kwargs: Any) -> Any:
        """The contents of a file, or a dictionary with those of several files, which are read concurrently."""
        paths = self.expand_path(path, recursive=recursive)
        if not isinstance(path, list) and paths == [self._strip_protocol(path)]:
            return self.cat_file(paths[0], **kwargs)
        contents = dict(zip(paths, self._concurrently(lambda one: self.cat_file(one, **kwargs), paths)))
        if recursive:
            contents = {one: data for one, data in contents.items() if not isinstance(data, IsADirectoryError)}
        failures = [data for data in contents.values() if isinstance(data, OSError)]
        if failures and on_error == 'raise':
            raise failures[0]
        return {one: data for one, data in contents.items() if on_error == 'return' or not isinstance(data, OSError)}

    # ---- copying ----

    def expand_path(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **kwargs: Any) -> list[str]:
        """As for rm(), a name that exists is no pattern."""
        patterns = self._strip_protocol(list(path) if isinstance(path, (list, tuple, set)) else [path])
        if maxdepth is not None or not any(glob.has_magic(pattern) for pattern in patterns):
            return list(super().expand_path(path, recursive, maxdepth, **kwargs))
        names = {name for one in patterns for name in (self.glob(one) if glob.has_magic(one) and not self.exists(one) else [one])}
        if not names:
            raise FileNotFoundError(path)
        below = [name for top in names if recursive and self.isdir(top) for name in self.find(top, withdirs=True)]
        return sorted(names.union(below))

    def put(self, lpath: Any, rpath: Any, recursive: bool = False, *args: Any, **kwargs: Any) -> None:
        links = [link for source in (lpath if isinstance(lpath, list) else [lpath])
                 for link in _inspect_local_source(os.fspath(source), recursive, kwargs.get('maxdepth'))]
        if isinstance(lpath, str) and isinstance(rpath, str) and rpath.endswith('/') and os.path.isfile(lpath) and not glob.has_magic(lpath):
            rpath += os.path.basename(lpath)  # Before 2023.9, fsspec gives the file the name of the directory.
        super().put(*_sort_pairs(lpath, rpath, make_path_posix), recursive, *args, **kwargs)
        _report_links(links)

    def _links_to_directories(self, sources: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> list[str]:
        """Those that a copy with these further arguments meets below its sources."""
        if not (args[0] if args else kwargs.get('recursive')) or kwargs.get('on_error') == 'ignore':
            return []
        return [f'daos://{name}' for top in self.expand_path(sources) if self.isdir(top)
                for name, details in self.find(top, kwargs.get('maxdepth'), withdirs=True, detail=True).items()
                if details['islink'] and details['type'] == 'other' and self._leads_to_directory(name)]

    def _leads_to_directory(self, link: str) -> bool:
        with contextlib.suppress(OSError):  # The copy itself meets that error too.
            return self.isdir(link)
        return False

    def get(self, rpath: Any, lpath: Any, *args: Any, **kwargs: Any) -> None:
        links = self._links_to_directories(rpath, args, kwargs)
        super().get(*_sort_pairs(rpath, lpath, self._strip_protocol), *args, **kwargs)
        _report_links(links)

    def copy(self, path1: Any, path2: Any, *args: Any, **kwargs: Any) -> None:
        """For a recursive copy, fsspec's own method ignores a missing destination as it ignores a source that has vanished."""
        if _are_pairs(path1, path2) and not args and not kwargs:  # A target can be the source of an earlier pair.
            for source, target in zip(path1, path2):
                self.cp_file(source, target)
            return
        failures: list[OSError] = []
        links = self._links_to_directories(path1, args, kwargs)
        super().copy(*_sort_pairs(path1, path2, self._strip_protocol), *args, **{**kwargs, '_failures': failures})
        if failures and kwargs.get('on_error') is None:
            raise failures[0]
        _report_links(links)

    def cp_file(self, path1: str, path2: str, **kwargs: Any) -> None:
        try:
            if self.isdir(path1):
                self.makedirs(path2, exist_ok=True)
                return
            with self.open(path1, 'rb', cache_type='none') as source, self.open(path2, 'wb') as target:
                shutil.copyfileobj(source, target, DaosFile.DEFAULT_BLOCK_SIZE)
        except FileNotFoundError as error:
            if self.exists(path1):
                kwargs.get('_failures', []).append(error)
            raise

    def get_file(self, rpath: str, lpath: Any, *args: Any, **kwargs: Any) -> None:
        """fsspec's own method empties the local file before it opens the source. On a mount, that can be the source itself."""
        if isinstance(lpath, (str, os.PathLike)) and os.path.exists(lpath) and not self.isdir(rpath):
            if self._is_downloaded(rpath, os.fspath(lpath)):
                return
        super().get_file(rpath, lpath, *args, **kwargs)

    def _is_downloaded(self, path: str, local: str) -> bool:
        """May the local file be the source, and has it the same bytes? Other bytes prove nothing if the source changes meanwhile."""
        with self.open(path, 'rb', cache_type='none') as source:
            before = self.info(path)
            if not _may_be_same_file(before['ino'], local):
                return False
            with open(local, 'rb') as target:
                while (block := source.read(DaosFile.DEFAULT_BLOCK_SIZE)) == target.read(DaosFile.DEFAULT_BLOCK_SIZE):
                    if not block:
                        return True
            if self.info(path) != before or source.size != before['size']:
                raise _error(errno.EBUSY, path, f"The file is being changed, and '{local}' may be that same file")
        return False
