// A node that stops gracefully.
import assert from "node:assert/strict";

import { aborted, finish, open, order, test, world } from "./harness.js";

await test("a hold is told to end while it is still valid", async (use) => {
  const held = use(await use(await open(world.one.s.data)).lock("last"));
  await order("SIGTERM", "s");
  assert.equal((await aborted(held.ending)).code, "closed");
  assert(held.valid);
});

await finish();
