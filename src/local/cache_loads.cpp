// Loads of a cache: one for each key at a time. A load that an invalidation overtook is not in the table any more.
#include <algorithm>
#include <utility>

#include "local/cache_contents.hpp"

namespace coterie::local {

namespace {
failure waits_for_itself() {
  return {errc::in_callback, "a cache loader requested the key that it is loading, which would deadlock"};
}

bool has_any(const std::vector<std::string>& marks, const std::vector<std::string>& of) {
  return std::ranges::find_first_of(marks, of) != marks.end();
}
}  // namespace

cache_contents::load_ptr cache_contents::join_load(const std::string& key, load_ptr& mine) {
  if (const auto l = has_.loads.find(key); l != has_.loads.end()) {
    auto& theirs = *l->second;
    if (!theirs.promise) theirs.future = theirs.promise.emplace().get_future().share();
    return l->second;
  }
  mine = std::make_shared<loading>(loading{std::this_thread::get_id()});
  has_.loads.emplace(key, mine);
  return nullptr;
}

/// False when it was overtaken.
bool cache_contents::end_load(const std::string& key, const load_ptr& mine) {
  const auto l = has_.loads.find(key);
  if (l == has_.loads.end() || l->second != mine) return false;
  has_.loads.erase(l);
  return true;
}

void cache_contents::keep_loaded(const std::string& key, const load_ptr& mine, const weighed& v,
                                 const std::function<time()>& clock) {
  const bool is_current = end_load(key, mine);
  if (!is_current || has_any(v.own.marks, mine->removed_marks)) {
    ++counts_.stale_loads_dropped;
    if (is_current) refresh_again(key);
    return;
  }
  const auto then = clock();
  set(key, v, then, current(key, then));
}

/// What was loaded for an entry is not kept, and the entry stays.
void cache_contents::refresh_again(const std::string& key) {
  if (auto* e = has_.entries.find(key_hash(key), key)) e->refresh_after = 1;
}

/// The value of another's load. Null when it has a mark that was removed before this caller came.
cache_contents::value cache_contents::wait_for(const std::string& key, const joined& j) const {
  auto v = j.load->future.get();
  const bool is_stale = !j.removed_marks.empty() && has_any(opt_.terms_of(key, v.get()).marks, j.removed_marks);
  return is_stale ? nullptr : v;
}

result<cache_contents::value> cache_contents::get(const std::string& key, time now, const std::function<value()>& load,
                                                  const std::function<time()>& clock) {
  return get(key, now, load, clock, false);
}

// `has_waited`: for a load whose value was stale. So any load that is under way now began after this caller came.
result<cache_contents::value> cache_contents::get(const std::string& key, time now, const std::function<value()>& load,
                                                  const std::function<time()>& clock, bool has_waited) {
  if (auto found = find(key, now)) return found;
  load_ptr mine;
  joined theirs;
  value found;
  {
    const guard lock(*this);
    if (auto* e = current(key, now)) {
      ++counts_.hits;
      use(*e, now);
      if (!due(*e, now)) return e->what;
      found = e->what;
      e->refresh_after = 0;
    } else {
      ++counts_.misses;
      theirs.load = join_load(key, mine);
      if (theirs.load && theirs.load->by == std::this_thread::get_id()) return tl::unexpected(waits_for_itself());
      if (theirs.load && !has_waited) theirs.removed_marks = theirs.load->removed_marks;
      if (mine) ++counts_.loads;
    }
  }
  if (found) {
    opt_.refresh(key);
    return found;
  }
  if (theirs.load) {
    if (auto v = wait_for(key, theirs)) return v;
    return get(key, clock(), load, clock, true);
  }
  try {
    const auto v = weigh(key, load());
    {
      const guard lock(*this);
      keep_loaded(key, mine, v, clock);
    }
    if (mine->promise) mine->promise->set_value(v.what);  // it is out of the table: nobody comes any more
    return v.what;
  } catch (...) {
    {
      const guard lock(*this);
      ++counts_.load_failures;
      end_load(key, mine);
    }
    if (mine->promise) mine->promise->set_exception(std::current_exception());
    throw;
  }
}

result<std::vector<cache_contents::value>> cache_contents::get_all(const std::vector<std::string>& keys, time now,
                                                                   const load_many& load,
                                                                   const std::function<time()>& clock) {
  std::vector<value> found(keys.size());
  std::vector<std::size_t> absent;
  for (std::size_t i = 0; i < keys.size(); ++i)
    if (found[i] = find(keys[i], now); !found[i]) absent.push_back(i);
  if (absent.empty()) return found;

  std::vector<std::size_t> places;                   // of what this thread loads
  std::vector<load_ptr> mine;                        // in the same order
  std::vector<std::size_t> late;                     // to be loaded again
  std::vector<std::pair<std::size_t, joined>> wait;  // for others, or for the same key at another place
  const auto drop = [&] {
    for (std::size_t n = 0; n < mine.size(); ++n) end_load(keys[places[n]], mine[n]);
  };
  {
    const guard lock(*this);
    for (const auto i : absent) {
      if (auto* e = current(keys[i], now)) {
        ++counts_.hits;
        use(*e, now);
        found[i] = e->what;
        if (due(*e, now)) {
          e->refresh_after = 0;
          late.push_back(i);
        }
        continue;
      }
      ++counts_.misses;
      load_ptr fresh;
      if (auto theirs = join_load(keys[i], fresh)) {
        const bool repeated = std::ranges::find(mine, theirs) != mine.end();
        if (!repeated && theirs->by == std::this_thread::get_id()) {
          drop();
          return tl::unexpected(waits_for_itself());
        }
        wait.emplace_back(i, joined{theirs, theirs->removed_marks});
      } else {
        places.push_back(i);
        mine.push_back(std::move(fresh));
      }
    }
    if (!mine.empty()) ++counts_.loads;
  }
  for (const auto i : late) opt_.refresh(keys[i]);
  if (!mine.empty()) {
    try {
      const auto loaded = load(places);
      std::vector<weighed> fresh;
      for (std::size_t n = 0; n < mine.size(); ++n) fresh.push_back(weigh(keys[places[n]], loaded.at(n)));
      {
        const guard lock(*this);
        for (std::size_t n = 0; n < mine.size(); ++n) keep_loaded(keys[places[n]], mine[n], fresh[n], clock);
      }
      for (std::size_t n = 0; n < mine.size(); ++n) {
        if (mine[n]->promise) mine[n]->promise->set_value(loaded[n]);
        found[places[n]] = loaded[n];
      }
    } catch (...) {
      {
        const guard lock(*this);
        ++counts_.load_failures;
        drop();
      }
      for (const auto& m : mine)
        if (m->promise) m->promise->set_exception(std::current_exception());
      throw;
    }
  }
  for (const auto& [i, theirs] : wait) {
    if (found[i] = wait_for(keys[i], theirs); found[i]) continue;
    auto again = get(
        keys[i], clock(), [&load, place = i] { return load({place}).at(0); }, clock, true);
    if (!again) return tl::unexpected(std::move(again.error()));
    found[i] = std::move(*again);
  }
  return found;
}

void cache_contents::refresh(const std::string& key, const std::function<value(const value& old)>& load,
                             const std::function<time()>& clock) {
  load_ptr mine;
  value old;
  {
    const guard lock(*this);
    auto* e = current(key, clock());
    if (e == nullptr || join_load(key, mine)) return;
    old = e->what;
    ++counts_.loads;
  }
  try {
    const auto v = weigh(key, load(old));
    {
      const guard lock(*this);
      keep_loaded(key, mine, v, clock);
    }
    if (mine->promise) mine->promise->set_value(v.what);
  } catch (...) {
    {
      const guard lock(*this);
      ++counts_.load_failures;
      if (end_load(key, mine))
        if (auto* e = has_.entries.find(key_hash(key), key))
          e->refresh_after =
              1 + static_cast<std::uint32_t>((clock() - e->written) / std::max(span(1), *opt_.refresh_after_write));
    }
    if (mine->promise) mine->promise->set_exception(std::current_exception());
    throw;
  }
}

}  // namespace coterie::local
