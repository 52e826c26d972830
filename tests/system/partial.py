# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Faults that take only a part of a host away. The hosts are those of hosts.py."""
import contextlib, ctypes, os, pathlib, subprocess, threading
from hosts import sh

CLIENTS = '10.0.0.100'
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_FOR_THREADS = 17, 0x4206, 0x4207, 0x40000000


@contextlib.contextmanager
def dropping(host, match, verdict='drop'):
    """The host, which may be CLIENTS, drops the arriving packets that fit this match of nftables. By default it does so silently."""
    nft = 'nft' if host == CLIENTS else f'nsenter --net=/run/netns/host{host} nft'
    rules = f'table ip fault {{\nchain input {{\ntype filter hook input priority 0;\niifname eth0 {match} {verdict}\n}}\n}}\n'
    subprocess.run([*nft.split(), '-f', '-'], input=rules, text=True, check=True)
    try:
        yield
    finally:
        sh(f'{nft} delete table ip fault')


def losing_packets(host):
    return dropping(host, 'numgen random mod 100 < 30')


def thread_names(pid):
    return {(task / 'comm').read_text().strip(): int(task.name)
            for task in sorted(pathlib.Path(f'/proc/{pid}/task').iterdir(), key=lambda task: -int(task.name))}


@contextlib.contextmanager
def thread_paused(pid, name):
    libc, tid = ctypes.CDLL(None), thread_names(pid)[name]
    assert libc.ptrace(PTRACE_SEIZE, tid, None, None) == 0 and libc.ptrace(PTRACE_INTERRUPT, tid, None, None) == 0
    try:
        assert os.WIFSTOPPED(os.waitpid(tid, WAIT_FOR_THREADS)[1])
        yield
    finally:
        libc.ptrace(PTRACE_DETACH, tid, None, None)


def stop_thread(pid, name):
    """Stops one thread until its process ends. The tracer has to collect it then, or the process would stay a zombie."""
    def trace():
        libc = ctypes.CDLL(None)
        if libc.ptrace(PTRACE_SEIZE, tid, None, None) == 0 and libc.ptrace(PTRACE_INTERRUPT, tid, None, None) == 0:
            while os.WIFSTOPPED(os.waitpid(tid, WAIT_FOR_THREADS)[1]):
                has_stopped.set()
    tid, has_stopped = thread_names(pid)[name], threading.Event()
    threading.Thread(target=trace, daemon=True).start()
    assert has_stopped.wait(60), f'the thread {name} cannot be stopped'
