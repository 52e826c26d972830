# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Lets `python3 tests/system/long_life` find this package, and the modules beside it."""
import pathlib, sys

sys.path[0] = str(pathlib.Path(__file__).resolve().parent.parent)
from long_life.main import main

sys.exit(main())
