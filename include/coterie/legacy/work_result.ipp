// The superseded members of work_result. coterie/queue.hpp includes this file in the class body.

  /// Older name of retry().
  COTERIE_DEPRECATED("use retry()")
  static work_result failed(std::string why, std::optional<ms> backoff = {}) { return retry(std::move(why), backoff); }

  /// Older name of reject().
  COTERIE_DEPRECATED("use reject()")
  static work_result refused(std::string why) { return reject(std::move(why)); }
