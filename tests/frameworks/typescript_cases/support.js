// Helpers that several files of cases share.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

/** The options of a case that runs only with --long. */
export const LONG = { skip: !process.env.LONG && "it runs only with --long" };

export async function eventually(condition) {
  const deadline = Date.now() + 60_000;
  while (!await condition()) {
    assert.ok(Date.now() < deadline, `timed out waiting for ${condition}`);
    await sleep(20);
  }
}

/** Returns a function that advances this process's wall clock until the test ends. */
export function skipTime(t) {
  const { now } = Date;
  let skippedMs = 0;
  t.mock.method(Date, "now", () => now() + skippedMs);
  return (ms) => (skippedMs += ms);
}

export async function collect(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

/** Runs a program and returns its standard output. Throws if it fails. */
export async function outputOf(program, args, env) {
  return (await promisify(execFile)(program, args, { env })).stdout.trim();
}

/** Starts Node.js for the duration of a test, and waits for its first line of output. */
export async function startProgram(t, args, env) {
  const child = spawn(process.execPath, args, { env, stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  t.after(() => child.kill("SIGKILL"));
  const { value: line } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  return { child, exited, line };
}

/** Returns a function that requests a page on this machine and keeps its cookie. */
export function browser() {
  let cookie = "";
  return async (port, path = "/") => {
    const response = await globalThis.fetch(`http://127.0.0.1:${port}${path}`, {
      headers: { cookie },
    });
    cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
    return response.text();
  };
}
