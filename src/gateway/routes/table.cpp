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
    {"GET", "locks", read, serve::list_locks, "The locks that are held.",
     "after limit stale max_age_ms", "", "lock_list"},
    {"GET", "locks/", read, serve::show_lock, "Who holds a lock, and how many wait.", "stale max_age_ms", "", "lock"},
    {"POST", "locks/", write, serve::own_lock, "Owns the lock for as long as this request is open.",
     "wait_ms shared permits label delay_ms beats", "", "", "held_line ending_line"},
    {"DELETE", "locks/", write, serve::free_lock,
     "Frees a lock or ends a term, at the node that gave it. Any other hold needs the role operate.",
     "fence", "", "", "", 204},
    {"POST", "elections/", write, serve::stand, "Stands, and leads for as long as this request is open. The body is shown to all.",
     "wait_ms beats", "bytes", "", "held_line ending_line"},
    {"GET", "elections/", read, serve::show_leader, "Who leads.", "watch stale max_age_ms", "", "leader", "leader_line"},

    {"GET", "values", read, serve::list_values, "Values by prefix, or their changes.",
     "prefix after limit keys_only stale max_age_ms watch", "", "value_list",
     "reset_line value_line listed_line change_line"},
    {"GET", "values/", read, serve::get_value, "The bytes of a value; the ETag is its revision.",
     "stale max_age_ms watch after", "", "bytes", "reset_line value_line listed_line change_line"},
    {"PUT", "values/", write, serve::put_value, "Sets a value to the body.",
     "ttl_ms lock fence If-Match If-None-Match", "bytes", "value_changed"},
    {"DELETE", "values/", write, serve::remove_value, "Removes a value.", "lock fence If-Match", "", "value_changed"},
    {"POST", "transactions", write, serve::transact, "Changes several values at once, if others have these revisions.",
     "lock fence", "transaction", "transaction_done", "", 200, most_batch_bytes},

    {"GET", "queues", read, serve::list_queues, "All queues.", "", "", "queue_list"},
    {"GET", "queues/", read, serve::show_queue, "A queue's length, age and options.", "", "", "queue"},
    {"POST", "queues/", write, serve::add_entries, "Adds an entry: the body is its message.",
     "type group priority delay_ms expires_ms batch Idempotency-Key", "bytes queue_batch", "added", "", 201,
     most_batch_bytes},
    {"PUT", "queues/", write, serve::set_queue, "Sets all options of a queue; those not given get their defaults.",
     "", "queue_options", "queue_options"},
    {"DELETE", "queues/", write, serve::drop_queue, "Removes a queue that has no workers, with its entries.",
     "", "", "", "", 204},
    {"GET", "aside/", read, serve::list_aside, "What a queue has put aside.", "after limit", "", "aside_list"},
    {"POST", "aside/", write, serve::retry_entry, "Tries an entry again that was put aside.", "id", "", "counted"},
    {"DELETE", "aside/", write, serve::remove_entry, "Removes an entry.", "id", "", "counted"},

    {"POST", "journals/", write, serve::append, "Appends an entry: the body is its message.",
     "type batch lock fence Idempotency-Key", "bytes journal_batch", "added", "", 201, most_batch_bytes},
    {"GET", "journals/", read, serve::read_journal, "Entries after an id; without one from the oldest.",
     "after limit watch", "", "journal_page", "entry_line gap_line"},

    {"POST", "messages/", write, serve::publish, "Publishes the body to who listens now.", "", "bytes", "", "", 202},
    {"GET", "messages/", read, serve::listen, "Listens, from the first beat on.", "remote", "", "", "message_line"},
    {"POST", "questions/", write, serve::ask, "Asks all nodes, or one; the body is the question.",
     "node", "bytes", "answer_list"},
    {"GET", "caches/", read, serve::follow_cache, "What a cache has to forget, from the first reset on.",
     "", "", "", "reset_line invalidated_line verified_line"},
    {"DELETE", "caches/", write, serve::invalidate, "Makes all forget a key, a mark, or everything.",
     "key mark wait", "", "", "", 204},

    {"GET", "jobs", read, serve::list_jobs, "The jobs.", "runner after limit stale max_age_ms", "", "job_list"},
    {"GET", "jobs/", read, serve::show_job, "A job.", "stale max_age_ms", "", "job"},
    {"PUT", "jobs/", write, serve::put_job, "Adds a job, or replaces it.", "If-None-Match", "job_order", "job_added"},
    {"PATCH", "jobs/", write, serve::patch_job, "Pauses a job, or resumes it.", "", "job_patch", "counted"},
    {"DELETE", "jobs/", write, serve::remove_job, "Removes a job with its history.", "", "", "", "", 204},
    {"GET", "runs/", read, serve::list_runs, "A job's history.", "limit stale max_age_ms", "", "run_list"},
    {"POST", "runs/", write, serve::run_job, "Runs a job now.", "", "", "counted", "", 202},
    {"DELETE", "runs/", write, serve::cancel_runs, "Asks a job's runs to stop.", "", "", "counted", "", 202},

    {.method = "POST", .path = "work/queues/", .needs = write, .serve = serve::work_on_queue,
     .help = "Takes entries of a queue.", .options = "at_a_time", .body = "result",
     .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/jobs/", .needs = write, .serve = serve::work_on_jobs,
     .help = "Is this node's runner of that name.", .body = "result",
     .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/questions/", .needs = write, .serve = serve::work_on_questions,
     .help = "Answers a channel's questions for this node.", .body = "result",
     .lines = "ready_line work_line refused_line", .body_goes_on = true},
    {.method = "POST", .path = "work/journals/", .needs = write, .serve = serve::work_on_journal,
     .help = "Processes a journal in batches; this node keeps the position.", .options = "consumer limit",
     .body = "result", .lines = "ready_line work_line gap_line refused_line", .body_goes_on = true},
    {"POST", "results", write, serve::take_result, "Says how work has ended, at the node that gave it.",
     "", "result", "", "", 204, 4u << 20},

    {"GET", "status", read, serve::show_status, "This node and its cluster.", "", "", "status"},
    {"GET", "members", read, serve::list_members, "The members.", "", "", "member_list"},
    {.method = "GET", .path = "events", .needs = read, .serve = serve::list_events, .help = "What has happened lately.",
     .options = "after watch", .answer = "event_list", .lines = "event_line", .sees_all = true},
    {.method = "GET", .path = "cluster", .needs = read, .serve = serve::show_cluster,
     .help = "All that the page at / shows.", .answer = "object", .sees_all = true},
    {"PATCH", "node", operate, serve::patch_node, "Activates or passivates this node, or changes its tags.",
     "", "node_patch", "status"},
    {"PATCH", "cluster", operate, serve::patch_cluster, "Moves the lead, or holds the feature level.",
     "", "cluster_patch", "status"},
    {"DELETE", "members/", operate, serve::remove_member, "Gives up the place of a member that is gone.",
     "", "", "", "", 204},
    {"GET", "tokens", operate, serve::list_tokens, "The tokens, without their secrets.", "", "", "token_list"},
    {"POST", "tokens/", operate, serve::add_token, "Makes a token, and shows it this once.",
     "", "token_order", "token", "", 201},
    {"DELETE", "tokens/", operate, serve::remove_token, "Ends a token, and its streams.", "", "", "", "", 204},
    {"GET", "openapi.json", std::nullopt, serve::describe, "This description.", "", "", "object"},
    {"GET", "errors/", std::nullopt, serve::explain, "What the code of a problem means.", "", "", "problem"},
});
// clang-format on

}  // namespace

std::span<const route> routes() { return all_routes; }

}  // namespace coterie::gateway
