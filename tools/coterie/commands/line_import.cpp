#include "commands/line_import.hpp"

#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/utf8.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

/// Returns "line 7: " or "lines 1 to 9: " for a failed batch that begins at line `first`; nothing for no batch.
std::string failed_lines(const std::vector<std::string>& batch, std::size_t first, errc code) {
  if (batch.empty()) return {};
  const auto number_of = [&](auto line) { return first + static_cast<std::size_t>(line - batch.begin()); };
  const auto not_utf8 = std::ranges::find_if(batch, [](const std::string& line) { return !points_of(line); });
  if (code == errc::bad_argument && not_utf8 != batch.end()) return fmt::format("line {}: ", number_of(not_utf8));
  if (batch.size() == 1) return fmt::format("line {}: ", first);
  const auto longest = std::ranges::max_element(batch, {}, [](const std::string& line) { return line.size(); });
  return fmt::format("lines {} to {}{}: ", first, first + batch.size() - 1,
                     code == errc::limit ? fmt::format(" (the longest is line {})", number_of(longest)) : "");
}

}  // namespace

void import_lines(const batch_adder& add, bool as_json) {
  line_source lines(STDIN_FILENO);
  std::vector<std::uint64_t> all_ids;
  std::vector<std::string> batch;
  std::size_t added = 0;
  try {
    for (batch = lines.next_batch(); !batch.empty(); batch = lines.next_batch()) {
      const auto ids = add(batch);
      added += batch.size();
      batch.clear();
      if (as_json)
        all_ids.insert(all_ids.end(), ids.begin(), ids.end());
      else
        print_text(fmt::format("{}\n", fmt::join(ids, "\n")));
    }
  } catch (const command_error& e) {
    const auto why = failed_lines(batch, added + 1, e.code()) + e.what();
    const bool is_certain = e.exit_status() != unknown_outcome;
    if (added == 0) throw command_error(e.exit_status(), is_certain ? why + "; no line was added" : why, e.code());
    if (as_json) print(json{{"ids", all_ids}});
    throw partly_done(command_error(e.exit_status(), why, e.code()),
                      fmt::format("lines 1 to {} were added{}", added,
                                  is_certain ? fmt::format(", so continue with line {}", added + 1) : ""));
  }
  if (as_json) print(json{{"ids", all_ids}});
}

}  // namespace coterie::command
