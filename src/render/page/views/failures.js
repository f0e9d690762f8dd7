// A queue entry's last failure, and the history of its unsuccessful attempts.
import {h} from '../core/dom.js';
import {full, list, time, took} from '../core/format.js';
import {open} from '../core/state.js';
import {first, table} from '../core/tables.js';
import {logText} from '../core/text.js';
import {block, labelled, logBlock, ownerLink, tag} from './parts.js';

const failureTitle = f => [f.type, f.message].filter(Boolean).join(': ');

/// Shows an error and each of its causes, outermost first, with their stack traces.
const failureChain = failure => [failure, ...list(failure.causes)].map((f, i) => h('div.failure', null,
  h('p', null, i > 0 && 'Caused by ', h('bdi.bad', null, logText(failureTitle(f)))),
  f.stack && h('pre.stack', {tabindex: 0, role: 'region', 'aria-label': 'Stack trace'}, logText(f.stack))));

/// The error string is omitted if the failure repeats it. They differ after a postponement, for example.
export const lastFailure = e => h('div', null,
  !(e.failure && failureTitle(e.failure).endsWith(e.error)) && logBlock('Last error', e.error, 'error'),
  e.failure && block('Last failure', failureChain(e.failure)));

function attemptRows(a) {
  const id = `attempt ${a.attempt} ${a.started}`, expanded = open.has(id);
  return [
    h('tr', null, first(`Attempt ${a.attempt}`), h('td.main', null, tag(a.outcome.replace('_', ' '), a.outcome === 'lost' ? 'warn' : 'bad')),
      h('td', null, full(a.started)), labelled('took', a.started && a.finished && took(time(a.finished) - time(a.started))),
      labelled('on', ownerLink(a.worker)),
      h('td.text', null, h('bdi', null, logText(a.error)),
        a.failure && h('button.more', {'data-open': id, 'aria-expanded': String(expanded)}, `${expanded ? 'Hide' : 'Show'} details`))),
    expanded && a.failure && h('tr.details', null, h('td', {colspan: 6}, failureChain(a.failure)))];
}

export const attemptHistory = ({history}) => h('div', null, history?.length > 0 && block('Recent unsuccessful attempts',
  table('rows.entries.history', ['Attempt', 'Outcome', 'Started', 'Duration', 'Worker', 'Error'], history.map(attemptRows))));
