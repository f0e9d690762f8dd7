#include "runtime/inbox.hpp"

#include <algorithm>
#include <concepts>
#include <utility>

#include "base/oldest_first.hpp"

namespace coterie::runtime {

namespace {

/// In the number of a call whose answers nobody waits for: those need no look into the table.
constexpr std::uint64_t unheard = 1ull << 63;
/// Counters of this many caches are kept for reuse, so that a removal rarely allocates while it holds the mutex.
constexpr std::size_t max_idle_caches = 1'024;

/// Published messages, and what has to wait until they are out.
bool goes_with_messages(const wire::request& r) {
  return holds_alternative<wire::publish>(r) || holds_alternative<wire::ask_nodes>(r) ||
         holds_alternative<wire::stop_node>(r) || holds_alternative<wire::leave_cluster>(r);
}

/// The key or the mark; null = the whole cache.
const std::string* name_in(const wire::invalidate_cache& i) {
  return i.key ? &*i.key : i.mark.empty() ? nullptr : &i.mark;
}

/// One that may be joined with others.
template <class Request>
auto* removal(Request& r, engine::call_id id) {
  auto* i = get_if<wire::invalidate_cache>(&r);
  const bool alone = i != nullptr && (i->wait || i->guard || (i->copy && i->copy->value));
  return i != nullptr && !alone && (id.value & unheard) != 0 ? i : nullptr;
}

template <class Item>
std::list<inbox::entry> make(Item&& what, std::size_t bytes = 0) {
  std::list<inbox::entry> r;
  r.emplace_back(std::forward<Item>(what), bytes);
  return r;
}

}  // namespace

inbox::added inbox::add(wire::request&& what, on_answer& answer, options o) {
  const auto size = payload_size(what);
  const auto traits = traits_of(what);
  const bool heard = static_cast<bool>(answer), last_word = o.own || traits.releases();
  const bool message = goes_with_messages(what);
  const bool counted =
      rate_.is_set() && (holds_alternative<wire::publish>(what) || holds_alternative<wire::ask_nodes>(what));
  const auto now = counted ? std::chrono::steady_clock::now() : rate_limit::time{};
  bool too_fast = false, too_late = false;
  auto next = make(engine::call{{}, std::move(what), o.timeout}, size);
  auto& call = std::get<engine::call>(next.front().what);
  std::shared_ptr<on_answer> mine;
  decltype(answers_) waiter;
  if (heard) {
    mine = std::make_shared<on_answer>(std::move(answer));
    waiter[0] = {.answer = mine, .is_write = traits.writes()};
  }
  std::optional<failure> refused;
  std::optional<std::string> unsaid;
  {
    const std::scoped_lock lock(mutex_);
    call.id = engine::call_id(++last_ | (heard ? 0 : unheard));
    // A removal behind a value that travels is not said by one before it.
    if (const auto* put = get_if<wire::invalidate_cache>(&call.what); put && put->copy && put->copy->value)
      if (const auto queued = removals_.find(put->cache); queued != removals_.end()) queued->second.all = false;
    auto* i = removal(call.what, call.id);
    if (closed_) {
      refused = closed_;
    } else if (!accepts_invalidations_ && holds_alternative<wire::invalidate_cache>(call.what)) {
      too_late = true;
    } else if (counted && !rate_.take(now)) {
      too_fast = true;
    } else if (i != nullptr && join(*i, unsaid)) {
      return {call.id};
    } else if (i != nullptr || last_word || has_room(message, size)) {
      if (heard) {
        auto node = waiter.extract(waiter.begin());
        node.key() = call.id.value;
        answers_.insert(answers_.end(), std::move(node));
      }
      return {call.id, push(message ? messages_ : calls_, next)};
    }
    if (!refused && message) ++refused_messages_;
  }
  if (heard) answer = std::move(*mine);
  if (too_late) refused = failure{errc::closed, "the node is stopping: use another node"};
  if (too_fast)
    refused = failure{errc::limit, "this node sends at most " + std::to_string(limits_.messages_per_second) +
                                       " messages a second (--messages-per-second): this one was not sent"};
  if (!refused)
    refused = failure{errc::limit, message ? "messages are published faster than this node can send them: this one was "
                                             "not sent; reduce the publishing rate"
                                           : "too many calls are pending on this node: make fewer concurrent calls"};
  return {.id = {}, .refused = std::move(refused)};
}

bool inbox::has_room(bool message, std::size_t size) const {
  const auto& to = message ? messages_ : calls_;
  const auto max = message ? limits_.max_messages : limits_.max_calls;
  const auto max_bytes = message ? limits_.max_message_bytes : limits_.max_call_bytes;
  return to.list.size() < max && (to.list.empty() || to.bytes + size <= max_bytes);
}

/// True when what is queued already says the same. One key, or mark, too many becomes all keys.
bool inbox::join(wire::invalidate_cache& i, std::optional<std::string>& unsaid) {
  auto& queued = removals_[i.cache];
  if (queued.all && (queued.except == 0 || queued.except == i.except)) return true;
  if (const auto* name = name_in(i);
      name != nullptr && (queued.keys >= limits_.max_keys || queued.bytes + name->size() > limits_.max_key_bytes)) {
    i.key.swap(unsaid);
    i.mark.clear();
  }
  if (const auto* name = name_in(i)) {
    ++queued.keys;
    queued.bytes += name->size();
  } else {
    queued.all = true;
    queued.except = i.except;
  }
  return false;
}

void inbox::on_taken(const engine::call& c) {
  const auto* i = removal(c.what, c.id);
  if (i == nullptr) return;
  auto& queued = removals_.at(i->cache);
  if (const auto* name = name_in(*i)) {
    --queued.keys;
    queued.bytes -= name->size();
  } else {
    queued.all = false;
  }
}

bool inbox::cancel(engine::call_id id) {
  auto next = make(engine::cancel_call{id});
  decltype(answers_)::node_type gone;
  const std::scoped_lock lock(mutex_);
  gone = answers_.extract(id.value);
  if (!gone) return false;
  std::get<engine::cancel_call>(next.front().what).unanswered = !gone.mapped().answered;
  return push(calls_, next);
}

bool inbox::end_runner(engine::call_id id) {
  auto next = make(engine::cancel_call{id, true});
  const std::scoped_lock lock(mutex_);
  return answers_.contains(id.value) && push(calls_, next);
}

bool inbox::post(std::function<void()> f) {
  auto next = make(std::move(f));
  const std::scoped_lock lock(mutex_);
  return push(calls_, next);
}

bool inbox::push(queue& to, std::list<entry>& next) {
  const bool wake = calls_.list.empty() && messages_.list.empty();
  next.front().number = ++arrived_;
  to.bytes += next.front().bytes;
  to.list.splice(to.list.end(), next);
  return wake;
}

bool inbox::take(std::size_t work, std::list<entry>& to) {
  std::size_t done = 0, of_messages = 0;
  decltype(removals_) unused;  // It is destroyed after the mutex is released.
  const std::scoped_lock lock(mutex_);
  auto &calls = calls_.list, &messages = messages_.list;
  while (done < work && !(calls.empty() && messages.empty())) {
    const bool first = !messages.empty() && (calls.empty() || messages.front().number < calls.front().number);
    const bool message = first && (calls.empty() || of_messages < work / 2);
    auto& from = message ? messages_ : calls_;
    const auto& next = from.list.front();
    const auto cost = work_of(next.bytes);
    done += cost;
    if (message) of_messages += cost;
    if (const auto* c = std::get_if<engine::call>(&next.what)) on_taken(*c);
    from.bytes -= next.bytes;
    to.splice(to.end(), from.list, from.list.begin());
  }
  if (calls.empty() && removals_.size() > max_idle_caches) unused.swap(removals_);
  return !(calls.empty() && messages.empty());
}

std::uint64_t inbox::refused_messages() const {
  const std::scoped_lock lock(mutex_);
  return refused_messages_;
}

inbox::handler inbox::find(engine::call_id id, bool last) {
  if ((id.value & unheard) != 0) return nullptr;
  decltype(answers_)::node_type gone;
  const std::scoped_lock lock(mutex_);
  const auto it = find_oldest_first(answers_, id.value);
  if (it == answers_.end()) return nullptr;
  it->second.answered = true;
  if (!last) return it->second.answer;
  gone = answers_.extract(it);
  return std::move(gone.mapped().answer);
}

bool inbox::is_write(engine::call_id id) const {
  const std::scoped_lock lock(mutex_);
  const auto it = answers_.find(id.value);
  return it != answers_.end() && it->second.is_write;
}

void inbox::accept_invalidations(bool accepts) {
  const std::scoped_lock lock(mutex_);
  accepts_invalidations_ = accepts;
}

std::vector<inbox::handler> inbox::close(failure why) {
  const std::scoped_lock lock(mutex_);
  if (!closed_) closed_ = std::move(why);
  std::vector<handler> waiting;
  waiting.reserve(answers_.size());  // No handler is lost if memory runs out.
  for (auto& [id, c] : answers_) waiting.push_back(std::move(c.answer));
  answers_.clear();
  return waiting;
}

}  // namespace coterie::runtime
