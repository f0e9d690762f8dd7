// A stream that hands out work, whatever its kind: tickets, results, and for how long what is out is sure. A kind says
// what it asks of the node (work_kinds.cpp).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "gateway/exchange.hpp"
#include "services/jobs/types.hpp"
#include "services/queues/types.hpp"

namespace coterie::gateway {

/// How a client says that work has ended.
struct work_result {
  enum class kind : std::uint8_t { done, retry, reject, requeue, lost, postpone };
  kind what = kind::done;
  std::string message{};
  std::optional<milliseconds> pause{};
  std::optional<std::uint64_t> upto{};
  std::vector<machine::failure_part> failure{};
};

work_result result_in(const arguments&);
machine::entry_end entry_end_of(std::uint64_t id, std::uint64_t fence, work_result);
machine::outcome run_outcome_of(work_result::kind, bool is_stopped);

class work : public activity {
 public:
  /// `needs_activity`: a passive node gives no such work, and so sends its workers elsewhere.
  work(exchange&, bool needs_activity);
  /// Takes a result of the shape `result`; gives what the node has to be told, if anything.
  std::optional<wire::request> settle(std::uint64_t number, const arguments&);
  /// Ends the stream when no more work comes and none is out.
  void end_if_over();

 protected:
  /// What is out, by a number above zero that its kind gives it.
  struct piece {
    std::string of{};      ///< its job
    std::uint64_t upto{};  ///< the last id of its batch
    wall_time began{};
    bool has_lease = false, is_stopped = false, is_gap = false;
  };

  virtual wire::request on_result(std::uint64_t number, const piece&, const work_result&) = 0;
  /// The client wants no more work. The kind calls no_more_comes(), now or later.
  virtual void on_enough() = 0;
  /// After that, when none is out any more.
  virtual void on_idle() {}
  bool has_enough() const { return has_enough_; }

  void say_ready();
  /// `under`: the lease that it ends with; zero = none.
  void give(std::uint64_t number, piece, const char* kind, json what, session_epoch under = {});
  /// Sends a line of another type that needs a result too.
  void give_line(std::uint64_t number, piece, json line);
  void say_stop(std::uint64_t number);
  void no_more_comes();
  /// The client believes that long in what it has.
  instant believes_until() const { return told_ + x.all.grace(); }

  std::map<std::uint64_t, piece> out_;

 private:
  void on_line(std::string_view) override;
  void beat() override;
  void on_passive() override { end_if_over(); }
  void add_validity(json& line);
  std::string ticket(std::uint64_t number) const;

  const std::string tickets_begin_;
  session_epoch epoch_;  // of the newest piece
  instant told_{};
  std::size_t results_under_way_ = 0;  // of the request's own body
  const bool needs_activity_;
  bool has_enough_ = false, is_sent_away_ = false, more_comes_ = true;
  alarm renewal_;
};

}  // namespace coterie::gateway
