// The tables of queues, locks, journals, caches and instances.
import {acts} from '../core/actions.js';
import {sparkline} from '../core/charts.js';
import {cut, h, put} from '../core/dom.js';
import {full, instanceName, lasts, list, many, number, rounded, tagText, time} from '../core/format.js';
import {href, instanceOrNode, link} from '../core/routes.js';
import {choose, first, head, left_out, more, none, order, table, total, visible} from '../core/tables.js';

export function drawQueues(d) {
  const queues = list(d.queues?.shown);
  if (!queues.length) return none('Queues', 'There are no queues. To create one: ', 'coterie queue add NAME TYPE MESSAGE');
  const count = (n, tone = 'plain') => h(`span.${n ? tone : 'dim'}`, null, number(n));
  const row = q => {
    const tone = q.warning ? 'warn' : 'plain', rate = +q.done_per_s || 0, busy = q.places > 0 || q.taken > 0;
    return h('tr', {title: q.warning},
      first(link('queue', q.name), q.controls?.paused && h('span.tag.warn', null, 'paused'),
        q.warning && h('span.unseen', null, ', has a warning'), q.aside > 0 && acts(q.name, 'Retry dead letters')),
      h('td.number.main', {'data-unit': 'waiting'}, sparkline(q.name), count(q.length, tone)),
      h('td.number', {'data-unit': 'ready'}, count(q.due)),
      h('td.number', {'data-lead': 'for'}, q.due ? h(`span.${tone}`, null, lasts(q.oldest_ms ?? 0)) : null),
      h('td.number', {'data-unit': busy && 'active'},
        busy ? `${number(q.taken)} of ${number(q.places)}` : h(q.due ? 'span.warn' : 'span.dim', null, 'no worker')),
      h('td.number', {'data-unit': 'per second'}, h(rate ? 'span' : 'span.dim', null, rounded(rate))),
      h('td.number', {'data-unit': 'failing'}, count(q.failure_streak ?? 0, tone)),
      h('td.number', {'data-unit': 'dead letters'}, q.aside ? h('a', {href: href('queue', q.name, {state: 'dead'})}, count(q.aside, 'bad')) : count(q.aside)));
  };
  put('queues', head('Queues', many(total(d.queues), 'queue')),
    table('rows.fixed.queues', ['Queue', '#Waiting', '#Ready', '#Oldest', '#Active', '#Completed/s', '#Failing', '#Dead letters'],
      choose('queues', queues, q => String(q.name)).map(row)),
    more('queues', queues.length), left_out(d.queues, 'the queues with warnings or dead letters, then the longest', 'coterie queue list'));
}

export function drawLocks(d) {
  const locks = list(d.locks?.shown);
  if (!locks.length) return none('Locks', 'No locks are held. To acquire one: ', 'coterie lock exec NAME -- COMMAND');
  const row = l => {
    const holders = list(l.holders);
    return h('tr', null,
      first(link('lock', l.name)),
      h('td', null, holders.length ? holders.map(o => instanceOrNode(o.instance, o.node)) : '–'),
      h('td', null, holders.map(o => cut(o.label, 'dim'))),
      h('td.number.dim.spare', null, holders.map(o => h('span.cut', null, number(o.fence)))),
      h('td.number.main', {title: full(l.acquired), 'data-lead': 'for'}, l.acquired ? lasts(time(d.time) - time(l.acquired)) : '–'),
      h('td.number', {'data-unit': 'waiting'}, l.waiters ? h('span.warn', null, number(l.waiters)) : h('span.dim', null, '0')));
  };
  put('locks', head('Locks', `${number(total(d.locks))} held`),
    table('rows.fixed.locks', ['Lock', 'Held by', 'Label', '#Fencing token', '#Held for', '#Waiting'], choose('locks', locks, l => String(l.name)).map(row)),
    more('locks', locks.length), left_out(d.locks, 'the locks with the most waiters', 'coterie lock list'));
}

/// A table with a column for each node, `width` rem at least. Of many nodes, those are shown for which `odd` is largest.
function matrix(id, d, {about, odd, cell, width, others}) {
  const all = list(d[id].shown), nodes = new Map();
  for (const i of all) for (const n of list(i.nodes)) nodes.set(n.node, Math.max(nodes.get(n.node) ?? 0, odd(n)));
  const shown = [...nodes.keys()].sort((a, b) => nodes.get(b) - nodes.get(a) || order(a, b)).slice(0, 8).sort(order);
  const age = n => d.heard?.[n];
  const old = n => !(age(n) < 10000);
  const heard = n => old(n) && h('span.warn', null, age(n) == null ? 'no data' : `${lasts(age(n))} ago`);
  const columns = [...about.map(([text, , kind]) => [text, kind]), ...shown.map(n => [[cut(n, 'owner'), heard(n)], '.number'])];
  const rows = choose(id, all, i => String(i.name)).map(i => h('tr', null,
    about.map(([, value, kind]) => (kind ? h('td' + kind, null, value(i)) : first(value(i)))),
    shown.map(n => {
      const here = list(i.nodes).find(o => o.node === n);
      return h(`td.number${old(n) ? '.dim' : ''}`, null, here ? cell(here) : '–');
    })));
  const grid = table('fixed.matrix', columns, rows);
  const longest = Math.min(10, Math.max(0, ...shown.map(n => String(n).length)));
  grid.style.minWidth = `${6.5 + shown.length * Math.max(width, 0.8 + longest / 2)}rem`;
  return [h('div.wide', {tabindex: 0, role: 'region', 'aria-label': `${id} of each node`}, grid), more(id, all.length),
    nodes.size > shown.length && h('p.note', null, `${number(nodes.size - shown.length)} other nodes ${others}.`)];
}

const lag = c => h(c.behind || c.gap ? 'span.warn' : 'span.dim', null, `${c.estimated ? '~' : ''}${number(c.behind)}${c.gap ? ' (gap)' : ''}`);

/// Lists cursors, beginning with the oldest unprocessed entry. The first column is omitted unless they name their journal.
export function cursorTable(cursors) {
  const all = cursors.toSorted((a, b) => b.oldest_ms - a.oldest_ms);
  const row = c => h('tr', null,
    c.journal ? [first(link('journal', c.journal)), h('td', null, cut(c.consumer ?? '–'))] : first(cut(c.consumer ?? '–')),
    h('td', null, c.instance ? link('instance', c.instance) : cut(c.node)),
    h('td.number.main', {'data-unit': 'behind'}, lag(c)),
    h('td.number', {'data-lead': 'for'}, c.behind && !c.gap ? lasts(c.oldest_ms) : null));
  const columns = ['Journal', 'Consumer', 'Node or instance', '#Lag', '#Oldest'].slice(all[0]?.journal ? 0 : 1);
  return all.length > 0 && [table('rows.fixed.consumers', columns, visible('consumers', all).map(row)), more('consumers', all.length)];
}

export function drawJournals(d) {
  if (!total(d.journals)) return none('Journals', 'There are no journals. To create one: ', 'coterie journal append NAME TYPE MESSAGE');
  put('journals', head('Journals', 'consumer lag: unprocessed entries on each node'),
    matrix('journals', d, {
      about: [['Journal', j => link('journal', j.name), ''], ['Last entry', j => number(j.last), '.number.spare'],
        ['Retained', j => number(j.retained), '.number.spare']],
      odd: n => n.behind ?? 0,
      cell: lag,
      width: 3, others: 'have the same lag or less'}),
    cursorTable(list(d.journals.shown).flatMap(j => list(j.consumers).map(c => ({...c, journal: j.name})))),
    left_out(d.journals, 'the journals with the worst lag', 'coterie journal consumers NAME', 'To inspect another journal'));
}

export function drawCaches(d) {
  if (!total(d.caches)) return none('Caches', 'There are no caches. A cache appears when an application opens it.');
  put('caches', head('Caches', 'invalidations received / sent by each node'),
    matrix('caches', d, {
      about: [['Cache', c => cut(c.name), '']],
      odd: n => (n.unverified ? 1e9 : 0) + (n.gaps_repaired ?? 0),
      cell: n => [`${number(n.invalidations_in ?? 0)} / ${number(n.invalidations_out ?? 0)}`,
        n.gaps_repaired > 0 && h('span.cut.dim', null, `${number(n.gaps_repaired)} repaired`), n.unverified && h('span.cut.warn', null, 'unverified')],
      width: 6.2, others: 'are not shown'}),
    left_out(d.caches, 'the first caches', 'coterie cache list'));
}

export function drawInstances(d) {
  const sessions = list(d.instances?.shown);
  if (!sessions.length) return none('Instances', 'There are no instances. An instance appears when its client library opens a session.');
  const row = i => h('tr', null,
    first(link('instance', instanceName(i))),
    h('td.word.main', {title: `Session ${i.session}`}, h(i.state === 'active' ? 'span' : 'span.warn', null, i.state)),
    h('td', null, h('bdi.dim', null, i.address)),
    h('td.spare', null, cut(tagText(i.tags), 'dim')),
    h('td', null, cut((i.locks ?? []).join(', '), 'owner')),
    h('td.number', {'data-unit': 'entries'}, number(i.entries)),
    h('td.number', {'data-unit': 'runs'}, number(i.runs)));
  put('instances', head('Instances', many(total(d.instances), 'client session')),
    table('rows.fixed.instances', ['Instance', 'State', 'Address', 'Tags', 'Locks', '#Entries', '#Runs'],
      choose('instances', sessions, i => `${instanceName(i)} ${i.session}`).map(row)),
    more('instances', sessions.length), left_out(d.instances, 'the oldest sessions', 'coterie instances'));
}
