// Decodes a LockRecord or a KvStep from standard input, and prints the labels or keys in its list. schemas.py compiles
// this file with schemas in which LockHolder and KvOp have grown.
#include <iostream>
#include <iterator>
#include <string>
#include <string_view>

#include "locks.capnp.h"
#include "transactions.capnp.h"
#include "wire/coding.hpp"

int main(int, char** arguments) {
  using namespace coterie::wire;
  const std::string input(std::istreambuf_iterator<char>(std::cin), {});
  const auto body = coterie::as_bytes(input);
  const auto labels = [](auto r) { return get_list(r.getSharers(), [](auto e) { return get_text(e.getLabel()); }); };
  const auto keys = [](auto r) { return get_list(r.getOps(), [](auto e) { return get_text(e.getKey()); }); };
  const auto names = std::string_view(arguments[1]) == "LockRecord" ? decode<schema::LockRecord>(body, labels)
                                                                    : decode<schema::KvStep>(body, keys);
  if (!names) {
    std::cout << names.error().message;
    return 1;
  }
  for (const auto& name : *names) std::cout << name;
}
