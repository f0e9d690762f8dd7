#include "settings/config_file.hpp"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/duration_text.hpp"
#include "base/overloaded.hpp"
#include "base/spelling.hpp"
#include "settings/assign.hpp"
#include "settings/check.hpp"
#include "settings/text_file.hpp"
#include "settings/toml.hpp"

namespace coterie::settings {

namespace {

/// Shortens a key for a message, without splitting a character.
std::string shortened_key(const std::string& key) {
  std::size_t size = 100;
  if (key.size() <= size) return key;
  while (size > 0 && (static_cast<unsigned char>(key[size]) & 0xc0) == 0x80) --size;
  return key.substr(0, size) + "...";
}

/// A value in the file. Its functions throw config_error.
struct file_entry {
  const toml::node& value;
  const std::string& file;
  std::string key;

  std::string described() const {
    return fmt::format("{}: line {}: {}", file, value.source().begin.line, shortened_key(key));
  }
  [[noreturn]] void wrong(const std::string& what) const { throw config_error{described() + what}; }
  [[noreturn]] void unknown(const std::vector<std::string>& known) const {
    const auto meant = nearest(key.substr(key.rfind('.') + 1), known);
    wrong(" is not a known setting: " +
          (meant ? "did you mean " + *meant + "?" : "coterie config --sample lists all settings"));
  }
};

std::string text_in(const file_entry& e) {
  if (const auto s = e.value.value_exact<std::string>()) return *s;
  e.wrong(" must be a string in quotes");
}

unsigned number_in(const file_entry& e) {
  const auto v = e.value.value_exact<std::int64_t>();
  if (!v || *v < 0 || *v > 1'048'576) e.wrong(" must be a whole number from 0 to 1048576");
  return static_cast<unsigned>(*v);
}
bool flag_in(const file_entry& e) {
  if (const auto b = e.value.value_exact<bool>()) return *b;
  e.wrong(" must be true or false");
}

ms duration_in(const file_entry& e) {
  const auto d = e.value.is_string() ? parse_duration(text_in(e)) : std::nullopt;
  if (!d) e.wrong(" must be a duration in quotes, e.g. \"5s\" or \"1m30s\"");
  return *d;
}

texts texts_in(const file_entry& e) {
  std::vector<std::string> r;
  if (const auto* a = e.value.as_array()) {
    for (const auto& x : *a) r.push_back(text_in({x, e.file, e.key}));
    return r;
  }
  e.wrong(" must be a list of strings, e.g. [\"a\", \"b\"]");
}

/// Reads a table of strings with any keys. A table with a header extends to the next one, so it also takes the settings
/// that were appended to the file.
pairs open_table_in(const file_entry& e, texts& warnings) {
  const auto& table = *e.value.as_table();
  // Only a header stands on a line before the first key. An inline table and a dotted key do not.
  bool has_header = true;
  for (const auto& [k, v] : table) has_header = has_header && v.source().begin.line > table.source().begin.line;
  pairs all;
  for (const auto& [k, v] : table) {
    const file_entry item{v, e.file, std::string(k.str())};
    auto name = item.key;
    std::ranges::replace(name, '_', '-');
    if (has_header && find(name) != nullptr) {
      const auto misplaced =
          fmt::format(" is below [{}], so it is not read as a setting: move it above the first table", e.key);
      if (!v.is_string()) item.wrong(misplaced);
      warnings.push_back(item.described() + misplaced + ", or write this table inline if it belongs there");
    }
    all.emplace(item.key, text_in({v, e.file, e.key}));
  }
  return all;
}

runner_table runner_in(const file_entry& e, const config_source& source, texts& warnings) {
  const auto* t = e.value.as_table();
  if (t == nullptr) e.wrong(fmt::format(" must be a table, e.g. [{}]", e.key));
  runner_table r;
  for (const auto& [k, v] : *t) {
    const std::string key(k.str());
    const file_entry x{v, e.file, e.key + "." + key};
    if (key == "command") {
      r.command = texts_in(x);
    } else if (key == "user") {
      r.user = text_in(x);
      if (const auto why = source.check_user ? source.check_user(r.user) : ""; !why.empty()) x.wrong(": " + why);
    } else if (key == "directory") {
      r.directory = text_in(x);
      if (r.directory != "~" && !r.directory.starts_with("~/") && !r.directory.starts_with('/'))
        x.wrong(" must begin with / or ~/");
    } else if (key == "timeout") {
      r.timeout = duration_in(x);
    } else if (key == "grace") {
      r.grace = duration_in(x);
    } else if (key == "env") {
      if (!v.is_table()) x.wrong(" must be a table, e.g. env = {TARGET = \"/srv\"}");
      const auto variables = open_table_in(x, warnings);
      r.environment.assign(variables.begin(), variables.end());
    } else {
      if (find(key) != nullptr) x.wrong(" is not an option of a runner: move this setting above the first table");
      x.unknown({"command", "user", "directory", "timeout", "grace", "env"});
    }
  }
  if (r.command.empty()) e.wrong(" needs a command, e.g. command = [\"/usr/bin/backup\"]");
  return r;
}

// ---- each kind of setting ------------------------------------------------------------------------------------------

std::string word_in(const file_entry& e, const setting& s) {
  auto word = text_in(e);
  const auto* only = std::get_if<one_of>(&s.may);
  if (only == nullptr) return word;
  const auto known = only->list();
  if (std::find(known.begin(), known.end(), word) != known.end()) return word;
  e.wrong(fmt::format(" must be {}, not '{}'", allowed(s), word));
}

bool switch_in(const file_entry& e, const setting& s, values& o) {
  if (std::holds_alternative<one_of>(s.may)) return !word_in(e, s).empty();
  const auto* other = std::get_if<or_text>(&s.may);
  if (other != nullptr) o.*other->where = e.value.is_string() ? text_in(e) : "";
  return (other != nullptr && e.value.is_string()) || flag_in(e);
}

pairs pairs_in(const file_entry& e, const setting& s, texts& warnings) {
  if (!e.value.is_table()) e.wrong(fmt::format(" must be a table, e.g. {} = {}", s.name, s.example));
  return open_table_in(e, warnings);
}

void apply_entry(values& o, const file_entry& e) {
  const auto* s = find(e.key);
  if (s == nullptr) {
    auto known = names();
    known.emplace_back("runner");
    e.unknown(known);
  }
  with_value(*s, o,
             overloaded{
                 [&](bool& to) { to = switch_in(e, *s, o); },
                 [&](std::unsigned_integral auto& to) { to = number_in(e); },
                 [&](ms& to) { to = duration_in(e); },
                 [&](std::string& to) { to = word_in(e, *s); },
                 [&](std::filesystem::path& to) { to = expand_home(text_in(e)); },
                 [&](texts& to) { to = texts_in(e); },
                 [&](pairs& to) { to = pairs_in(e, *s, o.warnings); },
             });
  if (const auto valid = check(*s, o, e.described()); !valid) throw config_error{valid.error().message, false};
  if (s->where == member(&values::key_file)) o.key_data.reset();
}

config_contents apply_document(values& to, const toml::table& document, const config_source& source) {
  const auto place = [&](const toml::node& n) { return fmt::format("{}:{}", source.file, n.source().begin.line); };
  config_contents contents;
  pairs keys_used;  // by the name of their setting
  for (const auto& [k, v] : document) {
    std::string key(k.str());
    std::replace(key.begin(), key.end(), '_', '-');
    const file_entry e{v, source.file, key};
    const auto* row = find(key);
    const auto setting_name = row == nullptr ? key : std::string(row->name);
    if (const auto& first = keys_used.emplace(setting_name, key).first->second; first != key)
      e.wrong(fmt::format(" and {} are two names for the same setting: keep only {}", first, setting_name));
    if (key == key_data_name) e.wrong(" cannot be set in a configuration file: set key to the path of a key file");
    if (key == "runner") {
      if (!v.is_table()) e.wrong(" must be a table, e.g. [runner.backup]");
      for (const auto& [name, r] : *v.as_table()) {
        const std::string n(name.str());
        contents.runners[n] = runner_in({r, source.file, "runner." + n}, source, to.warnings);
        contents.sources["runner." + n] = place(r);
      }
    } else if (std::ranges::count(source.overridden, setting_name) == 0) {
      apply_entry(to, e);
      contents.sources[setting_name] = place(v);
    }
  }
  return contents;
}

}  // namespace

tl::expected<config_contents, config_error> read_config_file(values& to, const config_source& source) {
  const auto text = source.text ? result<std::string>(*source.text) : read_text(expand_home(source.file));
  if (!text) return tl::unexpected(config_error{text.error().message});
  try {
    auto changed = to;
    auto contents = apply_document(changed, parse_toml(*text), source);
    to = std::move(changed);
    return contents;
  } catch (const toml::parse_error& e) {
    return tl::unexpected(
        config_error{fmt::format("{}: line {}: {}", source.file, e.source().begin.line, e.description())});
  } catch (const config_error& e) {
    return tl::unexpected(e);
  }
}

result<void> read_application_config(values& to, const std::string& file) {
  const auto contents = read_config_file(to, {file});
  if (!contents) return fail(errc::bad_argument, contents.error().message);
  texts ignored;
  for (const auto& [name, place] : contents->sources)
    if (const auto* row = find(name); row == nullptr || is_for_cli_only(*row)) ignored.push_back(name);
  if (!ignored.empty()) ignore_cli_settings(to, fmt::format("{} in {}", fmt::join(ignored, ", "), file));
  return {};
}

}  // namespace coterie::settings
