# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Backups to S3 servers that are busy, strict or shared with another writer."""
import base64, contextlib, hashlib, http.server, json, ssl, threading, urllib.parse
import pytest
import cluster
from test_backup_damage import overwrite
from test_s3 import Gateway

PAGE_KEYS = 2


@pytest.fixture(scope='module')
def c():
    with cluster.Cluster(disk='2GiB') as c:
        c.up().pool(size='1500MB')
        yield c


class Bucket(http.server.BaseHTTPRequestHandler):
    """It requires checksums, as a bucket with a default retention does. server.hook can delay a request, or return its error."""
    protocol_version = 'HTTP/1.1'

    def log_message(self, *_):
        pass

    def reply(self, status, body=b''):
        body = f'<Error><Code>{body}</Code></Error>'.encode() if isinstance(body, str) else body
        self.send_response(status)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def handle_request(self):
        self.body = self.rfile.read(int(self.headers.get('Content-Length', 0)))
        url = urllib.parse.urlsplit(self.path)
        self.key, self.query = url.path.removeprefix('/bucket').lstrip('/'), dict(urllib.parse.parse_qsl(url.query))
        self.server.seen.append(self.headers)
        error = self.server.hook(self)
        with self.server.lock:
            self.reply(*error or (self.put() if self.command == 'PUT' else self.list() if self.query else self.get()))

    do_GET = do_PUT = handle_request

    def put(self):
        if self.headers['Content-MD5'] != base64.b64encode(hashlib.md5(self.body).digest()).decode():
            return 400, 'InvalidRequest'
        if self.headers['If-None-Match'] == '*' and self.key in self.server.objects:
            return 412, 'PreconditionFailed'
        self.server.objects[self.key] = self.body
        return 200, b''

    def get(self):
        return (200, self.server.objects[self.key]) if self.key in self.server.objects else (404, 'NoSuchKey')

    def list(self):
        prefix, items = self.query.get('prefix', ''), {}
        for key, data in self.server.objects.items():
            name, slash, _ = key.removeprefix(prefix).partition('/')
            if key.startswith(prefix):
                items[name] = (f'<CommonPrefixes><Prefix>{prefix}{name}/</Prefix></CommonPrefixes>' if slash else
                               f'<Contents><Key>{key}</Key><Size>{len(data)}</Size></Contents>')
        first = int(self.query.get('continuation-token', '0').strip('+/='))
        page = ''.join(items[name] for name in sorted(items)[first:first + PAGE_KEYS])
        if first + PAGE_KEYS < len(items):
            page += f'<IsTruncated>true</IsTruncated><NextContinuationToken>+/{first + PAGE_KEYS}=</NextContinuationToken>'
        return 200, f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{page}</ListBucketResult>'.encode()


@contextlib.contextmanager
def serve(hook=lambda request: None, tls=None):
    with http.server.ThreadingHTTPServer(('127.0.0.1', 0), Bucket) as server:
        server.objects, server.seen, server.hook, server.lock = {}, [], hook, threading.Lock()
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        server.env = {'AWS_ACCESS_KEY_ID': 'id', 'AWS_SECRET_ACCESS_KEY': 'secret',
                      'AWS_ENDPOINT_URL': f'{"https" if tls else "http"}://127.0.0.1:{server.server_port}'}
        threading.Thread(target=server.serve_forever, kwargs={'poll_interval': 0.02}, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def new_cont(c, label):
    c.daos('cont', 'create', 'tank', label, check=True)
    c.daos('kv', 'put', 'tank', label, 'key', label, check=True)


def backup(c, label, env, *more, place='s3://bucket/home'):
    return c.daos('-j', 'cont', 'backup', 'tank', label, '--to', place, *more, env=env)


def restored_value(c, env, *more, place='s3://bucket/home'):
    c.daos('cont', 'restore', 'tank', 'restored', '--from', place, *more, env=env, check=True)
    value = c.daos('kv', 'get', 'tank', 'restored', 'key', check=True).out.strip()
    c.daos('cont', 'destroy', 'tank', 'restored', check=True)
    return value


# ---- the environment ----

def test_temporary_credentials(c):
    new_cont(c, 'token')
    with serve() as server:
        env = {**server.env, 'AWS_SESSION_TOKEN': 'to/ken+' * 300 + '='}
        assert backup(c, 'token', env).rc == 0
        bad = backup(c, 'token', {**env, 'AWS_SESSION_TOKEN': 'a\r\nb'})
    assert bad.rc != 0 and 'AWS_SESSION_TOKEN' in bad.err, bad
    assert server.seen
    for headers in server.seen:
        assert headers['x-amz-security-token'] == env['AWS_SESSION_TOKEN'] and 'x-amz-security-token' in headers['Authorization']


def test_the_endpoint_for_s3_alone_comes_first(c):
    new_cont(c, 'endpoint')
    with serve() as server:
        r = backup(c, 'endpoint', {**server.env, 'AWS_ENDPOINT_URL': '', 'AWS_ENDPOINT_URL_S3': server.env['AWS_ENDPOINT_URL']})
    assert r.rc == 0 and server.seen, r


def test_a_private_authority(c):
    new_cont(c, 'private')
    cert, key, tls = c.dir / 'bucket.crt', c.dir / 'bucket.key', ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    c.run('openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=bucket',
          '-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', key, '-out', cert, check=True)
    tls.load_cert_chain(cert, key)
    with serve(tls=tls) as server:
        for env in {}, {'AWS_CA_BUNDLE': str(c.dir / 'mistyped')}:
            r = backup(c, 'private', {**server.env, **env})
            assert r.rc != 0 and 'AWS_CA_BUNDLE' in r.err and not server.seen, r
        for name in 'AWS_CA_BUNDLE', 'CURL_CA_BUNDLE', 'SSL_CERT_FILE':
            assert backup(c, 'private', {**server.env, 'AWS_CA_BUNDLE': '', 'CURL_CA_BUNDLE': '', name: str(cert)}).rc == 0


# ---- errors ----

def test_requests_are_repeated(c):
    errors = {'data.000000': [(429, 'TooManyRequests')], 'objects.000000': [(400, 'RequestTimeout')], 'latest': [(408, '')],
              'claim': [(409, 'ConditionalRequestConflict')], 'backup.json': [(503, 'SlowDown')]}

    def hook(request):
        waiting = errors.get(request.key.rpartition('/')[2])
        return waiting.pop() if waiting and request.command == 'PUT' else None
    new_cont(c, 'busy')
    with serve(hook) as server:
        assert backup(c, 'busy', server.env).rc == 0 and not any(errors.values())
        assert restored_value(c, server.env) == 'busy'


def test_a_failed_backup_keeps_its_number_and_is_named(c):
    def hook(request):
        if request.key.endswith('000002/data.000000'):
            tries.append(request.key)
            return 503, 'SlowDown'
    tries = []
    new_cont(c, 'failing')
    with serve(hook) as server:
        assert backup(c, 'failing', server.env).rc == 0
        c.daos('kv', 'put', 'tank', 'failing', 'key', 'later', check=True)
        assert 'AWS_MAX_ATTEMPTS' in backup(c, 'failing', {**server.env, 'AWS_MAX_ATTEMPTS': 'many'}).err
        r = backup(c, 'failing', {**server.env, 'AWS_MAX_ATTEMPTS': '2'})
        assert r.rc == 1 and 'SlowDown' in r.err and len(tries) == 2, r
        r = backup(c, 'failing', server.env)
        assert (r.json['response']['number'], r.json['response']['since']) == (3, 1) and 'folder 000002' in r.err, r
        del server.objects['home/000002/claim'], server.objects['home/000002/data.000000.parity']
        server.objects['home/latest'] = b'{"number": 1}'
        c.daos('kv', 'put', 'tank', 'failing', 'key', 'last', check=True)
        assert backup(c, 'failing', server.env).json['response']['number'] == 4 and restored_value(c, server.env) == 'last'
        c.daos('cont', 'verify-backup', '--from', 's3://bucket/home', env=server.env, check=True)


def test_a_server_without_conditions_and_listings(c):
    new_cont(c, 'simple')
    with serve(lambda request: (501, 'NotImplemented') if request.query or request.headers['If-None-Match'] else None) as server:
        assert backup(c, 'simple', server.env).rc == 0
        r = backup(c, 'simple', server.env)
        assert r.json['response']['since'] == 1 and 'refuses a listing' in r.err, r
        assert restored_value(c, server.env) == 'simple'


def test_missing_files_are_noticed(c):
    new_cont(c, 'gaps')
    with serve() as server:
        for since in 0, 1:
            r = backup(c, 'gaps', server.env)
            assert r.json['response']['since'] == since and r.err == '', r
        del server.objects['home/000001/objects.000000'], server.objects['home/latest']
        r = backup(c, 'gaps', server.env)
        assert (r.json['response']['number'], r.json['response']['since']) == (3, 0) and 'is missing' in r.err, r


def test_our_gateway_lists_and_takes_repairs(c):
    gateway, place = Gateway(c, '--address', '127.0.0.1'), 's3://backups'
    env = dict(zip(('AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'), gateway.user('backup')), AWS_ENDPOINT_URL=gateway.url)
    c.cont('tank', 'backups')
    new_cont(c, 'served')
    for since in 0, 1:
        r = backup(c, 'served', env, place=place)
        assert r.json['response']['since'] == since and r.err == '', r
    m = c.mount(cont='backups', name='backups')
    overwrite(m / '000001/data.000000', 0, b'rot')
    (m / '000001/objects.000000').unlink()
    c.umount(m)
    assert backup(c, 'served', env, place=place).json['response']['since'] == 0
    for more, status, line_nr in ((), 1, 3), (['--repair'], 0, 3), ((), 0, 1):
        r = c.daos('cont', 'verify-backup', '--from', place, *more, env=env)
        assert (r.rc, len(r.out.splitlines())) == (status, line_nr), r
    assert restored_value(c, env, '--number', 2, place=place) == 'served'


# ---- two writers ----

def overtaken_backup(c, server, slow, fast, held):
    """The backup of `fast` runs while the server holds the first write of the file `held`. Returns both results."""
    def hook(request):
        if request.command == 'PUT' and request.key.endswith(held) and not overtaking:
            overtaking.append(None)
            overtaking.append(backup(c, fast, server.env, '--full'))
    overtaking, server.hook = [], hook
    return backup(c, slow, server.env), overtaking[1]


@pytest.mark.parametrize('held', ['id', 'claim', 'data.000000', 'backup.json', 'latest'])
def test_two_backups_do_not_ruin_each_other(c, held):
    labels = [f'{speed}-{held}' for speed in ('slow', 'fast')]
    for label in labels:
        new_cont(c, label)
    with serve() as server:
        numbers = [r.json['response']['number'] for r in overtaken_backup(c, server, *labels, held)]
        assert [restored_value(c, server.env, '--number', nr) for nr in numbers] == labels
        assert json.loads(server.objects['home/latest']) == {'number': 2}


def test_a_backup_fails_if_another_has_destroyed_its_snapshot(c):
    new_cont(c, 'twice')
    with serve() as server:
        slow, fast = overtaken_backup(c, server, 'twice', 'twice', 'data.000000')
        assert (slow.rc, fast.rc) == (1, 0) and 'snapshot was destroyed' in slow.err, slow
        assert restored_value(c, server.env) == 'twice'
        assert backup(c, 'twice', server.env).json['response']['since'] == fast.json['response']['number']
