# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The HTTP ports of a server under many connections, and under clients that do not authenticate."""
import contextlib, http.client, json, os, pathlib, resource, socket, ssl, time

import pytest
from certificates import reissue
from cluster import INSECURE, Cluster, wait_until

PORT, CONSOLE_PORT, METRICS_PORT = 10001, 8443, 9191
PASSWORD = 'correct horse'
DESCRIPTOR_NR = 1600  # of the server that is flooded: 1,200 connections on its management port


class PortCluster(Cluster):
    def server_config(self, i):
        return super().server_config(i) + f'console_port: {CONSOLE_PORT}\ntelemetry_port: {METRICS_PORT}\n'

    def start(self, name, *cmd, env=None):
        return super().start(name, 'prlimit', f'--nofile={DESCRIPTOR_NR}', *cmd, env=env)


@pytest.fixture(scope='module', autouse=True)
def many_descriptors():
    before = resource.getrlimit(resource.RLIMIT_NOFILE)
    if before[1] < 8192:
        pytest.skip('needs a hard limit of 8,192 descriptors')
    resource.setrlimit(resource.RLIMIT_NOFILE, (before[1], before[1]))
    yield
    resource.setrlimit(resource.RLIMIT_NOFILE, before)


def tls(c, role=None):
    context = ssl.create_default_context(cafile=str(c.dir / 'certs/daosCA.crt'))
    context.check_hostname = False  # certificates name a role
    if role:
        context.load_cert_chain(c.dir / f'certs/{role}.crt', c.dir / f'certs/{role}.key')
    return context


def https(c, port, role=None):
    return http.client.HTTPSConnection('127.0.0.1', port, context=tls(c, role), timeout=60)


def post(conn, path, body):
    conn.request('POST', path, json.dumps(body), {'X-Daos-Console': '1'})
    response = conn.getresponse()
    response.read()
    return response


@contextlib.contextmanager
def connections(port, nr, source='127.0.0.1'):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(socket.create_connection(('127.0.0.1', port), 60, (source, 0))) for _ in range(nr)]


def test_5000_agents_are_connected_at_once():
    with Cluster(security=INSECURE) as c:
        c.up()
        with connections(PORT, 5000) as agents:
            for s in agents:
                s.sendall(b'POST /v1/attach-info HTTP/1.1\r\nHost: server\r\nContent-Length: 2\r\n\r\n{}')
            for s in agents:
                with s.makefile('rb') as reply:
                    assert b'"status":0' in reply.read()  # to the end of the stream: the server closes it


def test_a_certificate_expires_on_an_open_connection():
    with Cluster(targets=1) as c:
        c.start_server()
        end = time.time() + 15
        reissue(c, c.dir / 'certs/admin.key', c.dir / 'certs', end)
        with contextlib.closing(https(c, PORT, 'admin')) as conn:
            assert post(conn, '/v1/host/server-version', {}).status == 200
            conn.auto_open = False
            wait_until('the certificate has ended', lambda: time.time() > end + 2)
            conn.request('POST', '/v1/host/server-version', '{}')
            assert b'has expired' in conn.getresponse().read()


class TestWithCertificates:
    @pytest.fixture(scope='class')
    def c(self):
        with PortCluster(targets=1) as c:
            c.start_server()
            for user in ('ann', 'bob'):
                c.dmg('console', 'user', 'add', user, input=PASSWORD + '\n', check=True)
            wait_until('the console listens', lambda: 'the web console is at' in c.console('server0'))
            yield c

    def test_only_the_connection_of_an_agent_is_closed(self, c):
        for role, closes in (('agent', True), ('admin', False)):
            with contextlib.closing(https(c, PORT, role)) as conn:
                response = post(conn, '/v1/attach-info', {})
                assert (response.status, response.will_close) == (200, closes)

    @pytest.mark.parametrize('role, method', [(None, 'system/query'), (None, 'no/such'), ('agent', 'system/query')])
    def test_a_refusal_does_not_wait_for_the_body(self, c, role, method):
        with contextlib.closing(https(c, PORT, role)) as conn:
            conn.putrequest('POST', f'/v1/{method}')
            conn.putheader('Content-Length', 3_000_000)
            conn.endheaders()
            assert conn.getresponse().status == 403

    def test_a_flood_closes_only_its_own_connections(self, c):
        with contextlib.closing(https(c, PORT, 'admin')) as admin, connections(PORT, 1, '127.0.0.2') as (slow,):
            assert post(admin, '/v1/system/query', {}).status == 200
            with connections(PORT, 1500) as flood:
                flood[0].settimeout(5)  # less than the idle timeout
                with contextlib.suppress(ConnectionResetError):
                    while flood[0].recv(100):
                        pass
                c.dmg('system', 'query', check=True)
                assert post(admin, '/v1/system/query', {}).status == 200
                with tls(c, 'agent').wrap_socket(slow) as agent:
                    agent.sendall(b'POST /v1/attach-info HTTP/1.1\r\nHost: server\r\nContent-Length: 0\r\n\r\n')
                    assert agent.recv(100).startswith(b'HTTP/1.1 200')

    def test_metrics_are_served_on_high_descriptors_and_in_a_flood(self, c):
        with contextlib.ExitStack() as stack:
            context = tls(c, 'admin')
            for _ in range(520):
                admin = http.client.HTTPSConnection('127.0.0.1', PORT, context=context, timeout=60)
                post(stack.enter_context(contextlib.closing(admin)), '/v1/host/server-version', {})
            stack.enter_context(connections(PORT, 500))
            c.dmg('server-version', check=True)  # by now the server has accepted them, and more than 1,024 descriptors are open
            stack.enter_context(connections(METRICS_PORT, 200))
            with contextlib.closing(http.client.HTTPConnection('127.0.0.1', METRICS_PORT, timeout=5)) as conn:
                conn.request('GET', '/metrics')
                assert conn.getresponse().status == 200

    def test_silent_connections_time_out_without_using_the_cpu(self, c):
        def cpu_seconds():
            fields = pathlib.Path(f'/proc/{c.procs["server0"].pid}/stat').read_text().split()
            return (int(fields[13]) + int(fields[14])) / os.sysconf('SC_CLK_TCK')
        with contextlib.closing(https(c, PORT, 'admin')) as admin, connections(PORT, 20) as silent:
            assert post(admin, '/v1/system/query', {}).status == 200
            before = cpu_seconds()
            for s in silent:
                while s.recv(100):
                    pass
            assert cpu_seconds() - before < 0.1
            assert post(admin, '/v1/system/query', {}).status == 200  # it has authenticated, and may be idle for longer

    def test_the_console_is_served_in_a_flood(self, c):
        with connections(CONSOLE_PORT, 300), contextlib.closing(https(c, CONSOLE_PORT)) as conn:
            conn.timeout = 5
            conn.request('GET', '/')
            assert conn.getresponse().status == 200

    def test_other_names_do_not_reset_the_count_of_wrong_passwords(self, c):
        with contextlib.closing(https(c, CONSOLE_PORT)) as conn:
            def guess(user):
                return post(conn, '/api/login', {'user': user, 'password': 'not the one'}).status
            assert [guess('ann') for _ in range(5)] == [403] * 5
            for n in range(70):
                guess(f'other{n}')
            assert 409 in (guess('ann'), guess('ann'))  # one pause may have passed meanwhile

    def test_one_user_cannot_hold_all_sessions(self, c):
        with contextlib.closing(https(c, CONSOLE_PORT, 'admin')) as conn:
            def is_valid(cookie):
                conn.request('GET', '/api/pools', headers={'Cookie': cookie})
                response = conn.getresponse()
                response.read()
                return response.status != 401
            bob = post(conn, '/api/login', {'user': 'bob', 'password': PASSWORD}).headers['Set-Cookie'].split(';')[0]
            cookies = [post(conn, '/api/login', {'certificate': True}).headers['Set-Cookie'].split(';')[0] for _ in range(17)]
            assert [is_valid(cookie) for cookie in (bob, cookies[0], cookies[1], cookies[-1])] == [True, False, True, True]
