# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The faults. Each begins before its `yield`, and is over when it returns. None destroys more than the pool survives."""
import collections, contextlib, enum, os, shutil, signal, time
from cluster import wait_until
from disk_images import BLOCK, flip_bits, metadata_blocks, used_blocks
from hosts import sh
from partial import CLIENTS, dropping, losing_packets, stop_thread
from wrong_clock import DAY
from .clients import CAN_SUPERVISE
from .system import address

ROTTEN_BLOCKS = 24  # In metadata, and as many anywhere. From 50 on, `dmg status` asks for a new disk.
TAKEOVER_LIMIT_S = 120


class Effect(enum.Enum):
    """What the manual promises while a fault lasts."""
    FAILOVER = 'Clients go on after a pause.'
    OUTAGE = 'Clients may wait, and commands may fail.'
    CLIENT = 'Only one client is concerned.'


Fault = collections.namedtuple('Fault', 'name inject effect problems destroys')
FAULTS = {}


def fault(effect, problems=(), destroys=False):
    """Enters a fault in FAULTS. `dmg status` must name one of @problems. @destroys says that the host loses data."""
    def enter(function):
        inject = contextlib.contextmanager(function)
        FAULTS[function.__name__] = Fault(function.__name__, inject, effect, set(problems), destroys)
        return inject
    return enter


# ---- the network ----

def dropped(links):
    """@links are pairs of a sending host and an address. A wrong hardware address loses the packets without any error."""
    for host, to in links:
        sh(f'ip -n host{host} neigh replace {to} lladdr 02:00:00:00:00:01 dev eth0 nud permanent')
    yield
    for host, to in links:
        sh(f'ip -n host{host} neigh del {to} dev eth0')


def separated(some, others):
    return dropped([(a, address(b)) for x in some for y in others for a, b in ((x, y), (y, x))])


def all_but(life, *hosts):
    return [other for other in life.system.members if other not in hosts]


@fault(Effect.FAILOVER, ['host_down'])
def unplug_host(life, host, dice):
    life.system.cut_off(host)
    yield
    life.system.cut_off(host, False)


@fault(Effect.FAILOVER, ['host_down'])
def cut_host(life, host, dice):
    """Clients still reach the host, which must not serve them old data."""
    yield from separated([host], all_but(life, host))


@fault(Effect.FAILOVER)
def cut_link(life, host, dice):
    yield from separated([host], [dice.choice(all_but(life, host))])


@fault(Effect.FAILOVER)
def cut_one_direction(life, host, dice):
    yield from dropped([(host, address(dice.choice(all_but(life, host))))])


@fault(Effect.FAILOVER)
def cut_from_clients(life, host, dice):
    yield from dropped([(host, CLIENTS)])


@fault(Effect.FAILOVER)
def lose_packets(life, host, dice):
    with losing_packets(host):
        yield


@fault(Effect.OUTAGE, ['host_down'])
def split_in_halves(life, host, dice):
    half = host, dice.choice(all_but(life, host))
    yield from separated(half, all_but(life, *half))


# ---- engines and hosts ----

@fault(Effect.FAILOVER)
def kill_engine(life, host, dice):
    """Its server restarts it."""
    joins = life.system.join_nr()[host]
    wait_until('the host has an engine', lambda: life.system.signal_engine(host, signal.SIGKILL))
    yield
    wait_until('the engine joins again', lambda: life.system.join_nr()[host] > joins, 400)


@fault(Effect.FAILOVER)
def stick_thread(life, host, dice):
    """The thread never continues, so the engine has to end itself."""
    joins = life.system.join_nr()[host]
    stop_thread(life.system.engine_pid(host), dice.choice(['daos_sys', 'daos_mon', 'daos_tgt_0']))
    yield
    wait_until('the engine joins again', lambda: life.system.join_nr()[host] > joins, 400)


@fault(Effect.FAILOVER)
def pause_engine(life, host, dice):
    """The leading server restarts an engine of its own that hangs, so the status need not stay bad."""
    wait_until('the host has an engine', lambda: life.system.signal_engine(host, signal.SIGSTOP))
    yield
    life.system.signal_engine(host, signal.SIGCONT)


@fault(Effect.FAILOVER, ['host_down'])
def restart_host(life, host, dice):
    life.report.expect(life.system.stop(f'server{host}') == 0, f'the server of host {host} ends with an error')
    yield
    life.system.start_server(host)


@fault(Effect.FAILOVER, ['host_down'])
def kill_host(life, host, dice):
    life.system.power_off(host)
    yield
    life.system.start_server(host)


@fault(Effect.OUTAGE, ['no_answer'])
def kill_all_hosts(life, host, dice):
    hosts = life.system.members
    life.system.power_off(*hosts)
    yield
    for each in dice.sample(hosts, len(hosts)):
        time.sleep(dice.choice([0, 0, 1, 3, 10]))  # Hosts take different times to boot.
        life.system.start_server(each)


@fault(Effect.FAILOVER, ['host_down'], destroys=True)
def return_after_rebuild(life, host, dice):
    life.system.power_off(host)
    yield
    life.system.await_exclusion()
    life.system.dmg('pool', 'rebuild', 'start', 'tank', '--wait', check=True, timeout=600)
    life.system.start_server(host)


@fault(Effect.FAILOVER, ['clock_wrong'])
def wrong_clock(life, host, dice):
    """The host boots with a wrong clock, which then jumps to another wrong time."""
    system, errors = life.system, dice.sample([7200, -7200, 40 * DAY, -1100 * DAY], 2)
    joins = system.join_nr()[host]
    with restart_host(life, host, dice):
        system.set_clock(f'server{host}', errors[0])
    wait_until('the engine joins again', lambda: system.join_nr()[host] > joins, 400)
    system.set_clock(f'server{host}', errors[1])
    yield
    system.set_clock(f'server{host}', 0)


# ---- disks ----

@fault(Effect.FAILOVER, destroys=True)
def old_image(life, host, dice):
    system, image = life.system, life.system.dir / 'image'
    with pause_engine(life, host, dice):
        system.run('cp', '--sparse=always', system.disk_of(host), image, check=True)
    yield
    system.power_off(host)
    os.replace(image, system.disk_of(host))
    system.start_server(host)


@fault(Effect.FAILOVER, ['host_down'], destroys=True)
def lose_disk(life, host, dice):
    """The host also loses its engine's folder, and gets its old rank back by a format."""
    system = life.system
    system.power_off(host)
    shutil.rmtree(system.state_of(host) / 'engine0')
    system.make_blank(system.disk_of(host))
    yield
    wait_until('the system misses the rank', lambda: system.joined() == len(system.members) - 1, 120)
    system.start_server(host)
    wait_until('the host finds its system', lambda: 'Joined' in system.dmg('-l', address(host), 'system', 'query').out, 120)
    system.dmg('-l', address(host), 'storage', 'format', '--replace', check=True, timeout=300)


@fault(Effect.FAILOVER, ['host_down'], destroys=True)
def rot(life, host, dice):
    """Bits flip all over the disk during a power cut. A scrub then repairs them, before the next fault takes another copy."""
    system, disk = life.system, life.system.disk_of(host)
    system.power_off(host)
    blocks = [block for kind in (metadata_blocks, used_blocks) for block in dice.sample(kind(disk), ROTTEN_BLOCKS)]
    flip_bits(disk, [block + dice.randrange(BLOCK) for block in blocks])
    yield
    system.start_server(host)
    wait_until('the pool has the host again', system.has_all_targets, 400)
    scrub = system.scrub()
    life.report.expect(scrub.rc == 0, f'the scrub fails: {scrub}')


# ---- clients ----

@fault(Effect.CLIENT)
def kill_mount(life, host, dice):
    """The supervisor dies too, as in a crash of the host."""
    mount, job = dice.choice(list(zip(life.clients.mounts, life.clients.jobs)))
    with mount.crashed():
        job.forget_unsynced()
        yield


@fault(Effect.CLIENT)
def kill_daemon(life, host, dice):
    """The supervisor starts another one, so no call may fail."""
    mount = life.clients.supervised
    for _ in range(5):
        daemon = wait_until('the mount has a daemon', lambda: mount.pids()[1:])[-1]
        os.kill(daemon, signal.SIGKILL)
        time.sleep(dice.uniform(0.1, 2))  # Some kills meet the recovery.
    yield


if not CAN_SUPERVISE:
    del FAULTS['kill_daemon']


@fault(Effect.CLIENT)
def kill_gateway(life, host, dice):
    with life.clients.gateway.crashed():
        yield


@fault(Effect.CLIENT)
def pause_mount(life, host, dice):
    """The mount loses its leases, and the other clients change what it has cached.
    Its rival rests, because a lost claim rightly fails the changes of all programs of that user."""
    mount, rival = dice.choice(list(zip(life.clients.mounts, life.clients.rivals)))
    with rival.working, mount.paused():
        yield


@fault(Effect.CLIENT)
def outlast_lock(life, host, dice):
    """A mount pauses while its teller has a lock, until other tellers have taken that lock."""
    mount, rival, teller = dice.choice(list(zip(life.clients.mounts, life.clients.rivals, life.clients.tellers)))
    with rival.working, mount.may_lose_its_session():
        book = wait_until('the teller has a lock', lambda: teller.locked_book, TAKEOVER_LIMIT_S)
        with mount.paused():
            before = life.ledger.state()[book]
            yield
            life.report.expect_within(TAKEOVER_LIMIT_S, lambda: len(life.ledger.state()[book] - before) < 2 and
                                      f'no other mount gets the lock of {book}')


@fault(Effect.OUTAGE)
def unplug_clients(life, host, dice):
    """All mounts lose their leases, and race when the network returns. The rivals rest, as above."""
    with life.clients.resting(life.clients.rivals), dropping(CLIENTS, ''):
        yield
