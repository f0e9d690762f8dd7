// The driver for the C++ API, which embeds the node. ../rig.py describes its protocol.
#include <algorithm>
#include <atomic>
#include <coterie/coterie.hpp>
#include <deque>
#include <functional>
#include <iostream>
#include <latch>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <string>
#include <syncstream>
#include <vector>

namespace {

using step = std::function<std::size_t(std::size_t number)>;  // Returns the number of correct results.
using number_cache = coterie::cache<std::size_t, std::size_t>;
constexpr std::uint32_t permits = 10;

void reply(std::size_t number) { std::osyncstream(std::cout) << number << std::endl; }

struct scene {
  scene(coterie::node& embedded, std::istream& words) : node(embedded) {
    words >> name >> count >> length >> tally;
    text.assign(length, 'v');
    std::generate_n(std::back_inserter(data), length, std::minstd_rand());
    for (std::size_t i = 0; i < count; ++i) keys.push_back(name + "/" + std::to_string(i));
  }

  const std::string& key(std::size_t number) const { return keys[number * 7919 % count]; }

  void arrived(bool is_correct = true) {
    if (is_correct && ++arrivals % tally == 0) reply(tally);
  }

  step keep(coterie::subscription subscription) {
    subscriptions.push_back(std::move(subscription));
    return {};
  }

  step subscribe_all(const auto& subscribe) {
    for (std::size_t i = 0; i < count; ++i) keep(subscribe());
    return {};
  }

  number_cache full_cache(const std::string& cache_name, std::size_t entries, bool has_tags = false) {
    std::function<coterie::entry_options(const std::size_t&, const std::size_t&)> tags;
    if (has_tags) tags = [](std::size_t k, std::size_t) { return coterie::entry_options{{}, {std::to_string(k)}}; };
    auto cache = node.caches().get<std::size_t, std::size_t>(
        cache_name, [this](std::size_t) { return ++loads; }, {.max_entries = entries}, {}, tags);
    for (std::size_t k = 0; k < entries; ++k) cache.get(k);
    return cache;
  }

  bool is_loaded_by_get(number_cache& cache, std::size_t k) const {
    const auto before = loads;
    return *cache.get(k) > before;
  }

  coterie::node& node;
  std::string name, text, data;
  std::size_t count = 0, length = 0, tally = 0, loads = 0;
  std::vector<std::string> keys;
  std::atomic<std::size_t> arrivals = 0;
  std::vector<coterie::subscription> subscriptions;
};

step get(scene& s) {
  return [&](std::size_t i) { return s.node.kv().get(s.key(i)).value().value.size() == s.length; };
}

step put(scene& s) {
  return [&](std::size_t i) { return s.node.kv().put(s.key(i), s.data) > 0; };
}

step transact(scene& s) {
  return [&](std::size_t) {
    coterie::kv_transaction transaction;
    for (const auto& key : s.keys) transaction.put(key, s.text);
    return s.node.kv().commit(transaction) ? s.count : 0;
  };
}

step list(scene& s) {
  return [&](std::size_t) {
    return std::ranges::count(s.node.kv().list(s.name).entries, s.text, &coterie::kv_entry::value);
  };
}

step watch(scene& s) {
  const auto revision = s.node.kv().put("start", "");
  return s.subscribe_all([&] {
    return s.node.kv().watch_all(s.name, revision, [&s](auto& change) { s.arrived(change.value == s.text); });
  });
}

step append(scene& s) {
  return [&, journal = s.node.open_journal(s.name)](std::size_t) mutable {
    return journal.append(std::vector<coterie::journal_item>(s.count, {.message = s.text})).size();
  };
}

step follow(scene& s) {
  return [&, journal = s.node.open_journal(s.name)](std::size_t) {
    std::latch left(static_cast<std::ptrdiff_t>(s.count));
    const auto following = journal.follow(0, [&](const coterie::journal_page& page) {
      left.count_down(std::ranges::count(page.entries, s.text, &coterie::journal_entry::message));
    });
    left.wait();
    return s.count;
  };
}

step process(scene& s) {
  auto journal = s.node.open_journal(s.name);
  const auto handle = [&s](std::span<const coterie::journal_entry> entries) {
    for (const auto& entry : entries) s.arrived(entry.message == s.text);
    return coterie::processed::all();
  };
  const auto drain = [=]() mutable {
    while (journal.process(100, handle) > 0) continue;
  };
  return s.keep(journal.on_ready(drain, s.node.bound_executor()));
}

step add(scene& s) {
  return [&, queue = s.node.open_queue(s.name)](std::size_t) mutable {
    return queue.add(std::vector<coterie::queue_item>(s.count, {.message = s.text})).size();
  };
}

step add_binary(scene& s) {
  return [&, queue = s.node.open_queue(s.name)](std::size_t) mutable {
    return queue.add(coterie::queue_item{.message = s.data}, coterie::add_options().binary()) > 0;
  };
}

step work(scene& s) {
  const auto handle = [&s](const coterie::queue_entry& entry, const std::stop_token&, const coterie::progress&) {
    s.arrived(entry.message.size() == s.length);
    return coterie::work_result::done();
  };
  return s.keep(s.node.open_queue(s.name).work(handle, static_cast<std::uint32_t>(s.count)));
}

step list_ready(scene& s) {
  return [queue = s.node.open_queue(s.name)](std::size_t) {
    for (std::size_t total = 0, after = 0;;) {
      const auto page = queue.entries({.states = {coterie::entry_state::ready}}, after, 1000);
      total += page.size();
      if (page.size() < 1000) return total;
      after = page.back().id;
    }
  };
}

step lock(scene& s) {
  for (const auto& key : s.keys) s.node.locks().get(key).lock();
  return [&](std::size_t i) {
    auto mutex = s.node.locks().get(s.name + "." + std::to_string(i));
    const std::scoped_lock held(mutex);
    return mutex.fence() > 0;
  };
}

step semaphore(scene& s) {
  return [&, semaphore = s.node.locks().semaphore(s.name, permits)](std::size_t) mutable {
    const auto left = std::make_shared<std::latch>(static_cast<std::ptrdiff_t>(s.count));
    for (std::size_t i = 0; i < s.count; ++i)
      semaphore.async_acquire().start([left](coterie::call_result<coterie::lock_lease> permit) {
        permit.value().release();
        left->count_down();
      });
    left->wait();
    return s.count;
  };
}

step hit(scene& s) {
  auto cache = s.full_cache(s.name, s.count);
  cache.get(0);
  return [&s, cache](std::size_t) mutable { return !s.is_loaded_by_get(cache, 0); };
}

step miss(scene& s) {
  return [&, cache = s.full_cache(s.name, s.count)](std::size_t i) mutable {
    return s.is_loaded_by_get(cache, s.count + i);
  };
}

step invalidate_tag(scene& s) {
  return [&, cache = s.full_cache(s.name, s.count, true)](std::size_t) mutable {
    cache.remove_tagged("0");
    return s.is_loaded_by_get(cache, 0);
  };
}

step invalidate(scene& s) {
  std::vector<number_cache> caches;
  for (const auto& key : s.keys) caches.push_back(s.full_cache(key, 1));
  return [&s, caches](std::size_t) mutable {
    caches[0].invalidate_and_wait(0, std::chrono::minutes(1));
    return s.is_loaded_by_get(caches[0], 0);
  };
}

step listen(scene& s) {
  return s.subscribe_all(
      [&] { return s.node.messages().listen(s.name, [&s](auto& message) { s.arrived(message.body == s.text); }); });
}

step ask(scene& s) {
  s.keep(s.node.messages().answer(s.name, [](const coterie::message& request) { return request.body; }));
  return [&](std::size_t) { return s.node.messages().ask(s.node.name(), s.name, s.text) == s.text; };
}

step run_jobs(scene& s) {
  return s.keep(s.node.jobs().register_runner(s.name, [&s](const coterie::job_run&) {
    s.arrived();
    return coterie::job_result::success();
  }));
}

step list_jobs(scene& s) {
  return [&](std::size_t) { return s.node.jobs().jobs(s.name).size(); };
}

step watch_instances(scene& s) {
  return s.subscribe_all([&] {
    const auto first = std::make_shared<std::latch>(1);
    auto subscription = s.node.instances().watch(s.name, [&s, first](const auto& instances) {
      first->try_wait() ? s.arrived(instances.size() == s.count) : first->count_down();
    });
    first->wait();
    return subscription;
  });
}

}  // namespace

int main(int argc, char** argv) {
#define NAMED(operation) \
  { #operation, operation }
  const std::map<std::string, step (*)(scene&)> operations{
      NAMED(get),    NAMED(put),       NAMED(transact), NAMED(list),       NAMED(watch),          NAMED(append),
      NAMED(follow), NAMED(process),   NAMED(add),      NAMED(add_binary), NAMED(work),           NAMED(list_ready),
      NAMED(lock),   NAMED(semaphore), NAMED(hit),      NAMED(miss),       NAMED(invalidate_tag), NAMED(invalidate),
      NAMED(listen), NAMED(ask),       NAMED(run_jobs), NAMED(list_jobs),  NAMED(watch_instances)};
  if (argc == 1) {
    for (const auto& operation : operations) std::cout << operation.first << '\n';
    return 0;
  }
  auto node = coterie::node::start(coterie::node_settings().read_environment());
  std::deque<scene> scenes;
  step run;
  std::size_t number = 0;
  for (std::string command; std::cin >> command;) {
    std::size_t tally = 0, left = 0;
    if (command == "prepare")
      run = operations.at(argv[1])(scenes.emplace_back(node, std::cin));
    else
      for (std::cin >> left; left > 0; --left) tally += run(number++);
    reply(tally);
  }
}
