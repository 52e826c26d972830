# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Objects work in other processes, whether those were forked or got a pickled copy."""
import multiprocessing
import os
import pickle
import numpy as np
import pytest
import pydaos
import pydaos.torch


def work(part, stored, matrix, daos, folder, samples):
    stored[f'from {part}'] = stored['given']
    matrix[:, part] = matrix[:, 2] + part
    daos.pipe(f'{folder}/out{part}', daos.cat(f'{folder}/in') + samples[0])
    return stored.cont['no such name']


@pytest.mark.parametrize('method', ['fork', 'spawn'])
def test_workers_of_a_pool(pool, cont, daos, folder, name, method):
    stored, matrix = cont.dict(name, {'given': 'yes'}), cont.ndarray(name + 'm', np.full((3, 3), 5))
    daos.pipe(f'{folder}/in', b'in')
    samples = pydaos.torch.Dataset(pool, 'files', f'/{name}')
    with multiprocessing.get_context(method).Pool(2) as workers:
        for result in [workers.apply_async(work, (part, stored, matrix, daos, folder, samples)) for part in range(2)]:
            with pytest.raises(pydaos.DObjNotFound):
                result.get(300)
    assert stored == {'given': 'yes', 'from 0': 'yes', 'from 1': 'yes'} and matrix[:].tolist() == [[5, 6, 5]] * 3
    assert daos.cat(f'{folder}/out*') == {f'{folder}/out0': b'inin', f'{folder}/out1': b'inin'}


def test_a_forked_child_reads_an_open_file_and_leaves_a_written_one_alone(daos, folder):
    daos.pipe(f'{folder}/in', b'0123456789')
    with daos.open(f'{folder}/in', cache_type='none') as reader, daos.open(f'{folder}/out', 'wb') as writer:
        writer.write(b'first')
        child = os.fork()
        if child == 0:
            try:
                writer.close()
                os._exit(reader.read(4) != b'0123' or daos.exists(f'{folder}/out'))
            finally:
                os._exit(2)
        assert os.waitpid(child, 0)[1] == 0
        writer.write(reader.read())
    assert daos.cat(f'{folder}/out') == b'first0123456789'


def test_a_pickled_copy_has_its_own_handles(cont, name):
    stored = cont.dict(name, {'a': 'b'})
    copy = pickle.loads(pickle.dumps(stored))
    assert copy['a'] == b'b'
    copy.cont.close()
    assert stored['a'] == b'b'


def test_errors_can_be_pickled(pool):
    with pytest.raises(pydaos.PyDError) as raised:
        pydaos.DCont(pool, 'none', create=False)
    copy = pickle.loads(pickle.dumps(raised.value))
    assert (copy.rc, str(copy)) == (-1005, str(raised.value))
