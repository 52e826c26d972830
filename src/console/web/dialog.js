// SPDX-License-Identifier: BSD-2-Clause-Patent
// Forms in a dialog: they stay open until what they ask for is done.
import {el, sentence} from './dom.js';

let last = 0;

/** {label, name, value, hint, type, options: [[value, text]], ..}: the rest are attributes of the input. */
export function field({label, hint, options, value, type = 'text', ...more}) {
	const id = `field-${++last}`;
	const attrs = {id, 'aria-describedby': hint && `${id}-hint`, ...more};
	if (type === 'checkbox')
		return el('label', {class: 'check', for: id}, el('input', {type, ...attrs, checked: value}), label);
	return el('div', {class: 'field'}, el('label', {for: id}, label),
		options ? el('select', attrs, options.map(([v, text]) => el('option', {value: v, selected: v === value}, text)))
			: el('input', {type, value, ...attrs}),
		hint && el('p', {class: 'hint', id: `${id}-hint`}, hint));
}

/**
 * Asks for something. @run(values) does it; what it throws is shown, and the dialog stays.
 * @param fields  as field() takes them, or elements
 */
export function ask(title, fields, button, run, danger = false) {
	const problem = el('p', {class: 'problem', role: 'alert'});
	const form = el('form', {method: 'dialog'}, el('h2', {id: 'dialog-title'}, title),
		fields.map(f => f instanceof Node ? f : field(f)), problem,
		el('div', {class: 'buttons'},
			el('button', {type: 'button', onclick: () => dialog.close()}, 'Cancel'),
			el('button', {class: danger ? 'danger' : 'main'}, button)));
	const dialog = el('dialog', {'aria-labelledby': 'dialog-title'}, form);
	form.onsubmit = async e => {
		e.preventDefault();
		const submit = form.querySelector('.buttons button:last-child');
		problem.textContent = '';
		submit.disabled = true;
		form.setAttribute('aria-busy', 'true');
		try {
			await run(Object.fromEntries(new FormData(form)));
			dialog.close();
		} catch (error) {
			problem.replaceChildren(...sentence(error.message));
			submit.disabled = false;
			form.removeAttribute('aria-busy');
		}
	};
	dialog.onclose = () => dialog.remove();
	document.body.append(dialog);
	dialog.showModal();
}

/** Text that is to be read, or copied. */
export function tell(title, ...content) {
	const dialog = el('dialog', {'aria-labelledby': 'dialog-title'}, el('form', {method: 'dialog'},
		el('h2', {id: 'dialog-title'}, title), content, el('div', {class: 'buttons'}, el('button', {class: 'main'}, 'Close'))));
	dialog.onclose = () => dialog.remove();
	document.body.append(dialog);
	dialog.showModal();
}
