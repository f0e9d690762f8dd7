// The commands and options for `coterie token`.
#include "words/grammar.hpp"

namespace coterie::command {

namespace {

class token_words : word_group {
 public:
  explicit token_words(grammar& all) : word_group(all) {
    auto* g = add_group("token", "Manage the access tokens for the HTTP API");
    auto* a =
        add(g, "add", "Create a token and print it; it cannot be shown again", [this] { return token_add(c, token_); });
    a->add_option("NAME", token_.id, "The name of the token, made of lowercase letters, digits, dots and hyphens")
        ->required();
    a->add_option("--role", token_.role,
                  "Set the token's permissions: 'read' can read data, 'write' can also change it, and 'operate' can "
                  "also manage nodes and tokens")
        ->type_name("ROLE")
        ->check(CLI::IsMember({"read", "write", "operate"}))
        ->capture_default_str();
    a->add_option("--prefixes", token_.names,
                  "Restrict the token to locks, keys, queues and other objects whose names start with one of these "
                  "prefixes [default: no restriction]")
        ->type_name("PREFIX,...")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->check(not_empty());
    add_duration(
        a, "--ttl", [this](ms d) { token_.lasts = d; },
        "Expire the token after this duration, e.g. 90d [default: never]");
    a->add_option(
         "--from", token_.from,
         "Read the token from this file (- for standard input) instead of generating one. The token must have the form "
         "cot_NAME_SECRET, where NAME is the token's name and SECRET has at least 32 characters")
        ->type_name("FILE")
        ->check(not_empty());
    add(g, "list", "List the tokens, without their secrets", [this] { return token_list(c); });
    auto* r = add(g, "remove", "Revoke a token and its client sessions, and close its streams",
                  [this] { return token_remove(c, token_.id); });
    r->add_option("NAME", token_.id, "The name of the token")->required();
  }

 private:
  token_options token_;
};

}  // namespace

void add_token_words(grammar& g) {
  g.groups.push_back(std::make_shared<token_words>(g));
  g.add_example("token add", "coterie token add shop --role write --prefixes shop. --ttl 90d");
}

}  // namespace coterie::command
