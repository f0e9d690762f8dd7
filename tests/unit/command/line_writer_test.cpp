// Lines for a pipe that somebody reads late, or never.
#include "shell/line_writer.hpp"

#include <array>
#include <string>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "catch.hpp"

namespace {

using namespace std::chrono_literals;
using coterie::command::line_writer;

struct small_pipe {
  std::array<int, 2> ends{};
  std::string text{};

  small_pipe() {
    REQUIRE(::pipe2(ends.data(), O_CLOEXEC) == 0);
    ::fcntl(ends[1], F_SETPIPE_SZ, 4'096);
  }
  ~small_pipe() {
    for (const int fd : ends) ::close(fd);
  }
  void fill() {
    const std::string all(static_cast<std::size_t>(::fcntl(ends[1], F_GETPIPE_SZ)), '-');
    REQUIRE(::write(ends[1], all.data(), all.size()) == std::ssize(all));
  }
  void read_until(std::string_view what) {
    std::array<char, 4'096> part{};
    while (text.find(what) == std::string::npos) {
      const auto n = ::read(ends[0], part.data(), part.size());
      REQUIRE(n > 0);
      text.append(part.data(), static_cast<std::size_t>(n));
    }
  }
};

line_writer::options options() {
  return {.most = 10'000,
          .most_minor = 5'000,
          .gap = [](auto n) { return fmt::format("{} missing\n", n); },
          .patience_at_end = 10ms};
}

TEST_CASE("who writes lines waits for no reader; those that there was no room for are counted where they would be") {
  constexpr int lines = 10'000;
  small_pipe p;
  line_writer w(p.ends[1], options());
  for (int i = 0; i < lines; ++i) w.add(fmt::format("{}\n", i));
  int next = 0, gaps = 0;
  while (next < lines) {
    p.read_until("\n");
    const auto end = p.text.find('\n');
    const auto line = p.text.substr(0, end);
    p.text.erase(0, end + 1);
    if (line.ends_with(" missing")) {
      next += std::stoi(line);
      ++gaps;
    } else {
      REQUIRE(line == std::to_string(next++));
    }
  }
  CHECK(next == lines);
  CHECK(gaps > 0);
}

TEST_CASE("minor lines leave room for others") {
  small_pipe p;
  p.fill();  // Otherwise, the writer could make room for the last minor lines.
  line_writer w(p.ends[1], options());
  for (int i = 0; i < 3'000; ++i) w.add("123456789\n", line_writer::kind::minor);
  w.wait_for_room();  // in vain
  w.add("important\n");
  p.read_until("important\n");
  CHECK(p.text.find(" missing\nimportant\n") != std::string::npos);
}

TEST_CASE("where nobody reads, the end comes all the same") {
  small_pipe p;
  line_writer w(::dup(p.ends[1]), options());  // Its blocked thread outlives it, so the descriptor must stay open.
  for (int i = 0; i < 3'000; ++i) w.add("123456789\n");
}

}  // namespace
