#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The packages of `make deb` in a bare Debian 12, which debootstrap makes in build/bare: they install, and the command of the systemd
unit gives a system that is used. They upgrade those of the last release. `make install` in a clone gives a system too, and the tarball
of `meson dist` builds. Needs root and Debian's archive.

`make soak` runs it. MIRROR names another archive; `test_packages.py NAME` runs one test, with the packages that are there."""
import os, pathlib, re, shutil, subprocess, sys, time

top = pathlib.Path(__file__).resolve().parent.parent.parent
build = pathlib.Path(os.environ.get('BUILD', top / 'build')).resolve()
bare = build / 'bare'
mirror = [os.environ['MIRROR']] if 'MIRROR' in os.environ else [] # else debootstrap's own
tests = []


def test(fn):
    tests.append(fn)
    return fn


def run(*cmd, **kw):
    p = subprocess.run([str(c) for c in cmd], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors='replace',
                       stdin=subprocess.DEVNULL, **kw)
    assert p.returncode == 0, f'{" ".join(str(c) for c in cmd)[:300]}: {p.returncode}\n{p.stdout[-4000:]}'
    return p.stdout


def in_bare(script, network=False):
    """A shell in the folder, in namespaces of its own: all that it starts ends with it."""
    inner = f'mount --rbind /dev {bare}/dev && mount -t proc proc {bare}/proc && mount -t tmpfs tmpfs {bare}/run && mount -t tmpfs tmpfs {bare}/dev/shm && exec chroot {bare} bash -ec "$1"'
    if not network:
        inner = 'ip link set lo up && ' + inner
    return run('unshare', '--mount', '--pid', '--ipc', '--fork', '--kill-child', *([] if network else ['--net']), 'bash', '-c', inner, 'bash', script,
               timeout=3600, env={'PATH': '/usr/sbin:/usr/bin:/sbin:/bin', 'LC_ALL': 'C', 'DEBIAN_FRONTEND': 'noninteractive'})


# What people type after the installation, with the units' own commands. The log is printed when something fails.
USE = '''
set -E
trap 'cat /tmp/*.console' ERR
rm -f /tmp/*.console
mkdir -p /run/daos_server /run/daos_agent /mnt/home
await() { # NAME TEXT: until its console has it
	until grep -q "$2" /tmp/$1.console; do kill -0 $pid; read -rt 0.1 <> <(:) || :; done
}
SERVER >/tmp/server.console 2>&1 & pid=$!
await server 'joined as rank'
AGENT >/tmp/agent.console 2>&1 & pid=$!
await agent 'listening on'
dmg pool create tank -z 100%
daos container create tank home --type POSIX
dfuse -m /mnt/home --pool tank --container home
echo "mounted after $SECONDS s"
cp -r /usr/share/doc /mnt/home/
diff -r --no-dereference /usr/share/doc /mnt/home/doc
cp /usr/share/doc/daos-dev/examples/{hello_daos.c,session.h} /tmp/
gcc -Wall /tmp/hello_daos.c -o /tmp/hello $(pkg-config --cflags --libs daos)
/tmp/hello tank home
gcc -Wall /usr/share/doc/daos-dev/examples/embedded.c -o /tmp/embedded $(pkg-config --cflags --libs daos_embed)
/tmp/embedded /var/lib/daos/embedded
daos container create tank python --type PYTHON
python3 -c 'import pydaos; c = pydaos.DCont("tank", "python"); d = c.dict("d", {"a": b"1"}); print("python", d["a"])'
daos_metrics -C -p pool | grep -q xferred/update
fusermount3 -u /mnt/home
'''


# The same with one command, which may be repeated.
QUICK = '''
rm -rf /var/lib/daos /etc/daos
daos_quickstart /mnt/home
echo x >/mnt/home/f
fusermount3 -u /mnt/home
daos_quickstart /mnt/home
cat /mnt/home/f
fusermount3 -u /mnt/home
! daos_quickstart --nosuch
'''

# What the container's image runs, as it runs it: by a user who may nothing.
CONTAINER = '''
rm -rf /tmp/*.console /var/lib/daos
install -d -o nobody -g nogroup /var/lib/daos
may_nothing="setpriv --reuid nobody --regid nogroup --clear-groups --bounding-set -all --inh-caps -all --no-new-privs env HOME=/var/lib/daos"
$may_nothing daos-container --size 1GB >/tmp/container.console 2>&1 & pid=$!
until grep -q 'joined as rank' /tmp/container.console; do kill -0 $pid; read -rt 0.1 <> <(:) || :; done
$may_nothing dmg pool create tank -z 100% >/dev/null
pools=$($may_nothing dmg pool list | grep -c tank)
kill $pid
rc=0
wait $pid || rc=$?
echo "tank $pools ended with $rc"
'''

# docs/operate/upgrade.md on one host. The earlier daemons go on running after their files have been replaced.
UPGRADE = '''
set -E
trap 'echo "FAILED: $BASH_COMMAND"; tail -n 30 /var/log/daos_*.console' ERR
check() {
	diff -r --no-dereference /root/files /mnt/home/files
	echo "$1" | dd of=/mnt/home/log oflag=append conv=notrunc,fsync status=none
}
end() { pid=$(pidof -s "$1"); kill "$pid"; tail --pid="$pid" -f /dev/null; }
cp -r /usr/share/doc /root/files
daos_quickstart /mnt/home
cp -r /root/files /mnt/home/
daos container create-snap tank home --snap before
daos container create tank python --type PYTHON
python3 -c 'import pydaos; pydaos.DCont("tank", "python").dict("d", {"a": b"1"})'
check earlier

apt-get install -y --no-install-recommends /root/new/*.deb
check installed
dmg system query
daos container query tank home
dmg system stop
dmg system start
check engine

end daos_server
end daos_agent
daos_quickstart /mnt/home
check server
fusermount3 -u /mnt/home
daos_quickstart /mnt/home
check mount

daos container list-snaps tank home | grep before
python3 -c 'import pydaos; assert pydaos.DCont("tank", "python").get("d")["a"] == b"1"'
dmg server-version
echo log: $(cat /mnt/home/log)
fusermount3 -u /mnt/home
'''


def make_bare() -> None:
    """A fresh copy for each test: what one installs would hide what the next one lacks."""
    original, unfinished = build / 'bare-original', build / 'bare-unfinished'
    run('rm', '-rf', '--one-file-system', bare, unfinished)
    if not original.exists():
        run('unshare', '--mount', 'debootstrap', '--variant=minbase', 'bookworm', unfinished, *mirror)
        unfinished.rename(original)
    run('cp', '-a', original, bare)
    # Debian's installer and its container images name this archive too. It has clang 22.
    archive = (bare / 'etc/apt/sources.list').read_text().split()[1].rstrip('/')
    (bare / 'etc/apt/sources.list.d/security.list').write_text(f'deb {archive}-security bookworm-security main\n')


def check_quickstart() -> None:
    out = in_bare(QUICK)
    seconds = [int(s) for s in re.findall(r'is mounted at /mnt/home, after (\d+) s', out)]
    assert len(seconds) == 2 and seconds[0] < 60 and '\nx\n' in out, out
    print(f'daos_quickstart took {seconds[0]} s')


def copy_packages(source: pathlib.Path, folder: pathlib.Path) -> None:
    packages = [p for p in source.glob('*.deb') if 'dbgsym' not in p.name]
    assert len(packages) == (top / 'debian/control').read_text().count('\nPackage: '), packages
    folder.mkdir(exist_ok=True)
    for package in packages:
        shutil.copy(package, folder)


def packages_of_the_last_release() -> pathlib.Path:
    """That release was made for Debian's own compiler."""
    release = (top / 'tests/formats/release').read_text().split()[0]
    folder = build / 'earlier' / release / 'deb'
    if not any(folder.glob('*.changes')):
        shutil.rmtree(folder, ignore_errors=True)
        (folder / 'daos').mkdir(parents=True)
        run('git', '-C', top, 'archive', '--output', folder / 'daos.tar', release)
        run('tar', '-xf', folder / 'daos.tar', '-C', folder / 'daos')
        run('dpkg-buildpackage', '--build=binary', '--unsigned-source', '--unsigned-changes', cwd=folder / 'daos',
            env={**os.environ, 'CC': '/usr/bin/gcc', 'DEB_CFLAGS_STRIP': '-g', 'DEB_BUILD_OPTIONS': 'noautodbgsym'})
    return folder


@test
def a_bare_debian_becomes_a_system():
    make_bare()
    copy_packages(build / 'deb', bare / 'root')
    in_bare('apt-get update; apt-get install -y --no-install-recommends /root/*.deb gcc libc6-dev pkg-config; rm /root/*.deb', network=True)
    script = USE
    for word, unit in (('SERVER', 'daos_server'), ('AGENT', 'daos_agent')):
        command = re.search('^ExecStart=(.*)$', (bare / f'usr/lib/systemd/system/{unit}.service').read_text(), re.M)
        script = script.replace(word, command[1])
    out = in_bare(script)
    seconds = int(re.search(r'mounted after (\d+) s', out)[1])
    assert seconds < 60 and 'hello, daos' in out and "python b'1'" in out, out
    print(f'mounted after {seconds} s')
    check_quickstart()
    shutil.copy(top / 'utils/container/daos-container', bare / 'usr/bin')
    assert in_bare(CONTAINER).endswith('tank 1 ended with 0\n')
    in_bare('apt-get purge -y daos-client daos-server daos-s3 daos-dev python3-pydaos')


@test
def the_packages_upgrade_the_last_release() -> None:
    make_bare()
    copy_packages(packages_of_the_last_release(), bare / 'root/old')
    copy_packages(build / 'deb', bare / 'root/new')
    in_bare('apt-get update; apt-get install -y --no-install-recommends /root/old/*.deb; '
            'apt-get install -y --no-install-recommends --download-only /root/new/*.deb', network=True)
    out = in_bare(UPGRADE)
    version = re.search(r'\((.*?)\)', (top / 'debian/changelog').read_text())[1]
    assert out.endswith(f'{version}\nlog: earlier installed engine server mount\n'), out[-2000:]


@test
def make_install_from_a_git_address() -> None:
    make_bare()
    run('git', '-C', top, 'bundle', 'create', bare / 'root/daos.bundle', 'HEAD')
    in_bare('apt-get update; apt-get install -y --no-install-recommends git make; git clone /root/daos.bundle /root/daos; '
            'make -C /root/daos install; rm -r /root/daos', network=True)
    check_quickstart()


@test
def the_tarball_builds():
    dist = build / 'meson-dist'
    shutil.rmtree(dist, ignore_errors=True)
    run('meson', 'dist', '-C', build, '--no-tests', '--allow-dirty')
    tree = build / 'dist'
    shutil.rmtree(tree, ignore_errors=True)
    tree.mkdir()
    run('tar', '-xf', next(dist.glob('*.tar.xz')), '-C', tree, '--strip-components=1')
    for options in ([], ['-Dserver=false']): # all programs; those of clients alone
        run('meson', 'setup', '-Dtests=false', *options, tree / 'build', tree)
        run('ninja', '-C', tree / 'build', '-j', os.environ.get('JOBS', os.cpu_count()))
        assert (tree / 'build/bin/daos').exists() and (tree / 'build/bin/daos_server').exists() == (options == [])
        shutil.rmtree(tree / 'build')
    shutil.rmtree(tree)


bad = 0
if not sys.argv[1:]:
    run(top / 'scripts/deb', cwd=top)
for fn in tests:
    if sys.argv[1:] and fn.__name__ not in sys.argv[1:]:
        continue
    begin = time.monotonic()
    try:
        fn()
        print(f'ok {fn.__name__}, {time.monotonic() - begin:.0f} s', flush=True)
    except Exception as e:
        bad += 1
        print(f'not ok {fn.__name__}: {e}', flush=True)
sys.exit(bad > 0)
