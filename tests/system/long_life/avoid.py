# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The entries of docs/reference/known-defects.md that `--avoid` can name, and what the test then does differently."""

AVOIDABLE = {
    'crash-leaks-space': 'If a mount was killed, files without a name are removed before the space is measured.',
    'faults-leave-metadata': 'Each fault may leave some metadata in the emptied container. All must return when it is destroyed.',
}
