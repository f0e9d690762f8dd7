// Finds queues, jobs, locks, journals, instances and keys by a part of their name.
import {h} from '../core/dom.js';
import {byteSize, instanceName, list, many, number} from '../core/format.js';
import {hrefWith, link, route} from '../core/routes.js';
import {said} from '../core/state.js';
import {first, left_out, table} from '../core/tables.js';
import {block, emptyNote, tabs, toolbar} from './parts.js';

const searchable = {
  queues: {kind: 'queue', nameOf: q => q.name, describe: q => `${number(q.length)} waiting, ${many(q.aside, 'dead letter')}`},
  jobs: {kind: 'job', nameOf: j => j.id, describe: j => [j.schedule, j.paused && ', paused', j.last_outcome && `, last run: ${j.last_outcome}`]},
  locks: {kind: 'lock', nameOf: l => l.name, describe: l => `${many(l.held, 'holder')}, ${many(l.waiters, 'waiter')}`},
  journals: {kind: 'journal', nameOf: j => j.name, describe: j => `${number(j.retained)} retained`},
  instances: {kind: 'instance', nameOf: instanceName, cursorOf: i => i.session, describe: i => [i.state, i.address && `, ${i.address}`]},
  keys: {kind: 'key', path: 'values', query: {keys_only: true}, nameOf: k => k.key, describe: k => byteSize(k.size)},
};

/// Scans one collection until it has a page of matches. The number of requests is bounded; `next` continues the scan.
async function searchCollection(collection, query, get) {
  const source = searchable[collection], needle = (query.q ?? '').trim().toLowerCase();
  const matching = items => items.filter(item => source.nameOf(item).toLowerCase().includes(needle));
  if (collection === 'queues') return {items: matching((await get('queues')).items)};
  if (collection === 'journals') return {items: matching(list(said.journals?.shown))};
  const [wanted, maxRequests] = query.in ? [100, 100] : [10, 10], items = [];
  let next = query.after, requests = 0;
  do {
    const page = await get(source.path ?? collection, {...source.query, after: next, limit: needle ? 1000 : wanted});
    items.push(...matching(page.items));
    next = page.next;
  } while (next && items.length < wanted && ++requests < maxRequests);
  return {items: items.slice(0, wanted), next: items.length > wanted ? (source.cursorOf ?? source.nameOf)(items[wanted - 1]) : next};
}

function searchResults({collection, items, next}) {
  const {kind, nameOf, describe} = searchable[collection];
  return block(collection[0].toUpperCase() + collection.slice(1),
    items.length ? table('rows.fixed', ['Name', 'Details'], items.map(i => h('tr', null, first(link(kind, nameOf(i))), h('td.dim', null, describe(i)))))
      : emptyNote('No matches so far.'),
    next && toolbar(h('a', {href: hrefWith({in: collection, after: next})}, `Search more ${collection}`)));
}

export const searchView = {
  title: r => (r.query.q ? `Names that contain “${r.query.q}”` : 'All names'),
  sources: {
    async main({query}, get) {
      const collections = Object.keys(searchable).filter(c => !query.in || c === query.in);
      const results = await Promise.all(collections.map(async collection => ({collection, ...await searchCollection(collection, query, get)})));
      return {results: results.filter(r => r.items.length || r.next), expensive: true};
    },
  },
  draw: ({main: {results}}) => [
    tabs('Kinds', ['', ...Object.keys(searchable)].map(c => [c || 'all', hrefWith({in: c}), c === (route.query.in ?? '')])),
    results.length ? results.map(searchResults) : emptyNote('No names match.'),
    (route.query.in ?? 'journals') === 'journals' && left_out(said.journals, 'the journals with the worst lag', 'coterie journal consumers NAME',
      'To inspect another journal'),
    h('p.note', null, 'To search messages and errors, open their queue.')],
};
