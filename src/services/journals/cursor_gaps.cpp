#include "services/journals/cursor_gaps.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "services/journals/journals.hpp"

namespace coterie::engine {

std::optional<cursor_gap> gap_after(cursor c, std::string_view journal, std::string_view consumer,
                                    const machine::machine& m) {
  const auto* j = journals_in(m).find(journal);
  const std::uint64_t total = j == nullptr ? 0 : j->total;
  const std::uint64_t last = j == nullptr ? 0 : j->last;
  const std::uint64_t gone = j == nullptr ? 0 : total - j->count;
  const std::uint64_t first = j != nullptr && j->count > 0 ? j->first : last + 1;
  const auto reader = [&] { return consumer.empty() ? "this node" : fmt::format("the consumer {}", consumer); };
  const auto report = [&](std::string text) { return failure{errc::retention_gap, std::move(text), c.id + 1, first}; };
  if (j == nullptr ? c.id != 0 && c.id <= m.globals().removed.last_journal_id : c.ordinal < j->origin) {
    auto removed = report(
        fmt::format("the journal {} was removed while it was empty, so {} may have missed entries that had expired",
                    journal, reader()));
    if (j == nullptr) return cursor_gap{std::move(removed), c.id, std::nullopt};
    return cursor_gap{std::move(removed), j->trimmed, cursor{j->trimmed, gone}};
  }
  if (c.id > last)
    return cursor_gap{
        report(fmt::format("{} is at {} but the journal {} ends at {}: the cluster was restored from an older state",
                           reader(), c.id, journal, last)),
        c.id, cursor{last, total}};
  if (c.ordinal >= gone) return std::nullopt;
  // A cursor that has passed a part of its gap keeps its old ordinal, so this count can be too high.
  return cursor_gap{
      report(fmt::format("up to {} entries of {} passed the retention period and were removed before {} processed them",
                         std::min(gone - c.ordinal, j->trimmed - c.id), journal, reader())),
      j->trimmed, cursor{first - 1, gone}};
}

}  // namespace coterie::engine
