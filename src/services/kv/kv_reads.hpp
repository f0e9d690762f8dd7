// Reads of the kv store (docs/services/key-value.md). A listing with several pages has a frozen view of the disk. Reads
// wait in line while the disk has enough to read.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <variant>

#include "services/kv/kv_texts.hpp"

namespace coterie::engine {

class kv_reads final : public disk_reader {
 public:
  kv_reads(context& c, std::optional<replica>& r, const names& n)
      : ctx_(c), replica_(r), names_(n), texts_(c, *this, r) {}

  /// Both after a read barrier, unless the caller wants none, or goes on with a view.
  void get(call_id, const wire::get_kv&, const std::optional<wire::as_of>&);
  void page(call_id, const wire::page_kv&);
  void close(std::uint64_t view);

  void on_read(const read_done&) override;
  void on_changed(const machine::kv_changed& x) { texts_.on_changed(x); }
  void on_installed() { go_on(); }
  bool cancel(call_id);
  /// Closes views that nobody reads on.
  void chore();

 private:
  struct of_state {
    wire::get_kv what;
    std::optional<wire::as_of> as_of;
  };
  struct frozen {
    std::uint64_t revision = 0;
    wall_time key_time, now;  // as kv_answer takes them
    instant until;
    bool keys_only = false;
    call_id list_call{};  // the latest call of a whole list, or zero for a listing that its caller paginates
  };
  struct page_read {
    call_id call;
    wire::page_kv what;
  };
  using request = std::variant<of_state, wire::page_kv>;
  bool has_room() const;
  void wait(call_id, request);
  void go_on();
  void serve(call_id, const wire::get_kv&, const std::optional<wire::as_of>&);
  void serve(call_id, wire::page_kv);
  wall_time now() const;
  std::uint64_t open_view(bool keys_only);
  kv_answer page_of(const wire::page_kv&, const frozen&) const;
  void reply_page(call_id, kv_answer&&);
  void on_keys(page_read, const read_done&);
  void refuse_closed(call_id);

  context& ctx_;
  std::optional<replica>& replica_;
  const names& names_;
  kv_texts texts_;
  std::map<call_id, request> waiting_;
  std::map<std::uint64_t, frozen> views_;
  std::map<call_id, std::uint64_t> whole_lists_;  // their views, by frozen::list_call
  std::map<read_id, page_read> key_reads_;
};

}  // namespace coterie::engine
