// Runs tests, and talks to typescript.py, which has the nodes' processes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { connect } from "coterie";

const PATIENCE_MS = 100_000;

export const world = JSON.parse(process.argv[2]);

function socketCount() {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith("socket:");
    } catch {
      return false;
    }
  }).length;
}
const socketsAtStart = socketCount();

export async function eventually(condition) {
  for (const end = Date.now() + PATIENCE_MS - 10_000; ; await sleep(20)) {
    const value = await condition();
    if (value) return value;
    assert(Date.now() < end, `this never came: ${condition}`);
  }
}

/** The body gets `use`: what it hands to that is closed afterwards, the last first. */
export async function test(name, body) {
  const used = [];
  const use = (thing) => (used.unshift(thing), thing);
  const run = async () => {
    try {
      await body(use);
    } finally {
      for (const thing of used) await thing[Symbol.asyncDispose]();
    }
  };
  const over = new AbortController();
  const late = sleep(PATIENCE_MS, undefined, over).then(() => assert.fail("it never ended"));
  const error = await Promise.race([run(), late]).then(() => null, (e) => String(e?.stack ?? e));
  over.abort();
  console.log(JSON.stringify({ test: name, error }));
}

/** `SIGKILL` and the like, `start`, or `run` with the words of a command. */
export async function order(...words) {
  console.log(JSON.stringify({ order: words }));
  const [answer] = await once(process.stdin.resume(), "data");
  process.stdin.pause();
  return JSON.parse(answer);
}

export function open(addresses, options = {}) {
  const { token, caFile } = world;
  const defaults = { timeoutMs: PATIENCE_MS / 2, sessionTtlMs: PATIENCE_MS, onError() {} };
  return connect({ addresses, token, caFile, ...defaults, ...options });
}

export async function aborted(signal) {
  if (!signal.aborted) await once(signal, "abort");
  return signal.reason;
}

export async function all(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

export async function take(feed, count) {
  const items = [];
  while (items.length < count) items.push((await feed.next()).value);
  return items;
}

/** Fills while the feed goes on. */
export function collect(feed) {
  const items = [];
  (async () => {
    for await (const item of feed) items.push(item);
  })();
  return items;
}

export function gate() {
  let open;
  const opened = new Promise((resolve) => (open = resolve));
  return Object.assign(opened, { open });
}

/** Fallbacks are expected to warn. Any other warning fails the suite. */
export const fallbackWarnings = [];
process.removeAllListeners("warning").on("warning", (warning) => {
  if (warning.name === "CoterieFallback") fallbackWarnings.push(warning.message);
  else console.error(warning);
});

/** Returns the arguments of each process warning during `action`, which is not emitted. */
export async function warningsOf(action) {
  const [warnings, { emitWarning }] = [[], process];
  process.emitWarning = (...words) => warnings.push(words);
  try {
    await action();
  } finally {
    process.emitWarning = emitWarning;
  }
  return warnings;
}

/** The actions of the clients' timers that check their fallbacks. */
const checks = new Map();
const { setInterval, clearInterval } = globalThis;
globalThis.setInterval = (action, ms) => {
  const timer = setInterval(ms === 30_000 ? () => {} : action, ms);
  if (ms === 30_000) checks.set(timer, action);
  return timer;
};
globalThis.clearInterval = (timer) => (checks.delete(timer), clearInterval(timer));

/** Makes all clients check their fallbacks, which they never do by themselves in these tests. */
export function checkFallbacks() {
  for (const check of checks.values()) check();
  return checks.size;
}

export function finish() {
  return test("no socket or timer is left", async () => {
    await eventually(() => socketCount() <= socketsAtStart);
    const timers = process.getActiveResourcesInfo().filter((kind) => kind === "Timeout");
    // That of this test, and the last pause of `eventually`.
    assert(timers.length <= 2, `${timers.length} timers`);
  });
}
