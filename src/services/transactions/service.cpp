#include "services/transactions/service.hpp"

namespace coterie::engine {
namespace {

wire::kv_stepped transaction_response(const committed_write& w) {
  const auto& a = w.answer;
  if (a.ids.empty()) return {a.value2 != 0, a.value};
  return {a.value2 != 0,
          a.value,
          static_cast<std::int64_t>(a.ids.front()),
          a.value2 == 2,
          {a.ids.begin() + 1, a.ids.end()}};
}

}  // namespace

void transaction_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r, [&](wire::step_kv& x) {
    std::size_t size = 0;
    for (const auto& op : x.step.ops) size += op.value.size();
    const auto guard = x.step.guard;
    writes.submit(c, std::move(x.step), {transaction_response}, guard, size);
  });
}

}  // namespace coterie::engine
