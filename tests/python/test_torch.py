# SPDX-License-Identifier: BSD-2-Clause-Patent
"""pydaos.torch without PyTorch: the interface of DAOS 2.8, and what happens beside other clients."""
import errno
import io
import os
import pytest
from pydaos._driver import Driver
from pydaos.torch import Checkpoint, Dataset, IterableDataset


def save(saved, name, data):
    with saved.writer(name) as f:
        f.write(data)


def test_a_reader_never_mixes_two_checkpoints(pool, name):
    saved = Checkpoint(pool, 'files', f'/{name}', transfer_chunk_size=1 << 18, workers=2)

    class SavesMeanwhile(io.BytesIO):
        def write(self, data):
            if self.tell() == 0:
                save(saved, 'latest', b'B' * (2 << 20))
            return super().write(data)
    save(saved, 'latest', b'A' * (2 << 20))
    try:
        assert saved.reader('latest', SavesMeanwhile()).read() == b'A' * (2 << 20)
    except OSError as e:
        assert (e.errno, e.filename) == (errno.ESTALE, f'/{name}/latest')


def test_a_checkpoint_with_a_lost_chunk_is_not_published(pool, name, monkeypatch):
    saved, write = Checkpoint(pool, 'files', f'/{name}', transfer_chunk_size=2), Driver.file_write

    def lose_one(driver, file, offset, data):
        if offset == 2:
            raise OSError(errno.ENOSPC, 'full')
        write(driver, file, offset, data)
    save(saved, 'latest', b'good')
    monkeypatch.setattr(Driver, 'file_write', lose_one)
    for size in (4, 5, 100):
        with pytest.raises(OSError, match='full'):
            save(saved, 'latest', b'x' * size)
        assert saved.reader('latest').read() == b'good'


def test_the_arguments_of_a_checkpoint_take_effect(daos, pool, folder, name):
    with pytest.raises(FileNotFoundError):
        Checkpoint(pool, 'files', f'/{name}').writer('run/7/model', ensure_path=False)
    for options, mode in (({}, 0o744), ({'mode': 0o600, 'class_name': 'OC_S1', 'file_chunk_size': 4096}, 0o600), ({}, 0o600)):
        save(Checkpoint(pool, 'files', f'/{name}', **options), 'run/7/model', b'x' * 10_000)
        assert daos.info(f'{folder}/run/7/model')['mode'] & 0o777 == mode and daos.cat(f'{folder}/run/7/model') == b'x' * 10_000
    for options, code in (({'open_flags': os.O_CREAT | os.O_EXCL}, errno.EEXIST), ({'class_name': 'OC_TYPO'}, errno.EINVAL)):
        with pytest.raises(OSError) as raised:
            Checkpoint(pool, 'files', f'/{name}', **options).writer('run/7/model')
        assert raised.value.errno == code


def test_a_sample_is_the_whole_present_file(daos, pool, folder, name):
    daos.pipe({f'{folder}/a': b'short', f'{folder}/b': b'rather long'})
    data = Dataset(pool, 'files', f'/{name}')
    daos.pipe({f'{folder}/a': b'rather long', f'{folder}/b': b'short'})
    assert data.__getitems__([0, 1]) == [b'rather long', b'short'] and isinstance(data[0], bytearray)


def test_data_sets_take_the_arguments_of_daos_2_8(daos, pool, folder, name):
    daos.pipe({f'{folder}/{i}': b'%d' % i for i in range(5)})
    with Dataset(pool, 'files', f'/{name}', int, 128, 64, 2) as data:
        assert list(data) == [0, 1, 2, 3, 4]
    with IterableDataset(pool, 'files', f'/{name}', int, batch_size=2, dir_cache_size=64, readdir_workers=1) as stream:
        assert list(stream) == [0, 1, 2, 3, 4]
        stream.workset = stream.objects[3:]
        assert list(stream) == [3, 4]
    with Checkpoint(pool, 'files') as saved:
        pass
    for use in (lambda: data[0], lambda: list(stream), lambda: saved.writer('f')):
        with pytest.raises(ValueError, match='closed'):
            use()
    with pytest.raises(ValueError, match='batch_size is 0'):
        IterableDataset(pool, 'files', batch_size=0)
