// SPDX-License-Identifier: BSD-2-Clause-Patent
// Where a pool lies and what it survives, and the actions that enlarge it.
import {el, action, badge, bytes, count, say, sentence, table} from './dom.js';
import {call, callUntilDone} from './api.js';
import {ask} from './dialog.js';

/** @set is as pool/query writes it: "[0-2,5]". */
export const hasRank = (set, rank) => (set?.match(/\d+(-\d+)?/g) ?? [])
	.map(range => range.split('-').map(Number)).some(([first, last = first]) => first <= rank && rank <= last);

/** The figure of `dmg status`. */
export function survives(pool) {
	const hosts = pool.survives?.now;
	return hosts == null ? '–' : hosts === 0 ? 'no loss of a host' : `the loss of ${count(hosts, 'host')}`;
}

function grow(pool, again) {
	const size = (pool.usage ?? []).reduce((n, tier) => n + tier.size, 0);
	ask(`Grow pool ${pool.label}`, [
		el('p', {}, 'Its engines restart one after another. If you leave this page before the end, repeat the same size.'),
		{label: 'New raw size in GB', name: 'size', type: 'number', min: 0, step: 'any', required: true,
			hint: `It has ${bytes(size)} now. A pool cannot shrink.`}], 'Grow', async values => {
		await callUntilDone('pool/grow', {id: pool.uuid, total_bytes: Math.round(values.size * 1e9)});
		say(`Pool ${pool.label} has grown`);
		again();
	});
}

function extend(pool, spares, again) {
	ask(`Extend pool ${pool.label}`, [el('p', {}, 'The pool moves a share of its data to the new rank.'),
		{label: 'Rank', name: 'rank', options: spares.map(m => [String(m.rank), `Rank ${m.rank} on ${m.host || m.addr}`])}],
	'Extend', async ({rank}) => {
		await call('pool/extend', {id: pool.uuid, ranks: [Number(rank)]});
		say(`Pool ${pool.label} is being extended`);
		again();
	});
}

export const redundancy = pool => pool.survives &&
	el('p', {}, sentence(`With rd_fac:${pool.rd_fac}, the pool now survives ${pool.survives.text}.`));

/** For administrators. */
export async function poolHosts(pool, again) {
	const [{members}, ranks] = await Promise.all([call('system/query'),
		call('pool/query', {id: pool.uuid, health_only: true, show_enabled: true})]);
	const isEnabled = m => hasRank(ranks.enabled_ranks, m.rank), isUsed = m => isEnabled(m) || hasRank(ranks.disabled_ranks, m.rank);
	const spares = members.filter(m => m.state === 'Joined' && !isUsed(m));
	const state = m => m.state !== 'Joined' ? badge('bad', m.state)
		: isEnabled(m) ? badge('good', 'in service') : badge('bad', 'has disabled targets');
	return el('section', {}, el('div', {class: 'title'}, el('h2', {}, 'Hosts'),
		el('span', {class: 'buttons'}, action('Grow', pool.label, () => grow(pool, again)),
			spares.length > 0 && action('Extend', pool.label, () => extend(pool, spares, again)))),
	table('Hosts of the pool', ['Host', 'Rank', 'State', 'Pool service'], members.filter(isUsed)
		.map(m => [m.host || m.addr, String(m.rank), state(m), ranks.svc_reps.includes(m.rank) ? 'replica' : '–'])));
}
