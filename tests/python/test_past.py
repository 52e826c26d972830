# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Reading and restoring past states of dictionaries and arrays."""
import datetime
import pickle
import pytest
import pydaos


@pytest.fixture
def own(pool, name):
    with pydaos.DCont(pool, name, create=True) as cont:
        yield cont


def test_undo_to_a_snapshot(own):
    pets, numbers = own.dict('pets', {'dog': 'bark', 'cat': 'meow'}), own.array('numbers', range(200_000))
    then = own.mark()
    pets.update(dog='?', cat='?', cow='moo')
    numbers[5] = -1
    numbers.extend(range(200_000))
    with own.at(then) as past:
        assert pickle.loads(pickle.dumps(past['pets'])) == {'dog': 'bark', 'cat': 'meow'}
        assert (len(past['numbers']), past['numbers'][5]) == (200_000, 5)
        with pytest.raises(pydaos.PyDError):
            past['pets']['dog'] = 'x'
    before = own.undo('pets', then, key='dog')
    assert pets == {'dog': 'bark', 'cat': '?', 'cow': 'moo'}
    assert own.undo('numbers', then) and list(numbers[:]) == list(range(200_000))
    assert own.undo('numbers', then) is None
    del own['pets']
    own.array('pets', [1])
    replaced = own.undo('pets', before)
    assert own['pets'] == {'dog': '?', 'cat': '?', 'cow': 'moo'}
    own.undo('pets', replaced)
    assert list(own['pets']) == [1]
    with pytest.raises(pydaos.DObjNotFound):
        own.undo('other', then)


def test_times_and_rollback(own):
    with pytest.raises(pydaos.PyDError, match='the history is off'):
        own.at('1 second ago')
    own.keep_history(datetime.timedelta(hours=1))
    pets = own.dict('pets', {'dog': 'bark'})
    own.mark()
    then = datetime.datetime.now()
    pets['dog'] = '?'
    own.dict('later')
    assert own.at(then)['pets']['dog'] == b'bark'
    written = datetime.datetime.now()
    own.rollback(then)
    assert own.at(written.replace(microsecond=0) + datetime.timedelta(seconds=1))['pets']['dog'] == b'?'
    assert list(own) == ['pets'] and pets == {'dog': 'bark'}
