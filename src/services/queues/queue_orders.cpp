#include "services/queues/queue_orders.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "machine/check.hpp"
#include "services/queues/queue_rows.hpp"
#include "services/queues/queues.hpp"

namespace coterie::engine {

void queue_orders::add(call_id id, const wire::order_entry& o, instant deadline) {
  if (auto ok = machine::check_queue(o.queue); !ok) return ctx_.reply(id, ok.error());
  if (orders_.size() >= ctx_.opt->max_calls)
    return ctx_.refuse(id, errc::limit,
                       "too many requests to retry or remove entries are pending on this node: try again later");
  orders_.push_back({id, {o.queue, o.id, o.what}, deadline});
  go_on();
}

bool queue_orders::is_in_memory(const machine::queue_order& c) const {
  const auto* q = queues_in(replica_->machine()).find(c.queue);
  return q != nullptr && q->lanes().find(c.id) != nullptr;
}

void queue_orders::go_on() {
  while (!orders_.empty() && !reading_ && !asking_) {
    auto& c = orders_.front().command;
    const auto* q = queues_in(replica_->machine()).find(c.queue);
    if (q == nullptr) {
      end(wire::queue_changed{false});
      continue;
    }
    c.seen = q->record().clock;
    c.card.reset();
    if (is_in_memory(c)) {
      submit();
      continue;
    }
    reading_ = ctx_.fresh_read(*this);
    replica_->save_state();
    ctx_.emit(
        read{.id = reading_, .from = machine::card_key(c.queue, c.id), .to = machine::card_key(c.queue, c.id + 1)});
  }
}

void queue_orders::submit() {
  const auto& first = orders_.front();
  if (const auto t = outbox_.submit(this, first.command, first.deadline))
    asking_ = t->id;
  else
    end(t.error());
}

void queue_orders::end(wire::response r) {
  ctx_.reply(orders_.front().call, std::move(r));
  orders_.pop_front();
}

void queue_orders::on_read(const read_done& r) {
  if (r.id != reading_) return;
  reading_ = {};
  if (auto filed = r.items.empty() ? std::nullopt : record_in<machine::filed_card>(r.items.front())) {
    orders_.front().command.card = std::move(filed->card);
    submit();
  } else if (!replica_->installing() && !is_in_memory(orders_.front().command)) {  // else the disk was ahead
    end(wire::queue_changed{false});
  }
  go_on();
}

void queue_orders::on_answer(const outbox::answered& a) {
  if (a.id != asking_) return;
  asking_ = {};
  const auto outcome = static_cast<machine::order_outcome>(a.what.value);
  if (!a.what.ok())
    end(failure{a.what.code, a.what.text});
  else if (outcome != machine::order_outcome::moved)
    end(wire::queue_changed{outcome == machine::order_outcome::done});
  go_on();
}

bool queue_orders::cancel(call_id id) {
  const auto it = std::ranges::find(orders_, id, &order::call);
  if (it == orders_.end()) return false;
  if (it == orders_.begin()) {
    reading_ = {};
    outbox_.abandon(std::exchange(asking_, {}));
  }
  orders_.erase(it);
  go_on();
  return true;
}

// The outbox knows what is certain of one that it has.
void queue_orders::retry() {
  const auto first = orders_.empty() ? call_id() : orders_.front().call;
  std::erase_if(orders_, [&](const order& o) {
    if (ctx_.now.steady < o.deadline || (o.call == first && asking_)) return false;
    if (o.call == first) reading_ = {};
    ctx_.refuse(o.call, errc::timeout, "the entry was not found in time: nothing was done; try again");
    return true;
  });
  // Where more come than are done, each of the oldest would run out of time while it is read.
  if (!orders_.empty() && orders_.front().call != first)
    std::rotate(orders_.begin(), std::prev(orders_.end()), orders_.end());
  go_on();
}

}  // namespace coterie::engine
