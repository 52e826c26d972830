# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'keys_clients.c',
  'keys_host.c',
  'keys_lead.c',
  'keys_methods.c',
  'ms_trust.c',
)
