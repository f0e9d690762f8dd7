// Line charts of the samples that this tab has collected.
import {h} from './dom.js';
import {exactDuration, rounded} from './format.js';
import {memory} from './state.js';

/// Draws one line for each key of `tones`. A line is interrupted where samples are missing.
function plot(samples, tones, span, top) {
  const now = Date.now();
  const line = key => samples.map((s, i) =>
    `${s.time - samples[i - 1]?.time < 10000 ? 'L' : 'M'}${(100 - (now - s.time) / span * 100).toFixed(2)} ${(100 - s[key] / top * 100).toFixed(1)}`);
  return h('svg', {viewBox: '0 -3 100 106', preserveAspectRatio: 'none', 'aria-hidden': 'true'},
    Object.entries(tones).map(([key, tone]) => h(`path.${tone}`, {d: line(key).join('')})).reverse());
}

export function sparkline(queue) {
  const samples = (memory.queues.get(queue) ?? []).slice(-30), top = Math.max(...samples.map(s => s.waiting));
  return top > 0 && h('span.sparkline', {title: 'Backlog in the last minute'}, plot(samples, {waiting: 'busy'}, 60000, top));
}

function chart(title, samples, tones) {
  const top = Math.max(0, ...samples.flatMap(s => Object.keys(tones).map(key => s[key])));
  const span = Math.max(1, Math.ceil((Date.now() - (samples[0]?.time ?? Date.now())) / 60000)) * 60000;
  return h('figure', null,
    h('figcaption', null, h('b', null, title),
      Object.entries(tones).map(([key, tone]) => h(`span.${tone}`, null, `${samples.length ? rounded(samples.at(-1)[key]) : '–'} ${key}`))),
    plot(samples, tones, span, top || 1),
    h('div.axis', null, [`${exactDuration(span)} ago`, `peak ${rounded(top)}`, 'now'].map(text => h('span', null, text))));
}

export function queueCharts(queue) {
  const samples = memory.queues.get(queue) ?? [];
  const rates = samples.slice(1).map((s, i) => {
    const rate = key => Math.max(0, (s[key] - samples[i][key]) / (s.time - samples[i].time) * 1000);
    return {time: s.time, added: rate('added'), completed: rate('done'), failed: rate('failed')};
  });
  return h('div.charts', null,
    chart('Backlog', samples, {waiting: 'busy', dead: 'bad'}), chart('Per second', rates, {added: 'busy', completed: 'good', failed: 'bad'}));
}
