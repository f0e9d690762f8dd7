#include "gateway/requester.hpp"

#include <fmt/format.h>

namespace coterie::gateway {

void requester::answer_problem(const problem& p, std::string_view headers) {
  const auto status = p.status();
  answer(status, "application/problem+json", text_of(document_of(p)) + "\n",
         fmt::format("{}{}{}", headers, status == 401 ? "WWW-Authenticate: Bearer\r\n" : "",
                     p.passes ? "Retry-After: 1\r\n" : ""));
}

void requester::check_body_size(const request& r, std::size_t most) {
  if (r.length > most)
    throw oversized(
        fmt::format("the body is too large: it has {} bytes, and this route accepts at most {}", r.length, most));
}

}  // namespace coterie::gateway
