// The commands and options for `coterie instances` and `coterie instance`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class instance_words : word_group {
 public:
  explicit instance_words(grammar& all) : word_group(all) {
    auto* list = add(&app, "instances", "List the application instances that have a client session",
                     [this] { return watch_ ? instance_watch(c, name_) : instance_list(c, name_); });
    list->add_option("APPLICATION", name_, "The application whose instances are listed [default: all applications]");
    list->add_flag("--watch", watch_, "Print the list again when a session opens, ends or changes its state");

    auto* g = add_group("instance", "Drain, activate or prune application instances, or revoke a session");
    auto* drain = add(g, "passivate", "Stop giving locks, job runs and queue entries to an instance",
                      [this] { return instance_set_passive(c, name_, true); });
    auto* resume = add(g, "activate", "Let a passive instance accept work again",
                       [this] { return instance_set_passive(c, name_, false); });
    for (auto* change : {drain, resume})
      change->add_option("INSTANCE", name_, "The instance, as APPLICATION/INSTANCE")->required();
    auto* cancel = add(g, "revoke", "Revoke a client session, so that it expires within its TTL",
                       [this] { return instance_revoke(c, session_); });
    cancel->add_option("SESSION", session_, "The session's ID, as shown by 'coterie instances'")->required();
    auto* prune = add(g, "prune", "Remove the journal cursors of named instances that no longer run",
                      [this] { return instance_prune(c, name_, unused_for_); });
    prune->add_option("APPLICATION", name_, "The application whose instances are pruned [default: all applications]")
        ->check(not_empty());
    add_duration(
        prune, "--unused-for", [this](ms d) { unused_for_ = d; },
        "Prune the instances that have no session, and have not used a cursor for this long, e.g. 1d")
        ->required();
  }

 private:
  std::string name_;
  std::uint64_t session_ = 0;
  ms unused_for_{};
  bool watch_ = false;
};

}  // namespace

void add_instance_words(grammar& g) {
  g.groups.push_back(std::make_shared<instance_words>(g));
  g.add_note(
      "instances",
      "At most 20 locks are listed for each session. With --json, the list also has its queues and job runners.");
  g.add_example("instances", "coterie instances shop --watch");
  g.add_note("instance passivate",
             "The command does not wait for the instance to finish its work. A named instance stays passive across "
             "restarts, until you run 'coterie instance activate'.");
  g.add_example("instance passivate", "coterie instance passivate shop/web-1");
  g.add_note("instance prune",
             "A pruned instance that returns starts at the oldest retained entry of each journal. A passive instance "
             "stays passive.");
  g.add_example("instance prune", "coterie instance prune shop --unused-for 1d");
  g.add_note("instance revoke", "The client can open a new session. To prevent that, remove its API token.");
  g.add_example("instance revoke", "coterie instance revoke 4711");
}

}  // namespace coterie::command
