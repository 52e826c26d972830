# SPDX-License-Identifier: BSD-2-Clause-Patent
"""The course of a life: rounds of one operation and one fault, and then the last checks."""
import concurrent.futures, contextlib, itertools, random, time
from cluster import wait_until
from . import administrator, checks
from .archive import Archive
from .avoid import AVOIDABLE
from .clients import Clients
from .faults import FAULTS, Effect
from .ledgers import Ledger
from .model import Model
from .system import POOL_MB_PER_HOST

COMMAND_LIMIT_S = 600
CHECKED_FROM_S = 8  # Shorter faults end before the system has reacted, which is a case of its own.
WITHOUT_A_HOST = {'pool_degraded', 'engine_stopped', 'pool_nearly_full'}  # what `dmg status` may say after a drain


class CommandFailed(Exception):
    """Ends an operation, but not the life."""


class Life:
    def __init__(self, system, options, report):
        self.system, self.options, self.report = system, options, report
        self.dice, self.serials = random.Random(options.seed), itertools.count(1)
        self.model, self.ledger, self.snapshots = Model(report), Ledger(report), {}
        self.clients, self.archive = Clients(self), Archive(self)
        self.operation = self.fault = None  # of this round
        self.injection = None  # the future of this round's fault, once that has begun
        self.is_beside_fault = False

    def avoids(self, defect):
        assert defect in AVOIDABLE
        return defect in self.options.avoid

    def new_name(self, kind):
        return f'{kind}{next(self.serials)}'

    # ---- faults ----

    def promises_service(self, fault):
        return fault.effect != Effect.OUTAGE

    def inject(self, dice, hosts):
        fault, host, seconds = self.fault, dice.choice(hosts), dice.choice(self.options.fault_seconds)
        time.sleep(dice.uniform(0, 0.5))  # The fault meets different steps of the command.
        self.report.say(f'  {fault.name} for {seconds} s' + ('' if fault.effect == Effect.CLIENT else f', host {host}'))
        with fault.inject(self, host, dice):
            time.sleep(seconds)
            if seconds >= CHECKED_FROM_S:
                checks.during_fault(self, fault)
        self.report.say(f'  {fault.name} is over')
        self.report.count(fault.name)

    @contextlib.contextmanager
    def fault_beside(self, spare=None):
        """Lets the round's fault come during the block, on another host than @spare. The engines are back afterwards."""
        moves_data = self.operation and self.operation.moves_data
        if not self.fault or (moves_data and self.fault.destroys):
            yield
            return
        with concurrent.futures.ThreadPoolExecutor() as threads:
            hosts = [host for host in self.system.members if host != spare]
            self.injection = threads.submit(self.inject, random.Random(self.dice.random()), hosts)
            self.is_beside_fault = True
            try:
                yield
            finally:
                self.await_end_of_fault()

    def await_end_of_fault(self):
        self.is_beside_fault = False
        self.injection.result()
        if self.operation and self.operation.moves_data:  # The pool may lack a host on purpose.
            wait_until('the hosts are back', lambda: set(self.system.problems()) <= WITHOUT_A_HOST,
                       checks.RECOVERY_LIMIT_S)
        else:
            checks.recovered(self)

    # ---- commands ----

    def run_command(self, line):
        program, *words = line.split()
        return getattr(self.system, program)(*words, timeout=COMMAND_LIMIT_S)

    def command(self, line, clean_up=None):
        """A command must succeed, unless a fault takes away what it needs. In either case the life needs its result.
        So after a failure beside a fault, the command runs once more when the fault is over.
        @clean_up removes what the first attempt may have left."""
        if self.operation:
            self.report.say(f'  {line}')
        result = self.run_command(line)
        if result.rc != 0 and self.is_beside_fault:
            text = f'`{line}` fails during {self.fault.name}: {result.err.strip()[-600:]}'
            if self.promises_service(self.fault):
                self.report.wrong(text)
            else:
                self.report.say(f'  {text}')
                self.report.count('commands that were repeated after an outage')
            self.await_end_of_fault()
            if clean_up:
                self.run_command(clean_up)
            result = self.run_command(line)
        if result.rc != 0:
            raise CommandFailed(f'`{line}` fails: {result}')

    # ---- the course ----

    def begin(self):
        system = self.system
        system.up().pool('tank', f'{POOL_MB_PER_HOST * self.options.hosts}MB', '--properties=rd_fac:1', '--tier-ratio=15,85')
        system.cont('tank', 'home', '--properties', ','.join(['history:5m', *self.options.properties]))
        self.command('dmg pool update-acl tank -e A::nobody@:rw')
        self.command('daos cont update-acl tank home -e A::nobody@:rwta')
        checks.recovered(self)
        self.empty_bytes = system.used_bytes()
        if self.options.full:
            self.archive.fill()
        self.clients.start()
        checks.progress(self)

    def rarest(self, entries, tries):
        """Each entry comes once before any comes again."""
        if not entries:
            return None
        entry = min(self.dice.sample(entries, len(entries)), key=lambda entry: tries.count(entry.name))
        tries.append(entry.name)
        return entry

    def live(self):
        options, tries, end = self.options, [], time.monotonic() + self.options.seconds
        for number in itertools.count(1):
            operations = [entry for entry in map(administrator.OPERATIONS.get, options.operations) if entry.is_possible(self)]
            faults = [FAULTS[name] for name in options.faults]
            if time.monotonic() >= end or (options.once and all(entry.name in tries for entry in operations + faults)):
                return
            self.round(number, self.rarest(operations, tries), self.rarest(faults, tries))

    def round(self, number, operation, fault):
        self.report.situation = f'round {number} ({", ".join(entry.name for entry in (operation, fault) if entry)})'
        self.report.say(self.report.situation)
        administrator.take_snapshot(self)
        administrator.prune_snapshots(self)
        checks.progress(self)
        self.operation, self.fault, self.injection = operation, fault, None
        if operation:
            try:
                operation.run(self)
                self.report.count(operation.name)
            except CommandFailed as error:
                self.report.wrong(str(error))
        self.operation = None
        if fault and not self.injection:
            checks.recovered(self)
            self.inject(self.dice, self.system.members)
        for check in checks.AFTER_EACH_ROUND:
            check(self)

    def end(self):
        report, options = self.report, self.options
        report.situation = 'the end'
        calls = sorted({call for program in self.clients.programs for call in program.calls()})
        report.expect_within(checks.FAILOVER_LIMIT_S,
                             lambda: (missing := report.missing(calls)) and f'these calls have not run: {missing}')
        self.clients.end_programs()
        missing = report.missing(options.operations + options.faults)
        report.expect(not missing, f'these have not run: {", ".join(missing)}')
        for name, check in checks.AT_THE_END.items():
            if name in options.checks:
                report.say(name)
                check(self)
        self.clients.stop_services()
