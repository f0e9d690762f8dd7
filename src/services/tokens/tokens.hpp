// The table of tokens. It stands apart from the kv store, where whoever writes values could make tokens.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "machine/machine.hpp"
#include "services/tokens/types.hpp"

namespace coterie::machine {

class token_table final : public service_state {
 public:
  using commands = token_commands;
  using records = token_records;
  using happenings = token_happenings;

  using map = std::map<std::string, token_record, std::less<>>;
  const map& all() const { return tokens_; }
  /// Returns the number of tokens that count towards the limit.
  std::size_t quota_used(wall_time now) const;

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override {}
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override {}
  void on_level_raised(turn&) override;
  void on_time_set_back(turn&, wall_time now) override;

 private:
  answer add(turn&, const token_add&);
  answer remove(turn&, const token_remove&);
  map::iterator expired_in_way_of(const turn&, const token_record&);
  void drop(turn&, map::iterator);
  void start_lifetimes(const turn&, wall_time now);

  map tokens_;
  dirty_keys<std::string> changed_;
};

inline const token_table& tokens_in(const machine& m) { return m.state<token_table>(); }

}  // namespace coterie::machine
