// Browses the key-value store, with slashes as folder separators.
import {acts} from '../core/actions.js';
import {h} from '../core/dom.js';
import {byteSize, lasts} from '../core/format.js';
import {href, link, route} from '../core/routes.js';
import {first, table} from '../core/tables.js';
import {editObstacle, findKey} from './key_actions.js';
import {emptyNote, labelled, ownerLink, pager, payload, properties} from './parts.js';

const keysPerPage = 50;
const folderHref = prefix => href('keys', '', {prefix});

/// Lists the keys and folders directly under a prefix. The cursor skips the contents of each folder.
async function loadFolder(r, get) {
  const prefix = r.query.prefix ?? '', rows = new Map();
  let next = r.query.after;
  do {
    const page = await get('values', {prefix, after: next, keys_only: true, limit: keysPerPage});
    let folder = '';
    for (const item of page.items) {
      folder = item.key.slice(0, item.key.indexOf('/', prefix.length) + 1);
      rows.set(folder || item.key, folder ? {folder} : item);
    }
    const folderEnd = `${folder}\u{10ffff}`;
    next = page.next && folder && !page.next.startsWith(folderEnd) ? folderEnd : page.next;
  } while (next && rows.size < keysPerPage);
  return {items: [...rows.values()], next};
}

/// Returns a key or prefix in which each folder is a link.
const keyPath = key => key.split(/(?<=\/)/).map((part, i, parts) =>
  (part.endsWith('/') ? h('a', {href: folderHref(parts.slice(0, i + 1).join(''))}, part) : part));

const keyRow = k => h('tr', null,
  first(k.folder ? h('a.name', {href: folderHref(k.folder)}, k.folder) : link('key', k.key)),
  h('td.main.dim', null, k.folder ? 'folder' : byteSize(k.size)), labelled('revision', k.revision),
  labelled('expires', k.ends_in_ms ? `in ${lasts(k.ends_in_ms)}` : k.node && ['with ', ownerLink(k.node)]));

export const keysView = {
  section: 'Keys',
  title: r => (r.query.prefix ? keyPath(r.query.prefix) : 'All keys'),
  sources: {main: loadFolder},
  header: () => acts(route.query.prefix ?? '', 'Create key'),
  draw: ({main: page}) => [
    h('form.toolbar.filter', {action: href('keys')},
      h('input', {type: 'search', name: 'prefix', value: route.query.prefix, placeholder: 'Key prefix', 'aria-label': 'Key prefix'}),
      h('button.solid', null, 'Apply')),
    page.items.length ? table('rows', ['Key', 'Size', 'Revision', 'Expires'], page.items.map(keyRow)) : emptyNote('No keys match.'), pager(page.next)],
};

export const keyView = {
  section: 'Keys',
  parent: r => folderHref(r.name.slice(0, r.name.lastIndexOf('/') + 1)),
  title: r => keyPath(r.name),
  sources: {
    // The value is fetched again only when its revision changes.
    async main(r, get, previous) {
      const current = previous && await findKey(r.name, true, get);
      const k = current && current.revision === previous.revision
        ? {...current, value: previous.value, value_hex: previous.value_hex} : await findKey(r.name, false, get);
      if (!k) throw Object.assign(new Error(`there is no key '${r.name}'`), {code: 'not_found'});
      return k;
    },
  },
  header: k => acts(k.key, !editObstacle(k) && 'Edit key', 'Delete key'),
  draw: ({main: k}) => [
    h('p.note', null, editObstacle(k)),
    properties({Revision: k.revision, Size: byteSize(k.size), 'Expires in': k.ends_in_ms && lasts(k.ends_in_ms), 'Ephemeral owner': ownerLink(k.node)}),
    payload('Value', k, 'value')],
};
