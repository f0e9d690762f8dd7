#include "machine/record.hpp"

#include "base/big_endian.hpp"

namespace coterie::machine {
namespace {
constexpr char first_in_memory = 'a', last_in_memory = 'z';
}

bytes class_key(char key_class) {
  bytes key;
  key.reserve(32);
  key.push_back(static_cast<std::byte>(key_class));
  return key;
}

void put_key_name(bytes& key, std::string_view name) {
  const auto view = as_bytes(name);
  key.insert(key.end(), view.begin(), view.end());
  key.push_back(std::byte{0});
}

bytes number_key(char key_class, std::uint64_t number) {
  auto key = class_key(key_class);
  put_big_endian(key, number);
  return key;
}

bytes name_key(char key_class, std::string_view name) {
  auto key = class_key(key_class);
  put_key_name(key, name);
  return key;
}

bytes name_key(char key_class, std::string_view name, std::string_view second_name) {
  auto key = name_key(key_class, name);
  put_key_name(key, second_name);
  return key;
}

bytes name_number_key(char key_class, std::string_view name, std::uint64_t number) {
  auto key = name_key(key_class, name);
  put_big_endian(key, number);
  return key;
}

char class_of(const write& w) {
  if (const auto* p = std::get_if<put>(&w)) return class_of(p->value);
  const auto* e = std::get_if<erase>(&w);
  return static_cast<char>((e != nullptr ? e->key : std::get<erase_range>(w).from).front());
}

bytes memory_begin() { return class_key(first_in_memory); }
bytes memory_end() { return class_key(last_in_memory + 1); }
bool in_memory(byte_view key) {
  return !key.empty() && key.front() >= std::byte{first_in_memory} && key.front() <= std::byte{last_in_memory};
}

}  // namespace coterie::machine
