// The one way in which the JavaScript tests, also those in tests/frameworks, wait for a condition.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect } from "node:util";

const TIMEOUT_SECONDS = 90;

/** Calls `read` until `accept` approves of its value, and returns that value. */
export async function eventually(read, accept = Boolean) {
  // Some tests replace `Date.now` or `performance.now`.
  for (const end = process.uptime() + TIMEOUT_SECONDS; ; await sleep(20)) {
    const value = await read();
    if (accept(value)) return value;
    if (process.uptime() > end) {
      assert.fail(`after ${TIMEOUT_SECONDS} s, the last value of ${read} was ${inspect(value)}`);
    }
  }
}
