// The interface between a worker and its source of work.

export type Report = (error: unknown) => void;

/** Receives and handles work for as long as one stream or session lasts. */
export interface WorkLoop {
  /** Settles after all handlers have returned. Throws if the stream or session was lost. */
  run(): Promise<void>;
  /** Stops accepting work. */
  finish(): void;
  /** Aborts the signals of the running handlers. */
  stopAll(why: Error): void;
}
