// The superseded members of node_settings. coterie/node_settings.hpp includes this file in the class body.

  /// Like on_log_message(), but each line starts with "debug", "info", "warn" or "error", padded to six characters.
  COTERIE_DEPRECATED("use on_log_message()")
  node_settings& on_log(std::function<void(const std::string& line)>);
