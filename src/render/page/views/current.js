// Loads, refreshes and draws the detail view that the URL selects. A view is an object with these members:
//   sources        Functions (route, get, previous value) that load its data. They are polled independently,
//                  until a value is marked `expensive`. Nothing is drawn before the source `main` has loaded.
//   draw           Returns the content, given the sources' values and errors.
//   title, header  Optionally return the heading for a route, and the status and actions for `main`.
//   keepsMain      Set if `main` does not depend on the route's query.
//   section        The parent in the breadcrumb trail.
//   parent         Optionally returns the link to follow when an action has deleted the route's object.
import {explainWithheld, trackDisplacement} from '../core/actions.js';
import {request} from '../core/api.js';
import {$, h, put} from '../core/dom.js';
import {href, route} from '../core/routes.js';
import {finishScroll} from '../core/scroll.js';
import {said} from '../core/state.js';
import {entryView} from './entry.js';
import {instanceView} from './instance.js';
import {jobView} from './job.js';
import {journalView} from './journal.js';
import {keyView, keysView} from './keys.js';
import {lockView} from './lock.js';
import {emptyNote, toolbar} from './parts.js';
import {queueView} from './queue.js';
import {searchView} from './search.js';

const views = new Map(Object.entries({
  queue: queueView, entry: entryView, job: jobView, lock: lockView, journal: journalView, instance: instanceView,
  keys: keysView, key: keyView, search: searchView}));

export let viewData = {};
// `freshness` has the time at which each source was loaded, and the time after which its next value is overdue.
let viewErrors = {}, freshness = {}, loading = new AbortController();

/// Stops loading and discards the data. `sameSubject` means that only the route's query has changed.
export function resetView(sameSubject = false) {
  loading.abort();
  viewData = sameSubject && views.get(route.kind)?.keepsMain ? {main: viewData.main} : {};
  viewErrors = {};
  freshness = viewData.main ? {main: freshness.main} : {};
  if (!viewData.main) $('view').replaceChildren();
}

const isAimingAtRow = () => $('view').querySelector('tbody :is(a, button):is(:hover, :focus-visible)');

/// Loads a source and draws the view. Resolves when that is done once, and then goes on polling.
async function pollSource(key, load, signal) {
  const began = performance.now(), get = (path, query) => request('GET', path, query, {signal});
  const {value, error} = await load(route, get, viewData[key]).then(value => ({value}), error => ({error}));
  if (signal.aborted) return;
  // Polling slows down for a slow node. It pauses in a hidden tab, and for a list whose rows the user is aiming at.
  const now = performance.now(), delay = Math.min(15000, Math.max(2000, 4 * (now - began)));
  viewErrors[key] = error;
  if (!error || error.code === 'not_found') {
    viewData[key] = value;
    freshness[key] = {loaded: now, overdue: value?.expensive ? now : now + 1.5 * delay + 2000};
  }
  const pollLater = () => setTimeout(() => {
    if (signal.aborted) return;
    if (document.hidden || (value?.items && isAimingAtRow())) pollLater();
    else pollSource(key, load, signal);
  }, delay);
  if (!value?.expensive) pollLater();
  trackDisplacement(drawView);
}

/// Returns the age in milliseconds of the oldest data in the view that is not being refreshed, or null if there is none.
export function outdatedFor() {
  const now = performance.now(), ages = Object.values(freshness).filter(f => f.overdue <= now).map(f => now - f.loaded);
  return ages.length ? Math.max(...ages) : null;
}

/// Loads the view again, and resolves when it has been drawn.
export async function loadView() {
  loading.abort();
  loading = new AbortController();
  const view = views.get(route.kind);
  if (said && view) await Promise.all(Object.entries(view.sources).map(([key, load]) => pollSource(key, load, loading.signal)));
}

/// Replaces the view with its parent if its object does not exist.
export function leaveIfDeleted() {
  const parent = views.get(route.kind)?.parent;
  if (parent && viewErrors.main?.code === 'not_found') location.replace(parent(route));
}

export function drawView() {
  const view = views.get(route.kind), error = viewErrors.main ?? Object.values(viewErrors).find(Boolean);
  const trail = h('nav.trail', {'aria-label': 'Breadcrumb'}, h('a', {href: '#'}, 'Overview'),
    view?.section && [' / ', h('a', {href: view.section === 'Keys' ? href('keys') : href('search', '', {in: view.section.toLowerCase()})}, view.section)]);
  if (!view) return put('view', trail, emptyNote('There is no such view.'));
  const header = viewData.main && view.header?.(viewData.main);
  const content = viewData.main ? view.draw(viewData, viewErrors) : !error && emptyNote('Loading …');
  put('view', trail, toolbar(h('h2', null, h('bdi', null, view.title?.(route) ?? route.name)), header), h('p.note.withheld', null, explainWithheld()),
    h('p.banner', {role: 'alert'}, error && `${error.code === 'not_found' ? 'Not found' : 'This view could not be updated'}: ${error.message}`), content);
  if (Object.keys(view.sources).every(key => key in viewErrors)) finishScroll();
}
