// A queue's charts, controls, entries and workers.
import {acts} from '../core/actions.js';
import {queueCharts} from '../core/charts.js';
import {h} from '../core/dom.js';
import {byteSize, exactDuration, lasts, number} from '../core/format.js';
import {sampleQueue} from '../core/state.js';
import {first, table} from '../core/tables.js';
import {entryList, loadEntries} from './entry_list.js';
import {block, emptyNote, labelled, ownerLink, properties, tag} from './parts.js';

function queueProperties(q) {
  const c = q.controls;
  return properties({
    'Worker slots': q.places ? `${number(q.taken)} of ${number(q.places)} in use` : h('span.warn', null, 'none'),
    'Longest wait': q.due + q.behind ? lasts(q.oldest_ms) : '–',
    'Maximum concurrency': c.max_concurrency || 'off',
    'Rate limit': c.rate_limit ? `${number(c.rate_limit)} per ${exactDuration(c.rate_period_ms)}` : 'off',
    'Handler timeout': c.handler_timeout_ms ? exactDuration(c.handler_timeout_ms) : 'off',
    'Result TTL': c.result_ttl_ms ? exactDuration(c.result_ttl_ms) : 'off',
    'Failure notices': c.on_failure ? `to ${c.on_failure}` : 'off'});
}

const workerRow = w => h('tr', null, first(ownerLink(w.name)),
  labelled('slots', w.concurrency), labelled('active', w.active), labelled('stopping', w.stopping));

export const queueView = {
  section: 'Queues',
  parent: () => '#queues',
  keepsMain: true,
  sources: {
    async main(r, get) {
      const q = await get('queues', {name: r.name});
      sampleQueue(q);
      return q;
    },
    entries: loadEntries,
  },
  header: q => [h('span', null, q.controls.paused && tag('paused', 'warn')),
    acts(q.name, q.controls.paused ? 'Resume queue' : 'Pause queue', 'Set controls', 'Add entry', 'Release key', 'Delete queue')],
  draw: ({main: q, entries}, errors) => [
    h('p.banner', null, q.warning), queueProperties(q), queueCharts(q.name), entryList(q, entries, errors.entries),
    block('Workers', q.workers.length ? table('rows', ['Worker', 'Slots', 'Active', 'Stopping'], q.workers.map(workerRow))
      : emptyNote('No worker is attached.')),
    block('Totals', properties({Added: number(q.totals.added), Completed: number(q.totals.done), 'Failed attempts': number(q.totals.failed),
      'Timed out': number(q.timed_out), Cancelled: number(q.cancelled), Expired: number(q.totals.expired)})),
    block('Options', properties({Attempts: q.options.attempts, Backoff: `${exactDuration(q.options.pause_ms)} to ${exactDuration(q.options.longest_pause_ms)}`,
      'Deduplication window': exactDuration(q.options.key_window_ms), 'Maximum entries': number(q.options.most_entries),
      Size: `${byteSize(q.bytes)} of ${byteSize(q.options.most_bytes)}`}))],
};
