# SPDX-License-Identifier: BSD-2-Clause-Patent
"""fabric_security with real servers, agents and mounts: docs/plan/security.md."""
import contextlib, hmac, os, re, signal, socket, struct, threading, time
import pytest
from cluster import Cluster, wait_until

PASS = re.compile(rb'\x3a\x38.{56}(?=(\xa0\x06\x01)?\Z)', re.S)  # field 7 of the agent's answer, which only `cached` follows


class OtherAgent:
    """Answers as the real one does, but for the pass."""

    def __init__(self, c, change):
        (c.dir / 'other').mkdir(exist_ok=True)
        self.path, self.real, self.change = c.dir / 'other/daos_agent.sock', c.dir / 'agent/daos_agent.sock', change
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.listener.bind(str(self.path))
        self.listener.listen()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        try:
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()
        except OSError:
            pass

    def serve(self, client):
        with client, socket.socket(socket.AF_UNIX) as agent, contextlib.suppress(ConnectionError):
            agent.connect(str(self.real))
            while question := client.recv(1 << 17):
                agent.send(question)
                answer = agent.recv(1 << 17)
                is_attach = b'ofi+tcp' in answer
                client.send(PASS.sub(lambda field: self.change(field[0]), answer) if is_attach else answer)

    def __enter__(self):
        return {'DAOS_AGENT_DRPC_DIR': str(self.path.parent), 'D_LOG_FILE': '', 'DAOS_SVC_LOST_S': '1'}

    def __exit__(self, *exc):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.path.unlink()


def ending_at(c, end_s):
    """A genuine pass of the same user."""
    secret = bytes.fromhex((c.dir / 'certs/fabric.key').read_text())

    def change(field):
        head, user = field[2:10] + struct.pack('<Q', end_s), field[18:26]
        return field[:2] + head + user + hmac.digest(hmac.digest(secret, head, 'sha256'), user, 'sha256')
    return change


@pytest.mark.quick
def test_programs_without_a_valid_pass_are_refused():
    with Cluster() as c:
        c.up()
        c.pool()
        with OtherAgent(c, ending_at(c, int(time.time()) + 3600)) as env:
            c.daos('pool', 'query', 'tank', env=env, check=True)
        for change, says in ((lambda field: b'\x7a' + field[1:], 'permission'),  # an unknown field: it has none
                             (lambda field: field[:-1] + bytes([field[-1] ^ 1]), "refuse this program's session ticket"),
                             (ending_at(c, int(time.time()) - 1), 'session ticket has expired')):
            with OtherAgent(c, change) as env:
                r = c.daos('pool', 'query', 'tank', env=env)
            assert r.rc != 0 and says in r.err, r
        assert 'unauthenticated message' in (c.dir / 'engine0.log').read_text()
        assert 'grant' not in c.run('daos_agent', '-j', '-o', c.dir / 'agent.yml', 'dump-attachinfo', check=True).out


def test_a_rotation_ends_the_former_secret():
    with Cluster(targets=1) as c:
        c.up().pool()
        with OtherAgent(c, ending_at(c, int(time.time()) + 3600)) as env:
            c.daos('pool', 'query', 'tank', env=env, check=True)
            c.dmg('key', 'rotate', check=True)
            assert c.daos('pool', 'query', 'tank', env=env).rc == 1
        c.daos('pool', 'query', 'tank', check=True)


def packets_while(action):
    """All that crosses the loopback interface."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(3)) as tap:
        tap.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 << 20)
        tap.bind(('lo', 0))
        tap.settimeout(0.2)
        worker, seen = threading.Thread(target=action), []
        worker.start()
        while True:
            try:
                seen.append(tap.recv(1 << 17))
            except TimeoutError:
                pass
            if not worker.is_alive():
                return b''.join(seen)


def test_files_cross_the_network_encrypted_and_survive_a_crash():
    text = b'nobody is to read this line\n'
    for fabric in ('signed', 'encrypted'):
        with Cluster(engines=2, targets=1, security=fabric) as c:
            c.up()
            c.pool()
            c.cont()
            m = c.mount('tank', 'home', '--disable-caching')
            seen = packets_while(lambda m=m: [(m / f'f{i}').write_bytes(text * nr) for i, nr in enumerate((1, 1000, 100000))])
            assert len(seen) > 100000 and (text in seen) == (fabric == 'signed')
            if fabric == 'encrypted':
                joined = c.join_nr()[1]
                os.kill(c.engine_pid(1), signal.SIGKILL)
                (m / 'later').write_bytes(text * 50000)
                wait_until('the engine is back', lambda c=c, joined=joined: c.join_nr()[1] > joined)
                assert (m / 'later').read_bytes() == text * 50000
            assert (m / 'f2').read_bytes() == text * 100000


def test_a_wrong_configuration_is_named():
    with Cluster() as c:
        good, key = c.server_yml(0).read_text(), c.dir / 'certs/fabric.key'

        def refusal(config=good):
            c.server_yml(0).write_text(config)
            results = [c.run('daos_server', *words, '-o', c.server_yml(0)) for words in (('config', 'check'), ('start',))]
            assert all(r.rc != 0 for r in results), results
            return results[0].out + results[0].err
        assert 'none, signed, encrypted' in refusal(good.replace('security: signed', 'security: yes'))
        assert 'allow_insecure' in refusal(good.replace('transport_config: {', 'transport_config: {allow_insecure: true, '))
        key.chmod(0o644)
        assert 'chmod 600' in refusal()
        key.unlink()
        assert 'openssl rand' in refusal()
