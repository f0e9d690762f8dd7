#include "shell/errors.hpp"

#include <system_error>

#include "base/internal_error.hpp"

namespace coterie::command {

std::string reason(int error) { return std::generic_category().message(error); }

int status_of(errc e) noexcept {
  switch (e) {
    case errc::no_quorum:
      return no_quorum;
    case errc::timeout:
      return timed_out;
    case errc::held:
      return held;
    case errc::indeterminate:
      return unknown_outcome;
    default:
      return failed;
  }
}

errc code_to_tell(const command_error& e) noexcept {
  for (const auto code : {errc::no_quorum, errc::timeout, errc::held, errc::indeterminate})
    if (status_of(code) == e.exit_status() % own_error) return code;
  return e.code();
}

errc code_of(const std::exception& e) noexcept {
  const auto* thrown = dynamic_cast<const std::system_error*>(&e);
  const bool ours = thrown != nullptr && thrown->code().category() == coterie_category();
  return ours ? static_cast<errc>(thrown->code().value()) : errc{};
}

command_error error_of(const failure& f) {
  command_error e(status_of(f.code), f.message.empty() ? describe(f.code) : f.message, f.code);
  e.has_stopped_node = is_internal_failure(f);
  if (f.code == errc::exists) {
    e.earlier_entry = f.first;
    e.last_earlier_entry = f.second;
  }
  return e;
}

command_error error_of(const std::exception& e) {
  const auto* known = dynamic_cast<const command_error*>(&e);
  return known != nullptr ? *known : command_error(failed, e.what(), code_of(e));
}

command_error partly_done(const command_error& e, const std::string& progress) {
  const int s = e.exit_status();
  return {s == no_node || s == no_quorum || s == timed_out ? unknown_outcome : s,
          e.what() + ("; before that, " + progress), e.code()};
}

void raise(const failure& f) { throw error_of(f); }

void raise(const error& e) {
  std::string what = e.what();
  const auto tail = ": " + e.code().message();
  if (what.ends_with(tail)) what.resize(what.size() - tail.size());
  throw command_error(failed, what, code_of(e));
}

}  // namespace coterie::command
