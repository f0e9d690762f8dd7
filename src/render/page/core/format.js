// Formats numbers, times and names.

export const list = x => (Array.isArray(x) ? x.filter(i => i && typeof i === 'object') : []);
export const time = t => (typeof t === 'number' ? t : Date.parse(t ?? ''));

export const number = n => (Number.isFinite(+n) && n !== null ? String(n).replace(/\B(?=(\d{3})+$)/g, '\u202f') : '–');
export const many = (n, one, more = one + 's') => `${number(n)} ${n === 1 ? one : more}`;

export function lasts(ms) {
  const s = Math.max(0, ms) / 1000;
  if (s < 100) return `${Math.floor(s)} s`;
  if (s < 6000) return `${Math.floor(s / 60)} min`;
  return s < 172800 ? `${Math.floor(s / 3600)} h` : `${number(Math.floor(s / 86400))} d`;
}
export const took = ms => (ms < 1000 ? `${number(ms)} ms` : ms < 10000 ? `${(ms / 1000).toFixed(1)} s` : lasts(ms));
export const at = t => (Number.isNaN(time(t)) ? '–' : new Date(time(t)).toISOString().slice(11, 19));
const day = new Intl.DateTimeFormat('en-GB', {day: 'numeric', month: 'short', timeZone: 'UTC'});
export const when = (t, now) => (Number.isNaN(time(t)) ? '' : Math.abs(time(now) - time(t)) < 64800000 ? at(t) : day.format(time(t)));
export const full = t => (Number.isNaN(time(t)) ? null : new Date(time(t)).toISOString().replace('T', ' ').slice(0, 19) + ' UTC');

export const rounded = n => (n < 10 && !Number.isInteger(n) ? n.toFixed(1) : number(Math.round(n)));
export function byteSize(n) {
  const [unit, size] = Object.entries({GiB: 2 ** 30, MiB: 2 ** 20, KiB: 1024}).find(([, least]) => n >= least) ?? [];
  return unit ? `${rounded(n / size)} ${unit}` : many(n, 'byte');
}
export const entryCount = n => many(n, 'entry', 'entries');
export const tagText = tags => Object.entries(tags ?? {}).map(([k, v]) => `${k}=${v}`).join(' ');
export const instanceName = i => `${i.application}/${i.instance}`;

/// Formats a configured duration without rounding it.
export function exactDuration(ms) {
  const [unit, size] = Object.entries({d: 86400000, h: 3600000, min: 60000, s: 1000}).find(([, n]) => ms >= n && ms % n === 0) ?? ['ms', 1];
  return `${number(ms / size)} ${unit}`;
}
