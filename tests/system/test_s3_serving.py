# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The S3 gateway as a service: many connections, limits, a graceful stop, metrics, the access log, webhooks, and its Unix user."""
import contextlib, http.client, http.server, json, os, pathlib, queue, random, re, resource, shutil, signal, socket, subprocess
import threading, time, urllib.parse

import pytest
from cluster import build, signal_twice, top, wait_until
from configurations import NAME, System
from s3_clients import Boto
from test_s3 import Gateway, code
from test_s3_access import post
from test_s3_strict import send


@pytest.fixture(scope='module')
def c():
    with System() as c:
        c.up()
        c.pool()
        yield c


class Served(Gateway):
    """A gateway with metrics, and a user who has a bucket. All three have the same name."""
    def __init__(self, c, name, *options):
        super().__init__(c, '--address', '127.0.0.1', '--metrics-port', 0, *options, name=name)
        self.process, self.k = c.procs[name], self.boto(name)
        self.address = urllib.parse.urlsplit(self.url).hostname, urllib.parse.urlsplit(self.url).port
        self.k.make_bucket(name)

    def __enter__(self):
        return self

    def __exit__(self, *args):
        assert self.c.stop(self.name) == 0, self.c.console(self.name)

    def metrics_text(self):
        return send('GET', re.search(r'served at (\S+)', self.c.console(self.name))[1]).body.decode()

    def metric(self, name):
        return sum(float(line.split()[-1]) for line in self.metrics_text().splitlines() if line.startswith(name + ' '))

    def put(self, key, body=b'x', **more):
        return self.k.call('put_object', Bucket=self.name, Key=key, Body=body, **more)

    def begin_put(self, key, signed=True):
        """Sends all but the body of one byte."""
        url = self.k.s3.generate_presigned_url('put_object', {'Bucket': self.name, 'Key': key})[len(self.url):]
        conn = http.client.HTTPConnection(*self.address, timeout=60)
        conn.request('PUT', url if signed else url.split('?')[0], headers={'Content-Length': '1', 'Expect': '100-continue'})
        return conn

    def refuses_connections(self):
        with socket.socket() as s:
            return s.connect_ex(self.address) != 0


def may_continue(conn):
    return conn.sock.recv(100).startswith(b'HTTP/1.1 100')


def end_put(conn):
    with contextlib.closing(conn):
        conn.send(b'x')
        return conn.getresponse()


# ---- load ----

@pytest.mark.skipif(NAME == 'tsan', reason='ThreadSanitizer cannot map the memory for so many threads')
def test_ten_thousand_idle_connections(c):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard < 16384:
        pytest.skip('the hard limit of descriptors is too low')
    with Served(c, 'idle') as g, contextlib.ExitStack() as stack:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        stack.callback(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        g.put('k', ACL='public-read')
        before = g.metric('process_resident_memory_bytes')

        def ask(s, path):
            s.sendall(f'HEAD {path} HTTP/1.1\r\nHost: x\r\n\r\n'.encode())
            return s.recv(4096)[:12]
        idle, begin = [], time.monotonic()
        for _ in range(10_000):
            idle.append(stack.enter_context(socket.create_connection(g.address, 60)))
            assert ask(idle[-1], '/idle') == b'HTTP/1.1 403'
        assert g.k.get('idle', 'k') == b'x' and ask(idle[-1], '/idle/k') == b'HTTP/1.1 200'
        if NAME != 'asan':  # The sanitizer takes several times the program's memory.
            assert g.metric('process_resident_memory_bytes') - before < len(idle) * 80_000
        # On an overloaded machine, the first connections may have reached the gateway's timeout of 120 s.
        assert g.metric('daos_s3_connections') >= len(idle) or time.monotonic() - begin > 115
        while idle:  # not all at once, which would wake 10,000 threads beside other tests
            for _ in range(200):
                idle.pop().close()
            wait_until('the gateway has closed them', lambda: g.metric('daos_s3_connections') <= len(idle) + 100)


def test_the_read_cache_is_bounded_and_never_stale(c):
    def get(key, **more):
        return g.k.call('get_object', Bucket='cached', Key=key, **more)['Body'].read()

    def hit_nr():
        return g.metric('daos_s3_read_cache_lookups_total{result="hit"}')
    bodies = [random.Random(n).randbytes(400_000) for n in range(4)]
    with Served(c, 'cached', '--read-cache', 1) as g:
        for n, body in enumerate(bodies):
            g.k.call('put_object', Bucket='cached', Key=str(n), Body=body)
        assert [get(key) for key in '01020'] == [bodies[int(key)] for key in '01020'] and hit_nr() == 2
        assert get('1') == bodies[1] and hit_nr() == 2 and 800_000 < g.metric('daos_s3_read_cache_bytes') <= 1 << 20
        assert [get('3', Range=f'bytes={at}-{at + 9}') for at in (0, 10, 0)] == [bodies[3][at:at + 10] for at in (0, 10, 0)]
        assert hit_nr() == 3 and get('0') == bodies[0]
        g.k.call('put_object', Bucket='cached', Key='0', Body=bodies[2])
        assert get('0') == bodies[2]
        mount = c.mount('tank', 'cached', '--disable-caching')
        for byte in (b'a', b'b'):  # the size and the modification time stay as they were
            before = (mount / '0').stat()
            with open(mount / '0', 'r+b') as file:
                file.write(byte)
            os.utime(mount / '0', ns=(before.st_atime_ns, before.st_mtime_ns))
            assert get('0') == byte + bodies[2][1:]
        c.umount(mount)


def test_large_headers_fit_into_the_buffer_of_a_connection(c):
    with Served(c, 'wordy') as g:
        meta, disposition = {f'n{n}': 'v' * 16 for n in range(80)}, 'attachment; filename=' + 'x' * 6000
        key = '/'.join(['ü' * 100] * 5)
        g.put(key, Metadata=meta, ContentDisposition=disposition)
        got = g.k.call('head_object', Bucket='wordy', Key=key)
        assert (got['Metadata'], got['ContentDisposition']) == (meta, disposition)


def test_pools_of_clients_cannot_fill_all_connections(c):
    with Served(c, 'crowded', '--max-connections', 16) as g, contextlib.ExitStack() as stack:
        closed = []
        for _ in range(30):
            conn = stack.enter_context(contextlib.closing(http.client.HTTPConnection(*g.address, timeout=60)))
            conn.request('GET', '/')
            reply = conn.getresponse()
            closed.append(reply.read() and reply.will_close)
            wait_until('the gateway has closed the connection', lambda: g.metric('daos_s3_connections') <= 14)
        assert not any(closed[:10]) and closed[-1]


def test_requests_beyond_the_limit_wait(c):
    with Served(c, 'limited', '--max-requests', 2) as g:
        g.k.call('put_bucket_acl', Bucket='limited', ACL='public-read-write')
        visitor = g.begin_put('a', signed=False)
        assert may_continue(visitor)
        next_visitor = g.begin_put('b', signed=False)
        wait_until('the second visitor waits', lambda: g.metric('daos_s3_requests_waiting') == 1)
        user = g.begin_put('c')
        assert may_continue(user)
        next_user = g.begin_put('d')
        wait_until('the second user waits', lambda: g.metric('daos_s3_requests_waiting') == 2)
        assert end_put(user).status == 200 and may_continue(next_user) and end_put(next_user).status == 200
        assert end_put(visitor).status == 200 and may_continue(next_visitor) and end_put(next_visitor).status == 200


# ---- stopping ----

def test_a_stop_lets_uploads_end(c):
    with Served(c, 'stopping', '--stop-timeout', 600) as g, socket.create_connection(g.address):
        upload = g.begin_put('k')
        assert may_continue(upload)
        signal_twice(g.process.pid, signal.SIGTERM)
        wait_until('the gateway refuses new connections', g.refuses_connections)
        reply = end_put(upload)
        assert (reply.status, reply.will_close, g.process.wait(60)) == (200, True, 0)
    with Served(c, 'successor') as g:
        assert g.boto('reader', '--admin').get('stopping', 'k') == b'x'


@pytest.mark.parametrize('name, seconds', [('timeout', 0), ('second-signal', 600)])
def test_a_stop_does_not_wait_for_ever(c, name, seconds):
    with Served(c, name, '--stop-timeout', seconds) as g, contextlib.closing(g.begin_put('k')) as upload:
        assert may_continue(upload)
        wait_until('the earlier requests have ended', lambda: g.metric('daos_s3_requests_in_flight') == 1)
        g.process.terminate()
        wait_until('the gateway refuses new connections', g.refuses_connections)
        wait_until('the gateway has ended', lambda: g.process.send_signal(signal.SIGINT) or g.process.poll() is not None)
        assert g.process.returncode == 0 and 'breaks off 1 request' in c.console(name)


# ---- metrics and the access log ----

def test_each_request_is_counted_and_logged(c):
    log = c.dir / 'access.json'
    with Served(c, 'watched', '--access-log', log) as g:
        g.put('a "b"\\ü', b'12345')
        url = g.k.s3.generate_presigned_url('get_object', {'Bucket': 'watched', 'Key': 'a "b"\\ü'})
        assert send('GET', url, headers={'Range': 'bytes=1-'}).body == b'2345' and send('GET', f'{g.url}/watched/k').status == 403
        with contextlib.closing(g.begin_put('abandoned')) as upload:
            assert may_continue(upload)
        wait_until('all requests have ended', lambda: g.metric('daos_s3_requests_in_flight') == 0)
        lines = [json.loads(line) for line in log.read_text().splitlines()]
        seen = {(x['method'], urllib.parse.unquote(x.get('key', '')), x.get('user'), x['status'], x.get('error')): x for x in lines}
        assert seen['PUT', 'a "b"\\ü', 'watched', 200, None]['received'] >= 5 and seen['GET', 'a "b"\\ü', 'watched', 206, None]['sent'] == 4
        assert ('GET', 'k', None, 403, 'AccessDenied') in seen and ('PUT', 'abandoned', 'watched', 499, None) in seen
        assert len({x['id'] for x in lines}) == 5 and url.split('Signature=')[1][:64] not in log.read_text()
        get = 'method="GET",resource="object"'
        assert [g.metric(f'daos_s3_requests_total{{{get},status="{n}"}}') for n in (206, 403)] == [1, 1]
        assert g.metric(f'daos_s3_request_duration_seconds_bucket{{{get},le="+Inf"}}') == 2
        if shutil.which('promtool'):
            subprocess.run(['promtool', 'check', 'metrics'], input=g.metrics_text(), text=True, check=True)
        log.rename(c.dir / 'access.json.1')
        g.process.send_signal(signal.SIGHUP)
        wait_until('the log is open again', log.exists)
        g.put('later')
        wait_until('the request is in the new log', lambda: '"later"' in log.read_text())


# ---- webhooks ----

class Receiver(http.server.ThreadingHTTPServer):
    """A webhook. It responds with @status, and puts each call into @calls."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body, status = self.rfile.read(int(self.headers['Content-Length'])), self.server.status
            self.server.calls.put((status, self.path, self.headers['Authorization'], json.loads(body)['Records'][0]))
            self.send_response(status)
            self.send_header('Location', '/elsewhere')
            self.end_headers()

        def log_message(self, *args):
            pass

    def __init__(self):
        super().__init__(('127.0.0.1', 0), self.Handler)
        self.status, self.calls, self.url = 200, queue.Queue(), f'http://127.0.0.1:{self.server_port}'
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def next_event(self):
        while True:
            status, path, authorization, record = self.calls.get(timeout=60)
            assert (path, authorization) == ('/events', 'Bearer sesame')
            if status == 200:
                return record


@pytest.fixture
def receiver(c):
    with Receiver() as r:
        (c.dir / 'webhooks.json').write_text(json.dumps({'index': {'url': f'{r.url}/events', 'token': 'sesame'},
                                                         'billing': {'url': f'{r.url}/billing', 'buckets': ['invoices-*']}}))
        yield r
        r.shutdown()


def notify(g, arn='arn:aws:sqs:::index', events=('s3:ObjectCreated:*', 's3:ObjectRemoved:*', 's3:ObjectTagging:Put')):
    rules = {'QueueConfigurations': [{'Id': 'all', 'QueueArn': arn, 'Events': list(events),
                                      'Filter': {'Key': {'FilterRules': [{'Name': 'prefix', 'Value': 'in/'}]}}}]}
    g.k.call('put_bucket_notification_configuration', Bucket=g.name, NotificationConfiguration=rules)
    return rules['QueueConfigurations']


def test_each_change_causes_its_event(c, receiver):
    with Served(c, 'events', '--webhooks', c.dir / 'webhooks.json') as g:
        for arn in (f'{receiver.url}/events', f'arn:aws:sqs:::{receiver.url}', 'arn:aws:sqs:::unknown', 'arn:aws:sqs:::billing'):
            assert code(lambda: notify(g, arn)) == 'InvalidArgument', arn
        assert code(lambda: notify(g, events=['s3:Replication:*'])) == 'NotImplemented'
        b = {'Bucket': 'events'}
        assert notify(g) == g.k.call('get_bucket_notification_configuration', **b)['QueueConfigurations']
        g.put('filtered')
        assert code(lambda: g.put('in/refused', ContentMD5='A' * 22 + '==')) == 'BadDigest'
        etag = g.put('in/a b+c', b'12345')['ETag'].strip('"')
        first = receiver.next_event()
        assert (first['eventName'], first['userIdentity'], first['s3']['bucket']['name']) == ('ObjectCreated:Put', {'principalId': 'events'}, 'events')
        assert first['s3']['object'] == {'key': 'in/a+b%2Bc', 'size': 5, 'eTag': etag, 'sequencer': first['s3']['object']['sequencer']}
        g.k.copy('events', 'filtered', 'events', 'in/copy')
        g.k.call('copy_object', **b, Key='in/copy', CopySource='events/in/copy', MetadataDirective='REPLACE')
        g.put('in/folder/', b'')
        assert post(g.k.s3.generate_presigned_post('events', 'in/form'), b'x').status == 204
        up = {**b, 'Key': 'in/parts', 'UploadId': g.k.call('create_multipart_upload', **b, Key='in/parts')['UploadId']}
        etag = g.k.call('upload_part', **up, PartNumber=1, Body=b'x')['ETag']
        g.k.call('complete_multipart_upload', **up, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': etag}]})
        g.k.call('put_object_tagging', **b, Key='in/copy', Tagging={'TagSet': []})
        g.k.call('delete_objects', **b, Delete={'Objects': [{'Key': 'in/form'}]})
        g.k.call('put_bucket_versioning', **b, VersioningConfiguration={'Status': 'Enabled'})
        marker = g.k.call('delete_object', **b, Key='in/copy')['VersionId']
        events = [receiver.next_event() for _ in range(8)]
        assert [(e['eventName'], e['s3']['object']['key']) for e in events] == [
            ('ObjectCreated:Copy', 'in/copy'), ('ObjectCreated:Copy', 'in/copy'), ('ObjectCreated:Put', 'in/folder/'),
            ('ObjectCreated:Post', 'in/form'), ('ObjectCreated:CompleteMultipartUpload', 'in/parts'), ('ObjectTagging:Put', 'in/copy'),
            ('ObjectRemoved:Delete', 'in/form'), ('ObjectRemoved:DeleteMarkerCreated', 'in/copy')]
        assert events[-1]['s3']['object']['versionId'] == marker


def test_events_wait_for_a_webhook_that_fails(c, receiver):
    with Served(c, 'retried', '--webhooks', c.dir / 'webhooks.json', '--stop-timeout', 600) as g:
        notify(g, 'arn:minio:sqs::index:webhook')
        receiver.status = 400
        g.put('in/rejected')
        wait_until('the event is dropped', lambda: g.metric('daos_s3_events_total{webhook="index",result="dropped"}') == 1)
        receiver.status = 307  # the gateway must not follow it
        for n in range(5):
            g.put(f'in/{n}')
        wait_until('the gateway has tried twice', lambda: receiver.calls.qsize() >= 3)
        assert g.metric('daos_s3_events_queued{webhook="index"}') == 5
        g.process.terminate()
        wait_until('the gateway refuses new connections', g.refuses_connections)
        receiver.status = 200
        assert [receiver.next_event()['s3']['object']['key'] for _ in range(5)] == [f'in/{n}' for n in range(5)]
        assert g.process.wait(60) == 0


def start_with_webhooks(c, name, *options):
    return Gateway(c, '--address', '127.0.0.1', '--webhooks', c.dir / 'webhooks.json', *options, name=name)


def next_change(receiver):
    event = receiver.next_event()
    return event['eventName'], event['s3']['bucket']['name'], event['s3']['object']['key']


def test_events_outlast_their_gateway(c, receiver):
    g, b = Served(c, 'crashed', '--webhooks', c.dir / 'webhooks.json'), {'Bucket': 'crashed'}
    notify(g)
    receiver.status = 503
    keys = [f'in/{n}' for n in range(40)]
    for key in keys:
        g.put(key)
    assert code(lambda: g.put('in/refused', ContentMD5='A' * 22 + '==')) == 'BadDigest'
    g.k.call('put_object_tagging', **b, Key='in/1', Tagging={'TagSet': []})
    g.k.call('delete_object', **b, Key='in/2')
    c.stop('crashed', signal.SIGKILL)
    assert 'oid[' not in c.daos('fs', 'check', 'tank', 'crashed', '--flags', 'print,remove', check=True).out
    start_with_webhooks(c, 'impatient', '--stop-timeout', 0)
    receiver.calls = queue.Queue()
    receiver.calls.get(timeout=60)
    assert c.stop('impatient') == 0

    receiver.status = 200
    start_with_webhooks(c, 'restarted')
    expected = [('ObjectCreated:Put', key) for key in keys] + [('ObjectTagging:Put', 'in/1'), ('ObjectRemoved:Delete', 'in/2')]
    assert [next_change(receiver) for _ in expected] == [(name, 'crashed', key) for name, key in expected]
    assert c.stop('restarted') == 0

    # Stored events arrive in their order, so a delivered one that was still stored would come before this one.
    receiver.status = 503
    again = start_with_webhooks(c, 'crashed-again').boto('deputy', '--admin')
    again.call('put_object', **b, Key='in/last', Body=b'x')
    c.stop('crashed-again', signal.SIGKILL)
    c.daos('cont', 'set-prop', 'tank', 'crashed', 'label:renamed', check=True)
    receiver.status = 200
    start_with_webhooks(c, 'last')
    assert next_change(receiver) == ('ObjectCreated:Put', 'renamed', 'in/last')
    assert c.stop('last') == 0


def test_events_that_overflow_the_queue_arrive_too(c, receiver):
    with Served(c, 'flooded', '--webhooks', c.dir / 'webhooks.json') as g:
        rule = {'Id': 'i' * 200_000, 'QueueArn': 'arn:aws:sqs:::index', 'Events': ['s3:ObjectCreated:*']}
        g.k.call('put_bucket_notification_configuration', Bucket='flooded', NotificationConfiguration={'QueueConfigurations': [rule]})
        receiver.status, waiting = 503, {str(n) for n in range(350)}
        for key in waiting:
            g.put(key)
        assert g.metric('daos_s3_events_queued{webhook="index"}') < len(waiting)
        receiver.status = 200
        while waiting:
            waiting.remove(next_change(receiver)[2])


def test_a_running_gateway_takes_over_the_events_of_a_dead_one(c, receiver):
    start_with_webhooks(c, 'survivor', '--lifecycle-interval', 1)
    g = Served(c, 'dead', '--webhooks', c.dir / 'webhooks.json')
    notify(g)
    receiver.status = 503
    g.put('in/orphan')
    c.stop('dead', signal.SIGKILL)
    receiver.status = 200
    assert next_change(receiver) == ('ObjectCreated:Put', 'dead', 'in/orphan')
    assert c.stop('survivor') == 0


@pytest.mark.parametrize('text, words', [('{', 'expected'), ('{"a": {"url": "example"}}', 'begins with http'),
                                         ('{"a": {"url": "http://localhost", "bucket": []}}', 'optionally')])
def test_a_wrong_file_of_webhooks_stops_the_start(c, text, words):
    (c.dir / 'wrong.json').write_text(text)
    r = c.run('daos_s3', 'start', 'tank', '--port', 0, '--webhooks', c.dir / 'wrong.json')
    assert r.rc == 1 and words in r.err, r


# ---- the Unix user ----

def test_the_rights_that_the_manual_grants_are_enough_and_no_more(c):
    if pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1':
        pytest.skip('only root can become another user')
    assert '\nUser=daos-s3\n' in (top / 'utils/systemd/daos_s3@.service.in').read_text()
    c.cont(label='of-root')
    keys = c.run('daos_s3', '-j', 'user', 'add', 'tank', 'unprivileged', '--admin', check=True).json['response']
    program = shutil.copy((build / 'bin/daos_s3').resolve(), c.dir / 'daos_s3')  # the build may be where only root can look
    os.chmod(c.dir, 0o755)
    start = ('setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups', program, 'start', 'tank', '--port', 0)
    r = c.run(*start, env={'D_LOG_FILE': ''})
    assert r.rc == 1 and 'PERMISSIONS in `man daos_s3`' in r.err, r
    manual = (top / 'docs/operate/s3-gateway.md').read_text().replace('daos-s3@', 'nobody@')
    c.dmg(*re.search(r'^dmg (pool update-acl .*)', manual, re.M)[1].split(), check=True)
    c.daos(*re.search(r'^daos (container update-acl tank _METADATA .*)', manual, re.M)[1].split(), check=True)
    c.start('nobody', *start, env={'D_LOG_FILE': ''})
    wait_until('the gateway listens', lambda: ' is at ' in c.console('nobody') or c.procs['nobody'].poll() is not None)
    assert ' is at ' in c.console('nobody'), c.console('nobody')
    k = Boto(c.console('nobody').split(' is at ')[1].split()[0], keys['access_key'], keys['secret_key'], c.dir / 'home')
    k.make_bucket('of-nobody')
    k.call('put_object', Bucket='of-nobody', Key='k', Body=b'x')
    assert k.get('of-nobody', 'k') == b'x' and k.buckets() == ['of-nobody'] and code(lambda: k.keys('of-root')) == 'AccessDenied'
    c.daos(*re.search(r'^daos (container update-acl tank home .*)', manual, re.M)[1].replace('home', 'of-root').split(), check=True)
    k.call('put_object', Bucket='of-root', Key='k', Body=b'x')
    k.call('put_bucket_versioning', Bucket='of-root', VersioningConfiguration={'Status': 'Suspended'})
    k.delete('of-nobody', 'k')
    k.remove_bucket('of-nobody')
    assert c.stop('nobody') == 0
