// What the package exports.
/// <reference lib="esnext.disposable" preserve="true" />
export { connect } from "./cluster.js";
export { CoterieError, Reject, Retry } from "./errors.js";

export type * from "./admin.js";
export type { Cache, CacheEvent, InvalidateOptions } from "./caches.js";
export type { Cluster, ConnectOptions } from "./cluster.js";
export type { DataFolder, SharedFolder } from "./directories.js";
export type { ErrorCode, Repeat } from "./errors.js";
export type { Feed } from "./feed.js";
export type { Hold } from "./hold.js";
export type { SessionOptions } from "./identity.js";
export type * from "./instance.js";
export type * from "./jobs.js";
export type * from "./journals.js";
export type * from "./loading-cache.js";
export type { LocalJob, Schedule } from "./local-job.js";
export type * from "./locks.js";
export type * from "./members.js";
export type * from "./messages.js";
export type * from "./queue-types.js";
export type * from "./queues.js";
export type * from "./types.js";
export type * from "./values.js";
export type { WorkContext, Worker, WorkerOptions } from "./worker.js";
