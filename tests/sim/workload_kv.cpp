// Clients of the kv store: they read, write, compare and remove, watch all of it, and leave values that end with their
// node.
#include <fmt/format.h>

#include "base/random.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

using linearizability::value;

void workload::use_register(const operation& o) {
  rng r(o.x);
  const auto key = fmt::format("register {}", o.name);
  const auto text = fmt::format("v{}", ++next_value_);
  const auto how = r.below(12);
  if (how < 4) return read_value(o.node, key, {});
  if (how < 7) return write_value(o.node, {key, text});
  if (how < 8) return write_value(o.node, {key});
  if (how < 9) return write_value(o.node, {fmt::format("here {}", o.node), text, true});
  // Compares with what it sees, now and then some time later.
  const auto later = r.chance(0.5) ? r.between(0ms, 300ms) : 0ns;
  read_value(o.node, key, [this, node = o.node, key, text, later](const value& seen, std::uint64_t revision) {
    on_node(node, later, [this, node, key, text, seen, revision] { compare(node, key, seen, revision, text); });
  });
}

void workload::read_value(std::size_t node, const std::string& key, seen_value then) {
  const auto op = history_.call(node, "read", key, value(), now());
  call(node, wire::get_kv{key}, [this, op, then = std::move(then)](auto, const wire::response& w, bool) {
    const auto* l = get_if<wire::kv_list>(&w);
    if (l == nullptr) return;
    const auto* v = l->values.empty() ? nullptr : &l->values.front();
    const auto seen = v != nullptr ? value(v->value) : value();
    history_.returned(op, seen, now());
    ++acknowledged;
    if (then) then(seen, v != nullptr ? v->revision : 0);
  });
}

void workload::write_value(std::size_t node, machine::change_kv c) {
  const auto input = c.value ? value(*c.value) : value();
  const auto key = c.key;
  const auto op = history_.call(node, "write", key, input, now());
  if (c.ends) history_.call(node, "write", key, value(), now());  // some time, or never
  call(node, wire::set_kv{std::move(c)}, [this, op](auto, const wire::response& w, bool) {
    if (surely_nothing(w)) history_.refused(op);
    if (!holds_alternative<wire::kv_set>(w)) return;
    history_.returned(op, "done", now());
    ++acknowledged;
  });
}

void workload::compare(std::size_t node, const std::string& key, const value& seen, std::uint64_t revision,
                       const std::string& text) {
  const auto op = history_.call(node, "cas", key, {seen, value(text)}, now());
  call(node, wire::set_kv{{key, text, false, revision}}, [this, op](auto, const wire::response& w, bool) {
    if (surely_nothing(w)) history_.refused(op);
    const auto* done = get_if<wire::kv_set>(&w);
    if (done == nullptr) return;
    history_.returned(op, done->changed, now());
    ++acknowledged;
  });
}

// Goes on where it ended, unless the node does not know that far back.
void workload::watch_kv(std::size_t node, bool anew) {
  wire::watch_kv all{"", true};
  if (!anew) all.after = values.known(node);
  call(node, std::move(all), [this, node](auto, const wire::response& w, bool last) {
    if (const auto* begun = get_if<wire::kv_list>(&w)) values.begins(node, begun->revision);
    if (const auto* v = get_if<wire::kv_out>(&w)) values.told(node, *v);
    if (!last) return;
    const auto* f = get_if<failure>(&w);
    const bool gone = f != nullptr && f->code == errc::retention_gap;
    on_node(node, 500ms, [this, node, gone] { watch_kv(node, gone); });
  });
}

}  // namespace coterie::sim
