// The commands and options for `coterie token`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class token_words : word_group {
 public:
  explicit token_words(grammar& all) : word_group(all) {
    auto* g = add_group("token", "who may use the HTTP API over the network");
    auto* a = add(g, "add", "make a token; it is shown this once", [this] { return token_add(c, token_); });
    a->add_option("NAME", token_.id, "of a-z, 0-9, . and -")->required();
    a->add_option("--role", token_.role, "what it may do")
        ->check(CLI::IsMember({"read", "write", "operate"}))
        ->capture_default_str();
    a->add_option("--names", token_.names, "only locks, keys, queues and so on that begin with one of these [all]")
        ->type_name("PREFIX,...")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->check(not_empty());
    add_duration(
        a, "--lasts", [this](ms d) { token_.lasts = d; }, "it ends after so long, as 90d [never]");
    a->add_option("--from", token_.from, "take the token in this file: cot_NAME_ and at least 32 characters")
        ->type_name("FILE")
        ->check(not_empty());
    add(g, "list", "the tokens, without their secrets", [this] { return token_list(c); });
    auto* r = add(g, "remove", "end a token, and what it holds", [this] { return token_remove(c, token_.id); });
    r->add_option("NAME", token_.id)->required();
  }

 private:
  token_options token_;
};

}  // namespace

void add_token_words(grammar& g) { g.groups.push_back(std::make_shared<token_words>(g)); }

}  // namespace coterie::command
