# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A gateway whose requests to the engines are counted. Its log has them, so the work of other clients does not disturb a count."""
import collections, contextlib, http.client, json, re, urllib.parse

from cluster import wait_until


def make_public(connection, bucket):
    """Counted requests are anonymous, because a gateway reads a user's key again every so often."""
    resources = [f'arn:aws:s3:::{bucket}', f'arn:aws:s3:::{bucket}/*']
    policy = {'Statement': [{'Effect': 'Allow', 'Principal': '*', 'Action': 's3:*', 'Resource': resources}]}
    connection.must('PUT', f'/{bucket}', json.dumps(policy).encode(), policy='')


class CountedGateway:
    def __init__(self, c, name='counted', program='daos_s3', env=None):
        self.c, self.name, log = c, name, c.dir / f'{name}.requests'
        self.process = c.start(name, program, 'start', 'tank', '--port', 0,
                               env={'D_LOG_FILE': str(log), 'D_LOG_MASK': 'ERR,rpc=DEBUG,object=DEBUG', **(env or {})})
        self.url = wait_until('the gateway listens', lambda: re.search(r' is at (\S+)', c.console(name)))[1]
        self.log = log.open()

    def close(self):
        self.log.close()
        self.c.stop(self.name)

    def connect(self):
        return contextlib.closing(http.client.HTTPConnection(urllib.parse.urlsplit(self.url).netloc, timeout=300))

    @contextlib.contextmanager
    def holding(self, bucket):
        """An unfinished request keeps the gateway from closing the bucket during a pause. Opening it again would take requests."""
        with self.connect() as held:
            held.request('PUT', f'/{bucket}/held', b'', {'Content-Length': '1', 'Expect': '100-continue'})
            assert held.sock.recv(100).startswith(b'HTTP/1.1 100')
            yield

    def sent(self):
        """How many requests of each kind the gateway has sent since the last call. "tx" is a commit, and "rw" a fetch or an update.

        A replica that has not heard of a commit yet refers a read to the leader. That depends on timing, so such a read counts once."""
        kinds, referred_nr = collections.Counter(), 0
        for kind in re.findall(r'obj_(\w+) id \S+ to rank \d+ tag \d+: sent|is referred to the leader', self.log.read()):
            if not kind:
                referred_nr += 1
            elif referred_nr > 0:
                referred_nr -= 1
            else:
                kinds[kind] += 1
        return kinds

    def cost(self, method, path, body=None):
        """The requests that one S3 request takes. Its answer is then in self.body."""
        with self.holding(re.split('[/?]', path)[1]), self.connect() as connection:
            self.sent()
            connection.request(method, path, body)
            reply = connection.getresponse()
            self.body = reply.read()
            assert reply.status in (200, 204), self.body
            return self.sent()

    def count(self, method, path):
        return self.cost(method, path).total()
