// The cache invalidations of coterie.h.
#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"

namespace coterie::c {
namespace {

static_assert(COTERIE_CACHE_KEY == static_cast<int>(cache_selection::kind::key) &&
              COTERIE_CACHE_TAG == static_cast<int>(cache_selection::kind::tag));

cache_selection selection_of(int scope, const void* name, std::size_t size) {
  if (scope < COTERIE_CACHE_ALL || scope > COTERIE_CACHE_TAG)
    runtime::raise({errc::bad_argument, fmt::format("{} is not a value of coterie_cache_scope", scope)});
  return {static_cast<cache_selection::kind>(scope), std::string(bytes_of(name, size))};
}

}  // namespace
}  // namespace coterie::c

int coterie_cache_invalidate(coterie_node* n, const char* cache, int scope, const void* name, std::size_t size) {
  using namespace coterie;
  return c::guarded([&] { c::node_of(n).caches().invalidate(c::text_of(cache), c::selection_of(scope, name, size)); });
}

coterie_call* coterie_cache_invalidate_and_wait(coterie_node* n, const char* cache, int scope, const void* name,
                                                std::size_t size, std::int64_t timeout) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    return x.caches().async_invalidate(c::text_of(cache), c::selection_of(scope, name, size), ms(timeout));
  });
}

int coterie_cache_watch(coterie_node* n, const char* cache, std::int64_t max_staleness,
                        void (*f)(void*, const coterie_invalidation*), void* user, coterie_subscription** to) {
  using namespace coterie;
  const auto listener = [f, user](const cache_invalidation& i) {
    const auto& [scope, name] = i.entries;
    const coterie_invalidation event{static_cast<int>(scope), name.c_str(), name.size(), i.verified ? 1 : 0};
    f(user, &event);
  };
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.caches().watch(c::text_of(cache), listener,
                            max_staleness == 0 ? cache_settings().max_staleness : ms(max_staleness));
  });
}

int coterie_cache_is_fresh(const coterie_subscription* s) {
  const auto* watch = s == nullptr ? nullptr : std::get_if<coterie::cache_watch>(&s->is);
  return watch != nullptr && watch->is_fresh() ? 1 : 0;
}
