// SPDX-License-Identifier: BSD-2-Clause-Patent
// The system at a glance: what runs, what needs somebody, how busy it is, its pools.
import {el, badge, bytes, count, duration, link, say, table, usage} from './dom.js';
import {call, get} from './api.js';
import {charts, collect} from './chart.js';
import {ask} from './dialog.js';

/** Of each pool: how many nodes it may lose. Asked once, as it seldom changes. */
const factors = new Map();
export const forgetFactor = uuid => factors.delete(uuid);
async function factor(uuid) {
	if (!factors.has(uuid)) {
		const [prop] = await call('pool/get-prop', {id: uuid, names: ['rd_fac']});
		factors.set(uuid, Number(prop.value));
	}
	return factors.get(uuid);
}

/** All tiers of a pool together. */
export function space(pool) {
	const size = pool.usage?.reduce((n, t) => n + t.size, 0) ?? 0, free = pool.usage?.reduce((n, t) => n + t.free, 0) ?? 0;
	return {size, used: size - free};
}

export function health(pool) {
	const {rebuild = {}} = pool;
	if (pool.data_state === 'lost')
		return badge('bad', 'data lost');
	if (pool.data_state === 'waiting')
		return badge('bad', 'data unavailable');
	if (rebuild.derived_state === 'failing')
		return badge('bad', 'rebuild failing');
	if (rebuild.state === 'busy')
		return badge('busy', 'rebuilding');
	if (pool.query_error || !pool.state)
		return badge('bad', 'not responding');
	if (pool.dead_ranks && pool.dead_ranks !== '[]')
		return badge('bad', `ranks ${pool.dead_ranks} are dead`);
	if (rebuild.degraded)
		return badge('bad', 'degraded');
	return pool.state === 'Ready' ? badge('good', 'ready') : badge('busy', pool.state);
}

/** How far a rebuild is, if there is one, or is about to be. */
export function rebuilding(pool) {
	const {rebuild} = pool;
	if (rebuild?.state !== 'busy' && rebuild?.next !== 'soon')
		return null;
	const todo = rebuild.total_objects, done = Math.min(rebuild.objects, todo), label = `Rebuild of ${pool.label}`;
	const left = rebuild.seconds_left == null ? '' : `, ${duration(rebuild.seconds_left)} left`;
	if (rebuild.state !== 'busy')
		return el('div', {class: 'rebuild'}, el('h2', {}, label), el('p', {}, 'The rebuild starts soon.'));
	return el('div', {class: 'rebuild'}, el('h2', {}, label),
		el('progress', {max: 1, value: todo > 0 ? (done / todo).toFixed(4) : null, 'aria-label': label}),
		el('p', {}, todo > 0 ? `${done} of ${count(todo, 'object')}, ${bytes(rebuild.bytes)}${left}` : 'Scanning for objects to rebuild'));
}

export const notes = list => list.length > 0 && el('ul', {class: 'notes', 'aria-label': 'To do'}, list.map(n => el('li', {}, n)));

function createPool(again) {
	ask('New pool', [
		{label: 'Name', name: 'label', required: true, pattern: '[A-Za-z0-9._:\\-]{1,127}', autocomplete: 'off', hint: 'Letters, digits and . _ : -'},
		{label: 'Size', name: 'size', required: true, value: '50%', hint: 'Such as 100GB or 1.5TiB, or a part of all free space: 50%'},
		{label: 'Redundancy', name: 'rd_fac', value: '', options: [['', 'system default'], ['0', 'none'],
			['1', 'tolerates 1 failed node'], ['2', 'tolerates 2 failed nodes']]}],
	'Create', async ({label, size, rd_fac}) => {
		await call('pool/create', {label, size, properties: rd_fac && [{name: 'rd_fac', value: rd_fac}] || []});
		say(`Pool ${label} is ready`);
		again();
	});
}

async function poolTable(pools, admin) {
	const lines = await Promise.all(pools.map(async p => {
		const {size, used} = space(p), lost = admin && p.state === 'Ready' ? await factor(p.uuid).catch(() => null) : null;
		return [el('a', {href: link('pool', p.label || p.uuid)}, p.label || p.uuid), health(p), usage(`Space of ${p.label}`, used, size),
			...admin ? [lost == null ? '–' : lost === 0 ? 'none' : `tolerates ${count(lost, 'failed node')}`] : []];
	}));
	return lines.length > 0 ? table('Pools', ['Pool', 'State', 'Space used', ...admin ? ['Redundancy'] : []], lines)
		: el('p', {}, admin ? 'There is no pool yet.' : 'You have no access to any pool. Ask an administrator to add you to an access list.');
}

function summary(system, pools) {
	const serving = system.members.filter(m => m.state === 'Joined').length, hosts = new Set(system.members.map(m => m.addr)).size;
	const size = pools.reduce((n, p) => n + space(p).size, 0), used = pools.reduce((n, p) => n + space(p).used, 0);
	const fact = (value, name, bad) => el('div', {class: bad ? 'bad' : ''}, el('dt', {}, name), el('dd', {}, value));
	return el('dl', {class: 'facts'}, fact(hosts, 'hosts'),
		fact(`${serving} of ${system.members.length}`, 'engines running', serving < system.members.length),
		fact(pools.length, 'pools'), fact(bytes(used), `used of ${bytes(size)}`));
}

export async function overview({session, again}) {
	const [system, {pools}] = await Promise.all([session.admin ? call('system/query') : null, get('/api/pools'), collect()]);
	const todo = [...system?.notes ?? [], ...pools.flatMap(p => (p.notes ?? []).map(n => `${p.label}: ${n}`))];
	return el('div', {}, el('h1', {}, session.system), system && summary(system, pools), notes(todo), pools.map(rebuilding), charts(),
		el('section', {}, el('div', {class: 'title'}, el('h2', {}, 'Pools'),
			session.admin && el('button', {type: 'button', onclick: () => createPool(again)}, 'New pool')),
		await poolTable(pools, session.admin)));
}
