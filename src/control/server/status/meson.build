# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'status.c',
  'status_calls.c',
  'status_gather.c',
  'status_keys.c',
  'status_local.c',
  'status_ports.c',
  'status_probe.c',
  'status_probe_client.c',
  'status_risk.c',
  'status_rules.c',
  'status_scrub.c',
)
