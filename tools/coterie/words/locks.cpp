// The commands and options for locks and elections.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class lock_words : word_group {
 public:
  explicit lock_words(grammar& g) : word_group(g) {
    locks();
    elections();
  }

 private:
  void locks() {
    auto* g = add_group("lock", "Acquire and inspect distributed locks and semaphores");
    add_stale(add(g, "list", "List the locks that are currently held", [this] { return lock_list(c, "", stale_); }));
    auto* s = add(g, "show", "Show a lock's holder and fencing token", [this] { return lock_list(c, name_, stale_); });
    s->add_option("NAME", name_, "The name of the lock")->required();
    add_stale(s);
    auto* e = add(g, "exec", "Acquire a lock, run a command, and release the lock when the command exits", [this] {
      exec_.command = command_of("lock exec");
      return lock_exec(c, exec_);
    });
    show_command_argument(e);
    e->add_option("NAME", exec_.name, "The name of the lock")->required();
    add_duration(
        e, "--wait", [this](ms d) { exec_.wait = d; },
        "Wait at most this long for the lock; 0 tries once [default: no limit]");
    auto* shared = e->add_flag("--shared", exec_.shared, "Acquire the lock in shared (read) mode");
    e->add_option("--permits", exec_.permits, "Treat NAME as a semaphore with this many permits, and acquire one")
        ->check(CLI::Range(1, 1'000))
        ->excludes(shared);
    add_duration(
        e, "--delay", [this](ms d) { exec_.delay = d; },
        "Keep the lock unavailable for this long if it is lost rather than released, e.g. in a crash [default: 0s]");
    auto* b = add(g, "break", "Force the release of a lock, regardless of who holds it",
                  [this] { return lock_break(c, name_, fence_); });
    b->add_option("NAME", name_, "The name of the lock")->required();
    b->add_option("FENCE", fence_, "The current holder's fencing token, as shown by 'coterie lock show'")->required();
  }

  void elections() {
    auto* l = add(&app, "lead", "Campaign in a leader election, and run a command while elected",
                  [this] { return lead(c, name_, label_, command_of("lead")); });
    show_command_argument(l);
    l->add_option("NAME", name_, "The name of the election")->required();
    l->add_option("--label", label_,
                  "Attach a label to this candidate, e.g. your service's address. The command 'coterie leader' shows "
                  "the elected candidate's label");
    add(&app, "leader", "Show the current leader of an election", [this] { return show_leader(c, name_); })
        ->add_option("NAME", name_, "The name of the election")
        ->check(not_empty())
        ->required();
  }

  lock_exec_options exec_;
  std::uint64_t fence_ = 0;
  std::string name_, label_;
};

}  // namespace

void add_lock_words(grammar& g) {
  g.groups.push_back(std::make_shared<lock_words>(g));
  g.add_note("lock exec",
             "The command receives the fencing token in $COTERIE_FENCE, and is terminated if the lock is lost. The "
             "exit status is that of the command, or 101 to 107 if the lock was not acquired or was lost.");
  g.add_example("lock exec", "coterie lock exec nightly --wait 0 -- /usr/bin/backup --full");
  g.add_example("lock show", "coterie lock show nightly");
  g.add_note("lock break", "The lock may be granted again before the current holder is notified.");
  g.add_example("lead", "coterie lead shop.indexer -- /usr/bin/indexer");
  g.add_note("leader", "The exit status is 1 if the election has no leader.");
  g.add_example("leader", "coterie leader shop.indexer");
}

}  // namespace coterie::command
