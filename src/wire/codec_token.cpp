// A token in commands, records, requests and answers.
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(Token::Builder b, const machine::token_record& v) {
  b.setId(text(v.id));
  b.setHash(text(v.hash));
  b.setRole(as_enum<std::uint8_t>(v.may));
  put_texts(b.initNames(count(v.names)), v.names);
  b.setEnds(put_time(v.ends));
}
machine::token_record get(Token::Reader r) {
  return {get_name(r.getId()), get_name(r.getHash()), get_enum(r.getRole(), machine::role::operate),
          get_list(r.getNames(), get_name), get_time(r.getEnds())};
}

}  // namespace coterie::wire::schema
