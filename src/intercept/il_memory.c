/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * An engine on this machine copies from and to the program's memory itself. If that is a mapped file of a mount, a page fault
 * would make it wait for dfuse, which waits for the engine. So mappings of files are noted, without locks, and kept from it.
 */
#include "intercept/il_wrap.h"

#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "intercept/il_client.h"
#include "intercept/il_memory.h"

#define MAPPING_NR 4096

static struct {
	atomic_uintptr_t start; /* 0: free */
	atomic_uintptr_t end;   /* 0: being filled or freed */
} mappings[MAPPING_NR];
static atomic_uint mapping_nr; /* none after these was ever used */
static atomic_bool overflowed; /* any memory may be a file's */

static void
mapping_add(const void *start, size_t bytes)
{
	for (unsigned i = 0; i < MAPPING_NR && !overflowed; i++) {
		uintptr_t none = 0;
		unsigned  nr = mapping_nr;

		if (mappings[i].start != 0 || !atomic_compare_exchange_strong(&mappings[i].start, &none, (uintptr_t)start))
			continue;
		mappings[i].end = (uintptr_t)start + bytes;
		while (nr <= i && !atomic_compare_exchange_weak(&mapping_nr, &nr, i + 1))
			;
		return;
	}
	overflowed = true;
}

/** Those that lie within the range; one that loses a part stays whole. */
static void
mappings_remove(const void *start, size_t bytes)
{
	for (unsigned i = 0; i < mapping_nr; i++) {
		uintptr_t end = mappings[i].end;

		if (end != 0 && mappings[i].start >= (uintptr_t)start && end <= (uintptr_t)start + bytes &&
		    atomic_compare_exchange_strong(&mappings[i].end, &end, 0))
			mappings[i].start = 0;
	}
}

static bool
is_mapped_file(const void *start, size_t bytes)
{
	for (unsigned i = 0; i < mapping_nr; i++)
		if ((uintptr_t)start < mappings[i].end && mappings[i].start < (uintptr_t)start + bytes)
			return true;
	return overflowed;
}

bool
il_memory_prepare(void *start, size_t bytes, bool filled)
{
	size_t before = (uintptr_t)start % (size_t)getpagesize();

	return !is_mapped_file(start, bytes) &&
	       madvise((char *)start - before, before + bytes, filled ? MADV_POPULATE_WRITE : MADV_POPULATE_READ) == 0;
}

IL_WRAP(void *, mmap, void *addr, size_t bytes, int prot, int flags, int fd, off_t offset)
{
	void *start;

	/* An allocator may call this while it starts, and a lookup might call the allocator. */
	if (IL_HAS_NEXT(mmap))
		start = IL_NEXT(mmap)(addr, bytes, prot, flags, fd, offset);
	else
		start = (void *)syscall(SYS_mmap, addr, bytes, prot, flags, fd, offset); /* NOLINT(performance-no-int-to-ptr) */
	if (start == MAP_FAILED || il_is_inside())
		return start;
	if (flags & MAP_FIXED)
		mappings_remove(start, bytes);
	if (!(flags & MAP_ANONYMOUS))
		mapping_add(start, bytes);
	return start;
}
IL_ALIAS(mmap64, mmap);

IL_WRAP(int, munmap, void *start, size_t bytes)
{
	mappings_remove(start, bytes); /* first: afterwards the addresses may be another thread's */
	return IL_HAS_NEXT(munmap) ? IL_NEXT(munmap)(start, bytes) : (int)syscall(SYS_munmap, start, bytes);
}

IL_WRAP(void *, mremap, void *old, size_t old_bytes, size_t bytes, int flags, ...)
{
	bool    is_file = is_mapped_file(old, 1);
	void   *start;
	va_list args;

	va_start(args, flags);
	start = flags & (MREMAP_FIXED | MREMAP_DONTUNMAP) ? va_arg(args, void *) : NULL;
	va_end(args);
	if (is_file && !(flags & MREMAP_DONTUNMAP))
		mappings_remove(old, old_bytes);
	start = IL_NEXT(mremap)(old, old_bytes, bytes, flags, start);
	if (is_file)
		mapping_add(start == MAP_FAILED ? old : start, start == MAP_FAILED ? old_bytes : bytes);
	return start;
}
