// What people write: cron expressions, addresses, ids, durations, environment variables and encoded text. The
// first byte chooses, and the rest is the text.
//
// With libFuzzer this is a target. Without (COTERIE_STANDALONE) it is a program: `fuzz_text N FOLDER` damages the files
// of the folder N times at random.
#include <array>
#include <cstdlib>

#include "base/address.hpp"
#include "base/duration_text.hpp"
#include "base/ids.hpp"
#include "base/text_encoding.hpp"
#include "calendar/expression.hpp"
#include "calendar/schedule.hpp"
#include "fuzz/standalone.hpp"
#include "settings/check.hpp"
#include "settings/environment.hpp"

using namespace coterie;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 6) {
    case 0: {
      const auto e = calendar::expression::parse(text);
      if (!e) {
        // The complaint points into the text.
        if (e.error().first + e.error().second > text.size() + 1) std::abort();
        break;
      }
      const auto utc = calendar::zone_rules::utc();
      const wall_time from(1'800'000'000'000ms);
      const auto next = e->next(from, utc);
      if (next && *next <= from) std::abort();
      if (next && e->count(from + 1ms, *next, utc) != 1) std::abort();
      break;
    }
    case 1:
      // What was read is printed so that it reads the same.
      if (const auto a = address::parse(text)) {
        const auto again = address::parse(a->str());
        if (!again || *again != *a) std::abort();
      }
      break;
    case 3:
      if (const auto d = parse_duration(text); d && parse_duration(std::to_string(d->count()) + "ms") != d)
        std::abort();
      break;
    case 4: {
      // Whether the variable is accepted or not, the settings remain valid.
      const std::string variable(text);
      const std::array<const char*, 2> environment{variable.c_str(), nullptr};
      settings::values all;
      const auto applied = settings::read_environment(all, environment.data(), settings::used_by::cli);
      if (!settings::check(all) || (applied && applied->size() > 1)) std::abort();
      break;
    }
    case 5: {
      // The division into parts makes no difference.
      text_decoder decoder;
      std::string in_parts;
      const bool is_text = decoder.add(text.substr(0, text.size() / 2), false, in_parts) &&
                           decoder.add(text.substr(text.size() / 2), true, in_parts);
      const auto whole = decode_text(text);
      if (whole.has_value() != is_text || (is_text && *whole != in_parts)) std::abort();
      break;
    }
    default:
      if (const auto id = node_id::parse(text); id && node_id::parse(id->str()) != id) std::abort();
  }
  return 0;
}

#ifdef COTERIE_STANDALONE
int main(int argc, char** argv) { return test::damage_corpus(argc, argv); }
#endif
