// One queue entry, with its failures, message and result.
import {acts} from '../core/actions.js';
import {h} from '../core/dom.js';
import {exactDuration, time, took} from '../core/format.js';
import {href, link} from '../core/routes.js';
import {changesFor, entryStates} from './entry_actions.js';
import {attemptHistory, lastFailure} from './failures.js';
import {ownerLink, payload, properties, tag, timestamp} from './parts.js';

export const stateTag = e => (e.stopping ? tag('stopping', 'warn') : tag(e.state, entryStates[e.state]?.tone ?? 'plain'));

export const entryView = {
  section: 'Queues',
  parent: r => href('queue', r.name),
  title: r => [link('queue', r.name), ` / entry ${r.query.id ?? ''}`],
  sources: {main: (r, get) => get('entry', {name: r.name, id: r.query.id})},
  header: e => [stateTag(e), acts(e.id, ...changesFor(e.state), 'Add a copy')],
  draw: ({main: e}) => [
    lastFailure(e),
    properties({
      Type: e.type && h('a', {href: href('queue', e.queue, {type: e.type})}, e.type),
      Group: e.group && h('a', {href: href('queue', e.queue, {group: e.group})}, e.group),
      Attempt: e.attempt, 'Maximum attempts': e.attempts, Postponements: e.postponements || null, 'Workers lost': e.losses || null,
      Worker: ownerLink(e.worker), Priority: e.priority, 'Idempotency key': e.key,
      Created: timestamp(e.created), Ready: timestamp(e.due), Started: timestamp(e.started), Finished: timestamp(e.finished),
      Duration: e.started && e.finished && took(time(e.finished) - time(e.started)),
      'Handler timeout': e.handler_timeout_ms && exactDuration(e.handler_timeout_ms), 'Fencing token': e.fence, 'Trace context': e.traceparent}),
    attemptHistory(e), payload('Progress', e, 'progress'), payload('Result', e, 'result'),
    payload('Message', e.binary ? {message_hex: e.message} : e, 'message')],
};
