#include "services/kv/kv_reads.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/overloaded.hpp"
#include "kernel/rows.hpp"
#include "services/kv/kv.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_key_reads = 4;
constexpr std::uint32_t most_page_keys = 1'000;
}  // namespace

// ---- the line ------------------------------------------------------------------------------------------------------

bool kv_reads::has_room() const { return texts_.has_room() && key_reads_.size() < max_key_reads; }

// What needs no disk passes those who wait.
void kv_reads::get(call_id id, const wire::get_kv& g, const std::optional<wire::as_of>& as_of) {
  const auto is_in_memory = [&] {
    const auto& m = replica_->machine();
    const auto* v = g.prefix ? nullptr : kv_in(m).find(g.key, m.lived());
    return g.keys_only || (!g.prefix && (v == nullptr || v->apart == 0));
  };
  if ((waiting_.empty() && has_room()) || is_in_memory()) return serve(id, g, as_of);
  wait(id, of_state{g, as_of});
}

void kv_reads::page(call_id id, const wire::page_kv& p) { waiting_.empty() && has_room() ? serve(id, p) : wait(id, p); }

void kv_reads::wait(call_id id, request r) {
  if (waiting_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit, "too many reads are pending on this node: try again later");
  waiting_.emplace(id, std::move(r));
}

// The state is a later one by now, and that is as linearizable.
void kv_reads::go_on() {
  while (!waiting_.empty() && has_room()) {
    const auto first = waiting_.extract(waiting_.begin());
    ctx_.work_on({first.key()}, [&] {
      std::visit(overloaded{
                     [&](const of_state& x) { serve(first.key(), x.what, x.as_of); },
                     [&](const wire::page_kv& x) { serve(first.key(), x); },
                 },
                 first.mapped());
    });
  }
}

void kv_reads::on_read(const read_done& r) {
  if (auto keys = key_reads_.extract(r.id))
    on_keys(std::move(keys.mapped()), r);
  else if (!texts_.on_read(r))
    return;
  go_on();
}

// ---- the applied state ---------------------------------------------------------------------------------------------

void kv_reads::serve(call_id id, const wire::get_kv& g, const std::optional<wire::as_of>& as_of) {
  const auto& m = replica_->machine();
  const auto& all = kv_in(m).all();
  kv_answer a(names_, m.lived(), kv_in(m).expiry_after(m.lived()) ? replica_->lived() : m.lived(), g.part, g.keys_only);
  a.list.revision = m.globals().revision;
  a.list.as_of = as_of;
  const auto fits = [&] { return g.max_bytes == 0 || a.size() <= g.max_bytes; };
  if (g.prefix) {
    auto it = g.part.after < g.key ? all.lower_bound(g.key) : all.upper_bound(g.part.after);
    while (it != all.end() && it->first.starts_with(g.key) && a.add(it->first, it->second) && fits()) ++it;
  } else if (const auto it = all.find(g.key); it != all.end()) {
    a.add(it->first, it->second);
  }
  if (!fits())
    return ctx_.reply(id, limit_failure(limit_kind::response_too_large,
                                        "the values exceed the response size limit (max_bytes): request fewer keys"));
  texts_.reply(id, std::move(a));
}

// ---- pages ---------------------------------------------------------------------------------------------------------

void kv_reads::serve(call_id id, wire::page_kv p) {
  if (p.view == 0) {
    if (views_.size() >= wire::max_paged_lists)
      return ctx_.refuse(
          id, errc::limit,
          fmt::format("this node has reached its limit of {} open paginated listings: try again later", views_.size()));
    const auto& m = replica_->machine();
    p.view = ctx_.random.next() | 1;
    replica_->freeze(p.view);
    views_[p.view] = {m.globals().revision, m.lived(), {}};
  }
  const auto view = views_.find(p.view);
  if (view == views_.end()) return refuse_closed(id);
  view->second.until = ctx_.now.steady + wire::view_lifetime;
  auto end = machine::kv_record_key(p.prefix);
  end.back() = std::byte{0xff};  // which no text has
  const auto number = ctx_.fresh_read(*this);
  ctx_.emit(read{.id = number,
                 .in = disk::space::state,
                 .from = p.part.after < p.prefix ? machine::kv_record_key(p.prefix)
                                                 : disk::key_behind(machine::kv_record_key(p.part.after)),
                 .to = std::move(end),
                 .max_items = p.part.max == 0 ? most_page_keys : std::min(p.part.max, most_page_keys),
                 .reverse = false,
                 .view = p.view});
  key_reads_.emplace(number, page_read{id, std::move(p)});
}

void kv_reads::on_keys(page_read page, const read_done& r) {
  auto& [id, p] = page;
  const auto view = views_.find(p.view);
  if (view == views_.end()) return refuse_closed(id);
  kv_answer a(names_, view->second.lived, view->second.lived, p.part);
  a.list.revision = view->second.revision;
  a.list.view = p.view;
  for (const auto& row : r.items) {
    const auto record = record_in<machine::kv_record>(row);
    if (!record)
      return ctx_.refuse(id, errc::unavailable, "a key-value entry on this node's disk is damaged: use another node");
    if (!a.add(record->key, record->is)) break;
    p.part.after = record->key;
  }
  const bool more = a.list.more |= r.more;
  if (more && a.list.values.empty()) return serve(id, std::move(p));  // all of them were over
  texts_.reply(id, std::move(a), p.view);
  if (!more) close(p.view);
}

void kv_reads::refuse_closed(call_id id) {
  ctx_.refuse(
      id, errc::retention_gap,
      "this paginated listing is finished or has expired after a minute without use: start again from the first page");
}

void kv_reads::close(std::uint64_t view) {
  if (views_.erase(view) != 0) ctx_.emit(close_view{view});
}

void kv_reads::chore() {
  for (auto it = views_.begin(); it != views_.end();)
    if (const auto [view, state] = *it++; ctx_.now.steady >= state.until) close(view);
}

}  // namespace coterie::engine
