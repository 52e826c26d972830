# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A gateway that a test can hold at a chosen call, and whose clock it can set. s3_gated.c lists the gates.
A Site has an ordinary gateway, through which the test acts meanwhile."""
import contextlib, fcntl, itertools, os, re, time

from cluster import Cluster, build, wait_until
from s3_http import Connection
from test_s3 import Gateway

DAY = 86400
numbers = itertools.count()


class Gate:
    """Holds all threads that arrive, until it is opened."""
    def __init__(self, path):
        hidden = path.with_name('new')
        self.path, self.file = path, hidden.open('w')
        fcntl.flock(self.file, fcntl.LOCK_EX)
        hidden.rename(path)

    def wait(self, nr=1):
        wait_until(f'{nr} thread(s) wait at {self.path.name}', lambda: self.path.stat().st_size >= nr)

    def open(self):
        self.path.unlink(missing_ok=True)
        self.file.close()


class GatedGateway(contextlib.AbstractContextManager):
    def __init__(self, c):
        self.c, self.name, self.gates = c, f'gated-{next(numbers)}', []
        self.dir = c.dir / self.name
        self.dir.mkdir()

    def start(self, *options):
        self.c.start(self.name, build / 'tests/system/daos_s3_gated', 'start', 'tank', '--port', 0, *options,
                     env={'S3_GATES': str(self.dir), 'DAOS_CHECK_INVARIANTS': '1'})
        self.url = wait_until('the gateway listens', lambda: re.search(r' is at (\S+)', self.c.console(self.name)))[1]
        return self

    def apply_rules(self, at=None):
        """Starts it with a pass every second. With its clock stopped @at another time, it accepts no signatures."""
        if at is not None:
            self.set_time(at)
        return self.start('--lifecycle-interval', 1)

    def set_time(self, seconds):
        (self.dir / 'time').touch()
        os.utime(self.dir / 'time', (seconds, seconds))

    def gate(self, name):
        self.gates.append(Gate(self.dir / name))
        return self.gates[-1]

    def __exit__(self, *exception):
        for gate in self.gates:
            gate.open()
        assert self.c.stop(self.name) in (0, None), self.c.console(self.name)


def next_second():
    """Waits for the next full second, and returns it. What has happened so far has an earlier time."""
    second = int(time.time()) + 1
    wait_until('the next second begins', lambda: time.time() > second + 0.01)
    return second


class Site:
    """A pool, a gateway that can encrypt, and its user ann."""
    def __init__(self):
        self.c, self.numbers = Cluster(disk='2GiB'), itertools.count(100)
        try:
            self.c.up()
            self.c.pool(size='1GB')
            (self.c.dir / 's3.key').write_text('ab' * 32 + '\n')
            (self.c.dir / 's3.key').chmod(0o600)
            self.gateway = Gateway(self.c, '--sse-key-file', self.c.dir / 's3.key')
            self.keys = self.gateway.user('ann')
        except BaseException:
            self.c.close()
            raise

    def close(self):
        self.c.close()

    def send(self, *request, keys=None, **args):
        with contextlib.closing(Connection(self.gateway.url, keys or self.keys)) as s3:
            return s3.send(*request, **args)

    def must(self, *request, **args):
        with contextlib.closing(Connection(self.gateway.url, self.keys)) as s3:
            return s3.must(*request, **args)

    def name(self):
        return f'bucket-{next(self.numbers)}'

    def bucket(self, *keys, versions=False):
        name = self.name()
        with contextlib.closing(Connection(self.gateway.url, self.keys)) as s3:
            s3.make_bucket(name, versions)
        for key in keys:
            self.put(name, key)
        return name

    def put(self, bucket, key, body=b'precious', headers=None):
        """Returns the version ID."""
        return self.must('PUT', f'/{bucket}/{key}', body, headers).headers['x-amz-version-id']

    def rules(self, bucket, *rules):
        text = ''.join(f'<Rule><Status>Enabled</Status>{rule}</Rule>' for rule in rules)
        self.must('PUT', f'/{bucket}', f'<LifecycleConfiguration>{text}</LifecycleConfiguration>'.encode(), lifecycle='')

    def keys_of(self, bucket):
        return [key for key in re.findall('<Key>(.*?)<', self.must('GET', f'/{bucket}').body.decode()) if not key.endswith('/')]

    def versions_of(self, bucket):
        return re.findall('<VersionId>(.*?)<', self.must('GET', f'/{bucket}', versions='').body.decode())

    @contextlib.contextmanager
    def mounted(self, bucket):
        mount = self.c.mount('tank', bucket, '--disable-caching', '-o', 'dirsync')
        try:
            yield mount
        finally:
            self.c.umount(mount)
