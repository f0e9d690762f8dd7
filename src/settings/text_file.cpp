#include "settings/text_file.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <fstream>
#include <system_error>
#include <utility>

#include <pwd.h>
#include <unistd.h>

#include <fmt/format.h>

#include "base/text_encoding.hpp"

namespace coterie::settings {

result<std::string> read_text(const std::string& file, std::size_t max_bytes) {
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  std::string all(max_bytes + 1, '\0');
  in.read(all.data(), static_cast<std::streamsize>(all.size()));
  all.resize(static_cast<std::size_t>(in.gcount()));
  if (!in.is_open() || in.bad())
    return fail(errc::bad_argument, fmt::format("cannot read {} ({}): check the path and its permissions", file,
                                                std::generic_category().message(errno != 0 ? errno : EISDIR)));
  if (all.size() > max_bytes)
    return fail(errc::bad_argument,
                fmt::format("{} has more than {} KiB: check that it is the right file", file, max_bytes >> 10));
  auto decoded = decode_text(all);
  if (!decoded) return fail(errc::bad_argument, fmt::format("{}: {}", file, decoded.error().message));
  auto text = std::move(*decoded);
  if (text.find('\n') == text.npos) std::ranges::replace(text, '\r', '\n');
  if (const auto zero = text.find('\0'); zero != text.npos)
    return fail(errc::bad_argument,
                fmt::format("{}: line {} has a zero byte: the file must be text in UTF-8 or UTF-16", file,
                            std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(zero), '\n') + 1));
  return text;
}

std::string expand_home(const std::string& path) {
  if (path != "~" && !path.starts_with("~/")) return path;
  const char* home = std::getenv("HOME");
  passwd account{};
  std::array<char, 16'384> strings{};
  if (home == nullptr || *home == '\0') {
    passwd* user = nullptr;
    ::getpwuid_r(::geteuid(), &account, strings.data(), strings.size(), &user);
    home = user != nullptr ? user->pw_dir : nullptr;
  }
  return home == nullptr ? path : home + path.substr(1);
}

}  // namespace coterie::settings
