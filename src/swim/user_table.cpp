#include "swim/user_table.hpp"

#include <utility>

#include "swim/reserved_values.hpp"

namespace coterie::swim {

namespace {
bool takes_no_room(std::string_view key) { return is_note(key) || is_reserved(key); }
}  // namespace

std::uint64_t user_table::digest_of(const user_datum& u) {
  std::uint64_t h = hash64(u.key, u.origin.hi);
  for (const std::uint64_t n : {u.origin.lo, u.epoch.value, u.version}) h = hash64(std::string_view{}, h ^ n) + h;
  return h;
}

user_table::outcome user_table::put(const user_datum& u) {
  const std::pair k{u.origin, u.key};
  const auto it = data_.find(k);
  if (it == data_.end()) {
    if (takes_no_room(u.key))
      ++exempt_;
    else if (data_.size() - exempt_ >= max_)
      return outcome::full;
    data_.emplace(k, u);
  } else {
    if (std::pair(u.epoch, u.version) <= std::pair(it->second.epoch, it->second.version)) return outcome::old;
    digest_ -= digest_of(it->second);
    it->second = u;
  }
  digest_ += digest_of(u);
  return outcome::newer;
}

const user_datum* user_table::find(node_id origin, const std::string& key) const {
  const auto it = data_.find({origin, key});
  return it == data_.end() ? nullptr : &it->second;
}

template <class Predicate>
void user_table::erase_if(node_id origin, Predicate goes) {
  for (auto it = data_.lower_bound({origin, {}}); it != data_.end() && it->first.first == origin;) {
    if (!goes(it->second)) {
      ++it;
      continue;
    }
    digest_ -= digest_of(it->second);
    if (takes_no_room(it->second.key)) --exempt_;
    it = data_.erase(it);
  }
}

void user_table::erase(node_id origin) { erase_before(origin, boot_epoch(~0ull)); }

void user_table::erase(node_id origin, const std::string& key) {
  erase_if(origin, [&](const user_datum& u) { return u.key == key; });
}

void user_table::erase_values(node_id origin) {
  erase_if(origin, [](const user_datum& u) { return !is_note(u.key); });
}

void user_table::erase_before(node_id origin, boot_epoch start) {
  erase_if(origin, [&](const user_datum& u) { return u.epoch < start; });
}

bool user_table::has_values(node_id origin) const {
  for (auto it = data_.lower_bound({origin, {}}); it != data_.end() && it->first.first == origin; ++it)
    if (!is_note(it->second.key)) return true;
  return false;
}

std::uint64_t user_table::weight(node_id origin, boot_epoch epoch) const {
  std::uint64_t sum = 0;
  for (auto it = data_.lower_bound({origin, {}}); it != data_.end() && it->first.first == origin; ++it)
    if (it->second.epoch == epoch && !is_note(it->second.key)) sum += it->second.version;
  return sum;
}

std::vector<user_datum> user_table::of(node_id origin) const {
  std::vector<user_datum> out;
  for (auto it = data_.lower_bound({origin, {}}); it != data_.end() && it->first.first == origin; ++it) {
    out.push_back(it->second);
  }
  return out;
}

}  // namespace coterie::swim
