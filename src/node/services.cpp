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
