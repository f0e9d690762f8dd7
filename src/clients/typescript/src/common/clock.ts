// The clock that measures a session's validity. Unlike the monotonic clock, it includes suspend.
import { uptime } from "node:os";

import { now } from "./waiting.js";

/** A smaller change between the wall clock and the monotonic clock is treated as jitter. */
const JITTER_MS = 20;

let offsets: { wall: number; boot: number } | undefined;
let suspendedMs = 0;

/**
 * Returns a time in milliseconds that never decreases. Reading the uptime is slow, so it is only
 * read when the wall clock has jumped, to distinguish a suspend from a clock adjustment.
 */
export function leaseTime(): number {
  const time = now();
  const wall = Date.now() - time;
  if (!offsets || Math.abs(wall - offsets.wall) > JITTER_MS) {
    const boot = uptime() * 1_000 - now();
    if (offsets) suspendedMs += Math.max(boot - offsets.boot, 0);
    offsets = { wall, boot };
  }
  return time + suspendedMs;
}
