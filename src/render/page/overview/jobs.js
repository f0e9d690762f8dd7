// The timeline of job runs.
import {acts} from '../core/actions.js';
import {cut, h, put} from '../core/dom.js';
import {at, full, lasts, list, many, number, time, took} from '../core/format.js';
import {href, instanceOrNode, link} from '../core/routes.js';
import {choice, electionsIn, memory, open} from '../core/state.js';
import {buttons, choose, first, head, left_out, more, none, table, total} from '../core/tables.js';
import {gone} from './summary.js';

const spans = {60000: '1 min', 600000: '10 min', 3600000: '1 h', 21600000: '6 h', 86400000: '1 day', 604800000: '7 days'};
const units = {ms: 1, s: 1000, min: 60000, h: 3600000, d: 86400000};

/// The span in which a third of the jobs is seen to run twice, if the node tells of so many runs.
function usualSpan(jobs, known) {
  const periods = jobs.map(j => time(j.next) - time(j.last)).filter(p => p > 0).sort((a, b) => a - b);
  const wanted = Math.min(2 * (periods[Math.floor(periods.length / 3)] ?? 300000), 2 * known);
  return +Object.keys(spans).find(s => +s >= wanted) || 604800000;
}

/// What comes next: an interval goes on for ever, of other schedules the node tells one time.
function nextTimes(job, until, least) {
  const first = time(job.next), words = /^every ([\w. ]+)$/.exec(job.schedule ?? '')?.[1] ?? '';
  const stated = [...words.matchAll(/(\S+) (\S+)/g)].reduce((sum, [, n, u]) => sum + n * units[u], 0);
  const period = Math.abs(first - time(job.last) - stated) < 1000 ? stated : 0;  // The text may be rounded.
  const all = job.paused || Number.isNaN(first) ? [] : [first];
  while (period >= least && all.length && all.at(-1) + period <= until) all.push(all.at(-1) + period);
  return all;
}

function lane(now, span, runs, running, next, flags, since) {
  const x = t => (1 + (t - now) / span) * 200 / 3;
  const drawn = new Set();
  const mark = (kind, from, to, title) => {
    if (!(x(to) > 0 && x(from) <= 100)) return null;
    const left = Math.max(0, x(from)), place = `${kind} ${Math.round(left * 2.5)}`;
    if (x(to) - left < 0.4 && drawn.has(place)) return null;  // it would hide the one before
    drawn.add(place);
    return h(`i.run.${kind}`, {title: title(), style: {left: `${left.toFixed(2)}%`, width: to > from ? `${(x(to) - left).toFixed(2)}%` : ''}});
  };
  const began = r => time(r.started ?? r.scheduled);
  const story = r => [`${r.job}: ${r.outcome}`, r.node && ` on ${r.instance ?? r.node}`, `, ${full(r.scheduled)}`, r.took_ms != null && `, ${took(r.took_ms)}`,
    r.attempt > 1 && `, attempt ${r.attempt}`].filter(Boolean).join('');
  return [
    x(since) > 0 && h('i.unknown', {style: {width: `${Math.min(x(since), x(now)).toFixed(2)}%`}}),
    h('i.now', {style: {left: `${x(now)}%`}}),
    flags.map(f => x(time(f.time)) > 0 && h('i.flag', {title: f.title, style: {left: `${x(time(f.time)).toFixed(2)}%`}})),
    next.map(t => mark('next', t, t, () => full(t))),
    runs.map(r => mark(known(r.outcome), began(r), began(r) + (r.took_ms ?? 0), () => story(r))),
    running.map(r => mark('running', began(r), now, () => `${r.job}: running on ${r.instance ?? r.node}, since ${full(began(r))}`))];
}
export const outcomes = {success: 'good', failed: 'bad', lost: 'warn', aborted: 'warn', skipped: 'dim', unavailable: 'dim'};
export const known = o => (Object.hasOwn(outcomes, o) ? o : 'skipped');

/// Returns the reason why a job will not start at its next time, in the words of `coterie job show`, or null.
export const holdUp = j => (j.paused ? 'paused' : j.waiting ? 'waiting' : null);

export function drawJobs(d, members, events) {
  const now = time(d.time), jobs = list(d.jobs?.shown), runs = [...memory.runs.values()];
  const running = jobs.flatMap(j => list(j.running).map(r => ({...r, job: j.id})));
  if (!total(d.jobs) && !runs.length)
    return none('Jobs', 'There are no jobs. To add one: ', 'coterie job add ID --every 10s --runner NAME');
  // The node tells of the last runs only: what was before them is not known here.
  const since = list(d.runs).length < 300 ? -Infinity : runs.reduce((least, r) => Math.min(least, time(r.scheduled)), now);
  if (!choice.span && jobs.length) choice.span = usualSpan(jobs, now - since);
  if (!choice.rows) choice.rows = total(d.jobs) > jobs.length ? 'node' : 'job';
  const span = choice.span || 600000, least = span / 40;
  const flags = [...electionsIn(events), ...events.filter(e => e.kind === 'member.unreachable')]
    .map(e => ({time: e.time, title: `${full(e.time)}: ${e.leader ? `${e.leader} became the leader` : `${e.node} became unreachable`}`}));
  const text = spans[span], half = lasts(span / 2);
  const ticks = h('th.lane', {scope: 'col'}, h('span.unseen', null, 'Runs'), h('span', {'aria-hidden': 'true'},
    [[`${text} ago`, 0], ['now', 2], [`in ${half}`, 3]].map(([t, thirds]) => h('i.tick', {style: {left: `${thirds * 100 / 3}%`}}, t))));
  const by_job = j => {
    const mine = runs.filter(r => r.job === j.id), due = time(j.next) - now;
    const last = list(j.running).length ? h('span.busy', null, 'running') : h(`span.${outcomes[known(j.last_outcome)]}`, null, j.last_outcome ?? '–');
    const owner = j.runnable === false ? h('span.warn', {title: `No node has the runner ${j.runner}`}, 'no runner') : instanceOrNode(j.instance, j.owner);
    return h('tr', null, first(link('job', j.id), acts(j.id, 'Run now', j.paused ? 'Resume' : 'Pause')),
      h('td', null, cut(j.schedule ?? '', 'dim')),
      h('td', null, owner),
      h('td.word', {title: full(j.last)}, j.last_outcome === 'failed' ? h('a', {href: href('job', j.id)}, last) : last),
      h('td.lane', null, lane(now, span, mine, running.filter(r => r.job === j.id), nextTimes(j, now + span / 2, least), flags, since)),
      h('td.number.main', {title: !holdUp(j) && full(j.next)}, holdUp(j) ?? (Number.isNaN(due) ? '–' : due < 1000 ? 'now' : `in ${lasts(due)}`)));
  };
  const by_node = m => {
    const mine = runs.filter(r => r.node === m.name), busy = running.filter(r => r.node === m.name), own = jobs.filter(j => j.owner === m.name);
    return h('tr', null, first(cut(m.name)),
      h('td', null, h(gone(m) ? 'span.bad' : 'span.dim', null, m.stopped ? 'stopped' : m.state)),
      h('td.number', {'data-unit': 'running'}, number(busy.length)),
      h('td.number', {'data-unit': 'finished'}, number(mine.filter(r => time(r.scheduled) > now - span).length)),
      h('td.lane', null, lane(now, span, mine, busy, own.flatMap(j => nextTimes(j, now + span / 2, least)), flags, since)),
      h('td.number.main', {'data-unit': 'jobs'}, number(own.length)));
  };
  const [rows, columns] = choice.rows === 'job'
    ? [choose('jobs', jobs, j => String(j.id)).map(by_job), ['Job', 'Schedule', 'Runs on', 'Last run', '#Next']]
    : [choose('members', members, m => `${m.name} ${m.id}`).map(by_node), ['Node', 'State', '#Running', '#Finished', '#Jobs']];
  const timeline = table(`rows.fixed.lanes.by_${choice.rows}`, columns, rows);
  timeline.tHead.rows[0].lastChild.before(ticks);
  const marks = {'run.success': 'success', 'run.failed': 'failed', 'run.lost': 'lost or aborted', 'run.skipped': 'skipped or unavailable',
    'run.running': 'running', 'run.next': 'next', flag: 'node failure or leader change', ...since > now - span && {unknown: 'no data'}};
  const legend = h('p.legend', {'aria-hidden': 'true'}, Object.entries(marks).map(([kind, t]) => h('span', null, h(`i.${kind}`), t)));
  const title = d.jobs ? many(total(d.jobs), 'job') : '';
  put('jobs',
    head('Jobs', title, buttons('rows', 'Rows of the timeline', {job: 'By job', node: 'By node'}), buttons('span', 'Time range of the timeline', spans)),
    timeline, more(choice.rows === 'job' ? 'jobs' : 'members', choice.rows === 'job' ? jobs.length : members.length), legend,
    left_out(d.jobs, 'the running jobs and those due next', 'coterie job list'), runTable(d));
}

/// The same as text, for those who read rather than look.
function runTable(d) {
  const runs = list(d.runs), shown = open.has('runs');
  const row = r => h('tr', null,
    first(link('job', r.job)), h('td', null, instanceOrNode(r.instance, r.node)), h('td.word.main', {title: full(r.scheduled)}, at(r.scheduled)),
    h('td.number', null, r.took_ms == null ? '–' : took(r.took_ms)),
    h('td', null, h(`span.${outcomes[known(r.outcome)]}`, null, r.outcome ?? '–')), h('td.number.spare', null, number(r.attempt)));
  return runs.length > 0 && [
    h('button.more', {'data-open': 'runs', 'aria-expanded': String(shown)}, `${shown ? 'Hide' : 'Show'} the last ${many(runs.length, 'run')} as a table`),
    shown && table('rows.fixed', ['Job', 'Ran on', 'Scheduled', '#Duration', 'Outcome', '#Attempt'], runs.map(row))];
}
