// The loop: gathers what is ready into events, steps the engine through them, then performs what it wants, in turns.
// Public calls arrive by the inbox, disk work leaves by the store thread. Knows how to do things, not why they are
// done.
#include "runtime/driver.hpp"

#include <algorithm>
#include <atomic>
#include <exception>
#include <future>
#include <list>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <asio/executor_work_guard.hpp>
#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>

#include "base/internal_error.hpp"
#include "base/overloaded.hpp"
#include "net/control_place.hpp"
#include "net/transport.hpp"
#include "node/protocol.hpp"
#include "runtime/busy_poll.hpp"
#include "runtime/busy_wait.hpp"
#include "runtime/clocks.hpp"
#include "runtime/credential_reloader.hpp"
#include "runtime/disk_prober.hpp"
#include "runtime/doors/api_server.hpp"
#include "runtime/doors/control_doors.hpp"
#include "runtime/doors/control_names.hpp"
#include "runtime/fatal_exception.hpp"
#include "runtime/inbox.hpp"
#include "runtime/periodic_checks.hpp"
#include "runtime/rejoining.hpp"
#include "runtime/run_marker.hpp"
#include "runtime/start.hpp"
#include "runtime/store_thread.hpp"
#include "runtime/turn_meter.hpp"
#include "runtime/warning_list.hpp"
#include "runtime/zone_thread.hpp"
#include "secure/algorithms.hpp"
#include "secure/datagram_guard.hpp"
#include "secure/node_key.hpp"
#include "threads/forked_descriptors.hpp"
#include "threads/threads.hpp"
#include "zones/database.hpp"

namespace coterie::runtime {

namespace {
constexpr int handlers_a_turn = 256;  // then the engine gets its events, whatever is ready still
constexpr std::size_t bytes_a_turn = 1u << 20;
constexpr std::size_t event_bytes = 1u << 10;  // what handling one counts for beside its size
constexpr int turns_alone = 8;
constexpr duration long_turn = 1ms;  // after it, the loop always polls its sockets
// While the engine works off a backlog, turns are long whatever they take from the inbox.
constexpr std::size_t intake_beside_backlog = 128;
constexpr duration contact_step = 10ms;  // threads that read of it wait for each change
constexpr duration shortest_wait = std::chrono::microseconds(100);
constexpr duration longest_wait = std::chrono::hours(1);
constexpr duration halt_retry_pause = 10ms;
}  // namespace

struct driver::impl {
  explicit impl(driver_options o) : opt(std::move(o)) {}
  ~impl();

  result<void> start();
  result<void> replay_log();
  failure with_advice(failure) const;
  void on_caught_up();
  bool moves();
  void settle(bool moves) {
    if (!std::exchange(has_settled, true)) settled.set_value(moves);
  }
  net::transport::handlers network_handlers();
  result<void> serve_control(const std::shared_ptr<const secure::keyring>&);
  result<void> serve_api();
  void mend_doors();
  void use_credentials();

  void run() noexcept;
  bool wait_busily(instant since);
  void gather_more();
  void turn();
  void abandon_turn() noexcept;
  void halt_after_exception();
  void take_inbox();
  void arm(instant now);

  void perform(std::vector<engine::action>&);
  template <class Task>
  void disk(Task&&);
  void answer(engine::answer&);
  void accept_invalidations(bool accepts);
  void set_lease(const engine::lease&);
  void halt(const engine::halted&);
  void close_calls(const failure&);

  /// Queues the call, or responds with its refusal. The caller must wake the loop if the result says so.
  inbox::added enqueue(wire::request&& what, on_answer answer, inbox::options o) {
    auto added = calls.add(std::move(what), answer, o);
    if (added.refused && answer) answer(*added.refused, true);
    return added;
  }
  engine::call_id submit(wire::request&& what, on_answer answer, inbox::options o) {
    const auto added = enqueue(std::move(what), std::move(answer), o);
    if (added.wake) wake_loop();
    return added.id;
  }
  void wake_loop() {
    if (!on_loop_thread() || !gathering) asio::post(io, [] {});
  }
  bool on_loop_thread() const noexcept { return loop_id.load() == std::this_thread::get_id(); }
  /// Drops the line if it cannot be logged.
  void log(log_level level, std::string text) noexcept try {
    if (!opt.log) return;
    const std::scoped_lock lock(log_mutex);
    opt.log({level, std::move(text)});
  } catch (...) {
  }
  void log_exception(const char* where, const std::exception_ptr& thrown) noexcept try {
    log(log_level::error, fmt::format("internal error in {}: {}", where, exception_text(thrown)));
  } catch (...) {
  }
  /// Runs code that cannot leave the node's state half changed. Any other exception on the loop stops the node.
  template <class F>
  void guarded(const char* what, F&& f) {
    try {
      f();
    } catch (...) {
      log_exception(what, std::current_exception());
    }
  }

  driver_options opt;
  std::mutex log_mutex;
  asio::io_context io{1};
  asio::executor_work_guard<asio::io_context::executor_type> always{io.get_executor()};  // it never runs out of work
  asio::steady_timer timer{io};
  inbox calls{{.messages_per_second = opt.engine.messages.per_second}};
  const std::shared_ptr<lease_page> page = std::make_shared<lease_page>();
  const std::shared_ptr<contact_page> contact = std::make_shared<contact_page>();
  const std::shared_ptr<memory_budget> budget =
      std::make_shared<memory_budget>(opt.memory_budget_bytes != 0 ? opt.memory_budget_bytes : default_memory_budget);
  node_id self;
  address bound;
  std::filesystem::path control_path;
  std::atomic<std::thread::id> loop_id{};
  std::promise<bool>
      settled;  // whether it is to start again, as it gives up its cluster; told where has_settled is set
  bool asks = false, has_settled = true;

  // The loop owns these.
  std::optional<engine::engine> node;
  std::unique_ptr<net::transport> network;
  std::unique_ptr<control_names> names;
  std::unique_ptr<control_doors> control;
  warning_list warnings{[this](engine::local_conditions c) { events.push_back(std::move(c)); }};
  credential_reloader reloader{
      io,
      opt,
      warnings,
      {[this] { use_credentials(); }, [this](engine::key_file_changed c) { events.push_back(std::move(c)); }}};
  std::shared_ptr<const secure::keyring> new_keys;  // that clients at the port for administrators don't go by yet
  std::vector<engine::event> events, batch;         // of the next turn, and of this one: both keep their memory
  std::size_t gathered = 0;                         // what came for the next turn, in bytes
  turn_meter meter;
  // The API's thread owns this. It wakes the loop once for a whole batch, whose reads then share one quorum round.
  bool is_api_wake_due = false;
  busy_wait busy;
  std::uint64_t busy_waits = 0;
  std::list<inbox::entry> taken;
  std::vector<engine::action> actions;
  std::vector<store_thread::task> disk_work;
  std::function<void(const engine::lease&)> lease_changed;
  std::function<void(const engine::halted&)> has_halted;
  std::function<void(const engine::phase_changed&)> phase_moved;
  engine::phase_changed phase;
  std::optional<engine::halted> over;
  std::optional<fatal_exception> fatal;  // until the node has halted because of it
  engine::lease validity;
  instant heard{};  // what `contact` was told
  instant armed = never;
  bool more_calls = false;  // in the inbox, and nobody will wake the loop for them
  bool due = false;         // the engine wants a turn now, and no timer is set for it
  int alone = 0;            // turns since a look for more that found nothing; 0: the last one found something
  bool gathering = false;   // then it looks into the inbox before its turn
  bool stopping = false;

  std::optional<home_of_this_process> own_home;
  std::unique_ptr<control_names> api_names;
  std::unique_ptr<api_server> api;
  std::unique_ptr<store_thread> disk_thread;  // null without a home
  std::optional<disk_prober> prober;          // empty without a data directory
  std::unique_ptr<zone_thread> zone_reader;   // null where there are no jobs
  std::optional<run_marker> marker;           // empty without a data directory
  std::optional<periodic_checks> checks;
  std::thread rejoin_cleanup;
  std::thread loop;
};

// ---- start and end ------------------------------------------------------------------------------------------------

result<void> driver::impl::start() {
  if (auto ok = check(opt); !ok) return ok;
  if (auto able = secure::check_algorithms(); !able) return able;
  if (auto loaded = reloader.load(); !loaded) return loaded;
  const auto& proof = reloader.current();
  if (proof.keys) {
    opt.engine.encryption = opt.accept_unencrypted ? engine::encryption::of_some : engine::encryption::of_all;
    opt.engine.swim.max_datagram -= secure::datagram_guard::overhead;
  }
  const signals_blocked deaf;  // RocksDB starts threads
  own_home.emplace(opt.home);
  const net::transport_options peers{.bind = opt.bind,
                                     .keys = proof.keys,
                                     .certificates = proof.certificates,
                                     .plain_too = opt.accept_unencrypted,
                                     .own_user_only = !opt.insecure,
                                     .seeds = opt.engine.seeds};
  auto home = open_home(opt, &peers);
  if (!home) return tl::unexpected(with_advice(home.error()));
  self = home->state.self;
  opt.engine.swim.notary = secure::notary_of(std::exchange(home->state.node_key, {}));

  auto opened = net::transport::open(io, peers, network_handlers());
  bound = opened ? (*opened)->bound() : opt.bind;
  if (!opt.engine.advertise) opt.engine.advertise = bound;
  if (opt.engine.advertise.port == 0) opt.engine.advertise.port = bound.port;
  if (opened) log(log_level::info, first_log_line(opt, bound));
  if (!home->warning.empty()) log(log_level::warn, home->warning);  // The next start would not repeat it.
  if (home->disk && marker.emplace(opt.home, home->state.self, home->state.boot).follows_crash())
    log(log_level::warn,
        "this node is starting after a crash: its process was killed, its machine went down, or its data directory was "
        "copied while it ran");
  if (const auto previous = home->disk ? pending_rejoin(opt.home) : std::nullopt) {
    opt.engine.genesis.only_joins = true;
    const auto condition = rejoin_condition(*previous);
    log(log_level::warn,
        "rejoining: " + message_of(condition));  // A full disk may stop the node before it logs conditions.
    warnings.set(warning_list::source::rejoin, {condition});
  }
  if (!opened) return tl::unexpected(opened.error());
  network = std::move(*opened);
  if (proof.keys) log(log_level::info, in_words(proof));
  // Nobody else knows a port that was free just now. On loopback answers come at once.
  if (opt.engine.advertise.is_loopback()) opt.engine.genesis.listen = opt.bind.port == 0 ? 0ms : 1'500ms;
  asks = opt.engine.rejoin && home->has_cluster;
  has_settled = !asks;
  // With any other advertised address, the condition `unencrypted` says this.
  if (!proof.keys && opt.insecure && opt.engine.advertise.is_loopback())
    log(log_level::warn,
        fmt::format(
            "listening on {} without encryption: anyone who can reach this address can read and change everything",
            bound.str()));

  node.emplace(opt.engine, std::move(home->state), read_clocks(), random_word());
  if (auto ok = replay_log(); !ok) return ok;
  network->start();
  names = control_names::open(
      {.home = opt.home, .directory = net::control_directory(), .node = opt.engine.name, .alias = opt.home_alias});
  if (auto ok = serve_control(proof.keys); !ok) return ok;
  if (auto ok = serve_api(); !ok) return ok;
  if (home->disk)
    disk_thread = std::make_unique<store_thread>(
        std::move(home->disk),
        [this](std::vector<engine::event> done) {
          asio::post(io, [this, done = std::move(done)]() mutable {
            for (auto& e : done) events.push_back(std::move(e));
          });
        },
        store_thread::options{
            .on_descriptor_wait =
                [this] {
                  log(log_level::warn,
                      "storage is waiting for a file descriptor, because too many files are open: close files and "
                      "connections, or raise the limit (ulimit -n)");
                },
            .on_lack_of_memory = [this] { asio::post(io, [] { throw storage_out_of_memory(); }); }});
  if (disk_thread && !opt.engine.gossip_only)
    prober.emplace(opt.home, [this](engine::disk_probed probed) {
      asio::post(io, [this, probed = std::move(probed)]() mutable { events.push_back(std::move(probed)); });
    });
  if (!opt.engine.gossip_only)
    zone_reader =
        std::make_unique<zone_thread>(zones::system_folder(), [this](std::shared_ptr<const calendar::zone_set> z) {
          asio::post(io, [this, z = std::move(z)]() mutable { events.push_back(engine::zones_in{std::move(z)}); });
        });
  reloader.start();
  checks.emplace(periodic_checks::parts{io, opt, *network, reloader, warnings,
                                        [this](log_line line) { log(line.level, std::move(line.text)); },
                                        [this] { mend_doors(); }, [this] { return api->check_certificate(); }});
  events.push_back(engine::wake{});
  loop = start_thread("coterie-loop", [this] { run(); });
  return {};
}

/// The engine's first turn applies the stored log, which can take seconds. It runs before the listeners open, so that
/// clients are refused and can go elsewhere instead of waiting beyond their timeouts. The loop performs its actions.
result<void> driver::impl::replay_log() try {
  if (const auto& keys = reloader.current().keys) batch.push_back(engine::keys_in{names_of(*keys)});
  batch.push_back(engine::wake{});
  node->step(batch, read_clocks(), actions);
  return {};
} catch (...) {
  return fail(errc::unavailable, fatal_exception{std::current_exception(), node->interrupted_work()}.reason());
}

/// A rejoining node may lack the room for a new store.
failure driver::impl::with_advice(failure why) const {
  std::error_code ec;
  if (const auto previous = pending_rejoin(opt.home); previous && exists(*previous / "db", ec))
    why.message += "; " + advice_for_full_disk(*previous);
  return why;
}

/// A quorum has admitted the node, and the node has applied the log up to there.
void driver::impl::on_caught_up() {
  if (!opt.engine.genesis.only_joins || rejoin_cleanup.joinable()) return;
  warnings.set(warning_list::source::rejoin, {});
  const auto* genesis = node->look().genesis;
  rejoin_cleanup = start_thread("coterie-rejoin", [this, joined = genesis ? genesis->state().id : cluster_id()] {
    guarded("a rejoin", [&] { log(log_level::info, complete_rejoin(opt.home, joined)); });
  });
}

void driver::impl::mend_doors() {
  if (api_names->mend()) api->listen(api_names->take());
  if (!names->mend()) return;
  asio::post(io, [this] {
    if (const int fd = names->take(); fd >= 0) control->listen(fd);
  });
}

/// With `rejoin` a node may ask for some seconds whether it goes over to another cluster.
bool driver::impl::moves() {
  constexpr std::chrono::seconds longest(15);
  if (!asks) return false;
  auto told = settled.get_future();
  return told.wait_for(longest) == std::future_status::ready && told.get();
}

void driver::impl::use_credentials() {
  if (over) return;
  const auto& proof = reloader.current();
  network->use(proof.keys, proof.certificates);
  new_keys = proof.keys;
  log(log_level::info, in_words(proof));
  events.push_back(engine::keys_in{names_of(*proof.keys)});
}

result<void> driver::impl::serve_control(const std::shared_ptr<const secure::keyring>& keys) {
  if (names->warning()) log(log_level::warn, *names->warning());
  control_path = names->path();
  auto opened = control_doors::open(
      io, names->take(), {opt.control, opt.read_socket, budget}, keys,
      {[this](wire::request&& what, inbox::on_answer answer, std::optional<std::chrono::milliseconds> timeout) {
         gathered += event_bytes;
         return submit(std::move(what), std::move(answer), {.timeout = timeout});
       },
       [this](engine::call_id id) {
         if (calls.cancel(id)) wake_loop();
       },
       [this](const std::exception_ptr& e) { log_exception("a control connection", e); },
       [this](const std::string& text) { log(log_level::warn, text); }});
  if (!opened) return tl::unexpected(opened.error());
  control = std::move(*opened);
  if (control->remote())
    log(log_level::info, fmt::format("listening for remote administration on {}", control->remote().str()));
  control->start();
  return {};
}

result<void> driver::impl::serve_api() {
  // What keeps this socket from being made was said of the control socket.
  api_names =
      control_names::open({opt.home, net::control_directory(), opt.engine.name, "api.sock", ".api", opt.home_alias});
  auto started = api_server::start(
      {[this](wire::request&& what, inbox::on_answer answer, std::optional<std::chrono::milliseconds> timeout) {
         const auto added = enqueue(std::move(what), std::move(answer), {.timeout = timeout});
         is_api_wake_due = is_api_wake_due || added.wake;
         return added.id;
       },
       [this](engine::call_id id) {
         if (calls.cancel(id)) wake_loop();
       },
       [this](engine::call_id id) {
         if (calls.end_runner(id)) wake_loop();
       },
       [this](log_level level, std::string text) { log(level, std::move(text)); }, page, opt.engine.session_ttl, budget,
       [this] {
         if (std::exchange(is_api_wake_due, false)) wake_loop();
       },
       opt.no_busy_wait},
      api_names->take(), opt.api);
  if (!started) return tl::unexpected(started.error());
  api = std::move(*started);
  if (api->port())
    log(log_level::info,
        fmt::format("the API is at {}://{}", opt.api.certificate.empty() ? "http" : "https", api->port().str()));
  return {};
}

driver::impl::~impl() {
  zone_reader.reset();
  if (loop.joinable()) {
    asio::post(io, [this] { stopping = true; });
    loop.join();
  }
  if (rejoin_cleanup.joinable()) rejoin_cleanup.join();
  checks.reset();
  reloader.stop();
  page->set({});
  close_calls({errc::closed, "the node has stopped"});
  if (control) control->flush();
  control.reset();
  api.reset();
  api_names.reset();
  names.reset();  // while the home is still locked: the next node there makes a socket of that name
  if (network) {
    network->flush();  // lets go of streams that were just read
    network->stop();
  }
  prober.reset();
  marker.reset();
  disk_thread.reset();
}

// ---- turns --------------------------------------------------------------------------------------------------------

void driver::impl::run() noexcept {
  loop_id = std::this_thread::get_id();
  for (auto idle = read_steady(), woke = idle; !stopping;) {
    try {
      gathering = true;
      if (events.empty() && !more_calls && !std::exchange(due, false) && !wait_busily(idle)) io.run_one();
      woke = read_steady();
      gather_more();
      gathering = false;
      take_inbox();
      if (!stopping) turn();
    } catch (...) {
      abandon_turn();
    }
    const auto waited = woke - idle;
    idle = read_steady();
    if (idle - woke >= long_turn) alone = 0;
    busy.on_turn(waited, idle - woke);
  }
}

/// Under load work comes sooner than a sleeping thread would wake. True when something has come.
bool driver::impl::wait_busily(instant since) {
  if (opt.no_busy_wait || !busy.may_begin(since)) return false;
  ++busy_waits;
  return poll_busily(io, busy, since);
}

/// What else is ready shares the turn. To see that nothing is costs a call to the kernel, as much as a small turn:
/// where it was so the last time it is looked at now and then only. But peers, disk and clock never wait for what the
/// host has asked.
void driver::impl::gather_more() {
  if (!more_calls && alone > 0 && alone++ < turns_alone) return;
  int more = 0;
  while (more < handlers_a_turn && gathered < bytes_a_turn && !stopping && io.poll_one() != 0) ++more;
  alone = more == 0 ? 1 : 0;
}

void driver::impl::turn() {
  const auto now = read_clocks();
  batch.clear();
  batch.swap(events);
  gathered = 0;
  if (fatal) halt_after_exception();
  if (!over) {
    if (!batch.empty() || node->next_wake() <= now.steady) node->step(batch, now, actions);
    perform(actions);
    // Caches have heard by now what they are to forget.
    if (const auto last = node->heard(); last - heard >= contact_step || last < heard)
      contact->set(read_steady() - (heard = last));
  }
  // Those that wait for an answer first, then the peers, whose disks work while this one does.
  control->flush();
  if (new_keys) control->use(std::exchange(new_keys, nullptr));  // who ordered that was answered now
  network->flush();
  if (!disk_work.empty()) disk_thread->submit(std::exchange(disk_work, {}));
  if (!over) arm(now.steady);
  if (const auto found = meter.ended(read_steady() - now.steady, batch, more_calls))
    log(2 * meter.slow().longest < opt.engine.raft.election_timeout_min ? log_level::info : log_level::warn, *found);
}

/// Handles the current exception. The rest of the turn's output is dropped, so the disk and the peers see a crash. This
/// needs no memory. Halting does, so the following turns try it until it succeeds.
void driver::impl::abandon_turn() noexcept {
  page->set({});
  actions.clear();
  disk_work.clear();
  events.clear();
  due = true;
  if (fatal || over) std::this_thread::sleep_for(halt_retry_pause);
  if (!fatal) fatal = {std::current_exception(), node->interrupted_work()};
}

void driver::impl::halt_after_exception() {
  const auto why = over.value_or(engine::halted{engine::node_end::failed, fatal->reason()});
  if (!over) log(log_level::error, why.reason);
  // This response comes first, because halt() invites all remaining callers to use another node.
  if (const auto id = fatal->culprit()) {
    engine::answer last{id, fatal->response(calls.is_write(id)), true};
    guarded("an answer", [&] { answer(last); });
  }
  halt(why);
  fatal.reset();
}

/// Behind all else, and no more of it than a short turn has room for.
void driver::impl::take_inbox() {
  const bool is_running = !over && !fatal;
  more_calls = calls.take(std::max(meter.work(), is_running && node->has_backlog() ? intake_beside_backlog : 0), taken);
  for (; !taken.empty(); taken.pop_front()) {
    auto& i = taken.front().what;
    if (auto* f = std::get_if<std::function<void()>>(&i)) {
      guarded("a posted function", *f);
    } else if (!is_running) {
      continue;  // close_calls() responds.
    } else if (auto* c = std::get_if<engine::call>(&i)) {
      events.emplace_back(std::move(*c));
    } else {
      events.push_back(std::get<engine::cancel_call>(i));
    }
  }
}

/// One timer for the engine. It is not set again for a later time: coming too early costs one look at the clock. A
/// cancelled one may still call, which does no harm for the same reason.
void driver::impl::arm(instant now) {
  const auto next = node->next_wake();
  // What a turn has left until its answers are out follows at once, one time.
  due = next <= now && (!batch.empty() || node->has_backlog());
  if (due || next >= armed) return;
  const auto wait = next <= now ? shortest_wait : std::clamp(next - now, shortest_wait, longest_wait);
  armed = now + wait;
  timer.expires_after(duration_cast<asio::steady_timer::duration>(wait));
  timer.async_wait([this, mine = armed](const std::error_code& ec) {
    if (!ec && armed == mine) armed = never;  // the turn looks at next_wake()
  });
}

net::transport::handlers driver::impl::network_handlers() {
  using engine::stream_id;
  return {
      .datagram =
          [this](const address& from, byte_view b) {
            gathered += event_bytes + b.size();
            events.push_back(engine::datagram_in{from, copy(b)});
          },
      .up =
          [this](std::uint64_t id, const net::transport::arrival& a) {
            if (!a.dialled) checks->on_accepted(a.remote);
            events.push_back(
                engine::stream_up{stream_id(id), a.dialled, a.remote, a.encrypted, a.names, a.channel, a.ambiguous});
          },
      .down =
          [this](std::uint64_t id, bool refused, const std::string& why) {
            events.push_back(engine::stream_down{stream_id(id), refused, why});
          },
      .frame =
          [this](std::uint64_t id, bytes body) {
            gathered += event_bytes + body.size();
            events.push_back(engine::frame_in{stream_id(id), std::move(body)});
          },
      .unreachable = [this](const address& to) { events.push_back(engine::unreachable_in{to}); },
      .dropped = [this](std::uint32_t count) { events.push_back(engine::datagrams_dropped{count}); },
      .stranger = [this](const std::string& who) { log(log_level::warn, who + " [peer_refused]"); },
      .seed_resolved =
          [this](const address& seed, const std::vector<address>& several) {
            events.push_back(engine::seed_resolved{seed, several});
          },
      .frame_refused = [this](const std::string& text) { log(log_level::warn, text); },
      .exception = [this](const std::exception_ptr& e) { log_exception("a peer connection", e); },
  };
}

// ---- what the engine wants ----------------------------------------------------------------------------------------

template <class Task>
void driver::impl::disk(Task&& t) {
  if (disk_thread) {
    disk_work.emplace_back(std::forward<Task>(t));
    return;
  }
  // Without a home nothing is kept, and nothing is found.
  using type = std::decay_t<Task>;
  if constexpr (requires { t.sequence; }) {
    events.push_back(engine::written{t.sequence});
  } else if constexpr (std::is_same_v<type, engine::read>) {
    events.push_back(engine::read_done{t.id, {}, false});
  }
}

void driver::impl::perform(std::vector<engine::action>& todo) {
  const auto act = overloaded{
      [this](engine::send_datagram& a) { network->send_datagram(a.to, a.data); },
      [this](engine::dial& a) { network->dial(a.id.value, a.to); },
      [this](engine::send_frame& a) { network->send(a.id.value, std::move(a.frame), a.bulk); },
      [this](engine::hang_up& a) { network->close(a.id.value); },
      [this](engine::change_key_file& a) { reloader.change_key_file(std::move(a)); },
      [this](engine::probe_disk& a) { prober ? prober->submit(a) : events.push_back(engine::disk_probed{}); },
      [this](engine::accept_invalidations& a) { accept_invalidations(a.accepts); },
      [this](engine::answer& a) { guarded("an answer", [&] { answer(a); }); },
      [this](engine::lease& a) { set_lease(a); },
      [this](engine::phase_changed& a) {
        phase = a;
        api->on_passive(a.now == wire::node_phase::passive || a.now == wire::node_phase::passivating);
        if (a.now != wire::node_phase::forming) settle(false);
        if (a.now == wire::node_phase::active || a.now == wire::node_phase::passive) on_caught_up();
        if (phase_moved) guarded("on_phase", [&] { phase_moved(a); });
      },
      [this](log_line& a) { log(a.level, std::move(a.text)); },
      [this](engine::halted& a) { halt(a); },
      [this](auto& disk_action) { disk(std::move(disk_action)); },
  };
  for (auto& a : todo) {
    std::visit(act, a);
    if (over) break;  // nothing follows
  }
  todo.clear();
}

void driver::impl::answer(engine::answer& a) {
  // What the engine can't know.
  if (auto* services = get_if<wire::services_info>(&a.what); services != nullptr && services->measured) {
    if (disk_thread) services->measured->fsync = disk_thread->sync_latency();
    if (api) services->measured->routes = api->latencies();
  }
  if (auto* s = get_if<wire::status_info>(&a.what)) {
    const auto now = read_clocks();
    s->clocks = {now.steady.time_since_epoch().count(), now.boot.time_since_epoch().count()};
    if (const auto& slow = meter.slow(); slow.turns > 0) {
      s->counters["loop.slow_turns"] = slow.turns;
      s->counters["loop.longest_turn_us"] = static_cast<std::uint64_t>(slow.longest / 1us);
    }
    s->counters["budget.limit_bytes"] = budget->limit;
    s->counters["budget.used_bytes"] = budget->used;
    s->counters["budget.waiting"] = budget->waiting;
    s->counters["budget.delayed"] = budget->delayed;
    s->counters["budget.refused"] = budget->refused;
    if (busy_waits > 0) s->counters["loop.busy_waits"] = busy_waits;
    if (const auto n = calls.refused_messages(); n > 0) s->counters["message.refused"] = n;
    for (auto& who : network->strangers())
      add_condition(*s,
                    wire::make_condition("peer_refused", std::move(who),
                                         "correct the settings of that node, or block the host if it is not yours"));
    for (const auto& c : {network->stats(), control->stats()})
      for (const auto& [name, n] : c.all()) s->counters[std::string(name)] += n;
  }
  if (const auto f = calls.find(a.id, a.last); f && *f) (*f)(std::move(a.what), a.last);
}

// The event goes through the inbox, so that it follows the invalidations that are still queued there.
void driver::impl::accept_invalidations(bool accepts) {
  calls.accept_invalidations(accepts);
  if (!accepts && calls.post([this] { events.emplace_back(engine::invalidations_drained{}); })) wake_loop();
}

void driver::impl::set_lease(const engine::lease& l) {
  page->set(l);
  validity = l;
  if (lease_changed) guarded("on_lease", [&] { lease_changed(l); });
}

void driver::impl::halt(const engine::halted& why) {
  over = why;
  settle(why.how == engine::node_end::moves);
  timer.cancel();
  set_lease({});
  network->flush();
  network->stop(true);
  close_calls({errc::closed, why.reason.empty() ? "the node has stopped" : "the node has stopped: " + why.reason});
  if (const auto notify = std::exchange(has_halted, nullptr)) guarded("on_halted", [&] { notify(why); });
}

void driver::impl::close_calls(const failure& why) {
  if (api) api->on_halted();
  for (const auto& f : calls.close(why))
    if (*f) guarded("an answer", [&] { (*f)(why, true); });
}

// ---- driver -------------------------------------------------------------------------------------------------------

result<std::unique_ptr<driver>> driver::start(driver_options o) {
  try {
    auto i = std::make_unique<impl>(o);
    if (auto ok = i->start(); !ok) return tl::unexpected(ok.error());
    if (i->moves()) {
      i = nullptr;  // it lets go of home and port
      i = std::make_unique<impl>(std::move(o));
      if (auto ok = i->start(); !ok) return tl::unexpected(ok.error());
    }
    return std::unique_ptr<driver>(new driver(std::move(i)));
  } catch (const std::exception& e) {
    return fail(errc::unavailable,
                fmt::format("the node can't start ({}): check the limits on files, threads and memory", e.what()));
  }
}

driver::driver(std::unique_ptr<impl> i) : impl_(std::move(i)) {}
driver::~driver() = default;

engine::call_id driver::submit(wire::request what, on_answer answer, std::optional<std::chrono::milliseconds> timeout) {
  return impl_->submit(std::move(what), std::move(answer), {.timeout = timeout, .own = on_loop_thread()});
}

result<void> driver::tell(wire::request what) {
  on_answer nobody;
  auto added = impl_->calls.add(std::move(what), nobody, {.own = on_loop_thread()});
  if (added.wake) impl_->wake_loop();
  return added.refused ? result<void>(tl::unexpected(std::move(*added.refused))) : result<void>();
}

void driver::cancel(engine::call_id id) {
  if (impl_->calls.cancel(id)) impl_->wake_loop();
}

void driver::end_runner(engine::call_id id) {
  if (impl_->calls.end_runner(id)) impl_->wake_loop();
}

wire::response driver::ask(wire::request what) {
  if (on_loop_thread())
    return failure{errc::in_callback,
                   "a blocking call was made inside one of the node's callbacks: use the async_ form instead"};
  auto promise = std::make_shared<std::promise<wire::response>>();
  auto answer = promise->get_future();
  submit(std::move(what), [promise](const wire::response& r, bool last) {
    if (last) promise->set_value(r);
  });
  return answer.get();
}

void driver::happened(engine::event e) {
  post([i = impl_.get(), e = std::move(e)]() mutable { i->events.push_back(std::move(e)); });
}

void driver::set_conditions(const void* owner, wire::conditions all) {
  post([i = impl_.get(), owner, all = std::move(all)] {
    i->warnings.set(warning_list::source::application, all, owner);
  });
}

void driver::post(std::function<void()> f) {
  if (impl_->calls.post(std::move(f))) impl_->wake_loop();
}

void driver::post_after(std::chrono::milliseconds pause, std::function<void()> f) {
  post([i = impl_.get(), pause, f = std::move(f)]() mutable {
    const auto timer = std::make_shared<asio::steady_timer>(i->io, pause);
    timer->async_wait([i, timer, f = std::move(f)](std::error_code) { i->guarded("a posted function", f); });
  });
}

bool driver::on_loop_thread() const noexcept { return impl_->on_loop_thread(); }
std::shared_ptr<const lease_page> driver::lease() const noexcept { return impl_->page; }
std::shared_ptr<const contact_page> driver::contact() const noexcept { return impl_->contact; }

void driver::on_lease(std::function<void(const engine::lease&)> f) {
  post([i = impl_.get(), f = std::move(f)]() mutable {
    i->lease_changed = std::move(f);
    if (i->validity.epoch && i->lease_changed) i->lease_changed(i->validity);
  });
}

void driver::on_phase(std::function<void(const engine::phase_changed&)> f) {
  post([i = impl_.get(), f = std::move(f)]() mutable {
    i->phase_moved = std::move(f);
    if (i->phase_moved) i->phase_moved(i->phase);
  });
}

void driver::on_halted(std::function<void(const engine::halted&)> f) {
  post([i = impl_.get(), f = std::move(f)]() mutable {
    i->has_halted = std::move(f);
    if (i->over && i->has_halted) std::exchange(i->has_halted, nullptr)(*i->over);
  });
}

address driver::bound() const { return impl_->bound; }
node_id driver::self() const { return impl_->self; }
const driver_options& driver::options() const { return impl_->opt; }
std::filesystem::path driver::control_socket() const { return impl_->control_path; }

}  // namespace coterie::runtime
