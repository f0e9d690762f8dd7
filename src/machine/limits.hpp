// How much of everything the replicated state may hold, and what it costs to be late. Part of the replicated
// configuration: equal on all nodes (fixed by the format version today), because apply decides by it.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "base/planted_bug.hpp"

namespace coterie::machine {

/// Clients go by these limits, too.
inline constexpr std::size_t most_value_bytes = 1u << 20, max_queue_message_bytes = 1u << 20, max_result_bytes = 65'536;

struct limits {
  using milliseconds = std::chrono::milliseconds;

  planted_bug bug = planted_bug::none;

  std::size_t members = 4'096;  ///< living ones; as many removed ones are remembered, the oldest are forgotten first
  std::size_t sessions = 16'384;
  /// Window of a client: a seq above ack + used_per_session is not executed and answered `indeterminate`. Clients keep
  /// below.
  std::size_t used_per_session = 4'096;
  std::size_t runners_per_session = 10'000;
  milliseconds session_ttl_min{1'000}, session_ttl_max{120'000};
  /// It adds to each failover, which sessions of the smallest TTL should outlive.
  milliseconds read_lease_min{50}, read_lease_max{1'000};

  std::size_t locks = 1'000'000, waiters_per_lock = 10'000;
  std::size_t sharers_per_lock = 1'000;  ///< also permits of a semaphore; who comes then waits
  milliseconds lock_delay_max{60'000};

  /// From level 4 on, jobs that never run again make room for others.
  std::size_t jobs = 100'000, history_per_job = 1'000, params_bytes = 65'536, message_bytes = 255;
  std::size_t output_bytes = 16'384, outputs_per_job = 20;  ///< one run's output; how many newest runs keep theirs
  std::size_t fire_all = 1'000;         ///< runs for missed times at once; the newest ones, oldest first
  std::size_t running_per_job = 1'000;  ///< claimed and not finished; a fire above it is recorded as skipped
  milliseconds claim_ahead{1'000};      ///< a run may be claimed so long before its time
  std::size_t attempts = 100;           ///< attempts at one scheduled time, for whatever reason it is run again
  milliseconds catch_up_max{366LL * 24 * 3'600'000};
  milliseconds jitter_max{24 * 3'600'000}, retry_pause_max{7 * 24 * 3'600'000};
  milliseconds keep_max{10LL * 366 * 24 * 3'600'000};                ///< for a job that never runs again
  std::size_t places = 1'000, tags_per_job = 16, tag_bytes = 1'024;  ///< a node's places; the tags a job may ask of it
  std::size_t followers_per_job = 100;                               ///< jobs that run after it

  std::size_t journals = 100'000, items_per_append = 10'000, journal_type_points = 255, journal_message_points = 2'047;
  std::size_t journal_message_most = 1u << 20;  ///< what a journal may allow, in characters and in bytes
  std::size_t keys_per_journal = 4'096;         ///< This applies to the automatic keys, and again to the others.
  milliseconds journal_keep{48 * 3'600'000};
  milliseconds journal_keep_max{10LL * 366 * 24 * 3'600'000};
  /// Age classes of a journal are min(keep / retention_buckets, 30 s) wide, or keep / retention_buckets_max where that
  /// is more (a keep of more than 22 days): an entry is removed at most so much late.
  std::size_t retention_buckets = 256, retention_buckets_max = 65'536;
  /// All journals share this limit. Above it the newest class of a journal takes what comes, which is then removed
  /// later than due.
  std::size_t buckets = 1'000'000;

  std::size_t value_bytes = most_value_bytes;  ///< the size of one value in the kv store
  std::uint64_t kv_bytes = 8ull << 30;         ///< of all values
  std::size_t kv_keys = 2'000'000;             ///< they are in memory
  std::size_t kv_memory_bytes = 64u << 20;     ///< before level 4: all values and keys, plus 128 bytes for each value
  std::size_t kv_step_parts = 1'000, kv_step_bytes = 8u << 20;  ///< conditions and ops; their keys and values
  std::size_t kv_keys_by_prefix = 10'000;                       ///< that one step removes
  milliseconds kv_lasts_max{10LL * 366 * 24 * 3'600'000};

  std::size_t queues = 1'000, items_per_add = 10'000, queue_message_bytes = max_queue_message_bytes,
              error_bytes = 1'000;
  std::size_t queue_keys = 1'000'000;  ///< of all queues together; from level 5 on, of one (queue_table::key_room)
  std::size_t queue_places = 1'000;    ///< entries of one queue that a node does at a time
  std::size_t queue_attempts = 1'000'000;
  std::size_t losses = 5;  ///< an entry that was lost so often with its worker is put aside
  milliseconds queue_span_max{10LL * 366 * 24 * 3'600'000};  ///< a delay, a pause, and the like
  /// Cards in memory: of each priority of a queue, behind the head of a group, and behind all heads of a queue.
  std::size_t line_cards = 1'000, group_cards = 8, behind_cards = 4'000;
  std::size_t groups = 100'000;  ///< that a queue has begun; no further one begins
  std::size_t result_bytes = max_result_bytes;
  /// A queue keeps this many finished entries, with this total size. Beyond that, it evicts the oldest.
  std::uint64_t finished_entries = 1'000'000, finished_bytes = 1u << 30;
  /// An entry keeps this many unsuccessful deliveries, each with a failure of at most this many parts and bytes.
  std::uint32_t attempts_kept = 10;
  std::size_t failure_parts = 9, failure_bytes = 8'192;
  /// While a queue keeps this many unsuccessful deliveries in all, further ones have only their error string.
  std::uint64_t detailed_attempts = 100'000;
  std::size_t entries_per_change = 1'000;
  /// A queue remembers this many removed entries for this long, to tell which reads of its disk are still valid.
  std::size_t remembered_removals = 16'384;
  milliseconds removal_keep{10'000};
  /// A handler that timed out has this long to stop before its entry is retried regardless.
  milliseconds stop_grace{5'000};
  /// A queue delivers nothing while this many of its failure notices wait for room in their target.
  std::size_t waiting_notices = 1'000;
  /// How long a retry waits for a worker that makes no progress.
  milliseconds retry_patience{30'000};

  std::size_t tokens = 1'000, names_per_token = 32;

  /// All callers on Unix sockets count as one token.
  std::size_t clients = 32'768, clients_per_token = 16'384;
  std::size_t used_per_client = 512, locks_per_client = 10'000;
  milliseconds client_ttl_min{2'000}, client_ttl_max{600'000};
  std::size_t instances = 10'000, cursors_per_instance = 100;
  milliseconds cursor_keep{7 * 24 * 3'600'000};
};

}  // namespace coterie::machine
