// Nodes and handles of coterie.h for its tests.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "contract/hosts.hpp"
#include "coterie/coterie.h"

namespace coterie::test {

template <auto Free>
struct freed_by {
  void operator()(auto* handle) const { Free(handle); }
};
using c_call = std::unique_ptr<coterie_call, freed_by<coterie_call_free>>;
using c_options = std::unique_ptr<coterie_options, freed_by<coterie_options_free>>;
using c_lease = std::unique_ptr<coterie_lease, freed_by<coterie_lease_free>>;
using c_txn = std::unique_ptr<coterie_txn, freed_by<coterie_txn_free>>;
using c_job = std::unique_ptr<coterie_job, freed_by<coterie_job_free>>;
using c_pages = std::unique_ptr<coterie_kv_pages, freed_by<coterie_kv_pages_free>>;
using c_node = std::unique_ptr<coterie_node, freed_by<coterie_node_close>>;

inline c_call succeeds(coterie_call* raw) {
  c_call call(raw);
  const int code = coterie_call_wait(raw);
  INFO(coterie_why());
  REQUIRE(code == COTERIE_OK);
  return call;
}
inline std::uint64_t number_of(coterie_call* raw) { return coterie_call_number(succeeds(raw).get()); }
inline int end_of(coterie_call* raw) { return coterie_call_wait(c_call(raw).get()); }
inline std::string shown(const coterie_item* i) { return std::string(i->name) + "=" + std::string(i->value, i->size); }
inline bool is_told(std::string_view part) {
  return std::string_view(coterie_why()).find(part) != std::string_view::npos;
}

/// A node of the C interface, in a cluster with one of the C++ API.
struct two_languages {
  one_node other;
  log_file log{other.home / "c.log"};
  coterie_node* n = nullptr;
  std::vector<coterie_subscription*> subscriptions;
  mailbox<std::string> heard;

  two_languages() {
    start();
    REQUIRE(number_of(coterie_node_wait_ready(n, 30'000)) == 1);
    REQUIRE(eventually([&] { return hosts::living(other.n); }, 2));
  }
  /// Closes the C node if there is one, and starts it without waiting until it is ready.
  void start() {
    coterie_node_close(n);
    const c_options o(coterie_options_new());
    REQUIRE(coterie_options_text(o.get(), "name", "c") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "bind", "127.0.0.1:0") == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "data", (other.home.path() / "c").c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "seeds", other.n.address().c_str()) == COTERIE_OK);
    REQUIRE(coterie_options_text(o.get(), "tag", "zone=b") == COTERIE_OK);
    REQUIRE(coterie_options_number(o.get(), "gate-delay", 0) == COTERIE_OK);
    for (const auto* timer : {"session-ttl", "call-timeout"})
      REQUIRE(coterie_options_set(o.get(), timer, "60s") == COTERIE_OK);
    const auto write = [](void* file, const char* line) { (*static_cast<log_file*>(file))(line); };
    REQUIRE(coterie_options_on_log(o.get(), write, &log) == COTERIE_OK);
    REQUIRE(coterie_node_start(o.get(), &n) == COTERIE_OK);
  }
  two_languages(const two_languages&) = delete;
  ~two_languages() {
    coterie_node_close(n);
    for (auto* s : subscriptions) coterie_subscription_free(s);
  }
  coterie_subscription** place() { return &subscriptions.emplace_back(); }
  static void hear(void* self, const coterie_item* i) { static_cast<two_languages*>(self)->heard.put(shown(i)); }
  static void hear_gap(void* self, std::uint64_t position) {
    static_cast<two_languages*>(self)->heard.put("gap until " + std::to_string(position));
  }
};

}  // namespace coterie::test
