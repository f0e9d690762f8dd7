// The commands and options for members, keys, the cluster as a whole, and plugins.
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "shell/output.hpp"
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class cluster_words : word_group {
 public:
  explicit cluster_words(grammar& g) : word_group(g) {
    of_members();
    of_keys();
    of_cluster();
    of_homes();
  }

 private:
  void add_members() {
    auto* m = add(&app, "members", "List the members of the cluster, with their roles, lag and broken links",
                  [this] { return members(c, members_); });
    const auto add_filter = [&](const std::string& what, std::vector<std::string>& to, const std::string& help,
                                const std::vector<std::string>& allowed) {
      const auto choices = fmt::format("{}", fmt::join(allowed, ", "));
      m->add_option("--" + what, to, fmt::format("{}: {}", help, choices))
          ->type_name(what == "state" ? "STATE,..." : "ROLE,...")
          ->delimiter(',')
          ->allow_extra_args(false)
          ->check([=](const std::string& value) {
            return std::ranges::find(allowed, value) != allowed.end()
                       ? std::string()
                       : fmt::format("'{}' is not a {}; choose from {}", value, what, choices);
          });
    };
    add_filter("state", members_.filter.states, "List only members in one of these states",
               {"alive", "suspect", "stopping", "unreachable", "failed", "left", "passive", "stopped"});
    add_filter("role", members_.filter.roles, "List only members with one of these roles (the leader is also a voter)",
               {"leader", "voter", "standby", "observer"});
    m->add_option("--tag", members_.filter.tags, "List only members with this tag; repeat it to require several tags")
        ->type_name("KEY[=VALUE]")
        ->allow_extra_args(false)
        ->check(not_an_option_of(m))
        ->check([](const std::string& tag) {
          return tag.empty() || tag.starts_with('=') ? fmt::format("'{}' has no key; write KEY or KEY=VALUE", tag) : "";
        });
    m->add_flag("--watch", members_.watch, "Refresh the list every second, also across restarts of the node");
    m->add_option("--wait", members_.wait,
                  "Wait until the node is ready and the cluster has N live members that pass the filters. With "
                  "--state, wait only until N members pass the filters. --timeout limits the wait");
  }

  int run_status() const {
    if (ready_) return show_ready(c, check_wait_.value_or(ms(0)));
    if (replaceable_) return show_replaceable(c, check_wait_.value_or(ms(0)));
    if (check_wait_) throw command_error(wrong_usage, "--wait requires --ready or --replaceable");
    return show_status(c, verbose_);
  }

  void of_members() {
    add_members();
    auto* status = add(&app, "status", "Show the health of the node and the cluster, with warnings and their fixes",
                       [this] { return run_status(); });
    status->add_flag("--verbose", verbose_,
                     "Also show the node's IDs, role, log position and key, and why the leader was chosen");
    auto* ready = status->add_flag("--ready", ready_,
                                   "Check readiness without printing anything. Exit with 0 if the node is ready, 1 if "
                                   "it is not, or 3 if it does not respond");
    status
        ->add_flag(
            "--replaceable", replaceable_,
            "Check whether the cluster can safely stop one node now, and print the reason if it cannot. Exit with 0 if "
            "it can, 1 if it cannot, 3 if the queried node does not respond, or 4 if there is no quorum")
        ->excludes(ready);
    add_duration(
        status, "--wait", [this](ms d) { check_wait_ = d; },
        "Wait up to this long for --ready or --replaceable to pass. If fewer than three nodes can vote, --replaceable "
        "fails immediately, unless two running nodes have --transfer-vote-on-stop [default: 0s]");
    auto* e = add(&app, "events", "Stream cluster events, such as membership changes and job runs",
                  [this] { return events(c, since_, kinds_); });
    e->add_option("--since", since_, "Start after the event with this index")->capture_default_str();
    e->add_option("--kind", kinds_,
                  "Show only events of these kinds (e.g. job.finished) or with these first parts (e.g. job). 'cluster' "
                  "selects the changes of members, the leader and this node")
        ->type_name("KIND,...")
        ->delimiter(',')
        ->allow_extra_args(false);
    add(&app, "why", "Explain a member's recent state changes (e.g. from alive to unreachable), as seen by this node",
        [this] { return why(c, name_); })
        ->add_option("NODE", name_, "The member's name, or a prefix of its ID")
        ->required();
    add(&app, "rtt", "Show the network round-trip time between two members", [this] { return rtt(c, names_); })
        ->add_option(
            "NODES", names_,
            "The names of two members. If you name only one, the other is the node that the CLI is connected to")
        ->expected(1, 2)
        ->required();
    add(&app, "remove", "Remove a dead member from the cluster permanently", [this] { return remove_member(c, name_); })
        ->add_option("NODE", name_, "The member's name, or at least the first four digits of its ID")
        ->required();
    add(&app, "leave", "Make this node leave the cluster permanently", [this] { return leave(c); });
    add(&app, "activate", "Let a drained (passive) node accept work again; this undoes 'coterie passivate'",
        [this] { return activate(c); });
    auto* p = add(&app, "passivate", "Drain this node for maintenance", [this] { return passivate(c, drain_); });
    add_duration(
        p, "--drain", [this](ms d) { drain_ = d; },
        "Give running jobs this long to finish before they are asked to stop [default: 30s]");
    auto* t = add(&app, "tag", "Show or change this node's tags; changes are lost when the node restarts",
                  [this] { return tag(c, tag_); });
    t->add_option("TAGS", tag_.set, "The tags to set, each as KEY=VALUE");
    t->add_option("--remove", tag_.remove, "Remove the tag with this key; can be repeated")
        ->type_name("KEY")
        ->allow_extra_args(false);
  }

  void of_keys() {
    auto* keys = add_group("key", "Generate and rotate the cluster key, which secures traffic between nodes");
    keys->group("Security commands");
    auto* made = add(keys, "generate", "Generate a cluster key file to pass to 'coterie run --key'",
                     [this] { return key_generate(c, text_); });
    made->add_option("FILE", text_, "The file to create [default: standard output]");
    add(keys, "list", "List the cluster keys that are installed on the members, or those in a key file", [this] {
      return key_list(c, text_);
    })->add_option("FILE", text_, "A key file to read instead of querying the members");
    auto* more = add(keys, "install", "Install an additional key on all members, without encrypting with it yet",
                     [this] { return key_install(c, text_); });
    more->add_option("FILE", text_, "The file that contains the key, or - for standard input")->required();
    auto* use = add(keys, "use", "Make all members encrypt with an installed key",
                    [this] { return key_use(c, name_, force_); });
    use->add_option("KEY", name_, "The key's short name, e.g. 5f0c2a, as shown by 'coterie key list'")->required();
    use->add_flag("--force", force_,
                  "Switch to the key even if some members have not installed it; those members are disconnected");
    add(keys, "remove", "Remove an old cluster key from all members; the key must no longer be in use",
        [this] { return key_remove(c, name_); })
        ->add_option("KEY", name_, "The key's short name, e.g. 5f0c2a, as shown by 'coterie key list'")
        ->required();
  }

  void of_cluster() {
    auto* g = add_group("cluster", "Manage Raft leadership, upgrades, backups and disaster recovery");
    auto* i = add(g, "init", "Unblock a new cluster that cannot form, e.g. because a seed node is missing",
                  [this] { return cluster_init(c, init_); });
    i->add_option(
         "--without", init_.without,
         "Form the cluster without waiting for these seed nodes. Run this on one of the remaining seeds. It is safe "
         "only if the omitted seeds will never return with their data, and no remaining seed has lost its data")
        ->type_name("SEED,...")
        ->delimiter(',')
        ->allow_extra_args(false);
    i->add_option("--discard", init_.discard,
                  "Discard an unfinished attempt to form the cluster. RECORD is the ID that 'coterie status' shows for "
                  "the attempt. Run this on each node that recorded the attempt. It is safe only if the attempt never "
                  "produced a cluster")
        ->type_name("RECORD");
    add(g, "voters", "List the Raft voters and the nodes that can become voters", [this] { return cluster_voters(c); });
    add(g, "transfer",
        "Transfer Raft leadership to another voter, and keep that voter as the preferred leader for an hour",
        [this] { return cluster_transfer(c, name_); })
        ->add_option("NODE", name_, "The name of the voter that should become the leader")
        ->required();
    auto* from = add(g, "lead-from", "Show or set the preferred zone for the Raft leader",
                     [this] { return cluster_lead_from(c, lead_zone_); });
    auto* zone = from->add_option_function<std::string>(
        "ZONE", [this](const std::string& s) { lead_zone_ = s; },
        "The preferred zone, as set on nodes with --tag zone=ZONE. The Raft leader is chosen from this zone whenever "
        "the zone has a healthy voter");
    from->add_flag_callback(
            "--anywhere", [this] { lead_zone_.emplace(); },
            "Clear the preferred zone, so that the voter with the lowest latency to the other members becomes the "
            "leader")
        ->excludes(zone);
    add(g, "read-lease", "Show or set the lease that lets the leader serve reads without a quorum round trip",
        [this] { return cluster_read_lease(c, read_lease_); })
        ->add_option_function<std::string>(
            "LEASE",
            [this](const std::string& s) {
              read_lease_ = s == "off" ? ms(0) : parse_duration(s);
              if (!read_lease_)
                throw CLI::ValidationError(
                    "LEASE", fmt::format("'{}' is not a valid lease: use a duration such as 500ms, or off", s));
            },
            "The duration of the leader's read lease, from 50ms to 1s, or 'off' to disable read leases");
    add(g, "level",
        "Show the feature level (the cluster-wide compatibility version), or freeze it to keep an upgrade reversible",
        [this] { return cluster_level(c, hold_level_); })
        ->add_option_function<std::string>(
            "CHANGE", [this](const std::string& s) { hold_level_ = s == "hold"; },
            "Use 'hold' to keep a new version's features disabled, so that you can still roll back an upgrade. Use "
            "'release' to let the cluster enable them once all nodes are upgraded")
        ->check(CLI::IsMember({"hold", "release"}));
    auto* quotas = add(g, "quotas", "Show the usage and maximum of every quota, or set those of the key-value store",
                       [this] { return cluster_quotas(c, max_kv_keys_, max_kv_bytes_); });
    quotas
        ->add_option("--max-kv-keys", max_kv_keys_,
                     "Allow this many keys, up to 10000000. Every node keeps all keys in memory. A new cluster "
                     "allows 2000000")
        ->check(not_empty());
    quotas
        ->add_option("--max-kv-bytes", max_kv_bytes_,
                     "Allow values of this total size, up to 40GiB. Every node keeps all values on its disk. A new "
                     "cluster allows 8GiB")
        ->type_name("SIZE")
        ->transform(byte_size());
    add(g, "resume", "Let a cluster serve again after it has stopped for a restored or recovered copy of itself",
        [this] { return cluster_resume(c, text_); })
        ->add_option("ID", text_,
                     "The id of the cluster to resume, or its first four digits. Stop the other cluster first, or both "
                     "will grant the same locks")
        ->required();
    add(g, "verify", "Check that all members have the same data", [this] { return cluster_verify(c); });
    auto* s = add(g, "snapshot", "Back up the cluster's replicated state to a snapshot file",
                  [this] { return cluster_snapshot(c, backup_); });
    s->add_option("FILE", backup_.file, "The snapshot file to create, or - for standard output")->required();
    s->add_flag("--stale", backup_.stale,
                "Back up the node's local replica. This works without a quorum, but the backup may lack recent writes");
    const auto add_new_home = [&](CLI::App* r) {
      auto* config = r->add_option("--config", backup_.config,
                                   "Take the first node's data directory, name, address and cluster name from its "
                                   "configuration file")
                         ->type_name("FILE");
      r->add_option("--data", backup_.data,
                    "Create this data directory for the restored cluster's first node; required without --config")
          ->type_name("DIR")
          ->excludes(config);
      r->add_option("--name", backup_.name,
                    "Set the name of the restored cluster's first node; required without --config")
          ->type_name("NAME")
          ->excludes(config);
      r->add_option("--bind", backup_.bind,
                    "Set the address at which the restored cluster's first node will be reachable")
          ->type_name("HOST:PORT")
          ->capture_default_str()
          ->excludes(config);
      r->add_option("--cluster", backup_.cluster,
                    "Set the name of the restored cluster [default: the original cluster's name]")
          ->type_name("NAME")
          ->excludes(config);
    };
    auto* r =
        add(g, "restore", "Create a new cluster from a snapshot file", [this] { return cluster_restore(c, backup_); });
    r->add_option("FILE", backup_.file,
                  "The snapshot file, created by 'coterie cluster snapshot', or - for standard input")
        ->required();
    add_new_home(r);
    auto* x = add(g, "recover", "Create a new cluster from one member's data after a permanent loss of quorum",
                  [this] { return cluster_recover(c, backup_); });
    x->add_option("--from", backup_.from, "Read a surviving member's data from this directory; stop that member first")
        ->type_name("DIR")
        ->required();
    x->add_option("--before", backup_.before,
                  "Omit this log entry and all later ones, and list them. Use this only if no node can apply that "
                  "entry, even after a restart and an upgrade")
        ->type_name("INDEX")
        ->check(not_empty());
    x->add_flag("--verbose", backup_.verbose,
                "Print each log entry's index to standard error before applying it, to find an entry that crashes");
    add_new_home(x);
  }

  void of_homes() {
    add(&app, "home", "Show the paths of the node's data directory and, if set, its --shared-home directory",
        [this] { return home(c); });
    auto* l = add_group("plugin", "Compare the versions of your application's plugins across nodes");
    add(l, "list", "List each plugin version and the nodes that have it", [this] { return plugin_list(c); });
    auto* k =
        add(l, "check", "Check your application's plugins for invalid manifest files and for mismatches between nodes",
            [this] { return plugin_check(c, text_); });
    k->add_option("SHARED_HOME", text_,
                  "The directory of files that all nodes share (their --shared-home setting). If you specify it, the "
                  "command checks only the plugin manifests in that directory and works without a running node");
  }

  backup_options backup_;
  cluster_init_options init_;
  members_options members_;
  tag_options tag_;
  std::string name_, text_;
  std::vector<std::string> names_;
  std::optional<ms> read_lease_, check_wait_;
  std::optional<std::string> lead_zone_;
  std::optional<bool> hold_level_;
  std::optional<std::uint64_t> max_kv_keys_, max_kv_bytes_;
  ms drain_{30'000};
  std::uint64_t since_ = 0;
  std::vector<std::string> kinds_;
  bool ready_ = false, replaceable_ = false, verbose_ = false, force_ = false;
};

}  // namespace

void add_cluster_words(grammar& g) {
  g.groups.push_back(std::make_shared<cluster_words>(g));
  g.add_note(
      "members",
      "LAG is the number of committed log entries that a member lacks. A member that was stopped gracefully is "
      "shown as stopped. It also matches --state unreachable, which is its state in JSON. A member that has crashed "
      "is first unreachable and then failed, so filter by both states.");
  for (const char* command : {"members", "status", "events"})
    g.add_note(command,
               "From another machine, pass --node https://HOST:PORT and --token-file with a read-only token. If no "
               "local node is running, COTERIE_API, COTERIE_TOKEN and COTERIE_CA also work.");
  g.add_example("members", "coterie members --wait 3 --timeout 30s");
  g.add_example("members", "coterie members --state unreachable,failed");
  g.add_example("members", "coterie members --role voter --tag zone=frankfurt --watch");
  g.add_example("members", "coterie members --node https://node1:7420 --token-file ops.token");
  g.add_example("status", "coterie status");
  g.add_example("status", "coterie status --ready --wait 60s");
  g.add_example("status", "coterie status --replaceable --wait 60s");
  g.add_example("events", "coterie events --kind cluster,job.finished");
  g.add_example("events", "coterie events --json --since 120");
  g.add_note("rtt", "The time is an estimate. If this node is one of the two members, the measured time is shown too.");
  g.add_note(
      "remove",
      "The removed node can return only with 'coterie run --rejoin'. To remove a running node, use 'coterie leave'.");
  g.add_note("passivate",
             "A passive node still replicates and votes, but does not hold locks, run jobs or process queue entries. "
             "It stays passive, even across restarts, until you run 'coterie activate'.");
  g.add_example("passivate", "coterie --node b passivate --drain 1m");
  g.add_example("tag", "coterie tag zone=frankfurt --remove rack");
  g.add_note("key generate",
             "Copy the file to every node over a secure channel. Anyone who has the key can read and change all data.");
  g.add_example("key generate", "coterie key generate cluster.key");
  g.add_note("key install",
             "Each node adds the key to its own key file. To finish the rotation, run 'coterie key use' with the new "
             "key, then 'coterie key remove' with the old one.");
  g.add_example("key install", "coterie key install new.key");
  g.add_note("cluster verify",
             "Each member hashes its data at the same log entry while the cluster keeps working, and is reported as "
             "equal, different or not compared. The exit status is 0 only if all members are equal. Progress goes to "
             "standard error, and --timeout limits each request instead of the whole comparison.");
  g.add_note("cluster transfer",
             "In a cluster of two nodes with --transfer-vote-on-stop, the command also moves the only vote. Both nodes "
             "must be running.");
  g.add_example("cluster snapshot", "coterie cluster snapshot backup.snapshot");
  g.add_example("cluster restore", "coterie cluster restore backup.snapshot --data /var/lib/coterie --name a");
  g.add_note("plugin check", "The exit status is 0 if no problems were found, and 1 otherwise.");
  g.add_example("plugin check", "coterie plugin check /mnt/shop");
}

}  // namespace coterie::command
