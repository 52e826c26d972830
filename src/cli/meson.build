# SPDX-License-Identifier: BSD-2-Clause-Patent
cli_sources = files(
  'cli.c',
  'cli_doc.c',
  'cli_interrupt.c',
  'cli_number.c',
  'cli_text.c',
)
cli_deps = [base_dep, platform_dep, jansson_dep, m_dep]
cli_dep = declare_dependency(dependencies: cli_deps,
  link_with: static_library('cli', cli_sources, include_directories: inc, dependencies: cli_deps))
