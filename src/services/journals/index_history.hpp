// Decides which positions of indexes this node accepts, and gives the cluster its own range of ids when the first
// index is fed (id_ranges.hpp). It knows nothing about single journals or indexes.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "kernel/kernel.hpp"
#include "services/journals/protocol.hpp"

namespace coterie::engine {

class index_history final : public proposer {
 public:
  /// Names the record that this data directory has abandoned another cluster. It is stored among the cursors, because
  /// released versions refuse any other local key. No journal can have this name.
  static constexpr std::string_view move_record = "!moved";

  explicit index_history(kernel&);

  /// Calls `read` for an index feed's request, after the cluster has got its own range if the response depends on it.
  void admit(const admitted_call&, const wire::read_journal&, std::function<void()> read);
  /// Returns the lowest stored position that can prove an index complete.
  std::uint64_t first_valid_position() const;

  void on_log_settled();
  /// Proposes the cluster's own range if an index needs it.
  void chore();
  void on_answer(const outbox::answered&) override { is_proposing_ = false; }

 private:
  bool lacks_range() const;

  kernel& k_;
  bool is_move_unsaved_;
  bool has_moved_;
  bool feeds_index_ = false;
  bool is_proposing_ = false;
};

}  // namespace coterie::engine
