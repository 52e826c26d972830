# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Builds the C libraries of the Python package for pip. pyproject.toml describes the package.

PYDAOS_BUILD names a build directory of meson to use, so that a wheel can be made without compiling everything again."""
import os
import pathlib
import re
import shutil
import subprocess
import sysconfig
import tempfile

from setuptools import setup  # type: ignore[import]
from setuptools.command.build_py import build_py  # type: ignore[import]

TOP = pathlib.Path(__file__).resolve().parent
LIBRARIES = ('src/pydaos/libpydaos.so', 'src/pydaos/libpydaos_embed.so')
ADVICE = 'pydaos needs the packages that DAOS is built with. On Debian or Ubuntu, run scripts/deps of the checkout, and try again.'


def run_or_explain(*command: str | pathlib.Path) -> None:
    if shutil.which(command[0]) is None:
        raise SystemExit(f'{command[0]} is not installed. {ADVICE}')
    if subprocess.run(command).returncode != 0:
        raise SystemExit(f'{command[0]} failed (see above). {ADVICE}')


class BuildWithLibraries(build_py):  # type: ignore[misc]
    def run(self) -> None:
        if getattr(self, 'editable_mode', False):
            raise SystemExit('pydaos cannot be installed as editable. Run make programs, and set PYTHONPATH=build/python instead.')
        super().run()
        with tempfile.TemporaryDirectory() as scratch:
            build = pathlib.Path(os.environ.get('PYDAOS_BUILD', scratch)).resolve()
            if not (build / 'build.ninja').exists():
                os.environ.setdefault('CC', subprocess.check_output(['sh', TOP / 'scripts/compiler'], text=True).strip())
                run_or_explain('meson', 'setup', '-Dtests=false', '-Dwerror=false', build, TOP)
            run_or_explain('ninja', '-C', build, *LIBRARIES)
            for library in LIBRARIES:
                shutil.copy(build / library, pathlib.Path(self.build_lib) / 'pydaos')


def version() -> str:
    return str(re.findall(r"\bversion: '([^']+)'", (TOP / 'meson.build').read_text())[0])


# The libraries are called through ctypes, so one wheel serves all versions of Python on a kind of processor.
# setuptools keeps its files out of build/, which is meson's, and out of the sources.
with tempfile.TemporaryDirectory() as work:
    setup(version=version(), cmdclass={'build_py': BuildWithLibraries},
          options={'bdist_wheel': {'plat_name': sysconfig.get_platform()}, 'build': {'build_base': work}})
