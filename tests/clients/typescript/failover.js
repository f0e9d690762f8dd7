// Sessions on three nodes, which are frozen, killed and passivated, and behind a load balancer.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { pipeline } from "node:stream";

import { all, eventually, finish, gate, open, order, test, world } from "./harness.js";

const { a, b, c } = world.three;
const addresses = [a.data, b.data, c.data];

/** Returns the address of a proxy that passes each connection to the next node. */
async function balancer(use) {
  let connections = 0;
  const server = createServer((client) => {
    const { port, hostname } = new URL([a, b, c][connections++ % 3].url);
    pipeline(client, connect(port, hostname), client, () => {});
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  use({ [Symbol.asyncDispose]: () => server.close() });
  return `https://127.0.0.1:${server.address().port}`;
}

await test("a responder works behind a load balancer", async (use) => {
  const channel = use(await open(await balancer(use))).channel("balanced");
  await channel.answer(() => "here", { onError() {} });
  await eventually(async () => (await channel.ask()).some((one) => one.text === "here"));
});

await test("only a client that follows its node becomes passive with it", async (use) => {
  const follower = use(await open(addresses, { followNode: true }));
  const held = use(await use(await open(addresses)).lock("unaffected"));
  await follower.admin.updateNode({ active: false, drainMs: 0 });
  await eventually(() => !follower.instance.active);
  await follower.admin.updateNode({ active: true });
  await eventually(() => follower.instance.active);
  assert(held.valid && !held.ending.aborted);
});

await test("balanced: a lock, a task, a counter and adds survive node failures", async (use) => {
  const name = "balanced";
  const cluster = use(await open(await balancer(use)));
  const held = use(await cluster.lock(name));
  const [signals, mayEnd] = [[], gate()];
  use({ [Symbol.asyncDispose]: mayEnd.open });
  await cluster.queue(name).work((_, { signal }) => (signals.push(signal), mayEnd));
  await cluster.queue(name).add("long");
  await eventually(() => signals.length);

  const then = [{ op: "add", key: name }];
  const [queue, adds] = [cluster.queue("adds"), []];
  const count = async () => {
    for (let i = 0; i < 20; ++i) {
      for (let j = 0; j < 3; ++j) adds.push(queue.add(`${adds.length}`));
      await cluster.values.transact({ then }, { guard: held });
    }
  };
  for (const [node, fault, repair] of [["a", "SIGSTOP", "SIGCONT"], ["b", "SIGKILL", "start"]]) {
    const counting = Promise.all([count(), count(), count(), order(fault, node)]);
    await counting.finally(() => order(repair, node));
  }
  assert.equal((await cluster.values.get(name)).text, "120");
  const expected = (await Promise.all(adds)).map((id, i) => [id, `${i}`]);
  assert.deepEqual((await all(queue.entries())).map(({ id, message }) => [id, message]), expected);
  mayEnd.open();
  await eventually(async () => (await cluster.queue(name).info()).totals.done === 1);
  assert.deepEqual([held.valid, signals.map((signal) => signal.aborted)], [true, [false]]);
});

await finish();
