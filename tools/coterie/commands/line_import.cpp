#include "commands/line_import.hpp"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string_view>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/utf8.hpp"
#include "shell/deferred_signals.hpp"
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

/// Writes whole lines to standard output, and returns 0 or an errno. Unlike print_text(), it does not end the process,
/// and does not wait for a stalled reader once a signal is pending.
int write_lines(std::string_view text, const deferred_signals& signals) {
  while (!text.empty()) {
    if (!wait_for(STDOUT_FILENO, POLLOUT, deadline::max(), signals.fd())) return EINTR;
    const auto part = text.substr(0, PIPE_BUF);  // A pipe that is ready takes this much without blocking.
    const auto n = ::write(STDOUT_FILENO, part.data(), std::min(part.rfind('\n'), part.size() - 1) + 1);
    if (n < 0 && errno != EINTR && errno != EAGAIN) return errno;
    if (n > 0) text.remove_prefix(static_cast<std::size_t>(n));
  }
  return 0;
}

class line_import {
 public:
  line_import(client node, const batch_adder& add, bool as_json)
      : node_(std::move(node)), add_(add), as_json_(as_json) {
    node_.interrupt_by(signals_.fd());
  }

  void run() {
    try {
      add_all();
    } catch (const std::exception& e) {
      if (as_json_ && added_ > 0) write_json();
      stop(error_of(e));
    }
    if (const int error = as_json_ ? write_json() : 0; error != 0 && error != EPIPE) stop(write_error(error));
  }

 private:
  static command_error write_error(int error) { return {failed, "cannot write to standard output: " + reason(error)}; }
  int write_json() const { return write_lines(json_text(json{{"ids", ids_}}, 2), signals_); }

  void add_all() {
    line_source lines(STDIN_FILENO, &signals_);
    int error = 0;
    for (auto batch = lines.next_batch(); !batch.empty(); batch = lines.next_batch()) {
      signals_.check();
      // A reader that has gone is no failure unless lines remain.
      if (error != 0) throw write_error(error);
      unconfirmed_ = std::move(batch);
      const auto ids = add_(node_, unconfirmed_);
      added_ += std::exchange(unconfirmed_, {}).size();
      if (as_json_)
        ids_.insert(ids_.end(), ids.begin(), ids.end());
      else
        error = write_lines(fmt::format("{}\n", fmt::join(ids, "\n")), signals_);
      if (error != 0 && error != EPIPE) throw write_error(error);
    }
    signals_.check();
  }

  [[noreturn]] void stop(const command_error& e) const {
    const bool is_certain = e.exit_status() != unknown_outcome;
    auto why = failed_lines(unconfirmed_, added_ + 1, e.code());
    if (const auto interruption = signals_.interruption())
      why +=
          interruption->what() + std::string(is_certain ? "" : " before the node responded, so the outcome is unknown");
    else
      why += e.what();
    if (added_ == 0) why += is_certain ? "; no line was added" : "; no other line was added";
    const command_error error(e.exit_status(), why, e.code());
    const auto advice = is_certain ? fmt::format(", so continue with line {}", added_ + 1) : "";
    signals_.exit_with(added_ == 0 ? error
                                   : partly_done(error, fmt::format("lines 1 to {} were added{}", added_, advice)));
  }

  const deferred_signals signals_;
  client node_;
  const batch_adder& add_;
  const bool as_json_;
  std::size_t added_ = 0;
  std::vector<std::string> unconfirmed_;  // This batch was passed to `add_`, which has not returned.
  std::vector<std::uint64_t> ids_;        // They are kept only for JSON.
};

}  // namespace

void import_lines(client node, const batch_adder& add, bool as_json) {
  line_import(std::move(node), add, as_json).run();
}

}  // namespace coterie::command
