// SPDX-License-Identifier: BSD-2-Clause-Patent
// The frame: who is logged in, which page is shown, and what keeps it up to date.
import {el, link, patch, say, sentence} from './dom.js';
import {ask} from './dialog.js';
import {forgetAnswers, forgetResults, get, post, whenLoggedOut} from './api.js';
import {forgetSamples} from './chart.js';
import {forgetStatus} from './status.js';
import {forgetPast} from './past.js';
import {overview} from './overview.js';
import {pool} from './pool.js';
import {container} from './cont.js';
import {hosts} from './hosts.js';
import {events, users} from './admin.js';

const LOOK_MS = 3000;
const main = document.getElementById('main');
const pages = {'': overview, pool, container, hosts, events, users};
const menu = [['', 'Overview'], ['hosts', 'Hosts'], ['events', 'Events'], ['users', 'Users']];

let session = null;
let shown = 0; // counts pages: what an earlier one still waits for is dropped
let timer = 0;

function place() {
	const [name = '', ...rest] = location.hash.replace(/^#\/?/, '').split('/').map(decodeURIComponent);
	return {name, rest};
}

/** Most systems keep the default name, which says nothing to a user. */
const systemName = () => session && session.system !== 'daos_server' ? session.system : 'DAOS';

function showTop() {
	const {name} = place();
	const tabs = menu.filter(([path]) => session?.admin || path === '');
	document.getElementById('top').replaceChildren(...[
		el('a', {class: 'brand', href: '#/'}, el('img', {src: '/icon.svg', alt: '', width: 28, height: 28}), systemName()),
		session && el('nav', {'aria-label': 'Pages'}, tabs.map(([path, text]) =>
			el('a', {href: link(path), 'aria-current': path === name && 'page'}, text))),
		session && el('div', {class: 'who'}, session.has_password
			? el('button', {type: 'button', 'aria-label': `${session.user}: change password`, onclick: changePassword}, session.user)
			: el('span', {}, session.user),
			el('button', {type: 'button', onclick: logout}, 'Log out'))].filter(Boolean));
}

function changePassword() {
	ask('New password', [{label: 'Old password', name: 'old', type: 'password', required: true, autocomplete: 'current-password'},
		{label: 'New password', name: 'password', type: 'password', required: true, minlength: 8, autocomplete: 'new-password',
			hint: 'At least 8 characters'}], 'Change', async values => {
		session = await post('/api/password', values);
		say('Your password has changed');
	});
}

async function logout() {
	await post('/api/logout').catch(() => {});
	login();
}

/** Draws the page, and again every few seconds while somebody can see it. */
async function show(moved) {
	const mine = ++shown;
	const {name, rest} = place();
	const page = pages[name] ?? (() => el('p', {}, 'There is no such page.'));
	let started = 0, drawn = 0; // a slow draw must not replace a later one
	const draw = async () => {
		const turn = ++started;
		clearTimeout(timer);
		let view;
		try {
			view = await page({session, rest, again: anew});
		} catch (e) {
			view = el('div', {}, el('h1', {}, 'The page cannot be shown'),
				el('p', {class: 'problem'}, sentence(e.message)));
		}
		if (mine !== shown || !session || turn < drawn)
			return;
		drawn = turn;
		const frame = el('main', {id: 'main', tabindex: -1}, view);
		patch(main, frame);
		document.title = `${main.querySelector('h1')?.textContent ?? ''} – ${systemName()}`;
		clearTimeout(timer);
		timer = setTimeout(() => document.hidden || draw(), main.querySelector('.rebuild') ? LOOK_MS / 3 : LOOK_MS);
	};
	const anew = () => {
		forgetAnswers();
		forgetStatus();
		return show.draw(); // an upload can end while another page is shown
	};
	forgetAnswers();
	forgetStatus();
	show.draw = draw;
	showTop();
	if (moved)
		main.replaceChildren();
	await draw();
	if (moved && mine === shown)
		main.focus();
}

async function enter(request, form) {
	form.querySelector('.problem').textContent = '';
	form.setAttribute('aria-busy', 'true');
	try {
		session = await post('/api/login', request);
		await show(true);
	} catch (e) {
		form.querySelector('.problem').textContent = e.message;
	}
	form.removeAttribute('aria-busy');
}

function login() {
	session = null;
	shown++;
	forgetResults();
	forgetSamples();
	forgetPast();
	clearTimeout(timer);
	document.title = 'Log in – DAOS';
	showTop();
	const form = el('form', {class: 'login', onsubmit: e => {
		e.preventDefault();
		enter(Object.fromEntries(new FormData(form)), form);
	}},
	el('h1', {}, 'Log in'),
	el('label', {}, 'User', el('input', {name: 'user', autocomplete: 'username', autocapitalize: 'none', spellcheck: 'false', required: true})),
	el('label', {}, 'Password', el('input', {name: 'password', type: 'password', autocomplete: 'current-password', required: true})),
	el('p', {class: 'problem', role: 'alert'}),
	el('button', {class: 'main'}, 'Log in'),
	el('button', {type: 'button', onclick: () => enter({certificate: true}, form)}, 'Use my certificate'));
	main.replaceChildren(form);
	form.elements.user.focus();
}

whenLoggedOut(() => session && login());
addEventListener('hashchange', () => session && show(true));
document.addEventListener('visibilitychange', () => !document.hidden && session && show.draw?.());
document.querySelector('.skip').onclick = e => {
	e.preventDefault();
	main.focus();
};

get('/api/session').then(s => {
	session = s;
	return show(false);
}, login);
