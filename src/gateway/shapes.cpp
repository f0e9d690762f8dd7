#include "gateway/shapes.hpp"

#include <algorithm>
#include <array>

#include "base/assert.hpp"
#include "render/queue_fields.hpp"

namespace coterie::gateway {

namespace {

std::vector<shape_member> members_in(std::string_view description) {
  std::vector<shape_member> out;
  for (const auto one : parts_of(description, ' ')) {
    const auto end = one.find_first_of("?:");
    out.push_back({one.substr(0, end), one.substr(one.find(':') + 1), one[end] == ':'});
  }
  return out;
}

template <class Struct>
shape_member member_for(const render::field<Struct>& f) {
  if (std::holds_alternative<bool Struct::*>(f.member)) return {f.key, "boolean", f.required, f.help};
  if (std::holds_alternative<wall_time Struct::*>(f.member)) return {f.key, "time", f.required, f.help};
  return {f.key, std::holds_alternative<std::string Struct::*>(f.member) ? "string" : "integer", f.required, f.help};
}

template <const auto& Fields>
std::vector<shape_member> members_from() {
  std::vector<shape_member> out;
  for (const auto& f : Fields) out.push_back(member_for(f));
  return out;
}

std::vector<shape_member> transaction_entry_members() {
  auto all = members_from<render::queue_item_fields>();
  all.insert(all.begin(), {"queue", "string", true, "the name of the queue"});
  all.push_back({"skip_if_duplicate", "boolean", false,
                 "whether this entry is skipped if its `key` is in use; it overrides `Coterie-If-Duplicate`"});
  return all;
}

std::vector<shape_member> entry_status_members() {
  auto all = members_of("queue_entry");
  const auto more = members_in(
      "state:(ready|blocked|delayed|active|dead|completed|cancelled|expired) stopping:boolean losses:integer due:time? "
      "started:time? finished:time? worker:string? progress:string? result?:string result_hex?:string "
      "failure?:failure? history?:[entry_attempt]");
  all.insert(all.end(), more.begin(), more.end());
  return all;
}

constexpr auto all_shapes = std::to_array<shape>({
    {"problem",
     "The error that failed a request or closed a stream (RFC 9457). `repeat` says whether a retry is safe, and "
     "`retry_after` is in seconds. `required_level` means that the cluster's feature level is too low. `id` is the "
     "first entry that was stored with the request's idempotency key, and `ids` lists all such entries of a journal.",
     "type:string title:string status:integer code:string remedy:string repeat:(safe|same_key|no) detail?:string "
     "position?:integer key?:string revision?:integer retry_after?:integer required_level?:integer id?:integer "
     "ids?:[integer]"},
    {"as_of", "The log index that a stale read reflects, and the maximum age of its data if that is known.",
     "index:integer age_ms:integer?"},
    {"end_line", "The last line of a stream. A stream that closes without it was interrupted.",
     "type:(end) error:problem?"},
    {"beat_line",
     "A heartbeat. `after` is the position to resume from. `valid_ms` is how long the lock or work remains valid "
     "without another line.",
     "type:(beat) after?:integer valid_ms?:integer at_ms?:integer"},

    // Locks and elections
    {"holder", "One holder of a lock, with its fencing token. `instance` names a client session.",
     "node:string fence:fence label:string instance?:string"},
    {"waiter",
     "A request that waits for a lock. `instance` is a client session's APPLICATION/INSTANCE. Consecutive callers of "
     "one node that have no session can appear as one waiter.",
     "node:string instance?:string label:string shared:boolean"},
    {"lock",
     "The state of a lock. `idle` means that a node has cached the unused lock for its next caller. The response for a "
     "single lock lists the first 100 waiters in `waiting`, in order.",
     "name:string mode:(exclusive|shared|semaphore) holders:[holder] held:integer waiters:integer acquired:time? "
     "idle:boolean delayed:boolean permits?:integer waiting?:[waiter] as_of?:as_of"},
    {"lock_list", "A page of locks.", "items:[lock] next:string? as_of?:as_of"},
    {"held_line",
     "The caller has acquired the lock or won the election. `fence` is the fencing token, `valid_ms` is how long the "
     "grant remains valid without another line, and `at_ms` is the age of the request.",
     "type:(held|leading) name:string fence:fence valid_ms:integer at_ms:integer"},
    {"ending_line", "The node is stopping or becoming passive. Finish within `left_ms`, and then close the request.",
     "type:(ending) left_ms:integer"},
    {"leader", "The leader of an election. `node` is null if there is no leader.",
     "name:string node:string? label?:string fence?:fence since?:time candidates?:integer instance?:string "
     "as_of?:as_of"},
    {"leader_line", "The current leader, sent when the watch starts and after each change.",
     "type:(leader) leader:leader"},

    // Values
    {"value",
     "A key and its value. A value that is not valid UTF-8 is returned as `value_hex`. `ends_in_ms` is the remaining "
     "TTL.",
     "key:string revision:integer size:integer node:string? ends_in_ms?:integer value?:string value_hex?:string"},
    {"value_list",
     "A page of keys. Each page is a separate read, so pages can reflect different revisions, unless they share a "
     "`view`.",
     "items:[value] next:string? revision:integer view?:string as_of?:as_of"},
    {"value_changed", "The key's new revision.", "key:string revision:integer"},
    {"condition",
     "A transaction condition: the key must have this revision. Revision 0 means that the key must not exist.",
     "key:string revision:integer"},
    {"existence_condition", "A transaction condition: the key must exist with any revision, or must not exist.",
     "key:string exists:boolean"},
    {"change",
     "One operation of a transaction. `add` increments a decimal counter by `amount` (default 1), and `touch` replaces "
     "a key's TTL.",
     "op:(put|remove|remove_prefix|add|touch) key:string value?:string value_hex?:string amount?:integer "
     "ttl_ms?:integer"},
    {.name = "transaction_entry",
     .help = "A queue entry that a transaction adds.",
     .fields = transaction_entry_members},
    {"transaction_append", "A journal entry that a transaction appends.", "journal:string message:string type?:string"},
    {"transaction_delivery",
     "The delivery that a transaction depends on. The transaction fails with `lock_lost` unless the fencing token is "
     "current. With `complete`, it also completes the entry.",
     "queue:string id:integer fence:fence complete?:boolean result?:string result_hex?:string"},
    {"transaction",
     "A transaction. If all conditions in `if` are met, the operations in `then` are applied atomically under one "
     "revision, together with the changes to queues and journals. With such changes, `then` may be empty.",
     "if?:[condition|existence_condition] then:[change] enqueue?:[transaction_entry] append?:[transaction_append] "
     "delivery?:transaction_delivery"},
    {"transaction_done",
     "A committed transaction. `result` comes from the last operation: a counter's new value, or the number of "
     "affected keys. `enqueued` and `appended` are the IDs of its entries.",
     "revision:integer result:integer enqueued?:[integer] appended?:[integer]"},
    {"reset_line", "The client must discard its local copy of the watched keys or the cache.", "type:(reset)"},
    {"value_line", "The current value of a key, sent between the `reset` and `listed` lines.",
     "type:(value) key:string revision:integer value?:string value_hex?:string"},
    {"listed_line", "All current values have been sent. The following lines are changes.",
     "type:(listed) after:integer"},
    {"change_line",
     "A key was set or deleted. `ended` means that its TTL or session expired. Only the last change of a revision has "
     "`after`.",
     "type:(put|removed) key:string revision:integer value?:string value_hex?:string ended?:boolean after?:integer"},

    // Queues and journals
    {.name = "new_queue_entry", .help = "An entry to add.", .fields = members_from<render::queue_item_fields>},
    {"queue_batch", "Entries to add atomically.", "entries:[new_queue_entry]"},
    {"added",
     "The IDs of the entries, in request order. `duplicates` lists the positions, from 0, of the queue entries that "
     "added nothing because their idempotency keys were in use. It is omitted if it would be empty.",
     "ids:[integer] duplicates?:[integer]"},
    {.name = "queue_options", .help = "A queue's options.", .fields = members_from<render::queue_option_fields>},
    {.name = "queue_controls",
     .help = "A queue's controls. A request changes only those that it names, and 0 switches a limit off.",
     .fields = members_from<render::queue_control_fields>},
    {"queue_worker",
     "A node or client session that works on a queue. `stopping` counts handlers that were cancelled or have timed "
     "out, and have not returned.",
     "name:string concurrency:integer active:integer stopping:integer"},
    {"queue",
     "A queue's statistics. Entries are ready (`due`), blocked by their group (`behind`), delayed (`later`), active "
     "(`taken`) or dead-lettered (`aside`). `length` is the sum of the first three, and `places` is the combined "
     "concurrency of all workers. `finished` counts the entries that are kept for the result TTL. `cancelled` and "
     "`timed_out` are totals since the queue was created, and `failure_streak` counts the failed attempts since the "
     "last success.",
     "name:string length:integer due:integer behind:integer later:integer taken:integer aside:integer bytes:integer "
     "places:integer oldest_ms:integer done_per_s:number totals:object warning:string? options:queue_options "
     "cancelled:integer timed_out:integer finished:integer controls:queue_controls workers?:[queue_worker] "
     "failure_streak?:integer"},
    {"queue_list", "All queues.", "items:[queue] next:string?"},
    {"queue_entry", "An entry of a queue. If `binary` is true, `message` consists of hexadecimal digits.",
     "id:integer queue:string created:time type:string message:string key:string? group:string? priority:integer "
     "attempt:integer fence:fence? error:string? binary?:boolean traceparent?:string tracestate?:string "
     "handler_timeout_ms?:integer attempts?:integer postponements?:integer"},
    {"cause", "An exception that caused a failure.", "type?:string message?:string stack?:string"},
    {"failure", "The exception that a handler raised, and its causes. The node keeps 8 causes and 8 KiB in all.",
     "type?:string message?:string stack?:string causes?:[cause]"},
    {"entry_attempt", "An unsuccessful delivery of a queue entry.",
     "attempt:integer outcome:(failed|rejected|timed_out|lost) started:time? finished:time worker:string? "
     "error:string? failure:failure?"},
    {.name = "entry_status",
     .help = "An entry in any state. `stopping` means that an active entry was cancelled or has timed out. `losses` "
             "counts crashes of its workers, and `due` is when it became or becomes ready. `started`, `worker` and "
             "`progress` describe its last delivery. Only a single entry has `history`, its last 10 unsuccessful "
             "deliveries, and `failure`, which belongs to the last of them.",
     .fields = entry_status_members},
    {"entry_list", "A page of entries, which may be short or empty. Only a null `next` ends the list.",
     "items:[entry_status] next:string?"},
    {"entries_changed",
     "The number of entries that were changed. Repeat the request with `next` as `after` until it is null.",
     "count:integer next:string?"},
    {"aside_list", "A page of dead-lettered entries.", "items:[queue_entry] next:integer?"},
    {"counted", "The number of items that the request affected.", "count:integer"},
    {"new_journal_entry", "An entry to append.", "message:string type?:string"},
    {"journal_batch", "Entries to append atomically.", "entries:[new_journal_entry]"},
    {"journal_entry", "An entry of a journal.", "id:integer journal:string created:time type:string message:string"},
    {"journal_page",
     "A page of journal entries. `gap` means that earlier entries are no longer retained. `after` is the position to "
     "resume from, and `behind` counts the entries after it.",
     "items:[journal_entry] next:integer? after:integer gap:boolean behind:integer"},
    {"index_step",
     "What an index must do next. Unless `rebuild` is present, add `items` and continue at `after`, which `behind` "
     "entries follow. `after` is negative during some replays. `history` identifies the cluster.",
     "items:[journal_entry] after:integer behind:integer history?:integer rebuild?:index_rebuild"},
    {"index_rebuild",
     "An index that is rebuilt from the application's data continues at `position`, and one that replays the journal "
     "at `oldest`. `gap` means that entries have expired, or that the position is from another history.",
     "position:integer oldest:integer gap:boolean"},
    {"journal_patch",
     "A change to a journal. Specify exactly one field. `retention_ms` is at least 1000, and `max_message_length` is "
     "from 2047 to 1048576 characters.",
     "retention_ms?:integer max_message_length?:integer"},
    {"pending_list",
     "The first entries after a cursor. `next` is always null: to continue, read the journal after the last ID.",
     "items:[journal_entry] next:integer? as_of?:as_of"},
    {"cursor",
     "A position in a journal. `cursor` is the ID of the last processed entry or 0, `count` is the number of entries "
     "after it, `retained` is the number of entries in the journal, and `last` is the ID of its newest entry. "
     "`history` identifies the cluster.",
     "count:integer retained:integer cursor:integer last?:integer history?:integer as_of?:as_of"},
    {"consumer", "A journal consumer, with its cursor and the number of entries after it.",
     "name:string cursor:integer count:integer"},
    {"consumer_list", "All consumers of a journal on this node.", "items:[consumer] next:string?"},
    {"entry_line", "The next journal entry.", "type:(entry) after:integer entry:journal_entry"},
    {"gap_line",
     "Entries with IDs from `first` to `last`, inclusive, may have been missed. The stream is complete again after "
     "this line. A `ticket` needs a result, as a batch does: see the header `Coterie-Gaps`.",
     "type:(gap) first:integer last:integer ticket?:string"},

    // Messages, questions, caches
    {"message_line",
     "A published message. `seq` is the sender's sequence number, and `boot` changes when the sender restarts.",
     "type:(message) channel:string sender:string boot:string seq:integer instance?:string body?:string "
     "body_hex?:string"},
    {"omitted_line", "It stands for a message of this client, so that the sequence numbers have no gap.",
     "type:(omitted) sender:string boot:string seq:integer"},
    {"message_gap_line",
     "Messages may have been missed while the node was cut off from the majority. The node receives them again after "
     "this line.",
     "type:(gap)"},
    {"answer", "One node's or instance's reply to a request, or the reason why it did not reply.",
     "node:string result:(answered|failed|nobody|late|gone|outdated|busy) instance?:string body?:string "
     "body_hex?:string"},
    {"answer_list", "The replies, sorted by node name.", "items:[answer] next:string?"},
    {"invalidated_line", "The client must invalidate this key, or all entries that have the cache tag `mark`.",
     "type:(invalidated) key?:string key_hex?:string mark?:string"},
    {"verified_line",
     "`is` says whether this node can confirm that it receives all invalidations. Do not trust the cache while it is "
     "false.",
     "type:(verified) is:boolean"},
    {"cache_position", "A cache lease, and the position up to which the client has applied its invalidations.",
     "lease:string position:integer"},
    {"cache_poll", "A client cache's poll. docs/reference/session-protocol.md explains the fields.",
     "leases?:[cache_position] max_staleness_ms?:integer release?:boolean prefix?:string"},
    {"cache_change", "An invalidated key, or a cache tag (`mark`). A key with `schema` has been given a new value.",
     "key?:string key_hex?:string mark?:string schema?:integer value?:string value_hex?:string"},
    {"cache_settings", "The settings of a client cache. Nodes report it if they differ between the cache's users.",
     "max_entries?:integer expire_after_access_ms?:integer expire_after_write_ms?:integer "
     "refresh_after_write_ms?:integer synchronous?:boolean by_copy?:boolean"},
    {"cache_lease",
     "The invalidations to apply before trusting the cache until `valid_ms` after the poll was sent. `reset` "
     "invalidates everything.",
     "lease:string? position:integer valid_ms:integer reset:boolean invalidated:[cache_change]"},
    {"named_cache_poll", "The poll of one cache, with the fields of cache_poll.",
     "name:string leases?:[cache_position] max_staleness_ms?:integer release?:boolean prefix?:string "
     "settings?:cache_settings"},
    {"cache_polls", "The polls of distinct caches.", "caches:[named_cache_poll]"},
    {"cache_poll_result", "Either the fields of cache_lease, or an error that concerns only this cache.",
     "name?:string lease?:string? position?:integer valid_ms?:integer reset?:boolean invalidated?:[cache_change] "
     "error?:problem"},
    {"cache_lease_list", "One result for each poll, in the same order, unless the results have names.",
     "items:[cache_poll_result] continuation?:string"},

    // Jobs
    {"job_order",
     "A job definition. Specify exactly one of `cron`, `every_ms`, `at` and `immediately`, or only `after`. "
     "`retry_pause_ms` is the retry backoff. `except` lists the dates to skip, such as `2026-12-24`, or `12-24` for "
     "every year. docs/services/jobs.md explains the options.",
     "runner:string cron?:string zone?:string dst_gap?:(shift|skip|at_transition) dst_overlap?:(automatic|first|both) "
     "every_ms?:integer at?:time immediately?:boolean begin?:time end?:time after?:string params?:object "
     "on_misfire?:(fire_once|skip|fire_all) catch_up_ms?:integer on_overlap?:(skip|allow|queue_one|cancel_running) "
     "rerun_if_lost?:boolean jitter_ms?:integer retries?:integer retry_pause_ms?:integer keep_ms?:integer "
     "tags?:object on_failure?:string except?:[string]"},
    {"schedule_query",
     "A schedule, as in a job definition. The request asks for its first `count` times (1 to 100, default 1) that are "
     "later than `from`.",
     "from:time count?:integer cron?:string zone?:string dst_gap?:(shift|skip|at_transition) "
     "dst_overlap?:(automatic|first|both) every_ms?:integer at?:time begin?:time end?:time except?:[string]"},
    {"schedule_times",
     "The next times of a schedule. There are fewer than requested if the schedule ends. `warning` is as in job_added.",
     "times:[time] warning?:string"},
    {"job_added",
     "The stored job. `changed` is false if an identical job existed, or if If-None-Match preserved an existing job. "
     "`warning` explains a schedule that is easily misread.",
     "id:string version:integer changed:boolean next:time? warning?:string"},
    {"job_patch", "A request to pause or resume a job.", "paused:boolean"},
    {"job",
     "A job. `definition`, which PUT accepts as it is, `params` and any excluded dates (`except`) are included only "
     "when the job is requested by its ID. `instance` has the newest active run.",
     "id:string runner:string schedule:string zone:string? mode:(once_per_cluster|local) owner:string? next:time? "
     "last:time? last_outcome:string? paused:boolean runnable:boolean waiting:boolean tags:object after:string? "
     "on_failure:string? last_success:time? version:integer instance?:string params?:object except?:[string] "
     "definition?:job_order as_of?:as_of"},
    {"job_list", "A page of jobs.", "items:[job] next:string? as_of?:as_of"},
    {"run",
     "One run in a job's history. `outcome` is null while the run is active, and `by_hand` marks a manually started "
     "run.",
     "scheduled:time started:time? took_ms:integer? outcome:string? attempt:integer coalesced:integer fence:fence "
     "node:string? message:string by_hand:boolean output_bytes:integer instance?:string"},
    {"run_list", "A job's runs, newest first.", "items:[run] next:string? as_of?:as_of"},
    {"run_output", "A finished run and its output. Output that is not valid UTF-8 is returned as `output_hex`.",
     "run:run output?:string output_hex?:string"},

    // Work
    {"ready_line",
     "The worker is registered. To shut down gracefully, send a result with this ticket: deliveries stop, and the "
     "stream closes after the last outstanding result.",
     "type:(ready) ticket:string"},
    {"due_run", "A job run that the worker must start now.",
     "job:string scheduled:time attempt:integer fence:fence params:object"},
    {"question", "A request that the handler must reply to within the timeout `patience_ms`.",
     "channel:string sender:string patience_ms:integer instance?:string body?:string body_hex?:string"},
    {"work_line", "A work item: a queue entry, a job run, a request, or a batch of journal entries.",
     "type:(work) ticket:string entry?:queue_entry run?:due_run question?:question entries?:[journal_entry] "
     "valid_ms?:integer at_ms?:integer"},
    {"stop_line", "The worker must stop this work item now and report its result.", "type:(stop) ticket:string"},
    {"refused_line", "The node did not accept a result that was sent in the body of the work request.",
     "type:(refused) ticket:string error:problem"},
    {"result",
     "The outcome of a work item. For a queue entry, `retry` schedules another attempt after the backoff (`pause_ms` "
     "overrides it), `reject` dead-letters the entry, and `requeue` returns it without counting an attempt. "
     "`lost` reports interrupted work. "
     "`postpone` is a retry that counts no attempt, and `failure` is stored in the entry's history. A job "
     "run keeps `failure` as its output. "
     "`message` is the reply, the queue entry's result or the error. `upto` is the last journal entry that was "
     "processed.",
     "ticket:string what:(done|lost|retry|reject|requeue|postpone) message?:string message_hex?:string "
     "pause_ms?:integer upto?:integer failure?:failure"},

    // Client sessions
    {"new_session", "A session to open. docs/reference/session-protocol.md explains the fields.",
     "key:string application?:string instance?:string named?:boolean tags?:object address?:string ttl_ms?:integer "
     "job_concurrency?:integer paused?:boolean process?:string"},
    {"session",
     "An open session. `handle` is the secret value of the header Coterie-Session, and `window` limits the "
     "unacknowledged writes. `level` is the cluster's feature level.",
     "id:integer handle:string ttl_ms:integer valid_ms:integer window:integer active:boolean node_active:boolean "
     "level?:integer"},
    {"session_renewal", "A renewal. `process` identifies a client process on the node's machine.", "process?:string"},
    {"session_poll", "A poll, with the highest index that the client has seen and the tickets of its previous poll.",
     "after?:integer known?:[string] wait_ms?:integer"},
    {"session_lock", "A lock request, identified by its sequence number. `fence` is null while it waits.",
     "request:integer fence:fence?"},
    {"delivery", "A queue entry or a job run for a session.",
     "ticket:string entry?:queue_entry run?:due_run runner?:string"},
    {"session_state",
     "A session's state at a log index. A renewal adds `valid_ms`, and a poll adds `tickets` and `work`.",
     "index:integer active:boolean node_active:boolean locks:[session_lock] stop:[string] timed_out?:[string] "
     "valid_ms?:integer tickets?:[string] work?:[delivery] level?:integer"},
    {"session_patch", "A change of state. `passive` applies to the whole instance, and `paused` to this session.",
     "passive?:boolean paused?:boolean"},
    {"session_close",
     "The tickets of the deliveries that have started. Without the list, all count as started. "
     "`lapsed` says that the client has lost its lease.",
     "started?:[string] lapsed?:boolean"},
    {"session_grant", "The fencing token, or null while the request waits.", "fence:fence?"},
    {"session_release", "`released` is true if the request held the lock.", "released:boolean"},
    {"entry_results", "The outcomes of queue entries.", "results:[result]"},
    {"run_result",
     "The outcome of a job run. `stopped` means that the run was asked to stop, and `draining` that its client "
     "refused locks. `failure` becomes its output.",
     "ticket:string job:string what:(done|lost|retry|reject|requeue) took_ms?:integer "
     "message?:string message_hex?:string stopped?:boolean draining?:boolean failure?:failure"},
    {"instance_cursor",
     "The IDs of the last entry that an instance processed, and of the last entry that the journal has removed. "
     "With the parameter `rewind`, `rewinding` says whether further requests still need it.",
     "position:integer trimmed:integer rewinding?:boolean"},
    {"instance", "A client session and what it holds. `node` opened it. Each list has at most 20 names.",
     "session:integer application:string instance:string address:string tags:object state:(active|passive|revoked) "
     "node:string ttl_ms:integer opened:time locks:[string] queues:[string] runners:[string] entries:integer "
     "runs:integer"},
    {"instance_list", "A page of at most 1000 client sessions.", "items:[instance] next:integer?"},
    {"instances_line", "All sessions of the application, sent when the watch starts and after changes.",
     "type:(instances) items:[instance]"},
    {"instance_state", "Whether the instance was passive when this node last knew, and whether the node is active.",
     "passive:boolean node_active:boolean"},
    {"instance_patch", "A request to passivate or activate an instance.", "passive:boolean"},

    // The cluster
    {"health_condition",
     "A health condition. `subjects` has the first 50 of the `count` affected nodes, applications, queues or jobs. "
     "The `code` is stable, and later versions may add codes.",
     "code:string severity:(notice|warning|critical) subject_type:string subjects:[string] count:integer "
     "summary:string remedy:string"},
    {"status", "The status of this node, as `coterie status --json` prints it.",
     "cluster:string cluster_id:string? node:string node_id:string state:string ready:boolean view_id:integer "
     "leader:string? term:integer commit_index:integer applied_index:integer quorum:boolean read_lease_ms:integer "
     "warnings:[string] voters:integer voters_in_contact:integer may_fail:integer? role:string parent:string? "
     "depth:integer children:integer boot:integer version:string passive:[string] counters:object level:integer "
     "level_supported:integer level_waits_for:[string] other_clusters:[object] leader_reason:string? "
     "lead_zone:string? conditions?:[health_condition] quotas?:[quota]"},
    {"quota",
     "A limit of the cluster and its usage. docs/reference/limits.md lists the names. A token with prefixes sees none.",
     "name:string description:string used:integer max:integer"},
    {"replaceable", "Whether one node can be stopped safely, how many voters may fail, and the reason if none can.",
     "replaceable:boolean may_fail:integer why:string?"},
    {"directories", "Absolute paths on the node's machine. A directory that is not configured is null.",
     "data:string? shared:string?"},
    {"plugin_set", "The nodes that have the same plugins. `plugins` is null if their names have not arrived yet.",
     "plugins:object? nodes:[string]"},
    {"plugins",
     "The versions of this node's plugins by name, each distinct set of the live nodes, starting with this node's, and "
     "the nodes that have declared none.",
     "plugins:object sets:[plugin_set] silent:[string]"},
    {"broken_link",
     "A faulty link to the member `to`. `tcp` and `udp` say whether that protocol works, and `one_way` means that the "
     "opposite direction works.",
     "to:string tcp:boolean udp:boolean one_way:boolean text:string"},
    {"member",
     "A member, as this node sees it. `lag` is the number of committed log entries that it lacks, and `broken_links` "
     "lists the faulty links from it to live members. `conditions` has the codes of its health conditions, except for "
     "notices. The changes of a watch omit these three. `stopped` is true if its `state` is "
     "`unreachable` because it was stopped gracefully.",
     "name:string id:string address:string state:string role:string since:time? rtt_ms:number? tags:object "
     "version:string leader:boolean self:boolean passive:boolean log:integer parent:string? depth:integer "
     "lag?:integer? broken_links?:[broken_link] conditions?:[string] stopped?:boolean"},
    {"member_list", "All members.", "items:[member] next:string?"},
    {"members_line",
     "All members that have not left. It is the first line of a watch, is sent again after a slow client has missed "
     "changes, and replaces all earlier lines.",
     "type:(members) items:[member]"},
    {"member_line", "A member after a change. Treat an unknown `change` like `updated`.",
     "type:(member) change:(joined|left|failed|recovered|tags_changed|updated|leader_elected|leader_lost) "
     "member:member"},
    {"event_list", "The recent events that this node retains. docs/reference/events.md describes their kinds.",
     "items:[object] next:integer?"},
    {"event_line", "The next event. Event indexes are local to this node and restart when it restarts.",
     "type:(event) after:integer event:object"},
    {"node_patch",
     "Changes to this node. A null value removes a tag. When the node is passivated, active runs have `drain_ms` "
     "(default 30000) to finish.",
     "active?:boolean drain_ms?:integer tags?:object"},
    {"cluster_patch",
     "Changes to the cluster. `leader` names the next Raft leader. `hold_level` makes this node prevent the feature "
     "level from rising. `max_kv_keys` and `max_kv_bytes` are the quotas of the key-value store.",
     "leader?:string hold_level?:boolean max_kv_keys?:integer max_kv_bytes?:integer"},
    {"token_order",
     "A token to create. `names` limits it to names with one of these prefixes, and `ends` is its expiry time.",
     "role:(read|write|operate) names?:[string] ends?:time"},
    {"token",
     "An API token, with its prefixes (`names`) and expiry time (`ends`). The secret (`token`) is returned only on "
     "creation.",
     "id:string role:(read|write|operate) names:[string] ends:time? token?:string"},
    {"token_list", "All tokens.", "items:[token] next:string?"},
});

constexpr auto all_options = std::to_array<option>({
    {"action", "(retry|cancel|purge)",
     "`retry` makes dead-lettered and delayed entries ready. `cancel` cancels waiting and active entries. `purge` "
     "cancels active entries and deletes all others."},
    {"after", "string",
     "The position to resume from: `next` of the previous page, or `after` of a stream line. Key-value watches and "
     "journals also accept `now`."},
    {"abandon", "boolean", "Record the runs as aborted immediately, so that later runs can overlap with their code."},
    {"application", "string", "Include only the instances of this application."},
    {"at_a_time", "integer",
     "The worker's concurrency: the maximum number of entries that it processes at once. The default is 1."},
    {"attempts", "integer", "The entry's number of attempts, instead of the queue's."},
    {"beats", "boolean", "Start the response immediately, and send heartbeats while waiting."},
    {"binary", "boolean", "Accept a message that is not UTF-8. Workers receive it as hexadecimal digits."},
    {"client", "string", "A random id of at most 64 characters by which a client library identifies itself."},
    {"concurrency", "integer",
     "The maximum number of entries that the session processes at once. 0 stops the deliveries."},
    {"consumer", "string",
     "The name under which this node stores the journal cursor. It is required except with GET, which defaults to the "
     "node's own cursor. For an instance's cursor, it is optional."},
    {"delay_ms", "integer",
     "For a lock, how long it stays unavailable after its holder disconnects without DELETE. For a queue entry, the "
     "delay before it becomes ready."},
    {"ephemeral", "boolean", "Delete the key when the client session ends."},
    {"expires_ms", "integer", "Drop the entry if it has not been delivered within this time."},
    {"failed", "boolean", "Select only entries that have an error."},
    {"fence", "fence", "The fencing token from the `held` or `leading` line, or of a job run or a delivery."},
    {"group", "string", "The entry's group. Entries of the same group are processed one at a time."},
    {"handler_timeout_ms", "integer", "The entry's handler timeout, instead of the queue's."},
    {"hung", "integer",
     "The number of the runner's slots that are occupied by handlers whose runs are no longer active."},
    {"id", "integer", "The ID of the queue entry. Required, unless `state` selects the entries."},
    {"instance", "string",
     "The instance that sends, handles or owns the cursor, as APPLICATION/INSTANCE. For a handler, the default is "
     "`client`."},
    {"instances", "boolean", "Collect one reply from each instance instead of one from each node."},
    {"key", "string", "The only cache key to invalidate or set, or the idempotency key to release."},
    {"keys_only", "boolean", "Omit the values from the response."},
    {"label", "string", "A description of the holder, shown in lock listings."},
    {"limit", "integer", "The maximum number of items in a page or batch, from 1 to 10000. The default is 100."},
    {"local", "boolean", "Receive only the runs of this node's local jobs."},
    {"lock", "string", "Apply the write only if this lock is still held with the fencing token `fence`."},
    {"mark", "string", "Invalidate only the entries that have this cache tag."},
    {"max_age_ms", "integer", "Read as with `stale`, but fail if the data may be older than this."},
    {"name", "string",
     "The resource name, as an alternative to the path. Use it for names with `..` or `//`, which some clients "
     "normalize."},
    {"node", "string", "Send the request only to this node."},
    {"newest_first", "boolean", "List the entries in descending order of their IDs."},
    {"not_before", "time",
     "The time at which the entry becomes ready, instead of `delay_ms`. An outage does not postpone it."},
    {"permits", "integer", "Acquire one permit of a semaphore that has this many permits."},
    {"position", "string", "The ID of the last processed entry, or `now` for the end of the journal."},
    {"prefix", "string", "Include only keys that begin with this prefix."},
    {"priority", "integer", "The entry's priority, from 0 (lowest) to 9 (highest). The default is 4."},
    {"release", "boolean", "Also release the cursor."},
    {"release_keys", "boolean", "Also release the idempotency keys of the entries."},
    {"remote", "boolean",
     "Receive only messages that were published on other nodes or, with `client`, by other clients."},
    {"replace", "boolean", "Run a job with `immediately` again if its definition has changed."},
    {"request", "integer", "The sequence number of the write that requested the lock."},
    {"resent_after", "integer",
     "Marks a retry of a write with idempotency keys. The value is the highest log index that the client had seen "
     "before its first attempt. The request fails with `indeterminate` if the cluster may have forgotten the keys "
     "since."},
    {"rewind", "boolean",
     "Start at the oldest entry until a request with this parameter has moved the cursor. Only the node that the "
     "instance is named after accepts it, and records the move in its data directory."},
    {"runner", "string", "List only the jobs of this runner."},
    {"schema", "integer",
     "The schema version of a cache whose values are copied. It orders the change with the copies."},
    {"search", "string",
     "Select entries whose type, message, key, group, worker, error or one of its causes contains this text, ignoring "
     "ASCII case."},
    {"shared", "boolean", "Acquire the lock in shared mode."},
    {"slots", "integer",
     "The number of runs that this runner can execute at once. Further runs go to other runners if possible."},
    {"stale", "boolean", "Read this node's local state without contacting a quorum. The data may be out of date."},
    {"state", "string",
     "Select entries in these comma-separated states: `ready`, `blocked`, `delayed`, `active`, `dead`, `completed`, "
     "`cancelled` and `expired`, or `all`."},
    {"timeout_ms", "integer",
     "How long the request may wait for a quorum. The default is the node's call-timeout setting."},
    {"try", "boolean", "Fail with `held` instead of waiting."},
    {"ttl_ms", "integer", "The key's TTL. Without it, the key does not expire."},
    {"type", "string", "The application-defined type of the entry."},
    {"view", "string",
     "List one revision: `new` freezes a view at this node, and the `view` of the previous page continues in it. It "
     "ends with its last page, or after a minute without use."},
    {"visible", "integer",
     "The `last` of an earlier cursor response. If the node lacks this entry, it catches up first, which needs a "
     "quorum."},
    {"wait", "boolean", "Respond only after all working members have applied it. This needs a quorum."},
    {"wait_ms", "integer",
     "How long to wait for the lock or leadership. With 0, the request tries once. By default, it waits indefinitely. "
     "For a queue entry, how long to wait for a final state. For an index feed, how long to wait for entries, up to a "
     "minute."},
    {"watch", "boolean", "Stream changes instead of returning a single response."},
    {"Coterie-Continuation", "string",
     "Lets the node respond only for the caches that have news. The value is the `continuation` of the previous "
     "response, or 0 if it had none."},
    {"Coterie-Gaps", "(acknowledge|skip)",
     "With `acknowledge`, a `gap` line has a ticket, and the cursor passes the gap only with the result `done`, or as "
     "far as the result's `upto`. With `skip`, or without this header, it passes the gap when the line is sent."},
    {"Coterie-If-Duplicate", "(fail|skip)",
     "What happens if the idempotency key of a transaction's entry is in use. With `fail`, the transaction changes "
     "nothing and fails with `exists`. With `skip`, or without this header, its other operations are applied."},
    {"Coterie-Require-Quorum", "boolean",
     "Fail with `no_quorum` unless a quorum has recently confirmed that the node is current. A stream or a wait ends "
     "when that is no longer so."},
    {"Coterie-Session", "string", "The handle of a client session. The routes below /v1/session require it."},
    {"Coterie-Sequence", "string",
     "The numbers that make a session's write take effect exactly once: see docs/reference/session-protocol.md."},
    {"Idempotency-Key", "string",
     "A key that makes retries safe: a request with the same key adds nothing and returns the original IDs. A journal "
     "append with another number of entries fails with `exists`."},
    {"If-Match", "string",
     "Apply the change only if the key has this revision (its ETag). With `*`, the key only has to exist."},
    {"If-None-Match", "(*)",
     "Create the key or job only if it does not exist. An existing key causes status 412. An existing job is kept "
     "without an error."},
    {"Traceparent", "string",
     "The W3C trace context that the entries carry to their workers. It is ignored if it is invalid."},
    {"Tracestate", "string", "The vendor-specific part of that trace context. Up to 512 characters are kept."},
});

}  // namespace

std::span<const shape> shapes() { return all_shapes; }

std::vector<shape_member> members_of(std::string_view name) {
  const auto* found = std::ranges::find(all_shapes, name, &shape::name);
  COTERIE_ASSERT(found != all_shapes.end());
  return found->fields != nullptr ? found->fields() : members_in(found->members);
}

const option& option_called(std::string_view name) {
  const auto* found = std::ranges::find(all_options, name, &option::name);
  COTERIE_ASSERT(found != all_options.end());
  return *found;
}

std::vector<std::string_view> parts_of(std::string_view text, char between) {
  std::vector<std::string_view> out;
  while (!text.empty()) {
    const auto part = text.substr(0, text.find(between));
    if (!part.empty()) out.push_back(part);
    text.remove_prefix(std::min(part.size() + 1, text.size()));
  }
  return out;
}

}  // namespace coterie::gateway
