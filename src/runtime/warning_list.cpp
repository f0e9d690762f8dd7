#include "runtime/warning_list.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

namespace coterie::runtime {

namespace {
std::string without_middle(const std::string& text) {
  constexpr std::string_view gap = "...";
  constexpr std::size_t head = 100, tail = engine::local_warnings::max_text_bytes - head - gap.size();
  if (text.size() <= engine::local_warnings::max_text_bytes) return text;
  const auto is_inside_character = [&](std::size_t i) { return (static_cast<unsigned char>(text[i]) & 0xc0) == 0x80; };
  auto from = head, to = text.size() - tail;
  while (from > 0 && is_inside_character(from)) --from;
  while (is_inside_character(to)) ++to;
  return std::string(text).replace(from, to - from, gap);
}
}  // namespace

std::optional<warning_list::change> warning_list::set(source of, std::vector<std::string> texts) {
  std::erase(texts, "");
  auto& known = texts_[of];
  if (known == texts) return std::nullopt;
  change c;
  for (const auto& text : texts)
    if (std::ranges::find(known, text) == known.end()) c.added.push_back(text);
  known = std::move(texts);
  for (const auto& entry : texts_)
    for (const auto& text : entry.second) c.all.texts.push_back(without_middle(text));
  return c;
}

}  // namespace coterie::runtime
