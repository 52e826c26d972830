# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Objects work in other processes, whether those were forked or got a pickled copy."""
import multiprocessing
import os
import pickle
import subprocess
import sys
import textwrap
import traceback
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


def in_child(function):
    child = os.fork()
    if child == 0:
        try:
            function()
            os._exit(0)
        finally:
            traceback.print_exc()
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0


def test_a_forked_child_is_outside_the_transaction_of_its_parent(daos, folder):
    with daos.transaction:
        daos.pipe(f'{folder}/parent', b'1')
        in_child(lambda: daos.pipe(f'{folder}/child', b'2'))
    assert daos.find(folder) == [f'{folder}/child', f'{folder}/parent']


@pytest.mark.parametrize('mode', ['wb', 'ab', 'checkpoint'])
def test_a_forked_child_cannot_write_to_a_file_of_its_parent(pool, daos, folder, name, mode):
    def write():
        with pytest.raises(OSError, match='another process opened it'):
            f.write(b'child')
    with pydaos.torch.Checkpoint(pool, 'files', f'/{name}').writer('file') if mode == 'checkpoint' else \
            daos.open(f'{folder}/file', mode) as f:
        in_child(write)
        f.write(b'parent')
    assert daos.cat(f'{folder}/file') == b'parent'


def run(program, folder):
    """The program has embedded systems of its own."""
    lines = 'import fsspec, gzip, os, pydaos, signal, threading\nfs = fsspec.filesystem("daos")\n' + textwrap.dedent(program)
    done = subprocess.run([sys.executable, '-c', lines], cwd=folder, capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_appended_bytes_are_stored_when_the_program_ends(tmp_path):
    run('''
        pydaos.embed('store', size=256 << 20)
        logs = [fs.open('local/c/text', 'a'), fs.open('local/c/packed.gz', 'a', compression='gzip'),
                fsspec.open('daos://local/c/wrapped', 'a').open(), fs.open('local/c/binary', 'ab'),
                fsspec.open('daos://local/c/outer.gz', 'at', compression='gzip').open(), gzip.open(fs.open('local/c/own.gz', 'ab'), 'at')]
        for log, line in zip(logs, ['1', '2', '3', b'4', '5', '6']):
            log.write(line)''', tmp_path)
    assert run('''
        pydaos.embed('store')
        for name in 'text', 'packed.gz', 'wrapped', 'binary', 'outer.gz', 'own.gz':
            print(fs.open(f'local/c/{name}', 'r', compression='infer').read(), end='')''', tmp_path) == '123456'


def test_the_end_of_the_program_does_not_repeat_the_append_of_a_daemon_thread(tmp_path):
    run('''
        def log():
            with fs.open('local/c/log', 'ab') as f:
                for nr in range(1 << 30):
                    f.write(b'%d ' % nr)
                    f.flush()
                    is_logging.set()
        pydaos.embed('store', size=256 << 20)
        is_logging = threading.Event()
        threading.Thread(target=log, daemon=True).start()
        is_logging.wait()''', tmp_path)
    records = run("pydaos.embed('store'); print(fs.cat('local/c/log').decode())", tmp_path).split()
    assert records == [str(nr) for nr in range(len(records))]


def test_a_reader_does_not_continue_in_another_embedded_system(tmp_path):
    assert 'ESTALE' in run('''
        import errno
        for name in 'b', 'a':
            with pydaos.embed(name, size=256 << 20):
                fs.pipe('local/c/file', name.encode())
                reader = fs.open('local/c/file')
        with pydaos.embed('b'):
            try:
                print(reader.read())
            except OSError as error:
                print(errno.errorcode[error.errno])''', tmp_path)


def test_an_interrupted_call_of_a_guest_ends_before_its_next_one(tmp_path):
    """The owner's thread interrupts the guest, and goes on only when the guest waits for it or has made its next call."""
    assert run('''
        import select, sys
        from pydaos import _driver, _sharing
        def answer(self, handles, method, args, original=_sharing.Server._answer_call):
            if method == 'file_append' and args[1] == b'first ':
                os.kill(guest, signal.SIGALRM)
                waiting = select.poll()
                waiting.register(sys._getframe(1).f_locals['connection'], select.POLLRDHUP)
                waiting.register(has_gone_on)
                if has_gone_on in dict(waiting.poll()):
                    print('overtaken')
            return original(self, handles, method, args)
        def time_out(*args):
            raise TimeoutError
        _sharing.Server._answer_call = answer
        signal.signal(signal.SIGALRM, time_out)
        pydaos.embed('store', size=256 << 20)
        has_gone_on, go_on = os.pipe()
        if (guest := os.fork()) == 0:
            try:
                with fs.open('local/c/log', 'ab') as f:
                    f.write(b'first ')
            except TimeoutError:
                with fs.open('local/c/log', 'ab') as f:
                    f.write(b'second')
            os.write(go_on, b'.')
            os._exit(0)
        os.waitpid(guest, 0)
        print(fs.cat('local/c/log').decode())''', tmp_path) == 'first second\n'
