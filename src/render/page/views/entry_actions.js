// Retries, cancels and purges queue entries, singly or in bulk.
import {actions} from '../core/actions.js';
import {request} from '../core/api.js';
import {checkbox, confirmByName, showDialog} from '../core/dialog.js';
import {h, put} from '../core/dom.js';
import {entryCount} from '../core/format.js';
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

/// `subject` is short enough for a button, and `scope` completes it.
function confirmChange(verb, queue, subject, scope = '') {
  const title = `${verb} ${subject}`, text = [`${title} of ${queue}${scope}? `, entryChanges[verb].effect];
  if (verb === 'Retry') return showDialog(title, h('p', null, text), {focusClose: true});
  return confirmByName(title, queue, text, verb === 'Purge' && checkbox('Also release the idempotency keys', 'release_keys'));
}

let bulkChange = null;
export const stopBulkChange = () => bulkChange?.abort();

/// Returns the id of a queue's newest entry in any state, or 0. Entries that are added later have higher ids.
export async function newestEntryId(queue) {
  for (let after = null; ;) {
    const {items, next} = await request('GET', 'entries', {name: queue, newest_first: true, limit: 1, after});
    if (items.length || !next) return BigInt(items[0]?.id ?? 0);
    after = next;
  }
}

/// Requests all pages of entries and shows the progress. Stopping waits for the current page, so the count is exact.
async function forAllPages(method, query, summary, expected) {
  if (bulkChange) throw new Error('another bulk action is in progress');
  bulkChange = new AbortController();
  let count = 0, {after} = query;
  put('done');
  try {
    do {
      put('progress', h('button.solid', {id: 'stop'}, 'Stop'), h('progress', {'aria-label': 'Progress', ...expected && {max: expected, value: count}}),
        summary(count));
      const page = await request(method, 'entries', {...query, after});
      count += page.count ?? page.items.length;
      after = page.next;
    } while (after && !bulkChange.signal.aborted);
    return {count, stopped: bulkChange.signal.aborted, unfinished: Boolean(after)};
  } catch (e) {
    throw count ? new Error(`${e.message} (so far, ${summary(count)})`, {cause: e}) : e;
  } finally {
    bulkChange = null;
    put('progress');
  }
}

/// Counts the entries that a change would affect, asks the user, and applies it to those that existed before the count.
/// A destructive change fails if more of those match by then, e.g. because they were dead-lettered in the meantime.
async function changeEntries(verb, queue, filter) {
  const origin = route, newest = await newestEntryId(queue), statistics = () => request('GET', 'queues', {name: queue});
  const states = affectedStates(verb, filter.state), anyState = states.length === Object.keys(entryStates).length;
  const conditions = [filter.failed && 'an error', filter.group && `the group “${filter.group}”`, filter.type && `the type “${filter.type}”`,
    filter.search && `the text “${filter.search}”`].filter(Boolean).join(' and ');
  // A position in a listing is the range of ids that remains, without its two ends.
  const query = {name: queue, ...filter, state: states.join(), after: `0-${newest + 1n}`};
  // The statistics cover neither conditions nor the individual states of finished entries, and include newer entries.
  const estimate = q => (conditions ? NaN : anyState ? entryTotal(q) : states.reduce((sum, s) => sum + q[entryStates[s].counter], 0));
  // Returns null if the user has stopped the count.
  async function countMatching(maxEstimate) {
    const estimated = estimate(await statistics());
    if (estimated <= maxEstimate) return estimated;
    const {count, stopped} = await forAllPages('GET', {...query, limit: 1000}, n => `${entryCount(n)} counted`);
    return stopped ? null : count;
  }
  const expected = await countMatching(Infinity);
  if (expected === null || route !== origin) return null;
  const scope = [!anyState && ` in the state ${states.join(' or ')}`, conditions && ` with ${conditions}`].filter(Boolean).join('');
  if (!expected) return `${queue} has no entries${scope}`;
  const confirmed = await confirmChange(verb, queue, entryCount(expected), scope);
  if (!confirmed) return null;
  const matching = verb !== 'Retry' && scope ? await countMatching(expected) : expected;
  if (matching === null) return null;
  if (matching > expected) throw new Error(`${entryCount(matching)} match now, so none was changed. If that keeps happening, pause the queue first`);
  const summary = n => `${entryCount(n)} of ${queue} ${entryChanges[verb].outcome}`;
  const {count, unfinished} = await forAllPages('POST', {...query, action: verb.toLowerCase(), release_keys: confirmed.release_keys}, summary, expected);
  return (unfinished ? 'Stopped: ' : '') + summary(count);
}

function changeMatching(verb, queue) {
  const filter = entryFilter(route.query), typed = entryFilter(Object.fromEntries(new FormData(document.querySelector('form.filter'))));
  if (Object.keys(filter).some(key => (typed[key] || '') !== (filter[key] || ''))) throw new Error('the filter was edited, so press Apply first');
  return changeEntries(verb, queue, filter);
}

export const entryTotal = q => q.length + q.taken + q.aside + q.finished;

async function changeEntry(verb, queue, id) {
  const confirmed = verb === 'Retry' ? {} : await confirmChange(verb, queue, `entry ${id}`);
  if (!confirmed) return null;
  const {count} = await request('POST', 'entries', {name: queue, action: verb.toLowerCase(), id, release_keys: confirmed.release_keys});
  if (!count) throw new Error(`the state of entry ${id} has changed`);
  return `Entry ${id} ${entryChanges[verb].outcome}`;
}

for (const verb of Object.keys(entryChanges)) {
  actions[verb] = id => changeEntry(verb, route.name, id);
  actions[`${verb} all matching`] = (_, data) => changeMatching(verb, data.main.name);
}
actions['Retry dead letters'] = queue => changeEntries('Retry', queue, {state: 'dead'});
