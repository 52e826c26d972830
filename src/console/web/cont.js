// SPDX-License-Identifier: BSD-2-Clause-Patent
// A container: its files, properties and access list.
import {el, link, say} from './dom.js';
import {call, get, post, recent, remove} from './api.js';
import {ask} from './dialog.js';
import {accessList, properties} from './access.js';
import {files} from './files.js';
import {quotas} from './quotas.js';
import {snapshots} from './snapshots.js';

const LEVELS = [['rt', 'read'], ['rwt', 'read and write'], ['rwdtTaAo', 'everything'], ['', 'nothing']];

function destroy(pool, cont) {
	ask(`Destroy container ${cont}?`, [el('p', {}, 'All its data will be deleted. This cannot be undone.'),
		{label: `Type ${cont} to confirm`, name: 'sure', required: true, autocomplete: 'off'},
		{label: 'Even if programs use it', name: 'force', type: 'checkbox'}],
	'Destroy', async ({sure, force}) => {
		if (sure !== cont)
			throw new Error(`This is not ${cont}: nothing was destroyed`);
		await remove('/api/cont', {pool, cont, force: force === 'on' ? 1 : 0});
		say(`Container ${cont} is destroyed`);
		location.hash = link('pool', pool);
	}, true);
}

function grant(place, user, again) {
	ask(`Give ${user} access to ${place.cont}`, [
		el('p', {},
			`The console acts as the container's owner, and gives ${user} all permissions. The owner stays the same.`),
		{label: 'Owner', name: 'owner', value: 'root', required: true, hint: 'Usually the user who created the container'}],
	'Give access', async ({owner}) => {
		await post('/api/grant', {...place, owner});
		if (await get('/api/conts', place).then(() => false, e => e.status === 403))
			await call('pool/update-acl', {id: place.pool, entries: [`A::${user}@:r`]});
		again();
	});
}

function denied(error, place, {admin, user}, again) {
	return el('div', {class: 'stack'}, el('p', {class: 'problem'}, error.message), el('p', {},
		admin ? el('button', {type: 'button', onclick: () => grant(place, user, again)}, `Give ${user} access`)
			: 'The owner of the container can add you to its access list.'));
}

async function settings(place, about, again) {
	const change = body => post('/api/cont', {...place, ...body});
	return [await snapshots(place, again), about.posix && await quotas(place, again),
		properties(about.properties, {again, set: (name, value) => change({properties: {[name]: value}})}),
		about.acl && accessList(about.acl, LEVELS,
			{again, add: entry => change({acl_entry: entry}), remove: principal => change({acl_remove: principal})})];
}

export async function container({session, rest: [pool, cont, ...path], again}) {
	const place = {pool, cont}, above = [cont, ...path].slice(0, -1), isRoot = path.length === 0;
	const crumbs = el('nav', {class: 'crumbs', 'aria-label': 'Place'}, el('a', {href: link('pool', pool)}, pool),
		above.map((name, i) => el('a', {href: link('container', pool, cont, ...path.slice(0, i))}, name)));
	let about;
	try {
		about = await recent('/api/cont', place);
	} catch (e) {
		if (e.status !== 403)
			throw e;
		return el('div', {}, crumbs, el('h1', {}, cont), denied(e, place, session, again));
	}
	return el('div', {}, crumbs,
		el('div', {class: 'title'}, el('h1', {}, path.at(-1) ?? cont),
			isRoot && el('button', {type: 'button', class: 'danger', onclick: () => destroy(pool, cont)}, 'Destroy')),
		about.posix ? await files({pool, cont, path, again})
			: el('p', {}, 'This is not a POSIX container, so it has no files to show.'),
		isRoot && await settings(place, about, again));
}
