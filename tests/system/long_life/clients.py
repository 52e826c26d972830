# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The mounts, the gateway and the libraries that serve the programs, and the set of all of them."""
import contextlib, os, pathlib, signal, threading, time
import cluster
from defects import paused
from .books import Books
from .interfaces import Libdfs, Mount, OpenFiles, Process, Python, S3
from .ledgers import Auditor, Teller
from .model import FOLDERS
from .programs import CONTEST, JOBS, Job, Rival, Worker

CAN_SUPERVISE = cluster.kernel_version() >= (6, 9)
EXIT_LIMIT_S = 30
EXPIRY_DAYS = 30  # No file of a life gets that old, so the bucket's lifecycle rule must never delete one.

# The engines admit this user by the ACL. The capabilities let it mount, and reach the build wherever that lies.
CAPABILITIES = '+dac_override,+sys_admin'
NOBODY = ('setpriv', '--reuid=nobody', '--regid=nogroup', '--clear-groups',
          f'--inh-caps={CAPABILITIES}', f'--ambient-caps={CAPABILITIES}')


class Service:
    """As it stands, this is a library, which needs nothing but its arguments."""

    def __init__(self, life, name, kind, *args, user=()):
        self.life, self.system, self.name, self.kind, self.args, self.user = life, life.system, name, kind, args, user
        self.processes = []

    def process(self, role='', kind=None):
        self.processes.append(Process(self.system, f'{self.name} {role}'.strip(), kind or self.kind, self.user))
        return self.processes[-1]

    def start(self):
        for process in self.processes:
            process.start(*self.args)

    def stop(self):
        for process in self.processes:
            process.stop()

    @contextlib.contextmanager
    def stopped(self):
        """Calls wait until the service is back."""
        with contextlib.ExitStack() as stack:
            for process in self.processes:
                stack.enter_context(process.lock)
            self.stop()
            yield
            self.start()

    @contextlib.contextmanager
    def crashed(self):
        """Only the calls in flight may fail."""
        for process in self.processes:
            process.is_cut_off = True
        self.kill()
        with self.stopped():
            yield


class Dfuse(Service):
    def __init__(self, life, name, *options, container='home', user=()):
        self.path, self.options = life.system.dir / name, (container, *options)
        super().__init__(life, name, Mount, self.path, user=user)
        self.stalls = 0  # counts their beginnings and their ends

    def start(self):
        self.system.run(*self.user, 'mkdir', '-p', self.path, check=True)
        with cluster.kernel_offers_io_uring(None):
            self.system.run(*self.user, 'dfuse', self.path, 'tank', *self.options, check=True, env={'D_LOG_FILE': f'{self.path}.log'})
        self.system.mounts.append(self.path)
        super().start()

    def stop(self):
        super().stop()
        self.system.umount(self.path)

    def pids(self):
        """The supervisor, if there is one, comes before its daemon."""
        return cluster.processes_of(self.path)

    def kill(self):
        for pid in self.pids():
            os.kill(pid, signal.SIGKILL)

    @contextlib.contextmanager
    def stalled(self):
        """Programs may lose the locks that they have meanwhile."""
        self.stalls += 1
        yield
        self.stalls += 1

    def has_stalled_since(self, stalls):
        return self.stalls != stalls or stalls % 2 == 1

    @contextlib.contextmanager
    def paused(self):
        with self.stalled(), paused(*self.pids()):
            yield

    @contextlib.contextmanager
    def may_lose_its_session(self):
        holders = [process for process in self.processes if process.kind is OpenFiles]
        for process in holders:
            process.call('begin_silence')
        yield
        for process in holders:
            process.call('end_silence')


class Gateway(Service):
    keys = None

    def start(self):
        if not self.keys:
            user = self.system.run('daos_s3', '-j', 'user', 'add', 'tank', 'ann', '--admin', check=True).json['response']
            self.keys = user['access_key'], user['secret_key']
        before = self.system.console('web').count(' is at ')
        self.system.start('web', 'daos_s3', 'start', 'tank', '--port', 0, '--lifecycle-interval', 10,
                          env={'D_LOG_FILE': f'{self.system.dir}/gateway.log'})
        cluster.wait_until('the gateway listens', lambda: self.system.console('web').count(' is at ') > before)
        self.args = self.system.console('web').split(' is at ')[-1].split()[0], self.keys
        super().start()

    def stop(self):
        super().stop()
        self.life.report.expect(not self.system.stop('web'), 'the gateway ends with an error')

    def kill(self):
        self.system.stop('web', signal.SIGKILL)


@contextlib.contextmanager
def new_reader(life, container='home', kind=Mount):
    """Yields a process on a new mount, which has nothing in any cache."""
    mount = Dfuse(life, 'new-mount', '--disable-caching', container=container)
    process = mount.process(kind=kind)
    mount.start()
    try:
        yield process
    finally:
        mount.stop()


class Clients:
    def __init__(self, life):
        self.life, self.ending = life, threading.Event()
        has_users = pathlib.Path('/proc/self/uid_map').read_text().split()[2] != '1'
        if not has_users:
            life.report.say('Only root can become another user, so both mounts have the same one.')
        self.supervised = Dfuse(life, 'mount-c', *(['--supervise'] if CAN_SUPERVISE else []))
        self.mounts = [Dfuse(life, 'mount-a'), Dfuse(life, 'mount-b', user=NOBODY if has_users else ()), self.supervised]
        read_only = Dfuse(life, 'read-only', '--read-only')
        self.gateway = Gateway(life, 's3', S3)
        libdaos = str(cluster.build.resolve() / 'src/dfs/libdaos.so.2')
        self.libraries = [Service(life, 'libdfs', Libdfs, libdaos), Service(life, 'python', Python)]
        others = [self.gateway, *self.libraries]
        uncached = Dfuse(life, 'uncached', '--disable-caching')
        self.services = [*self.mounts, read_only, *others, uncached]

        workers = [Worker(life, service.process()) for service in self.mounts + others]
        workers += [Worker(life, mount.process('second', OpenFiles)) for mount in self.mounts]
        self.rivals = [Rival(life, mount.process('rival')) for mount in self.mounts]
        self.jobs = [Job(life, mount.process('job')) for mount in self.mounts]
        self.tellers = [Teller(life, mount.process('teller', Books), mount) for mount in self.mounts]
        auditor = Auditor(life, read_only.process('auditor', Books), read_only)
        self.programs = [*workers, *self.rivals, *self.jobs, *self.tellers, auditor]
        self.uncached = uncached.process()
        self.readers = [self.uncached, read_only.process(kind=OpenFiles), *(worker.process for worker in workers)]

    def start(self):
        self.make_folders()
        for service in self.services:
            service.start()
        self.gateway.processes[0].call('expire_after', EXPIRY_DAYS)
        for program in self.programs:
            program.start()

    def make_folders(self):
        """Each folder gets files that nobody changes, so that no later write covers their damage."""
        with new_reader(self.life) as process:
            for folder, object_class in (FOLDERS | dict.fromkeys([CONTEST, JOBS, *(job.folder for job in self.jobs)])).items():
                process.call('mkdir', folder)
                if object_class:
                    self.life.command(f'daos fs set-attr tank home --dfs-path /{folder[:-1]} --oclass {object_class}')
        with new_reader(self.life) as process:
            process.call('create', f'{CONTEST}log', b'')
            files = {f'{folder}old{size}': self.life.dice.randbytes(size) for folder in FOLDERS for size in (100, 70000, 2200000)}
            for path, data in files.items():
                process.call('create', path, data)
            self.life.model.update(files, 'create')
        with new_reader(self.life, kind=Books) as process:
            process.call('create')

    @contextlib.contextmanager
    def resting(self, programs=None):
        with contextlib.ExitStack() as stack:
            for program in programs or self.programs:
                stack.enter_context(program.working)
            yield

    @contextlib.contextmanager
    def stopped(self, services):
        with contextlib.ExitStack() as stack:
            for service in services:
                stack.enter_context(service.stopped())
            yield

    def close_files(self):
        for service in self.services:
            for process in service.processes:
                if hasattr(process.kind, 'close_files'):
                    process.call('close_files')

    def watch_progress(self, steps, programs=None):
        """Returns a function that complains of the programs that have not had so many further changes acknowledged."""
        goals = {program: program.acknowledged + steps for program in programs or self.programs}

        def complaint():
            waiting = [program.name for program, goal in goals.items() if program.acknowledged < goal]
            return waiting and f'these programs still wait: {", ".join(waiting)}'
        return complaint

    def reconnect_libraries(self):
        for library in self.libraries:
            with library.stopped():
                pass

    def end_programs(self):
        self.ending.set()
        for program in self.programs:
            program.join()

    def stop_services(self):
        while self.services:
            self.services[-1].stop()
            self.services.pop()

    def kill(self):
        self.ending.set()
        processes = [process for service in self.services for process in service.processes]
        for process in processes:
            process.kill()
        deadline = time.monotonic() + EXIT_LIMIT_S
        for process in processes:
            process.await_end(deadline)
