// The superseded members of journal. coterie/journal.hpp includes this file in the class body.

  /// A batch of (type, message) pairs to append.
  using items COTERIE_DEPRECATED("use a span of journal_item") = std::span<const std::pair<std::string, std::string>>;

  /// The older forms of append() and async_append(). `key` is append_options::idempotency_key(), and the held_lock is
  /// append_options::only_with().
  COTERIE_DEPRECATED("use append() or async_append()")
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  std::uint64_t enqueue(std::string_view type, std::string_view message, std::string_view key, std::error_code&);
  COTERIE_DEPRECATED("use append() or async_append()")
  std::vector<std::uint64_t> enqueue(items, std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  std::vector<std::uint64_t> enqueue(items, std::string_view key, std::error_code&);
  COTERIE_DEPRECATED("use append() or async_append()")
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  std::uint64_t enqueue(const held_lock&, std::string_view type, std::string_view message, std::string_view key,
                        std::error_code&);
  COTERIE_DEPRECATED("use append() or async_append()")
  async_call<std::uint64_t> async_enqueue(std::string_view type, std::string_view message, std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  async_call<std::vector<std::uint64_t>> async_enqueue_all(items list, std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  async_call<std::uint64_t> async_enqueue(const held_lock& by, std::string_view type, std::string_view message,
                                          std::string_view key = {});
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue(std::string_view type, std::string_view message, detail::token_but<std::string_view> auto token) {
    return async_enqueue(type, message)(std::move(token));
  }
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue(std::string_view type, std::string_view message, std::string_view key, auto token) {
    return async_enqueue(type, message, key)(std::move(token));
  }
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue_all(items list, detail::token_but<std::string_view> auto token) {
    return async_enqueue_all(list)(std::move(token));
  }
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue_all(items list, std::string_view key, auto token) {
    return async_enqueue_all(list, key)(std::move(token));
  }
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue(const held_lock& by, std::string_view type, std::string_view message,
                     detail::token_but<std::string_view> auto token) {
    return async_enqueue(by, type, message)(std::move(token));
  }
  COTERIE_DEPRECATED("use append() or async_append()")
  auto async_enqueue(const held_lock& by, std::string_view type, std::string_view message, std::string_view key,
                     auto token) {
    return async_enqueue(by, type, message, key)(std::move(token));
  }

  /// Older names of set_retention() and async_set_retention().
  COTERIE_DEPRECATED("use set_retention() or async_set_retention()")
  void keep(ms retention);
  COTERIE_DEPRECATED("use set_retention() or async_set_retention()")
  void keep(ms retention, std::error_code&);
  COTERIE_DEPRECATED("use set_retention() or async_set_retention()")
  async_call<void> async_keep(ms retention);
  COTERIE_DEPRECATED("use set_retention() or async_set_retention()")
  auto async_keep(ms retention, auto token) { return async_keep(retention)(std::move(token)); }

  /// Older names of set_max_message_length() and async_set_max_message_length().
  COTERIE_DEPRECATED("use set_max_message_length() or async_set_max_message_length()")
  void allow(std::size_t characters);
  COTERIE_DEPRECATED("use set_max_message_length() or async_set_max_message_length()")
  void allow(std::size_t characters, std::error_code&);
  COTERIE_DEPRECATED("use set_max_message_length() or async_set_max_message_length()")
  async_call<void> async_allow(std::size_t characters);
  COTERIE_DEPRECATED("use set_max_message_length() or async_set_max_message_length()")
  auto async_allow(std::size_t characters, auto token) { return async_allow(characters)(std::move(token)); }
