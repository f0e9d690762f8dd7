// The table of members, and the broken links between them.
import {actions, acts} from '../core/actions.js';
import {request} from '../core/api.js';
import {cut, h, put} from '../core/dom.js';
import {full, lasts, many, number, tagText, time} from '../core/format.js';
import {choose, first, head, more, table, visible} from '../core/tables.js';
import {brokenLinks, gone, present} from './summary.js';

function linkList(links) {
  return links.length > 0 && h('div.links', null, h('h3.warn', null, 'Broken links'),
    h('ul', null, visible('links', links).map(text => h('li', null, text))), more('links', links.length));
}

export function drawMembers(d, members) {
  const rank = m => (gone(m) ? 0 : m.state !== 'alive' || m.conditions?.length ? 1 : m.leader ? 2 : m.role === 'voter' ? 3 : 4);
  const shown = choose('members', members.toSorted((a, b) => rank(a) - rank(b)), m => `${m.name} ${m.id}`);
  const tone = m => (gone(m) ? 'bad' : m.state === 'left' || m.stopped || m.passive ? 'dim' : m.state === 'alive' && !m.conditions?.length ? 'good' : 'warn');
  const row = m => h(gone(m) ? 'tr.gone' : 'tr', null,
    first(cut(m.name), m.self && acts(m.name, m.passive ? 'Activate' : 'Passivate')),
    h('td.word.main', {title: m.conditions?.join?.(', ')}, h(`span.dot.${tone(m)}${gone(m) || m.stopped ? '' : '.full'}`, {'aria-hidden': 'true'}),
      h(`span.${tone(m) === 'good' ? 'plain' : tone(m)}`, null, m.stopped ? 'stopped' : m.passive ? 'passive' : m.state ?? '?')),
    h('td.word.dim', {title: full(m.since), 'data-lead': 'for'}, m.since ? lasts(time(d.time) - time(m.since)) : ''),
    h('td.word', null, m.leader ? h('b', null, 'leader') : m.role ?? '–'),
    h('td.number', null, m.self ? h('span.dim', null, 'this node') : m.rtt_ms == null || gone(m) || m.stopped ? '' : `${m.rtt_ms.toFixed(1)} ms`),
    h(m.lag ? 'td.number' : 'td.number.spare', {'data-unit': 'behind'}, h(m.lag ? 'span.warn' : 'span.dim', null, number(m.lag))),
    h('td.word.dim.spare', null, m.version ?? ''),
    h('td.dim', null, h('bdi', null, m.address)),
    h('td.dim.spare', null, cut(tagText(m.tags), 'dim')));
  put('members', head('Members', many(members.filter(present).length, 'member')),
    table('rows.fixed.members', ['Node', 'State', 'For', 'Role', '#Round trip', '#Lag', 'Version', 'Address', 'Tags'], shown.map(row)),
    more('members', members.length), linkList(brokenLinks(members)));
}

Object.assign(actions, {
  async Passivate(node) {
    if (!confirm(`Passivate ${node}? It will not acquire locks, run jobs or process queues until it is activated again.`)) return null;
    await request('PATCH', 'node', {}, {body: {active: false}});
    return `${node} is passive`;
  },
  Activate: node => request('PATCH', 'node', {}, {body: {active: true}}).then(() => `${node} is active again`),
});
