// The cluster's health and key figures.
import {$, cut, h, name, names, put} from '../core/dom.js';
import {at, lasts, list, many, number, time} from '../core/format.js';
import {route} from '../core/routes.js';
import {electionsIn, heardAt, memory, trouble} from '../core/state.js';
import {conditionRows, toneOf} from './attention.js';

export const gone = m => !m.stopped && (m.state === 'unreachable' || m.state === 'failed');
export const present = m => m.state !== 'left';
/// Returns the description of each broken link once, although both ends may report it.
export const brokenLinks = members => [...new Set(members.flatMap(m => list(m.broken_links)).map(l => String(l.text)))].sort();

const currentElection = (d, events) => electionsIn(events).findLast(e => e.leader === d.leader && +e.term === d.term);

/// Who led before, when that was lately.
function takeover(d, events) {
  const last = currentElection(d, events);
  if (!last || time(d.time) - time(last.time) > 3600000) return null;
  const before = events.slice(0, events.indexOf(last)).findLast(e => e.kind === 'leader.changed' && e.leader);
  const how = before && before.leader !== last.leader ? [' took over from ', name(before.leader)] : ' was elected';
  return [name(last.leader), how, ` at ${at(last.time)} UTC. `];
}

/// Runs of the last hour that ended with their node.
function lostRuns(d, nodes) {
  const lost = [...memory.runs.values()].filter(r =>
    r.outcome === 'lost' && nodes.includes(r.node) && time(d.time) - time(r.scheduled) < 3600000);
  if (!lost.length) return null;
  return [` ${many(lost.length, 'run')} ${lost.length === 1 ? 'was' : 'were'} lost`, lost.length <= 3 && [': ', names(lost.map(r => r.job))], '.'];
}

/// Returns a colour, a headline and a line of facts. The headline is the beginning of the most important condition.
function verdict(d, conditions, members, events) {
  const [top] = conditions, lost = members.filter(gone).map(m => m.name);
  const alive = members.length === 1 ? [name(members[0].name), ' is alive (single-node cluster)'] : `All ${number(members.length)} members are alive`;
  if (!top) return ['good', members.every(m => m.state === 'alive') ? alive : 'The cluster is healthy', ''];
  return [toneOf(top), h('bdi.name', null, String(top.summary).split(/[:;] |, so /)[0]), [
    conditions.length > 1 && `${number(conditions.length)} conditions need attention. `,
    d.leader && (takeover(d, events) ?? [name(d.leader), ' is the leader. ']),
    d.quorum && lost.length > 0 && 'The remaining members have a quorum, so the cluster is available.', lostRuns(d, lost)]];
}

export function drawTop(d, members, events) {
  const conditions = list(d.conditions), [tone, sentence, meaning] = verdict(d, conditions, members, events);
  put('cluster', h('bdi.cut', {title: d.cluster_id}, d.cluster ?? 'coterie'));
  put('clock', at(d.time), ' UTC');
  if (trouble) {
    put('verdict', h('span.dot.bad', {'aria-hidden': 'true'}), name(d.node), ' is not responding');
    put('more', h('span.bad', null, `Since ${at(d.time)} UTC (${lasts(performance.now() - heardAt)}): ${trouble}.`),
      ' The last known state is shown below. The dashboard retries every second; you can also open it on another node.');
  } else {
    put('verdict', h(`span.dot.full.${tone}`, {'aria-hidden': 'true'}), sentence);
    put('more', meaning);
  }
  const subject = route.kind ? route.name || route.kind : $('verdict').textContent;
  document.body.classList.toggle('healthy', conditions.every(c => ['application', 'queue', 'job', 'token'].includes(c.subject_type)) && !trouble);
  document.title = `${trouble ? '✕ ' : tone === 'good' ? '' : '● '}${subject} – ${d.cluster ?? 'coterie'}`;
  const colour = trouble ? '%23888' : {good: '%2323875a', warn: '%23e0a146', bad: '%23c0262f', busy: '%232a6bd0'}[tone];
  const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><circle cx='8' cy='8' r='7' fill='${colour}'/></svg>`;
  if ($('icon').getAttribute('href') !== icon) $('icon').setAttribute('href', icon);

  $('warnings').hidden = !conditions.length;
  put('warnings', conditionRows(conditions));
}

export function drawFacts(d, members, events) {
  const elected = currentElection(d, events);
  const log = memory.log, first = log[Math.max(0, log.length - 11)], last = log.at(-1);
  const rate = first && last.time > first.time ? Math.max(0, last.index - first.index) / (last.time - first.time) * 1000 : null;
  const running = list(d.jobs?.shown).reduce((n, j) => n + list(j.running).length, 0);
  const runs = list(d.runs), bad = runs.filter(r => ['failed', 'lost', 'aborted'].includes(r.outcome)).length;
  const growth = log.slice(1).map((l, i) => Math.max(0, l.index - log[i].index)), most = Math.max(...growth);
  const bars = most > 0 && h('span.bars', {'aria-hidden': 'true', title: 'Recent log entries per second'},
    growth.map(g => h('i', {style: {height: `${Math.round(g / most * 100)}%`}})));
  const contact = d.quorum === false && d.voters ? 'span.bad' : d.voters_in_contact < d.voters ? 'span.warn' : 'span';
  const phase = d.state === 'joining' && d.voters && !d.quorum ? 'no quorum' : d.state ?? '';
  const state = h(d.state === 'active' ? 'span' : 'span.warn', null, phase, d.state === 'active' && d.ready === false && ', not ready');
  const fact = (what, value, ...note) => h('div', null, h('dt', null, what), h('dd', null, value), h('dd', null, note));
  put('facts',
    fact('Leader', d.leader ? cut(d.leader) : d.voters ? h('span.bad', null, 'none') : '–',
      `term ${number(d.term ?? 0)}`, elected && `, for ${lasts(time(d.time) - time(elected.time))}`,
      d.leader_reason && h('div', null, d.leader_reason)),
    fact('Voters in contact', h(contact, null, `${number(d.voters_in_contact ?? 0)} of ${number(d.voters ?? 0)}`),
      `${typeof d.may_fail === 'number' ? `${number(d.may_fail)} may fail, ` : ''}view ${number(d.view_id ?? 0)}`),
    fact('Commit index', [number(d.commit_index ?? 0), bars],
      rate !== null && `${rate < 10 ? rate.toFixed(1) : number(Math.round(rate))} `, 'entries', rate !== null && ' per second'),
    fact('Active job runs', number(running),
      runs.length ? `${bad ? number(bad) : 'none'} of the last ${number(runs.length)} failed or stopped` : 'none yet'),
    fact('Connected to', cut(d.node), state, d.version && `, version ${d.version}`));
}
