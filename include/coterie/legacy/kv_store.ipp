// The superseded members of kv_store. coterie/kv.hpp includes this file in the class body.

  /// Older names of put_with_ttl() and async_put_with_ttl().
  COTERIE_DEPRECATED("use put_with_ttl() or async_put_with_ttl()")
  std::uint64_t put_for(std::string_view key, std::string_view value, ms ttl, const kv_options& = {});
  COTERIE_DEPRECATED("use put_with_ttl() or async_put_with_ttl()")
  std::uint64_t put_for(std::string_view key, std::string_view value, ms ttl, const kv_options&, std::error_code&);
  COTERIE_DEPRECATED("use put_with_ttl() or async_put_with_ttl()")
  async_call<std::uint64_t> async_put_for(std::string_view key, std::string_view value, ms ttl,
                                          const kv_options& how = {});
  COTERIE_DEPRECATED("use put_with_ttl() or async_put_with_ttl()")
  auto async_put_for(std::string_view key, std::string_view value, ms ttl, detail::token_but<kv_options> auto token) {
    return async_put_for(key, value, ttl)(std::move(token));
  }
  COTERIE_DEPRECATED("use put_with_ttl() or async_put_with_ttl()")
  auto async_put_for(std::string_view key, std::string_view value, ms ttl, const kv_options& how, auto token) {
    return async_put_for(key, value, ttl, how)(std::move(token));
  }

  /// The older forms of commit() and async_commit(), which take a kv_step and return only the revision.
  COTERIE_DEPRECATED("use commit() or async_commit()")
  [[nodiscard("check whether the transaction was applied")]] std::optional<std::uint64_t> change(const kv_step&);
  COTERIE_DEPRECATED("use commit() or async_commit()")
  [[nodiscard("check whether the transaction was applied")]] std::optional<std::uint64_t> change(const kv_step&,
                                                                                                 std::error_code&);
  COTERIE_DEPRECATED("use commit() or async_commit()")
  async_call<std::optional<std::uint64_t>> async_change(const kv_step&);
  COTERIE_DEPRECATED("use commit() or async_commit()")
  auto async_change(const kv_step& txn, auto token) { return async_change(txn)(std::move(token)); }
