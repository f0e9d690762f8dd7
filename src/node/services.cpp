#include "node/services.hpp"

namespace coterie::machine {
namespace {

template <class... Service>
void add_states(machine& m, engine::service_types<Service...>) {
  const auto add = [&]<class State>(std::type_identity<State>) {
    if constexpr (!std::is_void_v<State>) m.add<State>();
  };
  (add(std::type_identity<typename Service::state>()), ...);
}

}  // namespace

void add_services(machine& m) { add_states(m, engine::all_services()); }

}  // namespace coterie::machine

namespace coterie::engine {

void service_list::enter(work_stage stage) {
  each_service(*this, [stage](service& s) { s.enter(stage); });
}

pending_work service_list::pending(work_stage stage) {
  pending_work all;
  each_service(*this, [&](const service& s) {
    const auto [leased, unreported, running, local, bounded] = s.pending(stage);
    all = {all.leased || leased, all.unreported || unreported, all.running || running, all.local || local,
           all.bounded || bounded};
  });
  return all;
}

}  // namespace coterie::engine
