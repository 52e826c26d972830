# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Removals through libdfs beside a rollback. The unit test dfs/orphans aims the rollback at each step."""
import sys
import cluster
from configurations import System

# Threads remove files while the main thread rolls back. It prints the number of files that have a name but not their bytes.
REMOVE_AND_ROLL_BACK = """import concurrent.futures, ctypes, sys, threading
sys.path.insert(0, sys.argv[1])
from tree_oracle import Libdfs
fs, coh, epoch = Libdfs(sys.argv[2], 'tank', sys.argv[3]), ctypes.c_uint64(), ctypes.c_uint64()
fs.mkdir(None, 'top')
top, names, has_begun = fs.open_top('top'), [str(nr) for nr in range(200)], threading.Event()
for name in names:
    file = fs.open_file(top, name, True)
    fs.write(file, b'data', 0)
    fs.close(file)
fs.call('dfs_cont_get', ctypes.byref(coh))
assert fs.lib.daos_cont_create_snap(coh, ctypes.byref(epoch), None, None) == 0
def remove(name):
    fs.remove(top, name)
    if name == '40':
        has_begun.set()
with concurrent.futures.ThreadPoolExecutor(4) as pool:
    removals = pool.map(remove, names)
    has_begun.wait()
    assert fs.lib.daos_cont_rollback(coh, epoch, None) == 0
    list(removals)
print(sum(fs.read(fs.open_file(top, name)) != b'data' for name in fs.list(top)))
"""


def test_a_rollback_beside_removals_restores_whole_files():
    with System() as c:
        c.up().pool()
        for nr in range(5):
            c.daos('cont', 'create', 'tank', f'try{nr}', '--type', 'POSIX', check=True)
            r = c.run(sys.executable, '-c', REMOVE_AND_ROLL_BACK, cluster.top / 'tests/system',
                      cluster.build.resolve() / 'src/dfs/libdaos.so.2', f'try{nr}', check=True)
            assert int(r.out) == 0, 'a restored file is empty'
