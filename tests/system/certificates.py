# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Certificates with dates that the product would not choose."""
import time


def reissue(c, key, authority, end):
    """Replaces the certificate of @key with one that ends at the time @end. @authority is the folder of daosCA.key."""
    (c.dir / 'ca.conf').write_text(f'[ca]\ndefault_ca = c\n[c]\nnew_certs_dir = {c.dir}\ndatabase = {c.dir}/index\nrand_serial = yes\n'
                                   'default_md = sha256\ncopy_extensions = copy\npolicy = p\n[p]\nO = supplied\nCN = supplied\n')
    (c.dir / 'index').write_text('')
    c.run('openssl', 'x509', '-x509toreq', '-copy_extensions', 'copy', '-in', key.with_suffix('.crt'), '-key', key, '-out', c.dir / 'csr',
          check=True)
    c.run('openssl', 'ca', '-batch', '-notext', '-config', c.dir / 'ca.conf', '-in', c.dir / 'csr', '-cert', authority / 'daosCA.crt',
          '-keyfile', authority / 'daosCA.key', '-startdate', '20200101000000Z',
          '-enddate', time.strftime('%Y%m%d%H%M%SZ', time.gmtime(end)), '-out', key.with_suffix('.new'), check=True)
    key.with_suffix('.new').rename(key.with_suffix('.crt'))
