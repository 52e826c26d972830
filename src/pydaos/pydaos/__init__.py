# SPDX-License-Identifier: BSD-2-Clause-Patent
"""DAOS containers as Python's dictionaries and arrays.

    pydaos.embed('store')                          # a folder as the pool 'local'; a cluster's pools need no such call
    cont = pydaos.DCont('local', 'things')
    pets = cont.dict('pets', {'dog': 'bark'})
    pets['cat'] = 'meow'
    cont['pets']['dog']                            # b'bark', from any process

pydaos.filesystem offers files to pandas and other users of fsspec, as daos://pool/container/path.
pydaos.torch offers them to PyTorch.
"""
import importlib
from typing import Any

from ._array import DArray
from ._client import DaosClient, EmbeddedSystem, embed
from ._dict import DDict
from ._diff import Change, diff, follow
from ._native import PyDError
from .pydaos_core import DCont, DObjNotFound

__all__ = ['Change', 'DArray', 'DCont', 'DDict', 'DObjNotFound', 'DaosClient', 'EmbeddedSystem', 'PyDError', 'diff', 'embed',
           'follow']


def __getattr__(name: str) -> Any:
    """DNdArray is imported on demand, because it needs NumPy."""
    if name != 'DNdArray':
        raise AttributeError(f"module 'pydaos' has no attribute '{name}'")
    return importlib.import_module('._ndarray', __package__).DNdArray
