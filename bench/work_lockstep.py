# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The scheduler for threads that have work_preload.c loaded. It runs one at a time, in a fixed order and in virtual time."""
import collections
import mmap
import os
import pathlib
import select
import socket
import struct
import time
from collections.abc import Callable

REPORT = struct.Struct('4Q16s')  # struct turn_report
RUN, DUMP_COUNTS = b'r', b'd'  # enum turn_command
WAITED_MAX = 4
TURN_NS, FLUSH_NS = 10_000, 100_000  # the virtual durations of a wake-up and of a flush
HANG_S = 300


class Thread:
    """A thread of another process, which waits for its turn."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection
        self.connection.settimeout(HANG_S)
        self.pid = struct.unpack('3i', connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        self.name = ''
        self.deadline_ns = 0
        self.fds: list[int] = []
        self.counts: collections.Counter[str] = collections.Counter()
        self.receive_report()

    def receive_report(self) -> dict[str, int]:
        self.close_fds()
        report, self.fds, _, _ = socket.recv_fds(self.connection, REPORT.size, WAITED_MAX)
        if not report:
            raise RuntimeError(f'thread {self.name} of process {self.pid} has ended unexpectedly')
        self.deadline_ns, syscalls, flushes, written, name = REPORT.unpack(report)
        self.name = name.rstrip(b'\0').decode()
        return {'wakeups': 1, 'syscalls': syscalls, 'flushes': flushes, 'bytes': written}

    def close_fds(self) -> None:
        while self.fds:
            os.close(self.fds.pop())

    def run_turn(self) -> int:
        """Returns the virtual duration of the turn."""
        self.connection.send(RUN)
        counts = self.receive_report()
        self.counts.update(counts)
        return TURN_NS + FLUSH_NS * counts['flushes']

    def dump_counts(self) -> None:
        """Makes callgrind write the thread's counts to a file, and reset them."""
        self.connection.send(DUMP_COUNTS)
        self.receive_report()


class Lockstep:
    def __init__(self, folder: pathlib.Path) -> None:
        self.env = {'WORK_CLOCK': str(folder / 'clock'), 'WORK_SCHEDULER': str(folder / 'scheduler')}
        with open(self.env['WORK_CLOCK'], 'w+b') as file:
            file.truncate(mmap.PAGESIZE)
            self.clock = memoryview(mmap.mmap(file.fileno(), 0)).cast('Q')  # struct virtual_clock
        self.listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.listener.settimeout(HANG_S)
        self.listener.bind(self.env['WORK_SCHEDULER'])
        self.listener.listen()
        self.threads: list[Thread] = []

    def begin(self, pids: list[int], thread_nr: int) -> None:
        """Switches to virtual time, and waits for the threads. They take their turns in the order of @pids."""
        self.clock[1] = time.time_ns() - time.monotonic_ns()
        self.clock[2] = max(0, time.clock_gettime_ns(time.CLOCK_BOOTTIME) - time.monotonic_ns())
        self.clock[0] = time.monotonic_ns() + 100_000_000  # the clock must not go back, even if this process is preempted here
        self.threads = [Thread(self.listener.accept()[0]) for _ in range(thread_nr)]
        self.threads.sort(key=lambda thread: (pids.index(thread.pid), thread.name))

    def run_round(self, end_ns: int) -> None:
        """Gives a turn to each thread that has work. If none has, the clock jumps to the next deadline, or to @end_ns."""
        idle = True
        for thread in self.threads:
            if thread.deadline_ns <= self.clock[0] or select.select(thread.fds, [], [], 0)[0]:
                duration_ns = thread.run_turn()
                self.clock[0] += duration_ns
                idle = False
        if idle:
            self.clock[0] = max(self.clock[0], min(end_ns, *(thread.deadline_ns for thread in self.threads)))

    def run_for(self, seconds: float) -> None:
        end_ns = self.clock[0] + int(seconds * 1e9)
        while self.clock[0] < end_ns:
            self.run_round(end_ns)

    def run_until(self, is_done: Callable[[], bool]) -> None:
        end_ns = self.clock[0] + HANG_S * 10**9
        while not is_done():
            if self.clock[0] >= end_ns:
                raise RuntimeError(f'the client has not finished within {HANG_S} virtual seconds')
            self.run_round(end_ns)

    def close(self) -> None:
        self.listener.close()
        for thread in self.threads:
            thread.close_fds()
            thread.connection.close()
