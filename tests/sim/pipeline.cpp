// Step 0 of a transfer is the producer's transaction, and steps 1 to 3 are those of the stages. Step N moves the amount
// from account N to account N + 1, appends to journal N, and adds the entry for the next stage.
#include "sim/pipeline.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "services/journals/journals.hpp"
#include "services/kv/kv.hpp"
#include "services/queues/queues.hpp"
#include "services/transactions/protocol.hpp"
#include "sim/workload.hpp"

namespace coterie::sim {

namespace {
constexpr std::size_t transfer_steps = stage_names.size() + 1;

std::string account_key(std::size_t account) { return fmt::format("account/{}", account); }
std::string transfer_key(std::uint64_t number) { return fmt::format("transfer/{}", number); }
std::string ledger_name(std::size_t step) { return fmt::format("ledger{}", step); }
std::int64_t amount_of(std::uint64_t number) { return 1 + static_cast<std::int64_t>(rng(number).below(1'000'000)); }

std::int64_t balance_of(const machine::machine& state, std::size_t account) {
  const auto it = kv_in(state).all().find(account_key(account));
  return it == kv_in(state).all().end() ? 0 : std::stoll(it->second.value);
}

std::uint64_t ledger_size(const machine::machine& state, std::size_t step) {
  const auto it = journals_in(state).all().find(ledger_name(step));
  return it == journals_in(state).all().end() ? 0 : it->second.total;
}

machine::step_kv transaction_for(std::uint64_t number, std::size_t step) {
  machine::step_kv out;
  out.ops = {{machine::kv_action::add, account_key(step), "", -amount_of(number)},
             {machine::kv_action::add, account_key(step + 1), "", amount_of(number)}};
  out.appends = {{ledger_name(step), "transfer", fmt::to_string(number)}};
  if (step == stage_names.size()) return out;
  machine::queue_item item{"transfer", fmt::to_string(number)};
  if (number % 3 == 0) item.group = "customer";
  if (number % 2 == 0) item.handler_timeout = 2s;
  out.entries = {{stage_names.at(step), std::move(item)}};
  return out;
}
}  // namespace

bool is_stage(std::string_view queue) { return std::ranges::count(stage_names, queue) != 0; }

void pipeline::transfer(std::size_t node, rng& r) {
  const auto number = ++last_transfer_;
  auto transaction = transaction_for(number, 0);
  transaction.conditions = {{transfer_key(number), 0}};
  transaction.ops.push_back({machine::kv_action::put, transfer_key(number), "begun"});
  for (auto copies = r.chance(0.2) ? 2 : 1; copies > 0 && world_.up(node); --copies, node = (node + 1) % world_.size())
    work_.call(node, wire::step_kv{transaction},
               [this, number](auto, const wire::response& response, bool) { on_response(number, 0, response); });
}

void pipeline::handle(const std::string& queue, const wire::queue_entry& entry, const process& worker) {
  using machine::work_outcome;
  const std::uint64_t number = std::stoull(entry.item.message);
  const auto step = static_cast<std::size_t>(std::ranges::find(stage_names, queue) - stage_names.begin()) + 1;
  auto transaction = transaction_for(number, step);
  transaction.delivery = {queue, entry.id, entry.fence, true, "moved"};

  rng r = rng(entry.fence + step).fork();
  const auto misbehaves = [&] { return !is_draining_ && r.chance(0.12); };
  const auto delay = [&] { return r.between(0s, misbehaves() ? 4s : 20ms); };
  // This copy may precede the handler's own commit, or follow its outcome.
  if (misbehaves())
    worker.later(delay(), [=, this] {
      worker.write(wire::step_kv{transaction},
                   [=, this](const auto& response) { on_response(number, step, response); });
    });
  if (misbehaves()) return worker.later(delay(), [worker] { worker.report(work_outcome::failed); });

  // The cluster must ignore any outcome of a delivery that is no longer current.
  const auto ignored = r.chance(0.7) ? work_outcome::done : work_outcome::failed;
  const auto lingers = delay();
  worker.later(delay(), [=, this] {
    worker.write(wire::step_kv{transaction}, [=, this](const wire::response& response) {
      const auto outcome = on_response(number, step, response) ? ignored : work_outcome::failed;
      worker.later(lingers, [worker, outcome] { worker.report(outcome); });
    });
  });
}

bool pipeline::on_response(std::uint64_t number, std::size_t step, const wire::response& response) {
  if (const auto* error = get_if<failure>(&response); error != nullptr && error->code == errc::lock_lost) {
    work_.marks.add("world.transactions_fenced");
    return true;
  }
  const auto* outcome = get_if<wire::kv_stepped>(&response);
  if (outcome == nullptr || !outcome->done) return false;
  const bool is_last = step == stage_names.size();
  if (is_last) work_.marks.add("world.transfers_settled");
  if (!committed_.emplace(number, step).second)
    world_.watch.violation(fmt::format("step {} of transfer {} was committed twice", step, number));
  if (outcome->ids.size() != (is_last ? 1 : 2))
    world_.watch.violation(fmt::format("step {} of transfer {} returned {} ids", step, number, outcome->ids.size()));
  return true;
}

std::string partial_transfer(const machine::machine& state) {
  std::int64_t sum = 0;
  for (std::size_t account = 0; account <= transfer_steps; ++account) sum += balance_of(state, account);
  if (sum != 0) return fmt::format("the balances add up to {}", sum);
  for (std::size_t stage = 0; stage < stage_names.size(); ++stage) {
    const auto* queue = queues_in(state).find(stage_names.at(stage));
    const auto totals = queue != nullptr ? queue->record().totals : machine::queue_totals();
    const auto entered = ledger_size(state, stage), left = ledger_size(state, stage + 1);
    const auto balance = balance_of(state, stage + 1);
    if (totals.added != entered || totals.done != left || (balance == 0) != (entered == left))
      return fmt::format("{} has completed {} of {} entries and holds {}, but the journals record {} of {}",
                         stage_names.at(stage), totals.done, totals.added, balance, left, entered);
  }
  return {};
}

std::string pipeline::unbalanced(const machine::machine& state) const {
  std::uint64_t count = 0;
  std::int64_t sum = 0;
  for (std::uint64_t number = 1; number <= last_transfer_; ++number) {
    if (kv_in(state).all().contains(transfer_key(number))) {
      ++count;
      sum += amount_of(number);
    } else if (committed_.contains({number, 0})) {
      return fmt::format("the acknowledged transfer {} is lost", number);
    }
  }
  if (const auto arrived = balance_of(state, transfer_steps); arrived != sum)
    return fmt::format("the last account holds {}, but {} was transferred", arrived, sum);
  for (std::size_t step = 0; step < transfer_steps; ++step)
    if (const auto size = ledger_size(state, step); size != count)
      return fmt::format("{} has {} entries for {} transfers", ledger_name(step), size, count);
  return partial_transfer(state);
}

}  // namespace coterie::sim
