# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Lifecycle rules count from the arrival of an object, and are tested again in the transaction that deletes."""
import contextlib, ctypes, email.utils, os, re, time
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster import wait_until
from file_trees import write_at
from s3_gated import DAY, GatedGateway, Site, next_second
from s3_http import Connection

RENAME_EXCHANGE = 2
LAST_YEAR = (time.time() - 365 * DAY,) * 2
EXPIRE = '<Expiration><Days>1</Days></Expiration>'
NONCURRENT = '<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{}</NoncurrentVersionExpiration>'
ABORT = '<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>'
TAGGED = '<Filter><Tag><Key>tmp</Key><Value>yes</Value></Tag></Filter>'
TAGGING = b'<Tagging><TagSet><Tag><Key>tmp</Key><Value>yes</Value></Tag></TagSet></Tagging>'
LAST_RULE = '<Filter><Prefix>zz</Prefix></Filter><Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>'


@pytest.fixture(scope='module')
def running_site():
    with contextlib.closing(Site()) as running:
        yield running


@pytest.fixture
def site(running_site):
    """The buckets of a test go with it, so that passes stay short, and no gate holds the rule of another test."""
    yield running_site
    for name in re.findall('<Name>(.*?)<', running_site.must('GET', '/').body.decode()):
        running_site.c.daos('cont', 'destroy', 'tank', name, '--force', check=True)


def set_rules(site, bucket, *rules):
    site.put(bucket, 'zz')
    site.rules(bucket, *rules, LAST_RULE)


def wait_for_pass(site, bucket):
    wait_until('the last rule is applied', lambda: 'zz' not in site.keys_of(bucket))


def ageing():
    """Returns a time at which all that exists is a day old, and all that comes later is not."""
    return next_second() - 1 + DAY


def uploads_of(site, bucket):
    return re.findall('<UploadId>(.*?)<', site.must('GET', f'/{bucket}', uploads='').body.decode())


# ---- age ----

def test_age_counts_from_the_arrival_at_the_key(site):
    b = site.bucket('tmp/old', 'tmp/tagged', 'tmp/rewritten', 'keep/renamed', 'keep/linked', 'keep/folder/deep/file', 'tmp/w', 'tmp/w/x')
    with site.mounted(b) as m:
        (m / 'tmp/from-mount').write_text('x')
        os.link(m / 'tmp/from-mount', m / 'tmp/old-link')  # the first link changes the superblock, which dates a bucket without a stamp
        (m / 'tmp/old-link').unlink()
        later = ageing()
        (m / 'tmp/copied').write_text('x')
        (m / 'tmp/rewritten').write_text('new')
        for name in ('copied', 'rewritten'):
            os.utime(m / 'tmp' / name, LAST_YEAR)
        (m / 'keep/renamed').rename(m / 'tmp/renamed')
        (m / 'keep/folder').rename(m / 'tmp/folder')
        os.link(m / 'keep/linked', m / 'tmp/linked')
    for _ in range(2):
        site.must('PUT', f'/{b}/tmp/tagged', TAGGING, tagging='')
    set_rules(site, b, f'<Filter><Prefix>tmp/</Prefix></Filter>{EXPIRE}')
    announced = re.search('expiry-date="(.*?)"', site.must('HEAD', f'/{b}/tmp/copied').headers['x-amz-expiration'])[1]
    assert later < email.utils.parsedate_to_datetime(announced).timestamp() <= time.time() + DAY
    with GatedGateway(site.c).apply_rules(later) as g:
        wait_for_pass(site, b)
        assert site.keys_of(b) == ['keep/linked', 'tmp/copied', 'tmp/folder/deep/file', 'tmp/linked', 'tmp/renamed', 'tmp/rewritten']
        later = ageing()
        with site.mounted(b) as m:  # as rsync does each night
            for folder in (m, m / 'tmp/folder'):
                os.utime(folder, LAST_YEAR)
        g.set_time(later)
        wait_until('the others have expired', lambda: site.keys_of(b) == ['keep/linked'])


@pytest.mark.parametrize('way', ['rename', 'exchange'])
def test_a_folder_that_returns_to_its_place_gets_its_whole_time_again(site, way):
    b = site.bucket('keep/folder/k', 'keep/other/k', 'trash/old')
    set_rules(site, b, f'<Filter><Prefix>trash/</Prefix></Filter>{EXPIRE}')
    with site.mounted(b) as m, GatedGateway(site.c) as g:
        kept, other, trashed = m / 'keep/folder', m / 'keep/other', m / 'trash/folder'
        next_second()  # the gateway stamps only a folder that is younger than its file
        kept.rename(trashed)
        g.apply_rules(time.time())
        wait_for_pass(site, b)
        assert 'user.s3.arrived' in os.listxattr(trashed)
        gate = g.gate('delete.zz')  # no pass sees the folders while they are away
        site.put(b, 'zz')
        gate.wait()
        later = ageing()
        if way == 'rename':
            trashed.rename(kept)
            kept.rename(trashed)
        for _ in range(2 if way == 'exchange' else 0):
            assert ctypes.CDLL(None).renameat2(0, bytes(trashed), 0, bytes(other), RENAME_EXCHANGE) == 0
        g.set_time(later)
        gate.open()
        wait_until('the old object has expired', lambda: 'trash/old' not in site.keys_of(b))
    assert site.keys_of(b) == ['keep/other/k', 'trash/folder/k']


def test_the_time_of_a_newer_version_does_not_age_the_older_one(site):
    b = site.bucket(versions=True)
    ids = [site.put(b, 'k') for _ in range(2)]
    later = ageing()
    ids.append(site.put(b, 'k'))
    with site.mounted(b) as m:
        os.utime(m / 'k', LAST_YEAR)
    set_rules(site, b, NONCURRENT.format(''))
    with GatedGateway(site.c).apply_rules(later):
        wait_for_pass(site, b)
    assert [i for i in ids if i in site.versions_of(b)] == ids[1:]


@pytest.mark.parametrize('way', ['restore', 'clone', 'copy', 'rollback', 'undo'])
def test_objects_that_are_brought_back_get_their_whole_time_again(site, way):
    b, c = site.bucket('folder/k'), site.c
    site.put(b, 'empty', b'')
    site.must('POST', f'/{b}/unfinished', uploads='')
    set_rules(site, b, ABORT, EXPIRE)  # EXPIRE removes 'zz' too, which ends the wait for the pass
    c.daos('cont', 'create-snap', 'tank', b, '--snap', 'good', check=True)
    if way == 'restore':
        c.daos('cont', 'backup', 'tank', b, '--to', c.dir / b, check=True)
    later, back = ageing(), b if way in ('rollback', 'undo') else site.name()
    if way in ('clone', 'copy'):
        c.daos('cont' if way == 'clone' else 'fs', way, '--src', f'daos://tank/{b}', '--dst', f'daos://tank/{back}', check=True)
    if way == 'restore':
        c.daos('cont', 'restore', 'tank', back, '--from', c.dir / b, check=True)
    with GatedGateway(c).apply_rules(later) as g:
        wait_for_pass(site, b)
        assert site.keys_of(b) == uploads_of(site, b) == [], c.console(g.name)
        if way == 'rollback':
            c.daos('cont', 'rollback', 'tank', b, '--snap', 'good', '--evict', check=True)
            wait_until('the bucket is open again', lambda: site.send('GET', f'/{b}').status == 200)
        if way == 'undo':
            c.daos('fs', 'undo', f'daos://tank/{b}/', '--to', 'good', check=True)
        for _ in range(2):  # the second pass has begun after the objects were back
            site.put(back, 'zz')
            wait_for_pass(site, back)
    assert site.keys_of(back) == ['empty', 'folder/k'] and len(uploads_of(site, back)) == 1


def test_a_deletion_that_fails_is_logged_and_tried_again(site):
    b = site.bucket('k', 'other')
    set_rules(site, b, EXPIRE)
    with GatedGateway(site.c) as g:
        (g.dir / 'fail.k').touch()
        g.apply_rules(ageing())
        wait_for_pass(site, b)
        assert site.keys_of(b) == ['k']
        line = f'bucket {b}: lifecycle rule 1 is applied only in part: Input/output error'
        wait_until('the rule has ended', lambda: line in site.c.console(g.name))
        (g.dir / 'fail.k').unlink()
        wait_until('the object has expired', lambda: not site.keys_of(b))


# ---- changes during a pass ----

@contextlib.contextmanager
def held_pass(site, bucket, gate_name):
    """Holds a pass at the gate while the block runs. At the time of the pass, only what exists now is a day old."""
    with GatedGateway(site.c) as g:
        gate = g.gate(gate_name)
        g.apply_rules(ageing())
        gate.wait()
        yield
        gate.open()
        wait_for_pass(site, bucket)


def on_mount(site, bucket, change):
    with site.mounted(bucket) as m:
        change(m)


RESCUES = {
    'tag': lambda site, b: site.must('DELETE', f'/{b}/folder/k', tagging=''),
    'rule': lambda site, b: site.rules(b, LAST_RULE),
    'folder': lambda site, b: on_mount(site, b, lambda m: (m / 'folder').rename(m / 'kept')),
    'touch': lambda site, b: on_mount(site, b, lambda m: os.utime(m / 'folder/k')),
    'write': lambda site, b: on_mount(site, b, lambda m: (m / 'folder/k').write_text('new')),
}


@pytest.mark.parametrize('gate, rescue', [('delete', 'tag'), ('delete', 'write'), ('remove', 'tag'), ('remove', 'rule'),
                                          ('remove', 'folder'), ('remove', 'touch')])
def test_an_object_stays_if_the_rule_stops_applying(site, gate, rescue):
    """The rescue comes before the transaction (delete), or between its reads and its commit (remove)."""
    b = site.bucket()
    site.put(b, 'folder/k', headers={'x-amz-tagging': 'tmp=yes'})
    set_rules(site, b, TAGGED + EXPIRE)
    with held_pass(site, b, f'{gate}.k'):
        RESCUES[rescue](site, b)
    assert site.keys_of(b) == ['kept/k' if rescue == 'folder' else 'folder/k']


@pytest.mark.parametrize('size', [8, 20 << 20])
def test_an_object_stays_if_a_mount_writes_to_it_just_before_the_commit(site, size):
    """Such a write leaves the directory entry alone. The large file has data on several targets."""
    b = site.bucket()
    site.put(b, 'folder/k', bytes(size))
    set_rules(site, b, EXPIRE)
    with GatedGateway(site.c) as g:
        begin = g.gate('delete.k')
        g.apply_rules(ageing())
        begin.wait()
        last_read = g.gate('read.folder')  # the transaction tests the file first, and then its path
        begin.open()
        last_read.wait()
        on_mount(site, b, lambda m: write_at(m / 'folder/k', size // 2, b'new'))
        last_read.open()
        wait_for_pass(site, b)
    assert site.keys_of(b) == ['folder/k']


@pytest.mark.parametrize('method', ['PUT', 'DELETE'])
def test_the_condition_of_a_request_notices_such_a_write_too(site, method):
    b = site.bucket('k')
    condition = {'If-Match': site.must('HEAD', f'/{b}/k').headers['ETag']}
    with ThreadPoolExecutor() as threads, GatedGateway(site.c).start() as g, contextlib.closing(Connection(g.url, site.keys)) as s3:
        gate = g.gate('remove.k')
        reply = threads.submit(s3.send, method, f'/{b}/k', b'', condition)
        gate.wait()
        on_mount(site, b, lambda m: write_at(m / 'k', 0, b'gra'))
        gate.open()
        assert reply.result().status == 412
    assert site.must('GET', f'/{b}/k').body == b'gracious'


@pytest.mark.parametrize('rescue', ['tag', 'kept version', 'successor'])
def test_a_version_stays_if_the_rule_stops_applying(site, rescue):
    b = site.bucket(versions=True)
    ids = [site.put(b, 'k', headers={'x-amz-tagging': 'tmp=yes'}) for _ in range(2 if rescue == 'successor' else 3)]
    set_rules(site, b, TAGGED + NONCURRENT.format(f'<NewerNoncurrentVersions>{len(ids) - 2}</NewerNoncurrentVersions>'))
    with held_pass(site, b, f'remove.@{ids[0]}'):
        if rescue == 'tag':
            site.must('DELETE', f'/{b}/k', tagging='', versionId=ids[0])
        else:
            site.must('DELETE', f'/{b}/k', versionId=ids[1])
        if rescue == 'successor':  # the oldest version becomes noncurrent again, just now
            site.put(b, 'k')
    assert ids[0] in site.versions_of(b)


def test_a_marker_stays_if_it_is_no_longer_alone(site):
    b = site.bucket(versions=True)
    marker = site.must('DELETE', f'/{b}/k').headers['x-amz-version-id']
    set_rules(site, b, '<Filter><Prefix>k</Prefix></Filter><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>')
    with held_pass(site, b, 'delete.k'):
        site.put(b, 'k')
    assert marker in site.versions_of(b)


def test_an_upload_stays_if_its_rule_is_removed(site):
    b = site.bucket()
    site.must('POST', f'/{b}/k', uploads='')
    uploads = uploads_of(site, b)
    set_rules(site, b, ABORT)
    with held_pass(site, b, f'mark.{uploads[0]}'):
        site.rules(b, LAST_RULE)
    assert uploads_of(site, b) == uploads
