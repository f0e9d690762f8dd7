// A simulated cluster whose nodes lie at given distances from a common net, with disks and processors that take no
// time.
#pragma once

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "catch.hpp"
#include "sim/world.hpp"

namespace coterie::sim {

/// Each way, of the nodes a to e.
inline const std::vector<duration> five_sites{0ms, 0ms, 10ms, 20ms, 40ms};
inline constexpr std::size_t a = 0, b = 1, c = 2, d = 3, e = 4, f = 5;

class site_world : public world {
 public:
  struct answered {
    virtual_time when;
    wire::response what;
  };

  /// `founders` of them are the seeds. Nobody is started.
  site_world(std::vector<duration> each_way, std::size_t founders, settings s = calm_settings(), std::uint64_t seed = 1)
      : world(with_nodes(s, founders, each_way.size()), seed, planted_bug::none, false),
        each_way_(std::move(each_way)) {
    for (std::size_t i = 0; i < size(); ++i) move_away(i, each_way_[i]);
    watch.answered = [this](std::size_t, engine::call_id id, const wire::response& r, bool) {
      answers_[id].push_back({now(), r});
    };
    watch.violation = [](const std::string& what) { FAIL(what); };
  }

  static settings calm_settings() {
    return {.loss = 0,
            .duplicate = 0,
            .delay_min_us = 10,
            .delay_max_us = 20,
            .disk_min_us = 10,
            .disk_max_us = 20,
            .clock_error_ppm = 0};
  }

  duration round_trip(std::size_t i, std::size_t k) const { return i == k ? 0ms : 2 * (each_way_[i] + each_way_[k]); }
  void run(duration time) { run_until(now() + time); }
  bool active(std::size_t i) const { return up(i) && node(i).look().validity.steady > clocks(i).steady; }
  term_number term() const { return node(*leader()).look().raft->current_term(); }
  bool votes(std::size_t i) const {
    return node(*leader()).look().raft->conf().is_voter(node(i).look().members->self().id);
  }
  /// How long it takes until that holds, to a millisecond.
  template <class Condition>
  duration time_until(Condition holds, duration limit = 30s) {
    const auto begun = now();
    while (!holds() && now() - begun < limit) run(1ms);
    REQUIRE(holds());
    return now() - begun;
  }
  bool all_active() const {
    for (std::size_t i = 0; i < size(); ++i)
      if (up(i) && !active(i)) return false;
    return leader().has_value();
  }
  void start_all() {
    for (std::size_t i = 0; i < size(); ++i) start(i);
    time_until([this] { return all_active(); });
  }

  const std::vector<answered>& answers(engine::call_id id) { return answers_[id]; }
  /// The first answer.
  wire::response try_to(std::size_t i, wire::request r) {
    const auto id = call(i, std::move(r), 20s);
    time_until([&] { return !answers_[id].empty(); });
    return answers_[id].front().what;
  }
  template <class Answer = wire::done>
  Answer ask(std::size_t i, wire::request r) {
    const auto what = try_to(i, std::move(r));
    if (const auto* no = get_if<failure>(&what)) FAIL(name(i) << ": " << no->message);
    return get<Answer>(what);
  }
  wire::status_info status(std::size_t i) { return ask<wire::status_info>(i, wire::get_status{}); }
  /// As an operator does it, so that it stays.
  void let_lead(std::size_t i) { ask(i, wire::transfer_leadership{name(i)}); }
  void set_zone(std::size_t i, const std::string& zone) { ask(i, wire::set_tags{{{"zone", zone}}, {}}); }

  /// Both ways, between each of these and each of those.
  void part(const std::vector<std::size_t>& these, const std::vector<std::size_t>& those, bool apart = true) {
    for (const auto i : these)
      for (const auto k : those)
        if (i != k) apart ? (cut(i, k), cut(k, i)) : (mend(i, k), mend(k, i));
  }

 private:
  static settings with_nodes(settings s, std::size_t founders, std::size_t all) {
    s.nodes = founders;
    s.joiners = all - founders;
    return s;
  }

  std::vector<duration> each_way_;
  std::map<engine::call_id, std::vector<answered>> answers_;
};

}  // namespace coterie::sim
