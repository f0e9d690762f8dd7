#include "secure/key_edit.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "base/text_encoding.hpp"
#include "secure/keyring.hpp"

namespace coterie::secure {

namespace {

struct file_line {
  std::string_view whole;  // with its end; only the last one may have none
  std::optional<key_line> key;
};

std::vector<file_line> lines_of(std::string_view text) {
  std::vector<file_line> out;
  if (const auto mark = byte_order_mark_of(text).bytes; !mark.empty()) {  // It stays first, whatever follows.
    out.push_back({mark, {}});
    text.remove_prefix(mark.size());
  }
  while (!text.empty()) {
    const auto line = text.substr(0, text.find('\n')).size();
    const auto whole = text.substr(0, line + 1);
    out.push_back({whole, read_key_line(whole)});
    text.remove_prefix(whole.size());
  }
  return out;
}

std::string_view line_end_of(std::string_view text) {
  const auto first = text.find('\n');
  return first != text.npos && first > 0 && text[first - 1] == '\r' ? "\r\n" : "\n";
}

auto find_key(const std::vector<file_line>& lines, std::string_view name) {
  return std::ranges::find_if(lines, [&](const auto& l) { return l.key && l.key->id.str() == name; });
}

}  // namespace

result<secret_text> with_keys(std::string_view text, std::string_view more) {
  if (const auto keys = keyring::parse(more, ""); !keys)
    return fail(keys.error().code, "the keys to install are not a valid key file: " + keys.error().message);
  auto known = lines_of(text);
  std::vector<std::string_view> parts{text};
  const auto end = line_end_of(text);
  for (const auto& l : lines_of(more)) {
    if (!l.key || find_key(known, l.key->id.str()) != known.end()) continue;
    if (parts.size() == 1 && !text.empty() && !text.ends_with('\n')) parts.push_back(end);
    parts.insert(parts.end(), {l.key->key, end});
    known.push_back(l);
  }
  return secret_text(parts);
}

result<secret_text> with_first(std::string_view text, std::string_view name) {
  const auto lines = lines_of(text);
  const auto wanted = find_key(lines, name);
  if (wanted == lines.end()) return fail(errc::not_found, fmt::format("the file has no key {}", name));
  const auto first = std::ranges::find_if(lines, [](const auto& l) { return l.key.has_value(); });
  std::vector<std::string_view> parts;
  for (auto l = lines.begin(); l != lines.end(); ++l) {
    if (l == first) {
      parts.push_back(wanted->whole);
      if (!wanted->whole.ends_with('\n') && wanted != first) parts.push_back(line_end_of(text));
    }
    if (l != wanted) parts.push_back(l->whole);
  }
  return secret_text(parts);
}

result<secret_text> without(std::string_view text, std::string_view name) {
  const auto lines = lines_of(text);
  const auto first = std::ranges::find_if(lines, [](const auto& l) { return l.key.has_value(); });
  if (first != lines.end() && first->key->id.str() == name)
    return fail(errc::bad_argument,
                fmt::format("the node still encrypts with the key {}: switch to another key first", name));
  std::vector<std::string_view> parts;
  for (const auto& l : lines)
    if (!l.key || l.key->id.str() != name) parts.push_back(l.whole);
  return secret_text(parts);
}

}  // namespace coterie::secure
