const $ = id => document.getElementById(id);
const list = x => (Array.isArray(x) ? x.filter(i => i && typeof i === 'object') : []);
const time = t => (typeof t === 'number' ? t : Date.parse(t ?? ''));
const narrow = matchMedia('(max-width: 1100px)').matches;
const few = {members: narrow ? 8 : 16, jobs: 12, queues: 12, locks: 10, journals: 12, caches: 12, instances: 12, events: narrow ? 6 : 30};
const serious = /^(member|leader|view|node|level)\.|^session\.ended/;

let said = null;                    // the node's last document
let heardAt = performance.now();    // when it came
let trouble = '';                   // why there is no newer one
let token = '';                     // at the API's port, where the page can act; it is kept nowhere else
const choice = {rows: '', span: 0, events: 'serious'};
const open = new Set();             // lists that are shown in full
const memory = {runs: new Map(), events: new Map(), log: []};  // what earlier documents had

// ---- elements: what users wrote becomes text, never markup ----

// Said once more, for tables that are laid out as something else on phones.
const roles = {table: 'table', thead: 'rowgroup', tbody: 'rowgroup', tr: 'row', th: 'columnheader', td: 'cell'};

function h(what, attributes, ...children) {
  const [tag, ...classes] = what.split('.');
  const e = document.createElement(tag);
  if (classes.length) e.className = classes.join(' ');
  if (tag[0] === 't' && roles[tag]) e.setAttribute('role', attributes?.scope === 'row' ? 'rowheader' : roles[tag]);
  for (const [k, v] of Object.entries(attributes ?? {})) {
    if (k === 'style') Object.assign(e.style, v);
    else if (v != null && v !== false) e.setAttribute(k, v);
  }
  e.append(...children.flat(9).filter(c => c != null && c !== false));
  return e;
}

/// Makes `old` equal to `now` in place: focus, scrolling and what is selected stay.
function morph(old, now) {
  if (old.isEqualNode(now)) return;
  // A button never passes to another subject, because it would take the focus or a half-finished click with it.
  if (old.nodeName !== now.nodeName || old.dataset?.of !== now.dataset?.of) {
    old.replaceWith(now);
    return;
  }
  if (old.nodeType === Node.TEXT_NODE) {
    old.data = now.data;
    return;
  }
  for (const {name} of [...old.attributes]) if (!now.hasAttribute(name)) old.removeAttribute(name);
  for (const {name, value} of now.attributes) {
    if (old.getAttribute(name) === value) continue;
    if (name === 'style') old.style.cssText = value;
    else old.setAttribute(name, value);
  }
  fill(old, [...now.childNodes]);
}

function fill(parent, children) {
  const old = [...parent.childNodes];
  children.forEach((c, i) => (old[i] ? morph(old[i], c) : parent.append(c)));
  old.slice(children.length).forEach(c => c.remove());
}

const put = (id, ...children) => fill($(id), [...h('p', null, ...children).childNodes]);
const name = n => {
  const letters = [...String(n ?? '')], long = letters.length > 60;
  return h('bdi.name', {title: long && n}, letters.slice(0, 60).join('') + (long ? '…' : ''));
};
const cut = (n, kind = 'name') => h(`bdi.cut.${kind}`, {title: n}, String(n ?? ''));
const names = all => all.map((n, i) => [i === 0 ? '' : i === all.length - 1 ? ' and ' : ', ', name(n)]);

// ---- numbers and times ----

const number = n => (Number.isFinite(+n) && n !== null ? String(n).replace(/\B(?=(\d{3})+$)/g, '\u202f') : '–');
const many = (n, one, more = one + 's') => `${number(n)} ${n === 1 ? one : more}`;

function lasts(ms) {
  const s = Math.max(0, ms) / 1000;
  if (s < 100) return `${Math.floor(s)} s`;
  if (s < 6000) return `${Math.floor(s / 60)} min`;
  return s < 172800 ? `${Math.floor(s / 3600)} h` : `${number(Math.floor(s / 86400))} d`;
}
const took = ms => (ms < 1000 ? `${number(ms)} ms` : ms < 10000 ? `${(ms / 1000).toFixed(1)} s` : lasts(ms));
const at = t => (Number.isNaN(time(t)) ? '–' : new Date(time(t)).toISOString().slice(11, 19));
const day = new Intl.DateTimeFormat('en-GB', {day: 'numeric', month: 'short', timeZone: 'UTC'});
const when = (t, now) => (Number.isNaN(time(t)) ? '' : Math.abs(time(now) - time(t)) < 64800000 ? at(t) : day.format(time(t)));
const full = t => (Number.isNaN(time(t)) ? null : new Date(time(t)).toISOString().replace('T', ' ').slice(0, 19) + ' UTC');

// ---- lists that may be long ----

const order = new Intl.Collator('en', {numeric: true}).compare;
const places = {};

/// Returns the rows to show: all, by name, if they are few or the list is expanded, and otherwise the first ones.
/// While the pointer or the keyboard focus is in a table with actions, its rows keep their order.
function choose(id, items, key) {
  const limit = open.has(id) ? Infinity : few[id];
  if ($(id).querySelector('tbody:hover .act, .act:focus-visible')) {
    const byKey = new Map(items.map(i => [key(i), i]));
    places[id] = [...new Set([...places[id], ...byKey.keys()])].filter(k => byKey.has(k)).slice(0, limit);
    return places[id].map(k => byKey.get(k));
  }
  if (items.length <= limit) {
    const sorted = items.toSorted((a, b) => order(key(a), key(b)));
    places[id] = sorted.map(key);
    return sorted;
  }
  const wanted = new Map(items.slice(0, few[id]).map(i => [key(i), i]));
  const old = (places[id] ?? []).filter((_, i) => i < few[id]);
  const fresh = [...wanted.keys()].filter(k => !old.includes(k));
  places[id] = old.map(k => (wanted.has(k) ? k : fresh.shift())).filter(k => k !== undefined).concat(fresh);
  return places[id].map(k => wanted.get(k));
}

function more(id, length) {
  if (length <= few[id]) return null;
  const all = open.has(id);
  return h('button.more', {'data-open': id, 'aria-expanded': String(all)}, all ? 'Show fewer' : `Show ${number(length - few[id])} more`);
}

const total = part => Math.max(part?.total ?? 0, list(part?.shown).length);
const left_out = (part, which, command, what = 'To list all') => {
  const shown = list(part?.shown).length, all = total(part);
  return all > shown && h('p.note', null, `The dashboard is limited to ${number(shown)} of ${number(all)}: ${which}. ${what}: `, h('code', null, command));
};

function buttons(what, label, all) {
  return h('span', {role: 'group', 'aria-label': label}, Object.entries(all).map(([value, text]) =>
    h('button', {'data-choose': what, 'data-value': value, 'aria-pressed': String(String(choice[what]) === value)}, text)));
}
const head = (title, count, ...rest) => h('div.head', null, h('h2', null, title),
  count && h('span.dim', null, count), rest.length > 0 && h('div.choices', null, rest));
const none = (section, text, command) => put(section.toLowerCase(), head(section), h('p.none', null, text, command && h('code', null, command)));
const first = (...children) => h('th', {scope: 'row'}, ...children);
/// A column is its title, with # before it when it has numbers, or [title, classes].
const table = (kind, columns, rows) => {
  const titles = columns.map(c => (typeof c !== 'string' ? c : c[0] === '#' ? [c.slice(1), '.number'] : [c, '']));
  return h(`table.${kind}`, null,
    h('thead', null, h('tr', null, titles.map(([text, classes]) => h('th' + classes, {scope: 'col'}, text)))), h('tbody', null, rows));
};

// ---- the top ----

const gone = m => m.state === 'unreachable' || m.state === 'failed';
const present = m => m.state !== 'left';

/// Who led before, when that was lately.
function takeover(d, events) {
  const [last, before] = events.filter(e => e.kind === 'leader.changed' && e.leader).reverse();
  if (last?.leader !== d.leader || time(d.time) - time(last.time) > 3600000) return null;
  const how = before && before.leader !== last.leader ? [' took over from ', name(before.leader)] : ' was elected';
  return [name(last.leader), how, ` at ${at(last.time)} UTC. `];
}

/// Runs of the last hour that ended with their node.
function lostRuns(d, nodes) {
  const lost = [...memory.runs.values()].filter(r =>
    r.outcome === 'lost' && nodes.includes(r.node) && time(d.time) - time(r.scheduled) < 3600000);
  if (!lost.length) return null;
  return [` ${many(lost.length, 'run')} ${lost.length === 1 ? 'was' : 'were'} lost`, lost.length <= 3 && [': ', names(lost.map(r => r.job))], '.'];
}

/// How the cluster is: a colour, a sentence, and what it means.
function verdict(d, members, events) {
  const lost = members.filter(gone).map(m => m.name), unsure = members.filter(m => m.state === 'suspect').map(m => m.name);
  const formed = d.leader || d.term > 0 || d.commit_index > 0;
  const how = members.some(m => m.state === 'unreachable') ? 'unreachable' : 'down';
  const who = lost.length <= 3 ? names(lost) : `${number(lost.length)} of ${many(members.length, 'member')}`;
  const away = lost.length > 0 && [who, lost.length === 1 ? ' is ' : ' are ', how];
  if (d.quorum === false && formed)
    return ['bad', ['No quorum: ', `${d.voters_in_contact ?? 0} of ${many(d.voters ?? 0, 'voter')} in contact`],
      [away && [away, '. '], 'Stale reads still work. Writes are unavailable until a majority of the voters is reachable.']];
  if (!formed) {
    const doing = ['forming', 'joining'].includes(d.state) ? `${d.state} a cluster` : d.state ?? 'starting';
    return ['busy', [name(d.node), ` is ${doing}`], 'This node is not a member of a cluster yet.'];
  }
  if (!d.leader) return ['warn', 'No leader at the moment', [away && [away, '. '], 'An election is in progress. Writes wait until a leader is elected.']];
  if (away)
    return ['bad', [away, '; ', name(d.leader), ' is the leader'],
      [takeover(d, events), 'The remaining members have a quorum, so the cluster is available.', lostRuns(d, lost)]];
  if (unsure.length) return ['warn', [names(unsure.slice(0, 3)), ' may be down'], 'A health probe failed. Other members are checking the connection.'];
  if (members.length === 1) return ['good', [name(members[0].name), ' is alive (single-node cluster)'], ''];
  return ['good', `All ${number(members.length)} members are alive`, ''];
}

function drawTop(d, members, events) {
  const [tone, sentence, meaning] = verdict(d, members, events);
  put('cluster', h('bdi.cut', {title: d.cluster_id}, d.cluster ?? 'coterie'));
  put('clock', at(d.time), ' UTC');
  if (trouble) {
    put('verdict', h('span.dot.bad', {'aria-hidden': 'true'}), name(d.node), ' is not responding');
    put('more', h('span.bad', null, `Since ${at(d.time)} UTC (${lasts(performance.now() - heardAt)}): ${trouble}.`),
      ' The last known state is shown below. The dashboard retries every second; you can also open it on another node.');
  } else {
    put('verdict', h(`span.dot.full.${tone}`, {'aria-hidden': 'true'}), sentence);
    put('more', meaning);
  }
  document.title = `${trouble ? '✕ ' : tone === 'good' ? '' : '● '}${$('verdict').textContent} – ${d.cluster ?? 'coterie'}`;
  const colour = trouble ? '%23888' : {good: '%2323875a', warn: '%23e0a146', bad: '%23c0262f', busy: '%232a6bd0'}[tone];
  const icon = `data:image/svg+xml,<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'><circle cx='8' cy='8' r='7' fill='${colour}'/></svg>`;
  if ($('icon').getAttribute('href') !== icon) $('icon').setAttribute('href', icon);

  const warnings = Array.isArray(d.warnings) ? d.warnings : [];
  $('warnings').hidden = !warnings.length;
  put('warnings', warnings.map(w => h('li', null, String(w))));
}

function drawFacts(d, members, events) {
  const elected = events.findLast(e => e.kind === 'leader.changed' && e.leader && e.leader === d.leader);
  const log = memory.log, first = log[Math.max(0, log.length - 11)], last = log.at(-1);
  const rate = first && last.time > first.time ? Math.max(0, last.index - first.index) / (last.time - first.time) * 1000 : null;
  const running = list(d.jobs?.shown).reduce((n, j) => n + list(j.running).length, 0);
  const runs = list(d.runs), bad = runs.filter(r => ['failed', 'lost', 'aborted'].includes(r.outcome)).length;
  const growth = log.slice(1).map((l, i) => Math.max(0, l.index - log[i].index)), most = Math.max(...growth);
  const bars = most > 0 && h('span.bars', {'aria-hidden': 'true', title: 'Recent log entries per second'},
    growth.map(g => h('i', {style: {height: `${Math.round(g / most * 100)}%`}})));
  const contact = d.quorum === false && d.voters ? 'span.bad' : d.voters_in_contact < d.voters ? 'span.warn' : 'span';
  const state = h(d.state === 'active' ? 'span' : 'span.warn', null, d.state ?? '', d.state === 'active' && d.ready === false && ', not ready');
  const fact = (what, value, ...note) => h('div', null, h('dt', null, what), h('dd', null, value), h('dd', null, note));
  put('facts',
    fact('Leader', d.leader ? cut(d.leader) : d.voters ? h('span.bad', null, 'none') : '–',
      `term ${number(d.term ?? 0)}`, elected && `, for ${lasts(time(d.time) - time(elected.time))}`,
      d.leader_reason && h('div', null, d.leader_reason)),
    fact('Voters in contact', h(contact, null, `${number(d.voters_in_contact ?? 0)} of ${number(d.voters ?? 0)}`),
      `${typeof d.may_fail === 'number' ? `${number(d.may_fail)} may fail, ` : ''}view ${number(d.view_id ?? 0)}`),
    fact('Commit index', [number(d.commit_index ?? 0), bars],
      rate !== null && `${rate < 10 ? rate.toFixed(1) : number(Math.round(rate))} `, 'entries', rate !== null && ' per second'),
    fact('Active job runs', number(running),
      runs.length ? `${bad ? number(bad) : 'none'} of the last ${number(runs.length)} failed or stopped` : 'none yet'),
    fact('Connected to', cut(d.node), state, d.version && `, version ${d.version}`));
}

// ---- members ----

function drawMembers(d, members) {
  const rank = m => (gone(m) ? 0 : m.state !== 'alive' ? 1 : m.leader ? 2 : m.role === 'voter' ? 3 : 4);
  const shown = choose('members', members.toSorted((a, b) => rank(a) - rank(b)), m => `${m.name} ${m.id}`);
  // Who has what the log had 3 s ago keeps up.
  const newest = memory.log.at(-4)?.index ?? 0;
  const tone = m => (gone(m) ? 'bad' : m.state === 'left' || m.passive ? 'dim' : m.state === 'alive' ? 'good' : 'warn');
  const row = m => h(gone(m) ? 'tr.gone' : 'tr', null,
    first(cut(m.name), m.self && acts(m.name, m.passive ? 'Activate' : 'Passivate')),
    h('td.word.main', null, h(`span.dot.${tone(m)}${gone(m) ? '' : '.full'}`, {'aria-hidden': 'true'}),
      h(`span.${tone(m) === 'good' ? 'plain' : tone(m)}`, null, m.passive ? 'passive' : m.state ?? '?')),
    h('td.word.dim', {title: full(m.since), 'data-lead': 'for'}, m.since ? lasts(time(d.time) - time(m.since)) : ''),
    h('td.word', null, m.leader ? h('b', null, 'leader') : m.role ?? '–'),
    h('td.number', null, m.self ? h('span.dim', null, 'this node') : m.rtt_ms == null || gone(m) ? '' : `${m.rtt_ms.toFixed(1)} ms`),
    h('td.number.spare', null, m.log ? number(m.log) : '–'),
    h('td.number', {'data-unit': 'behind'}, m.log && newest > m.log ? h('span.warn', null, number(newest - m.log)) : ''),
    h('td.word.dim.spare', null, m.version ?? ''),
    h('td.dim.spare', null, cut(m.address, 'dim')),
    h('td.dim.spare', null, cut(Object.entries(m.tags ?? {}).map(([k, v]) => `${k}=${v}`).join(' '), 'dim')));
  put('members', head('Members', many(members.filter(present).length, 'member')),
    table('rows.fixed.members', ['Node', 'State', 'For', 'Role', '#Round trip', '#Log index', '#Lag', 'Version', 'Address', 'Tags'], shown.map(row)),
    more('members', members.length));
}

// ---- jobs ----

const spans = {60000: '1 min', 600000: '10 min', 3600000: '1 h', 21600000: '6 h', 86400000: '1 day', 604800000: '7 days'};
const units = {ms: 1, s: 1000, m: 60000, h: 3600000, d: 86400000};

/// The span in which a third of the jobs is seen to run twice, if the node tells of so many runs.
function usualSpan(jobs, known) {
  const periods = jobs.map(j => time(j.next) - time(j.last)).filter(p => p > 0).sort((a, b) => a - b);
  const wanted = Math.min(2 * (periods[Math.floor(periods.length / 3)] ?? 300000), 2 * known);
  return +Object.keys(spans).find(s => +s >= wanted) || 604800000;
}

/// What comes next: an interval goes on for ever, of other schedules the node tells one time.
function nextTimes(job, until, least) {
  const first = time(job.next), words = /^every ((?:\d+(?:ms|[smhd]))+)$/.exec(job.schedule ?? '');
  const period = words ? [...words[1].matchAll(/(\d+)(ms|[smhd])/g)].reduce((sum, [, n, u]) => sum + n * units[u], 0) : 0;
  const all = Number.isNaN(first) ? [] : [first];
  while (period >= least && all.length && all.at(-1) + period <= until) all.push(all.at(-1) + period);
  return all;
}

function lane(now, span, runs, running, next, flags, since) {
  const x = t => (1 + (t - now) / span) * 200 / 3;
  const drawn = new Set();
  const mark = (kind, from, to, title) => {
    if (!(x(to) > 0 && x(from) <= 100)) return null;
    const left = Math.max(0, x(from)), place = `${kind} ${Math.round(left * 2.5)}`;
    if (x(to) - left < 0.4 && drawn.has(place)) return null;  // it would hide the one before
    drawn.add(place);
    return h(`i.run.${kind}`, {title: title(), style: {left: `${left.toFixed(2)}%`, width: to > from ? `${(x(to) - left).toFixed(2)}%` : ''}});
  };
  const began = r => time(r.started ?? r.scheduled);
  const story = r => [`${r.job}: ${r.outcome}`, r.node && ` on ${r.node}`, `, ${full(r.scheduled)}`, r.took_ms != null && `, ${took(r.took_ms)}`,
    r.attempt > 1 && `, attempt ${r.attempt}`].filter(Boolean).join('');
  return [
    x(since) > 0 && h('i.unknown', {style: {width: `${Math.min(x(since), x(now)).toFixed(2)}%`}}),
    h('i.now', {style: {left: `${x(now)}%`}}),
    flags.map(f => x(time(f.time)) > 0 && h('i.flag', {title: f.title, style: {left: `${x(time(f.time)).toFixed(2)}%`}})),
    next.map(t => mark('next', t, t, () => full(t))),
    runs.map(r => mark(known(r.outcome), began(r), began(r) + (r.took_ms ?? 0), () => story(r))),
    running.map(r => mark('running', began(r), now, () => `${r.job}: running on ${r.node}, since ${full(began(r))}`))];
}
const outcomes = {success: 'good', failed: 'bad', lost: 'warn', aborted: 'warn', skipped: 'dim', unavailable: 'dim'};
const known = o => (Object.hasOwn(outcomes, o) ? o : 'skipped');

function drawJobs(d, members, events) {
  const now = time(d.time), jobs = list(d.jobs?.shown), runs = [...memory.runs.values()];
  const running = jobs.flatMap(j => list(j.running).map(r => ({...r, job: j.id})));
  if (!total(d.jobs) && !runs.length)
    return none('Jobs', 'There are no jobs. To add one: ', 'coterie job add ID --every 10s --runner NAME');
  // The node tells of the last runs only: what was before them is not known here.
  const since = list(d.runs).length < 300 ? -Infinity : runs.reduce((least, r) => Math.min(least, time(r.scheduled)), now);
  if (!choice.span && jobs.length) choice.span = usualSpan(jobs, now - since);
  if (!choice.rows) choice.rows = total(d.jobs) > jobs.length ? 'node' : 'job';
  const span = choice.span || 600000, least = span / 40;
  const flags = events.filter(e => ['leader.changed', 'member.unreachable'].includes(e.kind) && e.leader !== '')
    .map(e => ({time: e.time, title: `${full(e.time)}: ${e.leader ? `${e.leader} became the leader` : `${e.node} became unreachable`}`}));
  const text = spans[span], half = lasts(span / 2);
  const ticks = h('th.lane', {scope: 'col'}, h('span.unseen', null, 'Runs'), h('span', {'aria-hidden': 'true'},
    [`${text} ago`, `${half} ago`, 'now', `in ${half}`].map((t, i) => h('i.tick', {style: {left: `${i * 100 / 3}%`}}, t))));
  const by_job = j => {
    const mine = runs.filter(r => r.job === j.id), due = time(j.next) - now;
    const last = list(j.running).length ? h('span.busy', null, 'running') : h(`span.${outcomes[known(j.last_outcome)]}`, null, j.last_outcome ?? '–');
    const owner = j.runnable === false ? h('span.warn', {title: `No node has the runner ${j.runner}`}, 'no runner') : cut(j.owner ?? '–', 'owner');
    return h('tr', null, first(cut(j.id), acts(j.id, 'Run now', j.paused ? 'Resume' : 'Pause')),
      h('td', null, cut(j.schedule ?? '', 'dim')),
      h('td', null, owner),
      h('td.word', {title: full(j.last)}, last),
      h('td.lane', null, lane(now, span, mine, running.filter(r => r.job === j.id), nextTimes(j, now + span / 2, least), flags, since)),
      h('td.number.main', {title: full(j.next)}, j.paused ? 'paused' : Number.isNaN(due) ? '–' : due < 1000 ? 'now' : `in ${lasts(due)}`));
  };
  const by_node = m => {
    const mine = runs.filter(r => r.node === m.name), busy = running.filter(r => r.node === m.name), own = jobs.filter(j => j.owner === m.name);
    return h('tr', null, first(cut(m.name)),
      h('td', null, h(gone(m) ? 'span.bad' : 'span.dim', null, m.state)),
      h('td.number', {'data-unit': 'running'}, number(busy.length)),
      h('td.number', {'data-unit': 'finished'}, number(mine.filter(r => time(r.scheduled) > now - span).length)),
      h('td.lane', null, lane(now, span, mine, busy, own.flatMap(j => nextTimes(j, now + span / 2, least)), flags, since)),
      h('td.number.main', {'data-unit': 'jobs'}, number(own.length)));
  };
  const [rows, columns] = choice.rows === 'job'
    ? [choose('jobs', jobs, j => String(j.id)).map(by_job), ['Job', 'Schedule', 'Node', 'Last run', '#Next']]
    : [choose('members', members, m => `${m.name} ${m.id}`).map(by_node), ['Node', 'State', '#Running', '#Finished', '#Jobs']];
  const timeline = table(`rows.fixed.lanes.by_${choice.rows}`, columns, rows);
  timeline.tHead.rows[0].lastChild.before(ticks);
  const marks = {'run.success': 'success', 'run.failed': 'failed', 'run.lost': 'lost or aborted', 'run.skipped': 'skipped or unavailable',
    'run.running': 'running', 'run.next': 'next', flag: 'node failure or leader change', ...since > now - span && {unknown: 'no data'}};
  const legend = h('p.legend', {'aria-hidden': 'true'}, Object.entries(marks).map(([kind, t]) => h('span', null, h(`i.${kind}`), t)));
  const title = d.jobs ? many(total(d.jobs), 'job') : '';
  put('jobs',
    head('Jobs', title, buttons('rows', 'Rows of the timeline', {job: 'By job', node: 'By node'}), buttons('span', 'Time range of the timeline', spans)),
    timeline, more(choice.rows === 'job' ? 'jobs' : 'members', choice.rows === 'job' ? jobs.length : members.length), legend,
    left_out(d.jobs, 'the running jobs and those due next', 'coterie job list'), runTable(d));
}

/// The same as text, for those who read rather than look.
function runTable(d) {
  const runs = list(d.runs), shown = open.has('runs');
  const row = r => h('tr', null,
    first(cut(r.job)), h('td', null, cut(r.node ?? '–', 'owner')), h('td.word.main', {title: full(r.scheduled)}, at(r.scheduled)),
    h('td.number', null, r.took_ms == null ? '–' : took(r.took_ms)),
    h('td', null, h(`span.${outcomes[known(r.outcome)]}`, null, r.outcome ?? '–')), h('td.number.spare', null, number(r.attempt)));
  return runs.length > 0 && [
    h('button.more', {'data-open': 'runs', 'aria-expanded': String(shown)}, `${shown ? 'Hide' : 'Show'} the last ${many(runs.length, 'run')} as a table`),
    shown && table('rows.fixed', ['Job', 'Node', 'Scheduled', '#Duration', 'Outcome', '#Attempt'], runs.map(row))];
}

// ---- queues, locks, journals, caches ----

function drawQueues(d) {
  const queues = list(d.queues?.shown);
  if (!queues.length) return none('Queues', 'There are no queues. To create one: ', 'coterie queue add NAME TYPE MESSAGE');
  const count = (n, tone = 'plain') => h(`span.${n ? tone : 'dim'}`, null, number(n));
  const row = q => {
    const tone = q.warning ? 'warn' : 'plain', rate = +q.done_per_s || 0, busy = q.places > 0 || q.taken > 0;
    return h('tr', {title: q.warning},
      first(cut(q.name), q.warning && h('span.unseen', null, ', has a warning'), q.aside > 0 && acts(q.name, 'Retry dead letters')),
      h('td.number.main', {'data-unit': 'waiting'}, count(q.length, tone)),
      h('td.number', {'data-unit': 'ready'}, count(q.due)),
      h('td.number', {'data-lead': 'for'}, q.due ? h(`span.${tone}`, null, lasts(q.oldest_ms ?? 0)) : null),
      h('td.number', {'data-unit': busy && 'active'}, busy ? `${number(q.taken)} of ${number(q.places)}` : h(q.due ? 'span.warn' : 'span.dim', null, 'no worker')),
      h('td.number', {'data-unit': 'per second'}, h(rate ? 'span' : 'span.dim', null, rate && rate < 10 ? rate.toFixed(1) : number(Math.round(rate)))),
      h('td.number', {'data-unit': 'dead letters'}, count(q.aside, 'bad')));
  };
  put('queues', head('Queues', many(total(d.queues), 'queue')),
    table('rows.fixed.queues', ['Queue', '#Waiting', '#Ready', '#Oldest', '#Active', '#Completed/s', '#Dead letters'], choose('queues', queues, q => String(q.name)).map(row)),
    more('queues', queues.length), left_out(d.queues, 'the queues with warnings or dead letters, then the longest', 'coterie queue list'));
}

function drawLocks(d) {
  const locks = list(d.locks?.shown);
  if (!locks.length) return none('Locks', 'No locks are held. To acquire one: ', 'coterie lock exec NAME -- COMMAND');
  const row = l => {
    const holders = list(l.holders);
    return h('tr', null,
      first(cut(l.name)),
      h('td', null, holders.length ? holders.map(o => cut(o.node, 'owner')) : '–'),
      h('td', null, holders.map(o => cut(o.label, 'dim'))),
      h('td.number.dim.spare', null, holders.map(o => h('span.cut', null, number(o.fence)))),
      h('td.number.main', {title: full(l.acquired), 'data-lead': 'for'}, l.acquired ? lasts(time(d.time) - time(l.acquired)) : '–'),
      h('td.number', {'data-unit': 'waiting'}, l.waiters ? h('span.warn', null, number(l.waiters)) : h('span.dim', null, '0')));
  };
  put('locks', head('Locks', `${number(total(d.locks))} held`),
    table('rows.fixed.locks', ['Lock', 'Held by', 'Label', '#Fencing token', '#Held for', '#Waiting'], choose('locks', locks, l => String(l.name)).map(row)),
    more('locks', locks.length), left_out(d.locks, 'the locks with the most waiters', 'coterie lock list'));
}

/// A table with a column for each node, `width` rem at least. Of many nodes, those are shown for which `odd` is largest.
function matrix(id, d, {about, odd, cell, width, others}) {
  const all = list(d[id].shown), nodes = new Map();
  for (const i of all) for (const n of list(i.nodes)) nodes.set(n.node, Math.max(nodes.get(n.node) ?? 0, odd(n)));
  const shown = [...nodes.keys()].sort((a, b) => nodes.get(b) - nodes.get(a) || order(a, b)).slice(0, 8).sort(order);
  const age = n => d.heard?.[n];
  const old = n => !(age(n) < 10000);
  const heard = n => old(n) && h('span.warn', null, age(n) == null ? 'no data' : `${lasts(age(n))} ago`);
  const columns = [...about.map(([text, , kind]) => [text, kind]), ...shown.map(n => [[cut(n, 'owner'), heard(n)], '.number'])];
  const rows = choose(id, all, i => String(i.name)).map(i => h('tr', null,
    about.map(([, value, kind]) => (kind ? h('td' + kind, null, value(i)) : first(value(i)))),
    shown.map(n => {
      const here = list(i.nodes).find(o => o.node === n);
      return h(`td.number${old(n) ? '.dim' : ''}`, null, here ? cell(here) : '–');
    })));
  const grid = table('fixed.matrix', columns, rows);
  const longest = Math.min(10, Math.max(0, ...shown.map(n => String(n).length)));
  grid.style.minWidth = `${6.5 + shown.length * Math.max(width, 0.8 + longest / 2)}rem`;
  return [h('div.wide', {tabindex: 0, role: 'region', 'aria-label': `${id} of each node`}, grid), more(id, all.length),
    nodes.size > shown.length && h('p.note', null, `${number(nodes.size - shown.length)} other nodes ${others}.`)];
}

function drawJournals(d) {
  if (!total(d.journals)) return none('Journals', 'There are no journals. To create one: ', 'coterie journal append NAME TYPE MESSAGE');
  put('journals', head('Journals', 'consumer lag: unprocessed entries on each node'),
    matrix('journals', d, {
      about: [['Journal', j => cut(j.name), ''], ['Last entry', j => number(j.last), '.number.spare'], ['Retained', j => number(j.retained), '.number.spare']],
      odd: n => n.behind ?? 0,
      cell: n => (n.behind ? h('span.warn', null, number(n.behind)) : h('span.dim', null, '0')),
      width: 3, others: 'have the same lag or less'}),
    left_out(d.journals, 'the first journals', 'coterie journal count NAME', 'To inspect another journal'));
}

function drawCaches(d) {
  if (!total(d.caches)) return none('Caches', 'There are no caches. A cache appears when an application opens it.');
  put('caches', head('Caches', 'invalidations received / sent by each node'),
    matrix('caches', d, {
      about: [['Cache', c => cut(c.name), '']],
      odd: n => (n.unverified ? 1e9 : 0) + (n.gaps_repaired ?? 0),
      cell: n => [`${number(n.invalidations_in ?? 0)} / ${number(n.invalidations_out ?? 0)}`,
        n.gaps_repaired > 0 && h('span.cut.dim', null, `${number(n.gaps_repaired)} repaired`), n.unverified && h('span.cut.warn', null, 'unverified')],
      width: 6.2, others: 'are not shown'}),
    left_out(d.caches, 'the first caches', 'coterie cache list'));
}

function drawInstances(d) {
  const sessions = list(d.instances?.shown);
  if (!sessions.length) return none('Instances', 'There are no instances. An instance appears when its client library opens a session.');
  const path = i => `${i.application}/${i.instance}`;
  const row = i => h('tr', null,
    first(cut(path(i))),
    h('td.word.main', {title: `Session ${i.session}`}, h(i.state === 'active' ? 'span' : 'span.warn', null, i.state)),
    h('td', null, cut(i.address, 'dim')),
    h('td.spare', null, cut(Object.entries(i.tags ?? {}).map(([k, v]) => `${k}=${v}`).join(' '), 'dim')),
    h('td', null, cut((i.locks ?? []).join(', '), 'owner')),
    h('td.number', {'data-unit': 'entries'}, number(i.entries)),
    h('td.number', {'data-unit': 'runs'}, number(i.runs)));
  put('instances', head('Instances', many(total(d.instances), 'client session')),
    table('rows.fixed.instances', ['Instance', 'State', 'Address', 'Tags', 'Locks', '#Entries', '#Runs'],
      choose('instances', sessions, i => `${path(i)} ${i.session}`).map(row)),
    more('instances', sessions.length), left_out(d.instances, 'the oldest sessions', 'coterie instances'));
}

// ---- events ----

const tell = {
  'member.joined': e => [name(e.node), ' joined'],
  'member.suspect': e => [name(e.node), ' may be down'],
  'member.alive': e => [name(e.node), ' is reachable again'],
  'member.unreachable': e => [name(e.node), ' is unreachable'],
  'member.stopping': e => [name(e.node), ' is stopping'],
  'member.left': e => [name(e.node), ' left'],
  'member.updated': e => [name(e.node), ' changed its tags or address'],
  'member.failed': e => [name(e.node), ' failed'],
  'member.passive': e => [name(e.node), ' is passive'],
  'member.active': e => [name(e.node), ' is active again'],
  'level.raised': e => [`Feature level raised to ${e.level}`],
  'view.changed': e => [`View ${e.view}: `, name(e.node), ` ${e.change}`],
  'leader.changed': e => (e.leader ? [name(e.leader), ` is the leader in term ${e.term}`] : 'No leader'),
  'node.state': e => `This node is ${e.state}`,
  'session.opened': e => ['Session of ', name(e.node), ' opened'],
  'session.ended': e => ['Session of ', name(e.node), ` ${e.how ?? 'ended'}`],
  'instance.changed': e => ['Session of ', name(`${e.application}/${e.instance}`), `: ${e.how}`],
  'lock.granted': e => [name(e.lock), ' locked by ', name(e.node)],
  'lock.released': e => [name(e.lock), ' unlocked'],
  'lock.broken': e => [name(e.lock), ' released by force'],
  'job.changed': e => ['Job ', name(e.job), ' changed'],
  'job.removed': e => ['Job ', name(e.job), ' removed'],
  'job.assigned': e => (e.node ? [name(e.job), ' assigned to ', name(e.node)] : [name(e.job), ' is unassigned']),
  'job.started': e => [name(e.job), ' started on ', name(e.node)],
  'job.finished': e => [name(e.job), `: ${e.outcome ?? 'finished'}`, e.node && [' on ', name(e.node)]],
  'queue.aside': e => [name(e.queue), `: entry ${number(e.id)} dead-lettered`],
  'token.added': e => ['Token ', name(e.token), ' created'],
  'token.removed': e => ['Token ', name(e.token), ' removed'],
  'journal.appended': e => [name(e.journal), `: entry ${number(e.last)} appended`],
  'journal.trimmed': e => [name(e.journal), ` trimmed to start at entry ${number(e.first)}`],
  'cache.invalidated': e => [name(e.cache), ': ', e.all === 'true' ? 'everything' : e.key ? name(e.key) : 'a key', ' invalidated'],
};
const fields = e => Object.entries(e).filter(([k]) => !['index', 'time', 'kind'].includes(k)).map(([k, v]) => `${k} ${v}`).join(', ');
const tone_of = e => (['member.unreachable', 'member.failed'].includes(e.kind) || ['failed', 'lost', 'aborted'].includes(e.outcome) ? 'bad'
  : ['member.suspect', 'queue.aside'].includes(e.kind) || (e.kind === 'leader.changed' && !e.leader) ? 'warn' : 'plain');

function drawEvents(events) {
  const wanted = choice.events === 'serious' ? events.filter(e => serious.test(e.kind)) : events;
  const shown = wanted.slice(open.has('events') ? 0 : -few.events).reverse();
  const row = e => h('li', null, h('span.dim', {title: full(e.time)}, when(e.time, said.time)),
    h('div', null, h(`span.${tone_of(e)}`, null, Object.hasOwn(tell, e.kind) ? tell[e.kind](e) : [h('b', null, e.kind), ' ', fields(e)]),
      (e.evidence || e.message) && h('span.cut.dim', {title: e.evidence || e.message}, e.evidence || e.message)));
  put('events', head('Events', null, buttons('events', 'Event filter', {serious: 'Cluster', all: 'All'})),
    shown.length ? h('ol', null, shown.map(row)) : h('p.none', null, 'There are no events yet.'), more('events', wanted.length));
}

// ---- actions: only with a token ----

const api = (method, path, body) => fetch(`v1/${path}`, {method, body: body && JSON.stringify(body), cache: 'no-store',
  headers: {Authorization: `Bearer ${token}`}, signal: method === 'GET' ? AbortSignal.timeout(3000) : null});
async function change(method, path, body) {
  const answer = await api(method, path, body), d = await answer.json();
  if (!answer.ok) throw new Error(d.detail ?? d.title);
  return d;
}
const named = (route, n) => `${route}/?name=${encodeURIComponent(n)}`;

/// By the words on their buttons. Each says what came of it.
const actions = {
  'Run now': async n => ((await change('POST', named('runs', n))).count ? `Requested a run of ${n}` : `${n} already has a pending run`),
  Pause: n => change('PATCH', named('jobs', n), {paused: true}).then(() => `${n} is paused`),
  Resume: n => change('PATCH', named('jobs', n), {paused: false}).then(() => `${n} has resumed`),
  Passivate: n => change('PATCH', 'node', {active: false}).then(() => `${n} is passive`),
  Activate: n => change('PATCH', 'node', {active: true}).then(() => `${n} is active again`),
  // One page: what fails again meanwhile must not come round for ever.
  'Retry dead letters': async n => {
    let count = 0;
    for (const e of (await change('GET', `${named('aside', n)}&limit=1000`)).items) count += (await change('POST', `${named('aside', n)}&id=${e.id}`)).count;
    return `${many(count, 'entry', 'entries')} of ${n} will be retried`;
  },
};
const permitted = what => said.caller_role === 'operate' || (said.caller_role === 'write' && !['Activate', 'Passivate'].includes(what));
const acts = (of, ...all) => all.every(permitted) && h('span.acts', null,
  all.map(what => h('button.act', {type: 'button', 'data-act': what, 'data-of': of, 'aria-label': `${what}: ${of}`}, what)));

// Rows still move when one is removed or something above them grows. A button that slid under the pointer asks first.
let pointer = null, displaced = null;
const actionUnderPointer = () => (pointer && document.elementFromPoint(...pointer)?.closest('[data-act]')) ?? null;
document.addEventListener('pointermove', e => {
  pointer = [e.clientX, e.clientY];
  if (e.target !== displaced) displaced = null;
});

let told = 0;
async function act(what, of) {
  if (what === 'Passivate' && !confirm(`Passivate ${of}? It will not acquire locks, run jobs or process queues until it is activated again.`)) return;
  clearTimeout(told);
  put('done', `${what}: ${of} …`);
  put('done', await actions[what](of).catch(e => h('span.bad', null, `${what} failed: ${e.message}`)));
  told = setTimeout(() => put('done'), 10000);
  ask();
}

/// The node wants a token, or another one.
function lock_out(why) {
  [said, token, trouble] = [null, '', ''];
  for (const e of document.querySelectorAll('section, #facts, #warnings')) e.replaceChildren();
  $('warnings').hidden = true;
  put('verdict', 'This node requires an API token');
  put('more', why ? h('span.bad', null, why) : ['To create one: ', h('code', null, 'coterie token add NAME --role operate')]);
  $('door').hidden = false;
  $('token').focus();
}

// ---- what the node says ----

function keep(map, items, key, when, most) {
  for (const i of items) map.set(key(i), i);
  if (map.size <= most) return;
  const oldest = [...map].sort((a, b) => when(a[1]) - when(b[1]));
  for (const [k] of oldest.slice(0, map.size - most)) map.delete(k);
}

function remember(d) {
  if (said && said.cluster_id !== d.cluster_id) { memory.runs.clear(); memory.events.clear(); memory.log = []; }
  // Between what is remembered and what the node still tells there may be runs that nobody saw.
  const starts = runs => runs.map(r => time(r.scheduled)).filter(t => t > 0);
  if (list(d.runs).length >= 300 && Math.min(...starts(d.runs)) - Math.max(...starts([...memory.runs.values()])) > 10000) memory.runs.clear();
  keep(memory.runs, list(d.runs), r => JSON.stringify([r.job, r.scheduled, r.attempt]), r => time(r.scheduled), 3000);
  keep(memory.events, list(d.events), e => `${e.time} ${e.index}`, e => time(e.time) + (serious.test(e.kind) ? 3600000 : 0), 300);
  for (const e of list(d.events)) memory.events.set(`${e.time} ${e.index}`, e);  // old cluster events stay while the node reports them
  memory.log = [...memory.log, {time: time(d.time), index: d.commit_index ?? 0}].slice(-31);
}

function draw() {
  document.body.classList.toggle('stale', trouble !== '');
  if (!said) {
    put('verdict', trouble ? 'The node is not responding' : 'Connecting to the node …');
    put('more', trouble && `For ${lasts(performance.now() - heardAt)}: ${trouble}. The dashboard retries every second.`);
    return;
  }
  const members = list(said.members).filter(present);
  const events = [...memory.events.values()].sort((a, b) => time(a.time) - time(b.time) || a.index - b.index);
  const aimedAt = actionUnderPointer();
  drawTop(said, members, events);
  drawFacts(said, members, events);
  drawMembers(said, list(said.members));
  drawJobs(said, members, events);
  drawQueues(said);
  drawLocks(said);
  drawJournals(said);
  drawCaches(said);
  drawInstances(said);
  drawEvents(events);
  if (actionUnderPointer() !== aimedAt) displaced = actionUnderPointer();
}

let timer = 0;
async function ask() {
  clearTimeout(timer);
  const began = performance.now();
  let d = null, why = 'the response is not a valid cluster status';
  try {
    const answer = await (token ? api('GET', 'cluster') : fetch('cluster', {cache: 'no-store', signal: AbortSignal.timeout(3000)}));
    if (answer.headers.get('Content-Type') === 'application/problem+json' && (!token || [401, 403].includes(answer.status)))
      return lock_out(token && (await answer.json()).detail);
    if (answer.ok) d = await answer.json();
    else why = `HTTP status ${answer.status} ${answer.statusText}`;
  } catch (e) {
    if (e.name === 'TimeoutError') why = 'no response within 3 s';
    else if (e instanceof TypeError) why = 'no connection';
  }
  clearTimeout(timer);
  if (!document.hidden) timer = setTimeout(ask, Math.max(200, 1000 - (performance.now() - began)));
  if (d && typeof d === 'object') {
    remember(d);
    [said, heardAt, trouble] = [d, performance.now(), ''];
  } else if (!said || performance.now() - heardAt > 2000) {
    trouble = why;
  }
  draw();
}

document.addEventListener('visibilitychange', () => (document.hidden ? clearTimeout(timer) : ask()));
document.addEventListener('click', e => {
  const {choose, value, open: id, act: what, of} = e.target.closest?.('button')?.dataset ?? {};
  if (what && (e.target !== displaced || confirm(`The rows have moved. ${what}: ${of}?`))) act(what, of);
  if (choose) choice[choose] = choose === 'span' ? +value : value;
  if (id) open.delete(id) || open.add(id);
  if (choose || id) draw();
});
$('door').addEventListener('submit', e => {
  e.preventDefault();
  token = $('token').value.trim().replace(/[^!-~]/g, '?');
  $('token').value = '';
  $('door').hidden = true;
  heardAt = performance.now();
  ask();
});
ask();
