// Queues as this node works on them: how many places it offers, which entries the log gave its session, and how they
// ended. An entry starts only while the lease is valid. It is freed by its worker's outcome or, if that worker is gone
// or the node stops, at the last deadline that the worker was sent. The guarantee of one worker at a time rests on
// this.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "kernel/context.hpp"
#include "kernel/drain.hpp"
#include "kernel/log/replica.hpp"
#include "kernel/members/session.hpp"
#include "kernel/requests/outbox.hpp"
#include "services/queues/entry_texts.hpp"
#include "services/queues/queue_workers.hpp"

namespace coterie::engine {

class queue_work final : public disk_reader, public proposer {
 public:
  queue_work(context& c, outbox& o, session& s, std::optional<replica>& r)
      : ctx_(c), outbox_(o), session_(s), replica_(r) {}

  void add_worker(call_id, const wire::work_queue&);
  void add_credit(call_id, const wire::add_credit&);
  void end_worker(call_id, const wire::end_work&);
  void end(call_id, const wire::end_entry&);
  void tell_progress(call_id, const wire::tell_progress&);
  /// A worker is gone without a word. What it started may live on.
  bool cancel(call_id);
  std::vector<wire::running_entry> running(const std::string& queue) const;

  void on_taken(const machine::entry_taken&);
  void on_stopped(const machine::entry_stopped&);
  void on_answer(const outbox::answered&) override;
  void on_read(const read_done&) override;
  void on_installed(const machine::machine&);
  void on_renewed();
  void on_lapsed();
  void tick();
  instant next_wake() const { return deadlines_.empty() ? never : std::get<instant>(*deadlines_.begin()); }
  /// Replicates progress, and checks all queues for work that can begin.
  void chore();
  /// Begins what can begin, and tells the log what is news; all ends of a turn are one command for each queue.
  void settle();

  /// No entry begins here: other nodes get them.
  void close();
  void open();
  /// Asks all handlers to stop, and waits for each until the current lease ends. A node that stops then frees their
  /// entries, and a passive node leaves them with their handlers.
  void ask_to_stop();
  pending_work pending(bool is_passivation) const;

 private:
  /// From the log's word that this session has the entry, until its end is there.
  struct holding {
    enum class stage : std::uint8_t { waits, runs, ended } is = stage::waits;
    machine::entry_card card{};
    std::shared_ptr<const machine::entry_text> text{};  // until it begins
    wall_time began{};
    std::string progress{};
    instant until = never;    // when the node stops waiting for its worker
    bool cut_off = false;     // this node asked it to stop
    bool is_revoked = false;  // it was cancelled or has timed out
    bool has_new_progress = false;
  };
  struct queue {
    explicit queue(context& c) : workers(c) {}
    queue_workers workers;
    entry_texts texts;
    std::map<std::uint64_t, holding> held;  // by fence
    std::set<std::uint64_t> waiting;        // those that have not begun
    std::vector<machine::entry_end> ends;   // of this turn
    std::size_t running = 0;                // of those that are held
    bool tells_places = false;              // one command at a time
    bool tells_progress = false;            // likewise
  };
  using queues = std::map<std::string, queue>;
  struct word {  // on its way to the log
    std::string queue;
    std::vector<std::uint64_t> ended{};  // by fence; none: it tells the places or the progress
    bool is_progress = false;
  };

  queue& look_at(const std::string& name);
  void look_at_all();
  void unload_waiting(queue&);
  void begin_waiting(const std::string& name, queue&);
  void tell_ends(const std::string& name, queue&);
  void tell_places(const std::string& name, queue&);
  void replicate_progress(const std::string& name, queue&);
  void keep_until_deadline(const std::string& name, holding&);
  void confirm_stop(const std::string& name, const machine::entry_card&);
  void clear_deadline(const std::string& name, holding&);
  void finish(const std::string& name, queue&, holding&, machine::entry_end);
  void refuse_workers(queue&, const machine::answer&);
  wire::lock_renewed deadline() const;

  context& ctx_;
  outbox& outbox_;
  session& session_;
  std::optional<replica>& replica_;
  queues queues_;
  std::set<std::string> to_look_at_;
  std::map<ticket, word> words_;
  std::map<read_id, std::string> reads_;
  std::set<std::tuple<instant, std::string, std::uint64_t>> deadlines_;  // holding::until, queue and fence
  std::map<call_id, std::string> queue_of_;                              // of each worker
  bool closed_ = false;
};

}  // namespace coterie::engine
