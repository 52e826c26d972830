#!/bin/sh
# SPDX-License-Identifier: BSD-2-Clause-Patent
# Each public header compiles alone, with warnings as errors. Programs of users may be as old as C11 or C++11.
# usage: client_headers_test.sh INCLUDE_DIR CC [CXX]
dir=$1 cc=$2 cxx=$3
passed=0 failed=0

try() { # language compiler options headers
	if printf '#include <%s>\n' $4 | $2 $3 -Wall -Wextra -Werror -I"$dir" -fsyntax-only -x "$1" -; then
		passed=$((passed + 1))
	else
		echo "<$4> does not compile as $1"
		failed=$((failed + 1))
	fi
}

headers=$(cd "$dir" && find . -name '*.h' | sed 's|^\./||' | sort)
for header in $headers "$headers"; do # each, and all at once
	try c "$cc" "-std=gnu11 -Wno-missing-field-initializers -Wno-unused-function" "$header"
	[ -z "$cxx" ] || try c++ "$cxx" "-std=c++11 -Wno-unused-function" "$header"
done
# A program may have functions of its own called open(), creat() and so on.
if printf '#include <daos.h>\n#include <daos_fs_sys.h>\n%s\n' 'static inline void open(void **state) { (void)state; }' |
	$cc -std=gnu11 -Wall -Werror -I"$dir" -fsyntax-only -x c -; then
	passed=$((passed + 1))
else
	echo "the headers bring fcntl.h"
	failed=$((failed + 1))
fi
# <daos_fs.h> alone has the flags of <fcntl.h>, with the same values, and both headers can be included in either order.
flags=$(sed -n 's/^#define \(O_[A-Z]*\|[RWXF]_OK\) .*/\1/p' "$dir/daos_fs_flags.h" | sort -u)
if {
	echo '#include <daos_fs.h>'
	for flag in $flags; do echo "enum { OURS_$flag = $flag };"; done
	for flag in $flags; do echo "#undef $flag"; done
	echo '#include <fcntl.h>'
	for flag in $flags O_RDWR O_CREAT O_NOFOLLOW; do echo "_Static_assert(OURS_$flag == $flag, \"$flag\");"; done
} | $cc -std=gnu11 -D_GNU_SOURCE -Wall -Werror -I"$dir" -fsyntax-only -x c -; then
	passed=$((passed + 1))
else
	echo "the flags of <daos_fs.h> are not those of <fcntl.h>"
	failed=$((failed + 1))
fi
try c "$cc" "-std=gnu11 -D_GNU_SOURCE" "daos_fs.h fcntl.h unistd.h"
try c "$cc" "-std=gnu11 -D_GNU_SOURCE" "fcntl.h unistd.h daos_fs.h"
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
