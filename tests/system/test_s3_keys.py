# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Any text is an S3 key, and a page of a listing costs its own size. Two gateways serve one pool.

LIST_KEYS sets the size of the large folder, and KEY_DEPTH the slashes of the deepest key. `make soak` uses a million and 1,024."""
import contextlib, itertools, os, random, re

import pytest
from configurations import System
from s3_counted import CountedGateway, make_public
from s3_http import Connection
from test_s3 import code
from test_s3_strict import Site, together

LIST_KEYS, KEY_DEPTH = int(os.environ.get('LIST_KEYS', 4000)), int(os.environ.get('KEY_DEPTH', 40))
ODD_KEYS = ['a', 'a/b', 'c/d', 'c', 'a-b', '/', '/rooted', '//', 'a//b', 'a/', 'dir/', 'cache/https://example.org/x', '.', '..', './a',
            'a/../b', '.daos_s3', '.daos_s3/new/x', '%s3key', 'a/%s3key', '%s3key=', 'k' * 255, 'k' * 256, 'k' * 1024, 'k' * 300 + '/x',
            '文' * 86, '@x', 'a/@x']


@pytest.fixture(scope='module')
def site():
    with System(disk=f'{3 + LIST_KEYS // 100_000}GiB') as c:
        c.up()
        c.pool('tank', f'{2 + LIST_KEYS // 200_000}GB', '--tier-ratio', '50')  # empty files take only space for metadata
        yield Site(c)


def in_order(keys):
    return sorted(keys, key=str.encode)


def paged(site, method, members, **args):
    """The members of all pages, without the order between different members."""
    pages = site.ann.s3.get_paginator(method).paginate(**args)
    return [row for page in pages for member in members for row in page.get(member, [])]


# ---- any key ----

def test_any_key_is_stored_listed_and_deleted(site):
    b = site.bucket()
    for key in ODD_KEYS:
        site.put(b, key, key.encode())
    assert [site.ann.get(b, key).decode() for key in ODD_KEYS] == ODD_KEYS
    for method in ('list_objects', 'list_objects_v2'):
        rows = paged(site, method, ['Contents'], Bucket=b, PaginationConfig={'PageSize': 3})
        assert [(row['Key'], row['Size']) for row in rows] == [(key, len(key.encode())) for key in in_order(ODD_KEYS)]
    rows = paged(site, 'list_objects_v2', ['Contents', 'CommonPrefixes'], Bucket=b, Delimiter='/', PaginationConfig={'PageSize': 1})
    assert [row.get('Key') or row['Prefix'] for row in rows] == in_order({re.sub('/.*', '/', key) for key in ODD_KEYS})
    assert code(lambda: site.put(b, 'k' * 1025)) == 'KeyTooLongError'
    left = list(ODD_KEYS)
    random.Random(1).shuffle(left)
    while left:
        site.ann.delete(b, left.pop())
        assert site.ann.keys(b) == in_order(left)
    site.ann.remove_bucket(b)


def test_the_deepest_key(site):
    b, key = site.bucket(), '/' * KEY_DEPTH
    site.put(b, key)
    assert site.ann.get(b, key) == b'precious' and site.ann.keys(b) == [key]
    assert code(lambda: site.ann.remove_bucket(b)) == 'BucketNotEmpty'
    site.ann.delete(b, key)
    site.ann.remove_bucket(b)


def test_any_key_has_versions(site):
    b = site.bucket(versions=True)
    stored = {key: [site.put(b, key, body)['VersionId'] for body in (b'old', b'new')] for key in ODD_KEYS}
    rows = paged(site, 'list_object_versions', ['Versions'], Bucket=b, PaginationConfig={'PageSize': 3})
    assert [(row['Key'], row['VersionId'], row['IsLatest']) for row in rows] == [
        (key, stored[key][i], i == 1) for key in in_order(ODD_KEYS) for i in (1, 0)]
    markers = {key: site.ann.call('delete_object', Bucket=b, Key=key)['VersionId'] for key in ODD_KEYS}
    assert site.ann.keys(b) == []
    for key in reversed(ODD_KEYS):
        site.ann.call('delete_object', Bucket=b, Key=key, VersionId=markers[key])
    assert {site.ann.get(b, key) for key in ODD_KEYS} == {b'new'}


def test_copies_and_multipart_uploads_take_any_key(site):
    b = site.bucket()
    site.put(b, '/from//here/')
    for key in ('archive/', 'archive', 'x' * 400):
        site.ann.call('copy_object', Bucket=b, Key=key, CopySource={'Bucket': b, 'Key': '/from//here/'})
        assert site.ann.get(b, key) == b'precious'
        args = {'Bucket': b, 'Key': key, 'UploadId': site.ann.call('create_multipart_upload', Bucket=b, Key=key)['UploadId']}
        parts = [{'PartNumber': 1, 'ETag': site.ann.call('upload_part', PartNumber=1, Body=b'part', **args)['ETag']}]
        site.ann.call('complete_multipart_upload', MultipartUpload={'Parts': parts}, **args)
        assert site.ann.get(b, key) == b'part'


def test_keys_that_are_paths_are_files(site):
    b = site.bucket()
    mount = site.c.mount('tank', b, '--disable-caching')
    site.put(b, 'a', b'file')
    assert (mount / 'a').read_bytes() == b'file'
    site.put(b, 'a/b', b'below')
    assert [(mount / name).read_bytes() for name in ('a/%s3key', 'a/b')] == [b'file', b'below']
    (mount / 'a/made').mkdir()
    (mount / 'a/made/here').write_text('x')
    (mount / 'a/made-too').write_text('x')
    assert site.ann.keys(b) == ['a', 'a/b', 'a/made-too', 'a/made/', 'a/made/here']
    for key in site.ann.keys(b, 'a/'):
        site.ann.delete(b, key)
    assert (mount / 'a').read_bytes() == b'file'
    site.c.umount(mount)


def test_a_key_beside_its_prefix_on_two_gateways(site):
    """One client keeps replacing "a", while another makes and removes "a/b". Two others must always find "a"."""
    b, busy = site.bucket(), {'a', 'a/b'}
    site.put(b, 'a', b'0')

    def replace():
        for n in range(1, 25):
            assert site.signed('PUT', f'/{b}/a', b'%d' % n, gateway=0).status == 200
            assert site.signed('GET', f'/{b}/a', gateway=1).body == b'%d' % n

    def come_and_go():
        for _ in range(25):
            assert site.signed('PUT', f'/{b}/a/b', b'below', gateway=1).status == 200
            assert site.signed('GET', f'/{b}/a/b', gateway=0).body == b'below'
            assert site.signed('DELETE', f'/{b}/a/b', gateway=1).status == 204

    def work(i):
        if i < 2:
            try:
                (replace, come_and_go)[i]()
            finally:
                busy.remove(('a', 'a/b')[i])
        for _ in range(300 if i >= 2 else 0):
            if not busy:
                break
            assert site.signed('GET', f'/{b}?list-type=2', gateway=i).body.count(b'<Key>a</Key>') == 1
            assert site.signed('HEAD', f'/{b}/a', gateway=i).status == 200
    together(4, work)
    assert site.ann.keys(b) == ['a'] and site.ann.get(b, 'a') == b'24'


# ---- listings ----

def test_a_listing_names_no_other_key_than_the_stored_one(site):
    b = site.bucket()
    site.put(b, 'a\x01b')
    assert b'<Key>a&#x1;b</Key>' in site.signed('GET', f'/{b}?list-type=2').body
    assert site.ann.keys(b) == ['a\x01b']


@pytest.mark.parametrize('deleted', ['none', 'each page', 'each marker'])
def test_pages_of_versions_go_on_behind_their_marker(site, deleted):
    b = site.bucket()
    site.put(b, 'k')
    site.ann.call('put_bucket_versioning', Bucket=b, VersioningConfiguration={'Status': 'Enabled'})
    want = [site.put(b, 'k')['VersionId'] for _ in range(6)][::-1] + ['null', site.put(b, 'l')['VersionId']]
    rows = []
    for page in site.ann.s3.get_paginator('list_object_versions').paginate(Bucket=b, MaxKeys=2):
        rows += page['Versions']
        for row in {'none': [], 'each page': page['Versions'], 'each marker': page['Versions'][-1:]}[deleted]:
            site.ann.call('delete_object', Bucket=b, Key=row['Key'], VersionId=row['VersionId'])
    assert [row['VersionId'] for row in rows] == want
    latest = [want[i] for i in ((0, 2, 4, 6, 7) if deleted == 'each page' else (0, 7))]
    assert [row['VersionId'] for row in rows if row['IsLatest']] == latest


@pytest.mark.parametrize('older_nr, newer_nr', [(0, 2), (2, 2), (2, 0)])
@pytest.mark.parametrize('is_deleted', [False, True])
def test_a_page_that_ends_with_the_version_null_is_not_repeated(site, older_nr, newer_nr, is_deleted):
    """A script that keeps the first versions of each key would delete those that come twice."""
    b, want = site.bucket(), []
    for status, nr in (('Enabled', older_nr), ('Suspended', 1), ('Enabled', newer_nr)):
        site.ann.call('put_bucket_versioning', Bucket=b, VersioningConfiguration={'Status': status})
        want = [site.put(b, 'k').get('VersionId', 'null') for _ in range(nr)][::-1] + want
    want.append(site.put(b, 'z')['VersionId'])
    first = site.ann.call('list_object_versions', Bucket=b, MaxKeys=newer_nr + 1)
    if is_deleted:
        site.ann.call('delete_object', Bucket=b, Key='k', VersionId='null')

    def rest(marker):
        return [row['VersionId'] for row in site.ann.call('list_object_versions', Bucket=b, KeyMarker='k', VersionIdMarker=marker)['Versions']]
    assert [row['VersionId'] for row in first['Versions']] + rest(first['NextVersionIdMarker']) == want
    assert rest('null') == (want[-1:] if is_deleted else want[newer_nr + 1:])


def test_pages_of_multipart_uploads(site):
    b = site.bucket()
    made = [(key, site.ann.call('create_multipart_upload', Bucket=b, Key=key)['UploadId']) for key in 'z a/1 a/2 b b b a+ c/1'.split()]
    site.ann.call('abort_multipart_upload', Bucket=b, Key='c/1', UploadId=made.pop()[1])
    rows = paged(site, 'list_multipart_uploads', ['Uploads'], Bucket=b, PaginationConfig={'PageSize': 2})
    assert [(row['Key'], row['UploadId']) for row in rows] == sorted(made)
    rows = paged(site, 'list_multipart_uploads', ['Uploads', 'CommonPrefixes'], Bucket=b, Delimiter='/', PaginationConfig={'PageSize': 1})
    assert [row.get('Key') or row['Prefix'] for row in rows] == ['a+', 'a/', 'b', 'b', 'b', 'z']
    assert re.findall(b'<Key>(.*?)<', site.signed('GET', f'/{b}?encoding-type=url&prefix=a&uploads=').body) == [b'a%2B', b'a/1', b'a/2']


def test_pages_of_uploads_with_long_keys_and_earlier_ids(site):
    """An ID has only the first 100 bytes of its key, and that of an earlier release has none."""
    b, dice = site.bucket(), random.Random(1)
    keys = ['k' * dice.choice((0, 1, 98, 99, 100)) + ''.join(dice.choices('/ab', k=dice.randint(1, 3))) for _ in range(40)]
    made = [(key, site.ann.call('create_multipart_upload', Bucket=b, Key=key)['UploadId']) for key in keys]
    mount = site.c.mount('tank', b)
    for n, (key, id) in enumerate(made[:6]):
        (mount / '.daos_s3/uploads' / id).rename(mount / '.daos_s3/uploads' / id[-36:])
        made[n] = key, id[-36:]
    site.c.umount(mount)
    for prefix, delimiter, size in itertools.product(('', 'k' * 99, 'k' * 100 + 'a'), ('', '/'), (1, 3)):
        rows = paged(site, 'list_multipart_uploads', ['Uploads', 'CommonPrefixes'], Bucket=b, Prefix=prefix, Delimiter=delimiter,
                     PaginationConfig={'PageSize': size})
        got = [(row.get('Key') or row['Prefix'], row.get('UploadId', '')) for row in rows]
        want = {(key[:key.index('/', len(prefix)) + 1], '') if delimiter and '/' in key[len(prefix):] else (key, id)
                for key, id in made if key.startswith(prefix)}
        assert (sorted(got) if delimiter and size > 1 else got) == sorted(want)


def test_pages_of_buckets(site):
    for name in ('paged-1', 'paged-3', 'paged-4'):
        site.ann.make_bucket(name)
    site.bob.make_bucket('paged-2')
    first = site.signed('GET', '/?max-buckets=2&prefix=paged-').body.decode()
    token = re.search('<ContinuationToken>(.*?)<', first)[1]
    second = site.signed('GET', f'/?continuation-token={token}&max-buckets=2&prefix=paged-').body.decode()
    assert [re.findall('<Name>(.*?)<', page) for page in (first, second)] == [['paged-1', 'paged-3'], ['paged-4']]
    assert 'ContinuationToken' not in second


# ---- what a page costs ----

@pytest.fixture(scope='module')
def counted(site):
    with contextlib.closing(CountedGateway(site.c)) as gateway:
        yield gateway


@pytest.fixture
def s3(site):
    with contextlib.closing(Connection(site.url, (site.keys.access_key, site.keys.secret_key))) as connection:
        yield connection


def public_bucket(site, s3, versions=False):
    name = site.bucket(versions)
    make_public(s3, name)
    return name


def test_a_page_takes_as_many_requests_in_a_large_folder(site, s3, counted):
    """A mount makes the folders, which must be as cheap to list as the gateway's own."""
    b, sizes = public_bucket(site, s3), {'few': 2000, 'lot': LIST_KEYS}
    mount = site.c.mount('tank', b)
    for folder, size in sizes.items():
        (mount / folder).mkdir()
        for n in range(size):
            os.mknod(f'{mount}/{folder}/{n:08}')  # takes fewer FUSE requests than open() and close()
    site.c.umount(mount)

    def measure(folder):
        query, size = f'prefix={folder}%2F', sizes[folder]
        first = counted.count('GET', f'/{b}?list-type=2&{query}')
        assert re.findall(r'<Key>(.*?)<', counted.body.decode()) == [f'{folder}/', *(f'{folder}/{n:08}' for n in range(999))]
        late = counted.count('GET', f'/{b}?marker={folder}%2F{size - 900:08}&max-keys=10&{query}')
        assert f'<NextMarker>{folder}/{size - 890:08}<'.encode() in counted.body
        return [first, late, counted.count('GET', f'/{b}?max-keys=10&{query}&versions=')]
    few, lot = measure('few'), measure('lot')
    print(f'requests for the first page, for ten late keys, and for ten versions: {few} of 2000 keys, {lot} of {LIST_KEYS}')
    assert few == lot and 0 < few[0] < 1000 * site.c.targets + 50 and max(few[1:]) < 50


def test_a_listed_small_object_takes_one_request(site, s3, counted):
    b = public_bucket(site, s3)
    etags = [s3.must('PUT', f'/{b}/folder/{n:03}', b'%d' % n).headers['ETag'] for n in range(100)]
    assert counted.count('GET', f'/{b}?list-type=2') < 100 + 10
    assert re.findall('<ETag>(.*?)<', counted.body.decode().replace('&quot;', '"')) == etags


def test_a_late_page_of_versions_skips_the_newer_ones(site, s3, counted):
    b = public_bucket(site, s3, versions=True)
    ids = [site.put(b, 'k')['VersionId'] for _ in range(30)]
    early, late = (counted.count('GET', f'/{b}?key-marker=k&max-keys=2&version-id-marker={ids[i]}&versions=') for i in (27, 15))
    assert 0 < early == late


def test_a_page_of_uploads_skips_the_others(site, s3, counted):
    """One request reads up to a thousand uploads, so the bucket needs more than that."""
    b = public_bucket(site, s3)
    queries = ['max-uploads=2', 'max-uploads=2&key-marker=m%2F0005', 'prefix=z', 'max-uploads=2&delimiter=%2F&key-marker=m%2F']

    def begin_and_count(keys):
        for key in keys:
            s3.must('POST', f'/{b}/{key}', uploads='')
        return [counted.count('GET', f'/{b}?uploads=&{query}') for query in queries]
    few = begin_and_count(['a', 'z', *(f'm/{n:04}' for n in range(20))])
    assert begin_and_count(f'm/{n:04}' for n in range(20, 1100)) == few
    assert counted.count('GET', f'/{b}?uploads=&delimiter=%2F&max-uploads=5') <= max(few) + 1
    assert re.findall(b'<(?:Key|CommonPrefixes><Prefix)>(.*?)<', counted.body) == [b'a', b'z', b'm/']


def test_a_deep_key_takes_requests_in_proportion_to_its_depth(site, s3, counted):
    b = public_bucket(site, s3)

    def measure(depth):
        path = f'/{b}/{"d/" * depth}k'
        return [counted.count(*step) for step in [('PUT', path), ('GET', path), ('GET', f'/{b}?list-type=2'), ('DELETE', path)]]
    counts = list(zip(measure(6), measure(30)))
    assert all(0 < deep <= 5.5 * shallow for shallow, deep in counts), counts
