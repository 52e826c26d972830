# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects of the S3 gateway (docs/reference/known-defects.md)."""
import base64, concurrent.futures, contextlib, hashlib, json, os, re, shutil, signal, threading
import pytest
import cluster
from cluster import Cluster, expect_right, store
from defects import outcome, write_synced
from s3_http import Connection, part_list
from test_full_metadata import fill
from test_s3 import Gateway
from test_s3_serving import Receiver

DEFAULT_ENCRYPTION = (b'<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256'
                      b'</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>')


@cluster.shared
def system():
    c = Cluster().up()
    c.pool()
    (c.dir / 'key').write_text(os.urandom(32).hex())
    (c.dir / 'key').chmod(0o600)
    c.gateway = Gateway(c, '--address', '127.0.0.1', '--sse-key-file', c.dir / 'key')
    c.keys = {name: c.gateway.user(name) for name in ('ann', 'bob')}
    return c


@pytest.fixture
def c():
    return system()


@pytest.fixture
def connect(c):
    """Connects with the keys of a user, until the test ends."""
    with contextlib.ExitStack() as stack:
        yield lambda keys, gateway=c.gateway: stack.enter_context(contextlib.closing(Connection(gateway.url, keys)))


@pytest.fixture
def ann(c, connect):
    return connect(c.keys['ann'])


@pytest.fixture
def bob(c, connect):
    return connect(c.keys['bob'])


@contextlib.contextmanager
def mounted(c, bucket):
    mnt = c.mount('tank', bucket, name=bucket)
    try:
        yield mnt
        store(mnt)
    finally:
        c.umount(mnt)


def put_version(s3, path, body):
    return s3.must('PUT', path, body).headers['x-amz-version-id']


def set_policy(s3, bucket, *statements):
    rules = [{'Principal': '*', 'Resource': f'arn:aws:s3:::{bucket}/*', **statement} for statement in statements]
    s3.must('PUT', f'/{bucket}', json.dumps({'Version': '2012-10-17', 'Statement': rules}).encode(), policy='')


# ---- mounts and administrators ----

@pytest.mark.known_defect('mount-changes-versions')
def test_a_version_keeps_its_bytes(c, ann):
    ann.make_bucket('contracts', versions=True)
    version = put_version(ann, '/contracts/key', b'signed')
    with mounted(c, 'contracts') as mnt:
        outcome(write_synced, mnt / 'key', b'something else')
    expect_right(ann.send('GET', '/contracts/key', versionId=version).body == b'signed', 'the version is lost')


@pytest.mark.known_defect('engines-ignore-file-rules')
def test_no_command_of_a_user_ends_a_retention(c, ann):
    ann.must('PUT', '/ledgers', headers={'x-amz-bucket-object-lock-enabled': 'true'})
    lock = {'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-object-lock-retain-until-date': '2050-01-01T00:00:00Z',
            'Content-MD5': base64.b64encode(hashlib.md5(b'signed').digest()).decode()}
    ann.must('PUT', '/ledgers/key', b'signed', lock)
    expect_right(c.daos('cont', 'destroy', 'tank', 'ledgers', '--force').rc != 0, 'the retained object is destroyed')


@pytest.mark.known_defect('etag-follows-the-time')
def test_other_bytes_have_another_etag(c, ann):
    ann.make_bucket('songs')
    etag = ann.must('PUT', '/songs/key', bytes(200_000)).headers['ETag']
    with mounted(c, 'songs') as mnt:
        before = (mnt / 'key').stat()
        with open(mnt / 'key', 'r+b') as file:
            file.write(b'edit')
        os.utime(mnt / 'key', ns=(before.st_atime_ns, before.st_mtime_ns))
    reply = ann.must('GET', '/songs/key')
    expect_right(reply.body[:4] == bytes(4) or reply.headers['ETag'] != etag, 'the edited object has its old ETag')


@pytest.mark.known_defect('mount-skips-encryption')
def test_a_bucket_with_default_encryption_takes_no_plaintext(c, ann):
    ann.make_bucket('private')
    ann.must('PUT', '/private', DEFAULT_ENCRYPTION, encryption='')
    with mounted(c, 'private') as mnt:
        outcome(write_synced, mnt / 'key', b'a secret')
    reply = ann.send('GET', '/private/key')
    expect_right(reply.status == 404 or 'x-amz-server-side-encryption' in reply.headers, 'the object is not encrypted')


def customer_key():
    key, header = bytes(range(32)), 'x-amz-server-side-encryption-customer'
    return {f'{header}-algorithm': 'AES256', f'{header}-key': base64.b64encode(key).decode(),
            f'{header}-key-md5': base64.b64encode(hashlib.md5(key).digest()).decode()}


def test_the_etag_of_an_object_with_a_customer_key_confirms_no_guess(ann):
    key, md5 = customer_key(), hashlib.md5(b'50000')
    ann.make_bucket('salaries', versions=True)
    ann.must('PUT', '/salaries/plain', b'50000')
    put = ann.must('PUT', '/salaries/put', b'50000', {**key, 'Content-MD5': base64.b64encode(md5.digest()).decode()})
    ann.must('PUT', '/salaries/copy', b'', {**key, 'x-amz-copy-source': '/salaries/plain'})
    for name, body, source in ('parts', b'50000', {}), ('copied-parts', b'', {'x-amz-copy-source': '/salaries/plain'}):
        upload = re.search('<UploadId>(.*?)<', ann.must('POST', f'/salaries/{name}', b'', key, uploads='').body.decode())[1]
        ann.must('PUT', f'/salaries/{name}', body, {**key, **source}, partNumber='1', uploadId=upload)
        etag = re.search('<ETag>&quot;(.*?)&', ann.must('GET', f'/salaries/{name}', uploadId=upload).body.decode())[1]
        assert etag != md5.hexdigest()
        ann.must('POST', f'/salaries/{name}', part_list({1: etag}), uploadId=upload)
    listing = ann.must('GET', '/salaries').body.decode()
    assert listing.count(md5.hexdigest()) == 1 and hashlib.md5(md5.digest()).hexdigest() not in listing
    for name in 'put', 'copy', 'parts', 'copied-parts':
        assert ann.must('GET', f'/salaries/{name}', b'', key).body == b'50000'
    ann.must('GET', '/salaries/put', b'', {**key, 'If-Match': put.headers['ETag']}, versionId=put.headers['x-amz-version-id'])
    assert ann.send('PUT', '/salaries/put', b'60000', {**key, 'Content-MD5': base64.b64encode(md5.digest()).decode()}).status == 400


def test_programs_of_release_3_can_keep_the_md5_as_that_etag(c, connect, monkeypatch):
    monkeypatch.setitem(c.env, 'DAOS_COMPAT', '3')
    s3 = connect(c.keys['ann'], Gateway(c, '--address', '127.0.0.1', name='web-earlier'))
    s3.make_bucket('earlier')
    assert hashlib.md5(b'50000').hexdigest() in s3.must('PUT', '/earlier/key', b'50000', customer_key()).headers['ETag']
    c.stop('web-earlier')


@pytest.mark.known_defect('checksums-reveal-the-plaintext')
def test_the_file_of_an_encrypted_object_confirms_no_guess(c, ann):
    checksum = base64.b64encode(hashlib.sha256(b'50000').digest())
    ann.make_bucket('wages')
    ann.must('PUT', '/wages/key', b'50000', {**customer_key(), 'x-amz-checksum-sha256': checksum.decode()})
    with mounted(c, 'wages') as mnt:
        expect_right(checksum not in os.getxattr(mnt / 'key', 'user.s3'), 'the file has the checksum of the plaintext')


# ---- rights ----

@pytest.mark.known_defect('container-is-open-to-s3-users')
def test_a_container_that_nobody_has_shared_is_private(c, bob):
    c.cont('tank', 'home')
    reply = bob.send('PUT', '/home/key', b'x')
    expect_right(reply.status != 200, 'a user without any right has written to it')


@pytest.mark.known_defect('new-user-inherits-buckets')
def test_a_new_user_does_not_get_the_buckets_of_a_namesake(c, connect):
    first = connect(c.gateway.user('chris'))
    first.make_bucket('diary')
    first.must('PUT', '/diary/key', b'private')
    c.run('daos_s3', 'user', 'remove', 'tank', 'chris', check=True)
    expect_right(connect(c.gateway.user('chris')).send('GET', '/diary/key').body != b'private', 'the new user reads the bucket')


def test_a_condition_on_tags_holds_for_the_object_that_is_replaced(ann, bob):
    ann.make_bucket('tagged')
    set_policy(ann, 'tagged', {'Effect': 'Allow', 'Action': 's3:PutObject',
                               'Condition': {'StringEquals': {'s3:ExistingObjectTag/state': 'draft'}}})
    ann.must('PUT', '/tagged/key', b'draft', {'x-amz-tagging': 'state=draft'})
    bob.begin('PUT', '/tagged/key', headers={'Content-Length': 1, 'Expect': '100-continue'})
    assert bob.http.sock.recv(100).startswith(b'HTTP/1.1 100')
    ann.must('PUT', '/tagged/key', b'final', {'x-amz-tagging': 'state=final'})
    bob.http.send(b'x')
    assert bob.reply().status == 403 and ann.must('GET', '/tagged/key').body == b'final'
    ann.must('PUT', '/tagged/key', b'draft', {'x-amz-tagging': 'state=draft'})
    bob.must('PUT', '/tagged/key', b'allowed')


def test_a_condition_on_tags_holds_for_the_null_version_that_gives_way(ann):
    ann.make_bucket('held')
    ann.must('PUT', '/held/key', b'held', {'x-amz-tagging': 'hold=true'})
    ann.set_versioning('held', 'Enabled')
    ann.must('PUT', '/held/key', b'newer')
    ann.set_versioning('held', 'Suspended')
    set_policy(ann, 'held', {'Effect': 'Deny', 'Action': ['s3:PutObject', 's3:DeleteObject'],
                             'Condition': {'StringEquals': {'s3:ExistingObjectTag/hold': 'true'}}})
    assert [ann.send(method, '/held/key').status for method in ('PUT', 'DELETE')] == [403, 403]
    assert ann.must('GET', '/held/key', versionId='null').body == b'held'


KEEPS_FINAL = {'StringNotEquals': {'s3:RequestObjectTag/state': 'final'}}
UNENCRYPTED = {'Null': {'s3:x-amz-server-side-encryption': 'true'}}


@pytest.mark.parametrize('action, condition, headers, is_denied', [
    ('s3:PutObject', {}, {}, True),
    ('s3:PutObject', KEEPS_FINAL, {}, True),
    ('s3:PutObject', KEEPS_FINAL, {'x-amz-tagging': 'state=final'}, False),
    ('s3:PutObject', UNENCRYPTED, {}, True),
    ('s3:PutObject', UNENCRYPTED, {'x-amz-server-side-encryption': 'AES256'}, False),
    ('s3:PutObjectTagging', {}, {'x-amz-tagging': 'state=draft'}, True),
    ('s3:PutObjectTagging', {}, {}, False),
    ('s3:PutObjectAcl', {}, {'x-amz-acl': 'public-read'}, True),
])
def test_a_deny_on_old_tags_holds_when_an_upload_is_completed(ann, action, condition, headers, is_denied):
    bucket = f'final-{os.urandom(4).hex()}'
    ann.make_bucket(bucket)
    set_policy(ann, bucket, {'Effect': 'Deny', 'Action': action,
                             'Condition': {'StringEquals': {'s3:ExistingObjectTag/state': 'final'}, **condition}})
    upload = re.search('<UploadId>(.*?)<', ann.must('POST', f'/{bucket}/key', b'', headers, uploads='').body.decode())[1]
    etag = ann.must('PUT', f'/{bucket}/key', b'draft', partNumber='1', uploadId=upload).headers['ETag']
    ann.must('PUT', f'/{bucket}/key', b'final', {'x-amz-tagging': 'state=final'})
    # The headers of the completion do not describe the object.
    reply = ann.send('POST', f'/{bucket}/key', part_list({1: etag}), {'x-amz-tagging': 'state=final'}, uploadId=upload)
    assert (reply.status, ann.must('GET', f'/{bucket}/key').body) == ((403, b'final') if is_denied else (200, b'draft'))


def test_a_condition_on_tags_holds_for_the_object_that_is_deleted(ann, bob):
    def delete_drafts():
        statuses = set()
        while not is_done.is_set():
            statuses.add(bob.send('DELETE', '/raced/key').status)
        return statuses
    ann.make_bucket('raced')
    set_policy(ann, 'raced', {'Effect': 'Allow', 'Action': 's3:DeleteObject',
                              'Condition': {'StringEquals': {'s3:ExistingObjectTag/state': 'draft'}}})
    is_done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deleter = pool.submit(delete_drafts)
        try:
            for _ in range(300):
                for state in 'draft', 'final':
                    ann.must('PUT', '/raced/key', b'', {'x-amz-tagging': f'state={state}'})
                ann.must('HEAD', '/raced/key')
        finally:
            is_done.set()
    assert deleter.result() == {204, 403}


def test_a_condition_on_tags_is_not_tested_on_an_old_delete_marker(ann, bob):
    def set_versioning(status):
        ann.must('PUT', '/marked', f'<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>'.encode(), versioning='')
    ann.make_bucket('marked', versions=True)
    set_versioning('Suspended')
    ann.must('PUT', '/marked/key', b'')
    ann.must('DELETE', '/marked/key')
    set_versioning('Enabled')
    ann.must('PUT', '/marked/key', b'', {'x-amz-tagging': 'state=draft'})
    set_versioning('Suspended')
    set_policy(ann, 'marked', {'Effect': 'Allow', 'Action': 's3:DeleteObject',
                               'Condition': {'StringEquals': {'s3:ExistingObjectTag/state': 'draft'}}})
    assert bob.send('DELETE', '/marked/key').status == 204


def test_a_deny_applies_to_a_bucket_that_was_restored_under_another_label(c, ann):
    ann.make_bucket('archive')
    ann.must('PUT', '/archive/key', b'kept')
    set_policy(ann, 'archive', {'Effect': 'Deny', 'Action': 's3:DeleteObject'})
    assert ann.send('DELETE', '/archive/key').status == 403
    c.daos('cont', 'backup', 'tank', 'archive', '--to', c.dir / 'backup', check=True)
    c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backup', check=True)
    assert ann.send('DELETE', '/restored/key').status == 403
    ann.must('DELETE', '/restored', policy='')
    ann.must('DELETE', '/restored/key')


def test_a_renamed_bucket_keeps_its_restrictions_and_grants_no_more(c, ann, bob):
    ann.make_bucket('former')
    for key in 'open', 'denied', 'excepted':
        ann.must('PUT', f'/former/{key}', b'text')
    rules = [{'Effect': 'Allow', 'Action': 's3:GetObject', 'NotResource': 'arn:aws:s3:::former/excepted'},
             {'Effect': 'Deny', 'Action': 's3:GetObject', 'Resource': 'arn:aws:s3:::form*/denied'},
             {'Effect': 'Allow', 'Action': 's3:PutObject', 'Resource': 'arn:aws:s3:::former/*'}]
    ann.must('PUT', '/former', json.dumps({'Statement': [{'Principal': 'bob', **rule} for rule in rules]}).encode(), policy='')
    for label in 'former2', 'other':
        c.daos('cont', 'clone', '--src', 'daos://tank/former', '--dst', f'daos://tank/{label}', check=True)
        assert [bob.send('GET', f'/{label}/{key}').status for key in ('open', 'denied', 'excepted')] == [200, 403, 403]
        assert bob.send('PUT', f'/{label}/new', b'').status == 403


@pytest.mark.known_defect('renamed-bucket-loses-a-pattern')
def test_a_deny_with_a_leading_wildcard_applies_to_a_renamed_bucket(c, ann):
    ann.make_bucket('app-prod')
    ann.must('PUT', '/app-prod/key', b'kept')
    set_policy(ann, 'app-prod', {'Effect': 'Deny', 'Action': 's3:DeleteObject', 'Resource': 'arn:aws:s3:::*-prod/*'})
    assert ann.send('DELETE', '/app-prod/key').status == 403
    c.daos('cont', 'clone', '--src', 'daos://tank/app-prod', '--dst', 'daos://tank/app-copy', check=True)
    expect_right(ann.send('DELETE', '/app-copy/key').status == 403, 'the Deny has no effect')


# ---- several gateways ----

@pytest.mark.known_defect('full-pool-stores-no-event')
def test_the_event_of_a_deletion_in_a_full_pool_survives_its_gateway():
    rules = (b'<NotificationConfiguration><QueueConfiguration><Queue>arn:aws:sqs:::index</Queue><Event>s3:ObjectRemoved:*</Event>'
             b'</QueueConfiguration></NotificationConfiguration>')
    with Cluster(targets=1) as c, Receiver() as receiver, contextlib.ExitStack() as stack:
        def start(name):
            (c.dir / 'webhooks').write_text(json.dumps({'index': {'url': f'{receiver.url}/{name}'}}))
            return Gateway(c, '--address', '127.0.0.1', '--webhooks', c.dir / 'webhooks', name=name)

        def next_key(name):
            while (call := receiver.calls.get(timeout=120))[1] != f'/{name}':
                pass
            return call[3]['s3']['object']['key']
        stack.callback(receiver.shutdown)
        c.up().dmg('pool', 'create', 'tank', '--scm-size', '16MiB', check=True)
        gateway, receiver.status = start('killed'), 503
        s3 = stack.enter_context(contextlib.closing(Connection(gateway.url, gateway.user('ann'))))
        s3.make_bucket('full')
        s3.must('PUT', '/full', rules, notification='')
        for key in 'first', 'second':
            s3.must('PUT', f'/full/{key}', b'')
        c.cont('tank', 'filler')
        mnt = c.mount('tank', 'filler', '--disable-caching')
        fill(mnt / 'large')
        for nr in range(10000):
            if outcome((mnt / str(nr)).touch) is not None:
                break
        s3.http.close()  # filling the pool can take longer than the gateway keeps an idle connection
        s3.http.connect()
        s3.must('DELETE', '/full/first')
        assert next_key('killed') == 'first'
        shutil.rmtree(mnt / 'large')
        cluster.wait_until('the pool has space', lambda: s3.send('PUT', '/full/probe', bytes(10000)).status == 200)
        s3.must('DELETE', '/full/second')
        c.stop('killed', signal.SIGKILL)
        receiver.status = 200
        start('next')
        stack.callback(c.stop, 'next')
        expect_right(next_key('next') == 'first', 'the event of an acknowledged deletion is lost')


def test_two_gateways_change_different_settings_in_a_full_pool():
    documents = {'tagging': b'<Tagging><TagSet><Tag><Key>nr</Key><Value>%d</Value></Tag></TagSet></Tagging>',
                 'cors': b'<CORSConfiguration><CORSRule><AllowedMethod>GET</AllowedMethod><AllowedOrigin>%d</AllowedOrigin>'
                         b'</CORSRule></CORSConfiguration>'}
    with Cluster(targets=1) as c, contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(2) as pool:
        c.up().dmg('pool', 'create', 'tank', '--scm-size', '16MiB', check=True)
        gateways = [Gateway(c, '--address', '127.0.0.1', name=f'web{i}') for i in range(2)]
        keys = gateways[0].user('ann')
        clients = [stack.enter_context(contextlib.closing(Connection(gateway.url, keys))) for gateway in gateways]
        clients[0].make_bucket('full')
        mnt = c.mount('tank', 'full', '--disable-caching')
        fill(mnt / 'large')
        checked_nr = 0
        for nr in range(int(os.environ.get('ROUNDS', 50))):
            for i in range(20):  # takes the space that the engine has freed meanwhile
                outcome((mnt / f'{nr}.{i}').touch)
            for client in clients:  # filling the pool can take longer than the gateway keeps an idle connection
                client.http.close()
                client.http.connect()
            replies = list(pool.map(lambda s3, kind: s3.send('PUT', '/full', documents[kind] % nr, **{kind: ''}),
                                    clients, documents))
            replies.append(clients[0].send('DELETE', '/full', lifecycle=''))  # makes this gateway read the stored settings
            if all(reply.status < 300 for reply in replies):
                stored = [clients[0].send('GET', '/full', **{kind: ''}).body for kind in documents]
                expect_right(all(b'>%d<' % nr in body for body in stored), f'a setting is undone in round {nr}')
                checked_nr += 1
        assert checked_nr > nr / 2
