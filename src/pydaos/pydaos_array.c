/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Arrays of numbers. */
#include "pydaos/pydaos_native.h"

#define CHUNK_BYTES (1u << 20)

/** Bytes of a number, by its letter in Python's module array. */
static daos_size_t
cell_bytes(uint32_t cell)
{
	switch (cell) {
	case 'b':
	case 'B':
		return 1;
	case 'h':
	case 'H':
		return 2;
	case 'i':
	case 'I':
	case 'f':
		return 4;
	case 'q':
	case 'Q':
	case 'd':
		return 8;
	default:
		return 0;
	}
}

int
pydaos_array_open(const struct pydaos_cont *c, const struct pydaos_entry *entry, uint64_t *ret_oh)
{
	daos_size_t   bytes = cell_bytes(entry->cell);
	daos_handle_t oh = {0};
	int           rc = -DER_INVAL;

	if (bytes != 0)
		rc = daos_array_open_with_attr(c->coh, entry->oid, DAOS_TX_NONE, DAOS_OO_RW, bytes, CHUNK_BYTES / bytes, &oh, NULL);
	*ret_oh = oh.cookie;
	return rc;
}

int
pydaos_array_close(uint64_t oh)
{
	return daos_array_close((daos_handle_t){oh}, NULL);
}

int
pydaos_array_size(uint64_t oh, uint64_t *ret_cells)
{
	return daos_array_get_size((daos_handle_t){oh}, DAOS_TX_NONE, ret_cells, NULL);
}

int
pydaos_array_resize(uint64_t oh, uint64_t cells)
{
	return daos_array_set_size((daos_handle_t){oh}, DAOS_TX_NONE, cells, NULL);
}

static int
transfer_ranges(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, void *buf, uint64_t bytes,
		int (*fn)(daos_handle_t, daos_handle_t, daos_array_iod_t *, d_sg_list_t *, daos_event_t *))
{
	daos_array_iod_t iod = {.arr_nr = range_nr, .arr_rgs = ranges};
	d_iov_t          iov;
	d_sg_list_t      sgl = {.sg_nr = 1, .sg_iovs = &iov};

	d_iov_set(&iov, buf, bytes);
	return bytes == 0 ? 0 : fn((daos_handle_t){oh}, DAOS_TX_NONE, &iod, &sgl, NULL);
}

int
pydaos_array_read(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, void *buf, uint64_t bytes)
{
	return transfer_ranges(oh, range_nr, ranges, buf, bytes, daos_array_read);
}

int
pydaos_array_write(uint64_t oh, uint64_t range_nr, daos_range_t *ranges, const void *buf, uint64_t bytes)
{
	return transfer_ranges(oh, range_nr, ranges, (void *)buf, bytes, daos_array_write);
}
