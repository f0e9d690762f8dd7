// The superseded members of queue. coterie/queue.hpp includes this file in the class body.

  /// Adds one or several items with a handler timeout, a trace context or binary messages.
  COTERIE_DEPRECATED("pass add_options")
  std::uint64_t add(const queue_item&, const enqueue_options&);
  COTERIE_DEPRECATED("pass add_options")
  std::uint64_t add(const queue_item&, const enqueue_options&, std::error_code&);
  COTERIE_DEPRECATED("pass add_options")
  std::vector<std::uint64_t> add(std::span<const queue_item>, const enqueue_options&);
  COTERIE_DEPRECATED("pass add_options")
  std::vector<std::uint64_t> add(std::span<const queue_item>, const enqueue_options&, std::error_code&);
  COTERIE_DEPRECATED("pass add_options")
  async_call<std::uint64_t> async_add(const queue_item& item, const enqueue_options& options);
  COTERIE_DEPRECATED("pass add_options")
  async_call<std::vector<std::uint64_t>> async_add(std::span<const queue_item> items, const enqueue_options& options);
  COTERIE_DEPRECATED("pass add_options")
  auto async_add(const queue_item& item, const enqueue_options& options, auto token) {
    return async_add(item, options)(std::move(token));
  }
  COTERIE_DEPRECATED("pass add_options")
  auto async_add(std::span<const queue_item> items, const enqueue_options& options, auto token) {
    return async_add(items, options)(std::move(token));
  }
  void add(detail::pass_a_vector_of_items, const enqueue_options&, auto&&...) = delete;
  void add(detail::pass_a_vector_instead, const enqueue_options&, auto&&...) = delete;
  void async_add(detail::pass_a_vector_of_items, const enqueue_options&, auto&&...) = delete;
  void async_add(detail::pass_a_vector_instead, const enqueue_options&, auto&&...) = delete;

  /// Like details(), but without the queue's controls and workers.
  COTERIE_DEPRECATED("use details() or async_details()")
  queue_info info() const;
  COTERIE_DEPRECATED("use details() or async_details()")
  queue_info info(std::error_code&) const;
  COTERIE_DEPRECATED("use details() or async_details()")
  async_call<queue_info> async_info() const;
  COTERIE_DEPRECATED("use details() or async_details()")
  auto async_info(auto token) const { return async_info()(std::move(token)); }

  /// Older names of dead_letters() and async_dead_letters().
  COTERIE_DEPRECATED("use dead_letters() or async_dead_letters()")
  std::vector<queue_entry> aside(std::uint64_t after = 0, std::size_t max = 100) const;
  COTERIE_DEPRECATED("use dead_letters() or async_dead_letters()")
  std::vector<queue_entry> aside(std::uint64_t after, std::size_t max, std::error_code&) const;
  COTERIE_DEPRECATED("use dead_letters() or async_dead_letters()")
  async_call<std::vector<queue_entry>> async_aside(std::uint64_t after, std::size_t max) const;
  COTERIE_DEPRECATED("use dead_letters() or async_dead_letters()")
  auto async_aside(std::uint64_t after, std::size_t max, auto token) const {
    return async_aside(after, max)(std::move(token));
  }

  /// Like retry_now(), but only for a dead-lettered entry. It also works at feature level 4.
  COTERIE_DEPRECATED("use retry_now() or async_retry_now()")
  bool retry(std::uint64_t id);
  COTERIE_DEPRECATED("use retry_now() or async_retry_now()")
  bool retry(std::uint64_t id, std::error_code&);
  COTERIE_DEPRECATED("use retry_now() or async_retry_now()")
  async_call<bool> async_retry(std::uint64_t id);
  COTERIE_DEPRECATED("use retry_now() or async_retry_now()")
  auto async_retry(std::uint64_t id, auto token) { return async_retry(id)(std::move(token)); }
