# SPDX-License-Identifier: BSD-2-Clause-Patent
"""How the S3 gateway commits objects: what that costs, who conflicts, what readers keep, and uploads that need no copy."""
import contextlib, ctypes, hashlib, itertools, os, pathlib, random, re, shutil, signal, time

import pytest
from cluster import build, wait_until
from configurations import System
from s3_counted import CountedGateway, make_public
from s3_http import Connection, part_list
from test_s3 import Gateway
from test_s3_strict import together

MIB = 1 << 20
PART = 5 * MIB


class Service:
    """Two gateways, and their user."""
    def __init__(self, c):
        self.c, self.gateways, self.numbers = c, [Gateway(c), Gateway(c, name='web2')], itertools.count()
        self.keys = self.gateways[0].user('ann')

    def connect(self, gateway=0):
        return contextlib.closing(Connection(self.gateways[gateway % 2].url, self.keys))

    @contextlib.contextmanager
    def mounted(self, bucket):
        mount = self.c.mount('tank', bucket, '--disable-caching', '-o', 'dirsync')
        try:
            yield mount
        finally:
            self.c.umount(mount)


@pytest.fixture(scope='module')
def service():
    with System(disk='2600MiB') as c:
        c.up()
        c.pool(size='2GB')
        yield Service(c)


@pytest.fixture
def s3(service):
    with service.connect() as connection:
        yield connection


@pytest.fixture
def b(service, s3):
    name = f'bucket-{next(service.numbers)}'
    s3.make_bucket(name)
    return name


def noise(size, seed=0):
    return random.Random(seed).randbytes(size)


def versions_of(s3, bucket):
    return re.findall('<VersionId>(.*?)<', s3.must('GET', f'/{bucket}', versions='').body.decode())


# ---- costs and conflicts ----

@pytest.fixture
def counted(service, b):
    with contextlib.closing(CountedGateway(service.c, f'counted-{b}')) as gateway:
        yield gateway


@pytest.mark.parametrize('folder', ['', 'folder/', 'a/b/c/d/'])
def test_a_small_put_is_one_change_and_a_get_two_requests(service, s3, b, counted, folder):
    """Besides, a gateway renews its path lease every 0.75 s, and looks up a folder that it reads from every 5 s."""
    nr, body, depth = 50, noise(4096), folder.count('/')
    make_public(s3, b)
    # A target's first transaction restarts if it began on another target. This one raises the fence, whose copies are on all targets.
    s3.must('DELETE', f'/{b}', lifecycle='')
    s3.must('PUT', f'/{b}/{folder}first', body)
    with counted.holding(b), service.mounted(b) as mount, contextlib.ExitStack() as files:
        for read_nr in (1, 2):  # creating, and then replacing
            for i in range(nr):
                assert counted.cost('PUT', f'/{b}/{folder}{i}', body) == {'tx': 1, 'rw': read_nr + depth}
                files.enter_context(open(mount / f'{folder}{i}'))  # otherwise the gateway frees it during a later request
        begin, extra_nr = time.monotonic(), 0
        counted.cost('GET', f'/{b}/{folder}first')
        for i in range(nr):
            cost = counted.cost('GET', f'/{b}/{folder}{i}')
            assert counted.body == body and set(cost) == {'rw'}
            extra_nr += cost['rw'] - 2
        seconds = time.monotonic() - begin
    assert 0 <= extra_nr <= (seconds // 0.75 + seconds // 5 * depth if folder else 0)


def test_large_objects_have_the_plain_layout(service, s3, b):
    """It takes the least requests and space for them. An object of less than a chunk has one group."""
    s3.must('PUT', f'/{b}/medium', noise(MIB - 1))
    s3.must('PUT', f'/{b}/large', noise(MIB))
    upload = re.findall('<UploadId>(.*?)<', s3.must('POST', f'/{b}/parts', uploads='').body.decode())[0]
    etag = s3.must('PUT', f'/{b}/parts', noise(PART), partNumber='1', uploadId=upload).headers['ETag']
    s3.must('POST', f'/{b}/parts', part_list({1: etag}), uploadId=upload)
    shown = [service.c.daos('-j', 'fs', 'get-attr', 'tank', b, '--dfs-path', f'/{key}', check=True).json['response']
             for key in ('medium', 'large', 'parts')]
    wide, narrow = {1: ('S2', 'S1'), 3: ('RP_2G2', 'RP_2G1'), 5: ('EC_2P1G2', 'RP_2G1')}[service.c.engines]
    assert [(one['oclass'], one.get('first_chunk_oclass')) for one in shown] == [(wide, narrow), (wide, None), (wide, None)], shown


def is_stopped(process):
    return ') T ' in pathlib.Path(f'/proc/{process.pid}/stat').read_text()


@pytest.mark.parametrize('versions', [False, True])
def test_writers_of_different_keys_do_not_conflict(service, s3, b, versions):
    """One gateway stops between its reads and its commit. Meanwhile another one creates, replaces and deletes keys beside it."""
    if versions:
        s3.set_versioning(b, 'Enabled')
    for key in ('own', 'own', 'replaced', 'deleted'):
        s3.must('PUT', f'/{b}/folder/{key}', b'old')
    stalling = CountedGateway(service.c, f'stall-{b}', build / 'tests/system/daos_s3_planted', {'S3_PLANTED': 'stall'})
    with contextlib.closing(stalling), contextlib.closing(Connection(stalling.url, service.keys)) as late, \
            service.mounted(b) as mount, open(mount / 'folder/own'):  # Otherwise the gateway frees that file, with a further commit.
        late.begin('PUT', f'/{b}/folder/own', b'late')
        wait_until('it stops before its commit', lambda: is_stopped(stalling.process))
        stalling.sent()
        for method, key in (('PUT', 'new'), ('PUT', 'replaced'), ('DELETE', 'deleted')):
            s3.must(method, f'/{b}/folder/{key}', b'x' if method == 'PUT' else b'')
        stalling.process.send_signal(signal.SIGCONT)
        assert late.reply().status == 200 and stalling.sent() == {'tx': 1}


@pytest.mark.parametrize('versions', [False, True])
def test_sixteen_writers_of_different_keys_rarely_retry(service, s3, b, counted, versions):
    """The engines detect conflicts by hashes of keys, so a rare retry is possible."""
    if versions:
        s3.set_versioning(b, 'Enabled')
    s3.must('PUT', f'/{b}/folder/first')

    def write(i):
        with contextlib.closing(Connection(counted.url, service.keys)) as own:
            for n in range(25):
                own.must('PUT', f'/{b}/folder/{i}.{n}', b'x')
    counted.sent()
    together(16, write)
    commit_nr = counted.sent()['tx']
    assert 16 * 25 <= commit_nr <= 16 * 25 * 1.02


@pytest.mark.parametrize('versions', [False, True])
def test_writers_of_one_key_all_succeed(service, s3, b, versions):
    if versions:
        s3.set_versioning(b, 'Enabled')

    def write(i):
        with service.connect(i) as own:
            return [own.must('PUT', f'/{b}/folder/k', b'%d' % i).headers['x-amz-version-id'] or 'null' for _ in range(3)]
    assert set(itertools.chain(*together(32, write))) == set(versions_of(s3, b))


def test_eight_writers_append_to_one_log(service, s3, b):
    """Delta Lake commits like this: a writer tries the next number until it is the one that creates it."""
    def append(i):
        won, number = {}, 0
        with service.connect(i) as own:
            while len(won) < 125:
                body = b'%d.%d' % (i, len(won))
                status = own.send('PUT', f'/{b}/log/{number:04}', body, {'If-None-Match': '*'}).status
                assert status in (200, 412)
                if status == 200:
                    won[number] = body
                number += 1
        return won
    appends = [append for won in together(8, append) for append in won.items()]
    assert sorted(number for number, _ in appends) == list(range(1000))
    for number, body in appends:
        assert s3.must('GET', f'/{b}/log/{number:04}').body == body


def test_a_put_that_stalls_cannot_overwrite_once_versions_are_enabled(service, s3, b):
    s3.must('PUT', f'/{b}/k', b'precious')
    stalling = service.c.start('web-stall', build / 'tests/system/daos_s3_planted', 'start', 'tank', '--port', 0, env={'S3_PLANTED': 'stall'})
    url = wait_until('it listens', lambda: re.search(r' is at (\S+)', service.c.console('web-stall')))[1]
    with contextlib.closing(Connection(url, service.keys)) as late:
        late.begin('PUT', f'/{b}/k', b'late')
        wait_until('it stops before its commit', lambda: is_stopped(stalling))
        s3.set_versioning(b, 'Enabled')
        stalling.send_signal(signal.SIGCONT)
        id = late.reply().headers['x-amz-version-id']
    service.c.stop('web-stall')
    assert versions_of(s3, b) == [id, 'null'] and s3.must('GET', f'/{b}/k', versionId='null').body == b'precious'


def test_two_gateways_keep_each_others_settings(service, s3, b):
    documents = {'tagging': '<Tagging><TagSet><Tag><Key>k</Key><Value>{}</Value></Tag></TagSet></Tagging>',
                 'cors': '<CORSConfiguration><CORSRule><AllowedOrigin>{}</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>'
                         '</CORSConfiguration>'}
    with service.connect(1) as other:
        for n in range(10):
            together(2, lambda i: (s3, other)[i].must('PUT', f'/{b}', [*documents.values()][i].format(f'round-{n}').encode(),
                                                      **{[*documents][i]: ''}))
            s3.must('DELETE', f'/{b}', policy='')  # any change makes the gateway read the settings again
            assert all(b'round-%d' % n in s3.must('GET', f'/{b}', **{name: ''}).body for name in documents)


# ---- readers ----

@pytest.mark.parametrize('remover', ['gateway', 'mount'])
def test_a_download_outlives_its_object(service, s3, b, remover):
    old = noise(40 * MIB)  # more than the sockets hold
    s3.must('PUT', f'/{b}/read', old)
    with service.connect(1) as reader, service.mounted(b) as mount:
        reader.begin('GET', f'/{b}/read')
        download = reader.http.getresponse()
        if remover == 'mount':
            (mount / 'read').unlink()
        s3.must('PUT', f'/{b}/read', b'new')
        service.c.daos('fs', 'check', 'tank', b, '--flags', 'remove', check=True)  # frees all orphans that are not open
        assert download.read() == old and s3.must('GET', f'/{b}/read').body == b'new'


def test_the_dead_files_of_earlier_releases_are_removed(service, b):
    with service.mounted(b) as mount:
        (dead := mount / '.daos_s3/dead').mkdir(parents=True)
        (dead / f'file-{1:016x}-{0:016x}').write_text('old')
        Gateway(service.c, '--lifecycle-interval', 1, name='web-reaper')
        wait_until('they are gone', lambda: not dead.exists())
        service.c.stop('web-reaper')


def test_orphans_make_room_when_the_pool_is_full(service):
    c = service.c
    c.pool('small', '300MB', may_be_aged=False)
    c.start('web-small', 'daos_s3', 'start', 'small', '--port', 0)
    url = wait_until('it listens', lambda: re.search(r' is at (\S+)', c.console('web-small')))[1]
    user, body = c.run('daos_s3', '-j', 'user', 'add', 'small', 'ann', check=True).json['response'], bytes(60 * MIB)
    with contextlib.closing(Connection(url, (user['access_key'], user['secret_key']))) as s3:
        s3.make_bucket('full')
        for _ in range(6):
            s3.must('PUT', '/full/k', body)
    c.stop('web-small')


# ---- objects that are also files ----

def test_a_small_object_shows_what_a_mount_has_changed(service, s3, b):
    changes = {'overwritten': (lambda fd: os.pwrite(fd, b'X', 0), b'Xbc'), 'longer': (lambda fd: os.pwrite(fd, b'd', 3), b'abcd'),
               'shorter': (lambda fd: os.ftruncate(fd, 1), b'a')}
    changes |= {f'hole-{at}': (lambda fd, at=at: os.pwrite(fd, b'z', at), b'abc'.ljust(at, b'\0') + b'z') for at in (9, 9 * MIB)}
    etag = [s3.must('PUT', f'/{b}/{key}', b'abc').headers['ETag'] for key in changes][0]
    with service.mounted(b) as mount:
        for key, (change, expected) in changes.items():
            with open(mount / key, 'r+b') as file:
                change(file.fileno())
            reply = s3.must('GET', f'/{b}/{key}')
            assert reply.body == expected and reply.headers['ETag'] != etag, key


@pytest.mark.parametrize('size', [3, MIB])
def test_a_replaced_file_keeps_its_other_names_and_passes_no_attributes_on(service, s3, b, size):
    s3.must('PUT', f'/{b}/k', noise(size), {'x-amz-meta-a': 'b'})
    with service.mounted(b) as mount:
        os.link(mount / 'k', mount / 'link')
        s3.must('PUT', f'/{b}/k', b'new')
        os.setxattr(mount / 'k', 'user.note', b'old')
        s3.must('PUT', f'/{b}/k', b'newer')
        s3.must('PUT', f'/{b}/link', b'<Tagging><TagSet/></Tagging>', tagging='')
        reply = s3.must('GET', f'/{b}/link')
        assert (reply.body, reply.headers['x-amz-meta-a'], (mount / 'link').stat().st_nlink) == (noise(size), 'b', 1)
        assert os.listxattr(mount / 'k') == ['user.s3']
        s3.must('DELETE', f'/{b}/link')
        assert not (mount / 'link').exists()


def test_a_copy_of_an_old_version_from_a_mount_replaces_no_version(service, s3, b):
    s3.set_versioning(b, 'Enabled')
    first = s3.must('PUT', f'/{b}/k', b'first').headers['x-amz-version-id']
    s3.must('PUT', f'/{b}/k', b'second')
    with service.mounted(b) as mount:
        os.setxattr(mount / 'k', 'user.s3', os.getxattr(mount / f'.daos_s3/versions/k/@{first}', 'user.s3'))
    s3.must('PUT', f'/{b}/k', b'third')
    assert sorted(s3.must('GET', f'/{b}/k', versionId=id).body for id in versions_of(s3, b)) == [b'first', b'second', b'third']


@pytest.mark.parametrize('versions', ['Enabled', 'not yet'])
def test_a_hard_link_to_an_old_version_changes_no_id(service, s3, b, versions):
    def contents():
        return {id: s3.must('GET', f'/{b}/k', versionId=id).body for id in versions_of(s3, b)}
    if versions == 'Enabled':
        s3.set_versioning(b, 'Enabled')
    first = s3.must('PUT', f'/{b}/k', b'first').headers['x-amz-version-id'] or 'null'
    s3.set_versioning(b, 'Enabled')
    s3.must('PUT', f'/{b}/k', b'second')
    with service.mounted(b) as mount:  # a user restores the first version
        (mount / 'k').unlink()
        os.link(*(mount / '.daos_s3/versions/k').iterdir(), mount / 'k')
    third = s3.must('PUT', f'/{b}/k', b'third').headers['x-amz-version-id']
    (restored,) = set(versions_of(s3, b)) - {first, third}
    assert contents() == {third: b'third', restored: b'first', first: b'first'}
    assert s3.must('GET', f'/{b}/k', versionId=restored).headers['x-amz-version-id'] == restored
    for id in (third, first):
        s3.must('DELETE', f'/{b}/k', versionId=id)
        assert id not in versions_of(s3, b) and len(set(versions_of(s3, b))) == len(versions_of(s3, b))
    assert contents() == {restored: b'first'} and s3.must('GET', f'/{b}/k').headers['x-amz-version-id'] == restored


def exchange(a, b):
    at_fdcwd, rename_exchange = -100, 2
    assert ctypes.CDLL(None).renameat2(at_fdcwd, bytes(a), at_fdcwd, bytes(b), rename_exchange) == 0


@pytest.mark.parametrize('change, expected', [
    (lambda m: (m / 'a/b').rename(m / 'a/moved'), None),
    (lambda m: ((m / 'a').rename(m / 'moved'), (m / 'other').rename(m / 'a')), b'other'),
    (lambda m: exchange(m / 'other', m / 'a'), b'other'),
    (lambda m: (shutil.rmtree(m / 'a'), shutil.copytree(m / 'other', m / 'a')), b'other'),
], ids=['folder', 'ancestor', 'exchange', 'removal'])
def test_a_get_sees_at_once_that_a_mount_has_changed_its_folders(service, s3, b, change, expected):
    """The gateways have just read the key, so they have cached its directory."""
    for top in ('a', 'other'):
        s3.must('PUT', f'/{b}/{top}/b/k', top.encode())
    mount = service.c.mount('tank', b)
    with service.connect(1) as second:
        assert [one.must('GET', f'/{b}/a/b/k').body for one in (s3, second)] == [b'a', b'a']
        change(mount)
        replies = [one.send('GET', f'/{b}/a/b/k') for one in (s3, second)]
    service.c.umount(mount)
    assert [None if reply.status == 404 else reply.body for reply in replies] == [expected, expected]


def test_a_file_makes_way_for_a_folder_and_comes_back(service, s3, b):
    etag = s3.must('PUT', f'/{b}/a', b'file').headers['ETag']
    with service.mounted(b) as mount:
        os.setxattr(mount / 'a', 'user.note', b'kept')
        assert s3.send('PUT', f'/{b}/a/b/c', b'x', {'If-Match': etag}).status == 404 and (mount / 'a').is_file()
        s3.must('PUT', f'/{b}/a/b/c', b'deep')
        assert (mount / 'a/b/c').read_bytes() == b'deep' and s3.must('GET', f'/{b}/a', headers={'If-Match': etag}).body == b'file'
        s3.must('DELETE', f'/{b}/a/b/c')
        assert (mount / 'a').read_bytes() == b'file' and os.getxattr(mount / 'a', 'user.note') == b'kept'


def test_a_key_with_a_final_slash_is_a_folder_or_has_content(service, s3, b):
    for body in (b'', b'content', b'', b'more'):
        s3.must('PUT', f'/{b}/d/', body)
        assert s3.must('GET', f'/{b}/d/').body == body and s3.must('GET', f'/{b}').body.count(b'<Key>d/<') == 1
        assert s3.send('PUT', f'/{b}/d/', b'', {'If-None-Match': '*'}).status == 412
    s3.must('DELETE', f'/{b}/d/')
    assert s3.send('GET', f'/{b}/d/').status == 404
    s3.must('DELETE', f'/{b}')


def test_quotas_count_objects(service, s3, b):
    def usage():
        quotas = service.c.daos('-j', 'fs', 'get-quota', 'tank', b, check=True).json['response']['quotas']
        return max(quota['bytes'] for quota in quotas)
    service.c.daos('fs', 'set-quota', 'tank', b, '--bytes', 3 * MIB, check=True)
    Gateway(service.c, name='web-quota')
    url = re.search(r' is at (\S+)', service.c.console('web-quota'))[1]
    with contextlib.closing(Connection(url, service.keys)) as fresh:
        for key, size in (('small', 1000), ('small', 2000), ('d/large', MIB), ('d/large', MIB), ('d/large', MIB), ('d/large', MIB)):
            fresh.must('PUT', f'/{b}/{key}', bytes(size))
        assert fresh.send('PUT', f'/{b}/huge', bytes(3 * MIB)).status == 507
    service.c.stop('web-quota')
    assert usage() == MIB + 2000


def test_a_small_put_over_the_quota_leaves_the_old_object(service, s3, b):
    service.c.daos('fs', 'set-quota', 'tank', b, '--bytes', 4096, check=True)
    Gateway(service.c, name='web-full')
    url = re.search(r' is at (\S+)', service.c.console('web-full'))[1]
    with contextlib.closing(Connection(url, service.keys)) as fresh:
        fresh.must('PUT', f'/{b}/k', b'old')
        assert fresh.send('PUT', f'/{b}/k', bytes(12000)).status == 507
        assert fresh.must('GET', f'/{b}/k').body == b'old'
    service.c.stop('web-full')


# ---- multipart uploads ----

class Upload:
    def __init__(self, s3, bucket):
        self.s3, self.bucket, self.path, self.etags = s3, bucket, f'/{bucket}/folder/k', {}
        self.id = re.search(b'<UploadId>(.*?)<', s3.must('POST', self.path, uploads='').body)[1].decode()

    def send(self, nr, body):
        self.etags[nr] = self.s3.must('PUT', self.path, body, uploadId=self.id, partNumber=nr).headers['ETag']

    def complete(self, numbers, headers=None):
        return self.s3.send('POST', self.path, part_list({nr: self.etags[nr] for nr in numbers}), headers, uploadId=self.id)

    def folder_on(self, mount):
        return mount / '.daos_s3/uploads' / self.id


@pytest.mark.parametrize('sent, listed, is_copied', [
    ([(1, PART), (3, 7), (2, PART)], [1, 2, 3], False),
    ([(2, 7), (1, PART)], [1, 2], False),
    ([(1, PART), (2, 7), (2, 8)], [1, 2], True),
    ([(1, PART), (1, PART), (2, 7)], [1, 2], True),
    ([(1, PART), (2, PART + 1), (3, 7)], [1, 2, 3], True),
    ([(1, PART + 1), (2, PART), (3, 7)], [1, 2, 3], True),
    ([(1, PART), (2, 7)], [1], True),
    ([(1, PART), (3, 7)], [1, 3], True),
], ids=['even', 'last-first', 'last-twice', 'first-twice', 'longer', 'shorter', 'left-out', 'gap'])
def test_parts_are_copied_only_if_they_are_not_in_place(service, s3, b, sent, listed, is_copied):
    upload, bodies = Upload(s3, b), {}
    for seed, (nr, size) in enumerate(sent):
        bodies[nr] = noise(size, seed)
        upload.send(nr, bodies[nr])
    with service.mounted(b) as mount:
        data = (upload.folder_on(mount) / 'data').stat().st_ino
        assert upload.complete(listed).status == 200
        assert ((mount / 'folder/k').stat().st_ino != data) == is_copied and not upload.folder_on(mount).exists()
    reply, md5s = s3.must('GET', upload.path), b''.join(hashlib.md5(bodies[nr]).digest() for nr in listed)
    assert reply.body == b''.join(bodies[nr] for nr in listed) and reply.headers['ETag'] == f'"{hashlib.md5(md5s).hexdigest()}-{len(listed)}"'
    assert s3.must('GET', upload.path, partNumber=len(listed)).body == bodies[listed[-1]]


@pytest.mark.parametrize('nr', [1, 2, 3])
def test_a_part_that_is_still_arriving_cannot_change_the_object(service, s3, b, nr):
    """A client that has given up on a slow request sends the part again, and completes."""
    upload, parts = Upload(s3, b), [noise(PART, 1), noise(PART, 2)]
    upload.send(1, parts[0])
    with service.connect(1) as slow, service.mounted(b) as mount:
        slow.begin('PUT', upload.path, b'!' * MIB, {'Content-Length': PART}, uploadId=upload.id, partNumber=nr)
        wait_until('the slow request has its range', lambda: (upload.folder_on(mount) / f'range-{nr:05}').exists())
        upload.send(2, parts[1])
        assert upload.complete([1, 2]).status == 200
        slow.http.send(b'!' * (PART - MIB))
        assert slow.reply().status == 404
    assert s3.must('GET', upload.path).body == b''.join(parts)


def test_a_part_that_broke_off_is_sent_again_in_place(service, s3, b):
    upload, part = Upload(s3, b), noise(PART)
    with service.mounted(b) as mount:
        reservation = upload.folder_on(mount) / 'range-00001'
        with service.connect(1) as broken:
            broken.begin('PUT', upload.path, b'!' * MIB, {'Content-Length': PART}, uploadId=upload.id, partNumber=1)
            wait_until('it has its range', reservation.exists)
            broken.http.send(b'!')
        wait_until('it has released its range', lambda: not reservation.exists())
        upload.send(1, part)
        data = (upload.folder_on(mount) / 'data').stat().st_ino
        assert upload.complete([1]).status == 200
        assert (mount / 'folder/k').stat().st_ino == data and (mount / 'folder/k').read_bytes() == part


def test_a_completion_can_be_repeated(service, s3, b):
    s3.set_versioning(b, 'Enabled')
    upload = Upload(s3, b)
    upload.send(2, b'end')
    upload.send(1, noise(PART))

    def complete(i):
        with service.connect(i) as own:
            reply = own.must('POST', upload.path, part_list(upload.etags), {'If-None-Match': '*'}, uploadId=upload.id)
            return reply.headers['x-amz-version-id'], reply.body
    answers = together(4, complete)
    newer = s3.must('PUT', upload.path, b'newer').headers['x-amz-version-id']
    ((id, _),) = {*answers, complete(0)}
    assert versions_of(s3, b) == [newer, id] and s3.must('GET', upload.path, versionId=id).body == noise(PART) + b'end'
    assert b'NoSuchUpload' in upload.complete([1]).body


def test_a_completion_or_an_abort_succeeds_but_not_both(service, s3, b):
    with service.connect(1) as other:
        for n in range(24):
            upload = Upload(s3, b)
            upload.send(1 + n % 2, b'%d' % n * 50_000)  # a part 2 alone is copied
            completion, abort = together(2, lambda i: other.send('DELETE', upload.path, uploadId=upload.id) if i else upload.complete([1 + n % 2]))
            is_completed = b'<CompleteMultipartUploadResult' in completion.body  # a late error has the status 200, too
            assert abort.status == (404 if is_completed else 204) and b'NoSuchUpload' in completion.body + abort.body, completion
            assert (s3.send('GET', upload.path).body == b'%d' % n * 50_000) == is_completed


def test_a_long_copy_answers_while_it_runs(s3, b):
    upload, part = Upload(s3, b), noise(33 * MIB)
    for nr in (2, 4):
        upload.send(nr, part)
    reply = upload.complete([2, 4])
    assert reply.headers['Transfer-Encoding'] == 'chunked' and b'<CompleteMultipartUploadResult' in reply.body
    assert s3.must('GET', upload.path).body == part * 2
