# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Random calls by several clients of one container, which hold directories and files open. test_tree.py runs this program.

    tree_oracle.py [--avoid=DEFECT]... sequential|cached|shared|alone|concurrent SEED ROUNDS CALLS LIBDAOS POOL CONTAINER MOUNT...

Sequential: each call is also made in a local directory, and the results must be equal.
Cached: the same, and after each call every mount looks at some names. That fills the caches which the next calls must recall.
Shared: the same, with locks, mappings, unsynced writes and two more users. Busy threads read the tree on each mount. It needs root.
Alone: sequential calls by the first mount only.
Concurrent: all clients work at once. No file may be lost or doubled, and no byte may be wrong.

The oracle accepts no wrong result, and repeats no call. With --avoid, it does not generate the situation of that entry of
docs/reference/known-defects.md, so that it can go on to find other faults. Busy threads cannot avoid a moved directory, and
then accept its ESTALE. The kernel refuses some calls after another client has moved a directory or changed an owner
(docs/reference/limits.md), so the oracle avoids those. As on NFS, a call in a removed directory may fail with ESTALE.
"""
import argparse, collections, concurrent.futures, ctypes, errno, fcntl, functools, mmap, os, random, stat, struct, sys
import tempfile, threading
from ctypes import byref, c_size_t, c_uint32, c_uint64, c_void_p

NAMES = 'abcde'
REMOVED_FILE, OLD_MODE = 'library-loses-removed-file', 'late-lookup-keeps-old-mode'
MOVED_DIR = 'moved-directory-says-stale'
USERS = (0, 1001, 1002)
MS_SYNC = 4
libc = ctypes.CDLL(None, use_errno=True)
libc.mmap.restype = c_void_p


class Posix:
    """A mount, or the local directory. A handle is a descriptor, which the kernel treats like a working directory."""
    def __init__(self, root):
        self.name = self.root = root
        self.mappings = {}

    def open_top(self, name):
        return os.open(f'{self.root}/{name}', os.O_RDONLY | os.O_DIRECTORY)

    def open_dir(self, dir, name):
        return os.open(name, os.O_RDONLY | os.O_DIRECTORY, dir_fd=dir)

    def open_file(self, dir, name, create=False):
        return os.open(name, os.O_RDWR | (os.O_CREAT if create else 0), 0o644, dir_fd=dir)

    def mkdir(self, dir, name):
        os.mkdir(name, dir_fd=dir)

    def remove(self, dir, name):
        try:
            os.unlink(name, dir_fd=dir)
        except IsADirectoryError:
            os.rmdir(name, dir_fd=dir)

    def rename(self, dir, name, new_dir, new_name):
        os.rename(name, new_name, src_dir_fd=dir, dst_dir_fd=new_dir)

    def link(self, dir, name, new_dir, new_name):
        os.link(name, new_name, src_dir_fd=dir, dst_dir_fd=new_dir)

    def list(self, dir):
        return sorted(os.listdir(dir))

    def describe(self, file):
        st = os.fstat(file)
        return st.st_mode, st.st_nlink, st.st_size

    def examine(self, dir, name):
        """Returns the attributes of a name, and the bytes of a file or the names in a directory."""
        st = os.stat(name, dir_fd=dir)
        handle = os.open(name, os.O_RDONLY, dir_fd=dir)
        try:
            if stat.S_ISDIR(st.st_mode):
                return st.st_mode, self.list(handle)
            return st.st_mode, st.st_nlink, st.st_size, self.read(handle)
        finally:
            os.close(handle)

    def read(self, file):
        return os.pread(file, 4096, 0)

    def write(self, file, data, offset):
        os.pwrite(file, data, offset)
        os.fsync(file)

    def chmod(self, file, mode):
        os.fchmod(file, mode)

    def truncate(self, file, size):
        os.ftruncate(file, size)

    def chown(self, file, user):
        os.fchown(file, user, -1)

    def save(self, dir, name, flag, data):
        """The close alone must make the bytes visible."""
        file = os.open(name, os.O_WRONLY | os.O_CREAT | flag, 0o644, dir_fd=dir)
        try:
            return os.write(file, data)
        finally:
            os.close(file)

    def flock(self, file, kind):
        """flock(2) leaves open whether a refused conversion keeps the old lock."""
        try:
            fcntl.flock(file, kind | fcntl.LOCK_NB)
        except BlockingIOError:
            fcntl.flock(file, fcntl.LOCK_UN)
            raise

    def lock_range(self, file, kind, start, length):
        """The lock belongs to the descriptor, so that the clients also exclude each other in the local directory."""
        fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack('hhqqi4x', kind, os.SEEK_SET, start, length, 0))

    def swap_mapped(self, file, data, offset):
        """Returns the file's bytes from a mapping that lasts until the close, and stores as much of @data as fits."""
        if file not in self.mappings:
            address = libc.mmap(None, c_size_t(4096), mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, file, c_size_t(0))
            assert address != c_void_p(-1).value, ctypes.get_errno()
            self.mappings[file] = address
        address, size = self.mappings[file], min(os.fstat(file).st_size, 4096)
        before = ctypes.string_at(address, size)
        ctypes.memmove(address + offset, data, max(0, min(len(data), size - offset)))
        assert libc.msync(c_void_p(address), c_size_t(4096), MS_SYNC) == 0, ctypes.get_errno()
        return before

    def close(self, handle):
        if handle in self.mappings:
            assert libc.munmap(c_void_p(self.mappings.pop(handle)), c_size_t(4096)) == 0
        os.close(handle)


class Iov(ctypes.Structure):
    _fields_ = [('buf', c_void_p), ('room', c_size_t), ('length', c_size_t)]


class Sgl(ctypes.Structure):
    _fields_ = [('nr', c_uint32), ('nr_out', c_uint32), ('iovs', ctypes.POINTER(Iov))]


class Libdfs:
    """The same calls through libdfs, which has no hard links in its public interface."""
    name = 'libdfs'
    # By the call and the local error. Public DAOS has the first. The second applies too, but Linux first looks for an ancestor.
    OTHER_ERRORS = {('open_file', errno.EISDIR): {errno.EINVAL}, ('rename', errno.ENOTEMPTY): {errno.EISDIR}}
    FILLER = ctypes.CFUNCTYPE(ctypes.c_int, c_void_p, c_void_p, ctypes.c_char_p, c_void_p)

    def __init__(self, library, pool, container):
        self.lib, self.dfs = ctypes.CDLL(library), c_void_p()
        assert self.lib.dfs_init() == 0
        assert self.lib.dfs_connect(pool.encode(), None, container.encode(), os.O_RDWR, None, byref(self.dfs)) == 0

    def disconnect(self):
        assert self.lib.dfs_disconnect(self.dfs) == 0 and self.lib.dfs_fini() == 0

    def call(self, function, *args):
        if rc := getattr(self.lib, function)(self.dfs, *(a.encode() if isinstance(a, str) else a for a in args)):
            raise OSError(rc, os.strerror(rc))

    def open(self, dir, name, mode, flags):
        handle = c_void_p()
        self.call('dfs_open', dir, name, mode, os.O_RDWR | flags, 0, c_uint64(0), None, byref(handle))
        return handle

    def open_top(self, name):
        return self.open_dir(None, name)

    def open_dir(self, dir, name):
        return self.open(dir, name, stat.S_IFDIR, 0)

    def open_file(self, dir, name, create=False):
        return self.open(dir, name, stat.S_IFREG | 0o644, os.O_CREAT if create else 0)

    def mkdir(self, dir, name):
        self.call('dfs_mkdir', dir, name, 0o755, 0)

    def remove(self, dir, name):
        self.call('dfs_remove', dir, name, 0, None)

    def rename(self, dir, name, new_dir, new_name):
        self.call('dfs_move', dir, name, new_dir, new_name, None)

    def list(self, dir):
        names = []
        filler = self.FILLER(lambda dfs, obj, name, arg: names.append(name.decode()) or 0)
        self.call('dfs_iterate', dir, ctypes.create_string_buffer(256), byref(c_uint32(4096)), c_size_t(1 << 20), filler, None)
        return sorted(names)

    def describe(self, file):
        """The layout of struct stat depends on the processor, so this only checks that the call finds the entry."""
        size = c_uint64()
        self.call('dfs_ostat', file, ctypes.create_string_buffer(256))
        self.call('dfs_get_size', file, byref(size))
        return (size.value,)

    def read(self, file):
        buffer, got = ctypes.create_string_buffer(4096), c_uint64()
        iov = Iov(ctypes.addressof(buffer), 4096, 4096)
        self.call('dfs_read', file, byref(Sgl(1, 0, ctypes.pointer(iov))), c_uint64(0), byref(got), None)
        return buffer.raw[:got.value]

    def write(self, file, data, offset):
        buffer = ctypes.create_string_buffer(data)
        iov = Iov(ctypes.addressof(buffer), len(data), len(data))
        self.call('dfs_write', file, byref(Sgl(1, 0, ctypes.pointer(iov))), c_uint64(offset), None)

    def truncate(self, file, size):
        self.call('dfs_punch', file, c_uint64(size), c_uint64(2 ** 64 - 1))

    def close(self, handle):
        assert self.lib.dfs_release(handle) == 0


def attempt(user, function, *args):
    """Returns (errno, None) or (0, result). The user applies only to this thread."""
    before = libc.setfsuid(user)
    try:
        return 0, function(*args)
    except OSError as e:
        return e.errno, None
    finally:
        libc.setfsuid(before)


def cached_path(dir):
    """The path of a directory as the kernel of its mount knows it. Another client may have moved the directory since."""
    return os.readlink(f'/proc/self/fd/{dir}')


def tree_of(top):
    """Maps each path to None for a directory, or to the mode, the link count and the bytes of a file."""
    found = {}
    for dir, subdirs, files in os.walk(top):
        found[os.path.relpath(dir, top)] = None
        for path in (f'{dir}/{name}' for name in files):
            with open(path, 'rb') as f:
                found[os.path.relpath(path, top)] = os.stat(path).st_mode, os.stat(path).st_nlink, f.read()
    return found


# ---- one call after the other ----

Handle = collections.namedtuple('Handle', 'theirs local')


def is_removed(handle):
    return os.fstat(handle.local).st_nlink == 0


class Sequence:
    def __init__(self, clients, local, top, rng, avoid):
        self.clients, self.local, self.top, self.rng, self.avoid = clients, local, top, rng, avoid
        self.dirs = {c: [Handle(c.open_top(top), local.open_top(top))] for c in clients}
        self.files = {c: [] for c in clients}
        self.history, self.successes = [], collections.Counter()

    def user_of(self, client):
        return os.geteuid()

    def path_of(self, handle):
        return os.path.relpath(cached_path(handle.local), self.local.root)

    def label_of(self, handle):
        return f'{self.path_of(handle)} #{os.fstat(handle.local).st_ino}'

    def may_meet_old_ancestors(self, mount, call, args):
        """The kernel refuses some calls on a directory by its own picture of the ancestors. During a rename between two
        directories, it also cannot give a third one its new parent."""
        entries = [(dir, name) for dir, name in zip(args, args[1:]) if isinstance(dir, Handle) and isinstance(name, str)]
        if not any(os.path.isdir(f'/proc/self/fd/{dir.local}/{name}') for dir, name in entries):
            return False
        return (call == 'rename' and MOVED_DIR in self.avoid and len({self.path_of(dir) for dir, _ in entries}) > 1) or any(
            os.path.relpath(cached_path(dir.theirs), mount.root) != self.path_of(dir) for dir, _ in entries)

    def refresh_ancestors(self, mount):
        for dir, _, _ in os.walk(f'{self.local.root}/{self.top}'):
            os.stat(f'{mount.root}/{os.path.relpath(dir, self.local.root)}')

    def compare(self, client, call, *args):
        """Makes a call twice, and returns both results if it succeeds."""
        handles = [a for a in args if isinstance(a, Handle)]
        in_removed_dir = any(is_removed(h) for h in handles if h in self.dirs[client])
        user = self.user_of(client)
        self.history.append(f'{client.name}, user {user}: {call} {[self.label_of(a) if a in handles else a for a in args]}')
        if len(self.clients) > 1 and isinstance(client, Posix) and self.may_meet_old_ancestors(client, call, args):
            self.refresh_ancestors(client)
        if call in ('chmod', 'chown') and user != 0 and user == os.fstat(args[0].local).st_uid:
            os.fstat(args[0].theirs)
        error, theirs = attempt(user, getattr(client, call), *(a.theirs if a in handles else a for a in args))
        local_error, local = attempt(user, getattr(self.local, call), *(a.local if a in handles else a for a in args))
        if in_removed_dir and call == 'list' and error in (errno.ESTALE, errno.ENOENT):  # as on NFS
            return None
        if local_error and in_removed_dir and error == errno.ESTALE:  # as on NFS
            return None
        if isinstance(client, Libdfs) and error in Libdfs.OTHER_ERRORS.get((call, local_error), ()):
            return None
        assert error == local_error, f'error {error}, but {local_error} in the local directory'
        if error:
            return None
        self.successes[call] += 1
        if call == 'open_file' and isinstance(client, Libdfs) and REMOVED_FILE in self.avoid:
            assert client.lib.dfs_keep_open(theirs) == 0
        if call == 'describe':
            local = local[-len(theirs):]
        assert call.startswith('open') or theirs == local, f'{theirs}, but {local} in the local directory'
        return Handle(theirs, local)

    def close(self, client, handles, handle):
        handles.remove(handle)
        client.close(handle.theirs)
        self.local.close(handle.local)

    def hold(self, client, handles, handle, keep_nr):
        if handle:
            handles.append(handle)
        if len(handles) > 4:
            self.close(client, handles, self.rng.choice(handles[keep_nr:]))

    def file_step(self, client, file):
        call, *args = self.rng.choice([
            ('describe',), ('read',), ('write', self.rng.randbytes(self.rng.randint(1, 40)), self.rng.randrange(60)),
            ('truncate', self.rng.randrange(60)), ('chmod', self.rng.choice([0o600, 0o640, 0o666]))])
        if hasattr(client, call):
            self.compare(client, call, file, *args)

    def step(self):
        rng, client = self.rng, self.rng.choice(self.clients)
        dirs, files = self.dirs[client], self.files[client]
        dir, new_dir, new_name = rng.choice(dirs), rng.choice(dirs), rng.choice(NAMES)
        old_name = rng.choice(self.local.list(dir.local) * 3 + [rng.choice(NAMES)])
        call = rng.choices(['mkdir', 'open_dir', 'create', 'open_file', 'rename', 'link', 'remove', 'list', 'file'],
                           [4, 5, 3, 2, 7, 1, 3, 1, 8])[0]
        if call == 'mkdir':
            self.compare(client, call, dir, new_name)
        elif call == 'open_dir':
            self.hold(client, dirs, self.compare(client, call, dir, old_name), 1)
        elif call in ('create', 'open_file'):
            self.hold(client, files, self.compare(client, 'open_file', dir, *((new_name, True) if call == 'create' else (old_name,))), 0)
        elif call in ('rename', 'link') and hasattr(client, call):
            self.compare(client, call, dir, old_name, new_dir, new_name)
        elif call == 'remove':
            self.compare(client, call, dir, old_name)
        elif call == 'list':
            self.compare(client, call, dir)
        elif call == 'file' and files:
            self.file_step(client, rng.choice(files))

    def run(self, call_nr):
        try:
            for _ in range(call_nr):
                self.step()
            for mount in (c for c in self.clients if isinstance(c, Posix)):
                assert tree_of(f'{mount.root}/{self.top}') == tree_of(f'{self.local.root}/{self.top}'), mount.name
        except AssertionError:
            print(*self.history, sep='\n', file=sys.stderr)
            raise
        for client in self.clients:
            for handles in (self.dirs[client], self.files[client]):
                while handles:
                    self.close(client, handles, handles[0])
        return self.successes


class CachedSequence(Sequence):
    def step(self):
        super().step()
        for mount in (c for c in self.clients if isinstance(c, Posix)):
            self.compare(mount, 'examine', self.rng.choice(self.dirs[mount]), self.rng.choice(NAMES))
            if self.files[mount]:
                self.compare(mount, self.rng.choice(['describe', 'read']), self.rng.choice(self.files[mount]))


class SharedSequence(CachedSequence):
    def __init__(self, *args):
        super().__init__(*args)
        self.visiting = {c: threading.Lock() for c in self.clients}
        self.moved_names = {c: set() for c in self.clients}

    def compare(self, client, call, *args):
        if call == 'rename' and os.path.isdir(f'/proc/self/fd/{args[0].local}/{args[1]}') and self.path_of(args[0]) != self.path_of(args[2]):
            for other in set(self.clients) - {client}:
                self.moved_names[other].add(args[3])
        result = super().compare(client, call, *args)
        if call in ('chmod', 'chown') and OLD_MODE in self.avoid:
            for lock in self.visiting.values():
                with lock:  # The lookups that have read the old mode are over.
                    pass
        return result

    def user_of(self, client):
        return self.rng.choices(USERS, [2, 1, 1])[0] if isinstance(client, Posix) else 0

    def step(self):
        super().step()
        rng = self.rng
        mount = rng.choice([c for c in self.clients if isinstance(c, Posix)])
        dir, data = rng.choice(self.dirs[mount]), rng.randbytes(rng.randint(1, 20))
        calls = [('save', dir, rng.choice(NAMES), rng.choice([0, os.O_APPEND, os.O_TRUNC, os.O_EXCL]), data)]
        if not is_removed(dir):
            calls.append(('chmod', dir, rng.choice([0o777, 0o777, 0o1777, 0o755, 0o700])))
        for file in self.files[mount]:
            calls += [('flock', file, rng.choice([fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN])),
                      ('lock_range', file, rng.choice([fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK]), rng.randrange(6), rng.randrange(4)),
                      ('swap_mapped', file, rng.choice([b'', data]), rng.randrange(30)), ('chown', file, rng.choice(USERS))]
        name = rng.choice(sorted({call[0] for call in calls}))
        self.compare(mount, *rng.choice([call for call in calls if call[0] == name]))

    def keep_busy(self, mount, stop):
        """Its lookups and reads race with the calls, and must leave nothing stale in the mount's caches."""
        rng = random.Random(mount.name)
        while not stop.wait(rng.random() / 250):
            names = rng.choices(NAMES, k=rng.randrange(3))
            with self.visiting[mount]:
                error, _ = attempt(0, self.visit, mount, '/'.join([mount.root, self.top, *names]))
            meets_old_parent = error == errno.ESTALE and MOVED_DIR in self.avoid and self.moved_names[mount].intersection(names)
            assert error in (0, errno.ENOENT, errno.ENOTDIR) or meets_old_parent, (mount.name, names, error, self.history[-20:])

    def visit(self, mount, path):
        """As in compare(), a directory that is removed while it is open may be stale."""
        first_call = max(len(self.history) - 1, 0)
        os.stat(path)
        handle = os.open(path, os.O_RDONLY)
        try:
            mount.read(handle)
        except IsADirectoryError:
            error, _ = attempt(0, mount.list, handle)
            may_be_removed = any(': remove ' in call or ': rename ' in call for call in self.history[first_call:])
            assert error == 0 or (error in (errno.ESTALE, errno.ENOENT) and may_be_removed), (path, error)
        finally:
            os.close(handle)

    def run(self, call_nr):
        stop = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(len(self.clients)) as pool:
            neighbours = [pool.submit(self.keep_busy, c, stop) for c in self.clients if isinstance(c, Posix)]
            try:
                successes = super().run(call_nr)
            finally:
                stop.set()
        for neighbour in neighbours:
            neighbour.result()
        return successes


def sequential(clients, top, seed, call_nr, avoid, kind=Sequence):
    with tempfile.TemporaryDirectory() as root:
        os.mkdir(f'{root}/{top}')
        return kind(clients, Posix(os.path.realpath(root)), top, random.Random(seed), avoid).run(call_nr)


def alone(clients, *args):
    return sequential(clients[:1], *args)


# ---- all clients at once ----

def content_of(name):
    return name.encode() * 20


def shuffle_tree(client, top, seed, call_nr, start):
    """All names are unique and no file is removed, so each stored file must survive. Returns their names, and the successes."""
    def is_avoided(name, *parents):
        """The kernel would look a directory up below itself."""
        return isinstance(client, Posix) and any(
            name in cached_path(parent).replace(' (deleted)', '').split('/') for parent in parents)
    rng, stored, successes = random.Random(seed), set(), collections.Counter()
    dirs = [client.open_top(top)]
    start.wait()
    for step in range(call_nr):
        dir, new_dir, unique = rng.choice(dirs), rng.choice(dirs), f'{seed}-{step}'
        call = rng.choices(['mkdir', 'open_dir', 'store', 'rename', 'rmdir'], [3, 5, 3, 7, 3])[0]
        try:
            names = [name for name in client.list(dir) if name[0] == 'd' or call == 'rename']
            names = [name for name in names if not is_avoided(name, dir, new_dir)]
            if call == 'mkdir':
                client.mkdir(dir, 'd' + unique)
            elif call == 'store':
                file = client.open_file(dir, 'f' + unique, True)
                try:
                    client.write(file, content_of('f' + unique), 0)
                    stored.add('f' + unique)
                except OSError as e:
                    raise AssertionError(f'a write to the open file f{unique} has failed') from e
                finally:
                    client.close(file)
            elif not names:
                continue
            elif call == 'open_dir':
                dirs.append(client.open_dir(dir, rng.choice(names)))
            elif call == 'rename':
                name = rng.choice(names)
                client.rename(dir, name, new_dir, name)
            else:
                client.remove(dir, rng.choice(names))
            successes[call] += 1
        except OSError as e:  # another client has just removed, moved or filled a directory
            is_cycle = call == 'rename' and e.errno == errno.EINVAL and name[0] == 'd'
            assert is_cycle or e.errno in (errno.ENOENT, errno.ESTALE, errno.ENOTEMPTY), (call, e)
        if len(dirs) > 5:
            client.close(dirs.pop(rng.randrange(1, len(dirs))))
    for dir in dirs:
        client.close(dir)
    return stored, successes


def files_below(client, dir):
    for name in client.list(dir):
        handle = client.open_dir(dir, name) if name[0] == 'd' else client.open_file(dir, name)
        yield from files_below(client, handle) if name[0] == 'd' else [(name, client.read(handle))]
        client.close(handle)


def concurrent_calls(clients, top, seed, call_nr, avoid):
    start = threading.Barrier(len(clients))
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        results = list(pool.map(lambda i: shuffle_tree(clients[i], top, seed * 10 + i, call_nr, start), range(len(clients))))
    libdfs = clients[-1]  # it caches nothing
    dir = libdfs.open_top(top)
    found = list(files_below(libdfs, dir))
    libdfs.close(dir)
    assert len(found) == len(dict(found)), 'a file has two names'
    for name in set().union(*(stored for stored, _ in results)):
        assert dict(found).get(name) == content_of(name), f'{name} is lost or wrong'
    return sum((successes for _, successes in results), collections.Counter())


MODES = {'sequential': sequential, 'cached': functools.partial(sequential, kind=CachedSequence), 'alone': alone,
         'shared': functools.partial(sequential, kind=SharedSequence), 'concurrent': concurrent_calls}


def main(avoid, mode, seed, round_nr, call_nr, library, pool, container, *mounts):
    os.umask(0o022)
    libdfs = Libdfs(library, pool, container)
    clients, successes = [*map(Posix, mounts), libdfs], collections.Counter()
    for seed in range(int(seed), int(seed) + int(round_nr)):
        print('seed', seed, file=sys.stderr)
        top = f'{mode}-{seed}'
        libdfs.mkdir(None, top)
        successes += MODES[mode](clients, top, seed, int(call_nr), avoid)
        libdfs.call('dfs_remove', None, top, 1, None)
    libdfs.disconnect()
    print(*sorted(successes))


if __name__ == '__main__':
    parser = argparse.ArgumentParser()
    parser.add_argument('--avoid', action='append', default=[], choices=[REMOVED_FILE, OLD_MODE, MOVED_DIR])
    options, words = parser.parse_known_args()
    main(options.avoid, *words)
