# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The ways to a file. A method returns when its change is durable, and repeats nothing. Not every interface has every method.

Each interface runs in a process of its own. So it can have another user, and the test survives its crash or its hang."""
import contextlib, ctypes, errno, os, pickle, re, select, stat, subprocess, sys, threading, time, traceback
import cluster, s3_http, tree_oracle
from .books import Books
from .mapping import Mapping
from .model import FOLDERS, draft_of

CALL_LIMIT_S, FILE_BYTES_MAX = 300, 3 << 20
PUNCH_HOLE = 3  # FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE


class Mount:
    def __init__(self, root):
        os.chdir(root)

    @contextlib.contextmanager
    def synced(self, path, flags):
        fd = os.open(path, flags, 0o644)
        try:
            yield fd
            os.fsync(fd)
        finally:
            os.close(fd)

    def sync_folders_of(self, *paths):
        for folder in {os.path.dirname(path) for path in paths}:
            with self.synced(folder, os.O_RDONLY):
                pass

    def read(self, path):
        with contextlib.suppress(FileNotFoundError), open(path, 'rb') as file:
            return file.read()

    def list(self, folder):
        return os.listdir(folder)

    def mkdir(self, folder):
        os.mkdir(folder)

    def create(self, path, data):
        with self.synced(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as fd:
            assert os.write(fd, data) == len(data)

    def bring(self, path, data):
        """Brings in a file of last year with its time, as `cp -p` does."""
        with self.synced(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL) as fd:
            assert os.write(fd, data) == len(data)
            os.utime(fd, (time.time() - 400 * 86400,) * 2)

    def save(self, path, data, by_rename):
        """Alone among these methods, this one syncs nothing."""
        with open(draft_of(path) if by_rename else path, 'wb') as file:
            file.write(data)
        if by_rename:
            os.rename(file.name, path)

    def claim(self, path, data):
        """Returns whether the name was free."""
        try:
            self.create(path, data)
        except FileExistsError as error:
            if error.filename is None:  # It comes from a later call than the open.
                raise
            return False
        return True

    def replace(self, path, data):
        self.create(draft_of(path), data)
        self.rename(draft_of(path), path)

    def overwrite(self, path, offset, data):
        with self.synced(path, os.O_WRONLY) as fd:
            assert os.pwrite(fd, data, offset) == len(data)

    def append(self, path, data):
        with self.synced(path, os.O_WRONLY | os.O_APPEND) as fd:
            assert os.write(fd, data) == len(data)

    def truncate(self, path, size):
        with self.synced(path, os.O_WRONLY) as fd:
            os.ftruncate(fd, size)

    def punch(self, path, offset, length):
        with self.synced(path, os.O_WRONLY) as fd:
            rc = ctypes.CDLL(None, use_errno=True).fallocate(fd, PUNCH_HOLE, ctypes.c_long(offset), ctypes.c_long(length))
            assert rc == 0, os.strerror(ctypes.get_errno())

    def rename(self, path, new):
        os.rename(path, new)
        self.sync_folders_of(path, new)

    def remove(self, path):
        os.unlink(path)
        self.sync_folders_of(path)

    def remove_files(self, top):
        for folder, _, names in os.walk(top):
            for name in names:
                self.remove(f'{folder}/{name}')


class OpenFiles(Mount):
    """Keeps its last files open and mapped, while other clients change, replace and remove them."""
    FILES_MAX = 12

    def __init__(self, root):
        super().__init__(root)
        self.flags = os.O_RDONLY if os.statvfs('.').f_flag & os.ST_RDONLY else os.O_RDWR
        self.files, self.inodes, self.mappings = {}, {}, {}
        self.is_silent, self.unprotected = False, set()

    def begin_silence(self):
        """The mount is about to be silent for longer than its session lasts."""
        self.is_silent = True

    def end_silence(self):
        self.is_silent, self.unprotected = False, set(self.files)

    @contextlib.contextmanager
    def unless_freed(self, path):
        """As on NFS, a file without a name may be freed while its mount is silent. The descriptor is then closed."""
        try:
            yield
        except OSError as error:
            if error.errno != errno.ESTALE or not (self.is_silent or path in self.unprotected):
                raise
            if any(entry.inode() == self.inodes[path] for folder in FOLDERS for entry in list(os.scandir(folder))):
                raise
            self.close_file(path)

    def close_file(self, path):
        self.unprotected.discard(path)
        if path in self.mappings:
            self.mappings.pop(path).close()
        os.close(self.files.pop(path))

    def close_files(self):
        for path in list(self.files):
            self.close_file(path)

    def is_open(self, path):
        """Closes a descriptor whose file has lost this name."""
        if path in self.files:
            with self.unless_freed(path):
                inode = os.fstat(self.files[path]).st_ino
                with contextlib.suppress(FileNotFoundError):
                    if os.stat(path).st_ino == inode:
                        return True
                self.close_file(path)
        return False

    def descriptor(self, path):
        if not self.is_open(path):
            if len(self.files) == self.FILES_MAX:
                self.close_file(next(iter(self.files)))
            self.files[path] = os.open(path, self.flags)
            self.inodes[path] = os.fstat(self.files[path]).st_ino
        return self.files[path]

    @staticmethod
    def read_all(fd):
        data = b''
        while piece := os.pread(fd, 1 << 20, len(data)):
            data += piece
        return data

    def read(self, path):
        """The old descriptor reads first, because a look at the name could refresh the caches."""
        data = None
        if path in self.files:
            with self.unless_freed(path):
                data = self.read_all(self.files[path])
        if self.is_open(path):
            return data
        with contextlib.suppress(FileNotFoundError):
            return self.read_all(self.descriptor(path))

    def overwrite(self, path, offset, data):
        fd = self.descriptor(path)
        assert os.pwrite(fd, data, offset) == len(data)
        os.fsync(fd)

    def store(self, path, offset, data):
        fd = self.descriptor(path)
        if path not in self.mappings:
            self.mappings[path] = Mapping(fd, FILE_BYTES_MAX, True)
        self.mappings[path].store(offset, data)


class S3:
    def __init__(self, url, keys):
        self.url, self.keys = url, keys

    def send(self, method, path, body=b'', headers=None, **args):
        """Each request has a new connection, because the gateway may close an idle one."""
        with contextlib.closing(s3_http.Connection(self.url, self.keys)) as connection:
            reply = connection.send(method, f'/home/{path}', body, headers, **args)
        if method == 'GET' and reply.status == 404 and b'NoSuchKey' in reply.body:
            return None
        assert reply.status < 300 and not reply.body.endswith(b'</Error>\n'), (reply.status, reply.body[:300])
        return reply

    def read(self, path):
        reply = self.send('GET', path)
        return reply and reply.body

    def list(self, folder):
        return re.findall(f'<Key>{folder}([^<]+)</Key>', self.send('GET', '', prefix=folder).body.decode())

    def create(self, path, data):
        self.send('PUT', path, data, {'If-None-Match': '*'})

    def replace(self, path, data):
        self.send('PUT', path, data)

    def upload(self, path, data):
        upload = re.search('<UploadId>(.*)</UploadId>', self.send('POST', path, uploads='').body.decode())[1]
        etag = self.send('PUT', path, data, partNumber=1, uploadId=upload).headers['ETag']
        self.send('POST', path, s3_http.part_list({1: etag}), uploadId=upload)

    def expire_after(self, days):
        rule = f'<Rule><Status>Enabled</Status><Filter/><Expiration><Days>{days}</Days></Expiration></Rule>'
        self.send('PUT', '', f'<LifecycleConfiguration>{rule}</LifecycleConfiguration>'.encode(), lifecycle='')

    def abort_uploads(self):
        listing = self.send('GET', '', uploads='').body.decode()
        for path, upload in re.findall('<Key>(.*?)</Key>.*?<UploadId>(.*?)</UploadId>', listing, re.S):
            self.send('DELETE', path, uploadId=upload)

    def remove(self, path):
        self.send('DELETE', path)


class Libdfs:
    def __init__(self, library):
        self.dfs, self.folders = tree_oracle.Libdfs(library, 'tank', 'home'), {}

    def entry(self, path):
        folder, name = path.split('/')
        if folder not in self.folders:
            self.folders[folder] = self.dfs.open_top(folder)
        return self.folders[folder], name

    @contextlib.contextmanager
    def opened(self, path, flags=0):
        file = self.dfs.open(*self.entry(path), stat.S_IFREG | 0o644, flags)
        try:
            yield file
        finally:
            self.dfs.close(file)

    def read(self, path):
        with contextlib.suppress(FileNotFoundError), self.opened(path) as file:
            room = self.dfs.describe(file)[0] + 1  # One more byte shows a read that goes past the size.
            buffer, got = ctypes.create_string_buffer(room), ctypes.c_uint64()
            sgl = tree_oracle.Sgl(1, 0, ctypes.pointer(tree_oracle.Iov(ctypes.addressof(buffer), room, room)))
            self.dfs.call('dfs_read', file, ctypes.byref(sgl), ctypes.c_uint64(0), ctypes.byref(got), None)
            return buffer.raw[:got.value]

    def list(self, folder):
        return self.dfs.list(self.entry(folder)[0])

    def create(self, path, data):
        with self.opened(path, os.O_CREAT | os.O_EXCL) as file:
            self.dfs.write(file, data, 0)

    def overwrite(self, path, offset, data):
        with self.opened(path) as file:
            self.dfs.write(file, data, offset)

    def truncate(self, path, size):
        with self.opened(path) as file:
            self.dfs.truncate(file, size)

    def rename(self, path, new):
        self.dfs.rename(*self.entry(path), *self.entry(new))

    def remove(self, path):
        self.dfs.remove(*self.entry(path))

    def close(self):
        for folder in self.folders.values():
            self.dfs.close(folder)
        self.dfs.disconnect()


class Python:
    ROOT = 'tank/home/'

    def __init__(self):
        import fsspec
        self.fs = fsspec.filesystem('daos')

    def write(self, path, mode, data):
        with self.fs.open(self.ROOT + path, mode) as file:
            file.write(data)

    def read(self, path):
        with contextlib.suppress(FileNotFoundError):
            return self.fs.cat_file(self.ROOT + path)

    def list(self, folder):
        return [os.path.basename(path) for path in self.fs.ls(self.ROOT + folder, detail=False)]

    def create(self, path, data):
        self.write(path, 'xb', data)

    def replace(self, path, data):
        self.write(path, 'wb', data)

    def append(self, path, data):
        self.write(path, 'ab', data)

    def rename(self, path, new):
        self.fs.mv(self.ROOT + path, self.ROOT + new)

    def remove(self, path):
        self.fs.rm_file(self.ROOT + path)

    def close(self):
        self.fs.close()


class Failed(Exception):
    """A call has failed, or has not returned."""


class Interrupted(Failed):
    """A call has failed because the test has killed its mount or its gateway."""


class Process:
    """Makes the calls of one interface in another process, one at a time. @user are the words that change the user."""

    def __init__(self, system, name, kind, user=()):
        self.system, self.name, self.kind, self.user = system, name, kind, user
        self.lock, self.child, self.is_cut_off = threading.RLock(), None, False

    def start(self, *args):
        env = self.system.env | {'PYTHONPATH': f'{cluster.top}/tests/system:{cluster.build.resolve()}/python',
                                 'PYTHONDONTWRITEBYTECODE': '1'}
        with open(self.system.dir / 'programs.console', 'ab') as log:
            self.child = subprocess.Popen([*self.user, '/usr/bin/python3', '-m', __name__, self.kind.__name__], env=env,
                                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)
        self.is_cut_off = False
        self.call('__init__', *args)

    def call(self, method, *args):
        with self.lock:
            try:
                pickle.dump((method, args), self.child.stdin)
                self.child.stdin.flush()
                if not select.select([self.child.stdout], [], [], CALL_LIMIT_S)[0]:
                    self.child.kill()
                    raise AssertionError(f'{self.name}: {method}{args[:1]} has not returned within {CALL_LIMIT_S} s')
                error, result = pickle.load(self.child.stdout)
            except (EOFError, BrokenPipeError):
                raise AssertionError(f'{self.name} has ended in {method}{args[:1]}') from None
            if error:
                raise (Interrupted if self.is_cut_off else Failed)(f'{self.name}: {method}{args[:1]} fails: {error}')
            return result

    def stop(self):
        if hasattr(self.kind, 'close'):
            self.call('close')
        self.child.communicate(timeout=CALL_LIMIT_S)

    def kill(self):
        if self.child:
            self.child.kill()

    def await_end(self, deadline):
        """A killed process keeps its mount busy until it has closed its files. That can last as long as an outage."""
        if self.child:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.child.wait(max(deadline - time.monotonic(), 0))


def serve(kind):
    interface = kind.__new__(kind)  # The first call is __init__, so that its errors are reported like all others.
    while sys.stdin.buffer.peek(1):
        method, args = pickle.load(sys.stdin.buffer)
        try:
            reply = None, getattr(interface, method)(*args)
        except Exception as error:
            reply = f'{error!r} at `{traceback.extract_tb(error.__traceback__)[-1].line}`', None
        pickle.dump(reply, sys.stdout.buffer)
        sys.stdout.buffer.flush()


if __name__ == '__main__':
    serve({kind.__name__: kind for kind in (Mount, OpenFiles, Books, S3, Libdfs, Python)}[sys.argv[1]])
