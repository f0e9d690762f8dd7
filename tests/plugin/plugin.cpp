// A plugin that uses every service of its host's node. It ends each registration as the manual says, and checks that
// the node has destroyed the callbacks by then, because a late destruction would crash only now and then.
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <stop_token>
#include <string>
#include <thread>
#include <tuple>
#include <utility>
#include <vector>

#include <asio/bind_executor.hpp>
#include <asio/io_context.hpp>
#include <coterie/asio.hpp>
#include <coterie/coterie.hpp>

#include "../support/eventually.hpp"
#include "host_objects.hpp"

namespace {

using namespace std::chrono_literals;
using namespace coterie::test;

void require(bool holds, const std::string& problem) {
  if (holds) return;
  std::fprintf(stderr, "failed: %s\n", problem.c_str());
  std::_Exit(EXIT_FAILURE);
}

void wait_for_stop(const std::stop_token& stop) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait(lock, stop, [] { return false; });
}

/// Callbacks and values hold copies of a probe, so that the plugin knows whether they were called and still exist.
class probe {
 public:
  explicit probe(std::string name) : state_(std::make_shared<state>()) { state_->name = std::move(name); }
  void operator()(const auto&...) const { ++state_->calls; }
  bool was_called() const { return state_->calls > 0; }
  void wait_for_calls(int count = 1, std::source_location caller = std::source_location::current()) const {
    eventually([&] { return state_->calls.load(); }, at_least(count), patience, caller);
  }
  void require_no_copies() const { require(state_.use_count() == 1, state_->name + " was not destroyed"); }

 private:
  struct state {
    std::string name;
    std::atomic<int> calls = 0;
  };
  std::shared_ptr<state> state_;
};

class plugin {
 public:
  plugin(coterie::node& node, coterie::node& peer, int generation)
      : node_(node), peer_(peer), generation_(generation) {}

  void use_locks() {
    const probe event("the lock listener");
    auto listener = node_.locks().on_event(event, executor(event));
    auto mutex = node_.locks().get("plugin/lock");
    {
      const std::scoped_lock held(mutex);
      node_.locks().break_lock(mutex.name(), mutex.guard().fence);
      event.wait_for_calls();
    }
    end(listener, event);
    auto timed = node_.locks().get("plugin/timed");
    require(timed.try_lock_for(patience), "the lock is not free");
    timed.unlock();
    require(timed.try_lock_shared_until(std::chrono::steady_clock::now() + patience), "the lock is not free");
    timed.unlock_shared();

    const probe term("the leader callback");
    const probe change("the leader watch");
    auto election = node_.election("plugin/leader");
    auto watch = election.watch(change, executor(change));
    auto candidate = election.campaign([term](const coterie::held_lock&, const std::stop_token& stop) {
      term();
      wait_for_stop(stop);
    });
    end(candidate, term);
    end(watch, change);
  }

  void use_jobs() {
    const probe run("the job runner");
    auto runner = node_.jobs().register_runner(
        "plugin.runner",
        [run](const coterie::job_run& r) {
          run();
          wait_for_stop(r.stop);
          return coterie::job_result::success();
        },
        executor(run));
    node_.jobs().schedule_job("plugin.job." + std::to_string(generation_),
                              {.runner = "plugin.runner", .when = coterie::once{}});
    end(runner, run);
  }

  void use_queue() {
    const probe delivery("the queue handler");
    auto queue = node_.open_queue("plugin.tasks");
    auto worker = queue.work(
        [delivery](const coterie::queue_entry&, const std::stop_token& stop, const coterie::progress&) {
          delivery();
          wait_for_stop(stop);
          return coterie::work_result::done();
        },
        2, executor(delivery));
    std::ignore = node_.kv().commit(coterie::kv_transaction().add_to_queue("plugin.tasks", {.message = "task"}));
    end(worker, delivery);

    const probe typed("the handler that takes a queue_delivery");
    auto deliveries = node_.open_queue("plugin.deliveries");
    worker = deliveries.work([typed](const coterie::queue_delivery&, const std::stop_token&, const coterie::progress&) {
      typed();
      return coterie::work_result::done();
    });
    deliveries.add({.message = "task"});
    end(worker, typed);
  }

  void use_journal() {
    const probe page("the journal follower");
    const probe ready("the journal listener");
    const probe indexed("the index");
    auto journal = node_.open_journal("plugin.changes");
    auto follower = journal.follow(0, page, executor(page));
    auto listener = journal.on_ready(ready, executor(ready));
    {
      const coterie::index_feed feed(journal, {.position = [] { return std::uint64_t{0}; },
                                               .add = indexed,
                                               .rebuild = [indexed](const coterie::index_rebuild&) {}});
      journal.append({"type", "message"});
      indexed.wait_for_calls();
    }
    indexed.require_no_copies();
    end(follower, page);
    end(listener, ready);
    const auto count = [](std::span<const coterie::journal_entry> batch) {
      return std::pair(batch.size(), coterie::processed::partial(batch.back().id));
    };
    require(journal.consumer("counter").process_as(10, count) == 1, "the entry was not processed");
  }

  void use_keys_and_messages() {
    const probe change("the key watch");
    auto watch = node_.kv().watch_all("plugin/", {}, change, executor(change));
    node_.kv().put("plugin/key", "value");
    end(watch, change);

    const probe message("the channel listener");
    auto listener = node_.messages().listen("plugin.news", message);
    eventually([&] {
      peer_.messages().publish("plugin.news", "loaded");  // A message may be lost.
      return message.was_called();
    });
    end(listener, message);

    const probe request("the request handler");
    auto handler = node_.messages().answer(
        "plugin.requests",
        [request](const coterie::message& m) {
          request();
          return m.body;
        },
        executor(request));
    require(node_.messages().ask(node_.name(), "plugin.requests", "echo") == "echo", "the reply is wrong");
    end(handler, request);
  }

  void use_membership() {
    const probe state("the state listener");
    const probe members("the member watch");
    const probe instances("the instance watch");
    auto on_state = node_.on_state(state, executor(state));
    auto on_members = node_.watch_members(members);
    auto on_instances = node_.instances().watch("shop", instances);
    end(on_state, state);
    end(on_members, members);
    end(on_instances, instances);
  }

  void use_caches() {
    struct price {
      int generation;
      probe of;
    };
    const probe load("a cache's callback or value");
    const probe event("the cache listener");
    auto& caches = node_.caches();
    auto prices = caches.get<int, price>(
        "plugin.prices",
        [load, generation = generation_](const int&) {
          load();
          return price{generation, load};
        },
        {.expire_after_write = 1h, .serve_unverified = true, .refresh_after_write = 1ms, .max_weight = 100},
        [load](const int&, const price&) { return std::uint64_t{1}; },
        [load](const int&, const price&) { return coterie::entry_options{.expire_after = 1h}; });
    prices.on_event(event, executor(event)).detach();
    for (int key = 0; key < 200; ++key)
      require(prices.get(key % 20)->generation == generation_, "an earlier plugin loaded a value");
    event.wait_for_calls();
    caches.local<int, price>("plugin.local", [load](const int&) { return price{0, load}; }, {.max_entries = 1}).get(1);
    caches.reference<price>("plugin.reference", [load] { return price{0, load}; }).get();
    caches
        .get<int, std::string>(coterie::by_copy, "plugin.copies", [load](const int&) { return std::string(); },
                               {.max_entries = 1})
        .put(1, "copy");
    for (const auto& name : caches.names())
      if (name.starts_with("plugin.")) require(caches.remove(name), name + " was not removed");
    load.require_no_copies();
    event.require_no_copies();
  }

  /// Each call leaves a value in a cache of the host, which destroys it after the plugin has been unloaded.
  void use_host_caches(host_objects& host) {
    const probe event("the listener of the host's cache");
    const auto ignore = [](const std::string&) {};
    auto listener = host.cache.on_event(event, executor(event));
    host.cache.get(1);
    host.cache.visit(2, ignore);
    host.cache.get_all({3}, [](const std::vector<int>&) { return std::vector<std::string>{"batch"}; });
    host.cache.put(4, "put");
    host.cache.put_if_absent(5, "put");
    host.cache.replace(6, *host.cache.get(6), "replaced");
    node_.caches()
        .get<int, std::string>(
            "host.cache", [event](const int&) { return "unused"; }, host_cache_settings)
        .get(7);
    end(listener, event);
    host.local.get(1);
    host.local.visit(2, ignore);
    host.local.put(3, "put");
    host.reference.visit(ignore);
  }

  void use_configs(host_objects& host) {
    // Only the plugin uses this name, and it relies on the destructor.
    coterie::config<std::vector<int>> own(node_, "plugin.only");
    require(std::cmp_equal(own.get()->size(), generation_ - 1), "the previous plugin's value is lost");
    own.set(std::vector<int>(generation_));
    own.get();

    coterie::config<int> first(node_, "plugin.first"), second(node_, "host.first");
    set_and_close(first, host.open_second());
    set_and_close(second, host.config);
    auto copy = host.config;
    set_and_close(copy, host.config);
  }

  void use_asio() {
    const probe change("the watch on an Asio executor");
    const probe done("the Asio handler");
    {
      asio::io_context io;
      const auto keep_running = asio::make_work_guard(io);
      auto watch = node_.kv().watch("asio/key", {}, change, coterie::on(io.get_executor()));
      node_.kv().async_put("asio/key", "value")(asio::bind_executor(io, done));
      eventually([&] {
        io.poll();
        return change.was_called() && done.was_called();
      });
      end(watch, change);
      require(node_.wait_for_completions(60s), "a completion did not return");
    }
    done.require_no_copies();
  }

  void use_completions() {
    const probe done("a completion handler or task");
    node_.kv().async_get("plugin/key").start(done);
    node_.kv().async_put("plugin/key", "value").start(done).cancel();
    node_.locks().get("plugin/async").async_lock().start(done);
    node_.messages().async_ask_all("plugin.requests", "").start(done, executor(done));
    node_.bound_executor()([done] {
      done();
      std::this_thread::sleep_for(20ms);  // The task is most likely still running when the wait begins.
    });
    done.wait_for_calls(5);
    require(node_.wait_for_completions(60s), "a completion handler did not return");
    done.require_no_copies();
  }

 private:
  void set_and_close(coterie::config<int>& own, coterie::config<int>& of_host) const {
    of_host.get();
    own.set(generation_);
    require(*of_host.get() == generation_ && *own.get() == generation_, "a handle missed a set() on its own node");
    own.close();
  }
  /// Returns an executor that is code of the plugin.
  coterie::executor executor(const probe& of) const {
    return [of, on = node_.bound_executor()](std::function<void()> task) { on(std::move(task)); };
  }
  static void end(coterie::subscription& subscription, const probe& callback,
                  std::source_location caller = std::source_location::current()) {
    callback.wait_for_calls(1, caller);
    subscription = {};
    callback.require_no_copies();
  }

  coterie::node& node_;
  coterie::node& peer_;  // A node does not receive its own messages.
  const int generation_;
};

}  // namespace

extern "C" [[gnu::visibility("default")]] void use_every_service(coterie::node& node, coterie::node& peer,
                                                                 host_objects& host, int generation) {
  plugin p(node, peer, generation);
  p.use_locks();
  p.use_jobs();
  p.use_queue();
  p.use_journal();
  p.use_keys_and_messages();
  p.use_membership();
  p.use_caches();
  p.use_host_caches(host);
  p.use_configs(host);
  p.use_asio();
  p.use_completions();
}
