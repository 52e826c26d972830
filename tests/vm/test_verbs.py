# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Systems on libfabric's verbs provider, over the kernel's Soft-RoCE. Engine 0 has an NVMe disk, given by its PCI address."""
import contextlib, os, pathlib, re, signal, statistics
import pytest
from cluster import IdleClients
from guest import System, sh, write

IFACE = 'roce0'
PACKET_BYTES = 4096
OPCODES = {'send': range(0, 6), 'write': range(6, 12), 'read': range(13, 17)}  # of InfiniBand's packets that carry data
TRACING = pathlib.Path('/sys/kernel/tracing')


@pytest.fixture(scope='module', autouse=True)
def soft_roce():
    sh('modprobe -a crc32_generic rdma_rxe rdma_ucm dummy fuse nvme')
    sh(f'ip link add {IFACE} mtu 9000 type dummy && ip address add 10.9.0.1/24 dev {IFACE} && ip link set {IFACE} up')
    sh(f'rdma link add rxe0 type rxe netdev {IFACE} && mount -t tracefs tracefs {TRACING}')


class VerbsSystem(System):
    def __init__(self, **options):
        pci = pathlib.Path('/sys/class/nvme/nvme0/address').read_text().strip()
        sh('blkdiscard --force /dev/nvme0n1')
        super().__init__({0: f'{{class: nvme, bdev_list: ["{pci}"]}}'}, providers=('ofi+verbs',), **options)
        # The completion queues of Soft-RoCE are too small for libfabric's default of 1,024 peers.
        self.env.update(DAOS_LOCAL_SHM='0', FI_UNIVERSE_SIZE='128')

    def server_config(self, i):
        return super().server_config(i).replace('fabric_iface: lo', f'fabric_iface: {IFACE}')


@contextlib.contextmanager
def expect_rdma(*kinds):
    """Fails unless Soft-RoCE receives a MiB in packets of these kinds meanwhile. It has no such counters, so a kprobe records the
    opcode of each packet. The offsets lead to the field `hdr` of struct rxe_pkt_info, and from there to the packet's first byte."""
    switch = TRACING / 'events/kprobes/packet/enable'
    sh(f"cd {TRACING} && echo 'p:packet rxe_icrc_check opcode=+0(+24($arg2)):u8' >kprobe_events && echo >trace")
    switch.write_text('1')
    try:
        yield
    finally:
        switch.write_text('0')
    opcodes = [int(opcode) for opcode in re.findall(r'opcode=(\d+)', (TRACING / 'trace').read_text())]
    packets = {kind: sum(opcode in OPCODES[kind] for opcode in opcodes) for kind in OPCODES}
    print('packets:', packets)
    assert sum(packets[kind] for kind in kinds) * PACKET_BYTES >= 1 << 20


@pytest.mark.parametrize('security', ['signed', 'none'])
def test_three_engines_replicate_and_rebuild(security):
    with VerbsSystem(engines=3, security=security) as c:
        c.up()
        c.pool('tank', '750MB', '--properties=rd_fac:1')
        c.cont()
        mnt = c.mount()
        with expect_rdma('read'):
            write(mnt, range(8))
        with expect_rdma('read', 'write'):
            c.check(8)

        engine = c.engine_pid(2)
        c.stop('server2', signal.SIGKILL)
        with contextlib.suppress(ProcessLookupError):
            os.kill(engine, signal.SIGKILL)
        write(mnt, range(8, 12))
        c.wait_rebuilt_without_one_target()

        c.start_server(2)
        c.wait_joined()
        c.wait_whole()
        c.lose(1)  # from here on, some files exist only as copies that a rebuild has made
        c.check(12)


def test_the_scan_lists_verbs_and_connections_are_cheap():
    def usage():
        """The engine's connections, and its KiB of resident memory. That includes pinned buffers and the mapped queue pairs."""
        pid = c.engine_pid()
        pairs = [line for line in sh('rdma resource show qp').splitlines() if 'type RC' in line]
        return len(pairs) // 2, int(re.search(r'Rss:\s*(\d+)', pathlib.Path(f'/proc/{pid}/smaps_rollup').read_text())[1])

    sh('echo never >/sys/kernel/mm/transparent_hugepage/enabled')  # otherwise memory grows in steps of 2 MiB
    with VerbsSystem() as c, contextlib.ExitStack() as clients:
        c.up()
        scan = c.run('daos_server', '-j', 'network', 'scan', '-p', 'ofi+verbs', check=True).json['response']['interfaces']
        assert [(i['device'], i['provider']) for i in scan] == [(IFACE, 'ofi+verbs;ofi_rxm')]
        assert 'ofi+verbs;ofi_rxm' in c.dmg('network', 'scan', check=True).out
        c.pool('tank', '250MB')
        c.cont()
        c.env.update(FI_OFI_RXM_USE_SRX='0', FI_UNIVERSE_SIZE='16')  # the first client works as those of earlier releases do
        clients.enter_context(IdleClients(c, 1))
        del c.env['FI_OFI_RXM_USE_SRX']
        costs = []
        for _ in range(5):
            before = usage()
            clients.enter_context(IdleClients(c, 1))
            connections, kib = (now - was for now, was in zip(usage(), before))
            assert connections > 0
            costs.append(kib / connections)
        print('KiB for each connection:', costs)
        assert statistics.median(costs) < 100  # a single sample can include an unrelated allocation of the engine
