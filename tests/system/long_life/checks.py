# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The checks: during a fault, after each round, and at the end. Their limits only end a hang."""
import collections, pathlib, re
from . import books
from .clients import new_reader
from .faults import FAULTS, Effect
from .interfaces import Failed
from .model import FOLDERS, Doubt, draft_of
from .programs import CONTEST, JOBS

RECOVERY_LIMIT_S = 400  # A server may wait for five minutes before it restarts an engine that has crashed repeatedly.
FAILOVER_LIMIT_S = 90
ENGINE_KIB_MAX = 2 << 20  # An engine of this system needs about a quarter of that.
SPACE_LIMIT_S, QUOTA_LIMIT_S = 240, 30
# What an emptied container may keep on each target, in each tier: trees do not shrink to nothing.
SLACK_BYTES = {'scm': 256 << 10, 'nvme': 16 << 10}
METADATA_OF_A_FAULT = 1 << 20  # For `faults-leave-metadata`. A short life needs a tenth of that.


# ---- nothing that was acknowledged is lost ----

def compare(life, reader, states, where, root=''):
    for folder, state in states.items():
        life.model.compare_names(folder, reader.call('list', root + folder), state, where)
        for path, expected in state.items():
            try:
                life.model.compare(path, reader.call('read', root + path), expected, where)
            except Failed as error:
                life.report.wrong(f'{where}, {error}')


def compare_snapshot(life, reader, name, where='on a mount'):
    compare(life, reader, life.snapshots[name], f'in {name} {where}', f'.snapshots/{name}/')


def compare_contest(life, reader, where):
    rivals, expect = life.clients.rivals, life.report.expect
    records = {record: is_acknowledged for rival in rivals for record, is_acknowledged in rival.records.items()}
    log = reader.call('read', f'{CONTEST}log') or b''
    is_certain = all(records.values())  # An interrupted append may leave a hole, or a part of its record.
    found = collections.Counter(re.findall(rb'mount-\w rival \d+ [0-9a-f]+\n', log))
    wrong = [(record[:20], found[record]) for record in records.keys() | found.keys()
             if found[record] not in {True: [1], False: [0, 1], None: [0]}[records.get(record)]]
    expect(not wrong, f'{where}, the log has {len(wrong)} records too often or too seldom: {wrong[:5]}')
    expect(not is_certain or len(log) == sum(map(len, records)), f'{where}, the log has not the size of its records')
    winners = collections.Counter(path for rival in rivals for path in rival.claims)
    for rival in rivals:
        for path in rival.claims:
            if expect(winners[path] == 1, f'{path} was created exclusively {winners[path]} times'):
                life.model.compare(path, reader.call('read', path), rival.name.encode(), where)


def settle_doubts(life):
    """An interrupted change has had its effect by now, or has none. From here on, its files must stay as they are found."""
    model, reader = life.model, life.clients.uncached
    with model.frozen(*FOLDERS):
        for doubt in {data for data in model.files.values() if isinstance(data, Doubt)}:
            found = {path: reader.call('read', path) for path in doubt.before if model.files[path] is doubt}
            if doubt.is_atomic and len(found) > 1:
                life.report.expect(found in (doubt.before, doubt.after), f'an interrupted change of {list(found)} is half done')
            for path, data in found.items():
                model.compare(path, data, doubt, 'after the fault')
                if reader.call('read', draft_of(path)) is not None:
                    reader.call('remove', draft_of(path))
            model.update(found, 'settled')


def present_files(life, reader=None):
    reader = reader or life.dice.choice(life.clients.readers)
    for folder in FOLDERS:
        with life.model.frozen(folder) as states:
            compare(life, reader, states, f'for {reader.name}')


def results_of_jobs(life):
    for job in life.clients.jobs:
        with job.working:
            job.compare(life.clients.uncached, 'on another mount')


def compare_books(life, where):
    with new_reader(life, kind=books.Books) as reader:
        for book, entries in life.ledger.state().items():
            life.ledger.compare(book, reader.call('begin', book, True), entries, where)
            reader.call('end', book)


def all_files(life, where='on a new mount'):
    with new_reader(life) as reader, life.model.frozen(*FOLDERS) as states:
        compare(life, reader, states, where)
        compare_contest(life, reader, where)
        for job in life.clients.jobs:
            job.compare(reader, where)
        for name in life.snapshots:
            compare_snapshot(life, reader, name, where)
    compare_books(life, where)
    life.archive.compare(where)


# ---- every replica is right ----

def equal_replicas(life):
    result = life.system.daos('-j', 'cont', 'check', 'tank', 'home', timeout=600)
    life.report.expect(result.rc == 0 and result.json['response']['inconsistent'] == 0, f'`daos cont check` says: {result}')


def without_each_host(life):
    """Makes each replica and each parity serve reads, also those of snapshots."""
    for host in life.system.members:
        life.system.stop(f'server{host}')
        life.system.await_exclusion()
        all_files(life, f'without host {host}')
        life.system.start_server(host)
        recovered(life)


# ---- dmg status agrees with what clients experience ----

def during_fault(life, fault):
    """Keeps the fault until the status names it, and the clients go on."""
    system, report = life.system, life.report
    if fault.problems:
        report.expect_within(FAILOVER_LIMIT_S, lambda: not fault.problems & set(found := system.problems()) and
                             f'`dmg status` names none of {fault.problems}, but {found}')
    if life.promises_service(fault) and fault.effect != Effect.CLIENT:
        if report.expect_within(FAILOVER_LIMIT_S, life.clients.watch_progress(2)):
            problems = system.problems()
            report.expect('data_lost' not in problems, f'clients work, and `dmg status` says {problems}')
        else:
            problems = system.problems()
            report.say(f'`dmg status` says {problems}')
            report.expect(problems, 'clients wait, and `dmg status` says healthy')


def recovered(life):
    """The system must recover by itself. Otherwise the run ends, because the next fault could destroy the last copy."""
    system = life.system

    def complaint():
        pool = system.query()
        if not pool:
            return 'the pool does not answer'
        rebuild = pool['rebuild']
        if pool['state'] != 'Ready' or pool['disabled_targets'] or rebuild['state'] == 'busy' or rebuild['degraded']:
            return f'the pool has not recovered: it is {pool["state"]}, {pool["notes"]}'
        if system.joined() != len(system.members):
            return 'a rank has not joined'
        return (problems := system.problems()) and f'the pool has recovered, and `dmg status` says {problems}'
    assert life.report.expect_within(RECOVERY_LIMIT_S, complaint), f'`dmg status` says {system.problems() or "healthy"}'


def progress(life):
    is_served = life.report.expect_within(RECOVERY_LIMIT_S, life.clients.watch_progress(3))
    assert is_served, f'`dmg status` says {life.system.problems() or "healthy"}'


# ---- all space returns ----

def bounded_memory(life):
    for host in life.system.members:
        status = pathlib.Path(f'/proc/{life.system.engine_pid(host)}/status').read_text()
        peak_kib = int(re.search(r'^VmHWM:\s+(\d+)', status, re.M)[1])
        life.report.expect(peak_kib <= ENGINE_KIB_MAX, f'the engine of host {host} has used {peak_kib >> 10} MiB of memory')


def destroy_snapshots(life, prefix=''):
    for snapshot in life.system.daos('-j', 'cont', 'list-snaps', 'tank', 'home', check=True).json['response']:
        if (snapshot.get('name') or '').startswith(prefix):
            life.command(f'daos cont destroy-snap tank home --epc {snapshot["epoch"]}')


def excess_space(life, tier, known_bytes=0):
    hosts = len(life.system.members)
    excess = life.system.used_bytes()[tier] - life.empty_bytes[tier] * hosts // life.options.hosts
    if excess > SLACK_BYTES[tier] * hosts * life.system.targets + known_bytes:
        return f'the emptied pool uses more bytes than the new one: {excess} in the tier {tier}'


def excess_quota(life):
    if used := [quota for quota in life.system.quotas() if quota['bytes']]:
        return f'the quotas of the emptied container count bytes: {used}'


def delete_everything(life):
    """Deletes the files and not their container, whose end would hide a leak."""
    if 'standby' in life.system.daos('cont', 'list', 'tank', check=True).out:
        life.command('daos cont destroy tank standby --force')
    life.archive.destroy()
    life.command('daos cont set-prop tank home history:off')
    destroy_snapshots(life)
    life.clients.gateway.processes[0].call('abort_uploads')
    for folder in (*FOLDERS, CONTEST, JOBS, books.FOLDER):
        life.clients.uncached.call('remove_files', folder)
    life.clients.close_files()


def space_returns(life):
    system, clients, report = life.system, life.clients, life.report
    clients.reconnect_libraries()  # An idle library reports its usage of quotas only when it disconnects.
    delete_everything(life)
    report.expect_within(QUOTA_LIMIT_S, lambda: excess_quota(life))
    if life.avoids('crash-leaks-space') and report.counts['kill_mount']:
        with clients.stopped(clients.services):
            life.command('daos fs check tank home --flags remove,evict')
    report.expect_within(SPACE_LIMIT_S, lambda: excess_space(life, 'nvme'))
    if life.avoids('faults-leave-metadata'):
        known_bytes = METADATA_OF_A_FAULT * sum(report.counts[name] for name in FAULTS)
        report.expect_within(SPACE_LIMIT_S, lambda: excess_space(life, 'scm', known_bytes))
        report.say(f'used bytes: {system.used_bytes()} with the emptied container')
        clients.stop_services()
        life.command('daos cont destroy tank home --force')
    report.expect_within(SPACE_LIMIT_S, lambda: excess_space(life, 'scm'))
    report.say(f'used bytes: {life.empty_bytes} at first, {system.used_bytes()} now')


def clean_logs(life):
    for log in [*life.system.dir.glob('*.log'), *life.system.dir.glob('*.console')]:
        lines = [line for line in log.read_text(errors='replace').splitlines()
                 if re.search('assertion failed|Sanitizer|Segmentation fault|Aborted|signal (6|7|11)\\b', line)]
        life.report.expect(not lines, f'{log.name} reports a crash: {lines[:3]}')


AFTER_EACH_ROUND = recovered, settle_doubts, progress, present_files, results_of_jobs, equal_replicas, bounded_memory
AT_THE_END = {check.__name__: check for check in (all_files, equal_replicas, without_each_host, space_returns)}
