// Actions on a queue as a whole.
import {actions} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName, field, showDialog, textArea} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {entryCount, many} from '../core/format.js';
import {href} from '../core/routes.js';
import {withLineEndings} from '../core/text.js';
import {entryTotal, newestEntryId} from './entry_actions.js';

const controlLabels = {
  max_concurrency: 'Maximum concurrency', rate_limit: 'Rate limit (deliveries per period)', rate_period_ms: 'Rate period (seconds)',
  handler_timeout_ms: 'Handler timeout (seconds)', result_ttl_ms: 'Result TTL (seconds)',
};
const patchQueue = (queue, body) => request('PATCH', 'queues', {name: queue}, {body});

/// Sends only the edited controls, so concurrent changes to the others are kept.
function editControls(queue, controls) {
  const scale = key => (key.endsWith('_ms') ? 1000 : 1);
  const inputs = Object.entries(controlLabels).map(([key, label]) =>
    field(label, {name: key, type: 'number', min: 0, step: 1 / scale(key), value: controls[key] / scale(key)}));
  inputs.push(field('Queue for failure notices (empty for none)', {name: 'on_failure', value: controls.on_failure}));
  const parse = (key, text) => (key in controlLabels ? Math.round(text * scale(key)) : text.trim());
  return showDialog('Set controls', [h('p', null, 'Limits apply to the whole cluster. Enter 0 to disable a limit, the timeout or the TTL.'), inputs], {
    async submit(values) {
      const edited = Object.entries(values).map(([key, text]) => [key, parse(key, text)]).filter(([key, value]) => value !== controls[key]);
      if (!edited.length) return null;
      await patchQueue(queue, Object.fromEntries(edited));
      return `The controls of ${queue} are updated`;
    },
  });
}

function addEntry(queue, {type, group, priority, message, binary, handler_timeout_ms, attempts} = {}) {
  const editor = textArea(message);
  return showDialog('Add entry', [
    h('label.field', null, binary ? 'Message (hexadecimal)' : 'Message', editor),
    field('Type', {name: 'type', value: type}), field('Group', {name: 'group', value: group}),
    field('Priority (0 to 9)', {name: 'priority', type: 'number', min: 0, max: 9, value: priority}),
    field('Delay (seconds)', {name: 'delay', type: 'number', min: 0}),
  ], {
    async submit(values) {
      const entry = {message: withLineEndings(editor.value, message ?? ''), type: values.type, group: values.group,
        priority: values.priority ? +values.priority : undefined, delay_ms: values.delay * 1000, binary, handler_timeout_ms, attempts};
      const {ids: [id]} = await request('POST', 'queue-batches', {name: queue}, {body: {entries: [entry]}});
      return h('a', {href: href('entry', queue, {id})}, `Entry ${id} added`);
    },
  });
}

Object.assign(actions, {
  'Pause queue': queue => patchQueue(queue, {paused: true}).then(() => `${queue} is paused`),
  'Resume queue': queue => patchQueue(queue, {paused: false}).then(() => `${queue} has resumed`),
  'Set controls': (queue, data) => editControls(queue, data.main.controls),
  'Add entry': queue => addEntry(queue),
  'Add a copy': (_, data) => addEntry(data.main.queue, data.main),
  async 'Release key'(queue) {
    const values = await confirmByName('Release key', queue, 'The next entry with this idempotency key will not be treated as a duplicate.',
      field('Idempotency key', {name: 'key', required: true, autofocus: true}));
    if (!values) return null;
    const {count} = await request('DELETE', 'queue-keys', {name: queue, key: values.key});
    return count ? `The key ${values.key} is released` : `${queue} has no key ${values.key}`;
  },
  async 'Delete queue'(queue) {
    const newest = await newestEntryId(queue), q = await request('GET', 'queues', {name: queue});
    if (q.workers.length) throw new Error(`${queue} has ${many(q.workers.length, 'worker')}, which must be stopped first`);
    if (!await confirmByName('Delete queue', queue, `The queue, its settings and its ${entryCount(entryTotal(q))} are deleted permanently.`)) return null;
    if (await newestEntryId(queue) > newest) throw new Error(`entries were added to ${queue} after the question, so it was not deleted`);
    await request('DELETE', 'queues', {name: queue});
    return `${queue} is deleted`;
  },
});
