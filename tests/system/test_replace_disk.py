# SPDX-License-Identifier: BSD-2-Clause-Patent
"""dmg storage replace disk: one command, and any name for the new disk."""
import signal
from cluster import Cluster, tree, wait_until
from life_cycle import under_load, wait_redundant

HOST = ('-l', 'localhost:10003')


def disk_of(c, host=HOST):
    hosts = c.dmg('-j', *host, 'storage', 'scan', check=True, env={'DAOS_JSON_LEGACY': '1'}).json['response']['host_responses']
    return hosts[host[1]]['bdevs'][0]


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


def test_the_last_copy_is_not_replaced():
    """The pool's service has five replicas, so that it survives what the data does not."""
    with Cluster(engines=5, targets=1, disk='512MiB') as c:
        c.up()
        c.pool('tank', '1GB', '--properties=rd_fac:1,self_heal:exclude')
        other = ('-l', 'localhost:10002')

        def replace(host):
            return c.dmg(*host, 'storage', 'replace', 'disk', c.dir / f'new{host[1][-1]}', '--old', disk_of(c, host)['uuid'], '--force', timeout=300)

        def refusal_says(words):
            refused = replace(HOST)
            assert refused.rc == 1, (refused, c.dmg('pool', 'query', 'tank').out)
            return words in refused.err

        def fail(host, nr):
            c.dmg(*host, 'storage', 'set', 'nvme-faulty', '--uuid', disk_of(c, host)['uuid'], '--force', check=True)
            wait_until('the pool excludes the target', lambda: f'disabled={nr}' in c.dmg('pool', 'query', 'tank').out, 120)

        c.cont('tank', 'single', '--properties=rd_fac:0')
        assert refusal_says('cannot do without')
        c.daos('cont', 'destroy', 'tank', 'single', check=True)
        fail(other, 1)
        wait_until('a working disk is kept', lambda: refusal_says('cannot do without'), 120)
        assert disk_of(c)['state'] == 'ok'

        c.cont('tank', 'home', '--file-oclass=RP_2G1')
        mnt = c.mount()
        for i in range(200):  # some of them have their only replica on the second disk
            (mnt / f'file{i}').write_text('the first disk lacks this')
        c.umount(mnt)
        fail(HOST, 2)
        wait_until('a faulty disk is kept', lambda: refusal_says('may have the last copy'), 120)
        pool = c.dmg('-j', 'pool', 'query', 'tank', check=True).json['response']
        assert pool['data_state'] != 'lost'
        ranks = ','.join(map(str, pool['disabled_ranks']))
        c.dmg('pool', 'exclude', 'tank', '--ranks', ranks, '--force', check=True)
        assert replace(HOST).rc == 0
