/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#pragma once

#include "umem/umem.h"

/** Reads the header of the meta blob, as an opening does. Errors: DF_INVAL both copies are damaged | NOMEM | those of a read */
MAY_YIELD int umem_probe(struct umem *u) MUST_CHECK;
