// Writes and watches of keys, locks, elections, journals and messages, for coterie.h.
#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"

namespace coterie::c {
namespace {

static_assert(COTERIE_REMOVED == static_cast<int>(kv_change::kind::removed) &&
              COTERIE_ENDED == static_cast<int>(kv_change::kind::ended) &&
              COTERIE_MISSED == static_cast<int>(kv_change::kind::missed) && COTERIE_FROM_NOW == journal::from_now);

coterie_item item_of(const std::string& name, const std::string& value, std::uint64_t number, std::uint64_t more = 0) {
  return {name.c_str(), value.c_str(), value.size(), number, more};
}

gift gift_of(lock_lease lease) {
  const auto fence = lease.fence();
  return {.number = fence, .lease = std::move(lease)};
}

}  // namespace
}  // namespace coterie::c

// ---- values --------------------------------------------------------------------------------------------------------

coterie_call* coterie_kv_put(coterie_node* n, const char* key, const void* value, std::size_t size,
                             std::int64_t lasts) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    return lasts == 0 ? x.kv().async_put(c::text_of(key), c::bytes_of(value, size))
                      : x.kv().async_put_with_ttl(c::text_of(key), c::bytes_of(value, size), ms(lasts));
  });
}

coterie_call* coterie_kv_put_if(coterie_node* n, const char* key, std::uint64_t revision, const void* value,
                                std::size_t size, std::int64_t lasts) {
  using namespace coterie;
  if (lasts == 0)
    return c::begin_call(
        n, [&](node& x) { return x.kv().async_compare_and_set(c::text_of(key), revision, c::bytes_of(value, size)); },
        [](std::optional<std::uint64_t> put) { return c::gift{put.value_or(0)}; });
  return c::begin_call(
      n,
      [&](node& x) {
        const auto k = c::text_of(key), v = c::bytes_of(value, size);
        return x.kv().async_commit(kv_transaction().if_revision(k, revision).put(k, v, ms(lasts)));
      },
      [](const std::optional<transaction_result>& put) { return c::gift{put ? put->revision : 0}; });
}

coterie_call* coterie_kv_remove(coterie_node* n, const char* key) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.kv().async_remove(c::text_of(key)); });
}

coterie_call* coterie_kv_touch(coterie_node* n, const char* key, std::int64_t lasts) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.kv().async_touch(c::text_of(key), ms(lasts)); });
}

coterie_call* coterie_kv_add(coterie_node* n, const char* key, std::int64_t amount, std::int64_t lasts) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.kv().async_add(c::text_of(key), amount, ms(lasts)); });
}

int coterie_kv_watch(coterie_node* n, const char* prefix, std::uint64_t after, coterie_listener f, void* user,
                     coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    const auto from = after == COTERIE_FROM_NOW ? std::nullopt : std::optional(after);
    return x.kv().watch_all(c::text_of(prefix), from, [f, user](const kv_change& change) {
      const auto item = c::item_of(change.key, change.value, change.revision, static_cast<std::uint64_t>(change.what));
      f(user, &item);
    });
  });
}

// ---- locks and elections -------------------------------------------------------------------------------------------

coterie_call* coterie_lock(coterie_node* n, const char* name, std::int64_t wait) {
  using namespace coterie;
  if (wait < 0)
    return c::begin_call(
        n, [&](node& x) { return x.locks().get(c::text_of(name)).async_lock(); }, c::gift_of);
  return c::begin_call(
      n, [&](node& x) { return x.locks().get(c::text_of(name)).async_try_lock(ms(wait)); },
      [wait](std::optional<lock_lease> lease) {
        if (!lease)
          runtime::raise({errc::held, fmt::format("the lock was still held by another owner after {} ms", wait)});
        return c::gift_of(std::move(*lease));
      });
}

int coterie_campaign(coterie_node* n, const char* name, void (*f)(void*, std::uint64_t, const coterie_stop*),
                     void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.election(c::text_of(name)).campaign([f, user, n](const held_lock& lock, std::stop_token token) {
      const c::running_callback here(n);
      const coterie_stop stop{std::move(token)};
      f(user, lock.fence, &stop);
    });
  });
}

coterie_call* coterie_leader(coterie_node* n, const char* name) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.election(c::text_of(name)).async_leader(); },
      [](std::optional<lock_info> l) {
        c::gift g;
        if (l) g.rows.push_back({std::move(l->owner_node), std::move(l->label), l->fence});
        return g;
      });
}

// ---- journals -------------------------------------------------------------------------------------------------------

coterie_call* coterie_journal_append(coterie_node* n, const char* journal, const char* type, const char* message,
                                     std::size_t size, const char* key) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    const auto item = c::journal_item_of(type, message, size);
    return x.open_journal(c::text_of(journal)).async_append(item, append_options().idempotency_key(c::or_empty(key)));
  });
}

int coterie_journal_follow(coterie_node* n, const char* journal, std::uint64_t after, coterie_listener f,
                           void (*on_gap)(void*, std::uint64_t), void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto& is_freed) {
    c::need(on_gap != nullptr, "the callback for gaps");
    return x.open_journal(c::text_of(journal)).follow(after, [f, on_gap, user, is_freed](const journal_page& page) {
      if (page.gap) on_gap(user, page.entries.empty() ? page.next : page.entries.front().id - 1);
      for (const auto& e : page.entries) {
        if (*is_freed) return;
        const auto item = c::item_of(e.type, e.message, e.id);
        f(user, &item);
      }
    });
  });
}

coterie_call* coterie_journal_set_retention(coterie_node* n, const char* journal, std::int64_t retention) {
  using namespace coterie;
  return c::begin_call(n,
                       [&](node& x) { return x.open_journal(c::text_of(journal)).async_set_retention(ms(retention)); });
}

coterie_call* coterie_journal_read(coterie_node* n, const char* journal, std::uint64_t after, std::size_t max) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.open_journal(c::text_of(journal)).async_read(after, max); },
      [](journal_page p) { return c::gift{.page = std::make_unique<const c::stored_page>(std::move(p))}; });
}

coterie_call* coterie_journal_wait_visible(coterie_node* n, const char* journal, std::int64_t timeout) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.open_journal(c::text_of(journal)).async_wait_visible(ms(timeout)); });
}

// ---- messages ------------------------------------------------------------------------------------------------------

int coterie_publish(coterie_node* n, const char* channel, const void* body, std::size_t size) {
  using namespace coterie;
  return c::guarded([&] { c::node_of(n).messages().publish(c::text_of(channel), c::bytes_of(body, size)); });
}

int coterie_listen(coterie_node* n, const char* channel, coterie_listener f, void* user, coterie_subscription** to) {
  return coterie_listen_with_gaps(n, channel, f, nullptr, user, to);
}

int coterie_listen_with_gaps(coterie_node* n, const char* channel, coterie_listener f, void (*on_gap)(void*),
                             void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    const auto on_message = [f, user](const message& m) {
      const auto item = c::item_of(m.sender, m.body, m.seq);
      f(user, &item);
    };
    std::function<void()> report_gap;
    if (on_gap != nullptr) report_gap = [on_gap, user] { on_gap(user); };
    return x.messages().listen_with_gaps(c::text_of(channel), on_message, std::move(report_gap));
  });
}
