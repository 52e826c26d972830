# SPDX-License-Identifier: BSD-2-Clause-Patent
# /etc/daos/daos_server.yml: one engine on one disk. Keys of public DAOS are accepted; see docs/reference/configuration.md.
name: daos_server
mgmt_svc_replicas: [server1]        # 1, 3 or 5 management service replicas; use the same list on every server
provider: ofi+tcp
fabric_security: signed             # authenticates clients; `encrypted` also encrypts. Both need certs/fabric.key
transport_config:                   # created by: daos_server cert generate
  ca_cert: /etc/daos/certs/daosCA.crt
  cert: /etc/daos/certs/server.crt
  key: /etc/daos/certs/server.key
control_log_file: /var/log/daos_server.log
# telemetry_port: 9191              # metrics for Prometheus, over plain HTTP
# console_port: 8443                # web console: docs/operate/console.md
engines:
- targets: 4                        # execution streams with storage; about one for each core
  nr_xs_helpers: 0
  fabric_iface: eth0
  fabric_iface_port: 31416
  log_mask: ERR
  log_file: /var/log/daos_engine.0.log
  storage:
  - class: ram
    scm_mount: /var/lib/daos/engine0   # a directory for the engine's own small files
  - class: kdev                        # a whole disk or partition; for a file, use `file` and bdev_size
    bdev_list: [/dev/disk/by-id/nvme-eui.0025388b91c2d3e4]   # a stable name; /dev/nvme0n1 can change at a reboot
