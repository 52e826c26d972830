# SPDX-License-Identifier: BSD-2-Clause-Patent
# Alert rules for Prometheus: docs/operate/monitoring.md.
groups:
- name: daos
  rules:
  - alert: DaosProblem
    expr: max without (instance) (daos_health_problem) > 0
    for: 1m
    annotations:
      summary: 'dmg status reports {{ $labels.problem }} for {{ $labels.subject }}'
      action: 'dmg status shows the cause and the commands that correct it'
  - alert: DaosHealthUnknown
    expr: count by (job) (up{job="daos"}) unless on (job) daos_health_status
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: 'No host of the management service reports the health of the system'
      action: 'Run dmg status, and check that Prometheus scrapes the hosts of the system database'
  - alert: DaosPoolNearlyFull
    expr: |
      sum by (pool) (engine_pool_vos_space_nvme_used) / sum by (pool) (engine_pool_vos_space_nvme_total) > 0.85
      or sum by (pool) (engine_pool_vos_space_scm_used) / sum by (pool) (engine_pool_vos_space_scm_total) > 0.85
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: 'Pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} is {{ $value | humanizePercentage }} full'
      action: 'Delete data, or add ranks: dmg pool extend POOL --ranks N'
  - alert: DaosTargetNearlyFull
    expr: |
      engine_pool_vos_space_nvme_used / engine_pool_vos_space_nvme_total > 0.95
      or engine_pool_vos_space_scm_used / engine_pool_vos_space_scm_total > 0.95
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'Target {{ $labels.target }} of rank {{ $labels.rank }} has {{ $value | humanizePercentage }} of its shard of pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} in use'
      action: 'Writes to the pool are about to fail: delete data, or add ranks'
  - alert: DaosRedundancyLost
    expr: max by (pool) (engine_pool_svc_lacking_targets) > 0
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: 'Pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} is degraded: {{ $value }} targets are out of service'
      action: 'dmg pool query POOL shows the state of the rebuild'
  - alert: DaosDataLost
    expr: max by (pool) (engine_pool_svc_data_lost) > 0
    labels: {severity: critical}
    annotations:
      summary: 'Pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} may have lost data'
      action: 'Follow docs/operate/data-loss.md; daos container list-damaged shows the affected files'
  - alert: DaosDataUnavailable
    expr: max by (pool) (engine_pool_svc_data_waiting) > 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'Pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} has data that waits for excluded ranks'
      action: 'Restart the ranks that dmg pool query POOL names, and do not format them'
  - alert: DaosRebuildFailing
    expr: max by (pool) (engine_pool_rebuild_failing) > 0
    for: 5m
    labels: {severity: critical}
    annotations:
      summary: 'Pool {{ with query (printf "daos_pool_info{pool=%q}" $labels.pool) }}{{ . | first | label "label" }}{{ else }}{{ $labels.pool }}{{ end }} cannot finish its rebuild'
      action: 'dmg pool query POOL shows the error and the rank'
  - alert: DaosDataDamaged
    expr: engine_pool_scrubber_damaged > 0
    for: 10m
    labels: {severity: critical}
    annotations:
      summary: 'Target {{ $labels.target }} of rank {{ $labels.rank }} has {{ $value }} corrupt blocks that could not be repaired from a replica'
      action: 'Restart or reintegrate offline ranks; the engine log names the affected objects'
  - alert: DaosEngineDown
    expr: daos_server_engine_up == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'Engine {{ $labels.engine }} of {{ $labels.instance }} is down'
      action: 'dmg status shows the reason'
  - alert: DaosServerDown
    expr: up{job="daos"} == 0
    for: 1m
    labels: {severity: critical}
    annotations:
      summary: 'daos_server does not respond at {{ $labels.instance }}'
      action: 'Check that the host is up and that daos_server is running'
  - alert: DaosDeviceFaulty
    expr: engine_nvme_faulty == 1
    labels: {severity: critical}
    annotations:
      summary: 'Device {{ $labels.device }} of rank {{ $labels.rank }} has failed'
      action: 'Replace it: docs/operate/disks.md, "When a disk fails"'
  - alert: DaosCertificateExpires
    expr: daos_server_certificate_end_timestamp_seconds - time() < 30 * 86400
    labels: {severity: warning}
    annotations:
      summary: 'Certificate {{ $labels.file }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
      action: 'Run daos_server cert renew on the host that has daosCA.key'
  - alert: DaosClockOff
    expr: abs(daos_server_time_seconds - timestamp(daos_server_time_seconds)) > 1
    for: 1m
    labels: {severity: warning}
    annotations:
      summary: 'The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off that of Prometheus'
      action: 'Check NTP on both hosts'
