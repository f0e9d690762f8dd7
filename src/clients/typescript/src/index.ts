// What the package exports.
/// <reference lib="esnext.disposable" preserve="true" />
export { connect } from "./services/cluster.js";
export { start } from "./managed/start.js";
export { CoterieError, Postpone, Reject, Retry } from "./common/errors.js";

export type * from "./services/admin.js";
export type { Cache, CacheEvent, InvalidateOptions } from "./services/caches.js";
export type { Cluster, ConnectOptions } from "./services/cluster.js";
export type { DataFolder, SharedFolder } from "./services/directories.js";
export type { ErrorCode, Repeat } from "./common/errors.js";
export type { Failure, FailureCause } from "./common/failure.js";
export type { Feed } from "./transport/feed.js";
export type { Hold } from "./services/hold.js";
export type { SessionOptions } from "./session/identity.js";
export type { InstanceInfo } from "./services/instance-list.js";
export type * from "./services/instance.js";
export type * from "./services/job-types.js";
export type * from "./services/jobs.js";
export type * from "./services/journal-types.js";
export type * from "./services/journals.js";
export type * from "./services/loading-cache.js";
export type { LocalJob, Schedule } from "./services/local-job.js";
export type * from "./services/lock-types.js";
export type * from "./services/locks.js";
export type { LogLevel } from "./managed/attachment.js";
export type { NodeSettings } from "./managed/settings.js";
export type { StartOptions } from "./managed/start.js";
export type * from "./services/members.js";
export type * from "./services/messages.js";
export type { Middleware } from "./services/middleware.js";
export type * from "./services/queue-types.js";
export type * from "./services/queues.js";
export type * from "./services/transaction-types.js";
export type * from "./common/types.js";
export type * from "./services/values.js";
export type { WorkContext, Worker, WorkerOptions } from "./services/worker.js";
export type { WorkSource } from "./common/work-loop.js";
