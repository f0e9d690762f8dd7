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
  /** The value of the header `Host`. */
  readonly host: string;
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
    this.host = this.#url?.host ?? "localhost";
    this.prefix = this.#url?.pathname.replace(/\/+$/, "") ?? "";
    this.name = this.#url ? this.#url.origin + this.prefix : resolve(address);
  }

  get isTcp(): boolean {
    return this.#url !== undefined;
  }

  /** Starts to connect. Throws if a socket's path does not exist. */
  openSocket(onread: net.OnReadOpts): net.Socket {
    if (!this.#url) return net.connect({ path: socketAt(this.name), onread });
    const isSecure = this.#url.protocol === "https:";
    const host = this.#url.hostname.replace(/^\[|\]$/g, "");
    const port = Number(this.#url.port || (isSecure ? 443 : 80));
    // localhost often resolves to ::1 first, so try both families even if the default is off.
    const options = { host, port, onread, autoSelectFamily: host === "localhost" || undefined };
    if (!isSecure) return net.connect(options);
    const secureContext = (this.#secureContext ??= tls.createSecureContext({ ca: this.#ca }));
    const servername = net.isIP(host) ? undefined : host;
    return tls.connect({ ...options, servername, secureContext });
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
  const url = URL.parse(address);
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
