#include "wire/conditions.hpp"

#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "wire/cluster_requests.hpp"

namespace coterie::wire {

namespace {
constexpr std::size_t max_named_subjects = 5, max_listed_subjects = 50;
}  // namespace

condition make_condition(condition_code c, std::string summary, std::string remedy, std::vector<std::string> subjects) {
  const auto count = subjects.size();
  return {std::string(c.kind->code), c.kind->level,    std::string(c.kind->subject_type), std::move(subjects), count,
          std::move(summary),        std::move(remedy)};
}

std::string message_of(std::string_view summary, std::string_view remedy) {
  if (remedy.empty()) return std::string(summary);
  return fmt::format("{}{} {}", summary, summary.find(": ") == summary.npos ? ':' : ';', remedy);
}

std::string some_names(const std::vector<std::string>& names, std::uint64_t count) {
  const auto shown = std::span(names).first(std::min(names.size(), max_named_subjects));
  const auto rest = std::max<std::uint64_t>(count, names.size()) - shown.size();
  return fmt::format("{}{}", fmt::join(shown, ", "), rest > 0 ? fmt::format(" and {} more", rest) : "");
}

void add_condition(status_info& s, condition c) {
  c.subjects.resize(std::min(c.subjects.size(), max_listed_subjects));
  const auto order = [](const condition& x) {
    return std::pair(-static_cast<int>(x.level), rank_of_condition(x.code));
  };
  const auto at = std::ranges::upper_bound(s.conditions, order(c), {}, order);
  // Notices come last, so the two lists have the same positions.
  if (c.level != severity::notice) s.warnings.insert(s.warnings.begin() + (at - s.conditions.begin()), message_of(c));
  s.conditions.insert(at, std::move(c));
}

}  // namespace coterie::wire
