// SPDX-License-Identifier: BSD-2-Clause-Patent
// The quotas of a POSIX container.
import {el, action, bytes, count, say, table, usage} from './dom.js';
import {post, query, recent} from './api.js';
import {ask} from './dialog.js';

function edit(place, quota, again) {
	ask('Quota of a folder', [
		{label: 'Folder', name: 'path', value: quota.name, required: true, hint: '/ is the whole container'},
		{label: 'Size limit', name: 'bytes', value: quota.bytes_limit || '', hint: 'Such as 20GB. Empty: no limit'},
		{label: 'File limit', name: 'files', value: quota.files_limit || '', hint: 'Empty: no limit'}],
	'Save', async values => {
		await post(`/api/quotas?${query(place)}`, values);
		say(`The quota of ${values.path} has changed`);
		again();
	});
}

function row(place, quota, again) {
	const name = `${quota.kind} ${quota.name}`;
	return [quota.counted ? name : `${name} (not fully counted)`,
		quota.bytes_limit ? usage(`Quota of ${name}`, quota.bytes, quota.bytes_limit) : bytes(quota.bytes),
		quota.files_limit ? `${quota.files} of ${count(quota.files_limit, 'file')}` : count(quota.files, 'file'),
		quota.kind === 'folder' && action('Change', `the quota of ${quota.name}`, () => edit(place, quota, again))];
}

export async function quotas(place, again) {
	const {quotas: list = [], error} = await recent('/api/quotas', place).catch(e => ({error: e.message}));
	return el('details', {}, el('summary', {}, el('h2', {}, 'Quotas')), el('p', {class: 'problem'}, error),
		list.length > 0 && table('Quotas', ['Applies to', 'Size', 'Files', 'Actions'], list.map(q => row(place, q, again))),
		el('button', {type: 'button', onclick: () => edit(place, {name: '/'}, again)}, 'New quota'));
}
