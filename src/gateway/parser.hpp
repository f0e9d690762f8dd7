// One request of HTTP/1.1 from its bytes, by Boost.Beast. Knows no route and no socket.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "gateway/request.hpp"

namespace coterie::gateway {

inline constexpr std::size_t most_head_bytes = 16u << 10;

/// Stores a header in the request, unless the API ignores it. Returns null, or the reason for refusing the request.
const char* add_header(request&, std::string_view name, std::string_view value);

class parser {
 public:
  parser();
  ~parser();
  parser(const parser&) = delete;
  parser& operator=(const parser&) = delete;

  /// How many of the bytes it has used; the rest has to come again. It stops behind the head, and behind the body,
  /// which it appends to `body`. After a failure nobody knows where the next request begins.
  result<std::size_t> take(std::string_view, std::string& body);
  bool has_head() const;
  bool has_all() const;
  /// Once it has the head.
  request& head();

 private:
  struct beast;
  std::unique_ptr<beast> beast_;
};

}  // namespace coterie::gateway
