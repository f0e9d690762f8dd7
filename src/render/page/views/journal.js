// A journal's cursors and its retained entries.
import {h} from '../core/dom.js';
import {list, number} from '../core/format.js';
import {route} from '../core/routes.js';
import {said} from '../core/state.js';
import {first, table} from '../core/tables.js';
import {cursorTable} from '../overview/services.js';
import {block, emptyNote, labelled, pager, properties, relativeTime} from './parts.js';

const journalRow = e => h('tr', {'data-of': e.id}, first(e.id), h('td.main', null, h('bdi', null, e.type)),
  h('td.text', null, h('bdi.excerpt.whole', null, e.message)), labelled('created', relativeTime(e.created)));

/// Only the cluster's status has the cursors of other nodes.
function journalCursors() {
  const journal = list(said.journals?.shown).find(j => j.name === route.name);
  if (!journal) return emptyNote(['This journal is not in the overview. To list its cursors: ', h('code', null, 'coterie journal consumers NAME')]);
  return cursorTable([...list(journal.nodes), ...list(journal.consumers)]) || emptyNote('No consumer has a cursor.');
}

export const journalView = {
  section: 'Journals',
  keepsMain: true,
  sources: {
    main: (r, get) => get('cursors', {name: r.name}),
    entries: (r, get) => get('journals', {name: r.name, after: r.query.after, limit: 25}),
  },
  draw: ({main: j, entries}) => [
    properties({'Last entry': number(j.last), Retained: number(j.retained)}), block('Consumers', journalCursors()),
    entries && block('Entries, oldest first', entries.items.length
      ? table('rows.entries', ['ID', 'Type', 'Message', 'Created'], entries.items.map(journalRow)) : emptyNote('There are no entries.'), pager(entries.next))],
};
