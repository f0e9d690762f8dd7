// The times of a local job. A node computes those of a cron expression, well in advance.
import { CoterieError } from "../common/errors.js";
import { checkInteger, numberOf, rejectUnknown } from "../common/options.js";
import {
  now, Silence, within, type CallLimits, type Priority, type Signal,
} from "../common/waiting.js";
import { toJson } from "../common/wire.js";
import { isFinal, type Transport } from "../transport/transport.js";
import { ATTEMPT_MS } from "../session/startup.js";
import type { JobOrder } from "./job-types.js";

const DAY_MS = 86_400_000;
const MIN_INTERVAL_MS = 100;
/** An interval ends if this many of its days in a row are excluded. */
const MAX_EXCLUDED_DAYS = 10_000;
const PAGE = 100;
/** A cron job keeps at least one page, and then the times of one day, up to this number. */
const MAX_TIMES = 10_000;
/** The times are computed again this often, because the rules of a time zone can change. */
const REFRESH_MS = 1_800_000;
/** A job that has no time left reports that if a node does not supply more within this time. */
const REPORT_MS = 5_000;
const RFC_3339 = /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d*)?(Z|[+-]\d\d:?\d\d)$/i;

/** The schedule of a local job. Specify exactly one of `cron`, `everyMs` and `at`. */
export type Schedule = Pick<
  JobOrder,
  "cron" | "zone" | "dstGap" | "dstOverlap" | "everyMs" | "at" | "begin" | "end" | "except"
>;

/** @internal All times are in milliseconds since the epoch. */
export interface Timetable {
  /** Equal for equal recurring schedules. A single run has none. */
  readonly key?: string;
  /** The job's first time is later than this, and an interval without `begin` counts from it. */
  start: number;
  /** Returns the first time later than `from`, or `undefined` if the schedule has ended. */
  after(from: number, signal: Signal): number | undefined | Promise<number | undefined>;
}

/** @internal */
export interface CronListener {
  /** Called when the schedule has used up its times during an outage. */
  onExhausted(): void;
  /** Called each time that a node warns about the expression. */
  onWarning(warning: string): void;
}

function invalid(why: string): CoterieError {
  return new CoterieError("bad_argument", `invalid schedule: ${why}`);
}

function timeOf(name: string, value: Date | string | undefined): number | undefined {
  if (value === undefined) return undefined;
  const isValid = typeof value !== "string" || (RFC_3339.test(value) && isDay(value.slice(0, 10)));
  const time = isValid ? new Date(value).getTime() : NaN;
  if (time >= 0) return time;
  throw invalid(`'${name}' must be a Date or an RFC 3339 time, e.g. 2026-11-21T02:30:00Z`);
}

/** Returns the day in UTC, e.g. "2026-12-24". */
function dayOf(time: number): string | undefined {
  return (new Date(time).toJSON() as string | null)?.slice(0, 10);
}

/** `Date` alone would turn February 30 into a day in March. */
function isDay(date: string): boolean {
  return dayOf(Date.parse(date)) === date;
}

function excludedDays(except: readonly string[] = []): Set<string | undefined> {
  for (const day of except) {
    // The year 2000 has every day that any year has.
    if (isDay(day.length === 5 ? `2000-${day}` : day)) continue;
    throw invalid(`'${day}' in 'except' is no date: use 2026-12-24, or 12-24 for every year`);
  }
  return new Set(except);
}

function keyOf(schedule: Schedule): string {
  return JSON.stringify(schedule, Object.keys(schedule).sort());
}

function intervalOf(schedule: Schedule): Timetable {
  const everyMs = Math.ceil(numberOf(schedule.everyMs) ?? NaN);
  checkInteger("everyMs", everyMs, MIN_INTERVAL_MS);
  const begin = timeOf("begin", schedule.begin);
  const end = timeOf("end", schedule.end) ?? Infinity;
  const excluded = excludedDays(schedule.except);
  if (begin !== undefined && end <= begin) throw invalid("'end' must be later than 'begin'");
  return {
    key: keyOf(schedule),
    start: Date.now(),
    after(from) {
      const first = begin ?? this.start;
      for (let days = 0; days < MAX_EXCLUDED_DAYS; ++days) {
        const time = first + Math.max(Math.floor((from - first) / everyMs) + 1, 0) * everyMs;
        if (time >= end) break;
        const day = dayOf(time);
        if (!excluded.has(day) && !excluded.has(day?.slice(5))) return time;
        from = time - time % DAY_MS + DAY_MS - 1;
      }
      return undefined;
    },
  };
}

class CronTimetable implements Timetable {
  readonly key: string;
  start = Date.now();
  readonly #transport: Transport;
  readonly #schedule: Schedule;
  readonly #listener: CronListener;
  #times: number[] = [];
  /** Whether the schedule ends with the last of `#times`. */
  #isComplete = false;
  /** A refresh begins at this time, or when only this many times are left. */
  #refresh = { at: 0, left: 0 };
  #refreshing: Promise<void> | undefined;
  #failure: Error | undefined;

  constructor(transport: Transport, schedule: Schedule, listener: CronListener) {
    this.key = keyOf(schedule);
    this.#transport = transport;
    this.#schedule = structuredClone(schedule);
    this.#listener = listener;
  }

  /** Fetches the first page, with which the node also validates the schedule. */
  async load(limits: CallLimits): Promise<this> {
    const { isLazy, closed } = this.#transport;
    const timeoutMs = Math.min(this.#transport.timeoutOf(limits), isLazy ? ATTEMPT_MS : Infinity);
    try {
      this.#times = await this.#page(this.start, { signal: limits.signal, timeoutMs });
      this.#isComplete = this.#times.length < PAGE;
    } catch (error) {
      // A client that starts while its nodes are down fetches the times later.
      if (!isLazy || isFinal(error) || closed.aborted) throw error;
    }
    return this;
  }

  async after(from: number, signal: Signal): Promise<number | undefined> {
    for (;;) {
      if (this.#failure) throw this.#failure;
      while ((this.#times[0] ?? Infinity) <= from) this.#times.shift();
      const [next] = this.#times;
      if (next === undefined && this.#isComplete) return undefined;
      const isLow = !this.#isComplete && this.#times.length <= this.#refresh.left;
      if (isLow || now() >= this.#refresh.at) this.#refreshing ??= this.#fetch(from, signal);
      if (next !== undefined) return next;
      const refreshing = this.#refreshing ?? Promise.resolve();
      await within(refreshing, REPORT_MS, signal).catch((error: unknown) => {
        if (!(error instanceof Silence)) throw error;
        this.#listener.onExhausted();
        return within(refreshing, Infinity, signal);
      });
    }
  }

  /** Replaces the times in the background, and keeps trying during an outage. */
  async #fetch(from: number, signal: Signal): Promise<void> {
    const limits = { signal, timeoutMs: Infinity, background: true };
    const times: number[] = [];
    try {
      let page: number[];
      do {
        times.push(...(page = await this.#page(times.at(-1) ?? from, limits)));
      } while (page.length === PAGE && times.length < MAX_TIMES &&
        (times.at(-1) ?? 0) < from + DAY_MS);
      this.#times = times;
      this.#isComplete = page.length < PAGE;
      this.#refresh = { at: now() + REFRESH_MS, left: times.length / 2 };
    } catch (error) {
      this.#failure = error as Error;
    }
    this.#refreshing = undefined;
  }

  async #page(from: number, limits: CallLimits & Priority): Promise<number[]> {
    const body = toJson({ ...this.#schedule, from: new Date(from), count: PAGE });
    const { times, warning } = await this.#transport.json<{ times: string[]; warning?: string }>(
      { method: "POST", path: "schedule", body, isIdempotent: true, returns: ["times"] }, limits);
    if (warning) this.#listener.onWarning(warning);
    return times.map((time) => Date.parse(time));
  }
}

/** @internal Throws `bad_argument` or `bad_cron` if the schedule is invalid. */
export async function timetableOf(
  transport: Transport,
  given: Schedule,
  limits: CallLimits,
  listener: CronListener,
): Promise<Timetable> {
  const fields = Object.entries<unknown>(given).filter(([, one]) => (one ?? null) !== null);
  const schedule: Schedule = Object.fromEntries(fields);
  if (["cron", "everyMs", "at"].filter((kind) => kind in schedule).length !== 1) {
    throw invalid("specify exactly one of 'cron', 'everyMs' and 'at'");
  }
  if ("cron" in schedule) return new CronTimetable(transport, schedule, listener).load(limits);
  if ("everyMs" in schedule) {
    rejectUnknown("a schedule with 'everyMs'", schedule, ["everyMs", "begin", "end", "except"]);
    return intervalOf(schedule);
  }
  if (schedule.except?.length === 0) delete schedule.except;
  rejectUnknown("a schedule with 'at'", schedule, ["at"]);
  const at = timeOf("at", schedule.at) ?? 0;
  // A single run whose time has passed starts immediately.
  return { start: -Infinity, after: (from) => (at > from ? at : undefined) };
}
