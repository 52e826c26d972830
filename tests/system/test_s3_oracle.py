# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Several gateways are one strongly consistent S3 service, also while processes are killed. s3_oracle.py says what is checked.

With S3_ORACLE_SECONDS, the random test goes on for that long. SEED selects the operations."""
import itertools, os, random, time

import pytest
from cluster import build
from configurations import System
from s3_history import ABSENT, DONE, REFUSED, Operation, is_linearizable
from s3_oracle import FAULTS, Site, Violation

SEED, SECONDS = int(os.environ.get('SEED', 1)), int(os.environ.get('S3_ORACLE_SECONDS', 0))
PAUSE_FACTOR = 4  # a long run rests this many times as long as it works


@pytest.fixture(scope='module')
def site():
    with System(disk='2200MiB') as c:
        c.up()
        c.pool(size='2GB')
        yield Site(c)


def op(begin, end, kind, argument=None, result=DONE, condition=None):
    return Operation(kind, argument, condition, result, begin, end)


@pytest.mark.parametrize('history, has_versions, verdict', [
    ([op(0, 3, 'put', 1), op(1, 2, 'get', result=ABSENT), op(1, 2, 'get', result=1)], False, True),
    ([op(0, 1, 'put', 1), op(2, 3, 'get', result=ABSENT)], False, False),
    ([op(0, 9, 'put', 1), op(1, 2, 'get', result=1), op(3, 4, 'get', result=ABSENT)], False, False),
    ([op(0, 1, 'put', 1, condition=ABSENT), op(0, 1, 'put', 2, REFUSED, ABSENT)], False, True),
    ([op(0, 1, 'put', 1, condition=ABSENT), op(0, 1, 'put', 2, condition=ABSENT)], False, False),
    ([Operation('put', 1), op(1, 2, 'get', result=ABSENT), op(3, 4, 'get', result=1)], False, True),
    ([op(0, 1, 'put', 1), op(0, 1, 'put', 2), op(2, 3, 'get version', 1, 1)], True, True),
    ([op(0, 1, 'put', 1), op(0, 1, 'put', 2), op(2, 3, 'get version', 1, ABSENT)], True, False),
    ([op(0, 1, 'put', 1), op(2, 3, 'tag', 'a'), op(4, 5, 'put', 2), op(6, 7, 'get tag', result='a')], False, False),
])
def test_the_checker(history, has_versions, verdict):
    assert is_linearizable(history, has_versions) == verdict


@pytest.mark.quick
def test_a_random_history(site):
    assert site.run_round(f'{SEED} short', True) > 0


@pytest.mark.timeout(SECONDS + 900)
def test_random_histories(site):
    plan = [*itertools.product((False, True), (None, None, None, 'gateway')), (True, 'engine')]
    operation_nr = sum(site.run_round(f'{SEED} {i}', *round) for i, round in enumerate(plan))
    dice, until = random.Random(SEED), time.monotonic() + SECONDS
    while (begin := time.monotonic()) < until:
        fault = dice.choice(FAULTS) if dice.random() < 0.1 else None
        operation_nr += site.run_round(dice.random(), dice.random() < 0.5, fault)
        time.sleep(min(PAUSE_FACTOR * (time.monotonic() - begin), 5))
    site.c.umount(site.mount)
    print(f'{operation_nr} operations are linearizable')


@pytest.mark.planted
@pytest.mark.parametrize('fault, has_versions, finding', [
    ('condition', False, 'not linearizable'),
    ('empty-read', False, '0 bytes that no client wrote'),
    ('lost-version', True, 'not linearizable'),
    ('removed-folder', False, 'not linearizable'),
])
def test_a_planted_fault_is_found(site, fault, has_versions, finding):
    """tests/system/s3_planted.c describes the faults. Each needs a race, which one of the first rounds has."""
    faulty = Site(site.c, fault, build / 'tests/system/daos_s3_planted', {'S3_PLANTED': fault}, like=site)

    def finds_it(i):
        try:
            faulty.run_round(f'{SEED} {i}', has_versions)
        except Violation as violation:  # a fault can have other effects, too
            return finding in str(violation)
        return False
    assert any(finds_it(i) for i in range(300))
    faulty.stop()
