# SPDX-License-Identifier: BSD-2-Clause-Patent
"""A shared mapping that may reach beyond the end of its file."""
import ctypes, mmap, os
from tree_oracle import MS_SYNC, libc


def checked(result):
    if result in (-1, ctypes.c_void_p(-1).value):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


class Mapping:
    """The kernel copies the bytes, through a scratch file. So a page that is not available gives EFAULT, and not SIGBUS."""

    def __init__(self, fd, size, is_writable):
        protection = mmap.PROT_READ | (mmap.PROT_WRITE if is_writable else 0)
        self.address = checked(libc.mmap(None, ctypes.c_size_t(size), protection, mmap.MAP_SHARED, fd, ctypes.c_size_t(0)))
        self.size, self.scratch = size, os.memfd_create('scratch')

    def copy(self, call, offset, length):
        done = checked(call(self.scratch, ctypes.c_void_p(self.address + offset), ctypes.c_size_t(length), ctypes.c_long(0)))
        assert done == length, f'the mapping is not available at {offset + done}'

    def load(self, offset, length):
        self.copy(libc.pwrite, offset, length)
        return os.pread(self.scratch, length, 0)

    def store(self, offset, data):
        """Returns when the bytes are durable."""
        os.pwrite(self.scratch, data, 0)
        self.copy(libc.pread, offset, len(data))
        checked(libc.msync(ctypes.c_void_p(self.address), ctypes.c_size_t(self.size), MS_SYNC))

    def close(self):
        checked(libc.munmap(ctypes.c_void_p(self.address), ctypes.c_size_t(self.size)))
        os.close(self.scratch)
