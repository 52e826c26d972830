// SPDX-License-Identifier: BSD-2-Clause-Patent
// A pool: its space, load and containers; for administrators its properties, access list and S3 users.
import {el, action, bytes, link, notes, say, table, usage} from './dom.js';
import {call, get, post, recent, remove} from './api.js';
import {charts, collect} from './chart.js';
import {ask, tell} from './dialog.js';
import {accessList, properties} from './access.js';
import {poolHosts, redundancy} from './layout.js';
import {health, rebuilding, space} from './overview.js';

const TIERS = {SCM: 'Metadata', NVME: 'Data'};
const LEVELS = [['r', 'use containers'], ['rw', 'create and destroy any container'], ['', 'nothing']];

function destroyPool(pool) {
	ask(`Destroy pool ${pool.label}?`, [el('p', {}, 'All its containers and their data will be deleted. This cannot be undone.'),
		{label: `Type ${pool.label} to confirm`, name: 'sure', required: true, autocomplete: 'off'},
		{label: 'Even if programs use it', name: 'force', type: 'checkbox'}],
	'Destroy', async ({sure, force}) => {
		if (sure !== pool.label)
			throw new Error(`This is not ${pool.label}: nothing was destroyed`);
		await call('pool/destroy', {id: pool.uuid, recursive: true, force: force === 'on'});
		say(`Pool ${pool.label} is destroyed`);
		location.hash = '#/';
	}, true);
}

function createContainer(pool, again) {
	ask('New container', [{label: 'Name', name: 'label', required: true, pattern: '[A-Za-z0-9._:\\-]{1,127}', autocomplete: 'off',
		hint: 'Letters, digits and . _ : -'},
	{label: 'Redundancy', name: 'rd_fac', value: '', options: [['', 'pool default'], ['0', 'none'],
		['1', 'tolerates 1 failed node'], ['2', 'tolerates 2 failed nodes']]}],
	'Create', async ({label, rd_fac}) => {
		await post('/api/conts', {pool: pool.uuid, label, properties: rd_fac ? {rd_fac} : {}});
		say(`Container ${label} is ready`);
		again();
	});
}

/** Administrators may be kept out as everybody; but they can change the list. */
function noEntry(error, pool, session, again) {
	const enter = async () => {
		try {
			await call('pool/update-acl', {id: pool.uuid, entries: [`A::${session.user}@:rw`]});
			again();
		} catch (e) {
			say(e.message, true);
		}
	};
	return el('div', {}, el('p', {class: 'problem'}, error.message),
		session.admin && error.status === 403 && el('button', {type: 'button', onclick: enter}, `Give ${session.user} access`));
}

async function containers(pool, session, again) {
	let list;
	try {
		list = (await recent('/api/conts', {pool: pool.label || pool.uuid})).containers
			.filter(c => c.label !== '_METADATA'); // the S3 gateway keeps its users there
	} catch (e) {
		return noEntry(e, pool, session, again);
	}
	list.sort((a, b) => a.label.localeCompare(b.label));
	return list.length === 0 ? el('p', {}, 'There is no container yet.') : table('Containers', ['Container', 'Raw space used', 'UUID'],
		list.map(c => [el('a', {href: link('container', pool.label || pool.uuid, c.label || c.uuid)}, c.label || c.uuid),
			c.bytes == null ? '–' : bytes(c.bytes), el('code', {}, c.uuid)]));
}

// ---- S3 ----

let s3 = null; // {pool, users} or {pool, error}: asked when somebody looks

function addS3User(pool, again) {
	ask('New S3 user', [{label: 'Name', name: 'name', required: true, autocomplete: 'off'},
		{label: 'Full access to all buckets', name: 'admin', type: 'checkbox'}], 'Create', async ({name, admin}) => {
		const {response} = await post('/api/s3', {pool: pool.uuid, name, admin: admin === 'on'});
		s3 = null;
		again();
		tell(`Keys of ${name}`, el('dl', {class: 'keys'}, el('dt', {}, 'Access key'), el('dd', {}, el('code', {}, response.access_key)),
			el('dt', {}, 'Secret key'), el('dd', {}, el('code', {}, response.secret_key))));
	});
}

/** Gateways run anywhere, often behind a proxy, so an administrator records their address in an attribute of the system. */
async function s3Address(pool, again) {
	const key = `s3_address.${pool.uuid}`, address = (await call('system/get-attr')).attributes?.[key];
	const edit = () => ask('S3 address', [{label: 'Address', name: 'address', type: 'url', value: address, required: true,
		hint: 'Where clients reach the gateways, such as https://s3.example.org:9000'}], 'Save', async values => {
		await call('system/set-attr', {attributes: {[key]: values.address}});
		again();
	});
	return el('p', {class: 'tools'}, 'Address for clients:', address ? el('code', {}, address) : ' not recorded',
		action('Change', 'the S3 address', edit));
}

async function s3Users(pool, again) {
	const look = async () => {
		if (s3?.pool === pool.uuid)
			return;
		s3 = {pool: pool.uuid};
		const found = await get('/api/s3', {pool: pool.uuid}).then(a => ({users: a.response.users ?? a.response}), e => ({error: e.message}));
		s3 = {pool: pool.uuid, ...found};
		again();
	};
	const known = s3?.pool === pool.uuid ? s3 : {};
	const drop = name => ask(`Remove S3 user ${name}?`, [el('p', {}, 'The keys are revoked. The buckets are not removed.')], 'Remove', async () => {
		await remove('/api/s3', {pool: pool.uuid, name});
		s3 = null;
		await look();
	}, true);
	return el('details', {id: 's3'}, el('summary', {onclick: look}, el('h2', {}, 'S3 users')), await s3Address(pool, again),
		known.error && el('p', {class: 'problem'}, known.error), !known.error && !known.users && el('p', {}, 'Asking …'),
		known.users && table('S3 users', ['User', 'Access key', 'Rights', 'Actions'],
			known.users.map(u => [u.name, el('code', {}, u.access_key),
			u.admin ? 'all buckets' : 'own buckets', el('button', {type: 'button', 'aria-label': `Remove ${u.name}`, onclick: () => drop(u.name)}, 'Remove')])),
		known.users && el('button', {type: 'button', onclick: () => addS3User(pool, async () => { await look(); again(); })}, 'New S3 user'));
}

// ---- the page ----

async function forAdmins(pool, again) {
	const id = pool.uuid, [props, acl] = await Promise.all([call('pool/get-prop', {id}), call('pool/get-acl', {id})]);
	return [await poolHosts(pool, again), properties(props.filter(p => p.name !== 'acl'),
		{again, set: (name, value) => call('pool/set-prop', {id, properties: [{name, value}]})}),
	accessList(acl.entries, LEVELS, {again, add: entry => call('pool/update-acl', {id, entries: [entry]}),
		remove: principal => call('pool/delete-acl', {id, principal})}),
	await s3Users(pool, again)];
}

export async function pool({session, rest: [name], again}) {
	const [{pools}] = await Promise.all([get('/api/pools'), collect()]);
	const found = pools.find(p => p.label === name || p.uuid === name);
	if (!found)
		return el('div', {}, el('h1', {}, name), el('p', {}, 'There is no such pool, or you may not see it.'));
	return el('div', {}, el('div', {class: 'title'}, el('h1', {}, found.label || found.uuid), health(found),
		session.admin && el('button', {type: 'button', class: 'danger', onclick: () => destroyPool(found)}, 'Destroy')),
	redundancy(found), notes(found.notes ?? []), rebuilding(found),
	(found.usage ?? []).map(t => el('div', {class: 'tier'}, el('span', {}, TIERS[t.tier_name] ?? t.tier_name),
		usage(TIERS[t.tier_name] ?? t.tier_name, t.size - t.free, t.size))),
	charts(again, space(found).used, found.uuid),
	el('section', {}, el('div', {class: 'title'}, el('h2', {}, 'Containers'),
		el('button', {type: 'button', onclick: () => createContainer(found, again)}, 'New container')),
	await containers(found, session, again)),
	session.admin && await forAdmins(found, again));
}
