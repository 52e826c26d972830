/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * Runs with --seal: containers have checksums, and engines flip a bit now and then where no checksum of a block can see it: in what
 * they send to readers and to members that are filled, and with srv_cksum in what they receive. Nothing excuses a failure for that.
 *
 * OpenSSL keeps memory for the whole process, which here belongs to a node that may be killed. So the types are those of ISA-L,
 * and nothing is encrypted. Half of the seeds compress.
 */
#include "sim.h"

#include "base/fault.h"

#define GARBLE_PPM 30000

static bool
engines_verify(void)
{
	return sim.opts.seed % 2 == 0;
}

static bool
compresses(void)
{
	return sim.opts.seal && sim.opts.seed % 4 >= 2;
}

/** The smallest cells are never shorter, so what is compressed would not be coded. */
uint32_t
sim_cell_bytes(void)
{
	return compresses() ? SIM_EC_CELL_BYTES_MAX : SIM_EC_CELL_BYTES_MAX / 2;
}

daos_prop_t *
sim_cont_props(void)
{
	static const uint64_t         types[] = {DAOS_PROP_CO_CSUM_CRC32, DAOS_PROP_CO_CSUM_CRC64, DAOS_PROP_CO_CSUM_CRC16};
	static const uint64_t         chunks[] = {32768, 4096, 1000, 6000, 16384};
	static struct daos_prop_entry entries[4];
	static daos_prop_t            prop = {.dpp_nr = ARRAY_NR(entries), .dpp_entries = entries};

	entries[0] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM, .dpe_val = types[sim.opts.seed % ARRAY_NR(types)]};
	entries[1] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM_CHUNK_SIZE,
					      .dpe_val = chunks[sim.opts.seed % ARRAY_NR(chunks)]};
	entries[2] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_CSUM_SERVER_VERIFY, .dpe_val = engines_verify()};
	entries[3] = (struct daos_prop_entry){.dpe_type = DAOS_PROP_CO_COMPRESS,
					      .dpe_val = compresses() ? DAOS_PROP_CO_COMPRESS_LZ4 : 0};
	return sim.opts.seal ? &prop : NULL;
}

void
sim_seal_garble(struct engine *eng)
{
	struct d_fault_rule rule = {.kind = D_FAULT_KIND_CORRUPT, .arg = 1, .prob_ppm = GARBLE_PPM};

	if (sim.opts.seal || sim.opts.ec_data_nr != 0) /* as if their client had not written them yet */
		d_fault_arm(dss_faults(eng), D_FAULT_OBJ_SUMS, &rule);
	if (!sim.opts.seal)
		return;
	d_fault_arm(dss_faults(eng), D_FAULT_OBJ_FETCH, &rule);
	rule.prob_ppm /= 10; /* a change passes it on each member, and a transaction once for each of its updates */
	if (engines_verify())
		d_fault_arm(dss_faults(eng), D_FAULT_OBJ_UPDATE, &rule);
}
