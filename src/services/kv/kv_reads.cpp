#include "services/kv/kv_reads.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/overloaded.hpp"
#include "kernel/rows.hpp"
#include "services/kv/kv.hpp"

namespace coterie::engine {

namespace {
constexpr std::size_t max_key_reads = 4;
constexpr std::uint32_t max_page_keys = 1'000;
// A whole list has its view only briefly, so it does not compete with wire::max_paged_lists. The sum of both must stay
// below store::options::max_views.
constexpr std::size_t max_whole_lists = 10'000;

bool is_whole_list(const wire::get_kv& g) { return g.prefix && g.part.max == 0; }

std::uint32_t page_size(const wire::page& part) {
  return part.max == 0 ? max_page_keys : std::min(part.max, max_page_keys);
}

/// Adds the keys with the prefix that follow `after`, until the answer is full or no longer `fits`.
void add_keys(kv_answer& a, const machine::kv_table& kv, const std::string& prefix, const std::string& after,
              const auto& fits) {
  const auto& all = kv.all();
  auto it = after < prefix ? all.lower_bound(prefix) : all.upper_bound(after);
  while (it != all.end() && it->first.starts_with(prefix) && a.add(it->first, it->second) && fits()) ++it;
}
}  // namespace

// ---- the line ------------------------------------------------------------------------------------------------------

bool kv_reads::has_room() const { return texts_.has_room() && key_reads_.size() < max_key_reads; }

// What needs no disk passes those who wait.
void kv_reads::get(call_id id, const wire::get_kv& g, const std::optional<wire::as_of>& as_of) {
  const auto is_in_memory = [&] {
    if (is_whole_list(g) && replica_->installing()) return false;  // It may need a view.
    const auto& m = replica_->machine();
    const auto* v = g.prefix ? nullptr : kv_in(m).find(g.key, m.key_time());
    return g.keys_only || (!g.prefix && (v == nullptr || v->apart == 0));
  };
  if ((waiting_.empty() && has_room()) || is_in_memory()) return serve(id, g, as_of);
  wait(id, of_state{g, as_of});
}

void kv_reads::page(call_id id, const wire::page_kv& p) {
  if (const auto view = views_.find(p.view); view != views_.end() && view->second.list_call) {
    whole_lists_.erase(std::exchange(view->second.list_call, id));
    whole_lists_[id] = p.view;
  }
  waiting_.empty() && has_room() ? serve(id, p) : wait(id, p);
}

bool kv_reads::cancel(call_id id) {
  if (const auto list = whole_lists_.find(id); list != whole_lists_.end()) close(list->second);
  return waiting_.erase(id) != 0;
}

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

wall_time kv_reads::now() const {
  const auto& m = replica_->machine();
  return kv_in(m).expiry_after(m.key_time()) ? replica_->key_time() : m.key_time();
}

void kv_reads::serve(call_id id, const wire::get_kv& g, const std::optional<wire::as_of>& as_of) {
  const auto& m = replica_->machine();
  const auto& all = kv_in(m).all();
  kv_answer a(names_, m.key_time(), now(), {{}, is_whole_list(g) ? max_page_keys : g.part.max}, g.keys_only);
  a.list.revision = m.globals().revision;
  a.list.as_of = as_of;
  const auto fits = [&] { return g.max_bytes == 0 || a.size() <= g.max_bytes; };
  if (g.prefix) {
    add_keys(a, kv_in(m), g.key, g.part.after, fits);
  } else if (const auto it = all.find(g.key); it != all.end()) {
    if (as_of && !it->second.is_over(m.key_time()) && it->second.is_over(replica_->key_time_after_downtime()))
      return ctx_.refuse(id, errc::unavailable,
                         fmt::format("the key '{}' may have expired while this node was down, and the node has not "
                                     "reached a quorum since it started: try again, or use another node",
                                     g.key));
    a.add(it->first, it->second);
  }
  if (!fits())
    return ctx_.reply(id, limit_failure(limit_kind::response_too_large,
                                        "the values exceed the response size limit (max_bytes): request fewer keys"));
  if (!is_whole_list(g) || !a.list.more) return texts_.reply(id, std::move(a));
  if (whole_lists_.size() >= max_whole_lists)
    return ctx_.refuse(id, errc::limit,
                       fmt::format("this node is already reading {} long lists: try again later", max_whole_lists));
  a.list.view = whole_lists_[id] = open_view(g.keys_only);
  views_.at(a.list.view).list_call = id;
  reply_page(id, std::move(a));
}

// ---- pages ---------------------------------------------------------------------------------------------------------

std::uint64_t kv_reads::open_view(bool keys_only) {
  const auto& m = replica_->machine();
  const auto view = ctx_.random.next() | 1;
  replica_->freeze(view);
  views_[view] = {m.globals().revision, m.key_time(), now(), ctx_.now.steady + wire::view_lifetime, keys_only};
  return view;
}

kv_answer kv_reads::page_of(const wire::page_kv& p, const frozen& view) const {
  kv_answer a(names_, view.key_time, view.now, {{}, page_size(p.part)}, view.keys_only);
  a.list.revision = view.revision;
  a.list.view = p.view;
  return a;
}

void kv_reads::reply_page(call_id id, kv_answer&& a) {
  const auto view = a.list.view;
  const bool is_last = !a.list.more;
  texts_.reply(id, std::move(a), view);
  if (is_last) close(view);
}

void kv_reads::serve(call_id id, wire::page_kv p) {
  if (p.view == 0) {
    if (views_.size() - whole_lists_.size() >= wire::max_paged_lists)
      return ctx_.refuse(id, errc::limit,
                         fmt::format("this node has reached its limit of {} open paginated listings: try again later",
                                     wire::max_paged_lists));
    p.view = open_view(false);
  }
  const auto view = views_.find(p.view);
  if (view == views_.end()) return refuse_closed(id);
  view->second.until = ctx_.now.steady + wire::view_lifetime;
  // Until a key changes, the memory has the same keys as the view, and is much faster.
  if (const auto& m = replica_->machine(); m.globals().revision == view->second.revision) {
    auto a = page_of(p, view->second);
    add_keys(a, kv_in(m), p.prefix, p.part.after, [] { return true; });
    return reply_page(id, std::move(a));
  }
  auto end = machine::kv_record_key(p.prefix);
  end.back() = std::byte{0xff};  // which no text has
  const auto number = ctx_.fresh_read(*this);
  ctx_.emit(read{.id = number,
                 .in = disk::space::state,
                 .from = p.part.after < p.prefix ? machine::kv_record_key(p.prefix)
                                                 : disk::key_behind(machine::kv_record_key(p.part.after)),
                 .to = std::move(end),
                 .max_items = page_size(p.part),
                 .reverse = false,
                 .view = p.view});
  key_reads_.emplace(number, page_read{id, std::move(p)});
}

void kv_reads::on_keys(page_read page, const read_done& r) {
  auto& [id, p] = page;
  const auto view = views_.find(p.view);
  if (view == views_.end()) return refuse_closed(id);
  auto a = page_of(p, view->second);
  for (const auto& row : r.items) {
    const auto record = record_in<machine::kv_record>(row);
    if (!record)
      return ctx_.refuse(id, errc::unavailable, "a key-value entry on this node's disk is damaged: use another node");
    if (!a.add(record->key, record->is)) break;
    p.part.after = record->key;
  }
  a.list.more |= r.more;
  if (a.list.more && a.list.values.empty()) return serve(id, std::move(p));  // all of them were over
  reply_page(id, std::move(a));
}

void kv_reads::refuse_closed(call_id id) {
  ctx_.refuse(
      id, errc::retention_gap,
      "this paginated listing is finished or has expired after a minute without use: start again from the first page");
}

void kv_reads::close(std::uint64_t view) {
  const auto closed = views_.extract(view);
  if (!closed) return;
  whole_lists_.erase(closed.mapped().list_call);
  ctx_.emit(close_view{view});
}

void kv_reads::chore() {
  for (auto it = views_.begin(); it != views_.end();)
    if (const auto [view, state] = *it++; ctx_.now.steady >= state.until) close(view);
}

}  // namespace coterie::engine
