# SPDX-License-Identifier: BSD-2-Clause-Patent
# What each alert of utils/prometheus/daos_alerts.yml says, and when: promtool test rules. RULES is replaced by its path.
rule_files: [RULES]
evaluation_interval: 1m
tests:
- interval: 1m
  input_series:
  - {series: 'engine_pool_vos_space_nvme_used{pool="a",target="0",rank="0"}', values: '86x10'}
  - {series: 'engine_pool_vos_space_nvme_total{pool="a",target="0",rank="0"}', values: '100x10'}
  - {series: 'engine_pool_vos_space_nvme_used{pool="b",target="0",rank="0"}', values: '10x10'}
  - {series: 'engine_pool_vos_space_nvme_total{pool="b",target="0",rank="0"}', values: '100x10'}
  - {series: 'engine_pool_vos_space_scm_used{pool="b",target="0",rank="0"}', values: '97x10'}
  - {series: 'engine_pool_vos_space_scm_total{pool="b",target="0",rank="0"}', values: '100x10'}
  - {series: 'daos_pool_info{pool="b",label="tank"}', values: '1x10'}
  - {series: 'engine_pool_svc_lacking_targets{pool="a",rank="0"}', values: '0x10'}
  - {series: 'engine_pool_svc_lacking_targets{pool="a",rank="1"}', values: '0 0 4x3 0x5'}
  - {series: 'engine_pool_svc_data_lost{pool="b",rank="1"}', values: '0 0 1x8'}
  - {series: 'engine_pool_svc_data_waiting{pool="a",rank="1"}', values: '0 0 1x8'}
  - {series: 'engine_pool_rebuild_failing{pool="a",rank="1"}', values: '1x10'}
  - {series: 'daos_server_engine_up{instance="h",engine="0"}', values: '1 0x9'}
  - {series: 'up{job="daos",instance="h2"}', values: '1 0x9'}
  - {series: 'engine_nvme_faulty{rank="3",device="/dev/sda"}', values: '0 0 1x8'}
  - {series: 'daos_server_certificate_end_timestamp_seconds{instance="h",file="server.crt"}', values: '2592060x10'}
  - {series: 'daos_server_time_seconds{instance="h"}', values: '0+60x10'}
  - {series: 'daos_server_time_seconds{instance="h2"}', values: '3+60x10'}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing"})
    eval_time: 5m
    exp_samples:
    - {labels: '{alertname="DaosPoolNearlyFull"}', value: 2}
    - {labels: '{alertname="DaosTargetNearlyFull"}', value: 1}
    - {labels: '{alertname="DaosRedundancyLost"}', value: 1}
    - {labels: '{alertname="DaosDataLost"}', value: 1}
    - {labels: '{alertname="DaosDataUnavailable"}', value: 1}
    - {labels: '{alertname="DaosRebuildFailing"}', value: 1}
    - {labels: '{alertname="DaosEngineDown"}', value: 1}
    - {labels: '{alertname="DaosServerDown"}', value: 1}
    - {labels: '{alertname="DaosDeviceFaulty"}', value: 1}
    - {labels: '{alertname="DaosCertificateExpires"}', value: 1}
    - {labels: '{alertname="DaosClockOff"}', value: 1}
  alert_rule_test:
  - {alertname: DaosRedundancyLost, eval_time: 1m}
  - {alertname: DaosRedundancyLost, eval_time: 8m}
  - {alertname: DaosCertificateExpires, eval_time: 1m}
  - alertname: DaosTargetNearlyFull
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: critical, pool: b, target: 0, rank: 0}
      exp_annotations:
        summary: 'Target 0 of rank 0 has 97% of its shard of pool tank in use'
        action: 'Writes to the pool are about to fail: delete data, or add ranks'
  - alertname: DaosRedundancyLost
    eval_time: 4m
    exp_alerts:
    - exp_labels: {severity: warning, pool: a}
      exp_annotations:
        summary: 'Pool a is degraded: 4 targets are out of service'
        action: 'dmg pool query POOL shows the state of the rebuild'
  - alertname: DaosClockOff
    eval_time: 5m
    exp_alerts:
    - exp_labels: {severity: warning, instance: h2}
      exp_annotations:
        summary: 'The clock of h2 is 3s off that of Prometheus'
        action: 'Check NTP on both hosts'
- interval: 1m
  input_series:
  - {series: 'up{job="daos",instance="h"}', values: '1x40'}
  - {series: 'daos_health_status{job="daos",instance="h"}', values: '2x15'}
  - {series: 'daos_health_problem{instance="h",problem="pool_full",severity="critical",subject="tank"}', values: '1x15'}
  - {series: 'daos_health_problem{instance="h2",problem="pool_full",severity="critical",subject="tank"}', values: '1x15'}
  alert_rule_test:
  - alertname: DaosProblem
    eval_time: 5m
    exp_alerts:
    - exp_labels: {problem: pool_full, severity: critical, subject: tank}
      exp_annotations:
        summary: 'dmg status reports pool_full for tank'
        action: 'dmg status shows the cause and the commands that correct it'
  - {alertname: DaosHealthUnknown, eval_time: 15m}
  - alertname: DaosHealthUnknown
    eval_time: 35m
    exp_alerts:
    - exp_labels: {job: daos, severity: critical}
      exp_annotations:
        summary: 'No host of the management service reports the health of the system'
        action: 'Run dmg status, and check that Prometheus scrapes the hosts of the system database'
