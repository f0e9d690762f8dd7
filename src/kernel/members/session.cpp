#include "kernel/members/session.hpp"

#include <algorithm>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr duration retry = 500ms;
constexpr std::size_t max_unconfirmed = 65'536;
constexpr std::size_t timed_renewals = 5;
constexpr int renewals_in_a_ttl = 10;

// Renewals also bound the age of stale reads, so a long TTL must not make them rare.
duration renewal_interval(duration ttl) { return std::min<duration>(ttl / 3, 2s); }
}  // namespace

// ---- the node's side -----------------------------------------------------------------------------------------------

bool session::valid() const { return epoch_ && ctx_.now.steady < until_steady_ && ctx_.now.boot < until_boot_; }

duration session::left() const {
  return valid() ? std::min<duration>(until_steady_ - ctx_.now.steady, until_boot_ - ctx_.now.boot) : duration::zero();
}

void session::give_up(bool close) {
  if (!epoch_) return;
  lapsed_ = true;
  old_ = epoch_;
  if (close) closing_.push_back(epoch_);
  epoch_ = {};
  sent_.clear();
  until_steady_ = instant::min();
  until_boot_ = boot_instant::min();
  ctx_.emit(lease{old_});
  next_open_ = ctx_.now.steady;
}

void session::abandon(bool close) { give_up(close); }

void session::lapse() {
  if (epoch_)
    ctx_.log(log_level::warn,
             "the session expired because no renewal was confirmed in time: this node has lost any locks that it held");
  give_up(true);
}

session::wants session::tend(bool member, bool stopping, bool active) {
  wants w;
  const auto now = ctx_.now.steady;
  if (epoch_) {
    // Without a first ack there is no validity yet; a session that gets none for a TTL is given up like one that
    // lapsed.
    const bool had = until_steady_ != instant::min();
    if (had ? !valid() : now - opened_at_ > ttl()) {
      lapse();
    }
  }
  if (std::exchange(lapsed_, false)) {
    w.lapsed = true;
    w.old = old_;
  }
  if (epoch_ && now >= next_renewal_) {
    next_renewal_ = now + renewal_interval(ttl());
    if (sent_.size() > 64) sent_.erase(sent_.begin());
    sent_[++next_id_] = ctx_.now;
    w.renew = next_id_;
    // Until the first ack, and when one is missing, ask more often.
    if (left() < ttl() / 2) next_renewal_ = now + std::min<duration>(ttl() / 10, retry);
  }
  may_open_ = member && !stopping;
  if (!epoch_ && may_open_ && now >= next_open_) {
    if (!nonce_) nonce_ = ctx_.random.next() | 1;
    next_open_ = now + retry;
    w.open = machine::open_session{ctx_.self, ctx_.boot, nonce_, ctx_.opt->session_ttl, active};
  }
  if (!closing_.empty() && now >= next_close_) {
    next_close_ = now + retry;
    for (const auto e : closing_) w.close.push_back({e});
  }
  return w;
}

instant session::next_wake() const {
  auto t = never;
  if (lapsed_) return ctx_.now.steady;
  if (epoch_) {
    t = std::min(t, next_renewal_);
    t = std::min(t, until_steady_ != instant::min() ? until_steady_ : opened_at_ + ttl());
    if (until_steady_ != instant::min()) t = std::min(t, ctx_.now.steady + (until_boot_ - ctx_.now.boot));
  } else if (may_open_) {
    t = std::min(t, next_open_);
  }
  if (!closing_.empty()) t = std::min(t, next_close_);
  return t;
}

void session::on_opened(const machine::session_record& s) {
  if (s.node != ctx_.self || epoch_ == s.epoch) return;
  if (s.boot != ctx_.boot || s.nonce != nonce_ || !nonce_) {
    // An Open that was given up: nobody ever used that epoch. A session of an earlier life is left to expire, because
    // clients that outlived that life may still keep the deadline they were told (docs/internals/consensus.md 1.9:
    // opening a new epoch never ends an older one).
    if (s.boot == ctx_.boot && std::find(closing_.begin(), closing_.end(), s.epoch) == closing_.end())
      closing_.push_back(s.epoch);
    return;
  }
  epoch_ = s.epoch;
  nonce_ = 0;  // a repeated Open that is executed when this epoch has expired opens another one, which is not ours
  opened_at_ = ctx_.now.steady;
  next_renewal_ = ctx_.now.steady;
  sent_.clear();
}

void session::on_ended(session_epoch e) {
  std::erase(closing_, e);
  if (e != epoch_) return;
  lapse();
  std::erase(closing_, e);
}

void session::on_sessions(const std::map<session_epoch, machine::session_record>& open) {
  std::erase_if(closing_, [&](session_epoch e) { return !open.contains(e); });
  if (epoch_ && !open.contains(epoch_)) on_ended(epoch_);
  for (const auto& [epoch, s] : open) on_opened(s);
}

std::optional<times> session::sent_at(session_epoch e, std::uint64_t id) const {
  const auto it = sent_.find(id);
  return e != epoch_ || it == sent_.end() ? std::nullopt : std::optional(it->second);
}

bool session::on_ack(session_epoch e, std::uint64_t id, bool ended) {
  if (e != epoch_ || !epoch_) return false;
  if (ended) {
    lapse();
    return false;
  }
  // An ack that waited with a stopped process is no news of what ended meanwhile.
  if (until_steady_ != instant::min() && !valid()) {
    lapse();
    return false;
  }
  const auto it = sent_.find(id);
  if (it == sent_.end()) return false;
  took_.push_back(ctx_.now.steady - it->second.steady);
  if (took_.size() > timed_renewals) took_.pop_front();
  const auto sent = ctx_.opt->bug == planted_bug::stale_lease ? ctx_.now : it->second;
  sent_.erase(sent_.begin(), std::next(it));
  const auto span = scaled(ttl(), 1.0 - ctx_.opt->clock_rate_error) - ctx_.opt->lease_margin;
  if (sent.steady + span <= until_steady_) return false;
  until_steady_ = sent.steady + span;
  until_boot_ = sent.boot + span;
  // An ack that comes when its validity is over already revives nothing.
  if (!valid()) {
    lapse();
    return false;
  }
  next_renewal_ = std::max(ctx_.now.steady, sent.steady + renewal_interval(ttl()));
  ctx_.emit(validity());
  return true;
}

// The quickest counts: the others may have met a pause or an election.
std::optional<std::chrono::seconds> session::needed_ttl() const {
  if (took_.size() < timed_renewals) return {};
  const auto takes = std::ranges::min(took_);
  if (renewals_in_a_ttl * takes <= ttl()) return {};
  return std::chrono::ceil<std::chrono::seconds>(renewals_in_a_ttl * takes);
}

// ---- the leader's side ---------------------------------------------------------------------------------------------

void session_keeper::on_lead() {
  on_follow();
  leading_ = true;
  since_ = ctx_.now;
  next_ = ctx_.now.steady;
}

void session_keeper::on_follow() {
  leading_ = false;
  known_.clear();
  looks_.clear();
  newest_ = {};
  expiring_.clear();
  unconfirmed_.clear();
  next_ = never;
}

// One that is not known yet counts from when it is.
void session_keeper::on_keepalive(const waiting& w) {
  if (!leading_) return ctx_.stats.add("keepalive.not_leader");
  if (unconfirmed_.size() >= max_unconfirmed) return ctx_.stats.add("keepalive.dropped");
  if (const auto it = known_.find(w.epoch); it != known_.end()) it->second.last = ctx_.now;
  unconfirmed_.push_back(w);
}

std::vector<session_epoch> session_keeper::due(const std::map<session_epoch, machine::session_record>& open) {
  std::vector<session_epoch> r;
  next_ = never;
  if (!leading_) return r;
  const auto now = ctx_.now.steady;
  // A leader that never heard of it counts from when it saw the session applied, and never from before it led.
  for (auto it = open.upper_bound(newest_); it != open.end(); ++it) {
    newest_ = it->first;
    known_.emplace_hint(known_.end(), newest_, seen{ctx_.now, now});
    looks_.emplace(now, newest_);
  }
  // How long it has yet; nullopt: there is no such session any more, or its Expire is in the log.
  const auto rest = [&](session_epoch epoch) -> std::optional<duration> {
    const auto s = open.find(epoch);
    if (s == open.end() || expiring_.contains(epoch)) return std::nullopt;
    const auto patience = scaled(s->second.ttl, 1.0 + ctx_.opt->clock_rate_error);
    return patience -
           std::min(elapsed_for_granter(known_.at(epoch).last, ctx_.now), elapsed_for_granter(since_, ctx_.now));
  };
  // Behind those that may be due some more are put right, so that the first one's time is known exactly.
  for (int more = 0; !looks_.empty() && (looks_.begin()->first <= now || more < 64); ++more) {
    const auto [when, epoch] = *looks_.begin();
    const auto left = rest(epoch);
    if (left && when > now && now + *left <= when) {
      next_ = when;
      break;
    }
    looks_.erase(looks_.begin());
    if (!left) {
      known_.erase(epoch);
    } else if (*left <= duration::zero()) {
      r.push_back(epoch);
    } else {
      known_.at(epoch).look = now + *left;
      looks_.emplace(now + *left, epoch);
    }
  }
  for (const auto epoch : r) looks_.emplace(known_.at(epoch).look = now, epoch);  // until its Expire is in the log
  return r;
}

void session_keeper::on_ended(session_epoch e) {
  if (const auto x = known_.extract(e)) looks_.erase({x.mapped().look, e});
  expiring_.erase(e);
}

}  // namespace coterie::engine
