# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A host that starts from an older image of its disk is detected, serves no old data, and is brought up to date."""
import os
import cluster
from cluster import wait_until

NAMES = [f'f{n}' for n in range(30)]


def write_all(mounts, text):
    for n, name in enumerate(NAMES):
        with open(mounts[n % 2] / name, 'w') as f:
            f.write(f'{text} {name}\n' * 1000)
            f.flush()
            os.fsync(f.fileno())


def assert_all_read(c, text):
    mount = c.mount(name='reader')
    assert [name for name in NAMES if (mount / name).read_text() != f'{text} {name}\n' * 1000] == []
    c.umount(mount)


def is_whole(c):
    text = c.dmg('pool', 'query', 'tank').out
    return 'Data redundancy: normal' in text and 'Disabled ranks' not in text and 'Rebuild busy' not in text


def rewound_events(c):
    return [line for line in c.dmg('system', 'events', check=True).out.splitlines() if 'has gone back in time' in line]


def test_old_image_after_a_restart_of_all_hosts():
    with cluster.Cluster(engines=3, targets=1, disk='512MiB') as c:
        c.up().pool(size='900MB')
        c.cont()
        write_all([c.mount(name='a'), c.mount(name='b')], 'old')
        c.down()
        c.run('cp', '--sparse=always', c.dir / 'disk2', c.dir / 'image', check=True)
        c.up(format=False)
        wait_until('the pool is whole', lambda: is_whole(c), 180)
        write_all([c.mount(name='a'), c.mount(name='b')], 'new')
        assert rewound_events(c) == []

        c.down()
        os.replace(c.dir / 'image', c.dir / 'disk2')
        c.up(format=False)
        assert_all_read(c, 'new')
        wait_until('the event is raised', lambda: rewound_events(c), 180)
        wait_until('the pool is whole', lambda: is_whole(c), 180)

        # The updated host now has the only copy of some files, and its replica of the pool service is needed for a majority.
        c.stop('server1')
        assert_all_read(c, 'new')
        assert len(rewound_events(c)) == 1
