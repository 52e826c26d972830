/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** One pointer that belongs to the running ULT, as a thread-local variable belongs to a thread. Only libdfs uses it. */
#pragma once

/** Returns its address. The pointer is NULL at first. Outside a ULT, it is that of the thread. */
void **ult_local(void);
