// The commands and options for `coterie journal`.
#include "services/journals/protocol.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class journal_words : word_group {
 public:
  explicit journal_words(grammar& g) : word_group(g) { journals(); }

 private:
  void journals() {
    auto* g = add_group("journal", "Append to and consume journals, which are durable, ordered event logs");
    auto* a = add(g, "append", "Append an entry, and print its ID once a quorum has stored it",
                  [this] { return journal_append(c, name_, type_, text_, key_, lock_, fence_); });
    a->add_option("NAME", name_, "The name of the journal")->required();
    a->add_option("TYPE", type_,
                  "A label of your choice that tells consumers what kind of entry this is, e.g. 'created'")
        ->required();
    a->add_option("MESSAGE", text_, "The message, or - to append one entry for each line of standard input")
        ->required();
    a->add_option("--idempotency-key", key_,
                  "Deduplicate by this key, so that retrying the command does not append twice")
        ->type_name("KEY");
    auto* lock =
        a->add_option("--lock", lock_, "Append only if this lock is still held with the fencing token in --fence")
            ->type_name("NAME")
            ->check(not_empty());
    auto* fence = a->add_option("--fence", fence_,
                                "Give the fencing token of the lock named by --lock. Commands run by 'coterie lock "
                                "exec' receive the token in $COTERIE_FENCE")
                      ->check(not_empty());
    lock->needs(fence);
    fence->needs(lock);
    auto* p = add(g, "peek", "Show the journal entries that this node has not processed yet, without consuming them",
                  [this] { return journal_peek(c, name_, max_, stale_, consumer_); });
    p->add_option("NAME", name_, "The name of the journal")->required();
    add_consumer(p, consumer_);
    add_stale(p);
    p->add_option("--max", max_, "Show at most this many entries")->check(CLI::Range(1, 10'000))->capture_default_str();
    auto* x = add(g, "process",
                  "Pipe unprocessed journal entries to a command, and mark them as processed if the command succeeds",
                  [this] {
                    process_.command = command_of("journal process");
                    return journal_process(c, process_);
                  });
    show_command_argument(x);
    x->add_option("NAME", process_.name, "The name of the journal")->required();
    x->add_option("--max", process_.max, "Pass at most this many entries in each batch")
        ->check(CLI::Range(1, 10'000))
        ->capture_default_str();
    x->add_flag("--follow", process_.follow, "Keep running, and process new entries as they arrive");
    x->add_flag("--skip-gaps", process_.skip_gaps,
                "Print a warning and continue if unprocessed entries have expired, instead of failing");
    add_duration(
        x, "--drain-timeout", [this](ms d) { process_.drain_timeout = d; },
        "After a signal, let the command finish for this long before forwarding the signal to it [default: 5s]");
    add_consumer(x, process_.consumer);
    auto* n = add(g, "count", "Count the journal entries that this node has not processed yet",
                  [this] { return journal_count(c, name_, stale_, consumer_); });
    n->add_option("NAME", name_, "The name of the journal")->required();
    add_stale(n);
    add_consumer(n, consumer_);
    auto* r =
        add(g, "reset", "Skip all unprocessed entries by moving a consumer's read position to the end of the journal",
            [this] { return journal_reset(c, name_, consumer_); });
    r->add_option("NAME", name_, "The name of the journal")->required();
    add_consumer(r, consumer_);
    auto* f = add(g, "follow", "Print new journal entries as they arrive, without marking them as processed",
                  [this] { return journal_follow(c, name_, all_ ? 0 : after_); });
    f->add_option("NAME", name_, "The name of the journal")->required();
    auto* after = f->add_option("--after", after_, "Start after the entry with this ID");
    f->add_flag("--all", all_, "Start with the oldest retained entry")->excludes(after);
    cursors(g);
    auto* s = add(g, "set", "Set how long all nodes retain a journal's entries",
                  [this] { return journal_set(c, name_, retention_); });
    s->add_option("NAME", name_, "The name of the journal")->required();
    add_duration(
        s, "--retention", [this](ms d) { retention_ = d; },
        "Delete entries that are older than this, from 1s to 3650d. A new journal retains them for 48h")
        ->check(has_unit)
        ->required();
    auto* l = add(g, "allow", "Set a journal's maximum message length, which is 2047 characters by default",
                  [this] { return journal_allow(c, name_, characters_); });
    l->add_option("NAME", name_, "The name of the journal")->required();
    l->add_option("CHARACTERS", characters_, "The maximum length of a message, from 2047 to 1048576 characters")
        ->required();
  }

  void cursors(CLI::App* g) {
    auto* o = add(g, "consumers", "List the cursors of all nodes and instances in a journal, with their lag", [this] {
      if (consumer_.empty()) return journal_consumers(c, name_);
      return journal_remove_cursor(c, cursor());
    });
    o->add_option("NAME", name_, "The name of the journal")->required();
    auto* remove = o->add_option("--remove", consumer_, "Delete this consumer's cursor on this node")
                       ->type_name("CONSUMER")
                       ->check(not_empty());
    add_instance(o)->needs(remove);
    auto* s = add(g, "skip-gap", "Move a cursor past the entries that have expired, without skipping retained ones",
                  [this] { return journal_skip_gap(c, cursor()); });
    s->add_option("NAME", name_, "The name of the journal")->required();
    add_consumer(s, consumer_);
    add_instance(s);
    add(g, "list", "List the journals, with their retained entries and their consumers' lag",
        [this] { return journal_list(c); });
  }

  /// A number alone would mean seconds, which deletes the entries of an operator who meant days.
  static std::string has_unit(const std::string& duration) {
    const bool is_number = duration.find_first_not_of("0123456789.") == std::string::npos;
    return is_number ? "'" + duration + "' has no unit: write e.g. 90s, 12h or 7d" : "";
  }

  static void add_consumer(CLI::App* to, std::string& name) {
    to->add_option("--consumer", name,
                   "Use this consumer's read position in the journal instead of the node's default read position")
        ->type_name("NAME")
        ->check(not_empty());
  }

  cursor_name cursor() const { return {name_, consumer_ == "-" ? "" : consumer_, instance_}; }

  CLI::Option* add_instance(CLI::App* to) {
    return to->add_option("--instance", instance_, "Change a cursor of this named instance instead of this node")
        ->type_name("APPLICATION/INSTANCE")
        ->check(not_empty());
  }

  std::string lock_, name_, type_, text_, key_, consumer_, instance_;
  std::uint64_t fence_ = 0, after_ = wire::from_now;
  journal_process_options process_;
  std::uint32_t characters_ = 0, max_ = 10;
  ms retention_{0};
  bool all_ = false;
};

}  // namespace

void add_journal_words(grammar& g) {
  g.groups.push_back(std::make_shared<journal_words>(g));
  g.add_example("journal append", "coterie journal append orders created 'order 17' --idempotency-key order-17");
  g.add_note("journal process",
             "The command reads one JSON object per line from standard input. Entries are delivered again after a "
             "failure, a forwarded signal or a crash, so the command must be idempotent. If unprocessed entries "
             "have expired, every call fails until you run 'coterie journal skip-gap'.");
  g.add_example("journal process", "coterie journal process orders --consumer mail --follow -- ./send.py");
  g.add_note(
      "journal list",
      "LAG is the number of unprocessed entries, for the three cursors with the most; --json has the others too. A ~ "
      "marks an estimate. Of more than 200 journals, those with the worst lag are listed. The command needs no "
      "quorum.");
  g.add_note(
      "journal consumers",
      "The name - stands for a default cursor. COUNT includes expired entries, and OLDEST is the age of the first "
      "unprocessed one. Each other node reports only its 200 cursors with the worst lag. A removed cursor starts "
      "again at the oldest retained entry.");
  g.add_example("journal consumers", "coterie journal consumers orders --remove mail --instance shop/web-1");
  g.add_example("journal skip-gap", "coterie journal skip-gap orders --consumer mail");
  g.add_example("journal set", "coterie journal set orders --retention 7d");
  g.add_example("journal follow", "coterie journal follow orders --all");
}

}  // namespace coterie::command
