# SPDX-License-Identifier: BSD-2-Clause-Patent
ctl_sources += files(
  'ctl_cert.c',
  'ctl_password.c',
  'ctl_pki.c',
  'ctl_servers.c',
  'ctl_token.c',
)
