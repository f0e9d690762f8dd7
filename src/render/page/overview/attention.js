// The list of the cluster's health conditions. The node decides them, and this file only shows them.
import {h, name} from '../core/dom.js';
import {list} from '../core/format.js';
import {href} from '../core/routes.js';
import {few, more, visible} from '../core/tables.js';

export const toneOf = c => ({critical: 'bad', notice: 'busy'})[c.severity] ?? 'warn';

/// Links to the views of the affected queues or jobs.
function subjectLinks(c) {
  const subjects = ['queue', 'job'].includes(c.subject_type) && Array.isArray(c.subjects) ? c.subjects : [];
  const link = subject => h('a', {href: href(c.subject_type, subject, c.code === 'dead_letters' ? {state: 'dead'} : {})}, name(subject));
  return subjects.length > 0 && [' Open ', visible(c.code, subjects, few.subjects).map((subject, i) => [i > 0 && ', ', link(subject)]), ' ',
    more(c.code, subjects.length, few.subjects)];
}

export function conditionRows(conditions) {
  const row = c => h(`li.is-${toneOf(c)}`, {'data-code': c.code}, h('bdi', null, c.summary), c.remedy ? [': ', c.remedy, '.'] : '.', subjectLinks(c));
  const toggle = more('warnings', conditions.length);
  return [visible('warnings', list(conditions)).map(row), toggle && h('li.toggle', null, toggle)];
}
