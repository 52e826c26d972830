// SPDX-License-Identifier: BSD-2-Clause-Patent
// What somebody does with the console, in Debian's chromium. Started by tests/system/test_console.py.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import {createRequire} from 'node:module';
import os from 'node:os';
import readline from 'node:readline/promises';
import {execFileSync} from 'node:child_process';

const {MODULES, URL, PASSWORD, DIR, SHOTS, REVIEW, STEPS} = process.env;
const {chromium} = createRequire(`${MODULES}/`)('playwright-core');
const lines = readline.createInterface({input: process.stdin})[Symbol.asyncIterator]();

/** Asks the test that started this. */
async function outside(...words) {
	console.log(...words);
	assert.equal((await lines.next()).value, 'done');
}

const browser = await chromium.launch({
	executablePath: process.env.CHROMIUM ?? execFileSync('which', ['chromium'], {encoding: 'utf8'}).trim(),
	chromiumSandbox: process.getuid?.() !== 0,
	args: ['--disable-gpu', '--disable-quic', '--no-first-run', '--disable-background-networking', '--disable-component-update', '--disable-sync'],
});
const options = {ignoreHTTPSErrors: true, viewport: {width: 1280, height: 900}, reducedMotion: 'reduce'};
const page = await browser.newPage(options);
page.setDefaultTimeout(90000);
const problems = [];
page.on('pageerror', e => problems.push(String(e)));
page.on('console', m => m.type() === 'error' && !m.text().startsWith('Failed to load resource') && problems.push(m.text()));
page.on('request', r => r.url().startsWith(URL) || r.url().startsWith('blob:') || problems.push(`loads ${r.url()}`));

const button = name => page.getByRole('button', {name, exact: true});
const heading = name => page.getByRole('heading', {name, exact: true}).first().waitFor();

const axe = fs.readFileSync(`${MODULES}/node_modules/axe-core/axe.min.js`, 'utf8');

/** What would keep somebody out who cannot see the page, or has no mouse. */
async function accessible() {
	if (REVIEW)
		await page.screenshot({path: `${REVIEW}/${Date.now()}.png`, fullPage: true});
	if (!await page.evaluate('typeof axe === "object"'))
		await page.evaluate(axe);
	const {violations} = await page.evaluate('axe.run()');
	assert.deepEqual(violations.map(v => [v.id, v.help, v.nodes[0].html, v.nodes[0].failureSummary]), []);
}

async function shot(name) {
	if (!SHOTS)
		return;
	await page.evaluate(() => { document.getElementById('status').textContent = ''; });
	for (const width of [1280, 390]) {
		await page.setViewportSize({width, height: 900});
		await page.screenshot({path: `${SHOTS}/console-${name}-${width}.png`, fullPage: width === 390});
	}
	await page.setViewportSize({width: 1280, height: 900});
}

async function logIn() {
	await page.goto(URL);
	await heading('Log in');
	assert.equal(await page.locator('#top').innerText(), 'DAOS');
	await accessible();
	await page.getByLabel('User').fill('ann');
	await page.getByLabel('Password').fill('wrong password');
	await page.keyboard.press('Enter');
	await page.getByText('user name or password is wrong').waitFor();
	await page.getByLabel('Password').fill(PASSWORD);
	await page.keyboard.press('Enter');
	await heading('Overview');
}

const dialog = page.getByRole('dialog');
const row = name => page.getByRole('row', {name}).first().waitFor();
const visit = path => page.goto(`${URL}/#/${path}`);

async function confirm(name) {
	await dialog.getByRole('button', {name, exact: true}).click();
	await dialog.waitFor({state: 'detached'});
}

async function search(text) {
	await page.getByRole('searchbox').fill(text);
	await button('Search').click();
}

async function showCertificate() {
	const certificate = {origin: URL, certPath: `${DIR}/certs/admin.crt`, keyPath: `${DIR}/certs/admin.key`};
	const other = await browser.newPage({...options, clientCertificates: [certificate]});
	await other.goto(URL);
	await other.getByRole('button', {name: 'Use my certificate'}).click();
	await other.getByRole('heading', {name: 'Overview'}).waitFor();
	await other.getByText('admin', {exact: true}).waitFor();
	await other.close();
}

async function makePool() {
	await page.getByText('There is no pool yet.').waitFor();
	await button('New pool').click();
	await accessible();
	await dialog.getByLabel('Name').fill('tank');
	await dialog.getByLabel('Size').fill('much');
	await dialog.getByRole('button', {name: 'Create'}).click();
	await dialog.getByText("'much' is not a size").waitFor();
	await dialog.getByLabel('Size').fill('600MB');
	await dialog.getByRole('button', {name: 'Create'}).click();
	await dialog.waitFor({state: 'detached'});
	await page.getByRole('link', {name: 'tank'}).click();
	await heading('tank');
}

async function makeContainer() {
	await button('New container').click();
	await dialog.getByLabel('Name').fill('home');
	await page.keyboard.press('Enter');
	await dialog.waitFor({state: 'detached'});
	await page.getByRole('link', {name: 'home'}).click();
	await heading('home');
	await page.getByText('This folder is empty.').waitFor();
}

const send = (name, content) => page.getByLabel('Upload files').setInputFiles({name, mimeType: 'text/plain', buffer: Buffer.from(content)});

/** The mount is root's. */
async function giveAccess() {
	await page.getByRole('heading', {name: 'Access'}).click();
	await button('Give access').click();
	await dialog.getByLabel('Name').fill('root');
	await dialog.getByLabel('Permissions').selectOption('read and write');
	await dialog.getByRole('button', {name: 'Give access'}).click();
	await page.getByRole('row', {name: /^root read, write/}).waitFor();
}

/** Names are text, whatever they look like. */
async function useFiles() {
	const odd = '<img src=x onerror=alert(1)> ü & "1".txt', mnt = `${DIR}/mnt`;
	await send('hello.txt', 'hello from the browser');
	await page.getByRole('link', {name: 'hello.txt'}).waitFor();
	await outside('mount', 'tank', 'home');
	assert.equal(fs.readFileSync(`${mnt}/hello.txt`, 'utf8'), 'hello from the browser');
	fs.writeFileSync(`${mnt}/${odd}`, 'from the mount');
	await page.reload();
	const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', {name: odd}).click()]);
	assert.equal(download.suggestedFilename().length, odd.length);
	assert.equal(fs.readFileSync(await download.path(), 'utf8'), 'from the mount');

	await send('hello.txt', 'again');
	await dialog.getByText('This folder already contains hello.txt').waitFor();
	await dialog.getByRole('button', {name: 'Replace'}).click();
	await page.getByText('hello.txt is uploaded').waitFor();
	assert.equal(fs.readFileSync(`${mnt}/hello.txt`, 'utf8'), 'again');

	await button('New folder').click();
	await dialog.getByLabel('Name').fill('a/b');
	await page.keyboard.press('Enter');
	await dialog.getByText('No such file').waitFor();
	await dialog.getByLabel('Name').fill('photos');
	await page.keyboard.press('Enter');
	await page.getByRole('link', {name: 'photos'}).click();
	await page.getByText('This folder is empty.').waitFor();
	await page.getByRole('navigation', {name: 'Place'}).getByRole('link', {name: 'home'}).click();
	await button('Rename hello.txt').click();
	await dialog.getByLabel('New name').fill('hallo.txt');
	await page.keyboard.press('Enter');
	await page.getByRole('link', {name: 'hallo.txt'}).waitFor();
	await button('Remove photos').click();
	await dialog.getByRole('button', {name: 'Remove'}).click();
	await page.getByRole('link', {name: 'photos'}).waitFor({state: 'detached'});
	await accessible();
	assert.deepEqual(fs.readdirSync(mnt).sort(), [odd, 'hallo.txt'].sort());
}

async function watchChart() {
	await page.getByRole('navigation', {name: 'Place'}).getByRole('link', {name: 'tank'}).click();
	const written = page.locator('.key', {hasText: 'written'}).locator('strong');
	await written.waitFor();
	const data = Buffer.alloc(256 << 10, 'x');
	for (let i = 0; !/[1-9].* [kMG]B/.test(await written.innerText()); i++)
		fs.writeFileSync(`${DIR}/mnt/load${i % 8}`, data);
}

/** The engines are not asked to lose one: what they would say is put into their answer. */
async function watchRebuild() {
	const rebuild = {state: 'busy', status: 0, objects: 30, total_objects: 120, bytes: 5e6, seconds_left: 90};
	let dataState = 'available';
	await page.route('**/api/pools', async route => {
		const response = await route.fetch(), doc = await response.json();
		Object.assign(doc.pools[0], {rebuild: {...doc.pools[0].rebuild, ...rebuild}, notes: ['rank 3 is dead: its data is copied']});
		doc.pools[0].data_state = dataState;
		await route.fulfill({response, json: doc});
	});
	await page.getByRole('link', {name: 'Overview'}).click();
	const bar = page.getByRole('progressbar', {name: 'Rebuild of tank'});
	await bar.waitFor();
	assert.equal(await bar.getAttribute('value'), '0.2500');
	await page.getByText('30 of 120 objects, 5.0 MB, 90 s left').waitFor();
	await page.getByText('tank: rank 3 is dead').waitFor();
	await page.emulateMedia({colorScheme: 'dark'});
	await accessible();
	await page.emulateMedia({colorScheme: 'light'});
	rebuild.objects = 60;
	await page.locator('progress[value="0.5000"]').waitFor();
	dataState = 'lost';
	await page.getByText('data may be lost', {exact: true}).waitFor();
	await page.unrouteAll({behavior: 'wait'});
	await bar.waitFor({state: 'detached'});
}

async function lookAround() {
	await page.getByRole('link', {name: 'Hosts'}).click();
	await page.getByRole('row', {name: /disk0 ok/}).waitFor();
	await accessible();
	await page.getByRole('link', {name: 'Events'}).click();
	await page.getByRole('row', {name: /rank 0 has joined the system/}).first().waitFor();
	await page.getByRole('link', {name: 'Users'}).click();
	await button('New user').click();
	await dialog.getByLabel('Name').fill('eve');
	await dialog.getByLabel('Password').fill('another password');
	await page.keyboard.press('Enter');
	await page.getByRole('row', {name: /^eve per access list/}).waitFor();
	await button('Remove eve').click();
	await dialog.getByRole('button', {name: 'Remove'}).click();
	await button('Remove eve').waitFor({state: 'detached'});
}

/** Properties and S3 users of a pool; then it goes. */
async function changePool() {
	await page.getByRole('link', {name: 'Overview'}).click();
	await page.getByRole('link', {name: 'tank'}).click();
	await page.getByRole('heading', {name: 'Properties'}).click();
	await page.getByRole('row', {name: /reserved for rebuilds/}).getByRole('button').click();
	await dialog.getByLabel('Value').fill('never');
	await page.keyboard.press('Enter');
	await dialog.locator('.problem', {hasText: 'space_rb'}).waitFor();
	await confirm('Cancel');
	await button('Change Reclaim strategy').click();
	await dialog.getByLabel('Value').selectOption('disabled');
	await confirm('Change');
	await page.getByRole('row', {name: /^Reclaim strategy disabled/}).waitFor();

	await page.getByRole('heading', {name: 'S3 users'}).click();
	await button('Change the S3 address').click();
	await dialog.getByRole('textbox').fill('https://s3.example.org');
	await confirm('Save');
	await page.getByText('https://s3.example.org', {exact: true}).waitFor();
	await button('New S3 user').click();
	await dialog.getByLabel('Name').fill('carl');
	await page.keyboard.press('Enter');
	await dialog.getByText('Secret key').waitFor();
	await dialog.getByRole('button', {name: 'Close'}).click();
	await button('Remove carl').click();
	await dialog.getByRole('button', {name: 'Remove'}).click();
	await button('Remove carl').waitFor({state: 'detached'});
	await accessible();

	await outside('umount');
	await page.getByRole('link', {name: 'home'}).click();
	await button('Destroy').click();
	await dialog.getByLabel('Type home').fill('house');
	await page.keyboard.press('Enter');
	await dialog.getByText('nothing was destroyed').waitFor();
	await dialog.getByLabel('Type home').fill('home');
	await page.keyboard.press('Enter');
	await heading('tank');
	await page.getByText('There is no container yet.').waitFor(); // the container of the S3 users is not listed
	assert.equal(await page.getByRole('link', {name: 'home'}).count(), 0);
	await button('Destroy').click();
	await dialog.getByLabel('Type tank').fill('tank');
	await page.keyboard.press('Enter');
	await page.getByText('There is no pool yet.').waitFor();
	await visit('events');
	await row(/pool tank was destroyed/);
	await button('Log out').click();
	await heading('Log in');
}

// ---- a system of three hosts, with a pool and a container that root has made on the command line ----

async function openForeignContainer() {
	await visit('container/tank/home');
	await button('Give ann access').click();
	await accessible();
	await dialog.getByLabel('Owner').fill('bob');
	await page.keyboard.press('Enter');
	await dialog.getByText('does not allow bob').waitFor();
	await dialog.getByLabel('Owner').fill('root');
	await confirm('Give access');
	await page.getByRole('link', {name: 'many'}).click();
}

async function pageThroughFolder() {
	await page.getByText('Page 1 of 3, 210 entries').waitFor();
	await row(/^file-0 /);
	await button('Last').click();
	await row(/^file-209 /);
	await accessible();
	await search('LE-107');
	await row(/^file-107 /);
	assert.equal(await page.getByRole('rowheader').count(), 1);
}

/** The request is held back, so the upload lasts. */
async function cancelUpload() {
	const cancel = button('Cancel the upload of slow.txt');
	await page.route('**/api/file?*', () => {});
	await send('slow.txt', 'x'.repeat(5000));
	await page.getByText('slow.txt: 0 B of 5.0 kB, 0 B/s').waitFor();
	await accessible();
	await visit('container/tank/home');
	await heading('home');
	assert.equal(await cancel.count(), 0);
	await page.getByRole('link', {name: 'many'}).click();
	await cancel.click();
	await cancel.waitFor({state: 'detached'});
	await page.unroute('**/api/file?*');
}

async function restoreFromSnapshot() {
	await button('Remove letter').click();
	await confirm('Remove');
	await button('Show earlier state').click();
	await dialog.getByRole('button', {name: 'Show'}).click();
	await dialog.getByText('the history is off').waitFor();
	await dialog.getByRole('combobox').selectOption('monday');
	await confirm('Show');
	await page.getByText('as it was in snapshot monday').waitFor();
	await accessible();
	await button('Restore letter').click();
	await button('Restore').click();
	await page.getByText('1 item restored, 0 removed').waitFor();
	await confirm('Close');
	await button('Back to the present').click();
	await button('Remove letter').waitFor();
}

async function useSnapshotsAndQuotas() {
	await visit('container/tank/home');
	await page.getByRole('heading', {name: 'Snapshots'}).click();
	await button('New snapshot').click();
	await dialog.getByLabel('Name').fill('monday');
	await confirm('Create');
	await row(/^monday/);
	await page.getByRole('heading', {name: 'Quotas'}).click();
	await button('New quota').click();
	await dialog.getByLabel('Size limit').fill('20MB');
	await confirm('Save');
	await row(/^folder \/ .* of 20.0 MB/);
	await accessible();
	await restoreFromSnapshot();
	await button('Destroy snapshot monday').click();
	await confirm('Destroy');
	await button('Destroy snapshot monday').waitFor({state: 'detached'});
}

/** A gap of two hours is put into the samples. */
async function showDay() {
	await page.route('**/api/metrics?range=day*', route => route.fulfill({json: {bounds: [],
		samples: [1, 6, 126, 131].map(minute => ({t: minute * 60000, hosts: 3, pools: {a: {data_used: minute * 1e6}}}))}}));
	await visit('');
	await page.getByLabel('Period').selectOption('day');
	await page.getByText('2 h earlier').first().waitFor();
	assert.match(await page.locator('.chart path').last().getAttribute('d'), /^M[^ML]+L[^ML]+M[^ML]+L/);
	await page.getByLabel('Period').selectOption('recent');
}

/** The buttons move whenever the verdict changes. The system may refuse an action until all ranks know of the previous one. */
async function act(verb, object) {
	const end = Date.now() + 120000;
	await button(`${verb} ${object}`).dispatchEvent('click');
	do {
		assert.ok(Date.now() < end, `${verb} ${object} is refused`);
		await dialog.getByRole('button', {name: verb, exact: true}).click();
		await page.locator('dialog form[aria-busy]').waitFor({state: 'detached'});
	} while (await dialog.count() > 0);
}

async function manageHosts() {
	await heading('Healthy');
	await visit('hosts');
	await heading(os.hostname());
	assert.equal(await button('Reintegrate rank 2').count(), 0);
	await act('Stop', 'rank 2');
	await page.locator('.verdict code', {hasText: 'dmg system start --ranks 2'}).waitFor();
	await outside('disabled', 1);
	for (const name of ['Stop rank 1', `Mark faulty ${DIR}/disk1`]) {
		await button(name).dispatchEvent('click');
		await dialog.getByText('would lose the last copy').waitFor();
		await accessible();
		await button('Close').click();
	}
	await visit('');
	await row(/tank degraded .* no loss of a host/);
	await accessible();
	await visit('hosts');
	await act('Start', 'rank 2');
	await outside('disabled', 0);
	await act('Drain', 'rank 2');
	await outside('disabled', 1);
	await act('Reintegrate', 'rank 2');
	await outside('disabled', 0);

	await act('Mark faulty', `${DIR}/disk2`);
	await row(/disk2 faulty –/);
	await page.locator('.verdict.critical', {hasText: 'an administrator marked it'}).waitFor();
	await accessible();
	await outside('disabled', 1);
	fs.unlinkSync(`${DIR}/disk2`);
	await act('Replace', `${DIR}/disk2`);
	await heading('Healthy');
}

async function reshapePool() {
	await visit('pool/small');
	await page.getByText('the pool now survives no loss of a host').waitFor();
	await accessible();
	await button('Grow small').dispatchEvent('click');
	await dialog.getByLabel('New raw size in GB').fill('0.2');
	await confirm('Grow');
	await page.getByText('Pool small has grown').waitFor();
	await act('Extend', 'small');
	await row(/ 1 in service/);
	await visit('hosts');
	await act('Remove', (await page.getByText(/:10002$/).and(page.locator('.hint')).innerText()));
	await button('Drain rank 1').waitFor({state: 'detached'});
	await button('Add a host').click();
	await dialog.getByText('dmg token create storage').waitFor();
}

async function filterEvents() {
	const elections = page.getByRole('row', {name: /leads the pool/});
	await visit('events');
	await row(/pool tank was created/);
	assert.equal(await elections.count(), 0);
	await accessible();
	await page.getByLabel('Filter').selectOption('All events');
	await elections.first().waitFor();
	await search('faulty');
	await elections.first().waitFor({state: 'detached'});
	await row(/disk2 is faulty/);
}

/** Requests that need the management service get no response, as when its hosts hang. */
async function showVerdictAlone() {
	await page.route(/api\/(pools|metrics|call)/, () => {});
	await visit('');
	await page.reload();
	await heading('Healthy');
	await page.getByText('Waiting for a response').first().waitFor();
}

async function compareSpace() {
	const figure = page.getByRole('figure').filter({hasText: 'Raw space'}).locator('strong').filter({hasText: 'MB'});
	await figure.waitFor();
	const [chart, row] = await figure.evaluate(e => [e.textContent, document.querySelector('tbody').innerText]);
	assert.ok(row.includes(`${chart} of`), `${chart}, but ${row}`);
	await accessible();
	await page.getByRole('link', {name: 'tank', exact: true}).click();
	await page.getByRole('row').filter({hasText: 'home'}).getByRole('cell', {name: /^2\d(\.\d)? MB$/}).waitFor();
	await accessible();
}

const SCRIPTS = {
	pictures: [takePictures],
	reshape: [reshapePool],
	space: [compareSpace],
	use: [showCertificate, makePool, makeContainer, giveAccess, useFiles, watchChart, watchRebuild, lookAround, changePool],
	operate: [openForeignContainer, pageThroughFolder, cancelUpload, useSnapshotsAndQuotas, showDay, manageHosts, filterEvents,
		showVerdictAlone],
};

/** For docs/operate/console.md, of a system that copies data. */
async function takePictures() {
	await page.getByRole('link', {name: 'tank'}).click();
	await page.getByRole('link', {name: 'home'}).click();
	await page.getByRole('link', {name: 'photos'}).waitFor();
	await shot('files');
	await page.getByRole('navigation', {name: 'Place'}).getByRole('link', {name: 'tank'}).click();
	await outside('load');
	await page.getByRole('link', {name: 'Overview'}).click();
	await outside('drain');
	while (await page.getByRole('progressbar').count() === 0) // it takes a second or two: the page shall look all the time
		await page.evaluate(() => { document.dispatchEvent(new Event('visibilitychange')); });
	await page.route('**/api/**', () => {}); // nobody answers: the page stays as it is
	await shot('overview');
}

try {
	for (const step of [logIn, ...SCRIPTS[STEPS]]) {
		const begin = performance.now();
		await step();
		console.log(`${step.name}: ${Math.round(performance.now() - begin)} ms`);
	}
	assert.deepEqual(problems, []);
	console.log('ok');
} catch (e) {
	await page.screenshot({path: `${DIR}/failed.png`}).catch(() => {});
	console.log(e.stack, problems, await page.locator('body').innerText().catch(() => ''));
	process.exitCode = 1;
}
await browser.close();
process.exit();
