// Loads, refreshes and draws the detail view that the URL selects. A view is an object with these members:
//   sources        Functions (route, get, previous value) that load its data. They are polled independently,
//                  until a value is marked `expensive`. Nothing is drawn before the source `main` has loaded.
//   draw           Returns the content, given the sources' values and errors.
//   title, header  Optionally return the heading for a route, and the status and actions for `main`.
//   keepsMain      Set if `main` does not depend on the route's query.
//   section        The parent in the breadcrumb trail.
import {trackDisplacement} from '../core/actions.js';
import {request} from '../core/api.js';
import {$, h, put} from '../core/dom.js';
import {href, route} from '../core/routes.js';
import {said} from '../core/state.js';
import {entryView} from './entry.js';
import {instanceView} from './instance.js';
import {jobView} from './job.js';
import {keyView, keysView} from './keys.js';
import {lockView} from './lock.js';
import {emptyNote, toolbar} from './parts.js';
import {queueView} from './queue.js';
import {searchView} from './search.js';

const views = new Map(Object.entries({
  queue: queueView, entry: entryView, job: jobView, lock: lockView, instance: instanceView, keys: keysView, key: keyView, search: searchView}));

export let viewData = {};
let viewErrors = {}, loading = new AbortController();

/// Stops loading and discards the data. `sameSubject` means that only the route's query has changed.
export function resetView(sameSubject = false) {
  loading.abort();
  viewData = sameSubject && views.get(route.kind)?.keepsMain ? {main: viewData.main} : {};
  viewErrors = {};
  if (!viewData.main) $('view').replaceChildren();
}

async function pollSource(key, load, signal) {
  const get = (path, query) => request('GET', path, query, {signal});
  while (!signal.aborted) {
    const began = performance.now();
    const {value, error} = await load(route, get, viewData[key]).then(value => ({value}), error => ({error}));
    if (signal.aborted) return;
    viewErrors[key] = error;
    if (!error || error.code === 'not_found') viewData[key] = value;
    trackDisplacement(drawView);
    if (value?.expensive) return;
    // Polling slows down for a slow node. It pauses in a hidden tab, and for a list whose rows the user is aiming at.
    const delay = Math.min(15000, Math.max(2000, 4 * (performance.now() - began)));
    do await new Promise(resolve => setTimeout(resolve, delay));
    while (!signal.aborted && (document.hidden || (value?.items && $('view').querySelector('tbody :is(a, button):is(:hover, :focus-visible)'))));
  }
}

export function loadView() {
  loading.abort();
  loading = new AbortController();
  const view = views.get(route.kind);
  if (!said || !view) return;
  for (const [key, load] of Object.entries(view.sources)) pollSource(key, load, loading.signal);
}

export function drawView() {
  const view = views.get(route.kind), error = viewErrors.main ?? Object.values(viewErrors).find(Boolean);
  const trail = h('nav.trail', {'aria-label': 'Breadcrumb'}, h('a', {href: '#'}, 'Overview'),
    view?.section && [' / ', h('a', {href: view.section === 'Keys' ? href('keys') : href('search', '', {in: view.section.toLowerCase()})}, view.section)]);
  if (!view) return put('view', trail, emptyNote('There is no such view.'));
  const content = viewData.main ? view.draw(viewData, viewErrors) : !error && emptyNote('Loading …');
  put('view', trail,
    toolbar(h('h2', null, h('bdi', null, view.title?.(route) ?? route.name)), viewData.main && view.header?.(viewData.main)),
    h('p.banner', {role: 'alert'}, error && `${error.code === 'not_found' ? 'Not found' : 'This view could not be updated'}: ${error.message}`), content);
}
