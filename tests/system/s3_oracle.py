# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Clients of two gateways and a mount work on the same few keys, while gateways and the engine are killed.

A run consists of rounds, and each round has keys of its own. Every read must give one whole object with its own ETag and metadata.
The history of each key must be linearizable (s3_history.py). A round ends by reading every version that was ever acknowledged, so
the same check finds a version that is lost. Without a fault in the round, every request must get a proper answer.

The oracle accepts no wrong result."""
import concurrent.futures, contextlib, errno, hashlib, http.client, itertools, os, random, re, signal, threading, time

from cluster import wait_until
from s3_history import ABSENT, DONE, REFUSED, Operation, describe, is_linearizable
from s3_http import Connection, part_list

CLIENT_NR, STEP_NR = 6, 16
VALUE_NR_MAX = 1000
# The size of an object is one of these plus its value, so a listing tells the value. The gateway treats each size differently.
SIZES = [1000] * 11 + [20_000] * 2 + [70_000] * 2 + [1_100_000]
KEYS = ['d/one', 'd/one', 'd/one', 'd/two', 'd/two', 'd']
MOUNT_KEY = 'd/one'
FAULTS = ('gateway', 'engine')


class Violation(AssertionError):
    pass


class NoAnswer(Exception):
    pass


def content_of(value, size):
    return (b'%d,' % value * size)[:size]


def value_of(body):
    value = len(body) % VALUE_NR_MAX
    if value == 0 or len(body) - value not in SIZES or body != content_of(value, len(body)):
        raise Violation(f'a read has given {len(body)} bytes that no client wrote: {body[:30]}')
    return value


class Round:
    def __init__(self, site, number, has_versions, seed):
        self.site, self.has_versions, self.seed = site, has_versions, seed
        self.bucket, self.prefix = 'with-versions' if has_versions else 'no-versions', f'{number}/'
        self.values = itertools.count(1)
        self.histories = {key: [] for key in KEYS}
        self.etags = {key: [] for key in KEYS}  # (value, ETag) of each put that was begun
        self.ids = {key: [] for key in KEYS}  # (value, version ID) of each acknowledged put or delete marker
        self.killed_gateway = None  # Only its clients may get errors.
        self.has_mount = bool(site.mount) and not has_versions
        self.is_under_way = threading.Event()

    def record(self, key, op, call):
        op.begin = time.monotonic()
        try:
            op.result = call()
            op.end = time.monotonic()
        except NoAnswer:
            if op.kind.startswith(('get', 'list')):
                return
        self.histories[key].append(op)

    def check(self):
        for key, history in self.histories.items():
            if not is_linearizable(history, self.has_versions, dict(self.ids[key])):
                raise Violation(f'the history of /{self.bucket}/{self.prefix}{key} is not linearizable:\n{describe(history)}')


class Client:
    def __init__(self, round, number):
        self.round, self.number, self.connection, self.has_failed = round, number, None, False
        self.random = random.Random(f'{round.seed} {number}')
        self.seen = {}  # the value that this client has last read or written, for each key

    def send(self, method, key, body=b'', headers=None, **args):
        site, path = self.round.site, f'/{self.round.bucket}' + ('' if key is None else f'/{self.round.prefix}{key}')
        try:
            self.connection = self.connection or Connection(site.urls[self.number % 2], site.keys)
            reply = self.connection.send(method, path, body, headers, **args)
            if reply.status in (200, 204, 404, 412) and (reply.status != 200 or b'<Error>' not in reply.body[:100]):
                return reply
            problem = f'{reply.status} {reply.body[:300]}'
        except (OSError, http.client.HTTPException) as e:
            problem = repr(e)
        self.close()
        self.has_failed = True
        if self.round.killed_gateway != self.number % 2:
            raise Violation(f'{method} {path} has failed, although its gateway was not killed: {problem}')
        raise NoAnswer

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def run(self, key, kind, call, argument=None, condition=None):
        self.round.record(key, Operation(kind, argument, condition, client=f'client {self.number}'), call)

    def condition_for(self, key, may_be_absent):
        """Returns a condition of the model, and its headers."""
        etags, dice = dict(self.round.etags[key]), self.random.random()
        if dice < 0.25 and may_be_absent:
            return ABSENT, {'If-None-Match': '*'}
        if dice > 0.6 and self.seen.get(key) in etags:
            return self.seen[key], {'If-Match': etags[self.seen[key]]}
        return None, {}

    def result_of_change(self, key, value, reply):
        if reply.status >= 400:
            return ABSENT if reply.status == 404 else REFUSED
        self.seen[key] = value
        if self.round.has_versions:
            self.round.ids[key].append((value, reply.headers['x-amz-version-id']))
        return DONE

    def upload_in_parts(self, key, body, meta, headers):
        upload = re.search(b'<UploadId>(.*?)<', self.send('POST', key, headers=meta, uploads='').body)[1].decode()
        etag = self.send('PUT', key, body, uploadId=upload, partNumber=1).headers['ETag']
        reply = self.send('POST', key, part_list({1: etag}), headers, uploadId=upload)
        if reply.status != 200:
            self.send('DELETE', key, uploadId=upload)
        return reply

    def put(self, key):
        value, in_parts = next(self.round.values), self.random.random() < 0.1
        body, meta = content_of(value, self.random.choice(SIZES) + value), {'x-amz-meta-value': value}
        md5 = hashlib.md5(body)
        self.round.etags[key].append((value, f'"{hashlib.md5(md5.digest()).hexdigest()}-1"' if in_parts else f'"{md5.hexdigest()}"'))
        condition, headers = self.condition_for(key, True)

        def call():
            reply = self.upload_in_parts(key, body, meta, headers) if in_parts else self.send('PUT', key, body, meta | headers)
            return self.result_of_change(key, value, reply)
        self.run(key, 'put', call, value, condition)

    def delete(self, key):
        marker, (condition, headers) = -next(self.round.values), self.condition_for(key, False)
        self.run(key, 'delete', lambda: self.result_of_change(key, marker, self.send('DELETE', key, headers=headers)), marker, condition)

    def read(self, key, **args):
        reply = self.send('GET', key, **args)
        if reply.status == 404:
            return ABSENT
        value = self.seen[key] = value_of(reply.body)
        etag = dict(self.round.etags[key]).get(value)  # the mount's files have none
        if etag and (reply.headers['ETag'], reply.headers['x-amz-meta-value']) != (etag, str(value)):
            raise Violation(f'value {value} came with the metadata of another write: {dict(reply.headers)}')
        return value

    def get(self, key):
        self.run(key, 'get', lambda: self.read(key))

    def tag(self, key):
        tag = str(next(self.round.values))
        body = f'<Tagging><TagSet><Tag><Key>t</Key><Value>{tag}</Value></Tag></TagSet></Tagging>'.encode()
        self.run(key, 'tag', lambda: ABSENT if self.send('PUT', key, body, tagging='').status == 404 else DONE, tag)

    def get_tag(self, key):
        def call():
            reply = self.send('GET', key, tagging='')
            return ABSENT if reply.status == 404 else next(iter(re.findall('<Value>(.*?)<', reply.body.decode())), None)
        self.run(key, 'get tag', call)

    def rows(self, key, tags, **args):
        """The values in a listing of @key, where a delete marker has the value 0."""
        text = self.send('GET', None, prefix=self.round.prefix + key, **args).body.decode()
        rows = [row for _, row in re.findall(f'<({tags})>(.*?)</\\1>', text) if f'<Key>{self.round.prefix}{key}</Key>' in row]
        return tuple(int(next(iter(re.findall(r'<Size>(\d+)', row)), 0)) % VALUE_NR_MAX for row in rows)

    def list(self, key):
        def call():
            values = self.rows(key, 'Contents')
            return values[0] if len(values) == 1 else values or ABSENT
        self.run(key, 'list', call)

    def get_version(self, key, version=None):
        value, id = version or self.random.choice(self.round.ids[key] or [(0, None)])
        if value > 0:
            self.run(key, 'get version', lambda: self.read(key, versionId=id), value)

    def delete_version(self, key):
        """Mostly one of the newest, because their removal changes the current object."""
        value, id = self.random.choice(self.round.ids[key][-3:] or [(0, None)])
        if id:
            self.run(key, 'delete version', lambda: self.send('DELETE', key, versionId=id) and DONE, value)

    def work(self):
        steps = [self.put] * 6 + [self.get] * 4 + [self.delete] * 4 + [self.tag, self.get_tag, self.list]
        steps += [self.get_version, self.delete_version] * 2 * self.round.has_versions
        for step in range(STEP_NR):
            if self.has_failed:  # each change without an answer doubles the work of the checker
                break
            if step == STEP_NR // 4:
                self.round.is_under_way.set()
            self.random.choice(steps)(self.random.choice(KEYS))

    def read_everything(self):
        for key in self.round.histories:
            self.get(key)
            self.get_tag(key)
            self.list(key)
            for version in self.round.ids[key]:
                self.get_version(key, version)
            if self.round.has_versions:
                self.run(key, 'list versions', lambda: self.rows(key, 'Version|DeleteMarker', versions=''))

    def remove_everything(self):
        text = self.send('GET', None, prefix=self.round.prefix, versions='').body.decode()
        for row in re.findall('<(?:Version|DeleteMarker)>(.*?)</(?:Version|DeleteMarker)>', text):
            key, id = (re.search(f'<{tag}>(.*?)<', row)[1] for tag in ('Key', 'VersionId'))
            self.send('DELETE', key.removeprefix(self.round.prefix), versionId=id)
        for key, upload in re.findall('<Key>([^<]*)</Key><UploadId>(.*?)<', self.send('GET', None, uploads='').body.decode()):
            self.send('DELETE', key.removeprefix(self.round.prefix), uploadId=upload)


class MountClient:
    """Replaces, reads and removes a file by its name. The gateways create and remove its folder meanwhile."""
    def __init__(self, round):
        self.round, self.random = round, random.Random(f'{round.seed} mount')
        self.path = round.site.mount / round.prefix / MOUNT_KEY

    def run(self, kind, value, call, errors_if_absent):
        """A call that finds no file or no folder changes nothing, and counts as a read."""
        op = Operation(kind, value, client='mount')

        def result():
            try:
                return call()
            except OSError as e:
                if e.errno in errors_if_absent:
                    op.kind = 'get'
                    return ABSENT
                raise Violation(f'{kind} on the mount has failed: {e}') from e
        self.round.record(MOUNT_KEY, op, result)

    def change(self, kind, value, call):
        def call_and_sync():
            folder = os.open(self.path.parent, os.O_RDONLY | os.O_DIRECTORY)
            try:
                call(folder)
                try:
                    os.fsync(folder)
                except OSError as e:  # this does not say that the call had no effect
                    raise OSError(errno.EIO, f'fsync: {e}') from e
            finally:
                os.close(folder)
            return DONE
        self.run(kind, value, call_and_sync, (errno.ENOENT, errno.ENOTDIR, errno.ESTALE))

    def step(self):
        value, temporary = next(self.round.values), self.round.site.mount / 'temporary'
        with open(temporary, 'wb') as file:
            file.write(content_of(value, SIZES[0] + value))
            file.flush()
            os.fsync(file.fileno())
        self.change('put', value, lambda folder: os.rename(temporary, self.path.name, dst_dir_fd=folder))
        temporary.unlink(missing_ok=True)
        self.run('get', None, lambda: value_of(self.path.read_bytes()), (errno.ENOENT, errno.ENOTDIR))
        if self.random.random() < 0.5:
            self.change('delete', None, lambda folder: os.unlink(self.path.name, dir_fd=folder))

    def work(self):
        for _ in range(STEP_NR // 4):
            self.step()

    def close(self):
        pass


class Site:
    """Two gateways of the pool "tank", with two buckets, and a mount of the one without versions."""

    def __init__(self, c, name='oracle', program='daos_s3', env=None, like=None):
        """@like is a site whose buckets and user these gateways share. They have no mount then."""
        self.c, self.name, self.program, self.env, self.urls = c, name, program, env, [None, None]
        self.numbers = like.numbers if like else itertools.count()
        for i in range(2):
            self.start_gateway(i)
        self.keys, self.mount = like.keys if like else None, None
        if not like:
            self.make_buckets()

    def make_buckets(self):
        user = self.c.run('daos_s3', '-j', 'user', 'add', 'tank', self.name, check=True).json['response']
        self.keys = user['access_key'], user['secret_key']
        with contextlib.closing(Connection(self.urls[0], self.keys)) as connection:
            connection.make_bucket('no-versions')
            connection.make_bucket('with-versions', versions=True)
        self.mount = self.c.mount('tank', 'no-versions')

    def start_gateway(self, i):
        name = f'web-{self.name}-{i}'
        before = self.c.console(name).count(' is at ')
        process = self.c.start(name, self.program, 'start', 'tank', '--port', 0, env=self.env)
        wait_until('the gateway listens', lambda: self.c.console(name).count(' is at ') > before or process.poll() is not None)
        assert process.poll() is None, self.c.console(name)
        self.urls[i] = self.c.console(name).split(' is at ')[-1].split()[0]

    def stop(self):
        for i in range(2):
            assert self.c.stop(f'web-{self.name}-{i}') == 0

    def serves(self):
        try:
            for url, bucket in itertools.product(self.urls, ('no-versions', 'with-versions')):
                with contextlib.closing(Connection(url, self.keys)) as connection:
                    connection.must('GET', f'/{bucket}', prefix='none')
        except (AssertionError, OSError):
            return False
        return True

    def inflict(self, round, fault, dice):
        if fault == 'gateway':
            i = round.killed_gateway = dice.randrange(2)
            self.c.stop(f'web-{self.name}-{i}', signal.SIGKILL)
            self.start_gateway(i)
        else:
            joined = self.c.join_nr()
            os.kill(dice.choice(self.c.engine_pids()), signal.SIGKILL)
            wait_until('the engine joins again', lambda: self.c.join_nr() > joined, 180)

    def run_round(self, seed, has_versions, fault=None):
        """Raises Violation. Returns the number of operations."""
        round = Round(self, next(self.numbers), has_versions, seed)
        clients = [Client(round, i) for i in range(CLIENT_NR)]
        if round.has_mount:
            clients.append(MountClient(round))
        with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
            for client in clients:
                stack.callback(client.close)
            running = [pool.submit(client.work) for client in clients]
            for work in running:
                work.add_done_callback(lambda _: round.is_under_way.set())
            if fault:
                round.is_under_way.wait()
                self.inflict(round, fault, random.Random(seed))
            for work in running:
                work.result()
        if fault:
            wait_until('both gateways serve', self.serves, 180)
        round.killed_gateway = None
        with contextlib.closing(Client(round, CLIENT_NR)) as reader:
            reader.read_everything()
            round.check()
            reader.remove_everything()
        return sum(map(len, round.histories.values()))
