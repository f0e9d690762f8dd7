// Records of the replicated state, and the writes that store them. Every record type declares:
//
//   static constexpr std::string_view key_classes    the first byte of its keys; with several, key_class() says which
//   bytes storage_key() const                        that byte, then names and big-endian numbers, so that keys sort
//
// Records with a lowercase class are held in memory, too. Those with an uppercase class are only on disk.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>
#include <variant>

#include "base/bytes.hpp"
#include "base/envelope.hpp"

namespace coterie::machine {

template <class T>
struct record_list {};

struct record_descriptor : descriptor<record_list> {
  template <class T>
  constexpr explicit record_descriptor(std::type_identity<T> type)
      : descriptor(type),
        key([](const void* r) { return static_cast<const T*>(r)->storage_key(); }),
        key_class([]([[maybe_unused]] const void* r) {
          if constexpr (T::key_classes.size() == 1)
            return T::key_classes.front();
          else
            return static_cast<const T*>(r)->key_class();
        }) {}

  bytes (*key)(const void*);
  char (*key_class)(const void*);
};

using record = envelope<record_descriptor>;
using record_sink = std::function<void(const record&)>;

inline bytes key_of(const record& r) { return r.type().key(r.data()); }
inline char class_of(const record& r) { return r.type().key_class(r.data()); }

/// These build keys. Each name is followed by a zero byte.
bytes class_key(char key_class);
bytes number_key(char key_class, std::uint64_t number);
bytes name_key(char key_class, std::string_view name);
bytes name_key(char key_class, std::string_view name, std::string_view second_name);
bytes name_number_key(char key_class, std::string_view name, std::uint64_t number);
void put_key_name(bytes& key, std::string_view name);

/// True when the class of this key is held in memory (lower case); all such keys are in [memory_begin, memory_end).
bool in_memory(byte_view key);
bytes memory_begin();
bytes memory_end();

/// A change of the stored state.
struct put {
  record value;
};

struct erase {
  bytes key;
  std::uint32_t frees = 0;  ///< as of disk::op
};

/// from <= key < to.
struct erase_range {
  bytes from, to;
};

struct write : std::variant<put, erase, erase_range> {
  using variant::variant;
};
static_assert(sizeof(write) <= 64, "a node may have thousands of pending writes, and sorts them");
/// Returns the class of the keys that the write changes.
char class_of(const write&);

}  // namespace coterie::machine
