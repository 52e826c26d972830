# SPDX-License-Identifier: BSD-2-Clause-Patent
ctl_sources += files(
  'ctl_devices.c',
  'ctl_disk_name.c',
  'ctl_hardware.c',
  'ctl_nvme.c',
  'ctl_sysfs.c',
)
