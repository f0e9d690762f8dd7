// The superseded members of messenger. coterie/messages.hpp includes this file in the class body.

  /// A callback that receives the replies to async_ask(), or an error code if the request failed.
  using on_answers COTERIE_DEPRECATED("use async_ask_one() or async_ask_all()") =
      std::function<void(std::error_code, std::vector<node_answer>)>;
  /// Sends a request to `node`, or to all live nodes if `node` is empty, without blocking. The handler registered for
  /// `channel` receives `body`. The callback is called once, when every target has replied or failed, or when `timeout`
  /// elapses (by default the call timeout).
  COTERIE_DEPRECATED("use async_ask_one() or async_ask_all()")
  void async_ask(std::string_view node, std::string_view channel, std::string_view body, on_answers,
                 std::optional<ms> timeout = {});
