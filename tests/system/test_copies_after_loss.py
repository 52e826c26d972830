# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Backup and clone do not report success when more ranks have failed than the container's rd_fac allows."""
import signal
import cluster
from cluster import wait_until


def test_more_failed_ranks_than_rd_fac():
    with cluster.Cluster(engines=3, targets=1) as c:
        c.up().pool(size='1GB')
        # Files and directories have a replica on each rank, and the superblock is on rank 2. So all can be read without rank 1.
        c.cont('tank', 'home', '--properties=rd_fac:0', '--oclass=RP_3G1', '--dir-oclass=RP_3G1', '--file-oclass=RP_3G1')
        files, place = c.dir / 'files', c.dir / 'backup'
        files.mkdir()
        for i in range(60):
            (files / str(i)).write_text(str(i))
        c.daos('fs', 'copy', '--src', files, '--dst', 'daos://tank/home', check=True)
        c.daos('cont', 'create-snap', 'tank', 'home', '--snap', 'good', check=True)
        c.daos('cont', 'set-prop', 'tank', 'home', 'max_iops:25', check=True)  # the commands take some seconds
        backup = ('cont', 'backup', 'tank', 'home', '--to', place)

        def clone(label):
            return 'cont', 'clone', '--src', 'daos://tank/home', '--dst', f'daos://tank/{label}'

        def containers():
            return c.daos('cont', 'list', 'tank', check=True).out

        def pool_status():
            return c.dmg('pool', 'query', 'tank', check=True).out

        # The rank fails while the commands run: the copies are kept, and the commands fail.
        running = {}
        for name, command, has_begun in (('clone', clone('during'), lambda: 'during' in containers()),
                                         ('backup', backup, lambda: any(place.glob('000001/*')))):
            c.start(name, 'daos', *command)
            running[name] = c.procs[name]
            wait_until(f'the {name} has begun', has_begun)
            running[name].send_signal(signal.SIGSTOP)
        c.daos('cont', 'set-prop', 'tank', 'home', 'max_iops:none', check=True)
        c.stop('server1')
        wait_until('the rank is disabled', lambda: 'Disabled ranks: [1]' in pool_status())
        for process in running.values():
            process.send_signal(signal.SIGCONT)
        for name, process in running.items():
            assert process.wait(60) == 1 and 'may lack objects' in c.console(name), c.console(name)
        assert 'may lack objects' in c.daos('cont', 'list-backups', '--from', place, check=True).out

        # The rank has failed before they begin: the same. A rollback is complete, because the rank hears of it later.
        for command in (backup, clone('after')):
            r = c.daos(*command)
            assert r.rc == 1 and 'may lack objects' in r.err, r
        assert 'after' in containers()
        c.daos('cont', 'rollback', 'tank', 'home', '--snap', 'good', check=True)

        # The rank is back: the next backup does not build on the doubtful one.
        c.start_server(1)
        wait_until('the rank is back', lambda: 'Data redundancy: normal' in pool_status())
        r = c.daos(*backup, check=True)
        assert 'this one is a full backup' in r.err, r
