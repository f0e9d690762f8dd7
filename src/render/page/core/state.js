// The latest cluster status, its recent history, and the user's display settings.
import {list, time} from './format.js';

export const serious = /^(member|leader|view|node|level)\.|^session\.ended/;

export let said = null;                    // the node's last document
export let heardAt = performance.now();    // when it came
export let trouble = '';                   // why there is no newer one
export const choice = {rows: '', span: 0, events: 'serious', json: 'indented'};
export const open = new Set();             // lists that are shown in full
export const memory = {runs: new Map(), events: new Map(), log: [], queues: new Map()};  // what earlier documents had

const chartSpan = 900000;

export function resetState() {
  [said, heardAt, trouble, memory.log] = [null, performance.now(), '', []];
  for (const map of [memory.runs, memory.events, memory.queues]) map.clear();
}

/// Records why a poll failed. A single failure between successful polls is ignored.
export function reportTrouble(why) {
  if (!said || performance.now() - heardAt > 2000) trouble = why;
}

/// Records a queue's counters for the charts, about every two seconds.
export function sampleQueue(q) {
  const now = Date.now(), samples = memory.queues.get(q.name) ?? [];
  if (Math.abs(now - samples.at(-1)?.time) < 1500) return;
  samples.push({time: now, waiting: q.length ?? 0, dead: q.aside ?? 0, ...q.totals});
  memory.queues.set(q.name, samples.filter(s => s.time > now - chartSpan));
}

function keep(map, items, key, when, most) {
  for (const i of items) map.set(key(i), i);
  if (map.size <= most) return;
  const oldest = [...map].sort((a, b) => when(a[1]) - when(b[1]));
  for (const [k] of oldest.slice(0, map.size - most)) map.delete(k);
}

/// Returns the changes of leader that the node saw happen. When it starts or regains contact, it only learns who leads.
export function electionsIn(events) {
  let last = null;
  return events.filter(e => {
    if (e.kind === 'node.state' && e.state === 'joining' && e.before === 'active') last = {isCutOff: true};
    if (e.kind !== 'leader.changed') return false;
    const isElection = last && !last.isCutOff && e.leader && e.term !== last.term;
    last = e.leader ? e : last ?? {};
    return isElection;
  });
}

export function remember(d) {
  if (said && said.cluster_id !== d.cluster_id) resetState();
  // A node that restarts numbers its events again, and repeats those of the log.
  if (said?.node_id !== d.node_id || said?.boot !== d.boot) memory.events.clear();
  // Between what is remembered and what the node still tells there may be runs that nobody saw.
  const starts = runs => runs.map(r => time(r.scheduled)).filter(t => t > 0);
  if (list(d.runs).length >= 300 && Math.min(...starts(d.runs)) - Math.max(...starts([...memory.runs.values()])) > 10000) memory.runs.clear();
  keep(memory.runs, list(d.runs), r => JSON.stringify([r.job, r.scheduled, r.attempt]), r => time(r.scheduled), 3000);
  keep(memory.events, list(d.events), e => `${e.time} ${e.index}`, e => time(e.time) + (serious.test(e.kind) ? 3600000 : 0), 300);
  for (const e of list(d.events)) memory.events.set(`${e.time} ${e.index}`, e);  // old cluster events stay while the node reports them
  memory.log = [...memory.log, {time: time(d.time), index: d.commit_index ?? 0}].slice(-31);
  for (const q of list(d.queues?.shown)) sampleQueue(q);
  for (const [queue, samples] of memory.queues) if (samples.at(-1).time < Date.now() - chartSpan) memory.queues.delete(queue);
  [said, heardAt, trouble] = [d, performance.now(), ''];
}
