# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Arrays agree with NumPy."""
import array
import itertools
import random
import tracemalloc
from concurrent.futures import ThreadPoolExecutor
import numpy as np
import pytest
import pydaos
from pydaos._driver import Driver
from pydaos._native import NativeAppend

TYPES = ['?', 'i1', 'u2', 'i4', 'u8', 'f2', 'f4', 'f8', 'c8', 'c16', '>i4', 'S3', 'U2', 'datetime64[ns]', 'timedelta64[s]',
         [('x', 'f4'), ('label', 'u1', (2,))]]


@pytest.mark.parametrize('dtype', TYPES, ids=str)
@pytest.mark.parametrize('shape', [(24,), (2, 3, 4)], ids=str)
def test_types_and_shapes_come_back(cont, name, dtype, shape):
    values = np.arange(24).reshape(shape).astype(dtype)
    cont.array(name, values)
    back = np.asarray(cont[name])
    assert back.dtype == values.dtype and np.array_equal(back, values)


def random_index(rng, shape):
    def bound(length):
        return rng.choice([None, rng.randint(-length - 1, length + 1)])
    index = [rng.randrange(-n, n) if rng.random() < 0.3 else slice(bound(n), bound(n), rng.choice([None, None, 1, 2, -1, -3])) for n in shape]
    if rng.random() < 0.25:
        index[0] = rng.choice([[rng.randrange(-shape[0], shape[0]) for _ in range(rng.randrange(4))],
                               np.array([rng.random() < 0.5 for _ in range(shape[0])])])
    start = rng.randint(1, len(shape))
    index[start:rng.randint(start, len(shape))] = [Ellipsis]
    if rng.random() < 0.2:
        index.append(None)
    return tuple(index)


@pytest.mark.parametrize('shape', [(9,), (5, 4), (4, 1, 3, 5)], ids=str)
def test_random_indices_agree_with_numpy(cont, name, shape):
    rng, model, stored = random.Random(2), np.zeros(shape, 'i4'), cont.ndarray(name, shape=shape, dtype='i4')
    for step in range(80):
        index = random_index(rng, shape)
        part = model[index]
        assert stored[index].shape == part.shape and np.array_equal(stored[index], part), index
        stored[index] = model[index] = rng.choice([step, np.arange(part.size, dtype='i4').reshape(part.shape) + 1000 * step])
        assert np.array_equal(stored[...], model), index


def test_a_column_of_many_rows_crosses_batches_and_chunks(cont, name):
    model = np.arange(5000 * 30, dtype='f8').reshape(5000, 30)
    stored = cont.ndarray(name, np.asfortranarray(model))
    stored[:, 7] = model[:, 7] = -model[:, 8]
    assert np.array_equal(stored[:, 7], model[:, 7]) and np.array_equal(stored, model)


def test_rows_are_added_and_cut(cont, name):
    stored = cont.array(name, [[1, 2], [3, 4]])
    stored.append([5, 6])
    stored.extend(np.array([[7, 8]]))
    assert stored.shape == (4, 2) and stored[-1, 0] == 7 and [row.tolist() for row in stored][2] == [5, 6]
    stored.resize(1)
    stored.resize(2)
    assert stored[:].tolist() == [[1, 2], [0, 0]]


@pytest.mark.parametrize('shape', [(1 << 20,), (1 << 10, 1 << 10)], ids=str)
def test_no_copy_is_made(cont, name, shape):
    values = np.ones(shape)
    values.flags.writeable = False
    tracemalloc.start()
    try:
        stored = cont.array(name, values)
        stored[:] = values
        assert tracemalloc.get_traced_memory()[1] < values.nbytes / 4
        back = np.asarray(stored)
        assert values.nbytes <= tracemalloc.get_traced_memory()[1] < values.nbytes * 1.25
    finally:
        tracemalloc.stop()
    assert np.array_equal(back, values)


def between_pieces(monkeypatch, action, at=(2,)):
    """Makes appends take pieces of 1,000 numbers, and calls @action before the pieces whose numbers are in @at."""
    grow, calls = Driver._array_grow, itertools.count(1)

    def act_and_grow(*args):
        if next(calls) in at:
            action()
        grow(*args)
    monkeypatch.setattr(pydaos._driver, 'ATOMIC_APPEND_BYTES', 8000)
    monkeypatch.setattr(pydaos._driver, 'APPEND_PATIENCE_SECONDS', 0)
    monkeypatch.setattr(Driver, '_array_grow', act_and_grow)


def fail(*args):
    raise pydaos.PyDError('full', -1007)


@pytest.mark.parametrize('shape', [(2500,), (5, 300), (2, 2500)], ids=str)
def test_a_failed_write_adds_nothing(cont, name, shape, monkeypatch):
    stored = cont.array(name, np.ones(shape))
    between_pieces(monkeypatch, fail, at=(2, 4))
    for attempt in (lambda: stored.extend(np.ones(shape)), lambda: cont.array(name + '2', np.ones(shape))):
        with pytest.raises(pydaos.PyDError):
            attempt()
    assert len(stored) == shape[0] and name + '2' not in cont


def test_a_failed_write_spares_later_rows(cont, name, monkeypatch):
    stored = cont.array(name, [1.0])
    between_pieces(monkeypatch, lambda: fail(stored.append(2.0)))
    with pytest.raises(pydaos.PyDError):
        stored.extend(np.full(2500, 3.0))
    assert list(stored) == [1] + [3] * 1000 + [2]


@pytest.mark.parametrize('shape, first_rows', [((2500,), 1000), ((5, 300), 3), ((2, 2500), 0)], ids=str)
def test_a_reader_sees_only_whole_rows_of_a_long_extend(cont, name, shape, first_rows, monkeypatch):
    rows, seen = np.arange(1.0, np.prod(shape) + 1).reshape(shape), []
    stored = cont.array(name, rows[:0])
    between_pieces(monkeypatch, lambda: seen.append(np.asarray(stored)))
    stored.extend(rows)
    assert np.array_equal(seen[0], rows[:first_rows]) and np.array_equal(stored, rows)


@pytest.mark.parametrize('rival, left', [('appends', [2]), ('is killed', []), ('resizes', [0, 0])])
def test_two_writers_never_share_a_long_row(cont, name, rival, left, monkeypatch):
    stored, row = cont.array(name, np.zeros((0, 2500))), np.full(2500, 2.0)

    def begin_row():
        stored.oh.driver._array_grow(stored.oh, name, NativeAppend(row.nbytes), memoryview(row.tobytes()[:8000]))
    between_pieces(monkeypatch, {'appends': lambda: stored.append(row), 'is killed': begin_row, 'resizes': lambda: stored.resize(2)}[rival])
    with pytest.raises(pydaos.PyDError, match='add that row again'):
        stored.append(np.ones(2500))
    stored.append(np.full(2500, 3.0))
    assert [set(row) for row in stored] == [{value} for value in (*left, 3)]


def test_small_appends_do_not_starve_a_large_one(cont, name):
    stored = cont.array(name, [0.0])
    with ThreadPoolExecutor(1) as thread:
        large = thread.submit(stored.extend, np.ones(2_000_000))
        for _ in itertools.takewhile(lambda _: not large.done(), range(3000)):
            stored.append(0.0)
        assert large.done()
    assert np.asarray(stored).sum() == 2_000_000


def test_threads_add_long_rows(cont, name, monkeypatch):
    monkeypatch.setattr(pydaos._driver, 'ATOMIC_APPEND_BYTES', 8000)
    stored = cont.array(name, np.zeros((0, 2500)))
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda nr: stored.append(np.full(2500, float(nr))), range(20)))
    assert sorted(tuple(set(row)) for row in stored) == [(nr,) for nr in range(20)]


@pytest.mark.parametrize('row_shape', [(), (3,)], ids=str)
def test_threads_extend_one_array(cont, name, row_shape):
    stored, lengths = cont.array(name, np.zeros((1, *row_shape))), [1] + [1, 7, 140_000, 1, 1000, 2, 1, 40_000] * 3
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(lambda nr: stored.extend(np.full((lengths[nr], *row_shape), float(nr))), range(1, len(lengths))))
    rows = np.asarray(stored).reshape(sum(lengths), -1)
    assert (rows == rows[:, :1]).all() and np.bincount(rows[:, 0].astype(int)).tolist() == lengths
    assert np.count_nonzero(np.diff(rows[:, 0])) == len(lengths) - 1


def test_integers_of_numpy_are_integers(cont, name):
    stored = cont.array(name, list(np.array([1, 2 ** 60 + 1, 3])))
    stored[np.int8(0)] = np.int64(2)
    assert stored[np.argmax(stored)] == 2 ** 60 + 1 and stored[::-2] == array.array('q', [3, 2])
    assert cont.array(name + 'u', [2 ** 64 - 1])[0] == 2 ** 64 - 1


def test_what_cannot_be_stored_is_refused_and_leaves_no_name(cont, name):
    for values in (np.array([[object()]]), np.zeros((3, 0)), np.float32(1), np.ma.masked_array([1, 2], [0, 1]), ['a', None]):
        with pytest.raises((TypeError, ValueError)):
            cont.array(name, values)
        assert name not in cont
    stored = cont.ndarray(name, shape=(2, 3))
    assert isinstance(stored, pydaos.DNdArray)
    for index in (2, (0, -4), (0, 0, 0), [5], (0, [1]), True, np.array([True])):
        with pytest.raises(IndexError):
            stored[index]
    with pytest.raises(ValueError):
        stored.append([1, 2])
    with pytest.raises(ValueError):
        stored[0] = [1, 2]
    assert stored.shape == (2, 3)
