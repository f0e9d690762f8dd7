// Each option of the CLI's service commands needs a counterpart in the client's declarations: the
// same name in camel case, with "Ms" after a duration.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

import { exportsOf } from "./declarations.js";
import { test } from "./harness.js";

/** The methods that do the work of each command, or of all commands of a group. */
const METHODS = {
  "lock": "Cluster.lock Locks.info",
  "lead": "Election.campaign",
  "job add": "Jobs.put",
  "job": "Jobs.get Jobs.history Jobs.output Jobs.cancel",
  "queue add": "Queue.add",
  "queue work": "Queue.work",
  "queue set": "Queue.configure Queue.setControls",
  "queue": "Queue.purge",
  "journal append": "Journal.append",
  "journal process": "Journal.process",
  "journal": "Journal.peek Journal.follow",
  "kv put": "Values.put",
  "kv add": "Values.add",
  "kv txn": "Values.transact Queue.add",
  "kv": "Values.put Values.list Values.watch",
  "cache": "Cache.invalidate",
  "ask": "Channel.ask",
  "token": "Admin.addToken",
};

/** The options that have another name in the client. */
const RENAMED = {
  "lock": "guard", "fence": "guard", "state": "states", "max": "limit", "param": "params",
  "misfire": "onMisfire", "overlap": "onOverlap", "job add --tag": "tags", "job log --run": "fence",
  "ask --of": "node", "kv txn --ttl": "then", "kv txn --put": "then", "kv txn --add": "then",
  "kv txn --remove": "then", "kv txn --remove-prefix": "then", "kv txn --result": "complete",
  "kv txn --skip-if-duplicate": "enqueue", "journal process --skip-gaps": "onGap",
};

/** The commands and options that have no option as their counterpart, by reason. */
const OTHERWISE = Object.values({
  "only a terminal needs it": [
    "help", "dry-run", "yes", "all", "job import", "job next", "queue work --drain",
    "journal process --follow", "queue show --max", "queue entries --max", "kv list --max",
    "drain-timeout",
  ],
  "the client has a method, a type or timeoutMs for it": [
    "max-wait", "queue add --wait", "queue add --binary", "queue work --result", "job add --local",
    "queue remove --dead-letters", "queue remove --release-key", "queue remove --whole-queue",
    "journal consumers --remove", "journal set --retention", "kv list --values", "kv watch --exact",
  ],
  "the client lacks it": [
    "token add --from", "journal peek --stale", "journal peek --max-age", "journal count --stale",
    "journal count --max-age", "kv list --after", "journal consumers --instance",
    "journal skip-gap",
  ],
}).flat();

const exported = exportsOf("node_modules/coterie");
const membersOf = (type, name) =>
  exported.find((one) => one.name === type).members.filter((one) => one.name === name);
const helpOf = (...words) =>
  execFileSync(process.env.COTERIE_BIN, [...words, "--help"], { encoding: "utf8" });

/** Returns the first column of a section of a help text. */
function rowsOf(help, title) {
  const section = help.split(`\n${title}:\n`)[1]?.split("\n\n")[0] ?? "";
  return [...section.matchAll(/^ {2}(?:-\w, )?(\S+)(?: (\S+))?/gm)].map((row) => row.slice(1));
}

function optionsOf(...words) {
  const help = helpOf(...words);
  return [
    ...rowsOf(help, "Options").map(([flag, value]) => ({ words, name: flag.slice(2), value })),
    ...rowsOf(help, "Commands").flatMap(([word]) => optionsOf(...words, word)),
  ];
}

const titleOf = ({ words, name }) => `${words.join(" ")} --${name}`;

function hasCounterpart(option) {
  const { words, name, value } = option;
  const [command, title] = [words.join(" "), titleOf(option)];
  if ([name, command, title].some((one) => OTHERWISE.includes(one))) return true;
  const camel = name.replace(/-(.)/g, (_, letter) => letter.toUpperCase());
  const wanted = RENAMED[title] ?? RENAMED[name] ?? camel + (value === "DURATION" ? "Ms" : "");
  const methods = (METHODS[command] ?? METHODS[words[0]])?.split(" ") ?? [];
  return methods.flatMap((method) => membersOf(...method.split(".")))
    .some((method) => method.options().includes(wanted));
}

await test("each option of the CLI's services has a counterpart", () => {
  const services = rowsOf(helpOf(), "Service commands").map(([word]) => word);
  const options = [...services, "token"].flatMap((word) => optionsOf(word));
  assert(options.map(titleOf).includes("queue set --dedup-window"));
  assert.deepEqual(options.filter((option) => !hasCounterpart(option)).map(titleOf), []);
});

await test("an option that the client lacks has no counterpart", () => {
  for (const name of ["new", "pause", "key-window"]) {
    assert(!hasCounterpart({ words: ["queue", "set"], name, value: "DURATION" }), name);
  }
});
