// SPDX-License-Identifier: BSD-2-Clause-Patent
// Requests to the console. Errors are Error objects with the server's words.

let onLogout = () => {};
export const whenLoggedOut = fn => { onLogout = fn; };

async function ask(method, path, body) {
	let answer;
	try {
		answer = await fetch(path, {method, headers: {'X-Daos-Console': '1'}, body: body && JSON.stringify(body)});
	} catch {
		throw new Error('The console does not respond. Is daos_server running?');
	}
	const doc = await answer.json().catch(() => ({error: `HTTP status ${answer.status}`}));
	if (answer.status === 401)
		onLogout();
	if (!answer.ok)
		throw Object.assign(new Error(doc.error), {status: answer.status, code: doc.status});
	return doc;
}

export const query = args => new URLSearchParams(args).toString();
export const get = (path, args) => ask('GET', args ? `${path}?${query(args)}` : path);
export const post = (path, body) => ask('POST', path, body);
export const remove = (path, args) => ask('DELETE', `${path}?${query(args)}`);
/** Of a place that is opened for each answer: one of the last 15 seconds will do, unless something was changed here. */
const kept = new Map();
export const forgetAnswers = () => kept.clear();
export async function recent(path, args) {
	const key = `${path}?${query(args)}`, now = Date.now();
	if (!(kept.get(key)?.until > now))
		kept.set(key, {until: now + 15000, doc: get(path, args)});
	try {
		return structuredClone(await kept.get(key).doc);
	} catch (e) {
		kept.delete(key);
		throw e;
	}
}

/** A method of the management API. */
export const call = async (method, request = {}) => (await post(`/api/call/${method}`, request)).response;

/** A method that makes one step with each request. */
export async function callUntilDone(method, request) {
	while ((await call(method, request)).waits_for)
		await new Promise(resolve => setTimeout(resolve, 1000));
}

/** A method that reports a result for each rank, or for each rank of each pool. Fails if one of them has failed. */
export async function callForRanks(method, request) {
	const response = await call(method, request);
	const failed = (response.responses ?? [response]).flatMap(r => r.results).filter(result => result.errored);
	if (failed.length > 0)
		throw new Error(failed.map(result => result.msg).join('; '));
}

const PATIENCE_MS = 2000, STALE_MS = 15000;
const results = new Map(); // key -> {pending, last, at}
export const forgetResults = () => results.clear();

/**
 * Returns {value} or {error} of @request() within two seconds, so that a host that hangs does not block a page. A slow request
 * continues, and a later call with the same @key gets its result.
 */
export async function promptly(key, request) {
	const entry = results.get(key) ?? {};
	results.set(key, entry);
	entry.pending ??= request().then(value => ({value}), e => ({error: e.message}))
		.then(last => Object.assign(entry, {pending: null, last, at: Date.now()}));
	await Promise.race([entry.pending, new Promise(resolve => setTimeout(resolve, PATIENCE_MS))]);
	return Date.now() - entry.at < STALE_MS ? entry.last : {error: 'Waiting for a response …'};
}

/** Sends a file; @progress(bytes) is called now and then. The AbortSignal @signal cancels it. */
export function upload(args, file, progress, signal) {
	return new Promise((resolve, reject) => {
		const request = new XMLHttpRequest();
		request.open('PUT', `/api/file?${query(args)}`);
		request.setRequestHeader('X-Daos-Console', '1');
		request.upload.onprogress = e => progress(e.loaded);
		signal.onabort = () => request.abort();
		request.onabort = () => reject(new Error(`The upload of ${file.name} is canceled`));
		request.onerror = () => reject(new Error(`${file.name}: the connection was lost`));
		request.onload = () => {
			if (request.status < 300)
				return resolve();
			let doc = {};
			try {
				doc = JSON.parse(request.responseText);
			} catch { /* its status says enough */ }
			reject(Object.assign(new Error(doc.error ?? `HTTP status ${request.status}`), {status: request.status}));
		};
		request.send(file);
	});
}
