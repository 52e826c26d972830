# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A container is rolled back without an excluded host that has the only copy of some values, and that clients still reach."""
import contextlib, subprocess, sys
import pytest
import cluster
from cluster import expect_right
from partial import dropping
from test_membership import Network

KEYS = 'abcdef'  # A reply of the other host would renew the pool map, so each key has a program of its own.
PROGRAM = '''if True:
    import sys, pydaos
    cont = pydaos.DCont('tank', sys.argv[1])
    values = cont.dict('values', {sys.argv[1][-1]: b'kept'})
    good = cont._moment(cont.mark(), exact=True).epoch
    values[sys.argv[1][-1]] = b'discarded'
    print(good, flush=True)
    if input() == 'roll back':
        cont.handle.driver.rollback(cont.handle, good)  # DCont.rollback() would close the dictionary.
    try:
        print(values[sys.argv[1][-1]].decode())
    except pydaos.PyDError:
        print('refused')'''


def start_writer(c, label):
    c.daos('cont', 'create', 'tank', label, '--type=PYTHON', check=True)
    writer = subprocess.Popen([sys.executable, '-c', PROGRAM, label], env={**c.env, 'PYTHONPATH': str(cluster.build / 'python')},
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    writer.label, writer.good = label, writer.stdout.readline().strip()
    return writer


def finish(writers, order):
    for writer in writers:
        print(order, file=writer.stdin, flush=True)
    return {writer.stdout.read().strip() for writer in writers}


@pytest.fixture(scope='module')
def found():
    with Network(nr=2) as c, contextlib.ExitStack() as stack:
        assert [c.add_host(i).rc for i in range(2)] == [0, 0]
        c.start_agent()
        c.pool('tank', '600MB', '--properties=rd_fac:0', '--nsvc=1')
        [leader] = c.dmg('-j', 'pool', 'list', '--no-query', check=True).json['response']['pools'][0]['svc_reps']
        own, evicted = ([stack.enter_context(start_writer(c, f'{kind}-{key}')) for key in KEYS] for kind in ('own', 'evicted'))
        stack.enter_context(dropping(1 - leader, f'ip saddr 10.0.0.{leader + 1} ip protocol tcp', 'reject with tcp reset'))
        c.dmg('pool', 'exclude', 'tank', f'--ranks={1 - leader}', '--force', check=True)
        for writer in evicted:
            c.daos('cont', 'rollback', 'tank', writer.label, f'--epc={writer.good}', '--evict', '--force', check=True)
        yield {'own': finish(own, 'roll back'), 'evicted': finish(evicted, 'read')}


def test_the_program_that_rolls_back_reads_no_discarded_value(found):
    assert found['own'] == {'kept', 'refused'}


@pytest.mark.known_defect('cut-off-host-honours-an-evicted-handle')
def test_an_evicted_program_reads_no_discarded_value(found):
    assert found['evicted'] <= {'refused', 'discarded'}
    expect_right(found['evicted'] == {'refused'}, 'the host that is cut off serves the evicted handle')
