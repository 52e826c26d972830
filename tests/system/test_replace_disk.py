# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg storage replace disk: one command, and any name for the new disk."""
import signal
from cluster import Cluster, tree, wait_until
from life_cycle import under_load, wait_redundant

HOST = ('-l', 'localhost:10003')


def disk_of(c):
    hosts = c.dmg('-j', *HOST, 'storage', 'scan', check=True, env={'DAOS_JSON_LEGACY': '1'}).json['response']['host_responses']
    return hosts[HOST[1]]['bdevs'][0]


def test_a_disk_is_replaced_under_another_name():
    with Cluster(engines=3, targets=1, disk='2GiB') as c:
        c.up()
        c.pool('tank', '4GB', '--properties=rd_fac:1')
        c.cont()
        old, new, newer, used = (c.dir / name for name in ('disk2', 'new disk', 'newer', 'used'))
        used.write_text('important')
        for args, message in (((new,), '0 faulty disks'), ((new, '--old', old), 'is not faulty'),
                              ((new, '--old', used), 'no running engine has'), (('new', '--old', old, '-f'), 'absolute path'),
                              ((used, '--old', old, '-f'), 'is not empty'),
                              ((c.dir / 'disk1', '--old', old, '-f'), 'is not empty')):
            refused = c.dmg(*HOST, 'storage', 'replace', 'disk', *args)
            assert refused.rc == 1 and message in refused.err, refused
        assert c.dmg('storage', 'replace', 'disk', new).rc == 2
        assert disk_of(c)['state'] == 'ok' and used.read_text() == 'important' and not new.exists()

        with under_load(c):
            c.dmg(*HOST, 'storage', 'set', 'nvme-faulty', '--uuid', disk_of(c)['uuid'], '--force', check=True)
            c.dmg(*HOST, 'storage', 'replace', 'disk', new, check=True, timeout=300)
            wait_redundant(c)
            c.dmg(*HOST, 'storage', 'replace', 'disk', newer, '--old', new, '--force', check=True, timeout=300)
            wait_redundant(c)
        with c.mounted(before=()) as mounts:
            files = tree(mounts['before'])

        joins = c.join_nr()[2]
        c.stop('server2', signal.SIGKILL)
        c.start_server(2)  # its configuration still names the first disk, which still exists
        wait_until('the engine joins again', lambda: c.join_nr()[2] > joins, 120)
        assert disk_of(c)['path'] == str(newer)
        wait_redundant(c)
        c.stop('server1')
        assert tree(c.mount()) == files
