#include "kernel/log/replica.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "base/assert.hpp"
#include "base/big_endian.hpp"
#include "kernel/log/recovery.hpp"
#include "kernel/log/work.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t kept_for_others = 4;  // times the bytes at which a log is compacted
// What changes again before the state is saved is written once. These limit what a start applies again, and the turn
// that saves.
constexpr duration save_period = 1s;
constexpr std::size_t save_bytes = 4 << 20, save_cost = 64;     // of payload, and what an entry counts beside it
constexpr std::size_t save_appended_bytes = 256 << 10;          // these never change again
constexpr std::size_t many_records = 4'096, few_records = 500;  // an entry may change hundreds
constexpr unsigned short_saves = 64;
// The budget of a turn grows by its base amount for each such part of the backlog. This bounds the log in the memory of
// a node that applies more slowly than the majority commits.
constexpr std::size_t backlog_step_bytes = 4 << 20;
constexpr duration overloaded_after = 250ms;
}  // namespace

replica::replica(context& c, links& l, disk_queue& d, const recovered_state& r, machine::machine m)
    : ctx_(c),
      links_(l),
      disk_(d),
      core_(c.self, c.opt->raft, r.log, c.now.steady, c.random.next()),
      machine_(std::move(m)),
      time_(machine_.globals(), c.now),
      promises_(r.held),
      used_(!never_used(r)) {
  core_.read_clocks(c.now);
  // Configuration as of the applied index: the newest one in the log up to there.
  applied_conf_ = r.log.snapshot.conf;
  chain_base_ = r.log.snapshot.index;
  chains_.push_back(r.base_chain);
  for (const auto& e : r.log.entries) {
    if (e.kind == raft::entry_kind::configuration && e.index <= r.log.applied) applied_conf_ = e.conf;
    hash128_value chain;
    wire::encode_log_entry(e, chains_.back(), chain);
    chains_.push_back(chain);
  }
}

void replica::on_message(const raft::message& m) {
  // While a received state replaces ours nothing else may move the log; Raft repeats what it lost.
  if (installing()) return ctx_.stats.add("raft.dropped_while_installing");
  if (const auto* a = std::get_if<raft::append_request>(&m.body); a && ctx_.opt->bug != planted_bug::short_memory)
    for (const auto& x : a->held) promises_.note(x);
  save_promises();
  if (std::holds_alternative<raft::read_request>(m.body)) return take_read(m);
  core_.step(m, ctx_.now.steady);
}

void replica::on_start_of(node_id id, boot_epoch boot, log_index log_end) {
  const auto known = starts_.find(id);
  if (known == starts_.end() || known->second == boot) return;
  known->second = boot;
  core_.on_restarted(id, log_end);
}

/// Leader only. Of what is not committed yet nobody knows whether it stays.
void replica::note_promises() {
  const auto committed = core_.commit();
  for (const auto& p : core_.progress()) {
    auto& boot = starts_[p.id];
    if (!boot) boot = links_.boot_of(p.id);
    promises_.note({p.id, boot, std::min(p.match, committed)});
  }
  promises_.note({ctx_.self, ctx_.boot, std::min(core_.synced_index(), committed)});
  save_promises();
}

/// Soon, with the state: so they are known after an outage of all, too.
void replica::save_promises() {
  if (promises_.has_news() && machine_.globals().level >= level_with::shared_promises)
    save_by_ = std::min(save_by_, ctx_.now.steady + save_period);
}

bool replica::on_relayed(const raft::relayed& r) {
  if (!installing()) return core_.on_relayed(r, ctx_.now.steady);
  ctx_.stats.add("raft.dropped_while_installing");
  return true;
}

std::optional<hash128_value> replica::chain_at(log_index i) const {
  if (i < chain_base_ || i.value - chain_base_.value >= chains_.size()) return std::nullopt;
  return chains_[static_cast<std::size_t>(i.value - chain_base_.value)];
}

void replica::on_written(const raft_persist& p) {
  core_.on_persisted(p.sequence, ctx_.now.steady);
  for (const auto& m : p.then_send) send(m);
}

void replica::on_unreachable(node_id id, bool crashed) {
  // What was on its way is lost, even if a stream comes back at once. A new process knows nothing of a transfer.
  if (crashed)
    end_transfer(id, false);
  else
    cut_transfer(id);
  core_.on_unreachable(id, crashed, ctx_.now.steady);
}

void replica::tick() {
  core_.tick(ctx_.now.steady);
  if (ctx_.now.steady >= save_by_) save_state();
  check_transfers();
}

instant replica::next_wake() const {
  if (has_backlog()) return ctx_.now.steady;
  auto t = std::min(core_.next_wake(), save_by_);
  for (const auto& [id, x] : transfers_) t = std::min(t, x.paused ? next_chunk_ : x.progress + transfer_patience);
  return t;
}

// What stands in the log may be committed, and is applied only with the first entry of this term.
void replica::begin_to_lead() {
  auto g = machine_.globals();
  for (auto i = core_.applied().next(); i <= core_.last_index(); ++i) {
    const auto* e = core_.entry_at(i);
    if (e == nullptr || !is_command(e->kind)) continue;
    ctx_.work_on({.entry = i, .term = e->term}, [&] {
      const auto commands = wire::decode_commands(e->payload.view());
      if (!commands) return;
      for (const auto& c : *commands) machine::foresee(g, c);
      removals_.note(*commands, i, machine_);
    });
  }
  const auto measured = key_time();
  time_.on_lead(core_.last_index(), g, ctx_.now);
  downtime_.on_lead(g, measured - (lived() + g.downtime));
}

wall_time replica::lived() const {
  const auto r = time_.read(core_.voters_time(), ctx_.now);
  return r.now - machine_.globals().leapt - r.untold - time_.unapplied_leaps();
}

machine::outlook replica::hears_nobody() {
  static const std::map<session_epoch, instant> nobody;
  machine::outlook o{wall_time()};
  o.heard = &nobody;
  return o;
}

bool replica::settle() {
  if (core_.leader()) downtime_.on_leader(core_.leader_term());
  release_reads();
  auto r = core_.take();
  if (r.empty()) return work_off_backlog();
  role_changed_ |= r.role_changed;
  if (r.role_changed) {
    look_ = hears_nobody();  // until it is told
    const bool leads = core_.current_role() == raft::role::leader;
    if (!leads) {
      time_.on_follow();
      downtime_.on_follow();
      ending_ = {};
      coming_ends_.clear();
      removals_ = {};
    } else if (!leads_) {
      begin_to_lead();
    }
    leads_ = leads;
  }
  if (leads_)
    note_promises();
  else
    starts_.clear();
  for (const auto& m : r.send_now) send(m);
  perform(std::move(r.persist), std::move(r.send_after_persist));
  if (backlog_.last <= core_.applied()) backlog_.since = ctx_.now.steady;
  for (const auto& e : r.committed) {
    backlog_.last = e.index;
    backlog_.payload_bytes += e.payload.size();
  }
  work_off_backlog();
  for (const auto& s : r.reads) read_states_.push_back(s);
  return true;
}

void replica::send(const raft::message& m) {
  if (std::holds_alternative<raft::append_request>(m.body)) {
    auto all = m;
    auto& held = std::get<raft::append_request>(all.body).held;
    std::ranges::copy_if(promises_.all(), std::back_inserter(held), [&](const auto& a) { return a.who != m.to; });
    links_.send(m.to, std::move(all));
  } else if (!std::holds_alternative<raft::snapshot_request>(m.body)) {
    links_.send(m.to, m);
  } else if (!transfers_.contains(m.to) && !start_transfer(m.to, true)) {
    core_.on_snapshot_sent(m.to, false, ctx_.now.steady);
  }
}

void replica::perform(raft::persist_request p, std::vector<raft::message> then_send) {
  if (p.empty()) {
    if (then_send.empty()) return;
    if (disk_.after_pending(then_send)) return;
    for (const auto& m : then_send) send(m);
    return;
  }
  disk::batch b;
  b.reserve(p.entries.size() + 2);
  if (p.hard) b.push_back(disk::put(disk::space::meta, log_meta_key("hard_state"), wire::encode(*p.hard)));
  if (p.truncate_from) {
    b.push_back(erase_log(*p.truncate_from));
    COTERIE_ASSERT(*p.truncate_from > chain_base_);
    chains_.resize(static_cast<std::size_t>(p.truncate_from->value - chain_base_.value));
  }
  for (const auto& e : p.entries) {
    COTERIE_ASSERT(e.index.value == chain_base_.value + chains_.size());
    hash128_value chain;
    b.push_back(disk::put(disk::space::log, log_key(e.index), wire::encode_log_entry(e, chains_.back(), chain)));
    chains_.push_back(chain);
  }
  disk_.write(std::move(b), p.sync, raft_persist{p.sequence, std::move(then_send)});
}

bool replica::is_overloaded() const {
  if (!leads_) return false;
  // The followers can commit without the leader's disk, which would fall further behind until it has to step down.
  if (core_.commit() > core_.synced_index() && disk_.sync_lag() >= overloaded_after) return true;
  return backlog_.last > core_.applied() && ctx_.now.steady - backlog_.since >= overloaded_after;
}

bool replica::has_budget() const {
  return work_done_ < ctx_.opt->work_per_turn * (1 + backlog_.payload_bytes / backlog_step_bytes);
}

/// Does the next part of applying or saving. Returns false if there is none, or if this turn has done enough.
bool replica::work_off_backlog() {
  if (installing() || marker_ || !beyond_.empty()) return false;
  if (!saving_ && std::exchange(may_compact_, false)) compact_if_long();
  // A starting node regains its former state before it serves anyone.
  if (core_.applied() < recovered_commit_) work_done_ = 0;
  if (!has_backlog() || !has_budget()) return false;
  if (saving_) {
    work_done_ += ctx_.opt->work_per_turn;
    if (encode_changes(ctx_.opt->work_per_turn * records_per_work)) save_state();
  } else {
    apply();
  }
  return true;
}

void replica::apply() {
  const auto before = core_.applied();
  const bool reversed = ctx_.opt->bug == planted_bug::unordered_apply;
  if (unsaved_ == 0) save_by_ = ctx_.now.steady + save_period;
  auto last = before;
  for (; last < backlog_.last && ((has_budget() && !marker_) || reversed); ++last) {
    const auto& e = *core_.entry_at(reversed ? before + distance(last, backlog_.last) : last.next());
    if (e.kind == raft::entry_kind::configuration) {
      applied_conf_ = e.conf;
      applied_.push_back({.configuration = true});
    } else if (is_command(e.kind)) {
      bool is_applied = false;
      ctx_.work_on({.entry = e.index, .term = e.term}, [&] { is_applied = apply_commands(e); });
      if (!is_applied) return;
      downtime_.on_applied(e.term);
    }
    time_.on_applied(e.index, machine_.globals(), ctx_.now);
    work_done_ += e.payload.size() / bytes_per_work;
    backlog_.payload_bytes -= e.payload.size();
    unsaved_ += e.payload.size() + save_cost;
    applied_bytes_ += e.payload.size();
  }
  core_.on_applied(last);
  while (!coming_ends_.empty() && coming_ends_.front().index <= last) coming_ends_.pop_front();
  may_compact_ = true;
  save_if_due();
}

void replica::save_if_due() {
  if (machine_.unsaved() > ctx_.opt->work_per_turn * records_per_work) {
    saving_ = partial_save{};
    save_by_ = never;
    return;
  }
  // Who syncs lazily would sync for each of these.
  const bool appends_due = unsaved_appended_bytes_ >= save_appended_bytes && core_.conf().contains(ctx_.self);
  if (appends_due) save_by_ = ctx_.now.steady;  // in the next turn: this one's answers do not wait for it
  if (records_due() || unsaved_ >= save_bytes) save_state();
}

/// Where ever new records change, waiting gains nothing and makes turns long: they are saved few at a time for a while.
bool replica::records_due() {
  if (machine_.unsaved_large() >= few_records) return true;
  if (machine_.unsaved() < (short_saves_ > 0 ? few_records : many_records)) return false;
  short_saves_ = short_saves_ > 0 ? short_saves_ - 1 : short_saves;
  return true;
}

// Whoever left out what it can't read would go on with another state than the others.
bool replica::apply_commands(const raft::entry& e) {
  auto commands = proposals_.take_commands(e);
  const auto raised = [&](const machine::command& c) {
    const auto* r = get_if<machine::raise_level>(&c.body);
    return r != nullptr && r->level > ctx_.opt->level;
  };
  // A newer version raises the feature level before it writes any other command that this one cannot read.
  if (!commands && e.kind != raft::entry_kind::upgrade) {
    beyond_ = failed_entry_message(e.index, e.term, "it cannot be decoded: " + commands.error().message);
    return false;
  }
  if (!commands || std::ranges::any_of(*commands, raised)) {
    beyond_ = fmt::format(
        "log entry {} was written by a newer version: upgrade this node to the version that the other nodes run",
        e.index);
    return false;
  }
  if (core_.leader() == ctx_.self) machine_.measure_term(core_.current_term());
  if (applied_.empty()) applied_.reserve(commands->size());
  for (auto& c : *commands) {
    const auto traits = traits_of(c.body);
    used_ = used_ || traits.does != machine::effect::housekeeping;
    if (traits.does == machine::effect::appends_data) unsaved_appended_bytes_ += traits.cost.bytes;
    const bool raises = holds_alternative<machine::raise_level>(c.body);
    auto& applied =
        applied_.emplace_back(applied_command{.session = c.session, .seq = c.seq, .index = e.index, .term = e.term});
    applied.outcome = machine_.apply(e.index, e.term, std::move(c));
    applied.time = machine_.globals().last_stamp;
    applied.body = std::move(c.body);  // NOLINT(bugprone-use-after-move): apply() leaves the envelope in place
    if (is_marker(applied.body) && !applied.outcome.duplicate) marker_ = {e.index, !applied.session};
    // A short command may have many effects, such as the removal of all keys with a prefix.
    work_done_ += std::max(traits.cost.work, applied.outcome.happened.size());
    if (auto format = raises ? format_of(machine_.globals().level) : std::nullopt)
      disk_.write({std::move(*format)}, true, nobody{});
  }
  return true;
}

/// Encodes up to `most` further changes of the save in progress. Returns true when all are encoded.
bool replica::encode_changes(std::size_t most) {
  auto& [changes, encoded] = *saving_;
  if (changes.empty()) {
    changes = machine_.take_writes();
    encoded.reserve(changes.size() + 1);
  }
  for (; most > 0 && encoded.size() < changes.size(); --most)
    encoded.push_back(state_write(std::move(changes[encoded.size()])));
  return encoded.size() == changes.size();
}

void replica::log_commit_index() {
  const auto index = logged_commit_ = core_.applied();
  const bool keeps =
      machine_.globals().level >= level_with::shared_promises && ctx_.opt->bug != planted_bug::short_memory;
  disk_.write({keeps ? mark_committed(index, promises_.all()) : mark_committed(index)}, false, nobody{});
}

void replica::after_commit_is_logged(std::function<void()> f) {
  if (logged_commit_ != core_.applied()) log_commit_index();
  disk_.write({}, false, std::move(f));
}

// The state follows from the log, so it is written now and then, behind the entries that made it: applied never exceeds
// the log, whatever a crash leaves of both (docs/internals/consensus.md 1.6). That they are committed is logged, so
// that a start makes it again without asking anybody.
void replica::save_state() {
  const bool tells = promises_.has_news() && machine_.globals().level >= level_with::shared_promises;
  const bool moved = saved_ != core_.applied();
  save_by_ = never;
  if (!moved && !tells) return;
  saved_ = core_.applied();
  log_commit_index();
  promises_.on_stored();
  if (!moved) return;
  unsaved_ = unsaved_appended_bytes_ = 0;
  if (!saving_) saving_ = partial_save{};
  encode_changes(SIZE_MAX);
  auto b = std::move(saving_->encoded);
  saving_.reset();
  for (auto& [to, t] : transfers_) t.sender.note(b);
  b.push_back(disk::put(disk::space::meta, log_meta_key("applied"), big_endian(saved_->value)));
  disk_.write_derived(std::move(b));
}

// The oldest entry that is wanted by whoever gets the state or has just got it. Without it they would need the state
// again, perhaps for ever (docs/internals/consensus.md 1.7).
log_index replica::wanted_from() const {
  auto from = core_.applied();
  for (const auto& [id, t] : transfers_) from = std::min(from, t.meta.index);
  for (const auto& x : delivered_)
    if (ctx_.now.steady - x.when < transfer_patience) from = std::min(from, x.index);
  return from;
}

void replica::compact_if_long() {
  const auto first = core_.first_index();
  const auto applied = core_.applied();
  const auto length = distance(first, applied);
  const auto& o = *ctx_.opt;
  const auto log_bytes = core_.log_bytes() - backlog_.payload_bytes;
  if (length < o.compact_after_entries && (log_bytes < o.compact_after_bytes || length < 2)) return;
  const auto keep = length > o.keep_entries * 2 ? o.keep_entries : length / 2;
  auto upto = log_index(applied.value - keep);
  if (log_bytes < kept_for_others * o.compact_after_bytes) upto = std::min(upto, wanted_from());
  if (upto < first || distance(first, upto) < keep / 2) return;
  save_state();  // before what it was made of goes
  const auto meta = core_.compact(upto);
  while (chain_base_ < meta.index) {
    chains_.pop_front();
    ++chain_base_;
  }
  disk::batch b;
  b.push_back(disk::put(disk::space::meta, log_meta_key("log_base"), wire::encode(meta, chains_.front())));
  b.push_back(disk::erase_range(disk::space::log, log_key(log_index(0)), log_key(meta.index.next())));
  if (o.bug == planted_bug::early_cut)
    disk_.write(std::move(b), false, nobody{});
  else
    disk_.write_derived(std::move(b));
  ctx_.stats.add("log.compactions");
}

std::vector<applied_command> replica::take_applied() { return std::exchange(applied_, {}); }
std::vector<raft::read_state> replica::take_reads() { return std::exchange(read_states_, {}); }

}  // namespace coterie::engine
