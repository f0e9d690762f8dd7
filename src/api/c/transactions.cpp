// Transactions and fenced writes, for coterie.h.
#include <new>

#include "api/c/handles.hpp"
#include "api/edge.hpp"

struct coterie_txn {
  coterie::kv_transaction parts;
  bool is_fenced = false;
  int code = COTERIE_OK;  ///< The first failure to add a part. An incomplete transaction must never be committed.
};

namespace coterie::c {
namespace {

template <class F>
int extend(coterie_txn* t, F add_part) noexcept {
  if (t == nullptr) return refuse(COTERIE_BAD_ARGUMENT, "the transaction is NULL");
  const int code = guarded(add_part);
  if (t->code == COTERIE_OK) t->code = code;
  return code;
}

const kv_transaction& complete_transaction(const coterie_txn* t) {
  need(t != nullptr, "the transaction");
  if (t->code == COTERIE_OK) return t->parts;
  if (t->code == COTERIE_FAILED) throw std::bad_alloc();
  runtime::raise({static_cast<errc>(t->code),
                  "the transaction is incomplete, because a coterie_txn_ function failed: check their results"});
}

held_lock lock_named(const char* name, std::uint64_t fence) { return {std::string(text_of(name)), fence}; }

queue_delivery delivery_named(const char* queue, std::uint64_t id, std::uint64_t fence) {
  queue_delivery d;
  d.queue_name = text_of(queue);
  d.id = id;
  d.fence = fence;
  return d;
}

gift gift_of_commit(const std::optional<transaction_result>& applied) {
  if (!applied) return {};
  gift g{1, {row{.number = applied->revision}}};
  for (const auto id : applied->enqueued) g.rows.push_back({.number = id});
  for (const auto id : applied->appended) g.rows.push_back({.number = id});
  return g;
}

}  // namespace
}  // namespace coterie::c

coterie_txn* coterie_txn_new() { return new (std::nothrow) coterie_txn(); }

void coterie_txn_free(coterie_txn* t) { delete t; }

int coterie_txn_if_revision(coterie_txn* t, const char* key, std::uint64_t revision) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.if_revision(c::text_of(key), revision); });
}

int coterie_txn_if_exists(coterie_txn* t, const char* key) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.if_exists(c::text_of(key)); });
}

int coterie_txn_fence(coterie_txn* t, const char* lock, std::uint64_t fence) {
  using namespace coterie;
  return c::extend(t, [&] {
    if (std::exchange(t->is_fenced, true))
      runtime::raise({errc::exists, "the transaction already depends on a lock, and it can have only one"});
    t->parts.only_with(c::lock_named(lock, fence));
  });
}

int coterie_txn_put(coterie_txn* t, const char* key, const void* value, std::size_t size, std::int64_t ttl) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.put(c::text_of(key), c::bytes_of(value, size), ms(ttl)); });
}

int coterie_txn_add(coterie_txn* t, const char* key, std::int64_t amount, std::int64_t ttl) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.add(c::text_of(key), amount, ms(ttl)); });
}

int coterie_txn_touch(coterie_txn* t, const char* key, std::int64_t ttl) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.touch(c::text_of(key), ms(ttl)); });
}

int coterie_txn_remove(coterie_txn* t, const char* key) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.remove(c::text_of(key)); });
}

int coterie_txn_remove_all(coterie_txn* t, const char* prefix) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.remove_all(c::text_of(prefix)); });
}

int coterie_txn_add_to_queue(coterie_txn* t, const char* queue, const char* type, const char* message, std::size_t size,
                             const char* key, const char* group, std::int64_t delay, int skip_if_duplicate) {
  using namespace coterie;
  return c::extend(t, [&] {
    t->parts.add_to_queue(c::text_of(queue), c::queue_item_of(type, message, size, key, group, delay),
                          add_options().skip_if_duplicate(skip_if_duplicate != 0));
  });
}

int coterie_txn_append_to_journal(coterie_txn* t, const char* journal, const char* type, const char* message,
                                  std::size_t size) {
  using namespace coterie;
  return c::extend(t,
                   [&] { t->parts.append_to_journal(c::text_of(journal), c::journal_item_of(type, message, size)); });
}

int coterie_txn_if_current(coterie_txn* t, const char* queue, std::uint64_t id, std::uint64_t fence) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.if_current(c::delivery_named(queue, id, fence)); });
}

int coterie_txn_complete(coterie_txn* t, const char* queue, std::uint64_t id, std::uint64_t fence, const void* outcome,
                         std::size_t size) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.complete(c::delivery_named(queue, id, fence), c::bytes_of(outcome, size)); });
}

coterie_call* coterie_kv_commit(coterie_node* n, const coterie_txn* t) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_commit(c::complete_transaction(t)); }, c::gift_of_commit);
}

coterie_call* coterie_kv_put_fenced(coterie_node* n, const char* lock, std::uint64_t fence, const char* key,
                                    const void* value, std::size_t size, std::int64_t ttl) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    const kv_options fenced{.only_with = c::lock_named(lock, fence)};
    const auto k = c::text_of(key), v = c::bytes_of(value, size);
    return ttl == 0 ? x.kv().async_put(k, v, fenced) : x.kv().async_put_with_ttl(k, v, ms(ttl), fenced);
  });
}

coterie_call* coterie_kv_remove_fenced(coterie_node* n, const char* lock, std::uint64_t fence, const char* key) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.kv().async_remove(c::text_of(key), c::lock_named(lock, fence)); });
}

coterie_call* coterie_journal_append_fenced(coterie_node* n, const char* lock, std::uint64_t fence, const char* journal,
                                            const char* type, const char* message, std::size_t size, const char* key) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) {
    const auto item = c::journal_item_of(type, message, size);
    append_options options;
    options.only_with(c::lock_named(lock, fence)).idempotency_key(c::or_empty(key));
    return x.open_journal(c::text_of(journal)).async_append(item, options);
  });
}
