// The application for PM2, which does the same as app.py. With --check, it only calls `start`.
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, join } from "node:path";
import { start } from "coterie";

const directory = import.meta.dirname;
const monotonic = () => Number(process.hrtime.bigint()) / 1e9;

process.env.COTERIE_BIN = join(directory, "bin/coterie");
const cluster = await start(JSON.parse(readFileSync(join(directory, "settings.json"), "utf8")));

async function increment() {
  const held = await cluster.lock("counter", { waitMs: 60_000 });
  try {
    const acquired = monotonic();
    const count = Number((await cluster.values.get("count"))?.text ?? 0) + 1;
    await cluster.values.put("count", String(count), { guard: held });
    const released = monotonic();
    return { release: basename(directory), pid: process.pid, count, acquired, released };
  } finally {
    await held.release();
  }
}

if (process.argv.includes("--check")) {
  await cluster.close();
} else {
  const server = createServer((request, response) => increment().then(
    (result) => response.end(JSON.stringify(result)),
    (error) => response.writeHead(500).end(error.stack),
  ));
  server.listen(process.env.SOCKET, () => process.send("ready"));
  process.once("SIGINT", () => server.close(() => cluster.close().then(() => process.exit())));
}
