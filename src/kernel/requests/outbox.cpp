#include "kernel/requests/outbox.hpp"

#include <algorithm>

#include "base/assert.hpp"
#include "base/oldest_first.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/log/work.hpp"
#include "kernel/tree/relay_up.hpp"
#include "wire/codec.hpp"
#include "wire/peer.hpp"
#include "wire/readable.hpp"

namespace coterie::engine {

namespace {
constexpr duration resend_after = 1s, leader_patience = 200ms;
constexpr std::size_t max_joined_bytes = 64u << 10;
// These limit the entries that wait here, and those on their way, which go out again when no answer comes.
constexpr std::size_t max_waiting_bytes = 256u << 20, max_sent_bytes = 8u << 20;
constexpr std::size_t memory_per_work = 512;  // approximately what items take beside their strings

machine::answer full_leader_answer() {
  return {errc::limit, 0, 0, "the leader's disk is nearly full: nothing was done; free space there"};
}

/// The leader replaces an unreadable command with its stand-in. The sender must do so itself if the command is too
/// large to arrive.
shared_bytes encode_for_leader(const machine::command& c) {
  auto encoded = wire::encode(c);
  if (encoded.size() <= wire::max_entry_bytes) return encoded;
  return wire::encode(wire::stand_in_for(c));
}
}  // namespace

result<outbox::submitted> outbox::submit(proposer* owner, machine::command_body body, instant deadline,
                                         merge_function merge) {
  if (auto ok = may_submit(); !ok) return tl::unexpected(ok.error());
  const auto cost = traits_of(body).cost;
  const auto work = cost.is_data() ? std::max<std::size_t>(cost.work, 1) : 0;
  if (const auto memory = bytes_ + work_ * memory_per_work; work > 0 && memory >= max_waiting_bytes)
    return fail(errc::limit,
                fmt::format("{} bytes of entries are waiting on this node to be committed: try again later", memory));
  const auto bytes = cost.bytes;
  if (body.client.session) merge = nullptr;
  if (const auto shared = merge != nullptr ? join(body, merge, bytes, deadline) : std::nullopt) return *shared;
  const ticket id(++ctx_.last_ticket);
  queue_.emplace_hint(queue_.end(), id,
                      item{.owner = owner,
                           .body = std::move(body),
                           .deadline = deadline,
                           .bytes = bytes,
                           .work = work,
                           .queued = ctx_.now.steady,
                           .merge = merge});
  work_ += work;
  bytes_ += bytes;
  next_deadline_ = std::min(next_deadline_, deadline);
  return submitted{id};
}

std::optional<outbox::submitted> outbox::join(machine::command_body& body, merge_function merge, std::size_t bytes,
                                              instant deadline) {
  if (!flows_ || queue_.empty()) return std::nullopt;
  auto& [id, newest] = *queue_.rbegin();
  if (newest.merge != merge || newest.seq || !newest.wanted || newest.deadline != deadline ||
      newest.joined_bytes + bytes > max_joined_bytes || newest.work >= ctx_.opt->work_per_turn)
    return std::nullopt;
  const auto first = merge(newest.body, body, ctx_.opt->limits);
  if (!first) return std::nullopt;
  newest.joined_bytes += bytes;
  newest.bytes += bytes;
  bytes_ += bytes;
  work_ -= std::exchange(newest.work, traits_of(newest.body).cost.work);
  work_ += newest.work;
  ++newest.joined;
  ++joined_;
  return submitted{id, *first};
}

result<void> outbox::may_submit() const {
  const auto waiting = queue_.size() + joined_;
  if (waiting >= ctx_.opt->max_calls)
    return fail(errc::limit,
                fmt::format("{} requests are waiting on this node to be committed: try again later", waiting));
  return {};
}

void outbox::erase(std::map<ticket, item>::iterator it) {
  joined_ -= it->second.joined;
  bytes_ -= it->second.bytes;
  work_ -= it->second.work;
  if (!it->second.seq) waiting_.remove(it->second.body, it->first);
  queue_.erase(it);
}

void outbox::submit_quietly(machine::command_body body) {
  queue_[ticket(++ctx_.last_ticket)] = {
      .body = std::move(body), .deadline = never, .queued = ctx_.now.steady, .wanted = false};
}

ticket outbox::submit_in_any_case(proposer* owner, machine::command_body body) {
  const ticket id(++ctx_.last_ticket);
  queue_[id] = {.owner = owner, .body = std::move(body), .deadline = never, .queued = ctx_.now.steady};
  return id;
}

void outbox::abandon(ticket id) {
  const auto it = queue_.find(id);
  if (it == queue_.end()) return;
  if (!it->second.seq) {
    erase(it);
  } else {
    it->second.wanted = false;
    it->second.deadline = never;
  }
}

bool outbox::quorum_contact(const replica* r, instant now) {
  return r && r->leader() && r->core().has_quorum_contact(now);
}

// What is long takes time, and another copy would delay it.
duration outbox::patience_of(const item& i) const {
  return resend_after + ctx_.way_to_log + static_cast<duration::rep>(i.bytes) * 1us +
         static_cast<duration::rep>(i.work / small_work) * 2ms;
}

// Entries and values are lent, not copied. Other commands are short, and a leader completes some of them.
machine::command outbox::lend(item& i) const {
  if (i.bytes == 0) return {session_, i.seq, acked_, {}, i.body};
  return {session_, i.seq, acked_, {}, std::move(i.body)};
}

void outbox::take_back(item& i, machine::command& lent) {
  if (i.bytes != 0) i.body = std::move(lent.body);
}

bool outbox::propose(const std::vector<item*>& batch, replica& r) const {
  std::vector<machine::command> commands;
  commands.reserve(batch.size());
  for (auto* i : batch) commands.push_back(lend(*i));
  const bool ok = r.propose(commands).has_value();
  for (std::size_t k = 0; k < batch.size(); ++k) take_back(*batch[k], commands[k]);
  return ok;
}

// The window is what the state machine's table of used numbers allows.
bool outbox::has_number() const {
  return last_seq_.value - acked_.value <
         std::min<std::uint64_t>(ctx_.opt->max_inflight_requests, ctx_.opt->limits.used_per_session / 2);
}

bool outbox::has_data_room(const replica& r) const {
  return sent_bytes_ < max_sent_bytes && sent_work_ < (r.is_overloaded() ? small_work : ctx_.opt->max_inflight_work);
}

// Under lasting overload the oldest write is always close to its deadline. Sending it would spend the cluster's time on
// an answer that comes too late, and leave its caller with `indeterminate`.
bool outbox::is_too_late(const item& i) const {
  const auto now = ctx_.now.steady;
  return i.work > 0 && now + std::min(now - i.queued, 2 * latency_) > i.deadline;
}

/// Numbers the commands that there is room for and appends them to `batch`.
void outbox::number_new(const replica& r, std::vector<item*>& batch) {
  const auto assign = [&](std::map<ticket, item>::iterator at) {
    at->second.seq = ++last_seq_;
    by_seq_.emplace_hint(by_seq_.end(), last_seq_, at->first);
    sent_bytes_ += at->second.bytes;
    sent_work_ += at->second.work;
    batch.push_back(&at->second);
  };
  for (auto it = queue_.upper_bound(seen_); it != queue_.end(); ++it) {
    seen_ = it->first;
    if (waiting_.empty() && has_number() && has_data_room(r))
      assign(it);
    else
      waiting_.add(it->second.body, it->first);
  }
  while (has_number()) {
    const auto id = waiting_.take(has_data_room(r));
    if (!id) break;
    if (const auto it = queue_.find(*id); is_too_late(it->second))
      finish(it, {errc::timeout, 0, 0,
                  "writes arrive faster than the cluster can apply them: nothing was done; try again later"});
    else
      assign(it);
  }
  flows_ = has_number() && has_data_room(r);
}

void outbox::pump(session_epoch session, replica* r, relay_up& up, node_id parent) {
  flows_ = false;
  if (!session || !r) return;
  if (session != session_) {
    COTERIE_ASSERT(by_seq_.empty());
    session_ = session;
    last_seq_ = acked_ = {};
    seen_ = {};
    sent_to_ = {};
  }
  const auto now = ctx_.now.steady;
  const auto leader = r->leader();
  const bool here = leader == ctx_.self;
  const bool passed = !here && parent && links_.up(parent);
  // A voter counts only the leader's own messages as contact, but the tree renews its session and brings it work.
  const bool has_contact = quorum_contact(r, now);
  if (!has_contact && !(passed && r->core().conf().is_voter(ctx_.self))) return;
  if (std::exchange(known_leader_, leader) != leader) leader_since_ = now;
  // A leader refuses what comes too early, and this node would have to ask again. It hears of the first commit in time,
  // unless it is behind.
  const bool takes = r->core().leader_commits() || now - leader_since_ >= leader_patience;
  if (here ? !r->leading() : !takes) return;
  if (!here && !passed && !links_.up(leader)) return links_.keep({leader});
  const auto through = passed ? parent : node_id{};
  const bool moved = leader != sent_to_ || r->core().current_term() != sent_term_ || (through_ && through != through_);
  through_ = through;
  sent_to_ = leader;
  sent_term_ = r->core().current_term();
  std::vector<item*> batch;
  // What was sent before: again to a new leader, or when it stays without an answer.
  if (moved || now >= resend_at_) {
    resend_at_ = never;
    for (auto& [seq, id] : by_seq_) {
      auto& i = queue_.at(id);
      if (i.last_sent == instant::min() || moved || now - i.last_sent >= patience_of(i))
        batch.push_back(&i);
      else
        resend_at_ = std::min(resend_at_, i.last_sent + patience_of(i));
    }
  }
  number_new(*r, batch);
  // The leader refuses its own new data as it does that of others. A command that was sent before may be in the log.
  if (here && ctx_.low_disk)
    std::erase_if(batch, [this](const item* i) {
      if (i->unanswered_sends > 0 || !traits_of(i->body).grows_data()) return false;
      finish(queue_.find(by_seq_.at(i->seq)), full_leader_answer());
      return true;
    });
  if (batch.empty()) return;
  if (here) {
    const bool ok = propose(batch, *r);
    for (auto* i : batch) {
      i->last_sent = now;
      if (ok) ++i->unanswered_sends;
    }
    resend_at_ = std::min(resend_at_, now + resend_after);
    return;
  }
  std::vector<shared_bytes> to_parent, to_leader;
  for (auto* i : batch) {
    // Attempts alternate between the tree and the leader. Either way alone renews the session, so a release that used
    // only the other would block its lock forever.
    const bool tries_leader = !passed || (has_contact && i->unanswered_sends % 2 == 1);
    const bool is_direct = tries_leader && links_.up(leader);
    if (tries_leader && !is_direct) {
      links_.keep({leader});
      if (i->last_sent + patience_of(*i) + resend_after > now) {
        resend_at_ = now;
        continue;
      }
    }
    auto command = lend(*i);
    (is_direct ? to_leader : to_parent).push_back(encode_for_leader(command));
    take_back(*i, command);
    i->last_sent = now;
    ++i->unanswered_sends;
  }
  resend_at_ = std::min(resend_at_, now + resend_after);
  up.pass(std::move(to_parent));
  send_commands(links_, leader, std::move(to_leader));
}

void outbox::on_refused(const wire::forward_refused& r) {
  for (const auto& [session, seq] : r.requests) {
    if (session != session_) continue;
    const auto it = by_seq_.find(seq);
    if (it == by_seq_.end()) continue;
    const auto at = queue_.find(it->second);
    auto& i = at->second;
    if (i.unanswered_sends > 0) --i.unanswered_sends;
    if (r.code == errc::limit && i.unanswered_sends == 0)  // no copy of it is under way: certainly not done
      finish(at, full_leader_answer());
    else {  // not appended there: try the next leader soon
      i.last_sent = ctx_.now.steady - patience_of(i) + 50ms + static_cast<duration::rep>(i.bytes) * 100ns;
      resend_at_ = std::min(resend_at_, i.last_sent + patience_of(i));
    }
  }
}

void outbox::add_answer(ticket id, const item& i, machine::answer a, bool is_applied) {
  answers_.push_back({i.owner, {id, i.seq, std::move(a), is_applied, !is_applied && i.queued < ctx_.resumed}});
}

void outbox::finish(std::map<ticket, item>::iterator it, machine::answer a, bool is_applied) {
  if (is_applied) ctx_.commit_latency.observe(ctx_.now.steady - it->second.queued);
  if (it->second.wanted) add_answer(it->first, it->second, std::move(a), is_applied);
  if (it->second.seq) {
    by_seq_.erase(it->second.seq);
    sent_bytes_ -= it->second.bytes;
    sent_work_ -= it->second.work;
    // Contiguous: everything below the smallest open number is answered.
    acked_ = by_seq_.empty() ? last_seq_ : by_seq_.begin()->first.prev();
  }
  erase(it);
}

void outbox::settle(std::map<ticket, item>::iterator it, const machine::answer& a) {
  if (const auto ok = wire::check_not_replaced(it->second.body, a, ctx_.opt->limits); !ok)
    return refuse_unreadable(it, ok.error());
  if (a.code != errc::unavailable) return finish(it, a, true);
  const auto again = traits_of(it->second.body).again;
  if (it->second.wanted && (again == machine::resubmit::always || a.value != 0))
    repeat(it, std::chrono::milliseconds(std::min<std::uint64_t>(a.value, 1'000)));
  else
    finish(it, a, true);
}

// A command without a deadline is the node's own, and its owner may submit it again as soon as it has the answer. One
// more attempt after a pause keeps that from filling the log.
void outbox::refuse_unreadable(std::map<ticket, item>::iterator it, const failure& why) {
  auto& i = it->second;
  if (i.wanted && i.deadline == never && !std::exchange(i.was_unreadable, true)) return repeat(it, resend_after);
  const auto kind = why.code == errc::limit ? why.second + 1 : 0;  // See machine::refuse_limit().
  finish(it, {why.code, 0, kind, why.message}, true);
}

// Proposes the command again under a new number: see machine::resubmit.
void outbox::repeat(std::map<ticket, item>::iterator it, duration later) {
  auto& i = it->second;
  by_seq_.erase(i.seq);
  i.seq = ++last_seq_;
  by_seq_[i.seq] = it->first;
  acked_ = by_seq_.begin()->first.prev();
  i.last_sent = later == duration::zero() ? instant::min() : ctx_.now.steady + later - resend_after - ctx_.way_to_log;
  i.unanswered_sends = 0;
  resend_at_ = std::min(resend_at_, ctx_.now.steady + later);
}

bool outbox::on_applied(session_epoch session, request_seq seq, const machine::answer& a) {
  if (!session_ || session != session_) return false;
  const auto it = find_oldest_first(by_seq_, seq);
  if (it == by_seq_.end()) return false;
  const auto at = find_oldest_first(queue_, it->second);
  if (const auto& i = at->second; i.work > 0 && i.last_sent != instant::min()) latency_ = ctx_.now.steady - i.last_sent;
  settle(at, a);
  return true;
}

void outbox::on_sessions(const machine::session_record* s) {
  if (!s || s->epoch != session_) return;
  std::vector<std::pair<ticket, machine::answer>> found;
  for (const auto& [seq, id] : by_seq_)
    if (const auto u = s->used.find(seq); u != s->used.end()) found.emplace_back(id, u->second);
  for (const auto& [id, a] : found) settle(queue_.find(id), a);
}

void outbox::on_session_over(session_epoch old) {
  // Quiet commands speak of what belonged to that session: its grants, and its requests, whose numbers the next session
  // gives to others.
  for (auto it = queue_.begin(); it != queue_.end();)
    if (const auto at = it++; !at->second.wanted && !at->second.seq) erase(at);
  if (old != session_ || !session_) return;
  sent_bytes_ = sent_work_ = 0;
  for (const auto& [seq, id] : std::exchange(by_seq_, {})) {
    const auto it = queue_.find(id);
    it->second.seq = {};
    if (!it->second.wanted) {
      erase(it);
    } else if (it->second.unanswered_sends > 0) {
      finish(it, {errc::indeterminate, 0, 0,
                  "the session ended before the response arrived: the request may or may not have taken effect; check "
                  "before you retry"});
    } else {
      it->second.last_sent = instant::min();
    }
  }
  session_ = {};
}

void outbox::tend(replica* r) {
  const auto now = ctx_.now.steady;
  if (now < next_deadline_) return;
  const bool contact = quorum_contact(r, now);
  std::vector<ticket> late;
  next_deadline_ = never;
  for (const auto& [id, i] : queue_) {
    if (now >= i.deadline)
      late.push_back(id);
    else
      next_deadline_ = std::min(next_deadline_, i.deadline);
  }
  for (const auto id : late) {
    const auto it = queue_.find(id);
    auto& i = it->second;
    machine::answer a;
    if (i.unanswered_sends > 0)
      a = {errc::indeterminate, 0, 0,
           "the request was sent but timed out, so it may or may not have taken effect: if it has an idempotency key, "
           "retrying with the same key is safe"};
    else if (contact)
      a = {errc::timeout, 0, 0, "a quorum is reachable, but it did not respond in time: nothing was done; try again"};
    else
      a = {errc::no_quorum, 0, 0, "no contact with a majority of the voters: nothing was done; see coterie status"};
    if (i.unanswered_sends > 0) {
      add_answer(id, i, std::move(a), false);
      i.wanted = false;
      i.deadline = never;
    } else {
      finish(it, std::move(a));
    }
  }
}

void outbox::deliver_answers() {
  for (const auto& [owner, answer] : std::exchange(answers_, {}))
    if (owner != nullptr) owner->on_answer(answer);
}

request_seq outbox::seq_of(ticket id) const {
  const auto it = queue_.find(id);
  return it == queue_.end() ? request_seq{} : it->second.seq;
}

}  // namespace coterie::engine
