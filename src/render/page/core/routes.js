// Maps views to URL fragments of the form #/KIND/NAME?QUERY, which work under any path prefix.
import {cut, h} from './dom.js';

/// Encodes the parameters that have a value.
export function queryString(parameters) {
  const text = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value != null && value !== '')));
  return text && `?${text}`;
}

export const href = (kind, subject = '', query = {}) => `#/${kind}${subject && `/${encodeURIComponent(subject)}`}${queryString(query)}`;
export const link = (kind, subject) => h('a', {href: href(kind, subject)}, h('bdi.name', null, subject));

/// Names a holder or a runner: its instance, with a link, or else its node.
export const instanceOrNode = (instance, node) =>
  (instance ? h('a', {href: href('instance', instance)}, h('bdi.cut', null, instance)) : cut(node ?? '–', 'owner'));

/// The current view. Its `kind` is empty on the overview.
export let route = {kind: '', name: '', query: {}};

/// The collection that lists the objects of each kind of view.
const collections = new Map(Object.entries({
  queue: 'queues', entry: 'queues', job: 'jobs', lock: 'locks', journal: 'journals', instance: 'instances', key: 'keys'}));

/// A link that lacks its object's name leads to the list of such objects.
export function readRoute() {
  const [, kind = '', subject = '', query = ''] = /^#\/([^/?]*)\/?([^?]*)(.*)/.exec(location.hash) ?? [];
  route = {kind, name: subject, query: Object.fromEntries(new URLSearchParams(query))};
  if (!subject && collections.has(kind)) route = {kind: 'search', name: '', query: {in: collections.get(kind)}};
  try {
    route.name = decodeURIComponent(subject);
  } catch {
    // A link that was typed by hand may contain a literal percent sign.
  }
}

/// Returns the link to the first page of the current view, with some parameters changed.
export const hrefWith = changes => href(route.kind, route.name, {...route.query, after: null, ...changes});
