// The declarations must still satisfy every line of typescript-released-api.txt, except for the
// listed removals. The compiler decides about each line that has changed, so a signature may gain
// options or type parameters.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";

import ts from "typescript";

import { compile, describe, exportsOf, requiredOf } from "./declarations.js";
import { test, world } from "./harness.js";

/** The removed members of each type, or "*" for the whole type. The changelog lists them too. */
const REMOVED = {};

const exported = exportsOf("node_modules/coterie");
const LINE = /^(\w+)(<.*?>)?(?: requires (.*)| = (.*)|: (.*)|\.([^:?]+)(\?)?: (.*))$/;
const IMPORTS = exported.map(({ id, name }) => `import type { ${name} } from "${id}";`).join(" ");

/** Returns a statement that compiles only if today's declarations satisfy the line. */
function assertionOf(line) {
  const [, name, parameters = "", required, alias, value, member, optional, type] =
    LINE.exec(line) ?? [];
  const today = exported.find((one) => one.name === name);
  if (!today) return "isNotExportedAsItWas;";
  if (required) {
    const isKept = requiredOf(today.members).every((one) => required.split(" ").includes(one));
    return isKept ? "" : "requiresMoreMembers;";
  }
  const self = name + parameters.replace(/ (extends|=) [^,]*?(?=,|>$)/g, "");
  const key = member?.startsWith("[") ? `typeof ${member.slice(1, -1)}` : `"${member}"`;
  const [now, old] = member
    ? [`${self}[${key}]`, optional ? `(${type}) | undefined` : type]
    : [alias ? self : `typeof ${name}`, alias ?? value];
  // Applications only use a class or a function, but they may also implement other types.
  const [declaration] = today.declarations;
  const isOnlyUsed = ts.isClassDeclaration(declaration) || ts.isFunctionDeclaration(declaration);
  // A function that has lost its last parameter is still assignable.
  const call = /^[<(]/.test(old) ? "(...all: Parameters<typeof old>) => now(...all);" : "";
  const checks = `(): typeof old => now; ${isOnlyUsed ? call : "(): typeof now => old;"}`;
  return `void function ${parameters}(now: ${now}, old: ${old}) { ${checks} };`;
}

function brokenAmong(lines) {
  const unchanged = new Set(describe(exported));
  const changed = lines.filter((line) => !unchanged.has(line));
  writeFileSync("released.mts", [...changed.map(assertionOf), IMPORTS].join("\n"));
  const errors = ts.getPreEmitDiagnostics(compile(["released.mts"]));
  return new Map(errors.map(({ file, start, messageText }) => [
    changed[file.getLineAndCharacterOfPosition(start).line],
    ts.flattenDiagnosticMessageText(messageText, " "),
  ]));
}

function isRemoved(line) {
  const [, type, member] = /^(\w+)(?:(?:<.*?>)?\.(\w+))?/.exec(line);
  return REMOVED[type] === "*" || REMOVED[type]?.split(" ").includes(member);
}

await test("the declarations have all released names and signatures, except those removed", () => {
  const lines = readFileSync(world.releasedApi, "utf8").match(/^[^#\n].*/gm);
  assert(lines.length > 1_000);
  assert.deepEqual(brokenAmong(lines.filter((line) => !isRemoved(line))), new Map());
  assert.deepEqual(describe(exported).filter(isRemoved), []);
});

await test("a released program's test doubles compile, and typed handles keep their types", () => {
  writeFileSync("doubles.mts", `${IMPORTS} import { Retry as Base } from "coterie";
    declare const cluster: Cluster, queue: Queue, journal: Journal, channel: Channel;
    declare const numbers: Codec<number>;
    ({ queue: () => queue, journal: () => journal, channel: () => channel }) satisfies
      Partial<Cluster>;
    ["a"].map(cluster.queue, cluster) satisfies Queue[];
    class Limited extends Base {
      constructor(readonly backoffMs: number) { super("", { backoffMs }); }
    }
    const declared: TypedQueue<number> = cluster.queue("q", "json");
    cluster.queue("q", numbers).work(({ value }) => value satisfies number);
    // @ts-expect-error
    cluster.queue<number>("q", "json").add("text");
    // @ts-expect-error
    const other: TypedQueue<string> = cluster.queue("q", numbers);`);
  const errors = ts.getPreEmitDiagnostics(compile(["doubles.mts"]));
  assert.deepEqual(errors.map((one) => ts.flattenDiagnosticMessageText(one.messageText, " ")), []);
});

await test("the check reports each kind of break", () => {
  const lines = [
    "Removed is a type of coterie",
    "Queue is a value of coterie",
    "Queue.removed: () => void",
    "CallOptions.removed?: number",
    "CallOptions.timeoutMs?: number | string",
    "Value.revision: 1",
    "Guard requires name",
    "Data = string",
    "Cluster.flushAll: (dropped?: number) => void",
    "Values.get: (key: string | number) => Promise<Value | undefined>",
    "connect: () => Cluster",
  ];
  assert.deepEqual([...brokenAmong(lines).keys()].sort(), lines.sort());
});
