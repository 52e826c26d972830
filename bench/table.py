#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Print build/bench.jsonl as a table."""
import json, sys

rows = [json.loads(line) for line in open(sys.argv[1])]
width = max([28, *(len(r['name']) for r in rows)])
print(f'\n{"name":{width}} {"ours":>12} {"reference":>12} unit      {"ratio":>6}  goal')
for r in rows:
    print(f'{r["name"]:{width}} {r["ours"]:12.1f} {r["reference"]:12.1f} {r["unit"]:9} {r["ratio"]:6.2f}  {r["goal"] or "-"}')
