# SPDX-License-Identifier: BSD-2-Clause-Patent
http_dep = microhttpd_dep
if microhttpd_dep.found()
  http_dep = declare_dependency(dependencies: microhttpd_dep,
    link_with: static_library('http', 'http_server.c', include_directories: inc, dependencies: microhttpd_dep))
endif
