// The part of queue_table that connects queues to the targets of their failure notices.
#include <fmt/format.h>

#include "services/queues/queues.hpp"

namespace coterie::machine {

std::optional<answer> queue_table::refuse_target(const turn& t, const std::string& name,
                                                 const std::string& target) const {
  for (std::string_view next = target; !next.empty();) {
    if (next == name)
      return refuse(errc::bad_argument,
                    fmt::format("the queue '{}' cannot send its failure notices to '{}', because they would return to "
                                "it: name another queue",
                                name, target));
    const auto* q = find(next);
    next = q != nullptr ? std::string_view(q->record().controls.on_failure) : std::string_view();
  }
  return no_room_for(t, target, queues_.contains(name) ? 0 : 1);
}

std::optional<answer> queue_table::refuse_drop_of_target(const std::string& target) const {
  for (const auto& [name, q] : queues_)
    if (q.record().controls.on_failure == target)
      return refuse(errc::held, fmt::format("the queue '{0}' cannot be removed while it receives the failure notices "
                                            "of '{1}': run coterie queue set {1} --on-failure '' first",
                                            target, name));
  return std::nullopt;
}

// Serving a queue can expire more entries, and a notice makes room in its own queue only when a later command ends it.
// The loop therefore ends once the entries in memory have expired.
void queue_table::pass_notices(turn& t, const registry& who) {
  for (auto it = notifying_.begin(); it != notifying_.end();) {
    auto& source = queues_.at(*it);
    auto& target = queues_.at(source.record().controls.on_failure);
    if (!source.pass_notices(t, target)) {
      ++it;
      continue;
    }
    serve(t, target, who);
    serve(t, source, who);
    it = notifying_.begin();
  }
}

}  // namespace coterie::machine
