# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The operations of the administrator. The round's fault comes inside `with life.fault_beside()`, or else after the operation."""
import collections, contextlib, copy, re, socket, time, urllib.request
from cluster import wait_until
from . import checks
from .clients import new_reader
from .interfaces import Failed
from .model import FOLDERS
from .system import address

SNAPSHOTS_MAX = 4

Operation = collections.namedtuple('Operation', 'name run moves_data is_possible')
OPERATIONS = {}


def operation(moves_data=False, is_possible=lambda life: True):
    """Enters an operation in OPERATIONS. One that @moves_data between hosts uses dmg, and may be refused while a host is down."""
    def enter(function):
        OPERATIONS[function.__name__] = Operation(function.__name__, function, moves_data, is_possible)
        return function
    return enter


def partly_frozen(life):
    """Clients go on in one folder, so that a command always meets writers. The state of the others is known exactly."""
    return life.model.frozen(*life.dice.sample(list(FOLDERS), len(FOLDERS) - 1))


# ---- snapshots and history ----

def take_snapshot(life):
    """The first snapshot stays for the whole life."""
    name = life.new_name('snapshot')
    with partly_frozen(life) as states:
        life.command(f'daos cont create-snap tank home --snap {name}', clean_up=f'daos cont destroy-snap tank home --snap {name}')
    life.snapshots[name] = states


def prune_snapshots(life):
    for name in list(life.snapshots)[1:1 - SNAPSHOTS_MAX]:
        checks.compare_snapshot(life, life.clients.uncached, name)
        del life.snapshots[name]
        life.command(f'daos cont destroy-snap tank home --snap {name}')


@operation()
def snapshot(life):
    with life.fault_beside():
        take_snapshot(life)


def undo(life, to, states):
    folder = life.dice.choice(list(states))
    with life.fault_beside(), life.model.frozen(folder):
        life.command(f'daos fs undo daos://tank/home/{folder[:-1]} --to {to}')
        life.model.restore(folder, states[folder], f'undo to {to}')
        checks.compare(life, life.clients.uncached, {folder: states[folder]}, 'after the undo')


@operation()
def undo_to_snapshot(life):
    undo(life, *life.dice.choice(list(life.snapshots.items())))


@operation()
def undo_to_moment(life):
    with partly_frozen(life) as states:
        second = int(time.time()) + 1
        wait_until('the second begins', lambda: time.time() > second)
    checks.progress(life)
    moment = time.strftime('%FT%TZ', time.gmtime(second))
    checks.compare(life, life.clients.uncached, states, f'at {moment}', f'.snapshots/@{moment}/')
    undo(life, moment, states)


@operation()
def rollback(life):
    """Mounts and the gateway keep running. The programs rest, because the fate of a call in flight is not known."""
    clients, name = life.clients, life.new_name('checkpoint')
    with clients.resting():
        life.command(f'daos cont create-snap tank home --snap {name}')
        states, entries = {folder: life.model.state_of(folder) for folder in FOLDERS}, life.ledger.state()
        notes = [(program, field, copy.copy(getattr(program, field))) for program in clients.programs for field in program.NOTES]
    checks.progress(life)
    with clients.resting():
        clients.close_files()
        with clients.stopped(clients.libraries):
            life.command(f'daos cont rollback tank home --snap {name} --evict')
        for folder, state in states.items():
            life.model.restore(folder, state, 'rollback')
        life.ledger.acknowledged = entries
        for note in notes:
            setattr(*note)
        await_gateway(life)
    life.command(f'daos cont destroy-snap tank home --snap {name}')


@operation()
def switch_quota(life):
    """The container lives some time with quotas, and some time without."""
    has_quota = bool(life.system.quotas())
    with life.fault_beside():
        life.command('daos fs remove-quota tank home --all' if has_quota else 'daos fs set-quota tank home --bytes 50GB --files 1M')


# ---- clients ----

def await_gateway(life):
    """The manual lets requests fail with 503 while the gateway opens its handles again."""
    def complaint():
        try:
            life.clients.gateway.processes[0].call('list', 'default/')
        except Failed as error:
            life.report.expect('(503,' in str(error), f'after an eviction, {error}')
            return '(503,' in str(error) and str(error)
    life.report.expect_within(checks.FAILOVER_LIMIT_S, complaint)


@operation()
def evict(life):
    """Only the gateway continues by itself."""
    clients = life.clients
    with clients.resting():
        with clients.stopped([service for service in clients.services if service is not clients.gateway]):
            life.command('dmg pool evict tank')
        await_gateway(life)


@operation()
def upgrade_mount(life):
    """No call may fail. The mount has a supervisor from then on."""
    mount = life.dice.choice(life.clients.mounts)
    life.system.run(*mount.user, 'dfuse', '--upgrade', mount.path, check=True, timeout=checks.FAILOVER_LIMIT_S)


# ---- copies ----

def compare_container(life, label, states):
    with new_reader(life, label) as reader:
        checks.compare(life, reader, states, f'in the container {label}')


def take_backup(life):
    """All but the first are incremental."""
    with partly_frozen(life) as states:
        life.command(f'daos cont backup tank home --to {life.system.dir}/backups')
    return states


def restore_backup(life):
    life.command(f'daos cont restore tank restored --from {life.system.dir}/backups',
                 clean_up='daos cont destroy tank restored --force')


@operation()
def backup(life):
    with life.fault_beside():
        states = take_backup(life)
    restore_backup(life)
    compare_container(life, 'restored', states)
    life.command('daos cont destroy tank restored --force')


@operation()
def restore(life):
    states = take_backup(life)
    with life.fault_beside():
        restore_backup(life)
    compare_container(life, 'restored', states)
    life.command('daos cont destroy tank restored --force')


@operation()
def follow(life):
    """Continues the copy of the last round that has left one. Returns the states that the copy has."""
    with socket.create_server(('127.0.0.1', 0)) as unused:
        metrics = f'127.0.0.1:{unused.getsockname()[1]}'
    line = f'daos cont backup tank home --follow --to daos://tank/standby --metrics {metrics}'
    follower = life.system.start('follower', *line.split())
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def has_reached(when):
        assert follower.poll() is None, f'the follower has ended: {life.system.console("follower")[-500:]}'
        now = time.time()
        with contextlib.suppress(OSError), without_proxy.open(f'http://{metrics}/metrics') as page:
            return now - float(re.search(r'^daos_follow_lag_seconds{.*} (\S+)$', page.read().decode(), re.M)[1]) > when

    def catch_up():
        begin = time.time()
        wait_until('the copy catches up', lambda: has_reached(begin), checks.RECOVERY_LIMIT_S)
    try:
        catch_up()
        with life.fault_beside():
            pass
        with partly_frozen(life) as states:
            catch_up()
            life.system.stop('follower')
    finally:
        life.system.stop('follower')
    compare_container(life, 'standby', states)
    return states


@operation()
def promote(life):
    states = follow(life)
    life.command('daos cont promote tank standby --force')
    compare_container(life, 'standby', states)
    life.command('daos cont destroy tank standby --force')
    checks.destroy_snapshots(life, 'follow-')


# ---- disks and hosts ----

@operation(moves_data=True)
def replace_disk(life):
    """This takes all of the pool's redundancy, so no fault comes beside it."""
    system, host = life.system, life.dice.choice(life.system.members)
    system.make_blank(new := system.dir / life.new_name('spare-disk'))
    life.command(f'dmg -l {address(host)} storage replace disk {new} --old {system.disk_of(host)} --force')
    system.adopt_disk(host, new)


@operation(moves_data=True, is_possible=lambda life: len(life.system.members) > 3)
def drain_host(life):
    host = life.dice.choice(life.system.members)
    with life.fault_beside(spare=host):
        life.command(f'dmg system drain --ranks {host} --wait')
    checks.present_files(life)
    life.command(f'dmg system reintegrate --ranks {host} --wait')


@operation(moves_data=True, is_possible=lambda life: life.system.spares and len(life.system.members) == life.options.hosts)
def add_host(life):
    host = life.system.add_spare()
    with life.fault_beside():
        life.command(f'dmg pool extend tank --ranks {host} --wait')


@operation(moves_data=True, is_possible=lambda life: len(life.system.members) > life.options.hosts)
def remove_host(life):
    host = life.dice.choice(life.system.members)
    with life.fault_beside(spare=host):
        life.command(f'dmg system remove --ranks {host}')
    life.system.retire(host)
