// The reservation with which outdated voters restart one at a time (docs/reference/managed-node.md).
//
// The updating process of each voter checks that the voter is replaceable, takes the key if it is absent or the voter's
// own, checks again, and tells the node to stop. The node then returns with the new or the old request, or stays down.
// Once it is back, the process removes the key. A process may die at any step, and its successor starts over.
//
// Operations on the key are atomic, and a check sees every voter that is down. A process stops its node only in the
// first half of the key's TTL. The model assumes that other voters see this stop before the second half has passed.
#include <algorithm>

#include "variants.hpp"

constexpr int MAX_VOTERS = 5, NOBODY = 255;

enum class Fault { none, no_reservation, ends_with_process, no_second_check, removes_any_key, late_stop, no_renewal };

enum class Phase : uint8_t {
  outdated,
  checked,
  reserved,
  cleared,   // The second check has succeeded.
  stopping,  // The node has been told to stop, but checks still count it.
  down,
  overdue,  // The node is down, and its key has expired.
  back,
  updated,
};

struct Model : NamedSteps {
  struct State {
    Phase phase[MAX_VOTERS];
    uint8_t holder, is_half_over;
  };
  int voters;
  Fault fault;
  Model(int count, Fault f) : voters(count), fault(f) {}

  void init(std::vector<State>& states) { states.push_back({{}, NOBODY, 0}); }

  static State moved(State s, int voter, Phase phase) {
    s.phase[voter] = phase;
    return s;
  }

  static State with_holder(State s, int holder) {
    s.holder = holder;
    s.is_half_over = 0;
    return s;
  }

  long count(const State& s, Phase phase) const { return std::count(s.phase, s.phase + voters, phase); }

  // Returns how many more voters may go down. It is negative if no majority is up.
  long spare(const State& s) const { return (voters - 1) / 2 - count(s, Phase::down) - count(s, Phase::overdue); }

  void update(const State& s, int v, auto emit) {
    switch (s.phase[v]) {
      case Phase::outdated:
        if (spare(s) > 0) emit(moved(s, v, Phase::checked), step("voter %d is replaceable", v));
        break;
      case Phase::checked:
        if (fault == Fault::no_reservation || (fault == Fault::no_renewal && s.holder == v))
          emit(moved(s, v, Phase::reserved), step("voter %d continues without writing the key", v));
        else if (s.holder == NOBODY || s.holder == v)
          emit(with_holder(moved(s, v, Phase::reserved), v), step("voter %d takes the key", v));
        break;
      case Phase::reserved:
        if (spare(s) > 0 || fault == Fault::no_second_check)
          emit(moved(s, v, Phase::cleared), step("voter %d decides to stop", v));
        else
          emit(moved(s, v, Phase::back), step("voter %d is no longer replaceable", v));
        break;
      case Phase::cleared:
        emit(moved(s, v, Phase::stopping), step("voter %d is told to stop", v));
        break;
      case Phase::stopping:
        emit(moved(s, v, Phase::down), step("voter %d goes down", v));
        break;
      case Phase::down:
      case Phase::overdue:
        emit(moved(s, v, Phase::back), step("voter %d is back", v));
        break;
      case Phase::back: {
        const State t = s.holder == v || fault == Fault::removes_any_key ? with_holder(s, NOBODY) : s;
        emit(moved(t, v, Phase::updated), step("voter %d cleans up, and runs the new request", v));
        emit(moved(t, v, Phase::outdated), step("voter %d cleans up, and still runs the old request", v));
        break;
      }
      case Phase::updated:
        break;
    }
  }

  void kill_process(const State& s, int v, auto emit) {
    State t = fault == Fault::ends_with_process && s.holder == v ? with_holder(s, NOBODY) : s;
    if (s.phase[v] < Phase::stopping || s.phase[v] == Phase::back) t.phase[v] = Phase::outdated;
    emit(t, step("the process of voter %d dies", v));
  }

  void age_key(State s, auto emit) {
    Phase& phase = s.phase[s.holder];
    if (!s.is_half_over) {
      s.is_half_over = 1;
      if (fault != Fault::late_stop && (phase == Phase::reserved || phase == Phase::cleared)) phase = Phase::outdated;
      emit(s, step("half of the TTL has passed"));
    } else if (phase != Phase::stopping) {
      if (phase == Phase::down) phase = Phase::overdue;
      emit(with_holder(s, NOBODY), step("the key expires"));
    }
  }

  void next(const State& s, auto emit) {
    for (int v = 0; v < voters; v++) {
      update(s, v, emit);
      kill_process(s, v, emit);
    }
    if (s.holder != NOBODY) age_key(s, emit);
  }

  const char* check(const State& s) const {
    if (spare(s) < 0) return "updates took the majority down";
    return count(s, Phase::down) > 1 ? "a second voter went down before the key expired" : nullptr;
  }
};

int main() {
  explore_variants<Model>({
      {"three voters", {3, Fault::none}, safe},
      {"five voters", {5, Fault::none}, safe},
      {"there is no reservation", {3, Fault::no_reservation}},
      {"the key ends with its process", {3, Fault::ends_with_process}},
      {"the key ends with its process, with five voters", {5, Fault::ends_with_process}},
      {"there is no check after taking the key", {3, Fault::no_second_check}},
      {"a voter removes the key of another", {3, Fault::removes_any_key}},
      {"a voter stops after half of the TTL", {3, Fault::late_stop}},
      {"a voter reuses its key without renewing it", {3, Fault::no_renewal}},
  });
}
