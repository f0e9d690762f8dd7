// The list of recent events. `coterie events` prints the same sentences, which a test compares.
import {h, name, put} from '../core/dom.js';
import {full, number, when} from '../core/format.js';
import {href} from '../core/routes.js';
import {choice, open, said, serious} from '../core/state.js';
import {buttons, few, head, more} from '../core/tables.js';

const tell = {
  'member.joined': e => [name(e.node), ' joined'],
  'member.suspect': e => [name(e.node), ' may be down'],
  'member.alive': e => [name(e.node), ' is reachable again'],
  'member.unreachable': e => [name(e.node), e.stopped ? ' has stopped' : ' is unreachable'],
  'member.stopping': e => [name(e.node), ' is stopping'],
  'member.left': e => [name(e.node), ' left'],
  'member.updated': e => [name(e.node), ' changed its tags or address'],
  'member.failed': e => [name(e.node), ' failed'],
  'member.passive': e => [name(e.node), ' is passive'],
  'member.active': e => [name(e.node), ' is active again'],
  'level.raised': e => [`Feature level raised to ${e.level}`],
  'view.changed': e => [`View ${e.view}: `, name(e.node), ` ${e.change}`],
  'leader.changed': e => (e.leader ? [name(e.leader), ` is the leader in term ${e.term}`] : 'No leader'),
  'node.state': e => (e.state === 'joining' && e.before === 'active' ? 'This node lost contact with the cluster' : `This node is ${e.state}`),
  'state.received': () => 'This node installed a snapshot',
  'session.opened': e => ['Session of ', name(e.node), ' opened'],
  'session.ended': e => ['Session of ', name(e.node), ` ${e.how ?? 'ended'}`],
  'instance.changed': e => ['Session of ', name(`${e.application}/${e.instance}`), `: ${e.how}`],
  'lock.granted': e => [name(e.lock), ' locked by ', name(e.node)],
  'lock.released': e => [name(e.lock), ' unlocked'],
  'lock.broken': e => [name(e.lock), ' released by force'],
  'job.changed': e => ['Job ', name(e.job), ' changed'],
  'job.removed': e => ['Job ', name(e.job), ' removed'],
  'job.paused': e => ['Job ', name(e.job), ' paused'],
  'job.resumed': e => ['Job ', name(e.job), ' resumed'],
  'job.retimed': e => ['Job ', name(e.job), ` rescheduled to ${e.next}`],
  'job.waits': e => [name(e.job), ' waits for a free slot'],
  'job.cancelled': e => [name(e.job), ' asked to stop on ', name(e.node)],
  'job.assigned': e => (e.node ? [name(e.job), ' assigned to ', name(e.node)] : [name(e.job), ' is unassigned']),
  'job.started': e => [name(e.job), ' started on ', name(e.node)],
  'job.finished': e => [name(e.job), `: ${e.outcome ?? 'finished'}`, e.node && [' on ', name(e.node)]],
  'queue.aside': e => [name(e.queue), ': ', h('a', {href: href('entry', e.queue, {id: e.id})}, `entry ${number(e.id)}`), ' dead-lettered'],
  'token.added': e => ['Token ', name(e.token), ' created'],
  'token.removed': e => ['Token ', name(e.token), ' removed'],
  'journal.appended': e => [name(e.journal), `: entry ${number(e.last)} appended`],
  'journal.trimmed': e => [name(e.journal), ` trimmed to start at entry ${number(e.first)}`],
  'cache.invalidated': e => [name(e.cache), ': ', e.all === 'true' ? 'everything' : e.key ? name(e.key) : 'a key', ' invalidated'],
  'cache.settings_differ': e => [name(e.cache), ' has different settings on ', name(e.node)],
  'register.changed': e => `Key-value store changed, up to revision ${e.revision}`,
  'components.differ': e => [name(e.node), ' has different plugins'],
  'components.agree': e => [name(e.node), ' has the same plugins again'],
  'home.differs': e => [name(e.node), ' has a different shared directory'],
  'home.agrees': e => [name(e.node), ' has the same shared directory again'],
  'zones.updated': e => `Time zone database updated to ${e.version}`,
  'zones.differ': () => 'Time zone rules differ between nodes',
  'zones.agree': () => 'Time zone rules agree again',
};
const fields = e => Object.entries(e).filter(([k]) => !['index', 'time', 'kind'].includes(k)).map(([k, v]) => `${k} ${v}`).join(', ');
const detail = e => e.evidence || e.message || e.error || e.reason || e.differences || e.warning;
const tone_of = e => (e.stopped ? 'plain'
  : ['member.unreachable', 'member.failed'].includes(e.kind) || ['failed', 'lost', 'aborted'].includes(e.outcome) ? 'bad'
  : ['member.suspect', 'queue.aside'].includes(e.kind) || (e.kind === 'leader.changed' && !e.leader) ? 'warn' : 'plain');

export function drawEvents(events) {
  const wanted = choice.events === 'serious' ? events.filter(e => serious.test(e.kind)) : events;
  const shown = wanted.slice(open.has('events') ? 0 : -few.events).reverse();
  const row = e => h('li', null, h('span.dim', {title: full(e.time)}, when(e.time, said.time)),
    h('div', null, h(`span.${tone_of(e)}`, null, Object.hasOwn(tell, e.kind) ? tell[e.kind](e) : [h('b', null, e.kind), ' ', fields(e)]),
      detail(e) && h('span.cut.dim', {title: detail(e)}, detail(e))));
  put('events', head('Events', null, buttons('events', 'Event filter', {serious: 'Cluster', all: 'All'})),
    shown.length ? h('ol', null, shown.map(row)) : h('p.none', null, 'There are no events yet.'), more('events', wanted.length),
    h('p.note', null, 'As observed by ', name(said.node), '. When a node starts, it reports the existing members and the leader as new.'));
}
