# SPDX-License-Identifier: BSD-2-Clause-Patent
"""These tests write to /etc and start system daemons, so they refuse to run outside the guest of tests/vm/run."""
import os
import pytest


def pytest_configure():
    if 'DAOS_TEST_VM' not in os.environ:
        raise pytest.UsageError('these tests need the virtual machine: tests/vm/run pytest-3 tests/vm')


def pytest_runtest_logreport(report):
    """Prints each failure at once, because the machine can be turned off before the summary."""
    if report.failed:
        print(f'\n{report.longreprtext}', flush=True)
