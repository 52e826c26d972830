// SPDX-License-Identifier: BSD-2-Clause-Patent
// Live charts of throughput and latency, from the engines' counters, and of space.
import {el, svg, bytes, choice, duration} from './dom.js';
import {get, promptly} from './api.js';

const WIDTH = 360, HEIGHT = 120;
/** Two samples that are more than @gapMs apart are not connected. */
const RANGES = {
	recent: {title: 'Last 10 minutes', shownMs: 600000, gapMs: 75000},
	day: {title: 'Last 24 hours', shownMs: 86400000, gapMs: 750000},
};
let range = 'recent', samples = [], bounds = [];

export const forgetSamples = () => { samples = []; };

/** Adds the samples that are new since the last call. */
export const collect = () => promptly(`metrics ${range}`, async () => {
	const known = samples, answer = await get('/api/metrics', {range, since: known.at(-1)?.t ?? 0});
	if (samples !== known) // the range or the user has changed meanwhile
		return;
	const all = [...known, ...answer.samples];
	samples = all.filter(s => s.t > all.at(-1).t - RANGES[range].shownMs);
	bounds = answer.bounds.map(b => typeof b === 'number' ? b : Infinity);
});

/** [[before, sample]] of successive samples whose counters can be compared. */
const intervals = () => samples.slice(1).map((s, i) => [samples[i], s])
	.filter(([before, s]) => s.t - before.t <= RANGES[range].gapMs && s.hosts === before.hosts);

const sum = (sample, name, pool) => Object.entries(sample.pools)
	.reduce((n, [uuid, p]) => n + (!pool || uuid === pool ? p[name] ?? 0 : 0), 0);

/** [{t, y}] of a counter's growth in a second. An engine that was started again begins at 0. */
function rate(name, pool) {
	return intervals().map(([before, s]) =>
		({t: s.t, y: Math.max(0, (sum(s, name, pool) - sum(before, name, pool)) / (s.t - before.t) * 1000)}));
}

/** A pool that has not answered reports no space, which does not mean that none is used. */
const knowsSpace = (sample, pool) => (pool ? [sample.pools[pool]] : Object.values(sample.pools)).every(p => p?.data_used != null);

/** The line ends at @now, the figure of the page's table, which is younger than the last sample. */
const used = (pool, now) => [
	...samples.filter(s => knowsSpace(s, pool)).map(s => ({t: s.t, y: sum(s, 'data_used', pool) + sum(s, 'meta_used', pool)}))
		.filter(p => p.y > 0),
	...now > 0 && samples.length > 0 ? [{t: samples.at(-1).t, y: now}] : []];

/** How often each bucket of a histogram was hit up to a sample. */
function buckets(sample, name, pool) {
	const total = bounds.map(() => 0);
	for (const [uuid, p] of Object.entries(sample.pools))
		if (!pool || uuid === pool)
			(p[name] ?? []).forEach((n, i) => { total[i] += n; });
	return total;
}

/** As Prometheus's histogram_quantile() has it: values are spread evenly in their bucket. Nothing happened: no point. */
function quantile(name, pool, q) {
	return intervals().flatMap(([earlier, s]) => {
		const now = buckets(s, name, pool), before = buckets(earlier, name, pool);
		const hits = now.map((n, k) => n - before[k]), all = hits.at(-1);
		if (!(all > 0))
			return [];
		const k = hits.findIndex(n => n >= q * all), low = k > 0 ? bounds[k - 1] : 0, below = k > 0 ? hits[k - 1] : 0;
		return [{t: s.t, y: bounds[k] === Infinity ? low : low + (bounds[k] - low) * (q * all - below) / Math.max(hits[k] - below, 1)}];
	});
}

/** The next 1, 2 or 5 with zeros: the axis does not jump about. */
function ceiling(y) {
	const power = 10 ** Math.floor(Math.log10(y || 1));
	return [1, 2, 5, 10].map(n => n * power).find(n => n >= y) ?? y;
}

/** @lines: [{name, points}] */
function chart(title, lines, format, floor) {
	const end = samples.at(-1)?.t ?? 0, top = ceiling(Math.max(floor, ...lines.flatMap(l => l.points.map(p => p.y))));
	const begin = Math.min(end - 60000, samples[0]?.t ?? end);
	const x = t => ((t - begin) / (end - begin || 1) * WIDTH).toFixed(1), y = v => (HEIGHT - v / top * HEIGHT).toFixed(1);
	const segment = (p, i, all) => `${p.t - all[i - 1]?.t <= RANGES[range].gapMs ? 'L' : 'M'}${x(p.t)},${y(p.y)}h0`;
	const last = l => end - l.points.at(-1)?.t <= RANGES[range].gapMs ? format(l.points.at(-1).y) : '–';
	return el('figure', {class: 'chart'},
		el('figcaption', {}, el('h2', {}, title), lines.map((l, i) =>
			el('span', {class: `key line-${i}`}, `${l.name} `, el('strong', {}, last(l))))),
		el('div', {class: 'plot'}, el('span', {class: 'top'}, format(top)),
			svg('svg', {viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': 'true'},
				lines.map((l, i) => svg('path', {class: `line-${i}`, d: l.points.map(segment).join('')}))),
			el('span', {class: 'since'}, `${duration((end - begin) / 1000)} earlier`),
				el('span', {class: 'now'}, end > 0 && new Date(end).toLocaleTimeString())));
}

/** @usedNow: raw bytes. @pool: a UUID; none: all together. */
export function charts(again, usedNow, pool) {
	const choose = value => {
		range = value;
		forgetSamples();
		again();
	};
	const speed = n => `${bytes(n)}/s`;
	return el('section', {class: 'charts', 'aria-label': 'Charts'},
		el('div', {class: 'tools'},
			choice('Period', Object.entries(RANGES).map(([key, r]) => [key, r.title]), range, choose)),
		chart('Throughput', [{name: 'read', points: rate('read', pool)}, {name: 'written', points: rate('written', pool)}], speed, 1e6),
		chart('Latency, 99th percentile', [{name: 'read', points: quantile('read_latency', pool, 0.99)},
			{name: 'write', points: quantile('write_latency', pool, 0.99)}], duration, 1e-3),
		chart('Raw space', [{name: 'used', points: used(pool, usedNow)}], bytes, 1e6));
}
