#include "services/tokens/tokens.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "base/hash.hpp"
#include "base/overloaded.hpp"

namespace coterie::machine {

bool narrows(const token_record& before, const token_record& after) {
  if (after.may < before.may) return true;
  if (after.names.empty()) return false;
  const auto is_covered = [&](const std::string& name) {
    return std::ranges::any_of(after.names, [&](const std::string& prefix) { return name.starts_with(prefix); });
  };
  return !(before.names.empty() ? is_covered("") : std::ranges::all_of(before.names, is_covered));
}

std::uint64_t credential_of(const token_record& token) { return token.id.empty() ? 0 : hash64(token.hash) | 1; }

answer token_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](const token_add& c) { return add(t, c); },
                      [&](const token_remove& c) { return remove(t, c); },
                  });
}

answer token_table::add(turn& t, const token_add& c) {
  const auto& id = c.token.id;
  const auto known = tokens_.find(id);
  if (known != tokens_.end() && known->second.hash != c.token.hash)
    return refuse(errc::exists, fmt::format("the token '{}' already exists: remove it, or choose another name", id));
  if (known == tokens_.end() && tokens_.size() >= t.max.tokens)
    return refuse(errc::limit,
                  fmt::format("the cluster has {} tokens, which is the limit: remove some", tokens_.size()));
  // The state does not record which names a session's holdings were authorized under, so all of its sessions end.
  if (known != tokens_.end() && narrows(known->second, c.token) && t.level >= level_with::token_revocation &&
      t.max.bug != planted_bug::surviving_session)
    t.state.clients().revoke_credential(t, credential_of(known->second));
  tokens_.insert_or_assign(id, c.token);
  changed_.mark(id);
  t.happened.emplace_back(token_changed{id});
  return done();
}

answer token_table::remove(turn& t, const token_remove& c) {
  const auto known = tokens_.find(c.id);
  if (known == tokens_.end())
    return refuse(errc::not_found, fmt::format("there is no token '{}': see coterie token list", c.id));
  t.state.clients().revoke_credential(t, credential_of(known->second));
  tokens_.erase(known);
  changed_.mark(c.id);
  t.happened.emplace_back(token_changed{c.id, true});
  return done();
}

void token_table::load(const machine&, const record& r) {
  visit_in(records(), r, [&](const token_record& token) { tokens_.insert_or_assign(token.id, token); });
}

void token_table::collect(std::vector<write>& out) {
  changed_.drain([&](const std::string& id) {
    if (const auto it = tokens_.find(id); it != tokens_.end())
      out.emplace_back(put{it->second});
    else
      out.emplace_back(erase{key_of(token_record{id, {}})});
  });
}

void add_fields(digest_builder& d, const token_record& r) {
  d.add('o', r.id, r.hash, r.may, r.ends, r.names.size());
  for (const auto& name : r.names) d.add(name);
}

void token_table::add_to(digest_builder& d) const {
  for (const auto& [id, token] : tokens_) d.add(token);
}

}  // namespace coterie::machine
