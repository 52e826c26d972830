# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The right results for the known defects of past states and libraries (docs/reference/known-defects.md)."""
import sys
import pytest
import cluster
from cluster import Cluster, expect_right
from defects import write_synced


@pytest.fixture(scope='module')
def c():
    with Cluster(disk='2GiB') as c:
        c.up().pool(size='1GB')
        c.env['PYTHONPATH'] = str(cluster.build / 'python')
        yield c


def mount_new(c, label, *options):
    c.cont('tank', label, *options)
    return c.mount('tank', label, name=label)


# ---- past states ----

@pytest.mark.known_defect('past-times-are-wrong')
def test_a_snapshot_has_the_time_of_a_directory(c):
    mnt = mount_new(c, 'directory')
    (mnt / 'dir').mkdir()
    write_synced(mnt / 'dir/file', b'first')
    before = (mnt / 'dir').stat().st_mtime_ns
    c.daos('cont', 'create-snap', 'tank', 'directory', '--snap', 'then', check=True)
    (mnt / 'dir/file').unlink()
    cluster.store(mnt)
    expect_right((mnt / '.snapshots/then/dir').stat().st_mtime_ns == before, 'the directory has another time')


@pytest.mark.known_defect('past-times-are-wrong')
def test_a_rollback_restores_the_time_of_a_file(c):
    """The S3 gateway then takes the file for a changed one, and forgets its ETag and its checksum."""
    mnt = mount_new(c, 'rolled')
    write_synced(mnt / 'file', bytes(100_000))
    before = (mnt / 'file').stat().st_mtime_ns
    c.daos('cont', 'create-snap', 'tank', 'rolled', '--snap', 'then', check=True)
    write_synced(mnt / 'file', b'ruined')
    c.umount(mnt)
    c.daos('cont', 'rollback', 'tank', 'rolled', '--snap', 'then', '--evict', check=True)
    expect_right((c.mount('tank', 'rolled', name='rolled') / 'file').stat().st_mtime_ns == before, 'the file has another time')


# ---- Python ----

def test_a_file_grows_just_before_its_move_removes_it(c):
    program = '''if True:
        import contextlib, fsspec, pydaos._driver
        fs, remove = fsspec.filesystem('daos'), pydaos._driver.Driver.fs_remove_if
        def append_and_remove(*args):
            with fs.open('tank/move-from/log', 'ab') as f:
                f.write(b' late')
            remove(*args)
        pydaos._driver.Driver.fs_remove_if = append_and_remove
        fs.pipe('tank/move-from/log', b'early')
        with contextlib.suppress(OSError):
            fs.mv('tank/move-from/log', 'tank/move-to/log')
        print(fs.cat(['tank/move-from/log', 'tank/move-to/log'], on_error='omit'))'''
    for cont in ('move-from', 'move-to'):
        c.daos('cont', 'create', 'tank', cont, '--type', 'POSIX', check=True)
    assert 'late' in c.run('/usr/bin/python3', '-c', program, check=True).out


def survives_the_finalizer(c, label, call):
    program = f'''if True:
        import concurrent.futures, contextlib, fsspec, gc
        fs = fsspec.filesystem('daos')
        class Writer:
            def __del__(self):
                self.file.close()
        def save():
            writer = Writer()
            writer.file = fs.open('tank/{label}/f', 'wb')
            writer.file.write(b'half')
            raise MemoryError
        fs.pipe('tank/{label}/f', b'good')
        {call}'''
    c.daos('cont', 'create', 'tank', label, '--type', 'POSIX', check=True)
    c.run('/usr/bin/python3', '-c', program)
    reader = f"import fsspec; print(fsspec.filesystem('daos').cat('tank/{label}/f'))"
    return 'good' in c.run('/usr/bin/python3', '-c', reader, check=True).out


def test_the_finalizer_of_another_object_closes_a_half_written_file(c):
    assert survives_the_finalizer(c, 'finalized', 'with contextlib.suppress(MemoryError): save()')
    assert survives_the_finalizer(c, 'uncaught', 'save()')


@pytest.mark.known_defect('finalizer-closes-python-file')
def test_a_kept_exception_leaves_a_half_written_file_to_a_finalizer(c):
    call = 'with concurrent.futures.ThreadPoolExecutor() as threads: threads.submit(save).exception()\n        gc.collect()'
    expect_right(survives_the_finalizer(c, 'kept', call), 'the good file is replaced')


def test_python_reports_a_link_to_a_directory(c):
    program = '''if True:
        import fsspec, sys
        fs = fsspec.filesystem('daos')
        for copy, source, target in ((fs.cp, 'tank/linking/from', 'tank/linking/to'), (fs.get, 'tank/linking/from', sys.argv[1]),
                                     (fs.put, sys.argv[2], 'tank/linking/put'), (fs.put, sys.argv[2] + '*', 'tank/linking/matched')):
            try:
                copy(source, target, recursive=True)
            except OSError as error:
                print(error)
        fs.cp('tank/linking/from/lib64', 'tank/linking/through', recursive=True)
        assert all(fs.exists(f'tank/linking/{path}/f') for path in ('to/lib', 'put/lib', 'through'))'''
    c.cont('tank', 'linking')
    mnt = c.mount('tank', 'linking', name='linking')
    (mnt / 'from/lib').mkdir(parents=True)
    (mnt / 'from/lib/f').touch()
    (mnt / 'from/lib64').symlink_to('lib')
    errors = c.run('/usr/bin/python3', '-c', program, c.dir / 'got', mnt / 'from', check=True).out.splitlines()
    c.umount(mnt)
    assert len(errors) == 4 and all('link to a directory' in error and 'from/lib64' in error for error in errors), errors
    assert (c.dir / 'got/lib/f').exists()


def test_a_link_is_not_moved_if_its_file_changes_during_the_copy(c):
    program = '''if True:
        import sys, fsspec, pydaos._driver
        fs, publish = fsspec.filesystem('daos'), pydaos._driver.Driver.file_publish
        def write_and_publish(*args):
            with open(sys.argv[1], 'r+b') as f:
                f.write(b'new')
            publish(*args)
        pydaos._driver.Driver.file_publish = write_and_publish
        fs.mv('tank/linked/link', 'tank/unlinked/file')'''
    mnt = mount_new(c, 'linked')
    c.cont('tank', 'unlinked')
    write_synced(mnt / 'file', b'old')
    (mnt / 'link').symlink_to('file')
    assert 'was not removed' in c.run('/usr/bin/python3', '-c', program, mnt / 'file').err and (mnt / 'link').is_symlink()


def test_a_large_append_fails_in_a_full_pool(c):
    program = '''if True:
        import contextlib, fsspec
        fs = fsspec.filesystem('daos')
        with contextlib.suppress(OSError), fs.open('small/logs/log', 'ab') as file:
            file.write(b'x' * (128 << 20))
        print(len(data := fs.cat('small/logs/log')), data.count(b'x'))'''
    c.pool('small', '100MB')
    c.daos('cont', 'create', 'small', 'logs', '--type', 'POSIX', check=True)
    size, written = map(int, c.run('/usr/bin/python3', '-c', program, check=True).out.split())
    assert 0 < size == written < 128 << 20


def test_a_large_extend_fails_in_a_full_pool(c):
    program = '''if True:
        import contextlib, pydaos
        array = pydaos.DCont('tight', 'arrays').array('bytes', b'abc')
        with contextlib.suppress(pydaos.PyDError):
            array.extend(b'x' * (128 << 20))
        print(len(array))'''
    c.pool('tight', '100MB')
    c.daos('cont', 'create', 'tight', 'arrays', '--type', 'PYTHON', check=True)
    assert int(c.run(sys.executable, '-c', program, check=True).out) == 3


def test_a_killed_extend_leaves_no_zeros(c):
    program = '''if True:
        import multiprocessing, pydaos
        array = pydaos.DCont('tank', 'killed').array('bytes', b'abc')
        writer = multiprocessing.get_context('fork').Process(target=array.extend, args=(b'x' * (200 << 20),))
        writer.start()
        while len(array) == 3 and writer.is_alive():
            pass
        writer.kill()
        writer.join()
        print(len(data := bytes(array[3:])), data.count(b'x'))'''
    c.daos('cont', 'create', 'tank', 'killed', '--type', 'PYTHON', check=True)
    size, written = map(int, c.run(sys.executable, '-c', program, check=True).out.split())
    assert 0 < size == written
    c.daos('cont', 'destroy', 'tank', 'killed', '--force', check=True)


def test_processes_append_to_one_array(c):
    program = '''if True:
        import multiprocessing, sys, pydaos
        def append(_):
            for i in range(50):
                array.append(i)
        array = pydaos.DCont('tank', 'arrays').array(sys.argv[1], [0])
        with multiprocessing.get_context('fork').Pool(3) as workers:
            workers.map(append, range(3))
        print(len(array))'''
    c.daos('cont', 'create', 'tank', 'arrays', '--type', 'PYTHON', check=True)
    for nr in range(3):
        assert int(c.run(sys.executable, '-c', program, nr, check=True).out) == 151, 'rows are lost'
