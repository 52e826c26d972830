// SPDX-License-Identifier: BSD-2-Clause-Patent
// The verdict of `dmg status`. The server makes it; this module only shows it.
import {el, count, sentence} from './dom.js';
import {get, promptly} from './api.js';

const TITLES = {healthy: 'Healthy', warning: 'Warning', critical: 'Critical'};

/** After an action, and on a new page, the server's cached report may be out of date. */
let fresh = true;
export const forgetStatus = () => { fresh = true; };

export const statusReport = () => promptly('status', () => {
	const report = get('/api/status', {fresh});
	fresh = false;
	return report;
});

/** Takes the result of statusReport(). */
export function verdict({value: report, error}) {
	if (!report)
		return el('section', {class: 'verdict', 'aria-label': 'Health'}, el('h2', {}, 'Health unknown'),
			el('p', {}, error));
	const {problems} = report, time = new Date(report.checked_at * 1000).toLocaleTimeString();
	return el('section', {class: `verdict ${report.verdict}`, 'aria-label': 'Health'},
		el('div', {class: 'title'},
			el('h2', {}, TITLES[report.verdict], problems.length > 0 && `: ${count(problems.length, 'problem')}`),
			el('span', {class: 'hint'}, `checked by ${report.checked_by} at ${time}`)),
		problems.map(p => el('div', {}, el('strong', {}, sentence(p.summary)),
			el('ul', {}, p.advice.map(text => el('li', {}, sentence(text)))))));
}
