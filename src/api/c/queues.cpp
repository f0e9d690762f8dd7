// Queues, their workers and their options, for coterie.h.
#include <algorithm>
#include <array>
#include <functional>
#include <span>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"
#include "api/queue_types.hpp"

namespace coterie::c {
namespace {

struct named_queue_option {
  std::string_view name;
  std::variant<std::uint32_t queue_options::*, std::uint64_t queue_options::*, ms queue_options::*> member;
};
constexpr std::array<named_queue_option, 8> named_queue_options{{
    {"attempts", &queue_options::attempts},
    {"backoff", &queue_options::pause},
    {"max_backoff", &queue_options::longest_pause},
    {"dedup_window", &queue_options::key_window},
    {"max_entries", &queue_options::most_entries},
    {"max_bytes", &queue_options::most_bytes},
    {"warn_length", &queue_options::warn_length},
    {"warn_age", &queue_options::warn_age},
}};

std::uint64_t option_number(std::uint64_t value) { return value; }
std::uint64_t option_number(ms value) { return static_cast<std::uint64_t>(value.count()); }

/// Sets the option that the item names, and returns its description.
const named_queue_option& set_queue_option(queue_options& options, const coterie_item& item) {
  const auto name = text_of(item.name);
  const auto* const option = std::ranges::find(named_queue_options, name, &named_queue_option::name);
  if (option == named_queue_options.end())
    runtime::raise({errc::bad_argument, fmt::format("a queue has no option '{}': see docs/reference/queues.md", name)});
  const auto set = [&]<class T>(T queue_options::*member) {
    options.*member = static_cast<T>(item.number);
    if (option_number(options.*member) != item.number)
      runtime::raise({errc::bad_argument,
                      fmt::format("the queue option '{}' cannot be {}: use a smaller number", name, item.number)});
  };
  std::visit(set, option->member);
  return *option;
}

/// Validates the items, and returns a function that applies them and cannot fail.
std::function<void(queue_options&)> change_of_options(std::span<const coterie_item> items) {
  queue_options given;
  std::vector<named_queue_option> named;
  for (const auto& item : items) named.push_back(set_queue_option(given, item));
  const bool sets_max_backoff = std::ranges::count(named, "max_backoff", &named_queue_option::name) > 0;
  return [given, named, sets_max_backoff](queue_options& options) {
    for (const auto& option : named) std::visit([&](auto member) { options.*member = given.*member; }, option.member);
    if (!sets_max_backoff) options.longest_pause = std::max(options.longest_pause, options.pause);
  };
}

gift gift_of_options(const queue_details& details) {
  gift g;
  for (const auto& option : named_queue_options) {
    const auto number = std::visit([&](auto member) { return option_number(details.options.*member); }, option.member);
    g.rows.push_back({.name = std::string(option.name), .number = number});
  }
  return g;
}

coterie_item entry_item_of(const queue_delivery& d) {
  return {d.type.c_str(), d.message.c_str(), d.message.size(), d.id, d.fence};
}

coterie_delivery delivery_view_of(const queue_delivery& d) {
  return {.queue = d.queue_name.c_str(),
          .id = d.id,
          .fence = d.fence,
          .attempt = d.attempt,
          .created = d.created.time_since_epoch().count(),
          .type = d.type.c_str(),
          .message = d.message.c_str(),
          .size = d.message.size(),
          .key = d.key.c_str(),
          .group = d.group.c_str(),
          .error = d.error.c_str()};
}

template <class View>
int start_c_worker(coterie_node* n, const char* name, std::uint32_t concurrency, View (*view_of)(const queue_delivery&),
                   int (*f)(void*, const View*, const coterie_stop*, char*), void* user, coterie_subscription** to) {
  const auto handler = [view_of, f, user, n](const queue_delivery& d, std::stop_token token, const progress&) {
    const running_callback here(n);
    const auto view = view_of(d);
    const coterie_stop stop{std::move(token)};
    std::array<char, 1'001> why{};
    const int how = f(user, &view, &stop, why.data());
    if (how == COTERIE_DONE) return work_result::done();
    return how == COTERIE_REJECT ? work_result::reject(why.data()) : work_result::retry(why.data());
  };
  return subscribe(n, f != nullptr, to,
                   [&](node& x, const auto&) { return x.open_queue(text_of(name)).work(handler, concurrency); });
}

}  // namespace
}  // namespace coterie::c

coterie_call* coterie_queue_add(coterie_node* n, const char* queue, const char* type, const char* message,
                                std::size_t size, const char* key, const char* group, std::int64_t delay) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    return x.open_queue(c::text_of(queue)).async_add(c::queue_item_of(type, message, size, key, group, delay));
  });
}

int coterie_queue_work(coterie_node* n, const char* queue, std::uint32_t concurrency,
                       int (*f)(void*, const coterie_item*, const coterie_stop*, char*), void* user,
                       coterie_subscription** to) {
  return coterie::c::start_c_worker(n, queue, concurrency, coterie::c::entry_item_of, f, user, to);
}

int coterie_queue_work_deliveries(coterie_node* n, const char* queue, std::uint32_t concurrency,
                                  int (*f)(void*, const coterie_delivery*, const coterie_stop*, char*), void* user,
                                  coterie_subscription** to) {
  return coterie::c::start_c_worker(n, queue, concurrency, coterie::c::delivery_view_of, f, user, to);
}

coterie_call* coterie_queue_set_options(coterie_node* n, const char* queue, const coterie_item* options,
                                        std::size_t count) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    c::need(options != nullptr || count == 0, "the array of options");
    return detail::change_queue_options(x.open_queue(c::text_of(queue)), c::change_of_options({options, count}));
  });
}

coterie_call* coterie_queue_get_options(coterie_node* n, const char* queue) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.open_queue(c::text_of(queue)).async_details(); }, c::gift_of_options);
}
