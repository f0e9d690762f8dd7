// The four kinds of work: entries of queues, runs of jobs, questions, and batches of journals.
#include <algorithm>

#include "gateway/exchange.hpp"
#include "gateway/routes/job_json.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/routes/work.hpp"
#include "machine/check.hpp"
#include "render/items.hpp"
#include "services/jobs/protocol.hpp"
#include "services/journals/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/queues/protocol.hpp"

namespace coterie::gateway {

namespace {

using result_kind = work_result::kind;

class queue_worker final : public work {
 public:
  explicit queue_worker(exchange& of) : work(of, true) {
    x.follow(wire::work_queue{x.name, x.query.number<std::uint32_t>("at_a_time", 1), window},
             [this](const wire::response& r, bool) { on_answer(r); });
  }

 private:
  void on_answer(const wire::response& r) {
    if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
    if (const auto* stop = get_if<wire::stop_entry>(&r)) return say_stop(stop->fence);
    if (holds_alternative<wire::done>(r)) return no_more_comes();
    if (const auto* w = get_if<wire::working>(&r)) {
      worker_ = w->worker;
      if (has_enough()) on_enough();
      return say_ready();
    }
    const auto* given = get_if<wire::entry_given>(&r);
    if (given == nullptr) return;
    if (!x.has_client()) return x.all.tell(ended(given->entry.fence, machine::work_outcome::handed_back));
    give(given->entry.fence, {}, "entry", render::to_json(x.name, given->entry), given->epoch);
    unacknowledged_ += given->entry.item.message.size();
    if (!x.is_slow()) on_drained();
  }

  // The node pauses its deliveries until the client has read the earlier ones.
  void on_drained() override {
    if (unacknowledged_ >= window / 2) x.all.tell(wire::add_credit{worker_, std::exchange(unacknowledged_, 0)});
  }

  wire::end_entry ended(std::uint64_t fence, machine::work_outcome what) const {
    return {x.name, {.fence = fence, .what = what}};
  }

  wire::request on_result(std::uint64_t fence, const piece&, const work_result& r) override {
    return wire::end_entry{x.name, entry_end_of(0, fence, r)};
  }

  void on_enough() override { x.all.tell(wire::end_work{worker_}); }

  // The system closes in order for a process that its entry has killed: that must not go on for ever.
  void on_gone(bool in_order) override {
    if (!in_order || worker_ == 0) return x.finish();
    on_enough();
    for (const auto& [fence, p] : std::exchange(out_, {})) x.all.tell(ended(fence, machine::work_outcome::lost));
    end_if_over();
  }

  static constexpr std::uint32_t window = 256u << 10;
  std::uint64_t worker_ = 0, unacknowledged_ = 0;
};

class job_runner final : public work {
 public:
  explicit job_runner(exchange& of) : work(of, true), given_up_(x.all, x.guarded([this] { give_up(); })) {
    call_ = x.follow(wire::add_runner{x.name, false, x.query.flag("local")},
                     [this](const wire::response& r, bool last) { on_answer(r, last); });
  }

 private:
  void on_answer(const wire::response& r, bool last) {
    if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
    if (const auto* stop = get_if<wire::stop_job>(&r)) return say_stop(stop->fence);
    const auto* due = get_if<wire::run_job>(&r);
    if (due == nullptr) return last ? no_more_comes() : say_ready();
    const auto& run = due->run;
    if (!x.has_client() || has_enough())
      return x.all.tell(on_result(run.fence, {.of = run.job, .began = x.all.node.now().wall},
                                  {result_kind::requeue, "the runner went away"}));
    give(run.fence, {.of = run.job}, "run", json_of_due(run, due->params), due->local ? session_epoch() : run.session);
  }

  wire::request on_result(std::uint64_t fence, const piece& p, const work_result& r) override {
    const bool is_lost = r.what == result_kind::lost;
    const auto what = run_outcome_of(r.what, p.is_stopped);
    const auto took = std::max(x.all.node.now().wall - p.began, 0ms);
    return wire::finish_job{{p.of, fence, what, r.message, p.began, took, machine::stack_trace_of(r.failure), is_lost}};
  }

  // Only by its call does the node ask a run to stop. So that stays while runs are out, and new ones are handed back.
  void on_enough() override {}
  void on_idle() override {
    if (!std::exchange(is_ended_, true)) x.all.end_runner(call_);
  }

  // A run stands in the way of the next one for as long as a client that was cut off may go on with it.
  void on_gone(bool in_order) override {
    on_idle();
    in_order || out_.empty() ? give_up() : given_up_.set(believes_until());
  }

  void give_up() {
    for (auto& [fence, p] : std::exchange(out_, {})) {
      p.is_stopped = true;
      x.all.tell(on_result(fence, p, {result_kind::reject, "the runner went away"}));
    }
    end_if_over();
  }

  call_number call_ = 0;
  bool is_ended_ = false;
  alarm given_up_;
};

class answerer final : public work {
 public:
  explicit answerer(exchange& of) : work(of, false) {
    x.follow(registration(), [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      const auto* q = get_if<wire::question_out>(&r);
      q != nullptr ? on_question(*q) : say_ready();
    });
  }

 private:
  wire::take_questions registration() const {
    const auto client = x.client_id();
    if (client.empty()) {
      if (x.query.has("instance")) refuse(errc::bad_argument, "'instance' can be used only with 'client'");
      return {x.name};
    }
    const auto instance = x.query.text("instance", client);
    if (const auto ok = machine::check_name("instance", instance); !ok) throw problem_of(ok.error());
    return {x.name, client, instance};
  }

  void on_question(const wire::question_out& q) {
    constexpr std::size_t most_unanswered = 10'000;
    if (x.is_slow() || is_ended_)
      return x.all.tell(
          wire::answer_question{q.question, true, "the handler on this node is overloaded or shutting down"});
    if (out_.size() >= most_unanswered) out_.erase(out_.begin());
    json what{{"channel", q.channel}, {"sender", q.sender}, {"patience_ms", q.patience.count()}};
    render::put_bytes(what, "body", q.body);
    give(q.question, {}, "question", render::with_instance(std::move(what), q.instance));
  }

  wire::request on_result(std::uint64_t question, const piece&, const work_result& r) override {
    return wire::answer_question{question, r.what != result_kind::done, r.message};
  }

  // The node fails the questions of a call that ends, so those that are out come first.
  void on_enough() override {
    is_ended_ = true;
    no_more_comes();
  }

  bool is_ended_ = false;
};

wire::on_gap gap_rule_in(const request& r) {
  const auto value = r.gaps.value_or("skip");
  if (value != "acknowledge" && value != "skip") refuse(errc::bad_argument, "Coterie-Gaps must be acknowledge or skip");
  return value == "skip" ? wire::on_gap::pass : wire::on_gap::deliver;
}

json gap_line(std::uint64_t first_lost, std::uint64_t first_available) {
  return {{"type", "gap"},
          {"first", std::min(first_lost, first_available)},
          {"last", wire::last_of_gap(first_lost, first_available)}};
}

class journal_consumer final : public work {
 public:
  explicit journal_consumer(exchange& of)
      : work(of, false),
        consumer_(x.query.text("consumer")),
        most_(x.limit()),
        on_gap_(gap_rule_in(x.asked)),
        pause_(x.all, x.guarded([this] { begin(); })) {
    if (consumer_.empty()) refuse(errc::bad_name, "'consumer' is empty: specify a consumer name");
    x.follow(wire::watch_journal{x.name, consumer_, x.client_id()}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      if (holds_alternative<wire::done>(r)) say_ready();
      has_news_ = true;  // The first request creates the cursor, even if there are no entries.
      if (!is_busy_) begin();
    });
  }

 private:
  void begin() {
    is_busy_ = std::exchange(has_news_, false) && !is_ended_;
    if (!is_busy_) return;
    x.follow(wire::begin_process{x.name, most_, consumer_, on_gap_}, [this](const wire::response& r, bool last) {
      const auto* f = get_if<failure>(&r);
      if (f != nullptr && f->code != errc::retention_gap) return x.fail(*f);
      if (f != nullptr) x.say(gap_line(f->first, f->second));
      if (const auto* gap = get_if<wire::journal_gap>(&r))
        return give_line(gap->token, {.upto = wire::last_of_gap(gap->first_lost, gap->first_available), .is_gap = true},
                         gap_line(gap->first_lost, gap->first_available));
      const auto* batch = get_if<wire::entries>(&r);
      if (batch != nullptr && !batch->list.empty()) return on_batch(*batch);
      has_news_ = has_news_ || batch == nullptr;
      if (last) pause_.set_in(std::exchange(pause_next_, 0ms));
    });
  }

  void on_batch(const wire::entries& batch) {
    auto all = json::array();
    for (const auto& e : batch.list) all.push_back(render::to_json(x.name, e));
    give(batch.token, {.upto = batch.list.back().id}, "entries", std::move(all));
  }

  wire::request on_result(std::uint64_t token, const piece& p, const work_result& r) override {
    const bool is_done = r.what == result_kind::done;
    pause_next_ = r.pause.value_or(is_done ? 0s : 1s);
    const auto upto = r.upto.value_or(is_done ? p.upto : 0);
    return wire::end_process{x.name, token, p.is_gap ? std::min(upto, p.upto) : upto, consumer_};
  }

  void on_enough() override {
    is_ended_ = true;
    no_more_comes();
  }

  const std::string consumer_;
  const std::uint32_t most_;
  const wire::on_gap on_gap_;
  milliseconds pause_next_{0};
  bool has_news_ = false, is_busy_ = false, is_ended_ = false;  // busy: from asking for a batch to the pause's end
  alarm pause_;
};

void work_on_queue(exchange& x) { x.start<queue_worker>(); }
void work_on_jobs(exchange& x) { x.start<job_runner>(); }
void work_on_questions(exchange& x) { x.start<answerer>(); }
void work_on_journal(exchange& x) { x.start<journal_consumer>(); }

}  // namespace

std::span<const route> worker_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "work/queues/", .needs = role::write, .serve = work_on_queue,
       .help = "Receive a queue's entries as a worker.", .options = "at_a_time", .body = "result",
       .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
      {.method = "POST", .path = "work/jobs/", .needs = role::write, .serve = work_on_jobs,
       .help = "Register as the named job runner on this node, and receive its runs.", .options = "local",
       .body = "result", .lines = "ready_line work_line stop_line refused_line", .body_goes_on = true},
      {.method = "POST", .path = "work/questions/", .needs = role::write, .serve = work_on_questions,
       .help = "Register as a channel's request/reply handler on this node, and receive its requests.",
       .options = "client instance", .body = "result", .lines = "ready_line work_line refused_line",
       .body_goes_on = true},
      {.method = "POST", .path = "work/journals/", .needs = role::write, .serve = work_on_journal,
       .help = "Consume a journal in batches. This node stores the consumer's position.",
       .options = "consumer limit client Coterie-Gaps", .required = "consumer", .body = "result",
       .lines = "ready_line work_line gap_line refused_line",
       .body_goes_on = true},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
