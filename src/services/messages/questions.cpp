#include "services/messages/questions.hpp"
#include "services/messages/message_rules.hpp"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

namespace coterie::engine {

namespace {
constexpr std::size_t max_open = 65'536;  // nodes that have not answered, of all questions
constexpr std::size_t max_tasks = 10'000;
constexpr std::size_t max_question_bytes = 64u << 20;
constexpr std::size_t max_reason = 1'000;  // bytes of why a function failed
constexpr duration sending_pause = 100ms;  // who has no stream yet
}  // namespace

// ---- the asking node ----------------------------------------------------------------------------------------------

void questions::ask(call_id call, const wire::ask_nodes& a, duration patience) {
  for (const auto& ok : {check_channel(ctx_.opt->messages, a.channel), check_body(ctx_.opt->messages, a.body),
                         check_sender({}, a.instance)})
    if (!ok) return ctx_.reply(call, ok.error());
  std::vector<const swim::member*> to;
  const auto all = members_.members();
  if (a.node.empty()) {
    for (const auto& m : all)
      if (is_living(m.state) || m.info.id == ctx_.self) to.push_back(&m);
  } else {
    const auto who = names_.find(a.node);
    if (!who) return ctx_.reply(call, who.error());
    const auto m = std::ranges::find(all, *who, [](const auto& x) { return x.info.id; });
    if (m == all.end())
      return ctx_.refuse(call, errc::not_found, fmt::format("{} is not a known member: see coterie members", a.node));
    to.push_back(&*m);
  }
  if (open_ + to.size() > max_open || asked_bytes_ + a.body.size() > max_question_bytes)
    return ctx_.refuse(call, errc::limit,
                       "too many requests from this node are waiting for replies: send fewer concurrent requests");

  const auto id = ctx_.random.next();
  const auto deadline = ctx_.now.steady + patience;
  const auto q =
      asked_.emplace(id, question{call, a.channel, a.body, deadline, patience, a.each_instance, a.instance}).first;
  asked_by_.emplace(call, id);
  deadlines_.emplace(deadline, id);
  asked_bytes_ += a.body.size();
  open_ += to.size();
  for (const auto* m : to) q->second.open.emplace(m->info.id, asked{m->inc.epoch});
  for (const auto* m : to)
    if (m->info.id != ctx_.self && !is_living(m->state))
      tell(q, m->info.id, wire::answer_kind::gone, fmt::format("it is {}", to_string(m->state)));
  send(id, q->second);
  end_if_told(id);
}

void questions::send(std::uint64_t id, question& q) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(q.deadline - ctx_.now.steady);
  std::size_t waiting = 0;
  bool own = false;
  for (auto& [who, a] : q.open) {
    if (a.sent) continue;
    own |= who == ctx_.self;
    a.sent = who == ctx_.self || links_.send(who, wire::user_question{id, q.channel, q.body, left, q.each_instance,
                                                                      q.instance});  // else it dials
    if (!a.sent) ++waiting;
  }
  if (waiting > 0)
    unsent_.insert(id);
  else
    unsent_.erase(id);
  // It may be answered at once, and over then.
  if (own) on_question(ctx_.self, {id, q.channel, q.body, left, q.each_instance, q.instance});
}

void questions::tell(question_map::iterator q, node_id who, wire::answer_kind what, std::string body) {
  const auto told = q->second.open.extract(who);
  if (!told) return ctx_.stats.add("question.late_answer");
  const auto& instances = told.mapped().instances;
  open_ -= 1 + instances.size();
  for (const auto& instance : instances)
    ctx_.reply(q->second.call, wire::node_answer{names_.of(who), what, body, true, instance}, false);
  if (!instances.empty()) return;
  ctx_.reply(q->second.call, wire::node_answer{names_.of(who), what, std::move(body), told.mapped().sent}, false);
}

void questions::end_if_told(std::uint64_t id) {
  const auto q = asked_.find(id);
  if (q == asked_.end() || !q->second.open.empty()) return;
  ctx_.reply(q->second.call, wire::done{});
  end(q);
}

void questions::end(question_map::iterator q) {
  for (const auto& [who, a] : q->second.open) open_ -= 1 + a.instances.size();
  asked_bytes_ -= q->second.body.size();
  asked_by_.erase(q->second.call);
  deadlines_.erase({q->second.deadline, q->first});
  unsent_.erase(q->first);
  asked_.erase(q);
}

void questions::on_answer(node_id from, wire::user_answer a) {
  const auto q = asked_.find(a.id);
  if (q == asked_.end()) return ctx_.stats.add("question.late_answer");
  if (a.instance || !a.roster.empty())
    on_instance_answer(q->second, from, std::move(a));
  else
    tell(q, from, a.what, std::move(a.body));
  end_if_told(q->first);
}

void questions::on_instance_answer(question& q, node_id from, wire::user_answer a) {
  const auto found = q.open.find(from);
  if (found == q.open.end()) return ctx_.stats.add("question.late_answer");
  auto& instances = found->second.instances;
  for (auto& instance : a.roster)
    if (instances.insert(std::move(instance)).second) ++open_;
  // If the roster was lost, the whole node is reported as late, so that the result does not appear complete.
  if (!a.instance || instances.erase(*a.instance) == 0) return;
  --open_;
  ctx_.reply(q.call, wire::node_answer{names_.of(from), a.what, std::move(a.body), true, *a.instance}, false);
  if (instances.empty()) open_ -= q.open.erase(from);
}

// ---- the answering node -------------------------------------------------------------------------------------------

void questions::take(call_id call, const wire::take_questions& t) {
  if (auto ok = check_channel(ctx_.opt->messages, t.channel); !ok) return ctx_.reply(call, ok.error());
  auto& handlers = takers_[t.channel];
  if (std::ranges::find(handlers, t.client_id, &handler::client_id) != handlers.end())
    return ctx_.refuse(call, errc::exists,
                       fmt::format("this {} already has a request handler for {}: stop that handler first",
                                   t.client_id.empty() ? "node" : "client", t.channel));
  handlers.push_back({call, t.client_id, t.instance});
  channel_of_.emplace(call, t.channel);
  ctx_.reply(call, wire::done{}, false);
}

/// Returns the handlers to call, by instance. The newest is preferred, because an older one may be shutting down.
std::map<std::string, call_id> questions::choose_handlers(const wire::user_question& q) const {
  std::map<std::string, call_id> chosen;
  const auto found = takers_.find(q.channel);
  if (found == takers_.end()) return chosen;
  const auto& handlers = found->second;
  if (q.each_instance) {
    for (const auto& h : handlers) chosen[h.instance] = h.call;
  } else {
    const auto anonymous = std::ranges::find_if(handlers, [](const handler& h) { return h.client_id.empty(); });
    chosen[""] = anonymous != handlers.end() ? anonymous->call : handlers.back().call;
  }
  return chosen;
}

void questions::on_question(node_id from, const wire::user_question& q) {
  const auto chosen = choose_handlers(q);
  if (chosen.empty())
    return reply(from, {q.id, wire::answer_kind::nobody, fmt::format("it has no request handler for {}", q.channel)});
  if (tasks_.size() + chosen.size() > max_tasks || task_bytes_ + chosen.size() * q.body.size() > max_question_bytes) {
    ctx_.stats.add("question.too_many");
    return reply(from, {q.id, wire::answer_kind::busy, "it has too many pending requests: try again later"});
  }
  const auto patience = std::clamp<duration>(q.patience, 0ms, std::chrono::hours(24));
  const auto deadline = ctx_.now.steady + patience;
  std::vector<std::string> roster;
  for (const auto& [instance, by] : chosen) {
    const auto number = ++last_task_;
    tasks_.emplace(number, task{from, q.id, by, deadline, q.body.size(),
                                q.each_instance ? std::optional(instance) : std::nullopt});
    task_deadlines_.emplace(deadline, number);
    task_bytes_ += q.body.size();
    roster.push_back(instance);
    ctx_.reply(by,
               wire::question_out{number, q.channel, q.body, names_.of(from),
                                  std::chrono::ceil<std::chrono::milliseconds>(patience), q.instance},
               false);
  }
  if (q.each_instance) reply(from, {.id = q.id, .body = {}, .roster = std::move(roster)});
}

void questions::answer(call_id call, wire::answer_question a) {
  ctx_.reply(call, wire::done{});
  const auto t = tasks_.find(a.question);
  if (t == tasks_.end()) return ctx_.stats.add("question.answered_late");
  const auto ended = t->second;
  end(t);
  if (a.failed && a.body.size() > max_reason) a.body.resize(max_reason);
  if (const auto ok = check_body(ctx_.opt->messages, a.body); !ok && !a.failed)
    return reply(ended.from,
                 {ended.id, wire::answer_kind::failed, "its reply is too long: " + ok.error().message, ended.instance});
  reply(ended.from, {ended.id, a.failed ? wire::answer_kind::failed : wire::answer_kind::answered, std::move(a.body),
                     ended.instance});
}

void questions::reply(node_id to, wire::user_answer a) {
  if (to == ctx_.self)
    on_answer(to, std::move(a));
  else
    links_.send(to, std::move(a));
}

questions::task_map::iterator questions::end(task_map::iterator t) {
  task_deadlines_.erase({t->second.deadline, t->first});
  task_bytes_ -= t->second.size;
  return tasks_.erase(t);
}

// ---- both ---------------------------------------------------------------------------------------------------------

void questions::on_member(const swim::event& e) {
  const auto who = e.who.info.id;
  if (who == ctx_.self) return;
  const bool gone = is_gone(e.who.state);
  for (auto it = asked_.begin(); it != asked_.end();) {
    const auto q = it++;
    const auto a = q->second.open.find(who);
    if (a == q->second.open.end() || (!gone && a->second.boot == e.who.inc.epoch)) continue;
    tell(q, who, wire::answer_kind::gone,
         gone ? fmt::format("it is {}", to_string(e.who.state)) : "it restarted before it replied");
    end_if_told(q->first);
  }
  if (gone)
    for (auto t = tasks_.begin(); t != tasks_.end();) t = t->second.from == who ? end(t) : std::next(t);
}

bool questions::cancel(call_id call) {
  if (const auto mine = asked_by_.find(call); mine != asked_by_.end()) {
    end(asked_.find(mine->second));
    return true;
  }
  const auto channel = channel_of_.extract(call);
  if (!channel) return false;
  auto& handlers = takers_.at(channel.mapped());
  std::erase_if(handlers, [&](const handler& h) { return h.call == call; });
  if (handlers.empty()) takers_.erase(channel.mapped());
  for (auto t = tasks_.begin(); t != tasks_.end();) {
    if (t->second.by != call) {
      ++t;
      continue;
    }
    const auto ended = t->second;
    t = end(t);
    reply(ended.from,
          {ended.id, wire::answer_kind::gone, "its request handler stopped before it replied", ended.instance});
  }
  return true;
}

void questions::tick() {
  const auto now = ctx_.now.steady;
  if (!unsent_.empty() && now >= next_sending_) {
    next_sending_ = now + sending_pause;
    for (const auto id : std::set(unsent_)) send(id, asked_.at(id));
  }
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    const auto q = asked_.find(deadlines_.begin()->second);
    const auto had = std::chrono::ceil<std::chrono::milliseconds>(q->second.patience).count();
    while (!q->second.open.empty()) {
      const auto& [who, a] = *q->second.open.begin();
      tell(q, who, wire::answer_kind::late,
           a.sent ? fmt::format("no answer within {} ms", had) : fmt::format("not reached within {} ms", had));
    }
    end_if_told(q->first);
  }
  while (!task_deadlines_.empty() && task_deadlines_.begin()->first <= now)
    end(tasks_.find(task_deadlines_.begin()->second));
}

instant questions::next_wake() const {
  auto t = never;
  if (!deadlines_.empty()) t = deadlines_.begin()->first;
  if (!task_deadlines_.empty()) t = std::min(t, task_deadlines_.begin()->first);
  if (!unsent_.empty()) t = std::min(t, next_sending_);
  return t;
}

}  // namespace coterie::engine
