# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Three engines and a client of some build directory, which run under callgrind and in lockstep."""
import collections
import contextlib
import dataclasses
import os
import pathlib
import re
import select
import shlex
import shutil
import signal
import subprocess

import cluster
from work_lockstep import HANG_S, Lockstep, Thread

CLIENT, PRELOAD = 'bench/work_client', 'bench/libwork_preload.so'
ENGINE_NR = 3
XSTREAM_NR = 3  # of each engine: the services, SWIM and one target
SEND_FUNCTION = 'na_msg_send'
# Callgrind counts `rep movsb` once for each byte, so the C library is told to copy with vector instructions.
TUNABLES = 'glibc.cpu.x86_rep_movsb_threshold=0x40000000:glibc.cpu.x86_rep_stosb_threshold=0x40000000'


@dataclasses.dataclass
class Work:
    """Each key begins with its side, as in `client.syscalls` or `engines.memcpy`."""
    counts: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)
    functions: collections.Counter[str] = dataclasses.field(default_factory=collections.Counter)  # instructions, without callees

    def add_dump(self, side: str, dump: str) -> None:
        """Adds an output file of callgrind whose names and positions are not compressed."""
        names = {'ob': '', 'fn': '', 'cob': '', 'cfn': ''}  # the object file and the function, and the same for a callee
        lines = iter(dump.splitlines())
        for line in lines:
            key, _, value = line.partition('=')
            if key in names:
                names[key] = value.partition("'")[0]  # without the depth of recursion
            elif key == 'calls':
                cost = next(lines)  # the callee has lines of its own for this cost
                if names['cfn'] == SEND_FUNCTION:
                    self.counts[f'{side}.messages'] += int(value.split()[0])
                if names['ob'].endswith(PRELOAD) and names['cob'] not in ('', names['ob']):
                    self.add_cost(side, '(correction for the lockstep)', cost, sign=-1)
                names['cob'] = ''
            elif line[:1].isdigit() and not names['ob'].endswith(PRELOAD):
                self.add_cost(side, os.path.basename(names['ob']) if names['fn'].startswith('0x') else names['fn'], line)

    def add_cost(self, side: str, function: str, line: str, sign: int = 1) -> None:
        _, instructions, syscalls, *_ = *line.split(), '0', '0'  # callgrind leaves out zeros at the end
        self.counts[f'{side}.instructions'] += sign * int(instructions)
        self.counts[f'{side}.syscalls'] += sign * int(syscalls)
        self.functions[f'{side}.{function}'] += sign * int(instructions)


class CountedSystem(cluster.BareCluster):
    def __init__(self, build: pathlib.Path) -> None:
        super().__init__(engines=ENGINE_NR, targets=1, disk='2GiB')
        self.build = build
        self.lockstep = Lockstep(self.dir)
        self.counted: dict[Thread, str] = {}  # the side of each thread whose work counts
        self.env['PATH'] = f'{self.dir}/bin:{build}/bin:{os.environ["PATH"]}'
        self.env['SWIM_SUSPECT_TIMEOUT'] = str(HANG_S * 1000)  # engines start slowly under callgrind

    def under_callgrind(self, program: pathlib.Path) -> list[str]:
        env = {**self.lockstep.env, 'LD_PRELOAD': cluster.build / PRELOAD, 'LD_BIND_NOW': '1', 'GLIBC_TUNABLES': TUNABLES}
        return ['env', *(f'{name}={value}' for name, value in env.items()),
                'valgrind', '--tool=callgrind', '--quiet', '--vgdb=no', '--instr-atstart=no', '--separate-threads=yes',
                '--collect-systime=yes', '--compress-strings=no', '--compress-pos=no',
                f'--callgrind-out-file={self.dir}/callgrind.%p', str(program)]

    def start_engines(self) -> None:
        """A server runs the daos_engine that stands beside it, so a copy of the server gets a script of that name."""
        engine, script = (self.build / 'bin/daos_engine').resolve(), self.dir / 'bin/daos_engine'
        script.parent.mkdir()
        shutil.copy(self.build / 'bin/daos_server', script.parent)
        script.write_text(f'#!/bin/sh\n[ "$1" = -t ] || exec {shlex.quote(str(engine))} "$@" # a format is not counted\n'
                          f'echo $$ >{shlex.quote(str(self.dir))}/engine-of-$PPID\n'
                          f'exec {shlex.join(self.under_callgrind(engine))} "$@"\n')
        script.chmod(0o755)
        self.up()

    def engine_pids(self) -> list[int]:
        """In the order of the ranks, which depends on the order in which the engines have joined."""
        servers = sorted((f'server{i}' for i in range(ENGINE_NR)),
                         key=lambda name: re.findall(r'joined as rank (\d+)', self.console(name)))
        return [int((self.dir / f'engine-of-{self.procs[name].pid}').read_text()) for name in servers]

    def start_client(self) -> None:
        library = next(self.build.glob('src/*/libdaos.so')).resolve()
        env = {**self.env, 'LD_LIBRARY_PATH': str(library.parent)}
        client = subprocess.Popen([*self.under_callgrind(cluster.build / CLIENT), 'tank', 'bench'], bufsize=0, env=env,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.procs['client'] = client
        if not self.client_is_ready(HANG_S):
            raise RuntimeError(f'the client has not connected within {HANG_S} s')
        if str(library) not in pathlib.Path(f'/proc/{client.pid}/maps').read_text():
            raise RuntimeError(f'the client has not loaded {library}')

    def client_is_ready(self, timeout_s: float = 0) -> bool:
        output = self.procs['client'].stdout
        if not select.select([output], [], [], timeout_s)[0]:
            return False
        if output.readline() != b'ready\n':
            raise RuntimeError('the client has failed')
        return True

    def begin(self, properties: str) -> None:
        self.start_engines()
        self.pool('tank', '4500MB', '--properties', 'reclaim:disabled')  # else one row would pay for the aggregation of another
        self.daos('container', 'create', 'tank', 'bench', *(['--properties', properties] if properties else []), check=True)
        self.start_client()
        self.lockstep.begin([self.procs['client'].pid, *self.engine_pids()], 1 + ENGINE_NR * XSTREAM_NR)
        client, *xstreams = self.lockstep.threads
        self.counted = {client: 'client', **{thread: 'engines' for thread in xstreams if thread.name.startswith('daos_tgt')}}
        if len(self.counted) != 1 + ENGINE_NR:
            raise RuntimeError(f'cannot tell the targets among the threads {[thread.name for thread in xstreams]}')

    def execute(self, command: str, linger_s: float) -> None:
        """Runs a command of work_client.c, and then lets some virtual time pass."""
        self.procs['client'].stdin.write(f'{command}\n'.encode())
        self.lockstep.run_until(self.client_is_ready)
        self.lockstep.run_for(linger_s)

    def take_dump(self, thread: Thread) -> str:
        thread.dump_counts()
        [path] = self.dir.glob(f'callgrind.{thread.pid}.*')
        dump = path.read_text()
        path.unlink()
        return dump

    def count(self, command: str, linger_s: float) -> Work:
        work = Work()
        for thread in self.counted:
            self.take_dump(thread)
            thread.counts.clear()
        self.execute(command, linger_s)
        for thread, side in self.counted.items():
            work.counts.update({f'{side}.{name}': value for name, value in thread.counts.items()})
            work.add_dump(side, self.take_dump(thread))
        return work

    def down(self) -> None:
        """Processes in lockstep cannot return to real time, so they are killed."""
        for name in list(self.procs) if self.lockstep.threads else ():
            self.stop(name, signal.SIGKILL)
        for pid in {thread.pid for thread in self.lockstep.threads[1:]}:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        self.lockstep.close()
        super().down()
