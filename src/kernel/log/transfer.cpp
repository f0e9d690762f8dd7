// Snapshots on their way: a leader, or a parent in the relay tree, streams a frozen view of its state in key ranges,
// the other node collects the chunks beside its present state and switches atomically
// (docs/internals/consensus.md 1.7). It acknowledges a chunk when it is written. All chunks of a node keep to one rate;
// after a cut a leader goes on with the chunk that was not acknowledged.
#include <algorithm>
#include <optional>
#include <utility>

#include "kernel/log/recovery.hpp"
#include "kernel/log/replica.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_transfers = 4;
constexpr duration burst = 20ms;
}  // namespace

bool replica::offer_state(node_id to) { return transfers_.contains(to) || start_transfer(to, false); }

bool replica::start_transfer(node_id to, bool as_leader) {
  if (transfers_.size() >= max_transfers || core_.applied() == log_index(0) || installing()) return false;
  const auto id = ctx_.random.next() | 1;
  freeze(id);
  transfer t{state_sender(id), id, 0, as_leader};
  mark_pass(t);
  t.progress = ctx_.now.steady;
  ctx_.stats.add(as_leader ? "snapshot.sent_started" : "snapshot.relayed");
  go_on(to, transfers_.emplace(to, std::move(t)).first->second);
  return true;
}

// A view holds every write handed out so far, hence exactly the applied state.
void replica::mark_pass(transfer& t) {
  t.meta.index = core_.applied();
  t.meta.term = core_.term_at(t.meta.index).value_or(core_.current_term());
  t.meta.conf = applied_conf_;
  t.chain = *chain_at(t.meta.index);
  t.applied_bytes = applied_bytes_;
}

// The log may not reach back to this pass any more by the time that the other node has installed it.
bool replica::needs_pass(const transfer& t) const {
  return core_.first_index() > t.meta.index.next() || applied_bytes_ - t.applied_bytes > ctx_.opt->compact_after_bytes;
}

void replica::freeze(std::uint64_t view) {
  save_state();  // a state that was only derived from the genesis record is not on disk yet
  ctx_.emit(open_view{view});
}

/// With the present chunk, as soon as the rate allows it; up to a burst, so that it does not depend on timers.
void replica::go_on(node_id to, transfer& t) {
  t.paused = ctx_.now.steady + burst < next_chunk_;
  if (t.paused) return;
  if (auto chunk = t.sender.read_chunk(ctx_, *this)) send_chunk(to, t, std::move(*chunk));
}

void replica::on_read(const read_done& r) {
  const auto it = std::ranges::find_if(transfers_, [&](const auto& t) { return t.second.sender.owns(r.id); });
  if (it == transfers_.end()) return;
  if (auto chunk = it->second.sender.on_read(r)) send_chunk(it->first, it->second, std::move(*chunk));
}

void replica::send_chunk(node_id to, transfer& t, state_sender::chunk chunk) {
  // The chunk of a deposed leader would carry its successor's term, and so claim to come from that term's leader.
  if (t.as_leader && core_.current_role() != raft::role::leader) return end_transfer(to, false);
  // One that goes again after a cut says what it said before.
  if (chunk.ends_pass && !std::exchange(t.ends_pass, true)) t.last = !t.sender.can_pass_again() || !needs_pass(t);
  if (ctx_.opt->bug == planted_bug::forgotten_erase) chunk.erased.clear();
  std::size_t size = 0;
  for (const auto& [key, value] : chunk.items) size += key.size() + value.size();
  const auto takes = duration(std::chrono::seconds(1)) * size / std::max<std::size_t>(ctx_.opt->snapshot_rate, 1);
  next_chunk_ = std::max(next_chunk_, ctx_.now.steady) + takes;
  wire::snapshot_chunk c{t.id,
                         t.number,
                         t.as_leader ? core_.current_term() : term_number(),
                         t.meta,
                         t.chain,
                         std::move(chunk.items),
                         t.last,
                         std::move(chunk.erased)};
  if (!links_.send(to, std::move(c))) cut_transfer(to);
}

void replica::on_chunk_ack(node_id from, const wire::snapshot_ack& a) {
  const auto it = transfers_.find(from);
  if (it == transfers_.end()) return;
  auto& t = it->second;
  if (t.id != a.transfer || t.number != a.number || t.sender.is_reading() || t.paused) return;
  if (!a.ok) return end_transfer(from, false);
  t.progress = ctx_.now.steady;
  if (a.installed) return end_transfer(from, true);
  if (t.last) return;
  ++t.number;
  t.sender.advance();
  if (std::exchange(t.ends_pass, false)) {
    save_state();
    if (!t.sender.can_pass_again()) return end_transfer(from, false);
    ctx_.emit(close_view{t.sender.view()});
    t.sender.pass_again(ctx_.random.next() | 1);
    freeze(t.sender.view());
    mark_pass(t);
    ctx_.stats.add("snapshot.passes");
  }
  go_on(from, t);
}

void replica::end_transfer(node_id to, bool ok) {
  const auto t = transfers_.find(to);
  if (t == transfers_.end()) return;
  ctx_.emit(close_view{t->second.sender.view()});
  if (ok) delivered_.push_back({t->second.meta.index, ctx_.now.steady});
  if (delivered_.size() > max_transfers) delivered_.pop_front();
  transfers_.erase(t);
  core_.on_snapshot_sent(to, ok, ctx_.now.steady);
}

void replica::cut_transfer(node_id to) {
  const auto t = transfers_.find(to);
  if (t == transfers_.end()) return;
  if (t->second.number == 0) return end_transfer(to, false);  // nothing to be kept for
  t->second.cut = true;
  t->second.paused = false;
  t->second.sender.stop_reading();
}

void replica::check_transfers() {
  const auto now = ctx_.now.steady;
  std::vector<node_id> over;
  for (auto& [id, t] : transfers_) {
    // Whoever asked a parent asks another one when the stream is gone.
    const bool wanted = t.as_leader ? core_.current_role() == raft::role::leader : !t.cut;
    if (!wanted || now - t.progress >= transfer_patience) {
      over.push_back(id);
    } else if (t.cut && links_.up(id)) {
      t.cut = false;
      ctx_.stats.add("snapshot.resumed");
      go_on(id, t);
    } else if (t.paused) {
      go_on(id, t);
    }
  }
  for (const auto id : over) end_transfer(id, false);
}

void replica::on_chunk(node_id from, const wire::snapshot_chunk& c, bool expected) {
  const auto answer = [&](bool ok, bool installed = false) {
    links_.send(from, wire::snapshot_ack{c.transfer, c.number, ok, installed});
  };
  if (installing() || (c.term ? c.term < core_.current_term() : !expected)) return answer(false);
  // The sender leads: let the core see it (term, contact) before anything is taken from it.
  if (c.term) core_.step(raft::message{from, ctx_.self, c.term, raft::snapshot_request{c.meta}}, ctx_.now.steady);
  if (c.meta.index <= core_.commit()) {  // nothing new; the core's own answer reconnects the log
    if (receiving_ && receiving_->id == c.transfer) {
      receiving_.reset();
      ctx_.emit(install_begin{});
    }
    return answer(true, true);
  }
  // Another state needs as much room as the present one. What came of it gives its room back, and it is offered again.
  if (ctx_.low_disk) {
    if (std::exchange(receiving_, std::nullopt)) ctx_.emit(install_begin{});
    ctx_.stats.add("snapshot.no_room");
    if (std::exchange(refused_at_, core_.commit()) != core_.commit()) refused_since_ = ctx_.now.steady;
    return answer(false);
  }
  switch (receive(receiving_, from, c, ctx_, disk_)) {
    case chunk_verdict::refused:
      return answer(false);
    case chunk_verdict::repeated:
      return answer(true);
    case chunk_verdict::taken:
      return;
    case chunk_verdict::last:
      break;
  }
  // What this turn has brought into the old log reaches the disk before that log goes.
  while (settle()) {
  }
  // What is being sent from here is of a state that goes.
  while (!transfers_.empty()) end_transfer(transfers_.begin()->first, false);
  save_state();  // into the old state: nothing of it may come behind the new one
  // The log keeps what follows the snapshot if it really continues it (paper section 7), else it starts over.
  auto& r = *receiving_;
  r.committing = true;
  backlog_ = {};  // the snapshot covers these entries
  marker_.reset();
  receiving_continues_ = core_.term_at(r.meta.index) == r.meta.term;
  disk_.install_commit(r.last_writes(receiving_continues_));
  core_.on_snapshot_taken();
}

void replica::on_chunk_saved(const chunk_saved& c) {
  links_.send(c.from, wire::snapshot_ack{c.transfer, c.number, true, false});
}

void replica::on_state_written() {
  if (!receiving_ || !receiving_->committing) return;
  auto r = std::move(*receiving_);
  receiving_.reset();
  if (receiving_continues_) {
    while (chain_base_ < r.meta.index) {
      chains_.pop_front();
      ++chain_base_;
    }
  } else {
    chains_.assign(1, r.chain);
    chain_base_ = r.meta.index;
  }
  restore(machine_, r.records, std::move(r.packed));
  time_.on_applied(r.meta.index, machine_.globals(), ctx_.now);
  downtime_.on_applied(r.meta.term);
  saved_ = r.meta.index;
  applied_conf_ = r.meta.conf;
  core_.on_snapshot_installed(r.meta, ctx_.now.steady);
  installed_ = true;
  snapshot_source_ = r.from;
  ctx_.stats.add("snapshot.installed");
  links_.send(r.from, wire::snapshot_ack{r.id, r.next - 1, true, true});
}

}  // namespace coterie::engine
