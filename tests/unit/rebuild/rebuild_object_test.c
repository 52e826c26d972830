/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** The copy of an object whose source cannot read one dkey. The linker drops the rest of the file. */
#include "rebuild/rebuild_object.c" /* NOLINT(bugprone-suspicious-include): the function under test is static */

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#define DKEY_NR    5u
#define DKEY_EPOCH 7u

static struct {
	uint8_t      dkey;
	unsigned     copied_nr;
	int          first_rc, other_rc; /* of the dkeys */
	enum obj_opc failing_list;
	unsigned     listed_nr, unlisted_nr;
	daos_epoch_t unlisted_epoch;
} w;

int
rebuild_list_next(struct rebuild_copy *copy, enum obj_opc opc, uint32_t flags, const daos_key_t *dkey, const daos_key_t *akey,
		  daos_anchor_t *anchor, crt_rpc_t **ret_rpc)
{
	static crt_rpc_t dkeys = {.cr_output = &w}, akeys;

	if (opc == w.failing_list)
		return -DER_IO;
	anchor->da_type = DAOS_ANCHOR_TYPE_EOF;
	*ret_rpc = opc == OBJ_OPC_ENUM_DKEY ? &dkeys : &akeys;
	return 0;
}

bool
rebuild_keys_next(const struct obj_enum_out *out, struct rebuild_keys_at *at, struct rebuild_key *ret_key, int *rc)
{
	static const uint64_t no_punch;

	w.dkey = (uint8_t)at->nr;
	*ret_key = (struct rebuild_key){.key = {&w.dkey, 1, 1}, .newest = DKEY_EPOCH, .punches = &no_punch};
	return at->nr++ < (out != NULL ? DKEY_NR : 1);
}

int
rebuild_akey_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const struct rebuild_key *key,
		  const struct rebuild_punches *above)
{
	if (*(const uint8_t *)dkey->iov_buf == 0)
		return w.first_rc;
	w.copied_nr++;
	return w.other_rc;
}

int
ult_create(struct ult_xs *xs, enum ult_pool pool, ult_fn_t fn, void *arg, size_t stack_bytes, struct ult **ret_ult)
{
	fn(arg);
	return 0;
}

void
ult_mutex_lock(struct ult_mutex *m)
{
}

void
ult_mutex_unlock(struct ult_mutex *m)
{
}

void
ult_cond_broadcast(struct ult_cond *c)
{
}

void
ult_cond_wait(struct ult_cond *c, struct ult_mutex *m)
{
	fail(); /* Each ULT ends within ult_create(). */
}

struct rebuild_rights
rebuild_rights_of(const struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey)
{
	return (struct rebuild_rights){.copies = true};
}

void
rebuild_lost_listed(const struct rebuild_copy *copy, struct rebuild_unlisted *keys, const daos_key_t *key)
{
	w.listed_nr++;
}

int
rebuild_lost_unlisted(struct rebuild_copy *copy, const struct rebuild_unlisted *keys, int rc)
{
	assert_int_equal(keys->dkey != NULL, w.failing_list == OBJ_OPC_ENUM_AKEY);
	w.unlisted_nr++;
	w.unlisted_epoch = keys->newest;
	return rc;
}

int
rebuild_punches_copy(struct rebuild_copy *copy, const struct rebuild_key *of, const daos_key_t *dkey, const daos_key_t *akey)
{
	return 0;
}

int
rebuild_change_copy(struct rebuild_copy *copy, const daos_key_t *dkey, const daos_key_t *akey, daos_epoch_t newest)
{
	return 0;
}

int
rebuild_keys_note(struct rebuild_array *marks, const struct rebuild_key *key)
{
	return -DER_NOSYS;
}

int
rebuild_keys_prune(struct rebuild_copy *copy, const daos_key_t *dkey, struct rebuild_array *marks)
{
	return -DER_NOSYS;
}

void
crt_req_decref(crt_rpc_t *rpc)
{
}

/** Returns the number of other dkeys that were copied. */
static unsigned
copied_after(int first_rc, bool salvages)
{
	struct rebuild_round round = {.salvages = salvages};
	struct rebuild_copy  copy = {.round = &round, .mode = REBUILD_UPDATE};

	w.copied_nr = 0;
	w.first_rc = first_rc;
	assert_int_equal(dkeys_copy(&copy, NULL), first_rc);
	return w.copied_nr;
}

/** Nobody asks for that object again, and its source erases it. */
static void
an_old_copy_supplies_all_readable_dkeys(void **state)
{
	assert_int_equal(copied_after(-DER_IO, true), DKEY_NR - 1);
}

static void
a_copy_that_will_be_repeated_ends_at_once(void **state)
{
	assert_int_equal(copied_after(-DER_AGAIN, true), 0);
	assert_int_equal(copied_after(-DER_IO, false), 0);
}

/** The caller tests its own shard only after IO. It would give the object up for the later error. */
static void
no_other_flaw_of_an_old_copy_hides_a_failed_read(void **state)
{
	struct rebuild_round round = {.salvages = true};

	w.first_rc = -DER_IO;
	w.other_rc = -DER_CSUM;
	assert_int_equal(dkeys_copy(&(struct rebuild_copy){.round = &round, .mode = REBUILD_UPDATE}, NULL), -DER_IO);
	w.other_rc = -DER_NOSPACE;
	assert_int_equal(dkeys_copy(&(struct rebuild_copy){.round = &round, .mode = REBUILD_UPDATE}, NULL), -DER_NOSPACE);
	w.other_rc = 0;
}

/** Without a mark, the next copy would take the source's keys for deleted ones. */
static void
each_unreadable_list_is_marked(void **state)
{
	struct rebuild_round round = {.salvages = true};

	w.listed_nr = 0;
	w.failing_list = OBJ_OPC_ENUM_DKEY;
	assert_int_equal(dkeys_copy(&(struct rebuild_copy){.round = &round, .mode = REBUILD_UPDATE}, NULL), -DER_IO);
	assert_int_equal(w.unlisted_nr, 1);
	assert_int_equal(w.unlisted_epoch, 0);
	w.failing_list = OBJ_OPC_ENUM_AKEY;
	assert_int_equal(dkeys_copy(&(struct rebuild_copy){.round = &round, .mode = REBUILD_UPDATE}, NULL), -DER_IO);
	assert_int_equal(w.unlisted_nr, 1 + DKEY_NR);
	assert_int_equal(w.unlisted_epoch, DKEY_EPOCH);
	assert_int_equal(w.listed_nr, DKEY_NR);
	w.failing_list = OBJ_OPC_FETCH;
}

int
main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_old_copy_supplies_all_readable_dkeys),
		cmocka_unit_test(a_copy_that_will_be_repeated_ends_at_once),
		cmocka_unit_test(no_other_flaw_of_an_old_copy_hides_a_failed_read),
		cmocka_unit_test(each_unreadable_list_is_marked),
	};

	return cmocka_run_group_tests_name("rebuild/object", tests, NULL, NULL);
}
