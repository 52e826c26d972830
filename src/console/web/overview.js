// SPDX-License-Identifier: BSD-2-Clause-Patent
// The system at a glance: what runs, what needs somebody, how busy it is, its pools.
import {el, badge, bytes, count, duration, link, notes, say, sentence, table, usage} from './dom.js';
import {call, get, promptly} from './api.js';
import {charts, collect} from './chart.js';
import {ask} from './dialog.js';
import {survives} from './layout.js';
import {statusReport, verdict} from './status.js';

/** All tiers of a pool together. */
export function space(pool) {
	const size = pool.usage?.reduce((n, t) => n + t.size, 0) ?? 0, free = pool.usage?.reduce((n, t) => n + t.free, 0) ?? 0;
	return {size, used: size - free};
}

export function health(pool) {
	const {rebuild = {}} = pool;
	if (pool.data_state === 'lost')
		return badge('bad', 'data may be lost');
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
		return el('div', {class: 'rebuild'}, el('h2', {}, label), el('p', {}, 'The rebuild has not started yet.'));
	return el('div', {class: 'rebuild'}, el('h2', {}, label),
		el('progress', {max: 1, value: todo > 0 ? (done / todo).toFixed(4) : null, 'aria-label': label}),
		el('p', {}, todo > 0 ? `${done} of ${count(todo, 'object')}, ${bytes(rebuild.bytes)}${left}` : 'Scanning for objects to rebuild'));
}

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

/** @report: of `dmg status`, which only administrators get. */
function poolTable(pools, admin, report) {
	const lines = pools.map(p => {
		const {size, used} = space(p), available = report?.pools.find(r => r.uuid === p.uuid)?.available_bytes;
		return [el('a', {href: link('pool', p.label || p.uuid)}, p.label || p.uuid),
			available === 0 && p.state === 'Ready' ? badge('bad', 'full') : health(p),
			p.usage ? usage(`Space of ${p.label}`, used, size) : '–', survives(p),
			...admin ? [available == null ? '–' : `${bytes(available)} for files`] : []];
	});
	if (lines.length > 0)
		return table('Pools', ['Pool', 'State', 'Raw space used', 'Survives now', ...admin ? ['Available'] : []], lines);
	return el('p', {}, admin ? 'There is no pool yet.'
		: 'You have no access to any pool. Ask an administrator to add you to an access list.');
}

function summary(report) {
	const fact = (value, name, bad) => el('div', {class: bad ? 'bad' : ''}, el('dt', {}, name), el('dd', {}, value));
	const share = ({ok, total}, thing, state) =>
		fact(`${ok} of ${total}`, `${thing}${total === 1 ? '' : 's'} ${state}`, ok < total);
	return el('dl', {class: 'facts'}, share(report.hosts, 'host', 'responding'), share(report.engines, 'engine', 'in service'),
		share(report.disks, 'disk', 'working'), fact(bytes(report.unreserved_bytes), 'not in any pool'));
}

export async function overview({session: {admin}, again}) {
	const [status, list] = await Promise.all([admin && statusReport(), promptly('pools', () => get('/api/pools')), collect()]);
	const pools = list.value?.pools ?? [], report = status.value;
	const advised = new Set(report?.problems.map(p => p.subject));
	const todo = pools.filter(p => !advised.has(p.label)).flatMap(p => (p.notes ?? []).map(n => `${p.label}: ${n}`));
	return el('div', {}, el('h1', {}, 'Overview'),
		el('div', {class: 'stack'}, admin && verdict(status), report && summary(report), notes(todo),
			pools.map(rebuilding)),
		charts(again, pools.reduce((n, p) => n + space(p).used, 0)),
		el('section', {}, el('div', {class: 'title'}, el('h2', {}, 'Pools'),
			admin && el('button', {type: 'button', onclick: () => createPool(again)}, 'New pool')),
		list.error ? el('p', {class: 'problem'}, sentence(list.error)) : poolTable(pools, admin, report)));
}
