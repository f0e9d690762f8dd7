/* The C API, which embeds a node in any language that can call C. See docs/reference/c.md. The C++ headers document the
 * guarantees and errors of each operation.
 *
 * All functions are thread-safe, except those that modify options, a transaction or a job definition. Do not use a
 * handle while it is being freed. No function throws, and callbacks must not throw. Functions that return int return a
 * coterie_code unless documented otherwise.
 *
 * Names and keys are NUL-terminated strings. Values have an explicit size and may contain any bytes, except that the
 * messages of queues and journals must be UTF-8. Arguments are copied, and durations are in milliseconds. A NULL handle
 * or name causes COTERIE_BAD_ARGUMENT, except that freeing NULL does nothing. In both directions, a pointer to an array
 * may be NULL if its count is 0. */
#ifndef COTERIE_COTERIE_H
#define COTERIE_COTERIE_H

#include <stddef.h>
#include <stdint.h>

#include "coterie/version.h"

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* Result codes. Those from 1 to 99 match coterie::errc; see docs/reference/errors.md. Later versions may add codes. */
enum coterie_code {
  COTERIE_OK = 0,
  COTERIE_NO_QUORUM = 1,
  COTERIE_TIMEOUT = 2,
  COTERIE_LOCK_LOST = 3,
  COTERIE_NOT_OWNER = 4,
  COTERIE_LIMIT = 5,
  COTERIE_BAD_NAME = 6,
  COTERIE_BAD_CRON = 7,
  COTERIE_NO_RUNNER = 8,
  COTERIE_PASSIVE = 9,
  COTERIE_RETENTION_GAP = 10,
  COTERIE_CLOSED = 11,
  COTERIE_INDETERMINATE = 12,
  COTERIE_IN_CALLBACK = 13,
  COTERIE_EXISTS = 14,
  COTERIE_NO_SHARED_HOME = 15,
  COTERIE_NOT_FOUND = 16,
  COTERIE_HELD = 17,
  COTERIE_BAD_ARGUMENT = 18,
  COTERIE_UNAVAILABLE = 19,
  COTERIE_CANCELLED = 100,
  COTERIE_FAILED = 101 /* Any other failure, such as running out of memory or threads. */
};

/* Returns the message of the last error code that a function returned on this thread. The string is valid until the
 * next error on this thread. */
const char* coterie_why(void);
/* Returns the name of a coterie_code as a static string, such as "ok" or "no_quorum", or "unknown". */
const char* coterie_code_name(int code);
/* Returns the version of the loaded library as a static string, such as "2.0.0". */
const char* coterie_version(void);

/* One element of a call's result, or one event for a callback. Each function documents what the members mean. `name`
 * and `value` are both NUL-terminated. The layout of this struct never changes. */
typedef struct coterie_item {
  const char* name;
  const char* value;
  size_t size; /* The size of `value` in bytes, without the terminating NUL. */
  uint64_t number;
  uint64_t more;
} coterie_item;

/* Opaque handles. The caller frees each of them, except coterie_stop, which is a borrowed stop token. */
typedef struct coterie_options coterie_options;
typedef struct coterie_node coterie_node;
typedef struct coterie_call coterie_call;
typedef struct coterie_lease coterie_lease;
typedef struct coterie_subscription coterie_subscription;
typedef struct coterie_stop coterie_stop;
typedef struct coterie_txn coterie_txn;
typedef struct coterie_kv_pages coterie_kv_pages;
typedef struct coterie_job coterie_job;
typedef struct coterie_index_feed coterie_index_feed;

/* ---- Asynchronous calls
 *
 * An operation that needs other nodes returns a coterie_call without blocking. Its result consists of a code, a number
 * and a list of items. If memory runs out, the call is NULL, and waiting for it returns COTERIE_FAILED. */

/* Blocks until the call completes and returns its code. May be used inside a callback. */
int coterie_call_wait(coterie_call*);
/* Registers `f` to run once on the node's callback thread when the call completes. If the node is already closed, `f`
 * runs inside this function. The call may be freed inside `f` or earlier. Returns COTERIE_EXISTS if the call already
 * has a callback. */
int coterie_call_then(coterie_call*, void (*f)(void* user, coterie_call*), void* user);
/* Completes the call with COTERIE_CANCELLED, unless it has already completed. A cancelled write may still be
 * applied. */
void coterie_call_cancel(coterie_call*);
/* Frees the handle without cancelling the call. A lock that the call acquires is released, unless it was taken with
 * coterie_call_take_lease(). */
void coterie_call_free(coterie_call*);
/* Returns the call's result number, or 0 unless the call has completed with COTERIE_OK. */
uint64_t coterie_call_number(coterie_call*);
/* Returns the number of result items, or 0 unless the call has completed with COTERIE_OK. */
size_t coterie_call_count(coterie_call*);
/* Returns the result item at `index`, or NULL if there is none. The item is valid until the call is freed. */
const coterie_item* coterie_call_item(coterie_call*, size_t index);

/* ---- Nodes */

/* Creates node options with default values. Returns NULL if memory runs out. */
coterie_options* coterie_options_new(void);
/* Frees the options. A node that was started with them is not affected. */
void coterie_options_free(coterie_options*);
/* Replaces the value of a setting, named as in the configuration file; `coterie config --sample` lists them. `text` is
 * written as in an environment variable: "5", "true", "1m30s", "a,b" or "zone=a,rack=1". The setting `key-data` takes
 * the contents of a key file. Returns COTERIE_BAD_ARGUMENT, and changes nothing, if the name is unknown, the value is
 * invalid, or the setting applies only to the CLI (`log`, `log-format` and `job-concurrency`). */
int coterie_options_set(coterie_options*, const char* name, const char* text);
/* Applies the process's COTERIE_NODE_... environment variables, which replace the values that were set before. Returns
 * COTERIE_BAD_ARGUMENT, and changes nothing, if a value is invalid or a name is misspelled. */
int coterie_options_read_environment(coterie_options*);
/* Passes the node's log lines of all severities to `f`, one at a time, on a dedicated thread. A line is valid until `f`
 * returns. It starts with "debug", "info", "warn" or "error", padded with spaces to six characters. */
int coterie_options_on_log(coterie_options*, void (*f)(void* user, const char* line), void* user);
/* Sets a string option, named as for `coterie run` (`data`, `bind`, `seeds`, ...). For a list, each call appends one
 * element. `tag` takes KEY=VALUE. Returns COTERIE_BAD_ARGUMENT if the option is unknown or is not a string. */
int coterie_options_text(coterie_options*, const char* name, const char* text);
/* Sets an option that is a number, a duration in milliseconds, or a boolean (0 or 1). */
int coterie_options_number(coterie_options*, const char* name, int64_t number);
/* Declares a plugin, like the option `plugin`, and appends a digest of the file `artifact` to its version. See
 * plugin_version() in coterie/files.hpp. */
int coterie_options_plugin(coterie_options*, const char* name, const char* version, const char* artifact);

/* Starts a node and stores its handle in `*node`, or NULL on failure. By default, the node logs warnings and errors
 * to standard error. Callbacks run with the signal mask that the calling thread has now, except that they never block
 * a synchronous signal such as SIGSEGV. Block the signals that you wait for before this call. */
int coterie_node_start(const coterie_options*, coterie_node** node);
/* Stops the node gracefully without freeing it, and aborts any step that exceeds `timeout`; see node::stop() in
 * coterie/node.hpp. Other threads may keep using the node, and their calls fail with COTERIE_CLOSED. No listener is
 * called after this function has returned. Inside a callback, it does nothing and returns COTERIE_IN_CALLBACK. */
int coterie_node_stop(coterie_node*, int64_t timeout);
/* Permanently removes the node from the cluster, and then stops it without freeing it. Blocks for up to `timeout` until
 * the removal is committed. After COTERIE_NO_QUORUM, COTERIE_TIMEOUT or COTERIE_UNAVAILABLE (it is the last member),
 * the node keeps running. After COTERIE_INDETERMINATE, the removal may still take effect. Inside a callback, it does
 * nothing and returns COTERIE_IN_CALLBACK. */
int coterie_node_leave(coterie_node*, int64_t timeout);
/* Stops the node with a timeout of 5 s unless it has already stopped, and frees it. Pending calls complete with
 * COTERIE_CLOSED. Calls, leases and subscriptions must still be freed, before or after the node is closed. A callback
 * that outlasts the close may use the node until it returns, and its calls fail with COTERIE_CLOSED. Inside a callback,
 * this function does nothing and returns COTERIE_IN_CALLBACK. */
int coterie_node_close(coterie_node*);
/* Completes with the result number 1 when the node is ready, which means that it is active, can reach a quorum and has
 * caught up with the replicated log. The number is 0 if `timeout` elapses or the node ends first. */
coterie_call* coterie_node_wait_ready(coterie_node*, int64_t timeout);
/* Activates a passive node so that it takes work again. */
coterie_call* coterie_node_activate(coterie_node*, int64_t timeout);
/* Makes the node passive, after giving work in progress `drain` milliseconds to finish. This does not last: the node is
 * active again after its next start, which suits a graceful shutdown. */
coterie_call* coterie_node_passivate(coterie_node*, int64_t drain);
/* Makes the node passive in the same way, and keeps it passive across restarts, until it is activated. */
coterie_call* coterie_node_passivate_until_activated(coterie_node*, int64_t drain);
/* Returns 1 if the application should accept user requests, and 0 while the node is passive or has ended; see
 * node::accepting_requests() in coterie/node.hpp. A passive node does not refuse writes itself. Never blocks. */
int coterie_node_accepting_requests(coterie_node*);
/* Backs up the cluster's replicated state to the new file `path`; see node::save_snapshot() in coterie/node.hpp. If
 * `stale` is 1, it saves this node's replica, which needs no quorum but may lack recent writes. The result number is
 * the index of the last log entry in the snapshot. In the only item, `name` is the cluster's name, `value` is its id,
 * and `number` is the size of the file. Fails with COTERIE_EXISTS if the file exists. */
coterie_call* coterie_node_save_snapshot(coterie_node*, const char* path, int stale);
/* Lists the cluster's members. In each item, `name` is the node's name, `value` is its state (such as "alive"), and
 * `number` is 1 for the leader. coterie_call_member() returns the details. Needs no quorum. */
coterie_call* coterie_node_members(coterie_node*);

/* The data directory, the shared directory, and their subdirectories for the application's files. See
 * docs/how-to/shared-files-and-plugins.md. */
enum coterie_directory {
  COTERIE_DATA_DIRECTORY = 0,
  COTERIE_LOCAL_LOGS = 1,
  COTERIE_LOCAL_TMP = 2,
  COTERIE_LOCAL_CACHES = 3,
  COTERIE_SHARED_HOME = 100,
  COTERIE_SHARED_DATA = 101,
  COTERIE_SHARED_CACHES = 102,
  COTERIE_SHARED_EXPORTS = 103,
  COTERIE_SHARED_IMPORTS = 104,
  COTERIE_SHARED_PLUGINS = 105
};
/* Stores the absolute path of a coterie_directory in `*path`, or NULL on failure. The string is valid until the node is
 * closed. A subdirectory is created if necessary, which can block for up to 5 s in the shared directory. Returns
 * COTERIE_NO_SHARED_HOME if the node has no shared directory, and COTERIE_NOT_FOUND if it has no data directory. */
int coterie_node_directory(coterie_node*, int directory, const char** path);

/* ---- Callbacks */

/* Receives events in order on the node's callback thread. The item is valid until the listener returns. */
typedef void (*coterie_listener)(void* user, const coterie_item*);
/* Cancels and frees the subscription. Blocks until a callback that is running on another thread has returned. */
void coterie_subscription_free(coterie_subscription*);
/* Returns 1 if the work has been asked to stop, and otherwise 0. Waits up to `wait` milliseconds for a stop request; 0
 * checks without blocking. A token that was passed to a callback is valid until that callback returns. */
int coterie_stop_requested(const coterie_stop*, int64_t wait);

/* ---- The node's state */

/* The states of coterie::node_state in coterie/node.hpp. Later versions may add states, but no final ones. */
enum coterie_lifecycle {
  COTERIE_NODE_STARTING = 0,
  COTERIE_NODE_FORMING = 1, /* The initial members have not formed the cluster yet. */
  COTERIE_NODE_JOINING = 2, /* The node is waiting for a session, at its start or after a partition. */
  COTERIE_NODE_ACTIVE = 3,
  COTERIE_NODE_STOPPING = 4,
  COTERIE_NODE_LEAVING = 5,
  COTERIE_NODE_STOPPED = 6, /* This state and the next two are final: close the node. */
  COTERIE_NODE_LEFT = 7,
  COTERIE_NODE_FAILED = 8, /* The node had a disk failure or an internal error, or was rejected or removed. */
  COTERIE_NODE_PASSIVE = 9,
  COTERIE_NODE_ACTIVATING = 10,
  COTERIE_NODE_PASSIVATING = 11
};
/* Returns the node's state as a coterie_lifecycle, or COTERIE_NODE_STOPPED for NULL. Never blocks. */
int coterie_node_state(coterie_node*);
/* Returns the name of a coterie_lifecycle as a static string, such as "active". */
const char* coterie_node_state_name(int state);
/* Returns a message that explains why the node has ended and what to do, or an empty string while it is running. The
 * string is valid until the node is closed. Never blocks. */
const char* coterie_node_end_reason(coterie_node*);
/* Calls `f` on the node's callback thread with the current state, and then with every change, in order. It may miss the
 * changes that coterie_node_stop() or coterie_node_close() causes, and is never called after they have returned. It
 * does report a node that has ended by itself, even before this call. */
int coterie_node_watch_state(coterie_node*, void (*f)(void* user, int state), void* user, coterie_subscription**);

/* ---- Membership
 *
 * docs/services/membership.md describes the states, roles and events. Later versions may add values. A graceful stop
 * and a crash both cause COTERIE_MEMBER_FAILED, usually after an update to the state stopping or suspect, and only a
 * leave or a removal causes COTERIE_MEMBER_LEFT. Identify members by `id`, because a new member can reuse a name. */

enum coterie_member_state {
  COTERIE_STATE_UNKNOWN = 0,
  COTERIE_STATE_ALIVE = 1,
  COTERIE_STATE_SUSPECT = 2,
  COTERIE_STATE_STOPPING = 3,
  COTERIE_STATE_UNREACHABLE = 4,
  COTERIE_STATE_FAILED = 5,
  COTERIE_STATE_LEFT = 6
};
enum coterie_member_role {
  COTERIE_ROLE_NONE = 0, /* This node has no replicated log. */
  COTERIE_ROLE_VOTER = 1,
  COTERIE_ROLE_STANDBY = 2,
  COTERIE_ROLE_OBSERVER = 3
};
enum coterie_member_event {
  COTERIE_MEMBER_SNAPSHOT = 0,
  COTERIE_MEMBER_JOINED = 1,
  COTERIE_MEMBER_LEFT = 2,
  COTERIE_MEMBER_FAILED = 3,
  COTERIE_MEMBER_RECOVERED = 4,
  COTERIE_MEMBER_TAGS_CHANGED = 5,
  COTERIE_MEMBER_UPDATED = 6,
  COTERIE_MEMBER_LEADER_ELECTED = 7,
  COTERIE_MEMBER_LEADER_LOST = 8
};
/* A cluster member, as seen from this node. Later versions may append fields. */
typedef struct coterie_member {
  const char* name;
  const char* id;      /* The node id, as 32 hexadecimal digits. */
  const char* address; /* HOST:PORT */
  const char* version;
  int state; /* A coterie_member_state. */
  int role;  /* A coterie_member_role. */
  int is_leader;
  int is_self;
  int is_passive;
  const coterie_item* tags; /* Each has a `name` and a `value`. They are sorted by name. */
  size_t tag_count;
} coterie_member;
/* Returns the member of the item at `index` of a successful coterie_node_members(), and otherwise NULL. It is valid
 * until the call is freed. */
const coterie_member* coterie_call_member(coterie_call*, size_t index);
/* Receives a coterie_member_event on the node's callback thread. A snapshot has all members that have not left, and
 * replaces everything that earlier events have reported. Any other event has the one member that changed. The members
 * are valid until the listener returns. */
typedef void (*coterie_member_listener)(void* user, int event, const coterie_member* const* members, size_t count);
/* Calls the listener with a snapshot and then with every change, in order and without a gap. If the listener falls
 * 1,024 events behind, a new snapshot replaces them. Needs no quorum. */
int coterie_node_watch_members(coterie_node*, coterie_member_listener, void* user, coterie_subscription**);

/* ---- Key-value store
 *
 * In each item, `name` is the key, `value` is its value and `number` is its revision. A `ttl` of 0 means no expiry. */

/* Reads a key. The result has one item, or none if the key does not exist. */
coterie_call* coterie_kv_get(coterie_node*, const char* key);
/* Lists the keys that start with `prefix` as they were at one revision, one item each. The result number is that
 * revision, at which you can start a watch. The whole result is held in memory, so read a long list in pages. */
coterie_call* coterie_kv_list(coterie_node*, const char* prefix);
/* These read like coterie_kv_get() and coterie_kv_list(), but from this node's replica, which needs no quorum and may
 * be out of date. They fail with COTERIE_UNAVAILABLE if it may be older than `max_age`. A negative `max_age` accepts
 * any age, and the result may then have keys that have expired. */
coterie_call* coterie_kv_stale_get(coterie_node*, const char* key, int64_t max_age);
coterie_call* coterie_kv_stale_list(coterie_node*, const char* prefix, int64_t max_age);
/* Returns an upper bound on the age of a successful stale read: it includes every change that was committed earlier
 * than that before the read. Returns -1 if the node has not reached a quorum since it started, and for other calls. */
int64_t coterie_call_age(coterie_call*);
/* Creates a listing of the keys that start with `prefix`, and stores its handle in `*pages`, or NULL on failure. Each
 * page has up to `size` keys (1 to 1,000) or about 8 MiB. All pages show the store as it was when the first one was
 * read. Never blocks. */
int coterie_kv_pages_new(coterie_node*, const char* prefix, size_t size, coterie_kv_pages** pages);
/* Reads the next page, with a result like that of coterie_kv_list(). It has no items at the end of the listing. Fails
 * with COTERIE_RETENTION_GAP if more than a minute has passed since the previous page, with COTERIE_LIMIT if 32
 * listings are open on this node, and with COTERIE_HELD if the call for the previous page has not completed. */
coterie_call* coterie_kv_pages_next(coterie_kv_pages*);
/* Frees the listing, before or after the node is closed. Its calls and their items are not affected. */
void coterie_kv_pages_free(coterie_kv_pages*);
/* Sets a key's value and TTL. The result number is the new revision. */
coterie_call* coterie_kv_put(coterie_node*, const char* key, const void* value, size_t size, int64_t ttl);
/* Sets a key only if it has the given revision; 0 requires that it does not exist. The result number is the new
 * revision, or 0 on a revision mismatch. */
coterie_call* coterie_kv_put_if(coterie_node*, const char* key, uint64_t revision, const void* value, size_t size,
                                int64_t ttl);
/* Deletes a key. The result number is 1 if the key existed, and otherwise 0. */
coterie_call* coterie_kv_remove(coterie_node*, const char* key);
/* Resets a key's TTL. The result number is 1 if the key exists, and otherwise 0. */
coterie_call* coterie_kv_touch(coterie_node*, const char* key, int64_t ttl);
/* Atomically adds `amount` to a counter. The result number is the new value; cast it to int64_t. `ttl` applies only if
 * this call creates the key. */
coterie_call* coterie_kv_add(coterie_node*, const char* key, int64_t amount, int64_t ttl);

/* Pass this as `after` to receive only future changes or entries. */
#define COTERIE_FROM_NOW UINT64_MAX
/* The type of a watch event. COTERIE_ENDED means that the key expired, and COTERIE_MISSED means that events were
 * lost. */
enum coterie_change { COTERIE_PUT = 0, COTERIE_REMOVED = 1, COTERIE_ENDED = 2, COTERIE_MISSED = 3 };
/* Calls the listener for each change to a key with `prefix` after the revision `after`. The item's `more` is a
 * coterie_change. No events follow COTERIE_MISSED: list the keys again and start a new watch. */
int coterie_kv_watch(coterie_node*, const char* prefix, uint64_t after, coterie_listener, void* user,
                     coterie_subscription**);

/* ---- Transactions
 *
 * A transaction applies up to 1,000 conditions and operations on keys, queues and journals atomically. If a function
 * fails to add one of them, coterie_kv_commit() fails with the same code and changes nothing, so it is enough to check
 * the commit. See docs/services/transactions.md. */

/* Creates an empty transaction. Returns NULL if memory runs out. */
coterie_txn* coterie_txn_new(void);
/* Frees the transaction. A commit in progress is not affected. */
void coterie_txn_free(coterie_txn*);
/* Adds the condition that the key has this revision; 0 requires that it does not exist. */
int coterie_txn_if_revision(coterie_txn*, const char* key, uint64_t revision);
/* Adds the condition that the key exists, whatever its revision. */
int coterie_txn_if_exists(coterie_txn*, const char* key);
/* Makes the commit fail with COTERIE_LOCK_LOST unless `lock` is still held with the fencing token `fence`. A
 * transaction can depend on only one lock, so a second call returns COTERIE_EXISTS. */
int coterie_txn_fence(coterie_txn*, const char* lock, uint64_t fence);
/* Each of these adds the operation of the coterie_kv_ function with the same name. */
int coterie_txn_put(coterie_txn*, const char* key, const void* value, size_t size, int64_t ttl);
int coterie_txn_add(coterie_txn*, const char* key, int64_t amount, int64_t ttl);
int coterie_txn_touch(coterie_txn*, const char* key, int64_t ttl);
int coterie_txn_remove(coterie_txn*, const char* key);
/* Adds an operation that deletes all keys that start with `prefix`, up to 10,000 per transaction. */
int coterie_txn_remove_all(coterie_txn*, const char* prefix);
/* Adds a queue entry, like coterie_queue_add(). If the idempotency key `key` is in use, the commit changes nothing and
 * fails with COTERIE_EXISTS. If `skip_if_duplicate` is 1, it skips only this entry, and returns the earlier id. */
int coterie_txn_add_to_queue(coterie_txn*, const char* queue, const char* type, const char* message, size_t size,
                             const char* key, const char* group, int64_t delay, int skip_if_duplicate);
/* Appends a journal entry, like coterie_journal_append(). To make a retry safe, add a condition on a revision. */
int coterie_txn_append_to_journal(coterie_txn*, const char* journal, const char* type, const char* message,
                                  size_t size);
/* Makes the commit fail with COTERIE_LOCK_LOST if the delivery is no longer current, because its entry was completed,
 * cancelled or requeued, or has timed out. `id` and `fence` are those that the queue handler received. The commit fails
 * with COTERIE_BAD_ARGUMENT if the transaction refers to more than one delivery. */
int coterie_txn_if_current(coterie_txn*, const char* queue, uint64_t id, uint64_t fence);
/* Completes the entry under the condition of coterie_txn_if_current(), so only one such transaction is applied however
 * often the entry is delivered. After the commit, the handler's own outcome is ignored. `result` holds up to 64 KiB,
 * and may be empty. */
int coterie_txn_complete(coterie_txn*, const char* queue, uint64_t id, uint64_t fence, const void* result, size_t size);
/* Commits a copy of the transaction. The result number is 1 if it was applied, and 0 if a condition on a key was not
 * met. If it was applied, the `number` of the first item is the store's revision. The further items have the ids of the
 * new entries in `number`: first those of queues and then those of journals, each in the transaction's order. */
coterie_call* coterie_kv_commit(coterie_node*, const coterie_txn*);

/* ---- Locks and leader election */

/* Acquires a lock. The result number is the fencing token. Fails with COTERIE_HELD if the lock is not acquired within
 * `wait`. A negative `wait` means no timeout. */
coterie_call* coterie_lock(coterie_node*, const char* name, int64_t wait);
/* Transfers the lock from a completed coterie_lock() call to the caller. Returns NULL if the call holds no lock. */
coterie_lease* coterie_call_take_lease(coterie_call*);
/* Returns the fencing token, which increases with each new owner of the lock. */
uint64_t coterie_lease_fence(const coterie_lease*);
/* Returns how many milliseconds the lease stays valid without another renewal, or 0 if the lock is lost. */
int64_t coterie_lease_left(const coterie_lease*);
/* Returns a stop token that is triggered when the lock is lost, with the guarantees of cluster_mutex::lost() in
 * coterie/locks.hpp. The token is valid until the lease is freed. */
const coterie_stop* coterie_lease_lost(const coterie_lease*);
/* Releases the lock and frees the lease, without blocking. */
void coterie_lease_free(coterie_lease*);

/* Campaigns in the named election. Whenever this node is the leader, `f` runs on a dedicated thread. It must return
 * when its stop token is triggered. */
int coterie_campaign(coterie_node*, const char* name, void (*f)(void* user, uint64_t fence, const coterie_stop*),
                     void* user, coterie_subscription**);
/* Looks up an election's leader or a lock's owner. The result has no item if there is none. Otherwise, the item's
 * `name` is the node, `value` is the label and `number` is the fencing token. */
coterie_call* coterie_leader(coterie_node*, const char* name);

/* ---- Queues and journals
 *
 * In each item, `name` is the entry's type, `value` is its message and `number` is its id. A journal's ids are opaque
 * 64-bit numbers that increase, but not necessarily by 1. */

/* Adds an entry that becomes ready after `delay`. The idempotency key `key` and the ordering group `group` may be NULL.
 * The result number is the entry's id. */
coterie_call* coterie_queue_add(coterie_node*, const char* queue, const char* type, const char* message, size_t size,
                                const char* key, const char* group, int64_t delay);
/* The outcomes that a queue handler can return. */
enum coterie_work {
  COTERIE_DONE = 0,  /* The entry is complete and leaves the queue. */
  COTERIE_RETRY = 1, /* Retry after the backoff; dead-letter after the last attempt. */
  COTERIE_REJECT = 2 /* Dead-letter the entry now. */
};
/* Starts a worker that calls `f` for up to `concurrency` entries in parallel, each on its own thread. The item's `more`
 * is the fencing token. `f` returns a coterie_work and may write an error message to `why`, which holds 1,000 bytes
 * including the terminating NUL. */
int coterie_queue_work(coterie_node*, const char* queue, uint32_t concurrency,
                       int (*f)(void* user, const coterie_item*, const coterie_stop*, char* why), void* user,
                       coterie_subscription**);
/* One delivery of a queue entry. It is valid until the handler returns. Later versions may append members. */
typedef struct coterie_delivery {
  const char* queue;
  uint64_t id;
  uint64_t fence;   /* The fencing token, which increases with every delivery from this queue. */
  uint64_t attempt; /* 1 at first. It increases with each failed attempt, but not when a worker stops or is lost. */
  int64_t created;  /* The time at which the entry was added, as a Unix time in milliseconds. */
  const char* type;
  const char* message; /* It is NUL-terminated. */
  size_t size;         /* The size of `message` in bytes, without the terminating NUL. */
  const char* key;     /* The idempotency key, or an empty string. */
  const char* group;   /* The ordering group, or an empty string. */
  const char* error;   /* The error message of the previous attempt, or an empty string. */
} coterie_delivery;
/* Starts a worker like coterie_queue_work(), whose handler receives the details of each delivery. */
int coterie_queue_work_deliveries(coterie_node*, const char* queue, uint32_t concurrency,
                                  int (*f)(void* user, const coterie_delivery*, const coterie_stop*, char* why),
                                  void* user, coterie_subscription**);
/* Changes options of a queue for all nodes, and creates the queue if necessary. Each item has an option's `name` and
 * its `number`: attempts, backoff, max_backoff, dedup_window, max_entries, max_bytes, warn_length or warn_age. See
 * docs/reference/queues.md. Other options keep their values, but max_backoff rises to the backoff. Simultaneous changes
 * can overwrite each other. Fails with COTERIE_BAD_ARGUMENT, and changes nothing, if a name or value is invalid. */
coterie_call* coterie_queue_set_options(coterie_node*, const char* queue, const coterie_item* options, size_t count);
/* Reads a queue's options, one item each, with `name` and `number`. A queue that does not exist has the defaults. */
coterie_call* coterie_queue_get_options(coterie_node*, const char* queue);

/* Appends an entry to a journal. The idempotency key `key` may be NULL. The result number is the entry's id. */
coterie_call* coterie_journal_append(coterie_node*, const char* journal, const char* type, const char* message,
                                     size_t size, const char* key);
/* Calls the listener for each existing and future entry after the id `after`; 0 starts at the oldest entry. If entries
 * have expired or were lost in a restore, it calls `on_gap`, which must not be NULL, at once and in order with the
 * entries. It then continues after `position`, which you can store and pass as `after` like the id of an entry. */
int coterie_journal_follow(coterie_node*, const char* journal, uint64_t after, coterie_listener,
                           void (*on_gap)(void* user, uint64_t position), void* user, coterie_subscription**);
/* Sets how long all nodes retain the journal's entries, from 1 s to 10 years. The default is 48 hours. */
coterie_call* coterie_journal_set_retention(coterie_node*, const char* journal, int64_t retention);

/* A journal entry. `type` and `message` are NUL-terminated. The layout of this struct never changes. */
typedef struct coterie_entry {
  uint64_t id;
  int64_t created; /* The time of the append by the cluster's clock, as a Unix time in milliseconds. */
  const char* type;
  const char* message;
  size_t size; /* The size of `message` in bytes, without the terminating NUL. */
} coterie_entry;
/* The result of coterie_journal_read(). Later versions may append members. */
typedef struct coterie_page {
  const coterie_entry* entries;
  size_t count;
  uint64_t next;   /* Pass this as `after` to read the next page. */
  uint64_t behind; /* The number of entries that followed this page when it was read. */
  int gap;         /* 1 if entries after `after` have expired or were lost in a restore, even if `count` is 0. */
} coterie_page;
/* Reads up to `max` entries (1 to 10,000) and up to 8 MiB after the id `after`; 0 starts at the oldest entry. It reads
 * this node's replica, so it needs no quorum and can lag. coterie_call_page() returns the result. */
coterie_call* coterie_journal_read(coterie_node*, const char* journal, uint64_t after, size_t max);
/* Returns the page of a successful coterie_journal_read(), and otherwise NULL. It is valid until the call is freed. */
const coterie_page* coterie_call_page(coterie_call*);
/* Completes with the result number 1 once this node can read every entry that any node appended before this call, or
 * with 0 if `timeout` elapses first. Needs a quorum. */
coterie_call* coterie_journal_wait_visible(coterie_node*, const char* journal, int64_t timeout);

/* ---- Index feeds
 *
 * A feed keeps the application's local index up to date with a journal. See docs/services/journals.md. */

/* The callbacks and options of a feed. The layout of this struct never changes.
 *
 * The callbacks run one at a time on the feed's own thread, and may block. Each returns 0 on success. Otherwise, it may
 * write an error message to `why`, which holds 1,000 bytes including the terminating NUL. The feed then logs the
 * message, backs off, and resumes at what `position` reports. After three consecutive failures, or if `position` or
 * `add` has not returned for 2 minutes, the node reports the health condition `index_failing`. */
typedef struct coterie_index {
  /* Stores the position that was saved with the index in `*position`, or 0 if there is no index. */
  int (*position)(void* user, uint64_t* position, char* why);
  /* Adds one or more entries to the index, and atomically saves the id of the last one as the position. An entry may be
   * delivered more than once. The entries are valid until the callback returns. */
  int (*add)(void* user, const coterie_entry* entries, size_t count, char* why);
  /* Replaces the index with one that is built from the application's own data, and atomically saves `position` with it.
   * To replay the retained entries instead, it clears the index and saves 0. The feed calls it if there is no index, if
   * entries have expired before they were added, and after a restore or a change of the cluster. `position` can be 0
   * if the journal has had no entry yet; save it like any other. */
  int (*rebuild)(void* user, uint64_t position, const coterie_stop*, char* why);
  size_t batch;        /* The maximum `count`, up to 10,000. 0 means 100. */
  int64_t backoff;     /* The delay after an error, which doubles with each consecutive one. 0 means 1 s. */
  int64_t max_backoff; /* 0 means 1 min. */
} coterie_index;
/* Starts a feed, even if the node is not ready yet, and stores its handle in `*feed`, or NULL on failure. */
int coterie_index_feed_start(coterie_node*, const char* journal, const coterie_index*, void* user,
                             coterie_index_feed** feed);
/* Stops and frees the feed, before or after the node is closed. It triggers the stop token of a rebuild, and blocks
 * until a callback that is running on another thread has returned. */
void coterie_index_feed_free(coterie_index_feed*);
/* Requests a rebuild of the index, without blocking. */
int coterie_index_feed_rebuild(coterie_index_feed*);
/* Blocks until the index contains every entry that any node appended before this call. Needs a quorum. Returns
 * COTERIE_TIMEOUT if `timeout` elapses first, COTERIE_CLOSED if the node has ended, and COTERIE_IN_CALLBACK inside one
 * of the feed's callbacks. */
int coterie_index_feed_wait_current(coterie_index_feed*, int64_t timeout);

enum coterie_index_state {
  COTERIE_INDEX_REBUILDING = 0,
  COTERIE_INDEX_CATCHING_UP = 1,
  COTERIE_INDEX_CURRENT = 2,  /* No entry that this node has received has waited for 5 s. */
  COTERIE_INDEX_RETRYING = 3, /* The feed is backing off after an error. */
  COTERIE_INDEX_STOPPED = 4   /* The node has ended. */
};
/* The status of a feed. The layout of this struct never changes. */
typedef struct coterie_index_progress {
  int state;         /* A coterie_index_state. */
  uint64_t position; /* The position of the index. */
  uint64_t behind;   /* The number of entries on this node that are not indexed yet, counted each second. */
  uint64_t failures; /* The number of consecutive failures. */
  char error[1000];  /* The latest error message, or an empty string once the feed has recovered. */
} coterie_index_progress;
/* Stores the feed's status in `*progress`. Never blocks. */
int coterie_index_feed_progress(coterie_index_feed*, coterie_index_progress* progress);

/* ---- Fenced writes
 *
 * These work like the functions without `_fenced`, but change nothing and fail with COTERIE_LOCK_LOST unless the lock
 * or election named `lock` is still held with the fencing token `fence`. For other writes, use coterie_txn_fence(). */

coterie_call* coterie_kv_put_fenced(coterie_node*, const char* lock, uint64_t fence, const char* key, const void* value,
                                    size_t size, int64_t ttl);
coterie_call* coterie_kv_remove_fenced(coterie_node*, const char* lock, uint64_t fence, const char* key);
coterie_call* coterie_journal_append_fenced(coterie_node*, const char* lock, uint64_t fence, const char* journal,
                                            const char* type, const char* message, size_t size, const char* key);

/* ---- Jobs
 *
 * Points in time are Unix times in milliseconds. docs/reference/c.md lists the options of a job. */

/* Creates a job definition with default values. Returns NULL if memory runs out. */
coterie_job* coterie_job_new(void);
/* Frees the definition. A job that was scheduled with it is not affected. */
void coterie_job_free(coterie_job*);
/* Sets a string option, such as `runner` or `cron`. Returns COTERIE_BAD_ARGUMENT if there is no such string option. */
int coterie_job_text(coterie_job*, const char* name, const char* text);
/* Sets an option that is a number, a duration, a time or a boolean (0 or 1), such as `every` or `retries`. */
int coterie_job_number(coterie_job*, const char* name, int64_t number);

/* What coterie_job_schedule() does with an existing job; see coterie::if_exists in coterie/jobs.hpp. */
enum coterie_if_exists { COTERIE_JOB_KEEP = 0, COTERIE_JOB_REPLACE = 1, COTERIE_JOB_UPDATE = 2 };
/* Creates the job `id`. `if_exists` is a coterie_if_exists, usually COTERIE_JOB_UPDATE. The result number is 1 if the
 * job was created or changed, and otherwise 0. */
coterie_call* coterie_job_schedule(coterie_node*, const char* id, const coterie_job*, int if_exists);
/* Reads a job's definition. The result number is 1 if the job exists, and otherwise 0. Each item is one option, called
 * `name`. If `more` is 0, `value` is its string, and otherwise `number` is its number. */
coterie_call* coterie_job_get(coterie_node*, const char* id);
/* Transfers the definition from a completed coterie_job_get() call to the caller, who can change and schedule it.
 * Unlike the items, it preserves the types of parameters. Returns NULL if the call holds no definition. */
coterie_job* coterie_call_take_job(coterie_call*);
/* Removes a job. The result number is 1 if it existed, and otherwise 0. A run in progress continues, and counts as
 * the previous run of a new job that has this id. */
coterie_call* coterie_job_unschedule(coterie_node*, const char* id);
/* These pause and resume a job's schedule. The result number is 1 if its state changed, and otherwise 0. */
coterie_call* coterie_job_pause(coterie_node*, const char* id);
coterie_call* coterie_job_resume(coterie_node*, const char* id);
/* Triggers an extra run. The result number is 1, or 0 if the job's overlap policy skipped the run. */
coterie_call* coterie_job_run_now(coterie_node*, const char* id);
/* Asks the job's active runs to stop and discards its waiting runs. The result number is how many runs there were. */
coterie_call* coterie_job_cancel(coterie_node*, const char* id);
/* Cancels the job's runs, and records them as aborted immediately, so that later runs can overlap with their code. */
coterie_call* coterie_job_abandon(coterie_node*, const char* id);
/* Lists the jobs of `runner`, or all jobs if it is NULL. In each item, `name` is the job's id, `value` is its runner,
 * `number` is the time of its next run (0 if there is none), and `more` is 1 if it is paused. */
coterie_call* coterie_job_list(coterie_node*, const char* runner);

/* The outcome of a run; see coterie::outcome in coterie/jobs.hpp. A runner returns one of the first four. */
enum coterie_outcome {
  COTERIE_RUN_SUCCESS = 0,
  COTERIE_RUN_FAILED = 1,
  COTERIE_RUN_ABORTED = 2,
  COTERIE_RUN_UNAVAILABLE = 3,
  COTERIE_RUN_SKIPPED = 4,
  COTERIE_RUN_LOST = 5,
  COTERIE_RUN_IN_PROGRESS = 100
};
/* Lists a job's latest `max` runs (1 to 1,000), newest first. In each item, `name` is the node, `value` is the run's
 * message, `number` is its scheduled time, and `more` is a coterie_outcome. */
coterie_call* coterie_job_history(coterie_node*, const char* id, size_t max);

/* One run of a job. It is valid until the runner returns. Later versions may append members. */
typedef struct coterie_run {
  const char* job;
  int64_t scheduled;
  uint64_t fence;     /* The fencing token, which increases with every run of the job. */
  uint32_t attempt;   /* 1 for the first attempt. */
  uint32_t coalesced; /* The number of missed runs that this run replaces. */
  /* The job's parameters, sorted by `name`. Each `value` is a string, such as "42" or "true". A list has one item for
   * each element, whose index is in `number`. */
  const coterie_item* params;
  size_t param_count;
} coterie_run;
/* Registers `f` to execute the jobs of the named runner, up to 16 in parallel per node, each on its own thread. `f`
 * returns a coterie_outcome and may write to `message`, which holds 256 bytes including the terminating NUL. Freeing
 * the subscription asks active runs to stop and waits for them. */
int coterie_job_runner(coterie_node*, const char* runner,
                       int (*f)(void* user, const coterie_run*, const coterie_stop*, char* message), void* user,
                       coterie_subscription**);

/* ---- Cache invalidation
 *
 * The application stores the values, and coterie tells every node when to discard them. See docs/services/caches.md. */

/* The entries that an invalidation selects. Its `name` is a key of any bytes, a tag of 1 to 255 bytes of printable
 * UTF-8, or unused. */
enum coterie_cache_scope { COTERIE_CACHE_ALL = 0, COTERIE_CACHE_KEY = 1, COTERIE_CACHE_TAG = 2 };
/* Invalidates the entries that a coterie_cache_scope selects on all nodes, without blocking. Call it after you have
 * committed the change to your database. This node's watches also receive it asynchronously. After COTERIE_OK, it takes
 * effect even if the node is stopping or leaving. From the last step of that on, it returns COTERIE_CLOSED. */
int coterie_cache_invalidate(coterie_node*, const char* cache, int scope, const void* name, size_t size);
/* Invalidates entries, and completes when every working member has applied the invalidation, which needs a quorum. It
 * does not wait for the listeners of coterie_cache_watch(). After `timeout`, it fails with COTERIE_INDETERMINATE; the
 * invalidation still takes effect on this node, and reaches the others later. */
coterie_call* coterie_cache_invalidate_and_wait(coterie_node*, const char* cache, int scope, const void* name,
                                                size_t size, int64_t timeout);

/* An event of a cache watch. It is valid until the listener returns. Later versions may append members. */
typedef struct coterie_invalidation {
  /* Discard the entries that this coterie_cache_scope selects, and do not store the result of any load of them that is
   * in progress. If you do not track tags, treat a tag as all entries. */
  int scope;
  const char* name; /* The key or tag, or an empty string. It is NUL-terminated. */
  size_t size;      /* The size of `name` in bytes, without the terminating NUL. */
  /* If 0, invalidations may be missing, and coterie_cache_is_fresh() returns 0. Every event that changes this member
   * selects all entries. It starts as 1, so it does not imply that the node has a quorum. */
  int verified;
} coterie_invalidation;
/* Calls `f` on the node's callback thread with every invalidation of the cache. The first event selects all entries. If
 * `f` falls 1,024 invalidations or 256 KiB behind, one that selects all entries replaces them. The cache becomes
 * unverified if the node fails, or has had no quorum or has lacked an invalidation for `max_staleness`, which is at
 * least 500, or 0 for 2 s. */
int coterie_cache_watch(coterie_node*, const char* cache, int64_t max_staleness,
                        void (*f)(void* user, const coterie_invalidation*), void* user, coterie_subscription**);
/* Returns 1 if you may use the values that this subscription of coterie_cache_watch() invalidates, and otherwise 0.
 * Call it before each lookup, and bypass your cache if it returns 0. It returns 1 only if the node is running and
 * verified, has had contact with a quorum within `max_staleness`, and `f` has returned from every event that preceded
 * that contact and from every change of `verified`. This also holds after a pause of the process and while the callback
 * thread is blocked. It reads a clock and takes no lock. */
int coterie_cache_is_fresh(const coterie_subscription*);

/* ---- Publish/subscribe */

/* Sends a message to all other live nodes, at most once and without blocking. */
int coterie_publish(coterie_node*, const char* channel, const void* body, size_t size);
/* Subscribes to a channel. In each item, `name` is the sending node, `value` is the message body and `number` is the
 * sender's sequence number. */
int coterie_listen(coterie_node*, const char* channel, coterie_listener, void* user, coterie_subscription**);
/* Subscribes like coterie_listen(), and also calls `on_gap` on the same thread when the node has returned from a
 * lasting loss of its quorum, or when messages were dropped because the listener fell behind. `on_gap` may be NULL. */
int coterie_listen_with_gaps(coterie_node*, const char* channel, coterie_listener, void (*on_gap)(void* user),
                             void* user, coterie_subscription**);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
#endif
