#include "gateway/shapes.hpp"

#include <algorithm>
#include <array>

#include "base/assert.hpp"

namespace coterie::gateway {

namespace {

constexpr auto all_shapes = std::to_array<shape>({
    {"problem", "Why a request failed, or a stream ended (RFC 9457).",
     "type:string title:string status:integer code:string remedy:string repeat:(safe|same_key|no) detail?:string "
     "position?:integer key?:string revision?:integer retry_after?:integer"},
    {"as_of", "How old the answer of a stale read may be.", "index:integer age_ms:integer?"},
    {"end_line", "The last line of a stream. Without it the stream was cut.", "type:(end) error:problem?"},
    {"beat_line", "The stream is alive. It says where to go on, or for how long what is held is sure.",
     "type:(beat) after?:integer valid_ms?:integer at_ms?:integer"},

    // Locks and elections
    {"holder", "One owner of a lock.", "node:string fence:fence label:string"},
    {"lock", "Who holds a lock. An idle one is kept by a node for whoever asks next.",
     "name:string mode:(exclusive|shared|semaphore) holders:[holder] held:integer waiters:integer acquired:time? "
     "idle:boolean delayed:boolean permits?:integer as_of?:as_of"},
    {"lock_list", "A page of locks.", "items:[lock] next:string? as_of?:as_of"},
    {"held_line", "The caller owns the lock, or leads.",
     "type:(held|leading) name:string fence:fence valid_ms:integer at_ms:integer"},
    {"ending_line", "The node stops, or becomes passive: finish within left_ms, and close.",
     "type:(ending) left_ms:integer"},
    {"leader", "Who leads; node is null when nobody does.",
     "name:string node:string? label?:string fence?:fence since?:time candidates?:integer as_of?:as_of"},
    {"leader_line", "Who leads now, and after each change.", "type:(leader) leader:leader"},

    // Values
    {"value", "A key with its value. What is not UTF-8 comes as value_hex.",
     "key:string revision:integer size:integer node:string? ends_in_ms?:integer value?:string value_hex?:string"},
    {"value_list", "A page of values; each page is read by itself.",
     "items:[value] next:string? revision:integer as_of?:as_of"},
    {"value_changed", "The key's new revision.", "key:string revision:integer"},
    {"condition", "The key has this revision; 0: it is not there.", "key:string revision:integer"},
    {"change", "One change of a transaction. add counts a decimal number up; touch gives a value a new ttl_ms.",
     "op:(put|remove|remove_prefix|add|touch) key:string value?:string value_hex?:string amount?:integer "
     "ttl_ms?:integer"},
    {"transaction", "All changes under one revision, or none.", "if?:[condition] then:[change]"},
    {"transaction_done", "result is what the last change gives: a sum, or how many keys it met.",
     "revision:integer result:integer"},
    {"reset_line", "Forget all that this stream has told.", "type:(reset)"},
    {"value_line", "A value as it stands, between reset and listed.",
     "type:(value) key:string revision:integer value?:string value_hex?:string"},
    {"listed_line", "All values were told; changes follow.", "type:(listed) after:integer"},
    {"change_line", "A key has changed. Only the last change of a revision has after.",
     "type:(put|removed) key:string revision:integer value?:string value_hex?:string ended?:boolean after?:integer"},

    // Queues and journals
    {"new_queue_entry", "An entry to add. One with a key that the queue knows is not added again.",
     "message:string type?:string key?:string group?:string priority?:integer delay_ms?:integer expires_ms?:integer"},
    {"queue_batch", "Entries to add, all or none.", "entries:[new_queue_entry]"},
    {"added", "The id of each entry.", "ids:[integer]"},
    {"queue_options", "How a queue repeats, and what it holds at most.",
     "attempts?:integer pause_ms?:integer longest_pause_ms?:integer key_window_ms?:integer most_entries?:integer "
     "most_bytes?:integer warn_length?:integer warn_age_ms?:integer"},
    {"queue", "How long a queue is, and how old.",
     "name:string length:integer due:integer behind:integer later:integer taken:integer aside:integer bytes:integer "
     "places:integer oldest_ms:integer done_per_s:number totals:object warning:string? options:queue_options"},
    {"queue_list", "All queues.", "items:[queue] next:string?"},
    {"queue_entry", "An entry of a queue.",
     "id:integer queue:string created:time type:string message:string key:string? group:string? priority:integer "
     "attempt:integer fence:fence? error:string?"},
    {"aside_list", "A page of what was put aside.", "items:[queue_entry] next:integer?"},
    {"counted", "How many it has concerned.", "count:integer"},
    {"new_journal_entry", "An entry to append.", "message:string type?:string"},
    {"journal_batch", "Entries to append, all or none.", "entries:[new_journal_entry]"},
    {"journal_entry", "An entry of a journal.", "id:integer journal:string created:time type:string message:string"},
    {"journal_page", "Entries of a journal. With gap some before them are gone. after is where to go on later.",
     "items:[journal_entry] next:integer? after:integer gap:boolean"},
    {"entry_line", "The next entry.", "type:(entry) after:integer entry:journal_entry"},
    {"gap_line", "Entries between these ids, both included, may be lost. What follows is whole again.",
     "type:(gap) first:integer last:integer"},

    // Messages, questions, caches
    {"message_line", "A message. seq counts those of one boot of its sender.",
     "type:(message) channel:string sender:string boot:string seq:integer body?:string body_hex?:string"},
    {"answer", "What came of a question to one node.",
     "node:string result:(answered|failed|nobody|late|gone|outdated|busy) body?:string body_hex?:string"},
    {"answer_list", "The answers, by node.", "items:[answer] next:string?"},
    {"invalidated_line", "Forget this key, or all entries with this mark.",
     "type:(invalidated) key?:string key_hex?:string mark?:string"},
    {"verified_line", "Whether this node would have heard of each invalidation.", "type:(verified) is:boolean"},

    // Jobs
    {"job_order",
     "A job. It has one of cron, every_ms and at, or only after. docs/services/jobs.md says what the rest means.",
     "runner:string cron?:string zone?:string dst_gap?:(shift|skip|at_transition) dst_overlap?:(automatic|first|both) "
     "every_ms?:integer at?:time begin?:time end?:time after?:string params?:object "
     "on_misfire?:(fire_once|skip|fire_all) catch_up_ms?:integer on_overlap?:(skip|allow|queue_one|cancel_running) "
     "rerun_if_lost?:boolean jitter_ms?:integer retries?:integer retry_pause_ms?:integer keep_ms?:integer "
     "tags?:object on_failure?:string"},
    {"job_added", "changed is false when the job was there like that, or was kept for If-None-Match.",
     "id:string version:integer changed:boolean next:time?"},
    {"job_patch", "Pauses or resumes.", "paused:boolean"},
    {"job", "A job. Only one that is asked for by its id has params.",
     "id:string runner:string schedule:string zone:string? mode:(once_per_cluster|local) owner:string? next:time? "
     "last:time? last_outcome:string? paused:boolean runnable:boolean waiting:boolean tags:object after:string? "
     "on_failure:string? last_success:time? version:integer params?:object as_of?:as_of"},
    {"job_list", "A page of jobs.", "items:[job] next:string? as_of?:as_of"},
    {"run", "A line of a job's history; outcome is null while it runs.",
     "scheduled:time started:time? took_ms:integer? outcome:string? attempt:integer coalesced:integer fence:fence "
     "node:string? message:string by_hand:boolean output_bytes:integer"},
    {"run_list", "The newest runs first.", "items:[run] next:string? as_of?:as_of"},

    // Work
    {"ready_line", "Work may come. A result with this ticket asks for no more: the stream ends with the last.",
     "type:(ready) ticket:string"},
    {"due_run", "A run to begin now.", "job:string scheduled:time attempt:integer fence:fence params:object"},
    {"question", "A question to answer within patience_ms.",
     "channel:string sender:string patience_ms:integer body?:string body_hex?:string"},
    {"work_line", "Something to do: an entry of a queue, a run, a question, or entries of a journal.",
     "type:(work) ticket:string entry?:queue_entry run?:due_run question?:question entries?:[journal_entry] "
     "valid_ms?:integer at_ms?:integer"},
    {"stop_line", "End that work now, and send its result.", "type:(stop) ticket:string"},
    {"refused_line", "A result in the request's own body was not taken.", "type:(refused) ticket:string error:problem"},
    {"result", "How work has ended. The message is an answer, or says why it failed.",
     "ticket:string what:(done|again|failed|back|lost) message?:string message_hex?:string pause_ms?:integer "
     "upto?:integer"},

    // The cluster
    {"status", "This node, as `coterie status --json` shows it.",
     "cluster:string cluster_id:string? node:string node_id:string state:string ready:boolean view_id:integer "
     "leader:string? term:integer commit_index:integer applied_index:integer quorum:boolean read_lease_ms:integer "
     "warnings:[string] voters:integer voters_in_contact:integer may_fail:integer? role:string parent:string? "
     "depth:integer children:integer boot:integer version:string passive:[string] counters:object level:integer "
     "level_supported:integer level_waits_for:[string] other_clusters:[object] leader_reason:string? "
     "lead_zone:string?"},
    {"member", "A member, as this node sees it.",
     "name:string id:string address:string state:string role:string since:time? rtt_ms:number? tags:object "
     "version:string leader:boolean self:boolean passive:boolean log:integer parent:string? depth:integer"},
    {"member_list", "All members.", "items:[member] next:string?"},
    {"event_list", "The events that this node still has; docs/how-to/scripting.md has their kinds.",
     "items:[object] next:integer?"},
    {"event_line", "The next event. Its index counts those of this node since its start.",
     "type:(event) after:integer event:object"},
    {"node_patch", "A tag that is null is removed. Runs under way have drain_ms to end.",
     "active?:boolean drain_ms?:integer tags?:object"},
    {"cluster_patch", "Who is to lead; whether this node keeps the cluster at its feature level.",
     "leader?:string hold_level?:boolean"},
    {"token_order", "A token to make. With names it reaches only what begins with one of them.",
     "role:(read|write|operate) names?:[string] ends?:time"},
    {"token", "A token. Only the answer that makes it has the token itself.",
     "id:string role:(read|write|operate) names:[string] ends:time? token?:string"},
    {"token_list", "All tokens.", "items:[token] next:string?"},
});

constexpr auto all_options = std::to_array<option>({
    {"after", "string", "where to go on: the `next` of a page, or the `after` of a line; for streams also `now`"},
    {"at_a_time", "integer", "so many entries are worked on at once [1]"},
    {"batch", "boolean", "the body is JSON with several entries"},
    {"beats", "boolean", "the answer begins at once, and beats come while it waits"},
    {"consumer", "string", "whose position on this node counts"},
    {"delay_ms", "integer",
     "a lock: after its owner is gone without DELETE nobody gets it for so long; an entry: it "
     "is due after so long"},
    {"expires_ms", "integer", "the entry is dropped when it was not begun within so long"},
    {"fence", "fence", "as the first line of the hold had it"},
    {"group", "string", "entries of one group are done one after the other"},
    {"id", "integer", "of the entry"},
    {"key", "string", "only this key"},
    {"keys_only", "boolean", "without the values"},
    {"label", "string", "what the owner calls itself"},
    {"limit", "integer", "at most so many, 1 to 10 000 [100]"},
    {"lock", "string", "only while this lock is held by `fence`"},
    {"mark", "string", "only the entries with this mark"},
    {"max_age_ms", "integer", "as `stale`, but refused when that may be older"},
    {"name", "string", "in place of the name in the path, which can't carry `..` or `//` through every client"},
    {"node", "string", "only this node is asked"},
    {"permits", "integer", "it is a semaphore with so many"},
    {"prefix", "string", "keys that begin like that"},
    {"priority", "integer", "0 to 9, the highest first [4]"},
    {"remote", "boolean", "only what was published at other nodes"},
    {"runner", "string", "only jobs of this runner"},
    {"shared", "boolean", "beside others who share it"},
    {"stale", "boolean", "as this node has it, without a majority"},
    {"timeout_ms", "integer", "how long the call may wait for a majority [the node's call-timeout]"},
    {"ttl_ms", "integer", "the value ends after so long"},
    {"type", "string", "of the entry"},
    {"wait", "boolean", "answered when all live nodes have done it"},
    {"wait_ms", "integer", "how long to wait for it; 0 only tries [for ever]"},
    {"watch", "boolean", "the answer is a stream"},
    {"Idempotency-Key", "string", "a repetition with the same key adds nothing, and gets the same ids"},
    {"If-Match", "string", "only while the key has this revision, as the ETag gave it"},
    {"If-None-Match", "(*)", "only when it is not there; a job that is there is kept without an error"},
});

}  // namespace

std::span<const shape> shapes() { return all_shapes; }

std::vector<shape_member> members_of(std::string_view name) {
  const auto* found = std::ranges::find(all_shapes, name, &shape::name);
  COTERIE_ASSERT(found != all_shapes.end());
  std::vector<shape_member> out;
  for (const auto one : parts_of(found->members, ' ')) {
    const auto end = one.find_first_of("?:");
    out.push_back({one.substr(0, end), one.substr(one.find(':') + 1), one[end] == ':'});
  }
  return out;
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
