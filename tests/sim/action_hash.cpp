#include "sim/action_hash.hpp"

#include <type_traits>

#include "base/hash.hpp"
#include "base/overloaded.hpp"
#include "wire/codec.hpp"

namespace coterie::sim {
namespace {

struct hasher {
  std::uint64_t value = 0;

  template <class... T>
  void operator()(const T&... parts) {
    (add(parts), ...);
  }

  template <class T>
  requires std::is_integral_v<T> || std::is_enum_v<T>
  void add(T number) {
    value = (value ^ static_cast<std::uint64_t>(number)) * 0x9e3779b97f4a7c15ull;
    value ^= value >> 29;
  }
  void add(byte_view data) { value = hash64(data, value); }
  void add(std::string_view text) { value = hash64(text, value); }
  void add(const disk::batch& batch) {
    for (const auto& op : batch) (*this)(op.what, op.in, op.key, op.value.view(), op.end, op.frees);
  }
  void add(const std::vector<disk::item>& items) {
    for (const auto& [key, row] : items) (*this)(key, row);
  }
};

}  // namespace

std::uint64_t hash_of(const engine::action& action) {
  using namespace engine;
  hasher add;
  std::visit(overloaded{
                 [&](const send_datagram& x) { add('D', x.to.str(), x.data); },
                 [&](const dial& x) { add('d', x.id.value, x.to.str()); },
                 [&](const send_frame& x) { add('F', x.id.value, x.frame, x.bulk); },
                 [&](const hang_up& x) { add('h', x.id.value); },
                 [&](const engine::write& x) { add('W', x.sequence, x.sync, x.what, x.quiet, x.derived); },
                 [&](const engine::read& x) {
                   add('R', x.id.value, x.in, x.from, x.to, x.max_items, x.max_bytes, x.reverse, x.view);
                 },
                 [&](const open_view& x) { add('V', x.view); },
                 [&](const close_view& x) { add('v', x.view); },
                 [&](const install_begin&) { add('B'); },
                 [&](const install_chunk& x) { add('I', x.sequence, x.items); },
                 [&](const install_commit& x) { add('C', x.sequence, x.what); },
                 [&](const probe_disk&) { add('p'); },
                 [&](const change_key_file& x) { add('K', x.id); },
                 [&](const accept_invalidations& x) { add('a', x.accepts); },
                 [&](const answer& x) { add('A', wire::encode(x.id.value, x.what, x.last)); },
                 [&](const lease& x) { add('L', x.epoch.value, x.steady.time_since_epoch().count()); },
                 [&](const phase_changed& x) { add('P', x.now, x.takes_work); },
                 [&](const log_line& x) { add('l', x.level, x.text); },
                 [&](const halted& x) { add('H', x.how, x.reason); },
             },
             action);
  return add.value;
}

}  // namespace coterie::sim
