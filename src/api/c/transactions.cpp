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

}  // namespace
}  // namespace coterie::c

coterie_txn* coterie_txn_new() { return new (std::nothrow) coterie_txn(); }

void coterie_txn_free(coterie_txn* t) { delete t; }

int coterie_txn_if_revision(coterie_txn* t, const char* key, std::uint64_t revision) {
  using namespace coterie;
  return c::extend(t, [&] { t->parts.if_revision(c::text_of(key), revision); });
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

coterie_call* coterie_kv_commit(coterie_node* n, const coterie_txn* t) {
  using namespace coterie;
  return c::begin_call(
      n, [&](node& x) { return x.kv().async_commit(c::complete_transaction(t)); },
      [](const std::optional<transaction_result>& applied) {
        if (!applied) return c::gift();
        return c::gift{1, {c::row{.number = applied->revision}}};
      });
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
    const journal_item item{std::string(c::text_of(type)), std::string(c::bytes_of(message, size))};
    append_options options;
    options.only_with(c::lock_named(lock, fence)).idempotency_key(key == nullptr ? "" : key);
    return x.open_journal(c::text_of(journal)).async_append(item, options);
  });
}
