// Text as people save and type it: encodings, ends of lines, words with a slip. Knows files, nothing of nodes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/shell_word.hpp"
#include "base/spelling.hpp"
#include "base/text_encoding.hpp"
#include "settings/text_file.hpp"

namespace coterie::command {

class deferred_signals;

using settings::expand_home;

/// A whole file as UTF-8. Throws command_error when it can't be read, is too large, or is no text.
std::string read_text(const std::string& file, std::size_t max_bytes = 1u << 20);
/// Returns all of standard input unchanged. Throws an error about the `what` if there are more than `max` bytes.
std::string read_standard_input(const char* what, std::size_t max);

/// Reads the lines of a descriptor, without their LF or CRLF. In input that has no LF at all, CR ends a line.
class line_source {
 public:
  /// With `signals`, each read throws their interruption once there is one.
  explicit line_source(int fd, const deferred_signals* signals = nullptr) : fd_(fd), signals_(signals) {}
  /// Waits for it. Throws command_error for a read error, input that is not text, or a line of more than 16 MiB.
  std::optional<std::string> next();
  /// next() would give one at once.
  bool ready();
  /// Waits for one, and adds those that are ready, as many as go into one request. Empty at the end.
  std::vector<std::string> next_batch();

 private:
  bool read(bool wait);
  const int fd_;
  const deferred_signals* const signals_;
  text_decoder decoder_;
  std::string text_;
  std::size_t at_ = 0;
  char line_end_ = 0;  // LF or CR; zero until the input has shown which
  bool ended_ = false;
};

/// At most so many bytes of UTF-8, and no part of a character.
std::string cut(std::string_view, std::size_t size);
/// Like cut(), but appends "..." if the text was longer.
std::string beginning_of(const std::string&, std::size_t size);

}  // namespace coterie::command
