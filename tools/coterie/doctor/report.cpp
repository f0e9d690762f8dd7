#include "doctor/report.hpp"

#include <algorithm>
#include <cstddef>
#include <functional>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/sort.hpp"
#include "shell/output.hpp"
#include "shell/wrap.hpp"

namespace coterie::command {

namespace {

colour colour_of_verdict(verdict v) {
  return v == verdict::ok ? colour::green : v == verdict::warning ? colour::yellow : colour::red;
}

// Scripts, including those of `coterie init`, filter the lines of a pipe, so a finding takes one line there.
std::string finding_lines(const finding& f, std::size_t check_width) {
  const auto label = fmt::format("{:<7}  {:<{}}  ", to_string(f.result), f.check, check_width);
  const auto value = visible(f.value), remedy = visible(f.remedy);
  const auto tone = colour_of_verdict(f.result);
  if (remedy.empty()) return wrapped(label, value, tone);
  if (!stdout_is_terminal()) return wrapped(label, value + ": " + remedy, tone);
  return wrapped(label, value, tone) + wrapped_remedy(label.size(), remedy);
}

/// It names the checks, because their lines may have scrolled off the screen.
std::string summary_line(const findings& all) {
  const auto tally = [&](verdict v, const char* singular, const char* plural) {
    std::vector<std::string> checks;
    for (const auto& f : all)
      if (f.result == v && std::ranges::count(checks, f.check) == 0) checks.push_back(f.check);
    const auto n = std::ranges::count(all, v, &finding::result);
    return n == 0 ? std::string() : fmt::format("{} {} ({}), ", n, n == 1 ? singular : plural, fmt::join(checks, ", "));
  };
  const auto problems = tally(verdict::wrong, "failure", "failures") + tally(verdict::warning, "warning", "warnings");
  const auto passed = std::ranges::count(all, verdict::ok, &finding::result);
  if (problems.empty()) return wrapped("Summary: ", fmt::format("all {} checks passed", passed), colour::green);
  return wrapped("Summary: ", fmt::format("{}{} of {} checks passed", problems, passed, all.size()),
                 colour_of_verdict(all.front().result));
}

}  // namespace

std::string report_of(findings all) {
  sort_by(all, &finding::result, std::greater());
  std::size_t check_width = 0;
  for (const auto& f : all) check_width = std::max(check_width, f.check.size());
  std::string text;
  for (const auto& f : all) text += finding_lines(f, check_width);
  return text + "\n" + summary_line(all);
}

}  // namespace coterie::command
