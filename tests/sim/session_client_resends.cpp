// Keyed writes of a simulated application, which it resends in its next session if the current one lapses.
#include <utility>

#include <fmt/format.h>

#include "services/journals/journals.hpp"
#include "services/journals/protocol.hpp"
#include "sim/session_client.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
// Its retention is short, so it forgets keys soon.
constexpr const char* keyed_journal = "keyed";
}  // namespace

void session_client::write_keyed(rng& r) {
  const auto& state = work_.log.state();
  const auto key = work_.clients.new_key();
  keyed_write w{
      {}, session_->header.session, std::max(session_->newest.index, log_index(session_->header.session.value))};
  if (const std::string queue = queue_names.front(); work_.is_declared(queue) && r.chance(0.5)) {
    const machine::queue_item item{"t", "q" + key, key};
    work_.queues.adding(queue, item);
    w.request = wire::add_entries{queue, {item}};
    world_.after(r.between(0s, 1s), [this, queue, key] { world_.call(node_, wire::release_queue_key{queue, key}); });
  } else {
    if (!journals_in(state).all().contains(keyed_journal)) world_.call(node_, wire::keep_journal{keyed_journal, 1s});
    w.request = wire::append_journal{keyed_journal, key, {{"t", key}}};
  }
  send_keyed(w);
  if (r.chance(0.3)) later(r.between(0s, 5ms), [this] { lapse(); });
}

void session_client::send_keyed(keyed_write w) {
  const auto number = ++last_keyed_;
  w.sent_in = session_->header.session;
  keyed_.emplace(number, w);
  write(w.request, [this, number](const reply& r) {
    const auto request = keyed_.extract(number).mapped().request;
    const auto* added = get_if<wire::appended>(&r.what);
    if (const auto* add = get_if<wire::add_entries>(&request); add != nullptr && added != nullptr)
      work_.queues.added(add->items.front().message, added->ids.front());
    if (added == nullptr) work_.clients.marks.add("world.client_resends_refused");
  });
}

// The state stands in for the response to the close. While the old session is open, a copy of the write can still
// arrive.
void session_client::resend_keyed() {
  bool must_wait = false;
  for (const auto& [number, old] : std::map(keyed_)) {
    if (old.sent_in == session_->header.session) continue;
    if (work_.log.state().session(old.sent_in) != nullptr) {
      must_wait = true;
      continue;
    }
    auto w = keyed_.extract(number).mapped();
    if (auto* add = get_if<wire::add_entries>(&w.request)) add->resent_after = w.seen;
    if (auto* append = get_if<wire::append_journal>(&w.request)) append->resent_after = w.seen;
    work_.clients.marks.add("world.client_resends");
    send_keyed(std::move(w));
  }
  if (must_wait) later(100ms, [this] { resend_keyed(); });
}

void session_client::take_new_cursor() {
  const machine::use_cursor take{keyed_journal, fmt::format("c{}", session_->last_seq.value)};
  write(wire::client_use_cursor{take}, [this](const reply& r) {
    const auto* cursor = get_if<wire::cursor_position>(&r.what);
    if (cursor != nullptr && cursor->position != cursor->trimmed)
      world_.watch.violation("a new cursor does not start at the oldest retained entry");
  });
}

}  // namespace coterie::sim
