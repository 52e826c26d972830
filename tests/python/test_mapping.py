# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Dictionaries behave like Python's own."""
import collections.abc
import random
import pytest
import pydaos


def test_random_calls_agree_with_dict(cont, name):
    stored, model, rng = cont.dict(name), {}, random.Random(1)
    assert isinstance(stored, collections.abc.MutableMapping)
    calls = [lambda d, k, v: d.__setitem__(k, v), lambda d, k, v: d.get(k, v), lambda d, k, v: d.pop(k, v),
             lambda d, k, v: d.setdefault(k, v), lambda d, k, v: d.update({k: v}, more=v), lambda d, k, v: d.update([(k, v)]),
             lambda d, k, v: k in d, lambda d, k, v: (k, v) in d.items(), lambda d, k, v: v in d.values(),
             lambda d, k, v: sorted(d.items()), lambda d, k, v: sorted(d.values()), lambda d, k, v: d.keys() & {k, 'more'},
             lambda d, k, v: (len(d), bool(d), 5 in d, dict(d), {**d})]
    for _ in range(200):
        call, key, value = rng.choice(calls), f'k{rng.randrange(8)}', b'v%d' % rng.randrange(4)
        assert call(stored, key, value) == call(model, key, value)
    key, value = stored.popitem()
    assert model.pop(key) == value and stored == model and model == stored
    stored.clear()
    assert stored == {}
    with pytest.raises(KeyError):
        stored.popitem()


def test_views_and_clear_cover_several_pages(cont, name):
    model = {str(i): b'%d' % i for i in range(1300)}
    stored = cont.dict(name, model)
    assert dict(stored.items()) == model and sorted(stored.values()) == sorted(model.values())
    stored.clear()
    assert len(stored) == 0


def test_with_closes_the_container_and_what_is_in_it(pool, cont, name):
    with pydaos.DCont(pool, cont.cont) as second, second.dict(name, {'a': 'b'}) as stored:
        assert stored['a'] == b'b'
    for use in (lambda: stored['a'], lambda: list(second)):
        with pytest.raises(ValueError, match='is closed'):
            use()
    assert cont[name]['a'] == b'b'
