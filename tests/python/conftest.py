# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Tests of the Python package. tests/system/test_python.py runs them on a cluster, and on an embedded system.

PYDAOS_TEST_POOL names a cluster's pool that has the POSIX containers `files`, `other` and `empty`. Without it, they use an embedded system."""
import os
import uuid
import fsspec
import pytest
import pydaos


@pytest.fixture(scope='session')
def pool(tmp_path_factory):
    if 'PYDAOS_TEST_POOL' in os.environ:
        yield os.environ['PYDAOS_TEST_POOL']
        return
    with pydaos.embed(tmp_path_factory.mktemp('store'), size=512 << 20):
        yield 'local'


@pytest.fixture(scope='session')
def cont(pool):
    with pydaos.DCont(pool, 'objects', create=True) as opened:
        yield opened


@pytest.fixture
def name():
    return uuid.uuid4().hex


@pytest.fixture(scope='session')
def daos(pool):
    return fsspec.filesystem('daos')


@pytest.fixture
def folder(daos, pool, name):
    path = f'{pool}/files/{name}'
    daos.mkdir(path)
    return path
