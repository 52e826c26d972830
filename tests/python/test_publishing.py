# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Each way to write a file, with each way to end: only a close that the program means replaces the old file."""
import asyncio
import concurrent.futures
import contextlib
import gc
import gzip
import io
import os
import pathlib
import subprocess
import sys
import weakref
import fsspec
import pytest
import pydaos.torch
from pydaos import _unwinding


def checkpoint(fs, path):
    pool, cont, name = path.split('/', 2)
    return pydaos.torch.Checkpoint(pool, cont, transfer_chunk_size=2).writer(name)


WRITERS = {
    'binary': lambda fs, path: fs.open(path, 'wb'),
    'text': lambda fs, path: fs.open(path, 'w'),
    'gzip': lambda fs, path: fs.open(path, 'wb', compression='gzip'),
    'gzip text': lambda fs, path: fs.open(path, 'w', compression='gzip'),
    'own wrapper': lambda fs, path: io.TextIOWrapper(fs.open(path, 'wb')),
    'fsspec.open': lambda fs, path: fsspec.open(f'daos://{path}', 'w').open(),
    'checkpoint': checkpoint,
    'wrapped checkpoint': lambda fs, path: io.TextIOWrapper(checkpoint(fs, path)),
}


def write(f):
    f.write('new' if isinstance(f, io.TextIOBase) else b'new')


def write_and_fail(f):
    write(f)
    raise MemoryError


def never_closed(opener):
    write(opener())


def never_closed_in_a_cycle(opener):
    cycle = [opener()]
    cycle.append(cycle)
    write(cycle[0])


def fails_in_with(opener):
    with opener() as f:
        write_and_fail(f)


def fails_in_closing(opener):
    with contextlib.closing(opener()) as f:
        write_and_fail(f)


def fails_before_finally(opener):
    f = opener()
    try:
        write_and_fail(f)
    finally:
        if f is not None:
            f.close()


def fails_and_raises_again(opener):
    f = opener()
    try:
        write_and_fail(f)
    except MemoryError:
        f.close()
        raise


def fails_in_async_with(opener):
    async def save():
        async with contextlib.AsyncExitStack() as stack:
            await asyncio.sleep(0)
            write_and_fail(stack.enter_context(contextlib.closing(opener())))
    asyncio.run(save())


def fails_before_finally_that_awaits(opener):
    async def save():
        f = opener()
        try:
            write_and_fail(f)
        finally:
            f.close()
            await asyncio.sleep(0)
    asyncio.run(save())


def left_in_a_dropped_generator(opener):
    def steps():
        with opener() as f:
            write(f)
            yield
    next(steps())


def closed_by_a_dropped_generator(opener):
    left_in_a_dropped_generator(lambda: contextlib.closing(opener()))


class Owner:
    """Like PyArrow's ParquetWriter."""

    def __init__(self, f):
        self.f = f

    def __del__(self):
        self.f.close()


def left_to_its_owner(opener):
    owner = Owner(opener())
    write_and_fail(owner.f)


def left_to_its_owner_and_caught(opener):
    try:
        left_to_its_owner(opener)
    except MemoryError:
        return


def left_to_its_owner_and_examined(opener):
    try:
        left_to_its_owner(opener)
    except MemoryError as e:
        assert not e.args


def left_to_a_weak_reference(opener):
    def owner():
        pass
    weakref.finalize(owner, (f := opener()).close)
    write_and_fail(f)


def closed_by_its_owner(opener):
    owner = Owner(opener())
    write(owner.f)


def closed_by_its_owner_after_catching(opener):
    owner = Owner(opener())
    try:
        write_and_fail(owner.f)
    except MemoryError as e:
        assert not e.args
    owner = None


def closed_by_its_owner_while_catching(opener):
    owner = Owner(opener())
    try:
        write_and_fail(owner.f)
    except MemoryError:
        owner = None


def saved_by_a_finalizer(opener):
    class Saver:
        def __del__(self):
            closed(opener)
    _ = Saver()
    raise MemoryError


def closed(opener):
    f = opener()
    try:
        write(f)
    finally:
        f.close()


def closed_after_catching(opener):
    f = opener()
    try:
        write_and_fail(f)
    except MemoryError as e:
        f.close()
        if e.args:
            raise


def saved_because_of_an_exception(opener):
    try:
        raise MemoryError
    finally:
        with opener() as f:
            write(f)


def closed_by_a_generator(opener):
    def sink():
        f = opener()
        try:
            write(f)
            yield
        except GeneratorExit:
            f.close()
    running = sink()
    next(running)
    running.close()


KEEP_THE_OLD = [never_closed, never_closed_in_a_cycle, fails_in_with, fails_in_closing, fails_before_finally, fails_and_raises_again,
                fails_in_async_with, fails_before_finally_that_awaits, left_in_a_dropped_generator, closed_by_a_dropped_generator,
                left_to_its_owner, left_to_its_owner_and_caught, left_to_its_owner_and_examined, left_to_a_weak_reference]
PUBLISH = [closed, closed_after_catching, saved_because_of_an_exception, closed_by_a_generator, closed_by_its_owner,
           closed_by_its_owner_after_catching, closed_by_its_owner_while_catching, saved_by_a_finalizer]


# From Python 3.12 on, gzip itself complains when it is collected in a cycle, whatever its file is.
@pytest.mark.filterwarnings('error', 'ignore:(?s).*(lost gzip_file|GzipFile.__del__)')
@pytest.mark.parametrize('kind', WRITERS)
def test_only_a_close_that_is_meant_publishes(daos, folder, kind, caplog):
    path = f'{folder}/f'
    for program in KEEP_THE_OLD + PUBLISH:
        daos.pipe(path, b'old')
        caplog.clear()
        with contextlib.suppress(MemoryError):
            program(lambda: WRITERS[kind](daos, path))
        gc.collect()
        stored = daos.cat(path)
        if program in PUBLISH:
            assert (gzip.decompress(stored) if 'gzip' in kind else stored) == b'new' and not caplog.text, program
        else:
            assert stored == b'old' and (program is fails_in_with or 'was not stored' in caplog.text), program
    assert daos.find(folder) == [path]


@pytest.mark.parametrize('kind', WRITERS)
def test_a_program_for_an_earlier_release_needs_no_close(daos, folder, kind, monkeypatch):
    for release, stored in (('3', True), ('d558e95', True), ('2', True), ('4', False)):
        monkeypatch.setenv('DAOS_COMPAT', release)
        for program in (never_closed, fails_before_finally, left_to_its_owner):
            path = f'{folder}/{release}-{program.__name__}'
            with contextlib.suppress(MemoryError):
                program(lambda: WRITERS[kind](daos, path))
            assert daos.exists(path) == stored, path
            assert not stored or (gzip.decompress if 'gzip' in kind else bytes)(daos.cat(path)) == b'new'


def test_stderr_names_each_lost_file_whatever_the_logging_is(pool, folder):
    system = pydaos._client.Pool.named(pool).folder
    program = f'''
import logging, sys, fsspec, pydaos, pydaos.torch
logging.disable()
{system!r} and pydaos.embed({system!r})
fs = fsspec.filesystem('daos')
fs.open('{folder}/dropped', 'wb').write(b'x')
text = fs.open('{folder}/text-at-exit', 'w')
saved = pydaos.torch.Checkpoint('{pool}', 'files').writer('{folder.split("/")[2]}/checkpoint-at-exit')
with fs.open('{folder}/exit', 'wb'):
    sys.exit()
'''
    env = {**os.environ, 'PYTHONPATH': str(pathlib.Path(pydaos.__file__).parents[1])}
    said = subprocess.run([sys.executable, '-c', program], env=env, capture_output=True, text=True, check=True).stderr
    for lost in ('dropped', 'text-at-exit', 'checkpoint-at-exit', 'exit'):
        assert said.count(f'/{lost} was not stored') == 1, said


@pytest.mark.parametrize('kind', ['binary', 'checkpoint'])
@pytest.mark.parametrize('renamed', ['_RAISES', '_ENDS_HANDLING'])
def test_unknown_bytecode_keeps_the_old_file(daos, folder, kind, renamed, monkeypatch, request):
    daos.pipe(f'{folder}/f', b'old')
    monkeypatch.setattr(_unwinding, renamed, set())
    _unwinding.understands_bytecode.cache_clear()
    request.addfinalizer(_unwinding.understands_bytecode.cache_clear)
    for program in (fails_before_finally, closed_after_catching):
        with pytest.raises(OSError, match='cannot tell'):
            program(lambda: WRITERS[kind](daos, f'{folder}/f'))
        assert daos.cat(f'{folder}/f') == b'old'
    closed(lambda: WRITERS[kind](daos, f'{folder}/f'))
    assert daos.cat(f'{folder}/f') == b'new'


@pytest.mark.parametrize('compression', [None, 'gzip'])
def test_an_error_within_fsspec_open_keeps_the_old_file(daos, folder, compression):
    daos.pipe(f'{folder}/f', b'old')
    with pytest.raises(MemoryError):
        fails_in_with(lambda: fsspec.open(f'daos://{folder}/f', 'w', compression=compression))
    assert daos.cat(f'{folder}/f') == b'old'


@pytest.mark.parametrize('compression', ['gzip', 'bz2', 'xz', 'zip'])
def test_a_compressed_file_is_whole_in_a_transaction(daos, folder, compression):
    with daos.transaction, daos.open(f'{folder}/f', 'w', compression=compression) as f:
        write(f)
    with daos.open(f'{folder}/f', 'r', compression=compression) as f:
        assert f.read() == 'new'


def test_a_forgotten_wrapper_leaves_its_file_open(daos, folder):
    with daos.open(f'{folder}/f', 'wb') as f:
        write(io.TextIOWrapper(f))
        assert daos.ls(folder) == []
    assert daos.cat(f'{folder}/f') == b'new'


def test_a_writer_can_be_collected_together_with_its_connection(daos, pool, folder, name):
    cycle = [pydaos.torch.Checkpoint(pool, 'files')]
    cycle += [cycle, cycle[0].writer(f'{name}/f')]
    order = []
    driver = cycle[0]._dfs._mounted[0].driver
    call = driver._call
    with pytest.MonkeyPatch.context() as patch:
        gc.collect()
        patch.setattr(driver, '_call', lambda function, *args: order.append(function) or call(function, *args))
        del cycle
        gc.collect()
    assert order == ['file_close', 'fs_disconnect'] and daos.ls(folder) == []


def test_appended_bytes_need_no_close(daos, folder):
    write(daos.open(f'{folder}/log', 'a'))
    gc.collect()
    assert daos.cat(f'{folder}/log') == b'new'


def test_a_transaction_with_an_open_file_fails_and_ends(daos, folder):
    with pytest.raises(OSError, match='not closed'), daos.transaction:
        daos.pipe(f'{folder}/whole', b'1')
        write(daos.open(f'{folder}/half', 'wb'))
    daos.pipe(f'{folder}/later', b'2')
    assert daos.find(folder) == [f'{folder}/later']


def test_an_inner_transaction_is_a_part_of_the_outer_one(daos, folder):
    with daos.transaction:
        daos.pipe(f'{folder}/before', b'1')
        with daos.transaction:
            daos.pipe(f'{folder}/inner', b'2')
        with pytest.raises(ArithmeticError), daos.transaction:
            daos.pipe(f'{folder}/failed', b'3')
            raise ArithmeticError
        daos.pipe(f'{folder}/later', b'4')
        assert daos.find(folder) == []
    assert daos.find(folder) == [f'{folder}/{name}' for name in ('before', 'inner', 'later')]


def test_a_block_completes_a_transaction_that_was_started_before(daos, folder):
    with daos.start_transaction():
        daos.pipe(f'{folder}/file', b'1')
    assert daos.find(folder) == [f'{folder}/file']


def test_a_failed_block_spares_the_earlier_files_of_a_started_transaction(daos, folder):
    daos.start_transaction()
    daos.pipe(f'{folder}/earlier', b'1')
    with pytest.raises(ArithmeticError), daos.transaction:
        raise ArithmeticError
    daos.end_transaction()
    assert daos.find(folder) == [f'{folder}/earlier']


def test_two_threads_do_not_share_a_transaction(daos):
    with daos.transaction, concurrent.futures.ThreadPoolExecutor() as threads, pytest.raises(OSError, match='Another thread'):
        threads.submit(daos.transaction.__enter__).result()


def test_a_file_that_nobody_commits_is_reported(daos, folder, capsys):
    daos.start_transaction()
    daos.pipe(f'{folder}/file', b'new')
    daos.start_transaction()
    daos.end_transaction()
    gc.collect()
    assert f'{folder}/file was not stored' in capsys.readouterr().err


def test_a_later_member_of_an_exit_stack_fails_to_end(daos, folder):
    @contextlib.contextmanager
    def without_trailer():
        yield
        raise ArithmeticError
    daos.pipe(f'{folder}/file', b'old')
    with pytest.raises(ArithmeticError), contextlib.ExitStack() as stack:
        write(stack.enter_context(fsspec.open(f'daos://{folder}/file', 'wb')))
        stack.enter_context(without_trailer())
    assert daos.cat(f'{folder}/file') == b'old'
