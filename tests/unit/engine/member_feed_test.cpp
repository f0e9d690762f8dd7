// The membership watch under faults: its events always add up to the node's list of members.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "catch.hpp"
#include "unit/engine/expect.hpp"
#include "unit/engine/nodes.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

/// A subscriber that checks each event against what it already knows.
class member_subscriber {
 public:
  member_subscriber(nodes& w, std::size_t node) : w_(w), node_(node), call_(w.call(node, wire::watch_members{})) {}

  /// Runs the cluster until the event, such as "failed b", arrives. Earlier events do not count again.
  bool hears(const std::string& event) {
    if (!w_.run_until([&] { return check(), std::ranges::count(heard_, event) > 0; }, 60s)) return false;
    heard_.erase(heard_.begin(), std::ranges::find(heard_, event) + 1);
    return true;
  }

  void check() {
    std::map<node_id, std::string> listed;
    const auto list = expect<wire::member_list>(w_.take_answer(w_.call(node_, wire::get_members{})));
    for (const auto& m : list.members)
      if (m.state != wire::member_standing::left) listed[m.id] = text_of(m);
    for (const auto& all = w_.answers(call_).list; read_ < all.size(); ++read_)
      apply(expect<wire::membership_event>(all[read_]));
    if (view_ != listed) FAIL(fmt::format("the events give {}, but the list is {}", view_, listed));
  }

  std::size_t responses() { return w_.answers(call_).list.size(); }
  void cancel() { w_.cancel(node_, call_); }

 private:
  static std::string text_of(const wire::member_info& m) {
    return fmt::format("{} {} {} {} leader={} passive={} {}", m.name, m.at.str(), to_string(m.state), to_string(m.role),
                       m.leader, m.activity == wire::member_activity::passive, m.tags);
  }

  void apply(const wire::membership_event& e) {
    const bool is_snapshot = e.change == wire::membership_change::snapshot;
    REQUIRE(is_snapshot == (read_ == 1));
    for (const auto& m : e.members) {
      REQUIRE(view_.contains(m.id) != (is_snapshot || e.change == wire::membership_change::joined));
      REQUIRE(std::exchange(view_[m.id], text_of(m)) != text_of(m));
      if (e.change == wire::membership_change::left) view_.erase(m.id);
      heard_.push_back(fmt::format("{} {}", to_string(e.change), m.name));
    }
  }

  nodes& w_;
  const std::size_t node_;
  const engine::call_id call_;
  std::size_t read_ = 1;  // The first response only confirms the request.
  std::map<node_id, std::string> view_;
  std::vector<std::string> heard_;
};

}  // namespace

TEST_CASE("a membership watch follows a cluster from before its formation") {
  nodes w(3);
  member_subscriber early(w, 0);
  REQUIRE(w.run_until([&] { return early.check(), w.active(0) && w.active(1) && w.active(2); }));
  const auto leader = *w.leader(), self = (leader + 1) % 3, other = (leader + 2) % 3;
  member_subscriber s(w, self);
  REQUIRE(s.hears("snapshot c"));

  w.call(other, wire::set_tags{{{"rack", "7"}}, {}});
  REQUIRE(s.hears("tags_changed " + nodes::name(other)));
  for (const auto node : {self, other}) {
    w.call(node, wire::passivate_node{});
    REQUIRE(s.hears("updated " + nodes::name(node)));
  }
  w.kill(leader);
  REQUIRE(s.hears("leader_lost " + nodes::name(leader)));
  REQUIRE(w.run_until([&] { return s.check(), w.leader().has_value(); }));
  w.restart(leader);
  const auto added = w.add("d");
  REQUIRE(s.hears("joined d"));
  REQUIRE(w.run_until([&] { return s.check(), w.active(added); }));
  w.kill(added);
  REQUIRE(s.hears("failed d"));
  w.call(self, wire::remove_node{"d"});
  REQUIRE(s.hears("left d"));
}

TEST_CASE("a membership watch works without a quorum, and is silent while nothing changes") {
  active_nodes w(3);
  member_subscriber s(w, 0), cancelled(w, 0);
  w.cut(0);
  cancelled.cancel();
  REQUIRE(s.hears("failed b"));
  w.cut(0, false);
  REQUIRE(s.hears("recovered b"));
  w.run(30s);
  const auto settled = s.responses();
  w.run(30s);
  s.check();
  CHECK(s.responses() == settled);
  CHECK(cancelled.responses() == 2);

  s.cancel();
  w.call(0, wire::set_tags{{{"rack", "7"}}, {}});
  member_subscriber(w, 0).check();
}
