#include "services/snapshots/snapshot_calls.hpp"

#include <algorithm>
#include <utility>

namespace coterie::engine {

namespace {
constexpr std::size_t max_views = 4;
constexpr duration view_patience = 30s;
}  // namespace

void snapshot_calls::begin(call_id id, replica& rep) {
  if (views_.size() >= max_views)
    return ctx_.refuse(id, errc::limit,
                       "too many snapshots are being read from this node: try again later, or use another node");
  if (rep.installing())
    return ctx_.refuse(id, errc::unavailable,
                       "this node is receiving a snapshot from a peer: try again in a moment, or use another node");
  const auto& core = rep.core();
  wire::snapshot_page head;
  head.view = ctx_.random.next() | 1;
  head.cluster = ctx_.opt->cluster;
  head.id = ctx_.cluster;
  head.index = core.applied();
  head.term = core.term_at(core.applied()).value_or(core.current_term());
  head.taken = ctx_.now.wall;
  head.voters = core.conf().voters;
  rep.freeze(head.view);
  const auto view = head.view;
  views_[view] = {std::move(head), {}};
  read_page(id, view, {});
}

void snapshot_calls::next(call_id id, const wire::read_snapshot& r) {
  if (!views_.contains(r.view))
    return ctx_.refuse(id, errc::not_found,
                       "the snapshot being read is no longer open on the node, for example because reading paused too "
                       "long: start a new snapshot");
  read_page(id, r.view, r.from);
}

void snapshot_calls::read_page(call_id id, std::uint64_t view, bytes from) {
  views_[view].until = ctx_.now.steady + view_patience;
  reads_[read_state(ctx_, *this, std::move(from), view)] = {id, view};
}

void snapshot_calls::on_read(const read_done& r) {
  const auto it = reads_.find(r.id);
  if (it == reads_.end()) return;
  const auto [call, view] = it->second;
  reads_.erase(it);
  const auto found = views_.find(view);
  if (found == views_.end())
    return ctx_.refuse(call, errc::not_found, "another request has read the snapshot to its end: start a new snapshot");
  auto page = found->second.head;
  page.items = r.items;
  page.more = r.more;
  ctx_.reply(call, std::move(page));
  if (!r.more) {
    ctx_.emit(close_view{view});
    views_.erase(view);
  }
}

void snapshot_calls::chore() {
  std::erase_if(views_, [&](const auto& v) {
    const bool read = std::ranges::any_of(reads_, [&](const auto& r) { return r.second.view == v.first; });
    if (read || ctx_.now.steady < v.second.until) return false;
    ctx_.emit(close_view{v.first});
    return true;
  });
}

}  // namespace coterie::engine
