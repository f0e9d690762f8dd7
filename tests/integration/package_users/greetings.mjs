// Uses the installed npm package: both module systems, its fixture, and a worker.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { stdout } from "node:process";
import { connect } from "coterie";
import { KeyvCoterie } from "coterie/keyv";
import { LocalCluster } from "coterie/testing";

const require = createRequire(import.meta.url);
assert.equal(require("coterie").connect, connect);
assert.equal(require("coterie/keyv").KeyvCoterie, KeyvCoterie);

const local = await LocalCluster.start();
const queue = (await local.connect()).queue("greetings");
await queue.add("hello");
const entry = await new Promise((resolve) => queue.work(resolve));
await local.close();
stdout.write(entry.message);
