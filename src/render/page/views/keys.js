// Browses the key-value store, with slashes as folder separators.
import {actions, acts} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {byteSize, lasts} from '../core/format.js';
import {href, link, route} from '../core/routes.js';
import {first, table} from '../core/tables.js';
import {emptyNote, labelled, ownerLink, pager, payload, properties} from './parts.js';

const keysPerPage = 50;
const folderHref = prefix => href('keys', '', {prefix});

/// Lists the keys and folders directly under a prefix. The cursor skips the contents of each folder.
async function loadFolder(r, get) {
  const prefix = r.query.prefix ?? '', rows = new Map();
  let next = r.query.after, requests = 0;
  do {
    const page = await get('values', {prefix, after: next, keys_only: true, limit: keysPerPage});
    let folder = '';
    for (const item of page.items) {
      folder = item.key.slice(0, item.key.indexOf('/', prefix.length) + 1);
      rows.set(folder || item.key, folder ? {folder} : item);
    }
    const folderEnd = `${folder}\u{10ffff}`;
    next = page.next && folder && !page.next.startsWith(folderEnd) ? folderEnd : page.next;
    requests += 1;
  } while (next && rows.size < keysPerPage);
  return {items: [...rows.values()], next, expensive: requests > 3};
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
  draw: ({main: page}) => [
    h('form.toolbar.filter', {action: href('keys')},
      h('input', {type: 'search', name: 'prefix', value: route.query.prefix, placeholder: 'Key prefix', 'aria-label': 'Key prefix'}),
      h('button.solid', null, 'Apply')),
    page.items.length ? table('rows', ['Key', 'Size', 'Revision', 'Expires'], page.items.map(keyRow)) : emptyNote('No keys match.'), pager(page.next)],
};

export const keyView = {
  section: 'Keys',
  title: r => keyPath(r.name),
  sources: {
    // Only a listing returns the TTL and the owner. The value is fetched again only when its revision changes.
    async main(r, get, previous) {
      const read = async keysOnly => {
        const {items: [found]} = await get('values', {prefix: r.name, limit: 1, keys_only: keysOnly});
        if (found?.key !== r.name) throw Object.assign(new Error(`there is no key '${r.name}'`), {code: 'not_found'});
        return found;
      };
      const current = previous && await read(true);
      return current && current.revision === previous.revision ? {...current, value: previous.value, value_hex: previous.value_hex} : read(false);
    },
  },
  header: k => acts(k.key, 'Delete key'),
  draw: ({main: k}) => [
    properties({Revision: k.revision, Size: byteSize(k.size), 'Expires in': k.ends_in_ms && lasts(k.ends_in_ms), 'Ephemeral owner': ownerLink(k.node)}),
    payload('Value', k, 'value')],
};

actions['Delete key'] = async (key, {main: {revision}}) => {
  if (!await confirmByName('Delete key', key, `The key is deleted permanently, unless it has changed since revision ${revision}.`)) return null;
  await request('DELETE', 'values', {name: key}, {headers: {'If-Match': `"${revision}"`}});
  return `${key} is deleted`;
};
