#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""libdfs against the file system that holds the storage: the same program, the same operations, one at a time.
And creates with 32 in flight against updates of 64 B; both go to one target."""
import json, shutil, sys
from measure import compare, file_unit
import cluster

cluster.isolate()
with cluster.BareCluster(disk='3GiB') as c:
    c.up()
    c.pool(size='2500MB')
    c.cont()
    bench = cluster.build / 'bench/dfs_bench'

    def ours(n):
        return json.loads(c.run(bench, 'dfs', 'tank', 'home', check=True, timeout=600).out)

    def reference(n):
        d = c.dir / 'local'
        d.mkdir()
        out = json.loads(c.run(bench, 'local', d, check=True, timeout=600).out)
        shutil.rmtree(d)
        return out

    compare(sys.argv[1], 'dfs', file_unit, ours, reference)

    def updates(n: int) -> dict[str, float]:
        out = c.run(cluster.build / 'bench/obj_bench', 'tank', 'values', 'S1', 64, 32, 32000, check=True).out
        return {'create32': json.loads(out)['update']}

    c.run('daos', 'container', 'create', 'tank', 'values', check=True)
    compare(sys.argv[1], 'dfs', file_unit, lambda n: json.loads(c.run(bench, 'threads', 'tank', 'home', check=True).out), updates,
            {'create32': '>=0.7'})
