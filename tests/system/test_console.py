# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The web console: in Debian's chromium (tests/console/browser.mjs says what is clicked), and what other programs may ask of it.
SHOTS=dir only takes pictures for the documentation. REVIEW=dir saves a picture of each page that the tests visit."""
import http.client, json, os, pathlib, ssl, subprocess, time, urllib.parse

import pytest
from cluster import INSECURE, Cluster, daemon_of, wait_until

top = pathlib.Path(__file__).resolve().parent.parent.parent
modules = pathlib.Path(os.environ.get('BUILD', top / 'build')).resolve() / 'console-modules'
PORT = 8443
PASSWORD = 'correct horse'


class ConsoleCluster(Cluster):
    """With certificates, a web console, and the users ann, who is an administrator, and bob."""
    def server_config(self, i):
        return super().server_config(i) + (f'console_port: {PORT}\n' if i == 0 else '')

    def up(self, format=True):
        super().up(format)
        self.dmg('console', 'user', 'add', 'ann', '--admin', input=PASSWORD + '\n', check=True)
        self.dmg('console', 'user', 'add', 'bob', input=PASSWORD + '\n', check=True)
        wait_until('the console listens', lambda: 'the web console is at' in self.console('server0'))
        return self


class Visitor:
    """A program that asks the console as a browser does."""
    def __init__(self, c, cert=None):
        self.cookie = ''
        self.tls = None
        if c.security == INSECURE:
            return
        self.tls = ssl.create_default_context(cafile=str(c.dir / 'certs/daosCA.crt'))
        self.tls.check_hostname = False  # certificates name a role
        if cert:
            self.tls.load_cert_chain(c.dir / f'certs/{cert}.crt', c.dir / f'certs/{cert}.key')

    def ask(self, method, path, body=None, header='X-Daos-Console', **more):
        conn = http.client.HTTPSConnection('localhost', PORT, context=self.tls, timeout=60) if self.tls else \
            http.client.HTTPConnection('localhost', PORT, timeout=60)
        headers = {'Cookie': self.cookie, **({header: '1'} if header else {}), **more}
        conn.request(method, path, json.dumps(body) if isinstance(body, dict) else body, headers)
        answer = conn.getresponse()
        self.headers = answer.headers
        data = answer.read()
        conn.close()
        return answer.status, json.loads(data) if 'json' in (answer.headers['Content-Type'] or '') else data

    def login(self, **who):
        status, answer = self.ask('POST', '/api/login', who)
        if status == 200:
            self.cookie = self.headers['Set-Cookie'].split(';')[0]
        return status, answer


def browse(c, steps, **does):
    """Runs the browser's script. What it cannot do itself it asks for in a line, and goes on when it is told."""
    env = {**c.env, 'MODULES': str(modules), 'URL': f'https://localhost:{PORT}', 'PASSWORD': PASSWORD, 'DIR': str(c.dir),
           'STEPS': steps}
    p = subprocess.Popen(['node', top / 'tests/console/browser.mjs'], env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                         stderr=subprocess.STDOUT, text=True)
    out = []
    try:
        for line in p.stdout:
            out.append(line)
            word, *args = line.split() or ['']
            if word in does:
                does[word](*args)
                p.stdin.write('done\n')
                p.stdin.flush()
        assert p.wait() == 0, ''.join(out)[-3000:]
        print(''.join(out), end='')
    finally:
        p.kill()
        p.wait()


def pages_in_a_browser():
    def umount():
        """The browser destroys the container next, and dfuse closes it only after the unmount."""
        pid = daemon_of(c.mounts[0])
        c.umount(c.mounts[0])
        wait_until('dfuse has ended', lambda: not os.path.exists(f'/proc/{pid}/fd/0'))

    with ConsoleCluster().up() as c:
        browse(c, 'use', mount=lambda pool, cont: c.mount(pool, cont, '--disable-caching'), umount=umount)


def pictures():
    with ConsoleCluster(engines=4, targets=1, disk='2GiB').up() as c:
        c.pool('tank', '3200MB', '--properties=rd_fac:1', '--user=ann')
        c.pool('scratch', '600MB', '--properties=rd_fac:0')
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::root@:rw', check=True)
        c.cont()
        c.daos('cont', 'update-acl', 'tank', 'home', '-e', 'A::ann@:rwdtTaAo', check=True)
        m = c.mount()
        for name in ('photos/2026', 'music', 'letters'):
            (m / name).mkdir(parents=True)
        for name, size in (('report.pdf', 1_830_000), ('notes.txt', 4_200), ('backup.tar', 41_000_000), ('cat.jpg', 2_310_000)):
            (m / name).write_bytes(os.urandom(size))

        def load():
            for i in range(150):
                (m / f'photos/{i}.jpg').write_bytes(os.urandom(6_000_000))
                (m / f'photos/{i // 2}.jpg').read_bytes()
        browse(c, 'pictures', load=load, drain=lambda: c.dmg('pool', 'drain', 'tank', '--ranks=2', check=True))


needs_browser = pytest.mark.skipif(not (modules / 'node_modules/playwright-core').exists(), reason='needs tests/console/install')


@needs_browser
def test_pages_in_a_browser():
    if os.environ.get('SHOTS'):
        pictures()
    else:
        pages_in_a_browser()


def create_many_files(c):
    c.pool('tank', '450MB', '--properties=rd_fac:1')
    c.cont()
    m = c.mount()
    (m / 'many').mkdir()
    (m / 'letter').write_text('Dear Bob')
    for name in [f'file-{n}' for n in range(210)] + ['.upload-0123456789abcdef']:
        (m / 'many' / name).touch()
    c.umount(m)


@needs_browser
def test_operating_in_a_browser():
    def wait_disabled(nr):
        def has_come():
            pool = c.dmg('-j', 'pool', 'query', 'tank').json['response']
            return pool and pool['disabled_targets'] == int(nr) and pool['rebuild']['state'] != 'busy' and \
                (nr != '0' or pool['state'] == 'Ready')
        wait_until(f'{nr} targets are disabled', has_come, 240)

    with ConsoleCluster(engines=3, targets=1).up() as c:
        create_many_files(c)
        browse(c, 'operate', disabled=wait_disabled)


@needs_browser
def test_space_counts_only_targets_in_service():
    def sizes():
        return {cont['label']: cont['bytes'] for cont in ann.ask('GET', '/api/conts?pool=tank')[1]['containers']}

    def chart_agrees():
        [pool] = ann.ask('GET', '/api/pools')[1]['pools']
        sample = ann.ask('GET', '/api/metrics')[1]['samples'][-1]['pools'][pool['uuid']]
        return sample.get('data_used') == pool['usage'][1]['size'] - pool['usage'][1]['free']
    with ConsoleCluster(engines=2, targets=2).up() as c:
        ann = Visitor(c)
        ann.login(user='ann', password=PASSWORD)
        c.pool('tank', '400MB', '--properties=rd_fac:1')
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::ann@:r', check=True)
        c.cont('tank', 'empty')
        c.cont()
        with open(c.mount() / 'file', 'wb', buffering=0) as f:
            f.write(os.urandom(20 << 20))
            os.fsync(f.fileno())
        assert sizes()['empty'] < 1 << 20 and 40 << 20 <= sizes()['home'] < 44 << 20, sizes()
        c.dmg('pool', 'exclude', 'tank', '--ranks=1', check=True)
        wait_until('the chart agrees with the table', chart_agrees)
        browse(c, 'space')


@needs_browser
def test_growing_and_shrinking_in_a_browser():
    with ConsoleCluster(engines=2, targets=1).up() as c:
        c.pool('small', '100MB', '--ranks=0', '--user=ann')
        browse(c, 'reshape')
        assert len(c.dmg('-j', 'system', 'query', check=True).json['response']['members']) == 1
        ann = Visitor(c)
        ann.login(user='ann', password=PASSWORD)
        [(addr, host)] = ann.ask('GET', '/api/hosts')[1]['hosts'].items()
        refusal = ann.ask('POST', f'/api/host/storage-set-faulty?host={addr}', {'uuid': host['bdevs'][0]['uuid'], 'force': False})
        assert 'last copy' in str(refusal)


def check_past_states(c, writer, reader, home):
    c.daos('cont', 'set-prop', 'tank', 'home', 'history:1h', check=True)
    then = wait_until('the history has a moment', lambda: reader.ask('GET', f'/api/moment?{home}&at=now')[1].get('name'))
    letter, at = f'{home}&path=/letter', f'at={urllib.parse.quote(then)}'
    assert writer.ask('POST', f'/api/dir?{letter}&{at}', {'do': 'remove'})[0] == 400
    assert writer.ask('POST', f'/api/dir?{letter}', {'do': 'remove'})[0] == 200
    assert 'letter' in [e['name'] for e in reader.ask('GET', f'/api/dir?{home}&{at}')[1]['entries']]
    assert reader.ask('GET', f'/api/file?{letter}&{at}') == (200, b'Dear Bob')
    assert Visitor(c).ask('GET', f'/api/file?{letter}&{at}')[0] == 401
    assert reader.ask('POST', f'/api/undo?{letter}', {'to': then})[0] == 403
    assert writer.ask('POST', f'/api/undo?{letter}', {'to': then, 'dry_run': True})[0] == 400
    assert writer.ask('POST', f'/api/undo?{letter}', {'to': then})[1]['restored'] == 1
    assert reader.ask('GET', f'/api/file?{letter}') == (200, b'Dear Bob')


def test_folders_uploads_and_history():
    with ConsoleCluster(engines=2, targets=1).up() as c:
        create_many_files(c)
        ann, bob, home = Visitor(c), Visitor(c), 'pool=tank&cont=home'
        assert ann.login(user='ann', password=PASSWORD)[0] == 200 and bob.login(user='bob', password=PASSWORD)[0] == 200
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::EVERYONE@:r', check=True)
        c.daos('cont', 'update-acl', 'tank', 'home', '-e', 'A::bob@:rt', check=True)
        grant = {'pool': 'tank', 'cont': 'home', 'owner': 'root'}
        assert ann.ask('POST', '/api/grant', grant)[0] == 200
        assert bob.ask('GET', f'/api/cont?{home}')[1]['acl'] is None
        for method, path, body in (('POST', '/api/grant', grant), ('GET', '/api/status', None),
                                   ('POST', '/api/host/storage-add', {}), ('POST', f'/api/snapshots?{home}', {'name': 'x'}),
                                   ('POST', f'/api/quotas?{home}', {'path': '/', 'bytes': '1G', 'files': ''})):
            assert bob.ask(method, path, body)[0] == 403, path

        pages = [bob.ask('GET', f'/api/dir?{home}&path=/many&page={n}')[1] for n in (0, 1, 99)]
        assert [e['name'] for page in pages for e in page['entries']] == [f'file-{n}' for n in range(210)]
        assert ann.ask('GET', f'/api/upload-check?{home}&path=/many/file-7&size=150000000') == (200, {'exists': True})
        for method, path, body, why in (
                ('GET', f'/api/upload-check?{home}&path=/big&size=220000000', None, 'has 220 MB, but the pool has space for only'),
                ('PUT', f'/api/file?{home}&path=/big', bytes(220_000_000), 'has 220 MB, but the pool has space for only'),
                ('GET', f'/api/dir?{home}&page=-1', None, 'not the number of a page'),
                ('DELETE', f'/api/snapshots?{home}', None, 'not the epoch'),
                ('POST', f'/api/snapshots?{home}', {'name': 'a/b'}, 'no slash'),
                ('POST', f'/api/quotas?{home}', {'path': '/', 'bytes': 'much', 'files': ''}, 'the limit of bytes'),
                ('POST', '/api/host/storage-format?host=127.0.0.1:10001', {}, 'not a method'),
                ('POST', f'/api/host/storage-add?host=127.0.0.1:{PORT}', {}, 'not the address of a host')):
            status, answer = ann.ask(method, path, body)
            assert status >= 400 and why in answer['error'], (path, status, answer)

        first_request_ms = time.time() * 1000
        assert ann.ask('GET', '/api/metrics?range=day')[1]['samples'][0]['t'] < first_request_ms
        check_past_states(c, ann, bob, home)


def test_who_may_log_in():
    with ConsoleCluster().up() as c:
        v = Visitor(c)
        assert v.ask('GET', '/')[0] == 200 and v.headers['X-Content-Type-Options'] == 'nosniff'
        assert "default-src 'none'" in v.headers['Content-Security-Policy'] and "script-src 'self'" in v.headers['Content-Security-Policy']
        assert v.ask('GET', '/api/session')[0] == 401 and v.ask('GET', '/../server.key')[0] == 404
        for who in ({'user': 'ann', 'password': 'wrong horse'}, {'user': 'nobody', 'password': PASSWORD}, {'user': "a'b", 'password': 'x'}, {}):
            assert v.login(**who)[0] == 403, who
        assert v.login(certificate=True) == (403, {'status': -1001, 'error': 'no certificate was presented'})
        assert v.login(user='ann', password=PASSWORD) == (200, {'user': 'ann', 'admin': True, 'has_password': True, 'system': 'daos_server'})
        cookie = v.headers['Set-Cookie']
        assert cookie.startswith('__Host-daos-') and all(w in cookie for w in ('HttpOnly', 'SameSite=Strict', 'Secure', 'Path=/')), cookie
        assert v.ask('POST', '/api/logout', header=None)[0] == 403, 'a change that another site can make'
        assert v.ask('GET', '/api/session')[0] == 200
        assert v.ask('POST', '/api/logout')[0] == 200 and v.ask('GET', '/api/session')[0] == 401

        assert Visitor(c, 'admin').login(certificate=True)[1] == {'user': 'admin', 'admin': True, 'has_password': False, 'system': 'daos_server'}
        assert 'not one of an administrator' in Visitor(c, 'agent').login(certificate=True)[1]['error']

        bob = Visitor(c)
        assert bob.login(user='bob', password=PASSWORD)[0] == 200
        assert bob.ask('POST', '/api/password', {'old': 'wrong horse', 'password': 'battery staple'})[0] == 403
        assert bob.ask('POST', '/api/password', {'old': PASSWORD, 'password': 'short'})[0] == 400
        assert bob.ask('POST', '/api/password', {'old': PASSWORD, 'password': 'battery staple'})[0] == 200
        assert bob.ask('GET', '/api/session')[0] == 401, 'the old session goes on'
        assert bob.login(user='bob', password=PASSWORD)[0] == 403 and bob.login(user='bob', password='battery staple')[0] == 200

        for _ in range(6):
            status, answer = v.login(user='bob', password='a guess')
        assert status == 409 and 'wait a few seconds' in answer['error'], answer


def test_a_revoked_key_ends_only_its_own_session():
    with ConsoleCluster(targets=1).up() as c:
        c.pool()
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::ann@:r', check=True)
        c.run('cp', '-r', c.dir / 'certs', c.dir / 'laptop', check=True)
        c.run('daos_server', 'cert', 'renew', '-d', c.dir / 'laptop', check=True)
        ann, laptop = Visitor(c), Visitor(c, '../laptop/admin')
        assert ann.login(user='ann', password=PASSWORD)[0] == laptop.login(certificate=True)[0] == 200
        assert ann.ask('GET', '/api/conts?pool=tank')[0] == 200
        [key] = wait_until('the key is listed', lambda: [key['id'] for key in c.dmg('-j', 'key', 'list').json['response']['keys']
                                                         if key['host'] == 'console'])
        c.dmg('key', 'revoke', key, check=True)
        assert laptop.ask('GET', '/api/session')[0] == 401 and laptop.login(certificate=True)[0] == 403
        assert ann.ask('GET', '/api/conts?pool=tank')[0] == 200


def test_what_it_needs():
    with ConsoleCluster(security=INSECURE).up() as c:
        v = Visitor(c)
        assert v.login(user='ann', password=PASSWORD)[0] == 200 and 'Secure' not in v.headers['Set-Cookie']
        assert v.ask('GET', '/api/pools') == (200, {'pools': []})
    with ConsoleCluster() as c:
        (c.dir / 'certs/agent.key').rename(c.dir / 'certs/hidden.key')
        c.start_server()
        wait_until('it says what is missing', lambda: 'the web console is not running' in c.console('server0'))
        assert f'cannot read {c.dir}/certs/agent.key' in c.console('server0')
        assert c.dmg('system', 'query').rc == 0, 'the server goes on'
        config = c.server_yml(0).read_text()
        for old, new, why in ((f'console_port: {PORT}', 'console_port: 10001', 'choose another port'),
                              (f'console_port: {PORT}', 'console_cert: /x', 'belong together')):
            c.server_yml(0).write_text(config.replace(old, new))
            r = c.run('daos_server', 'config', 'check', '-o', c.server_yml(0))
            assert r.rc == 1 and why in r.err, r


@pytest.mark.quick
def test_users_and_their_rights():
    with ConsoleCluster().up() as c:
        ann, bob = Visitor(c), Visitor(c)
        assert ann.login(user='ann', password=PASSWORD)[0] == 200 and bob.login(user='bob', password=PASSWORD)[0] == 200
        for label in ('tank', 'hers'):
            status, answer = ann.ask('POST', '/api/call/pool/create', {'label': label, 'size': '300MB'})
            assert status == 200, answer
        assert ann.ask('POST', '/api/conts', {'pool': 'tank', 'label': 'home'})[0] == 200
        assert ann.ask('PUT', '/api/file?pool=tank&cont=home&path=/text', b'0123456789')[0] == 200

        # An ordinary user sees what lets him in, and does nothing that dmg does.
        assert bob.ask('GET', '/api/pools') == (200, {'pools': []})
        assert bob.ask('POST', '/api/call/pool/destroy', {'id': 'tank'})[0] == 403
        assert bob.ask('GET', '/api/conts?pool=tank')[0] == 403
        entry = {'id': 'tank', 'entries': ['A::bob@:r']}
        assert ann.ask('POST', '/api/call/pool/update-acl', entry)[0] == 200
        assert [x['label'] for x in bob.ask('GET', '/api/conts?pool=tank')[1]['containers']] == ['home']
        assert bob.ask('GET', '/api/file?pool=tank&cont=home&path=/text')[0] == 403
        assert bob.ask('POST', '/api/conts', {'pool': 'tank', 'label': 'his'})[0] == 403
        assert ann.ask('POST', '/api/cont', {'pool': 'tank', 'cont': 'home', 'acl_entry': 'A::bob@:rt'})[0] == 200
        assert bob.ask('GET', '/api/file?pool=tank&cont=home&path=/text') == (200, b'0123456789')
        assert bob.headers['Content-Disposition'].startswith('attachment') and bob.headers['X-Content-Type-Options'] == 'nosniff'
        for text, answer in (('2-4', (206, b'234')), ('7-', (206, b'789')), ('-2', (206, b'89')), ('8-99', (206, b'89')), ('0-', (200, b'0123456789'))):
            part = bob.ask('GET', '/api/file?pool=tank&cont=home&path=/text', Range=f'bytes={text}')
            assert part == answer, (text, part)
        assert bob.ask('GET', '/api/file?pool=tank&cont=home&path=/text', Range='bytes=10-')[0] == 416
        assert bob.ask('PUT', '/api/file?pool=tank&cont=home&path=/his', b'x')[0] == 403
        assert bob.ask('POST', '/api/dir?pool=tank&cont=home&path=/text', {'do': 'remove'})[0] == 403
        assert [e['name'] for e in bob.ask('GET', '/api/dir?pool=tank&cont=home&path=/')[1]['entries']] == ['text'], 'a part of an upload is left'

        # What is asked for wrongly is said.
        for method, path, body, why in (
                ('POST', '/api/conts', {'pool': 'tank', 'label': 'no/label'}, 'is not a label'),
                ('POST', '/api/conts', {'pool': 'tank', 'label': 'x', 'properties': {'rd_fac': '9'}}, 'is not valid'),
                ('POST', '/api/conts', {'pool': 'none', 'label': 'x'}, 'none: '),
                ('POST', '/api/conts', b'[]', 'not a JSON object'),
                ('POST', '/api/cont', {'pool': 'tank', 'cont': 'home', 'acl_entry': 'all'}, 'invalid access control entry'),
                ('GET', '/api/file?pool=tank&cont=home&path=/none', None, 'No such file'),
                ('GET', '/api/file?pool=tank&cont=home&path=/', None, 'Is a directory'),
                ('PUT', '/api/file?pool=tank&cont=home&path=/text', b'x', 'File exists'),
                ('PUT', '/api/file?pool=tank&cont=home&path=/none/x', b'x', 'No such file'),
                ('POST', '/api/dir?pool=tank&cont=home&path=/', {'do': 'remove'}, 'Invalid argument'),
                ('POST', '/api/dir?pool=tank&cont=home&path=/text', {'do': 'rename', 'to': '/text'}, 'File exists'),
                ('POST', '/api/call/system/erase', {}, 'not a method of the console'),
                ('POST', '/api/call/pool/query', {'id': 'none'}, 'no such pool')):
            status, answer = ann.ask(method, path, body)
            assert status >= 400 and why in answer['error'], (method, path, body, status, answer)

        # Who is removed is out.
        assert [u['name'] for u in c.dmg('-j', 'console', 'user', 'list', check=True).json['response']['users']] == ['ann', 'bob']
        assert 'administrator' in c.dmg('console', 'user', 'list', check=True).out
        c.dmg('console', 'user', 'remove', 'bob', check=True)
        assert c.dmg('console', 'user', 'remove', 'bob').rc == 1
        assert c.dmg('console', 'user', 'add', 'eve', input='short\n').rc == 1
        assert Visitor(c).login(user='bob', password=PASSWORD)[0] == 403
        assert ann.ask("DELETE", "/api/cont?pool=tank&cont=home") == (200, {})
        assert ann.ask('POST', '/api/call/pool/destroy', {'id': 'hers', 'recursive': True})[0] == 200

        # It is there again after it was killed, and gone with its server.
        def pid():
            return [int(d.name) for d in pathlib.Path('/proc').glob('[0-9]*') if b'daos_console' in (d / 'cmdline').read_bytes()]
        os.kill(pid()[0], 9)
        wait_until('the console is back', lambda: c.console('server0').count('the web console is at') == 2)
        assert Visitor(c).login(user='ann', password=PASSWORD)[0] == 200
        c.stop('server0')
        assert pid() == []
