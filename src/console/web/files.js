// SPDX-License-Identifier: BSD-2-Clause-Patent
// The files of a POSIX container.
import {el, action, bytes, count, date, link, say, searchForm, sentence, table} from './dom.js';
import {get, post, query, recent, upload} from './api.js';
import {ask} from './dialog.js';
import {chooseButton, pastBanner, pastOf, restore} from './past.js';

const uploads = new Set(); // of {key of the folder, file, sent, begun, abort}
let shown = {}; // {key of the folder, search, page}

const keyOf = (place, folder) => query({...place, folder});
const shownState = place => ({...place, ...pastOf(place) && {at: pastOf(place).name}});
const change = (place, path, body) => post(`/api/dir?${query({...place, path})}`, body);

async function send(place, folder, file, replace, again) {
	const one = {key: keyOf(place, folder), file, sent: 0, begun: Date.now(), abort: new AbortController()};
	uploads.add(one);
	again();
	try {
		await upload({...place, path: `${folder}/${file.name}`, ...replace && {replace: 1}}, file,
			sent => { one.sent = sent; }, one.abort.signal);
		say(`${file.name} is uploaded`);
	} catch (e) {
		say(e.message, !one.abort.signal.aborted);
	}
	uploads.delete(one);
	again();
}

function progress({file, sent, begun, abort}) {
	const speed = sent * 1000 / Math.max(Date.now() - begun, 1);
	return el('div', {class: 'rebuild'},
		el('div', {class: 'title'}, el('p', {}, `${file.name}: ${bytes(sent)} of ${bytes(file.size)}, ${bytes(speed)}/s`),
			action('Cancel', `the upload of ${file.name}`, () => abort.abort())),
		el('progress', {max: file.size || 1, value: sent, 'aria-label': `Upload of ${file.name}`}));
}

/** Sends nothing if one file is too large. One dialog asks about all files that exist already. */
async function sendAll(place, folder, list, again) {
	const old = [];
	try {
		for (const file of list)
			if ((await get('/api/upload-check', {...place, path: `${folder}/${file.name}`, size: file.size})).exists)
				old.push(file);
	} catch (e) {
		say(`Nothing was uploaded: ${e.message}`, true);
		return;
	}
	list.filter(f => !old.includes(f)).forEach(f => send(place, folder, f, false, again));
	if (old.length > 0)
		ask(`Replace ${old.length === 1 ? old[0].name : count(old.length, 'file')}?`,
			[el('p', {}, `This folder already contains ${old.map(f => f.name).join(', ')}. The existing content will be lost.`)], 'Replace',
			async () => old.forEach(f => send(place, folder, f, true, again)), true);
}

function show(change, again) {
	Object.assign(shown, change);
	again();
}

function pager({page, pages, total}, again) {
	const turn = (text, to) =>
		el('button', {type: 'button', disabled: to === page, onclick: () => show({page: to}, again)}, text);
	return el('nav', {class: 'tools', 'aria-label': 'Pages of the folder'},
		turn('First', 0), turn('Previous', Math.max(page - 1, 0)), turn('Next', Math.min(page + 1, pages - 1)),
		turn('Last', pages - 1), el('span', {}, `Page ${page + 1} of ${pages}, ${total} entries`));
}

function tools(place, folder, again) {
	const finder = searchForm('Names in this folder', shown.search, search => show({search, page: 0}, again));
	if (pastOf(place))
		return [pastBanner(place, folder, again), el('div', {class: 'tools'}, finder)];
	const input = el('input', {type: 'file', id: 'upload', multiple: true, class: 'unseen', onchange: e => {
		sendAll(place, folder, [...e.target.files], again);
		e.target.value = '';
	}});
	return el('div', {class: 'tools'}, input, el('label', {for: 'upload', class: 'button main'}, 'Upload files'),
		el('button', {type: 'button', onclick: () => ask('New folder', [{label: 'Name', name: 'name', required: true, autocomplete: 'off'}], 'Create',
			async ({name}) => {
				await change(place, `${folder}/${name}`, {do: 'mkdir'});
				again();
			})}, 'New folder'),
		chooseButton(place, 'Show earlier state', again), finder);
}

function entry(place, folder, e, again) {
	const path = `${folder}/${e.name}`, parts = path.split('/').slice(1);
	const name = e.odd ? e.name : e.kind === 'dir' ? el('a', {class: 'dir', href: link('container', place.pool, place.cont, ...parts)}, e.name)
		: e.kind === 'file' ? el('a', {href: `/api/file?${query({...shownState(place), path})}`, download: e.name}, e.name)
			: e.name;
	const rename = () => ask(`Rename ${e.name}`, [{label: 'New name', name: 'name', value: e.name, required: true, autocomplete: 'off'}], 'Rename',
		async ({name: to}) => {
			await change(place, path, {do: 'rename', to: `${folder}/${to}`});
			again();
		});
	const drop = () => ask(`Remove ${e.name}?`, [e.kind === 'dir' && el('p', {}, 'All its contents will be removed too.')].filter(Boolean), 'Remove', async () => {
		await change(place, path, {do: 'remove'});
		say(`${e.name} is removed`);
		again();
	}, true);
	return [name, e.kind === 'file' ? bytes(e.size) : e.kind === 'dir' ? 'folder' : e.kind, date(e.changed), !e.odd && el('span', {class: 'buttons'},
		pastOf(place) ? action('Restore', e.name, () => restore(place, path, e.kind === 'dir', again))
			: [action('Rename', e.name, rename), action('Remove', e.name, drop)])];
}

/** @path: names of the folders that lead here. */
export async function files({pool, cont, path, again}) {
	const place = {pool, cont}, folder = path.map(p => `/${p}`).join('');
	const key = keyOf(place, folder);
	if (shown.key !== key)
		shown = {key, search: '', page: 0};
	let list;
	try {
		list = await recent('/api/dir',
			{...shownState(place), path: folder || '/', search: shown.search, page: shown.page});
	} catch (e) {
		if (!pastOf(place))
			throw e;
		return el('section', {}, pastBanner(place, folder, again), el('p', {class: 'problem'}, sentence(e.message)));
	}
	const {entries} = list;
	if (list.pages === 1)
		entries.sort((a, b) =>
			(b.kind === 'dir') - (a.kind === 'dir') || a.name.localeCompare(b.name, undefined, {numeric: true}));
	const take = e => {
		e.preventDefault();
		if (pastOf(place))
			return say('Go back to the present to upload files', true);
		sendAll(place, folder, [...e.dataTransfer.files], again);
	};
	return el('section', {class: 'files', ondragover: e => e.preventDefault(), ondrop: take},
		tools(place, folder, again), el('div', {class: 'stack'}, [...uploads].filter(u => u.key === key).map(progress)),
		list.truncated && el('p', {class: 'problem'},
			'This list is incomplete: more than a million names match. Search for fewer.'),
		list.pages > 1 && pager(list, again),
		entries.length === 0 ? el('p', {}, shown.search ? 'No name contains this text.' : 'This folder is empty.')
			: table('Files', ['Name', 'Size', 'Modified', 'Actions'],
				entries.map(e => entry(place, folder, e, again))));
}
