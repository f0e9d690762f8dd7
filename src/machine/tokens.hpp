// The table of tokens. It stands apart from the kv store, where whoever writes values could make tokens.
#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "machine/digest.hpp"
#include "machine/turn.hpp"

namespace coterie::machine {

class token_table {
 public:
  using map = std::map<std::string, token_record, std::less<>>;
  const map& all() const { return tokens_; }

  answer add(turn&, const token_add&);
  answer remove(turn&, const token_remove&);

  void restore(const token_record& r) { tokens_.insert_or_assign(r.id, r); }
  void collect(std::vector<write>&);
  std::size_t unsaved() const { return changed_.size(); }
  void add_to(digest_builder&) const;

 private:
  map tokens_;
  dirty_keys<std::string> changed_;
};

}  // namespace coterie::machine
