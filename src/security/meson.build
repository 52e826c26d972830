# SPDX-License-Identifier: BSD-2-Clause-Patent
security_lib = static_library('daos_security', 'sec_ace.c', 'sec_acl.c', 'sec_acl_text.c', 'sec_policy.c',
  'sec_principal.c', 'sec_sign.c',
  include_directories: inc, pic: true, dependencies: [platform_dep, openssl_dep])
security_dep = declare_dependency(link_with: security_lib, dependencies: [platform_dep, openssl_dep])
