#include "sim/steady_cluster.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "services/journals/protocol.hpp"

namespace coterie::sim {

steady_cluster::steady_cluster(cluster_layout layout, std::uint64_t seed, planted_bug bug, bool trace)
    : world(layout.set, seed, bug, trace), layout_(std::move(layout)) {
  watch.violation = [this](const std::string& v) { report(v); };
  watch.answered = [this](std::size_t, engine::call_id id, const wire::response& r, bool) {
    if (id == awaited_) response_ = r;
  };
  watch.stepped = [this](std::size_t i) {
    if (standing_of(i) != standing::leading || leader() != i) return;
    last_leader_ = i;
    if (const auto& core = *node(i).look().raft; core.conf_committed() && !core.conf().joint()) conf_ = core.conf();
  };
  configure = [this](std::size_t i, engine::options& o) {
    if (!layout_.zones.empty()) o.tags["zone"] = layout_.zones[i];
  };
  changes_.emplace(*this);
}

bool steady_cluster::form() {
  for (std::size_t i = 0; i < layout_.distances.size(); ++i) move_away(i, layout_.distances[i]);
  for (std::size_t i = 0; i < size(); ++i) start(i);
  if (!layout_.lead_zone.empty()) expect_response(0, "choosing a zone", wire::set_lead_zone{layout_.lead_zone});
  const auto missing_roles = [this]() -> std::string {
    for (std::size_t i = 0; i < size(); ++i)
      if (!up(i) || !node(i).look().session) return name(i) + " has no session";
    if (conf_.voters.size() == layout_.voters && conf_.learners.size() == layout_.standbys) return "";
    return fmt::format("there are {} voters and {} standbys", conf_.voters.size(), conf_.learners.size());
  };
  expect_no(missing_roles, 60s);
  keep_writing();
  // Zones and distances make the leader and the votes move for a while.
  changes_->on_steady_faults();
  if (layout_.zones.empty() && layout_.distances.empty())
    run_for(5s);
  else
    expect_calm();
  expect_no(missing_roles, 60s);
  return violations_.empty();
}

wire::request steady_cluster::next_write() const {
  return wire::append_journal{"steady", "", {{"t", std::string(write_bytes_, 'x')}}};
}

void steady_cluster::keep_writing() {
  call(writes_++ % size(), next_write(), 2s);
  after(1s, [this] { keep_writing(); });
}

void steady_cluster::note_fault(const std::string& fault) {
  faults_.push_back(fault);
  trace(last_leader_, "steady fault: " + fault);
  changes_->on_steady_faults();
}

void steady_cluster::report(const std::string& violation) {
  if (!violations_.empty()) return;
  const auto faults = faults_.empty() ? "without faults" : fmt::format("{}", fmt::join(faults_, ", "));
  violations_.push_back(fmt::format("{:.3f} {}: {}", std::chrono::duration<double>(now()).count(), faults, violation));
  trace(last_leader_, "VIOLATION " + violation);
}

void steady_cluster::expect_no(const std::function<std::string()>& problem, duration limit) {
  for (const auto deadline = now() + limit; violations_.empty(); run_for(100ms)) {
    const auto what = problem();
    if (what.empty()) return;
    if (now() >= deadline) return report(what);
  }
}

duration steady_cluster::replacement_time() const {
  constexpr duration detection = 15s;  // Gossip suspects a node first, and a hung disk is reported after 10 s.
  return detection + std::chrono::milliseconds(layout_.set.dead_grace_ms);
}

void steady_cluster::expect_calm() {
  if (!violations_.empty()) return;
  // Both a gain and the loss of a link must last for 10 s, which can overlap with the backoff.
  const auto quiet = [this] { return std::max<duration>(changes_->placement_backoff() + 5s, replacement_time()); };
  if (const auto problem = changes_->await_calm(quiet); !problem.empty()) report(problem);
}

void steady_cluster::expect_response(std::size_t i, const std::string& what, const wire::request& request,
                                     std::optional<errc> error) {
  const auto problem = [&]() -> std::string {
    response_.reset();
    awaited_ = next_call();
    call(i, request, 2s);
    if (!run_while_not([this] { return response_.has_value(); }, 5s)) return what + " gets no response on " + name(i);
    const auto* refusal = get_if<failure>(&*response_);
    if (refusal == nullptr) return error ? what + " is not refused on " + name(i) : "";
    return refusal->code == error ? "" : fmt::format("{} fails on {}: {}", what, name(i), refusal->message);
  };
  expect_no(problem, 15s);
}

void steady_cluster::expect_write(std::size_t i, std::optional<errc> error) {
  expect_response(i, "a write", next_write(), error);
}

std::vector<std::size_t> steady_cluster::nodes_of(const std::vector<node_id>& ids) const {
  std::vector<std::size_t> nodes;
  for (const auto id : ids) nodes.push_back(node_of(id).value());
  std::ranges::sort(nodes);
  return nodes;
}

std::string steady_cluster::voter_without_leader(std::optional<std::size_t> except) const {
  for (const auto i : voters()) {
    if (i == except) continue;
    const auto* core = up(i) ? node(i).look().raft : nullptr;
    if (core == nullptr || !core->leader() || !core->has_quorum_contact(clocks(i).steady))
      return fmt::format("the voter {} has no contact with a leader", name(i));
  }
  return {};
}

}  // namespace coterie::sim
