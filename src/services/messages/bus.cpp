#include "services/messages/bus.hpp"
#include "services/messages/message_rules.hpp"

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/messages/shared_stream.hpp"

namespace coterie::engine {

namespace {

constexpr duration gap_patience = 5s;      // behind for longer: what is missing is not to be had
constexpr duration gossip_period = 1s;     // behind for longer: pull
constexpr duration crash_patience = 20s;   // A member that is unreachable for this long counts as crashed.
constexpr std::uint64_t little = 64;       // invalidations
constexpr std::size_t max_caches = 1'024;  // that are registered at once
constexpr std::size_t max_own_streams = 1'024;
constexpr std::size_t max_progress = 65'536;
constexpr std::size_t max_channels = 65'536;  // whose messages are counted; the longest unused makes room
constexpr std::size_t max_listeners = 1'000'000;
constexpr std::size_t max_heard = 1'000'000;  // senders of channels
constexpr std::string_view digest_prefix = "cache/";
constexpr std::size_t max_gossip_key = 255;
constexpr std::chrono::milliseconds longest_patience = std::chrono::hours(24);
constexpr duration usual_patience = 2s;  // of callers that do not say for how long a cache may go by old news

using wire::shared_stream;

bool is_too_long_for_digest(std::string_view cache) { return digest_prefix.size() + cache.size() > max_gossip_key; }

}  // namespace

const std::vector<node_id>& bus::live() {
  const auto digest = members_.view_digest();  // of the living
  if (live_digest_ == digest) return live_;
  live_digest_ = digest;
  live_.clear();
  for (const auto& m : members_.everybody())
    if (m.info.id != ctx_.self && is_living(m.state)) live_.push_back(m.info.id);
  return live_;
}

// ---- caches --------------------------------------------------------------------------------------------------------

std::string bus::refusal_of(const std::string& cache) const {
  if (caches_.contains(cache) || caches_.size() < max_caches) return {};
  return fmt::format("this node has reached its limit of {} registered caches", max_caches);
}

void bus::register_cache(call_id id, const wire::register_cache& r) {
  if (auto ok = machine::check_name("cache", r.cache); !ok) return ctx_.reply(id, ok.error());
  if (r.unbounded) ctx_.stats.add("cache.unbounded");
  if (r.local) return ctx_.reply(id, wire::done{});
  if (auto why = refusal_of(r.cache); !why.empty()) return ctx_.refuse(id, errc::limit, std::move(why));
  const bool is_told = r.max_staleness > 0ms;
  auto& cache = caches_[r.cache];
  cache.streams.emplace(id, cache_stream{is_told});
  if (r.settings != 0) cache.settings = r.settings;
  cache_of_.emplace(id, r.cache);
  trust_.watch(id, r.cache, is_told ? duration(std::min(r.max_staleness, longest_patience)) : usual_patience);
  ctx_.reply(id, wire::done{}, false);
}

void bus::deliver(const std::string& cache, const std::optional<std::string>& key, node_id origin, std::uint64_t except,
                  const std::optional<wire::cache_copy>& copy, const std::string& mark) {
  record(cache, key, origin, copy, mark);
  const auto it = caches_.find(cache);
  if (it == caches_.end()) return;
  for (const auto& [id, stream] : it->second.streams)
    if (id.value != except) notify(id, {cache, key, {}, {}, origin, copy, mark});
}

/// Records an invalidation for the events and for the clients' caches.
void bus::record(const std::string& cache, const std::optional<std::string>& key, node_id origin,
                 const std::optional<wire::cache_copy>& copy, const std::string& mark) {
  if (seen_.size() < 10'000) seen_.push_back({cache, key, origin});
  leases_.record(cache, key, mark, copy);
}

void bus::notify(call_id id, wire::invalidation_out i) {
  const auto* m = members_.find(i.node);
  i.origin = m != nullptr ? m->info.name : i.node.str();
  i.remote = i.node != ctx_.self;
  ctx_.reply(id, std::move(i), false);
}

// The digests of all members leave half of gossip's table to other data. A cache never changes its stream, because its
// numbers must keep rising.
std::string bus::choose_stream(const std::string& cache) {
  if (own_.contains(cache)) return cache;
  const auto share = ctx_.opt->swim.max_user_data / 2 / (live().size() + 1);
  has_all_streams_ = has_all_streams_ || own_.size() >= std::min(share, max_own_streams);
  return has_all_streams_ || is_too_long_for_digest(cache) ? std::string(shared_stream) : cache;
}

std::string bus::stream_of(const std::string& cache) const {
  return own_.contains(cache) ? cache : std::string(shared_stream);
}

void bus::send(node_id to, const wire::invalidation& v) {
  links_.send(to, wire::invalidations{ctx_.boot, std::vector(1, v)});
}

void bus::invalidate(call_id id, const wire::invalidate_cache& i, instant deadline) {
  if (gate_.is_closed()) return ctx_.refuse(id, errc::closed, "the node is stopping: use another node");
  if (auto ok = machine::check_name("cache", i.cache); !ok) return ctx_.reply(id, ok.error());
  if (i.key && !i.mark.empty())
    return ctx_.refuse(id, errc::bad_argument, "a cache invalidation must specify a key or a tag, not both");
  if (auto ok = i.mark.empty() ? result<void>() : machine::check_name("tag", i.mark); !ok)
    return ctx_.reply(id, ok.error());
  const auto most = ctx_.opt->max_cached;
  if (i.key && i.key->size() > most)
    return ctx_.reply(id, limit_failure(limit_kind::request_too_large,
                                        fmt::format("the key has {} bytes, the limit is {}", i.key->size(), most)));
  if (i.copy && i.copy->value && i.copy->value->size() > most)
    return ctx_.reply(
        id, limit_failure(limit_kind::request_too_large,
                          fmt::format("the value has {} bytes, the limit is {}", i.copy->value->size(), most)));
  const auto stream = choose_stream(i.cache);
  const bool shares = stream == shared_stream;
  auto& mine = own_[stream];
  wire::invalidation v{shares ? stream + i.cache : i.cache, ++mine.last, i.key, i.wait, i.copy, i.mark};
  if (v.copy && v.copy->time == 0) v.copy->time = leases_.next_copy_time();
  mine.ring.push_back(v);
  if (v.copy) mine.ring.back().copy->value.reset();  // who missed it forgets the key instead
  if (mine.ring.size() > ctx_.opt->invalidation_ring) mine.ring.pop_front();
  if (const auto c = caches_.find(i.cache); c != caches_.end()) ++c->second.out;
  // The digest lets other nodes notice a lost invalidation.
  mine.has_digest = members_.set_user(std::string(digest_prefix) + stream, big_endian(mine.last), ctx_.now).has_value();
  if (!mine.has_digest) ctx_.stats.add("cache.digest_refused");
  last_sent_ = ctx_.now.steady;
  const auto& others = live();
  for (const auto n : others) send(n, v);
  deliver(i.cache, i.key, ctx_.self, i.except, v.copy, i.mark);
  if (!i.wait) return ctx_.reply(id, wire::done{});
  std::set<node_id> missing(others.begin(), others.end());
  for (const auto& [grantor, expiry] : grantors_.departed()) missing.insert(grantor);
  if (leases_.hold({ctx_.self, {ctx_.boot, i.cache, v.seq}})) missing.insert(ctx_.self);
  if (!trusts_gossip()) {
    awaiting_quorum_.insert(id);
    quorum_.refresh();
  } else if (missing.empty()) {
    return ctx_.reply(id, wire::done{});
  }
  waits_[i.cache].open.emplace(v.seq, waiting{id, std::move(missing), deadline});
  wait_of_.emplace(id, std::pair(i.cache, v.seq));
  wait_deadlines_.emplace(deadline, i.cache, v.seq);
  wake_ = std::min(wake_, deadline);
}

bool bus::trusts_gossip() const { return ctx_.opt->gossip_only || ctx_.opt->bug == planted_bug::minority_confirmation; }

// The gossip of a partitioned node shows the majority as unreachable, and an old replica may lack members.
void bus::await_members() {
  if (awaiting_quorum_.empty() || !quorum_.is_current()) return;
  auto members = live();
  for (const auto& [n, member] : replica_->machine().members())
    if (n != ctx_.self && !members_.lives(n) && may_serve_caches(n)) members.push_back(n);
  std::set<node_id> added;
  for (const auto id : std::exchange(awaiting_quorum_, {})) {
    const auto& [cache, seq] = wait_of_.at(id);
    auto& awaited = waits_.at(cache);
    auto& missing = awaited.open.at(seq).missing;
    for (const auto n : members)
      if (awaited.confirmed[n] < seq && missing.insert(n).second) added.insert(n);
    if (missing.empty()) end_wait(id, wire::done{});
  }
  for (const auto n : added) repeat_awaited(n);
}

bool bus::follows(const std::string& stream) const { return stream == shared_stream || caches_.contains(stream); }

void bus::clear(node_id origin, const std::string& stream) {
  if (stream != shared_stream) return deliver(stream, std::nullopt, origin, 0);
  for (const auto& [name, c] : caches_) deliver(name, std::nullopt, origin, 0);
}

bus::progress& bus::of(node_id origin, boot_epoch boot, const std::string& stream, std::uint64_t first_seen) {
  const auto key = std::pair(origin, stream);
  auto it = progress_.find(key);
  if (it == progress_.end()) {
    if (progress_.size() >= max_progress) {  // meets it again as a stranger: clears once
      behind_.erase(progress_.begin()->first);
      progress_.erase(progress_.begin());
    }
    // What that origin invalidated before we first heard of it is unknown here. If it is little, it is asked for: some
    // may be under way, with values, and gossip was quicker.
    const bool is_little = first_seen <= little;
    it = progress_.emplace(key, progress{boot, is_little ? 0 : first_seen, first_seen}).first;
    if (!is_little)
      clear(origin, stream);
    else if (first_seen > 0)
      pull(origin, stream, it->second);
  } else if (it->second.boot < boot) {
    // Gossip reports a restart after which digests may be missing, so only the gaps that it cannot see matter here.
    it->second = progress{boot};
    if (behind_.erase(key) > 0) forget(origin, stream);
  }
  return it->second;
}

void bus::apply(node_id from, boot_epoch boot, const wire::invalidation& v) {
  if (v.cache.empty()) {  // See lease_grantors::announce().
    grantors_.add(from);
    links_.send(from, wire::invalidation_ack{boot, v.cache, v.seq});
    return;
  }
  const auto cache = cache_in(v), stream = is_shared(v) ? std::string(shared_stream) : cache;
  if (!follows(stream)) {
    deliver(v.cache, v.key, from, 0, v.copy, v.mark);
    if (v.want_ack) acknowledge(from, {boot, v.cache, v.seq});
    progress_.erase({from, v.cache});
    behind_.erase({from, v.cache});
    return;
  }
  auto& p = of(from, boot, stream, v.seq - 1);
  if (p.boot != boot) return ctx_.stats.add("cache.stale_boot");
  p.known = std::max(p.known, v.seq);
  if (v.seq > p.applied) {
    if (const auto c = caches_.find(cache); c != caches_.end()) ++c->second.in;
    deliver(cache, v.key, from, 0, v.copy, v.mark);  // removing once more than needed does no harm
    if (v.seq == p.applied + 1) p.applied = v.seq;
  }
  const bool repaired = p.applied >= p.known && std::exchange(p.behind_since, never) != never;
  if (p.applied < p.known) fall_behind({from, stream}, p);
  if (repaired) behind_.erase({from, stream}), trust_.hurry();
  // Never beyond a gap: somebody may wait for what is missing.
  if (v.want_ack || repaired) acknowledge(from, {boot, cache, p.applied});
}

void bus::fall_behind(const origin_key& key, progress& p) {
  if (p.behind_since != never) return;
  p.behind_since = ctx_.now.steady;
  behind_.insert(key);
  wake_ = std::min(wake_, ctx_.now.steady + gossip_period);
  trust_.hurry();
}

void bus::on_invalidations(node_id from, const wire::invalidations& list) {
  for (const auto& v : list.list)
    if (v.seq > 0) apply(from, list.boot, v);
}

void bus::on_datum(const swim::user_datum& d) {
  grantors_.on_datum(d);
  if (!d.key.starts_with(digest_prefix) || d.origin == ctx_.self) return;
  const auto stream = d.key.substr(digest_prefix.size());
  if (!follows(stream)) return;
  const auto seq = from_big_endian(d.value.view());
  if (!seq) return ctx_.stats.add("cache.bad_digest");
  auto& p = of(d.origin, d.epoch, stream, *seq);
  if (p.boot != d.epoch) return forget(d.origin, stream);  // The origin has restarted, and cannot fill a gap.
  p.known = std::max(p.known, *seq);
  if (p.applied < p.known) fall_behind({d.origin, stream}, p);
}

void bus::pull(node_id from, const std::string& stream, progress& p) {
  p.pulled = ctx_.now.steady;
  links_.send(from, wire::invalidation_pull{stream, p.boot, p.applied});
}

void bus::on_pull(node_id from, const wire::invalidation_pull& p) {
  const auto it = own_.find(p.cache);
  const std::uint64_t last = it == own_.end() ? 0 : it->second.last;
  if (p.boot != ctx_.boot || it == own_.end() || p.after + it->second.ring.size() < last) {
    links_.send(from, wire::invalidation_gone{p.cache, ctx_.boot, last});
    return;
  }
  wire::invalidations out{ctx_.boot, {}};
  for (const auto& v : it->second.ring)
    if (v.seq > p.after) out.list.push_back({v.cache, v.seq, v.key, v.want_ack, v.copy, v.mark});
  if (!out.list.empty()) links_.send(from, std::move(out));
}

void bus::on_gone(node_id from, const wire::invalidation_gone& g) {
  if (!follows(g.cache)) return;
  auto& p = of(from, g.boot, g.cache, g.last);
  if (p.boot != g.boot || p.applied >= g.last) return;
  p.known = std::max(p.known, g.last);
  give_up(from, g.cache, p);
}

void bus::on_ack(node_id from, const wire::invalidation_ack& a) {
  if (a.boot != ctx_.boot) return;
  if (a.cache.empty()) return grantors_.on_confirmed(from);
  // That node has cleared its caches. It does not know their names, and confirms each once its client caches have too.
  if (a.cache == shared_stream) return repeat_awaited(from);
  if (const auto w = waits_.find(a.cache); w != waits_.end())
    confirm(w, from, std::min(a.seq, own_.at(stream_of(a.cache)).last));
}

// It has applied all up to that one. Those before the last that it confirmed do not wait for it any more.
void bus::confirm(waits::iterator w, node_id from, std::uint64_t upto) {
  auto& before = w->second.confirmed[from];
  auto it = w->second.open.upper_bound(std::exchange(before, std::max(before, upto)));
  std::vector<call_id> complete;
  for (; it != w->second.open.end() && it->first <= upto; ++it) {
    it->second.missing.erase(from);
    if (is_complete(it->second)) complete.push_back(it->second.call);
  }
  for (const auto id : complete) end_wait(id, wire::done{});
}

void bus::on_member(const swim::event& e) {
  const auto who = e.who.info.id;
  if (who == ctx_.self) return;
  const bool has_returned = e.kind == swim::event_kind::alive_again || e.kind == swim::event_kind::joined;
  if (grantors_.update(who, is_living(e.who.state)) || has_returned) repeat_awaited(who);
  const auto boot = e.who.inc.epoch;
  const auto [it, first] = lives_.try_emplace(who, life{boot});
  auto& known = it->second;
  // One that had lives before we met it, or is gone already, may have invalidated what was loaded here meanwhile.
  if (first && (boot.value > 1 || is_gone(e.who.state))) forget_all(who, boot);
  if (known.boot < boot) {
    known = {boot};
    if (!has_returned) repeat_awaited(who);  // It may have restarted before anybody suspected it.
  }
  const bool is_lost = e.who.state == swim::member_state::unreachable;
  known.clear_at = is_lost ? std::min(known.clear_at, ctx_.now.steady + crash_patience) : never;
  if (e.kind != swim::event_kind::unreachable && e.kind != swim::event_kind::left) return;
  give_up_on(who);
  if (!grantors_.departed().contains(who)) stop_waiting_for(who);
  if (e.kind != swim::event_kind::left) return;
  lives_.erase(who);
  grantors_.forget(who);
}

void bus::give_up_on(node_id who) {
  for (auto b = behind_.lower_bound({who, {}}); b != behind_.end() && b->first == who;) {
    const auto key = *b++;
    give_up(who, key.second, progress_.at(key));
  }
}

// A crashed member may have changed data without sending the invalidation. Clearing loads the application's database,
// so one clear covers all members that are unreachable at that time.
void bus::clear_after_crashes() {
  const auto is_due = [this](const auto& member) { return member.second.clear_at <= ctx_.now.steady; };
  for (auto& member : lives_)
    if (is_due(member) && members_.has_last_values(member.first)) member.second.clear_at = never;
  const auto crashed = std::ranges::find_if(lives_, is_due);
  if (crashed == lives_.end()) return;
  for (auto& [name, c] : caches_) {
    ++c.repaired;
    record(name, std::nullopt, crashed->first);
    for (auto& [id, stream] : c.streams) {
      stream.crashed = crashed->first;
      clear_if_verified(name, id, stream);
    }
  }
  for (auto& [id, known] : lives_) known.clear_at = never;
}

// An unverified cache keeps nothing, unless it has serve_unverified, which promises that it keeps its contents.
void bus::clear_if_verified(const std::string& cache, call_id id, cache_stream& stream) {
  if (stream.is_verified && stream.crashed)
    notify(id, {cache, std::nullopt, {}, {}, *std::exchange(stream.crashed, std::nullopt)});
}

// A member that the leader's gossip has never met is not marked as failed, but its session expires.
bool bus::is_working_member(node_id who) const {
  const auto* member = replica_->machine().member(who);
  return member != nullptr && !member->failed && replica_->machine().newest_session(who) != nullptr;
}

template <class Predicate>
void bus::excuse(Predicate is_excused) {
  std::vector<call_id> complete;
  for (auto& [cache, awaited] : waits_)
    for (auto& entry : awaited.open) {
      auto& w = entry.second;
      std::erase_if(w.missing, is_excused);
      if (is_complete(w)) complete.push_back(w.call);
    }
  for (const auto id : complete) end_wait(id, wire::done{});
}

void bus::stop_waiting_for(node_id who) {
  if (trusts_gossip()) excuse([who](node_id n) { return n == who; });
}

void bus::excuse_failed() {
  if (!replica_) return;
  const auto now = ctx_.now.steady;
  for (const auto n : grantors_.all())
    if (!members_.lives(n) && is_working_member(n)) unseen_leases_[n] = now + wire::max_cache_lease;
  std::erase_if(unseen_leases_, [now](const auto& lease) { return lease.second <= now; });
  excuse([this](node_id n) {
    return n != ctx_.self && !members_.lives(n) && !grantors_.departed().contains(n) && !may_serve_caches(n);
  });
}

void bus::on_forgotten(node_id who) {
  grantors_.forget(who);
  lives_.erase(who);
  give_up_on(who);
  drop_progress(who);
}

void bus::clear_all(node_id origin) {
  for (const auto& [name, c] : caches_) forget(origin, name);
}

void bus::drop_progress(node_id who) {
  auto p = progress_.lower_bound({who, {}});
  while (p != progress_.end() && p->first.first == who) {
    behind_.erase(p->first);
    p = progress_.erase(p);
  }
}

void bus::forget_all(node_id who, boot_epoch boot) {
  drop_progress(who);
  for (const auto& [name, c] : caches_) {
    progress_.emplace(origin_key{who, name}, progress{boot});
    forget(who, name);
  }
}

// What that origin said is not to be had any more.
void bus::give_up(node_id origin, const std::string& stream, progress& p) {
  p.applied = p.known;
  p.behind_since = never;
  behind_.erase({origin, stream});
  trust_.hurry();
  forget(origin, stream);
  if (links_.up(origin)) acknowledge(origin, {p.boot, stream, p.applied});
}

void bus::forget(node_id origin, const std::string& stream) {
  if (stream == shared_stream)
    for (auto& [name, c] : caches_) ++c.repaired;
  if (const auto c = caches_.find(stream); c != caches_.end()) ++c->second.repaired;
  clear(origin, stream);
}

instant bus::behind_since(const std::string& cache) const {
  auto since = never;
  for (const auto& key : behind_)
    if (key.second == cache || key.second == shared_stream) since = std::min(since, progress_.at(key).behind_since);
  return since;
}

void bus::end_wait(call_id id, wire::response r) {
  ctx_.reply(id, std::move(r));
  drop_wait(id);
}

bool bus::drop_wait(call_id id) {
  const auto found = wait_of_.extract(id);
  if (!found) return false;
  awaiting_quorum_.erase(id);
  const auto& [cache, seq] = found.mapped();
  const auto w = waits_.find(cache);
  const auto it = w->second.open.find(seq);
  wait_deadlines_.erase({it->second.deadline, cache, seq});
  w->second.open.erase(it);
  if (w->second.open.empty()) waits_.erase(w);
  return true;
}

std::vector<wire::cache_info> bus::caches(std::size_t max) const {
  auto unverified = trust_.unverified();
  for (const auto& [origin, stream] : behind_) unverified.insert(stream);
  std::vector<wire::cache_info> r;
  for (auto it = caches_.begin(); it != caches_.end() && r.size() < max; ++it) {
    const auto& [name, c] = *it;
    r.push_back({name, c.in, c.out, c.repaired, unverified.contains(name) || unverified.contains(shared_stream)});
  }
  return r;
}

void bus::tell_verified() {
  std::map<std::string_view, instant> lacking;
  for (const auto& key : behind_) {
    const auto since = progress_.at(key).behind_since;
    const auto [it, first] = lacking.emplace(key.second, since);
    if (!first) it->second = std::min(it->second, since);
  }
  if (const auto shared = lacking.extract(shared_stream))
    for (const auto& [name, c] : caches_) {
      auto& since = lacking.emplace(name, never).first->second;
      since = std::min(since, shared.mapped());
    }
  tell(trust_.tick(lacking));
}

void bus::tell(const std::vector<cache_trust::verdict>& changed) {
  for (const auto& v : changed) {
    const auto& cache = cache_of_.at(v.whose);
    auto& stream = caches_.at(cache).streams.at(v.whose);
    if (!stream.is_told) continue;
    stream.is_verified = v.verified;
    clear_if_verified(cache, v.whose, stream);
    ctx_.reply(v.whose, wire::cache_verified{v.verified}, false);
  }
}

void bus::tick() {
  if (ctx_.now.steady >= leases_.next_wake()) settle_leases();
  for (const auto grantor : grantors_.take_expired()) stop_waiting_for(grantor);
  if (ctx_.now.steady >= wake_) run_timers();
  if (ctx_.now.steady >= trust_.next_wake()) tell_verified();
}

// Who ceases to lead does not know any more when it had contact. A timer of its own would wake an idle node once more.
void bus::chore() {
  std::erase_if(caches_, [&](const auto& c) { return c.second.streams.empty() && !leases_.has(c.first); });
  trust_.hurry();
  tell_verified();
  if (!awaiting_quorum_.empty()) quorum_.refresh();
  excuse_failed();
  clear_after_crashes();
}

std::string bus::why_incomplete(const waiting& w) const {
  if (awaiting_quorum_.contains(w.call))
    return fmt::format("the invalidation continues, but cannot be confirmed: {}", quorum_.why_not_current().message);
  const auto* gossiped = members_.find(*w.missing.begin());
  const auto* known = replica_ ? replica_->machine().member(*w.missing.begin()) : nullptr;
  return fmt::format("{} members have not confirmed the invalidation yet, among them {}", w.missing.size(),
                     gossiped ? gossiped->info.name
                     : known  ? known->name
                              : "?");
}

void bus::run_timers() {
  const auto now = ctx_.now.steady;
  wake_ = never;
  for (auto it = behind_.begin(); it != behind_.end();) {
    const auto key = *it++;
    auto& p = progress_.at(key);
    if (now - p.behind_since >= gap_patience) {
      give_up(key.first, key.second, p);
      continue;
    }
    if (now - p.behind_since >= gossip_period && (p.pulled == instant::min() || now - p.pulled >= gossip_period))
      pull(key.first, key.second, p);
    wake_ = std::min(wake_, std::max(p.behind_since, p.pulled) + gossip_period);
  }
  while (!wait_deadlines_.empty()) {
    const auto& [deadline, cache, seq] = *wait_deadlines_.begin();
    if (now < deadline) {
      wake_ = std::min(wake_, deadline);
      break;
    }
    const auto& late = waits_.at(cache).open.at(seq);
    end_wait(late.call, failure{errc::indeterminate, why_incomplete(late)});
  }
}

// ---- client caches --------------------------------------------------------------------------------------------------

void bus::poll_caches(call_id id, const wire::poll_caches& request, bool is_list) {
  for (const auto& p : request.polls)
    if (auto ok = machine::check_name("cache", p.cache); !ok) return ctx_.reply(id, ok.error());
  leases_.poll(id, request, is_list, [this](const std::string& cache) {
    auto refusal = refusal_of(cache);
    if (refusal.empty()) caches_.try_emplace(cache);
    return refusal;
  });
}

void bus::acknowledge(node_id origin, const wire::invalidation_ack& a) {
  if (!leases_.hold({origin, a})) links_.send(origin, a);
}

void bus::settle_leases() {
  for (const auto& a : leases_.settle([this](const std::string& cache) { return verified_as_of(cache); })) {
    if (a.origin == ctx_.self)
      on_ack(a.origin, a.message);
    else
      links_.send(a.origin, a.message);
  }
}

instant bus::verified_as_of(const std::string& cache) {
  if (!replica_ || !grantors_.announce(live())) return instant::min();
  return std::min(replica_->core().last_leader_contact(), behind_since(cache));
}

// A node that returns must acknowledge what it has missed. The last invalidation makes it fetch any earlier ones.
void bus::repeat_awaited(node_id who) {
  for (const auto& [cache, awaited] : waits_) {
    const auto stream = stream_of(cache);
    const auto& ring = own_.at(stream).ring;
    const auto misses_it = [who](const auto& w) { return w.second.missing.contains(who); };
    if (ring.empty() || std::ranges::none_of(awaited.open, misses_it)) continue;
    // The shared stream may no longer have the cache's invalidation. Clearing the cache includes it.
    auto last =
        stream == cache ? ring.back() : wire::invalidation{stream + cache, awaited.open.rbegin()->first, std::nullopt};
    last.want_ack = true;
    send(who, last);
  }
}

// ---- messages ------------------------------------------------------------------------------------------------------

void bus::publish(call_id id, const wire::publish& p) {
  for (const auto& ok : {check_channel(ctx_.opt->messages, p.channel), check_body(ctx_.opt->messages, p.body),
                         check_sender(p.client_id, p.instance)})
    if (!ok) return ctx_.reply(id, ok.error());
  const auto seq = next_seq(p.channel);
  for (const auto n : live())
    links_.send(n, wire::user_message{p.channel, p.body, ctx_.boot, seq, p.client_id, p.instance});
  if (!hear_own_.empty()) tell_own(p, seq);
  ctx_.reply(id, wire::done{});
}

// Numbers of a channel rise for ever: one that was forgotten goes on above all that were.
std::uint64_t bus::next_seq(const std::string& channel) {
  if (const auto known = sent_by_name_.find(channel); known != sent_by_name_.end()) {
    sent_.splice(sent_.end(), sent_, known->second);
    return ++known->second->seq;
  }
  if (sent_.size() >= max_channels) {
    const auto& oldest = sent_.front();
    forgotten_seq_ = std::max(forgotten_seq_, oldest.seq);
    sent_by_name_.erase(oldest.name);
    sent_.pop_front();
  }
  sent_.push_back({channel, forgotten_seq_ + 1});
  sent_by_name_.emplace(sent_.back().name, std::prev(sent_.end()));
  return sent_.back().seq;
}

void bus::tell_own(const wire::publish& p, std::uint64_t seq) {
  const auto all = listeners_.find(p.channel);
  if (all == listeners_.end()) return;
  std::vector<call_id> here;
  std::ranges::copy_if(all->second, std::back_inserter(here), [&](call_id id) { return hear_own_.contains(id); });
  if (here.empty()) return;
  if (!to_listeners_.add(
          wire::message_out{p.channel, p.body, ctx_.opt->name, ctx_.boot.value, seq, p.client_id, p.instance},
          p.channel.size() + p.body.size(), std::move(here)))
    ctx_.stats.add("message.unheard");
}

void bus::listen(call_id id, const wire::listen& l) {
  if (auto ok = check_channel(ctx_.opt->messages, l.channel); !ok) return ctx_.reply(id, ok.error());
  if (channel_of_.size() >= max_listeners)
    return ctx_.refuse(
        id, errc::limit,
        fmt::format("this node has reached its limit of {} subscribers: close some subscriptions", max_listeners));
  listeners_[l.channel].insert(id);
  if (l.own) hear_own_.insert(id);
  if (l.gaps) hear_gaps_.insert(id);
  channel_of_.emplace(id, l.channel);
  ctx_.reply(id, wire::done{}, false);
}

void bus::on_message(node_id from, const wire::user_message& m) {
  if (from == ctx_.self) return;
  const auto it = listeners_.find(m.channel);
  if (it == listeners_.end()) return ctx_.stats.add("message.no_listener");
  if (heard_.size() >= max_heard) heard_.erase(heard_.begin());
  auto& h = heard_[{m.channel, from}];
  if (std::pair(m.boot, m.seq) <= h) return ctx_.stats.add("message.duplicate");
  h = {m.boot, m.seq};
  const auto* who = members_.find(from);
  if (!to_listeners_.add(wire::message_out{m.channel, m.body, who ? who->info.name : from.str(), m.boot.value, m.seq,
                                           m.client_id, m.instance},
                         m.channel.size() + m.body.size(), {it->second.begin(), it->second.end()}))
    ctx_.stats.add("message.unheard");
}

bool bus::cancel(call_id id) {
  if (const auto c = cache_of_.extract(id)) {
    const auto it = caches_.find(c.mapped());
    it->second.streams.erase(id);
    trust_.drop(id);
    if (it->second.streams.empty() && !leases_.has(it->first)) caches_.erase(it);
    return true;
  }
  if (const auto c = channel_of_.extract(id)) {
    hear_own_.erase(id);
    hear_gaps_.erase(id);
    const auto it = listeners_.find(c.mapped());
    it->second.erase(id);
    if (!it->second.empty()) return true;
    listeners_.erase(it);
    auto h = heard_.lower_bound({c.mapped(), {}});
    while (h != heard_.end() && h->first.first == c.mapped()) h = heard_.erase(h);
    return true;
  }
  return leases_.cancel(id) || drop_wait(id);
}

}  // namespace coterie::engine
