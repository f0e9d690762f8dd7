// The superseded members of node. coterie/node.hpp includes this file in the class body.

  /// The older forms of start() and check(), which take node_options and start_options.
  COTERIE_DEPRECATED("pass node_settings")
  [[gnu::abi_tag("since_0_3")]] static node start(node_options);
  COTERIE_DEPRECATED("pass node_settings")
  [[gnu::abi_tag("since_0_3")]] static node start(node_options, std::error_code&);
  COTERIE_DEPRECATED("pass node_settings")
  static node start(node_options, const start_options&);
  COTERIE_DEPRECATED("pass node_settings")
  static node start(node_options, const start_options&, std::error_code&);
  COTERIE_DEPRECATED("pass node_settings")
  static void check(const node_options&, const start_options& = {});
  COTERIE_DEPRECATED("pass node_settings")
  static void check(const node_options&, const start_options&, std::error_code&);

  /// Older name of accepting_requests().
  COTERIE_DEPRECATED("use accepting_requests()")
  [[nodiscard("reject the request if this returns false")]] bool gate() const noexcept;

  /// Older name of data_directory().
  COTERIE_DEPRECATED("use data_directory()")
  std::filesystem::path local_home() const;
