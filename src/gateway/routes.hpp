// Each route once: its path, who may use it, what it takes and gives, and the function that serves it. Requests are
// led by this table, and the OpenAPI document is made from it.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "services/tokens/types.hpp"

namespace coterie::gateway {

class exchange;
using machine::role;

/// How a route uses the headers Coterie-Session and Coterie-Sequence.
enum class session_use : std::uint8_t {
  none,
  optional,  ///< With both headers, the write takes effect exactly once.
  write,     ///< It needs both.
  close,     ///< It needs the session, and accepts an acknowledgement.
  read,      ///< It needs the session. It changes no data, so the audit log omits it.
};

struct route {
  std::string_view method;
  std::string_view path;      ///< below /v1/; with a slash at its end the rest is a name
  std::optional<role> needs;  ///< nullopt = anybody may
  void (*serve)(exchange&);   ///< It responds, now or later, or throws a problem.
  std::string_view help;
  std::string_view options{};   ///< of shapes.hpp, with blanks between. All take timeout_ms, and `name` for theirs
  std::string_view required{};  ///< The options that must be present. `body` means that the body must not be empty.
  std::string_view body{};      ///< a shape, `bytes`, or a media type; empty = none
  std::string_view answer{};    ///< a type of shapes.hpp, `bytes`, or a media type; empty = none
  std::string_view lines{};     ///< the shapes in its stream, beside beats and the end
  unsigned status = 200;
  std::size_t most_body = 1u << 20;
  bool sees_all = false;          ///< it tells of all names: not for tokens that have some
  bool body_goes_on = false;      ///< a chunked body is lines, which come while it is answered
  bool sheddable = true;          ///< Under overload, it may be refused because of a large body or a large response.
  bool may_be_item = true;        ///< A batch may contain it, unless the request asks for a stream or a long poll.
  bool acts_before_wait = false;  ///< With `wait`, it takes effect even if it then fails for lack of a quorum.
  session_use session = session_use::none;

  bool has_name() const { return path.ends_with('/'); }
};
std::span<const route> routes();

/// The routes, the shapes and the problems as OpenAPI 3.1.
const std::string& openapi();

}  // namespace coterie::gateway
