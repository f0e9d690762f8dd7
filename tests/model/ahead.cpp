// (E) Runs that are claimed ahead of their time (docs/services/jobs.md, "On time").
// Run:  sh run NAME   (NAME is this file without .cpp)
//
// One job, one scheduled time, the node that is to run it, and somebody who removes the job (or pauses or replaces it).
// The claim is in the log before its time; the node begins at the time by its own clock, which may be early or late,
// and may not have applied yet what came after the claim. Whoever was told before the time that the job is gone must
// not see it begin; a run that is under way when the job goes is his own affair.
#include "variants.hpp"
struct Config {
  bool waits = true;    // what takes the job back is refused while a claim is ahead of its time, and repeated
  bool again = true;    // the claim is void when the job is gone at its entry
  bool reads = false;   // instead of waiting: the node looks at what it has applied when it begins
  bool bounded = true;  // a claim may be ahead by so much only: one of a time set back later stops nobody for long
};
struct Model {
  struct State {
    uint8_t time;               // of the log: 0 before, 1 at or after the scheduled time
    uint8_t clock;              // the node's, in the same way
    uint8_t sent, claimed;      // the leader proposed the claim; the log has it
    uint8_t gone, told;         // the log has the removal; its caller was told, before the time
    uint8_t applied;            // what the node has applied: 1 the claim, 2 the removal
    uint8_t begun, begun_late;  // it runs; it began after the caller had been told
    uint8_t asked, set_back;    // a removal waits; the time of the log was set back by hours
  };
  Config c;
  explicit Model(Config k) : c(k) {}
  void init(std::vector<State>& v) {
    State s;
    memset(&s, 0, sizeof s);
    v.push_back(s);
  }
  template <class F>
  void next(const State& s, F emit) {
    const auto step = [&](uint32_t label, auto change) {
      State t = s;
      change(t);
      emit(t, label);
    };
    if (!s.time && !s.set_back) step(1, [](State& t) { t.time = 1; });
    if (!s.clock) step(2, [](State& t) { t.clock = 1; });
    if (!s.sent) step(3, [](State& t) { t.sent = 1; });
    if (s.sent && !s.claimed && (!s.gone || !c.again)) step(4, [](State& t) { t.claimed = 1; });
    if (s.claimed && !s.time && !s.set_back) step(5, [](State& t) { t.set_back = 1; });
    if (!s.asked) step(6, [](State& t) { t.asked = 1; });
    const bool ahead = s.claimed && !s.time && !(s.set_back && c.bounded);
    if (s.asked && !s.gone && !(c.waits && ahead))
      step(7, [](State& t) { t.gone = 1, t.told = !t.time && !t.set_back; });
    if (s.claimed && !(s.applied & 1)) step(8, [](State& t) { t.applied |= 1; });
    if (s.gone && (s.applied & 1 || !s.claimed) && !(s.applied & 2)) step(9, [](State& t) { t.applied |= 2; });
    if (s.applied & 1 && s.clock && !s.begun && !(c.reads && s.applied & 2))
      step(10, [](State& t) { t.begun = 1, t.begun_late = t.told; });
  }
  const char* check(const State& s) {
    if (s.begun_late) return "a run begins, and its job was removed before its time";
    if (s.asked && !s.gone && s.set_back && s.applied & 1 && s.begun && !c.bounded)
      return "a job can't be removed for hours";
    return nullptr;
  }
  void show(uint32_t l, const State&, const State&) {
    const char* f[] = {"",
                       "the log's time reaches the scheduled one",
                       "the node's clock reaches it",
                       "the leader proposes the claim",
                       "the claim is applied",
                       "the log's time is set back by hours",
                       "somebody removes the job",
                       "the removal is applied, and its caller told",
                       "the node applies the claim",
                       "the node applies the removal",
                       "the node begins the run"};
    puts(f[l]);
  }
};
int main() {
  explore_variants<Model, Config>({
      {"resolved: what takes a job back waits for the time of its claim", {}, safe},
      {"drop: it does not wait", {.waits = false}},
      {"drop: it does not wait, and the node looks at what it has applied", {.waits = false, .reads = true}},
      {"drop: a claim is void when the job is gone", {.again = false}},
      {"drop: a claim is ahead by any time", {.bounded = false}},
  });
}
