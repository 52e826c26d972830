// SPDX-License-Identifier: BSD-2-Clause-Patent
// Pages of administrators: events, and users of the console.
import {el, badge, choice, say, searchForm, sentence, table} from './dom.js';
import {call} from './api.js';
import {ask} from './dialog.js';

const FILTERS = {
	'Without leader changes': e => !e.id.endsWith('_leader_changed'),
	'Errors and warnings': e => e.severity !== 'NOTICE',
	'All events': () => true,
};
const shown = {filter: Object.keys(FILTERS)[0], search: ''};

export async function events({again}) {
	const [{events: all}, {members}] = await Promise.all([call('system/events', {last: 200}), call('system/query')]);
	const about = e => [members.find(m => m.rank === e.rank)?.host, e.rank != null && `rank ${e.rank}`,
		e.pool_label && `pool ${e.pool_label}`].filter(Boolean).join(', ') || '–';
	const kinds = {ERROR: 'bad', WARNING: 'busy', NOTICE: 'good'};
	const list = all.reverse().filter(FILTERS[shown.filter])
		.filter(e => `${e.id} ${e.msg} ${about(e)}`.toLowerCase().includes(shown.search.toLowerCase()));
	const show = change => {
		Object.assign(shown, change);
		again();
	};
	return el('div', {}, el('h1', {}, 'Events'),
		el('div', {class: 'tools'},
			choice('Filter', Object.keys(FILTERS).map(name => [name, name]), shown.filter, filter => show({filter})),
			searchForm('Text, host or pool', shown.search, search => show({search}))),
		list.length === 0 ? el('p', {}, 'There are no such events.')
			: table('Events, newest first', ['Time', 'Event', 'Severity', 'Concerns', 'Reported by'], list.map(e =>
				[new Date(e.timestamp).toLocaleString(), sentence(e.msg),
					badge(kinds[e.severity] ?? 'good', e.severity.toLowerCase()), about(e), e.hostname])));
}

// ---- users ----

const PASSWORD = {label: 'Password', name: 'password', type: 'password', required: true, minlength: 8, autocomplete: 'new-password',
	hint: 'At least 8 characters'};

const addUser = again => ask('New user', [
	{label: 'Name', name: 'name', required: true, autocomplete: 'off', hint: 'The same name as in access lists and on the hosts'}, PASSWORD,
	{label: 'Administrator (full access)', name: 'admin', type: 'checkbox'}], 'Create', async ({name, password, admin}) => {
	await call('console/set-user', {name, password, admin: admin === 'on'});
	say(`${name} may log in`);
	again();
});

const setPassword = (name, again) => ask(`New password for ${name}`, [PASSWORD], 'Change', async ({password}) => {
	await call('console/set-user', {name, password});
	say(`${name} has a new password`);
	again();
});

const dropUser = (name, again) => ask(`Remove user ${name}?`, [el('p', {}, 'Pools, containers and files are not removed.')], 'Remove', async () => {
	await call('console/remove-user', {name});
	say(`${name} is removed`);
	again();
}, true);

export async function users({again}) {
	const list = (await call('console/users')).users.sort((a, b) => a.name.localeCompare(b.name));
	return el('div', {}, el('div', {class: 'title'}, el('h1', {}, 'Users'), el('button', {type: 'button', onclick: () => addUser(again)}, 'New user')),
		list.length === 0 ? el('p', {}, 'Nobody has a password: administrators log in with certificates.')
			: table('Users', ['User', 'Rights', 'Actions'],
				list.map(u => [u.name, u.admin ? 'administrator' : 'per access list',
				el('span', {class: 'buttons'}, el('button', {type: 'button', 'aria-label': `New password for ${u.name}`, onclick: () => setPassword(u.name, again)},
					'Password'),
				el('button', {type: 'button', 'aria-label': `Remove ${u.name}`, onclick: () => dropUser(u.name, again)}, 'Remove'))])));
}
