#include "machine/tokens.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace coterie::machine {

bool narrows(const token_record& before, const token_record& after) {
  if (after.may < before.may) return true;
  if (after.names.empty()) return false;
  const auto is_covered = [&](const std::string& name) {
    return std::ranges::any_of(after.names, [&](const std::string& prefix) { return name.starts_with(prefix); });
  };
  return !(before.names.empty() ? is_covered("") : std::ranges::all_of(before.names, is_covered));
}

answer token_table::add(turn& t, const token_add& c) {
  const auto& id = c.token.id;
  const auto known = tokens_.find(id);
  if (known != tokens_.end() && known->second.hash != c.token.hash)
    return refuse(errc::exists, fmt::format("the token '{}' already exists: remove it, or choose another name", id));
  if (known == tokens_.end() && tokens_.size() >= t.max.tokens)
    return refuse(errc::limit,
                  fmt::format("the cluster has {} tokens, which is the limit: remove some", tokens_.size()));
  tokens_.insert_or_assign(id, c.token);
  changed_.mark(id);
  t.happened.emplace_back(token_changed{id});
  return done();
}

answer token_table::remove(turn& t, const token_remove& c) {
  if (tokens_.erase(c.id) == 0)
    return refuse(errc::not_found, fmt::format("there is no token '{}': see coterie token list", c.id));
  changed_.mark(c.id);
  t.happened.emplace_back(token_changed{c.id, true});
  return done();
}

void token_table::collect(std::vector<write>& out) {
  changed_.drain([&](const std::string& id) {
    if (const auto it = tokens_.find(id); it != tokens_.end())
      out.emplace_back(put{it->second});
    else
      out.emplace_back(erase{key_of(token_record{id, {}})});
  });
}

void token_table::add_to(digest_builder& d) const {
  for (const auto& [id, token] : tokens_) d.add(token);
}

}  // namespace coterie::machine
