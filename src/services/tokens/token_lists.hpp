// The tokens of the HTTP API, for who asks once, and for who follows them.
#pragma once

#include <set>

#include "kernel/context.hpp"
#include "machine/machine.hpp"
#include "services/tokens/protocol.hpp"
#include "services/tokens/tokens.hpp"

namespace coterie::engine {

class token_lists {
 public:
  explicit token_lists(context& c) : ctx_(c) {}

  void list(call_id id, const machine::machine& m) { ctx_.reply(id, list_of(m)); }
  void follow(call_id id, const machine::machine& m) {
    if (followers_.size() >= most_followers)
      return ctx_.refuse(id, errc::limit, "too many callers are watching the API tokens");
    followers_.insert(id);
    ctx_.reply(id, list_of(m), false);
  }
  void on_changed(const machine::machine& m) {
    for (const auto id : followers_) ctx_.reply(id, list_of(m), false);
  }
  void on_installed(const machine::machine& m) { on_changed(m); }
  bool cancel(call_id id) { return followers_.erase(id) != 0; }

 private:
  static constexpr std::size_t most_followers = 16;
  static wire::token_list list_of(const machine::machine& m) {
    wire::token_list all;
    for (const auto& [id, token] : tokens_in(m).all()) all.tokens.push_back(token);
    return all;
  }

  context& ctx_;
  std::set<call_id> followers_;
};

}  // namespace coterie::engine
