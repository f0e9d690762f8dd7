// Creates and updates elements. Strings always become text, never markup, and show their unprintable characters.
import {escapedParts, unprintable} from './text.js';

export const $ = id => document.getElementById(id);

// Said once more, for tables that are laid out as something else on phones.
const roles = {table: 'table', thead: 'rowgroup', tbody: 'rowgroup', tr: 'row', th: 'columnheader', td: 'cell'};

/// Marks the escape sequences in a string, unless they are so many that their elements would slow the page down.
/// The style sheet draws that of a single carriage return, so that copied text has its line endings.
function withEscapes(text) {
  const parts = escapedParts(text).map((part, i) => (i % 2 && part === '\\r' ? '\r' : part));
  const marked = part => h(part === '\r' ? 'span.escape.return' : 'span.escape', null, document.createTextNode(part));
  return parts.length > 4000 ? parts.join('') : parts.map((part, i) => (i % 2 ? marked(part) : part));
}

export function h(what, attributes, ...children) {
  const [tag, ...classes] = what.split('.');
  const e = ['svg', 'path'].includes(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  if (classes.length) e.setAttribute('class', classes.join(' '));
  if (tag[0] === 't' && roles[tag]) e.setAttribute('role', attributes?.scope === 'row' ? 'rowheader' : roles[tag]);
  for (const [k, v] of Object.entries(attributes ?? {})) {
    if (k === 'style') Object.assign(e.style, v);
    else if (v != null && v !== false) e.setAttribute(k, v);
  }
  e.append(...children.flat(9).filter(c => c != null && c !== false).flatMap(c => (typeof c === 'string' && unprintable.test(c) ? withEscapes(c) : c)));
  return e;
}

/// Makes `old` equal to `now` in place: focus, scrolling and what is selected stay.
function morph(old, now) {
  if (old.isEqualNode(now)) return;
  // A button never passes to another subject, because it would take the focus or a half-finished click with it.
  if (old.nodeName !== now.nodeName || old.dataset?.of !== now.dataset?.of) {
    old.replaceWith(now);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    old.data = now.data;
    return;
  }
  for (const {name} of [...old.attributes]) if (!now.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of now.attributes) {
    if (old.getAttribute(name) === value) continue;
    if (name === 'style') old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  fill(old, [...now.childNodes]);
}

function fill(parent, children) {
  const old = [...parent.childNodes];
  children.forEach((c, i) => (old[i] ? morph(old[i], c) : parent.append(c)));
  old.slice(children.length).forEach(c => c.remove());
}

export const put = (id, ...children) => fill($(id), [...h('p', null, ...children).childNodes]);
export const name = n => {
  const letters = [...String(n ?? '')], long = letters.length > 60;
  return h('bdi.name', {title: long && n}, letters.slice(0, 60).join('') + (long ? '…' : ''));
};
export const cut = (n, kind = 'name') => h(`bdi.cut.${kind}`, {title: n}, String(n ?? ''));
export const names = all => all.map((n, i) => [i === 0 ? '' : i === all.length - 1 ? ' and ' : ', ', name(n)]);
