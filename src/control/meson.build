# SPDX-License-Identifier: BSD-2-Clause-Patent
ctl_sources = []
foreach folder : ['common', 'pki', 'hardware', 'config']
  subdir(folder)
endforeach
crypt_dep = cc.find_library('crypt')
ctl_deps = [cli_dep, bio_probe_dep, base_dep, platform_dep, jansson_dep, curl_dep, cyaml_dep, openssl_dep, uuid_dep, m_dep, crypt_dep]
ctl_common_lib = static_library('ctl_common', ctl_sources, include_directories: inc, dependencies: ctl_deps)
ctl_common_dep = declare_dependency(link_with: ctl_common_lib, dependencies: ctl_deps)
# These files need libraries that most programs do not.
ctl_cred_lib = static_library('ctl_cred', 'pki/ctl_cred.c', include_directories: inc,
  dependencies: [base_dep, platform_dep, drpc_dep, security_dep])
ctl_cred_dep = declare_dependency(link_with: ctl_cred_lib, dependencies: [base_dep, platform_dep, drpc_dep, security_dep])
ctl_fabric_lib = static_library('ctl_fabric', 'hardware/ctl_fabric.c', include_directories: inc,
  dependencies: [base_dep, jansson_dep, na_dep])
ctl_fabric_dep = declare_dependency(link_with: ctl_fabric_lib, dependencies: [ctl_common_dep, jansson_dep, na_dep])
if gnutls_dep.found() and microhttpd_dep.found()
  ctl_peer_lib = static_library('ctl_peer', 'common/ctl_admission.c', 'common/ctl_peer.c', include_directories: inc,
    dependencies: [gnutls_dep, microhttpd_dep, ctl_common_dep])
  ctl_peer_dep = declare_dependency(link_with: ctl_peer_lib, dependencies: [gnutls_dep, microhttpd_dep, ctl_common_dep])
endif

foreach program : ['dmg', 'daos', 'agent'] + (has_server ? ['server'] : [])
  if fs.exists(program / 'meson.build') and (program != 'daos' or is_variable('libdaos_dep'))
    subdir(program)
  endif
endforeach

# The programs complete their own lines.
foreach program : ['dmg', 'daos', 'daos_agent'] + (has_server ? ['daos_server'] : [])
  configure_file(output: program + '.completion', configuration: {'PROGRAM': program}, input: 'completion.in')
  install_data(meson.current_build_dir() / program + '.completion', rename: program,
    install_dir: get_option('datadir') / 'bash-completion/completions')
endforeach
