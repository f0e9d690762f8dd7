// What serves the routes of table.cpp, by the files that have it. Each answers its exchange, now or later, or throws a
// problem.
#pragma once

#include "gateway/exchange.hpp"

namespace coterie::gateway::serve {

// locks.cpp
void list_locks(exchange&);
void show_lock(exchange&);
void own_lock(exchange&);
void free_lock(exchange&);
void stand(exchange&);
void show_leader(exchange&);

// values.cpp
void list_values(exchange&);
void get_value(exchange&);
void put_value(exchange&);
void remove_value(exchange&);
void transact(exchange&);

// queues.cpp
void list_queues(exchange&);
void show_queue(exchange&);
void add_entries(exchange&);
void set_queue(exchange&);
void drop_queue(exchange&);
void list_aside(exchange&);
void retry_entry(exchange&);
void remove_entry(exchange&);

// journals.cpp
void append(exchange&);
void read_journal(exchange&);

// messages.cpp
void publish(exchange&);
void listen(exchange&);
void ask(exchange&);
void follow_cache(exchange&);
void invalidate(exchange&);

// jobs.cpp
void list_jobs(exchange&);
void show_job(exchange&);
void put_job(exchange&);
void patch_job(exchange&);
void remove_job(exchange&);
void list_runs(exchange&);
void run_job(exchange&);
void cancel_runs(exchange&);

// work_kinds.cpp
void work_on_queue(exchange&);
void work_on_jobs(exchange&);
void work_on_questions(exchange&);
void work_on_journal(exchange&);

// work.cpp
void take_result(exchange&);

// cluster.cpp
void show_status(exchange&);
void list_members(exchange&);
void list_events(exchange&);
void show_cluster(exchange&);
void patch_node(exchange&);
void patch_cluster(exchange&);
void remove_member(exchange&);
void list_tokens(exchange&);
void add_token(exchange&);
void remove_token(exchange&);
void describe(exchange&);
void explain(exchange&);

}  // namespace coterie::gateway::serve
