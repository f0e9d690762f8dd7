// Retries, cancels and purges queue entries, singly or in bulk.
import {actions} from '../core/actions.js';
import {request} from '../core/api.js';
import {checkbox, confirmByName, showDialog} from '../core/dialog.js';
import {h, put} from '../core/dom.js';
import {entryCount, number} from '../core/format.js';
import {route} from '../core/routes.js';

/// The colour of each state, and the member of a queue's statistics that counts it.
export const entryStates = {
  ready: {tone: 'plain', counter: 'due'}, blocked: {tone: 'dim', counter: 'behind'}, delayed: {tone: 'warn', counter: 'later'},
  active: {tone: 'busy', counter: 'taken'}, dead: {tone: 'bad', counter: 'aside'},
  completed: {tone: 'good'}, cancelled: {tone: 'dim'}, expired: {tone: 'dim'},
};
const entryChanges = {
  Retry: {states: ['dead', 'delayed'], outcome: 'will be retried', effect: 'Retried entries become ready immediately.'},
  Cancel: {states: ['ready', 'blocked', 'delayed', 'active'], outcome: 'cancelled',
    effect: 'Cancelled entries are not delivered again, and their running handlers are asked to stop.'},
  Purge: {states: Object.keys(entryStates), outcome: 'purged',
    effect: 'Purged entries are deleted permanently, and their running handlers are asked to stop.'},
};

/// Returns the states in a comma-separated list to which a change applies.
const affectedStates = (verb, states) => entryChanges[verb].states.filter(s => states === 'all' || states.split(',').includes(s));
export const changesFor = states => Object.keys(entryChanges).filter(verb => affectedStates(verb, states).length);

/// Returns the filter in a route's query. Listings and bulk changes both use it, so they select the same entries.
export const entryFilter = ({state, failed, group, type, search}) => ({state: state?.toLowerCase() || 'all',
  failed: failed === 'true' ? true : null, group, type, search});

function confirmChange(verb, queue, selection) {
  const text = [`${verb} ${selection}? `, entryChanges[verb].effect];
  if (verb === 'Retry') return showDialog('Retry entries', h('p', null, text));
  return confirmByName(`${verb} entries`, queue, text, verb === 'Purge' && checkbox('Also release the idempotency keys', 'release_keys'));
}

let bulkChange = null;
export const stopBulkChange = () => bulkChange?.abort();

/// Applies a change page by page and shows its progress. Stopping waits for the current page, so the count is exact.
async function changeEntries(verb, queue, filter, expected) {
  if (bulkChange) throw new Error('another bulk action is in progress');
  bulkChange = new AbortController();
  let count = 0, after = null;
  const summary = () => `${entryCount(count)} of ${queue} ${entryChanges[verb].outcome}`;
  put('done');
  try {
    do {
      put('progress', h('button.solid', {id: 'stop'}, 'Stop'), h('progress', {'aria-label': verb, ...expected && {max: expected, value: count}}), summary());
      const page = await request('POST', 'entries', {name: queue, action: verb.toLowerCase(), ...filter, after});
      count += page.count;
      after = page.next;
    } while (after && !bulkChange.signal.aborted);
    return after ? `Stopped: ${summary()}` : summary();
  } catch (e) {
    throw count ? new Error(`${e.message} (so far, ${summary()})`, {cause: e}) : e;
  } finally {
    bulkChange = null;
    put('progress');
  }
}

async function changeMatching(verb, queue, statistics) {
  const filter = entryFilter(route.query), states = affectedStates(verb, filter.state);
  const typed = entryFilter(Object.fromEntries(new FormData(document.querySelector('form.filter'))));
  if (Object.keys(filter).some(key => (typed[key] || '') !== (filter[key] || ''))) throw new Error('the filter was edited, so press Apply first');
  const conditions = [filter.failed && 'an error', filter.group && `the group “${filter.group}”`, filter.type && `the type “${filter.type}”`,
    filter.search && `the text “${filter.search}”`].filter(Boolean).join(' and ');
  const anyState = states.length === Object.keys(entryStates).length;
  const expected = !conditions && (anyState ? entryTotal(statistics) : states.reduce((sum, s) => sum + statistics[entryStates[s].counter], 0));
  const selection = ['all', !anyState && new Intl.ListFormat('en-GB').format(states), `entries of ${queue}`, conditions && `with ${conditions}`,
    expected && `(currently ${number(expected)})`].filter(Boolean).join(' ');
  const confirmed = await confirmChange(verb, queue, selection);
  return confirmed && changeEntries(verb, queue, {...filter, release_keys: confirmed.release_keys}, expected);
}

export const entryTotal = q => q.length + q.taken + q.aside + q.finished;

async function changeEntry(verb, queue, id) {
  const confirmed = verb === 'Retry' ? {} : await confirmChange(verb, queue, `entry ${id} of ${queue}`);
  if (!confirmed) return null;
  const {count} = await request('POST', 'entries', {name: queue, action: verb.toLowerCase(), id, release_keys: confirmed.release_keys});
  if (!count) throw new Error(`the state of entry ${id} has changed`);
  return `Entry ${id} ${entryChanges[verb].outcome}`;
}

for (const verb of Object.keys(entryChanges)) {
  actions[verb] = id => changeEntry(verb, route.name, id);
  actions[`${verb} all matching`] = (queue, data) => changeMatching(verb, queue, data.main);
}
actions['Retry dead letters'] = queue => changeEntries('Retry', queue, {state: 'dead'});
