// The client's HTTP layer: its parsers, its addresses, and its use of the sockets of Node.js.
import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import net from "node:net";

import { FrameParser } from "../node_modules/coterie/dist/transport/batch-codec.js";
import { Endpoint } from "../node_modules/coterie/dist/transport/endpoint.js";
import { ResponseParser } from "../node_modules/coterie/dist/transport/response-parser.js";
import { finish, open, test } from "./harness.js";

const OK = 'HTTP/1.1 200 OK\r\nETag: "1"\r\n';
const BODY = '{"node":"n","revision":1}';
const ATTEMPT =
  { signal: new AbortController().signal, leftMs: 50_000, connectMs: 50_000, silenceMs: 50_000 };
const seeded = (seed) => (limit) => (seed = (seed * 48_271) % 2_147_483_647) % limit;
const sized = (body, headers = "") =>
  `${OK}${headers}content-length: ${body.length}\r\n\r\n${body}`;

/** Returns a client of a server that calls `respond` with the socket of each request. */
async function serve(use, respond, host = "127.0.0.1") {
  const sockets = [];
  const server = net.createServer((socket) => {
    socket.unref().on("error", () => {}).on("data", (request) => {
      if (request.includes("/v1/status")) return socket.write(sized(BODY));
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
  const random = seeded(54);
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

await test("fuzzing: frames parse equally however they are split or damaged", () => {
  const random = seeded(69);
  const noise = (length) => Array.from({ length }, () => "\n\t02 :\xff"[random(7)]).join("");
  const parse = (text, nextSize = () => text.length) => {
    const frames = [];
    const parser = new FrameParser((index, { status, etag, body }) =>
      frames.push([index, status, etag, body.toString("latin1")]));
    try {
      for (let at = 0; at < text.length; ) {
        parser.push(Buffer.from(text.slice(at, (at += nextSize())), "latin1"));
      }
    } catch (error) {
      assert.match(error.message, /malformed|exceeds/);
      frames.push("error");
    }
    return frames;
  };
  for (let i = 0; i < 1_000; ++i) {
    const frames = Array.from({ length: 1 + random(4) },
      () => [random(256), 200 + random(305), [undefined, '"7"'][random(2)], noise(random(20))]);
    const text = frames.map(([index, status, etag, body]) =>
      `${index} ${status} ${body.length}${etag ? `\tA: b\tETag: ${etag}` : ""}\n${body}`).join("");
    const [split, at] = [() => 1 + random(20), random(text.length)];
    assert.deepEqual(parse(text, split), frames);
    assert(parse(text.slice(0, at)).length < frames.length);
    const damaged = text.slice(0, at) + noise(random(3)) + text.slice(at + random(3));
    assert.deepEqual(parse(damaged, split), parse(damaged));
  }
  assert.deepEqual([parse("0".repeat(5_000)), parse("0 200 999999999\n")], [["error"], ["error"]]);
});

await test("a connection is not reused if the server is about to close it", async (use) => {
  const response = sized(BODY, "Keep-Alive: timeout=1\r\n");
  const { sockets, values } = await serve(use, (socket) => socket.write(response));
  for (let i = 0; i < 2; ++i) await values.put("k", "");
  assert.equal(new Set(sockets).size, 2);
});

await test("an error has the status of a response that is not a node's", async (use) => {
  const response = "HTTP/1.1 302 Found\r\nContent-Length: 0\r\n\r\n";
  const { values } = await serve(use, (socket) => socket.write(response));
  await assert.rejects(values.put("k", ""), { code: "indeterminate", status: 302 });
});

/** Makes localhost resolve to ::1 and 127.0.0.1 during a test. */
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

for (const triesAllAddresses of [false, true]) {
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

await test("an option cannot inject a header", async (use) => {
  const { values } = await serve(use, assert.fail);
  await assert.rejects(values.put("k", "", { ifRevision: "1\r\nA: b" }), { code: "bad_argument" });
});

await finish();
