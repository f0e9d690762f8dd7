#include "machine/machine.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "base/overloaded.hpp"

namespace coterie::machine {
namespace {

// Stamps outside of these years come from no clock; times near the limits of the type would overflow.
constexpr wall_time first_stamp{milliseconds(0)};
constexpr wall_time last_stamp{std::chrono::sys_days{std::chrono::year(9999) / 1 / 1}};

// The time without its leaps stays within the range of stamps.
void add_leap(global_record& g, milliseconds by) {
  g.leapt = std::clamp(g.leapt + by, g.last_stamp - last_stamp, g.last_stamp - first_stamp);
}

void record_downtime(global_record& g, const set_time& c) {
  constexpr milliseconds longest = last_stamp - first_stamp;
  g.downtime = std::min(g.downtime + std::clamp(c.downtime, milliseconds(0), longest), longest);
  g.max_lag = std::clamp(c.max_lag, milliseconds(0), longest);
}

// The kind of a limit stays out of the state, which must be equal on all versions.
answer refusal(const failure& f) { return {f.code, f.first, f.code == errc::limit ? 0 : f.second, f.message}; }

answer acknowledged(request_seq seq) {
  return refuse(
      errc::indeterminate,
      fmt::format(
          "request {} was already completed, and its result is no longer stored: check its effect before you retry",
          seq.value));
}

// Whether the entry holds for the header's session, which close_session may outlive.
bool closes_itself(const command& c) {
  const auto* body = get_if<close_session>(&c.body);
  return body != nullptr && body->epoch == c.session;
}

/// Returns a copy of the members that services may change.
auto service_globals(const global_record& g) {
  return std::tuple(g.view, g.last_journal_id, g.revision, g.last_entry_id, g.removed, g.correct_from);
}

}  // namespace

machine::machine(limits max) : max_(max) { add_services(*this); }
machine::machine(machine&&) noexcept = default;
machine& machine::operator=(machine&&) noexcept = default;
machine::~machine() = default;

// ---- propose and apply ---------------------------------------------------------------------------------------------

void machine::prepare(command& c, const outlook& look) const {
  c.stamp = look.now;
  if (const auto* owner = owner_of(c.body)) owner->prepare(*this, c, look);
}

result<void> machine::allows(const command_body& c) const {
  const auto* owner = owner_of(c);
  return owner != nullptr ? owner->allows(c, max_) : check(c, max_);
}

void machine::raise_stamp(wall_time stamp) {
  stamp = std::clamp(stamp, first_stamp, last_stamp);
  if (stamp <= globals_.last_stamp) return;
  globals_.last_stamp = stamp;
  globals_changed_ = true;
}

// Exactly once (docs/internals/consensus.md 1.9): seq <= acked or used is never executed. A request beyond the client's
// window can't be remembered, so it is not executed and answered `indeterminate`, which stays true if a delayed
// duplicate is executed later.
applied machine::apply(log_index index, term_number term, command&& c) {
  applied out;
  raise_stamp(c.stamp);
  if (c.session) {
    const auto* s = registry_.session(c.session);
    if (s == nullptr) {
      out.result = closes_itself(c) ? done()
                                    : refuse(errc::indeterminate,
                                             "the node's session has ended, so the outcome of the request is unknown: "
                                             "check whether the change was made before you retry");
      stats_.add("dead_session");
      return out;
    }
    if (!c.seq) {
      out.result = refuse(errc::bad_argument,
                          "internal error: the request has no sequence number; report this as a bug in coterie");
      return out;
    }
    const auto used = s->used.find(c.seq);
    out.duplicate = c.seq <= s->acked || used != s->used.end();
    if (out.duplicate) out.result = used != s->used.end() ? used->second : acknowledged(c.seq);
    const auto ack = std::min(c.ack, c.seq.prev());
    if (ack > s->acked) {
      auto* changed = registry_.change(c.session);
      changed->acked = ack;
      changed->used.erase(changed->used.begin(), changed->used.upper_bound(ack));
    }
    if (out.duplicate) {
      stats_.add("duplicates");
      return out;
    }
    if (c.seq.value - s->acked.value > max_.used_per_session) {
      stats_.add("beyond_window");
      out.result =
          refuse(errc::indeterminate,
                 fmt::format("more than {} requests from this node are outstanding: make fewer concurrent calls",
                             max_.used_per_session));
      return out;
    }
  }
  turn t{*this, registry_, globals_,     stats_, index,          term,    globals_.last_stamp, c.session,
         c.seq, max_,      out.happened, data_,  globals_.level, lived(), globals_.removed,    globals_.grants_ahead};
  t.is_measured = t.term == measured_term_;
  const auto before = service_globals(globals_);
  out.result = admit(t, c.body);
  globals_changed_ |= before != service_globals(globals_);
  if (!out.result.ok()) stats_.add("refused");
  if (c.session)
    if (auto* s = registry_.change(c.session)) s->used.emplace_hint(s->used.end(), c.seq, out.result);
  return out;
}

void machine::change_saved_state(wall_time now, const std::function<void(turn&)>& change) {
  std::vector<happening> unreported;
  const auto stamp = std::max(now, globals_.last_stamp), aged = stamp - globals_.leapt;
  turn t{*this, registry_, globals_,   stats_, {},           {},   stamp,           {},
         {},    max_,      unreported, data_,  newest_level, aged, globals_.removed};
  change(t);
}

answer machine::admit(turn& t, command_body& body) {
  if (level_of(body) > globals_.level)
    return refuse(errc::unavailable, "not all members support this operation yet: upgrade the cluster's other nodes");
  if (body.client.session) return clients_->execute_for_client(t, body);
  if (const auto ok = allows(body); !ok) return refusal(ok.error());
  return execute(t, body);
}

answer machine::execute(turn& t, command_body& body) {
  if (auto* owner = with_commands(body.type().list)) return owner->execute(t, body);
  return visit_in(kernel_commands(), body,
                  overloaded{
                      [&](const add_member& c) {
                        if (c.grants > log_index(t.grant().value)) {
                          globals_.grants_ahead = c.grants.value - t.index.value;
                          globals_changed_ = true;
                        }
                        return registry_.add(t, c, globals_.view);
                      },
                      [&](const remove_member& c) { return remove(t, c); },
                      [&](const change_view& c) { return registry_.judge(t, c, globals_.view); },
                      [&](const set_read_lease& c) {
                        globals_changed_ |= std::exchange(globals_.read_lease, c.lease) != c.lease;
                        return done();
                      },
                      [&](const set_lead_zone& c) {
                        globals_changed_ |= std::exchange(globals_.lead_zone, c.zone) != c.zone;
                        return done();
                      },
                      [&](const raise_level& c) { return raise(t, c); },
                      [&](const set_time& c) { return set(t, c); },
                      [&](const open_session& c) { return open(t, c); },
                      [&](const expire_session& c) { return expire(t, c); },
                      [&](const close_session& c) { return close(t, c); },
                      [&](const set_activity& c) { return activity(t, c); },
                  });
}

std::optional<answer> refuse_resend(const turn& t, log_index resent_after, log_index forgotten_key) {
  if (!resent_after || t.max.bug == planted_bug::blind_resend) return std::nullopt;
  if (std::max(forgotten_key, t.globals.keys_tracked_since) <= resent_after && resent_after < t.index)
    return std::nullopt;
  return answer{errc::indeterminate, 1, 0,
                "the write was not applied again, because the cluster may have forgotten its idempotency key: check "
                "whether the first attempt took effect"};
}

// What members support was not known to older versions, whose states may have been passed on: from here on it is the
// same on every node.
answer machine::raise(turn& t, const raise_level& c) {
  if (c.level <= globals_.level) return done(globals_.level);
  if (globals_.level < level_with::safe_resends && c.level >= level_with::safe_resends)
    globals_.keys_tracked_since = t.index;
  globals_.level = c.level;
  leap(c.leap);
  t.level = c.level;
  t.lived = lived();
  registry_.raise(t);
  for (const auto& s : services_) s.state->on_level_raised(t);
  t.happened.emplace_back(level_raised{c.level});
  return done(c.level);
}

void foresee(global_record& g, const command& c) {
  g.last_stamp = std::max(g.last_stamp, std::clamp(c.stamp, first_stamp, last_stamp));
  if (const auto* x = get_if<set_time>(&c.body)) {
    g.last_stamp = std::clamp(x->now, first_stamp, last_stamp);
    add_leap(g, x->leap);
    record_downtime(g, *x);
  }
  if (const auto* x = get_if<raise_level>(&c.body); x != nullptr && x->level > g.level) {
    g.level = x->level;
    add_leap(g, x->leap);
  }
}

answer machine::set(turn& t, const set_time& c) {
  const auto now = std::clamp(c.now, first_stamp, last_stamp);
  if (now < globals_.last_stamp)
    for (const auto& s : services_) s.state->on_time_set_back(t, now);
  globals_.last_stamp = now;
  leap(c.leap);
  record_downtime(globals_, c);
  return done();
}

void machine::leap(milliseconds by) {
  add_leap(globals_, by);
  globals_changed_ = true;
}

// ---- sessions ------------------------------------------------------------------------------------------------------

answer machine::open(turn& t, const open_session& c) {
  auto result = registry_.open(t, c);
  for (const auto epoch : registry_.sessions_of(c.node))
    if (epoch.value < result.value)
      for (const auto& s : services_) s.state->on_superseded(t, epoch);
  return result;
}

// Void unless it stands in an entry of the very term whose leader timed the session out
// (docs/internals/consensus.md 1.9).
answer machine::expire(turn& t, const expire_session& c) {
  if (registry_.session(c.epoch) == nullptr) {
    unfreed_.erase(c.epoch);
    if (t.level < level_with::gradual_freeing || !owns(c.epoch))
      return refuse(errc::not_found, "the node's session has already been closed or has expired");
    release(t, c.epoch, true);  // also of what was closed: a delay too many does no harm
    return done();
  }
  if (c.proposer != t.term)
    return refuse(errc::not_owner,
                  "the request to expire a session was ignored, because the node that sent it is no longer the leader");
  end_any_session(t, {c.epoch});
  return done();
}

answer machine::close(turn& t, const close_session& c) {
  if (registry_.session(c.epoch) != nullptr)
    end_any_session(t, {.epoch = c.epoch, .expired = false, .started = c.begun ? &*c.begun : nullptr});
  return done();
}

void machine::end_any_session(turn& t, const session_end& end) {
  const auto& s = *registry_.session(end.epoch);
  if (s.is_client) return clients_->expire(t, end.epoch);
  t.happened.emplace_back(session_ended{end.epoch, s.node, end.expired});
  end_session(t, end);
}

void machine::end_session(turn& t, const session_end& end) {
  registry_.end(t, end.epoch, end.expired);
  release(t, end.epoch, end.expired);
  for (const auto& s : services_) s.state->recall_work(t, end);
}

// The leader proposes expire_session again until nothing is left, so that no turn is long.
void machine::release(turn& t, session_epoch epoch, bool expired) {
  for (const auto& s : services_) s.state->release(t, epoch, expired);
  if (owns(epoch)) unfreed_.insert(epoch);
}

bool machine::owns(session_epoch epoch) const {
  return std::ranges::any_of(services_, [&](const service& s) { return s.state->owns(epoch); });
}

answer machine::activity(turn& t, const set_activity& c) {
  auto* s = registry_.change(t.session);
  if (s == nullptr)
    return refuse(
        errc::bad_argument,
        "internal error: a command that needs a session was submitted without one; report this as a bug in coterie");
  s->active = c.active;
  s->stopping = c.stopping;
  t.happened.emplace_back(activity_changed{s->node});
  notify_activity(t, t.session, registry_.takes_work(t.session));
  return done();
}

void machine::notify_activity(turn& t, session_epoch epoch, bool takes_work) {
  for (const auto& s : services_) s.state->on_activity(t, epoch, takes_work);
}

answer machine::remove(turn& t, const remove_member& c) {
  auto result = registry_.remove(t, c, globals_.view);
  if (result.ok())
    for (const auto epoch : registry_.sessions_of(c.id))
      for (const auto& s : services_) s.state->on_superseded(t, epoch);
  return result;
}

// ---- duties ---------------------------------------------------------------------------------------------------------

due_work machine::duties(const outlook& look, std::size_t max) const {
  duty_plan plan(max);
  if (!unfreed_.empty()) plan.add(duty_stage::work, expire_session{*unfreed_.begin(), {}});
  for (const auto& s : services_) s.state->add_duties(*this, look, plan);
  auto commands = plan.take();
  const bool all = commands.size() < max && !plan.leaves_work;
  return {std::move(commands), all, std::move(plan.waiting)};
}

std::optional<wall_time> machine::next_duty(wall_time now) const {
  if (!unfreed_.empty()) return now + milliseconds(1);
  std::optional<wall_time> earliest;
  for (const auto& s : services_) earliest = earlier_of(earliest, s.state->next_duty(*this, now));
  return earliest;
}

std::optional<wall_time> machine::expiry_after(wall_time time) const {
  std::optional<wall_time> earliest;
  for (const auto& s : services_) earliest = earlier_of(earliest, s.state->expiry_after(time));
  return earliest;
}

std::vector<command_body> machine::expiry_commands() const {
  std::vector<command_body> all;
  for (const auto& s : services_)
    if (auto c = s.state->expiry_command()) all.push_back(std::move(*c));
  return all;
}

std::vector<std::string_view> machine::time_zones() const {
  std::vector<std::string_view> all;
  for (const auto& s : services_)
    for (const auto zone : s.state->time_zones()) all.push_back(zone);
  return all;
}

// ---- state ----------------------------------------------------------------------------------------------------------

void machine::forget() {
  machine empty(max_);
  empty.stats_ = std::move(stats_);
  *this = std::move(empty);
}

void machine::bootstrap(const std::vector<member_record>& founders) {
  forget();
  registry_.found(founders);
  globals_.view = 1;
  globals_changed_ = true;
}

void machine::restore(const std::vector<record>& records, const std::function<void(const record_sink&)>& more) {
  forget();
  for (const auto& r : records)
    if (const auto* g = get_if<global_record>(&r)) globals_ = *g;
  for (const auto& r : records) load(r);
  if (more) more([this](const record& r) { load(r); });
  for (const auto& s : services_) s.state->loaded(*this);
}

void machine::load(const record& r) {
  if (const auto* m = get_if<member_record>(&r)) return registry_.restore(*m);
  if (const auto* s = get_if<session_record>(&r)) return registry_.restore(*s);
  for (const auto& s : services_)
    if (s.records == r.type().list) return s.state->load(*this, r);
}

void machine::note_owner(session_epoch owner) {
  if (registry_.session(owner) == nullptr) unfreed_.insert(owner);
}

std::size_t machine::unsaved() const {
  auto n = data_.size() + registry_.unsaved();
  for (const auto& s : services_) n += s.state->unsaved();
  return n;
}

std::size_t machine::unsaved_large() const {
  std::size_t n = 0;
  for (const auto& s : services_) n += s.state->unsaved_large();
  return n;
}

std::vector<write> machine::take_writes() {
  auto out = std::exchange(data_, {});
  data_.reserve(std::min<std::size_t>(out.size(), 1'000));  // it will be about as many again
  const auto data = std::ssize(out);
  out.reserve(out.size() + unsaved() + 1);
  if (globals_changed_) out.emplace_back(put{globals_});
  globals_changed_ = false;
  registry_.collect(out);
  for (const auto& s : services_) s.state->collect(out);
  // The keys of each class are in order already.
  std::stable_sort(out.begin() + data, out.end(),
                   [](const write& a, const write& b) { return class_of(a) < class_of(b); });
  return out;
}

std::uint64_t machine::digest() const {
  digest_builder d;
  d.add(globals_);
  registry_.add_to(d, globals_.level > first_level);
  for (const auto& s : services_) s.state->add_to(d);
  return d.value();
}

}  // namespace coterie::machine
