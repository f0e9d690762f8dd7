// The superseded members of kv_transaction. coterie/kv.hpp includes this file in the class body.

  /// Starts with the conditions and operations of a kv_step.
  COTERIE_DEPRECATED("use kv_transaction instead of kv_step")
  kv_transaction(kv_step keys) : keys_(std::move(keys)) {}

  /// The older form of add_to_queue().
  COTERIE_DEPRECATED("use add_to_queue()")
  kv_transaction& enqueue(std::string_view queue_name, queue_item item, enqueue_options options = {}) {
    entries_.push_back({std::string(queue_name), std::move(item), std::move(options)});
    return *this;
  }

  /// The older form of append_to_journal(). The message comes before the type.
  COTERIE_DEPRECATED("use append_to_journal()")
  kv_transaction& append(std::string_view journal_name, std::string_view message, std::string_view type = {}) {
    appends_.push_back({std::string(journal_name), std::string(type), std::string(message)});
    return *this;
  }
