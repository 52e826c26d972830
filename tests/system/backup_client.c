/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * A client for the tests of backups.
 *
 *     backup_client change POOL CONT CLASS SEED    makes random updates and punches in a few objects of that class
 *     backup_client print POOL CONT CLASS          prints a hash of each of their values
 */
#include <daos.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OBJECT_NR  3
#define DKEY_NR    3
#define AKEY_NR    3 /* the first one has a single value */
#define SPAN       300000
#define MUST(call) must_succeed(call, #call)

static daos_handle_t poh, coh, objects[OBJECT_NR];
static unsigned char buf[3 * SPAN];

static void
must_succeed(int rc, const char *call)
{
	if (rc == 0)
		return;
	fprintf(stderr, "%s: %d\n", call, rc);
	exit(1);
}

struct value {
	daos_handle_t oh;
	char          names[2];
	d_iov_t       dkey, iov;
	daos_recx_t   recx;
	daos_iod_t    iod;
	d_sg_list_t   sgl;
};

/** Describes the whole value number @n, and finds the size of its records. */
static void
value_find(struct value *v, long n)
{
	*v = (struct value){.oh = objects[n / AKEY_NR / DKEY_NR], .recx.rx_nr = SPAN, .sgl = {.sg_nr = 1, .sg_iovs = &v->iov}};
	v->names[0] = (char)('a' + n / AKEY_NR % DKEY_NR);
	v->names[1] = (char)('a' + n % AKEY_NR);
	v->iod = (daos_iod_t){.iod_type = DAOS_IOD_SINGLE, .iod_nr = 1};
	if (n % AKEY_NR != 0)
		v->iod = (daos_iod_t){.iod_type = DAOS_IOD_ARRAY, .iod_nr = 1, .iod_recxs = &v->recx};
	d_iov_set(&v->dkey, &v->names[0], 1);
	d_iov_set(&v->iod.iod_name, &v->names[1], 1);
	MUST(daos_obj_fetch(v->oh, DAOS_TX_NONE, 0, &v->dkey, 1, &v->iod, NULL, NULL, NULL));
}

static void
update_value(struct value *v, bool punches)
{
	v->recx.rx_idx = random() % SPAN;
	v->recx.rx_nr = 1 + random() % (SPAN - v->recx.rx_idx) / (random() % 2 ? 1 : 1000);
	if (v->iod.iod_type == DAOS_IOD_SINGLE)
		v->iod.iod_size = v->recx.rx_nr;
	else if (punches)
		v->iod.iod_size = 0;
	else if (v->iod.iod_size == 0)
		v->iod.iod_size = 1 + random() % 2;
	d_iov_set(&v->iov, buf + random() % SPAN, v->iod.iod_size * (v->iod.iod_recxs != NULL ? v->recx.rx_nr : 1));
	MUST(daos_obj_update(v->oh, DAOS_TX_NONE, 0, &v->dkey, 1, &v->iod, &v->sgl, NULL));
}

static void
change_values(unsigned seed)
{
	srandom(seed);
	for (size_t i = 0; i < sizeof(buf); i++)
		buf[i] = (unsigned char)random();
	for (int i = 0; i < 80; i++) {
		struct value v;
		long         choice = random() % 100;

		value_find(&v, random() % (OBJECT_NR * DKEY_NR * AKEY_NR));
		if (choice < 1)
			MUST(daos_obj_punch(v.oh, DAOS_TX_NONE, 0, NULL));
		else if (choice < 4)
			MUST(daos_obj_punch_dkeys(v.oh, DAOS_TX_NONE, 0, 1, &v.dkey, NULL));
		else if (choice < 12)
			MUST(daos_obj_punch_akeys(v.oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod.iod_name, NULL));
		else
			update_value(&v, choice < 35);
	}
}

/** A fetch leaves holes as they are, so they differ from zeros. */
static void
print_values(void)
{
	for (int n = 0; n < OBJECT_NR * DKEY_NR * AKEY_NR; n++) {
		unsigned long hash = 0;
		struct value  v;

		value_find(&v, n);
		memset(buf, 0xa5, sizeof(buf));
		d_iov_set(&v.iov, buf, sizeof(buf));
		if (v.iod.iod_size != 0)
			MUST(daos_obj_fetch(v.oh, DAOS_TX_NONE, 0, &v.dkey, 1, &v.iod, &v.sgl, NULL, NULL));
		for (size_t i = 0; i < sizeof(buf); i++)
			hash = hash * 31 + buf[i];
		printf("%d %lx\n", n, hash);
	}
}

static void
use_objects(const char *class, const char *seed)
{
	for (int i = 0; i < OBJECT_NR; i++) {
		daos_obj_id_t oid = {.lo = 1000000 + i};

		MUST(daos_obj_generate_oid(coh, &oid, DAOS_OT_MULTI_HASHED, daos_oclass_name2id(class), 0, 0));
		MUST(daos_obj_open(coh, oid, seed != NULL ? DAOS_OO_RW : DAOS_OO_RO, &objects[i], NULL));
	}
	if (seed != NULL)
		change_values((unsigned)strtoul(seed, NULL, 10));
	else
		print_values();
	for (int i = 0; i < OBJECT_NR; i++)
		MUST(daos_obj_close(objects[i], NULL));
}

/** Reads go through a shared handle, as in the processes of a parallel job. */
static void
print_through_shared_handle(const char *oclass)
{
	daos_handle_t opened = coh;
	d_iov_t       global = {.iov_buf = buf, .iov_buf_len = sizeof(buf)};

	MUST(daos_cont_local2global(opened, &global));
	MUST(daos_cont_global2local(poh, global, &coh));
	use_objects(oclass, NULL);
	MUST(daos_cont_close(coh, NULL));
	coh = opened;
}

int
main(int argc, char **argv)
{
	if (argc < 5)
		return 2;
	MUST(daos_init());
	MUST(daos_pool_connect(argv[2], NULL, DAOS_PC_RW, &poh, NULL, NULL));
	MUST(daos_cont_open(poh, argv[3], strcmp(argv[1], "print") == 0 ? DAOS_COO_RO : DAOS_COO_RW, &coh, NULL, NULL));
	if (argv[5] == NULL)
		print_through_shared_handle(argv[4]);
	else
		use_objects(argv[4], argv[5]);
	MUST(daos_cont_close(coh, NULL));
	MUST(daos_pool_disconnect(poh, NULL));
	MUST(daos_fini());
	return 0;
}
