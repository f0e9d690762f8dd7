// The client's HTTP layer: the framing of responses, timeouts, and the reuse of connections.
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import net from "node:net";
import { clearInterval, setInterval } from "node:timers";

import { Endpoint } from "../node_modules/coterie/dist/transport/endpoint.js";
import { ResponseParser } from "../node_modules/coterie/dist/transport/response-parser.js";
import { eventually, finish, open, test } from "./harness.js";

const OK = 'HTTP/1.1 200 OK\r\nETag: "1"\r\n';
const BODY = '{"node":"n","revision":1}';
const ATTEMPT =
  { signal: new AbortController().signal, leftMs: 50_000, connectMs: 50_000, silenceMs: 50_000 };
const sized = (body, headers = "") =>
  `${OK}${headers}content-length: ${body.length}\r\n\r\n${body}`;

/** Returns a client of a server that calls `respond` with the socket of each request. */
async function serve(use, respond, host = "127.0.0.1") {
  const [sockets, requests] = [[], []];
  const server = net.createServer((socket) => {
    socket.unref().on("error", () => {}).on("data", (request) => {
      if (request.includes("/v1/status")) return socket.write(sized(BODY));
      sockets.push(socket);
      requests.push(String(request));
      respond(socket);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  use({ [Symbol.asyncDispose]: () => server.close() });
  const { port } = server.address();
  const { values } = use(await open(`http://${host}:${port}`));
  return { port, sockets, requests, values };
}

await test("fuzzing: a response parses equally however it is split or damaged", () => {
  let seed = 54;
  const random = (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
  const noise = (length) => Array.from({ length }, () => "\r\n0a:; \xff"[random(8)]).join("");
  const parse = (text, nextSize = () => text.length) => {
    const result = { etag: undefined, body: "", isComplete: false };
    const parser = new ResponseParser({
      onHead: ({ headers }) => (result.etag = headers.get("etag")),
      onData: (chunk) => (result.body += chunk.toString("latin1")),
    });
    try {
      for (let at = 0; at < text.length; ) {
        const bytes = Buffer.from(text.slice(at, (at += nextSize())), "latin1");
        result.isComplete = parser.push(bytes);
        // A connection reuses its buffer.
        bytes.fill(0);
      }
      return { ...result, isReusable: parser.keepAliveMs > 0 };
    } catch (error) {
      assert.match(error.message, /^the HTTP response/);
      return error.message;
    }
  };
  const chunked = `${OK}Transfer-Encoding: Chunked\r\n\r\n`;
  for (let i = 0; i < 1_000; ++i) {
    const parts = Array.from({ length: random(4) }, () => noise(1 + random(40)));
    const body = parts.join("");
    const chunks = parts.map((part) => `${part.length.toString(16)};x=y\r\n${part}\r\n`).join("");
    const text = "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(random(2)) +
      (random(2) ? sized(body) : `${chunked}${chunks}0\r\n${"A: b\r\n".repeat(random(2))}\r\n`);
    const [split, at] = [() => 1 + random(20), random(text.length)];
    assert.deepEqual(parse(text, split), { etag: '"1"', body, isComplete: true, isReusable: true });
    assert.equal(parse(text.slice(0, at)).isComplete, false);
    const damaged = text.slice(0, at) + noise(random(3)) + text.slice(at + random(3));
    assert.deepEqual(parse(damaged, split), parse(damaged));
  }
  for (const start of [OK, chunked, `${chunked}0\r\n`]) {
    assert.match(parse(start + "0".repeat(70_000), () => 1_000), /size of its headers/);
  }
});

await test("interim responses and chunks are read, and ambiguous ones are lost", async (use) => {
  const chunked = `${OK}Transfer-Encoding: chunked\r\n\r\n${BODY.length.toString(16)}\r\n${BODY}`;
  const put = async (response) =>
    (await serve(use, (socket) => socket.write(response))).values.put("k", "");
  assert.equal(await put(`HTTP/1.1 103 Early Hints\r\n\r\n${chunked}\r\n0\r\n\r\n`), 1);
  for (const response of [
    sized(BODY, "Content-Length: 2\r\n"), sized(BODY, "Transfer-Encoding: chunked\r\n"),
    sized(BODY, "Content-Encoding: gzip\r\n"), OK + "A: b\r\n".repeat(20_000), "SSH-2.0\r\n",
  ]) await assert.rejects(put(response), { code: "indeterminate" }, response.slice(0, 60));
});

await test("an address can have a path prefix, and compression is declined", async (use) => {
  const { port, requests } = await serve(use, (socket) => socket.write(sized(BODY)));
  await use(await open(`http://127.0.0.1:${port}/a/b/`)).values.put("k", "");
  assert.match(requests[0], /^PUT \/a\/b\/v1\/values\/\?name=k&.*accept-encoding: identity/is);
  await assert.rejects(open(`http://127.0.0.1:${port}/a?b`), { code: "bad_argument" });
});

await test("a slow response outlasts the attempt's timeout, but not the deadline", async (use) => {
  const timers = [];
  use({ [Symbol.asyncDispose]: () => timers.forEach(clearInterval) });
  let requests = 0;
  // The server shares this event loop, so no load can make it look silent.
  const { port } = await serve(use, (socket) => {
    let left = requests++ === 0 ? 30 : 1e6;
    socket.write(`${OK}Content-Length: ${left}\r\n\r\n`);
    timers.push(setInterval(() => left-- > 0 && socket.write("x"), 20));
  });
  const endpoint = new Endpoint(`http://127.0.0.1:${port}`);
  use({ [Symbol.asyncDispose]: () => endpoint.close() });
  const get = (leftMs) => endpoint.call({ method: "GET", path: "values", returns: "value" },
    { ...ATTEMPT, silenceMs: 200, leftMs });
  assert.equal((await get(50_000)).body.length, 30);
  await assert.rejects(get(100), /time limit|earlier calls/);
});

await test("a connection is reused only if its response allows that", async (use) => {
  for (const [method, response, connections] of [
    ["write", sized(BODY), 1],
    ["write", sized(BODY, "Connection: close\r\n"), 2],
    ["write", sized(BODY, "Keep-Alive: timeout=1\r\n"), 2],
    ["write", sized(BODY).replace("1.1", "1.0"), 2],
    ["write", sized(BODY) + sized("surplus"), 2],
    ["end", `${OK}\r\n${BODY}`, 2],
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
    await assert.rejects(new Endpoint(refusing).call({ method: "GET", path: "status" }, ATTEMPT),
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
  const { values } = await serve(use, (socket) => socket.end(sized(`${BODY} `).trimEnd()));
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
