// Long lists, asked for a part at a time: none is long work for a node. Knows nothing of how requests are sent.
#pragma once

#include <cstdint>
#include <iterator>
#include <string>
#include <utility>

#include "wire/request.hpp"

namespace coterie::wire {

/// The whole list that a request names, a part at a time. What is said of the first part's age is said of the whole.
template <class Request, class List = response_to<Request>>
class list_in_parts {
 public:
  explicit list_in_parts(Request what) : next_(std::move(what)) { next_.part.max = part_size; }
  const Request& next() const { return next_; }
  /// Takes the answer to next(). True: there is more.
  bool add(List part) {
    auto& from = items(part);
    const bool more = part.more && !from.empty();
    if (more) next_.part.after = name_of(from.back());
    if (std::exchange(has_begun_, true))
      items(whole_).insert(items(whole_).end(), std::make_move_iterator(from.begin()),
                           std::make_move_iterator(from.end()));
    else
      whole_ = std::move(part);
    return more;
  }
  List take() { return std::move(whole_); }

 private:
  static constexpr std::uint32_t part_size = 200;  // items; each may have 64 KiB
  Request next_;
  List whole_{};
  bool has_begun_ = false;
};

}  // namespace coterie::wire
