// Helpers that several files of cases share.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { promisify } from "node:util";

import { LocalCluster } from "coterie/testing";

// The runner copies this file from tests/clients/typescript.
export { eventually } from "./waiting.js";

/** The options of a case that runs only with --long. */
export const LONG = { skip: !process.env.LONG && "it runs only with --long" };

/** The options of a client that outlasts any pause of the machine. */
export const PATIENT = { sessionTtlMs: 120_000, timeoutMs: 60_000 };

// A LocalCluster deletes its logs. The runner keeps the current directory after a failure.
const { close } = LocalCluster.prototype;
LocalCluster.prototype.close = function () {
  for (const node of this.nodes) {
    appendFileSync(`${process.argv[1]}.log`, `log of ${node.address}:
${node.log()}`);
  }
  return close.call(this);
};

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
