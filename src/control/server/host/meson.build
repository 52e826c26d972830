# SPDX-License-Identifier: BSD-2-Clause-Patent
server_sources += files(
  'server_console.c',
  'server_disk.c',
  'server_disk_model.c',
  'server_engine.c',
  'server_fault.c',
  'server_host.c',
  'server_host_cmd.c',
  'server_hung.c',
  'server_metrics.c',
  'server_network.c',
  'server_notes.c',
  'server_prom.c',
  'server_storage.c',
  'server_storage_cmd.c',
  'server_upcall.c',
)
