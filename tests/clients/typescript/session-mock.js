// A scripted node in the test's own process, for what the conformance drivers cannot reach: fake
// clocks, turns of the event loop, thrown values, and this client's own options and scheduling.
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { eventually, open } from "./harness.js";

export const TTL_MS = 600_000;

export const [POLL, RESULTS] = ["POST session/poll", "POST session/entries"];
export const committed = (value) => (call) => call.reply(value, 10);
export const QUEUES = { "PUT session/queues": committed({}), [RESULTS]: committed({}) };
export const delivery = (id, more) => ({ ticket: `t${id}`, entry: { id, queue: "q", ...more } });

export function state(index, fields) {
  return { index, locks: [], stop: [], active: true, node_active: true, ...fields };
}

/** `send` writes the whole response, which for an item of a batch is one frame. */
function callOf({ method, url, headers }, body, response, send, isDone) {
  const { pathname, searchParams } = new URL(url, "http://localhost");
  const json = (status, value, index) =>
    send(status, index ? { "Coterie-Index": index } : {}, JSON.stringify(value));
  return {
    route: `${method} ${pathname.replace(/^\/v1\/|\/$/g, "")}`,
    query: Object.fromEntries(searchParams),
    body: body.startsWith("{") ? JSON.parse(body) : body,
    handle: headers["coterie-session"],
    sequence: headers["coterie-sequence"],
    key: headers["idempotency-key"],
    needsQuorum: headers["coterie-require-quorum"] === "true",
    response,
    isOpen: () => !isDone() && !response.req.socket.destroyed,
    send,
    reply: (value, index) => json(200, value, index),
    value: (text) => send(200, { ETag: '"1"' }, text),
    refuse: (status, code, repeat) => json(status, { status, code, repeat, title: code }),
    refuseAsFull: () =>
      json(429, { status: 429, code: "limit", repeat: "safe", title: "full", retry_after: 0 }, 10),
    line: (value) => response.write(`${JSON.stringify(value)}\n`),
    cut: () => response.destroy(),
  };
}

/** Starts the response to a batch, and returns the calls of its items. */
function unpack({ body, response }) {
  const [calls, done] = [[], new Set()];
  response.writeHead(200, { "Content-Type": "application/vnd.coterie.responses" });
  for (let rest = Buffer.from(body); rest.length > 0; ) {
    const [index, end] = [calls.length, rest.indexOf("\n")];
    const [start, ...fields] = rest.toString("utf8", 0, end).split("\t");
    const [method, url, length] = start.split(" ");
    const headers = Object.fromEntries(
      fields.map((field) => field.split(": ")).map(([name, text]) => [name.toLowerCase(), text]));
    const send = (status, more, text) => {
      const tail = Object.entries(more).map(([name, value]) => `\t${name}: ${value}`).join("");
      response.write(`${index} ${status} ${Buffer.byteLength(text)}${tail}\n${text}`);
      if (done.add(index).size === calls.length) response.end();
    };
    const text = rest.toString("utf8", end + 1, end + 1 + Number(length));
    calls.push(callOf({ method, url, headers }, text, response, send, () => done.has(index)));
    rest = rest.subarray(end + 1 + Number(length));
  }
  if (calls.length === 0) response.end();
  return calls;
}

/** `routes` maps "METHOD path" to a function of the call. Other requests get no response. */
export async function mockNode(use, routes = {}, grant = {}) {
  const calls = [];
  const seen = (route) => calls.filter((call) => call.route === route);
  const keys = () => new Set(seen("POST sessions").map((call) => call.body.key));
  const handle = (call) => {
    calls.push(call);
    node.routes[call.route]?.(call);
  };
  const limits = { id: 1, ttl_ms: TTL_MS, valid_ms: TTL_MS, window: 64, active: true, ...grant };
  const node = {
    seen,
    path: join(mkdtempSync(join(tmpdir(), "mock-")), "api.sock"),
    routes: {
      "GET status": (call) => call.reply({ node: "n", state: "active", quorum: true }),
      "POST batch": (call) => unpack(call).forEach(handle),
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
        const poll = seen(POLL).at(-1);
        if (poll && isNext(poll)) return poll;
        if (poll?.isOpen()) poll.reply({ ...state(index, fields), work, tickets });
      });
    },
    /** Returns the reported results by ticket. Under load, the client may repeat a report. */
    results: () => Object.fromEntries(
      seen(RESULTS).flatMap(({ body }) => body.results.map((one) => [one.ticket, one]))),
    connect: async (options) => use(await open(node.path, { sessionTtlMs: TTL_MS, ...options })),
  };
  const server = createServer((request, response) => {
    let body = "";
    const send = (status, headers, text) => response.writeHead(status, headers).end(text);
    request.setEncoding("utf8").on("data", (part) => (body += part)).on("end", () =>
      handle(callOf(request, body, response, send, () => response.writableEnded)));
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(node.path), "listening");
  use({ [Symbol.asyncDispose]: () => (server.close(), server.closeAllConnections()) });
  return node;
}

/** Returns the results that a worker reports for a handler that throws each of these values. */
export async function resultsOf(use, errors, options = { onError() {} }) {
  const node = await mockNode(use, QUEUES);
  await (await node.connect()).queue("q").work(({ id }) => {
    throw errors[id];
  }, { concurrency: errors.length, ...options });
  const work = errors.map((_, id) => delivery(id, { attempt: 1 }));
  await node.publish(11, { work });
  await eventually(() => work.every(({ ticket }) => node.results()[ticket]));
  return work.map(({ ticket }) => node.results()[ticket]);
}
