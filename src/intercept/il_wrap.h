/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Standing in for functions of the C library. A file that does so includes this first. */
#pragma once

#undef _FORTIFY_SOURCE /* it defines some of these functions inline */
#include <dlfcn.h>
#include <sys/types.h>

static_assert(sizeof(long) == sizeof(off64_t), "a function and its twin with 64 in the name take the same arguments");

/**
 * Begins the definition of what programs get for @name. Within it IL_NEXT(name) is the function that they would have got.
 * That is looked up when the library is loaded, since a signal handler may not do so, or by a call that comes earlier still.
 */
#define IL_WRAP(type, name, ...)                                                                   \
	__attribute__((visibility("default"))) type il_wrap_##name(__VA_ARGS__) __asm__(#name);    \
	static void *_Atomic il_next_##name;                                                       \
	__attribute__((constructor)) static void il_find_##name(void)                              \
	{                                                                                          \
		il_next_##name = dlsym(RTLD_NEXT, #name);                                          \
	}                                                                                          \
	type il_wrap_##name(__VA_ARGS__)

#define IL_HAS_NEXT(name) (il_next_##name != NULL)
#define IL_NEXT(name)                                                                              \
	((typeof(&il_wrap_##name))(IL_HAS_NEXT(name) ? (void)0 : il_find_##name(), il_next_##name))

/** @name is another name of @wrapped. */
#define IL_ALIAS(name, wrapped)                                                                    \
	__attribute__((visibility("default"), alias(#wrapped))) typeof(il_wrap_##wrapped) il_wrap_##name __asm__(#name)
