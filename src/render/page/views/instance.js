// An application instance's client sessions, and what they hold.
import {actions, acts} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {exactDuration, instanceName, tagText} from '../core/format.js';
import {route} from '../core/routes.js';
import {emptyNote, links, properties, tag, timestamp, toolbar} from './parts.js';

async function loadSessions(r, get) {
  const sessions = [];
  let after = null;
  do {
    const page = await get('instances', {application: r.name.split('/')[0], after, limit: 1000});
    sessions.push(...page.items.filter(i => instanceName(i) === r.name));
    after = page.next;
  } while (after);
  return sessions;
}

const sessionBlock = i => h('div.block', null,
  toolbar(h('h3', null, `Session ${i.session}`), tag(i.state, i.state === 'active' ? 'good' : 'warn'),
    i.state !== 'revoked' && acts(i.session, 'Revoke session')),
  properties({Address: i.address, Tags: tagText(i.tags), Opened: timestamp(i.opened), 'Opened on node': i.node, TTL: exactDuration(i.ttl_ms)}),
  properties({Locks: links('lock', i.locks) || 'none', Queues: links('queue', i.queues) || 'none', 'Job runners': i.runners.join(', ') || 'none',
    'Active entries': i.entries, 'Active runs': i.runs}));

export const instanceView = {
  section: 'Instances',
  sources: {
    // A named instance stays passive while it has no session.
    async main(r, get) {
      const [sessions, {passive}] = await Promise.all([loadSessions(r, get), get('instances', {name: r.name})]);
      return {sessions, passive: passive || sessions.some(i => i.state === 'passive')};
    },
  },
  header: ({sessions, passive}) => [h('span', null, passive && !sessions.length && tag('passive', 'warn')),
    acts(route.name, passive ? 'Activate instance' : sessions.length > 0 && 'Passivate instance')],
  draw: ({main: {sessions}}) => (sessions.length ? sessions.map(sessionBlock) : emptyNote('This instance has no session.')),
};

const setPassive = (instance, passive) => request('PATCH', 'instances', {name: instance}, {body: {passive}});

Object.assign(actions, {
  'Activate instance': instance => setPassive(instance, false).then(() => `${instance} is active again`),
  async 'Passivate instance'(instance) {
    if (!await confirmByName('Passivate instance', instance, 'It will not acquire locks, run jobs or process queues until it is activated.')) return null;
    await setPassive(instance, true);
    return `${instance} is passive`;
  },
  async 'Revoke session'(session) {
    if (!await confirmByName('Revoke session', route.name, `Session ${session} loses its locks and work when its lease expires.`)) return null;
    await request('DELETE', 'sessions', {name: session});
    return `Session ${session} is revoked`;
  },
});
