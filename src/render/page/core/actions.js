// Action buttons. A role that may not use one gets an explanation instead, and the node checks every request again.
import {h, put} from './dom.js';
import {said} from './state.js';

/// Maps a button's label to a function of its subject and the current view's data.
/// The function resolves to a message for the user, or to null if the user declined.
export const actions = {};

const operatorActions = ['Activate', 'Passivate', 'Activate instance', 'Passivate instance', 'Revoke session', 'Break lock'];
const neededRole = what => (operatorActions.includes(what) ? 'operate' : 'write');
const permitted = what => ['operate', neededRole(what)].includes(said.caller_role);

const withheld = new Set(), underWay = new Set();
const actionId = (what, of) => `${what}: ${of}`;

/// Returns buttons for the subject `of`. Labels that are not strings are skipped.
export function acts(of, ...labels) {
  const {true: offered, false: denied = []} = Object.groupBy(labels.filter(what => typeof what === 'string'), permitted);
  for (const what of denied) withheld.add(what);
  return offered && h('span.acts', null, offered.map(what => h('button.act',
    {type: 'button', 'data-act': what, 'data-of': of, 'aria-label': actionId(what, of), 'aria-disabled': underWay.has(actionId(what, of)) && 'true'}, what)));
}

/// Names the roles that are needed for the buttons that `acts` has omitted since the last call.
export function explainWithheld() {
  const needs = Object.entries(Object.groupBy(withheld, neededRole)).map(([role, labels]) => ` The role ${role} is needed for: ${labels.join(', ')}.`);
  withheld.clear();
  return said.caller_role && needs.length > 0 && [`Your token has the role ${said.caller_role}.`, needs];
}

// The second half of a double click, or a key that is held down, would act on whatever the first one has put there.
function ignoreRepetition(e) {
  if (!(e.detail > 1 || (e.repeat && e.key === 'Enter')) || !e.target.closest?.('[data-act], dialog :is(button, input:not([type=checkbox]))')) return;
  e.preventDefault();
  e.stopPropagation();
}
for (const kind of ['click', 'keydown']) document.addEventListener(kind, ignoreRepetition, true);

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

/// Runs an action and reports its outcome. Returns whether it has succeeded, or null if the user declined.
async function runAction(what, of, viewData) {
  clearTimeout(noticeTimer);
  put('done', `${what}: ${of} …`);
  try {
    const message = await actions[what](of, viewData);
    put('done', message);
    noticeTimer = setTimeout(() => put('done'), 10000);
    return message === null ? null : true;
  } catch (e) {
    clearTimeout(noticeTimer);
    put('done', h('span.bad', null, `${what} failed: ${e.message}`), h('button', {id: 'dismiss'}, 'Dismiss'));
    return false;
  }
}

/// Runs a button's action, and passes its success to `refresh`. The button is disabled until the page shows the result.
export async function act(button, viewData, {redraw, refresh}) {
  const {act: what, of} = button.dataset, id = actionId(what, of);
  if (underWay.has(id) || (button === displaced && !confirm(`The rows have moved. ${id}?`))) return;
  underWay.add(id);
  try {
    redraw();
    const hasSucceeded = await runAction(what, of, viewData);
    if (hasSucceeded !== null) await refresh(hasSucceeded);
  } finally {
    underWay.delete(id);
    redraw();
  }
}
