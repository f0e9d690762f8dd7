// The feed's thread: reads on, gives entries to the host's functions, and begins anew or again where these or the
// journal say so. Knows of the index only its position.
#include "coterie/index_feed.hpp"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <exception>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <thread>
#include <tuple>
#include <utility>

#include <fmt/format.h>

#include "api/core/node_core.hpp"
#include "services/journals/protocol.hpp"
#include "threads/threads.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;
using std::chrono::steady_clock;

const char* to_string(index_state s) noexcept {
  switch (s) {
    case index_state::rebuilding:
      return "rebuilding";
    case index_state::catching_up:
      return "catching up";
    case index_state::current:
      return "current";
    case index_state::retrying:
      return "retrying";
    case index_state::stopped:
      return "stopped";
  }
  return "unknown";
}

struct index_feed::impl : std::enable_shared_from_this<impl> {
  impl(std::shared_ptr<detail::node_core> n, std::string journal, index_functions f, index_feed_options o)
      : node(std::move(n)), name(std::move(journal)), index(std::move(f)), opt(o) {}

  void begin() {
    thread = std::make_unique<std::thread>(
        runtime::start_thread("coterie-index", [self = shared_from_this()] { self->run(); }));
  }
  void stop() noexcept;
  /// Destroys the callbacks after stop(), because the event loop may keep this object for longer than their code.
  void release_callbacks() noexcept {
    if (node->calls.here() && !is_here()) index = {};
  }
  void want_rebuild() noexcept {
    {
      const std::scoped_lock lock(mutex);
      anew = better = true;
    }
    changed.notify_all();
  }
  bool is_here() const {
    const std::scoped_lock lock(mutex);
    return runs_on == std::this_thread::get_id();
  }
  index_progress progress() const {
    const std::scoped_lock lock(mutex);
    auto now = shown;
    if (now.state == index_state::current && steady_clock::now() >= current_until) now.state = index_state::catching_up;
    return now;
  }
  result<bool> wait_current(ms timeout);

 private:
  struct callback {
    const char* name;
    bool may_take_long = false;
  };
  /// While it exists, the event loop watches the callback.
  class watch_scope {
   public:
    watch_scope(impl& feed, callback c) : feed_(feed) { feed_.enter(c); }
    watch_scope(const watch_scope&) = delete;
    watch_scope& operator=(const watch_scope&) = delete;
    ~watch_scope() { feed_.leave(); }

   private:
    impl& feed_;
  };

  std::string subject() const { return "index feed of journal '" + name + "'"; }
  /// Calls one of the application's callbacks, and reports its exception, unless a stop can have caused it.
  template <class F>
  auto logged(callback c, const F& f) {
    try {
      const watch_scope watched(*this, c);
      const runtime::signal_mask_scope mask(node->host->signals);
      return f();
    } catch (...) {
      runtime::rethrow_thread_exit();
      if (ending.stop_requested() || is_node_stopping()) throw;
      node->host->log_exception(subject(), c.name);
      count_index_failure();
      throw;
    }
  }
  void enter(callback);
  void leave();
  void watch_later();
  void watch();
  /// The caller holds the mutex, which keeps the reports of two threads in order.
  void publish_condition();
  bool is_node_stopping();
  bool has_node_recovered();
  void count_index_failure();
  void clear_index_failures();
  std::uint64_t stored_position() { return logged({"the callback 'position'"}, index.position); }
  void run();
  void go_on();
  void rebuild();
  std::optional<wire::entries> read(std::uint64_t after, bool wait);
  void take(wire::entries);
  void show(index_state s, std::uint64_t behind) {
    {
      const std::scoped_lock lock(mutex);
      shown.state = s;
      shown.position = position.value_or(0);
      shown.behind = behind;
    }
    changed.notify_all();
  }
  void pause_after(const std::string& why);
  void count_missing(std::uint64_t after);
  bool has_all(std::uint64_t upto) const {
    return !anew && shown.state == index_state::current && shown.position >= upto;
  }
  void end(const std::string& why) {
    clear_index_failures();
    {
      const std::scoped_lock lock(mutex);
      shown.state = index_state::stopped;
      runs_on = {};  // A later thread can get the same id.
      if (!why.empty()) shown.error = why;
    }
    changed.notify_all();
  }

  const std::shared_ptr<detail::node_core> node;
  const std::string name;
  index_functions index;
  const index_feed_options opt;

  mutable std::mutex mutex;
  std::condition_variable_any changed;
  std::stop_source ending;
  index_progress shown{.state = index_state::rebuilding};
  // From this time on, progress() reports `current` as `catching_up`. No thread has to act for that.
  steady_clock::time_point current_until = steady_clock::time_point::min();
  std::optional<callback> running;
  steady_clock::time_point running_since;
  bool is_watched = false;           // A call of watch() is scheduled.
  bool is_hung = false;              // The running callback has been reported.
  std::uint64_t index_failures = 0;  // Unlike shown.failures, it omits the reads that the node refused.
  std::thread::id runs_on;
  bool anew = false;    // a rebuild is wanted
  bool better = false;  // a pause is over: the node's state has changed since it refused a read, or the host wants more
  std::unique_ptr<std::thread> thread;

  // Only the feed's thread touches these.
  std::optional<std::uint64_t> position;     // none = to be asked for
  bool emptied = false;                      // by a rebuild: 0 is where to begin, not the lack of an index
  std::uint64_t expired_at_rebuild = 0;      // The journal reports no gap after 0, so later expiries show in this.
  bool replaying = false;                    // See wire::read_journal::replaying.
  bool idle = false;                         // The index had all entries a moment ago.
  bool just_rebuilt = false;                 // The journal has not yet judged the position that a rebuild stored.
  bool had_quorum = true, was_ready = true;  // as of the latest look during the current series of failures
};

namespace {

/// The node is over: nothing more comes.
struct node_has_ended {
  std::string why;
};

constexpr ms count_period{1'000};
constexpr ms max_wait{5'000};   // An index is not current if an entry has waited for this long.
constexpr ms short_batch{100};  // Entries that arrive during a longer batch are not regarded as new afterwards.
constexpr std::chrono::minutes hung_after{2};
constexpr std::uint64_t failures_for_warning = 3;

result<void> check_feed(const index_functions& f, const index_feed_options& o) {
  if (!f.position || !f.add || !f.rebuild)
    return fail(errc::bad_argument, "an index feed needs three callbacks: set 'position', 'add' and 'rebuild'");
  if (o.batch < 1 || o.batch > 10'000) return fail(errc::bad_argument, "the batch size must be 1 to 10000 entries");
  if (o.first_pause < ms(1) || o.longest_pause < o.first_pause)
    return fail(errc::bad_argument,
                "first_pause must be at least 1 ms, and longest_pause must not be shorter than first_pause");
  return {};
}

}  // namespace

void index_feed::impl::run() {
  const runtime::callback_scope scope(this);
  {
    const std::scoped_lock lock(mutex);
    runs_on = std::this_thread::get_id();
  }
  while (!ending.stop_requested()) {
    std::string why;
    try {
      go_on();
      continue;
    } catch (const node_has_ended& over) {
      return end(over.why);
    } catch (const std::exception& e) {
      why = e.what();
    } catch (...) {
      if (!std::current_exception()) {  // pthread_exit() is unwinding the thread, which must not be interrupted.
        end("the feed's thread exited inside a callback");
        throw;
      }
      why = runtime::describe_thrown_object() + " was thrown";
    }
    if (node->life.over()) return end("the node has stopped");
    pause_after(why);
  }
  end({});
}

void index_feed::impl::go_on() {
  if (!position) {
    if (node->life.over()) throw node_has_ended{detail::node_closed(true).message};
    position = stored_position();
    idle = false;
    if (*position == 0) replaying = emptied;  // Otherwise, a replay continues after an error.
    if (ending.stop_requested()) return;      // by that function, maybe: the index may be gone
  }
  bool wanted = false;
  {
    const std::scoped_lock lock(mutex);
    wanted = anew;
  }
  if (wanted || (*position == 0 && !emptied)) return rebuild();
  auto found = read(*position, idle);
  if (!found) return;  // something else is to be done
  const bool has_gap = found->gap || (*position == 0 && found->trimmed > expired_at_rebuild);
  const bool is_first_read = std::exchange(just_rebuilt, false);
  if (!has_gap) return take(std::move(*found));
  if (!is_first_read) return rebuild();
  const std::string why =
      "the rebuilt index already has a gap: store the position that rebuild receives, or copy a current index, "
      "and keep the retention longer than a rebuild";
  node->host->error_log(subject())(why);
  count_index_failure();
  throw std::runtime_error(why);
}

bool index_feed::impl::is_node_stopping() {
  // The turn that begins a stop can refuse calls before it publishes the state, so this waits for a later turn.
  std::ignore = node->calls.ask(wire::read_journal{name, wire::from_now});
  const auto state = node->life.state();
  return node->life.over() || state == node_state::stopping || state == node_state::leaving;
}

/// Returns true if the node has regained a quorum or become ready since the previous call.
bool index_feed::impl::has_node_recovered() {
  const auto status = node->calls.ask(wire::get_brief_status{});
  if (!status) return false;
  const bool has_recovered = (status->quorum && !had_quorum) || (status->ready && !was_ready);
  had_quorum = status->quorum;
  was_ready = status->ready;
  return has_recovered;
}

void index_feed::impl::enter(callback c) {
  const std::scoped_lock lock(mutex);
  if (!is_watched) watch_later();
  running = c;
  running_since = steady_clock::now();
}

void index_feed::impl::leave() {
  const std::scoped_lock lock(mutex);
  running.reset();
  if (std::exchange(is_hung, false)) publish_condition();
}

void index_feed::impl::watch_later() {
  node->calls.post_after(count_period, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->watch();
  });
  is_watched = true;
}

/// Runs on the event loop, once a second for as long as it finds a callback running.
void index_feed::impl::watch() {
  std::unique_lock lock(mutex);
  is_watched = false;
  if (!running) return;
  watch_later();
  const auto elapsed = steady_clock::now() - running_since;
  if (elapsed >= hung_after && !running->may_take_long && !std::exchange(is_hung, true)) publish_condition();
  const auto after = shown.position;
  lock.unlock();
  if (elapsed >= short_batch) count_missing(after);
}

void index_feed::impl::publish_condition() {
  wire::conditions all;
  if (is_hung)
    all.push_back(
        wire::make_condition("index_failing",
                             fmt::format("the {} has waited more than {} minutes for {}, so its index is out of date",
                                         subject(), hung_after.count(), running->name),
                             "find out what blocks the callback, or restart the application"));
  else if (index_failures >= failures_for_warning)
    all.push_back(wire::make_condition("index_failing",
                                       "the " + subject() + " keeps failing, so its index is out of date",
                                       "see the error in the application's log"));
  node->calls.set_conditions(this, std::move(all));
}

void index_feed::impl::count_index_failure() {
  const std::scoped_lock lock(mutex);
  if (++index_failures == failures_for_warning) publish_condition();
}

void index_feed::impl::clear_index_failures() {
  const std::scoped_lock lock(mutex);
  if (std::exchange(index_failures, 0) >= failures_for_warning) publish_condition();
}

// A read without a backlog proves that all later entries arrived after it, which bounds the time that they have waited.
void index_feed::impl::take(wire::entries found) {
  const auto read_at = steady_clock::now();
  if (!found.list.empty()) {
    std::vector<journal_entry> batch;
    batch.reserve(found.list.size());
    for (auto& e : found.list) batch.push_back({e.id, name, e.created, std::move(e.type), std::move(e.message)});
    {
      const std::scoped_lock lock(mutex);
      if (idle) current_until = read_at - short_batch + max_wait;
      if (shown.state != index_state::retrying) shown.state = index_state::current;
      shown.position = *position;
      shown.behind = batch.size() + found.behind;
    }
    logged({"the callback 'add'"}, [&] { index.add(batch); });
    emptied = false;
  }
  position = found.next;
  replaying = found.replaying;
  idle = found.behind == 0 && steady_clock::now() - read_at < short_batch;
  had_quorum = was_ready = true;
  clear_index_failures();
  {
    const std::scoped_lock lock(mutex);
    if (found.behind == 0) current_until = idle ? steady_clock::time_point::max() : read_at + max_wait;
    shown.failures = 0;
    shown.error.clear();
  }
  show(index_state::current, found.behind);
}

void index_feed::impl::rebuild() {
  // What this node knows of the journal now was in the host's own data before; what comes later is added.
  const auto now = read(wire::from_now, false);
  if (!now) return;
  position = 0;
  replaying = false;
  show(index_state::rebuilding, 0);
  {
    const std::scoped_lock lock(mutex);
    anew = false;
    current_until = steady_clock::time_point::min();
    shown.done = shown.total = 0;
  }
  count_missing(0);
  const auto told = [this](std::uint64_t done, std::uint64_t total) {
    const std::scoped_lock lock(mutex);
    shown.done = done;
    shown.total = total;
  };
  try {
    logged({.name = "the callback 'rebuild'", .may_take_long = true}, [&] {
      index.rebuild({now->next, ending.get_token(), told});
    });
    if (ending.stop_requested()) return;
  } catch (...) {
    const std::scoped_lock lock(mutex);
    anew = true;  // half an index is none
    throw;
  }
  position = stored_position();
  emptied = *position == 0;
  expired_at_rebuild = now->trimmed;
  replaying = emptied && now->next > 0;  // Any other position, such as that of a copy, has to be validated.
  just_rebuilt = true;
  idle = false;
}

/// `wait`: until there are some. Nothing: the feed ends, or is to rebuild instead of waiting.
std::optional<wire::entries> index_feed::impl::read(std::uint64_t after, bool wait) {
  struct reply {
    std::optional<wire::response> what{};
  };
  const auto answer = std::make_shared<reply>();
  const auto on_answer = [self = shared_from_this(), answer](const wire::response& r, bool) {
    const auto* f = get_if<failure>(&r);
    if (f != nullptr && f->code == errc::unavailable)
      self->node->life.at_next_state([self] {
        {
          const std::scoped_lock lock(self->mutex);
          self->better = true;
        }
        self->changed.notify_all();
      });
    {
      const std::scoped_lock lock(self->mutex);
      answer->what = r;
    }
    self->changed.notify_all();
  };
  {
    const std::scoped_lock lock(mutex);
    better = false;
  }
  const auto call = node->calls.submit(wire::read_journal{.journal = name,
                                                          .after = after,
                                                          .max = static_cast<std::uint32_t>(opt.batch),
                                                          .wait = wait,
                                                          .for_index = true,
                                                          .replaying = replaying && after != wire::from_now},
                                       on_answer);
  std::unique_lock lock(mutex);
  changed.wait(lock, ending.get_token(), [&] { return answer->what || (wait && anew); });
  if (!answer->what) {
    lock.unlock();
    node->calls.cancel(call);
    return std::nullopt;
  }
  if (auto* f = get_if<failure>(&*answer->what)) {
    if (f->code == errc::closed) throw node_has_ended{f->message};
    runtime::raise(*f);
  }
  return get<wire::entries>(std::move(*answer->what));
}

void index_feed::impl::pause_after(const std::string& why) {
  position.reset();
  std::unique_lock lock(mutex);
  const auto doublings = std::min<std::uint64_t>(shown.failures++, 30);
  shown.state = index_state::retrying;
  shown.error = why;
  current_until = steady_clock::time_point::min();
  const auto factor = std::int64_t{1} << doublings;
  const auto pause =
      saturated(opt.first_pause > opt.longest_pause / factor ? opt.longest_pause : opt.first_pause * factor);
  const auto until = steady_clock::now() + pause;
  changed.notify_all();
  for (auto now = until - pause; now < until && !better && !ending.stop_requested(); now = steady_clock::now()) {
    const auto after = shown.position;
    lock.unlock();
    count_missing(after);
    const bool has_recovered = has_node_recovered();
    lock.lock();
    if (has_recovered) break;
    changed.wait_until(lock, ending.get_token(), std::min(until, now + count_period), [&] { return better; });
  }
  better = false;
}

/// While nothing gets into the index. Does not wait for the answer.
void index_feed::impl::count_missing(std::uint64_t after) {
  node->calls.submit(wire::read_journal{name, after, 1},
                     [self = shared_from_this(), after](const wire::response& r, bool) {
                       const auto* found = get_if<wire::entries>(&r);
                       if (found == nullptr) return;
                       const std::scoped_lock lock(self->mutex);
                       if (self->shown.position == after) self->shown.behind = found->list.size() + found->behind;
                     });
}

result<bool> index_feed::impl::wait_current(ms timeout) {
  if (is_here())
    return fail(errc::in_callback,
                "waiting for an index feed in one of its own callbacks would deadlock: wait on another thread");
  const auto until = steady_clock::now() + detail::bounded(timeout);
  if (const auto seen = node->calls.ask(wire::wait_visible{}, timeout); !seen) {
    if (seen.error().code == errc::timeout || seen.error().code == errc::indeterminate) return false;
    return tl::unexpected(seen.error());
  }
  const auto now = node->calls.ask(wire::read_journal{name, wire::from_now});
  if (!now) return tl::unexpected(now.error());
  std::unique_lock lock(mutex);
  const auto over = [&] { return shown.state == index_state::stopped; };
  if (!changed.wait_until(lock, until, [&] { return over() || has_all(now->next); })) return false;
  if (!over()) return true;
  return fail(errc::closed, "the index is no longer updated: the feed or its node has stopped");
}

void index_feed::impl::stop() noexcept {
  if (!node->calls.here()) return void(thread.release());  // a child has no such thread
  ending.request_stop();
  const std::unique_ptr<std::thread> mine = [&] {
    const std::scoped_lock lock(mutex);
    return std::move(thread);
  }();
  const bool inside = is_here();
  if (mine) return inside ? mine->detach() : mine->join();
  if (inside) return;
  std::unique_lock lock(mutex);
  changed.wait(lock, [&] { return shown.state == index_state::stopped; });
}

// ---- the handle ----------------------------------------------------------------------------------------------------

index_feed::index_feed(const journal& j, index_functions f, index_feed_options o) {
  or_throw(check_feed(f, o));
  impl_ = std::make_shared<impl>(j.core_, j.name_, std::move(f), o);
  impl_->begin();
}
index_feed::index_feed(const journal& j, index_functions f, index_feed_options o, std::error_code& ec) {
  or_code(check_feed(f, o), ec);
  if (ec) return;
  impl_ = std::make_shared<impl>(j.core_, j.name_, std::move(f), o);
  impl_->begin();
}
index_feed::index_feed(index_feed&&) noexcept = default;
index_feed& index_feed::operator=(index_feed&& other) noexcept {
  const index_feed old(std::move(*this));
  impl_ = std::move(other.impl_);
  return *this;
}
index_feed::~index_feed() {
  stop();
  if (impl_) impl_->release_callbacks();
}

void index_feed::stop() noexcept {
  if (impl_) impl_->stop();
}
void index_feed::rebuild() noexcept {
  if (impl_) impl_->want_rebuild();
}
index_progress index_feed::progress() const {
  return impl_ ? impl_->progress() : index_progress{.state = index_state::stopped};
}
bool index_feed::wait_current(ms timeout) {
  return impl_ ? or_throw(impl_->wait_current(timeout)) : or_throw(result<bool>(false));
}
bool index_feed::wait_current(ms timeout, std::error_code& ec) {
  return impl_ ? or_code(impl_->wait_current(timeout), ec) : or_code(result<bool>(false), ec);
}

}  // namespace coterie
