// Modal dialogs for input and confirmation.
import {h} from './dom.js';
import {escaped} from './text.js';

export const field = (label, attributes) => h('label.field', null, h('span', null, label), h('input', {autocomplete: 'off', ...attributes}));
export const textArea = (value = '') => Object.assign(h('textarea', {rows: 10, spellcheck: 'false', autocapitalize: 'off'}), {value});
export const checkbox = (label, key, checked = false) => h('label', null, h('input', {type: 'checkbox', name: key, value: 'true', checked}), ' ', label);

/// Shows a form and passes its values to `submit`, whose errors are shown in the dialog so that no input is lost.
/// Resolves to the result of `submit`, or to null if the user dismisses the dialog.
/// `focusClose` keeps a repeated Enter key from accepting it.
export function showDialog(title, content, {submit = values => values, requiredName, focusClose} = {}) {
  const destructive = requiredName !== undefined;
  const accept = h(`button.solid.${destructive ? 'danger' : 'primary'}`, {disabled: destructive}, title);
  const dismiss = h('button.solid', {type: 'button', autofocus: focusClose}, 'Close'), error = h('p.bad', {role: 'alert'});
  const form = h('form', null, h('h2', null, title), content,
    destructive && field(['To confirm, type ', h('code', null, requiredName)], {name: 'confirmation', autofocus: true, autocapitalize: 'off'}),
    error, h('div.toolbar', null, accept, dismiss));
  const dialog = h('dialog', {'aria-label': title}, form);
  if (destructive) form.addEventListener('input', () => { accept.disabled = escaped(form.elements.confirmation.value) !== escaped(requiredName); });
  dismiss.addEventListener('click', () => dialog.close());
  document.body.append(dialog);
  dialog.showModal();
  return new Promise(resolve => {
    let pending = null;
    dialog.addEventListener('close', () => {
      dialog.remove();
      resolve(pending);
    });
    form.addEventListener('submit', async e => {
      e.preventDefault();
      if (pending) return;
      accept.disabled = true;
      try {
        pending = submit(Object.fromEntries(new FormData(form)));
        await pending;
        dialog.close();
      } catch (failure) {
        [pending, error.textContent, accept.disabled] = [null, escaped(failure.message), false];
      }
    });
  });
}

/// Makes the user type the name of what a destructive action affects. Resolves to the values of `fields`, or to null.
export const confirmByName = (title, requiredName, consequence, fields) => showDialog(title, [h('p', null, consequence), fields], {requiredName});

export const closeDialog = () => document.querySelector('dialog')?.close();
