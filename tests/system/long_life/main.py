# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Keeps one system in use while an administrator works on it and faults come. See docs/internals/long-life.md."""
import argparse, contextlib, os, signal, traceback
import cluster
from . import checks
from .administrator import OPERATIONS
from .avoid import AVOIDABLE
from .faults import FAULTS
from .life import Life
from .report import Report
from .system import System


def words_of(text):
    return [word for word in text.split(',') if word]


def names_in(table):
    def names(text):
        if text == 'all':
            return list(table)
        if unknown := set(words_of(text)) - set(table):
            raise argparse.ArgumentTypeError(f'{", ".join(unknown)}: choose from {", ".join(table)}')
        return words_of(text)
    return names


def parse(words=None):
    avoidable = ''.join(f'\n  {name}: {effect}' for name, effect in AVOIDABLE.items())
    parser = argparse.ArgumentParser(prog='long_life', description=__doc__, epilog=f'known defects for --avoid:{avoidable}',
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add('--seed', type=int, default=os.environ.get('SEED', '1'), help='default: $SEED, or 1')
    add('--seconds', type=int, default=3600, help='when the last round may begin; default: %(default)s')
    add('--once', action='store_true', help='end as soon as each operation and each fault has run')
    for option, table in ('--operations', OPERATIONS), ('--faults', FAULTS), ('--checks', checks.AT_THE_END):
        add(option, type=names_in(table), default=list(table), metavar='LIST', help=f'default: {", ".join(table)}')
    add('--avoid', type=names_in(AVOIDABLE), action='extend', default=[], metavar='LIST',
        help='leave out the situations of known defects, or of `all`')
    add('--fault-seconds', type=lambda text: [int(word) for word in words_of(text)], default='1,3,8,20', metavar='LIST',
        help='how long a fault may last; default: %(default)s')
    add('--pause', type=float, default=0.3, help='the mean seconds between two steps of a program; default: %(default)s')
    add('--hosts', type=int, choices=range(3, 10), default=4, help='default: %(default)s')
    add('--targets', type=int, default=2, help='of each host; default: %(default)s')
    add('--full', type=int, choices=range(91), default=40, metavar='PERCENT',
        help='of the pool that old files take; default: %(default)s')
    add('--properties', type=words_of, default='cksum:crc32', metavar='LIST', help='of the container; default: %(default)s')
    return parser.parse_args(words)


@contextlib.contextmanager
def begun(options, report):
    with contextlib.closing(System(options.hosts, options.targets)) as system:
        report.say(f'seed {options.seed}, in {system.dir}, avoiding {", ".join(options.avoid) or "nothing"}')
        life = Life(system, options, report)
        try:
            life.begin()
            yield life
        except BaseException:
            report.say(f'{traceback.format_exc()}{system.logs()}{system.last_state()}')
            raise
        finally:
            life.clients.kill()
            checks.clean_logs(life)


def run(options):
    """Returns the findings."""
    report = Report()
    try:
        with begun(options, report) as life:
            life.live()
            life.end()
    except (Exception, KeyboardInterrupt) as error:
        report.wrong(f'the run ends early: {repr(error)[:600]}; not run: {report.missing(options.operations + options.faults)}')
    report.say(', '.join(f'{number} {what}' for what, number in sorted(report.counts.items())))
    report.say('\n'.join([f'seed {options.seed}: {len(report.findings)} findings', *report.findings]))
    return report.findings


def main():
    options = parse()
    cluster.isolate()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    return 1 if run(options) else 0
