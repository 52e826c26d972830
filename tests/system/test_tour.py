# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The commands of docs/start/tour.md, as they stand there, in one shell after `make run`."""
import re

import pytest
import cluster


@pytest.mark.quick
def test_the_tour_works_as_written() -> None:
    commands = re.findall(r'^    (\S.*)$', (cluster.top / 'docs/start/tour.md').read_text(), re.M)
    with cluster.Cluster() as c:  # for its directory, which stands for the checkout
        (c.dir / 'build').symlink_to(cluster.build.resolve())
        # Little for `make run` to copy; test_user.py has it copy everything.
        (c.dir / 'run').mkdir()
        (c.dir / 'run/random.1g').write_bytes(b'a few bytes')
        c.run('mount', '--bind', cluster.top / 'include', '/usr/include', check=True)
        run = {'BUILD': str(cluster.build), 'DAOS_RUN_DIR': str(c.dir / 'run'), 'DAOS_RUN_GIB': '2', 'ENGINES': '1', 'D_LOG_FILE': ''}
        try:
            said = c.run(cluster.top / 'scripts/run', env=run, check=True, timeout=800).out
            assert 'AccessDenied' in c.run('curl', '-s', '--noproxy', '*', *re.findall(r'^S3: (.*)', said, re.M), check=True).out
            out = c.run('env', '-i', '-C', c.dir, 'PATH=/usr/bin:/bin', 'bash', '-exc', '\n'.join(commands), check=True, timeout=300).out
            assert re.search(r'Joined.*POSIX.*blue.*colour.*\nhello\n', out, re.S), out
            log = c.dir / 'run/log/console0.log'
            cluster.wait_until('the killed engine is back', lambda: log.read_text().count('joined as rank') > 1)
        finally:
            c.run(cluster.top / 'scripts/stop', env=run, check=True)
