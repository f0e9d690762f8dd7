// Action buttons. They are shown only to roles that may use them, and the node checks every request again.
import {h, put} from './dom.js';
import {said} from './state.js';

/// Maps a button's label to a function of its subject and the current view's data.
/// The function resolves to a message for the user, or to null if the user declined.
export const actions = {};

const operatorActions = ['Activate', 'Passivate', 'Activate instance', 'Passivate instance', 'Revoke session', 'Break lock'];
const permitted = what => said.caller_role === 'operate' || (said.caller_role === 'write' && !operatorActions.includes(what));

/// Returns buttons for the subject `of`. Labels that are not strings are skipped.
export function acts(of, ...labels) {
  const offered = labels.filter(what => typeof what === 'string' && permitted(what));
  return offered.length > 0 && h('span.acts', null,
    offered.map(what => h('button.act', {type: 'button', 'data-act': what, 'data-of': of, 'aria-label': `${what}: ${of}`}, what)));
}

// Rows move when one is removed or something above them grows. A button that slid under the pointer asks first.
let pointer = null, displaced = null;
const actionUnderPointer = () => (pointer && document.elementFromPoint(...pointer)?.closest('[data-act]')) ?? null;
document.addEventListener('pointermove', e => {
  pointer = [e.clientX, e.clientY];
  if (e.target !== displaced) displaced = null;
});

export function trackDisplacement(redraw) {
  const aimedAt = actionUnderPointer();
  redraw();
  if (actionUnderPointer() !== aimedAt) displaced = actionUnderPointer();
}

let noticeTimer = 0;

/// Runs a button's action and reports its outcome. Returns false if the user declined.
export async function act(button, viewData) {
  const {act: what, of} = button.dataset;
  if (button === displaced && !confirm(`The rows have moved. ${what}: ${of}?`)) return false;
  clearTimeout(noticeTimer);
  put('done', `${what}: ${of} …`);
  try {
    const message = await actions[what](of, viewData);
    put('done', message);
    noticeTimer = setTimeout(() => put('done'), 10000);
    return message !== null;
  } catch (e) {
    clearTimeout(noticeTimer);
    put('done', h('span.bad', null, `${what} failed: ${e.message}`), h('button', {id: 'dismiss'}, 'Dismiss'));
    return true;
  }
}
