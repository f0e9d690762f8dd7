// The commands and options for `coterie kv`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class kv_words : word_group {
 public:
  explicit kv_words(grammar& all) : word_group(all) {
    auto* g = add_group("kv", "values that all nodes share");
    auto* r = add(g, "get", "the value of a key, as it stands now", [this] { return kv_get(c, key_, stale_); });
    r->add_option("KEY", key_)->required();
    add_stale(r);
    changes(g);
    step(g);
    lists(g);
  }

 private:
  void add_lock(CLI::App* to) {
    auto* lock =
        to->add_option("--lock", value_.lock, "only while this lock is held by that fence")->check(not_empty());
    auto* fence = to->add_option("--fence", value_.fence, "as lock exec gives it to its command: $COTERIE_FENCE")
                      ->check(not_empty());
    lock->needs(fence);
    fence->needs(lock);
  }
  CLI::Option* add_conditions(CLI::App* to) {
    auto* revision = to->add_option("--if-revision", value_.revision,
                                    "only while the key has this revision; 0: only when it is not there")
                         ->check(not_empty());
    add_lock(to);
    return revision;
  }
  CLI::Option* add_ttl(CLI::App* to, const char* help) {
    return to->add_option("--ttl", value_.ttl, help)->type_name("DURATION")->check(not_empty());
  }

  void changes(CLI::App* g) {
    auto* p =
        add(g, "put", "set the value of a key; prints its revision", [this] { return kv_put(c, key_, text_, value_); });
    p->add_option("KEY", key_)->required();
    p->add_option("VALUE", text_, "the value, or - for standard input as it is")->required();
    add_ttl(p, "it ends after so long, as 10s or 30m [never]");
    add_conditions(p);
    p->add_flag("--ends-with-node", value_.ends_with_node, "remove it when the node's session ends");
    auto* t = add(g, "touch", "let a value last for another time", [this] { return kv_touch(c, key_, value_); });
    t->add_option("KEY", key_)->required();
    add_ttl(t, "from now on, as 30m; or never")->required();
    add_conditions(t);
    auto* a = add(g, "add", "add to a counter; prints the sum", [this] { return kv_add(c, key_, amount_, value_); });
    a->add_option("KEY", key_)->required();
    a->add_option("AMOUNT", amount_, "a whole number, also below 0")->check(not_empty())->capture_default_str();
    add_ttl(a, "a counter that this makes ends after so long [never]");
    add_conditions(a);
    auto* x = add(g, "remove", "remove a key, or all with a prefix", [this] {
      if (has_key_->count() == 0 && prefix_.empty()) throw command_error(wrong_usage, "KEY is required, or --prefix");
      return prefix_.empty() ? kv_remove(c, key_, value_) : kv_remove_all(c, prefix_, value_);
    });
    has_key_ = x->add_option("KEY", key_);
    x->add_option("--prefix", prefix_, "all keys that begin like that")
        ->check(not_empty())
        ->excludes(has_key_)
        ->excludes(add_conditions(x));
  }

  void step(CLI::App* g) {
    auto* s = add(g, "step", "change several keys at one moment, or none; prints the revision",
                  [this] { return kv_take_step(c, step_, value_); });
    const auto add_part = [s](const char* name, auto& all, const char* shape, const char* help) {
      return s->add_option(name, all, help)->type_name(shape)->allow_extra_args(false);
    };
    add_part("--if", step_.conditions, "KEY REVISION", "only while the key has this revision; 0: while it is not there")
        ->transform(unsigned_number().application_index(1));
    add_part("--remove-prefix", step_.prefixes, "PREFIX", "remove all keys that begin like that, up to 10 000");
    add_part("--remove", step_.removed, "KEY", "remove the key");
    add_part("--put", step_.values, "KEY VALUE", "set its value");
    add_part("--add", step_.amounts, "KEY AMOUNT", "add to a counter")->transform(signed_number().application_index(1));
    add_ttl(s, "what is put, and counters that this makes, end after so long [never]");
    add_lock(s);
    s->footer(
        "Each of the first five may be given several times. They are done in this order.\n"
        "Example: coterie kv step --if owner/ann 0 --put owner/ann 17 --put account/17 ann --add accounts 1");
  }

  void lists(CLI::App* g) {
    auto* l = add(g, "list", "keys, by name", [this] { return kv_list(c, key_, with_values_, part_, stale_); });
    l->add_option("PREFIX", key_, "only those that begin like that");
    l->add_flag("--values", with_values_, "with their values");
    l->add_option("--max", part_.max, "a page of at most so many [all]")->check(CLI::Range(1, 10'000));
    l->add_option("--after", part_.after, "begin behind this key")->type_name("KEY");
    add_stale(l);
    auto* w = add(g, "watch", "changes as they come", [this] { return kv_watch(c, key_, exact_, revision_); });
    w->add_option("PREFIX", key_, "only of keys that begin like that");
    w->add_flag("--exact", exact_, "only of the key PREFIX itself");
    w->add_option("--after", revision_, "begin with the first change after this revision [from now on]")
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

void add_kv_words(grammar& g) { g.groups.push_back(std::make_shared<kv_words>(g)); }

}  // namespace coterie::command
