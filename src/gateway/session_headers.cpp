#include "gateway/session_headers.hpp"

#include "base/hash.hpp"
#include "gateway/arguments.hpp"
#include "gateway/problems.hpp"
#include "gateway/shapes.hpp"
#include "secure/tokens.hpp"
#include "services/tokens/types.hpp"

namespace coterie::gateway {

machine::client_credential credential_for(const caller& who, std::string_view key) {
  constexpr std::size_t key_digits = 32;
  if (key.size() != key_digits || key.find_first_not_of("0123456789abcdefABCDEF") != key.npos)
    refuse(errc::bad_argument, "a session's key must consist of 32 random hexadecimal digits");
  return {hash64(secure::hash_of_token(key)), machine::credential_of(who)};
}

machine::client_header session_in(const request& r, const caller& who) {
  if (!r.session && r.sequence) refuse(errc::bad_argument, "Coterie-Sequence requires the header Coterie-Session");
  if (!r.session) return {};
  const auto handle = parts_of(*r.session, '.');
  const auto id = handle.size() == 2 ? decimal_in(handle[0]).value_or(0) : 0;
  if (id == 0) refuse(errc::bad_argument, "Coterie-Session must be the handle that POST /v1/sessions returned");
  machine::client_header header{session_epoch(id), credential_for(who, handle[1])};
  if (!r.sequence) return header;

  const auto words = parts_of(*r.sequence, ' ');
  header.automatic_key = words.size() == 4 && words[3] == "automatic";
  const auto number = [&](std::size_t i) {
    const auto n = words.size() == 3 || header.automatic_key ? decimal_in(words[i]) : std::nullopt;
    if (!n) refuse(errc::bad_argument, "Coterie-Sequence must have the form SEQ ACK ABANDONED [automatic]");
    return request_seq(*n);
  };
  header.seq = number(0);
  header.ack = number(1);
  header.abandoned = number(2);
  if (header.seq && header.ack >= header.seq)
    refuse(errc::bad_argument, "in Coterie-Sequence, ACK must be less than SEQ");
  return header;
}

}  // namespace coterie::gateway
