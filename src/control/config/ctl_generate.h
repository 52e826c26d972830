/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** daos_server.yml for hosts that are alike, from what they have. */
#pragma once

#include <jansson.h>
#include <stdint.h>

#include "cli/cli.h"

struct ctl_generate {
	const char *replicas;     /**< "host1,host2" for mgmt_svc_replicas */
	const char *net_class;    /**< "ethernet", "infiniband"; NULL: the fastest that all have */
	const char *provider;     /**< NULL: what suits the interfaces */
	const char *metadata;     /**< control_metadata.path; NULL: none */
	const char *fabric_ports; /**< "31416,32416", one for each engine; NULL: from 31416 on */
	uint32_t    engine_nr;    /**< 0: one for each NUMA node that has an interface */
	bool        ram_only;     /**< no devices: everything is in memory */
};

/**
 * @param hosts     {name: {"hardware": ctl_hardware_scan(), "interfaces": ctl_fabric_interfaces()}}
 * @param ret_config  the file's content, taken by the caller
 * @param errors      what the hosts lack
 * Errors: INVAL
 */
int ctl_generate(const struct ctl_generate *g, const json_t *hosts, json_t **ret_config, char *errors, size_t errors_bytes)
	__attribute__((warn_unused_result));

/** Options of the commands that generate, and what they say. An exit code. */
extern const struct cli_opt ctl_generate_opts[];
int ctl_generate_parse(struct cli *cli, struct ctl_generate *ret_g);
/** Generate and print; @hosts is taken. An exit code. */
int ctl_generate_print(struct cli *cli, const struct ctl_generate *g, json_t *hosts);
