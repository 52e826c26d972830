/* SPDX-License-Identifier: BSD-2-Clause-Patent */
#include "cli/cli_interrupt.h"

#include <stdatomic.h>

static volatile sig_atomic_t is_interrupted;
static _Atomic uint64_t      first_signal_ns;

static void
signal_note(int number)
{
	uint64_t first_ns = 0, now_ns = plat_now_ns();

	is_interrupted = 1;
	if (atomic_compare_exchange_strong(&first_signal_ns, &first_ns, now_ns) || now_ns < first_ns + CLI_INTERRUPT_COPIES_NS)
		return;
	(void)signal(number, SIG_DFL);
	(void)raise(number);
}

const volatile sig_atomic_t *
cli_interrupt_catch(void)
{
	struct sigaction action = {.sa_handler = signal_note, .sa_flags = SA_RESTART}, before;

	sigaction(SIGINT, &action, NULL);
	sigaction(SIGTERM, &action, NULL);
	if (sigaction(SIGHUP, NULL, &before) == 0 && before.sa_handler != SIG_IGN)
		sigaction(SIGHUP, &action, NULL);
	return &is_interrupted;
}
