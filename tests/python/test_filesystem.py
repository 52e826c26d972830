# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What the fsspec file system promises beyond fsspec's own tests."""
import errno
import itertools
import os
import pickle
import random
import threading
from concurrent.futures import ThreadPoolExecutor
import fsspec
import pytest
from pydaos._driver import Driver

DATA = random.Random(3).randbytes(5_000_001)


def test_a_file_appears_whole_or_not_at_all(daos, folder):
    path = f'{folder}/sub/f'
    with fsspec.open(f'daos://{path}', 'wb') as f:
        f.write(DATA)
        assert daos.find(folder) == []
    with pytest.raises(KeyboardInterrupt), daos.open(path, 'wb') as f:
        f.write(DATA[::-1])
        raise KeyboardInterrupt
    assert daos.cat(path) == DATA and daos.find(folder) == [path]
    with daos.open(path, 'w', encoding='utf-8') as f:
        f.write('\u20ac')
    assert daos.cat(path).decode() == '\u20ac' and daos.find(folder) == [path]


def test_one_of_two_exclusive_writers_wins(daos, folder):
    first, second = daos.open(f'{folder}/f', 'xb'), daos.open(f'{folder}/f', 'xb')
    first.write(b'1')
    second.write(b'2')
    first.close()
    with pytest.raises(FileExistsError):
        second.close()
    assert daos.cat(f'{folder}/f') == b'1'


def test_appenders_do_not_overwrite_each_other(daos, folder):
    with daos.open(f'{folder}/log', 'ab') as first, daos.open(f'{folder}/log', 'ab') as second:
        for f, line in ((first, b'a\n'), (second, b'b\n'), (first, b'c\n')):
            f.write(line)
            f.flush()
        second.write(b'd\n')
    assert daos.cat(f'{folder}/log') == b'a\nb\nc\nd\n'


def test_a_transaction_publishes_at_its_end(daos, folder):
    with daos.transaction:
        daos.pipe(f'{folder}/a', b'1')
        assert daos.ls(folder) == []
    with pytest.raises(RuntimeError), daos.transaction:
        daos.pipe(f'{folder}/b', b'2')
        raise RuntimeError
    assert daos.cat(f'{folder}/*') == {f'{folder}/a': b'1'}


def test_a_replaced_file_reads_as_it_was(daos, folder):
    daos.pipe(f'{folder}/f', DATA)
    with daos.open(f'{folder}/f', cache_type='none') as f:
        assert f.read(10) == DATA[:10]
        daos.pipe(f'{folder}/f', DATA[::-1])
        assert f.read() == DATA[10:]


def test_ranges_are_read_concurrently(daos, folder, monkeypatch):
    daos.pipe(f'{folder}/f', DATA)
    all_in_flight, read = threading.Barrier(4), Driver.file_read

    def read_together(*args):
        all_in_flight.wait(120)
        return read(*args)
    monkeypatch.setattr(Driver, 'file_read', read_together)
    starts, ends = [0, -5, 1_000_000, 6_000_000, 0], [3, None, -1_000_000, 7_000_000, 1]
    *parts, missing = daos.cat_ranges([f'{folder}/f'] * 4 + [f'{folder}/none'], starts, ends)
    assert parts == [DATA[start:end] for start, end in zip(starts[:4], ends)] and isinstance(missing, FileNotFoundError)


def test_moves_within_and_between_containers(daos, pool, folder, name):
    daos.pipe({f'{folder}/d/a': b'1', f'{folder}/d/e/b[1]': b'2'})
    number = daos.info(f'{folder}/d')['ino']
    daos.mv(f'{folder}/d', f'{folder}/new/d2', recursive=True)
    assert daos.info(f'{folder}/new/d2')['ino'] == number
    with pytest.raises(OSError, match='into itself'):
        daos.mv(f'{folder}/new', f'{folder}/new/d2/e', recursive=True)
    daos.mv(f'{folder}/new/d2', f'{pool}/other/{name}', recursive=True)
    assert daos.find(folder) == [] and daos.cat_file(f'{pool}/other/{name}/e/b[1]') == b'2'


def test_moves_by_pattern_and_by_list_lose_nothing(daos, folder):
    daos.pipe({f'{folder}/a': b'1', f'{folder}/b': b'2', f'{folder}/old/c': b'3'})
    with pytest.raises(OSError, match='into itself'):
        daos.mv(f'{folder}/*', f'{folder}/old/', recursive=True)
    daos.mv(f'{folder}/[ab]', f'{folder}/')
    daos.mv([f'{folder}/b', f'{folder}/a'], [f'{folder}/d', f'{folder}/b'])
    daos.mv(f'{folder}/*', f'{folder}/old')
    assert daos.cat(folder, recursive=True) == {f'{folder}/old/b': b'1', f'{folder}/old/c': b'3', f'{folder}/old/d': b'2'}


def test_a_failed_text_file_is_not_published(daos, folder):
    daos.pipe(f'{folder}/f', b'old')
    with daos.transaction:
        with pytest.raises(RuntimeError), daos.open(f'{folder}/f', 'w') as f:
            f.write('half')
            raise RuntimeError
        daos.pipe(f'{folder}/g', b'new')
    with pytest.raises(RuntimeError), daos.transaction, fsspec.open(f'daos://{folder}/f', 'wt', compression='gzip') as f:
        f.write('half')
        raise RuntimeError
    for line in 'ab':
        with daos.open(f'{folder}/h', 'a', encoding='utf-8-sig') as f:
            f.write(line)
    daos.touch(f'{folder}/g', truncate=False)
    assert daos.cat(f'{folder}/*') == {f'{folder}/f': b'old', f'{folder}/g': b'new', f'{folder}/h': 'ab'.encode('utf-8-sig')}


@pytest.mark.parametrize('number', [errno.ENOMEM, errno.EAGAIN, errno.EBUSY, errno.EIO, errno.EINVAL, errno.EPERM])
def test_a_recursive_copy_omits_no_directory(daos, folder, monkeypatch, number):
    def fail_below(self, path):
        if path.endswith('/sub'):
            raise OSError(number, os.strerror(number))
        return entries(self, path)

    daos.pipe({f'{folder}/from/f': b'1', f'{folder}/from/sub/g': b'2'})
    entries = type(daos)._entries
    monkeypatch.setattr(type(daos), '_entries', fail_below)
    with pytest.raises(OSError) as caught:
        daos.copy(f'{folder}/from', f'{folder}/to', recursive=True)
    assert caught.value.errno == number


def test_a_recursive_copy_to_a_missing_container_fails(daos, folder, pool):
    if pool == 'local':
        pytest.skip('an embedded system creates the container')
    daos.pipe(f'{folder}/d/f', b'data')
    with pytest.raises(FileNotFoundError, match='no container'):
        daos.cp(f'{folder}/d', f'{pool}/mistyped/d', recursive=True)


def test_a_download_of_nothing_keeps_its_destination(daos, folder, tmp_path):
    (tmp_path / 'f').write_text('kept')
    with pytest.raises(FileNotFoundError):
        daos.get_file(f'{folder}/missing', str(tmp_path / 'f'))
    assert (tmp_path / 'f').read_text() == 'kept'


def test_two_lists_keep_their_pairs(daos, folder, tmp_path):
    def named(top, prefix):
        return [f'{top}/{prefix}{n}' for n in (2, 10)]

    for path in named(tmp_path, 'part'):
        with open(path, 'w') as file:
            file.write(path)
    daos.put(named(tmp_path, 'part'), named(folder, 'put'))
    daos.cp(named(folder, 'put'), named(folder, 'copied'))
    daos.get(named(folder, 'copied'), [tmp_path / 'got2', tmp_path / 'got10'])
    for got in (tmp_path / 'got2').read_bytes(), daos.cat(f'{folder}/put2'), daos.cat(f'{folder}/copied2'):
        assert got.endswith(b'part2')


def test_no_move_of_a_list_replaces_another(daos, folder):
    a, b, x = (f'{folder}/{name}' for name in 'abx')
    daos.pipe({a: b'a', b: b'b'})
    for targets in [x, x], [b, a]:
        with pytest.raises(FileExistsError):
            daos.mv([a, b], targets)
    daos.mv([a, b, x], [x, a, b])
    assert daos.cat(f'{folder}/*') == {a: b'b', b: b'a'}


def test_a_copy_takes_no_name_for_a_pattern(daos, folder, tmp_path):
    daos.pipe({f'{folder}/d/b[1]': b'meant', f'{folder}/d/b1': b'other', f'{folder}/d/run[1]/f': b'below'})
    daos.get([f'{folder}/d/b[1]'], [str(tmp_path / 'b[1]')])
    assert (tmp_path / 'b[1]').read_bytes() == b'meant'
    assert f'{folder}/d/run[1]/f' in daos.expand_path(f'{folder}/d/*', recursive=True)
    (tmp_path / 'b1').write_bytes(b'other')
    with pytest.raises(ValueError, match='put_file'):
        daos.put(str(tmp_path / 'b[1]'), f'{folder}/put')


def test_an_upload_into_a_new_directory(daos, folder, tmp_path):
    for name in 'ab':
        (tmp_path / name).write_text(name)
        daos.put(str(tmp_path / name), f'{folder}/new/')
    assert daos.cat(f'{folder}/new/*') == {f'{folder}/new/a': b'a', f'{folder}/new/b': b'b'}


def test_an_upload_omits_no_unreadable_directory(daos, folder, tmp_path, monkeypatch):
    def scandir(path, real=os.scandir):
        if str(path).endswith('/closed'):
            raise PermissionError(errno.EACCES, 'closed')
        return real(path)

    (tmp_path / 'closed').mkdir()
    with monkeypatch.context() as patch, pytest.raises(PermissionError):
        patch.setattr(os, 'scandir', scandir)
        daos.put(str(tmp_path), f'{folder}/up', recursive=True)


def test_a_walk_takes_no_unavailable_pool_for_empty(daos, pool, monkeypatch):
    def time_out(*args):
        raise OSError(errno.ETIMEDOUT, os.strerror(errno.ETIMEDOUT))

    monkeypatch.setattr(Driver, 'pool_list', time_out)
    with pytest.raises(TimeoutError):
        list(daos.walk(pool))


def test_a_failed_write_keeps_its_error(daos, folder, monkeypatch):
    def no_space(*args):
        raise OSError(errno.ENOSPC, 'full')
    monkeypatch.setattr(Driver, 'file_append', no_space)
    with pytest.raises(OSError) as raised, daos.open(f'{folder}/log', 'ab') as f:
        f.write(DATA)
    assert raised.value.errno == errno.ENOSPC


def test_nothing_is_removed_unasked(daos, pool, folder):
    daos.pipe({f'{folder}/d/a': b'1', f'{folder}/b1': b'2', f'{folder}/b[1]': b'3'})
    for remove in (lambda: daos.rm(f'{folder}/d'), lambda: daos.rmdir(f'{folder}/d'), lambda: daos.rmdir(f'{folder}/b1'),
                   lambda: daos.rm(f'{pool}/files', recursive=True), lambda: daos.pipe(f'{folder}/d', b''), lambda: daos.rm(f'{folder}/x*')):
        with pytest.raises(OSError):
            remove()
    daos.rm(f'{folder}/b[1]')
    assert daos.find(folder) == [f'{folder}/b1', f'{folder}/d/a']
    daos.rm(f'{folder}/*', recursive=True)
    assert daos.ls(folder) == []


def test_a_replaced_file_keeps_its_permissions(daos, folder):
    for umask in (0o077, 0o022):
        before = os.umask(umask)
        try:
            daos.pipe(f'{folder}/secret', b'1')
        finally:
            os.umask(before)
        assert daos.info(f'{folder}/secret')['mode'] & 0o777 == 0o600


def test_errors_name_the_cause(daos, pool, cont, folder):
    assert f'{pool}/files' in daos.ls(pool, detail=False) and daos.isdir(f'daos://{pool}/files/')
    with pytest.raises(FileNotFoundError, match="no container 'typo'"):
        daos.cat(f'{pool}/typo/f')
    with pytest.raises(FileNotFoundError, match=f'daos://{folder}/none'):
        daos.open(f'{folder}/none')
    with pytest.raises(OSError, match='not a container of type POSIX'):
        daos.ls(f'{pool}/{cont.cont}')
    with pytest.raises(TypeError, match='anon'):
        fsspec.filesystem('daos', anon=True)


def test_an_empty_container_can_be_cleared(daos, pool):
    daos.pipe(f'{pool}/empty/f', b'')
    daos.rm(f'{pool}/empty/*')
    daos.rm(f'{pool}/empty', recursive=True)
    assert daos.ls(f'{pool}/empty') == []


def test_a_move_in_a_failed_transaction_loses_nothing(daos, pool, folder, name):
    daos.pipe(f'{folder}/f', b'the only copy')
    with pytest.raises(RuntimeError), daos.transaction:
        daos.mv(f'{folder}/f', f'{pool}/other/{name}')
        raise RuntimeError
    assert daos.cat(f'{pool}/other/{name}') == b'the only copy' and daos.ls(folder) == []


def test_a_move_does_not_remove_what_has_replaced_its_source(daos, pool, folder, name, monkeypatch):
    daos.pipe(f'{folder}/f', b'first')
    publish = Driver.file_publish

    def publish_and_replace(*args):
        monkeypatch.undo()
        publish(*args)
        daos.pipe(f'{folder}/f', b'later')
    monkeypatch.setattr(Driver, 'file_publish', publish_and_replace)
    with pytest.raises(OSError, match='was not removed'):
        daos.mv(f'{folder}/f', f'{pool}/other/{name}')
    assert daos.cat(f'{folder}/f') == b'later'


@pytest.mark.parametrize('is_dir', [False, True])
def test_a_move_does_not_remove_what_arrives_after_its_last_look(daos, pool, folder, name, is_dir, monkeypatch):
    daos.mkdir(f'{folder}/f') if is_dir else daos.pipe(f'{folder}/f', b'first')
    call = type(daos)._call

    def replace_before_removal(fs, function, *args, **options):
        if function.startswith(('fs_remove', 'fs_rmdir')):
            monkeypatch.undo()
            daos.rm(f'{folder}/f', recursive=True)
            daos.pipe(f'{folder}/f', b'later')
        return call(fs, function, *args, **options)
    monkeypatch.setattr(type(daos), '_call', replace_before_removal)
    with pytest.raises(OSError):
        daos.mv(f'{folder}/f', f'{pool}/other/{name}', recursive=True)
    assert daos.cat(f'{folder}/f') == b'later'


def test_a_move_beside_appends_loses_none_that_it_can_have_seen(daos, pool, folder, name):
    """An append that ends after the removal is refused."""
    def append(file):
        for nr in itertools.count(1):
            file.write(b'x')
            try:
                file.flush()
            except OSError as error:
                assert error.errno == errno.ESTALE and not daos.exists(source)
                file.discard()  # close() would repeat the error
                return nr - 1
            if not daos.exists(source):
                return nr - 1
            if nr == appends:
                return nr
    for appends in range(1, 30):
        source, target = f'{folder}/{appends}', f'{pool}/other/{name}{appends}'
        daos.pipe(source, b'')
        with daos.open(source, 'ab') as file, ThreadPoolExecutor(1) as thread:
            appender = thread.submit(append, file)
            try:
                daos.mv(source, target)
                kept = target
            except OSError as error:
                assert error.errno == errno.ESTALE and 'was not removed' in str(error)
                kept = source
            assert appender.result() <= len(daos.cat(kept)) and daos.exists(source) == (kept == source)


def test_a_pickled_reader_goes_on_in_the_same_file_or_fails(daos, folder):
    daos.pipe(f'{folder}/f', b'0123')
    with daos.open(f'{folder}/f') as f:
        f.read(2)
        pickled = pickle.dumps(f)
    assert pickle.loads(pickled).read() == b'23'
    daos.pipe(f'{folder}/f', b'abcd')
    with pytest.raises(OSError, match='replaced'):
        pickle.loads(pickled)
