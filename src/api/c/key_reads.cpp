// Reads and listings of keys, for coterie.h.
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"

struct coterie_kv_pages {
  std::shared_ptr<coterie_node> node;
  coterie::kv_pages is;
  std::mutex mutex{};
  std::weak_ptr<coterie_call> latest{};  ///< A listing supports only one call at a time.
};

namespace coterie::c {
namespace {

constexpr std::size_t max_keys_per_page = 1'000;

gift gift_of_key(std::optional<kv_entry> e) {
  gift g;
  if (e) g.rows.push_back({std::move(e->key), std::move(e->value), e->revision});
  return g;
}

gift gift_of_keys(kv_list list) {
  gift g{list.revision};
  g.rows.reserve(list.entries.size());
  for (auto& e : list.entries) g.rows.push_back({std::move(e.key), std::move(e.value), e.revision});
  return g;
}

template <class T, gift (*Convert)(T)>
gift gift_with_age(stale<T> read) {
  auto g = Convert(std::move(read.value));
  g.age = read.age;
  return g;
}

std::optional<any_duration> allowed_age(std::int64_t max_age) {
  return max_age < 0 ? std::nullopt : std::optional<any_duration>(ms(max_age));
}

bool is_in_progress(const std::shared_ptr<coterie_call>& call) {
  if (!call) return false;
  const std::scoped_lock lock(call->mutex);
  return !call->code;
}

}  // namespace
}  // namespace coterie::c

coterie_call* coterie_kv_get(coterie_node* n, const char* key) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_get(c::text_of(key)); }, c::gift_of_key);
}

coterie_call* coterie_kv_list(coterie_node* n, const char* prefix) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_list(c::text_of(prefix)); }, c::gift_of_keys);
}

coterie_call* coterie_kv_stale_get(coterie_node* n, const char* key, std::int64_t max_age) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_stale_get(c::text_of(key), c::allowed_age(max_age)); },
      c::gift_with_age<std::optional<kv_entry>, c::gift_of_key>);
}

coterie_call* coterie_kv_stale_list(coterie_node* n, const char* prefix, std::int64_t max_age) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_stale_list(c::text_of(prefix), c::allowed_age(max_age)); },
      c::gift_with_age<kv_list, c::gift_of_keys>);
}

int coterie_kv_pages_new(coterie_node* n, const char* prefix, std::size_t size, coterie_kv_pages** to) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(to != nullptr, "the output pointer for the listing");
    *to = nullptr;
    if (size < 1 || size > c::max_keys_per_page)
      runtime::raise(
          {errc::bad_argument, fmt::format("the size of a page must be 1 to {}, not {}", c::max_keys_per_page, size)});
    auto pages = c::node_of(n).kv().pages(c::text_of(prefix), size);
    *to = new coterie_kv_pages{n->shared_from_this(), std::move(pages)};
  });
}

coterie_call* coterie_kv_pages_next(coterie_kv_pages* pages) {
  using namespace coterie;
  return c::new_call(pages == nullptr ? nullptr : pages->node.get(), [&](const std::shared_ptr<coterie_call>& call) {
    c::need(pages != nullptr, "the listing");
    const std::scoped_lock lock(pages->mutex);
    if (c::is_in_progress(pages->latest.lock()))
      runtime::raise({errc::held, "the previous page is still being read: wait for its call before you read the next"});
    pages->latest = call;
    return c::complete_with(call, pages->is.async_next(), [listing = pages->is](std::vector<kv_entry> page) {
      return c::gift_of_keys({std::move(page), listing.revision()});
    });
  });
}

void coterie_kv_pages_free(coterie_kv_pages* pages) { delete pages; }
