# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'server_check.c',
  'server_check_fix.c',
  'server_check_host.c',
  'server_check_scan.c',
)
