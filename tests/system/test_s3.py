# SPDX-License-Identifier: BSD-2-Clause-Patent
"""daos_s3 as clients know it. Sixty operations are done by each client of S3_CLIENTS, "boto3,rclone,s3cmd,aws", and looked at on a mount
of the bucket, too. Without it by boto3 and rclone: the others take minutes. Then what only some clients can ask for."""
import hashlib, http.client, json, os, subprocess, time

import pytest
from cluster import tree, wait_until
from configurations import System
from s3_clients import Aws, Boto, Rclone, Refused, S3cmd, download

CLIENTS = [c for c in (Boto, Aws, S3cmd, Rclone) if c.name in os.environ.get('S3_CLIENTS', 'boto3,rclone').split(',')]


class Gateway:
    """A system with a pool and daos_s3 on a free port."""
    def __init__(self, c, *options, name='web'):
        self.c, self.name = c, name
        p = c.start(name, 'daos_s3', 'start', 'tank', '--port', 0, *options, env={'DAOS_CHECK_INVARIANTS': '1'})
        wait_until('the gateway listens', lambda: ' is at ' in c.console(name) or p.poll() is not None)
        assert p.poll() is None, c.console(name)
        self.url = c.console(name).split(' is at ')[1].split()[0]

    def user(self, name, *options):
        r = self.c.run('daos_s3', '-j', 'user', 'add', 'tank', name, *options, check=True).json['response']
        return r['access_key'], r['secret_key']

    def client(self, kind, keys, **config):
        return kind(self.url, *keys, self.c.dir / f'home-{kind.name}-{keys[0]}', **config)

    def boto(self, name, *options, **config):
        return self.client(Boto, self.user(name, *options), **config)


def refuses(call, *words):
    """A client may say it in words of its own."""
    try:
        call()
    except Refused as e:
        assert any(w.lower() in str(e).lower() for w in words), str(e)[-800:]
        return str(e)
    raise AssertionError(f'nothing was refused: wanted {words[0]}')


def code(call):
    """The code that boto3 found in an error."""
    try:
        call()
    except Refused as e:
        return str(e).split('(')[1].split(')')[0]
    return None


# ---- sixty operations ----

MISSING = ('NoSuchKey', '404', 'not found', 'does not exist', 'exit status 9')  # as each client says it

operations = []


def operation(fn):
    operations.append(fn)
    return fn


class World:
    """What an operation needs: a client @k, its bucket @b, a folder @d with files, and the bucket's mount @m once there is one."""
    def __init__(self, g, kind, keys):
        self.g, self.k, self.b = g, g.client(kind, keys), f'{kind.name}-home'
        self.d = g.c.dir / f'files-{kind.name}'
        self.d.mkdir()
        self.m = None

    def file(self, name, data):
        f = self.d / name
        f.parent.mkdir(parents=True, exist_ok=True)
        f.write_bytes(data if isinstance(data, bytes) else data.encode())
        return f

    def put(self, key, data, **more):
        self.k.put(self.b, key, self.file('to-put', data), **more)

    def there(self, key, data):
        """As the client gets it, and as it is on the mount."""
        data = data if isinstance(data, bytes) else data.encode()
        assert self.k.get(self.b, key) == data, key
        assert (self.m / key).read_bytes() == data, key


@operation
def make_a_bucket(w):
    w.k.make_bucket(w.b)
    w.m = w.g.c.mount('tank', w.b, '--disable-caching', name=f'mount-{w.b}')


@operation
def list_buckets(w):
    assert w.b in w.k.buckets()


@operation
def make_it_again(w):
    try:
        w.k.make_bucket(w.b)  # rclone knows that this is no fault
    except Refused as e:
        assert 'BucketAlreadyOwnedByYou' in str(e), e
    assert w.b in w.k.buckets()


@operation
def a_name_that_is_too_short(w):
    refuses(lambda: w.k.make_bucket('ab'), 'InvalidBucketName', 'too short')


@operation
def a_bucket_that_is_missing(w):
    refuses(lambda: w.k.keys('there-is-none'), 'NoSuchBucket', 'directory not found')


@operation
def an_empty_bucket(w):
    assert w.k.keys(w.b) == []


@operation
def put_text(w):
    w.put('text', 'some text')


@operation
def get_text(w):
    w.there('text', 'some text')


@operation
def put_nothing(w):
    w.put('empty', '')
    w.there('empty', '')


@operation
def a_million_bytes(w):
    data = os.urandom(1_000_000)
    w.put('million', data)
    w.there('million', data)


@operation
def replace(w):
    w.put('text', 'another text')
    w.there('text', 'another text')


@operation
def a_key_that_is_missing(w):
    refuses(lambda: w.k.get(w.b, 'none'), *MISSING)


@operation
def size(w):
    assert w.k.stat(w.b, 'million').size == 1_000_000


@operation
def etag_is_the_md5(w):
    assert w.k.stat(w.b, 'text').etag == hashlib.md5(b'another text').hexdigest()


@operation
def time_of_change(w):
    assert abs(w.k.stat(w.b, 'text').mtime - time.time()) < 300


@operation
def content_type(w):
    w.put('typed', '{}', type='application/json')
    assert w.k.stat(w.b, 'typed').type == 'application/json'


@operation
def metadata_of_users(w):
    w.put('described', 'x', meta={'colour': 'dark-green', 'shape': 'round'})
    meta = w.k.stat(w.b, 'described').meta
    assert meta['colour'] == 'dark-green' and meta['shape'] == 'round', meta


@operation
def put_in_parts(w):
    w.big = os.urandom(17_000_001)
    w.put('big', w.big)


@operation
def get_large(w):
    w.there('big', w.big)


@operation
def size_of_parts(w):
    assert w.k.stat(w.b, 'big').size == 17_000_001


@operation
def range_at_the_beginning(w):
    assert w.k.get_range(w.b, 'big', 0, 99) == w.big[:100]


@operation
def range_across_parts(w):
    assert w.k.get_range(w.b, 'big', 5_000_000, 9_000_000) == w.big[5_000_000:9_000_001]


@operation
def range_at_the_end(w):
    assert w.k.get_range(w.b, 'big', 17_000_000, 17_000_000) == w.big[-1:]


def name_works(w, key):
    w.put(key, key)
    w.there(key, key)
    assert key in w.k.keys(w.b), w.k.keys(w.b)


def key_works(w, key):
    """For a key that is not the path of its file."""
    w.put(key, key)
    assert w.k.get(w.b, key) == key.encode() and key in w.k.keys(w.b)
    w.k.delete(w.b, key)
    assert key not in w.k.keys(w.b)


@operation
def name_with_spaces(w):
    name_works(w, 'names/a file with spaces')


@operation
def name_in_other_letters(w):
    name_works(w, 'names/Ünïcödé-文件-🙂')


@operation
def name_with_signs_of_addresses(w):
    name_works(w, 'names/a+b%20c=d&e;f')


@operation
def name_with_signs_of_xml(w):
    name_works(w, 'names/<tag> & "text" \'x\'')


@operation
def name_in_many_folders(w):
    name_works(w, '/'.join('abcdefghijklmnopqrstuvwxyz'))


@operation
def name_of_255_bytes(w):
    name_works(w, 'names/' + 'n' * 255)


@operation
def name_of_256_bytes(w):
    key_works(w, 'names/' + 'n' * 256)
    refuses(lambda: w.put('names/' + 'n' * 1019, 'x'), 'KeyTooLongError')


@operation
def name_without_letters(w):
    if w.k.name != 'rclone':  # which makes one slash of two
        key_works(w, 'names//x')


@operation
def name_of_the_gateway(w):
    key_works(w, '.daos_s3/x')


@operation
def name_of_a_folder(w):
    key_works(w, 'names')


@operation
def folder_below_an_object(w):
    key_works(w, 'text/x')
    w.there('text', 'another text')


@operation
def list_in_order(w):
    for key in ('order/a/x', 'order/a-b', 'order/a0', 'order/A', 'order/a.c'):
        w.put(key, key)
    assert w.k.keys(w.b, 'order/') == ['order/A', 'order/a-b', 'order/a.c', 'order/a/x', 'order/a0']


@operation
def list_by_prefix(w):
    assert w.k.keys(w.b, 'order/a') == ['order/a-b', 'order/a.c', 'order/a/x', 'order/a0']


@operation
def list_a_folder(w):
    assert w.k.folder(w.b, 'order/') == ['order/A', 'order/a-b', 'order/a.c', 'order/a/', 'order/a0']


@operation
def list_many(w):
    folder = w.m / 'many'
    folder.mkdir()
    for i in range(1100):
        (folder / f'{i:04}').touch()
    found = w.k.keys(w.b, 'many/')
    assert [k for k in found if k != 'many/'] == [f'many/{i:04}' for i in range(1100)]


@operation
def copy(w):
    w.k.copy(w.b, 'big', w.b, 'copies/big')
    w.there('copies/big', w.big)


@operation
def metadata_of_a_copy(w):
    w.k.copy(w.b, 'described', w.b, 'copies/described')
    assert w.k.stat(w.b, 'copies/described').meta['colour'] == 'dark-green'


@operation
def copy_to_another_bucket(w):
    w.k.make_bucket(w.b + '-2')
    w.k.copy(w.b, 'text', w.b + '-2', 'text')
    assert w.k.get(w.b + '-2', 'text') == b'another text'


@operation
def copy_what_is_missing(w):
    refuses(lambda: w.k.copy(w.b, 'none', w.b, 'copies/none'), *MISSING)


@operation
def move(w):
    w.k.move(w.b, 'copies/described', 'moved')
    w.there('moved', 'x')
    assert 'copies/described' not in w.k.keys(w.b)


@operation
def file_of_a_mount(w):
    (w.m / 'mounted').write_text('written on a mount')
    w.there('mounted', 'written on a mount')


@operation
def file_that_a_mount_changes(w):
    with open(w.m / 'text', 'a') as f:
        f.write(', longer')
    w.there('text', 'another text, longer')
    assert w.k.stat(w.b, 'text').etag != hashlib.md5(b'another text').hexdigest()


@operation
def file_that_a_mount_removes(w):
    (w.m / 'mounted').unlink()
    refuses(lambda: w.k.get(w.b, 'mounted'), *MISSING)


@operation
def folder_of_a_mount(w):
    (w.m / 'made').mkdir()
    (w.m / 'made/file').write_text('x')
    assert 'made/' in w.k.folder(w.b) and 'made/file' in w.k.keys(w.b)


@operation
def sync_up(w):
    for i in range(5):
        w.file(f'tree/{i % 2}/{i}', os.urandom(1000 * i))
    assert len(w.k.sync_up(w.d / 'tree', w.b, 'tree')) == 5
    assert tree(w.m / 'tree') == tree(w.d / 'tree')


@operation
def sync_nothing(w):
    assert w.k.sync_up(w.d / 'tree', w.b, 'tree') == []


@operation
def sync_a_change(w):
    w.file('tree/0/2', b'changed')
    assert len(w.k.sync_up(w.d / 'tree', w.b, 'tree')) == 1


@operation
def sync_a_removal(w):
    (w.d / 'tree/1/3').unlink()
    assert len(w.k.sync_up(w.d / 'tree', w.b, 'tree')) == 1
    assert tree(w.m / 'tree') == tree(w.d / 'tree')


@operation
def sync_down(w):
    (w.d / 'back').mkdir()
    w.k.sync_down(w.b, 'tree', w.d / 'back')
    assert tree(w.d / 'back') == tree(w.d / 'tree')


@operation
def address_for_others(w):
    status, headers, body = download(w.k.address(w.b, 'million'))
    assert status == 200 and len(body) == 1_000_000 and int(headers['Content-Length']) == 1_000_000, (status, body[:500])


@operation
def address_that_was_changed(w):
    url = w.k.address(w.b, 'million').replace('million', 'text')
    status, headers, body = download(url)
    assert status == 403 and b'<Code>SignatureDoesNotMatch</Code>' in body and headers['Content-Type'] == 'application/xml', body


@operation
def wrong_secret(w):
    keys = w.g.user(f'wrong-{w.k.name}')
    refuses(lambda: w.g.client(type(w.k), (keys[0], 'x' * 40)).keys(w.b), 'SignatureDoesNotMatch', '403')


@operation
def bucket_of_another_user(w):
    keys = w.g.user(f'other-{w.k.name}')
    refuses(lambda: w.g.client(type(w.k), keys).keys(w.b), 'AccessDenied', '403')


@operation
def delete(w):
    w.k.delete(w.b, 'order/a/x')
    assert not (w.m / 'order/a').exists()  # only the key needed it
    assert 'order/a/x' not in w.k.keys(w.b)


@operation
def delete_many(w):
    w.k.delete_all(w.b, 'many')
    assert w.k.keys(w.b, 'many/') in ([], ['many/'])


@operation
def bucket_that_is_not_empty(w):
    refuses(lambda: w.k.remove_bucket(w.b + '-2'), 'BucketNotEmpty', 'not empty')


@operation
def remove_the_bucket(w):
    w.k.delete(w.b + '-2', 'text')
    w.k.remove_bucket(w.b + '-2')
    assert w.b + '-2' not in w.k.buckets()


assert len(operations) == 60, len(operations)


def test_sixty_operations():
    bad = []
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        g = Gateway(c)
        for kind in CLIENTS:
            w = World(g, kind, g.user(kind.name))
            begin = time.monotonic()
            for op in operations:
                try:
                    op(w)
                except Exception as e:
                    bad.append(f'{kind.name} {op.__name__}: {type(e).__name__} {str(e)[-600:]}')
            print(f'# {kind.name}: {time.monotonic() - begin:.0f} s', flush=True)
        assert not bad, c.console('web') + '\n'.join(['', *bad])


# ---- what only some clients can ask for ----

@pytest.fixture
def g():
    """A system with a gateway, for one test."""
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        yield Gateway(c)


@pytest.fixture
def k(g):
    """The client of user ann."""
    return g.boto('ann')


def body(k, **args):
    return k.call('get_object', **args)['Body'].read()


@pytest.mark.quick
def test_versions(g, k):
    b = {'Bucket': 'old-ones'}
    k.make_bucket('old-ones')
    k.call('put_object', **b, Key='a/x', Body=b'0')  # before there are versions: "null"
    k.call('put_bucket_versioning', **b, VersioningConfiguration={'Status': 'Enabled'})
    assert k.call('get_bucket_versioning', **b)['Status'] == 'Enabled'
    ids = [k.call('put_object', **b, Key='a/x', Body=str(i).encode())['VersionId'] for i in (1, 2)]
    assert body(k, **b, Key='a/x') == b'2' and body(k, **b, Key='a/x', VersionId=ids[0]) == b'1' and body(k, **b, Key='a/x', VersionId='null') == b'0'
    mark = k.call('delete_object', **b, Key='a/x')
    assert mark['DeleteMarker'] and code(lambda: body(k, **b, Key='a/x')) == 'NoSuchKey' and k.keys('old-ones') == []

    def listed():
        found, more = [], {}
        while True:
            r = k.call('list_object_versions', **b, MaxKeys=2, **more)
            found += [(v['VersionId'], v['IsLatest']) for v in r.get('DeleteMarkers', []) + r.get('Versions', [])]
            if not r['IsTruncated']:
                return found
            more = {'KeyMarker': r['NextKeyMarker'], 'VersionIdMarker': r['NextVersionIdMarker']}
    assert listed() == [(mark['VersionId'], True), (ids[1], False), (ids[0], False), ('null', False)], listed()
    assert code(lambda: k.remove_bucket('old-ones')) == 'BucketNotEmpty'
    assert code(lambda: body(k, **b, Key='a/x', VersionId=mark['VersionId'])) == 'MethodNotAllowed'
    k.call('delete_object', **b, Key='a/x', VersionId=mark['VersionId'])  # takes the deletion back
    assert body(k, **b, Key='a/x') == b'2'
    k.call('delete_object', **b, Key='a/x', VersionId=ids[1])
    assert body(k, **b, Key='a/x') == b'1'
    k.call('put_bucket_versioning', **b, VersioningConfiguration={'Status': 'Suspended'})
    assert k.call('put_object', **b, Key='a/x', Body=b'3')['VersionId'] == 'null'  # in place of the first
    assert listed() == [('null', True), (ids[0], False)], listed()
    k.call('copy_object', **b, Key='copy', CopySource={'Bucket': 'old-ones', 'Key': 'a/x', 'VersionId': ids[0]})
    assert body(k, **b, Key='copy') == b'1'
    for v in k.call('list_object_versions', **b)['Versions']:
        k.call('delete_object', **b, Key=v['Key'], VersionId=v['VersionId'])
    assert listed() == []
    k.remove_bucket('old-ones')


@pytest.mark.quick
def test_uploads_in_parts(g, k):
    part = os.urandom(5 << 20)
    up = {'Bucket': 'parts', 'Key': 'a/joined'}
    k.make_bucket('parts')
    k.call('put_object', Bucket='parts', Key='source', Body=part + b'end')

    def begin():
        return {**up, 'UploadId': k.call('create_multipart_upload', **up, ContentType='text/x', Metadata={'a': 'b'})['UploadId']}
    u = begin()
    tags = [k.call('upload_part', **u, PartNumber=2, Body=part)['ETag']]
    tags += [k.call('upload_part_copy', **u, PartNumber=5, CopySource='parts/source')['CopyPartResult']['ETag']]
    tags += [k.call('upload_part_copy', **u, PartNumber=7, CopySource='parts/source', CopySourceRange=f'bytes={5 << 20}-{(5 << 20) + 2}')['CopyPartResult']['ETag']]
    parts = [{'PartNumber': n, 'ETag': t} for n, t in zip((2, 5, 7), tags)]
    r = k.call('list_parts', **u, MaxParts=2)
    assert [p['Size'] for p in r['Parts']] == [5 << 20, (5 << 20) + 3] and r['IsTruncated'] and r['NextPartNumberMarker'] == 5
    assert [x['Key'] for x in k.call('list_multipart_uploads', Bucket='parts')['Uploads']] == ['a/joined']
    assert k.call('list_multipart_uploads', Bucket='parts', Delimiter='/')['CommonPrefixes'] == [{'Prefix': 'a/'}]

    def complete(parts):
        return k.call('complete_multipart_upload', **u, MultipartUpload={'Parts': parts})
    assert code(lambda: complete(parts[::-1])) == 'InvalidPartOrder'
    assert code(lambda: complete([{**parts[0], 'ETag': '"0"'}])) == 'InvalidPart'
    assert code(lambda: complete([parts[0], {'PartNumber': 6, 'ETag': tags[0]}])) == 'InvalidPart'
    md5s = b''.join(bytes.fromhex(t.strip('"')) for t in tags)
    assert complete(parts)['ETag'] == f'"{hashlib.md5(md5s).hexdigest()}-3"'
    r = k.call('get_object', **up)
    assert r['Body'].read() == part + part + b'end' + b'end' and r['ContentType'] == 'text/x' and r['Metadata'] == {'a': 'b'}
    assert complete(parts)['ETag'] == r['ETag'] and code(lambda: complete(parts[:2])) == 'NoSuchUpload'
    u = begin()
    parts = [{'PartNumber': n, 'ETag': k.call('upload_part', **u, PartNumber=n, Body=b'small')['ETag']} for n in (1, 2)]
    assert code(lambda: complete(parts)) == 'EntityTooSmall'
    k.call('abort_multipart_upload', **u)
    assert code(lambda: k.call('upload_part', **u, PartNumber=1, Body=b'')) == 'NoSuchUpload'
    assert 'Uploads' not in k.call('list_multipart_uploads', Bucket='parts')
    k.call('delete_object', **up)
    k.call('delete_object', Bucket='parts', Key='source')
    k.remove_bucket('parts')


def test_large_parts_are_joined_while_the_client_waits(g, k):
    """More than is copied before the answer begins. Parts with gaps in their numbers are copied."""
    part = os.urandom(30 << 20)
    k.make_bucket('large')
    up = {'Bucket': 'large', 'Key': 'x'}
    u = {**up, 'UploadId': k.call('create_multipart_upload', **up)['UploadId']}
    parts = [{'PartNumber': n, 'ETag': k.call('upload_part', **u, PartNumber=n, Body=part)['ETag']} for n in range(2, 14, 2)]
    k.call('complete_multipart_upload', **u, MultipartUpload={'Parts': parts})
    assert hashlib.md5(k.get('large', 'x')).digest() == hashlib.md5(part * 6).digest()


def test_conditions(g, k):
    b = {'Bucket': 'conditions', 'Key': 'x'}
    k.make_bucket('conditions')
    tag = k.call('put_object', **b, Body=b'x')['ETag']
    when = k.call('head_object', **b)['LastModified']
    assert body(k, **b, IfMatch=tag) == b'x' and body(k, **b, IfNoneMatch='"0"') == b'x'
    assert code(lambda: body(k, **b, IfMatch='"0"')) == 'PreconditionFailed'
    assert code(lambda: body(k, **b, IfNoneMatch=tag)) == '304'
    assert code(lambda: body(k, **b, IfModifiedSince=when)) == '304'
    assert code(lambda: k.call('copy_object', **b, CopySource='conditions/x', CopySourceIfNoneMatch=tag, MetadataDirective='REPLACE')) == 'PreconditionFailed'
    assert code(lambda: body(k, **b, Range='bytes=5-')) == 'InvalidRange'
    r = k.call('get_object', **b, Range='bytes=0-', ResponseContentType='text/y', ResponseContentDisposition='attachment')
    assert r['ContentRange'] == 'bytes 0-0/1' and r['ContentType'] == 'text/y' and r['ContentDisposition'] == 'attachment'
    assert code(lambda: k.call('put_object', **b, Body=b'y', ContentMD5='AAAAAAAAAAAAAAAAAAAAAA==')) == 'BadDigest'
    assert body(k, **b) == b'x'
    k.call('copy_object', **b, CopySource='conditions/x', MetadataDirective='REPLACE', Metadata={'new': 'one'})
    assert k.call('head_object', **b)['Metadata'] == {'new': 'one'}


def test_tags(g, k):
    b = {'Bucket': 'tags', 'Key': 'x'}
    k.make_bucket('tags')
    k.call('put_object', **b, Body=b'', Tagging='colour=dark%20green&b=')
    assert k.call('get_object_tagging', **b)['TagSet'] == [{'Key': 'colour', 'Value': 'dark green'}, {'Key': 'b', 'Value': ''}]
    one = [{'Key': '<a&b>', 'Value': '"x"'}]
    k.call('put_object_tagging', **b, Tagging={'TagSet': one})
    assert k.call('get_object_tagging', **b)['TagSet'] == one
    k.call('delete_object_tagging', **b)
    assert k.call('get_object_tagging', **b)['TagSet'] == []
    assert code(lambda: k.call('put_object_tagging', **b, Tagging={'TagSet': [{'Key': str(i), 'Value': ''} for i in range(11)]})) == 'InvalidArgument'
    assert code(lambda: k.call('get_bucket_tagging', Bucket='tags')) == 'NoSuchTagSet'
    k.call('put_bucket_tagging', Bucket='tags', Tagging={'TagSet': one})
    assert k.call('get_bucket_tagging', Bucket='tags')['TagSet'] == one


@pytest.mark.quick
def test_policies(g, k):
    eve = g.boto('eve')
    k.make_bucket('shared')
    for key in ('public/a', 'secret'):
        k.call('put_object', Bucket='shared', Key=key, Body=key.encode())
    assert code(lambda: eve.get('shared', 'public/a')) == 'AccessDenied' and 'shared' not in eve.buckets()
    assert code(lambda: k.call('get_bucket_policy', Bucket='shared')) == 'NoSuchBucketPolicy'

    def allow(*statements):
        k.call('put_bucket_policy', Bucket='shared', Policy=json.dumps({'Version': '2012-10-17', 'Statement': [
            {'Effect': e, 'Principal': p, 'Action': a, 'Resource': f'arn:aws:s3:::shared{r}'} for e, p, a, r in statements]}))
    allow(('Allow', '*', 's3:GetObject', '/public/*'))
    assert eve.get('shared', 'public/a') == b'public/a' and code(lambda: eve.get('shared', 'secret')) == 'AccessDenied'
    assert download(f'{g.url}/shared/public/a')[2] == b'public/a' and download(f'{g.url}/shared/secret')[0] == 403
    allow(('Allow', {'AWS': ['arn:aws:iam::1:user/eve']}, ['s3:GetObject', 's3:ListBucket'], '*'), ('Deny', {'AWS': 'eve'}, 's3:*', '/secret'))
    assert eve.keys('shared') == ['public/a', 'secret'] and code(lambda: eve.get('shared', 'secret')) == 'AccessDenied'
    assert code(lambda: eve.call('put_object', Bucket='shared', Key='x', Body=b'')) == 'AccessDenied'
    allow(('Deny', '*', 's3:*', '*'))
    assert code(lambda: k.keys('shared')) == 'AccessDenied'
    k.call('delete_bucket_policy', Bucket='shared')  # that much the owner may always do
    assert k.keys('shared') == ['public/a', 'secret']
    assert code(lambda: k.call('put_bucket_policy', Bucket='shared', Policy='{"Statement": 1}')) == 'MalformedPolicy'
    assert g.boto('root', '--admin').get('shared', 'secret') == b'secret'
    assert code(lambda: eve.make_bucket('shared')) == 'BucketAlreadyExists'


def test_lifecycle(g, k):
    b = {'Bucket': 'cycle'}
    k.make_bucket('cycle')
    Gateway(g.c, '--lifecycle-interval', 1, name='weblife')  # another one may do it
    for key in ('old/a', 'old/b', 'kept'):
        k.call('put_object', **b, Key=key, Body=b'', Tagging='t=1' if key == 'old/b' else '')
    k.call('create_multipart_upload', **b, Key='old/c')

    def rule(**what):
        k.call('put_bucket_lifecycle_configuration', **b, LifecycleConfiguration={'Rules': [{'Status': 'Enabled', **what}]})
    assert code(lambda: rule(Filter={'Prefix': ''}, Transitions=[{'Days': 1, 'StorageClass': 'GLACIER'}])) == 'MalformedXML'
    rule(Filter={'And': {'Prefix': 'old/', 'Tags': [{'Key': 't', 'Value': '1'}]}}, Expiration={'Date': '2020-01-01T00:00:00Z'})
    wait_until('the one with a tag is gone', lambda: k.keys('cycle') == ['kept', 'old/a'])
    rule(Filter={'Prefix': 'old/'}, Expiration={'Days': 1})
    assert k.call('get_bucket_lifecycle_configuration', **b)['Rules'][0]['Expiration'] == {'Days': 1}
    rule(Filter={'Prefix': 'old/'}, Expiration={'Date': '2020-01-01T00:00:00Z'})
    wait_until('the other is gone', lambda: k.keys('cycle') == ['kept'])
    k.call('delete_bucket_lifecycle', **b)
    assert code(lambda: k.call('get_bucket_lifecycle_configuration', **b)) == 'NoSuchLifecycleConfiguration'


def request(g, method, path, headers=None, body=None):
    """Without a client that would mend it."""
    conn = http.client.HTTPConnection(g.url.split('//')[1], timeout=30)
    conn.request(method, path, body, headers or {})
    r = conn.getresponse()
    return r.status, dict(r.getheaders()), r.read()


def test_other_origins(g, k):
    k.make_bucket('cors')
    ask = {'Origin': 'http://a.example', 'Access-Control-Request-Method': 'PUT', 'Access-Control-Request-Headers': 'content-type'}
    assert request(g, 'OPTIONS', '/cors/x', ask)[0] == 403
    k.call('put_bucket_cors', Bucket='cors', CORSConfiguration={'CORSRules': [{'AllowedOrigins': ['http://*.example'], 'AllowedMethods': ['PUT', 'GET'],
                                                                               'AllowedHeaders': ['Content-*'], 'ExposeHeaders': ['ETag'], 'MaxAgeSeconds': 60}]})
    status, headers, _ = request(g, 'OPTIONS', '/cors/x', ask)
    assert status == 200 and headers['Access-Control-Allow-Origin'] == 'http://a.example' and headers['Access-Control-Max-Age'] == '60', headers
    assert request(g, 'OPTIONS', '/cors/x', {**ask, 'Origin': 'http://a.test'})[0] == 403
    assert request(g, 'GET', '/cors/x', {'Origin': 'http://a.example'})[1]['Access-Control-Expose-Headers'] == 'ETag'
    assert k.call('get_bucket_cors', Bucket='cors')['CORSRules'][0]['AllowedMethods'] == ['PUT', 'GET']


def test_bad_requests(g, k):
    """Each gets an answer, and the gateway goes on."""
    k.make_bucket('bad')
    sign = {'x-amz-date': time.strftime('%Y%m%dT%H%M%SZ', time.gmtime()), 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD'}
    for method, path, headers, body, status in (
            ('GET', '/', {}, None, 403), ('GET', '/%zz', {}, None, 400), ('GET', '/a%00b', {}, None, 400), ('BREW', '/bad/x', {}, None, 405),
            ('GET', '/', {'Authorization': 'Basic YTpi'}, None, 501), ('GET', '/', {'Authorization': 'AWS4-HMAC-SHA256 x'}, None, 400),
            ('GET', '/', {**sign, 'Authorization': 'AWS4-HMAC-SHA256 Credential=none/20200101/x/s3/aws4_request,SignedHeaders=host,Signature=0'}, None, 403),
            ('PUT', '/bad/x', {}, b'x' * 100000, 403), ('GET', '/' + 'x' * 5000, {}, None, 404), ('DELETE', '/bad?website', {}, None, 501),
            ('GET', '/bad?' + '&'.join(map(str, range(100))), {}, None, 400), ('POST', '/bad?delete', {}, b'<!DOCTYPE x><Delete/>', 400)):
        got = request(g, method, path, headers, body)
        assert got[0] == status and b'<Error><Code>' in got[2], (method, path[:100], got)
    for wish in ({'ACL': 'aws-exec-read'}, {'ServerSideEncryption': 'AES256'}):  # not done without a word
        assert code(lambda: k.call('put_object', Bucket='bad', Key='x', Body=b'', **wish)) == 'NotImplemented', wish
    assert k.keys('bad') == [] and 'bad' in k.buckets()


def test_a_bucket_that_others_destroy(g, k):
    k.make_bucket('gone')
    k.call('put_object', Bucket='gone', Key='x', Body=b'x')
    g.c.daos('cont', 'destroy', 'tank', 'gone', '--force', check=True)
    wait_until('it is gone here, too', lambda: code(lambda: k.keys('gone')) == 'NoSuchBucket')
    g.c.cont(label='gone')  # made by other means: all users' bucket
    assert g.boto('eve').keys('gone') == [] and 'gone' in k.buckets()
    g.c.repeat_while('it is in use', 'daos', 'cont', 'destroy', 'tank', 'gone')  # until the gateway closes the idle bucket


def test_users(g, k):
    run = g.c.run
    assert [u['name'] for u in run('daos_s3', '-j', 'user', 'list', 'tank', check=True).json['response']] == ['ann']
    assert 'exists' in run('daos_s3', 'user', 'add', 'tank', 'ann').err
    r = run('daos_s3', '-j', 'user', 'add', 'tank', 'bob', '--access-key', 'BOBS-KEY', '--secret-key-file', '-', input='a secret of bob\n', check=True)
    bob = g.client(Boto, (r.json['response']['access_key'], 'a secret of bob'))
    bob.make_bucket('bobs')
    run('daos_s3', 'user', 'remove', 'tank', 'bob', check=True)
    wait_until('his key ends', lambda: code(bob.buckets) == 'InvalidAccessKeyId')
    assert 'no user' in run('daos_s3', 'user', 'remove', 'tank', 'bob').err
    for args in (('user', 'add', 'tank', '../x'), ('start', 'tank', '--port', 'x'), ('start', 'tank', '--cert', 'x')):
        assert run('daos_s3', *args).rc == 2, args
    assert 'tank2' in run('daos_s3', 'start', 'tank2').err
    acl = g.c.daos('cont', 'get-acl', 'tank', '_METADATA', check=True).out  # where the keys are
    assert [line for line in acl.splitlines() if line and line[0] != '#'] == ['A::OWNER@:rwdtTaAo'], acl


def test_https():
    with System() as c:
        c.up()
        c.pool()
        subprocess.run(['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-days', '2', '-subj', '/CN=localhost',
                        '-addext', 'subjectAltName=DNS:localhost', '-keyout', c.dir / 's3.key', '-out', c.dir / 's3.crt'], check=True, capture_output=True)
        (c.dir / 's3.key').chmod(0o400)
        g = Gateway(c, '--cert', c.dir / 's3.crt', '--key', c.dir / 's3.key', '--address', 'localhost')
        import boto3, botocore.config
        keys = g.user('ann')
        s3 = boto3.client('s3', endpoint_url=g.url, aws_access_key_id=keys[0], aws_secret_access_key=keys[1], region_name='x', verify=str(c.dir / 's3.crt'),
                          config=botocore.config.Config(signature_version='s3v4'))
        s3.create_bucket(Bucket='tls')
        data = os.urandom(3 << 20)
        s3.put_object(Bucket='tls', Key='x', Body=data)  # over HTTPS its content is not signed
        assert s3.get_object(Bucket='tls', Key='x')['Body'].read() == data
