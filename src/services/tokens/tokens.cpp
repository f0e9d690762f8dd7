#include "services/tokens/tokens.hpp"

#include <algorithm>
#include <utility>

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

bool start_lifetime(token_record& token, wall_time now) {
  if (token.added != wall_time() && token.added <= now) return false;
  token.added = now;
  return true;
}

std::size_t token_table::quota_used(wall_time now) const {
  return std::ranges::count_if(tokens_, [&](const auto& entry) { return !has_expired(entry.second, now); });
}

answer token_table::execute(turn& t, command_body& body) {
  return visit_in(commands(), body,
                  overloaded{
                      [&](const token_add& c) { return add(t, c); },
                      [&](const token_remove& c) { return remove(t, c); },
                  });
}

/// Returns the expired token that has the new one's name or, at the limit, the one that expired first.
token_table::map::iterator token_table::expired_in_way_of(const turn& t, const token_record& token) {
  if (t.level < level_with::token_lifetimes) return tokens_.end();
  auto found = tokens_.find(token.id);
  if (found == tokens_.end() && tokens_.size() >= t.max.tokens)
    found = std::ranges::min_element(tokens_, {}, [](const auto& entry) {
      return entry.second.ends == wall_time() ? wall_time::max() : entry.second.ends;
    });
  const bool blocks = found != tokens_.end() && (found->first != token.id || found->second.hash != token.hash);
  return blocks && has_expired(found->second, t.stamp) ? found : tokens_.end();
}

answer token_table::add(turn& t, const token_add& c) {
  if (const auto expired = expired_in_way_of(t, c.token); expired != tokens_.end()) drop(t, expired);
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
  auto token = c.token;
  token.added = known != tokens_.end() && known->second.ends == token.ends ? known->second.added : wall_time();
  if (t.level >= level_with::token_lifetimes) start_lifetime(token, t.stamp);
  tokens_.insert_or_assign(id, std::move(token));
  changed_.mark(id);
  t.happened.emplace_back(token_changed{id});
  return done();
}

answer token_table::remove(turn& t, const token_remove& c) {
  const auto known = tokens_.find(c.id);
  if (known == tokens_.end())
    return refuse(errc::not_found, fmt::format("there is no token '{}': see coterie token list", c.id));
  drop(t, known);
  return done();
}

void token_table::drop(turn& t, map::iterator token) {
  t.state.clients().revoke_credential(t, credential_of(token->second));
  changed_.mark(token->first);
  t.happened.emplace_back(token_changed{token->first, true});
  tokens_.erase(token);
}

void token_table::on_level_raised(turn& t) { start_lifetimes(t, t.stamp); }

void token_table::on_time_set_back(turn& t, wall_time now) { start_lifetimes(t, now); }

void token_table::start_lifetimes(const turn& t, wall_time now) {
  if (t.level < level_with::token_lifetimes) return;
  for (auto& [id, token] : tokens_)
    if (start_lifetime(token, now)) changed_.mark(id);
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
  if (r.added != wall_time()) d.add(r.added);
}

void token_table::add_to(digest_builder& d) const {
  for (const auto& [id, token] : tokens_) d.add(token);
}

}  // namespace coterie::machine
