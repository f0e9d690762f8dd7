// Whole numbers on the command line. CLI11 alone reads 010 as octal, saturates on overflow and wraps negative numbers.
#include <charconv>
#include <cstdint>
#include <limits>

#include <fmt/format.h>

#include "words/grammar.hpp"

namespace coterie::command {

namespace {

/// Rewrites `word` as a plain decimal number. Returns an error message, or an empty string.
template <class Integer>
std::string normalize_number(std::string& word) {
  if (word.empty()) return {};  // The option decides whether it accepts that.
  std::string digits = CLI::detail::trim_copy(word);
  if (digits.starts_with('+')) digits.erase(0, 1);
  const std::size_t sign = digits.starts_with('-') ? 1 : 0;
  const bool is_hex = digits.compare(sign, 2, "0x") == 0 || digits.compare(sign, 2, "0X") == 0;
  if (is_hex) digits.erase(sign, 2);
  Integer number = 0;
  const auto* end = digits.data() + digits.size();
  const auto read = std::from_chars(digits.data(), end, number, is_hex ? 16 : 10);
  if (read.ec != std::errc{} || read.ptr != end)
    return fmt::format("'{}' is not a whole number from {} to {}", word, std::numeric_limits<Integer>::min(),
                       std::numeric_limits<Integer>::max());
  word = std::to_string(number);
  return {};
}

/// Rewrites `word` as a number of bytes, rounded down. Returns an error message, or an empty string.
std::string normalize_size(std::string& word) {
  const auto text = CLI::detail::trim_copy(word);
  const auto unit_begins = text.find_last_of("0123456789") + 1;
  auto number = unit_begins == 0 && !text.empty() ? "1" : text.substr(0, unit_begins);
  auto unit = "1" + text.substr(unit_begins);
  // CLI11 replaces the unit with its number of bytes, or reports the units that it knows.
  if (auto error = CLI::AsSizeValue(true)(unit); !error.empty()) return error;
  std::uint64_t bytes = 0, divisor = 1;
  bool is_valid = !number.empty();
  if (const auto point = number.find('.'); point != number.npos) {
    number.erase(point, 1);
    for (auto i = point; i < number.size(); ++i) is_valid = is_valid && !__builtin_mul_overflow(divisor, 10u, &divisor);
  }
  if (!is_valid || !normalize_number<std::uint64_t>(number).empty() ||
      __builtin_mul_overflow(std::stoull(number), std::stoull(unit), &bytes))
    return fmt::format("'{}' is not a size, or is too large: write a number with a unit, e.g. 500MB or 1.5GiB", word);
  if (bytes > 0 && bytes < divisor) return fmt::format("'{}' is less than one byte: add a unit, e.g. 0.5GiB", word);
  word = std::to_string(bytes / divisor);
  return {};
}

}  // namespace

CLI::Validator signed_number() { return {normalize_number<std::int64_t>, ""}; }
CLI::Validator unsigned_number() { return {normalize_number<std::uint64_t>, ""}; }
CLI::Validator byte_size() { return {normalize_size, ""}; }

void check_all_numbers(CLI::App& app) {
  for (auto* option : own_options(app)) {
    const auto described = option->get_type_name();
    const auto type = described.substr(0, described.find(':'));
    if (type == "INT") option->transform(signed_number());
    if (type == "UINT") option->transform(unsigned_number());
  }
  for (auto* command : app.get_subcommands([](CLI::App*) { return true; })) check_all_numbers(*command);
}

}  // namespace coterie::command
