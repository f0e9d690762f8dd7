// The commands and options for `coterie queue`.
#include <limits>

#include "commands/queue.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class queue_words : word_group {
 public:
  explicit queue_words(grammar& all) : word_group(all) {
    auto* g = add_group("queue", "work that the nodes share: each entry is done by one at a time");
    adding(g);
    working(g);
    showing(g);
    ordering(g);
    setting(g);
  }

 private:
  CLI::App* add_named(CLI::App* g, const std::string& name, const std::string& help, action a) {
    auto* s = add(g, name, help, std::move(a));
    s->add_option("NAME", name_)->required()->check(not_empty());
    return s;
  }

  template <class Span>
  static void add_span(CLI::App* s, const std::string& name, Span& to, const std::string& help) {
    add_duration(
        s, name, [&to](ms d) { to = d; }, help);
  }

  void adding(CLI::App* g) {
    auto* a = add_named(g, "add", "add an entry, durable on a majority; prints its id", [this] {
      item_.priority = static_cast<std::uint8_t>(priority_);
      return queue_add(c, name_, item_);
    });
    a->add_option("TYPE", item_.type)->required();
    a->add_option("MESSAGE", item_.message, "the message, or - for one entry a line of standard input")->required();
    a->add_option("--key", item_.key, "makes repeating it safe")->check(not_empty());
    a->add_option("--group", item_.group, "entries of one group are done one after the other")->check(not_empty());
    a->add_option("--priority", priority_, "higher ones go first")
        ->check(not_empty())
        ->check(CLI::Range(0, static_cast<int>(machine::priorities) - 1))
        ->capture_default_str();
    add_span(a, "--delay", item_.delay, "it is not due before that time is over");
    add_span(a, "--expires", item_.expires, "it is dropped when its turn comes later than that [never]");
  }

  void working(CLI::App* g) {
    auto* w = add_named(g, "work", "run a command for each entry: queue work NAME -- CMD...", [this] {
      work_.name = name_;
      work_.command = command_of("queue work");
      return queue_work(c, work_);
    });
    w->add_option("--at-a-time", work_.at_a_time, "so many commands side by side")
        ->check(not_empty())
        ->check(CLI::Range(1, 1'000))
        ->capture_default_str();
    w->add_flag("--drain", work_.drain, "end when no entry is due or taken");
  }

  void showing(CLI::App* g) {
    add(g, "list", "all queues, with their lengths", [this] { return queue_list(c); });
    add_named(g, "show", "a queue's numbers and options, what runs on this node, and what is aside",
              [this] { return queue_show(c, name_, max_); })
        ->add_option("--max", max_, "so many of the entries that are aside [all]")
        ->check(not_empty());
  }

  void ordering(CLI::App* g) {
    auto* r = add_named(g, "retry", "make entries that are aside due again", [this] {
      if (ids_.empty() && !all_aside_) throw command_error(wrong_usage, "queue retry needs ids of entries, or --all");
      return queue_order(c, name_, machine::entry_order::retry, ids_);
    });
    r->add_flag("--all", all_aside_, "all that are aside")->excludes(r->add_option("ID", ids_)->check(not_empty()));
    auto* x = add_named(g, "remove", "remove entries that no worker has, or a queue", [this] {
      if (whole_) return queue_drop(c, name_);
      if (ids_.empty() && !all_aside_)
        throw command_error(wrong_usage, "queue remove needs ids of entries, --aside, or --whole-queue");
      return queue_order(c, name_, machine::entry_order::remove, ids_);
    });
    auto* ids = x->add_option("ID", ids_)->check(not_empty());
    auto* aside = x->add_flag("--aside", all_aside_, "all that are aside")->excludes(ids);
    x->add_flag("--whole-queue", whole_, "the queue with all its entries; it must have no workers")
        ->excludes(ids, aside);
  }

  void setting(CLI::App* g) {
    auto* s = add_named(g, "set", "make a queue, or change the options that are named",
                        [this] { return queue_set(c, name_, changes_); });
    s->add_option("--attempts", changes_.attempts, "an entry that failed so often is put aside [10]")
        ->check(not_empty());
    add_span(s, "--pause", changes_.pause, "after the first failure; it doubles with each [10s]");
    add_span(s, "--longest-pause", changes_.longest_pause, "up to that [1h]");
    add_span(s, "--key-window", changes_.key_window, "how long keys are remembered [10m]");
    s->add_option("--most-entries", changes_.most_entries, "more are refused; those aside count [1000000]")
        ->check(not_empty());
    s->add_option("--most-bytes", changes_.most_bytes, "of all entries, as 500MB or 2GiB [1GiB]")
        ->type_name("SIZE")
        ->check(not_empty())
        ->transform(CLI::AsSizeValue(true).description(""));
    s->add_option("--warn-length", changes_.warn_length, "a longer queue is a warning [100000]")->check(not_empty());
    add_span(s, "--warn-age", changes_.warn_age, "so is an entry that has been due for longer [1h]");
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

void add_queue_words(grammar& g) { g.groups.push_back(std::make_shared<queue_words>(g)); }

}  // namespace coterie::command
