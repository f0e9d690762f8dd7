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

  answer execute(turn&, command_body&) override;
  void load(const machine&, const record&) override;
  void loaded(machine&) override {}
  void collect(std::vector<write>&) override;
  std::size_t unsaved() const override { return changed_.size(); }
  void add_to(digest_builder&) const override;
  void release(turn&, session_epoch, bool) override {}
  bool owns(session_epoch) const override { return false; }
  void recall_work(turn&, const session_end&) override {}

 private:
  answer add(turn&, const token_add&);
  answer remove(turn&, const token_remove&);

  map tokens_;
  dirty_keys<std::string> changed_;
};

inline const token_table& tokens_in(const machine& m) { return m.state<token_table>(); }

}  // namespace coterie::machine
