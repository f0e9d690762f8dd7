#include "kernel/links.hpp"

#include <algorithm>

#include "wire/codec.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_dial_states = 8'192;
constexpr std::size_t max_starts = 65'536;
constexpr std::size_t max_backlog_bytes = 16u << 20;
constexpr duration hello_timeout = 5s;
constexpr duration max_backoff = 1s;
// Streams dialled by the engine and accepted by the driver never share a number.
constexpr std::uint64_t dialled_bit = 1ull << 63;
}  // namespace

stream_id links::fresh_id() { return stream_id(dialled_bit | ++next_); }

void links::dial(const address& to, duration again) {
  if (!to || dialled_to(to)) return;
  auto& state = dials_[to];
  if (state.last != instant::min() && ctx_.now.steady - state.last < again) return;
  state.last = ctx_.now.steady;
  if (dials_.size() > max_dial_states) dials_.erase(dials_.begin());
  const auto id = fresh_id();
  streams_[id] = {.dialled = true,
                  .open = false,
                  .muted = false,
                  .encrypted = false,
                  .to = to,
                  .who = {},
                  .boot = {},
                  .since = ctx_.now.steady};
  ctx_.emit(coterie::engine::dial{id, to});
}

std::optional<stream_id> links::dialled_to(const address& to) const {
  for (auto it = streams_.lower_bound(stream_id(dialled_bit)); it != streams_.end(); ++it)
    if (it->second.to == to) return it->first;
  return std::nullopt;
}

void links::learn(node_id id, const address& at) {
  if (at) book_[id] = at;
}

void links::forget(node_id id) { book_.erase(id); }

bool links::send(node_id to, wire::peer_message what) {
  const auto it = by_node_.find(to);
  if (it == by_node_.end() || it->second.empty()) {
    ctx_.stats.add("link.no_stream");
    const auto at = book_.find(to);
    if (at == book_.end()) return false;
    dial(at->second, 100ms);
    if (what.type().sent_as == wire::delivery::bulk_awaiting_dial) hold(to, at->second, std::move(what));
    return false;
  }
  send_on(chosen(to), std::move(what));
  return true;
}

// Dialled streams have the high bit: the last of the set is one of them when there is any, the first one of theirs.
stream_id links::chosen(node_id to) const {
  const auto& open = by_node_.at(to);
  return ctx_.self < to ? *open.rbegin() : *open.begin();
}

void links::hold(node_id to, const address& at, wire::peer_message what) {
  const auto id = dialled_to(at);
  if (!id || owner(*id)) return;
  auto frame = wire::encode(wire::peer_frame{ctx_.cluster, std::move(what)});
  if (backlog_bytes_ + frame.size() > max_backlog_bytes) return;
  backlog_bytes_ += frame.size();
  auto& b = backlogs_[to];
  b.dial = *id;
  b.frames.push_back(std::move(frame));
}

std::vector<bytes> links::take_backlog(node_id to) {
  auto b = backlogs_.extract(to);
  if (!b) return {};
  for (const auto& frame : b.mapped().frames) backlog_bytes_ -= frame.size();
  return std::move(b.mapped().frames);
}

void links::drop_backlogs(stream_id dial) {
  for (auto it = backlogs_.begin(); it != backlogs_.end();)
    if (const auto at = it++; at->second.dial == dial) take_backlog(at->first);
}

void links::send_on(stream_id id, wire::peer_message what) {
  const bool bulk = what.type().sent_as != wire::delivery::normal;
  ctx_.emit(send_frame{id, wire::encode(wire::peer_frame{ctx_.cluster, std::move(what)}), bulk});
}

void links::hang_up(stream_id id) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  if (it->second.who) {
    auto& set = by_node_[*it->second.who];
    set.erase(id);
    if (set.empty()) by_node_.erase(*it->second.who);
  }
  streams_.erase(it);
  drop_backlogs(id);
  ctx_.emit(coterie::engine::hang_up{id});
}

void links::keep(const std::vector<node_id>& wanted) {
  for (const auto id : wanted) {
    if (id == ctx_.self || up(id)) continue;
    const auto at = book_.find(id);
    if (at == book_.end()) continue;
    auto& state = dials_[at->second];
    const auto before = state.last;
    dial(at->second, state.backoff);
    if (state.last != before) state.backoff = std::min(state.backoff * 2, max_backoff);
  }
}

void links::on_up(const stream_up& e) {
  // This node may have hung up while the event was queued. No stream_down would ever remove the stream again.
  if (e.dialled && !streams_.contains(e.id)) return;
  auto& s = streams_[e.id];
  s.dialled = e.dialled;
  s.open = true;
  s.encrypted = e.encrypted;
  if (!e.dialled) s.to = e.remote;
  s.names = e.names;
  s.channel = e.channel;
  s.since = ctx_.now.steady;
}

links::ended links::on_down(const stream_down& e) {
  ended r;
  r.refused = e.refused;
  const auto it = streams_.find(e.id);
  if (it == streams_.end()) return r;
  if (it->second.who) {
    r.who = *it->second.who;
    auto& set = by_node_[r.who];
    set.erase(e.id);
    r.last = set.empty();
    if (r.last) by_node_.erase(r.who);
  } else if (it->second.dialled) {
    // Nobody said hello: whose address it is tells whose process refused.
    for (const auto& [id, at] : book_)
      if (at == it->second.to) r.who = id, r.last = !up(id);
  }
  streams_.erase(it);
  drop_backlogs(e.id);
  return r;
}

void links::bind(stream_id id, node_id who, boot_epoch boot) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  it->second.who = who;
  it->second.boot = boot;
  by_node_[who].insert(id);
  if (it->second.dialled) {
    dials_[it->second.to].backoff = 100ms;
    if (found_.size() >= max_dial_states) found_.erase(found_.begin());
    found_[it->second.to] = who;
  }
  // Streams of an earlier life of that process are dead even if nobody told us yet.
  std::vector<stream_id> stale;
  for (const auto other : by_node_[who])
    if (other != id && streams_[other].boot < boot) stale.push_back(other);
  for (const auto s : stale) hang_up(s);
  for (auto& frame : take_backlog(who)) ctx_.emit(send_frame{chosen(who), std::move(frame), true});
  drop_backlogs(id);  // somebody else is at that address
}

bool links::is_older(node_id who, boot_epoch boot, std::uint64_t number) const {
  const auto it = starts_.find(who);
  if (it == starts_.end()) return false;
  const auto& newest = it->second;
  return boot < newest.boot || (boot == newest.boot && newest.is_confirmed && number != newest.number);
}

void links::note_start(node_id who, boot_epoch boot, std::uint64_t number) {
  if (!starts_.contains(who) && starts_.size() >= max_starts) starts_.erase(starts_.begin());
  if (auto& newest = starts_[who]; newest.boot != boot || newest.number != number) newest = {boot, number};
}

void links::confirm_start(node_id who) {
  if (const auto it = starts_.find(who); it != starts_.end()) it->second.is_confirmed = true;
}

boot_epoch links::boot_of(node_id who) const {
  const auto mine = by_node_.find(who);
  boot_epoch newest;
  if (mine != by_node_.end())
    for (const auto id : mine->second) newest = std::max(newest, streams_.at(id).boot);
  return newest;
}

void links::mute(stream_id id) {
  const auto it = streams_.find(id);
  if (it == streams_.end()) return;
  it->second.muted = true;
  it->second.since = ctx_.now.steady - hello_timeout + 500ms;
}

bool links::heard(stream_id id) const {
  const auto it = streams_.find(id);
  return it != streams_.end() && !it->second.muted;
}

std::optional<node_id> links::owner(stream_id id) const {
  const auto it = streams_.find(id);
  return it == streams_.end() ? std::nullopt : it->second.who;
}

const std::vector<std::string>* links::certified(stream_id id) const {
  const auto it = streams_.find(id);
  return it == streams_.end() || it->second.names.empty() ? nullptr : &it->second.names;
}

std::optional<address> links::dialled(stream_id id) const {
  const auto it = streams_.find(id);
  if (it == streams_.end() || !it->second.dialled) return std::nullopt;
  return it->second.to;
}

byte_view links::channel(stream_id id) const {
  const auto it = streams_.find(id);
  return it == streams_.end() ? byte_view() : byte_view(it->second.channel);
}

void links::note_signer(stream_id id, const public_key& k) {
  if (const auto it = streams_.find(id); it != streams_.end()) it->second.signer = k;
}

std::vector<stream_id> links::signed_by_others(const std::function<const public_key*(node_id)>& key_of) const {
  std::vector<stream_id> out;
  for (const auto& [id, s] : streams_) {
    if (!s.who || s.channel.empty()) continue;
    const auto* key = key_of(*s.who);
    if (key == nullptr || *key != s.signer) out.push_back(id);
  }
  return out;
}

bool links::up(node_id id) const { return by_node_.contains(id); }

bool links::encrypted(node_id id) const {
  const auto it = by_node_.find(id);
  return it != by_node_.end() &&
         std::ranges::all_of(it->second, [this](stream_id s) { return streams_.at(s).encrypted; });
}

bool links::up(const address& to) const {
  for (const auto& [id, s] : streams_)
    if (s.dialled && s.who && s.to == to) return true;
  return false;
}

std::optional<address> links::where(node_id id) const {
  const auto it = book_.find(id);
  return it == book_.end() ? std::nullopt : std::optional(it->second);
}

bool links::reached(node_id id) const {
  const auto at = book_.find(id);
  return at != book_.end() && answered_at(at->second) == id;
}

node_id links::answered_at(const address& at) const {
  const auto found = found_.find(at);
  return found == found_.end() ? node_id() : found->second;
}

std::vector<node_id> links::connected() const {
  std::vector<node_id> r;
  for (const auto& [id, set] : by_node_) r.push_back(id);
  return r;
}

std::vector<stream_id> links::silent() const {
  std::vector<stream_id> r;
  for (const auto& [id, s] : streams_)
    if (s.open && !s.who) r.push_back(id);
  return r;
}

void links::chore() {
  for (const auto id : silent()) {
    if (ctx_.now.steady - streams_[id].since <= hello_timeout) continue;
    ctx_.stats.add("link.no_hello");
    hang_up(id);
  }
}

void links::close_to(node_id who) {
  const auto it = by_node_.find(who);
  if (it == by_node_.end()) return;
  const auto ids = it->second;
  for (const auto id : ids) hang_up(id);
}

void links::close_to(const address& to) {
  if (const auto id = dialled_to(to); id && owner(*id)) hang_up(*id);
}

}  // namespace coterie::engine
