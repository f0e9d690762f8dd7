// A lock's holders and waiters.
import {actions, acts} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {number} from '../core/format.js';
import {first, table} from '../core/tables.js';
import {block, emptyNote, labelled, ownerLink, properties, tag, timestamp} from './parts.js';

const holderRow = o => h('tr', null, first(ownerLink(o.instance ?? o.node)), h('td', null, o.label), labelled('fencing token', o.fence),
  h('td', null, acts(o.fence, 'Break lock')));
const waiterRow = w => h('tr', null, first(ownerLink(w.instance ?? w.node)), h('td', null, w.label), h('td.main', null, w.shared ? 'shared' : 'exclusive'));
const unlisted = count => count > 0 && h('p.note', null, `Not listed: ${number(count)} more.`);

export const lockView = {
  section: 'Locks',
  sources: {main: (r, get) => get('locks', {name: r.name})},
  header: l => (l.delayed ? tag('lock delay', 'warn') : l.idle ? tag('idle', 'dim') : l.holders.length ? tag('held', 'busy') : tag('free', 'good')),
  draw: ({main: l}) => [
    h('p.banner', null, l.delayed && 'The holder is gone. The lock is granted again when its lock delay has passed.'),
    properties({Mode: l.mode, Permits: l.permits, Holders: l.held, Waiters: l.waiters, Acquired: timestamp(l.acquired)}),
    block('Holders', l.holders.length
      ? table('rows.fixed.holders', ['Holder', 'Label', 'Fencing token', [h('span.unseen', null, 'Actions'), '']], l.holders.map(holderRow))
      : emptyNote('The lock is not held.'), unlisted(l.held - l.holders.length)),
    block('Waiters', l.waiting.length > 0 && table('rows.fixed.waiters', ['Waiter', 'Label', 'Mode'], l.waiting.map(waiterRow)),
      !l.waiters && emptyNote('There are no waiters.'), unlisted(l.waiters - l.waiting.length))],
};

actions['Break lock'] = async (fence, {main: lock}) => {
  const risk = `The holder with fencing token ${fence} loses the lock. It may still be working when the next holder starts.`;
  if (!await confirmByName('Break lock', lock.name, risk)) return null;
  await request('DELETE', 'locks', {name: lock.name, fence});
  return `${lock.name} was released by force`;
};
