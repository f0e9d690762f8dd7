// Creates, edits and deletes keys. Each write is conditional, so it never replaces a change that the user has not seen.
import {actions} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName, field, showDialog, textArea} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {href} from '../core/routes.js';
import {withLineEndings} from '../core/text.js';

/// Returns a key's record, or undefined. Only a listing has the TTL and the owner.
export async function findKey(key, keysOnly, get = (path, query) => request('GET', path, query)) {
  const {items: [found]} = await get('values', {prefix: key, limit: 1, keys_only: keysOnly});
  return found?.key === key ? found : undefined;
}

/// Returns the reason why a key cannot be edited, or null.
export function editObstacle(k) {
  if (k.node) return 'This key cannot be edited, because it is ephemeral and would no longer end with its session.';
  if (k.value_hex || /[^\P{Cc}\t\r\n]/u.test(k.value)) return 'This key cannot be edited, because its value is binary. Use coterie kv put.';
  return null;
}

/// Replaces the message of a revision mismatch.
const explainMismatch = message => e => {
  throw e.code === 'other_revision' ? new Error(message, {cause: e}) : e;
};

function createKey(prefix) {
  const editor = textArea(), keyField = field('Key', {name: 'key', value: prefix, required: true, autocapitalize: 'off'});
  keyField.lastChild.setSelectionRange(prefix.length, prefix.length);
  return showDialog('Create key', [keyField, h('label.field', null, 'Value', editor),
    field('TTL (seconds, empty for none)', {name: 'ttl', type: 'number', min: 1})], {
    async submit({key, ttl}) {
      await request('PUT', 'values', {name: key, ttl_ms: ttl && ttl * 1000}, {body: editor.value, headers: {'If-None-Match': '*'}})
        .catch(explainMismatch(`The key ${key} already exists, and was not changed. Choose another name, or edit that key.`));
      return h('a', {href: href('key', key)}, `${key} is created`);
    },
  });
}

function editKey(key, {main: k}) {
  const editor = textArea(k.value), initial = editor.value;
  const conflict = `This save was refused, because the key has changed or was deleted since revision ${k.revision}. ` +
    'Copy your text, and close this dialog to see the current value.';
  return showDialog('Save key', [h('p', null, h('bdi.name', null, key), ` is saved unless it has changed since revision ${k.revision}.`),
    h('label.field', null, 'Value', editor)], {
    async submit() {
      if (editor.value === initial) return `${key} is unchanged`;
      // A put replaces the TTL. It is read again now, because time has passed, and `touch` creates no revision.
      const current = await findKey(key, true);
      await request('PUT', 'values', {name: key, ttl_ms: current?.ends_in_ms},
        {body: withLineEndings(editor.value, k.value), headers: {'If-Match': `"${k.revision}"`}}).catch(explainMismatch(conflict));
      return `${key} is saved`;
    },
  });
}

Object.assign(actions, {
  'Create key': createKey,
  'Edit key': editKey,
  async 'Delete key'(key, {main: {revision}}) {
    if (!await confirmByName('Delete key', key, `The key is deleted permanently, unless it has changed since revision ${revision}.`)) return null;
    await request('DELETE', 'values', {name: key}, {headers: {'If-Match': `"${revision}"`}});
    return `${key} is deleted`;
  },
});
