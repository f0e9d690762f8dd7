// Clients of the kv store's steps and ends. A group of keys is written by steps and read by lists and pages, so for the
// history it is one register. Values that end are read again and again around their end.
#include <memory>

#include <fmt/format.h>

#include "base/random.hpp"
#include "services/kv/kv.hpp"
#include "services/transactions/protocol.hpp"
#include "sim/workload.hpp"
#include "wire/codec.hpp"

namespace coterie::sim {

namespace {
using machine::kv_action;

/// The keys and values of a group that has this number. They differ in how many there are, and which are on the disk.
std::vector<std::pair<std::string, std::string>> group_of(const std::string& prefix, std::uint64_t number) {
  std::vector<std::pair<std::string, std::string>> all{{prefix + "0", fmt::to_string(number)}};
  rng r(number);
  for (int i = 1; i < 6; ++i)
    if (r.chance(0.6))
      all.emplace_back(fmt::format("{}{}", prefix, i), fmt::format("{:.<{}}", number, 1 + r.below(120)));
  return all;
}

machine::step_kv step_to(const std::string& prefix, std::uint64_t number) {
  machine::step_kv s{{}, {{kv_action::remove_all, prefix}}};
  for (auto& [key, text] : group_of(prefix, number)) s.ops.push_back({kv_action::put, key, text});
  return s;
}
}  // namespace

void workload::use_steps(const operation& o) {
  rng r(o.x);
  const auto prefix = fmt::format("group {}/", o.name);
  const auto number = ++next_value_;
  const auto how = r.below(20);
  if (how < 3) {
    const auto seed = r.next();
    return put_ending(o.node, r.between(1ms, r.chance(0.7) ? 300ms : 5s), seed);
  }
  if (how < 9) return read_group(o.node, prefix, how < 6, {});
  if (how < 14) return write_group(o.node, prefix, step_to(prefix, number), {number});
  if (how < 16) {  // its last change can't be made
    auto s = step_to(prefix, number);
    s.ops.push_back({kv_action::put, prefix + "9", "no number"});
    s.ops.push_back({kv_action::add, prefix + "9", {}, 1});
    call(o.node, wire::step_kv{std::move(s)}, [this](auto, const wire::response& w, bool) {
      if (holds_alternative<wire::kv_stepped>(w)) world_.watch.violation("a step adds to what is no number");
    });
    return;
  }
  read_group(o.node, prefix, false, [this, node = o.node, prefix, number](const auto& seen, std::uint64_t revision) {
    auto s = step_to(prefix, number);
    s.conditions.push_back({prefix + "0", revision});
    write_group(node, prefix, std::move(s), {number, seen});
  });
}

void workload::write_group(std::size_t node, const std::string& prefix, machine::step_kv s, const group_write& to) {
  const linearizability::value next(to.number);
  const auto op = to.from ? history_.call(node, "cas", prefix, {*to.from, next}, now())
                          : history_.call(node, "write", prefix, next, now());
  call(node, wire::step_kv{std::move(s)},
       [this, op, compares = to.from.has_value()](auto, const wire::response& w, bool) {
         if (surely_nothing(w)) history_.refused(op);
         const auto* stepped = get_if<wire::kv_stepped>(&w);
         if (stepped == nullptr) return;
         compares ? history_.returned(op, stepped->done, now()) : history_.returned(op, "done", now());
         ++acknowledged;
       });
}

void workload::read_group(std::size_t node, const std::string& prefix, bool in_pages, seen_value then) {
  const auto op = history_.call(node, "read", prefix, linearizability::value(), now());
  auto judge = [this, op, prefix, then = std::move(then)](const std::vector<wire::kv_info>& all) {
    const auto number = all.empty() ? 0 : std::stoull(all.front().value);
    const auto is_same = [&](const wire::kv_info& v, const auto& wanted) {
      return v.key == wanted.first && v.value == wanted.second && v.revision == all.front().revision;
    };
    if (!all.empty() && !std::ranges::equal(all, group_of(prefix, number), is_same))
      world_.watch.violation(fmt::format("{} is not what step {} made of it", prefix, number));
    const auto seen = all.empty() ? linearizability::value() : linearizability::value(number);
    history_.returned(op, seen, now());
    ++acknowledged;
    if (then) then(seen, all.empty() ? 0 : all.front().revision);
  };
  if (in_pages) return read_pages(node, {prefix, 0, {{}, 2}}, {}, std::move(judge));
  call(node, wire::get_kv{prefix, true}, [judge = std::move(judge)](auto, const wire::response& w, bool) {
    if (const auto* l = get_if<wire::kv_list>(&w)) judge(l->values);
  });
}

void workload::read_pages(std::size_t node, const wire::page_kv& next, std::vector<wire::kv_info> before,
                          std::function<void(const std::vector<wire::kv_info>&)> then) {
  call(node, next,
       [this, node, next, before = std::move(before), then = std::move(then)](auto, const wire::response& w, bool) {
         const auto* l = get_if<wire::kv_list>(&w);
         if (l == nullptr) return;
         auto all = before;
         all.insert(all.end(), l->values.begin(), l->values.end());
         if (!l->more) return then(all);
         const wire::page_kv behind{next.prefix, l->view, {all.back().key, next.part.max}};
         on_node(node, 150ms, [this, node, behind, all, then] { read_pages(node, behind, all, then); });
       });
}

// ---- ends ----------------------------------------------------------------------------------------------------------

void workload::put_ending(std::size_t node, duration span, std::uint64_t x) {
  const auto key = fmt::format("ending {}", next_value_);
  const auto text = fmt::format("{:.<40}", key);
  const auto lasts = std::chrono::ceil<std::chrono::milliseconds>(span);
  // At the first level the log's time has leaps in it.
  const auto earliest = [lasts, lowest = log.lowest_time_from_now(),
                         is_known = log.state().globals().level > first_level] {
    return is_known ? lowest() + lasts : wall_time();
  };
  const auto op = history_.call(node, "write", key, linearizability::value(text), now());
  history_.call(node, "write", key, linearizability::value(), now());  // some time
  const wire::step_kv put{{{}, {{kv_action::put, key, text, 0, lasts}}}};
  call(node, put, [this, op, key, lasts, earliest, x](auto, const wire::response& w, bool) {
    if (surely_nothing(w)) history_.refused(op);
    if (!holds_alternative<wire::kv_stepped>(w)) return;
    history_.returned(op, "done", now());
    rng r(x);
    for (int i = 0; i < 5; ++i) {
      const auto reader = r.below(world_.size());
      const auto when = std::max<duration>(lasts + r.between(0ms, 60ms) - 30ms, 0ms);
      on_node(reader, when, [this, reader, key, earliest] { read_ending(reader, key, earliest); });
    }
  });
}

// Only a change of leader may delay an end.
void workload::read_ending(std::size_t node, const std::string& key, const std::function<wall_time()>& earliest) {
  const auto is_over_in = [this, key]() -> term_number {
    const auto leader = world_.leader();
    if (!leader) return {};
    const auto v = world_.node(*leader).look();
    const auto it = kv_in(*v.machine).all().find(key);
    const bool is_over = it == kv_in(*v.machine).all().end() ? v.raft->applied() == v.raft->commit()
                                                             : it->second.is_over(world_.node(*leader).key_time());
    return v.raft->leader_ready() && is_over ? v.raft->current_term() : term_number();
  };
  // The leader only estimates the voters' clocks. If a correction takes its estimate back before the key's expiry, the
  // key had not expired when the read began. Clocks may differ by 1 s, so no larger correction is accepted.
  const auto term = std::make_shared<term_number>(is_over_in());
  step_watchers_.emplace_back([this, key, term] {
    if (const auto leader = world_.leader()) {
      const auto& leading = world_.node(*leader);
      const auto& keys = kv_in(*leading.look().machine);
      if (keys.find(key, leading.key_time()) != nullptr && keys.find(key, leading.key_time() + 1s) == nullptr)
        *term = {};
    }
    return !*term || term.use_count() == 1;  // The read has ended if nothing else shares `term`.
  });
  read_value(node, key, [this, node, key, earliest, is_over_in, term](const auto& seen, std::uint64_t) {
    if (seen.is_null() && world_.node(node).look().machine->key_time() < earliest())
      world_.watch.violation(key + " is gone before its time");
    if (!seen.is_null() && *term && *term == is_over_in()) world_.watch.violation(key + " is seen after its end");
  });
}

std::string workload::left_of_values(const machine::machine& state) {
  if (kv_in(state).count_over(wall_time::max(), 1) != 0) return "a value is still to end";
  for (std::size_t i = 0; i < world_.size(); ++i) {
    std::map<std::string, std::uint64_t> wanted, found;
    for (const auto& [key, row] :
         world_.disk(i).range(engine::read{{}, disk::space::state, {}, {}, SIZE_MAX, SIZE_MAX}).items) {
      const auto record = wire::decode_record(key, row).value();
      if (const auto* v = get_if<machine::kv_record>(&record); v != nullptr && v->is.apart != 0)
        wanted[v->key] = v->is.revision;
      if (const auto* text = get_if<machine::kv_text>(&record)) found[text->key] = text->revision;
    }
    if (found != wanted) return fmt::format("{} has other long values on its disk than its keys say", world_.name(i));
  }
  return {};
}

}  // namespace coterie::sim
