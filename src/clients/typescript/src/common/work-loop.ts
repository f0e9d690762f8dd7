// The interface between a worker and its source of work.

/** Identifies the work whose handler has failed. Only the fields for its kind of work are set. */
export interface WorkSource {
  queue?: string;
  /** The id of the queue entry. */
  id?: number;
  job?: string;
  /** The attempt of the queue entry or job run. */
  attempt?: number;
  journal?: string;
  consumer?: string;
  channel?: string;
}

export type Report = (error: unknown, source?: WorkSource) => void;

/** Receives and handles work for as long as one stream or session lasts. */
export interface WorkLoop {
  /** The slots that it may fill while it accepts work, and then those of its running handlers. */
  readonly occupied: number;
  /** Settles after all handlers have returned. Throws an error that it has not reported itself. */
  run(): Promise<void>;
  /** Stops accepting work. */
  finish(): void;
  /** Aborts the signals of the running handlers. */
  stopAll(why: Error): void;
}
