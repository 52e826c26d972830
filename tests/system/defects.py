# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What the tests of known defects share. Each of them must show its defect every time, so it aims a fault, or repeats a race."""
import contextlib, errno, itertools, os, pathlib, signal, sys, time
import cluster

ATTEMPTS_S = 300
TREE_DEFECTS = ('library-loses-removed-file', 'late-lookup-keeps-old-mode', 'moved-directory-says-stale')


def attempts():
    """Numbers the attempts at a race. The first wrong result ends the test, so only a right product uses all the time.
    Whoever fixes the defect gives its test a number of rounds instead."""
    end = time.monotonic() + ATTEMPTS_S
    return itertools.takewhile(lambda _: time.monotonic() < end, itertools.count())


def outcome(call, *args):
    """Returns the result of the call, or the name of its error."""
    try:
        return call(*args)
    except OSError as e:
        return errno.errorcode[e.errno]


@contextlib.contextmanager
def paused(*pids):
    """Unlike cluster.stopped(), this sets no limit on the time."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        cluster.wait_until('the processes have stopped', lambda: all(map(cluster.has_stopped, pids)))
        yield
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)


def write_synced(path, data):
    with open(path, 'wb', buffering=0) as file:
        file.write(data)
        os.fsync(file.fileno())


def run_tree_oracle(c, mode, seed, round_nr, call_nr, cont, mounts, avoid=TREE_DEFECTS):
    program, library = pathlib.Path(__file__).with_name('tree_oracle.py'), cluster.build.resolve() / 'src/dfs/libdaos.so.2'
    return c.run(sys.executable, program, *(f'--avoid={name}' for name in avoid), mode, seed, round_nr, call_nr, library, 'tank',
                 cont, *mounts, timeout=300 * round_nr)
