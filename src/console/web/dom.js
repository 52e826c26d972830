// SPDX-License-Identifier: BSD-2-Clause-Patent
// Elements, and what people read. Text is only ever set as text.

const SVG = 'http://www.w3.org/2000/svg';
const HANDLERS = ['onclick', 'onsubmit', 'onchange', 'ondragover', 'ondrop'];

function make(node, attrs, children) {
	for (const [name, value] of Object.entries(attrs ?? {})) {
		if (name.startsWith('on'))
			node[name] = value;
		else if (value === true)
			node.setAttribute(name, '');
		else if (value !== false && value != null)
			node.setAttribute(name, value);
	}
	node.append(...children.flat(Infinity).filter(c => c != null && c !== false));
	return node;
}

/** el('a', {href: '#/'}, 'Home'): children are elements or text; null and false are left out. */
export const el = (tag, attrs, ...children) => make(document.createElement(tag), attrs, children);
export const svg = (tag, attrs, ...children) => make(document.createElementNS(SVG, tag), attrs, children);

function patchAttributes(old, now) {
	for (const {name} of [...old.attributes])
		if (!now.hasAttribute(name) && name !== 'open')
			old.removeAttribute(name);
	for (const {name, value} of now.attributes)
		if (old.getAttribute(name) !== value && name !== 'open')
			old.setAttribute(name, value);
	for (const name of HANDLERS)
		old[name] = now[name];
}

/** Makes @old the same as @now, and keeps its elements: whoever reads or has the focus there is not disturbed. */
export function patch(old, now) {
	patchAttributes(old, now);
	const wanted = [...now.childNodes];
	wanted.forEach((child, i) => {
		const there = old.childNodes[i];
		if (!there)
			old.append(child);
		else if (there.nodeName !== child.nodeName || there.id !== child.id)
			there.replaceWith(child);
		else if (child.nodeType === Node.TEXT_NODE)
			there.data === child.data || (there.data = child.data);
		else
			patch(there, child);
	});
	while (old.childNodes.length > wanted.length)
		old.lastChild.remove();
}

/** 4200000 -> "4.2 MB", as dmg has it: powers of 1000. */
export function bytes(n) {
	const units = ['B', 'kB', 'MB', 'GB', 'TB', 'PB', 'EB'];
	let i = 0;
	for (; n >= 999.5 && i < units.length - 1; i++)
		n /= 1000;
	return `${i === 0 || n >= 99.95 ? Math.round(n) : n.toFixed(1)} ${units[i]}`;
}

export function duration(s) {
	if (s < 0.0009995)
		return `${Math.round(s * 1e6)} µs`;
	if (s < 0.9995)
		return `${(s * 1e3).toFixed(s < 0.00995 ? 1 : 0)} ms`;
	if (s >= 7200)
		return `${Math.round(s / 3600)} h`;
	return s < 120 ? `${Math.round(s)} s` : `${Math.round(s / 60)} min`;
}

export const date = s => new Date(s * 1000).toLocaleString(undefined, {dateStyle: 'medium', timeStyle: 'short'});
export const count = (n, one, many = one + 's') => `${n} ${n === 1 ? one : many}`;

/** A link into the console: parts are names, which may have any characters. */
export const link = (...parts) => '#/' + parts.map(encodeURIComponent).join('/');

/**
 * A table that scrolls by itself where it is too wide. @rows: arrays of cells; the first one heads its row. Roles are given, as a table that
 * a phone shows in another form would be none to a screen reader.
 */
export function table(caption, titles, rows) {
	const cells = row => row.map((c, i) => i === 0 ? el('th', {scope: 'row', role: 'rowheader'}, c) : el('td', {role: 'cell'}, c));
	return el('div', {class: 'scroll', role: 'region', 'aria-label': caption, tabindex: 0},
		el('table', {role: 'table'}, el('caption', {class: 'unseen'}, caption),
			el('thead', {role: 'rowgroup'}, el('tr', {role: 'row'}, titles.map(t => el('th', {scope: 'col', role: 'columnheader'}, t)))),
			el('tbody', {role: 'rowgroup'}, rows.map(row => el('tr', {role: 'row'}, cells(row))))));
}

/** How much of something is used, as a bar and in words. */
export function usage(label, used, total) {
	const share = total > 0 ? used / total : 0;
	return el('div', {class: 'usage'},
		el('meter', {min: 0, max: 1, high: 0.85, optimum: 0, value: share.toFixed(4), 'aria-label': label}),
		el('span', {}, `${bytes(used)} of ${bytes(total)}`));
}

export const badge = (kind, text) => el('span', {class: `badge ${kind}`}, text);

/** A button in a row of a table. A screen reader also hears its @object. */
export const action = (verb, object, onclick) => el('button', {type: 'button', 'aria-label': `${verb} ${object}`, onclick}, verb);

/** A message of the server, which puts commands between backticks. */
export const sentence = text => text.split('`').map((part, i) => i % 2 === 1 ? el('code', {}, part) : part);

export const notes = list => list.length > 0 &&
	el('ul', {class: 'notes', 'aria-label': 'Notes'}, list.map(text => el('li', {}, sentence(text))));

/** @options: [[value, text]] */
export const choice = (label, options, value, onchange) =>
	el('select', {'aria-label': label, onchange: e => onchange(e.target.value)},
	options.map(([option, text]) => el('option', {value: option, selected: option === value}, text)));

export function searchForm(label, value, search) {
	const onsubmit = e => {
		e.preventDefault();
		search(e.target.elements.text.value);
	};
	return el('form', {role: 'search', onsubmit},
		el('input', {type: 'search', name: 'text', value, 'aria-label': label, placeholder: label}),
			el('button', {}, 'Search'));
}

/** Tells it to everybody, also to who cannot see the page. */
export function say(text, bad = false) {
	const status = document.getElementById('status');
	status.className = bad ? 'bad' : '';
	status.textContent = text;
	clearTimeout(say.timer);
	say.timer = setTimeout(() => { status.textContent = ''; }, bad ? 15000 : 5000);
}
