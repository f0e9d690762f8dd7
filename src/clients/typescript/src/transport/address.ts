// A node's address, and how to open a socket to it.
import { realpathSync, statSync } from "node:fs";
import net from "node:net";
import { join, resolve } from "node:path";
import tls from "node:tls";

import { CoterieError, messageOf } from "../common/errors.js";

export interface Credentials {
  token?: string | undefined;
  ca?: string | undefined;
}

export class Address {
  /** The URL or the absolute path, for messages. */
  readonly name: string;
  readonly origin: string;
  /** The path below which a proxy serves the API, without a trailing slash. */
  readonly prefix: string;
  readonly #url: URL | undefined;
  readonly #ca: string | undefined;
  /** It is shared by all connections, because parsing the CA certificates is slow. */
  #secureContext: tls.SecureContext | undefined;

  /** Throws `bad_argument` if the address is invalid. */
  constructor(address: string, ca?: string) {
    this.#url = urlOf(address);
    this.#ca = ca;
    this.origin = this.#url?.origin ?? "http://localhost";
    this.prefix = this.#url?.pathname.replace(/\/+$/, "") ?? "";
    this.name = this.#url ? this.origin + this.prefix : resolve(address);
  }

  get isTcp(): boolean {
    return this.#url !== undefined;
  }

  /** Starts to connect, to `ip` if that is given. Throws if a socket's path does not exist. */
  openSocket(ip?: string): net.Socket {
    if (!this.#url) return net.connect(socketAt(this.name));
    const { protocol, hostname, port } = this.#url;
    const host = hostname.replace(/^\[|\]$/g, "");
    if (protocol === "http:") return net.connect(Number(port || 80), ip ?? host);
    const servername = net.isIP(host) ? undefined : host;
    const secureContext = (this.#secureContext ??= tls.createSecureContext({ ca: this.#ca }));
    return tls.connect({ host: ip ?? host, port: Number(port || 443), servername, secureContext });
  }

  /** Returns the IP address to try after `openSocket` has failed, if there is one. */
  alternativeAfter(error: Error): string | undefined {
    // Node.js 18 tries only a host's first address, and its `autoSelectFamily` leaks sockets.
    const triedOnlyIpv6 = "address" in error && error.address === "::1";
    return triedOnlyIpv6 && this.#url?.hostname === "localhost" ? "127.0.0.1" : undefined;
  }
}

/** Returns the error for a request that was not sent. */
export function unreachable(address: string, cause: unknown, code = "unavailable"): CoterieError {
  // If a host has several addresses, Node.js wraps their errors in one that has no message.
  const { errors } = Object(cause) as { errors?: unknown };
  const causes: unknown[] = Array.isArray(errors) ? errors : [cause];
  const message = `cannot reach ${address}: ${causes.map(messageOf).join(", ")}`;
  return new CoterieError(code, message, { repeat: "safe", cause });
}

/** Returns `undefined` for a path. The error does not quote the address, which may be secret. */
function urlOf(address: string): URL | undefined {
  const isPath = address !== "" && !/:\/\/|^[^/]*:\d+$/.test(address);
  if (isPath) return undefined;
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (url && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname) return url;
  throw new CoterieError(
    "bad_argument",
    "invalid node address: use http://host:port or https://host:port with an optional path " +
      "prefix, or the path of a socket or data directory",
  );
}

/** Links are resolved here, because their paths may be too long for a socket's address. */
export function socketAt(path: string): string {
  return realpathSync.native(statSync(path).isDirectory() ? join(path, "api.sock") : path);
}
