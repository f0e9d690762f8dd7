#include "zones/database.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "base/hash.hpp"
#include "base/sort.hpp"
#include "calendar/schedule.hpp"
#include "zones/tzif.hpp"

namespace coterie::zones {
namespace {

namespace fs = std::filesystem;

constexpr int max_parts = 3;  // America/Argentina/Salta

/// So no name leads out of the folder. Other files there have a dot in theirs.
bool is_part(std::string_view s) {
  const auto belongs = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' || c == '-' ||
           c == '+';
  };
  return !s.empty() && std::ranges::all_of(s, belongs);
}

/// Copies with other clocks, what this machine alone calls so, and the name for "not set".
bool is_no_zone(std::string_view first_part) {
  constexpr std::array<std::string_view, 5> others{"posix", "right", "localtime", "posixrules", "Factory"};
  return std::ranges::find(others, first_part) != others.end();
}

bool is_name(std::string_view name) {
  if (is_no_zone(name.substr(0, name.find('/')))) return false;
  int parts = 1;
  for (auto slash = name.find('/'); slash != name.npos; slash = name.find('/'), ++parts) {
    if (!is_part(name.substr(0, slash))) return false;
    name.remove_prefix(slash + 1);
  }
  return is_part(name) && parts <= max_parts;
}

/// Names of files below the folder, sorted.
std::vector<std::string> names_in(const fs::path& folder) {
  std::vector<std::string> names;
  const auto look = [&](const auto& again, const std::string& above, int parts) -> void {
    std::error_code ec;
    for (fs::directory_iterator it(folder / above, ec), end; !ec && it != end; it.increment(ec)) {
      const auto part = it->path().filename().string();
      if (!is_part(part) || (above.empty() && is_no_zone(part))) continue;
      std::error_code unknown;
      if (!it->is_directory(unknown))
        names.push_back(above + part);
      else if (parts < max_parts)
        again(again, above + part + "/", parts + 1);
    }
  };
  look(look, "", 1);
  sort_by(names);
  return names;
}

/// Nullopt when it is no plain file of a usual size. Does not wait, whatever it is.
std::optional<bytes> contents(const fs::path& file, std::size_t most = max_file_size) {
  const int fd = ::open(file.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return std::nullopt;
  struct ::stat about {};
  std::optional<bytes> found;
  if (::fstat(fd, &about) == 0 && S_ISREG(about.st_mode)) {
    found.emplace(std::min(static_cast<std::size_t>(about.st_size), most));
    std::size_t size = 0;
    for (ssize_t n = 1; n > 0 && size < found->size(); size += static_cast<std::size_t>(std::max<ssize_t>(n, 0)))
      n = ::read(fd, found->data() + size, found->size() - size);
    found->resize(size);
  }
  ::close(fd);
  return found;
}

/// Former names, and what they stand for now. A package may leave out their files (Debian's tzdata-legacy has them),
/// and jobs go on by these names all the same.
std::map<std::string, std::string> former_names(const fs::path& folder) {
  std::map<std::string, std::string> names;
  const auto file = contents(folder / "tzdata.zi");
  auto text = file ? as_text(*file) : std::string_view();
  while (!text.empty()) {
    const auto line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    const auto blank = line.rfind(' ');
    if (!line.starts_with("L ") || blank < 2) continue;
    const auto now = line.substr(2, blank - 2), former = line.substr(blank + 1);
    if (is_name(now) && is_name(former)) names.emplace(former, now);
  }
  return names;
}

/// What its makers call it; a database without a name is told by what it says.
std::string version_of(const fs::path& folder, const calendar::zone_set& zones) {
  constexpr std::string_view mark = "# version ";
  if (const auto head = contents(folder / "tzdata.zi", 100)) {
    const auto text = as_text(*head);
    if (text.starts_with(mark)) return std::string(text.substr(mark.size(), text.find('\n') - mark.size()));
  }
  bytes all;
  for (const auto& [name, rules] : zones.rules) {
    put_big_endian(all, hash64(name));
    put_big_endian(all, rules->digest);
  }
  return all.empty() ? std::string() : fmt::format("without a name ({:08x})", hash64(all) >> 32);
}

}  // namespace

fs::path system_folder() {
  const char* chosen = std::getenv("TZDIR");
  return chosen != nullptr && *chosen != '\0' ? chosen : "/usr/share/zoneinfo";
}

std::uint64_t fingerprint(const fs::path& folder) {
  auto names = names_in(folder);
  names.emplace_back("tzdata.zi");
  bytes all;
  for (const auto& name : names) {
    struct ::stat about {};
    if (::stat((folder / name).c_str(), &about) != 0) continue;
    put_big_endian(all, hash64(name));
    for (const auto n :
         {static_cast<std::uint64_t>(about.st_ino), static_cast<std::uint64_t>(about.st_size),
          static_cast<std::uint64_t>(about.st_mtim.tv_sec), static_cast<std::uint64_t>(about.st_mtim.tv_nsec)})
      put_big_endian(all, n);
  }
  return hash64(all);
}

calendar::zone_set load(const fs::path& folder, const calendar::zone_set& before) {
  calendar::zone_set zones;
  std::map<std::uint64_t, std::shared_ptr<const calendar::zone_rules>> known;  // by contents: many names are links
  for (const auto& name : names_in(folder)) {
    const auto file = contents(folder / name);
    if (!file || !is_tzif(*file)) continue;
    auto& rules = known[hash64(*file)];
    if (!rules)
      if (auto read = read_tzif(name, *file)) rules = std::make_shared<const calendar::zone_rules>(std::move(*read));
    if (rules) zones.rules.emplace(name, rules);
  }
  for (const auto& [former, now] : former_names(folder))
    if (const auto it = zones.rules.find(now); it != zones.rules.end()) zones.rules.emplace(former, it->second);
  zones.version = zones.rules.empty() ? before.version : version_of(folder, zones);
  zones.rules.insert(before.rules.begin(), before.rules.end());
  return zones;
}

result<calendar::zone_rules> load_zone(const fs::path& folder, std::string_view name) {
  std::map<std::string, std::string> former;
  const auto read = [&](std::string spelled) -> result<calendar::zone_rules> {
    auto file = contents(folder / spelled);
    if (const auto it = former.find(spelled); !file && it != former.end()) file = contents(folder / it->second);
    if (!file || !is_tzif(*file)) return fail(errc::not_found, "");
    return read_tzif(std::move(spelled), *file);
  };
  if (name == "UTC") return calendar::zone_rules::utc();
  if (is_name(name))
    if (auto found = read(std::string(name)); found || found.error().code != errc::not_found) return found;
  // As people write it; UTC is known without a database.
  calendar::zone_set all;
  for (auto& known : names_in(folder)) all.rules.emplace(std::move(known), nullptr);
  former = former_names(folder);
  for (const auto& [known, now] : former) all.rules.emplace(known, nullptr);
  const auto spelled = all.spelled(name);
  if (spelled == "UTC") return calendar::zone_rules::utc();
  if (spelled)
    if (auto found = read(*spelled); found || found.error().code != errc::not_found) return found;
  return tl::unexpected(calendar::unknown_zone(all, name));
}

}  // namespace coterie::zones
