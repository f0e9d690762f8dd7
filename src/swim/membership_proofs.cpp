// Whose word counts (docs/how-to/tls-and-authentication.md): a node speaks for itself alone. What would change
// something must be signed by the node that it is about, and an accusation by the accuser. Each is checked once, when
// it comes first.
#include <algorithm>
#include <utility>

#include "swim/membership.hpp"

namespace coterie::swim {

namespace {
constexpr duration forgeries_pause = 60s;
}  // namespace

// ---- what this node says -------------------------------------------------------------------------------------------

void membership::sign_own(record& own) {
  statement s{own.m.info, own.m.inc, own.m.state, {}};
  proofs_.sign(s);
  own.by = s.by;
}

statement membership::own_statement() const {
  const record& own = *roster_.find(self_);
  return {own.m.info, own.m.inc, own.m.state, {}, own.by};
}

/// That this node finds a member to be so.
statement membership::accusation(record& r, member_state s) {
  statement out = statement_of(r);
  out.state = s;
  out.accuser = self_;
  proofs_.accuse(out);
  return out;
}

/// Who accused a member may be away, so that newcomers can't know its key, or may have signed nothing. Then this node,
/// which believes it, says it too.
void membership::vouch(record& r) {
  if (!proofs_.signs() || r.m.state != member_state::unreachable || r.accuser == self_) return;
  const record* accuser = roster_.find(r.accuser);
  if (accuser != nullptr && !is_gone(accuser->m.state) && key_of(r.accuser) && is_set(r.by.accusation)) return;
  statement s{r.m.info, r.m.inc, member_state::unreachable, self_, r.by};
  proofs_.accuse(s);
  r.accuser = self_;
  r.by = s.by;
}

// ---- what it hears -------------------------------------------------------------------------------------------------

const public_key* membership::key_of(node_id id) const {
  if (const auto* k = proofs_.bound(id)) return k;
  const record* r = roster_.find(id);
  return r != nullptr && is_set(r->by.key) ? &r->by.key : nullptr;
}

/// Whether a statement comes from those whom it names. It is completed by what this node knows.
bool membership::is_proven(record* r, statement& s, const heard& h) {
  if (!proofs_.signs()) {
    s.by = {};
    return true;
  }
  const bool checks = demands_ && options_.bug != planted_bug::borrowed_name;
  if (checks && r != nullptr && s.inc == r->m.inc && !is_set(r->by.own) && is_set(s.by.own) && !learn_word(*r, s, h))
    return false;
  const bool known =
      r != nullptr && s.inc == r->m.inc && is_set(r->by.own) && is_accusation(s.state) && s.info.at == r->m.info.at;
  if (known) {
    s.info = r->m.info;
    s.by.key = r->by.key;
    s.by.own = r->by.own;
  }
  if (!checks || !is_news(r, s)) return true;
  return (known || is_own_word(r, s, h)) && (!is_accusation(s.state) || is_accusers_word(s, h));
}

/// Nobody has signed what is believed of that member: it is from before all could sign, or was told while it was away.
/// Its own word of the same life takes the place of that, and what it says when it is met, whatever life the rumour was
/// of. What others have found stays, until it refutes them.
bool membership::learn_word(record& r, statement& s, const heard& h) {
  if (!is_own_word(&r, s, h)) return false;
  r.m.info = s.info;
  r.m.inc = s.inc;
  r.by = {s.by.key, s.by.own, {}};
  roster_.changed(r);
  return true;
}

/// Whether it would change anything.
bool membership::is_news(const record* r, const statement& s) const {
  if (r == nullptr) {
    const auto f = forgotten_.find(s.info.id);
    return f == forgotten_.end() || f->second.why != tombstone::removed || s.inc > f->second.inc;
  }
  if (s.inc != r->m.inc) return s.inc > r->m.inc;
  if (s.state == member_state::unreachable && r->verdict) return false;
  if (s.state != r->m.state) return s.state > r->m.state;
  return s.state == member_state::suspect && r->doubt && r->doubt->counts(s.accuser);
}

bool membership::is_own_word(const record* r, statement& s, const heard& h) {
  const auto* key = key_of(s.info.id);
  if (is_set(s.by.own) && (key != nullptr || is_set(s.by.key))) {
    if (key != nullptr) s.by.key = *key;
    return proofs_.says_itself(s, s.by.key) || doubt_word("forged", s, h);
  }
  s.by.key = {};
  s.by.own = {};
  // That one is away which nobody here has heard harms nobody: when it comes, its own word counts.
  const bool unheard = r == nullptr || (!is_set(r->by.own) && r->m.state == member_state::unreachable);
  return (unheard && s.state == member_state::unreachable) || doubt_word("unsigned", s, h);
}

bool membership::is_accusers_word(const statement& s, const heard& h) {
  const auto* key = key_of(s.accuser);
  if (key == nullptr || !is_set(s.by.accusation)) return doubt_word("unsigned", s, h);
  return proofs_.accuses(s, *key) || doubt_word("forged", s, h);
}

/// Always false.
bool membership::doubt_word(const char* counter, const statement& s, const heard& h) {
  counters_.add(counter);
  if (std::string_view(counter) == "forged" && last_.steady >= forgeries_told_) {
    forgeries_told_ = last_.steady + forgeries_pause;
    last_forgery_ = fmt::format("{} sent gossip in the name of {} without a valid signature", name_of(h.from),
                                name_of(is_accusation(s.state) && s.accuser ? s.accuser : s.info.id));
  }
  return false;
}

void membership::demand_proofs(const times& now) {
  if (!proofs_.signs() || std::exchange(demands_, true)) return;
  observe(now);
  for (auto& [id, r] : roster_.all()) {
    if (id == self_) continue;
    const auto* key = is_set(r.by.own) ? key_of(id) : nullptr;
    if (key != nullptr && proofs_.says_itself({r.m.info, r.m.inc, r.m.state, {}, r.by}, *key)) continue;
    r.by = {};
  }
  raise_own(self_incarnation().counter);  // others may know it unsigned
  settle(now);
}

void membership::bind(node_id id, const public_key& key) {
  if (!proofs_.signs()) return;
  if (id == self_ && roster_.find(self_)->by.key != key) out_.has_wrong_key = true;
  if (proofs_.size() > 2 * options_.max_members) proofs_.trim([&](node_id n) { return !roster_.find(n); });
  proofs_.bind(id, key);
  const record* r = roster_.find(id);
  if (r != nullptr && is_set(r->by.key) && r->by.key != key)
    take_out(id, tombstone::replaced);  // another one has spoken for it
}

}  // namespace coterie::swim
