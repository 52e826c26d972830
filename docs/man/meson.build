# SPDX-License-Identifier: BSD-2-Clause-Patent
install_man('cart_ctl.1', 'daos.1', 'daos_agent.8', 'daos_perf.1', 'daos_racer.1', 'dfuse.8', 'dmg.8', 'self_test.1')
if has_server
  install_man('daos_console.8', 'daos_engine.8', 'daos_metrics.8', 'daos_quickstart.8', 'daos_server.8', 'ddb.8', 'obj_ctl.1', 'vos_perf.1')
endif
if is_variable('s3_text_dep')
  install_man('daos_s3.8')
endif
