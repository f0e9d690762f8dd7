// What goes wrong, as clients are told: problem details (RFC 9457), and the table of their codes.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/result.hpp"
#include "render/documents.hpp"

namespace coterie::gateway {

using render::json;

struct problem_kind {
  std::string_view code;
  unsigned status;
  std::string_view repeat;  ///< safe: nothing was done. same_key: nobody knows. no: it would fail again
  std::string_view title, remedy;
};
std::span<const problem_kind> problem_kinds();
const problem_kind* find_problem_kind(std::string_view code);

/// Routes throw it, and their exchange catches it: so reading an argument is one expression.
struct problem {
  std::string_view code;  ///< of problem_kinds()
  std::string detail;
  json more = nullptr;     ///< further members
  bool passes = false;     ///< the node is too busy now: the client is told when to come again
  unsigned too_large = 0;  ///< 413 or 431 for a `limit` that the request can never meet

  const problem_kind& kind() const;
  unsigned status() const { return too_large != 0 ? too_large : kind().status; }
};
problem problem_of(const failure&);
/// Returns a `limit` with status 413, which clients must not retry.
problem oversized(std::string detail);
[[noreturn]] void refuse(errc, std::string detail);

json document_of(const problem_kind&);
json document_of(const problem&);
/// On one line. What is not UTF-8 is replaced.
std::string text_of(const json&);

}  // namespace coterie::gateway
