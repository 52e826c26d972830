# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Common programs store a tree through the S3 gateway and get it back, with no settings but the address and the keys.

S3_CLIENTS, "boto3,rclone,restic,s3cmd,aws", chooses the programs. Without it, the slow ones are left out."""
import os, random, sys

import pytest
from cluster import tree
from configurations import System
from s3_clients import Command
from test_s3 import Gateway

CHOSEN = os.environ.get('S3_CLIENTS', 'rclone,restic').split(',')
BOTO3 = """
import boto3, pathlib, sys
url, source, back = sys.argv[1], pathlib.Path(sys.argv[2]), pathlib.Path(sys.argv[3])
bucket = boto3.resource('s3', endpoint_url=url).create_bucket(Bucket='boto3')
for path in source.rglob('*'):
    if path.is_file():
        bucket.upload_file(str(path), str(path.relative_to(source)))
for stored in bucket.objects.all():
    (back / stored.key).parent.mkdir(parents=True, exist_ok=True)
    bucket.download_file(stored.key, str(back / stored.key))
bucket.objects.delete()
bucket.delete()
"""


def use_boto3(k, source, back):
    k.run(sys.executable, '-c', BOTO3, k.url, source, back)


def use_aws(k, source, back):
    k.program = ['/usr/bin/aws', '--endpoint-url', k.url, 's3']
    k.run('mb', 's3://aws')
    k.run('sync', source, 's3://aws')
    k.run('sync', 's3://aws', back)
    k.run('rb', '--force', 's3://aws')


def use_s3cmd(k, source, back):
    host = k.url.split('//')[1]
    k.program = ['/usr/bin/s3cmd', f'--host={host}', f'--host-bucket={host}', '--no-ssl']
    k.run('mb', 's3://s3cmd')
    k.run('sync', f'{source}/', 's3://s3cmd/')
    k.run('sync', 's3://s3cmd/', f'{back}/')
    k.run('rb', '--recursive', '--force', 's3://s3cmd')


def use_rclone(k, source, back):
    k.env |= {'RCLONE_CONFIG_S_TYPE': 's3', 'RCLONE_CONFIG_S_PROVIDER': 'Other', 'RCLONE_CONFIG_S_ENDPOINT': k.url,
              'RCLONE_CONFIG_S_ACCESS_KEY_ID': k.access_key, 'RCLONE_CONFIG_S_SECRET_ACCESS_KEY': k.secret_key}
    k.program = ['/usr/bin/rclone']
    k.run('sync', source, 's:rclone')
    k.run('check', source, 's:rclone')
    k.run('sync', 's:rclone', back)
    k.run('purge', 's:rclone')


def use_restic(k, source, back):
    k.env |= {'RESTIC_REPOSITORY': f's3:{k.url}/restic', 'RESTIC_PASSWORD': 'secret'}
    k.program = ['/usr/bin/restic']
    k.run('init')
    k.run('backup', source, source.parent / 'dropped')
    k.run('backup', source)
    k.run('forget', '--group-by', 'host', '--keep-last', 1, '--prune')
    k.run('check', '--read-data')
    k.run('restore', 'latest', '--target', k.home / 'restored')
    (k.home / 'restored' / source.relative_to('/')).rename(back)


PROGRAMS = {'boto3': use_boto3, 'aws': use_aws, 's3cmd': use_s3cmd, 'rclone': use_rclone, 'restic': use_restic}


@pytest.fixture(scope='module')
def g():
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        rng = random.Random(1)
        sizes = {'empty': 0, 'a-b': 1, 'a/b c+d%20': 5000, 'a/文件': 100_000, '%s3key': 10, 'large': 17 << 20}
        for name, size in {**{f'source/{name}': size for name, size in sizes.items()}, 'dropped': 1 << 20}.items():
            (c.dir / name).parent.mkdir(parents=True, exist_ok=True)
            (c.dir / name).write_bytes(rng.randbytes(size))
        yield Gateway(c)


@pytest.mark.parametrize('name', [name for name in PROGRAMS if name in CHOSEN])
def test_a_tree_comes_back(g, name):
    k = Command(g.url, *g.user(name), g.c.dir / f'home-{name}')
    k.env |= {'AWS_ACCESS_KEY_ID': k.access_key, 'AWS_SECRET_ACCESS_KEY': k.secret_key, 'AWS_DEFAULT_REGION': 'us-east-1',
              'AWS_EC2_METADATA_DISABLED': 'true'}
    k.program, back = [], k.home / 'back'
    back.mkdir()
    PROGRAMS[name](k, g.c.dir / 'source', back)
    assert tree(back) == tree(g.c.dir / 'source')
