# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Random changes to a tree of files, and a complete description of its state."""
import hashlib, os, pathlib, shutil, stat, struct

WRONG_TIMES = 'past-times-are-wrong'  # an entry of docs/reference/known-defects.md
ACL = struct.pack('<I' + 'HHi' * 5, 2, 1, 7, -1, 2, 5, 0, 4, 5, -1, 16, 7, -1, 32, 0, -1)


def describe(top):
    """Maps each path to all that an undo restores. It does not ask for the times of directories (WRONG_TIMES)."""
    found, first_names = {}, {}
    for path in [top, *sorted(top.rglob('*'))]:
        st, name = path.lstat(), str(path.relative_to(top))
        facts = found[name] = {'mode': oct(st.st_mode), 'owner': (st.st_uid, st.st_gid)}
        if stat.S_ISLNK(st.st_mode):
            facts['target'] = os.readlink(path)
        else:
            facts['xattrs'] = {key: os.getxattr(path, key) for key in os.listxattr(path) if key != 'user.daos'}
        if not stat.S_ISDIR(st.st_mode):
            facts.update(mtime=st.st_mtime_ns, size=st.st_size, links=(st.st_nlink, first_names.setdefault(st.st_ino, name)))
        if stat.S_ISREG(st.st_mode):
            facts['content'] = hashlib.sha1(path.read_bytes()).hexdigest()
    return found


def differences(found, wanted):
    for name in sorted({*found, *wanted}):
        has, should = found.get(name, {}), wanted.get(name, {})
        for key in sorted({*has, *should}):
            if has.get(key) != should.get(key):
                yield f'{name}: {key} is {has.get(key)}, not {should.get(key)}'


def remove(path):
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def regular_files(top):
    return [path for path in sorted(top.rglob('*')) if stat.S_ISREG(path.lstat().st_mode)]


def write_at(path, offset, data):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    try:
        os.pwrite(fd, data, offset)
        os.fsync(fd)
    finally:
        os.close(fd)


def truncate(path, size, avoid):
    """A past state can forget when a file was truncated, but not a time that a program has set."""
    os.truncate(path, size)
    if WRONG_TIMES in avoid:
        os.utime(path, ns=(1, path.stat().st_mtime_ns))


def give_away(path, owner):
    if pathlib.Path('/proc/self/uid_map').read_text().split()[2] != '1':  # The tests' own user namespace has only one user.
        os.chown(path, owner, owner)


def change_randomly(top, rng, dir_nr=None, avoid=()):
    """Few names are used, so that they often change their type and their hard links. `dir_nr` directories get new names."""
    dirs = [top] + [path for path in sorted(top.rglob('*')) if path.is_dir()]
    name = rng.choice(dirs[:dir_nr]) / rng.choice('abcdefg')
    if name.is_dir() and rng.random() < 0.7:
        name /= 'h'
    makes_name = rng.random() < 0.6
    if makes_name:
        remove(name)
    files = regular_files(top)
    if not files:
        return write_at(top / 'first', 0, b'first')
    file, data = rng.choice(files), rng.randbytes(rng.choice((10, 5000, 70_000)))
    either = rng.choice([file, file.parent])
    names = [name.mkdir, name.mkdir, lambda: write_at(name, 0, data), lambda: write_at(name, rng.randrange(3 << 20), data),
             lambda: write_at(name, 0, data), lambda: os.link(file, name), lambda: os.link(file, name), lambda: file.rename(name),
             lambda: name.symlink_to(data[:4].hex()), lambda: os.mkfifo(name)]
    edits = [lambda: write_at(file, rng.randrange(file.stat().st_size + 1), data), lambda: write_at(file, 0, data[:3]),
             lambda: truncate(file, rng.randrange(100_000), avoid), lambda: either.chmod(rng.choice((0o700, 0o751, 0o1777))),
             lambda: os.utime(file, ns=(1, rng.randrange(10 ** 18))), lambda: os.setxattr(either, f'user.{name.name}', data[:20]),
             lambda: os.setxattr(either, 'system.posix_acl_access', ACL), lambda: give_away(file, rng.randrange(3)),
             lambda: os.setxattr(file.parent, 'system.posix_acl_default', ACL)]
    rng.choice(names if makes_name else edits)()
