// Fixtures for node:test, and the channel to typescript.py, which owns the nodes' processes.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { test as nodeTest } from "node:test";
import { clearInterval, setInterval } from "node:timers";

import { connect } from "coterie";

import { eventually } from "./waiting.js";

export { eventually };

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

/** Passes `use` to the body. Its arguments are disposed of after the test, in reverse order. */
function run(name, body) {
  return nodeTest(name, { timeout: PATIENCE_MS }, (context) => {
    // An idle client does not keep the event loop alive, and node:test would cancel the test.
    const keepAlive = setInterval(() => {}, PATIENCE_MS);
    const used = [];
    context.after(async () => {
      try {
        for (const thing of used) await thing[Symbol.asyncDispose]();
      } finally {
        clearInterval(keepAlive);
      }
    }, { timeout: PATIENCE_MS });
    return body((thing) => (used.unshift(thing), thing));
  });
}

export const test = (name, body) => world.timing || run(name, body);

/** Declares a case that a pause of the machine can fail. Only these run with --timing. */
export const timingTest = (name, body) => world.timing && run(name, body);

/** Sends a signal to a node, restarts it with `start`, or executes a CLI command with `run`. */
export async function order(...words) {
  console.log(JSON.stringify({ order: words }));
  const [answer] = await once(process.stdin.resume(), "data");
  process.stdin.pause();
  return JSON.parse(answer);
}

export function open(addresses, options = {}) {
  const { token, caFile } = world;
  const defaults = { timeoutMs: 60_000, sessionTtlMs: PATIENCE_MS, onError() {} };
  return connect({ addresses, token, caFile, ...defaults, ...options });
}

export async function aborted(signal) {
  if (!signal.aborted) await once(signal, "abort");
  return signal.reason;
}

export const all = (iterable) => Array.fromAsync(iterable);

export async function take(feed, count) {
  const items = [];
  while (items.length < count) items.push((await feed.next()).value);
  return items;
}

export const range = (length) => Array.from({ length }, (_, i) => i);

/** Returns the result or the error code of each call. */
export const outcomes = (calls) => Promise.all(calls.map((call) => call.catch(({ code }) => code)));

export function gate() {
  const { promise, resolve: open } = Promise.withResolvers();
  return Object.assign(promise, { open });
}

/** Fallbacks and lost sessions are expected to warn. Any other warning fails the suite. */
export const fallbackWarnings = [];
process.removeAllListeners("warning").on("warning", (warning) => {
  if (warning.name === "CoterieFallback") fallbackWarnings.push(warning.message);
  else if (warning.name !== "CoterieSession") console.error(warning);
});

/** Returns the arguments of each process warning during `action`, which is not emitted. */
export async function warningsOf(action) {
  const [warnings, { emitWarning }] = [[], process];
  process.emitWarning = (...words) => warnings.push(words);
  try {
    await action(warnings);
  } finally {
    process.emitWarning = emitWarning;
  }
  return warnings;
}

export function finish() {
  return run("no socket or timer is left", async () => {
    await eventually(socketCount, (count) => count <= socketsAtStart);
    const timers = process.getActiveResourcesInfo().filter((kind) => kind === "Timeout");
    // This test's `keepAlive` counts, and so may the last sleep of `eventually`.
    assert(timers.length <= 2, `${timers.length} timers`);
  });
}
