# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A stalled bucket stops no other bucket, and a gateway opens its handles again after an eviction."""
import concurrent.futures, contextlib, re, sys
from xml.etree import ElementTree

import pytest
from cluster import build, wait_until
from s3_gated import GatedGateway, Site
from s3_http import Connection

EXPIRE_ALL = '<Expiration><Date>2020-01-01T00:00:00Z</Date></Expiration>'


@pytest.fixture(scope='module')
def site():
    with contextlib.closing(Site()) as running:
        yield running


@pytest.fixture
def threads():
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        yield pool


def send(site, gateway, method, path):
    with contextlib.closing(Connection(gateway.url, site.keys, timeout=60)) as connection:
        return connection.send(method, path)


def test_a_bucket_that_is_being_opened_stops_no_other(site, threads):
    slow, other = site.bucket('k'), site.bucket('k')
    with GatedGateway(site.c).start() as g:
        gate = g.gate(f'mount.{slow}')
        waiting = [threads.submit(send, site, g, 'GET', f'/{slow}/k') for _ in range(3)]
        gate.wait()
        assert send(site, g, 'GET', f'/{other}/k').status == send(site, g, 'PUT', f'/{other}-new').status == 200
        assert send(site, g, 'DELETE', f'/{other}-new').status == 204
        assert {slow, other} <= set(re.findall('<Name>(.*?)<', send(site, g, 'GET', '/').body.decode()))
        gate.open()
        assert [request.result().status for request in waiting] == [200] * 3


def test_a_bucket_that_is_being_closed_stops_no_other(site):
    slow, other = site.bucket('k'), site.bucket('k')
    with GatedGateway(site.c).start() as g:
        gate = g.gate(f'umount.{slow}')
        assert send(site, g, 'GET', f'/{slow}/k').status == 200
        gate.wait()
        assert send(site, g, 'GET', f'/{other}/k').status == 200
        site.c.wait_closed('tank', other)


def test_a_bucket_that_is_being_deleted_stops_no_other(site, threads):
    slow, other = site.bucket(), site.bucket('k')
    with GatedGateway(site.c).start() as g:
        assert send(site, g, 'HEAD', f'/{slow}').status == 200
        gate = g.gate(f'mount.{slow}')
        deletion = threads.submit(send, site, g, 'DELETE', f'/{slow}')
        gate.wait()
        assert send(site, g, 'GET', f'/{other}/k').status == 200
        gate.open()
        assert (deletion.result().status, send(site, g, 'HEAD', f'/{slow}').status) == (204, 404)


def test_the_requests_of_one_bucket_do_not_take_all_slots_or_threads(site, threads):
    slow, other = site.bucket('stalls'), site.bucket('k')
    with GatedGateway(site.c).start('--max-requests', 4, '--max-connections', 16) as g:
        gate = g.gate('read.stalls')
        waiting = [threads.submit(send, site, g, 'GET', f'/{slow}/stalls') for _ in range(13)]
        refused = next(concurrent.futures.as_completed(waiting)).result()
        assert refused.status == 503 and b'most connections' in refused.body
        gate.wait(3)
        assert send(site, g, 'GET', f'/{other}/k').status == 200
        gate.open()


def test_a_stalled_bucket_does_not_stop_the_lifecycle_rules_of_others(site):
    slow, other = sorted([site.bucket('k'), site.bucket('k')])
    with GatedGateway(site.c) as g:
        gate = g.gate(f'mount.{slow}')
        g.apply_rules()
        gate.wait()
        site.rules(other, EXPIRE_ALL)
        wait_until('the rule is applied', lambda: site.keys_of(other) == [])


@pytest.mark.parametrize('first', ['GET /{}/k', 'GET /', 'PUT /{}-new'])
def test_a_gateway_connects_again_after_the_pool_was_evicted(site, first):
    """The cache of users hides one ended handle for two seconds, so a new user sends the request."""
    b, keys = site.bucket('k'), site.gateway.user(f'admin-{next(site.numbers)}', '--admin')
    site.c.dmg('pool', 'evict', 'tank', check=True)
    with contextlib.closing(Connection(site.gateway.url, keys)) as s3:
        assert s3.send(*first.format(b).split()).status in (200, 503)
        wait_until('the bucket is open again', lambda: s3.send('PUT', f'/{b}/new', b'x').status != 503)
        assert s3.must('GET', f'/{b}/new').body == b'x' and b.encode() in s3.must('GET', '/').body
        s3.make_bucket(f'{b}-later')
        s3.must('DELETE', f'/{b}-later')


def test_a_gateway_opens_its_users_again_after_their_container_was_evicted(site):
    keys = site.gateway.user('late')
    site.c.daos('cont', 'evict', 'tank', '_METADATA', '--all', check=True)
    with contextlib.closing(Connection(site.gateway.url, keys)) as s3:
        s3.must('GET', '/')


CONNECT_AT_ONCE = """
import concurrent.futures, os, sys, threading
from ctypes import CDLL, byref, c_uint64, c_void_p
daos, name, poh, coh, start = CDLL(sys.argv[1]), sys.argv[2].encode(), c_uint64(), c_uint64(), threading.Barrier(8)
def connect():
    return daos.dfs_connect(b'tank', None, name, os.O_RDWR, None, byref(c_void_p()))
assert daos.dfs_init() == daos.daos_pool_connect2(b'tank', None, 2, byref(poh), None, None) == connect() == 0
for _ in range(3):
    assert daos.daos_cont_open2(poh, name, 4 | 64, byref(coh), None, None) == daos.daos_cont_close(coh, None) == 0  # evicts all
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda _: (start.wait(), connect())[1], range(8)))
    assert results == [0] * 8, results
"""


def test_threads_that_connect_at_once_all_get_past_an_evicted_handle(site):
    """The requests of a gateway do that with the container of its users."""
    site.c.run(sys.executable, '-c', CONNECT_AT_ONCE, build / 'src/dfs/libdaos.so.2', site.bucket(), check=True)


def test_a_bucket_that_is_evicted_while_it_is_being_opened_is_not_missing(site, threads):
    b = site.bucket('k')
    with GatedGateway(site.c).start() as g:
        gate = g.gate(f'mount.{b}')
        request = threads.submit(send, site, g, 'GET', f'/{b}/k')
        gate.wait()
        site.c.daos('cont', 'evict', 'tank', b, '--all', check=True)
        gate.open()
        assert request.result().status == 200


@pytest.mark.parametrize('quiet', ['true', 'false'])
def test_a_slow_deletion_of_many_keys_does_not_leave_its_client_in_silence(site, quiet):
    keys = [f'k{i}' for i in range(40)]
    bucket = site.bucket('kept', *keys)
    objects = ''.join(f'<Object><Key>{key}</Key></Object>' for key in keys) + '<Object><Key>kept</Key><ETag>"other"</ETag></Object>'
    site.c.daos('cont', 'set-prop', 'tank', bucket, 'max_iops:10', check=True)
    with contextlib.closing(Connection(site.gateway.url, site.keys)) as s3:
        s3.begin('POST', f'/{bucket}', f'<Delete><Quiet>{quiet}</Quiet>{objects}</Delete>'.encode(), delete='')
        reply = s3.http.getresponse()
        head = reply.readline() + reply.read(1)
        assert reply.status == 200 and head.endswith(b'?>\n ')
        site.c.daos('cont', 'set-prop', 'tank', bucket, 'max_iops:none', check=True)
        result = ElementTree.fromstring(head + reply.read())
    assert [key.text for key in result.iterfind('{*}Deleted/{*}Key')] == ([] if quiet == 'true' else keys)
    assert [key.text for key in result.iterfind('{*}Error/{*}Key')] == site.keys_of(bucket) == ['kept']
