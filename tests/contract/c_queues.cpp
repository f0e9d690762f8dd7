// The options and deliveries of queues through coterie.h.
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "contract/c_nodes.hpp"

using namespace coterie::test;

namespace {

using option_numbers = std::map<std::string, std::uint64_t>;

int set_options(coterie_node* n, const option_numbers& options) {
  std::vector<coterie_item> items;
  for (const auto& [name, number] : options) items.push_back({name.c_str(), nullptr, 0, number, 0});
  return end_of(coterie_queue_set_options(n, "mail", items.data(), items.size()));
}

option_numbers get_options(coterie_node* n) {
  const auto call = succeeds(coterie_queue_get_options(n, "mail"));
  option_numbers all;
  for (std::size_t i = 0; const auto* item = coterie_call_item(call.get(), i); ++i) all[item->name] = item->number;
  return all;
}

}  // namespace

TEST_CASE("C changes only the options of a queue that it names") {
  two_languages w;
  CHECK(get_options(w.n).at("attempts") == 10);
  option_numbers all{{"attempts", 1}, {"backoff", 2},     {"max_backoff", 3}, {"dedup_window", 4},
                     {"warn_age", 5}, {"max_entries", 6}, {"max_bytes", 7},   {"warn_length", 8}};
  REQUIRE(set_options(w.n, all) == COTERIE_OK);
  CHECK(w.other.n.open_queue("mail").details().options == coterie::queue_options{1, 2ms, 3ms, 4ms, 5ms, 6, 7, 8});
  REQUIRE(set_options(w.n, {{"backoff", 0}}) == COTERIE_OK);
  all["backoff"] = 0;
  CHECK(get_options(w.n) == all);

  CHECK((set_options(w.n, {{"attempts", 2}, {"pause", 1}}) == COTERIE_BAD_ARGUMENT && is_told("no option 'pause'")));
  CHECK((set_options(w.n, {{"attempts", 4'294'967'298}}) == COTERIE_BAD_ARGUMENT && is_told("cannot be 4294967298")));
  CHECK(set_options(w.n, {{"backoff", UINT64_MAX}}) == COTERIE_BAD_ARGUMENT);
  CHECK(set_options(w.n, {{"max_entries", 0}}) == COTERIE_BAD_ARGUMENT);
  CHECK(end_of(coterie_queue_set_options(w.n, "mail", nullptr, 1)) == COTERIE_BAD_ARGUMENT);
  CHECK(set_options(w.n, {{"backoff", 7'200'000}, {"max_backoff", 3'600'000}}) == COTERIE_BAD_ARGUMENT);
  CHECK(get_options(w.n) == all);

  REQUIRE(set_options(w.n, {{"backoff", 9}}) == COTERIE_OK);
  CHECK(get_options(w.n).at("max_backoff") == 9);
}

TEST_CASE("a C handler receives the attempt and the other details of a delivery") {
  two_languages w;
  REQUIRE(set_options(w.n, {{"attempts", 2}, {"backoff", 1}}) == COTERIE_OK);
  const auto send = [](void* self, const coterie_delivery* d, const coterie_stop*, char* why) {
    auto& x = *static_cast<two_languages*>(self);
    x.heard.put(std::to_string(d->attempt) + d->error + " " + d->type + std::string(d->message, d->size) + d->key +
                d->group);
    if (d->attempt == 1) {
      std::string_view("busy").copy(why, 4);
      return static_cast<int>(COTERIE_RETRY);
    }
    const c_txn t(coterie_txn_new());
    coterie_txn_complete(t.get(), d->queue, d->id, d->fence, nullptr, 0);
    x.heard.put(coterie_code_name(end_of(coterie_kv_commit(x.n, t.get()))));
    x.heard.put(std::to_string(d->created));
    return static_cast<int>(COTERIE_DONE);
  };
  const auto id = number_of(coterie_queue_add(w.n, "mail", "t", "m", 1, "k", "g", 0));
  const auto created = w.other.n.open_queue("mail").entry(id).value().created;
  REQUIRE(coterie_queue_work_deliveries(w.n, "mail", 1, send, &w, w.place()) == COTERIE_OK);
  CHECK(w.heard.take() == "1 tmkg");
  CHECK(w.heard.take() == "2busy tmkg");
  CHECK(w.heard.take() == "ok");
  CHECK(w.heard.take() == std::to_string(created.time_since_epoch().count()));
}
