// SPDX-License-Identifier: BSD-2-Clause-Patent
// Choosing a past state of a container's files, and restoring from it.
import {el, count, say} from './dom.js';
import {get, post, query} from './api.js';
import {ask, tell} from './dialog.js';

let chosen = {}; // {key of the container, moment: {name, time, snapshot, thinned}}

/** Returns the past state in which the container is shown, or nothing for the present. */
export const pastOf = place => chosen.key === query(place) ? chosen.moment : undefined;
export const forgetPast = () => { chosen = {}; };

const exactTime = s => new Date(s * 1000).toLocaleString(undefined, {dateStyle: 'medium', timeStyle: 'long'});
const when = moment => `${moment.snapshot ? `in snapshot ${moment.name}, taken ` : ''}on ${exactTime(moment.time)}`;
const localInput = time => new Date(time - time.getTimezoneOffset() * 60000).toISOString().slice(0, 19);

/** The browser converts the time to UTC, because the console's host may be in another time zone. */
async function choose(place, again) {
	const {snapshots} = await get('/api/snapshots', place).catch(() => ({snapshots: []}));
	const names = snapshots.map(s => s.name || `0x${s.epoch}`), past = pastOf(place);
	ask('Show an earlier state', [
		{label: 'State', name: 'snapshot', options: [['', 'At the time below'], ...names.map(n => [n, `Snapshot ${n}`])]},
		{label: 'Time', name: 'time', type: 'datetime-local', step: 1, required: true,
			value: localInput(past ? new Date(past.time * 1000) : new Date()), hint: 'In your time zone'}],
	'Show', async ({snapshot, time}) => {
		const at = snapshot || `${new Date(time).toISOString().slice(0, 19)}Z`;
		chosen = {key: query(place), moment: await get('/api/moment', {...place, at})};
		again();
	});
}

export const chooseButton = (place, text, again) => el('button', {type: 'button', onclick: () => choose(place, again)}, text);

export function restore(place, path, isFolder, again) {
	const past = pastOf(place), name = path.split('/').at(-1) || place.cont;
	ask(`Restore ${name}?`, [
		el('p', {}, `This replaces its present contents with those ${when(past)}. You can undo this later.`),
		isFolder && {label: 'Also remove files that were created later', name: 'prune', type: 'checkbox'}].filter(Boolean),
	'Restore', async ({prune}) => {
		const done = await post(`/api/undo?${query({...place, path})}`, {to: past.name, keep_new: prune !== 'on'});
		again();
		if (!done.before)
			return say(`${name} has nothing to restore`);
		const before = await get('/api/moment', {...place, at: done.before}).then(when, () => `in ${done.before}`);
		tell(`${name} is restored`, el('p', {}, `${count(done.restored, 'item')} restored, ${done.removed} removed.`),
			el('p', {}, `To undo this, restore the folder as it was ${before}.`));
	}, true);
}

export function pastBanner(place, folder, again) {
	const past = pastOf(place);
	const leave = () => {
		forgetPast();
		again();
	};
	return el('div', {class: 'past'},
		el('p', {}, `You see this folder as it was ${when(past)}.`,
			past.thinned && ' This is the latest state that the history keeps before the time you chose.'),
		el('div', {class: 'buttons'},
			el('button', {type: 'button', class: 'main', onclick: () => restore(place, folder || '/', true, again)},
				'Restore this folder'),
			chooseButton(place, 'Another time', again),
			el('button', {type: 'button', onclick: leave}, 'Back to the present')));
}
