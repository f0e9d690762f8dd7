// The filtered list of a queue's entries.
import {acts} from '../core/actions.js';
import {checkbox} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {byteSize, number} from '../core/format.js';
import {href, hrefWith, route} from '../core/routes.js';
import {first, table} from '../core/tables.js';
import {logText} from '../core/text.js';
import {stateTag} from './entry.js';
import {changesFor, entryFilter, entryStates, entryTotal} from './entry_actions.js';
import {emptyNote, labelled, ownerLink, pager, relativeTime, tabs} from './parts.js';

const entriesPerPage = 25;

/// Reads until a page is full, because the node returns short or empty pages while it scans a long queue.
export async function loadEntries(r, get) {
  const filter = entryFilter(r.query), items = [];
  let next = r.query.after, requests = 0;
  do {
    const page = await get('entries', {name: r.name, ...filter, newest_first: r.query.newest_first, after: next, limit: entriesPerPage - items.length});
    items.push(...page.items);
    next = page.next;
    requests += 1;
  } while (next && items.length < entriesPerPage);
  const bytes = items.reduce((sum, e) => sum + e.message.length, 0);
  return {items, next, expensive: Boolean(filter.search || filter.type) || requests > 1 || bytes > 250000};
}

export const excerpt = (text, tone) => text && h(`bdi.excerpt.${tone}`, null, text.length > 300 ? `${text.slice(0, 300)}…` : text);

const entryRow = e => h('tr', {'data-of': e.id},
  first(h('a.name', {href: href('entry', e.queue, {id: e.id})}, e.id)),
  h('td.main', null, stateTag(e), e.state === 'delayed' && h('div.dim', null, relativeTime(e.due))),
  h('td', null, e.type && h('bdi', null, e.type), e.group && h('div.dim', null, `group ${e.group}`)),
  h('td.text', null, e.binary ? h('span.dim', null, `${byteSize(e.message.length / 2)} of binary data`) : excerpt(e.message, 'plain'),
    excerpt(logText(e.error), 'bad'), e.state === 'active' && excerpt(e.progress, 'busy'), excerpt(e.result, 'good')),
  labelled('attempt', e.attempt), labelled('on', ownerLink(e.worker)), labelled('created', relativeTime(e.created)),
  h('td', null, acts(e.id, ...changesFor(e.state))));

function entryTable(q, page) {
  if (!page) return emptyNote('Searching …');
  const keepsNone = !q.controls.result_ttl_ms && ['completed', 'cancelled', 'expired'].includes(route.query.state);
  return [
    page.items.length
      ? table('rows.entries', ['ID', 'State', 'Type', 'Message and outcome', 'Attempt', 'Worker', 'Created', [h('span.unseen', null, 'Actions'), '']],
        page.items.map(entryRow))
      : emptyNote(keepsNone ? 'This queue does not keep finished entries. To keep them, set a result TTL in its controls.' : 'No entries match.'),
    pager(page.next)];
}

export function entryList(q, page, failed) {
  const filter = entryFilter(route.query);
  const tab = (state, count) => [[state, count != null && h(state === 'dead' && count ? 'b.bad' : 'b', null, ` ${number(count)}`)],
    hrefWith({state}), filter.state === state];
  const input = (key, label) => h('input', {type: 'search', name: key, value: filter[key], placeholder: label, 'aria-label': label});
  return h('div.block', null,
    tabs('Entry states', [tab('all', entryTotal(q)), ...Object.entries(entryStates).map(([state, {counter}]) => tab(state, q[counter]))]),
    h('form.toolbar.filter', {action: href('queue', q.name)}, h('input', {type: 'hidden', name: 'state', value: route.query.state ?? ''}),
      input('search', 'Search messages, errors, keys and workers'), input('type', 'Type'), input('group', 'Group'),
      checkbox('With an error', 'failed', filter.failed), checkbox('Newest first', 'newest_first', route.query.newest_first === 'true'),
      h('button.solid', null, 'Apply')),
    h('div.toolbar.bulk', null,
      h('form', {action: href('entry', q.name)},
        h('input', {name: 'id', required: true, pattern: '[0-9]+', inputmode: 'numeric', size: 12, placeholder: 'Go to ID', 'aria-label': 'Go to entry ID'})),
      page?.items.length > 0 && acts(q.name, ...changesFor(filter.state).map(verb => `${verb} all matching`))),
    (page || !failed) && entryTable(q, page));
}
