# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The C libraries beside this file, as ctypes sees them. src/pydaos/pydaos_native.h and pydaos_files.h describe their functions."""
from __future__ import annotations

import ctypes
import functools
import os
import pathlib
from ctypes import POINTER, c_char_p, c_int, c_int64, c_uint32, c_uint64, c_void_p
from typing import Any

INVAL, EXIST, NONEXIST, ALREADY, BUSY, KEY2BIG = -1003, -1004, -1005, -1008, -1012, -2012
CLUSTER_LIBRARY, EMBEDDED_LIBRARY = 'libpydaos.so', 'libpydaos_embed.so'


class Cont(ctypes.Structure):
    _fields_ = [('poh', c_uint64), ('coh', c_uint64), ('names', c_uint64), ('names_oid', c_uint64 * 2), ('pin', c_uint64)]


class NativeMoment(ctypes.Structure):
    _fields_ = [('epoch', c_uint64), ('time', c_uint64), ('kind', c_uint32), ('padding', c_uint32), ('name', ctypes.c_char * 128),
                ('message', ctypes.c_char * 512)]


class Anchor(ctypes.Structure):
    _fields_ = [('bytes', c_uint64 * 16)]


class NativeAppend(ctypes.Structure):
    _fields_ = [('row_cells', c_uint64), ('patience_s', c_uint64), ('mark', c_uint64), ('first', c_uint64), ('end', c_uint64)]


class NativeStat(ctypes.Structure):
    _fields_ = [('size', c_uint64), ('ino', c_uint64), ('mtime', c_int64), ('mtime_ns', c_int64), ('mode', c_uint32),
                ('uid', c_uint32), ('gid', c_uint32), ('name_bytes', c_uint32)]


class NativeXattr(ctypes.Structure):
    _fields_ = [('name', c_char_p), ('value', c_void_p), ('size', ctypes.c_size_t)]


class NativeAttrs(ctypes.Structure):
    _fields_ = [('st', NativeStat), ('xattrs', POINTER(NativeXattr)), ('xattr_nr', c_uint32)]


class NativeNewFile(ctypes.Structure):
    _fields_ = [('oclass', c_char_p), ('chunk_size', c_uint64), ('mode', c_uint32), ('umask', c_uint32), ('is_exclusive', c_uint32),
                ('imposes_mode', c_uint32)]


_ptr, _str, _u64, _u32 = c_void_p, c_char_p, c_uint64, c_uint32
_ARGUMENTS: dict[str, tuple[Any, ...]] = {
    'stop': (),
    'cont_open': (_str, _str, c_int, POINTER(Cont)),
    'cont_open_path': (_str, POINTER(Cont)),
    'cont_close': (POINTER(Cont),),
    'make': (POINTER(Cont), _str, _str, _ptr, _u64),
    'unmake': (POINTER(Cont), _str, _ptr),
    'keep_history': (POINTER(Cont), _u64),
    'moment': (POINTER(Cont), _str, POINTER(NativeMoment)),
    'past_open': (POINTER(Cont), _u64, POINTER(Cont)),
    'past_close': (POINTER(Cont),),
    'undo': (POINTER(Cont), _u64, _ptr, _str, POINTER(NativeMoment)),
    'rollback': (POINTER(Cont), _u64),
    'dict_open': (POINTER(Cont), _ptr, POINTER(_u64)),
    'dict_close': (_u64,),
    'dict_put': (_u64, _u64, _ptr, _ptr, _ptr),
    'dict_get': (_u64, _u64, _ptr, _u64, _ptr, _ptr),
    'dict_list': (_u64, POINTER(Anchor), POINTER(_u32), _ptr, _ptr, _u64, POINTER(c_int)),
    'free': (_u64, _ptr),
    'array_open': (POINTER(Cont), _ptr, POINTER(_u64)),
    'array_close': (_u64,),
    'array_size': (_u64, POINTER(_u64)),
    'array_resize': (_u64, _u64, _u64),
    'array_grow': (_u64, POINTER(NativeAppend), _ptr, _u64),
    'array_take_back': (_u64, POINTER(NativeAppend)),
    'array_read': (_u64, _u64, _ptr, _ptr, _u64),
    'array_write': (_u64, _u64, _ptr, _ptr, _u64),
    'pool_list': (_str, POINTER(_ptr), POINTER(_u64)),
    'fs_connect': (_str, _str, c_int, POINTER(_ptr)),
    'fs_disconnect': (_ptr,),
    'fs_describe': (_ptr, _ptr, POINTER(_u64)),
    'fs_attach': (_ptr, _u64, c_int, POINTER(_ptr)),
    'fs_parts': (_ptr, _str, POINTER(_u32)),
    'fs_list': (_ptr, _str, _u32, POINTER(_ptr), POINTER(_u64)),
    'fs_stat': (_ptr, _str, c_int, POINTER(NativeStat)),
    'fs_get_attrs': (_ptr, _str, POINTER(NativeAttrs)),
    'fs_set_attrs': (_ptr, _str, POINTER(NativeAttrs)),
    'attrs_fini': (POINTER(NativeAttrs),),
    'fs_mkdir': (_ptr, _str, _u32),
    'fs_rename': (_ptr, _str, _str),
    'fs_remove': (_ptr, _str, c_int),
    'fs_remove_if': (_ptr, _str, _u64, POINTER(NativeStat)),
    'fs_rmdir': (_ptr, _str),
    'fs_moment': (_ptr, _str, POINTER(NativeMoment)),
    'fs_stalled': (_ptr, POINTER(_ptr), POINTER(_u64)),
    'diff_open': (_ptr, _u64, c_int, POINTER(_ptr)),
    'diff_next': (_ptr, _u64, POINTER(_ptr), POINTER(_u64)),
    'diff_close': (_ptr,),
    'file_open': (_ptr, _str, POINTER(_ptr), POINTER(NativeStat)),
    'file_open_to_append': (_ptr, _str, _u32, POINTER(_ptr), POINTER(NativeStat)),
    'file_create': (_ptr, _str, POINTER(NativeNewFile), POINTER(_ptr), POINTER(NativeStat)),
    'file_publish': (_ptr, POINTER(NativeAttrs)),
    'file_close': (_ptr,),
    'file_read': (_ptr, _u64, _ptr, _u64),
    'file_write': (_ptr, _u64, _ptr, _u64),
    'file_append': (_ptr, _ptr, _u64),
}


@functools.cache
def load(name: str) -> ctypes.CDLL:
    """Loads CLUSTER_LIBRARY or EMBEDDED_LIBRARY."""
    path = pathlib.Path(__file__).with_name(name)
    if not path.exists():
        raise ImportError(f'{path} is missing: install pydaos with pip or make. Embedded systems need a build that includes the server')
    lib = ctypes.CDLL(str(path))
    for function, arguments in _ARGUMENTS.items():
        getattr(lib, 'pydaos_' + function).argtypes = arguments
    if name == EMBEDDED_LIBRARY:
        lib.pydaos_start_embedded.argtypes = (_str, _str, _u64, _u32, _u32)
    else:
        lib.pydaos_error_name.restype = lib.pydaos_error_text.restype = _str
    return lib


class PyDError(Exception):
    """An operation failed. `rc` is the -DER_* number, or a positive errno."""

    def __init__(self, message: str, rc: int) -> None:
        self.rc, self._what = rc, message
        if rc > 0:
            why = os.strerror(rc)
        else:
            lib = load(CLUSTER_LIBRARY)
            why = f'{lib.pydaos_error_name(rc).decode()}: {lib.pydaos_error_text(rc).decode()}'
        self.message = f'{message}: {why}'
        super().__init__(self.message)

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self._what, self.rc)


def check(message: str, rc: int) -> None:
    if rc != 0:
        raise PyDError(message, rc)


def text(value: str | bytes) -> bytes:
    """A name or key as the library takes it."""
    data = value.encode('utf-8', 'surrogateescape') if isinstance(value, str) else value
    if not isinstance(data, bytes):
        raise TypeError(f'a name or key must be a string or bytes, not {type(value).__name__}')
    if b'\0' in data:
        raise ValueError('a name or key must not contain a NUL character')
    return data


def decode(name: bytes) -> str:
    return name.decode('utf-8', 'surrogateescape')


# ctypes cannot take the address of a read-only buffer, nor create bytes for C to fill. Python's own C interface can.
_PyBuffer = c_void_p * 16  # has room for a Py_buffer, whose first member is the address
_get_buffer = ctypes.PYFUNCTYPE(c_int, ctypes.py_object, _ptr, c_int)(('PyObject_GetBuffer', ctypes.pythonapi))
_release_buffer = ctypes.PYFUNCTYPE(None, _ptr)(('PyBuffer_Release', ctypes.pythonapi))
_new_bytes = ctypes.PYFUNCTYPE(ctypes.py_object, _ptr, ctypes.c_ssize_t)(('PyBytes_FromStringAndSize', ctypes.pythonapi))


def address(view: memoryview) -> int | None:
    """The address of a contiguous buffer. It is valid as long as the caller keeps `view`."""
    buffer = _PyBuffer()
    _get_buffer(view, buffer, 0)
    start: int | None = buffer[0]
    _release_buffer(buffer)
    return start


def unfilled_bytes(size: int) -> bytes:
    """New bytes, which the caller must fill before anybody else sees them."""
    data: bytes = _new_bytes(None, size)
    return data
