// SPDX-License-Identifier: BSD-2-Clause-Patent
// The hosts with their engines and disks, and what an administrator can do with them.
import {el, action, badge, notes, say, sentence, table, usage} from './dom.js';
import {call, callForRanks, callUntilDone, get, post, promptly, query} from './api.js';
import {ask, tell} from './dialog.js';
import {hasRank} from './layout.js';
import {statusReport, verdict} from './status.js';

const RANK_ACTIONS = [
	{verb: 'Start', states: ['Stopped', 'Errored', 'Excluded'], method: 'system/start', done: 'has joined',
		effect: 'The engine rejoins, and the pools resync it.'},
	{verb: 'Stop', states: ['Joined', 'Errored'], method: 'system/stop', done: 'has stopped', danger: true, guarded: true,
		effect: 'Data that has no replica on another running rank is unavailable until the rank starts again.'},
	{verb: 'Drain', states: ['Joined'], method: 'system/drain', done: 'is being drained',
		effect: 'All pools move their data from this rank to the other ranks.'},
	{verb: 'Reintegrate', states: ['Joined'], method: 'system/drain', request: {reint: true}, done: 'is being reintegrated',
		applies: (rank, pools) => pools.some(p => hasRank(p.disabled_ranks, rank)),
		effect: 'Pools that have drained or excluded this rank use it again.'},
];

const state = (text, good) => badge(good ? 'good' : 'bad', text);
const callHost = (host, method, request) => post(`/api/host/${method}?${query({host})}`, request);

/** Runs @offer only if all pools can do without the ranks of @selection. The server checks that again when it acts. */
const ifSpare = (selection, title, offer) => call('system/guard', selection).then(offer, e =>
	tell(title, el('p', {class: 'problem'}, sentence(e.message)), el('p', {}, sentence('Only `dmg` can force this.'))));

function engineRow(member, pools, isAlone, again) {
	const {rank} = member;
	const confirm = a => ask(`${a.verb} rank ${rank}?`, [el('p', {}, a.effect)], a.verb, async () => {
		await callForRanks(a.method, {ranks: String(rank), ...a.request});
		say(`Rank ${rank} ${a.done}`);
		again();
	}, a.danger);
	const offer = a => a.guarded && !isAlone ? ifSpare({ranks: String(rank)}, `Rank ${rank} is needed`, () => confirm(a)) : confirm(a);
	return [`Rank ${rank}`, state(member.state, member.state === 'Joined'), member.fault_domain || '–', member.info || '–',
		el('span', {class: 'buttons'}, RANK_ACTIONS.filter(a => a.states.includes(member.state) && (a.applies?.(rank, pools) ?? true))
			.map(a => action(a.verb, `rank ${rank}`, () => offer(a))))];
}

function markFaulty(addr, disk, again) {
	const effect = 'The engine stops using the disk. Data without redundancy on it becomes unavailable.';
	ask(`Mark ${disk.path} as faulty?`, [el('p', {}, effect)], 'Mark faulty', async () => {
		const {status} = await callHost(addr, 'storage-set-faulty', {uuid: disk.uuid, force: false});
		if (status !== 0)
			throw new Error('No running engine of this host has the disk');
		say(`${disk.path} is marked as faulty`);
		again();
	}, true);
}

/** UUIDs of new disks that are formatted, by the UUID of the old disk. A refused replacement can be repeated with them. */
const formatted = new Map();

function replaceDisk(addr, disk, again) {
	ask(`Replace ${disk.path}`, [el('p', {}, 'Insert a blank disk first. The pools then rebuild their data on it.'),
		{label: 'Path of the new disk', name: 'path', value: disk.path, required: true}], 'Replace', async ({path}) => {
		if (!formatted.has(disk.uuid))
			formatted.set(disk.uuid, (await callHost(addr, 'storage-add', {path, engine: disk.engine})).uuid);
		await callHost(addr, 'storage-replace', {old_uuid: disk.uuid, new_uuid: formatted.get(disk.uuid)});
		say(`${disk.path} is replaced`);
		again();
	});
}

/** Only a running engine knows a disk's UUID, space and errors. */
function diskRow(addr, disk, again) {
	const {path, size_bytes: size, health} = disk, serves = disk.uuid && disk.state === 'ok';
	return [path, state(disk.state, disk.state === 'ok'),
		serves ? usage(`Reserved space of ${path}`, Math.max(size - disk.free_bytes, 0), size) : '–',
		health ? `${health.errors} I/O, ${health.checksum_errors} checksum` : '–', disk.roles.join(', '),
		disk.model || '–', disk.serial || '–',
		serves ? action('Mark faulty', path, () => ifSpare({hosts: addr}, `${path} is needed`, () => markFaulty(addr, disk, again)))
			: disk.uuid && action('Replace', path, () => replaceDisk(addr, disk, again))];
}

/** A storage token yields the keys of the whole system, so the console does not issue one. */
const addHost = () => tell('Add a host', el('ol', {}, [
	'On a storage host, run `dmg token create storage`.',
	'On the new host, install the packages, and run `daos_server join TOKEN --storage DISK`.',
	'Choose Extend on the page of each pool that is to use it.'].map(step => el('li', {}, sentence(step)))));

function removeHost(addr, again) {
	ask(`Remove ${addr} permanently?`, [el('p', {}, 'All pools first move their data to the other hosts. Keep this page open meanwhile.'),
		{label: 'The host has failed: give up its data without redundancy', name: 'force', type: 'checkbox'}],
	'Remove', async ({force}) => {
		await callUntilDone('system/remove', {hosts: addr, force: force === 'on'});
		say(`${addr} is removed`);
		again();
	}, true);
}

function host(addr, all, pools, scan, again) {
	const members = all.filter(m => m.addr === addr), name = members[0].host;
	return el('section', {},
		el('div', {class: 'title'}, el('h2', {}, name || addr), name && el('span', {class: 'hint'}, addr),
			members.length < all.length && action('Remove', addr, () => removeHost(addr, again))),
		table(`Engines of ${addr}`, ['Engine', 'State', 'Fault domain', 'Reason', 'Actions'],
			members.map(m => engineRow(m, pools, all.length === 1, again))),
		scan.bdevs ? table(`Disks of ${addr}`, ['Disk', 'State', 'Reserved by pools', 'Errors', 'Roles', 'Model', 'Serial number', 'Actions'],
			scan.bdevs.map(disk => diskRow(addr, disk, again))) : el('p', {class: 'problem'},
				sentence(scan.error ?? '')),
		notes(scan.notes ?? []));
}

export async function hosts({again}) {
	const [status, system, scans, list] = await Promise.all([statusReport(), promptly('system', () => call('system/query')),
		promptly('hosts', () => get('/api/hosts')), promptly('pools', () => get('/api/pools'))]);
	const members = system.value?.members ?? [];
	return el('div', {}, el('div', {class: 'title'}, el('h1', {}, 'Hosts'), el('button', {type: 'button', onclick: addHost}, 'Add a host')),
		verdict(status), el('p', {class: 'problem'}, sentence(system.error ?? '')),
		[...new Set(members.map(m => m.addr))].map(addr =>
			host(addr, members, list.value?.pools ?? [], scans.value?.hosts[addr] ?? scans, again)));
}
