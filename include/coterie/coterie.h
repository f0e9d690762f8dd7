/* A node in a program of any language that can call C. docs/reference/c.md.
 *
 * All functions are thread-safe, but for those that set options; nothing may use a handle that is being freed. No
 * exception leaves them, and none may leave a callback. Names and keys end with a zero; values have a size, and may
 * hold anything. Arguments are copied. A NULL for a handle or a name is COTERIE_BAD_ARGUMENT; what frees takes it, and
 * does nothing. Spans are in milliseconds. The C++ headers say what each call promises. */
#ifndef COTERIE_COTERIE_H
#define COTERIE_COTERIE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#pragma GCC visibility push(default)

/* Those below 100 are the ones of coterie/error.hpp. Later versions may have more. */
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
  COTERIE_FAILED = 101 /* no memory, no thread, ... */
};

/* Why the last function of this thread that gave a code other than COTERIE_OK did so, and what to do. Valid until the
 * next one does. */
const char* coterie_why(void);

/* What lists hold, and what callbacks get. Each function says what its members mean. Both texts are followed by a
 * zero. */
typedef struct coterie_item {
  const char* name;
  const char* value;
  size_t size; /* of the value */
  uint64_t number;
  uint64_t more;
} coterie_item;

typedef struct coterie_options coterie_options;
typedef struct coterie_node coterie_node;
typedef struct coterie_call coterie_call;
typedef struct coterie_lease coterie_lease;
typedef struct coterie_subscription coterie_subscription;
typedef struct coterie_stop coterie_stop;

/* ---- calls: whatever needs other nodes begins one, and does not wait. NULL, without memory, is COTERIE_FAILED. */

/* Waits until it is over, also in a callback, and gives its code. */
int coterie_call_wait(coterie_call*);
/* Instead: `f` is called once when it is over, on the node's thread for callbacks; in this function when the node is
 * closed. The call may be freed there, or before. COTERIE_EXISTS: it has such a function. */
int coterie_call_then(coterie_call*, void (*f)(void* user, coterie_call*), void* user);
/* Ends it with COTERIE_CANCELLED, unless it is over. A change may be done all the same. */
void coterie_call_cancel(coterie_call*);
/* One that is not over goes on. A lock that it got, and that was not taken from it, is given back. */
void coterie_call_free(coterie_call*);
/* What came of it; 0 and NULL until it is over with COTERIE_OK. Items live as long as the call. */
uint64_t coterie_call_number(coterie_call*);
size_t coterie_call_count(coterie_call*);
const coterie_item* coterie_call_item(coterie_call*, size_t index);

/* ---- a node */

coterie_options* coterie_options_new(void);
void coterie_options_free(coterie_options*);
/* Settings have the names of `coterie run` (`data`, `bind`, `seeds`, ...). A list gets one more item; an item of
 * `tag` is KEY=VALUE. */
int coterie_options_text(coterie_options*, const char* name, const char* text);
/* Numbers, spans, and switches (0 or 1). */
int coterie_options_number(coterie_options*, const char* name, int64_t number);

/* Warnings and errors go to standard error. */
int coterie_node_start(const coterie_options*, coterie_node** node);
/* Stops it and frees it. Calls under way end with COTERIE_CLOSED; they, leases and subscriptions are freed by their
 * own functions, also later. COTERIE_IN_CALLBACK: nothing was done. */
int coterie_node_close(coterie_node*);
/* Number: 1 = it is ready, 0 = not within that time. */
coterie_call* coterie_node_wait_ready(coterie_node*, int64_t timeout);
coterie_call* coterie_node_activate(coterie_node*, int64_t timeout);
coterie_call* coterie_node_passivate(coterie_node*, int64_t drain);
/* Items: name; value: "alive", ...; number: 1 = it leads. */
coterie_call* coterie_node_members(coterie_node*);

/* ---- callbacks: those that get an item come on one thread of the node, in order. The item lives until they return. */

typedef void (*coterie_listener)(void* user, const coterie_item*);
/* Waits for a callback under way on another thread; none begins afterwards. */
void coterie_subscription_free(coterie_subscription*);
/* Whether work has to end: after waiting so long for that, of 0 now. The stop lives until its callback returns. */
int coterie_stop_requested(const coterie_stop*, int64_t wait);

/* ---- values. Items: name: the key; value; number: its revision. `ttl` of 0 is for ever. */

/* One item, or none. */
coterie_call* coterie_kv_get(coterie_node*, const char* key);
/* Number: the revision to watch from. */
coterie_call* coterie_kv_list(coterie_node*, const char* prefix);
/* Number: its revision. */
coterie_call* coterie_kv_put(coterie_node*, const char* key, const void* value, size_t size, int64_t ttl);
/* Only while the key has that revision (0 = there is none). Number: the new one; 0 = it was not put. */
coterie_call* coterie_kv_put_if(coterie_node*, const char* key, uint64_t revision, const void* value, size_t size,
                                int64_t ttl);
/* Number: 1 = it was there. */
coterie_call* coterie_kv_remove(coterie_node*, const char* key);
coterie_call* coterie_kv_touch(coterie_node*, const char* key, int64_t ttl);
/* Number: the sum, to be read as int64_t. */
coterie_call* coterie_kv_add(coterie_node*, const char* key, int64_t amount, int64_t ttl);

/* As a position: nothing that is there already. */
#define COTERIE_FROM_NOW UINT64_MAX
enum coterie_change { COTERIE_PUT = 0, COTERIE_REMOVED = 1, COTERIE_ENDED = 2, COTERIE_MISSED = 3 };
/* Changes after a revision; more: a coterie_change. After COTERIE_MISSED none comes: list again. */
int coterie_kv_watch(coterie_node*, const char* prefix, uint64_t after, coterie_listener, void* user,
                     coterie_subscription**);

/* ---- locks and elections */

/* Number: the fence. COTERIE_HELD when others have it for longer than `wait`; a negative one is without bound. */
coterie_call* coterie_lock(coterie_node*, const char* name, int64_t wait);
/* Takes the lock from a call that got it; NULL when it has none. */
coterie_lease* coterie_call_take_lease(coterie_call*);
uint64_t coterie_lease_fence(const coterie_lease*);
/* For how long it is certainly held; 0 = it is lost. */
int64_t coterie_lease_left(const coterie_lease*);
/* Requested no later than another owner is possible. It lives as long as the lease. */
const coterie_stop* coterie_lease_lost(const coterie_lease*);
/* Gives the lock back, and does not wait. */
void coterie_lease_free(coterie_lease*);

/* Calls `f` whenever this node leads, on a thread of its own. `f` has to return when its stop is requested. */
int coterie_stand(coterie_node*, const char* name, void (*f)(void* user, uint64_t fence, const coterie_stop*),
                  void* user, coterie_subscription**);
/* One item, or none: name: the node that leads, or owns that lock; number: its fence. */
coterie_call* coterie_leader(coterie_node*, const char* name);

/* ---- queues and journals. Items: name: the type; value: the message; number: the id. `key` and `group` may be NULL.
 */

/* Number: the id. */
coterie_call* coterie_queue_add(coterie_node*, const char* queue, const char* type, const char* message, size_t size,
                                const char* key, const char* group, int64_t delay);
enum coterie_work {
  COTERIE_DONE = 0,                  /* The entry is complete and leaves the queue. */
  COTERIE_RETRY = 1,                 /* Retry after the backoff; dead-letter after the last attempt. */
  COTERIE_REJECT = 2,                /* Dead-letter the entry now. */
  COTERIE_TRY_AGAIN = COTERIE_RETRY, /* Older name of COTERIE_RETRY. */
  COTERIE_REFUSED = COTERIE_REJECT   /* Older name of COTERIE_REJECT. */
};
/* Calls `f` for entries, so many at a time, each on a thread of its own; more: the fence. `f` gives a coterie_work,
 * and may write why to its last argument, which has room for 1 000 bytes with the zero. */
int coterie_queue_work(coterie_node*, const char* queue, uint32_t concurrency,
                       int (*f)(void* user, const coterie_item*, const coterie_stop*, char* why), void* user,
                       coterie_subscription**);

/* Number: the id. */
coterie_call* coterie_journal_append(coterie_node*, const char* journal, const char* type, const char* message,
                                     size_t size, const char* key);
/* The entries after an id (0 = from the oldest), and all that come; more: 1 = entries before this one are gone. */
int coterie_journal_follow(coterie_node*, const char* journal, uint64_t after, coterie_listener, void* user,
                           coterie_subscription**);

/* ---- messages. Items: name: the sender; value; number: as the sender counts. */

int coterie_publish(coterie_node*, const char* channel, const void* body, size_t size);
int coterie_listen(coterie_node*, const char* channel, coterie_listener, void* user, coterie_subscription**);

#pragma GCC visibility pop
#ifdef __cplusplus
}
#endif
#endif
