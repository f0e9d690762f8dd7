#include "managed/node_rules.hpp"

#include <chrono>

namespace coterie::command::node_rules {

namespace {

// A container that still runs after this long was not ending, so a node that lingers longer serves again.
constexpr std::chrono::milliseconds max_announcement{10'000};
// A service manager signals its processes one by one, and each needs a moment to publish that.
constexpr std::chrono::milliseconds time_for_signals{500};

phase when_used(const facts& f) {
  const bool have_signalled_left = f.signalled && f.now - *f.signalled >= time_for_signals && !f.has_signalled_process;
  return have_signalled_left ? phase::stopping_signalled : phase::serving;
}

phase when_unused(const state& s, const facts& f) {
  if (needs_health(s, f) && f.has_deleted_data) return phase::keeping_last_copy;
  if (s.in == phase::keeping_last_copy && !f.signalled) return s.in;
  if (f.is_stop_requested || f.signalled || f.now - s.last_used >= f.linger) return phase::stopping_unused;
  return f.now - s.last_used < max_announcement ? phase::lingering : phase::idle;
}

// The process that updates the node holds the entrance lock until the new node has started or failed.
phase when_stopped(const state& s, const facts& f) {
  if (s.in == phase::stopping_unused || f.signalled) return phase::exiting;
  if (s.in != phase::standing_by && s.in != phase::resuming)
    return f.is_entrance_held ? phase::standing_by : phase::exiting;
  if (f.has_successor) return phase::exiting;
  return f.is_entrance_held ? phase::standing_by : phase::resuming;
}

}  // namespace

// A node that lingers is already stopping. Deleting its directory then is how a test or an operator discards it.
bool needs_health(const state& s, const facts& f) { return !f.is_used && !f.signalled && s.in == phase::serving; }

state decide(const state& s, const facts& f) {
  if (f.has_stopped) return {when_stopped(s, f), s.last_used};
  return f.is_used ? state{when_used(f), f.now} : state{when_unused(s, f), s.last_used};
}

}  // namespace coterie::command::node_rules
