// The commands and options for `coterie queue`.
#include <algorithm>
#include <limits>
#include <type_traits>

#include "commands/queue.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class queue_words : word_group {
 public:
  explicit queue_words(grammar& all) : word_group(all) {
    auto* g = add_group("queue", "Add and process entries in work queues, with retries and dead letters");
    adding(g);
    working(g);
    showing(g);
    ordering(g);
    setting(g);
  }

 private:
  CLI::App* add_named(CLI::App* g, const std::string& name, const std::string& help, action a) {
    auto* s = add(g, name, help, std::move(a));
    s->add_option("NAME", name_, "The name of the queue")->required()->check(not_empty());
    return s;
  }

  static void add_span(CLI::App* s, const std::string& name, ms& to, const std::string& help) {
    add_duration(
        s, name, [&to](ms d) { to = d; }, help);
  }

  void adding(CLI::App* g) {
    auto* a = add_named(g, "add", "Enqueue an entry, and print its ID once a quorum has stored it", [this] {
      item_.priority = static_cast<std::uint8_t>(priority_);
      return queue_add(c, name_, item_);
    });
    a->add_option("TYPE", item_.type,
                  "A label of your choice that tells workers what kind of entry this is, e.g. 'welcome'")
        ->required();
    a->add_option("MESSAGE", item_.message, "The message, or - to add one entry for each line of standard input")
        ->required();
    a->add_option("--idempotency-key,--key", item_.key,
                  "Make retries safe: add nothing if an entry with this key was already added within the queue's "
                  "deduplication window")
        ->type_name("KEY")
        ->check(not_empty());
    a->add_option("--group", item_.group,
                  "Put the entry in this group; a group's entries are processed one at a time, in order")
        ->type_name("NAME")
        ->check(not_empty());
    a->add_option("--priority", priority_, "Set the priority; entries with a higher priority are delivered first")
        ->check(not_empty())
        ->check(CLI::Range(0, static_cast<int>(machine::priorities) - 1))
        ->capture_default_str();
    add_span(a, "--delay", item_.delay, "Delay delivery for this long");
    add_span(a, "--expires", item_.expires,
             "Expire the entry this long after it is added; an expired entry is dropped instead of delivered [default: "
             "never]");
  }

  void working(CLI::App* g) {
    auto* w = add_named(g, "work", "Start a worker that runs a command for each entry", [this] {
      work_.name = name_;
      work_.command = command_of("queue work");
      return queue_work(c, work_);
    });
    show_command_argument(w);
    w->add_option("--concurrency,--at-a-time", work_.at_a_time, "Process up to this many entries in parallel")
        ->check(not_empty())
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    w->add_flag("--drain", work_.drain,
                "Exit once the queue has no entries ready for delivery and all its workers are idle");
  }

  void showing(CLI::App* g) {
    add(g, "list", "List all queues with their lengths", [this] { return queue_list(c); });
    add_named(g, "show",
              "Show a queue's statistics, options and dead letters, and the entries that this node is processing",
              [this] { return queue_show(c, name_, max_); })
        ->add_option("--max", max_, "Show at most this many dead letters [default: all]")
        ->check(not_empty());
  }

  void ordering(CLI::App* g) {
    auto* r = add_named(g, "retry", "Move dead letters back into the queue", [this] {
      if (ids_.empty() && !all_aside_)
        throw command_error(wrong_usage, "queue retry needs the entries to retry: give their IDs, or use --all");
      return queue_order(c, name_, machine::entry_order::retry, ids_);
    });
    r->add_flag("--all", all_aside_, "Retry all dead letters")
        ->excludes(r->add_option("ID", ids_, "The IDs of the dead letters, as shown by 'coterie queue show'")
                       ->check(not_empty()));
    auto* x = add_named(g, "remove", "Remove entries that are not being processed, or delete a whole queue", [this] {
      if (whole_) return queue_drop(c, name_);
      if (ids_.empty() && !all_aside_)
        throw command_error(
            wrong_usage,
            "queue remove needs the entries to remove: give their IDs, or use --dead-letters or --whole-queue");
      return queue_order(c, name_, machine::entry_order::remove, ids_);
    });
    auto* ids = x->add_option("ID", ids_, "The IDs of the entries to remove")->check(not_empty());
    auto* aside = x->add_flag("--dead-letters,--aside", all_aside_, "Remove all dead letters")->excludes(ids);
    x->add_flag("--whole-queue", whole_, "Delete the queue and all its entries; this fails while the queue has workers")
        ->excludes(ids, aside);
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
    auto* s =
        add_named(g, "set", "Create a queue or change its options", [this] { return queue_set(c, name_, changes_); });
    add_change(s, "--attempts", &queue_options::attempts,
               "Dead-letter an entry after this many failed attempts [default: 10]");
    add_duration(
        s, "--backoff,--pause", [this](ms d) { change_backoff(d); },
        "Wait this long before the first retry; the delay doubles with each failure [default: 10s]");
    add_change(s, "--max-backoff,--longest-pause", &queue_options::longest_pause,
               "Limit the delay between retries to this duration [default: 1h]");
    add_change(s, "--dedup-window,--key-window", &queue_options::key_window,
               "Remember idempotency keys for this long [default: 10m]");
    add_change(s, "--max-entries,--most-entries", &queue_options::most_entries,
               "Refuse new entries when the queue holds this many, including dead letters [default: 1000000]");
    add_change(s, "--max-bytes,--most-bytes", &queue_options::most_bytes,
               "Limit the total size of all entries, e.g. 500MB or 2GiB [default: 1GiB]")
        ->type_name("SIZE")
        ->transform(CLI::AsSizeValue(true).description(""));
    add_change(s, "--warn-length", &queue_options::warn_length,
               "Warn when more than this many entries are waiting [default: 100000]");
    add_change(s, "--warn-age", &queue_options::warn_age,
               "Warn when an entry that is ready for delivery has waited longer than this for a worker [default: 1h]");
  }

  std::string name_;
  machine::queue_item item_;
  unsigned priority_ = item_.priority;
  queue_work_options work_;
  queue_changes changes_;
  std::vector<std::uint64_t> ids_;
  std::uint64_t max_ = std::numeric_limits<std::uint64_t>::max();
  bool all_aside_ = false, whole_ = false;
};

}  // namespace

void add_queue_words(grammar& g) {
  g.groups.push_back(std::make_shared<queue_words>(g));
  g.add_example("queue add", "coterie queue add mail welcome ann@example.com --idempotency-key welcome-17");
  g.add_example("queue add", "coterie queue add mail digest - --priority 2 < addresses.txt");
  g.add_note("queue work",
             "The command reads the entry as one line of JSON from standard input. Exit status 0 completes the entry, "
             "and 65 rejects it, which makes it a dead letter. After any other status, the entry is retried with "
             "backoff until it has no attempts left. The node must run on the same machine.");
  g.add_example("queue work", "coterie queue work mail --concurrency 8 -- ./send");
  g.add_example("queue retry", "coterie queue retry mail --all");
  g.add_note("queue set", "Options that you omit keep their current values. The defaults apply to a new queue.");
  g.add_example("queue set", "coterie queue set mail --attempts 5 --backoff 30s --max-backoff 10m");
}

}  // namespace coterie::command
