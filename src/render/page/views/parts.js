// Building blocks of the detail views.
import {h} from '../core/dom.js';
import {byteSize, full, lasts, time} from '../core/format.js';
import {hrefWith, link, route} from '../core/routes.js';
import {choice, said} from '../core/state.js';
import {buttons} from '../core/tables.js';
import {logText} from '../core/text.js';

export const block = (title, ...content) => h('div.block', null, h('h3', null, title), content);
export const emptyNote = text => h('p.none', null, text);
export const tag = (text, tone) => h(`span.tag.${tone}`, null, text);
export const toolbar = (...content) => h('div.toolbar', null, content);
export const links = (kind, subjects) => subjects.length > 0 && subjects.map((subject, i) => [i > 0 && ', ', link(kind, subject)]);

/// A cell whose label is shown on narrow screens, where tables have no header.
export const labelled = (label, ...content) => h('td', {'data-lead': label}, content);

/// A worker or holder is either a node or, if its name has a slash, an instance.
export const ownerLink = owner => (owner?.includes('/') ? link('instance', owner) : owner);

/// Lists the properties that have a value.
export const properties = values => h('dl.properties', null, Object.entries(values).filter(([, value]) => value || value === 0)
  .map(([label, value]) => h('div', null, h('dt', null, label), h('dd', null, value))));

export function relativeTime(t) {
  const age = time(said.time) - time(t);
  return t && h('time', {datetime: t, title: full(t)}, age > -2000 ? `${lasts(age)} ago` : `in ${lasts(-age)}`);
}
export const timestamp = t => t && [full(t), h('div.dim', null, relativeTime(t))];

export const tabs = (label, items) => h('nav.tabs', {'aria-label': label},
  items.map(([text, target, current]) => h('a', {href: target, 'aria-current': current && 'page'}, text)));

export const pager = next => toolbar(route.query.after && h('a', {href: hrefWith({})}, 'First page'),
  next && h('a', {href: hrefWith({after: next})}, 'Next page'));

/// Indents a JSON object or array, or returns null. It copies the tokens, because parsing would round large numbers.
function indentJson(text) {
  if (text.length > 100000 || !/^\s*[[{]/.test(text)) return null;
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const newline = () => '\n' + '  '.repeat(Math.min(depth, 20));
  return text.replace(/"(?:[^"\\]|\\.)*"|\[\s*]|{\s*}|[[\]{},:]|\s+/g, part => {
    const step = {'[': 1, '{': 1, ',': 0, ']': -1, '}': -1}[part];
    if (step === undefined) return part === ':' ? ': ' : part.trim();
    depth += step;
    return step < 0 ? newline() + part : part + newline();
  });
}

/// Shows a program's output or error.
export const logBlock = (title, text, key) => payload(title, {[key]: logText(text)}, key);

/// Shows the member `key` of an API record as text, or its variant KEY_hex as hexadecimal digits.
export function payload(title, record, key) {
  const hex = record[`${key}_hex`], text = hex ?? record[key];
  if (text == null) return null;
  const indented = indentJson(text);
  return h('div.block', null,
    toolbar(h('h3', null, title), hex && h('span.dim', null, `${byteSize(hex.length / 2)} of binary data, in hexadecimal`),
      indented && buttons('json', 'JSON format', {indented: 'Indented', raw: 'Raw'})),
    text ? h(`pre.${key}`, {tabindex: 0, role: 'region', 'aria-label': title}, (choice.json === 'indented' && indented) || text) : emptyNote('Empty'));
}
