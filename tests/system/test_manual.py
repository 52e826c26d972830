# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Runs the examples of README.md and of every page under docs/.

Each page gets a system of three hosts (machines.py) with a new pool tank and the POSIX container home, mounted at /mnt/home.
One root shell on host1 runs the page's `sh` blocks, `python` blocks and complete `c` programs from top to bottom. Every command must succeed.
The tables below list the exceptions. Each entry is a regular expression for the start of a command, and must match one.
test_tour.py runs the tour, and test_python.py runs the interactive sessions of use/python.md."""
import dataclasses, functools, pathlib, re, shlex, subprocess, tempfile, textwrap
import pytest
import cluster
from machines import Machines

PROGRAMS = r'(?:dmg|daos|daos_\w+|dfuse|ddb|cart_ctl|self_test)'
HEALTHY = 'dmg -j pool query tank | jq -e \'.response | .state == "Ready" and .disabled_targets == 0\''
RANK_2_IS_EXCLUDED = 'dmg pool query tank --health-only | grep -F "Disabled ranks: [2]"'
BLANK_DISK = 'truncate -s 2G /srv/sdb; ln -s /srv/sdb /dev/sdb'
DFUSE_HAS_ENDED = '! pgrep --runstates D,R,S -x dfuse'

# Commands that do not run on any page, with the reason. Our own programs still parse their options and subcommands.
NOT_RUN = {
    r'(\w+=\S+ )?(make|meson) ': 'builds or tests the checkout; test_run.py and test_install.py cover `make run` and `make install`',
    r'scripts/(sim|fuzz|arm64)|build/tests/|(\w+=\S+ )?(pytest-3|tests/vm/run|python3 tests/system/long_life) ': 'builds or runs other tests',
    r'apt install ': 'needs the Debian packages; the hosts have the files of `meson install` instead',
    r'daos container backup .*--via ': 'needs a second system; test_follow.py covers it',
    r'podman ': 'needs a container runtime and a network',
    r'systemctl \w+ (nfs-ganesha|smbd)|smbpasswd |mount -t (nfs|cifs) ': 'needs those servers; tests/vm/test_gateways.py covers it',
}
# Where a page tells the reader to wait for a state before a command: that command, and one that succeeds in that state.
WAITS = {
    'docs/operate/consistency.md': {'daos filesystem check': DFUSE_HAS_ENDED},
    'docs/operate/disks.md': {'dmg system start': RANK_2_IS_EXCLUDED, 'dmg pool query': HEALTHY},
    'docs/operate/failures.md': {'dmg pool query tank --health-only': RANK_2_IS_EXCLUDED},
    'docs/operate/hosts.md': {'dmg system start': RANK_2_IS_EXCLUDED, 'dmg system drain': HEALTHY,
                              'dmg system reintegrate': 'dmg system query -v --ranks 2 | grep Joined'},
    'docs/operate/second-site.md': {'dfuse': 'daos container query tank standby'},
    'docs/operate/status.md': {'dmg status': 'dmg status'},
    'docs/operate/troubleshooting.md': {'dmg status': 'dmg status'},
    'docs/use/embedded.md': {'daos_agent': 'dmg -o store/daos_control.yml pool query tank',
                             'DAOS_AGENT_DRPC_DIR': 'DAOS_AGENT_DRPC_DIR=store/agent daos pool query tank'},
    'docs/use/snapshots.md': {'daos container rollback': DFUSE_HAS_ENDED},
}
# What a page describes in prose before a command: that command, and a script that does it. /tmp/N.yaml is the page's Nth `yaml` block.
PREPARED = {
    'docs/start/install.md': {
        # The server takes a quarter of the free space.
        'daos_quickstart': 'mkdir /var/lib/daos; mount -t tmpfs -o size=4G none /var/lib/daos',
        # The single steps are an alternative to daos_quickstart.
        'systemctl start': f"""
            umount /mnt/home
            until {DFUSE_HAS_ENDED}; do sleep 0.1; done
            systemctl stop daos_agent daos_server
            rm -r /etc/daos/* /var/lib/daos/*""",
    },
    'docs/start/install-cluster.md': {
        'daos_server init': f'for host in host1 host2 host3; do ssh $host "{BLANK_DISK}"; done',
        # test_join.py uses the tokens that `daos_server init` prints.
        'ssh host2': 'STORAGE_TOKEN=$(dmg token create storage) CLIENT_TOKEN=$(dmg token create client)',
    },
    'docs/operate/tokens.md': {'dmg token create': 'daos_server init --size 1GB'},
    'docs/start/install-by-hand.md': {
        'daos_server config check': """
            sed -i 's/targets: .*/targets: 1/; s|class: kdev.*|class: file, bdev_list: [/srv/disk], bdev_size: 1GiB}|' /tmp/1.yaml
            for host in host1 host2 host3; do
                tar -C /root/daos-certs -c --exclude daosCA.key . | ssh $host 'mkdir /etc/daos/certs && tar -C /etc/daos/certs -x'
                ssh $host 'cat > /etc/daos/daos_server.yml' < /tmp/1.yaml
            done
            for host in host2 host3; do ssh $host systemctl enable --now daos_server; done""",
        'dmg storage format': 'cp /tmp/2.yaml /etc/daos/daos_control.yml',
        'systemctl enable --now daos_agent': 'cp /tmp/3.yaml /etc/daos/daos_agent.yml',
    },
}
# Pages that begin with hosts on which nothing is configured, with the number of hosts.
BLANK = {'docs/start/install.md': 1, 'docs/start/install-cluster.md': 4, 'docs/start/install-by-hand.md': 3,
         'docs/operate/tokens.md': 1, 'docs/use/embedded.md': 1}

# A page with such a command leaves a system that the next page cannot use.
DISTURBS = r'dmg .*(system (?!query|leader-query|events|get-prop)|storage (?!query|scan))|systemctl|ssh |> */etc/|useradd|groupadd'
# What a page gets if its commands contain the word. Most pages need only a part, and each step takes a second.
SETUP = {
    'tank|home|pool (list|query)|list-pools': 'dmg pool create tank --size 3GB',
    'home': 'daos container create tank home --type POSIX',
    '/mnt/home': 'mkdir /mnt/home; dfuse /mnt/home tank home',
}
CLEAN_UP = '''
for mount in $(findmnt -rno TARGET | grep ^/mnt/ | sort -r); do umount $mount; done
while pgrep --runstates D,R,S -x 'dfuse|daos_s3'; do sleep 0.05; done
for pool in $(dmg -j pool list --no-query | jq -r '.response.pools[].uuid'); do dmg pool destroy --recursive --force $pool; done
find /mnt /root /srv /tmp -mindepth 1 -maxdepth 1 ! -type l -exec rm -r {} +
'''


@dataclasses.dataclass
class Command:
    page: str
    line: int
    text: str

    @property
    def runs(self):
        return not any(re.match(start, self.text) for start in NOT_RUN)

    def entry_in(self, table):
        return next((value for start, value in table.get(self.page, {}).items() if re.match(start, self.text)), None)


def is_complete(text):
    """Whether the shell would run these lines, or wait for more."""
    if text.endswith('\\\n'):
        return False
    if not re.search(r'<<|[\'"({]|[|&]\s*$|\b(for|while|until|if|case)\b', text):
        return True
    parsed = subprocess.run(['bash', '-n'], input=text, text=True, capture_output=True)
    return parsed.returncode == 0 and not parsed.stderr


def split_block(page, first_line, block):
    text = ''
    for nr, line in enumerate(block.splitlines(keepends=True), first_line):
        if text or line.strip()[:1] not in ('', '#'):
            text += line
            if is_complete(text):
                yield Command(page, nr + 1 - text.count('\n'), text.strip())
                text = ''
    assert not text, f'{page}:{first_line}: the block ends within a command'


def blocks_of(page):
    text = (cluster.top / page).read_text()
    for match in re.finditer(r'^ *```(\w*)\n(.*?)^ *```', text, re.M | re.S):
        yield match[1], text.count('\n', 0, match.start(2)) + 1, textwrap.dedent(match[2])


@functools.cache
def commands_of(page):
    commands = []
    for language, line, block in blocks_of(page):
        if language in ('sh', 'bash', 'shell'):
            commands += split_block(page, line, block)
        elif language == 'python' and not (page == 'docs/use/python.md' and block.startswith('>>>')):
            commands.append(Command(page, line, f'python3 -c {shlex.quote(block)}'))
        elif language == 'c' and re.search(r'\bmain\(', block):
            build = f'cc -Wall -Werror -o example -x c - <<<{shlex.quote(block)} $(pkg-config --cflags --libs daos)'
            commands.append(Command(page, line, f'{build} && ./example tank home'))
    return commands


def grammar_checks(text):
    """The calls of our programs in a command, each with --help. A program parses its whole command line before it prints the help."""
    words = shlex.shlex(text.replace('\\\n', ' ').replace('\n', '\n;'), posix=True, punctuation_chars=True)
    words.whitespace_split = True
    calls = [[]]
    for word in words:
        if set(word) <= set(words.punctuation_chars):
            calls.append([])
        else:
            calls[-1].append(word)
    starts = (re.match(rf'(?:\w+=\S* |ssh \S+ |sudo |podman exec \S+ )*({PROGRAMS} .*)', shlex.join([*call, '--help'])) for call in calls)
    return [f'{start[1]} >/dev/null' for start in starts if start]


def script_for(command):
    yield f'echo {shlex.quote(f"--- {command.page}:{command.line}: {command.text}")}'
    if not command.runs:
        yield from grammar_checks(command.text)
        return
    if preparation := command.entry_in(PREPARED):
        yield preparation
    if state := command.entry_in(WAITS):
        yield f'until {{ {state}; }} >/dev/null 2>&1; do sleep 0.5; done'
    yield command.text
    yield '[ $? = 0 ]'  # `set -e` overlooks a failure before &&


def script_of(page):
    files = [block for language, _, block in blocks_of(page) if language == 'yaml']
    lines = [f'printf %s {shlex.quote(block)} > /tmp/{nr}.yaml' for nr, block in enumerate(files, 1)]
    return '\n'.join(lines + [line for command in commands_of(page) for line in script_for(command)])


PAGES = ['README.md', *sorted(str(path.relative_to(cluster.top)) for path in cluster.top.glob('docs/**/*.md'))]


@pytest.fixture(scope='module', autouse=True)
def installed_tree():
    if pathlib.Path('/proc/self/uid_map').read_text().split()[2] == '1':
        pytest.skip('the pages need root, with device files and other users')
    global installed_in
    with tempfile.TemporaryDirectory(prefix='daos-test-') as installed_in:
        subprocess.run(['meson', 'install', '-C', cluster.build, '--no-rebuild', '--quiet', '--destdir', installed_in], check=True)
        yield
        cluster.end_shared()


@cluster.shared
def system():
    machines = Machines(installed_in)
    try:
        machines.start_system()
    except BaseException:
        print(machines.logs())
        machines.close()
        raise
    return machines


def has_examples(page):
    return any(command.runs or grammar_checks(command.text) for command in commands_of(page))


@pytest.mark.parametrize('page', sorted(filter(has_examples, PAGES), key=BLANK.__contains__))  # each blank page ends the shared system
def test_the_examples_work_as_written(page):
    script = script_of(page)
    running = '\n'.join(command.text for command in commands_of(page) if command.runs)
    if page in BLANK:
        cluster.end_shared()  # before Machines sets up the same network
        with Machines(installed_in, BLANK[page]) as machines:
            print(machines.shell(script))
        return
    machines, is_reusable = system(), False
    try:
        machines.shell('\n'.join(step for word, step in SETUP.items() if re.search(word, running)))
        print(machines.shell(script))
        if not re.search(DISTURBS, running):
            machines.shell(CLEAN_UP)
            is_reusable = True
    finally:
        if not is_reusable:
            print(machines.logs())
            cluster.end_shared()


def test_each_exception_matches_a_command():
    everything = [command.text for page in PAGES for command in commands_of(page)]
    assert [start for start in NOT_RUN if not any(re.match(start, text) for text in everything)] == []
    for table in (WAITS, PREPARED):
        for page, entries in table.items():
            texts = [command.text for command in commands_of(page)]
            assert [start for start in entries if not any(re.match(start, text) for text in texts)] == [], page


def test_no_command_hides_in_an_indented_block():
    for page in set(PAGES) - {'docs/start/tour.md'}:
        text = re.sub(r'(?ms)^ *```.*?^ *```', '', (cluster.top / page).read_text())
        assert re.findall(rf'\n\n    +((?:{PROGRAMS}|make|systemctl|curl) .*)', text) == [], f'{page}: use a block marked sh'
