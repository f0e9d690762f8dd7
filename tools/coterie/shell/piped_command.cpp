#include "shell/piped_command.hpp"

#include <cerrno>
#include <limits>
#include <utility>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <fmt/format.h>

#include "shell/errors.hpp"
#include "shell/output.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr std::size_t most_unwritten = 4u << 20;
constexpr std::size_t longest_whole_line = 2u << 20;  // longer ones are passed on in parts
constexpr std::size_t kept_of_last_line = 1'000;

line_writer::options without_gaps() { return {.most = std::numeric_limits<std::size_t>::max()}; }

[[noreturn]] void lack(const char* what) {
  throw command_error(failed,
                      fmt::format("cannot create {} ({}): check the limits on files and memory", what, reason(errno)));
}

}  // namespace

shared_output::shared_output() : out(STDOUT_FILENO, without_gaps()), errors(STDERR_FILENO, without_gaps()) {}

bool shared_output::is_full() const { return out.waiting() + errors.waiting() > most_unwritten; }

piped_command::piped_command(spawn_options o, std::string_view input, shared_output& to)
    : out_{to.out}, errors_{to.errors} {
  // A file in memory holds all of the input at once, whenever the command reads it.
  descriptor in, out, errors;
  in.fd = ::memfd_create("coterie-input", MFD_CLOEXEC);
  if (in.fd < 0 || ::pwrite(in.fd, input.data(), input.size(), 0) != static_cast<ssize_t>(input.size()))
    lack("a command's input");
  out_.open(out);
  errors_.open(errors);
  o.input = in.fd;
  o.output = out.fd;
  o.error = errors.fd;
  process_.emplace(o);
}

void piped_command::wait_on(std::vector<pollfd>& all) const {
  for (const auto* s : {&out_, &errors_}) all.push_back({s->from.fd, POLLIN, 0});
}

void piped_command::pass_on() {
  out_.read();
  errors_.read();
}

void piped_command::collect() {
  if (end_) return;
  end_ = process_->try_wait();
  if (!end_) return;
  pass_on();
  const auto notice = end_->leftover_notice();
  if (notice && !errors_.rest.empty()) errors_.rest += '\n';
  for (auto* each : {&out_, &errors_}) each->give(each->rest.size());
  if (notice) errors_.to.add(complaint(*notice));
}

std::string piped_command::failure_message() const {
  return cut(end_->failure_message(errors_.last.empty() ? out_.last : errors_.last), kept_of_last_line);
}

void piped_command::stream::open(descriptor& for_the_command) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) lack("a pipe");
  from.fd = ends[0];
  for_the_command.fd = ends[1];
  ::fcntl(from.fd, F_SETFL, O_NONBLOCK);
}

void piped_command::stream::read() {
  std::array<char, 65'536> room;
  // A command may make its pipe as large as 1 MiB.
  for (int parts = 0; parts < 16 && from.fd >= 0; ++parts) {
    const auto n = ::read(from.fd, room.data(), room.size());
    if (n < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (n <= 0) return from.close();
    const std::string_view part(room.data(), static_cast<std::size_t>(n));
    captured += part.substr(0, max_captured - captured.size());
    rest += part;
    if (const auto end = part.rfind('\n'); end != part.npos)
      give(rest.size() - part.size() + end + 1);
    else if (rest.size() > longest_whole_line)
      give(rest.size());
  }
}

void piped_command::stream::give(std::size_t size) {
  if (size == 0) return;
  const auto lines = rest.substr(0, size);
  rest.erase(0, size);
  to.add(lines);
  const auto end = without_leftover_notice(lines).find_last_not_of(" \t\r\n");
  if (end == lines.npos) return;
  const auto begin = lines.rfind('\n', end) + 1;  // zero when it is the first
  last = cut(std::string_view(lines).substr(begin, end + 1 - begin), kept_of_last_line);
}

}  // namespace coterie::command
