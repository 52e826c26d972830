# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A folder that many gateways fill at once splits, on an installed system. Listings and mounts continue across the split."""
import contextlib, itertools, os, re, socket
import pytest
from cluster import wait_until
from installed import Installed
from s3_http import Connection
from test_s3 import Gateway

GATEWAYS, CONNECTIONS, DEPTH = 8, 48, 30
numbers = itertools.count()


@pytest.fixture(scope='module')
def c():
    with Installed(targets=3, disk='2GiB') as system:
        system.up().pool('tank', '4GB', '--tier-ratio', 10)
        yield system


def crowd(clients, method, names):
    """All requests are sent before the first reply is read. So the speed of this process does not limit how many are in flight."""
    def request(client, name, is_last):
        path, body = f'/bucket/folder/{name}', name if method == 'PUT' else ''
        headers = client.sign(method, path, '', {}) | {'content-length': len(body), 'connection': 'close' if is_last else 'keep-alive'}
        return '\r\n'.join([f'{method} {path} HTTP/1.1', *(f'{key}: {value}' for key, value in headers.items()), '', body])

    with contextlib.ExitStack() as stack:
        texts = {}
        for i, client in zip(range(CONNECTIONS), itertools.cycle(clients)):
            link, share = stack.enter_context(socket.create_connection((client.http.host, client.http.port))), names[i::CONNECTIONS]
            texts[link] = ''.join(request(client, name, name == share[-1]) for name in share)
        for link, text in texts.items():
            link.sendall(text.encode())
        replies = b''.join(stack.enter_context(link.makefile('rb')).read() for link in texts)
    assert replies.count(b'HTTP/1.1 20') == len(names), re.findall(b'<Error>.*', replies)[:3]


def keys_of(client):
    """Yields the names in the folder, and asks for each page only when it is needed."""
    args = {'list-type': 2, 'prefix': 'folder/', 'max-keys': 1}
    while True:
        page = client.must('GET', '/bucket', **args).body.decode()
        yield from re.findall('<Key>folder/(.*?)<', page)
        if not (token := re.search('<NextContinuationToken>(.*?)<', page)):
            return
        args |= {'continuation-token': token[1], 'max-keys': 150}


def test_gateways_split_a_folder_under_mounts(c):
    gateways = [Gateway(c, name=f'web{i}') for i in range(GATEWAYS)]
    keys = gateways[0].user('ann')
    clients = [Connection(gateway.url, keys) for gateway in gateways]
    clients[0].make_bucket('bucket')
    for name in 'a', 'z':
        clients[0].must('PUT', f'/bucket/folder/{name}', name.encode())
    names, listing = ['a', 'cached', 'z'], keys_of(clients[0])
    assert next(listing) == 'a'
    reader, writer = (c.mount(cont='bucket', name=name) / 'folder' for name in ('reader', 'writer'))
    assert sorted(os.listdir(reader)) == ['a', 'z'] and not (reader / 'late').exists()
    entries = os.scandir(reader)
    first = next(entries).name
    (writer / 'cached').write_text('cached')  # The first PUT recalls the write lease.

    def fill():
        more = [f'k{next(numbers)}' for _ in range(CONNECTIONS * DEPTH)]
        crowd(clients, 'PUT', more)
        names.extend(more)
        return c.daos('-j', 'fs', 'get-attr', 'tank', 'bucket', '--dfs-path', '/folder', check=True).json['response'].get('split_groups')
    wait_until('the folder splits', fill, 120)
    for client in clients:  # A gateway may have closed these idle connections.
        client.close()
    assert ['a', *listing] == sorted(names)
    seen = [first, *(entry.name for entry in entries)]
    assert len(seen) == len(set(seen)) and {'a', 'z'} <= set(seen) <= set(names)
    assert sorted(os.listdir(reader)) == sorted(names) and not (reader / 'late').exists()
    for name in names[:3] + names[-CONNECTIONS:]:
        assert clients[1].must('GET', f'/bucket/folder/{name}').body.decode() == (reader / name).read_text() == name

    before = reader.stat().st_mtime_ns
    clients[2].must('PUT', '/bucket/folder/late', b'late')
    assert (reader / 'late').read_text() == 'late' and reader.stat().st_mtime_ns > before
    for i in range(20):  # A write lease of the head would hide these names from a gateway that asks only the tail.
        (writer / f'm{i}').write_text('mount')
        names.append(f'm{i}')
    assert clients[3].must('GET', '/bucket/folder/m19').body == b'mount'
    clients[4].must('DELETE', '/bucket/folder/late')
    assert not (reader / 'late').exists() and list(keys_of(clients[5])) == sorted(names)

    for folder in reader, writer:
        c.umount(folder.parent)
    crowd(clients, 'DELETE', names)
    assert list(keys_of(clients[6])) == []
    clients[7].must('PUT', '/bucket/folder/again', b'')
    assert list(keys_of(clients[6])) == ['again']
