# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Runs pytest in namespaces of its own, and gives each test file a new network and a new mount table."""
import ctypes, os, subprocess
import pytest
import cluster
import configurations

CLONE_FS, CLONE_NEWNS, CLONE_NEWNET = 0x200, 0x20000, 0x40000000
libc = ctypes.CDLL(None, use_errno=True)


def require_zero(result):
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


@pytest.hookimpl(tryfirst=True)
def pytest_cmdline_main():
    cluster.isolate()
    # libfabric reads all kernel symbols twice, to look for GPU drivers. Each scan of the network would pay for that.
    # The mount is private to the namespace. If it fails, the tests only take longer.
    subprocess.run(['mount', '--bind', '/dev/null', '/proc/kallsyms'], stderr=subprocess.DEVNULL)
    # The test hosts talk only to each other, and have OpenSSL's defaults, as a new Debian has. A build host may prefer a curve that
    # doubles the cost of each handshake.
    os.environ['OPENSSL_CONF'] = os.devnull


def pytest_collection_modifyitems(items):
    """A test of a known defect must fail with cluster.WrongResult. Any other failure, such as one of its set-up, is a failure.
    With under=NAME, only that configuration has the defect."""
    for item in items:
        mark = item.get_closest_marker('known_defect')
        if mark and mark.kwargs.get('under') in (None, configurations.NAME):
            item.add_marker(pytest.mark.xfail(reason=mark.args[0], strict=True, raises=cluster.WrongResult))


@pytest.fixture(autouse=True, scope='module')
def namespaces_of_the_file():
    """Interfaces and mounts that one file leaves behind do not reach the next file."""
    folder = os.getcwd()
    with open('/proc/thread-self/ns/mnt') as mounts:
        require_zero(libc.unshare(CLONE_NEWNS | CLONE_NEWNET))
        subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True)
        yield
        cluster.end_shared()
        require_zero(libc.unshare(CLONE_FS))  # setns() refuses a thread that shares its working directory with other threads
        require_zero(libc.setns(mounts.fileno(), CLONE_NEWNS))
    os.chdir(folder)
