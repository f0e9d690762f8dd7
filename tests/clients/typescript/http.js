// The client's HTTP layer: the response parser, and the reuse of connections.
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import net from "node:net";

import { Door } from "../node_modules/coterie/dist/transport/door.js";
import { ResponseParser } from "../node_modules/coterie/dist/transport/response-parser.js";
import { eventually, finish, open, test } from "./harness.js";

const OK = "HTTP/1.1 200 OK\r\nETag: 1\r\n";
const CHUNKED = `${OK}Transfer-Encoding: Chunked\r\n\r\n`;
const sized = (body, headers = "") =>
  `${OK}${headers}content-length: ${body.length}\r\n\r\n${body}`;

let seed = 54;
const random = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
const randomText = (length) => Array.from({ length }, () => "\r\n0a:; \xff"[random(8)]).join("");

function parse(text, nextSize = () => text.length) {
  const result = { status: undefined, body: "", isComplete: false };
  const parser = new ResponseParser({
    onHead: ({ status }) => (result.status = status),
    onData: (data) => (result.body += data.toString("latin1")),
  });
  try {
    for (let at = 0; at < text.length; ) {
      result.isComplete = parser.push(Buffer.from(text.slice(at, (at += nextSize())), "latin1"));
    }
    return { ...result, keepsAlive: parser.keepsAlive };
  } catch (error) {
    assert.match(error.message, /^the HTTP response/);
    return error.message;
  }
}

/** Returns a client of a server that calls `respond` with the socket of each request. */
async function serve(use, respond, host = "127.0.0.1") {
  const sockets = [];
  const server = net.createServer((socket) => {
    socket.unref().on("error", () => {}).on("data", (request) => {
      if (request.includes("/v1/status")) return socket.write(sized("{}"));
      sockets.push(socket);
      respond(socket);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  use({ [Symbol.asyncDispose]: () => server.close() });
  const { port } = server.address();
  const { values } = use(await open(`http://${host}:${port}`));
  return { port, sockets, values };
}

await test("fuzzing: a response parses equally however it is split or damaged", () => {
  for (let i = 0; i < 1_000; ++i) {
    const parts = Array.from({ length: random(4) }, () => randomText(1 + random(40)));
    const body = parts.join("");
    const chunks = parts.map((part) => `${part.length.toString(16)};x=y\r\n${part}\r\n`).join("");
    const text = "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(random(2)) +
      (random(2) ? sized(body) : `${CHUNKED}${chunks}0\r\n${"A: b\r\n".repeat(random(2))}\r\n`);
    const split = () => 1 + random(20);
    assert.deepEqual(parse(text, split), { status: 200, body, isComplete: true, keepsAlive: true });
    const at = random(text.length);
    assert.equal(parse(text.slice(0, at)).isComplete, false);
    const damaged = text.slice(0, at) + randomText(random(3)) + text.slice(at + random(3));
    assert.deepEqual(parse(damaged, split), parse(damaged));
  }
});

await test("ambiguous framing and endless headers are refused", () => {
  assert.match(parse(sized("a", "Content-Length: 2\r\n")), /Content-Length/);
  assert.match(parse(sized("a", "Transfer-Encoding: chunked\r\n")), /Transfer-Encoding/);
  assert.match(parse(sized("a", " folded: line\r\n")), /header/);
  assert.match(parse(`${CHUNKED}-1\r\n`), /chunk size/);
  assert.match(parse(`${CHUNKED}1\r\nab\r\n`), /chunk/);
  assert.match(parse(OK + "A: b\r\n".repeat(3_000), () => 1_000), /16 KiB/);
  assert.equal(parse("HTTP/1.1 204 No Content\r\n\r\n").isComplete, true);
});

await test("a connection is reused only if its response allows that", async (use) => {
  for (const [method, response, connections] of [
    ["write", sized("{}"), 1],
    ["write", sized("{}", "Connection: close\r\n"), 2],
    ["write", sized("{}", "Keep-Alive: timeout=1\r\n"), 2],
    ["write", sized("{}").replace("1.1", "1.0"), 2],
    ["write", sized("{}") + sized("surplus"), 2],
    ["end", `${OK}\r\n{}`, 2],
  ]) {
    const { sockets, values } = await serve(use, (socket) => socket[method](response));
    for (let i = 0; i < 2; ++i) await values.put("k", "");
    assert.equal(new Set(sockets).size, connections, response);
  }
});

/** Makes localhost resolve to ::1 and 127.0.0.1 during a test. Node.js 18 tries only the first. */
function useDualStack(use, triesAllAddresses) {
  const [{ lookup }, selectsFamily] = [dns, net.getDefaultAutoSelectFamily()];
  use({
    [Symbol.asyncDispose]() {
      dns.lookup = lookup;
      net.setDefaultAutoSelectFamily(selectsFamily);
    },
  });
  // This is the usual result for localhost. The server listens only on the second address.
  const addresses = [{ address: "::1", family: 6 }, { address: "127.0.0.1", family: 4 }];
  dns.lookup = (host, options, done) => {
    if (host !== "localhost") return lookup(host, options, done);
    process.nextTick(done, null, ...(options.all ? [addresses] : ["::1", 6]));
  };
  net.setDefaultAutoSelectFamily(triesAllAddresses);
}

async function refusedConnection(use) {
  const { port } = await serve(use, assert.fail);
  // The local port of a connection refuses connections, and no other program can listen on it.
  const holder = net.connect({ port, host: "127.0.0.1", localAddress: "127.0.0.1" });
  use({ [Symbol.asyncDispose]: () => holder.destroy() });
  await once(holder, "connect");
  for (const origin of ["http://127.0.0.1", "http://localhost", "https://localhost"]) {
    const refusing = `${origin}:${holder.localPort}`;
    const attempt = { signal: new AbortController().signal, connectMs: 50_000, answerMs: 50_000 };
    await assert.rejects(new Door(refusing).call({ method: "GET", path: "status" }, attempt),
      { code: "unavailable", message: /ECONNREFUSED 127\.0\.0\.1/ });
    await assert.rejects(open(refusing, { timeoutMs: 20 }), { code: "unavailable" });
    use(await open([refusing, `http://127.0.0.1:${port}`]));
  }
}

async function idleConnection(use) {
  await serve(use, assert.fail, "localhost");
  assert(!process.getActiveResourcesInfo().includes("TCPSocketWrap"));
}

for (const triesAllAddresses of new Set([false, net.getDefaultAutoSelectFamily()])) {
  for (const [title, check] of [
    ["a refused connection is reported, or the next node is used", refusedConnection],
    ["an idle connection to a host's second address lets the process exit", idleConnection],
  ]) {
    await test(`${title} (autoSelectFamily: ${triesAllAddresses})`, (use) => {
      useDualStack(use, triesAllAddresses);
      return check(use);
    });
  }
}

await test("a truncated response is not a success", async (use) => {
  const { values } = await serve(use, (socket) => socket.end(sized("{} ").trimEnd()));
  await assert.rejects(values.put("k", ""), { code: "indeterminate" });
});

await test("a cancelled call closes its connection", async (use) => {
  const stop = new AbortController();
  const { sockets, values } = await serve(use, () => stop.abort(new Error("enough")));
  await assert.rejects(values.get("k", { signal: stop.signal }), /enough/);
  await eventually(() => sockets[0].destroyed);
});

await test("an option cannot inject a header", async (use) => {
  const { values } = await serve(use, assert.fail);
  await assert.rejects(values.put("k", "", { ifRevision: "1\r\nA: b" }), { code: "bad_argument" });
});

await finish();
