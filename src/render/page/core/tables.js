// Section headings, tables, and the choice of rows from long lists.
import {$, h, put} from './dom.js';
import {list, number} from './format.js';
import {choice, open} from './state.js';

const narrow = matchMedia('(max-width: 1279px)').matches;
export const few = {members: narrow ? 8 : 16, links: 6, jobs: 12, queues: 12, locks: 10, journals: 12, consumers: 12, caches: 12, instances: 12,
  events: narrow ? 6 : 30, subjects: narrow ? 2 : 4, warnings: narrow ? 2 : 4};

export const order = new Intl.Collator('en', {numeric: true}).compare;
const places = {};

/// Returns the rows to show: all, by name, if they are few or the list is expanded, and otherwise the first ones.
/// While the pointer or the keyboard focus is in a table with actions, its rows keep their order.
export function choose(id, items, key) {
  const limit = open.has(id) ? Infinity : few[id];
  if ($(id).querySelector('tbody:hover .act, .act:focus-visible')) {
    const byKey = new Map(items.map(i => [key(i), i]));
    places[id] = [...new Set([...places[id], ...byKey.keys()])].filter(k => byKey.has(k)).slice(0, limit);
    return places[id].map(k => byKey.get(k));
  }
  if (items.length <= limit) {
    const sorted = items.toSorted((a, b) => order(key(a), key(b)));
    places[id] = sorted.map(key);
    return sorted;
  }
  const wanted = new Map(items.slice(0, few[id]).map(i => [key(i), i]));
  const old = (places[id] ?? []).filter((_, i) => i < few[id]);
  const fresh = [...wanted.keys()].filter(k => !old.includes(k));
  places[id] = old.map(k => (wanted.has(k) ? k : fresh.shift())).filter(k => k !== undefined).concat(fresh);
  return places[id].map(k => wanted.get(k));
}

/// Returns the first items of a list, or all of them if it is expanded.
export const visible = (id, items, limit = few[id]) => (open.has(id) ? items : items.slice(0, limit));

export function more(id, length, limit = few[id]) {
  if (length <= limit) return null;
  const all = open.has(id);
  return h('button.more', {'data-open': id, 'aria-expanded': String(all)}, all ? 'Show fewer' : `Show ${number(length - limit)} more`);
}

export const total = part => Math.max(part?.total ?? 0, list(part?.shown).length);
export const left_out = (part, which, command, what = 'To list all') => {
  const shown = list(part?.shown).length, all = total(part);
  return all > shown && h('p.note', null, `The dashboard is limited to ${number(shown)} of ${number(all)}: ${which}. ${what}: `, h('code', null, command));
};

export function buttons(what, label, all) {
  return h('span', {role: 'group', 'aria-label': label}, Object.entries(all).map(([value, text]) =>
    h('button', {'data-choose': what, 'data-value': value, 'aria-pressed': String(String(choice[what]) === value)}, text)));
}
export const head = (title, count, ...rest) => h('div.head', null, h('h2', null, title),
  count && h('span.dim', null, count), rest.length > 0 && h('div.choices', null, rest));
export const none = (section, text, command) => put(section.toLowerCase(), head(section), h('p.none', null, text, command && h('code', null, command)));
export const first = (...children) => h('th', {scope: 'row'}, ...children);
/// A column is its title, with # before it when it has numbers, or [title, classes].
export const table = (kind, columns, rows) => {
  const titles = columns.map(c => (typeof c !== 'string' ? c : c[0] === '#' ? [c.slice(1), '.number'] : [c, '']));
  return h(`table.${kind}`, null,
    h('thead', null, h('tr', null, titles.map(([text, classes]) => h('th' + classes, {scope: 'col'}, text)))), h('tbody', null, rows));
};
