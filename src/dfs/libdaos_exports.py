#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What libdaos.so shows: the functions and variables that the public headers declare, those of UNDECLARED, and no others.

usage: libdaos_exports.py map   INCLUDE_DIR OUTPUT DEPFILE CC...   the linker's version script
       libdaos_exports.py check INCLUDE_DIR LIBRARY CC...          compare a library with the headers
"""
import pathlib
import re
import subprocess
import sys

# Public DAOS exports these for bindings, and src/client/client_abi.c defines them.
UNDECLARED = {'daos_pool_connect', 'daos_cont_create', 'daos_cont_open', 'daos_cont_destroy', 'daos_obj_generate_oid',
              'daos_version_get', 'daos_tx_local2global', 'daos_tx_global2local'}
MARKER = re.compile(r'# \d+ "([^"]*)"')
ATTRIBUTE = re.compile(r'__(?:attribute|asm)__\s*\(\((?:[^()]|\([^()]*\))*\)\)')
NAME = re.compile(r'(\w+)\s*\(')
VARIABLE = re.compile(r'^\s*extern\b[^(]*?(?:\(\*)?(\w+)\s*(?:\)|$)')  # also a pointer to a function
SYMBOL = re.compile(r'__asm__\s*\(\s*"(\w+)"\s*\)')  # the linker's name where it differs


def headers_of(include: pathlib.Path) -> list[pathlib.Path]:
    return sorted(include.rglob('*.h'))


def own_text(include: pathlib.Path, cc: list[str]) -> str:
    """The headers after the preprocessor, without what they include from elsewhere."""
    source = ''.join(f'#include "{h}"\n' for h in headers_of(include))
    run = subprocess.run([*cc, '-E', '-D_GNU_SOURCE', f'-I{include}', '-x', 'c', '-'],
                         input=source, capture_output=True, text=True, check=True)
    kept, own = [], False
    for line in run.stdout.splitlines():
        marker = MARKER.match(line)
        if marker:
            own = include in pathlib.Path(marker[1]).parents
        elif own:
            kept.append(line)
    return '\n'.join(kept)


def statements(text: str) -> list[str]:
    """At the top level; braces and what is in them are left out."""
    found, depth, begin = [], 0, ''
    for part in re.split(r'([{};])', text):
        if part == '{':
            depth += 1
        elif part == '}':
            depth -= 1
            if depth == 0 and '(' in begin:  # the end of a function's body
                begin = ''
        elif part == ';' and depth == 0:
            found.append(begin)
            begin = ''
        elif part != ';' and depth == 0:
            begin += part
    return found


def declared(include: pathlib.Path, cc: list[str]) -> set[str]:
    names = set()
    for text in statements(ATTRIBUTE.sub('', own_text(include, cc))):
        name = SYMBOL.search(text) or VARIABLE.search(text) or NAME.search(text)
        if name and not re.match(r'\s*(typedef|static|_Static_assert)\b', text):
            names.add(name[1])
    return names


def write_map(include: pathlib.Path, output: str, depfile: str, cc: list[str]) -> int:
    names = ''.join(f'\t{n};\n' for n in sorted(declared(include, cc) | UNDECLARED))
    pathlib.Path(output).write_text(f'{{\nglobal:\n{names}local:\n\t*;\n}};\n')
    needs = [include, *headers_of(include)]  # the directory changes with a new header
    pathlib.Path(depfile).write_text(f'{output}: {" ".join(map(str, needs))}\n')
    return 0


def symbols(options: str, library: str) -> list[list[str]]:
    run = subprocess.run(['readelf', '-W', *options.split(), library], capture_output=True, text=True, check=True)
    return [line.split() for line in run.stdout.splitlines()]


def check(include: pathlib.Path, library: str, cc: list[str]) -> int:
    public = {n for n in declared(include, cc) if 'embed' in pathlib.Path(library).name or not n.startswith('daos_embed_')}
    public |= UNDECLARED
    shown = {f[7].split('@')[0] for f in symbols('--dyn-syms', library)
             if len(f) > 7 and f[4] in ('GLOBAL', 'WEAK') and f[6] != 'UND'}
    through_plt = {f[4].split('@')[0] for f in symbols('-r', library) if len(f) > 4 and 'JUMP_SLO' in f[2]}
    faults = [(shown - public, 'shown, but in no public header'),
              (public - shown, 'in a public header, but not in the library'),
              (shown & through_plt, 'the library calls its own, but a program could replace it')]
    for names, what in faults:
        for name in sorted(names):
            print(f'{name}: {what}')
    print(f'{len(public)} public functions')
    return 1 if not public or any(names for names, _ in faults) else 0


def main() -> int:
    include = pathlib.Path(sys.argv[2]).resolve()
    if sys.argv[1] == 'map':
        return write_map(include, sys.argv[3], sys.argv[4], sys.argv[5:])
    return check(include, sys.argv[3], sys.argv[4:])


if __name__ == '__main__':
    sys.exit(main())
