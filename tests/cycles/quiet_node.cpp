#include "cycles/quiet_node.hpp"

#include <algorithm>
#include <type_traits>

#include "base/overloaded.hpp"
#include "catch.hpp"
#include "cycles/meters.hpp"
#include "cycles/steady_disk.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::test {
namespace {

template <class T>
T must(result<T> r) {
  if (!r) FAIL(r.error().message);
  if constexpr (!std::is_void_v<T>) return std::move(*r);
}

/// Calls the store, and waits for the flushes and compactions that this causes.
template <class Call>
auto in_store(Call call) {
  const store_allocations scope;
  auto outcome = call();
  finish_background_jobs();
  return must(std::move(outcome));
}

void require_success(std::string_view type, const wire::response& r) {
  if (const auto* error = get_if<failure>(&r)) FAIL(type << " failed: " << error->message);
  if (holds_alternative<wire::client_gone>(r)) FAIL(type << " failed: its session has ended");
}

}  // namespace

quiet_node::quiet_node(const std::filesystem::path& directory, const options& o, wall_time now)
    : started_(now), store_(in_store([&] { return store::open(directory, o.store); })) {
  const auto image = in_store([&] { return store_->load(engine::state_memory_begin(), engine::state_memory_end()); });
  auto recovered = must(engine::recover(image, 1, 1, false));
  write({.sync = true, .what = std::move(recovered.first_write)});
  auto alone = o.engine;
  alone.name = name;
  alone.advertise = {"10.0.0.1", 7400};
  alone.bootstrap_single = true;
  alone.genesis.listen = 0s;
  engine_.emplace(alone, std::move(recovered.state), clocks(), 1);
  handle(engine::keys_in{{"key"}});
  for (const auto deadline = steady_ + 30s; engine_->look().validity.steady <= steady_; wake_by(deadline))
    if (steady_ == deadline) FAIL("the node did not become active");
  rest();
}

engine::call_id quiet_node::start(wire::request r, const machine::client_header& client) {
  const auto id = ++last_call_;
  const auto type = r.type().name;
  sent.insert(type);
  calls_.emplace(id, open_call{type});
  r.client = client;
  handle(engine::call{id, std::move(r)});
  return id;
}

wire::response quiet_node::next(engine::call_id id, bool (*is_wanted)(const wire::response&)) {
  auto& call = calls_.at(id);
  for (const auto deadline = steady_ + 30s;; wake_by(deadline)) {
    while (!call.responses.empty()) {
      auto response = std::move(call.responses.front());
      call.responses.erase(call.responses.begin());
      if (is_wanted(response)) return response;
      require_success(call.type, response);
    }
    if (call.has_ended || steady_ == deadline) FAIL(call.type << " did not get the expected response");
  }
}

void quiet_node::close(engine::call_id id) {
  const auto call = std::move(calls_.extract(id).mapped());
  for (const auto& response : call.responses) require_success(call.type, response);
  if (!call.has_ended) handle(engine::cancel_call{id});
}

void quiet_node::run(duration d) {
  for (const auto end = steady_ + d; steady_ < end;) wake_by(end, 250ms);
  in_store([&] { return store_->free_erased(); });
}

std::size_t quiet_node::read_all_rows() {
  std::size_t rows = 0;
  for (const auto space : {disk::space::meta, disk::space::local, disk::space::state})
    rows += read({space, {}, {}, SIZE_MAX, SIZE_MAX}).items.size();
  return rows;
}

times quiet_node::clocks() const {
  const auto uptime = steady_.time_since_epoch();
  return {steady_, boot_instant(uptime), started_ + std::chrono::floor<std::chrono::milliseconds>(uptime - 1h)};
}

void quiet_node::wake_by(instant latest, duration shortest_sleep) {
  steady_ = std::min(std::max(engine_->next_wake(), steady_ + shortest_sleep), latest);
  handle(engine::wake{});
}

void quiet_node::handle(engine::event first) {
  events_.push_back(std::move(first));
  while (!events_.empty()) {
    auto events = std::exchange(events_, {});
    std::vector<engine::action> actions;
    engine_->step(events, clocks(), actions);
    for (auto& action : actions) perform(action);
    if (engine_->has_backlog()) events_.emplace_back(engine::wake{});
  }
}

// This stands in for runtime::store_thread, whose batches depend on the timing of its threads.
void quiet_node::write(const engine::write& w) {
  const disk::batch* batch[] = {&w.what};
  if (w.derived) return in_store([&] { return store_->write_derived(batch); });
  for (const auto& op : w.what) logged_bytes_ += op.key.size() + op.value.size();
  in_store([&] { return store_->write(batch, w.sync); });
  in_store([&] { return store_->write_derived({}); });
}

store::page quiet_node::read(const store::query& q) {
  return in_store([&] { return store_->range(q); });
}

void quiet_node::perform(engine::action& action) {
  std::visit(overloaded{
                 [&](engine::write& x) {
                   write(x);
                   events_.emplace_back(engine::written{x.sequence});
                 },
                 [&](engine::read& x) {
                   auto page = read({x.in, x.from, x.to, x.max_items, x.max_bytes, x.reverse, x.view});
                   events_.emplace_back(engine::read_done{x.id, std::move(page.items), page.more});
                 },
                 [&](engine::open_view& x) { in_store([&] { return store_->open_view(x.view); }); },
                 [&](engine::close_view& x) { in_store([&] { return store_->close_view(x.view); }); },
                 [&](engine::probe_disk&) { events_.emplace_back(engine::disk_probed{}); },
                 [&](engine::change_key_file& x) {
                   events_.emplace_back(engine::key_file_changed{x.id, wire::key_outcome::done, ""});
                 },
                 [&](engine::answer& x) {
                   const auto call = calls_.find(x.id);
                   if (call == calls_.end() || holds_alternative<wire::lock_renewed>(x.what)) return;
                   call->second.responses.push_back(std::move(x.what));
                   call->second.has_ended = x.last;
                 },
                 [](engine::halted& x) { FAIL("the node stopped: " << x.reason); },
                 [](auto&) {},
             },
             action);
}

}  // namespace coterie::test
