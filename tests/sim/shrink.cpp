// Reduces a failing schedule to the faults that its violation needs (scenario.hpp).
#include <algorithm>
#include <cctype>
#include <sstream>

#include "sim/scenario.hpp"

namespace coterie::sim {

namespace {
// What a violation says but for times, nodes and numbers.
std::string kind_of(const std::string& violation) {
  std::istringstream in(violation);
  std::string r;
  for (std::string word; in >> word;)
    if (word.size() > 2 && std::ranges::none_of(word, [](unsigned char c) { return std::isdigit(c); })) r += word + ' ';
  return r;
}
}  // namespace

schedule shrink(const schedule& whole, const run_options& options, std::size_t tries, std::size_t enough) {
  auto o = options;
  o.trace = false;
  o.stop_at_first = true;
  o.explain = false;
  const auto first = run(whole, o).violations;
  if (first.empty()) return whole;
  const auto fails = [&](const std::vector<fault>& faults) {
    auto s = whole;
    s.faults = faults;
    if (tries == 0) return false;
    --tries;
    const auto r = run(s, o).violations;
    return !r.empty() && kind_of(r.front()) == kind_of(first.front());
  };
  auto best = whole;
  std::size_t parts = 2;
  while (best.faults.size() > enough && tries > 0) {
    const auto n = best.faults.size();
    parts = std::min(parts, n);
    bool smaller = false;
    for (std::size_t k = 0; k < parts && !smaller; ++k) {
      // All but one part.
      std::vector<fault> rest;
      for (std::size_t i = 0; i < n; ++i)
        if (i * parts / n != k) rest.push_back(best.faults[i]);
      if (!fails(rest)) continue;
      best.faults = std::move(rest);
      parts = std::max<std::size_t>(2, parts - 1);
      smaller = true;
    }
    if (smaller) continue;
    if (parts >= n) break;
    parts = std::min(n, parts * 2);
  }
  return best;
}

}  // namespace coterie::sim
