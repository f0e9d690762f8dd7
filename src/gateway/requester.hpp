// The source of an exchange's request, which also receives its response: a connection, or an item of a batch.
#pragma once

#include <cstddef>
#include <string_view>

#include "gateway/problems.hpp"
#include "gateway/request.hpp"

namespace coterie::gateway {

class requester {
 public:
  /// Passes the body to the admitted exchange, either whole or line by line. Throws if it exceeds `most` bytes.
  virtual void read_body(std::size_t most, bool as_it_comes) = 0;
  /// Sends the whole response. Each header in `headers` ends with CRLF.
  virtual void answer(unsigned status, std::string_view type, std::string_view body, std::string_view headers) = 0;
  void answer_problem(const problem&, std::string_view headers = {});

 protected:
  ~requester() = default;
  static void check_body_size(const request&, std::size_t most);
};

}  // namespace coterie::gateway
