// The processes of one machine and their managed node (decision 0037). Unlike the other models, this one calls the
// product's own decisions, process_rules::decide() and node_rules::decide(). It supplies the locks, the claims and the
// effect of each action.
//
// Three processes attach in turn. Each may crash or lose its application at any step, and any node may crash or fail to
// start. One process at a time may be delayed between its decision to launch or stop a node and that action.
// The properties are:
// 1. There is never a second node.
// 2. If nothing else fails, a process that needs a node gets one.
// 3. An update never replaces a request with an older one. Nor does a restart, while a process that stays has
//    that request or a newer one.
//
// The first two hold for any timing. The third assumes that nobody is paused: every process sees a node that has
// started before it ends, and a head start ends only when nobody else has a step to take.
// A process reads all facts at once here, and external nodes are left to the integration tests.
#include <algorithm>
#include <string_view>
#include <utility>

#include "managed/node_rules.hpp"
#include "managed/process_rules.hpp"
#include "variants.hpp"

namespace rules = coterie::command::process_rules;
namespace node_rules = coterie::command::node_rules;
using coterie::command::request_id;
using rules::action, rules::outcome, rules::phase;
using namespace std::chrono_literals;

constexpr int PROCESSES = 3, NODES = 3, HEAD_STARTS = 2, NOBODY = 255, UNLIMITED = 255;
constexpr rules::time_point PAST{1h}, NOW{2h}, FUTURE{3h};

// A fault hides a fact from the decision, or changes an action.
enum class Fault {
  none,
  launch_ignores_lock,
  resume_ignores_lock,
  endless_head_start,
  entrance_is_kept,
  no_head_start,
  one_head_start,
  later_process_unseen,
  node_order_unseen,
};

struct Config {
  std::string_view requests;  // One letter for each process.
  int max_node_crashes = 1;
  bool is_timely = false;    // Nobody is paused, and the third property is checked.
  bool is_voter = false;     // An update needs a reservation.
  bool stops_node = false;   // The processes set wait-for-stop, and an operator may stop the node.
  bool has_signals = false;  // One process or node may be signalled, or one process may announce its exit.
  Fault fault = Fault::none;
};

struct Request {
  uint8_t fingerprint, order;
  static Request from(const request_id& r) { return {uint8_t(r.fingerprint), uint8_t(r.order)}; }
  request_id id() const { return {fingerprint, order}; }
};

struct Process {
  enum Life : uint8_t { absent, alive, ended } life;
  // This is process_rules::state without its deadlines, and without `is_finished`, which only saves attempts.
  phase in;
  Request last_node, outdated;
  bool waits, may_restart, stops_node;

  action pending;  // It has decided on this action.
  Request to_launch;
  outcome last;
  uint8_t order;
  bool is_user, is_staying, is_first_user, is_ready, is_signalled, is_exiting, is_application_gone;
  bool has_failed, has_failed_update, is_connected, saw_stopping, has_launched;
  enum Exit : uint8_t { no_exit, stopped, crashed, failed_to_start } exit;
  bool must_go_back;  // When it decided to launch, no staying process had a request that is as new.
};

struct Node {
  enum Life : uint8_t { absent, starting, running, stopping, stopped, standing_by } life;
  node_rules::phase in;
  Request request;
  uint8_t launcher;
  uint8_t age;  // The index of the process whose request this is. The product does not know it.
  bool had_started, is_signalled, must_go_back;

  bool has_lock() const { return life != absent && life != standing_by; }
  bool has_claims() const { return has_lock() && life != starting; }
};

// What the environment chooses for one step of a process.
struct Choice {
  int head_starts_over = 0;
  bool has_timed_out = false, is_refused = false, is_delayed = false;
};

struct Model : NamedSteps, Config {
  enum Violation : uint8_t { no_violation, update_went_back, restart_went_back };
  struct State {
    Process process[PROCESSES];
    Node node[NODES];
    uint8_t entrance, update_lock;  // The holders.
    bool started_flag, stop_flag, has_signalled;
    uint8_t node_crashes;
    uint8_t last_fingerprint, last_age;  // Of the node that started last.
    Violation violation;
  };

  explicit Model(const Config& c) : Config(c) {}

  void init(std::vector<State>& states) { states.push_back({.entrance = NOBODY, .update_lock = NOBODY}); }

  static void normalize(State& s) {
    std::ranges::sort(s.node, [](const Node& a, const Node& b) { return memcmp(&a, &b, sizeof a) > 0; });
  }

  uint8_t fingerprint(int p) const { return requests[p]; }

  static auto* find_node(auto& s, auto matches) {
    const auto found = std::ranges::find_if(s.node, matches);
    return found == std::end(s.node) ? nullptr : found;
  }
  static auto* lock_holder(auto& s) { return find_node(s, &Node::has_lock); }
  static bool is_same(const State& a, const State& b) { return memcmp(&a, &b, sizeof a) == 0; }
  static bool is_used(const State& s) { return std::ranges::any_of(s.process, &Process::is_user); }
  static bool may_launch(const Process& p) {
    return p.life == Process::alive && p.in < phase::leaving && !p.is_signalled && !p.is_application_gone &&
           !p.has_failed;
  }

  // The facts and the state of a process

  static rules::state rules_state(const Process& p, Choice c) {
    const auto timeout = c.has_timed_out ? PAST : FUTURE;
    return {p.in,
            p.last_node.id(),
            p.outdated.id(),
            p.waits,
            false,
            p.may_restart,
            p.stops_node,
            {timeout, timeout, NOW - c.head_starts_over * rules::launch_head_start, PAST}};
  }

  static void store(Process& p, rules::state next) {
    p.in = next.in;
    p.last_node = Request::from(next.last_node);
    p.outdated = Request::from(next.outdated);
    p.waits = next.waits;
    p.may_restart = next.may_restart;
    p.stops_node = next.stops_node;
    const auto stored = rules_state(p, {});
    next.until = stored.until;
    next.is_finished = false;
    if (next != stored) abort();  // The state has a member that Process lacks.
  }

  rules::facts read_facts(const State& s, int self, const rules::state& state) const {
    const Process& p = s.process[self];
    const Node* node = lock_holder(s);
    rules::facts f{.now = NOW, .last = p.last, .own = {fingerprint(self), p.order}};
    f.status = {.is_stopping = p.saw_stopping, .needs_reservation = is_voter, .may_have_reservation = is_voter};
    f.status.is_back = true;
    if (stops_node) f.waits_for_stop = true;
    f.is_first_user = p.is_first_user;
    f.is_ready = p.is_ready;
    f.is_signalled = p.is_signalled;
    f.is_exiting = p.is_exiting;
    f.is_application_gone = p.is_application_gone;
    f.has_failed = p.has_failed;
    f.has_launched = p.has_launched;
    f.has_failed_update = p.has_failed_update;
    f.is_node_lock_held = node != nullptr;
    f.is_started = node != nullptr && s.started_flag;
    if (node != nullptr && node->has_claims()) f.node = node->request.id();
    f.is_serving = f.node && node->in != node_rules::phase::lingering;
    f.is_killable = !f.is_serving;
    f.is_entrance_held = s.entrance != NOBODY;
    if (fault == Fault::node_order_unseen && f.node) f.node->order = 0;
    const auto current = current_request(state, f);
    for (int i = 0; i < PROCESSES; i++) {
      const Process& other = s.process[i];
      if (i == self || !other.is_user) continue;
      f.has_other_process = true;
      f.is_request_shared |= fingerprint(i) == current.fingerprint;
      f.has_staying_process |= other.is_staying;
      f.has_later_process |= other.is_staying && other.order > p.order && fault != Fault::later_process_unseen;
      f.has_exiting_process |= other.is_exiting;
      f.has_waiting_process |= other.waits;
      f.has_later_waiting_process |= other.waits && other.order > p.order;
    }
    return f;
  }

  // The actions of a process

  static outcome take(uint8_t& lock, int self) {
    if (lock != NOBODY && lock != self) return outcome::busy;
    lock = self;
    return outcome::done;
  }

  static outcome join(State& s, Process& p) {
    const Node* node = lock_holder(s);
    if (node != nullptr && node->in == node_rules::phase::stopping_unused) return outcome::busy;
    p.is_first_user = !is_used(s);
    uint8_t highest = node != nullptr && node->has_claims() ? node->request.order : 0;
    for (const Process& other : s.process) highest = std::max<uint8_t>(highest, other.is_staying ? other.order : 0);
    p.order = highest + 1;
    p.is_user = p.is_staying = true;
    s.stop_flag = false;
    return outcome::done;
  }

  outcome launch(State& s, int self) const {
    Process& p = s.process[self];
    Node* slot = find_node(s, [](const Node& n) { return n.life == Node::absent; });
    if (p.has_launched || slot == nullptr) return outcome::busy;
    if (lock_holder(s) != nullptr && fault != Fault::launch_ignores_lock) return outcome::busy;
    const bool is_restart = p.to_launch.fingerprint == s.last_fingerprint;
    *slot = {.life = Node::starting, .request = p.to_launch, .launcher = uint8_t(self)};
    if (is_timely) slot->age = is_restart ? std::min<int>(s.last_age, self) : self;
    slot->must_go_back = p.must_go_back;
    s.started_flag = false;
    p.has_launched = true;
    return outcome::done;
  }

  static outcome ask_status(State& s, Process& p) {
    const Node* node = lock_holder(s);
    if (node == nullptr || (node->life != Node::running && node->life != Node::stopping)) return outcome::failed;
    p.is_connected = true;
    p.saw_stopping = node->life == Node::stopping || node->in == node_rules::phase::lingering;
    return outcome::done;
  }

  static outcome stop_node(State& s, int self) {
    if (!s.process[self].is_connected) return outcome::failed;
    Node* node = lock_holder(s);
    if (node->age > self) s.violation = update_went_back;
    node->life = Node::stopping;
    return outcome::done;
  }

  outcome perform(State& s, int self, action what, Choice c) const {
    Process& p = s.process[self];
    const auto request = [&] { return p.is_connected && !c.is_refused ? outcome::done : outcome::failed; };
    switch (what) {
      case action::enter:
        return take(s.entrance, self);
      case action::join:
        return join(s, p);
      case action::launch:
        return launch(s, self);
      case action::admit:
        p.is_ready = lock_holder(s)->life == Node::running;
        return p.is_ready ? outcome::done : outcome::busy;
      case action::ask_status:
        return ask_status(s, p);
      case action::begin_update:
        return take(s.update_lock, self) == outcome::done ? ask_status(s, p) : outcome::busy;
      case action::check_again:
        if (take(s.entrance, self) == outcome::busy) return outcome::busy;
        return c.is_refused ? outcome::failed : outcome::done;
      case action::reserve:
      case action::report:
      case action::release_reservation:
        return request();
      case action::stop_node:
        return stop_node(s, self);
      case action::give_up_update:
        p.has_failed_update = true;
        break;
      case action::leave:
        p.is_user = p.is_staying = false;
        break;
      case action::request_stop:
        s.stop_flag = true;
        break;
      case action::fail_with_node:
      case action::fail_with_timeout:
      case action::fail_with_signal:
      case action::fail_with_deletion:
        p.has_failed = true;
        break;
      case action::none:
      case action::wait:
      case action::sleep:
      case action::check_node:
      case action::log_failure:
      case action::hand_over:
        break;
    }
    return outcome::none;
  }

  static void forget_launch(State& s, int self) {
    Process& p = s.process[self];
    p.has_launched = false;
    p.may_restart = true;
    p.exit = Process::no_exit;
    for (Node& node : s.node)
      if (node.launcher == self && node.life != Node::absent) node.launcher = NOBODY;
  }

  static State without_process(State s, int self) {
    forget_launch(s, self);
    s.process[self] = {.life = Process::ended};
    for (uint8_t* holder : {&s.entrance, &s.update_lock})
      if (*holder == self) *holder = NOBODY;
    return s;
  }

  bool has_better_launcher(const State& s) const {
    for (int i = 0; i < PROCESSES; i++)
      if (may_launch(s.process[i]) && s.process[i].is_staying &&
          (fingerprint(i) == s.last_fingerprint || i > s.last_age))
        return true;
    return false;
  }

  rules::decision decide(State& s, int self, Choice c, bool has_waited) const {
    Process& p = s.process[self];
    if (fault == Fault::endless_head_start) c.head_starts_over = 0;
    if (fault == Fault::no_head_start) c.head_starts_over = HEAD_STARTS;
    if (fault == Fault::one_head_start && c.head_starts_over > 0) c.head_starts_over = HEAD_STARTS;
    const auto state = rules_state(p, c);
    auto f = read_facts(s, self, state);
    if (has_waited && p.exit != Process::no_exit) {
      f.exit = {.had_started = p.exit != Process::failed_to_start, .has_failed = p.exit != Process::stopped};
      f.has_launched = p.has_launched = false;
      p.exit = Process::no_exit;
    }
    const auto d = rules::decide(state, f);
    store(p, d.next);
    p.is_first_user &= p.in == phase::joining;
    // This process only logs the exit of a node that it has launched, so the states need not differ in that.
    if (p.in == phase::attached) forget_launch(s, self);
    if (!may_hold_entrance(p.in) && s.entrance == self && fault != Fault::entrance_is_kept) s.entrance = NOBODY;
    if (!is_updating(p.in) && s.update_lock == self) s.update_lock = NOBODY;
    if (!is_updating(p.in)) p.is_connected = p.saw_stopping = false;
    return d;
  }

  static bool is_waiting(const Process& p) {
    return p.life == Process::alive && p.pending == action::none && p.last == outcome::none && p.in < phase::leaving;
  }

  // Runs a process until it waits, or has changed what the others see.
  State advance(State s, int self, Choice c = {}) const {
    Process& p = s.process[self];
    for (bool has_waited = is_waiting(p);; has_waited = false) {
      action what = std::exchange(p.pending, action::none);
      if (what == action::none) {
        const auto d = decide(s, self, c, has_waited);
        // For the others, a process that leaves without stopping the node is the same as one that crashes.
        if (p.in == phase::gone || (p.in == phase::leaving && !p.stops_node)) return without_process(s, self);
        what = d.what;
        p.to_launch = Request::from(d.request);
        p.must_go_back = is_timely && what == action::launch && !has_better_launcher(s);
        if (c.is_delayed && (what == action::stop_node || (what == action::launch && p.in != phase::replacing))) {
          p.pending = what;
          p.last = outcome::none;
          return s;
        }
      }
      p.last = perform(s, self, what, c);
      p.to_launch = {};
      p.must_go_back = false;
      if (p.in >= phase::leaving) {  // It needs nothing else of its past.
        forget_launch(s, self);
        p = {.life = Process::alive, .in = p.in, .stops_node = true, .order = 1};
      }
      const bool has_taken_entrance = (what == action::enter || what == action::check_again) && s.entrance == self;
      if (has_taken_entrance || what == action::wait || what == action::sleep || what == action::request_stop ||
          (what == action::join && p.last == outcome::done) || what == action::reserve || what == action::leave ||
          what == action::stop_node)
        return s;
    }
  }

  // The node

  static State without_node(State s, int n, Process::Exit how) {
    const Node node = std::exchange(s.node[n], {});
    if (node.launcher != NOBODY) s.process[node.launcher].exit = node.had_started ? how : Process::failed_to_start;
    if (node.has_lock())
      for (Process& p : s.process) p.is_connected = false;
    return s;
  }

  State started(State s, int n) const {
    Node& node = s.node[n];
    if (node.request.fingerprint != s.last_fingerprint && node.age < s.last_age && !node.must_go_back)
      s.violation = restart_went_back;
    node.life = Node::running;
    node.in = node_rules::phase::serving;
    node.had_started = s.started_flag = true;
    node.must_go_back = false;
    s.last_age = node.age;
    if (is_timely) s.last_fingerprint = node.request.fingerprint;
    return s;
  }

  State advance_node(State s, int n, bool is_linger_over = false) const {
    Node& node = s.node[n];
    if (node.life == Node::starting) return started(s, n);
    if (node.life == Node::stopping) {
      node.life = Node::stopped;
      for (Process& p : s.process) p.is_connected = false;
    }
    node_rules::facts f{.now = NOW, .linger = is_linger_over ? 0s : 5s, .has_stopped = node.life != Node::running};
    if (node.is_signalled) f.signalled = PAST;
    f.is_used = is_used(s);
    f.is_stop_requested = s.stop_flag;
    f.has_signalled_process = std::ranges::any_of(s.process, [](auto& p) { return p.is_user && p.is_signalled; });
    f.is_entrance_held = s.entrance != NOBODY;
    f.has_successor = s.started_flag;
    node.in = node_rules::decide({node.in, NOW}, f).in;
    using enum node_rules::phase;
    if (node.in == exiting) return without_node(s, n, Process::stopped);
    if (node.in == stopping_unused || node.in == stopping_signalled) node.life = Node::stopping;
    if (node.in == standing_by && std::exchange(node.life, Node::standing_by) == Node::stopped) s.started_flag = false;
    if (node.in == resuming && (lock_holder(s) == nullptr || fault == Fault::resume_ignores_lock))
      node.life = Node::starting;
    return s;
  }

  // Timing

  static bool is_seen_by_all(const State& s, const Node& node) {
    const auto has_seen = [&](const Process& p) {
      return p.life != Process::alive || p.in >= phase::leaving ||
             (p.last_node.id() == node.request.id() && p.pending != action::launch);
    };
    return std::ranges::all_of(s.process, has_seen) &&
           find_node(s, [](const Node& n) { return n.life == Node::standing_by; }) == nullptr;
  }

  bool may_end(const State& s, const Node& node) const {
    return !is_timely || !node.has_claims() || is_seen_by_all(s, node);
  }

  bool may_head_start_end(const State& s, int already_over) const {
    if (!is_timely) return true;
    if (find_node(s, [](const Node& n) { return n.life != Node::absent; }) != nullptr) return false;
    for (int i = 0; i < PROCESSES; i++)
      if (s.process[i].life == Process::alive && !is_same(advance(s, i, {.head_starts_over = already_over}), s))
        return false;
    return true;
  }

  // Steps

  void next_of_process(const State& s, int i, auto emit) {
    const Process& p = s.process[i];
    if (p.life == Process::absent && s.entrance == NOBODY && (i == 0 || s.process[i - 1].life != Process::absent)) {
      State t = s;
      t.process[i].life = Process::alive;
      store(t.process[i], {});
      emit(advance(t, i), step("process %d attaches", i));
    }
    if (p.life != Process::alive) return;
    emit(advance(s, i), step("process %d continues", i));
    emit(without_process(s, i), step("process %d crashes", i));
    if (std::ranges::count(s.process, action::none, &Process::pending) == PROCESSES)
      emit(advance(s, i, {.is_delayed = true}), step("process %d decides, but does not act yet", i));
    const bool is_vacant = !s.started_flag || lock_holder(s) == nullptr;
    for (int over = 0; is_vacant && over < HEAD_STARTS && may_head_start_end(s, over); over++)
      emit(advance(s, i, {.head_starts_over = over + 1}), step("process %d continues after a head start", i));
    if (p.in != phase::attached && p.pending == action::none)
      emit(advance(s, i, {.has_timed_out = true}), step("process %d times out", i));
    if (p.waits) emit(advance(s, i, {.is_refused = true}), step("the update of process %d is refused", i));
    if (!is_waiting(p)) return;
    const auto notice = [&](bool Process::*event, const char* text) {
      State t = s;
      t.process[i].*event = true;
      if (event != &Process::is_application_gone) {
        t.has_signalled = true;
        t.process[i].is_staying = false;
      }
      emit(advance(t, i), step(text, i));
    };
    if (stops_node) notice(&Process::is_application_gone, "the application of process %d closes");
    if (!has_signals || s.has_signalled) return;
    notice(&Process::is_signalled, "process %d is signalled");
    if (p.is_ready) notice(&Process::is_exiting, "process %d announces its exit");
  }

  void next_of_node(const State& s, int n, auto emit) {
    const Node& node = s.node[n];
    if (node.life == Node::absent) return;
    if (may_end(s, node) && s.node_crashes < max_node_crashes) {
      State t = without_node(s, n, Process::crashed);
      if (max_node_crashes != UNLIMITED) t.node_crashes++;
      emit(t, step("node %d crashes or fails to start", n));
    }
    if (node.life != Node::stopping || may_end(s, node)) emit(advance_node(s, n), step("node %d continues", n));
    if (node.life != Node::running) return;
    if (!is_used(s)) emit(advance_node(s, n, true), step("the linger time of node %d ends", n));
    if (!has_signals || node.is_signalled) return;
    State t = s;
    t.node[n].is_signalled = true;
    emit(advance_node(t, n), step("node %d is signalled", n));
  }

  void next(const State& s, auto emit) {
    for (int i = 0; i < PROCESSES; i++) next_of_process(s, i, emit);
    for (int n = 0; n < NODES; n++) next_of_node(s, n, emit);
    if (!stops_node || lock_holder(s) == nullptr) return;
    State t = s;
    t.stop_flag = true;
    emit(t, step("an operator cancels the linger time"));
  }

  // Lets everybody take steps in turn, without failures or timeouts.
  bool gets_node(State s) const {
    for (int round = 0; round < 20; round++) {
      if (!std::ranges::any_of(s.process, may_launch)) return true;
      if (find_node(s, [](const Node& n) { return n.life == Node::running; }) != nullptr) return true;
      for (int n = 0; n < NODES; n++)
        if (s.node[n].life != Node::absent) s = advance_node(s, n);
      for (int i = 0; i < PROCESSES; i++)
        if (s.process[i].life == Process::alive) s = advance(s, i, {.head_starts_over = HEAD_STARTS});
    }
    return false;
  }

  const char* check(const State& s) const {
    if (std::ranges::count_if(s.node, &Node::has_lock) > 1) return "there is a second node";
    if (s.violation == update_went_back) return "an update went back to an older request";
    if (s.violation == restart_went_back) return "a restart went back to an older request";
    return gets_node(s) ? nullptr : "nobody launches a wanted node";
  }
};

int main() {
  const Config any_timing{"ABC"}, timely{.requests = "ABC", .is_timely = true};
  const Config signals{.requests = "ABC", .is_timely = true, .has_signals = true};
  const auto with = [](Config c, Fault f) {
    c.fault = f;
    return c;
  };
  explore_variants<Model, Config>({
      {"three requests with any timing", any_timing, safe},
      {"three requests", timely, safe},
      {"a voter, a rollback and any number of crashes",
       {.requests = "ABA", .max_node_crashes = UNLIMITED, .is_timely = true, .is_voter = true},
       safe},
      {"the last process stops the node", {.requests = "ABB", .is_timely = true, .stops_node = true}, safe},
      {"signals", signals, safe},
      {"a launch ignores the node lock", with(any_timing, Fault::launch_ignores_lock)},
      {"the previous node resumes without that lock", with(any_timing, Fault::resume_ignores_lock)},
      {"the head start never ends", with(any_timing, Fault::endless_head_start)},
      {"a process keeps the entrance lock", with(any_timing, Fault::entrance_is_kept)},
      {"there is no head start", with(timely, Fault::no_head_start)},
      {"both head starts end together", with(signals, Fault::one_head_start)},
      {"a process overlooks later ones", with(timely, Fault::later_process_unseen)},
      {"an update ignores the order of the running request", with(timely, Fault::node_order_unseen)},
      {"long: signals and a rollback", {.requests = "ABA", .is_timely = true, .has_signals = true}, safe},
      {"long: signals with any timing", {.requests = "ABC", .has_signals = true}, safe},
      {"long: any number of crashes with any timing", {.requests = "ABC", .max_node_crashes = UNLIMITED}, safe},
  });
}
