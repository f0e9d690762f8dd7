#include "run/manifests.hpp"

#include <algorithm>
#include <cctype>
#include <exception>
#include <future>
#include <memory>
#include <string_view>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "base/sort.hpp"
#include "base/time.hpp"
#include "coterie/error.hpp"
#include "coterie/files.hpp"
#include "settings/toml.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace fs = std::filesystem;

namespace {

constexpr std::size_t max_manifests = 1'000;
constexpr std::uintmax_t max_size = 64 << 10;  // of a manifest
constexpr std::size_t max_text = 255;          // bytes of a name or a version

struct unusable {
  std::string why;
};

/// *.toml in any case. Hidden files are what editors leave.
bool is_manifest(const fs::path& p) {
  auto ending = p.extension().string();
  std::ranges::transform(ending, ending.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
  return ending == ".toml" && !p.filename().string().starts_with('.');
}

/// What a node takes: printable, no control characters of ASCII or Latin-1.
bool is_printable(std::string_view s) {
  for (std::size_t i = 0; i < s.size(); ++i) {
    const auto c = static_cast<unsigned char>(s[i]);
    if (c < 0x20 || c == 0x7f) return false;
    if (c == 0xc2 && i + 1 < s.size() && static_cast<unsigned char>(s[i + 1]) < 0xa0) return false;
  }
  return true;
}

std::string text_of(const toml::table& t, std::string_view key) {
  const auto* v = t.get(key);
  if (v == nullptr) throw unusable{fmt::format("it has no {0}: add {0} = \"...\"", key)};
  const auto text = v->value_exact<std::string>();
  const auto line = v->source().begin.line;
  if (!text) throw unusable{fmt::format("line {}: {} must be a string in quotes", line, key)};
  if (text->empty() || text->size() > max_text || !is_printable(*text))
    throw unusable{fmt::format("line {}: {} must have 1 to {} printable bytes", line, key, max_text)};
  return *text;
}

/// Returns the declared version, with the digest of the plugin's artifact if the manifest names one.
std::string manifest_version(const toml::table& t, const fs::path& directory) {
  auto declared = text_of(t, "version");
  if (!t.contains("artifact")) return declared;
  const auto artifact = fs::path(text_of(t, "artifact")).lexically_normal();
  if (artifact.is_absolute() || *artifact.begin() == "..")
    throw unusable{"artifact must be a relative path inside the plugins directory"};
  try {
    declared = plugin_version(declared, directory / artifact);
  } catch (const error& e) {
    throw unusable{e.what()};
  }
  if (declared.size() > max_text)
    throw unusable{fmt::format("the version and its digest have more than {} bytes: shorten the version", max_text)};
  return declared;
}

std::pair<std::string, manifest> read_manifest(const fs::path& p) {
  if (!fs::is_regular_file(p)) throw unusable{"it is not a regular file"};
  if (fs::file_size(p) > max_size) throw unusable{fmt::format("it has more than {} KiB", max_size >> 10)};
  const auto text = read_text(p.string());
  if (std::ranges::all_of(text, [](unsigned char c) { return std::isspace(c) != 0; })) throw unusable{"it is empty"};
  const auto t = settings::parse_toml(text);
  manifest m{p.filename().string(), manifest_version(t, p.parent_path()), false};
  if (const auto* v = t.get("cluster_compatible")) {
    if (!v->is_boolean())
      throw unusable{fmt::format("line {}: cluster_compatible must be true or false", v->source().begin.line)};
    m.cluster_compatible = v->value_or(false);
  }
  return {text_of(t, "name"), std::move(m)};
}

/// In the order of their files' names, so that all nodes come to the same.
manifests read_all(const fs::path& folder) {
  manifests all;
  std::vector<fs::path> files;
  std::error_code ec;
  fs::directory_iterator it(folder, ec);
  if (ec == std::errc::no_such_file_or_directory) return all;
  all.found = true;
  for (; !ec && it != fs::directory_iterator(); it.increment(ec)) {
    if (!is_manifest(it->path())) continue;
    if (files.size() == max_manifests)
      throw command_error(
          failed, fmt::format("{} has more than {} manifests, which is the limit: remove unused plugin manifests",
                              folder.string(), max_manifests));
    files.push_back(it->path());
  }
  if (ec) throw command_error(failed, fmt::format("{} can't be read: {}", folder.string(), ec.message()));
  sort_by(files);
  for (const auto& p : files) {
    const auto wrong = [&](std::string_view why) { all.wrong.push_back(fmt::format("{}: {}", p.string(), why)); };
    try {
      auto [name, m] = read_manifest(p);
      const auto [known, is_new] = all.plugins.try_emplace(std::move(name), m);
      if (is_new) continue;
      const auto& first = known->second;
      wrong(fmt::format(
          "{} also declares the plugin {}{}: remove one of the two manifests", first.file, known->first,
          first.version == m.version ? "" : fmt::format(", with version {}, which takes precedence", first.version)));
    } catch (const unusable& e) {
      wrong(e.why);
    } catch (const toml::parse_error& e) {
      wrong(fmt::format("line {}: {}", e.source().begin.line, e.description()));
    } catch (const fs::filesystem_error& e) {
      wrong(e.code().message());
    } catch (const command_error& e) {  // names the file itself
      all.wrong.emplace_back(e.what());
    }
  }
  return all;
}

}  // namespace

manifests read_manifests(const fs::path& shared_home, ms patience) {
  // A file system that is gone keeps whoever touches it: that is a thread which nobody needs any more then.
  auto read = std::make_shared<std::packaged_task<manifests()>>([p = shared_home / "plugins"] { return read_all(p); });
  auto done = read->get_future();
  std::thread([read] { (*read)(); }).detach();
  if (done.wait_for(saturated(patience)) != std::future_status::ready)
    throw command_error(timed_out,
                        fmt::format("the shared directory {} does not answer: check its mount", shared_home.string()));
  return done.get();
}

void add_manifests(settings::values& n, const std::function<void(const std::string&)>& warn) {
  if (n.shared_home.empty()) return;
  const auto trouble = [&](const std::string& what) {
    if (n.refuse_on_plugin_mismatch)
      throw command_error(
          failed,
          what + ": with --refuse-on-plugin-mismatch, a node does not start unless it can read all plugin manifests");
    warn(what);
  };
  manifests all;
  try {
    all = read_manifests(n.shared_home, ms(5'000));
  } catch (const command_error& e) {
    return trouble(fmt::format("{}; its plugin manifests were not read", e.what()));
  }
  for (const auto& w : all.wrong) trouble(w);
  if (!all.found && n.plugins.empty() && n.refuse_on_plugin_mismatch)
    trouble(fmt::format("{} has no folder `plugins`", n.shared_home.string()));
  for (const auto& [name, m] : all.plugins) n.plugins.try_emplace(name, m.version);
}

}  // namespace coterie::command
