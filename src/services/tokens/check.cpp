// Validates the arguments of the commands in tokens/types.hpp.
#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "machine/check.hpp"
#include "services/tokens/types.hpp"

namespace coterie::machine {
namespace {

result<void> check_token(const token_record& t, const limits& max) {
  constexpr std::size_t longest_id = 64, hash_digits = 64;
  if (t.id.empty() || t.id.size() > longest_id ||
      t.id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") != t.id.npos)
    return fail(errc::bad_name, "a token name must have 1 to 64 characters from a-z, 0-9, '.' and '-'");
  if (t.hash.size() != hash_digits || t.may > role::operate)
    return fail(errc::bad_argument,
                "the API token cannot be added, because its role or the hash of its secret is invalid");
  if (t.may == role::operate && !t.names.empty())
    return fail(errc::bad_argument,
                "a token with the operate role cannot be limited to prefixes, because that role can create "
                "unrestricted tokens: remove the prefixes, or use the write role");
  if (t.names.size() > max.names_per_token)
    return fail_too_large(fmt::format("a token may have at most {} prefixes", max.names_per_token));
  for (const auto& name : t.names)
    if (const auto r = check_name("prefix", name); !r) return r;
  return {};
}

struct token_checker {
  const limits& max;

  result<void> operator()(const token_add& c) const { return check_token(c.token, max); }
  result<void> operator()(const token_remove& c) const { return check_name("token", c.id); }
};

}  // namespace

result<void> check(token_commands all, const command_body& c, const limits& max) {
  return visit_in(all, c, token_checker{max});
}

}  // namespace coterie::machine
