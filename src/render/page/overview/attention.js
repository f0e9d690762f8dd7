// Finds the queues, jobs and warnings that need an operator.
import {h, name} from '../core/dom.js';
import {list, many, number} from '../core/format.js';
import {href} from '../core/routes.js';
import {few, more, order, total, visible} from '../core/tables.js';

/// The node's warning about jobs uses the same rule.
const isFailing = j => j.last_outcome && !['success', 'aborted'].includes(j.last_outcome);
const awaitsRunner = j => j.runnable === false && !j.paused && (j.next || j.after);

const subjectLink = (kind, subject, query) => h('a', {href: href(kind, subject, query)}, name(subject));

/// Returns one row for all items of `part` that pass `test`, so that one kind of problem cannot push the others off the screen.
/// Items are sorted by name rather than by their changing counts, so that links do not move under the pointer.
function problemRow(id, part, test, title, describe) {
  const shown = list(part?.shown), items = shown.filter(test).sort((a, b) => order(a.name ?? a.id, b.name ?? b.id));
  return items.length > 0 && h('li', null, h('b', null, total(part) > shown.length && 'At least ', title(items), ': '),
    visible(id, items, few.subjects).map((item, i) => [i > 0 && ', ', describe(item)]), ' ', more(id, items.length, few.subjects));
}

/// Returns a row for each kind of problem with queues and jobs.
function workProblems(d) {
  const backlog = q => [subjectLink('queue', q.name), ` (${number(q.length)} waiting)`];
  return [
    problemRow('dead', d.queues, q => q.aside > 0, all => many(all.reduce((sum, q) => sum + q.aside, 0), 'dead letter'),
      q => [subjectLink('queue', q.name, {state: 'dead'}), ` (${number(q.aside)})`]),
    problemRow('unattended', d.queues, q => q.length > 0 && !q.places && !q.controls?.paused, all => `${many(all.length, 'queue')} without workers`, backlog),
    problemRow('paused', d.queues, q => q.length > 0 && q.controls?.paused, all => many(all.length, 'paused queue'), backlog),
    problemRow('failing', d.jobs, isFailing, all => many(all.length, 'failing job'), j => [subjectLink('job', j.id), ` (${j.last_outcome})`]),
    problemRow('unrunnable', d.jobs, awaitsRunner, all => `${many(all.length, 'job')} without a runner`, j => subjectLink('job', j.id)),
  ].filter(Boolean);
}

/// Returns the node's warnings. Its summaries of queues and jobs are replaced by rows with links.
function warningRows(d) {
  const queues = list(d.queues?.shown).filter(q => q.warning), hasAllJobs = total(d.jobs) === list(d.jobs?.shown).length;
  const isSummary = text => queues.some(q => text.startsWith(q.warning)) || (hasAllJobs && /^the last runs? of /.test(text));
  // `workProblems` already lists the queues whose backlog is due to a pause or to missing workers.
  const isListed = q => q.length > 0 && (!q.places || q.controls?.paused);
  return [
    ...(Array.isArray(d.warnings) ? d.warnings : []).map(String).filter(text => !isSummary(text)),
    ...queues.filter(q => !isListed(q)).map(q => [subjectLink('queue', q.name), ': ', q.warning]),
  ].map(content => h('li', null, content));
}

/// Returns the number of problems, and the rows that show them.
export function findProblems(d) {
  const work = workProblems(d), warnings = warningRows(d), toggle = more('warnings', warnings.length);
  return {count: work.length + warnings.length, rows: [work, visible('warnings', warnings), toggle && h('li.toggle', null, toggle)]};
}
