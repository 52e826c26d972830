# SPDX-License-Identifier: BSD-2-Clause-Patent
ctl_sources += files(
  'ctl_config.c',
  'ctl_generate.c',
  'ctl_yaml.c',
  'ctl_yaml_limits.c',
)
