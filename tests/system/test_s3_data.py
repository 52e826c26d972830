# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Stored checksums, object attributes, expiry headers, object lock and server-side encryption of the S3 gateway.

The first gateway has a key file. The second has none, and applies lifecycle rules every second."""
import base64, datetime, email.utils, errno, hashlib, itertools, json, os, random, re, shutil, time, zlib

import pytest
from cluster import wait_until
from configurations import System
from s3_clients import Boto
from s3_gated import DAY, GatedGateway
from test_s3 import Gateway, code
from test_s3_strict import MIB, Site, send, together

import botocore.credentials  # on the path that s3_clients has set

SECRET, NEWER_SECRET = 'a' * 64, 'b' * 64
CUSTOMER, OTHER_CUSTOMER = ({'SSECustomerAlgorithm': 'AES256', 'SSECustomerKey': base64.b64encode(key).decode(),
                             'SSECustomerKeyMD5': base64.b64encode(hashlib.md5(key).digest()).decode()} for key in (b'k' * 32, b'o' * 32))
AES256 = {'ServerSideEncryption': 'AES256'}
DATA = random.Random(1).randbytes(11 * MIB)


class DataSite(Site):
    def __init__(self, c):
        (c.dir / 's3.key').write_text(SECRET + '\n')
        self.c = c
        self.gateways = [Gateway(c, '--sse-key-file', c.dir / 's3.key'), Gateway(c, '--lifecycle-interval', 1, name='web2')]
        self.url, self.key_pair = self.gateways[0].url, self.gateways[0].user('ann')
        self.keys = botocore.credentials.Credentials(*self.key_pair)
        self.ann, self.ann2 = (g.client(Boto, self.key_pair) for g in self.gateways)
        self.bob, self.numbers = self.gateways[0].boto('bob'), itertools.count()

    def read(self, bucket, key='k', **more):
        return self.ann.call('get_object', Bucket=bucket, Key=key, **more)['Body'].read()

    def refusal(self, method, **args):
        return code(lambda: self.ann.call(method, **args))

    def locked_bucket(self):
        name = f'locked-{next(self.numbers)}'
        self.ann.call('create_bucket', Bucket=name, ObjectLockEnabledForBucket=True)
        return name

    def version(self, bucket, key='k', **more):
        return {'Bucket': bucket, 'Key': key, 'VersionId': self.put(bucket, key, **more)['VersionId']}


@pytest.fixture(scope='module')
def site():
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        yield DataSite(c)


def element(reply, name):
    return re.findall(f'<{name}>(.*?)</{name}>', reply.body.decode())


# ---- checksums ----

def digest(algorithm, data):
    return zlib.crc32(data).to_bytes(4, 'big') if algorithm == 'CRC32' else hashlib.new(algorithm, data).digest()


def checksum(algorithm, data):
    return base64.b64encode(digest(algorithm, data)).decode()


def composite(algorithm, pieces):
    return checksum(algorithm, b''.join(digest(algorithm, piece) for piece in pieces)) + f'-{len(pieces)}'


MODE = {'x-amz-checksum-mode': 'ENABLED'}
# Published values, in hexadecimal.
KNOWN = [('CRC32C', b'123456789', 'e3069283'), ('CRC64NVME', b'123456789', 'ae8b14860a799888'), ('XXHASH64', b'', 'ef46db3751d8e999'),
         ('XXHASH3', b'', '2d06800538d394c2'), ('XXHASH128', b'', '99aa06d3014798d86001c324468d497f'),
         *((name, DATA[:100000], digest(name, DATA[:100000]).hex()) for name in ('CRC32', 'MD5', 'SHA1', 'SHA256', 'SHA512'))]


def test_every_checksum_is_verified_stored_and_copied(site):
    b = site.bucket()
    for algorithm, body, value in KNOWN:
        name, value = f'x-amz-checksum-{algorithm.lower()}', base64.b64encode(bytes.fromhex(value)).decode()
        assert element(site.signed('PUT', f'/{b}/k', body + b'!', {name: value}), 'Code') == ['BadDigest']
        assert site.signed('PUT', f'/{b}/k', body, {name: value}).headers[name] == value
        copied = site.signed('PUT', f'/{b}/copy', headers={'x-amz-copy-source': f'{b}/k'})
        assert element(copied, f'Checksum{algorithm}') == [value]
        for method, key in (('HEAD', 'k'), ('GET', 'copy')):
            headers = site.signed(method, f'/{b}/{key}', headers=MODE, gateway=1).headers
            assert (headers[name], headers['x-amz-checksum-type']) == (value, 'FULL_OBJECT')
        assert element(site.signed('GET', f'/{b}?list-type=2'), 'ChecksumAlgorithm') == [algorithm] * 2
    assert name not in site.signed('GET', f'/{b}/k').headers
    assert name not in site.signed('GET', f'/{b}/k', headers={**MODE, 'Range': 'bytes=1-'}).headers
    for more in ({'MetadataDirective': 'REPLACE'}, {'ChecksumAlgorithm': 'SHA1'}):
        site.ann.call('copy_object', Bucket=b, Key='k', CopySource=f'{b}/k', **more)
        assert (name in site.signed('HEAD', f'/{b}/k', headers=MODE).headers) == ('ChecksumAlgorithm' not in more)
    assert site.ann.call('head_object', Bucket=b, Key='k', ChecksumMode='ENABLED')['ChecksumSHA1'] == checksum('SHA1', body)


def test_a_file_that_a_mount_has_modified_has_no_checksum(site):
    b = site.bucket()
    site.put(b, 'k', ChecksumAlgorithm='SHA256')
    mount = site.c.mount('tank', b)
    (mount / 'k').write_bytes(b'modified')
    site.c.umount(mount)
    reply = site.signed('GET', f'/{b}/k', headers=MODE)
    assert reply.body == b'modified' and 'x-amz-checksum-sha256' not in reply.headers


@pytest.mark.parametrize('algorithm,kind,sizes', [('SHA256', 'COMPOSITE', (5 * MIB, 5 * MIB, 9)),
                                                  ('CRC32', 'FULL_OBJECT', (5 * MIB, 5 * MIB + 1, 70000))])
def test_checksums_of_parts(site, algorithm, kind, sizes):
    """The first part has its checksum, the second is copied, and the third has a checksum of another algorithm."""
    b, name, member = site.bucket(versions=True), f'x-amz-checksum-{algorithm.lower()}', f'Checksum{algorithm}'
    pieces = [DATA[n:n + size] for n, size in enumerate(sizes)]
    sums = [checksum(algorithm, piece) for piece in pieces]
    whole = composite(algorithm, pieces) if kind == 'COMPOSITE' else checksum(algorithm, b''.join(pieces))
    site.put(b, 'source', pieces[1])
    begun = site.signed('POST', f'/{b}/k?uploads', headers={'x-amz-checksum-algorithm': algorithm, 'x-amz-checksum-type': kind})
    assert (begun.headers['x-amz-checksum-algorithm'], begun.headers['x-amz-checksum-type']) == (algorithm, kind)
    up = {'Bucket': b, 'Key': 'k', 'UploadId': element(begun, 'UploadId')[0]}
    replies = [site.ann.call('upload_part', **up, PartNumber=1, Body=pieces[0], ChecksumAlgorithm=algorithm),
               site.ann.call('upload_part_copy', **up, PartNumber=2, CopySource=f'{b}/source')['CopyPartResult'],
               site.ann.call('upload_part', **up, PartNumber=3, Body=pieces[2], ChecksumAlgorithm='SHA1')]
    listed = site.ann2.call('list_parts', **up)
    assert listed['ChecksumAlgorithm'] == site.ann.call('list_multipart_uploads', Bucket=b)['Uploads'][0]['ChecksumAlgorithm'] == algorithm
    assert [p.get(member) for p in listed['Parts']] == [r.get(member) for r in replies] == [*sums[:2], None]
    parts = [{'PartNumber': n + 1, 'ETag': r['ETag'], member: sums[n]} for n, r in enumerate(replies)]
    wrong = [{**parts[0], member: sums[1]}, *parts[1:]]
    assert site.refusal('complete_multipart_upload', **up, MultipartUpload={'Parts': wrong}) == 'InvalidPart'
    assert site.refusal('complete_multipart_upload', **up, MultipartUpload={'Parts': parts}, **{member: sums[0]}) == 'BadDigest'
    for _ in range(2):  # a client repeats a completion whose answer was lost
        done = site.ann.call('complete_multipart_upload', **up, MultipartUpload={'Parts': parts}, **{member: whole})
        assert done[member] == whole
    site.put(b, 'k')  # the table of parts moves with the older version
    old = {'Bucket': b, 'Key': 'k', 'VersionId': done['VersionId']}
    path = f'/{b}/k?versionId={done["VersionId"]}'
    headers = site.signed('HEAD', path, headers=MODE, gateway=1).headers
    assert (headers[name], headers['x-amz-checksum-type']) == (whole, kind)
    assert [site.signed('HEAD', f'{path}&partNumber={n}', headers=MODE).headers[name] for n in (1, 2, 3)] == sums
    found = site.ann2.call('get_object_attributes', **old, ObjectAttributes=['Checksum', 'ObjectParts', 'ObjectSize', 'ETag'], MaxParts=2)
    assert (found['Checksum'][member], found['ObjectSize'], found['VersionId']) == (whole.split('-')[0], sum(sizes), done['VersionId'])
    first = found['ObjectParts']
    rest = site.ann.call('get_object_attributes', **old, ObjectAttributes=['ObjectParts'],
                         PartNumberMarker=first['NextPartNumberMarker'])['ObjectParts']
    assert (first['TotalPartsCount'], first['IsTruncated'], rest['IsTruncated']) == (3, True, False)
    assert [(p['PartNumber'], p['Size'], p[member]) for p in first['Parts'] + rest['Parts']] == list(zip((1, 2, 3), sizes, sums))


def crc32c(data):
    table = list(range(256))
    for _ in range(8):
        table = [n >> 1 ^ 0x82f63b78 * (n & 1) for n in table]
    crc = 0xffffffff
    for byte in data:
        crc = table[(crc ^ byte) & 255] ^ crc >> 8
    return crc ^ 0xffffffff


def test_the_largest_part_table(site):
    """10,000 real parts would take 50 GiB, so a mount writes the table as the manual describes it, for parts of one byte."""
    b, content = site.bucket(versions=True), DATA[:10000]
    table = bytes([1, 6, 1, 0]) + b''.join((n + 1).to_bytes(8, 'little') + bytes(16) + digest('SHA512', content[n:n + 1]) for n in range(10000))
    mount = site.c.mount('tank', b)
    (mount / 'k').write_bytes(content)
    os.utime(mount / 'k', (1e9, 1e9))
    for n, at in enumerate(range(0, len(table), 65536)):
        os.setxattr(mount / 'k', f'user.s3.parts.{n}', table[at:at + 65536])
    meta = {'size': len(content), 'mtime': 10**18, 'part_table': {'bytes': len(table), 'crc': crc32c(table)}}
    os.setxattr(mount / 'k', 'user.s3', json.dumps(meta).encode())
    site.c.umount(mount)
    site.put(b, 'k')
    reply = site.signed('GET', f'/{b}/k?attributes&versionId=null', headers={'x-amz-object-attributes': 'ObjectParts', 'x-amz-part-number-marker': '9000'})
    assert element(reply, 'ChecksumSHA512') == [checksum('SHA512', content[n:n + 1]) for n in range(9000, 10000)]


def test_checksum_requests_that_make_no_sense(site):
    b = site.bucket()
    for algorithm, kind in (('SHA256', 'FULL_OBJECT'), ('CRC64NVME', 'COMPOSITE'), ('', 'COMPOSITE')):
        assert site.signed('POST', f'/{b}/k?uploads', headers={'x-amz-checksum-algorithm': algorithm, 'x-amz-checksum-type': kind}).status == 400
    site.put(b, 'k')
    assert site.signed('GET', f'/{b}/k?attributes', headers={'x-amz-object-attributes': 'ETag,Colour'}).status == 400
    found = site.ann.call('get_object_attributes', Bucket=b, Key='k', ObjectAttributes=['ObjectParts', 'Checksum', 'StorageClass'])
    assert found['StorageClass'] == 'STANDARD' and not {'ObjectParts', 'Checksum', 'ETag'} & set(found)


# ---- expiry ----

def test_responses_say_when_a_rule_removes_something(site):
    b = site.bucket()
    site.ann.call('put_bucket_lifecycle_configuration', Bucket=b, LifecycleConfiguration={'Rules': [
        {'ID': 'old logs', 'Status': 'Enabled', 'Filter': {'Prefix': 'logs/'}, 'Expiration': {'Days': 30},
         'AbortIncompleteMultipartUpload': {'DaysAfterInitiation': 2}},
        {'ID': 'scratch', 'Status': 'Enabled', 'Filter': {'Tag': {'Key': 'keep', 'Value': 'no'}}, 'Expiration': {'Days': 3}},
        {'ID': 'off', 'Status': 'Disabled', 'Filter': {}, 'Expiration': {'Days': 1}}]})
    for more, rule, days in (({}, 'old%20logs', 30), ({'Tagging': 'keep=no'}, 'scratch', 3)):
        put, head = site.put(b, 'logs/a', **more), site.ann.call('head_object', Bucket=b, Key='logs/a')
        date = email.utils.formatdate(head['LastModified'].timestamp() + days * 86400, usegmt=True)
        assert put['Expiration'] == head['Expiration'] == f'expiry-date="{date}", rule-id="{rule}"'
    assert 'Expiration' not in site.put(b, 'other')
    begun = site.ann.call('create_multipart_upload', Bucket=b, Key='logs/b')
    listed = site.ann.call('list_parts', Bucket=b, Key='logs/b', UploadId=begun['UploadId'])
    initiated = site.ann.call('list_multipart_uploads', Bucket=b)['Uploads'][0]['Initiated']
    assert begun['AbortRuleId'] == listed['AbortRuleId'] == 'old%20logs' and (listed['AbortDate'] - initiated).days == 2


# ---- object lock ----

def in_days(days):
    return datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0) + datetime.timedelta(days=days)


def retained(mode, until=None):
    return {'ObjectLockMode': mode, 'ObjectLockRetainUntilDate': until or in_days(1)}


def lock_settings(**default):
    return {'ObjectLockConfiguration': {'ObjectLockEnabled': 'Enabled', **({'Rule': {'DefaultRetention': default}} if default else {})}}


@pytest.mark.parametrize('mode', ['GOVERNANCE', 'COMPLIANCE'])
def test_a_retained_version_stays(site, mode):
    b, until, bypass = site.locked_bucket(), in_days(1), {'BypassGovernanceRetention': True}
    v = site.version(b, **retained(mode, until))
    other_mode = 'COMPLIANCE' if mode == 'GOVERNANCE' else 'GOVERNANCE'
    for change in (lambda: None, lambda: site.put(b, 'k', b'newer'), lambda: site.ann.delete(b, 'k')):
        change()
        assert code(lambda: site.ann2.call('delete_object', **v)) == 'AccessDenied'
        batch = site.ann.call('delete_objects', Bucket=b, Delete={'Objects': [{'Key': 'k', 'VersionId': v['VersionId']}]})
        assert [e['Code'] for e in batch['Errors']] == ['AccessDenied']
    for weaker in ({}, {'Mode': mode, 'RetainUntilDate': in_days(0.5)}, {'Mode': other_mode, 'RetainUntilDate': in_days(5)}):
        assert site.refusal('put_object_retention', **v, Retention=weaker) == 'AccessDenied'
    head = site.ann.call('head_object', **v)
    assert (head['ObjectLockMode'], head['ObjectLockRetainUntilDate']) == (mode, until)
    longer = {'Mode': mode, 'RetainUntilDate': in_days(2)}
    site.ann2.call('put_object_retention', **v, Retention=longer)
    site.ann.call('put_object_tagging', **v, Tagging={'TagSet': [{'Key': 'a', 'Value': 'b'}]})
    assert site.ann.call('get_object_retention', **v)['Retention'] == longer
    assert site.refusal('delete_bucket', Bucket=b) == 'BucketNotEmpty'
    assert site.refusal('put_bucket_versioning', Bucket=b, VersioningConfiguration={'Status': 'Suspended'}) == 'InvalidBucketState'
    site.policy(b, ('Allow', ['s3:DeleteObjectVersion', 's3:GetObjectVersion', 's3:PutObject']))
    assert code(lambda: site.bob.call('delete_object', **v, **bypass)) == 'AccessDenied'
    assert code(lambda: site.bob.call('put_object', Bucket=b, Key='mine', **retained(mode))) == 'AccessDenied'
    assert 'ObjectLockMode' not in site.bob.call('head_object', **v)
    assert site.read(b, VersionId=v['VersionId']) == b'precious'
    refusal = 'AccessDenied' if mode == 'COMPLIANCE' else None
    assert site.refusal('put_object_retention', **v, Retention={'Mode': mode, 'RetainUntilDate': until}, **bypass) == refusal
    assert site.refusal('delete_object', **v, **bypass) == refusal


def test_a_retention_ends(site):
    b = site.locked_bucket()
    v = site.version(b)

    def retain():
        return site.refusal('put_object_retention', **v, Retention={'Mode': 'COMPLIANCE', 'RetainUntilDate': in_days(2 / 86400)}) is None
    wait_until('a date is accepted before it has passed', retain)
    wait_until('the version can be deleted', lambda: site.refusal('delete_object', **v) is None)


@pytest.mark.quick
@pytest.mark.parametrize('key', ['k', 'folder/'])
def test_a_legal_hold_lasts_until_it_is_removed(site, key):
    b = site.locked_bucket()
    v = site.version(b, key, body=b'', ObjectLockLegalHoldStatus='ON')
    site.put(b, key, b'')
    assert site.refusal('delete_object', **v, BypassGovernanceRetention=True) == 'AccessDenied'
    assert site.ann2.call('get_object_legal_hold', **v)['LegalHold'] == {'Status': 'ON'}
    site.ann.call('put_object_legal_hold', **v, LegalHold={'Status': 'OFF'})
    assert site.ann.call('head_object', **v)['ObjectLockLegalHoldStatus'] == 'OFF'
    site.ann2.call('delete_object', **v)


def test_either_the_hold_or_the_deletion_wins(site):
    b = site.locked_bucket()
    for n in range(20):
        v = site.version(b, f'k{n}')
        if n % 2:
            site.put(b, f'k{n}')
        calls = [lambda: site.ann.call('put_object_legal_hold', **v, LegalHold={'Status': 'ON'}), lambda: site.ann2.call('delete_object', **v)]
        outcome = (*together(2, lambda i: code(calls[i])), site.refusal('get_object_legal_hold', **v))
        assert outcome in [(None, 'AccessDenied', None), ('NoSuchVersion', None, 'NoSuchVersion')]


def test_the_default_retention_covers_puts_copies_and_uploads(site):
    b = site.locked_bucket()
    site.put(b, 'before', ObjectLockLegalHoldStatus='ON')
    assert site.refusal('get_object_retention', Bucket=b, Key='before') == 'NoSuchObjectLockConfiguration'  # opens it on one gateway
    settings = lock_settings(Mode='GOVERNANCE', Days=10)
    site.ann2.call('put_object_lock_configuration', Bucket=b, **settings)
    assert site.ann.call('get_object_lock_configuration', Bucket=b)['ObjectLockConfiguration'] == settings['ObjectLockConfiguration']
    site.put(b, 'put')
    site.ann.call('copy_object', Bucket=b, Key='copy', CopySource=f'{b}/before')
    upload(site, b, 'upload', {1: b'x'})
    upload(site, b, 'own', {1: b'x'}, begin=retained('COMPLIANCE', in_days(2.5)))
    for key, mode, days in (('put', 'GOVERNANCE', 9), ('copy', 'GOVERNANCE', 9), ('upload', 'GOVERNANCE', 9), ('own', 'COMPLIANCE', 2)):
        head = site.ann.call('head_object', Bucket=b, Key=key)
        assert (head['ObjectLockMode'], (head['ObjectLockRetainUntilDate'] - in_days(0.1)).days) == (mode, days)
        assert 'ObjectLockLegalHoldStatus' not in head


def test_bad_lock_requests(site):
    b, plain = site.locked_bucket(), site.bucket()
    site.put(plain, 'k')
    for default, error in (({'Days': 1, 'Years': 1}, 'MalformedXML'), ({'Days': 0}, 'InvalidRetentionPeriod'),
                           ({'Years': 101}, 'InvalidRetentionPeriod'), ({'Mode': 'governance', 'Days': 1}, 'MalformedXML')):
        assert site.refusal('put_object_lock_configuration', Bucket=b, **lock_settings(**{'Mode': 'GOVERNANCE', **default})) == error
    for more in ({'ObjectLockMode': 'GOVERNANCE'}, retained('FOREVER'), retained('GOVERNANCE', in_days(-1)), {'ObjectLockLegalHoldStatus': 'YES'}):
        assert site.refusal('put_object', Bucket=b, Key='k', **more) == 'InvalidArgument'
    assert site.versions(b) == []
    for method, more in (('put_object', retained('GOVERNANCE')), ('get_object_retention', {}),
                         ('put_object_legal_hold', {'LegalHold': {'Status': 'ON'}})):
        assert site.refusal(method, Bucket=plain, Key='k', **more) == 'InvalidRequest'
    assert site.refusal('get_object_lock_configuration', Bucket=plain) == 'ObjectLockConfigurationNotFoundError'
    assert site.refusal('put_object_lock_configuration', Bucket=plain, **lock_settings()) == 'InvalidBucketState'
    site.c.cont(label='not-from-s3')
    assert site.refusal('put_object_lock_configuration', Bucket='not-from-s3', **lock_settings()) == 'AccessDenied'


def test_no_mount_can_change_a_locked_bucket(site):
    b = site.bucket(versions=True)
    site.put(b, 'dir/k')
    mount = site.c.mount('tank', b)
    assert site.refusal('put_object_lock_configuration', Bucket=b, **lock_settings()) == 'InvalidBucketState'
    site.c.umount(mount)
    site.c.wait_closed('tank', b)
    wait_until('no gateway uses the bucket', lambda: site.refusal('put_object_lock_configuration', Bucket=b, **lock_settings()) is None)
    site.ann2.call('put_object_legal_hold', Bucket=b, Key='dir/k', LegalHold={'Status': 'ON'})
    site.c.daos('fs', 'set-quota', 'tank', b, '--bytes', '1GiB', check=True)
    site.c.daos('cont', 'clone', '--src', f'daos://tank/{b}', '--dst', f'daos://tank/{b}-clone', check=True)
    for name in (b, f'{b}-clone'):
        mount = site.c.mount('tank', name)
        file = mount / 'dir/k'
        for change in (lambda: open(file, 'r+b'), lambda: os.truncate(file, 0), file.unlink, lambda: file.rename(mount / 'other'),
                       lambda: file.parent.rename(mount / 'other'), lambda: os.removexattr(file, 'user.s3'), lambda: os.utime(file, (1, 1)),
                       lambda: os.setxattr(file, 'user.s3', b'{}'), lambda: os.link(file, mount / 'link'), (mount / 'new').touch):
            with pytest.raises(OSError) as refused:
                change()
            assert refused.value.errno in (errno.EROFS, errno.EACCES)
        assert file.read_bytes() == b'precious'
        site.c.umount(mount)
        head = site.ann.call('head_object', Bucket=name, Key='dir/k')
        assert (head['ObjectLockLegalHoldStatus'], head['ETag']) == ('ON', f'"{hashlib.md5(b"precious").hexdigest()}"')


def test_lifecycle_rules_skip_locked_versions(site):
    b = site.bucket(versions=True)
    held, _, newest = (site.version(b) for _ in range(3))
    wait_until('no gateway uses the bucket', lambda: site.refusal('put_object_lock_configuration', Bucket=b, **lock_settings()) is None)
    site.ann.call('put_object_legal_hold', **held, LegalHold={'Status': 'ON'})
    site.ann.delete(b, 'last')  # the pass removes this lone marker after it is done with the key k
    site.ann.call('put_bucket_lifecycle_configuration', Bucket=b, LifecycleConfiguration={'Rules': [{
        'Status': 'Enabled', 'Filter': {}, 'Expiration': {'ExpiredObjectDeleteMarker': True}, 'NoncurrentVersionExpiration': {'NoncurrentDays': 1}}]})
    with GatedGateway(site.c).apply_rules(time.time() + 3 * DAY):
        wait_until('the rule is applied', lambda: len(site.versions(b)) == 2)
        assert site.versions(b) == [('k', newest['VersionId']), ('k', held['VersionId'])]
        site.ann.call('put_object_legal_hold', **held, LegalHold={'Status': 'OFF'})
        wait_until('the released version is removed', lambda: len(site.versions(b)) == 1)


# ---- encryption ----

def upload(site, bucket, key, pieces, begin=None, each=None):
    """Uploads the first part twice, the first time with other bytes."""
    up = {'Bucket': bucket, 'Key': key}
    up['UploadId'] = site.ann.call('create_multipart_upload', **up, **(begin or {}))['UploadId']
    site.ann.call('upload_part', **up, PartNumber=min(pieces), Body=pieces[min(pieces)][::-1], **(each or {}))
    parts = [{'PartNumber': n, 'ETag': site.ann.call('upload_part', **up, PartNumber=n, Body=piece, **(each or {}))['ETag']}
             for n, piece in pieces.items()]
    return site.ann.call('complete_multipart_upload', **up, MultipartUpload={'Parts': parts})


def is_ciphertext_of(stored, content):
    return len(stored) == len(content) and all(stored[at:at + 16] != content[at:at + 16] for at in range(0, len(content) - 8, 4099))


@pytest.mark.parametrize('wish,key', [(AES256, {}), (CUSTOMER, CUSTOMER)], ids=['gateway', 'customer'])
def test_objects_are_stored_encrypted_and_read_in_any_range(site, wish, key):
    b, rng = site.bucket(), random.Random(2)
    contents = {'empty': b'', 'small': DATA[:1000], 'same': DATA[:1000], 'large': DATA[:MIB + 77777]}
    claim = 'SSECustomerAlgorithm' if key else 'ServerSideEncryption'
    for name, content in contents.items():
        reply = site.put(b, name, content, **wish)
        assert reply[claim] == 'AES256' and (reply['ETag'] == f'"{hashlib.md5(content).hexdigest()}"') == (not key or not content)
    for name, pieces in (('even', {1: DATA[:5 * MIB], 2: DATA[5 * MIB:6 * MIB]}), ('uneven', {3: DATA[:5 * MIB + 3], 8: DATA[:7]})):
        upload(site, b, name, pieces, {**wish, 'ChecksumAlgorithm': 'CRC32'}, key)
        contents[name] = b''.join(pieces.values())
    mount = site.c.mount('tank', b)
    for name, content in contents.items():
        assert is_ciphertext_of((mount / name).read_bytes(), content) and site.read(b, name, **key) == content, name
        assert site.ann.call('head_object', Bucket=b, Key=name, **key)[claim] == 'AES256'
        for first in [*(rng.randrange(len(content)) for _ in range(3) if content), *([5 * MIB - 5] if len(content) > 5 * MIB else [])]:
            assert site.read(b, name, Range=f'bytes={first}-{first + 99}', **key) == content[first:first + 100]
    assert (mount / 'small').read_bytes() != (mount / 'same').read_bytes()
    assert site.read(b, 'uneven', PartNumber=2, **key) == DATA[:7]
    site.c.umount(mount)


@pytest.mark.quick
def test_copies_decrypt_and_encrypt(site):
    b, content = site.bucket(), DATA[:200000]
    site.put(b, 'k', content)
    mount, source = site.c.mount('tank', b, '--disable-caching'), {}
    for wish in (AES256, CUSTOMER, OTHER_CUSTOMER, {}):
        site.ann.call('copy_object', Bucket=b, Key='k', CopySource=f'{b}/k', **wish, **source)
        key = {} if wish is AES256 else wish
        source = {'CopySource' + name: value for name, value in key.items()}
        assert site.read(b, **key) == content and is_ciphertext_of((mount / 'k').read_bytes(), content) == bool(wish)
        up = {'Bucket': b, 'Key': 'range'}
        up['UploadId'] = site.ann.call('create_multipart_upload', **up, **CUSTOMER)['UploadId']
        part = site.ann.call('upload_part_copy', **up, PartNumber=1, CopySource=f'{b}/k', CopySourceRange='bytes=5-99', **CUSTOMER, **source)
        site.ann.call('complete_multipart_upload', **up, MultipartUpload={'Parts': [{'PartNumber': 1, 'ETag': part['CopyPartResult']['ETag']}]})
        assert site.read(b, 'range', **CUSTOMER) == content[5:100]
    site.c.umount(mount)


def test_a_customer_key_is_needed_and_verified(site):
    b = site.bucket()
    site.put(b, 'k', **CUSTOMER)
    site.put(b, 'plain')
    up = {'UploadId': site.ann.call('create_multipart_upload', Bucket=b, Key='k', **CUSTOMER)['UploadId'], 'PartNumber': 1}
    for method, more in (('get_object', {}), ('get_object_attributes', {'ObjectAttributes': ['ETag']}), ('upload_part', up)):
        assert site.refusal(method, Bucket=b, Key='k', **more) == 'InvalidRequest'
        assert site.refusal(method, Bucket=b, Key='k', **more, **OTHER_CUSTOMER) == 'AccessDenied'
    assert site.refusal('head_object', Bucket=b, Key='k') == '400'
    assert site.refusal('copy_object', Bucket=b, Key='copy', CopySource=f'{b}/k') == 'InvalidRequest'
    assert site.refusal('get_object', Bucket=b, Key='plain', **CUSTOMER) == 'InvalidRequest'
    for wrong, error in (({**CUSTOMER, 'SSECustomerKeyMD5': checksum('MD5', b'other')}, 'InvalidArgument'),
                         ({**CUSTOMER, 'SSECustomerKey': 'short'}, 'InvalidArgument'), ({'SSECustomerAlgorithm': 'AES256'}, 'InvalidArgument'),
                         ({**CUSTOMER, 'SSECustomerAlgorithm': 'DES'}, 'InvalidEncryptionAlgorithmError'),
                         ({**CUSTOMER, **AES256}, 'InvalidArgument'), ({'ServerSideEncryption': 'aws:kms'}, 'NotImplemented')):
        assert site.refusal('put_object', Bucket=b, Key='new', **wrong) == error
    blocked = '<Rule><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule>'
    document = f'<ServerSideEncryptionConfiguration>{blocked}</ServerSideEncryptionConfiguration>'
    assert site.signed('PUT', f'/{b}?encryption', document.encode()).status == 200
    assert site.refusal('put_object', Bucket=b, Key='new', **CUSTOMER) == 'AccessDenied'
    assert site.ann.keys(b) == ['k', 'plain'] and site.ann2.call('get_object', Bucket=b, Key='k', **CUSTOMER)['Body'].read() == b'precious'


def test_a_default_encrypts_and_a_gateway_without_the_secret_refuses(site):
    b = site.bucket()
    rule = {'ApplyServerSideEncryptionByDefault': {'SSEAlgorithm': 'AES256'}, 'BucketKeyEnabled': False}
    settings = {'Bucket': b, 'ServerSideEncryptionConfiguration': {'Rules': [rule]}}
    assert code(lambda: site.ann2.call('put_bucket_encryption', **settings)) == 'NotImplemented'
    site.ann.call('put_bucket_encryption', **settings)
    assert site.ann2.call('get_bucket_encryption', Bucket=b)['ServerSideEncryptionConfiguration'] == {'Rules': [rule]}
    assert site.put(b, 'k')['ServerSideEncryption'] == upload(site, b, 'parts', {1: b'precious'})['ServerSideEncryption'] == 'AES256'
    assert code(lambda: site.ann2.call('put_object', Bucket=b, Key='k')) == 'NotImplemented'
    assert code(lambda: site.ann2.get(b, 'k')) == 'InvalidObjectState'
    (site.c.dir / 'newer.key').write_text(f'{NEWER_SECRET}\n{SECRET}\n')
    rotated = Gateway(site.c, '--sse-key-file', site.c.dir / 'newer.key', name='rotated').client(Boto, site.key_pair)
    rotated.call('copy_object', Bucket=b, Key='k', CopySource=f'{b}/k', **AES256)
    assert rotated.get(b, 'k') == rotated.get(b, 'parts') == b'precious' and code(lambda: site.read(b)) == 'InvalidObjectState'
    site.c.stop('rotated')
    site.ann.call('delete_bucket_encryption', Bucket=b)
    assert 'ServerSideEncryption' not in site.put(b, 'k') and site.read(b, 'parts') == b'precious'
    assert site.refusal('get_bucket_encryption', Bucket=b) == 'ServerSideEncryptionConfigurationNotFoundError'


def test_a_customer_key_does_not_cross_the_network_without_tls(site):
    site.c.run('ip', 'address', 'add', '192.0.2.1/32', 'dev', 'lo', check=True)  # in the tests' own network namespace
    b, remote = site.bucket(), Gateway(site.c, '--address', '192.0.2.1', name='remote').client(Boto, site.key_pair)
    assert code(lambda: remote.call('put_object', Bucket=b, Key='k', **CUSTOMER)) == 'InvalidRequest'
    site.c.stop('remote')
    site.c.run('ip', 'address', 'del', '192.0.2.1/32', 'dev', 'lo', check=True)


def test_a_form_can_ask_for_encryption_and_a_lock(site):
    b, wishes = site.locked_bucket(), {'x-amz-server-side-encryption': 'AES256', 'x-amz-object-lock-legal-hold': 'ON'}
    form = site.ann.s3.generate_presigned_post(b, 'k', Fields=dict(wishes), Conditions=[{name: value} for name, value in wishes.items()])
    body = ''.join(f'--edge\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                   for name, value in [*form['fields'].items(), ('file', 'precious')]) + '--edge--\r\n'
    assert send('POST', form['url'], body.encode(), {'Content-Type': 'multipart/form-data; boundary=edge'}).status == 204
    reply = site.signed('GET', f'/{b}/k')
    assert reply.body == b'precious' and {name: reply.headers[name] for name in wishes} == wishes


def test_a_bad_key_file_stops_the_start(site):
    (site.c.dir / 'short.key').write_text('password\n')
    for name, words in (('short.key', 'line 1: a secret has at least 32 characters'), ('missing.key', 'No such file')):
        assert words in site.c.run('daos_s3', 'start', 'tank', '--port', 0, '--sse-key-file', site.c.dir / name).err


def test_what_a_mount_does_to_an_encrypted_file(site):
    b, content = site.bucket(), DATA[:100000]
    etag = site.put(b, 'k', content, **AES256)['ETag']
    upload(site, b, 'parts', {1: DATA[:5 * MIB], 2: content}, AES256)
    mount = site.c.mount('tank', b)
    shutil.copy2(mount / 'k', mount / 'copy')
    (mount / 'parts').rename(mount / 'moved')
    for name in ('copy', 'moved'):
        os.utime(mount / name, (1e9, 1e9))
    with open(mount / 'k', 'r+b') as file:
        file.seek(50000)
        file.write(b'plaintext')
    site.c.umount(mount)
    assert site.read(b, 'copy') == content and site.read(b, 'moved') == DATA[:5 * MIB] + content
    assert site.ann.call('head_object', Bucket=b, Key='copy')['ETag'] == etag
    assert code(lambda: site.read(b)) == site.refusal('copy_object', Bucket=b, Key='x', CopySource=f'{b}/k') == 'InvalidObjectState'
    mount = site.c.mount('tank', b)
    assert json.loads(os.getxattr(mount / 'copy', 'user.s3'))['mtime'] == 10**18  # the next request need not verify it again
    os.removexattr(mount / 'k', 'user.s3')
    site.c.umount(mount)
    assert site.read(b)[50000:50009] == b'plaintext'
