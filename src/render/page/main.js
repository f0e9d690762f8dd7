// Polls the cluster's status, switches between the overview and the detail views, and handles input.
import {act, explainWithheld, trackDisplacement} from './core/actions.js';
import {authorized, isProblem, setToken, token} from './core/api.js';
import {closeDialog} from './core/dialog.js';
import {$, h, name, put} from './core/dom.js';
import {lasts, list, time} from './core/format.js';
import {queryString, readRoute, route} from './core/routes.js';
import {aimScroll, finishScroll} from './core/scroll.js';
import {choice, heardAt, memory, open, remember, reportTrouble, resetState, said, trouble} from './core/state.js';
import {drawEvents} from './overview/events.js';
import {drawJobs} from './overview/jobs.js';
import {drawMembers} from './overview/members.js';
import {drawQuotas} from './overview/quotas.js';
import {drawCaches, drawInstances, drawJournals, drawLocks, drawQueues} from './overview/services.js';
import {drawFacts, drawTop, present} from './overview/summary.js';
import {drawView, leaveIfDeleted, loadView, outdatedFor, resetView, viewData} from './views/current.js';
import {stopBulkChange} from './views/entry_actions.js';

/// Discards the token and everything that was read with it, and shows the sign-in form.
function signOut(why) {
  setToken('');
  stopBulkChange();
  closeDialog();
  resetState();
  resetView();
  for (const e of document.querySelectorAll('section, #facts, #warnings, #done, #outdated, #withheld')) e.replaceChildren();
  document.body.classList.remove('healthy');
  $('warnings').hidden = $('sign-out').hidden = true;
  put('verdict', 'This node requires an API token');
  put('more', why ? h('span.bad', null, why) : ['To create one: ', h('code', null, 'coterie token add NAME --role operate')]);
  $('door').hidden = false;
  $('token').focus();
}

/// Says that the page shows old data, in a place that is visible however far it is scrolled.
function drawOutdated() {
  const age = outdatedFor();
  if (trouble) put('outdated', h('span.bad', null, name(said.node), ` has not responded for ${lasts(performance.now() - heardAt)}`));
  else put('outdated', age !== null && [`Not refreshed for ${lasts(age)}`, h('button.act', {id: 'refresh'}, 'Refresh')]);
}

function draw() {
  if (!$('door').hidden) return;
  document.body.classList.toggle('stale', trouble !== '');
  if (!said) {
    put('verdict', trouble ? 'The node is not responding' : 'Connecting to the node …');
    put('more', trouble && `For ${lasts(performance.now() - heardAt)}: ${trouble}. The dashboard retries every second.`);
    return;
  }
  $('sign-out').hidden = !token;
  put('sign-out', said.caller_role === 'read' ? 'Sign out (read-only)' : 'Sign out');
  const members = list(said.members).filter(present);
  const events = [...memory.events.values()].sort((a, b) => time(a.time) - time(b.time) || a.index - b.index);
  trackDisplacement(() => {
    drawTop(said, members, events);
    drawOutdated();
    if (route.kind) return drawView();
    drawFacts(said, members, events);
    drawMembers(said, list(said.members));
    drawJobs(said, members, events);
    drawQueues(said);
    drawLocks(said);
    drawJournals(said);
    drawCaches(said);
    drawInstances(said);
    drawQuotas(said);
    drawEvents(events);
    put('withheld', explainWithheld());
    finishScroll();
  });
}

/// Returns the cluster's `status`, or `why` there is none and whether the node has `denied` access.
async function fetchStatus() {
  const invalid = {why: 'the response is not a valid cluster status'};
  try {
    const response = await fetch('v1/cluster', {cache: 'no-store', headers: authorized(), signal: AbortSignal.timeout(3000)});
    if (isProblem(response)) {
      const {code, detail} = await response.json();
      if (code === 'no_token') return {denied: true, why: token && 'The token is not valid. It is mistyped or incomplete, has expired, or was removed.'};
      return {denied: response.status === 403, why: detail};
    }
    if (!response.ok) return {why: `HTTP status ${response.status} ${response.statusText}`};
    const status = await response.json();
    return status && typeof status === 'object' ? {status} : invalid;
  } catch (e) {
    return e.name === 'TimeoutError' ? {why: 'no response within 3 s'} : e instanceof TypeError ? {why: 'no connection'} : invalid;
  }
}

let timer = 0;
async function pollStatus() {
  clearTimeout(timer);
  if (!$('door').hidden) return;
  const began = performance.now(), usedToken = token;
  const {status, why, denied} = await fetchStatus();
  if (token !== usedToken) return;
  if (denied) return signOut(why);
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(pollStatus, Math.max(200, 1000 - (performance.now() - began)));
  const isFirst = !said;
  if (status) remember(status);
  else reportTrouble(why);
  if (isFirst) loadView();
  draw();
}

/// Signs in with the token in the address that `coterie dashboard` prints, and removes it from the address.
function adoptToken() {
  const [, secret] = /^#token=(\w+)$/.exec(location.hash) ?? [];
  if (!secret) return;
  window.history.replaceState(null, '', location.pathname);
  signIn(secret, true);
}

function signIn(secret, persist) {
  setToken(secret, persist);
  $('door').hidden = true;
  resetState();
  pollStatus();
}

function navigate() {
  adoptToken();
  const previous = route;
  readRoute();
  const sameSubject = previous.kind === route.kind && previous.name === route.name;
  closeDialog();
  aimScroll(!route.kind ? location.hash.slice(1) : sameSubject ? null : 0);
  resetView(sameSubject);
  document.body.classList.toggle('detail', route.kind !== '');
  $('skip').hidden = route.kind !== '';
  $('search').value = route.query.q ?? '';
  loadView();
  draw();
  for (const form of $('view').querySelectorAll('form')) form.reset();
  if (route.kind && said && !$('view').contains(document.activeElement)) $('view').focus({preventScroll: true});
}

const buttonHandlers = {'sign-out': signOut, stop: stopBulkChange, dismiss: () => put('done'), refresh: () => loadView().then(draw)};

document.addEventListener('click', e => {
  const button = e.target.closest?.('button');
  if (!button) return;
  buttonHandlers[button.id]?.();
  const {choose: setting, value, open: id} = button.dataset;
  if (setting) choice[setting] = setting === 'span' ? +value : value;
  if (id && !open.delete(id)) open.add(id);
  if (setting || id) draw();
  const origin = route;
  const refresh = hasSucceeded => Promise.all([pollStatus(), loadView().then(() => hasSucceeded && route === origin && leaveIfDeleted())]);
  if (button.dataset.act) act(button, viewData, {redraw: draw, refresh});
});

// A form whose action is a view puts its fields into the URL, so every search and filter can be linked.
document.addEventListener('submit', e => {
  const view = e.target.getAttribute('action');
  if (!view) return;
  e.preventDefault();
  const target = view + queryString(Object.fromEntries(new FormData(e.target)));
  if (target === location.hash) navigate();
  else location.hash = target;
});
$('view').addEventListener('change', e => e.target.type === 'checkbox' && e.target.form.requestSubmit());

document.addEventListener('keydown', e => {
  if (e.key !== '/' || e.ctrlKey || e.metaKey || e.target.closest('input, dialog')) return;
  e.preventDefault();
  $('search').focus();
  $('search').select();
});

$('door').addEventListener('submit', e => {
  e.preventDefault();
  signIn($('token').value.trim().replace(/[^!-~]/g, '?'), $('keep-token').checked);
  $('token').value = '';
});

document.addEventListener('visibilitychange', () => (document.hidden ? clearTimeout(timer) : pollStatus()));
window.addEventListener('hashchange', navigate);
navigate();
pollStatus();
