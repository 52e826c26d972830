# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The Python package, in processes of their own: what one stores another finds."""
import os, pathlib, shutil, struct, sys
import pytest
import cluster
from configurations import System

# An interpreter with NumPy, fsspec, pip and pytest. `make soak` names one that also has pandas and PyArrow.
DATA_PYTHON = os.environ.get('DATA_PYTHON', '/usr/bin/python3')


@cluster.shared
def system():
    c = System(disk='2GiB').up()
    c.pool(size='1GB')
    c.cont('tank', 'things', '--type', 'PYTHON')
    c.env['PYTHONPATH'] = str(cluster.build / 'python')
    return c


def python(code, check=True):
    c = system()
    return c.run(sys.executable, '-X', 'dev', '-c', 'import pydaos\ncont = pydaos.DCont("tank", "things")\n' + code, check=check).out


@pytest.mark.quick
def test_dictionaries():
    python('''
pets = cont.dict('pets', {'dog': 'bark', b'cat': b'meow', 'fish': None, 'snake': ''})
pets['cow'] = 'm' * 3_000_000
pets['\\u00fc'] = '\\u20ac'
try:
    cont.dict('pets')
    raise SystemExit('it was made twice')
except pydaos.PyDError as e:
    assert e.rc == -1004 and 'DER_EXIST' in str(e), e
try:
    cont['birds']
    raise SystemExit('there are no birds')
except pydaos.DObjNotFound as e:
    assert e.name == 'birds'
''')
    python('''
import os
pets = cont.get('pets')
if os.fork() == 0:
    os._exit(pets['dog'] != b'bark' or 'dog' not in cont['pets'])
assert os.wait()[1] == 0
assert isinstance(pets, pydaos.DDict) and str(pets) == 'pets' and repr(cont) == 'daos://tank/things'
assert pets['dog'] == b'bark' and pets.get('cat') == b'meow' and pets['cow'] == b'm' * 3_000_000
assert pets['\\u00fc'].decode() == '\\u20ac'
assert sorted(pets) == ['cat', 'cow', 'dog', '\\u00fc'] and len(pets) == 4 and pets
assert 'dog' in pets and 'fish' not in pets and 'snake' not in pets
assert pets.bget({'dog': 1, 'fish': 2}) == {'dog': b'bark', 'fish': None}
del pets['cow']
pets.pop('\\u00fc')
pets.pop('nobody')
assert pets == {'dog': 'bark', 'cat': b'meow'} and pets != {'dog': 'bark'}
assert pets.dump() == {'dog': b'bark', 'cat': b'meow'}
for bad in (lambda: pets['fish'], lambda: pets.get('fish')):
    try:
        bad()
        raise SystemExit('there is no fish')
    except KeyError:
        pass
for key, value, kind in (('a\\0b', 'x', ValueError), ('n', 5, TypeError), (5, 'x', TypeError)):
    try:
        pets[key] = value
        raise SystemExit(f'{key!r}: {value!r} was taken')
    except kind:
        pass
many = {f'{i:05}' * (1 + i % 40): str(i) * (i % 90) for i in range(5000)}
big = cont.dict('many', many, cid='OC_SX')
want = {k: v for k, v in many.items() if v}
assert big == want and len(big) == len(want)
assert {'pets', 'many'} <= set(cont) and 'many' in cont
del cont['many']
assert 'many' not in cont
''')


@pytest.mark.quick
def test_arrays():
    python('''
import array
a = cont.array('squares', [i * i for i in range(300_000)])
assert a.typecode == 'q'
cont.array('heights', [1.5, 2, -3])
cont.array('bytes', b'hello')
cont.array('small', array.array('h', [1, -2]))
cont.array('empty', typecode='f')
''')
    python('''
import array
a = cont['squares']
assert len(a) == 300_000 and a[7] == 49 and a[-1] == 299_999 ** 2
assert a[10:16:2] == array.array('q', [100, 144, 196]) and a[5:5] == array.array('q')
a[0:3] = [7, 8, 9]
a[3] = -1
a.append(5)
a.extend([6])
assert a[:5].tolist() == [7, 8, 9, -1, 16] and a[-2:].tolist() == [5, 6] and sum(1 for _ in a) == 300_002
a.resize(2)
a.resize(4)
assert list(a) == [7, 8, 0, 0]
assert list(cont['heights']) == [1.5, 2.0, -3.0] and cont['bytes'][:].tobytes() == b'hello'
assert list(cont['small']) == [1, -2] and list(cont['empty']) == [] and cont['empty'].typecode == 'f'
for bad, kind in ((lambda: a[4], IndexError), (lambda: a.__setitem__(slice(0, 2), [1]), ValueError), (lambda: cont.array('x', typecode='u'), TypeError)):
    try:
        bad()
        raise SystemExit('it was taken')
    except kind:
        pass
''')


SAMPLES = """
import io, multiprocessing, os, pydaos, pydaos.torch
data = pydaos.torch.Dataset('tank', 'images', transform_fn=bytes)
assert len(data) == 304 and data.objects == sorted(data.objects), len(data)
want = [(b'%d,' % i) * i for i in range(300)]
by_name = {path: idx for idx, (path, size) in enumerate(data.objects)}
assert data[by_name['/a/7']] == want[7] and data[by_name['/a/0']] == b'' and data[by_name['/big']] == data[by_name['/link']] == b'x' * 5_000_000
indices = [by_name[f'/a/{i}'] for i in range(300)]
assert data.__getitems__(indices) == want
assert len(pydaos.torch.Dataset('tank', 'images', '/b')) == 2
assert pydaos.torch.Dataset('tank', 'links', '/train').objects == [('/train/class/1', 1), ('/train/file', 1)]

def part(i):
    return data.__getitems__(indices[i::4])
with multiprocessing.get_context('fork').Pool(4) as pool:  # they use what the parent has connected
    assert [x for share in pool.map(part, range(4)) for x in share] == [x for i in range(4) for x in want[i::4]]
assert data[by_name['/a/7']] == want[7], 'the children took it along'
stream = pydaos.torch.IterableDataset('tank', 'images', '/a', transform_fn=bytes)
assert sorted(stream) == sorted(want)
if pydaos.torch._data is not None:
    import torch
    for method in ('fork', 'spawn'):
        loader = torch.utils.data.DataLoader(data, batch_size=16, num_workers=3, collate_fn=list, worker_init_fn=data.worker_init,
                                             multiprocessing_context=method)
        got = [x for batch in loader for x in batch]
        assert len(got) == 304 and set(want) <= set(got)
    loader = torch.utils.data.DataLoader(stream, batch_size=16, num_workers=3, collate_fn=list)
    assert sorted(x for batch in loader for x in batch) == sorted(want)
print('torch' if pydaos.torch._data else 'none')
"""
CHECKPOINTS = """
import io, os, pydaos.torch
data = os.urandom(3_000_001)
for chunk in (0, 100_000, 64 << 20):
    saved = pydaos.torch.Checkpoint('tank', 'images', '/saved', transfer_chunk_size=chunk, workers=3)
    with saved.writer('model') as f:
        for at in range(0, len(data), 7777):
            assert f.write(data[at:at + 7777]) == len(data[at:at + 7777])
        assert f.tell() == len(data)
    assert saved.reader('model').read() == data
    with saved.writer('model') as f:  # a shorter one replaces it
        f.write(b'short')
    assert saved.reader('model', io.BytesIO()).read() == b'short'
    try:
        with saved.writer('model') as f:
            f.write(data)
            raise KeyboardInterrupt
    except KeyboardInterrupt:
        pass
    assert saved.reader('model').read() == b'short', 'a checkpoint that was given up replaced the last'
    assert [path for path, size in saved._dfs.parallel_list('/saved')] == ['/saved/model'], 'something was left'
try:
    saved.reader('none')
    raise SystemExit('there is none')
except FileNotFoundError as e:
    assert e.filename == '/saved/none'
if pydaos.torch._data is not None:
    import torch
    model = torch.nn.Linear(300, 200)
    with saved.writer('linear') as f:
        torch.save(model.state_dict(), f)
    assert torch.equal(torch.load(saved.reader('linear'))['weight'], model.weight)
"""


@pytest.mark.quick
def test_files_for_pytorch():
    """With PyTorch's own loader, if DATA_PYTHON has PyTorch."""
    c = system()
    c.cont('tank', 'images')
    m = c.mount('tank', 'images')
    for name in ('a', 'b/deep', 'empty', 'saved'):
        (m / name).mkdir(parents=True)
    for i in range(300):
        (m / 'a' / str(i)).write_bytes((b'%d,' % i) * i)
    (m / 'big').write_bytes(b'x' * 5_000_000)
    (m / 'b/one').write_bytes(b'1')
    (m / 'b/deep/two').write_bytes(b'2')
    (m / 'link').symlink_to('big')
    c.umount(m)
    c.cont('tank', 'links')
    m = c.mount('tank', 'links')
    (m / 'all').mkdir()
    (m / 'all/1').write_bytes(b'1')
    (m / 'train').mkdir()
    for name, target in (('class', '../all'), ('file', '../all/1'), ('loop', '.'), ('self', 'self'), ('gone', 'none'), ('out', '/etc/passwd')):
        (m / 'train' / name).symlink_to(target)
    c.umount(m)
    interpreter = DATA_PYTHON if c.run(DATA_PYTHON, '-c', 'import torch').rc == 0 else sys.executable
    for code in (SAMPLES, CHECKPOINTS):
        print(c.run(interpreter, '-c', code, check=True).out)


def test_examples_of_the_documentation():
    c = system()
    c.cont('tank', 'notes', '--type', 'PYTHON')
    c.cont('tank', 'models')
    c.run('env', '-C', c.dir, DATA_PYTHON, '-m', 'doctest', cluster.top / 'docs/use/python.md', check=True, timeout=600)


def test_handles_are_closed():
    c = system()
    c.cont('tank', 'left', '--type', 'PYTHON')
    c.run(sys.executable, '-c', 'import pydaos; c = pydaos.DCont("tank", "left"); d = c.dict("d", {"a": "b"})', check=True)
    c.daos('cont', 'destroy', 'tank', 'left', check=True)  # with an open handle it would be refused


def test_what_is_no_such_container():
    c = system()
    c.cont('tank', 'posix')
    for names in ('"tank", "posix"', '"tank", "none"', '"none", "none"', 'None, "things"', 'path="/tmp"'):
        r = c.run(sys.executable, '-c', f'import pydaos\ntry:\n pydaos.DCont({names})\nexcept pydaos.PyDError as e:\n print(e)', check=True)
        assert r.out.strip(), names
    r = c.run(sys.executable, '-c', 'import pydaos; pydaos.DCont("tank", "things")', env={'DAOS_AGENT_DRPC_DIR': str(c.dir / 'nowhere')})
    assert r.rc == 1 and 'does daos_agent run' in r.err, r


def run_package_tests(c, interpreter, env):
    """Runs tests/python."""
    r = c.run(interpreter, '-X', 'faulthandler', '-m', 'pytest', '-q', '-p', 'no:cacheprovider', f'--basetemp={c.dir}/pytest',
              cluster.top / 'tests/python', env={'PYTHONDONTWRITEBYTECODE': '1', **env}, check=True, timeout=800)
    print(r.out)


def install_wheel(c):
    """Installs a wheel of this build into a new virtual environment, and returns its interpreter."""
    source, wheels, venv = c.dir / 'source', c.dir / 'wheels', c.dir / 'venv'
    shutil.copytree(cluster.top / 'src/pydaos', source / 'src/pydaos')
    (source / 'docs/use').mkdir(parents=True)
    for name in ('pyproject.toml', 'setup.py', 'meson.build', 'docs/use/python.md'):
        shutil.copy(cluster.top / name, source / name)
    # setup.py would run ninja, which must not happen in a build that other tests are using.
    (c.dir / 'tools').mkdir()
    (c.dir / 'tools/ninja').symlink_to('/bin/true')
    env = {'PYDAOS_BUILD': str(cluster.build), 'PYTHONPATH': '', 'PATH': f'{c.dir}/tools:{c.env["PATH"]}', 'PIP_NO_CACHE_DIR': '1'}
    pip = ['-m', 'pip', '--disable-pip-version-check']
    c.run('/usr/bin/python3', *pip, 'wheel', '--no-index', '--no-build-isolation', '--wheel-dir', wheels, source, env=env, check=True, timeout=600)
    wheel, = wheels.iterdir()
    assert wheel.name.endswith(f'-py3-none-linux_{os.uname().machine}.whl')
    c.run(DATA_PYTHON, '-m', 'venv', '--without-pip', '--system-site-packages', venv, check=True)
    c.run(venv / 'bin/python', *pip, 'install', '--no-index', '--ignore-installed', wheel, env=env, check=True, timeout=600)
    found = c.run(venv / 'bin/python', '-c', 'import pydaos; print(pydaos.__file__)', env=env, check=True).out
    assert venv in pathlib.Path(found.strip()).parents
    return venv / 'bin/python'


def test_package_on_a_cluster():
    c = system()
    c.cont('tank', 'files')
    c.cont('tank', 'other')
    c.cont('tank', 'empty')
    run_package_tests(c, DATA_PYTHON, {'PYDAOS_TEST_POOL': 'tank'})


def test_wheel_on_an_embedded_system():
    c = system()
    run_package_tests(c, install_wheel(c), {'PYTHONPATH': '', 'LD_LIBRARY_PATH': '', 'DAOS_AGENT_DRPC_DIR': str(c.dir / 'nowhere')})


def test_a_download_onto_a_mount_of_its_source_keeps_it():
    c = system()
    c.cont('tank', 'itself')
    m = c.mount('tank', 'itself')
    (m / 'f').write_text('kept')
    (m / 'f').chmod(0o640)
    c.run(DATA_PYTHON, '-c', f"import fsspec; fsspec.filesystem('daos').get('tank/itself/f', '{m}/f')", check=True)
    assert os.listdir(m) == ['f'] and (m / 'f').read_text() == 'kept' and (m / 'f').stat().st_mode & 0o777 == 0o640
    c.umount(m)


def test_files_of_fsspec_on_a_mount():
    c = system()
    c.cont('tank', 'shared')
    m = c.mount('tank', 'shared')
    (m / 'kept').mkdir()
    (m / 'kept/f').write_text('from the mount')
    (m / 'job').mkdir()
    (m / 'job/file').symlink_to('../kept/f')
    (m / 'job/loop').symlink_to('..')
    (m / 'link').symlink_to('kept')
    c.umount(m)
    c.run(DATA_PYTHON, '-c', """
import fsspec, subprocess
with fsspec.filesystem('daos') as fs:
    assert fs.cat('tank/shared/job/file') == b'from the mount' and len(fs.find('tank/shared/job')) == 2
    fs.rm(['tank/shared/job', 'tank/shared/link'], recursive=True)
    fs.pipe('tank/shared/new/f', b'from fsspec')
    for _ in range(2):  # the second time, the file system's handle is one of a destroyed container
        subprocess.run('daos container create tank again --type POSIX', shell=True, check=True)
        fs.pipe('tank/again/f', b'1')
        subprocess.run('daos container destroy --force tank again', shell=True, check=True)
""", check=True, timeout=600)
    m = c.mount('tank', 'shared')
    assert sorted(os.listdir(m)) == ['kept', 'new'] and (m / 'kept/f').read_text() == 'from the mount'
    assert (m / 'new/f').read_text() == 'from fsspec'
    c.umount(m)


def acl_for(uid):
    """The owner may read and write, the user `uid` may read, and nobody else has access."""
    entries = ((0x01, 6, -1), (0x02, 4, uid), (0x04, 0, -1), (0x10, 4, -1), (0x20, 0, -1))
    return struct.pack('<I', 2) + b''.join(struct.pack('<HHi', *entry) for entry in entries)


def test_replaced_and_moved_files_keep_their_access_rights():
    def attributes(path):
        st = path.stat()
        return st.st_mode, st.st_uid, st.st_gid, {name: os.getxattr(path, name) for name in os.listxattr(path)}
    c = system()
    c.cont('tank', 'from')
    c.cont('tank', 'to')
    source, target = c.mount('tank', 'from', '-o', 'acl'), c.mount('tank', 'to', '-o', 'acl', name='to')
    os.setxattr(target, 'system.posix_acl_default', acl_for(99))
    (source / 'dir').mkdir()
    (source / 'dir/plain').write_text('has no ACL, and must not get one')
    for name in ('file', 'checkpoint', 'dir/file'):
        (source / name).write_text('old')
    for name in ('file', 'checkpoint', 'dir/file', 'dir'):
        os.chown(source / name, 1234, 5678)
        os.setxattr(source / name, 'system.posix_acl_access', acl_for(77))
        os.setxattr(source / name, 'user.note', b'')
        os.utime(source / name, ns=(1, 1_000_000_007))
    before = {name: attributes(source / name) for name in ('file', 'checkpoint', 'dir', 'dir/file', 'dir/plain')}
    os.setxattr(source / 'file', 'user.s3', b'the checksum of the old bytes')
    c.umount(source)
    c.umount(target)
    c.run(DATA_PYTHON, '-c', """
import fsspec, pydaos.torch
fs = fsspec.filesystem('daos')
fs.pipe('tank/from/file', b'new')
with pydaos.torch.Checkpoint('tank', 'from').writer('checkpoint') as f:
    f.write(b'new')
fs.mv('tank/from/dir', 'tank/to/dir', recursive=True)
""", check=True, timeout=600)
    source, target = c.mount('tank', 'from', '-o', 'acl'), c.mount('tank', 'to', '-o', 'acl', name='to')
    assert {name: attributes((target if name.startswith('dir') else source) / name) for name in before} == before
    assert (source / 'file').read_text() == 'new' and (source / 'file').stat().st_mtime > 2
    assert (target / 'dir').stat().st_mtime_ns == (target / 'dir/file').stat().st_mtime_ns == 1_000_000_007
    c.umount(source)
    c.umount(target)


@pytest.mark.quick
def test_embedded_system_beside_a_cluster():
    """The folder outlives a killed owner. A second process works through the owner, and takes over when the owner ends."""
    folder = system().dir / 'embedded'
    python(f"""
import subprocess, sys
owner = subprocess.Popen([sys.executable, '-c', '''import pydaos
pydaos.embed('{folder}', size=256 << 20)
pydaos.DCont('local', 'notes').dict('d', {{'by': 'owner'}})
print(flush=True)
input()'''], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
owner.stdout.readline()
with pydaos.embed('{folder}'):
    notes = pydaos.DCont('local', 'notes')['d']
    notes['also by'] = 'guest'
    owner.kill()
    owner.communicate()
    try:
        notes['by']
        raise SystemExit('a dead process has answered')
    except ConnectionResetError:
        pass
    assert cont.dict('from the folder', notes) == {{'by': 'owner', 'also by': 'guest'}}
try:
    notes['by']
    raise SystemExit('a closed folder was opened again')
except ValueError:
    pass
try:
    pydaos.embed('{folder}', pool='other')
    raise SystemExit('the folder has no such pool')
except pydaos.PyDError as e:
    assert "has no pool 'other'" in str(e)
""")
