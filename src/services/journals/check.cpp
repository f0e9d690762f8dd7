// Validates the arguments of the commands in journals/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/journals/id_ranges.hpp"
#include "services/journals/types.hpp"

namespace coterie::machine {
namespace {

struct journal_checker {
  const limits& max;

  result<void> operator()(const journal_append& c) const {
    if (const auto r = check_journal(c.journal); !r) return r;
    if (!c.key.empty())
      if (const auto r = check_name("key", c.key); !r) return r;
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    if (c.resent_after && c.key.empty()) return resent_without_key();
    if (c.items.empty()) return fail(errc::bad_argument, "there is nothing to append: give at least one entry");
    if (c.items.size() > max.items_per_append)
      return fail_too_large(
          fmt::format("{} entries at once, at most {} are allowed", c.items.size(), max.items_per_append));
    for (const auto& item : c.items) {
      if (const auto r = check_points("type", item.type, max.journal_type_points); !r) return r;
      if (const auto r = check_points("message", item.message, max.journal_message_points); !r) return r;
      if (item.message.size() > max.journal_message_most)
        return fail_too_large(fmt::format("the message has {} bytes, at most {} are allowed", item.message.size(),
                                          max.journal_message_most));
    }
    return {};
  }
  result<void> operator()(const journal_trim& c) const { return check_journal(c.journal); }
  result<void> operator()(const journal_retention& c) const {
    if (c.keep < milliseconds(1'000) || c.keep > max.journal_keep_max)
      return fail(errc::bad_argument, fmt::format("the retention of a journal must be between 1000 and {} ms",
                                                  max.journal_keep_max.count()));
    return check_journal(c.journal);
  }
  result<void> operator()(const journal_message_limit& c) const {
    if (c.points < max.journal_message_points || c.points > max.journal_message_most)
      return fail(errc::bad_argument, fmt::format("a journal's message size limit must be {} to {} characters, not {}",
                                                  max.journal_message_points, max.journal_message_most, c.points));
    return check_journal(c.journal);
  }
  result<void> operator()(const journal_own_range& c) const {
    if (c.start >= own_ranges_begin && c.start < own_ranges_end) return {};
    return fail(errc::bad_argument, fmt::format("a cluster's range of journal ids cannot begin at {}", c.start));
  }
};

}  // namespace

result<void> check_journal(std::string_view name, std::string_view what) { return check_identifier(name, what, false); }

result<void> check(journal_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, journal_checker{max});
}

}  // namespace coterie::machine
