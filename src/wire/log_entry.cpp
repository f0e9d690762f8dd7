// Entries as the log stores them: a fixed layout, little-endian, so that the leader's bytes of a command are hashed and
// stored as they came.
//    0  checksum      XXH3-64 of all that follows
//    8  running hash  low half, high half (docs/internals/storage.md, Log entries)
//   24  index
//   32  term
//   40  kind          0 no-op, 1 command, 2 configuration, 3 upgrade: a command that versions before format 6 can't
//                     read, so that none goes past it
//   41  version       of this layout: 1
//   42  zero          2 bytes
//   44  read lease    of a configuration, in milliseconds, 0 = none; else zero
//   48  payload       no-op: empty; command: `Commands` (command.capnp), applied in order; configuration:
//                     `Configuration` (raft.capnp); each one unpacked segment
#include <array>

#include "base/little_endian.hpp"
#include "wire/codec.hpp"
#include "wire/structs.hpp"

namespace coterie::wire {
namespace {

constexpr std::size_t chain_at = 8, index_at = 24, term_at = 32, kind_at = 40, version_at = 41, read_lease_at = 44,
                      payload_at = 48;
constexpr std::byte layout_version{1};

void store_chain(bytes& entry, hash128_value chain) {
  store_little<std::uint64_t>(&entry[chain_at], chain.lo);
  store_little<std::uint64_t>(&entry[chain_at + 8], chain.hi);
}
hash128_value load_chain(byte_view entry) {
  return {load_little<std::uint64_t>(&entry[chain_at + 8]), load_little<std::uint64_t>(&entry[chain_at])};
}

shared_bytes encode(const raft::configuration& v) {
  return build<schema::Configuration>(0, usual_size, [&](schema::Configuration::Builder b) { put(b, v); });
}

}  // namespace

shared_bytes encode_log_entry(const raft::entry& v, hash128_value previous_chain, hash128_value& chain) {
  shared_bytes payload;
  if (is_command(v.kind)) payload = v.payload;
  if (v.kind == raft::entry_kind::configuration) payload = encode(v.conf);
  bytes out;
  out.reserve(payload_at + payload.size());
  out.resize(payload_at);
  store_little<std::uint64_t>(&out[index_at], v.index.value);
  store_little<std::uint64_t>(&out[term_at], v.term.value);
  out[kind_at] = static_cast<std::byte>(v.kind);
  out[version_at] = layout_version;
  if (v.kind == raft::entry_kind::configuration)
    store_little<std::uint32_t>(&out[read_lease_at], schema::put_read_lease(v.conf));
  out.insert(out.end(), payload.view().begin(), payload.view().end());
  const byte_view whole = out;
  store_chain(out, previous_chain);
  chain = hash128(whole.subspan(chain_at));
  store_chain(out, chain);
  store_little<std::uint64_t>(out.data(), hash64(whole.subspan(chain_at)));
  return out;
}

result<decoded_entry> decode_log_entry(byte_view b, std::optional<hash128_value> previous_chain) {
  if (b.size() < payload_at)
    return fail(errc::bad_argument, "a Raft log entry is damaged: it is too short to contain its header");
  if (load_little<std::uint64_t>(b.data()) != hash64(b.subspan(chain_at)))
    return fail(errc::bad_argument, "a Raft log entry is damaged: it has the wrong checksum");
  if (b[version_at] != layout_version)
    return fail(errc::bad_argument,
                "a Raft log entry has an unknown version: a newer release of coterie may have written it");
  const hash128_value chain = load_chain(b);
  if (previous_chain) {
    bytes linked = copy(b);
    store_chain(linked, *previous_chain);
    if (hash128(byte_view(linked).subspan(chain_at)) != chain)
      return fail(errc::bad_argument,
                  "the Raft log is damaged: its hash chain shows that a log entry does not follow the one before it");
  }
  raft::entry v{term_number(load_little<std::uint64_t>(&b[term_at])),
                log_index(load_little<std::uint64_t>(&b[index_at])),
                static_cast<raft::entry_kind>(b[kind_at]),
                {},
                {}};
  const byte_view payload = b.subspan(payload_at);
  switch (v.kind) {
    case raft::entry_kind::noop:
      return decoded_entry{std::move(v), chain};
    case raft::entry_kind::command:
    case raft::entry_kind::upgrade:
      if (!payload.empty()) v.payload = copy(payload);
      return decoded_entry{std::move(v), chain};
    case raft::entry_kind::configuration: {
      const auto read_lease = load_little<std::uint32_t>(&b[read_lease_at]);
      auto conf =
          decode<schema::Configuration>(payload, [&](schema::Configuration::Reader r) { return get(r, read_lease); });
      if (!conf) return tl::unexpected(std::move(conf.error()));
      v.conf = std::move(*conf);
      return decoded_entry{std::move(v), chain};
    }
  }
  return fail(errc::bad_argument,
              "a Raft log entry is of an unknown kind: a newer release of coterie may have written it");
}

}  // namespace coterie::wire
