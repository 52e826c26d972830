# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Targets keep the ID of a write for as long as somebody may ask for it (src/dtx/README.md), and no longer."""
import re
from defects import write_synced
from installed import Installed

IDS_MAX = 400  # of a target, which forgets them in batches


def replace_files(mnt, nr):
    for _ in range(nr):
        write_synced(mnt / 'file', b'text')
        (mnt / 'file').unlink()


def id_counts(c):
    uuid = c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']['uuid']
    for host in range(4):
        c.stop(f'server{host}')
    stats = [c.run('ddb', '-p', f'{uuid}/vos-{tgt}', '-R', 'dtx_stat [0]', c.dir / f'disk{host}', check=True).out
             for host in range(3) for tgt in range(2)]
    return [int(re.search(r'committed: (\d+)', stat)[1]) for stat in stats]


def test_ids_do_not_pile_up_under_a_quota():
    """Each change of a file is then a transaction, and one target leads a part of them all."""
    with Installed(hosts=4, targets=2) as c:
        c.up().pool('tank', '400MB')
        c.cont()
        c.daos('fs', 'set-quota', 'tank', 'home', '--bytes', '1GB', check=True)
        c.dmg('system', 'drain', '--ranks', '3', '--wait', check=True)
        mnt = c.mount()
        replace_files(mnt, 500)
        c.umount(mnt)
        assert max(counts := id_counts(c)) < IDS_MAX, counts
