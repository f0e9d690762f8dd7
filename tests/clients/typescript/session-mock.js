// A node that speaks the session protocol, and whose responses a test can replace or delay.
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { eventually, open } from "./harness.js";

export const TTL_MS = 600_000;

export function state(index, fields) {
  return { index, locks: [], stop: [], active: true, node_active: true, ...fields };
}

function callOf(request, response, body) {
  const { pathname, searchParams } = new URL(request.url, "http://localhost");
  const send = (status, type, value, index) => {
    response.writeHead(status, { "Content-Type": type, ...(index && { "Coterie-Index": index }) });
    response.end(JSON.stringify(value));
  };
  return {
    route: `${request.method} ${pathname.replace(/^\/v1\/|\/$/g, "")}`,
    query: Object.fromEntries(searchParams),
    body: body.startsWith("{") ? JSON.parse(body) : body,
    handle: request.headers["coterie-session"],
    sequence: request.headers["coterie-sequence"],
    key: request.headers["idempotency-key"],
    needsQuorum: request.headers["coterie-require-quorum"] === "true",
    isOpen: () => !response.writableEnded && !request.socket.destroyed,
    reply: (value, index) => send(200, "application/json", value, index),
    refuse: (status, code, repeat, index, title = code) =>
      send(status, "application/problem+json", { status, code, repeat, title }, index),
    refuseAsFull: (index) => send(429, "application/problem+json",
      { status: 429, code: "limit", repeat: "safe", title: "full", retry_after: 0 }, index),
    line: (value) => response.write(`${JSON.stringify(value)}\n`),
    end: (error) => response.end(`${JSON.stringify({ type: "end", error })}\n`),
    cut: () => response.destroy(),
  };
}

/** `routes` maps "METHOD path" to a function of the call. Other requests get no response. */
export async function mockNode(use, routes = {}, grant = {}) {
  const calls = [];
  const seen = (route) => calls.filter((call) => call.route === route);
  const keys = () => new Set(seen("POST sessions").map((call) => call.body.key));
  const limits = { id: 1, ttl_ms: TTL_MS, valid_ms: TTL_MS, window: 64, active: true, ...grant };
  const node = {
    seen,
    path: join(mkdtempSync(join(tmpdir(), "mock-")), "api.sock"),
    routes: {
      "GET status": (call) => call.reply({ state: "active", quorum: true }),
      "POST sessions": (call) => call.reply({ handle: `h${keys().size}`, ...limits }),
      "POST session/close": (call) => call.reply({}),
      ...routes,
    },
    /** Waits for a request that has no response yet. */
    pending: (route) => eventually(() => seen(route).findLast((call) => call.isOpen())),
    /** Makes polls return this state, and resolves to the first poll that the client sends next. */
    async publish(index, { work = [], ...fields } = {}) {
      const tickets = work.map((one) => one.ticket);
      const isNext = ({ body }) =>
        body.after >= index && tickets.every((ticket) => body.known.includes(ticket));
      return eventually(() => {
        const poll = seen("POST session/poll").at(-1);
        if (poll && isNext(poll)) return poll;
        if (poll?.isOpen()) poll.reply({ ...state(index, fields), work, tickets });
      });
    },
    connect: async (options) => use(await open(node.path, { sessionTtlMs: TTL_MS, ...options })),
  };
  const server = createServer((request, response) => {
    let body = "";
    request.on("data", (part) => (body += part)).on("end", () => {
      const call = callOf(request, response, body);
      calls.push(call);
      node.routes[call.route]?.(call, seen(call.route).length);
    });
  });
  await once(server.listen(node.path), "listening");
  use({ [Symbol.asyncDispose]: () => (server.close(), server.closeAllConnections()) });
  return node;
}
