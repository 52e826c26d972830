# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The S3 gateway does only what a request asks for, and only for users who may. Two gateways serve one pool."""
import base64, collections, concurrent.futures, contextlib, hashlib, http.client, itertools, json, os, re, resource, socket, sys, threading, time
import urllib.parse, uuid, zlib

import pytest
from cluster import build, stopped, top, wait_until
from configurations import System
from s3_clients import Boto, Refused
from s3_gated import DAY, GatedGateway
from test_s3 import Gateway, code

import botocore.auth, botocore.awsrequest, botocore.credentials, botocore.session  # on the path that s3_clients has set

Reply = collections.namedtuple('Reply', 'status headers body')
MIB = 1 << 20
# `daos container set-attr` cannot set a value with commas.
SET_ATTRIBUTE = """
import sys
from ctypes import CDLL, byref, c_char_p, c_size_t, c_uint64
daos, bucket, text, pool, cont, read_write = CDLL(sys.argv[1]), sys.argv[2].encode(), sys.argv[3].encode(), c_uint64(), c_uint64(), 2
assert daos.daos_init() == 0 and daos.daos_pool_connect2(b'tank', None, read_write, byref(pool), None, None) == 0
assert daos.daos_cont_open2(pool, bucket, read_write, byref(cont), None, None) == 0
assert daos.daos_cont_set_attr(cont, 1, byref(c_char_p(b's3')), byref(c_char_p(text)), byref(c_size_t(len(text))), None) == 0
assert daos.daos_cont_close(cont, None) == 0 and daos.daos_pool_disconnect(pool, None) == 0
"""


def send(method, url, body=b'', headers=None):
    u = urllib.parse.urlsplit(url)
    conn = http.client.HTTPConnection(u.netloc, timeout=60)
    conn.request(method, url.split(u.netloc, 1)[1], body, headers or {})
    r = conn.getresponse()
    reply = Reply(r.status, r.headers, r.read())
    conn.close()
    return reply


class Site:
    """ann owns the buckets, bob is another user. The second gateway applies lifecycle rules every second."""
    def __init__(self, c):
        self.c, self.gateways = c, [Gateway(c), Gateway(c, '--lifecycle-interval', 1, name='web2')]
        self.url, keys = self.gateways[0].url, self.gateways[0].user('ann')
        self.keys = botocore.credentials.Credentials(*keys)
        self.ann, self.bob = self.gateways[0].client(Boto, keys), self.gateways[0].boto('bob')
        self.numbers = itertools.count()

    def signed(self, method, path, body=b'', headers=None, gateway=0):
        request = botocore.awsrequest.AWSRequest(method, self.gateways[gateway % 2].url + path, data=body, headers=headers)
        botocore.auth.S3SigV4Auth(self.keys, 's3', 'us-east-1').add_auth(request)
        return send(method, request.url, body, dict(request.headers))

    def presigned(self, method, path, signer=botocore.auth.S3SigV4QueryAuth, headers=None):
        request = botocore.awsrequest.AWSRequest(method, self.url + path, headers=headers)
        (signer(self.keys) if signer is botocore.auth.HmacV1QueryAuth else signer(self.keys, 's3', 'us-east-1')).add_auth(request)
        return request.url

    def bucket(self, versions=False):
        name = f'bucket-{next(self.numbers)}'
        self.ann.make_bucket(name)
        if versions:
            self.ann.call('put_bucket_versioning', Bucket=name, VersioningConfiguration={'Status': 'Enabled'})
        return name

    def put(self, bucket, key, body=b'precious', **more):
        return self.ann.call('put_object', Bucket=bucket, Key=key, Body=body, **more)

    def policy(self, bucket, *statements):
        self.ann.call('put_bucket_policy', Bucket=bucket, Policy=json.dumps(policy_of(bucket, *statements)))

    def store_settings(self, bucket, **settings):
        """Without the checks of this release."""
        text = json.dumps({'owner': 'ann', **settings})
        self.c.run(sys.executable, '-c', SET_ATTRIBUTE, build / 'src/dfs/libdaos.so.2', bucket, text, check=True)

    def versions(self, bucket):
        r = self.ann.call('list_object_versions', Bucket=bucket)
        return [(v['Key'], v['VersionId']) for v in r.get('Versions', []) + r.get('DeleteMarkers', [])]


def policy_of(bucket, *statements):
    return {'Statement': [{'Effect': effect, 'Principal': '*', 'Action': action, 'Resource': f'arn:aws:s3:::{bucket}/*'}
                          for effect, action in statements]}


def together(nr, work):
    gate = threading.Barrier(nr)

    def run(i):
        gate.wait()
        return work(i)
    with concurrent.futures.ThreadPoolExecutor(nr) as pool:
        return list(pool.map(run, range(nr)))


@pytest.fixture(scope='module')
def site():
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        yield Site(c)


# ---- what is not understood is refused ----

Row = collections.namedtuple('Row', 'names method path works')
# The manual's table of operations.
TABLE = [Row(names.split(', '), method, path, status == 'works') for names, method, path, status in
         re.findall(r'^\| (.*?) \| `(\w+) (\S+)` \| (works|501) \|', (top / 'docs/reference/s3-operations.md').read_text(), re.M)]
IMPLEMENTED = {name for row in TABLE if row.works for name in row.names}
# Prefixes of the headers that the gateway refuses. It must accept all others that botocore knows for an implemented operation.
REFUSED = ('x-amz-server-side-encryption-aws-kms-key-id', 'x-amz-server-side-encryption-context',
           'x-amz-grant-', 'x-amz-mfa',
           'x-amz-write-offset-bytes', 'x-amz-if-match-')


def operations():
    model = botocore.session.Session().get_service_model('s3')  # a client changes the paths in its own copy
    return [model.operation_model(name) for name in model.operation_names if name != 'ListDirectoryBuckets']


def members(op, location):
    shapes = op.input_shape.members.items() if op.input_shape else ()
    return {name: shape.serialization['name'] for name, shape in shapes if shape.serialization.get('location') == location}


def path_of(op, bucket, *args):
    path, _, query = op.http['requestUri'].replace('{Bucket}', bucket).replace('{Key+}', 'k').partition('?')
    required = [arg for name, arg in members(op, 'querystring').items() if name in op.input_shape.required_members]
    query = '&'.join(filter(None, [query, *(f'{arg}=1' for arg in {*required, *args})]))
    return path + ('?' + query if query else '')


def test_the_manual_lists_the_routes_of_the_gateway():
    paths = {'SERVICE': '/', 'BUCKET': '/bucket', 'OBJECT': '/bucket/key'}
    sources = ''.join(file.read_text() for file in (top / 'src/s3').glob('*.c'))
    routes = [(method, paths[level] + (f'?{arg}' if arg else ''))
              for method, level, arg in re.findall(r'\{"([A-Z]+)", S3_(SERVICE|BUCKET|OBJECT), (?:NULL|"([\w-]+)")', sources)]
    assert sorted(routes) == sorted((row.method, row.path.split('=')[0]) for row in TABLE if row.works)
    listed = {name: row for row in TABLE for name in row.names}
    for op in operations():
        request = path_of(op, 'bucket').replace('/bucket/k', '/bucket/key')
        assert listed[op.name].method == op.http['method'], op.name
        assert request.startswith(listed[op.name].path.removesuffix('uploadId')), op.name


def test_the_gateway_answers_as_the_manual_says(site):
    """The bucket's name is not valid, so an operation that exists ends with another error than 501."""
    rows = [row for row in TABLE if row.path != '/' or row.method == 'GET']  # a request for credentials needs a body
    for row in rows:
        if row.names == ['PostObject']:
            reply = send('POST', f'{site.url}/_', headers={'Content-Type': 'multipart/form-data; boundary=edge'})
        else:
            reply = site.signed(row.method, row.path.replace('/bucket', '/_'))
        assert (reply.status != 501) == row.works, row


def test_operations_that_are_missing_change_nothing(site):
    full, empty = site.bucket(), site.bucket()
    site.put(full, 'k')
    requests = [(op.http['method'], path_of(op, full if '{Key+}' in op.http['requestUri'] else empty))
                for op in operations() if op.name not in IMPLEMENTED]
    requests += [(method, f'{path}?{query}') for method in ('GET', 'PUT', 'POST', 'DELETE') for path in (f'/{full}/k', f'/{empty}')
                 for query in ('annotation&annotationName=a', 'metadataConfiguration', 'future=1')]
    requests += [('PUT', f'/{full}/k?{query}') for query in ('encryption', 'partNumber=1', 'versionId=null')]
    assert {(m, path): status for m, path in requests if (status := site.signed(m, path, b'<x/>').status) != 501} == {}
    assert site.ann.get(full, 'k') == b'precious' and empty in site.ann.buckets()


def test_each_parameter_and_header_is_taken_or_refused(site):
    """The bucket's name is not valid, so a request that is understood ends with another error than 501."""
    wrong = []
    for op in (op for op in operations() if op.name in IMPLEMENTED):
        if site.signed(op.http['method'], path_of(op, '_', *members(op, 'querystring').values())).status == 501:
            wrong.append((op.name, 'parameters'))
        for header in [*members(op, 'header').values(), 'x-amz-future']:
            reply = site.signed(op.http['method'], path_of(op, '_'), headers={header: '0' if header == 'Content-Length' else ''})
            if (reply.status == 501) != header.lower().startswith((*REFUSED, 'x-amz-future')):
                wrong.append((op.name, header, reply.body))
    assert wrong == []
    assert site.signed('GET', '/_?lifecycle=&withUpdatedAt=true').status == 404  # as MinIO's client asks


def test_wishes_are_not_ignored(site):
    b = site.bucket()
    site.put(b, 'k')
    for headers in ({'x-amz-write-offset-bytes': '8'}, {'Content-Range': 'bytes 8-8/9'}, {'x-amz-storage-class': 'GLACIER'},
                    {'x-amz-checksum-md4': 'AAAAAAAAAAE='}, {'If-Unmodified-Since': 'Sat, 31 Jan 2015 12:00:00 GMT'}):
        assert site.signed('PUT', f'/{b}/k', b'x', headers).status == 501, headers
    for headers in ({'x-amz-checksum-sha512': base64.b64encode(bytes(64)).decode()}, {'x-amz-decoded-content-length': '2'},
                    {'x-amz-copy-source': f'{b}/k'}, {'x-amz-copy-source-if-match': '"0"'}):
        assert site.signed('PUT', f'/{b}/k', b'x', headers).status == 400, headers
    assert site.signed('DELETE', f'/{b}/k', headers={'x-amz-expected-bucket-owner': 'bob'}).status == 403
    assert site.signed('POST', f'/{b}?delete', b'<Delete><Object><Key>k</Key><Size>1</Size></Object></Delete>').status == 501
    other = site.bucket()
    site.ann.copy(b, 'k', other, 'archive/')
    assert site.ann.get(other, 'archive/') == b'precious'
    assert site.signed('PUT', '/locked', headers={'x-amz-bucket-object-lock-enabled': 'perhaps'}).status == 501
    assert site.ann.keys(b) == ['k'] and site.ann.get(b, 'k') == b'precious' and 'locked' not in site.ann.buckets()


def test_an_incomplete_request_is_not_a_success(site):
    b = site.bucket()
    site.put(b, 'k')
    url = urllib.parse.urlsplit(site.presigned('PUT', f'/{b}/k'))
    with contextlib.closing(http.client.HTTPConnection(url.netloc, timeout=60)) as conn:
        conn.putrequest('PUT', f'{url.path}?{url.query}')
        conn.endheaders()  # without Content-Length
        assert conn.getresponse().status == 411
    assert site.signed('DELETE', f'/{b}/k?versionId=').status == 400
    assert site.ann.get(b, 'k') == b'precious'


def test_a_download_resumes_only_on_the_same_object(site):
    b = site.bucket()
    old, new = site.put(b, 'k', b'old')['ETag'], site.put(b, 'k', b'new')['ETag']
    assert site.signed('GET', f'/{b}/k', headers={'Range': 'bytes=1-', 'If-Range': old}).body == b'new'
    assert site.signed('GET', f'/{b}/k', headers={'Range': 'bytes=1-', 'If-Range': new}).body == b'ew'


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, 'big')).decode()


@pytest.mark.parametrize('kind', ['whole', 'composite'])
def test_parts_keep_their_numbers_and_checksums_count(site, kind):
    b, pieces = site.bucket(), [b'a' * 5 * MIB, b'b' * 5 * MIB, b'tail']
    up = {'Bucket': b, 'Key': 'k', 'UploadId': site.ann.call('create_multipart_upload', Bucket=b, Key='k')['UploadId']}
    parts = [{'PartNumber': n, 'ETag': site.ann.call('upload_part', **up, PartNumber=n, Body=piece)['ETag'], 'ChecksumCRC32': crc32(piece)}
             for n, piece in enumerate(pieces, 1)]
    right = crc32(b''.join(pieces)) if kind == 'whole' else crc32(b''.join(base64.b64decode(crc32(p)) for p in pieces)) + '-3'

    def complete(checksum, listed):
        return code(lambda: site.ann.call('complete_multipart_upload', **up, ChecksumCRC32=checksum, MultipartUpload={'Parts': listed}))
    assert complete(crc32(b'other'), parts) == 'BadDigest'
    assert complete(right, [{**parts[0], 'ChecksumCRC32': crc32(b'other')}, *parts[1:]]) == 'InvalidPart'
    assert complete(right, parts) is None
    for n, piece in enumerate(pieces, 1):
        r = site.ann.call('get_object', Bucket=b, Key='k', PartNumber=n)
        assert r['Body'].read() == piece and r['PartsCount'] == 3
    site.put(b, 'plain')
    assert [site.signed('GET', f'/{b}/{path}').status for path in ('k?partNumber=4', 'plain?partNumber=2')] == [416, 416]
    assert site.signed('GET', f'/{b}/plain?partNumber=1').body == b'precious'


# ---- rights ----

@pytest.mark.parametrize('signer', [botocore.auth.S3SigV4QueryAuth, botocore.auth.HmacV1QueryAuth])
def test_a_presigned_url_does_only_what_was_signed(site, signer):
    b = site.bucket()
    site.put(b, 'private')
    url = site.presigned('PUT', f'/{b}/inbox', signer)
    assert send('PUT', url, headers={'x-amz-copy-source': f'{b}/private'}).status == 403
    assert send('PUT', f'{url}&x-amz-copy-source={b}/private').status == 403
    assert send('GET', site.presigned('GET', f'/{b}/private', signer) + '&attributes').status == 403
    assert site.ann.keys(b) == ['private']
    meta = {'x-amz-meta-user': 'ann', 'x-amz-meta-user-id': '7'}
    assert send('PUT', site.presigned('PUT', f'/{b}/inbox', signer, meta), b'x', meta).status == 200
    assert site.ann.stat(b, 'inbox').meta == {'user': 'ann', 'user-id': '7'}


def test_a_presigned_url_as_the_sdk_for_javascript_makes_it(site):
    b = site.bucket()
    query = 'x-amz-meta-user=ann&x-amz-meta-user-id=7&x-amz-checksum-crc32=AAAAAA%3D%3D&x-amz-sdk-checksum-algorithm=CRC32&x-id=PutObject'
    url = site.presigned('PUT', f'/{b}/k?{query}')
    assert send('PUT', url, b'x', {'x-amz-meta-user': 'eve'}).status == 403
    assert send('PUT', url, b'x').status == 200
    assert site.ann.stat(b, 'k').meta == {'user': 'ann', 'user-id': '7'}


def test_versions_have_their_own_actions(site):
    b, inbox = site.bucket(versions=True), 'bobs-inbox'
    site.bob.make_bucket(inbox)
    old = {'Bucket': b, 'Key': 'k', 'VersionId': site.put(b, 'k', b'withdrawn')['VersionId']}
    site.put(b, 'k', b'public')
    calls = {'s3:GetObjectVersion': lambda: site.bob.call('copy_object', Bucket=inbox, Key='k', CopySource=old),
             's3:GetObjectVersionTagging': lambda: site.bob.call('get_object_tagging', **old),
             's3:DeleteObjectVersionTagging': lambda: site.bob.call('delete_object_tagging', **old),
             's3:GetObjectVersionAcl': lambda: site.bob.call('get_object_acl', **old),
             's3:DeleteObjectVersion': lambda: site.bob.call('delete_object', **old)}
    site.policy(b, ('Allow', 's3:GetObject'))
    assert send('GET', f'{site.url}/{b}/k?v=2').body == b'public'
    assert send('GET', f'{site.url}/{b}/k?versionId={old["VersionId"]}').status == 403
    for action, call in calls.items():
        current = action.replace('Version', '')
        for statements in ([('Allow', current)], [('Allow', 's3:*'), ('Deny', action.lower())], [('Allow', 's3:*'), ('Deny', current)]):
            site.policy(b, *statements)
            assert code(call) == 'AccessDenied', statements
        site.policy(b, ('Allow', action))
        assert code(call) is None, action


def test_a_marker_does_not_lead_out_of_the_prefix(site):
    b = site.bucket()
    site.put(b, 'secret')
    assert 'Versions' not in site.ann.call('list_object_versions', Bucket=b, Prefix='public/', KeyMarker='secret', VersionIdMarker='0')


def test_a_deny_of_tagging_covers_tags_in_a_put(site):
    b = site.bucket()
    site.policy(b, ('Deny', 's3:PutObjectTagging'))
    assert code(lambda: site.put(b, 'k', Tagging='a=b')) == 'AccessDenied' and code(lambda: site.put(b, 'k')) is None


def test_a_stored_deny_that_is_not_understood_denies(site):
    b = site.bucket()
    site.put(b, 'k')
    statements = ('Allow', 's3:GetObject'), ('Deny', 's3:GetObjects')
    assert code(lambda: site.policy(b, *statements)) == 'MalformedPolicy'
    site.store_settings(b, policy=policy_of(b, *statements))
    wait_until('the gateway has the policy', lambda: site.signed('GET', f'/{b}?policy').status == 200)
    reply = send('GET', f'{site.url}/{b}/k')
    assert reply.status == 403 and b'does not understand' in reply.body
    site.ann.call('delete_bucket_policy', Bucket=b)
    assert site.ann.get(b, 'k') == b'precious'


# ---- lifecycle ----

def test_lifecycle_keeps_newer_versions_and_removes_lone_markers(site):
    b = site.bucket(versions=True)
    ids = [site.put(b, 'k', b'%d' % n)['VersionId'] for n in range(6)]
    site.put(b, 'hidden')
    for key in ('hidden', 'lone'):
        site.ann.delete(b, key)
    site.ann.call('put_bucket_lifecycle_configuration', Bucket=b, LifecycleConfiguration={'Rules': [{
        'Status': 'Enabled', 'Filter': {}, 'Expiration': {'ExpiredObjectDeleteMarker': True},
        'NoncurrentVersionExpiration': {'NoncurrentDays': 1, 'NewerNoncurrentVersions': 3}}]})
    with GatedGateway(site.c).apply_rules(time.time() + 3 * DAY):
        wait_until('the last key is done', lambda: 'lone' not in dict(site.versions(b)) and ('k', ids[0]) not in site.versions(b))
    assert [v for key, v in site.versions(b) if key == 'k'] == ids[:1:-1]
    assert [key for key, _ in site.versions(b)].count('hidden') == 2


def test_a_stored_rule_that_is_not_understood_deletes_nothing(site):
    b = site.bucket()
    for key in ('kept', 'tmp/x'):
        site.put(b, key)
    rule = '<Rule><Status>Enabled</Status>{}<Expiration><Date>2020-01-01</Date></Expiration></Rule>'
    rules = rule.format('<Prefix>logs/</Prefix><Filter/>') + rule.format('<Filter><Prefix>tmp/</Prefix></Filter>')
    document = f'<LifecycleConfiguration>{rules}</LifecycleConfiguration>'
    assert site.signed('PUT', f'/{b}?lifecycle', document.encode()).status == 400
    site.store_settings(b, lifecycle=document)
    wait_until('the second rule is applied', lambda: 'tmp/x' not in site.ann.keys(b))
    assert site.ann.keys(b) == ['kept'] and f'{b}: lifecycle rule 1 is not applied' in site.c.console('web2')


def test_a_document_in_utf_16_costs_no_setting(site):
    b = site.bucket(versions=True)
    document = ('<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/><Expiration><Days>9</Days></Expiration></Rule>'
                '</LifecycleConfiguration>').encode('utf-16-le')
    assert site.signed('PUT', f'/{b}?lifecycle', document).status == 400
    site.c.cont('tank', stored := f'{b}-stored')
    site.store_settings(stored, versioning='Enabled', lifecycle=document.decode())
    assert site.ann.call('get_bucket_versioning', Bucket=stored)['Status'] == 'Enabled'
    assert site.signed('GET', f'/{stored}?lifecycle').status == 404


# ---- deleting buckets ----

def test_a_bucket_with_what_s3_does_not_list_stays(site):
    b = site.bucket()
    mount = site.c.mount('tank', b)
    assert code(lambda: site.ann.remove_bucket(b)) == 'InvalidBucketState'
    (mount / 'link').symlink_to('somewhere')
    with pytest.raises(Refused, match='BucketNotEmpty.*symbolic link'):
        site.ann.remove_bucket(b)
    site.c.daos('cont', 'create-snap', 'tank', b, '--snap', 'kept', check=True)
    (mount / 'link').unlink()
    site.c.umount(mount)
    with pytest.raises(Refused, match='BucketNotEmpty.*snapshots'):
        site.ann.remove_bucket(b)
    site.c.daos('cont', 'destroy-snap', 'tank', b, '--snap', 'kept', check=True)
    assert site.signed('HEAD', f'/{b}', gateway=1).status == 200
    site.ann.remove_bucket(b)  # it waits for the other gateway to close the bucket


def test_only_an_administrator_deletes_a_container_that_s3_did_not_make(site):
    site.c.cont(label='foreign', may_be_aged=False)
    assert code(lambda: site.ann.remove_bucket('foreign')) == 'AccessDenied'
    site.gateways[0].boto('root', '--admin').remove_bucket('foreign')


def test_a_bucket_is_not_deleted_under_an_upload(site):
    b = site.bucket()
    url = urllib.parse.urlsplit(site.presigned('PUT', f'/{b}/k'))
    conn = http.client.HTTPConnection(url.netloc, timeout=60)
    conn.request('PUT', f'{url.path}?{url.query}', headers={'Content-Length': '1', 'Expect': '100-continue'})
    assert conn.sock.recv(100).startswith(b'HTTP/1.1 100')
    _, deletion = together(2, lambda i: site.signed('DELETE', f'/{b}') if i else conn.send(b'x'))
    assert (conn.getresponse().status, deletion.status) == (200, 409) and site.ann.get(b, 'k') == b'x'


# ---- between the steps of a change ----

def test_a_new_bucket_is_never_without_its_owner(site):
    for n in range(10):
        name = f'fresh-{n}'

        def first_answer():
            return next(answer for _ in range(5000) if (answer := code(lambda: site.bob.keys(name))) != 'NoSuchBucket')
        assert together(2, lambda i: site.signed('PUT', f'/{name}', gateway=1).status if i else first_answer()) == ['AccessDenied', 200]


def containers(site):
    return site.c.daos('-j', 'cont', 'list', 'tank', check=True).json['response']


def test_one_of_several_creators_gets_the_bucket(site):
    before = len(containers(site))
    assert sorted(together(4, lambda i: site.signed('PUT', '/contested', gateway=i).status)) == [200, 409, 409, 409]
    assert len(containers(site)) == before + 1


def test_a_uuid_names_no_bucket(site):
    """It would reach a bucket that has no owner yet, the container with the users' keys, and a bucket past its policy."""
    site.bucket()
    for name in (form(c['uuid']) for c in containers(site) for form in (str.lower, str.upper)):
        assert site.signed('GET', f'/{name}').status == 404


def interrupt_put(site, bucket, key, name):
    """Leave the first of two versions where it is between the two steps of an earlier release's second PUT. Returns both IDs."""
    ids = [site.put(bucket, key, body)['VersionId'] for body in (b'old', b'new')]
    mount = site.c.mount('tank', bucket)
    (mount / '.daos_s3/new').mkdir()
    os.setxattr(mount / f'.daos_s3/versions/{key}/@{ids[0]}', 'user.s3.key', key.encode())
    (mount / f'.daos_s3/versions/{key}/@{ids[0]}').rename(mount / '.daos_s3/new' / name)
    site.c.umount(mount)
    return ids


def test_a_displaced_version_returns_among_the_versions(site):
    b = site.bucket(versions=True)
    old, new = interrupt_put(site, b, 'dir/k', f'put-{uuid.uuid4()}')
    wait_until('the older version is listed', lambda: site.versions(b) == [('dir/k', new), ('dir/k', old)])
    assert site.signed('GET', f'/{b}/dir/k?versionId={old}').body == b'old' and site.ann.get(b, 'dir/k') == b'new'


def test_a_gateway_recovers_versions_when_it_opens_the_bucket(site):
    b = site.bucket(versions=True)
    with stopped(site.c.procs['web2'].pid):  # it would recover the version within a second
        old, _ = interrupt_put(site, b, 'k', f'put-{uuid.uuid4()}')
        restarted = Gateway(site.c, name='restarted').boto('carol', '--admin')
        assert restarted.call('get_object', Bucket=b, Key='k', VersionId=old)['Body'].read() == b'old'
    site.c.stop('restarted')


# ---- writers at the same time ----

@pytest.mark.parametrize('versions', [False, True])
def test_conditions_hold_across_gateways(site, versions):
    b = site.bucket(versions)
    for n in range(6):
        path = f'/{b}/log/{n}'

        def race(method, headers, step):
            replies = together(6, lambda i: site.signed(method, path, b'' if method == 'DELETE' else b'%d.%d' % (step, i), headers, i))
            winners = [r for r in replies if r.status < 300]
            assert len(winners) == 1 and {r.status for r in replies if r.status >= 300} <= {404, 412}, replies
            return winners[0].headers['ETag']
        first = race('PUT', {'If-None-Match': '*'}, 1)
        second = race('PUT', {'If-Match': first}, 2)
        assert site.signed('DELETE', path, headers={'If-Match': first}).status == 412
        listed = f'<Delete><Object><Key>log/{n}</Key><ETag>{first}</ETag></Object></Delete>'
        assert b'PreconditionFailed' in site.signed('POST', f'/{b}?delete', listed.encode()).body
        race('DELETE', {'If-Match': second}, 3)


def test_two_gateways_keep_all_versions(site):
    b = site.bucket(versions=True)
    runs = together(4, lambda i: [(body, site.signed('PUT', f'/{b}/k', body, gateway=i)) for body in (b'%d.%d' % (i, n) for n in range(15))])
    for body, reply in itertools.chain(*runs):
        assert site.signed('GET', f'/{b}/k?versionId={reply.headers["x-amz-version-id"]}').body == body
    for page in site.ann.s3.get_paginator('list_object_versions').paginate(Bucket=b, MaxKeys=7):
        for v in page.get('Versions', []):
            site.ann.call('delete_object', Bucket=b, Key='k', VersionId=v['VersionId'])
    assert site.versions(b) == []


def test_a_reader_gets_one_whole_object(site):
    b = site.bucket()

    def put(n):
        assert site.signed('PUT', f'/{b}/k', bytes([n]) * (1000 + n), {'x-amz-meta-n': str(n)}).status == 200

    def get(gateway):
        status, headers, body = site.signed('GET', f'/{b}/k', gateway=gateway)
        n = int(headers['x-amz-meta-n'])
        assert (status, body, headers['ETag']) == (200, bytes([n]) * (1000 + n), f'"{hashlib.md5(body).hexdigest()}"')

    def tag(_):
        assert site.signed('PUT', f'/{b}/k?tagging', b'<Tagging><TagSet/></Tagging>').status == 200
    put(0)
    together(4, lambda i: [(put, get, get, tag)[i](n) for n in range(80)])


def test_a_write_survives_the_removal_of_its_folder(site):
    b = site.bucket()
    for n in range(60):
        site.put(b, f'{n}/old')
        _, put = together(2, lambda i: site.signed('PUT', f'/{b}/{n}/new', b'x') if i else site.signed('DELETE', f'/{b}/{n}/old', gateway=1))
        assert put.status == 200 and site.ann.get(b, f'{n}/new') == b'x'


def test_sockets_above_1023_are_served(site):
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2048:
        pytest.skip('the hard limit of descriptors is too low')
    fill = 'ulimit -n 2048; for ((fd = 10; fd < 1100; fd++)); do eval "exec $fd</dev/null"; done; exec daos_s3 start tank --port 0'
    site.c.start('crowded', 'bash', '-c', fill)
    wait_until('the gateway listens', lambda: ' is at ' in site.c.console('crowded'))
    url = site.c.console('crowded').split(' is at ')[1].split()[0]
    clients = [http.client.HTTPConnection(url.split('//')[1], timeout=30) for _ in range(20)]
    for conn in clients:
        conn.request('GET', '/')
        assert conn.getresponse().status == 403
    site.c.stop('crowded')


def test_silent_connections_lock_no_client_out(site):
    address = urllib.parse.urlsplit(site.url)
    with contextlib.ExitStack() as silent:
        for _ in range(600):
            silent.enter_context(socket.create_connection((address.hostname, address.port)))
        assert site.signed('GET', '/').status == 200


def test_no_key_leads_through_a_symbolic_link(site):
    """Otherwise an object would have a second key, to which the policy of its prefix does not apply."""
    b = site.bucket()
    site.put(b, 'private/deep/pay')
    mount = site.c.mount('tank', b)
    (mount / 'public').symlink_to('private')
    site.c.umount(mount)
    assert site.signed('GET', f'/{b}/public/deep/pay').status == 404
    assert b'pay<' not in site.signed('GET', f'/{b}?prefix=public%2Fdeep%2F').body
    assert site.signed('PUT', f'/{b}/public/deep/pay', b'other').status == 409
    site.signed('DELETE', f'/{b}/public/deep/pay')
    assert site.ann.get(b, 'private/deep/pay') == b'precious'


def test_an_empty_version_in_a_batch_deletes_nothing(site):
    b = site.bucket()
    site.put(b, 'k')
    reply = site.ann.call('delete_objects', Bucket=b, Delete={'Objects': [{'Key': 'k', 'VersionId': ''}]})
    assert [error['Code'] for error in reply.get('Errors', [])] == ['InvalidArgument']
    assert site.ann.get(b, 'k') == b'precious'
