// The guarantees of invalidations whose node stops or leaves (docs/services/caches.md).
#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <stop_token>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

constexpr int cached_keys = 2'000;

/// Each entry has its key as a tag. The cache keeps its entries if the machine pauses.
cache<int, int> tagged_cache(node& n, const std::string& name) {
  return n.caches().get<int, int>(
      name, [](const int& key) { return key; }, {.max_entries = 2 * cached_keys, .serve_unverified = true}, {},
      [](const int& key, const int&) { return entry_options{.marks = {std::to_string(key)}}; });
}

}  // namespace

TEST_CASE("each invalidation during a stop or leave either takes effect or fails with closed") {
  const bool leaves = GENERATE(false, true);
  CAPTURE(leaves);
  hosts w(2);
  using invalidation = std::function<void(cache<int, int>&, int key)>;
  const std::vector<invalidation> forms{
      [](auto& c, int key) { c.remove(key); },
      [](auto& c, int key) { c.put(key, 0); },
      [](auto& c, int key) { c.remove_tagged(std::to_string(key)); },
      [](auto& c, int key) { c.invalidate_and_wait(key, patience); },
      [&](auto& c, int key) { w[1].caches().invalidate(c.name(), cache_selection::key(std::to_string(key))); },
  };
  std::vector<cache<int, int>> readers;
  std::vector<std::atomic<int>> accepted(forms.size());
  std::vector<std::future<std::error_code>> errors;
  for (std::size_t form = 0; form < forms.size(); ++form) {
    auto& reader = readers.emplace_back(tagged_cache(w[0], std::to_string(form)));
    for (int key = 0; key < cached_keys; ++key) reader.get(key);
  }
  for (std::size_t form = 0; form < forms.size(); ++form)
    errors.push_back(
        std::async(std::launch::async, [&, form, own = tagged_cache(w[1], std::to_string(form))]() mutable {
          return code_of([&] {
            // Without the pause, the node would replace the queued keys with a clear, which would hide a loss.
            for (auto& count = accepted[form];; ++count, std::this_thread::sleep_for(200us)) forms[form](own, count);
          });
        }));
  CHECK(eventually([&] { return std::ranges::all_of(accepted, [](const auto& count) { return count > 0; }); }));
  std::error_code ec;
  leaves ? w[1].leave(patience, ec) : w[1].stop(patience, ec);
  CHECK(!ec);
  w[1].stop();
  for (std::size_t form = 0; form < forms.size(); ++form) {
    CAPTURE(form);
    CHECK(errors[form].get() == errc::closed);
    const auto is_stale = [&](int key) { return key < accepted[form]; };
    CHECK(eventually([&] { return std::ranges::count_if(readers[form].keys(), is_stale); }, 0));
  }
}

TEST_CASE("a queue handler can invalidate while its node waits for it to drain") {
  hosts w(2);
  auto reader = tagged_cache(w[0], "prices"), own = tagged_cache(w[1], "prices");
  for (const int key : {1, 2, 3}) reader.get(key);
  mailbox<bool> started;
  mailbox<std::error_code> outcome;
  auto updates = w[1].open_queue("updates");
  const auto worker = updates.work([&](const queue_entry&, const std::stop_token&, const auto&) {
    started.put(true);
    eventually([&] { return w[1].state() == node_state::stopping; });
    outcome.put(code_of([&] {
      own.remove(1);
      own.invalidate_and_wait(2, patience);
    }));
    return work_result::done();
  });
  updates.add({.type = "price"});
  started.take();
  w[1].stop(patience);
  CHECK(!outcome.take());
  CHECK(reader.keys() == std::vector{3});
}
