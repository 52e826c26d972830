# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The entries of docs/reference/known-defects.md that `--avoid` can name, and what the test then does differently."""

AVOIDABLE = {
    'crash-leaks-space': 'If a mount was killed, files without a name are removed before the space is measured.',
    'killed-dfuse-hangs': '`umount -f` follows the kill of a mount.',
    'library-misses-the-first-quota': 'After the first quota is set, libraries connect again, and the usage is recounted.',
    'quota-usage-drifts': 'If a mount or the gateway was killed, the usage is recounted before the files are deleted.',
    'faults-leave-metadata': 'The container is destroyed before the metadata is measured.',
}
