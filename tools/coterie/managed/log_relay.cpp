#include "managed/log_relay.hpp"

#include <array>
#include <utility>

#include "shell/json_input.hpp"

namespace coterie::command {

log_relay::log_relay(const std::filesystem::path& directory, receiver to)
    : lock_(directory / "reader.lock"), to_(std::move(to)) {
  const auto path = directory / log_pipe_name;
  if (::mkfifo(path.c_str(), 0600) == 0 || errno == EEXIST)
    pipe_ = ::open(path.c_str(), O_RDWR | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW);
  if (pipe_ < 0)
    throw command_error(failed, fmt::format("cannot create {} ({}): use a local disk", path.string(), reason(errno)));
}

log_relay::~log_relay() { ::close(pipe_); }

void log_relay::forward() {
  constexpr std::size_t max_line = 256u << 10;
  is_reader_ = lock_.try_lock(LOCK_EX);
  std::array<char, 64u << 10> buffer;
  const auto size = is_reader_ ? ::read(pipe_, buffer.data(), buffer.size()) : 0;
  for (const char c : std::string_view(buffer.data(), size > 0 ? size : 0))
    if (c == '\n')
      forward_line(std::exchange(line_, {}));
    else if (line_.size() < max_line)
      line_ += c;
}

// A line that is not JSON comes from a crash.
void log_relay::forward_line(const std::string& line) const {
  const auto record = parse_json_input(line);
  record.is_object() ? to_(record.value("level", "info"), record.value("message", "")) : to_("error", line);
}

}  // namespace coterie::command
