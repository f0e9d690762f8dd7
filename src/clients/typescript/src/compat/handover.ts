// Moves a queue worker or job runner from its work stream to a session, once sessions are
// supported. Running handlers finish on the stream, while the session fills the free slots.
import { ignore } from "../common/errors.js";
import { Scope, within, type Signal } from "../common/waiting.js";
import type { Report, WorkLoop } from "../common/work-loop.js";

export class Handover implements WorkLoop {
  readonly #shift: WorkLoop;
  readonly #fallback: Signal;
  readonly #register: (signal: Signal) => Promise<WorkLoop>;
  readonly #report: Report;
  readonly #finished = new Scope();
  #successor: WorkLoop | undefined;

  /** `shift` must finish by itself when `fallback` aborts. */
  constructor(
    shift: WorkLoop,
    fallback: Signal,
    register: (signal: Signal) => Promise<WorkLoop>,
    report: Report,
  ) {
    this.#shift = shift;
    this.#fallback = fallback;
    this.#register = register;
    this.#report = report;
  }

  async run(): Promise<void> {
    const streaming = this.#shift.run();
    await within(streaming, Infinity, this.#fallback).catch(ignore);
    if (!this.#fallback.aborted) return streaming;
    const drained = streaming.catch(this.#report);
    try {
      this.#successor = await this.#register(this.#finished);
      if (this.#finished.aborted) this.#successor.finish();
      await this.#successor.run();
    } catch (error) {
      if (error !== this.#finished.reason) throw error;
    } finally {
      await drained;
    }
  }

  finish(): void {
    this.#finished.abort();
    this.#shift.finish();
    this.#successor?.finish();
  }

  stopAll(why: Error): void {
    this.#shift.stopAll(why);
    this.#successor?.stopAll(why);
  }
}
