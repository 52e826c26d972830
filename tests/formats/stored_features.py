# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What a system of three engines stores in pool `tank` beyond plain files: replicas, erasure coding, checksums, encryption, quotas,
snapshots, a backup and a bucket. write() stores it and check() compares it. `env` selects the programs of a release."""
import contextlib, json, os, pathlib, random, stat, sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'system'))
import cluster  # noqa: E402

CONTAINERS = {
    'replicated': ('--properties', 'rd_fac:1', '--file-oclass', 'RP_2GX'),
    'coded': ('--properties', 'rd_fac:1', '--file-oclass', 'EC_2P1GX'),
    'summed': ('--properties', 'rd_fac:1,cksum:crc32', '--file-oclass', 'EC_2P1GX'),
    'encrypted': ('--properties', 'rd_fac:1,compression:zstd,encryption:aes-gcm256'),
}
SECRET = 'a secret for tests only: it protects nothing'
ACCESS_KEY = 'STOREDFEATURES'
QUOTA = {'bytes': 2_000_000, 'files': 40}
MTIME_NS = 10**18 + 2


def data(name: str, size: int) -> bytes:
    """Every 512 bytes are different, and they compress well."""
    return b''.join(f'{name} at {at}'.encode().ljust(512, b'-') for at in range(0, size, 512))[:size]


def writes() -> dict[str, list[tuple[int, bytes]]]:
    """For each file its writes, as (offset, bytes). The large file has full stripes, and small writes over them."""
    rnd = random.Random(1)
    files = {f'dir{i % 3}/é{i}': [(0, data(str(i), size))] for i, size in enumerate((0, 1, 900, 4096, 4097, 70_000) * 2)}
    files['large'] = [(0, data('large', 3 << 20))]
    files['large'] += [(rnd.randrange(3 << 20), data(f'patch {i}', rnd.randrange(1, 9000))) for i in range(8)]
    files['sparse'] = [(2_500_000, b'after a hole')]
    return files


def content(pieces: list[tuple[int, bytes]]) -> bytes:
    out = bytearray(max(at + len(piece) for at, piece in pieces))
    for at, piece in pieces:
        out[at:at + len(piece)] = piece
    return bytes(out)


def with_key(c: cluster.Cluster, env: dict | None) -> dict:
    key = c.dir / 'secret'
    key.write_text(SECRET)
    key.chmod(0o600)
    return {**(env or {}), 'DAOS_KEY_FILE': str(key)}


@contextlib.contextmanager
def mounted(c: cluster.Cluster, label: str, env: dict):
    m = c.mount('tank', label, name=f'mnt-{label}', env=env)
    try:
        yield m
    finally:
        c.umount(m)


@contextlib.contextmanager
def gateway(c: cluster.Cluster, env: dict):
    import boto3
    seen = len(c.console('gateway'))
    p = c.start('gateway', 'daos_s3', 'start', 'tank', '--port', 0, env=env)
    try:
        cluster.wait_until('the gateway listens', lambda: ' is at ' in c.console('gateway')[seen:] or p.poll() is not None)
        assert p.poll() is None, c.console('gateway')
        yield boto3.client('s3', endpoint_url=c.console('gateway')[seen:].split(' is at ')[1].split()[0], region_name='us-east-1',
                           aws_access_key_id=ACCESS_KEY, aws_secret_access_key=SECRET)
    finally:
        c.stop('gateway')


def sync(*paths: pathlib.Path) -> None:
    for path in paths:
        fd = os.open(path, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)


def write_files(c: cluster.Cluster, label: str, m: pathlib.Path, env: dict) -> None:
    (m / 'versioned').write_text('before')
    sync(m / 'versioned', m)
    c.daos('cont', 'create-snap', 'tank', label, '--snap', 'first', check=True, env=env)
    (m / 'versioned').write_text('after')
    for name, pieces in writes().items():
        (m / name).parent.mkdir(exist_ok=True)
        with open(m / name, 'wb', 0) as f:
            for at, piece in pieces:
                os.pwrite(f.fileno(), piece, at)
                os.fsync(f.fileno())
    os.link(m / 'large', m / 'dir0/second name')
    os.symlink('../large', m / 'dir1/link')
    os.mkfifo(m / 'fifo')
    os.setxattr(m / 'large', 'user.colour', b'blue')
    os.chmod(m / 'sparse', 0o640)
    os.utime(m / 'sparse', ns=(MTIME_NS, MTIME_NS))
    sync(m / 'versioned', m / 'sparse', m / 'dir0', m / 'dir1', m / 'dir2', m)


def check_files(label: str, m: pathlib.Path) -> None:
    for name, pieces in writes().items():
        assert (m / name).read_bytes() == content(pieces), f'{label}: {name} has other bytes'
    large, sparse = (m / 'large').stat(), (m / 'sparse').stat()
    assert (large.st_nlink, large.st_ino) == (2, (m / 'dir0/second name').stat().st_ino), label
    assert (stat.S_IMODE(sparse.st_mode), sparse.st_mtime_ns) == (0o640, MTIME_NS), label
    assert os.readlink(m / 'dir1/link') == '../large' and stat.S_ISFIFO((m / 'fifo').stat().st_mode), label
    assert os.getxattr(m / 'large', 'user.colour') == b'blue', label
    assert (m / 'versioned').read_text() == 'after', label


def write_bucket(s3) -> None:
    s3.create_bucket(Bucket='bucket')
    s3.put_bucket_versioning(Bucket='bucket', VersioningConfiguration={'Status': 'Enabled'})
    for body in (b'one', b'two'):
        s3.put_object(Bucket='bucket', Key='a/b/c', Body=body, Metadata={'m': 'v'}, Tagging='t=1', ContentType='text/x-test')
    s3.put_object(Bucket='bucket', Key='deleted', Body=b'old')
    s3.delete_object(Bucket='bucket', Key='deleted')
    upload = s3.create_multipart_upload(Bucket='bucket', Key='unfinished')['UploadId']
    s3.upload_part(Bucket='bucket', Key='unfinished', UploadId=upload, PartNumber=1, Body=data('part', 100_000))


def check_bucket(s3) -> None:
    """Completes the unfinished upload, so it can be called once."""
    newest = s3.get_object(Bucket='bucket', Key='a/b/c')
    assert (newest['Body'].read(), newest['Metadata'], newest['ContentType']) == (b'two', {'m': 'v'}, 'text/x-test')
    assert s3.get_object_tagging(Bucket='bucket', Key='a/b/c')['TagSet'] == [{'Key': 't', 'Value': '1'}]
    listed = s3.list_object_versions(Bucket='bucket')
    bodies = [s3.get_object(Bucket='bucket', Key=v['Key'], VersionId=v['VersionId'])['Body'].read() for v in listed['Versions']]
    assert bodies == [b'two', b'one', b'old'] and [v['Key'] for v in listed['DeleteMarkers']] == ['deleted']
    upload_id = s3.list_multipart_uploads(Bucket='bucket')['Uploads'][0]['UploadId']
    upload = {'Bucket': 'bucket', 'Key': 'unfinished', 'UploadId': upload_id}
    parts = [{'PartNumber': p['PartNumber'], 'ETag': p['ETag']} for p in s3.list_parts(**upload)['Parts']]
    s3.complete_multipart_upload(**upload, MultipartUpload={'Parts': parts})
    assert s3.get_object(Bucket='bucket', Key='unfinished')['Body'].read() == data('part', 100_000)


def write(c: cluster.Cluster, env: dict | None = None) -> None:
    env = with_key(c, env)
    for label, options in CONTAINERS.items():
        c.daos('cont', 'create', 'tank', label, '--type', 'POSIX', *options, check=True, env=env)
        with mounted(c, label, env) as m:
            write_files(c, label, m, env)
    c.daos('fs', 'set-quota', 'tank', 'replicated', '--dfs-path', '/dir2', '--bytes', QUOTA['bytes'], '--files', QUOTA['files'],
           check=True, env=env)
    c.daos('cont', 'backup', 'tank', 'replicated', '--to', c.dir / 'backup', check=True, env=env)
    c.run('daos_s3', 'user', 'add', '--access-key', ACCESS_KEY, '--secret-key-file', env['DAOS_KEY_FILE'], 'tank', 'stored',
          check=True, env=env)
    with gateway(c, env) as s3:
        write_bucket(s3)


def check_containers(c: cluster.Cluster, env: dict | None = None) -> None:
    env = with_key(c, env)
    for label in CONTAINERS:
        with mounted(c, label, env) as m:
            check_files(label, m)
            assert (m / '.snapshots/first/versioned').read_text() == 'before', label
            (m / 'new').write_bytes(data(label, 300_000))
            sync(m / 'new', m)
            assert (m / 'new').read_bytes() == data(label, 300_000), label


def check(c: cluster.Cluster, env: dict | None = None) -> None:
    """All that write() stored. It can be called once; check_containers() can be repeated."""
    env = with_key(c, env)
    check_containers(c, env)
    quotas = json.dumps(c.daos('-j', 'fs', 'get-quota', 'tank', 'replicated', check=True, env=env).json['response'])
    assert all(f': {limit}' in quotas for limit in QUOTA.values()), quotas
    c.daos('cont', 'restore', 'tank', 'restored', '--from', c.dir / 'backup', check=True, env=env)
    with mounted(c, 'restored', env) as m:
        check_files('restored', m)
    with gateway(c, env) as s3:
        check_bucket(s3)
