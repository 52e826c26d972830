# SPDX-License-Identifier: BSD-2-Clause-Patent
"""`daos_server start --auto`: a system from nothing, in a folder, a file or a disk, which an ordinary user may start, too."""
import pathlib, re, socket, subprocess

import pytest
import cluster
from cluster import wait_until


class Auto(cluster.Cluster):
    """Without any configuration. All state is below one folder."""

    def configure(self):
        self.home = self.dir / 'my "daos"'

    def start_auto(self, *options, wait=True):
        before = self.console('server0').count('joined as rank')
        p = self.start('server0', 'daos_server', 'start', '--auto', '-o', self.home / 'daos_server.yml', *options, env={'D_LOG_FILE': ''})
        if wait:
            wait_until('the engine joins', lambda: p.poll() is not None or self.console('server0').count('joined as rank') > before)
            assert p.poll() is None, self.console('server0')
        return p

    def refused(self, why, *options):
        p = self.start_auto(*options, wait=False)
        assert p.wait(60) == 1 and why in self.console('server0'), self.console('server0')
        (self.dir / 'server0.console').unlink()

    def start_auto_agent(self) -> None:
        self.start('agent', 'daos_agent', '-o', self.home / 'daos_agent.yml', env={'D_LOG_FILE': ''})
        self.env['DAOS_AGENT_DRPC_DIR'] = str(self.home / 'agent')
        wait_until('the agent listens', lambda: 'listening on' in self.console('agent'))

    def use(self):
        """Files in a mount, with the other configurations that were written."""
        self.start_auto_agent()
        self.run('dmg', '-o', self.home / 'daos_control.yml', 'pool', 'create', 'tank', '-z', '100%', check=True)
        self.cont()
        m = self.mount()
        (m / 'f').write_text('x' * 10000)
        self.umount(m)
        self.stop('agent')


@pytest.mark.quick
def test_in_a_folder():
    with Auto() as c:
        c.start_auto('--size', '1GB')
        c.use()
        c.stop('server0')
        text = (c.home / 'daos_server.yml').read_text()
        c.start_auto()  # the same system again
        assert (c.home / 'daos_server.yml').read_text() == text and (c.home / 'disk0').stat().st_size >= 950 << 20
        pools = c.run('dmg', '-o', c.home / 'daos_control.yml', 'pool', 'list', check=True)
        assert 'tank' in pools.out, pools


def test_a_new_system_authenticates_and_an_older_one_warns():
    with Auto() as c:
        c.start_auto('--size', '1GB')
        c.stop('server0')
        config = c.home / 'daos_server.yml'
        assert 'fabric_security: signed' in config.read_text() and 'not authenticated' not in c.console('server0')
        older = re.sub(r'(?m)^(fabric_security|fabric_key|ca_key):.*\n', '', config.read_text())
        config.write_text(older)
        c.start_auto()
        assert config.read_text() == older and 'WARNING: requests to engines are not authenticated' in c.console('server0')


def test_a_start_after_an_erasure_formats_again():
    with Auto() as c:
        c.start_auto('--size', '1GB')
        for verb in 'stop', 'erase':
            c.run('dmg', '-o', c.home / 'daos_control.yml', 'system', verb, check=True)
        c.stop('server0')
        c.start_auto()
        assert not (c.home / 'daos_server.yml.format').exists()


def test_a_new_system_without_certificates_starts():
    with Auto() as c:
        c.start_auto('--size', '1GB', '--insecure')
        assert 'not authenticated' in c.console('server0')


def test_in_a_file():
    with Auto() as c:
        image = c.dir / 'disk.img'
        image.write_bytes(b'my thesis')
        c.refused('--storage is empty', '--storage', '')
        c.refused('smaller than 256 MiB', '--storage', image)
        subprocess.run(['truncate', '-s', '1G', image], check=True)
        c.refused('is not empty', '--storage', image)
        subprocess.run(['dd', 'if=/dev/zero', f'of={image}', 'bs=1M', 'count=1', 'conv=notrunc'], check=True, stderr=subprocess.DEVNULL)
        c.refused('--size applies only to a folder', '--storage', image, '--size', '1GB')
        c.start_auto('--storage', image)
        c.use()
        c.stop('server0')
        assert image.stat().st_size == 1 << 30
        c.refused('its storage is not', '--storage', c.dir / 'other.img')
        c.start_auto('--storage', image)


def test_a_unit_has_started_when_pools_can_be_made():
    with Auto() as c, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
        notify.bind(str(c.dir / 'notify'))
        notify.settimeout(90)
        c.env['NOTIFY_SOCKET'] = str(c.dir / 'notify')
        c.start_auto('--size', '1GB', wait=False)
        assert b'READY=1' in notify.recv(1000)
        c.run('dmg', '-o', c.home / 'daos_control.yml', 'pool', 'create', 'tank', '-z', '100%', check=True)
        # A start that cannot succeed can be ended.
        c.stop('server0')
        subprocess.run(['truncate', '-s', '0', c.home / 'disk0'], check=True)
        c.start_auto(wait=False)
        wait_until('the server listens', lambda: c.console('server0').count('listening on') == 2)
        c.stop('server0', limit=20)


def test_what_is_there_stays():
    with Auto() as c:
        c.home.mkdir()
        c.refused('not a valid size', '--size', 'much')
        c.refused('MiB free', '--size', '100PB')
        c.refused('not a disk, a file or a folder', '--storage', '/dev/null')
        assert not (c.home / 'daos_server.yml').exists() and not (c.home / 'certs').exists()
        (c.home / 'daos_server.yml').write_text('name: mine\n')
        c.refused('engines: no engine is configured')
        assert (c.home / 'daos_server.yml').read_text() == 'name: mine\n'
        r = c.run('daos_server', 'start', '--size', '1GB')
        assert r.rc == 2 and 'requires --auto' in r.err, r


def embedded_example(c: Auto, *libraries: str) -> pathlib.Path:
    paths = [cluster.build.resolve() / 'src' / name for name in libraries]
    c.run('gcc', f'-I{cluster.top}/include', cluster.top / 'examples/embedded.c', '-o', c.dir / 'embedded', '-Wl,--no-as-needed', *paths,
          *(f'-Wl,-rpath,{path.parent}' for path in paths), check=True)
    return c.dir / 'embedded'


def test_the_folder_of_an_embedded_system() -> None:
    """Program and server have it by turns, and each finds what the other did."""
    with Auto() as c:
        program, folder = embedded_example(c, 'embed/libdaos_embed.so'), c.dir / 'store'
        assert c.run(program, folder, check=True).out == 'run 1\n'
        c.refused('size cannot be changed', '--storage', folder, '--size', '2GB')
        c.start_auto('--storage', folder)
        r = c.run(program, folder, env={'D_LOG_FILE': ''})
        assert r.rc == 1 and 'in use by another engine' in r.err and 'DER_BUSY' in r.err, r
        c.stop('server0')
        assert c.run(program, folder, check=True).out == 'run 2\n'

        c.home = folder  # with the configuration in it
        c.start_auto()
        c.start_auto_agent()
        assert 'Ready' in c.run('dmg', '-o', c.home / 'daos_control.yml', 'pool', 'list', check=True).out
        c.daos('container', 'clone', '--src', 'daos://tank/counters', '--dst', 'daos://tank/copy', check=True)
        c.daos('container', 'destroy', 'tank', 'counters', check=True)
        c.daos('container', 'set-prop', 'tank', 'copy', 'label:counters', check=True)
        c.down()
        assert c.run(program, folder, check=True).out == 'run 3\n'


def test_an_embedded_program_that_has_both_libraries() -> None:
    with Auto() as c:
        r = c.run(embedded_example(c, 'dfs/libdaos.so', 'embed/libdaos_embed.so'), c.dir / 'store', env={'D_LOG_FILE': ''})
        assert r.rc == 1 and '-ldaos_embed in place of -ldaos' in r.err, r
        assert c.run(embedded_example(c, 'embed/libdaos_embed.so', 'dfs/libdaos.so'), c.dir / 'store', check=True).out == 'run 1\n'
