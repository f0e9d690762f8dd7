// What a process with managed nodes does when it exits. A container kills the node when the process
// ends, so the node cannot be left to notice that the session has ended.
import { Worker } from "node:worker_threads";

import type { Sessions } from "../session/sessions.js";
import { socketAt } from "../transport/address.js";
import { detachAll } from "./attachment.js";

/** Limits how long a cluster without a quorum delays the exit. */
const CLOSE_MS = 3_000;

/** Sends the requests in a thread of its own, because the event loop has ended. */
const CLOSER = `
  const { workerData: { requests, pending } } = require("node:worker_threads");
  for (const { body, ...options } of requests) {
    require("node:http").request(options, (response) => response.resume())
      .on("error", () => {})
      .on("close", () => Atomics.sub(pending, 0, 1) === 1 && Atomics.notify(pending, 0))
      .end(body);
  }`;

/** The clients that have a managed node, and the data directories of their nodes. */
const clients = new Map<Sessions, string>();

/** Blocks until the sessions are closed. It calls no listener of the application. */
function closeSessions(): void {
  try {
    const requests = [...clients].flatMap(([sessions, data]) =>
      sessions.closeRequests().map(({ method, path, headers, body }) => ({
        socketPath: socketAt(data), method, path: `/v1/${path}`, body,
        headers: { ...headers, "Content-Type": "application/json" },
      })));
    if (requests.length === 0) return;
    const pending = new Int32Array(new SharedArrayBuffer(4)).fill(requests.length);
    const workerData = { requests, pending };
    new Worker(CLOSER, { eval: true, execArgv: [], env: {}, workerData }).unref();
    for (let left; (left = Atomics.load(pending, 0)) > 0; ) {
      if (Atomics.wait(pending, 0, left, CLOSE_MS) === "timed-out") return;
    }
  } catch {
    // The node is not running or threads are forbidden, so the sessions expire instead.
  }
}

/** Unlike `beforeExit`, this runs after the application's last call, and on `process.exit()`. */
function leave(): void {
  closeSessions();
  detachAll();
}

/** Keeps `leave` last, because the application's `exit` listeners may rely on its locks. */
function arrangeListeners(): void {
  process.off("newListener", onNewListener).off("exit", leave);
  if (clients.size > 0) process.on("exit", leave).on("newListener", onNewListener);
}

function onNewListener(event: string | symbol): void {
  if (event === "exit") queueMicrotask(arrangeListeners);
}

/** @internal Handles the exit for this client, until the returned function is called. */
export function closeOnExit(sessions: Sessions, data: string): () => void {
  clients.set(sessions, data);
  arrangeListeners();
  return () => {
    clients.delete(sessions);
    arrangeListeners();
  };
}
