// Calls the HTTP API with the user's token. URLs are relative, so a proxy may add a path prefix.
import {queryString} from './routes.js';

const storageKey = `coterie token ${location.pathname}`;

function tabStorage() {
  try {
    return sessionStorage;
  } catch {
    return null;  // The browser's settings forbid storage.
  }
}

export let token = tabStorage()?.getItem(storageKey) ?? '';

/// The token is kept only in memory, unless `persist` is set.
export function setToken(secret, persist = false) {
  token = secret;
  if (persist) tabStorage()?.setItem(storageKey, secret);
  else tabStorage()?.removeItem(storageKey);
}

export const isProblem = response => response.headers.get('Content-Type') === 'application/problem+json';
export const authorized = () => ({Authorization: `Bearer ${token}`});

/// Keeps an integer as a string if a JavaScript number would round it.
const keepDigits = (_, value, context) => (Number.isInteger(value) && !Number.isSafeInteger(value) ? context?.source ?? value : value);

/// Sends a string as it is, and any other body as JSON.
/// Returns the response's JSON. Throws an error with a readable message and, if the node sent one, a `code`.
export async function request(method, path, query = {}, {body, headers, signal} = {}) {
  const caveat = method === 'GET' ? '' : ', so the change may or may not have been applied';
  const response = await fetch(`v1/${path}${queryString(query)}`, {
    method, body: typeof body === 'object' ? JSON.stringify(body) : body, cache: 'no-store', headers: {...authorized(), ...headers},
    signal: AbortSignal.any([AbortSignal.timeout(30000), signal].filter(Boolean)),
  }).catch(cause => {
    throw new Error(`the node did not respond${caveat}`, {cause});
  });
  if (response.ok) return response.status === 204 ? null : JSON.parse(await response.text(), keepDigits);
  if (!isProblem(response)) throw new Error(`a proxy returned HTTP status ${response.status}${caveat}`);
  const problem = await response.json();
  throw Object.assign(new Error(problem.detail ?? problem.title), {code: problem.code});
}
