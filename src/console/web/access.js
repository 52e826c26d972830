// SPDX-License-Identifier: BSD-2-Clause-Patent
// Access lists and properties, which pools and containers have alike.
import {el, action, say, table} from './dom.js';
import {ask} from './dialog.js';

const RIGHTS = {r: 'read', w: 'write', c: 'create containers', d: 'delete', t: 'see properties', T: 'change properties',
	a: 'see this list', A: 'change this list', o: 'change the owner'};

/** "A:G:staff@:rw" -> whom it is about, their rights, and what the API calls them. */
function parse(entry) {
	const [, flags, who, rights] = entry.split(':'), name = who.replace(/@$/, '');
	const special = {'OWNER@': 'owner', 'GROUP@': "owner's group", 'EVERYONE@': 'everybody else'}[who];
	return {who: special ?? (flags.includes('G') ? `group ${name}` : name), principal: special ? who : (flags.includes('G') ? 'g:' : 'u:') + who,
		rights: [...rights].map(r => RIGHTS[r] ?? r).join(', ') || 'nothing'};
}

/** @full: the letters of somebody who may do everything. */
function addEntry(levels, change) {
	ask('Give access', [
		{label: 'To', name: 'kind', options: [['u', 'a user'], ['g', 'a group'], ['e', 'everybody else']]},
		{label: 'Name', name: 'name', autocomplete: 'off', hint: 'The user or group name on the hosts. Leave it empty for everybody else'},
		{label: 'Permissions', name: 'rights', options: levels}],
	'Give access', async ({kind, name, rights}) => {
		if (kind !== 'e' && !name)
			throw new Error('Enter the name of a user or group');
		const who = name.endsWith('@') ? name : `${name}@`;
		await change.add(kind === 'e' ? `A::EVERYONE@:${rights}` : `A:${kind === 'g' ? 'G' : ''}:${who}:${rights}`);
		say('The access list has changed');
		change.again();
	});
}

/**
 * @param levels  [[letters, text]] to choose from
 * @param change  {add(entry), remove(principal), again()}
 */
export function accessList(entries, levels, change) {
	const rows = entries.map(parse).map(({who, rights, principal}) => [who, rights,
		el('button', {type: 'button', 'aria-label': `Remove the entry of ${who}`, onclick: () => ask(`Remove the entry of ${who}?`, [],
			'Remove', async () => {
				await change.remove(principal);
				say('The access list has changed');
				change.again();
			}, true)}, 'Remove')]);
	return el('details', {}, el('summary', {}, el('h2', {}, 'Access')),
		table('Access list', ['User or group', 'Permissions', 'Actions'], rows),
		el('button', {type: 'button', onclick: () => addEntry(levels, change)}, 'Give access'));
}

/** The properties that most people need, with their meanings. The others are listed as advanced. */
const COMMON = {
	label: 'The name', owner: 'The user who owns it', rd_fac: 'How many nodes can fail without data loss',
	space_rb: 'The share of space that is reserved for rebuilds', reclaim: 'Whether overwritten data is freed',
	scrub: 'Whether checksums are verified in the background', status: 'UNCLEAN while data is lost or unavailable',
	cksum: 'The end-to-end checksum', compression: 'How clients compress data', encryption: 'How clients encrypt data',
};

/** @props: [{name, description, value, fixed, choices}] @change: {set(name, value), again()} */
export function properties(props, change) {
	const input = p => ({label: 'Value', name: 'value', value: p.value, required: true, hint: COMMON[p.name],
		options: p.choices?.map(word => [word, word])});
	const edit = p => ask(p.description, [input(p)], 'Change', async ({value}) => {
		await change.set(p.name, value);
		say(`${p.description}: ${value}`);
		change.again();
	});
	const row = p => [p.description, p.value || '–', COMMON[p.name] ?? el('code', {}, p.name),
		!p.fixed && action('Change', p.description, () => edit(p))];
	return el('details', {}, el('summary', {}, el('h2', {}, 'Properties')),
		table('Properties', ['Property', 'Value', 'Meaning', 'Actions'], props.filter(p => COMMON[p.name]).map(row)),
		el('details', {}, el('summary', {}, 'Advanced'), table('Advanced properties',
			['Property', 'Value', 'Name in the manual', 'Actions'], props.filter(p => !COMMON[p.name]).map(row))));
}
