# SPDX-License-Identifier: BSD-2-Clause-Patent
# /etc/daos/daos_server.yml for this host alone: one engine on loopback, with a file as its disk. Nothing has to be changed.
name: daos_server
mgmt_svc_replicas: [localhost]
provider: ofi+tcp
fabric_security: signed
transport_config:                   # created by: daos_server cert generate
  ca_cert: /etc/daos/certs/daosCA.crt
  cert: /etc/daos/certs/server.crt
  key: /etc/daos/certs/server.key
engines:
- targets: 2
  nr_xs_helpers: 0
  fabric_iface: lo
  fabric_iface_port: 31416
  log_file: /var/log/daos_engine.0.log
  storage:
  - class: ram
    scm_mount: /var/lib/daos/engine0
  - class: file
    bdev_list: [/var/lib/daos/disk0]
    bdev_size: 16                   # GiB
