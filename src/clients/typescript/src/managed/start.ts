// `start`: a client that keeps its own node running.
import { inCurrentContext } from "../common/context.js";
import { CoterieError, ignore, messageOf } from "../common/errors.js";
import { checkInteger, rejectUnknown } from "../common/options.js";
import { backoffMs, now, pause, Scope } from "../common/waiting.js";
import { FailureStreak, type BackgroundErrors } from "../transport/background-errors.js";
import {
  CONNECT, connectWith, splitAddresses, type Cluster, type ConnectOptions,
} from "../services/cluster.js";
import { rewindCursors } from "../services/cursor.js";
import { Attachment, type Command, type LogLevel } from "./attachment.js";
import { closeOnExit } from "./exit.js";
import { externalNode } from "./program.js";
import { requestOf, type NodeSettings } from "./settings.js";

/** A command that has run for this long resets the backoff. */
const STABLE_MS = 10_000;

export interface StartOptions extends NodeSettings {
  /**
   * The options of `connect`. Its `addresses` are fallbacks after the managed node, and
   * `COTERIE_API` is ignored. `instance` defaults to `COTERIE_INSTANCE`, and then to the node's
   * name. `signal` cancels `start`.
   */
  client?: ConnectOptions | undefined;
  /**
   * Receives the node's log. Each line goes to one of the processes that share the node. By
   * default, warnings and errors are written to standard error.
   */
  onLog?: ((level: LogLevel, message: string) => void) | undefined;
  /** How long to wait for the node to start. Defaults to 60 seconds. */
  startTimeoutMs?: number | undefined;
}

function logToStderr(level: LogLevel, message: string): void {
  if (level === "warn" || level === "error") console.error(`coterie: ${level}: ${message}`);
}

function loggerOf(onLog = logToStderr): Command["log"] {
  return inCurrentContext((level, message) => {
    try {
      onLog(level, message);
    } catch (error) {
      process.emitWarning(messageOf(error), "CoterieListener");
    }
  });
}

/** Runs the command again whenever it dies. The command in turn restarts the node. */
class Supervisor {
  readonly #command: Command;
  readonly #closed = new Scope();
  #attachment: Attachment;

  constructor(command: Command, attachment: Attachment) {
    this.#command = command;
    this.#attachment = attachment;
  }

  async run(errors: BackgroundErrors): Promise<void> {
    const streak = new FailureStreak(errors);
    for (let failures = 0; ; ) {
      const readyAt = now();
      const reason = await this.#attachment.exited;
      if (this.#closed.aborted) return;
      if (this.#attachment.refusal) {
        errors.reportFinal(reason, `the managed node has failed: ${reason.message}`, "Coterie");
        return;
      }
      this.#command.log("warn", `${reason.message}, so it is being restarted`);
      if (now() - readyAt >= STABLE_MS) {
        failures = 0;
        streak.end();
      }
      for (let failure: CoterieError | undefined = reason; failure; ++failures) {
        streak.add(failure);
        await pause(backoffMs(failures), this.#closed, { background: true });
        failure = await this.#reattach();
      }
    }
  }

  close(): Promise<void> {
    this.#closed.abort();
    return this.#attachment.detach();
  }

  /** Returns the error if the attempt fails. */
  async #reattach(): Promise<CoterieError | undefined> {
    try {
      this.#attachment = new Attachment(this.#command);
      await this.#attachment.ready(this.#closed, { background: true });
      return undefined;
    } catch (error) {
      if (error instanceof CoterieError) return error;
      throw error;
    }
  }
}

/**
 * Resolves to a client of the managed node in the directory `data`, and launches that node unless
 * it is running. All processes that use the directory share the node, which is restarted if it
 * crashes and stops after the last of them has gone. For a development node, omit `data`, and set
 * `COTERIE_DEVELOPMENT=1` or `development`.
 *
 * The client ends its session before the process exits, also on `process.exit()`.
 *
 * The program comes from `COTERIE_BIN`, the platform package or the PATH. If it cannot start,
 * this throws a `CoterieError` with the node's message. The code is `bad_argument` for an invalid
 * setting, and `timeout` after `startTimeoutMs`. It does not wait for the other machines.
 *
 * A node runs only on Linux. If `COTERIE_EXTERNAL_NODE` is set, on any system, this ignores the
 * node's settings and is the same as `connect` with that address and the options in `client`.
 */
export async function start(options: StartOptions = {}): Promise<Cluster> {
  if (typeof options !== "object") {
    throw new CoterieError("bad_argument", "start takes its settings as an object, e.g. { data }");
  }
  const { client = {}, onLog, startTimeoutMs: timeoutMs = 60_000, ...settings } = options;
  rejectUnknown("start's client", client, CONNECT);
  checkInteger("startTimeoutMs", timeoutMs, 1);
  const request = requestOf(settings);
  const external = externalNode(process.env);
  if (external) return connectWith({ ...client, addresses: [external] }, process.env);
  const fallbacks = splitAddresses(client.addresses ?? []);
  client.signal?.throwIfAborted();
  // A later run must find the same node, even if the process has changed these in the meantime.
  const [env, cwd] = [{ ...process.env }, process.cwd()];
  const command = { env, cwd, request, timeoutMs, log: loggerOf(onLog) };
  const attachment = new Attachment(command);
  const { data, node, rewind } = await attachment.ready(client.signal);
  const supervisor = new Supervisor(command, attachment);
  const chosen = client.instance ?? (env.COTERIE_INSTANCE?.trim() || undefined);
  const instance = chosen ?? node;
  try {
    const addresses = [data, ...fallbacks];
    return await connectWith({ ...client, addresses, instance }, env, (sessions) => {
      sessions.startup.hasManagedNode = true;
      if (rewind && chosen === undefined) rewindCursors(sessions.transport);
      const forget = closeOnExit(sessions, data);
      sessions.transport.afterClose = () => supervisor.close().finally(forget);
      supervisor.run(sessions.transport.errors).catch(ignore);
    });
  } catch (error) {
    await supervisor.close();
    throw error;
  }
}
