// The superseded members of cache and local_cache. coterie/caches.hpp includes this file in the class body.

  /// Older name of remove_tagged().
  COTERIE_DEPRECATED("use remove_tagged()")
  void remove_marked(std::string_view tag) { remove_tagged(tag); }
