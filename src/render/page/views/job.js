// A job's definition, its recent runs, and the output of one run.
import {actions, acts} from '../core/actions.js';
import {request} from '../core/api.js';
import {confirmByName} from '../core/dialog.js';
import {h} from '../core/dom.js';
import {full, many, tagText, took} from '../core/format.js';
import {hrefWith, link, route} from '../core/routes.js';
import {first, table} from '../core/tables.js';
import {decodeHex, logText} from '../core/text.js';
import {holdUp, known, outcomes} from '../overview/jobs.js';
import {excerpt} from './entry_list.js';
import {block, emptyNote, labelled, logBlock, ownerLink, payload, properties, tag, timestamp} from './parts.js';

const outcomeTag = run => (run.outcome ? tag(run.outcome, outcomes[known(run.outcome)]) : tag('running', 'busy'));
const runnerOf = run => ownerLink(run.instance ?? run.node);
const hasFinished = run => run.outcome && run.fence !== '0';

/// Loads the runs, and the output of the linked run or else of the latest finished one.
async function loadRuns(r, get, previous) {
  const {items} = await get('runs', {name: r.name, limit: 100});
  const selected = items.find(run => hasFinished(run) && (!r.query.run || run.fence === r.query.run));
  // A linked run stays on the screen after it has left the history.
  if (previous?.selected && previous.selected.fence === (r.query.run ?? selected?.fence)) return {...previous, items};
  const output = selected?.output_bytes > 0 && await get('output', {name: r.name, fence: selected.fence}).catch(e => {
    if (e.code !== 'not_found') throw e;
  });
  return {items, selected, output: output && (output.output ?? decodeHex(output.output_hex))};
}

function runDetails({selected: run, output}) {
  if (!run) return h('div', null, route.query.run && block('Run', emptyNote('This run is no longer retained.')));
  return block([route.query.run ? 'Selected run ' : 'Latest finished run ', outcomeTag(run)],
    properties({Started: timestamp(run.started), 'Ran on': runnerOf(run), Attempt: run.attempt, 'Fencing token': run.fence}),
    run.message && (run.outcome === 'success' ? logBlock('Message', run.message, 'message') : logBlock('Error', run.message, 'error')),
    output ? logBlock('Output', output, 'output') : emptyNote(run.output_bytes ? 'The output is no longer retained.' : 'This run has no output.'));
}

function runHistory({items, selected}) {
  const row = run => h('tr', {'data-of': run.fence, 'aria-current': run.fence === selected?.fence && 'true'},
    first(hasFinished(run) ? h('a', {href: hrefWith({run: run.fence})}, full(run.scheduled)) : full(run.scheduled),
      run.by_hand && h('span.dim', null, ' manual')),
    h('td.main', null, outcomeTag(run)), labelled('took', run.took_ms != null && took(run.took_ms)), labelled('on', runnerOf(run)),
    h('td', null, excerpt(logText(run.message), 'dim')));
  return block('Runs',
    items.length ? table('rows', ['Scheduled', 'Outcome', 'Duration', 'Ran on', 'Message'], items.map(row)) : emptyNote('There are no runs.'));
}

export const jobView = {
  section: 'Jobs',
  parent: () => '#jobs',
  keepsMain: true,
  sources: {main: (r, get) => get('jobs', {name: r.name}), runs: loadRuns},
  header: j => [h('span', null, j.paused && tag('paused', 'warn')), acts(j.id, 'Run now', j.paused ? 'Resume' : 'Pause', 'Stop runs', 'Delete job')],
  draw: ({main: j, runs}) => [
    h('p.banner', null, !j.runnable && `No node or instance can run this job. It needs the runner ${j.runner}.`),
    properties({Schedule: j.schedule, 'Time zone': j.zone, Runner: j.runner, 'Assigned to': ownerLink(j.owner),
      'Running on': ownerLink(j.instance), 'Next run': holdUp(j) ?? timestamp(j.next),
      'Last success': timestamp(j.last_success) ?? 'never', 'Required tags': tagText(j.tags), 'Runs after': j.after && link('job', j.after),
      'On failure': j.on_failure}),
    Object.keys(j.params ?? {}).length > 0 && payload('Parameters', {params: JSON.stringify(j.params)}, 'params'),
    j.definition && payload('Definition', {definition: JSON.stringify({...j.definition, params: undefined})}, 'definition'),
    runs && h('div.columns', null, runDetails(runs), runHistory(runs))],
};

Object.assign(actions, {
  'Run now': async job => ((await request('POST', 'runs', {name: job})).count ? `Requested a run of ${job}` : `${job} already has a pending run`),
  Pause: job => request('PATCH', 'jobs', {name: job}, {body: {paused: true}}).then(() => `${job} is paused`),
  Resume: job => request('PATCH', 'jobs', {name: job}, {body: {paused: false}}).then(() => `${job} has resumed`),
  async 'Stop runs'(job, {runs}) {
    const active = runs ? ` (currently ${runs.items.filter(run => !run.outcome).length})` : '';
    if (!await confirmByName('Stop runs', job, `All active runs of this job${active} are asked to stop.`)) return null;
    return `Asked ${many((await request('DELETE', 'runs', {name: job})).count, 'run')} of ${job} to stop`;
  },
  async 'Delete job'(job) {
    if (!await confirmByName('Delete job', job, 'The job and its history are deleted permanently.')) return null;
    await request('DELETE', 'jobs', {name: job});
    return `${job} is deleted`;
  },
});
