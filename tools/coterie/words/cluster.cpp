// The commands and options for members, keys, the cluster as a whole, and plugins.
#include <fmt/format.h>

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
  void of_members() {
    auto* m = add(&app, "members", "who is in the cluster", [this] { return members(c, watch_, wait_); });
    m->add_flag("--watch", watch_, "again every second");
    m->add_option("--wait", wait_, "until the cluster is formed and N members are alive in every member's view");
    auto* status = add(&app, "status", "this node and its cluster, with warnings and their remedy", [this] {
      return ready_ ? show_ready(c) : replaceable_ ? show_replaceable(c, gate_wait_) : show_status(c);
    });
    auto* ready = status->add_flag(
        "--ready", ready_, "says nothing, and ends with 0 when it is ready, 1 when not, 3 when no node answers");
    status
        ->add_flag("--replaceable", replaceable_,
                   "ends with 0 when any one machine may go now, 1 when not, and says why, 3 when no node answers, 4 "
                   "without a majority")
        ->excludes(ready);
    add_duration(
        status, "--wait", [this](ms d) { gate_wait_ = d; }, "wait so long for that, where three or more vote [0s]")
        ->needs("--replaceable");
    auto* e = add(&app, "events", "a stream of what happens", [this] { return events(c, since_); });
    e->add_option("--since", since_, "after this index")->capture_default_str();
    add(&app, "why", "the evidence behind the last changes of a member, as this node saw them",
        [this] { return why(c, name_); })
        ->add_option("NODE", name_, "its name, or the beginning of its id")
        ->required();
    add(&app, "rtt", "the round trip between two members, estimated, and measured where this node is one of them",
        [this] { return rtt(c, names_); })
        ->add_option("NODES", names_, "[A] B: from this node unless A is given")
        ->expected(1, 2)
        ->option_text("TEXT [TEXT]")
        ->required();
    add(&app, "remove", "give up the place of a member that is gone for good",
        [this] { return remove_member(c, name_); })
        ->add_option("NODE", name_, "its name, or the beginning of its id")
        ->required();
    add(&app, "leave", "give up the node's place in the cluster, for good", [this] { return leave(c); });
    add(&app, "activate", "the node takes locks and runs again", [this] { return activate(c); });
    auto* p = add(&app, "passivate", "for maintenance: the node keeps its place, and gets no locks and no runs",
                  [this] { return passivate(c, drain_); });
    add_duration(
        p, "--drain", [this](ms d) { drain_ = d; }, "how long runs under way may take to end by themselves [30s]");
    auto* t = add(&app, "tag", "the node's tags; what is set here lasts until the node ends",
                  [this] { return tag(c, tag_); });
    t->add_option("TAGS", tag_.set, "KEY=VALUE, any number");
    t->add_option("--remove", tag_.remove, "a KEY; any number of times")->allow_extra_args(false);
  }

  void of_keys() {
    auto* keys = add_group("key", "the keys that nodes trust each other by");
    auto* made = add(keys, "generate", "a new key, as a file for --key", [this] { return key_generate(c, text_); });
    made->add_option("FILE", text_, "a new file [standard output]");
    made->footer(
        "coterie key generate cluster.key\n"
        "The file goes to every node, by a way that is safe. Who has it can read and change everything.");
    add(keys, "list", "which keys the members have, or a file, by their short names", [this] {
      return key_list(c, text_);
    })->add_option("FILE", text_, "a key file [all members]");
    auto* more = add(keys, "install", "give all members another key, which they only understand at first",
                     [this] { return key_install(c, text_); });
    more->add_option("FILE", text_, "a file with the key, or - for standard input")->required();
    more->footer(
        "coterie key generate new.key && coterie key install new.key\n"
        "Each node adds it to its own key file. Then: coterie key use, and coterie key remove for the old one.");
    auto* use = add(keys, "use", "let all members encrypt with a key that they have",
                    [this] { return key_use(c, name_, force_); });
    use->add_option("KEY", name_, "its short name, of coterie key list")->required();
    use->add_flag("--force", force_, "also when a member lacks it, which is cut off then");
    add(keys, "remove", "take a key from all members that none encrypts with", [this] { return key_remove(c, name_); })
        ->add_option("KEY", name_, "its short name, of coterie key list")
        ->required();
  }

  void of_cluster() {
    auto* g = add_group("cluster", "what keeps the cluster together");
    auto* i = add(g, "init", "form a cluster that can't form by itself, when you know what it can't",
                  [this] { return cluster_init(c, init_); });
    i->add_option("--without", init_.without,
                  "go on without these seeds, of which you know that they never return with their data and that all "
                  "others still have theirs; at one of the others")
        ->type_name("SEED,...")
        ->delimiter(',')
        ->allow_extra_args(false);
    i->add_option("--discard", init_.discard,
                  "erase this accepted record, of which you know that it never became a cluster; at each node that "
                  "holds it (see status)")
        ->type_name("RECORD");
    add(g, "voters", "who votes, and who may", [this] { return cluster_voters(c); });
    add(g, "transfer", "let another voter lead, for an hour at least", [this] { return cluster_transfer(c, name_); })
        ->add_option("NODE", name_)
        ->required();
    auto* from = add(g, "lead-from", "let a voter of this zone lead while one is fit; shows what is set",
                     [this] { return cluster_lead_from(c, lead_zone_); });
    auto* zone = from->add_option_function<std::string>(
        "ZONE", [this](const std::string& s) { lead_zone_ = s; }, "as members have it in their tag zone");
    from->add_flag_callback(
            "--anywhere", [this] { lead_zone_.emplace(); }, "no zone any more: the nearest voter leads")
        ->excludes(zone);
    add(g, "read-lease", "let leaders read without a quorum, by leases of 50ms to 1s, or not (off); shows what is set",
        [this] { return cluster_read_lease(c, read_lease_); })
        ->add_option_function<std::string>("LEASE", [this](const std::string& s) {
          read_lease_ = s == "off" ? ms(0) : parse_duration(s);
          if (!read_lease_)
            throw CLI::ValidationError("LEASE", fmt::format("'{}' is no lease: write 500ms, or off", s));
        });
    add(g, "level",
        "the feature level that all nodes go by; 'hold' keeps it, so that earlier versions can still return",
        [this] { return cluster_level(c, hold_level_); })
        ->add_option_function<std::string>(
            "CHANGE", [this](const std::string& s) { hold_level_ = s == "hold"; }, "hold, or release")
        ->check(CLI::IsMember({"hold", "release"}));
    auto* s =
        add(g, "snapshot", "the whole state of the cluster as a file", [this] { return cluster_snapshot(c, backup_); });
    s->add_option("FILE", backup_.file, "a new file")->required();
    s->add_flag("--stale", backup_.stale, "as this node has it, without a majority");
    const auto add_new_home = [&](CLI::App* r) {
      r->add_option("--data", backup_.data, "the directory of the new cluster's first node")->required();
      r->add_option("--name", backup_.name, "what people call it")->required();
      r->add_option("--bind", backup_.bind, "HOST:PORT where it will be reached")->capture_default_str();
      r->add_option("--cluster", backup_.cluster, "name of the new cluster [that of the old one]");
    };
    auto* r = add(g, "restore", "a new cluster from a snapshot", [this] { return cluster_restore(c, backup_); });
    r->add_option("FILE", backup_.file)->required();
    add_new_home(r);
    auto* x = add(g, "recover", "a new cluster from one member's directory, when the majority is lost for good",
                  [this] { return cluster_recover(c, backup_); });
    x->add_option("--from", backup_.from, "the directory of a member that is stopped")->required();
    add_new_home(x);
  }

  void of_homes() {
    add(&app, "home", "the node's directory, and the shared home where it has one", [this] { return home(c); });
    auto* l = add_group("plugin", "what the hosts are made of");
    add(l, "list", "plugins by version, and the nodes that have them", [this] { return plugin_list(c); });
    auto* k = add(l, "check", "what is wrong with manifests, and what differs between the nodes",
                  [this] { return plugin_check(c, text_); });
    k->add_option("SHARED_HOME", text_, "look at its manifests alone; needs no node");
    k->footer("Ends with 0 when there is nothing to say, with 1 when there is.");
  }

  backup_options backup_;
  cluster_init_options init_;
  tag_options tag_;
  std::string name_, text_;
  std::vector<std::string> names_;
  std::optional<std::uint32_t> wait_;
  std::optional<ms> read_lease_;
  std::optional<std::string> lead_zone_;
  std::optional<bool> hold_level_;
  ms drain_{30'000}, gate_wait_{0};
  std::uint64_t since_ = 0;
  bool watch_ = false, ready_ = false, replaceable_ = false, force_ = false;
};

}  // namespace

void add_cluster_words(grammar& g) { g.groups.push_back(std::make_shared<cluster_words>(g)); }

}  // namespace coterie::command
