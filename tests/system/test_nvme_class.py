# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Configurations with `class: nvme`, on an imitation of /sys. tests/vm/test_verbs.py runs an engine on such a disk."""
import pytest
import cluster

PCI = 'fffe:8a:00.0'


class Host(cluster.Cluster):
    def add_controller(self, driver, namespaces):
        device = self.dir / 'sys/bus/pci/devices' / PCI
        for name in ('power', 'ng900n1', *namespaces):
            (device / 'nvme/nvme901' / name).mkdir(parents=True)
        (device / 'class').write_text('0x010802\n')
        (device / 'driver').symlink_to(f'../../drivers/{driver}')

    def check(self, first_class='ram', more=''):
        start = self.server_config(0).rsplit('- ', 1)[0].replace('class: ram', f'class: {first_class}')
        self.server_yml(0).write_text(f'{start}- {{class: nvme, bdev_list: ["{PCI.upper()}"]}}\n{more}')
        r = self.run('daos_server', 'config', 'check', '-o', self.server_yml(0), env={'SYSFS_PATH': str(self.dir / 'sys')})
        assert r.rc == 1, r  # no case has a device node
        return r.out + r.err


@pytest.mark.parametrize('driver, namespaces, message', [
    ('nvme', ['nvme901n1'], '/dev/nvme901n1: No such file'),
    ('nvme', ['nvme900c901n2'], '/dev/nvme900n2: No such file'),
    ('nvme', ['nvme901n1', 'nvme901n2'], f'{PCI} has 2 namespaces'),
    ('nvme', [], f'{PCI} has no namespace'),
    ('vfio-pci', [], f'run `daos_server nvme prepare {PCI}`'),
])
def test_an_address_leads_to_a_block_device_or_to_advice(driver, namespaces, message):
    with Host() as host:
        host.add_controller(driver, namespaces)
        assert message in host.check()


def test_the_keys_of_public_examples_are_understood():
    with Host() as host:
        text = host.check('dcpm, scm_list: [/dev/pmem0]', 'telemetry_config: {telemetry_port: 31416}\n')
        assert 'does not use its persistent memory' in text
        assert f'{PCI} is not an NVMe controller' in text
        assert 'include `telemetry_port: 31416`' in text
