#!/usr/bin/env python3
# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Runs the simulation with fixed seeds. Prints `ok NAME` and `not ok NAME: why`.

`sim_check.py itself` tests the simulation instead: a seed gives the same run with both compilers, and planted bugs are found."""
import json, math, os, pathlib, re, subprocess, sys, tempfile, time

top = pathlib.Path(__file__).resolve().parent.parent
build = os.environ.get('BUILD', 'build')
jobs = os.environ.get('JOBS', str(os.cpu_count()))
fixed = os.environ.get('SIM_SEEDS', '1..8')
# A planted bug, and options under which few seeds are needed to find it.
planted = [(1, ['--faults', 'crash', '--only', 'power', '--work', 'keys,array', '--seconds', '200']),
           (2, ['--faults', 'crash', '--work', 'keys,array']), (3, ['--faults', 'storm', '--seconds', '100']),
           (4, ['--faults', 'crash', '--work', 'attr', '--seconds', '120']),
           (6, ['--faults', 'none', '--work', 'array', '--seconds', '30']), (7, ['--faults', 'none', '--seconds', '120']),
           (8, ['--faults', 'storm', '--work', 'life,attr']), (11, ['--faults', 'network', '--work', 'keys', '--seconds', '600']),
           (12, ['--faults', 'storm', '--work', 'attr']),
           (13, ['--faults', 'none', '--work', 'map', '--seconds', '60']),
           (14, ['--nodes', '1', '--clients', '2', '--faults', 'crash', '--work', 'keys,array'])]


def replicated(text):
    return ['--rf', '1', '--nodes', '3', '--seconds', '100', *text.split()]


def leased(options: str) -> list[str]:
    return f'--work leases --clients 2 --cache 65536 {options}'.split()


# Of leases.
planted += [(43, leased('--faults none --seconds 60')), (44, leased('--faults none --seconds 60 --rf 1 --nodes 3')),
            (45, leased('--faults none --seconds 60')), (47, leased('--faults storm --only client-kill --seconds 200 --nodes 1'))]


def mounted(work: str, options: str) -> list[str]:
    return f'--work {work} --clients 3 --targets 1 --cache 65536 {options}'.split()


# Of one tree for many mounts.
calm = '--nodes 1 --faults none --seconds 5'
planted += [(bug, mounted('tree', calm)) for bug in (6, 59, 60, 61)]
planted += [(bug, mounted('turns', calm)) for bug in (43, 59, 61, 62)]
planted += [(47, mounted('tree', '--nodes 1 --faults storm --only client-kill --seconds 30')),
            (67, mounted('tree', '--nodes 1 --faults storm --only partition --seconds 60'))]
splits = '--splits --nodes 4 --targets 2'
planted += [(73, mounted('turns', f'{splits} --faults none --seconds 5'))]
# Of read leases.
planted += [(63, mounted('cached', '--nodes 3 --rf 0 --faults storm --only kill,pause --seconds 40')),
            (64, mounted('cached', '--nodes 3 --rf 1 --faults storm --only pause --seconds 40')),
            (65, mounted('cached', '--nodes 2 --rf 1 --faults none --seconds 5')), (66, mounted('cached', calm))]
# Of sessions.
stormy = '--nodes 3 --rf 1 --faults storm --seconds 60'
planted += [(bug, mounted('sessions', stormy)) for bug in (80, 82)]
planted += [(bug, mounted('sessions', '--nodes 1 --faults none --seconds 30')) for bug in (81, 83, 84)]
# Of replicated objects.
planted += [(15, replicated('--clients 8 --faults network --only leader --work map,keys')),
            (16, replicated('--clients 8 --faults network --only leader --work map,keys')),
            (17, replicated('--faults storm --only kill,partition --work keys')),
            (19, replicated('--faults none --work map,keys')),
            (20, replicated('--nodes 4 --clients 8 --cache 65536 --faults network --only leader --work keys')),
            (22, replicated('--faults storm --work keys,bank')),
            (23, replicated('--faults network --only leader --work map,bank')),
            (24, replicated('--faults none --work bank')),
            (25, replicated('--clients 8 --faults storm --only kill,partition --work keys,map')),
            (26, replicated('--faults none --work map,files')),
            (27, replicated('--faults network --only slow-link,clock --work bank')),
            (28, replicated('--clients 10 --faults network --only leader,slow-link --work map,bank')),
            (29, replicated('--faults storm --only kill,partition --work keys')),
            (30, replicated('--faults network --only slow-link,clock --work bank')),
            (31, ['--rf', '1', '--nodes', '2', '--targets', '1', '--faults', 'none', '--work', 'keys', '--seconds', '600']),
            (32, replicated('--faults none --work map,keys')), (33, replicated('--faults network --only flaky --work keys')),
            (34, replicated('--faults network --only leader --work map,keys')),
            (49, replicated('--nodes 2 --targets 1 --clients 5 --cache 65536 --faults outage --only stall,blackout --work keys --seconds 300')),
            (50, replicated('--rf 0 --nodes 6 --clients 8 --cache 65536 --faults network --only slow-link,clock --work bank')),
            (38, replicated('--seal --faults none --work map,files'))]
# Of erasure-coded ones.
planted += [(39, replicated('--ec 2 --clients 2 --faults none --work stripes')),
            (41, replicated('--ec 2 --clients 2 --faults none --work stripes'))]
# Of handles.
planted += [(51, ['--handles']), (52, ['--handles'])]
# Of clocks.
planted += [(77, ['--clocks']), (78, ['--clocks'])]
# Of past states.
past = '--work past --clients 2 --targets 1 --seconds 150'.split()
planted += [(bug, [*past, '--nodes', '1', '--faults', 'none']) for bug in range(68, 73)]
planted += [(bug, ['--story', 'rollback']) for bug in (85, 86)]
# Of membership.
members = '--faults members --work keys --clients 2 --cache 65536 --seconds 200'.split()
planted += [(55, members)]
# Of partial failures.
partial = '--faults partial --clients 3 --cache 65536 --seconds 150'.split()
planted += [(bug, [*partial, '--rf', '1', '--nodes', '4']) for bug in (75, 76)]


def disasters(host_nr: int, events: str) -> list[str]:
    return f'--disasters --hosts {host_nr} --nodes {host_nr} --rf 1 --only {events}'.split()


# Of disasters.
planted += [(53, disasters(3, 'away,lose')), (54, disasters(3, 'rewind')), (56, disasters(6, 'die')), (57, disasters(3, 'away'))]
planted += [(74, disasters(3, 'rot')), (79, ['--faults', 'wear', '--seconds', '60'])]
# Those that take longer.
planted += [(58, ['--count', 'restarts']),
                (46, leased('--faults storm --only client-kill --seconds 200 --nodes 1')),
                (48, leased('--faults storm --only pause,partition --seconds 200 --nodes 1')),
                (40, replicated('--ec 2 --seconds 600 --faults network --only slow-link --work stripes')),
                (42, replicated('--nodes 4 --seconds 300 --faults storm --work map,stripes')),
                (5, ['--faults', 'storm', '--only', 'leader', '--work', 'attr', '--seconds', '600']),
                (9, ['--faults', 'crash', '--only', 'client-kill', '--work', 'files', '--seconds', '600']),
                (10, ['--faults', 'storm', '--work', 'keys,array']),
                (18, replicated('--faults storm --only power,partition --work keys')),
                (21, replicated('--faults storm --work keys,bank')),
           (35, replicated('--faults storm --nodes 4 --work map,files')),
           (36, replicated('--faults storm --nodes 4 --only kill --work map,keys')),
           (37, replicated('--clients 5 --faults network --only pause,leader --work keys --seconds 200'))]
failed = 0


def say(ok, name, why=''):
    global failed
    failed += not ok
    print(f'ok {name}' if ok else f'not ok {name}: {why}', flush=True)
    return ok


def sim(*options, dir='sim', cc=None):
    """The limit is on CPU time, because this script may get only the time that other tests leave unused."""
    env = {**os.environ, 'SIM_BUILD': f'{build}/{dir}', 'BUILD': build} | ({'CC': cc} if cc else {})
    p = subprocess.run(['prlimit', '--cpu=3600', 'scripts/sim', *options], cwd=top, env=env, stdout=subprocess.PIPE,
                       stderr=subprocess.STDOUT, text=True, errors='replace', stdin=subprocess.DEVNULL)
    return p.returncode, p.stdout


def hashes(name, dir='sim', cc=None):
    path = top / build / f'sim-hashes-{name}'
    path.unlink(missing_ok=True)
    sim('--seeds', '1..3', '--seconds', '60', '--jobs', jobs, '--no-shrink', '--hashes', str(path), dir=dir, cc=cc)
    return path.read_text() if path.exists() else None


def last(text):
    return (text.strip().split('\n') or [''])[-1]


def find(bugs):
    """Stops at the first seed that finds the bug. One in 15 does for the rarest, so hundreds are there for bad luck."""
    for bug, options in bugs:
        begin = time.monotonic()
        code, out = sim('--bug', str(bug), '--seeds', '1..400', '--failures', '1', '--jobs', jobs, '--no-shrink', *options)
        seed = re.search(r'^seed (\d+) FAILED', out, re.M)
        found = code != 0 and seed is not None
        if found:  # the seed must have failed because of the bug
            code, out = sim('--seeds', f'{seed[1]}..{seed[1]}', '--no-shrink', *options)
        say(found and code == 0, f'planted bug {bug} is found, in {time.monotonic() - begin:.0f} s', out[-1000:].replace('\n', ' '))


tests_itself = sys.argv[1:] == ['itself']
for dir, cc in (('sim', None), ('sim-clang', 'clang-22'))[:1 + tests_itself]:
    code, out = sim('build', dir=dir, cc=cc)
    if not say(code == 0, f'simulation builds with {cc or "the default compiler"}', out[-2000:]):
        sys.exit(1)
if tests_itself:
    first, other = hashes('first'), hashes('clang', dir='sim-clang', cc='clang-22')
    say(first and first == other, 'a seed is the same run when clang compiled it', f'{first} {other}')
    find(planted)
    sys.exit(failed > 0)
p = subprocess.run(['scripts/check-sim', f'{build}/sim'], cwd=top, stdout=subprocess.PIPE, text=True)
say(p.returncode == 0, 'nothing of the machine gets into the simulation', p.stdout[-2000:])
first, second = hashes('first'), hashes('second')
say(first and first == second, 'a seed run twice is the same run', f'{first} {second}')
code, out = sim('--seeds', fixed, '--jobs', jobs)
say(code == 0, f'seeds {fixed}: {last(out)}', out[-3000:])
code, out = sim('--seeds', '9..14', '--jobs', jobs)
say(code == 0, f'seeds 9..14: {last(out)}', out[-3000:])
for profile, seeds, seconds in (('disk', '1..3', '150'), ('memory', '1..6', '120'), ('full', '1..2', '120'), ('rot', '1..4', '120'), ('ruin', '1..3', '120'),
                                ('outage', '1..8', '150'), ('wear', '1..4', '60'), ('decay', '1..8', '120'), ('wreck', '1..3', '120')):
    code, out = sim('--faults', profile, '--seeds', seeds, '--seconds', seconds, '--jobs', jobs)
    say(code == 0, f'faults {profile}, seeds {seeds}: {last(out)}', out[-3000:])
code, out = sim(*'--faults cable --nodes 3 --rf 1 --clients 2 --work turns,tree,cached --seconds 45 --seeds 1..8'.split(), '--jobs', jobs)
say(code == 0, f'disks are absent and return under mounts, seeds 1..8: {last(out)}', out[-3000:])
for profile, seeds in (('storm', '1..4'), ('decay', '1..2')):
    code, out = sim('--seal', '--faults', profile, '--seeds', seeds, '--seconds', '100', '--jobs', jobs)
    say(code == 0, f'checksums, faults {profile}, seeds {seeds}: {last(out)}', out[-3000:])
code, out = sim('--faults', 'full', '--rf', '2', '--work', 'array,full', '--seeds', '1..8', '--seconds', '100', '--jobs', jobs)
say(code == 0, f'replicas of a full pool, seeds 1..8: {last(out)}', out[-3000:])
code, out = sim('--faults', 'full', '--nodes', '3', '--work', 'array,bank,full', '--seeds', '10..13', '--seconds', '150', '--jobs', jobs)
say(code == 0, f'the first transaction comes while changes wait for space, seeds 10..13: {last(out)}', out[-3000:])
code, out = sim('--faults', 'crash', '--only', 'lose,crash-io,kill,power', '--rf', '1', '--nodes', '4', '--work', 'keys', '--seeds', '1..8',
                '--seconds', '200', '--jobs', jobs)
say(code == 0, f'engines die while they replace what a lost disk had, seeds 1..8: {last(out)}', out[-3000:])
code, out = sim(*'--nodes 1 --clients 1 --faults storm --only clock,kill,power --work array,life --seconds 200 --cache 65536 --seeds 1..60'.split(),
                '--jobs', jobs)
say(code == 0, f'the only engine starts with a clock that was set back, seeds 1..60: {last(out)}', out[-3000:])
code, out = sim('--faults', 'years', '--clients', '3', '--seeds', '1..4', '--seconds', '5400', '--jobs', jobs)
say(code == 0, f'disks are lost again and again, ranks join and leave, seeds 1..4: {last(out)}', out[-3000:])
code, out = sim('--scale', '3,10,40,200', '--json')
costs = {(r['engines'], r['step']): r for r in map(json.loads, re.findall(r'^{.*}$', out, re.M))}
busiest = {key: r['busiest_node_messages'] for key, r in costs.items()}
say(code == 0 and (200, 'stop') in busiest, 'systems of 3 to 200 engines live, with collectives whole and broken', last(out))
for step, rounds in (('query', 1), ('map update', 1), ('disconnect', 2), ('destroy', 2)):
    nr, bound = busiest.get((200, step), 1 << 30), rounds * (4 * math.sqrt(200) + 20) + 20
    say(nr < bound, f'{step} of 200 engines asks no engine for {bound:.0f} messages or more', f'the busiest has {nr}')
for step in ('connect, open, read', 'close, disconnect'):
    few, many = (costs.get((nr, step), {}).get('messages', 0) for nr in (10, 200))
    say(0 < many <= 2 * few, f'{step}: 200 engines need at most twice the messages of 10', f'{many} and {few}')
p = subprocess.run(['bench/scale_counts.py', '--check'], cwd=top, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
say(p.returncode == 0, 'with the default settings, all IO500 phases grow with the hosts', p.stdout[-3000:])
for options in ('--seeds 1..8', '--seeds 1..4 --nodes 2 --rf 1'):
    code, out = sim(*members, *options.split(), '--jobs', jobs)
    say(code == 0, f'dead and firewalled hosts leave the system, and no others, {options}: {last(out)}', out[-3000:])
for options in '--seeds 1..6 --rf 1 --nodes 4', '--seeds 7..9 --rf 2 --nodes 5 --ec 2':
    code, out = sim(*partial, *options.split(), '--jobs', jobs)
    say(code == 0, f'calls complete while a link is broken or a thread is stuck, {options}: {last(out)}', out[-3000:])
code, out = sim('--disasters', '--seeds', '1..20', '--jobs', jobs)
say(code == 0, f'hosts die, boot late, lose disks and return with old ones, seeds 1..20: {last(out)}', out[-3000:])
code, out = sim(*disasters(2, 'hang'), '--seeds', '1..20', '--jobs', jobs)
say(code == 0, f'the pool service of two hosts survives a disk that hangs, seeds 1..20: {last(out)}', out[-3000:])
for options in '--only rot,away,lose,blackout --seeds 1..10', '--only rot,away --ec 2 --seeds 1..4':
    code, out = sim('--disasters', *options.split(), '--jobs', jobs)
    say(code == 0, f'blocks rot on all hosts, and each one with a readable copy is read, {options}: {last(out)}', out[-3000:])
code, out = sim('--disasters', '--transactions', '--seeds', '1..10', '--jobs', jobs)
say(code == 0, f'transactions stay atomic in disasters, seeds 1..10: {last(out)}', out[-3000:])
code, out = sim('--disasters', '--drains', '--seeds', '1..6', '--jobs', jobs)
say(code == 0, f'a host is drained during disasters, seeds 1..6: {last(out)}', out[-3000:])
code, out = sim('--disasters', '--transactions', '--avoid-defects', '--seed', '270')
say(code == 0, 'a key whose transaction has lost its coordinator gives an error until the loss is accepted', out[-3000:])
for story, promise in (('siblings', 'a target without witnesses counts as old if another one of its engine is found'),
                       ('dropped', 'a returning host that drops a prepared write stays intact for an unnoticed loss'),
                       ('vacant', 'a transaction whose coordinator is lost stalls no resync after the loss is accepted'),
                       ('rollback', 'an excluded host shows no client what was rolled back'),
                       ('revival', 'a destroyed container that an old image brings back is removed'),
                       ('stray', 'such a container does not stall a rebuild, even if nothing shows that the image is old')):
    code, out = sim('--story', story, '--seeds', '1..2', '--jobs', jobs)
    say(code == 0, promise, out[-3000:])
for count, promise in (('scan', 'a target of 100 engines does at most twice the work of one of 10 in a rebuild'),
                       ('restarts', 'a rebuild with a restart every minute ends, and copies at most 1.5 times the bytes'),
                       ('rolling', 'a rolling restart copies only what was written meanwhile, and empties no replica'),
                       ('crowded', 'busy writers in a crowded pool find space during a rebuild, and the rebuild ends'),
                       ('keys', 'a rebuild takes no flush for a small key, and no request for a removed one'),
                       ('files', 'a small file takes as many requests on 100 engines as on 3, and a listing takes few')):
    code, out = sim('--count', count)
    say(code == 0, promise, out[-3000:])
for options in '--seeds 1..4', '--ec 2 --seeds 1..2':
    code, out = sim('--progressive', '--work', 'files,leases', '--clients', '2', '--seconds', '60', *options.split(), '--jobs', jobs)
    say(code == 0, f'files of the progressive layout survive faults, {options}: {last(out)}', out[-3000:])
code, out = sim('--copied', '--faults', 'storm', '--rf', '1', '--nodes', '4', '--work', 'map,bank,array,past,files', '--seconds', '60',
                '--seeds', '1..2', '--jobs', jobs)
say(code == 0, f'objects with more shards than the pool has targets survive faults: {last(out)}', out[-3000:])
code, out = sim('--handles', '--seeds', '1..3')
say(code == 0, 'evicted handles stop working everywhere, and open ones need no service', out[-3000:])
code, out = sim('--crowd', '1000')
say(code == 0, 'a thousand clients of one target all get their turn, and so do users', out[-3000:])
runs = [sim('--cores', '--targets', nr) for nr in ('1', '16')]
rates = [json.loads(line) for _, out in runs for line in re.findall(r'^{.*}$', out, re.M)]
say([code for code, _ in runs] == [0, 0] and all(rates[1][op] > 12 * rates[0][op] for op in ('fetches', 'updates')),
    'an engine with 16 cores does more than 12 times as much as with one', str(runs)[-3000:])
code, out = sim('--seeds', '1..4', '--faults', 'storm', '--helpers', '2', '--work', 'keys,files,array', '--seconds', '60', '--jobs', jobs)
say(code == 0, f'with helpers: {last(out)}', out[-3000:])
for options in ('--faults none --seeds 1..3', '--faults storm --seeds 1..12'):
    code, out = sim(*leased(f'--seconds 60 {options}'), '--jobs', jobs)
    say(code == 0, f'mounts with leases, {options}: {last(out)}', out[-3000:])
for options in ('--faults none --seconds 10 --seeds 1..4', '--faults storm --seconds 30 --seeds 1..16',
                '--faults storm --seconds 30 --ec 2 --seeds 1..2', f'{splits} --faults none --seconds 10 --seeds 1..4',
                f'{splits} --faults storm --seconds 30 --seeds 1..12'):
    code, out = sim(*mounted('turns,tree,cached', f'--clients 4 {options}'), '--jobs', jobs)
    say(code == 0, f'mounts share one tree, and read leases keep their promise, {options}: {last(out)}', out[-3000:])
for options in '--faults none --seconds 20 --seeds 1..4', f'{stormy} --seeds 1..20':
    code, out = sim(*mounted('sessions', options), '--jobs', jobs)
    say(code == 0, f'locks exclude, lost ones are fenced, and open files stay, {options}: {last(out)}', out[-3000:])
for options in '--nodes 3 --seeds 1..10', '--ec 2 --seeds 1..4':
    code, out = sim(*past, '--faults', 'storm', *options.split(), '--jobs', jobs)
    say(code == 0, f'moments, rollbacks and lists of changes match their model, {options}: {last(out)}', out[-3000:])
cut_off_past = '--rf 1 --nodes 2 --clients 4 --targets 1 --cache 65536 --faults storm --only partition,oneway,leader --work map,past'
code, out = sim(*cut_off_past.split(), '--seconds', '100', '--seeds', '1..40', '--jobs', jobs)
say(code == 0, f'an excluded engine that is cut off shows no state from before a rollback: {last(out)}', out[-3000:])
code, out = sim('--clocks', '--seeds', '1..12')
say(code == 0, 'wrong clocks neither move the epochs nor harm a history, seeds 1..12', out[-3000:])
code, out = sim('--limits')
say(code == 0, 'limits of pools and containers hold, and are reached', out[-3000:])
code, out = sim('--seeds', '1..4', '--faults', 'storm', '--work', 'map,attr', '--jobs', jobs)
say(code == 0, f'targets leave and come back: {last(out)}', out[-3000:])
code, out = sim('--seeds', '1..4', '--faults', 'storm', '--cache', '64', '--seconds', '80', '--jobs', jobs)
say(code == 0, f'with memory for a few pages of metadata: {last(out)}', out[-3000:])
for options in ('--ec 2 --faults storm --seeds 1..4 --seconds 100', '--ec 4 --faults storm --work stripes,map --clients 3 --seeds 1..3 --seconds 100',
                '--ec 2 --faults decay --work stripes,keys --clients 2 --seeds 1..3 --seconds 100',
                '--ec 2 --seal --faults storm --work stripes,map --clients 2 --seeds 1..4 --seconds 100'):
    code, out = sim(*options.split(), '--jobs', jobs)
    say(code == 0, f'erasure code, {options}: {last(out)}', out[-3000:])
for seed in range(7, 400):  # About one seed in fifty reaches that state. Any change of timing changes which one.
    with tempfile.NamedTemporaryFile('r', errors='replace') as log:
        os.environ.update(D_LOG_FILE=log.name, D_LOG_MASK='NOTE')
        code, out = sim(*('--ec 4 --rf 2 --nodes 6 --clients 1 --targets 1 --faults storm --only kill,power,partition,lose --work stripes '
                          f'--seconds 300 --seeds {seed}..{seed}').split())
        del os.environ['D_LOG_FILE'], os.environ['D_LOG_MASK']
        said = log.read()
    reached = 'pool_data_unavailable' in said
    if reached or code != 0:
        break
say(code == 0, f'ranks fail until cells have too few nodes, and come back: {last(out)}', out[-3000:])
say(reached, 'meanwhile the dead ranks are excluded, and the pool reports that data is unavailable', 'no seed comes to that')
sys.exit(failed > 0)
