/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Passwords of the web console's users: what is stored is crypt(3)'s hash, with a salt, that takes long to guess from. */
#pragma once

#include "base/util.h"

#define CTL_PASSWORD_MIN   8
#define CTL_PASSWORD_MAX   256 /**< bytes */
#define CTL_PASSWORD_BYTES 384 /**< of a hash, with its end */

/** 1 to 63 of [A-Za-z0-9._-], and no dot or dash first. */
bool ctl_user_name_ok(const char *name);
/** Errors: INVAL too short or too long | MISC the library has no such hash */
int  ctl_password_hash(const char *password, char ret_hash[CTL_PASSWORD_BYTES]) MUST_CHECK;
/** @hash NULL: nobody's; takes as long, and is false. Some 10 ms. */
bool ctl_password_is(const char *password, const char *hash);
