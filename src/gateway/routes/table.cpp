// The table of gateway/routes.hpp.
#include <array>

#include "gateway/routes.hpp"
#include "gateway/routes/serve.hpp"

namespace coterie::gateway {

namespace {

using enum role;
constexpr std::size_t most_batch_bytes = 24u << 20;

// clang-format off
constexpr auto all_routes = std::to_array<route>({
    {"GET", "locks", read, serve::list_locks, "List the locks that are held.",
     "after limit stale max_age_ms", "", "lock_list"},
    {"GET", "locks/", read, serve::show_lock, "Get a lock's holders and its number of waiters.", "stale max_age_ms", "",
     "lock"},
    {"POST", "locks/", write, serve::own_lock,
     "Acquire a lock or semaphore permit, and hold it while this request stays open.",
     "wait_ms shared permits label delay_ms beats", "", "", "held_line ending_line"},
    {"DELETE", "locks/", write, serve::free_lock,
     "Release a lock or leadership on the node that granted it. Breaking any other lock requires the role operate.",
     "fence", "", "", "", 204},
    {"POST", "elections/", write, serve::stand,
     "Campaign in an election, and lead while this request stays open. The body is the candidate's public label.",
     "wait_ms beats", "bytes", "", "held_line ending_line"},
    {"GET", "elections/", read, serve::show_leader, "Get or watch the leader of an election.", "watch stale max_age_ms",
     "", "leader", "leader_line"},

    {"GET", "values", read, serve::list_values, "List or watch the keys that have a prefix.",
     "prefix after limit keys_only stale max_age_ms watch", "", "value_list",
     "reset_line value_line listed_line change_line"},
    {"GET", "values/", read, serve::get_value, "Get or watch a key's value. The ETag header contains its revision.",
     "stale max_age_ms watch after", "", "bytes", "reset_line value_line listed_line change_line"},
    {"PUT", "values/", write, serve::put_value, "Set a key's value to the request body.",
     "ttl_ms lock fence If-Match If-None-Match", "bytes", "value_changed"},
    {"DELETE", "values/", write, serve::remove_value, "Delete a key.", "lock fence If-Match", "", "value_changed"},
    {"POST", "transactions", write, serve::transact,
     "Change several keys atomically if all revision conditions are met.", "lock fence", "transaction",
     "transaction_done", "", 200, most_batch_bytes},

    {"GET", "queues", read, serve::list_queues, "List all queues.", "", "", "queue_list"},
    {"GET", "queues/", read, serve::show_queue, "Get a queue's statistics and options.", "", "", "queue"},
    {"POST", "queues/", write, serve::add_entries,
     "Add an entry or a batch to a queue. For a single entry, the body is the message.",
     "type group priority delay_ms expires_ms batch Idempotency-Key", "bytes queue_batch", "added", "", 201,
     most_batch_bytes},
    {"PUT", "queues/", write, serve::set_queue,
     "Replace a queue's options. Omitted options are reset to their defaults.", "", "queue_options", "queue_options"},
    {"DELETE", "queues/", write, serve::drop_queue, "Delete a queue and its entries. The queue must have no workers.",
     "", "", "", "", 204},
    {"GET", "aside/", read, serve::list_aside, "List a queue's dead-lettered entries.", "after limit", "",
     "aside_list"},
    {"POST", "aside/", write, serve::retry_entry, "Retry a dead-lettered entry.", "id", "", "counted"},
    {"DELETE", "aside/", write, serve::remove_entry, "Delete a waiting or dead-lettered entry.", "id", "", "counted"},

    {"POST", "journals/", write, serve::append,
     "Append an entry or a batch to a journal. For a single entry, the body is the message.",
     "type batch lock fence Idempotency-Key", "bytes journal_batch", "added", "", 201, most_batch_bytes},
    {"GET", "journals/", read, serve::read_journal,
     "Read or watch a journal, starting after a given entry ID or at the oldest entry.", "after limit watch", "",
     "journal_page", "entry_line gap_line"},

    {"POST", "messages/", write, serve::publish, "Publish the body to a channel's current subscribers.", "", "bytes",
     "", "", 202},
    {"GET", "messages/", read, serve::listen,
     "Subscribe to a channel. The subscription is active from the first heartbeat.", "remote", "", "", "message_line"},
    {"POST", "questions/", write, serve::ask,
     "Send the body as a request to one node or all nodes, and collect their replies.", "node", "bytes", "answer_list"},
    {"GET", "caches/", read, serve::follow_cache,
     "Subscribe to a cache's invalidations. The subscription is active from the first reset line.", "", "", "",
     "reset_line invalidated_line verified_line"},
    {"DELETE", "caches/", write, serve::invalidate, "Invalidate a key, a cache tag or the whole cache on all nodes.",
     "key mark wait", "", "", "", 204},

    {"GET", "jobs", read, serve::list_jobs, "List the jobs.", "runner after limit stale max_age_ms", "", "job_list"},
    {"GET", "jobs/", read, serve::show_job, "Get a job and its parameters.", "stale max_age_ms", "", "job"},
    {"PUT", "jobs/", write, serve::put_job, "Create or replace a job.", "If-None-Match", "job_order", "job_added"},
    {"PATCH", "jobs/", write, serve::patch_job, "Pause or resume a job.", "", "job_patch", "counted"},
    {"DELETE", "jobs/", write, serve::remove_job, "Delete a job and its history.", "", "", "", "", 204},
    {"GET", "runs/", read, serve::list_runs, "List a job's recent runs.", "limit stale max_age_ms", "", "run_list"},
    {"POST", "runs/", write, serve::run_job, "Run a job now.", "", "", "counted", "", 202},
    {"DELETE", "runs/", write, serve::cancel_runs, "Ask a job's active runs to stop.", "", "", "counted", "", 202},

    {.method = "POST", .path = "work/queues/", .needs = write, .serve = serve::work_on_queue,
     .help = "Receive a queue's entries as a worker.", .options = "at_a_time", .body = "result",
     .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/jobs/", .needs = write, .serve = serve::work_on_jobs,
     .help = "Register as the named job runner on this node, and receive its runs.", .body = "result",
     .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/questions/", .needs = write, .serve = serve::work_on_questions,
     .help = "Register as a channel's request/reply handler on this node, and receive its requests.", .body = "result",
     .lines = "ready_line work_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/journals/", .needs = write, .serve = serve::work_on_journal,
     .help = "Consume a journal in batches. This node stores the consumer's position.", .options = "consumer limit",
     .body = "result", .lines = "ready_line work_line gap_line refused_line", .body_goes_on = true},
    {"POST", "results", write, serve::take_result, "Report the outcome of a work item to the node that delivered it.",
     "", "result", "", "", 204, 4u << 20},

    {"GET", "status", read, serve::show_status, "Get the status of this node and its cluster.", "", "", "status"},
    {"GET", "members", read, serve::list_members, "List the members of the cluster.", "", "", "member_list"},
    {.method = "GET", .path = "events", .needs = read, .serve = serve::list_events,
     .help = "List or watch this node's recent events.", .options = "after watch", .answer = "event_list",
     .lines = "event_line", .sees_all = true},
    {.method = "GET", .path = "cluster", .needs = read, .serve = serve::show_cluster,
     .help = "Get the data that the dashboard displays.", .answer = "object", .sees_all = true},
    {"PATCH", "node", operate, serve::patch_node, "Activate or passivate this node, or change its tags.",
     "", "node_patch", "status"},
    {"PATCH", "cluster", operate, serve::patch_cluster,
     "Transfer the Raft leadership, or hold or release the feature level.", "", "cluster_patch", "status"},
    {"DELETE", "members/", operate, serve::remove_member, "Remove a member that is permanently down from the cluster.",
     "", "", "", "", 204},
    {"GET", "tokens", operate, serve::list_tokens, "List the API tokens, without their secrets.", "", "", "token_list"},
    {"POST", "tokens/", operate, serve::add_token, "Create an API token. Only this response contains the secret.",
     "", "token_order", "token", "", 201},
    {"DELETE", "tokens/", operate, serve::remove_token, "Revoke an API token and close its streams.", "", "", "", "",
     204},
    {"GET", "openapi.json", std::nullopt, serve::describe, "Get the OpenAPI document.", "", "", "object"},
    {"GET", "errors/", std::nullopt, serve::explain, "Get the description of an error code.", "", "", "problem"},
});
// clang-format on

}  // namespace

std::span<const route> routes() { return all_routes; }

}  // namespace coterie::gateway
