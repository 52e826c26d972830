// SPDX-License-Identifier: BSD-2-Clause-Patent
// The snapshots of a container.
import {el, action, date, say, table} from './dom.js';
import {post, query, recent, remove} from './api.js';
import {ask, tell} from './dialog.js';

export async function snapshots(place, again) {
	const {snapshots: list = [], error} = await recent('/api/snapshots', place).catch(e => ({error: e.message}));
	const name = snapshot => snapshot.name || `0x${snapshot.epoch}`;
	const create = () => ask('New snapshot', [{label: 'Name', name: 'name', required: true, autocomplete: 'off'}], 'Create',
		async values => {
			const {warnings} = await post(`/api/snapshots?${query(place)}`, values);
			say(`Snapshot ${values.name} is taken`);
			if (warnings.length > 0)
				tell(`Snapshot ${values.name} may lack files`, ...warnings.map(text => el('p', {}, `Warning: ${text}.`)));
			again();
		});
	const destroy = s => ask(`Destroy snapshot ${name(s)}?`, [el('p', {}, 'This cannot be undone.')], 'Destroy', async () => {
		await remove('/api/snapshots', {...place, epoch: s.epoch});
		say(`Snapshot ${name(s)} is destroyed`);
		again();
	}, true);
	return el('details', {}, el('summary', {}, el('h2', {}, 'Snapshots')), el('p', {class: 'problem'}, error),
		list.length > 0 && table('Snapshots', ['Snapshot', 'Taken', 'Actions'],
			list.map(s => [name(s), date(s.taken), action('Destroy', `snapshot ${name(s)}`, () => destroy(s))])),
		el('button', {type: 'button', onclick: create}, 'New snapshot'));
}
