# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'server_auto.c',
  'server_cert.c',
  'server_iface.c',
  'server_import.c',
  'server_preflight.c',
  'server_renew.c',
  'server_scan.c',
  'server_setup.c',
  'server_tls.c',
  'server_token.c',
)
