/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Base64 of texts of any length: the policies of forms, and session tokens. */
#pragma once

#include "s3/s3_text.h"

void s3_base64_encode(struct s3_text *out, const void *data, size_t len);
/** Appends the decoded bytes to @out. Line breaks in @text are skipped. false: it is not base64, or there is no memory. */
bool s3_base64_decode(struct s3_text *out, const char *text, size_t len) MUST_CHECK;
