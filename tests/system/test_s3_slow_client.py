# SPDX-License-Identifier: BSD-2-Clause-Patent
"""An S3 client that pauses in the middle of a body."""
import contextlib

from cluster import wait_until
from s3_gated import Site
from s3_http import Connection

BUFFER_BYTES = 1 << 20


def test_the_gateway_finishes_its_writes_while_a_client_pauses(monkeypatch):
    """A write that stays half done holds up other requests for its file. Over TCP, it advances only while the gateway polls."""
    monkeypatch.setenv('DAOS_LOCAL_SHM', '0')
    with contextlib.closing(Site()) as site:
        b = site.bucket()
        with site.mounted(b) as m, contextlib.closing(Connection(site.gateway.url, site.keys)) as s3:
            s3.begin('PUT', f'/{b}/k', b'', {'Content-Length': 8 * BUFFER_BYTES + 1})
            for nr in range(1, 9):
                s3.http.send(b'x' * BUFFER_BYTES)
                wait_until('the buffer is stored', lambda: [f.stat().st_size for f in m.glob('.daos_s3/new/put-*')] == [nr * BUFFER_BYTES])
            s3.http.send(b'x')
            assert s3.reply().status == 200
