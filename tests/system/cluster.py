# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A system of real processes (servers, an agent and mounts) for system tests and benchmarks.

The processes run in network, mount and process namespaces of their own. All ports are therefore free, and nothing outlives a test.
conftest.py enters the namespaces for tests. Any other program calls isolate() first."""
import contextlib, fcntl, functools, json, os, pathlib, re, shutil, signal, subprocess, sys, tempfile, threading, time, typing

top = pathlib.Path(__file__).resolve().parent.parent.parent
build = pathlib.Path(os.environ.get('BUILD', top / 'build')).absolute()
bindir = build / 'bin'
URING_SWITCH = '/sys/module/fuse/parameters/enable_uring'
CRASHES = {-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT, -signal.SIGFPE, -signal.SIGILL}
INSECURE = 'insecure'  # no certificates, and so no fabric_security either
NO_SHARED_MEMORY = {'DAOS_LOCAL_SHM': '0'}
shared_clusters = {}


def isolate():
    """Runs this program again in namespaces of its own. An ordinary user becomes root of a user namespace."""
    if os.environ.get('CLUSTER_ISOLATED'):
        subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
        return
    cmd = ['unshare', '--net', '--mount', '--pid', '--ipc', '--fork', '--kill-child', '--mount-proc']
    if os.geteuid() != 0:
        cmd += ['--user', '--map-root-user']
    os.environ['CLUSTER_ISOLATED'] = '1'
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # A background job of a shell ignores it, and so would all programs of the test.
    os.execvp('unshare', cmd + [sys.executable] + sys.orig_argv[1:])


def shared(start):
    """Decorates a function that starts a cluster, so that the tests of a file share that cluster.
    The shared cluster ends with the file. It ends earlier if a test creates another cluster, because both use the same ports."""
    @functools.wraps(start)
    def running():
        if start not in shared_clusters:
            earlier = Cluster.newest
            try:
                shared_clusters[start] = start()
            except BaseException:
                if Cluster.newest is not earlier:  # nobody else can end it, and it would keep its ports and disks
                    Cluster.newest.close()
                raise
        return shared_clusters[start]
    return running


def end_shared():
    while shared_clusters:
        shared_clusters.popitem()[1].close()


def kernel_version():
    return tuple(int(n) for n in re.findall(r'\d+', os.uname().release)[:2])


def bytes_of(size):
    """Of a size such as 700MB, 1g or 2GiB."""
    number, unit, binary = re.fullmatch(r'(\d+)([MG])(I?)B?', size.upper()).groups()
    return int(number) * (1024 if binary else 1000) ** (2 if unit == 'M' else 3)


class WrongResult(AssertionError):
    """The symptom of a known defect."""


def expect_right(condition: object, symptom: str) -> None:
    """The assertion that a known defect breaks."""
    if not condition:
        raise WrongResult(symptom)


def wait_until(what, condition, limit=60, first_pause=0.02):
    """Poll a condition of the outside world; the limit only ends a hang. Asking takes CPU time from what is waited for, so pauses grow,
    and more so after a costly question."""
    begin = time.monotonic()
    while True:
        asked = time.monotonic() - begin
        value = condition()
        if value:
            return value
        waited = time.monotonic() - begin
        if waited > limit:
            raise AssertionError(f'{what}: not within {limit} s')
        time.sleep(min(first_pause + waited / 20, 0.5) + min(waited - asked, asked / 10, 1))


@contextlib.contextmanager
def kernel_offers_io_uring(value):
    """'Y' or 'N' for the mounts that begin meanwhile; None: as the machine has it. The switch is the machine's, so tests take turns."""
    if value is None:
        with contextlib.ExitStack() as stack:
            with contextlib.suppress(FileNotFoundError):  # before Linux 6.14
                fcntl.flock(stack.enter_context(open(URING_SWITCH, 'rb')), fcntl.LOCK_SH)
            yield
        return
    with open(URING_SWITCH, 'r+b', buffering=0) as switch:
        fcntl.flock(switch, fcntl.LOCK_EX)
        before = os.pread(switch.fileno(), 1, 0)
        os.pwrite(switch.fileno(), value.encode(), 0)
        try:
            yield
        finally:
            os.pwrite(switch.fileno(), before, 0)


def store(mount: pathlib.Path) -> None:
    """Returns when the engines have all files that were closed on the mount. Until then a mount may hold them in its memory, where
    a fault of an engine or a disk does not reach them."""
    subprocess.run(['sync', '-f', mount], check=True)


def processes_of(mnt: pathlib.Path) -> list[int]:
    """The processes of dfuse that name this mount point, the oldest first."""
    pids = []
    for proc in pathlib.Path('/proc').glob('[0-9]*'):
        try:
            words = (proc / 'cmdline').read_bytes().split(b'\0')
        except OSError:
            continue
        if words[0].endswith(b'dfuse') and os.fsencode(mnt) in words:
            pids.append(int(proc.name))
    return sorted(pids)


def daemon_of(mnt: pathlib.Path) -> int:
    pids = processes_of(mnt)
    assert pids, f'nobody serves {mnt}'
    return pids[0]


def terminate_daemon_of(mnt: pathlib.Path) -> None:
    with contextlib.suppress(AssertionError, ProcessLookupError):
        os.kill(daemon_of(mnt), signal.SIGTERM)


def has_stopped(pid: int) -> bool:
    """All threads go on after kill() until one of them has taken the signal. A process that has ended counts as stopped."""
    states = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for task in pathlib.Path(f'/proc/{pid}/task').iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                states.append((task / 'stat').read_text().rpartition(') ')[2][0])
    return not states or any(state in 'TZ' for state in states)


@contextlib.contextmanager
def stopped(pid: int, may_wait: bool = False, failure: type[AssertionError] = AssertionError) -> typing.Iterator[None]:
    """Fails if what is done meanwhile waits for that process. With @may_wait the process goes on after 2 s instead."""
    os.kill(pid, signal.SIGSTOP)
    rescue = threading.Timer(2 if may_wait else 20, os.kill, (pid, signal.SIGCONT))
    try:
        wait_until('the process has stopped', lambda: has_stopped(pid), first_pause=0.0005)  # the timers of mounts keep running
        rescue.start()
        yield
        if not may_wait and not rescue.is_alive():
            raise failure('a call has waited for the process that is stopped')
    finally:
        rescue.cancel()
        os.kill(pid, signal.SIGCONT)


def signal_twice(pid: int, number: int) -> None:
    """Sends a signal twice, as timeout(1) does. The process takes the first before the second comes, so they do not merge."""
    os.kill(pid, number)
    status = pathlib.Path(f'/proc/{pid}/status')
    wait_until('the process has taken the signal',
               lambda: not int(status.read_text().split('ShdPnd:')[1].split()[0], 16) >> (number - 1) & 1)
    os.kill(pid, number)


class Result:
    def __init__(self, p):
        self.rc, self.out, self.err = p.returncode, p.stdout, p.stderr

    @property
    def json(self):
        return json.loads(self.out)

    def __repr__(self):
        return f'rc={self.rc} out={self.out[-1500:]!r} err={self.err[-1500:]!r}'


class Cluster:
    """A system of `engines` servers with one engine each, which serves clients over each of `providers`, all on lo.

    It is like an installed system in all but its network and its hand-written configuration. `security` is its fabric_security, or
    INSECURE. Clients reach a single engine through shared memory, as on one host. Several engines stand for several hosts, and use TCP."""
    newest = None

    def __init__(self, engines=1, targets=2, disk='1GiB', ram=None, providers=('ofi+tcp',), security='signed', helpers=0):
        assert security in (INSECURE, 'none', 'signed', 'encrypted'), security
        end_shared()
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix='daos-test-'))
        self.engines, self.targets, self.disk, self.security, self.ram = engines, targets, disk, security, ram
        self.providers, self.helpers = providers, helpers
        self.procs, self.mounts = {}, []
        Cluster.newest = self
        self.env = {**os.environ, **self.variables(), 'DFUSE_UNSAVED_DIR': str(self.dir),
                    'PATH': f'{bindir}:{os.environ["PATH"]}', 'DAOS_AGENT_DRPC_DIR': str(self.dir / 'agent'),
                    'D_LOG_FILE': str(self.dir / 'client.log'), 'XDG_CACHE_HOME': str(self.dir / 'cache')}
        if security != INSECURE:
            self.make_certificates()
        self.configure()

    def variables(self):
        """What all programs of the system get, and those of users do not have."""
        return {'DAOS_CHECK_INVARIANTS': '1'} | (NO_SHARED_MEMORY if self.engines > 1 else {})

    # ---- configuration ----

    def make_certificates(self):
        self.run('daos_server', 'cert', 'generate', '-d', self.dir / 'certs', check=True)

    def transport(self, role, certs=None):
        if self.security == INSECURE:
            return 'transport_config: {allow_insecure: true}'
        c = certs or self.dir / 'certs'
        return f'transport_config: {{ca_cert: {c}/daosCA.crt, cert: {c}/{role}.crt, key: {c}/{role}.key}}'

    def configure(self):
        hosts = ', '.join(f'"localhost:{10001 + i}"' for i in range(self.engines))
        (self.dir / 'dmg.yml').write_text(f'hostlist: [{hosts}]\n{self.transport("admin")}\n')
        self.configure_agent('agent')
        for i in range(self.engines):
            self.server_yml(i).write_text(self.server_config(i))

    def configure_agent(self, name, provider_idx=0):
        """An agent with a socket of its own; agent_env() brings programs to it."""
        (self.dir / name).mkdir(exist_ok=True)
        (self.dir / f'{name}.yml').write_text(
            f'access_points: ["localhost:10001"]\nruntime_dir: {self.dir}/{name}\nprovider_idx: {provider_idx}\n'
            f'{self.transport("agent")}\n')

    def agent_env(self, name):
        return {'DAOS_AGENT_DRPC_DIR': str(self.dir / name)}

    def server_yml(self, i):
        return self.dir / f'server{i}.yml'

    def server_config(self, i):
        d = self.dir
        ram = f', scm_size: {self.ram}' if self.ram else ''
        ports = ','.join(str(31416 + 100 * (i + self.engines * k)) for k in range(len(self.providers)))
        fabric = '' if self.security in (INSECURE, 'none') else f'fabric_security: {self.security}\nfabric_key: {d}/certs/fabric.key\n'
        return f'''name: daos_server
{fabric}mgmt_svc_replicas: ["localhost:10001"]
port: {10001 + i}
provider: {','.join(self.providers)}
socket_dir: {d}/socket{i}
{self.transport("server")}
engine_auto_restart_min_delay: 2
engines:
- targets: {self.targets}
  nr_xs_helpers: {self.helpers}
  fabric_iface: {','.join('lo' for _ in self.providers)}
  fabric_iface_port: {ports}
  log_mask: {os.environ.get("CLUSTER_LOG", "ERR")}
  log_file: {d}/engine{i}.log
  storage:
  - {{class: ram, scm_mount: {d}/engine{i}{ram}}}
  - {{class: file, bdev_list: [{d}/disk{i}], bdev_size: {self.disk}}}
'''

    # ---- processes ----

    def run(self, *cmd, check=False, timeout=120, env=None, input=None):
        p = subprocess.run([str(c) for c in cmd], capture_output=True, text=True, errors='replace', timeout=timeout,
                           env={**self.env, **(env or {})}, input=input, stdin=subprocess.DEVNULL if input is None else None)
        r = Result(p)
        if check and r.rc != 0:
            raise AssertionError(f'{" ".join(str(c) for c in cmd)}: {r}\n{self.logs()}')
        return r

    def start(self, name, *cmd, env=None):
        log = open(self.dir / f'{name}.console', 'ab')
        self.procs[name] = subprocess.Popen([str(c) for c in cmd], stdout=log, stderr=log, stdin=subprocess.DEVNULL,
                                            env={**self.env, **(env or {})})
        log.close()
        return self.procs[name]

    def console(self, name):
        f = self.dir / f'{name}.console'
        return f.read_text(errors='replace') if f.exists() else ''

    def logs(self):
        out = []
        for f in sorted(self.dir.glob('*.console')) + sorted(self.dir.glob('*.log')):
            text = f.read_text(errors='replace')
            if text:
                out.append(f'--- {f.name}\n{text[-1500:]}')
        return '\n'.join(out)

    def server_command(self, i):
        return 'daos_server', 'start', '-o', self.server_yml(i)

    def start_server(self, i=0, wait=True):
        before = self.console(f'server{i}').count('listening on')
        p = self.start(f'server{i}', *self.server_command(i), env={'D_LOG_FILE': ''})
        if wait:
            wait_until(f'server {i} listens',
                       lambda: p.poll() is not None or self.console(f'server{i}').count('listening on') > before)
            assert p.poll() is None, self.console(f'server{i}')
        return p

    def start_agent(self, name='agent'):
        before = self.console(name).count('listening on')
        p = self.start(name, 'daos_agent', '-o', self.dir / f'{name}.yml', env={'D_LOG_FILE': ''})
        wait_until(f'{name} listens', lambda: p.poll() is not None or self.console(name).count('listening on') > before)
        assert p.poll() is None, self.console(name)

    def stop(self, name, sig=signal.SIGTERM, limit=60):
        p = self.procs.pop(name, None)
        if p is None:
            return None
        p.send_signal(sig)
        try:
            return p.wait(limit)
        except subprocess.TimeoutExpired:
            p.kill()
            p.wait()
            raise AssertionError(f'{name} did not end within {limit} s\n{self.logs()}')

    def up(self, format=True):
        before = self.join_nr()
        for i in range(self.engines):
            self.start_server(i)
        self.start_agent()
        if format:
            self.dmg('storage', 'format', check=True)
        # The system may know engines from before, whose end it was not told.
        wait_until('engines join', lambda: all(now > was for now, was in zip(self.join_nr(), before)), 90)
        self.wait_joined()
        return self

    def join_nr(self):
        """How often each engine has joined."""
        return [self.console(f'server{i}').count('joined as rank') for i in range(self.engines)]

    def wait_joined(self, nr=None):
        wait_until('engines joined', lambda: self.joined() == (nr or self.engines), 90)

    def wait_replica_down(self, addr, limit=60):
        """Until the system database has a leader that misses this replica, and no other."""
        def is_so():
            r = self.dmg('-j', 'system', 'leader-query')
            return r.rc == 0 and r.json['response']['down_replicas'] == [addr]
        wait_until(f'a leader misses only {addr}', is_so, limit)

    def joined(self):
        r = self.dmg('-j', 'system', 'query')
        return sum(m['state'] == 'Joined' for m in r.json['response']['members']) if r.rc == 0 else 0

    def down(self):
        for m in list(self.mounts):
            give_up = threading.Timer(30, terminate_daemon_of, (m,))  # an unmount waits for engines that a test may have ended
            give_up.start()
            try:
                self.umount(m)
            finally:
                give_up.cancel()
        statuses = {name: self.stop(name) for name in sorted(self.procs, reverse=True)}
        for name, status in statuses.items():
            assert status not in CRASHES, f'{name} crashed with {signal.Signals(-status).name}:\n{self.console(name)[-1500:]}'

    def close(self):
        try:
            self.down()
        finally:
            for p in self.procs.values():
                p.kill()
            for m in self.mounts:
                subprocess.run(['umount', '-l', str(m)], stderr=subprocess.DEVNULL)
            if not os.environ.get('CLUSTER_KEEP'):
                self.remove_files()

    def remove_files(self):
        shutil.rmtree(self.dir, ignore_errors=True)

    def __enter__(self):
        return self

    def __exit__(self, kind, value, tb):
        if kind is not None:
            print(self.logs(), flush=True)
        self.close()

    def engine_pid(self, i=0):
        """The daos_engine that is a child of server i."""
        server = self.procs[f'server{i}'].pid
        for d in pathlib.Path('/proc').glob('[0-9]*'):
            with contextlib.suppress(OSError, IndexError):
                stat = (d / 'stat').read_text()
                if int(stat.rsplit(')', 1)[1].split()[1]) == server and '(daos_engine' in stat and ') Z ' not in stat:
                    return int(d.name)
        return None

    def engine_pids(self):
        return [self.engine_pid(i) for i in range(self.engines)]

    @contextlib.contextmanager
    def engines_stopped(self, **options):
        with contextlib.ExitStack() as stack:
            for pid in self.engine_pids():
                stack.enter_context(stopped(pid, **options))
            yield

    # ---- commands ----

    def dmg(self, *args, **kw):
        return self.run('dmg', '-o', self.dir / 'dmg.yml', *args, **kw)

    def daos(self, *args, **kw):
        return self.run('daos', *args, **kw)

    def post(self, method, request=None, role='admin', address='127.0.0.1'):
        """Calls a method of the management API with the certificate of a role, and returns the reply, which may be a refusal."""
        certs = self.dir / 'certs'
        return self.run('curl', '-s', '--noproxy', '*', '--cacert', certs / 'daosCA.crt', '--cert', certs / f'{role}.crt',
                        '--key', certs / f'{role}.key', '--resolve', f'server:10001:{address}',
                        f'https://server:10001/v1/{method}', '--data-binary', '@-', input=json.dumps(request or {}), check=True).json

    def repeat_while(self, refusal, program, *args, limit=60, check=True, **kw):
        """Repeats a changing command only while it gives this refusal. Use it where no query shows when the refusal ends."""
        def attempt():
            r = getattr(self, program)(*args, **kw)
            return r if r.rc == 0 or refusal not in r.out + r.err else None
        r = wait_until(f'{program} {" ".join(map(str, args))} no longer says "{refusal}"', attempt, limit)
        assert r.rc == 0 or not check, r
        return r

    def lose(self, i):
        """An engine for good: with its server and its storage."""
        engine = self.engine_pid(i)
        self.stop(f'server{i}', signal.SIGKILL)
        os.kill(engine, signal.SIGKILL)
        shutil.rmtree((self.dir / f'engine{i}').resolve())
        (self.dir / f'disk{i}').unlink()

    def pool(self, label='tank', size='700MB', *more):
        return self.dmg('-j', 'pool', 'create', label, '-z', size, *more, check=True).json['response']

    def cont(self, pool='tank', label='home', *more):
        return self.daos('-j', 'cont', 'create', pool, label, '--type', 'POSIX', *more, check=True).json['response']

    def mount(self, pool='tank', cont='home', *more, name='mnt', env=None, io_uring=os.environ.get('FUSE_URING')):
        mnt = self.dir / name
        mnt.mkdir(exist_ok=True)
        with kernel_offers_io_uring(io_uring):
            self.run('dfuse', '-m', mnt, '--pool', pool, '--container', cont, *more, check=True, env=env)
            self.mounts.append(mnt)
            if io_uring is not None:
                with contextlib.suppress(OSError):  # answered once the session has begun
                    os.getxattr(mnt, 'security.none')
        return mnt

    @contextlib.contextmanager
    def mounted(self, **options):
        """Mounts the container "home" once for each name, with the options that the name has. Yields the mount points by name."""
        mounts = {name: self.mount('tank', 'home', *more, name=name) for name, more in options.items()}
        yield mounts
        for mnt in mounts.values():
            self.umount(mnt)

    def umount(self, mnt):
        self.run('fusermount3', '-u', mnt, check=True)
        self.mounts.remove(mnt)

    def wait_closed(self, pool, cont, env=None):
        """dfuse closes its container only after the unmount. The one handle that remains is that of the query."""
        def handles():
            return self.daos('-j', 'cont', 'query', pool, cont, check=True, env=env).json['response']['num_handles']
        wait_until(f'nobody has {cont} open', lambda: handles() == 1)


class BareCluster(Cluster):
    """A system as an administrator may write it by hand: no authentication, and no variables of tests."""

    def __init__(self, security=INSECURE, **options):
        super().__init__(security=security, **options)

    def variables(self):
        return {}


class IdleClients:
    """Processes that have connected, and wait until they are told to get a value (bench/idle_client.c)."""
    def __init__(self, c, nr):
        self.procs = [subprocess.Popen([build / 'bench/idle_client', 'tank', 'home', str(i)], env={**os.environ, **c.env}, text=True,
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE) for i in range(nr)]
        for p in self.procs:
            assert p.stdout.readline() == 'ready\n', 'a client does not come up'

    def get(self, i):
        """Client @i gets its value: how many us that took."""
        self.procs[i].stdin.write('get\n')
        self.procs[i].stdin.flush()
        return float(self.procs[i].stdout.readline())

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        for p in self.procs:
            p.stdin.close()
        for p in self.procs:
            p.wait(60)


def tree(path):
    """{relative name: (kind, size or target, content hash)} of all below a directory."""
    import hashlib
    out = {}
    for p in sorted(pathlib.Path(path).rglob('*')):
        rel = str(p.relative_to(path))
        if p.is_symlink():
            out[rel] = ('link', os.readlink(p))
        elif p.is_dir():
            out[rel] = ('dir',)
        else:
            data = p.read_bytes()
            out[rel] = ('file', len(data), hashlib.sha256(data).hexdigest())
    return out
