// The commands and options for `coterie queue`.
#include <algorithm>
#include <limits>
#include <type_traits>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "commands/queue_entries.hpp"
#include "render/documents.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

/// `to` is a duration or an optional one.
template <class Duration>
CLI::Option* add_span(CLI::App* s, const std::string& name, Duration& to, const std::string& help) {
  return add_duration(
      s, name, [&to](ms d) { to = d; }, help);
}

std::string names_of_states(machine::entry_states states) {
  std::vector<std::string_view> names;
  for (std::size_t i = 0; i < machine::entry_state_names.size(); ++i)
    if ((states & bit_of(static_cast<machine::entry_state>(i))) != 0) names.push_back(machine::entry_state_names[i]);
  return fmt::format("{}", fmt::join(names, ", "));
}

machine::entry_states parse_states(const std::string& text, machine::entry_states allowed) {
  if (text == "all") return allowed;
  const auto& names = machine::entry_state_names;
  machine::entry_states states = 0;
  for (const auto& word : CLI::detail::split(text, ',')) {
    const auto* found = std::ranges::find(names, CLI::detail::to_lower(CLI::detail::trim_copy(word)));
    const auto state = static_cast<machine::entry_state>(found - names.begin());
    if (found == names.end() || (bit_of(state) & allowed) == 0)
      throw CLI::ValidationError("--state", fmt::format("'{}' is not one of {}", word, names_of_states(allowed)));
    states |= bit_of(state);
  }
  return states;
}

class queue_words : word_group {
 public:
  explicit queue_words(grammar& all) : word_group(all) {
    auto* g = add_group("queue", "Add and process entries in work queues, with retries and dead letters");
    adding(g);
    working(g);
    showing(g);
    inspecting(g);
    pausing(g);
    ordering(g);
    discarding(g);
    setting(g);
  }

 private:
  CLI::App* add_named(CLI::App* g, const std::string& name, const std::string& help, action a) {
    auto* s = add(g, name, help, std::move(a));
    s->add_option("NAME", name_, "The name of the queue")->required()->check(not_empty());
    return s;
  }

  void adding(CLI::App* g) {
    auto* a = add_named(g, "add", "Enqueue an entry, and print its ID once a quorum has stored it",
                        [this] { return queue_add(c, name_, add_); });
    a->add_option("TYPE", add_.item.type,
                  "A label of your choice that tells workers what kind of entry this is, e.g. 'welcome'")
        ->required();
    a->add_option("MESSAGE", add_.item.message, "The message, or - to add one entry for each line of standard input")
        ->required();
    a->add_option("--idempotency-key", add_.item.key,
                  "Make retries safe: add nothing if an entry with this key was already added within the queue's "
                  "deduplication window")
        ->type_name("KEY")
        ->check(not_empty());
    add_entry_options(a, add_.item);
    a->add_flag("--binary", add_.item.binary,
                "Allow any bytes in the message; - then reads all of standard input as one message");
    auto* wait = a->add_flag("--wait", add_.wait,
                             "Wait for the entry like 'coterie queue wait', and print its result instead of its ID");
    add_span(a, "--max-wait", add_.max_wait,
             "Stop waiting after this long, with exit status 7; the entry stays in the queue [default: no limit]")
        ->needs(wait);
  }

  void working(CLI::App* g) {
    auto* w = add_named(g, "work", "Start a worker that runs a command for each entry", [this] {
      work_.name = name_;
      work_.command = command_of("queue work");
      return queue_work(c, work_);
    });
    show_command_argument(w);
    w->add_option("--concurrency", work_.at_a_time, "Process up to this many entries in parallel")
        ->check(not_empty())
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    w->add_flag("--drain", work_.drain,
                "Exit once the queue has no entries ready for delivery and all its workers are idle");
    add_span(w, "--drain-timeout", work_.drain_timeout,
             "When the worker stops, let running commands finish for this long before sending them SIGTERM "
             "[default: 5s]");
    w->add_flag("--result", work_.stores_result,
                "Store each command's standard output as the result of its entry, if the queue has a result TTL. A "
                "result larger than 64 KiB is discarded");
    add(g, "progress", "Report progress from a command run by 'coterie queue work'",
        [this] { return queue_progress(c, text_); })
        ->add_option("TEXT", text_, "The progress, e.g. '40%'")
        ->required();
  }

  void showing(CLI::App* g) {
    add(g, "list", "List all queues with their lengths, states and controls", [this] { return queue_list(c); });
    add_named(
        g, "show",
        "Show a queue's statistics, options, workers and dead letters, and the entries that this node is processing",
        [this] { return queue_show(c, name_, max_); })
        ->add_option("--max", max_, "Show at most this many dead letters [default: all]")
        ->check(not_empty());
  }

  /// Adds the options that select entries in the `allowed` states, and returns them.
  std::vector<CLI::Option*> add_filter(CLI::App* s, machine::entry_states allowed, const char* default_states = "all") {
    auto& f = selection_.filter;
    std::vector options{
        s->add_option_function<std::string>(
             "--state", [this, allowed](const std::string& text) { states_ = parse_states(text, allowed); },
             fmt::format("Select entries in these comma-separated states: {} [default: {}]", names_of_states(allowed),
                         default_states))
            ->type_name("STATES"),
        s->add_option("--group", f.group, "Select entries in this group")->type_name("NAME"),
        s->add_option("--type", f.type, "Select entries of this type")->type_name("TYPE"),
        s->add_option("--search", f.search,
                      "Select entries whose type, message, key, group, worker, error or one of its causes contains "
                      "this text, ignoring ASCII case")};
    for (auto* option : options) option->check(not_empty())->check(not_an_option_of(s));
    options.push_back(s->add_flag("--failed", f.failed, "Select entries that have an error"));
    return options;
  }

  std::vector<CLI::Option*> add_bulk_options(CLI::App* s, machine::entry_action what) {
    const bool retries = what == machine::entry_action::retry;
    auto options = add_filter(s, states_for(what), retries ? "dead" : "all");
    options.push_back(s->add_flag("--dry-run", selection_.dry_run, "Count the selected entries, and change nothing"));
    if (!retries) s->add_flag("--yes", selection_.confirmed, "Do not ask for confirmation");
    return options;
  }

  CLI::Option* add_ids(CLI::App* s) {
    return s->add_option("ID", selection_.ids, "The IDs of the entries, as shown by 'coterie queue entries'")
        ->check(not_empty());
  }

  CLI::Option* add_release_key(CLI::App* s, const char* name) {
    return s->add_flag(name, selection_.release_keys,
                       "Also release the entries' idempotency keys, so that they can be added again");
  }

  void require_entries(const char* verb, const char* alternatives) const {
    if (selection_.ids.empty() && !all_entries_)
      throw command_error(wrong_usage, fmt::format("queue {0} needs the entries to {0}: give their IDs, or use {1}",
                                                   verb, alternatives));
  }

  entry_selection selection(machine::entry_states default_states = machine::all_entry_states) const {
    auto s = selection_;
    auto& f = s.filter;
    f.states = states_.value_or(default_states);
    s.is_filtered = f.states != default_states || f.failed || !f.group.empty() || !f.type.empty() || !f.search.empty();
    return s;
  }

  void inspecting(CLI::App* g) {
    auto* l = add_named(g, "entries", "List or search a queue's entries in any state", [this] {
      listing_.filter = selection().filter;
      if (all_entries_) listing_.max = std::numeric_limits<std::uint64_t>::max();
      return queue_entries(c, name_, listing_);
    });
    add_filter(l, machine::all_entry_states);
    l->add_flag("--newest-first", listing_.newest_first, "Start with the most recently added entry");
    auto* max = l->add_option("--max", listing_.max, "List at most this many entries")
                    ->check(not_empty())
                    ->capture_default_str();
    l->add_flag("--all", all_entries_, "List all entries that match")->excludes(max);
    auto* e = add_named(g, "entry", "Show an entry's state, message, progress, and result or error",
                        [this] { return queue_entry(c, name_, id_); });
    auto* w = add_named(g, "wait", "Wait until an entry has finished, and print its result",
                        [this] { return print_entry_result(c, name_, await_entry(c, name_, id_, max_wait_)); });
    for (auto* s : {e, w}) s->add_option("ID", id_, "The ID of the entry")->required()->check(not_empty());
    add_span(w, "--max-wait", max_wait_, "Stop waiting after this long, with exit status 5 [default: no limit]");
  }

  void pausing(CLI::App* g) {
    add_named(g, "pause", "Stop delivering entries; producers can still add them, and active ones keep running",
              [this] { return queue_set_paused(c, name_, true); });
    add_named(g, "resume", "Resume deliveries from a paused queue",
              [this] { return queue_set_paused(c, name_, false); });
  }

  void ordering(CLI::App* g) {
    auto* r = add_named(g, "retry", "Make dead letters or delayed entries ready for delivery now", [this] {
      require_entries("retry", "--all");
      return queue_order(c, name_, machine::entry_order::retry, selection(bit_of(machine::entry_state::dead)));
    });
    auto* all =
        r->add_flag("--all", all_entries_, "Retry all dead letters, or the entries that the options below select")
            ->excludes(add_ids(r));
    for (auto* option : add_bulk_options(r, machine::entry_action::retry)) option->needs(all);
    auto* x = add_named(g, "remove", "Remove entries that are not being processed, or delete a whole queue", [this] {
      if (whole_) return queue_drop(c, name_);
      require_entries("remove", "--dead-letters or --whole-queue");
      return queue_order(c, name_, machine::entry_order::remove, selection(bit_of(machine::entry_state::dead)));
    });
    auto* ids = add_ids(x);
    auto* aside = x->add_flag("--dead-letters", all_entries_, "Remove all dead letters")->excludes(ids);
    auto* release = add_release_key(x, "--release-key");
    x->add_flag("--whole-queue", whole_, "Delete the queue and all its entries; this fails while the queue has workers")
        ->excludes(ids, aside, release);
  }

  void discarding(CLI::App* g) {
    auto* x = add_named(g, "cancel", "Cancel waiting or active entries, and ask their handlers to stop", [this] {
      require_entries("cancel", "--all");
      return queue_discard(c, name_, machine::entry_action::cancel, selection());
    });
    auto* all = x->add_flag("--all", all_entries_, "Cancel all entries, or those that the options below select")
                    ->excludes(add_ids(x));
    for (auto* option : add_bulk_options(x, machine::entry_action::cancel)) option->needs(all);
    auto* p = add_named(g, "purge", "Delete all entries or those that match, and keep the queue and its workers",
                        [this] { return queue_discard(c, name_, machine::entry_action::purge, selection()); });
    add_bulk_options(p, machine::entry_action::purge);
    add_release_key(p, "--release-keys");
    add_named(g, "release-key", "Release an idempotency key, so that it can add an entry again",
              [this] { return queue_release_key(c, name_, text_); })
        ->add_option("KEY", text_, "The idempotency key")
        ->required()
        ->check(not_empty());
  }

  /// Adds an option of `queue set` that changes one member.
  template <class T>
  CLI::Option* add_change(CLI::App* s, const std::string& name, T machine::queue_options::*member,
                          const std::string& help) {
    const auto collect = [this, member](const T& value) {
      changes_.emplace_back([member, value](machine::queue_options& o) { o.*member = value; });
    };
    if constexpr (std::is_same_v<T, ms>)
      return add_duration(s, name, collect, help);
    else
      return s->add_option_function<T>(name, collect, help)->check(not_empty());
  }

  /// A backoff raises the maximum backoff. The change comes first, so that --max-backoff overrides that.
  void change_backoff(ms backoff) {
    changes_.emplace(changes_.begin(), [backoff](machine::queue_options& o) {
      o.pause = backoff;
      o.longest_pause = std::max(o.longest_pause, backoff);
    });
  }

  void setting(CLI::App* g) {
    using machine::queue_options;
    auto* s = add_named(g, "set", "Create a queue or change its options",
                        [this] { return queue_set(c, name_, changes_, control_); });
    add_change(s, "--attempts", &queue_options::attempts,
               "Dead-letter an entry after this many failed attempts [default: 10]");
    add_duration(
        s, "--backoff", [this](ms d) { change_backoff(d); },
        "Wait this long before the first retry; the delay doubles with each failure [default: 10s]");
    add_change(s, "--max-backoff", &queue_options::longest_pause,
               "Limit the delay between retries to this duration [default: 1h]");
    add_change(s, "--dedup-window", &queue_options::key_window,
               "Remember idempotency keys for this long [default: 10m]");
    add_change(s, "--max-entries", &queue_options::most_entries,
               "Refuse new entries when the queue holds this many, including dead letters [default: 1000000]");
    add_change(s, "--max-bytes", &queue_options::most_bytes,
               "Limit the total size of all entries, e.g. 500MB or 2GiB [default: 1GiB]")
        ->type_name("SIZE")
        ->transform(byte_size());
    add_change(s, "--warn-length", &queue_options::warn_length,
               "Warn when more than this many entries are waiting [default: 100000]");
    add_change(s, "--warn-age", &queue_options::warn_age,
               "Warn when an entry has been ready, or blocked by its group, for longer than this [default: 1h]");
    s->add_option("--max-concurrency", control_.max_concurrency,
                  "Allow at most this many active entries in the whole cluster [default: 0, no limit]")
        ->check(not_empty());
    s->add_option("--rate-limit", control_.rate_limit,
                  "Allow at most this many deliveries per rate period in the whole cluster [default: 0, no limit]")
        ->check(not_empty());
    add_span(s, "--rate-period", control_.rate_period, "Set the period of the rate limit [default: 1s]");
    add_span(s, "--handler-timeout", control_.handler_timeout,
             "Stop a handler after this long, and count a failed attempt [default: 0, no timeout]");
    add_span(s, "--result-ttl", control_.result_ttl,
             "Keep finished entries and their results for this long [default: 0, not kept]");
    s->add_option_function<std::string>(
         "--on-failure", [this](const std::string& target) { control_.on_failure = target; },
         "Add a notice to this queue when an entry is dead-lettered or expires [default: '', none]")
        ->type_name("QUEUE");
  }

  std::string name_;
  std::string text_;
  queue_add_options add_;
  queue_work_options work_;
  queue_changes changes_;
  machine::queue_control control_;
  entry_selection selection_;
  std::optional<machine::entry_states> states_;
  entry_listing listing_{.max = 100};
  std::uint64_t id_ = 0;
  std::optional<ms> max_wait_;
  std::uint64_t max_ = std::numeric_limits<std::uint64_t>::max();
  bool all_entries_ = false, whole_ = false;
};

}  // namespace

std::vector<CLI::Option*> add_entry_options(CLI::App* s, machine::queue_item& to) {
  const auto set_priority = [&to](unsigned priority) { to.priority = static_cast<std::uint8_t>(priority); };
  const auto set_not_before = [&to](const std::string& text) {
    const auto time = render::parse_rfc3339(text);
    if (!time)
      throw CLI::ValidationError("--not-before", fmt::format("'{}' is not a time such as 2026-12-31T18:00:00Z", text));
    to.not_before = std::max(*time, wall_time(ms(1)));
  };
  return {
      s->add_option("--group", to.group,
                    "Put the entry in this group; a group's entries are processed one at a time, in order")
          ->type_name("NAME")
          ->check(not_empty()),
      s->add_option_function<unsigned>("--priority", set_priority,
                                       "Set the priority; entries with a higher priority are delivered first")
          ->check(not_empty())
          ->check(CLI::Range(0, static_cast<int>(machine::priorities) - 1))
          ->default_str(std::to_string(to.priority)),
      add_span(s, "--delay", to.delay, "Delay delivery for this long"),
      s->add_option_function<std::string>("--not-before", set_not_before,
                                          "Delay delivery until this RFC 3339 time, which an outage does not postpone")
          ->type_name("TIME")
          ->excludes("--delay"),
      add_span(s, "--expires", to.expires,
               "Expire the entry this long after it is added; an expired entry is dropped instead of delivered "
               "[default: never]"),
      add_span(s, "--handler-timeout", to.handler_timeout,
               "Stop the entry's handler after this long, and count a failed attempt [default: the queue's timeout]"),
      s->add_option("--attempts", to.attempts,
                    "Dead-letter the entry after this many failed attempts [default: the queue's number]")
          ->check(not_empty())
          ->check(CLI::Range(std::size_t{1}, machine::limits().queue_attempts)),
      s->add_option("--traceparent", to.traceparent,
                    "Pass this W3C trace context to the worker [default: $TRACEPARENT]"),
  };
}

void add_queue_words(grammar& g) {
  g.groups.push_back(std::make_shared<queue_words>(g));
  g.add_example("queue add", "coterie queue add mail welcome ann@example.com --idempotency-key welcome-17");
  g.add_example("queue add", "coterie queue add mail digest - --priority 2 < addresses.txt");
  g.add_note("queue work",
             "The command reads the entry as one line of JSON from standard input. Exit status 0 completes the entry "
             "unless the command was signalled, and 65 rejects it, which makes it a dead letter. After any other "
             "status, the entry is retried with backoff until it has no attempts left. The node must run on the same "
             "machine.");
  g.add_note("queue work",
             "If the entry is cancelled or times out, the command receives SIGTERM, and SIGKILL within the node's "
             "session TTL; its exit status is then ignored. The command can call 'coterie queue progress' and 'coterie "
             "kv txn --complete', and receives the entry's trace context in $TRACEPARENT. A binary message arrives as "
             "hexadecimal digits.");
  g.add_example("queue work", "coterie queue work mail --concurrency 8 -- ./send");
  g.add_example("queue retry", "coterie queue retry mail --all");
  g.add_example("queue retry", "coterie queue retry mail --all --state dead,delayed --search 'connection refused'");
  g.add_note("queue entries",
             "An entry must match all the options given. Completed, cancelled and expired entries are kept only if the "
             "queue has a result TTL. With --json, each entry is printed in full on its own line.");
  g.add_example("queue entries", "coterie queue entries mail --failed --newest-first");
  g.add_note("queue wait",
             "The queue must have a result TTL. The exit status is 0 if the entry completes, and 1 if it is "
             "dead-lettered, cancelled, expired or not found.");
  g.add_example("queue wait", "coterie queue wait reports 17 --max-wait 5m");
  g.add_note("queue cancel",
             "An active entry stays active, and its group stays blocked, until its handler has stopped or "
             "has outlasted its timeout. With --all, "
             "you must confirm by typing the queue's name, or with --yes.");
  g.add_note("queue purge",
             "Without a filter, this also deletes dead letters and stored results, and cancels active entries. You "
             "must confirm by typing the queue's name, or with --yes.");
  g.add_example("queue purge", "coterie queue purge mail --type digest --dry-run");
  g.add_note("queue set", "Options that you omit keep their current values. The defaults apply to a new queue.");
  g.add_example("queue set", "coterie queue set mail --attempts 5 --backoff 30s --max-backoff 10m");
  g.add_example("queue set", "coterie queue set mail --rate-limit 600 --rate-period 1m --handler-timeout 30s");
}

}  // namespace coterie::command
