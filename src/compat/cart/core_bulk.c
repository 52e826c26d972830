/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#define D_LOGFAC LOG_FAC_CART
#include <stdlib.h>
#include <string.h>
#include "cart/crt_internal.h"
#include "compat/cart/core.h"

static_assert((int)CORE_BULK_RW == (int)CRT_BULK_RW && (int)CORE_BULK_WO == (int)CRT_BULK_WO, "the same permissions");

int
core_bulk_create(struct crt_ctx *ctx, const d_sg_list_t *sgl, int perm, struct crt_bulk **ret_bulk)
{
	return crt_bulk_create(ctx, sgl, (enum crt_bulk_perm)perm, ret_bulk);
}

void
core_bulk_free(struct crt_bulk *bulk, void *memory)
{
	if (memory == NULL) {
		crt_bulk_free(bulk);
		return;
	}
	d_arena_fini(memory);
	free(memory);
}

uint64_t
core_bulk_len(struct crt_bulk *bulk)
{
	return crt_bulk_len(bulk);
}

uint32_t
core_bulk_seg_nr(const struct crt_bulk *bulk)
{
	return bulk->seg_nr;
}

int
core_bulk_bind(struct crt_bulk *bulk)
{
	return crt_bulk_bind(bulk);
}

size_t
core_bulk_pack(struct crt_bulk *bulk, void *buf, size_t room)
{
	struct crt_proc p = {.op = CRT_PROC_MEASURE};
	size_t          bytes;
	int             rc = crt_proc_crt_bulk_t(&p, &bulk);

	D_ASSERT(rc == 0); /* Encoding plain numbers cannot fail. */
	bytes = p.bytes;
	if (bytes > room)
		return bytes;
	p = (struct crt_proc){.op = CRT_PROC_ENCODE, .cur = buf, .end = (char *)buf + bytes};
	rc = crt_proc_crt_bulk_t(&p, &bulk);
	D_ASSERT(rc == 0);
	return bytes;
}

/** Copies the name of a handle's owner, because the handle may outlive the message that contains the name. */
static int
name_keep(struct crt_bulk *bulk, struct d_arena *arena)
{
	if (bulk == NULL || bulk->name == NULL)
		return 0;
	bulk->name = d_arena_memdup(arena, bulk->name, bulk->name_bytes);
	return bulk->name == NULL ? -DER_NOMEM : 0;
}

ssize_t
core_bulk_unpack(const void *buf, size_t bytes, struct crt_bulk **ret_bulk, void **ret_memory)
{
	struct d_arena *arena = malloc(sizeof(*arena));
	struct crt_proc p = {.op = CRT_PROC_DECODE, .cur = (char *)buf, .end = (char *)buf + bytes, .arena = arena};
	int             rc;

	if (arena == NULL)
		return -DER_NOMEM;
	d_arena_init(arena);
	rc = crt_proc_crt_bulk_t(&p, ret_bulk);
	if (rc == 0)
		rc = name_keep(*ret_bulk, arena);
	if (rc != 0 || *ret_bulk == NULL) {
		core_bulk_free(NULL, arena);
		arena = NULL;
	}
	*ret_memory = arena;
	return rc != 0 ? rc : p.cur - (char *)buf;
}

int
core_transfer(const struct core_transfer *t, void (*done)(void *arg, int rc), void *arg)
{
	struct crt_bulk_desc desc = {.bd_rpc = (crt_rpc_t *)t->call,
				     .bd_op = t->get ? CRT_BULK_GET : CRT_BULK_PUT,
				     .bd_remote = t->remote,
				     .bd_remote_off = t->remote_off,
				     .bd_local = t->local,
				     .bd_local_off = t->local_off,
				     .bd_len = t->bytes};

	return crt_bulk_transfer(&desc, done, arg);
}
