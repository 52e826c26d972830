# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Buckets and the commands for containers: copies, the history, rollback and undo. Versions that a mount has changed."""
import contextlib, os, random, re, subprocess, sys

import pytest
from cluster import build, wait_until
from s3_gated import Site
from s3_http import part_list

ENCRYPTED = {'x-amz-server-side-encryption': 'AES256'}
EXPIRE = '<Expiration><Days>1</Days></Expiration>'
LARGE = random.Random(1).randbytes(100_000)
LOCK = ('<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>').encode()
RETAINED = {'x-amz-object-lock-mode': 'COMPLIANCE', 'x-amz-object-lock-retain-until-date': '2100-01-01T00:00:00Z'}


@pytest.fixture(scope='module')
def site():
    with contextlib.closing(Site()) as running:
        running.bob = running.gateway.user('bob')
        yield running


def upload(site, bucket, key, pieces, headers=None):
    """Returns the version ID."""
    path = f'/{bucket}/{key}'
    upload_id = re.search('<UploadId>(.*?)<', site.must('POST', path, b'', headers, uploads='').body.decode())[1]
    etags = {nr: site.must('PUT', path, piece, partNumber=nr, uploadId=upload_id).headers['ETag'] for nr, piece in enumerate(pieces, 1)}
    return site.must('POST', path, part_list(etags), uploadId=upload_id).headers['x-amz-version-id']


def copy(site, src, dst, check=True):
    return site.c.daos('fs', 'copy', '--src', src, '--dst', dst, check=check)


def all_versions(site, bucket):
    listing = site.must('GET', f'/{bucket}', versions='').body.decode()
    replies = [(key, version, site.send('GET', f'/{bucket}/{key}', versionId=version))
               for key, version in zip(re.findall('<Key>(.*?)<', listing), re.findall('<VersionId>(.*?)<', listing), strict=True)]
    return [(key, version, r.status, r.headers['ETag'], r.headers['x-amz-meta-note'], r.status == 200 and r.body) for key, version, r in replies]


# ---- copies ----

@pytest.fixture(scope='module')
def payroll(site):
    b = site.bucket('folder/deleted', versions=True)
    site.must('DELETE', f'/{b}/folder/deleted')
    for body in (b'small', LARGE):
        site.put(b, 'folder/plain', body, {'x-amz-meta-note': 'kept'})
        site.put(b, 'folder/secret', body, ENCRYPTED)
    upload(site, b, 'parts', [LARGE], ENCRYPTED)
    return b


@pytest.mark.parametrize('way', ['new', 'empty', 'local', 'clone'])
def test_a_copy_of_a_bucket_has_its_versions_keys_and_owner(site, payroll, way):
    src, moved = f'daos://tank/{payroll}', site.name()
    if way == 'empty':
        site.c.cont('tank', moved)
    if way == 'local':
        assert copy(site, src, site.c.dir / moved).err == ''
        src = f'{site.c.dir / moved}/.'
    assert site.c.daos(*(('cont', 'clone') if way == 'clone' else ('fs', 'copy')), '--src', src, '--dst', f'daos://tank/{moved}', check=True).err == ''
    assert all_versions(site, moved) == all_versions(site, payroll) and len(all_versions(site, moved)) == 7
    assert site.must('GET', f'/{moved}/folder/secret').body == LARGE
    assert b'Enabled' in site.must('GET', f'/{moved}', versioning='').body
    assert site.send('GET', f'/{moved}', keys=site.bob).status == 403


def test_a_copy_of_a_folder_gets_the_owner_and_no_rules(site, payroll):
    moved = site.name()
    copy(site, f'daos://tank/{payroll}/folder', f'daos://tank/{moved}')
    assert site.must('GET', f'/{moved}/folder/secret').body == LARGE and site.send('GET', f'/{moved}', keys=site.bob).status == 403
    assert b'Enabled' not in site.must('GET', f'/{moved}', versioning='').body


def test_a_container_with_files_keeps_its_settings_and_the_user_is_told(site, payroll):
    shared = site.name()
    (site.c.dir / 'mine').write_text('mine')
    copy(site, site.c.dir / 'mine', f'daos://tank/{shared}')
    warnings = copy(site, f'daos://tank/{payroll}', f'daos://tank/{shared}').err
    assert 'has no S3 owner' in warnings and "Not copied: the bucket's owner" in warnings
    assert site.send('GET', f'/{shared}/mine', keys=site.bob).body == b'mine'
    copy(site, site.c.dir / 'mine', f'daos://tank/{shared}/folder/secret')
    assert site.must('GET', f'/{shared}/folder/secret').body == b'mine'


@pytest.mark.parametrize('first', ['file', 'bucket'])
def test_a_directory_with_other_files_does_not_get_the_rules_of_a_bucket(site, first):
    logs, back = site.bucket('log'), site.name()
    site.rules(logs, EXPIRE)
    archive = site.c.dir / back
    archive.mkdir()
    if first == 'file':
        (archive / 'thesis').write_text('precious')
    else:
        copy(site, f'daos://tank/{site.bucket("thesis")}', archive)
    warnings = copy(site, f'daos://tank/{logs}', archive).err
    copy(site, f'{archive}/.', f'daos://tank/{back}')
    assert site.keys_of(back) == ['log', 'thesis'] and site.send('GET', f'/{back}', lifecycle='').status == 404
    assert "Not copied: the bucket's owner" in warnings


def test_a_repeated_copy_has_the_new_rules_and_the_user_is_told(site):
    b, back = site.bucket('k'), site.name()
    copy(site, f'daos://tank/{b}', site.c.dir / b)
    site.rules(b, EXPIRE)
    assert copy(site, f'daos://tank/{b}', site.c.dir / b).err == ''
    assert 'lifecycle rules' in copy(site, f'{site.c.dir / b}/.', f'daos://tank/{back}').err
    site.must('GET', f'/{back}', lifecycle='')


def test_a_destination_without_attributes_gets_no_ciphertext(site, payroll):
    bare = site.c.dir / 'ramfs'
    bare.mkdir()
    subprocess.run(['mount', '-t', 'ramfs', 'none', bare], check=True)
    try:
        assert 'Not copied: the ETags' in copy(site, f'daos://tank/{payroll}/folder/plain', bare).err
        refused = copy(site, f'daos://tank/{payroll}/folder/secret', bare, check=False)
        assert refused.rc != 0 and 'encrypted S3 object' in refused.err
        assert (bare / 'plain').read_bytes() == LARGE and (bare / 'secret').read_bytes() == b''
    finally:
        subprocess.run(['umount', bare], check=True)


def test_a_copy_of_a_locked_bucket_is_locked(site):
    b, moved = site.name(), site.name()
    site.must('PUT', f'/{b}', b'', {'x-amz-bucket-object-lock-enabled': 'true'})
    version = site.put(b, 'k', headers=RETAINED)
    copy(site, f'daos://tank/{b}', f'daos://tank/{moved}')
    assert copy(site, f'daos://tank/{b}/k', f'daos://tank/{moved}/other', check=False).rc != 0
    assert site.send('DELETE', f'/{moved}/k', versionId=version).status == 403


def broken_copy(site, bucket):
    """Returns a local copy of the bucket, and a container into which a copy of that has failed half-way."""
    local, moved = site.c.dir / bucket, site.name()
    copy(site, f'daos://tank/{bucket}', local)
    too_long = '/'.join(['x' * 200] * 21)
    subprocess.run(['mkdir', '-p', too_long], cwd=local, check=True)
    assert copy(site, f'{local}/.', f'daos://tank/{moved}', check=False).rc != 0
    subprocess.run(['rm', '-r', too_long[:200]], cwd=local, check=True)
    return f'{local}/.', moved


def test_only_a_complete_copy_gets_the_rules(site):
    """A rule would remove a delete marker whose older versions have not arrived yet, and so bring a deleted object back."""
    b = site.bucket('k', versions=True)
    site.rules(b, '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>')
    local, moved = broken_copy(site, b)
    assert site.send('GET', f'/{moved}', lifecycle='').status == 404
    assert site.send('GET', f'/{moved}', keys=site.bob).status == 403
    warnings = copy(site, local, f'daos://tank/{moved}').err
    assert 'lifecycle rules' in warnings and 'Not copied' not in warnings
    wait_until('the gateway has the rules', lambda: site.send('GET', f'/{moved}', lifecycle='').status == 200)
    site.must('DELETE', f'/{moved}', lifecycle='')
    assert 'Not copied' in copy(site, local, f'daos://tank/{moved}').err
    assert 'lifecycle' not in site.c.daos('cont', 'get-attr', 'tank', moved, 's3', check=True).out


def test_a_broken_copy_of_a_locked_bucket_can_be_repeated(site):
    b = site.name()
    site.must('PUT', f'/{b}', b'', {'x-amz-bucket-object-lock-enabled': 'true'})
    retention = b'<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule>'
    site.must('PUT', f'/{b}', LOCK.replace(b'</ObjectLockConf', retention + b'</ObjectLockConf'), **{'object-lock': ''})
    version = site.put(b, 'k')
    local, moved = broken_copy(site, b)
    site.must('HEAD', f'/{moved}')  # a gateway that opens a bucket puts the lock of its settings into force
    assert copy(site, local, f'daos://tank/{moved}').err == ''
    wait_until('the gateway has the lock', lambda: b'COMPLIANCE' in site.send('GET', f'/{moved}', **{'object-lock': ''}).body)
    assert site.send('DELETE', f'/{moved}/k', versionId=version).status == 403


# ---- past states ----

@pytest.mark.parametrize('period', ['history', 'history_hourly', 'history_daily'])
def test_a_bucket_with_a_history_is_not_deleted(site, period):
    b = site.bucket()
    site.c.daos('cont', 'set-prop', 'tank', b, f'{period}:7d', check=True)
    refused = site.send('DELETE', f'/{b}')
    assert refused.status == 409 and b'keeps a history' in refused.body
    site.c.daos('cont', 'set-prop', 'tank', b, re.search(rb'BUCKET (\S+)`', refused.body)[1].decode(), check=True)
    site.must('DELETE', f'/{b}')


ROLL_BACK = """
import sys
from ctypes import CDLL, byref, c_uint64
daos, poh, coh = CDLL(sys.argv[1]), c_uint64(), c_uint64()
assert daos.daos_init() == daos.daos_pool_connect2(b'tank', None, 2, byref(poh), None, None) == 0
assert daos.daos_cont_open2(poh, sys.argv[2].encode(), 4 | 64, byref(coh), None, None) == 0  # exclusively, and evict all
assert daos.daos_cont_rollback(coh, c_uint64(int(sys.argv[3])), None) == daos.daos_cont_close(coh, None) == 0
"""


def snapshot(site, bucket, name):
    return site.c.daos('-j', 'cont', 'create-snap', 'tank', bucket, '--snap', name, check=True).json['response']['epoch']


def test_a_rollback_does_not_turn_object_lock_off(site):
    b = site.bucket(versions=True)
    unlocked = snapshot(site, b, 'unlocked')
    site.must('PUT', f'/{b}', LOCK, **{'object-lock': ''})
    version = site.put(b, 'k', headers=RETAINED)
    snapshot(site, b, 'locked')
    refused = site.c.daos('cont', 'rollback', 'tank', b, '--snap', 'unlocked', '--evict')
    assert refused.rc != 0 and 'object lock' in refused.err and site.versions_of(b) == [version]
    site.c.daos('cont', 'rollback', 'tank', b, '--snap', 'locked', '--evict', check=True)
    site.c.run(sys.executable, '-c', ROLL_BACK, build / 'src/dfs/libdaos.so.2', b, unlocked, check=True)
    wait_until('the bucket is open again', lambda: site.send('GET', f'/{b}').status == 200)
    assert site.send('DELETE', f'/{b}/k', versionId=site.put(b, 'k', headers=RETAINED)).status == 403


def test_a_rollback_takes_no_lock_from_a_version(site):
    def refusal(snap, *options):
        return site.c.daos('cont', 'rollback', 'tank', b, '--snap', snap, *options).err

    def hold(status):
        site.must('PUT', f'/{b}/plain', f'<LegalHold><Status>{status}</Status></LegalHold>'.encode(), **{'legal-hold': ''})
    b = site.bucket(versions=True)
    site.must('PUT', f'/{b}', LOCK, **{'object-lock': ''})
    site.put(b, 'plain')
    snapshot(site, b, 'before')
    locked = site.put(b, 'new/folder/k', b'locked', headers=RETAINED)
    assert 'protects the version /new/folder/k' in refusal('before', '--evict')
    snapshot(site, b, 'after')
    site.must('PUT', f'/{b}/new/folder/k', b'<Tagging><TagSet/></Tagging>', tagging='')
    hold('ON')
    assert 'protects the version /plain' in refusal('after')
    hold('OFF')
    site.c.daos('cont', 'rollback', 'tank', b, '--snap', 'after', '--evict', check=True)
    wait_until('the bucket is open again', lambda: site.send('GET', f'/{b}').status == 200)
    site.put(b, 'new/folder/k', b'unlocked')
    assert 'protects the version /.daos_s3/versions/new/folder/k/@' in refusal('before', '--evict')
    wait_until('the gateway has closed the bucket', lambda: 'it is in use' not in refusal('after'))
    wait_until('the bucket is open again', lambda: site.send('GET', f'/{b}').status == 200)
    current = site.must('GET', f'/{b}/new/folder/k')
    assert (current.body, current.headers['x-amz-version-id']) == (b'locked', locked)
    assert 'diff-' not in site.c.daos('cont', 'list-snaps', 'tank', b, check=True).out


def test_a_rollback_without_the_key_of_a_locked_bucket_is_refused(site):
    c, b = site.c, site.name()
    (c.dir / b).write_text(os.urandom(32).hex())
    (c.dir / b).chmod(0o600)
    c.daos('cont', 'create', 'tank', b, '--type', 'POSIX', '--properties', 'encryption:aes-xts256', env={'DAOS_KEY_FILE': c.dir / b},
           check=True)
    c.daos('cont', 'set-attr', 'tank', b, 's3:{"object_lock": true}', check=True)
    snapshot(site, b, 'before')
    refused = c.daos('cont', 'rollback', 'tank', b, '--snap', 'before')
    assert refused.rc == 1 and 'object lock' in refused.err, refused


def test_an_undo_does_not_break_versions(site):
    b = site.bucket('untouched/k', versions=True)
    first = site.put(b, 'folder/k', b'one')
    snapshot(site, b, 'good')
    for body in (b'two', b'three'):
        site.put(b, 'folder/k', body)
    before = all_versions(site, b)

    def undo(path, *options):
        return site.c.daos('fs', 'undo', f'daos://tank/{b}/{path}', '--to', 'good', *options)
    for refused in (undo('folder'), undo('folder/k'), undo('', '--keep-new')):
        assert refused.rc != 0 and 'its versions have changed' in refused.err
    with site.mounted(b) as m:
        (m / 'untouched/k').unlink()
    assert undo('untouched').rc == 0 and all_versions(site, b) == before
    assert undo('.daos_s3/versions/folder', '--remove').rc == undo('folder').rc == 0
    assert [(v[1], v[-1]) for v in all_versions(site, b) if v[0] == 'folder/k'] == [(first, b'one')]


def test_an_undo_does_not_break_the_versions_of_a_key_that_is_also_a_folder(site):
    b = site.bucket('a/b', versions=True)
    site.put(b, 'a', b'one')
    snapshot(site, b, 'good')
    for body in (b'two', b'three'):
        site.put(b, 'a', body)
    before = all_versions(site, b)
    assert 'its versions have changed' in site.c.daos('fs', 'undo', f'daos://tank/{b}/a/%s3key', '--to', 'good').err
    assert all_versions(site, b) == before


@pytest.mark.parametrize('quota, parts', [('18MiB', []), ('1GiB', [b'1', b'2'])])
def test_an_undo_revives_no_part_without_its_bytes(site, quota, parts):
    b, pieces = site.bucket(), [bytes([n]) * (5 << 20) for n in (1, 2)]
    upload_id = re.search('<UploadId>(.*?)<', site.must('POST', f'/{b}/k', b'', uploads='').body.decode())[1]
    etags = {nr: site.must('PUT', f'/{b}/k', pieces[nr - 1], partNumber=nr, uploadId=upload_id).headers['ETag'] for nr in (1, 2)}
    snapshot(site, b, 'begun')
    site.must('POST', f'/{b}/k', part_list(etags), uploadId=upload_id)
    site.c.daos('fs', 'set-quota', 'tank', b, '--bytes', quota, check=True)
    site.c.daos('fs', 'undo', f'daos://tank/{b}/', '--to=begun', check=True)
    assert re.findall(rb'<PartNumber>(\d+)<', site.must('GET', f'/{b}/k', uploadId=upload_id).body) == parts
    if parts:
        site.must('POST', f'/{b}/k', part_list(etags), uploadId=upload_id)
        assert site.must('GET', f'/{b}/k').body == b''.join(pieces)


@pytest.mark.parametrize('options', ['--to=begun --keep-new', '--to=begun', '--to=empty'])
def test_an_undo_leaves_unfinished_uploads_alone(site, options):
    b = site.bucket()
    snapshot(site, b, 'empty')
    path, pieces = f'/{b}/k', [bytes([n]) * (5 << 20) for n in (1, 2)] + [LARGE]
    upload_id = re.search('<UploadId>(.*?)<', site.must('POST', path, b'', uploads='').body.decode())[1]

    def send(nr):
        return site.must('PUT', path, pieces[nr - 1], partNumber=nr, uploadId=upload_id).headers['ETag']
    etags = {1: send(1)}
    snapshot(site, b, 'begun')
    etags[2] = send(2)
    site.c.daos('fs', 'undo', f'daos://tank/{b}/', *options.split(), check=True)
    etags[3] = send(3)
    site.must('POST', path, part_list(etags), uploadId=upload_id)
    assert site.must('GET', path).body == b''.join(pieces)


# ---- versions and mounts ----

def overwrite(path, offset=0):
    with path.open('r+b') as file:
        file.seek(offset)
        file.write(b'!!')


def test_a_version_id_never_gives_other_bytes(site):
    b = site.bucket(versions=True)
    bodies = {'small': b'signed contract', 'large': LARGE, 'longer': LARGE}
    ids = {key: site.put(b, key, body) for key, body in bodies.items()}
    bodies['parts'], ids['parts'] = bytes(5 << 20) + LARGE, upload(site, b, 'parts', [bytes(5 << 20), LARGE])
    with site.mounted(b) as m:
        for key in ids:
            os.utime(m / key, (1, 1))
            reply = site.must('GET', f'/{b}/{key}', versionId=ids[key])
            assert (reply.body, reply.headers['x-amz-version-id']) == (bodies[key], ids[key])
            overwrite(m / key, len(bodies[key]) - (0 if key == 'longer' else 2))
    for key in ids:
        current = site.must('GET', f'/{b}/{key}')
        assert current.body.endswith(b'!!') and 'x-amz-version-id' not in current.headers
        for _ in ('current', 'older'):
            assert site.send('GET', f'/{b}/{key}', versionId=ids[key]).status == 403
            assert site.send('PUT', f'/{b}/copy', b'', {'x-amz-copy-source': f'/{b}/{key}?versionId={ids[key]}'}).status == 403
            site.put(b, key)
