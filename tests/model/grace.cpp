// The grace period of a job's runner (docs/services/jobs.md, "Restarting applications").
// Run:  sh run grace
//
// One run falls due while its runner comes and goes and leaders change. Only the leader remembers a withdrawal, and a
// new leader knows nothing of earlier ones. All times are ages in ticks, which stop growing at the grace period.
#include <algorithm>
#include "variants.hpp"
constexpr int grace = 3;
struct Config {
  bool notes_withdrawal = true;  // unregistering a runner starts its grace period
  bool new_leader_waits = true;  // a new leader waits a whole grace period for every runner
};
struct Model {
  struct State {
    uint8_t registered, due, unavailable;
    uint8_t waited, absent;  // the true ages of the due run and of the withdrawal
    uint8_t led, withdrawn;  // the ages that the leader knows
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  void init(std::vector<State>& v) { v.push_back({0, 0, 0, 0, grace, 0, grace}); }
  bool gives_up(const State& s) const {
    if (!s.due || s.registered || (c.new_leader_waits && s.led < grace)) return false;
    return s.withdrawn == grace || s.waited == grace;
  }
  template <class F>
  void next(const State& s, F emit) {
    if (s.unavailable) return;
    const auto older = [](int age) { return std::min(age + 1, grace); };
    State t = s;
    t.waited = s.due ? older(s.waited) : 0;
    t.absent = s.registered ? 0 : older(s.absent);
    t.led = older(s.led);
    t.withdrawn = older(s.withdrawn);
    emit(t, 1);
    t = s;
    t.registered = !s.registered;
    t.absent = 0;
    if (s.registered && c.notes_withdrawal) t.withdrawn = 0;
    emit(t, s.registered ? 2 : 3);
    t = s;
    t.led = 0;
    t.withdrawn = grace;
    emit(t, 4);
    t = s;
    t.due = 1;
    emit(t, 5);
    t = s;
    t.unavailable = 1;
    if (gives_up(s)) emit(t, 6);
  }
  const char* check(const State& s) {
    const bool expired = s.absent == grace || s.waited == grace;
    if (s.unavailable && !expired) return "a run was dropped within the grace period";
    if (s.due && !s.registered && expired && s.led == grace && !gives_up(s)) return "a run waits too long";
    return nullptr;
  }
  void show(uint32_t label, const State&, const State&) {
    const char* steps[] = {"",
                           "time passes",
                           "the runner is unregistered",
                           "the runner is registered",
                           "another leader is elected",
                           "the run falls due",
                           "the run is recorded as unavailable"};
    puts(steps[label]);
  }
};
int main() {
  explore_variants<Model, Config>({
      {"resolved: the leader notes withdrawals, and a new leader waits", {}, safe},
      {"drop: the leader notes withdrawals", {.notes_withdrawal = false}},
      {"drop: a new leader waits", {.new_leader_waits = false}},
  });
}
