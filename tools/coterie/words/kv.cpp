// The commands and options for `coterie kv`.
#include "commands/kv.hpp"

#include <map>

#include "words/grammar.hpp"

namespace coterie::command {

namespace {

/// A transaction applies its options by kind. This refuses a command line whose own order suggests another result.
void check_order(const CLI::App& txn) {
  const auto *remove_prefix = txn.get_option("--remove-prefix"), *remove = txn.get_option("--remove"),
             *put = txn.get_option("--put"), *add = txn.get_option("--add");
  std::map<const CLI::Option*, std::size_t> words_seen;
  std::map<std::string, const CLI::Option*> last_writes;
  for (const auto* option : txn.parse_order()) {  // An option appears once for each of its words.
    const auto word = words_seen[option]++;
    const bool writes = option == put || option == add;
    if (writes ? word % 2 != 0 : option != remove && option != remove_prefix) continue;
    const auto& key = option->results().at(word);
    if (key.empty()) continue;  // The node refuses it, and names the cause.
    const auto earlier = last_writes.lower_bound(key);
    const bool overlaps = earlier != last_writes.end() &&
                          (option == remove_prefix ? earlier->first.starts_with(key) : earlier->first == key);
    if (overlaps && option != add && option != earlier->second)
      throw command_error(wrong_usage,
                          fmt::format("{0} is applied before {1}, and both change the key '{2}': give {0} first",
                                      option->get_name(), earlier->second->get_name(), earlier->first));
    if (writes) last_writes[key] = option;
  }
}

class kv_words : word_group {
 public:
  explicit kv_words(grammar& all) : word_group(all) {
    auto* g = add_group("kv", "Read, write and watch the replicated key-value store");
    auto* r = add(g, "get", "Print the current value of a key", [this] { return kv_get(c, key_, stale_); });
    r->add_option("KEY", key_, "The key to read")->required();
    add_stale(r);
    changes(g);
    add_transaction(g);
    lists(g);
  }

 private:
  void add_lock(CLI::App* to) {
    auto* lock =
        to->add_option("--lock", value_.lock, "Write only if this lock is still held with the fencing token in --fence")
            ->type_name("NAME")
            ->check(not_empty());
    auto* fence = to->add_option("--fence", value_.fence,
                                 "Give the fencing token of the lock named by --lock. Commands run by 'coterie lock "
                                 "exec' receive the token in $COTERIE_FENCE")
                      ->check(not_empty());
    lock->needs(fence);
    fence->needs(lock);
  }
  CLI::Option* add_conditions(CLI::App* to) {
    auto* revision =
        to->add_option(
              "--if-revision", value_.revision,
              "Change the key only if it has this revision (compare-and-set); 0 means that the key must not exist")
            ->check(not_empty());
    add_lock(to);
    return revision;
  }
  CLI::Option* add_ttl(CLI::App* to, const char* help) {
    return to->add_option("--ttl", value_.ttl, help)->type_name("DURATION")->check(not_empty());
  }

  void changes(CLI::App* g) {
    auto* p = add(g, "put", "Set the value of a key, and print the new revision",
                  [this] { return kv_put(c, key_, text_, value_); });
    p->add_option("KEY", key_, "The key to write")->required();
    p->add_option("VALUE", text_, "The value, or - to read it unchanged from standard input")->required();
    add_ttl(p, "Expire the key after this duration, e.g. 10s or 30m [default: never]");
    add_conditions(p);
    p->add_flag("--ephemeral", value_.ends_with_node,
                "Remove the key when this node's session (its lease) ends, e.g. because the node stops or is cut off "
                "from the cluster");
    auto* t =
        add(g, "touch", "Reset a key's TTL without changing its value", [this] { return kv_touch(c, key_, value_); });
    t->add_option("KEY", key_, "The key to write")->required();
    add_ttl(t, "Expire the key this long from now, e.g. 30m; use 'never' to remove the TTL")->required();
    add_conditions(t);
    auto* a = add(g, "add", "Increment a counter atomically, and print its new value",
                  [this] { return kv_add(c, key_, amount_, value_); });
    a->add_option("KEY", key_, "The key that holds the counter")->required();
    a->add_option("AMOUNT", amount_, "The integer to add, which may be negative")
        ->check(not_empty())
        ->capture_default_str();
    add_ttl(a, "Set the TTL of a newly created counter; an existing counter's TTL does not change [default: never]");
    add_conditions(a);
    auto* x = add(g, "remove", "Remove a key, or all keys with a prefix", [this] {
      if (has_key_->count() == 0 && prefix_.empty())
        throw command_error(wrong_usage, "KEY is required: name the key to remove, or use --prefix");
      return prefix_.empty() ? kv_remove(c, key_, value_) : kv_remove_all(c, prefix_, value_);
    });
    has_key_ = x->add_option("KEY", key_, "The key to remove");
    x->add_option("--prefix", prefix_, "Remove all keys that start with this prefix")
        ->type_name("PREFIX")
        ->check(not_empty())
        ->excludes(has_key_)
        ->excludes(add_conditions(x));
  }

  void add_transaction(CLI::App* g) {
    auto* s = add(g, "txn", "Change keys, queues and journals in one atomic transaction, and print the new revision",
                  [this, g] {
                    check_order(*g->get_subcommand("txn"));
                    return kv_take_step(c, step_, value_);
                  });
    const auto add_part = [s](const char* name, auto& all, const char* shape, const char* help) {
      return s->add_option(name, all, help)->type_name(shape)->allow_extra_args(false);
    };
    add_part("--if", step_.conditions, "KEY REVISION",
             "Commit only if the key has this revision; 0 means that the key must not exist")
        ->transform(unsigned_number().application_index(1))
        ->check(not_empty());
    add_part("--remove-prefix", step_.prefixes, "PREFIX",
             "Remove all keys that start with this prefix, up to 10,000 keys");
    add_part("--remove", step_.removed, "KEY", "Remove a key");
    add_part("--put", step_.values, "KEY VALUE", "Set the value of a key");
    add_part("--add", step_.amounts, "KEY AMOUNT", "Add an integer to a counter")
        ->transform(signed_number().application_index(1))
        ->check(not_empty());
    add_ttl(s, "Set this TTL on the keys written by --put and on any new counters created by --add [default: never]");
    add_lock(s);
    add_other_services(s);
  }

  static CLI::Option* add_messages(CLI::App* s, const char* name, std::vector<addressed_message>& to,
                                   const std::string& shape, const char* help) {
    const auto collect = [&to, name, shape](const std::vector<std::string>& words) {
      if (words.size() % 3 != 0) throw CLI::ValidationError(name, "expected " + shape);
      for (std::size_t i = 0; i < words.size(); i += 3) to.push_back({words[i], words[i + 1], words[i + 2]});
    };
    return s->add_option_function<std::vector<std::string>>(name, collect, help)
        ->type_size(3)
        ->type_name(shape)
        ->check(not_an_option_of(s))
        ->allow_extra_args(false);
  }

  void add_other_services(CLI::App* s) {
    add_messages(s, "--append", step_.appends, "JOURNAL TYPE MESSAGE", "Append an entry to a journal");
    auto* enqueue = add_messages(s, "--enqueue", step_.entries, "QUEUE TYPE MESSAGE", "Add an entry to a queue");
    for (auto* option : add_entry_options(s, step_.item)) option->needs(enqueue);
    auto* key = s->add_option("--idempotency-key", step_.item.key,
                              "Give every enqueued entry this key, and fail without any change if its queue has "
                              "already seen the key within its deduplication window")
                    ->type_name("KEY")
                    ->check(not_empty())
                    ->needs(enqueue);
    s->add_flag("--skip-if-duplicate", step_.skips_duplicates,
                "Skip the entries whose idempotency key is in use, instead of failing the whole transaction")
        ->needs(key);
    s->add_flag("--if-current", step_.if_current,
                "Commit only if the fencing token of the queue entry being processed is still current");
    auto* complete = s->add_flag("--complete", step_.completes,
                                 "Complete the queue entry being processed; this implies --if-current");
    s->add_option("--result", step_.result,
                  "Store this result with the completed entry, or - to read it from standard input")
        ->needs(complete);
  }

  void lists(CLI::App* g) {
    auto* l =
        add(g, "list", "List keys in sorted order", [this] { return kv_list(c, key_, with_values_, part_, stale_); });
    l->add_option("PREFIX", key_, "The prefix of the keys to list [default: all keys]");
    l->add_flag("--values", with_values_, "Print the values too");
    l->add_option("--max", part_.max, "List at most this many keys [default: all]")->check(CLI::Range(1, 10'000));
    l->add_option("--after", part_.after, "Start after this key, to fetch the next page")->type_name("KEY");
    add_stale(l);
    auto* w = add(g, "watch", "Print changes to keys as they happen",
                  [this] { return kv_watch(c, key_, exact_, revision_); });
    w->add_option("PREFIX", key_, "The prefix of the keys to watch [default: all keys]");
    w->add_flag("--exact", exact_, "Treat PREFIX as a complete key, and watch only that key");
    w->add_option("--after", revision_,
                  "Start with the first change after this revision [default: the current revision]")
        ->check(not_empty());
  }

  kv_change value_;
  kv_step_options step_;
  wire::page part_;
  bool with_values_ = false, exact_ = false;
  std::optional<std::uint64_t> revision_;
  std::int64_t amount_ = 1;
  std::string text_, key_, prefix_;
  CLI::Option* has_key_ = nullptr;
};

}  // namespace

void add_kv_words(grammar& g) {
  g.groups.push_back(std::make_shared<kv_words>(g));
  g.add_example("kv get", "coterie kv get config/mode");
  g.add_example("kv put", "coterie kv put config/mode fast --ttl 30m");
  g.add_example("kv put", "coterie kv put workers/a 10.0.0.1 --ephemeral --if-revision 0");
  g.add_note("kv txn",
             "The options --if, --remove-prefix, --remove, --put and --add can be repeated, and are applied in that "
             "order. Options that change the same key must be given in that order too. If a condition fails, nothing "
             "changes and the exit status is 6.");
  g.add_note(
      "kv txn",
      "You can also repeat --append and --enqueue; --json prints the new IDs. The options from --group to "
      "--traceparent apply to every enqueued entry. --if-current and --complete are for commands run by 'coterie queue "
      "work', which sets $COTERIE_DELIVERY. After --complete, the command's exit status is ignored.");
  g.add_example("kv txn", "coterie kv txn --if owner/ann 0 --put owner/ann 17 --put account/17 ann --add accounts 1");
  g.add_example("kv txn", "coterie kv txn --add balance/ann 5 --enqueue mail receipt ann --complete");
  g.add_example("kv watch", "coterie kv watch config/");
}

}  // namespace coterie::command
