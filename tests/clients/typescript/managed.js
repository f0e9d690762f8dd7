// `start`. tests/integration/managed_node.py tests the command that it runs.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";

import { start } from "coterie";

import { eventually, finish, gate, test, timingTest, world } from "./harness.js";

const COTERIE = resolve(process.env.COTERIE_BIN);
const top = mkdtempSync(join(tmpdir(), "managed-"));
Object.assign(process.env, { XDG_STATE_HOME: top, XDG_RUNTIME_DIR: top, COTERIE_API: top });
delete process.env.COTERIE_DEVELOPMENT;

// Without a key, each start would log a warning.
const keyFile = join(top, "cluster.key");
execFileSync(COTERIE, ["key", "generate", keyFile], { stdio: "ignore" });

function single(name, more = {}) {
  const data = join(top, name);
  const bind = "127.0.0.1:0";
  const client = { sessionTtlMs: 60_000, timeoutMs: 60_000 };
  const timers = { sessionTtl: "60s", callTimeout: "60s", client };
  return { data, name, bind, keyFile, bootstrap: "single", waitForStop: true, ...timers, ...more };
}

function commandLineOf(pid) {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch {
    return "";
  }
}

/** Returns the process ids of this process's `coterie attach` commands. */
function commands() {
  return readFileSync(`/proc/self/task/${process.pid}/children`, "utf8").split(" ")
    .filter((pid) => commandLineOf(pid).includes("\0attach\0")).map(Number);
}

function hasNode(data) {
  return readdirSync("/proc").some((pid) => commandLineOf(pid).endsWith(`-node=${data}\0`));
}

/** Makes `start` run a shell script until the test ends, and returns the script's path. */
function useScript(use, script) {
  const path = join(mkdtempSync(join(top, "script-")), "coterie");
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  process.env.COTERIE_BIN = path;
  use({ [Symbol.asyncDispose]: () => (process.env.COTERIE_BIN = COTERIE) });
  return path;
}

/** Runs a program in its own process group. `settings` is a constant in its source. */
function runProgram(use, settings, source) {
  const file = resolve(`managed-${settings.name}.mjs`);
  writeFileSync(file, `import { start } from "coterie";
    const settings = ${JSON.stringify(settings)};\n${source}`);
  const child = spawn(process.execPath, [file], { detached: true });
  use({ [Symbol.asyncDispose]: () => child.kill("SIGKILL") });
  const result = Promise.all([text(child.stdout), text(child.stderr), once(child, "exit")]);
  return result.then(([stdout, stderr, [status, signal]]) =>
    ({ stdout, stderr, status: status ?? signal }));
}

await test("settings reach the node in the protocol's form", async (use) => {
  const path = useScript(use, `read -r line; echo "$* $line" >"$0.seen"
    echo '{"type": "new"}'; echo null; echo '{"type": "error", "code": "limit", "message": "no"}'`);
  await assert.rejects(start({
    keyFile: pathToFileURL("/a b"), sessionTtl: 1_500, linger: "1m", maxVoters: 3, standbys: NaN,
    tag: { dataCenter: "a" }, advertise: "h", name: undefined, startTimeoutMs: 70_000,
  }), { name: "CoterieError", code: "limit", message: "no" });
  assert.equal(readFileSync(`${path}.seen`, "utf8"), `attach --timeout 70000ms ${JSON.stringify({
    "key-file": "/a b", "session-ttl": "1500ms", "linger": "1m", "max-voters": 3, "standbys": "NaN",
    "tag": { dataCenter: "a" }, "advertise": "h",
  })}\n`);
});

await test("errors say what to change", async (use) => {
  const refuses = (options, message) =>
    assert.rejects(start(options), { code: "bad_argument", message });
  await refuses({ sessionTtlMs: 5_000 }, /client: { sessionTtlMs }/);
  await refuses({ client: { seeds: [] } }, /no option 'seeds'/);
  await refuses({ data: top }, /data is set but seeds is not/);
  await refuses(single("refused", { client: { application: "a/b" } }), /application name/);
  const path = useScript(use, "echo 'bad usage' >&2; exit 2");
  await assert.rejects(start(), { code: "unavailable", message: /status 2 \(bad usage\)/ });
  rmSync(path);
  await assert.rejects(start(), { code: "unavailable", message: /cannot run .*COTERIE_BIN/ });
  await eventually(() => commands().length === 0);
});

await test("a signal cancels the start", async (use) => {
  useScript(use, "while read -r _; do :; done");
  const controller = new AbortController();
  const starting = start({ client: { signal: controller.signal } });
  controller.abort(new Error("cancelled"));
  await assert.rejects(starting, /cancelled/);
  await eventually(() => commands().length === 0);
});

await test("clients share the node, its name and their cursors, and close it last", async (use) => {
  const lines = [];
  const settings = single("shared", { onLog: (...line) => lines.push(line.join(" ")) });
  const first = use(await start(settings));
  const second = use(await start(settings));
  const other = use(await start({ ...settings, client: { instance: "other" } }));
  const clients = [first, second, other];
  assert.deepEqual(clients.map((one) => one.instance.name), ["shared", "shared", "other"]);

  const seen = { shared: [], other: [] };
  for (const one of clients) {
    await one.journal("events").process("index", (entries) => {
      seen[one.instance.name].push(...entries.map((entry) => entry.message));
    }, { limit: 1 });
  }
  await first.journal("events").appendAll(["a", "b", "c"]);
  await eventually(() => seen.shared.includes("c") && seen.other.includes("c"));
  assert.deepEqual(seen, { shared: ["a", "b", "c"], other: ["a", "b", "c"] });

  await Promise.all([first.close(), other.close()]);
  await second.values.put("online", "", { ephemeral: true });
  assert(hasNode(settings.data));
  await second.close();
  assert.deepEqual([commands(), hasNode(settings.data)], [[], false]);
  assert(lines.some((line) => line.startsWith("info stopping: no application")), lines.join("\n"));
  assert.equal(await use(await start(settings)).values.get("online"), undefined);
});

await test("a killed command is run again, and lasting failures are reported", async (use) => {
  const path = useScript(use, `[ -e "$0.broken" ] && exit 1; exec '${COTERIE}' "$@"`);
  const reported = gate();
  const client = { sessionTtlMs: 100_000, onError: reported.open };
  const cluster = use(await start(single("killed", { linger: "10m", onLog() {}, client })));
  const held = use(await cluster.lock("kept"));
  writeFileSync(`${path}.broken`, "");
  process.kill(commands()[0], "SIGKILL");
  assert.match((await reported).message, /attach exited with status 1/);
  rmSync(`${path}.broken`);
  await eventually(() => commandLineOf(commands()[0]).startsWith(COTERIE));
  await cluster.values.put("key", "value", { guard: held });
});

await test("the client's addresses are fallbacks", async (use) => {
  const ready = JSON.stringify({ type: "ready", data: join(top, "gone"), node: "gone" });
  useScript(use, `echo '${ready}'; while read -r _; do :; done`);
  const { token, caFile } = world;
  const cluster = use(await start({ client: { addresses: world.one.s.url, token, caFile } }));
  assert.equal((await cluster.status()).node, "s");
});

await timingTest("a program that never closes ends its session, then its node", async (use) => {
  const settings = { name: "idle", development: true, waitForStop: true };
  const { stdout, stderr, status } = await runProgram(use, settings, `
    const cluster = await start(settings);
    await cluster.values.put("online", "", { ephemeral: true });
    console.log(await cluster.dataDirectory());
    process.once("beforeExit", () => cluster.values.put("last", "words"));`);
  assert.equal(status, 0, stderr);
  assert.match(stderr, /^coterie: warn: this is a development node/m);
  assert.doesNotMatch(stderr, /^coterie: info/m);
  assert(stdout.startsWith(top) && !hasNode(stdout.trim()), stdout);
  const { values } = use(await start({ ...settings, onLog() {} }));
  assert.deepEqual([...(await values.getMany(["online", "last"])).keys()], ["last"]);
});

await test("the node outlasts Ctrl-C, and process.exit waits for it", async (use) => {
  const { stdout, stderr, status } = await runProgram(use, single("exit"), `
    const cluster = await start(settings);
    await cluster.lock("held");
    process.once("SIGINT", async () => {
      console.log(await cluster.values.put("drained", "") > 0);
      process.exit(3);
    });
    process.kill(-process.pid, "SIGINT");`);
  assert.deepEqual([stdout, status], ["true\n", 3], stderr);
  assert.doesNotMatch(stderr, /restarted/);
  assert(!hasNode(join(top, "exit")));
});

// The work goes on for longer than the grace period of a lost lock.
const WORK = `process.kill(process.pid, "SIGTERM");
  await new Promise((resolve) => held.ending.addEventListener("abort", resolve));
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  await cluster.values.put("finished", "", { guard: held });
  await held.release();
  console.log("finished");`;
const WAYS_OUT = {
  exited: ["process.exit(3);", "", 3],
  thrown: ['throw new Error("crash");', "", 1],
  closed: [`process.once("SIGTERM", () => cluster.close({ drainMs: 60_000 })); ${WORK}`,
    "finished\n", 0],
};

await timingTest("lock holders finish, and the session ends on every way out", async (use) => {
  // The node stops before the process does, so it cannot notice the exit.
  await Promise.all(Object.entries(WAYS_OUT).map(async ([way, [source, ...wanted]]) => {
    const settings = single(`way-${way}`, { client: { sessionTtlMs: 600_000 } });
    const { stdout, stderr, status } = await runProgram(use, settings, `
      const cluster = await start(settings);
      const held = await cluster.lock("work");
      ${source}`);
    assert.deepEqual([stdout, status, hasNode(settings.data)], [...wanted, false],
      `${way}: ${stdout} ${status} ${stderr}`);
    const cluster = use(await start({ ...settings, onLog() {} }));
    assert.deepEqual([way, await cluster.instances()], [way, []]);
  }));
});

await test("the application's exit listeners still have its locks", async (use) => {
  const { stdout, stderr } = await runProgram(use, single("listener"), `
    import { execFileSync } from "node:child_process";
    const cluster = await start(settings);
    process.on("exit", () => execFileSync(process.env.COTERIE_BIN,
      ["--node", settings.data, "--timeout", "60s", "lock", "list"], { stdio: "inherit" }));
    await cluster.lock("until-the-end");
    process.exit();`);
  assert.match(stdout, /until-the-end/, stderr);
});

await test("start without data names both choices", async () => {
  await assert.rejects(start(),
    { code: "bad_argument", message: /set data .* COTERIE_DEVELOPMENT=1/ });
});

await test("the workers of node:cluster share one node", async (use) => {
  const { stdout, stderr, status } = await runProgram(use, single("workers"), `
    import { once } from "node:events";
    import processes from "node:cluster";
    if (processes.isPrimary) {
      const workers = [1, 2, 3].map(() => processes.fork());
      const all = await Promise.all(workers.map((worker) => once(worker, "message")));
      console.log(all.map(([hasLock]) => hasLock).sort());
      processes.disconnect();
    } else {
      const cluster = await start(settings);
      process.send(await cluster.tryLock("only") !== undefined);
      process.once("disconnect", () => cluster.close());
    }`);
  assert.deepEqual([stdout, status], ["[ false, false, true ]\n", 0], stderr);
  await eventually(() => !hasNode(join(top, "workers")));
});

await finish();
