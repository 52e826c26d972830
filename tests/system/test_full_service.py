# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A pool service that a user has filled. tests/unit/container/cont_full_test.c tests each reserve."""
import sys

import cluster

FILL = '''
import ctypes, itertools, sys
daos, poh, coh = ctypes.CDLL(sys.argv[1]), ctypes.c_uint64(), ctypes.c_uint64()
assert daos.daos_init() == 0 and daos.daos_pool_connect(b'tank', None, 2, ctypes.byref(poh), None, None) == 0
assert daos.daos_cont_open(poh, b'hog', 2, ctypes.byref(coh), None, None) == 0
numbers, value = itertools.count(), ctypes.c_char_p(bytes(1 << 19))
for size in (1 << shift for shift in range(19, -1, -1)):
    while daos.daos_cont_set_attr(coh, 1, ctypes.byref(ctypes.c_char_p(b'%d' % next(numbers))), ctypes.byref(value),
                                  ctypes.byref(ctypes.c_size_t(size)), None) == 0:
        pass
daos.daos_cont_close(coh, None), daos.daos_pool_disconnect(poh, None), daos.daos_fini()
'''


def problems(c):
    return [problem['id'] for problem in c.dmg('-j', 'status').json['response']['problems']]


def test_a_full_service_locks_nobody_out():
    with cluster.Cluster(engines=3, targets=1) as c:
        c.up().pool('tank', '300MB', '--properties=rd_fac:1')
        c.cont()
        c.cont('tank', 'hog')
        c.run(sys.executable, '-c', FILL, cluster.build / 'src/dfs/libdaos.so', check=True)
        refused = c.daos('cont', 'create', 'tank', 'new')
        mnt = c.mount()
        (mnt / 'file').write_text('text')
        c.umount(mnt)
        assert 'its service is full' in refused.err and 'pool_service_full' in problems(c)
        c.dmg('pool', 'set-prop', 'tank', 'space_rb:7', check=True)
        c.dmg('pool', 'update-acl', 'tank', '-e', 'A::ann@:r', check=True)
        c.dmg('pool', 'exclude', 'tank', '--ranks', '2', check=True)
        c.daos('cont', 'del-attr', 'tank', 'hog', '0,1', check=True)
        assert 'pool_service_nearly_full' in problems(c)
        c.daos('cont', 'destroy', 'tank', 'hog', check=True)
        assert not any(problem.startswith('pool_service') for problem in problems(c))
        c.cont('tank', 'new')
        assert (c.mount() / 'file').read_text() == 'text'
