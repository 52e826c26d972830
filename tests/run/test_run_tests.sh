#!/bin/bash
# SPDX-License-Identifier: BSD-2-Clause-Patent
# test_run_tests.sh BIN: the names in BIN run the tests they stand for, and say whether these passed.
set -euo pipefail
bin=$1
out=$("$bin/vos_tests" -p 2>&1)
grep -q 'OK.*pools_and_containers_by_name' <<<"$out"
! grep -q 'small_things_are_cheap' <<<"$out"
grep -q 'PASSED.*test' <<<"$("$bin/eq_test" 2>&1)"
rc=0
out=$("$bin/vos_tests" --no-such 2>&1) || rc=$?
[ $rc = 2 ] && grep -q 'vos_tests -p' <<<"$out"
"$bin/daos_test" --help | grep libdaos >/dev/null
