# SPDX-License-Identifier: BSD-2-Clause-Patent
# Under a prefix that systemd does not look in, `systemctl link` makes the units known.
unit_paths = {'BINDIR': get_option('prefix') / get_option('bindir')}
units = {'daos_agent.service': 'system', 'dfuse@.service': 'user'}
configs = ['config/daos_agent.yml', 'config/daos_control.yml']
if has_server
  units += {'daos_server.service': 'system'}
  configs += ['config/daos_server.yml', 'config/daos_server_local.yml']
  install_data('daos_quickstart', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
  install_data('prometheus/daos_alerts.yml', 'prometheus/daos_dashboard.json', install_dir: get_option('datadir') / 'daos')
endif
if is_variable('s3_text_dep')
  units += {'daos_s3@.service': 'system'}
  install_data('systemd/daos-s3.conf', install_dir: get_option('prefix') / 'lib/sysusers.d')
endif
foreach unit, kind : units
  configure_file(input: 'systemd' / unit + '.in', output: unit, configuration: unit_paths,
    install_dir: get_option('prefix') / 'lib/systemd' / kind)
endforeach
install_data(configs, install_dir: get_option('datadir') / 'doc/daos/examples')
