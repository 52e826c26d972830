# SPDX-License-Identifier: BSD-2-Clause-Patent
"""One long life of one system: a seeded black-box test. docs/internals/long-life.md describes it."""
