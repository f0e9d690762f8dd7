// Loopback ports for test nodes, which stay reserved while a node is down.
import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

import { CoterieError, messageOf } from "./errors.js";

const HOST = "127.0.0.1";
/** These ports lie below the range from which the kernel assigns ports to other programs. */
const FIRST_PORT = 12_000;
const PAIRS = 3_000;
const ATTEMPTS = 100;

/** @internal */
export interface ReservedPort {
  address: string;
  release(): void;
}

async function checkFree(port: number): Promise<void> {
  const tcp = createServer().listen(port, HOST);
  const udp = createSocket("udp4").bind(port, HOST);
  const results = await Promise.allSettled([once(tcp, "listening"), once(udp, "listening")]);
  tcp.close();
  udp.close();
  for (const result of results) if (result.status === "rejected") throw result.reason;
}

/** @internal Reserves an even port. Holding the next port keeps parallel tests from choosing it. */
export async function reservePort(): Promise<ReservedPort> {
  for (let attempt = 1; ; ++attempt) {
    const port = FIRST_PORT + 2 * randomInt(PAIRS);
    const guard = createSocket("udp4").bind(port + 1, HOST).unref();
    try {
      await once(guard, "listening");
      await checkFree(port);
      return { address: `${HOST}:${port}`, release: () => guard.close() };
    } catch (cause) {
      guard.close();
      if (attempt < ATTEMPTS) continue;
      throw new CoterieError("unavailable", `found no free port: ${messageOf(cause)}`, { cause });
    }
  }
}
