// The values of the replicated state. The first byte of a key says which record its value is.
#include "node/codecs.hpp"

namespace coterie::wire {
namespace {

template <class Record>
result<machine::record> decode_as(byte_view value) {
  using root = typename schema::stored_as<Record>::type;
  return decode<root>(value, [](typename root::Reader r) -> machine::record { return schema::get_as<Record>(r); });
}

using record_decoder = result<machine::record> (*)(byte_view);

template <class... Record>
consteval auto decoders_by_class(type_list<Record...>) {
  std::array<record_decoder, 256> table{};
  const auto add = [&](std::string_view classes, record_decoder decoder) {
    for (const unsigned char c : classes) {
      COTERIE_ASSERT(table[c] == nullptr);  // This does not compile if two records have the same class.
      table[c] = decoder;
    }
  };
  (add(Record::key_classes, decode_as<Record>), ...);
  return table;
}

}  // namespace

shared_bytes encode(const machine::record& record) {
  return visit_in(engine::all_records(), record, []<class Record>(const Record& v) -> shared_bytes {
    using stored = schema::stored_as<Record>;
    return build<typename stored::type>(0, stored::size_of(v), [&](auto b) { put(b, v); });
  });
}

result<machine::record> decode_record(byte_view key, byte_view value) {
  static constexpr auto decoders = decoders_by_class(engine::all_records());
  if (const auto decoder = decoders[key.empty() ? 0 : std::to_integer<std::size_t>(key[0])]) return decoder(value);
  return fail(errc::bad_argument,
              "a record of the replicated state has an unknown type: it is damaged or was written by a newer version");
}

}  // namespace coterie::wire
