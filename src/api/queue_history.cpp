// Implements queue::history() and the classes of its result.
#include "api/core/under_way.hpp"
#include "api/queue_types.hpp"

namespace coterie::detail {

// The two enumerations list the outcomes in the same order.
static_assert(static_cast<std::size_t>(delivery_outcome::lost) + 1 == machine::attempt_outcome_names.size());

struct history_contents {
  std::uint32_t attempts = 0, postponements = 0;
  std::vector<machine::entry_attempt> deliveries{};
};

namespace {

/// Looks up the entry first, because the request for the history alone is not linearizable.
errand<std::optional<delivery_history>> read_delivery_history(const std::string& name, std::uint64_t id) {
  using found = std::optional<delivery_history>;
  auto read = [name, id, all = history_contents()](result<wire::response> r) mutable -> next_step<found> {
    if (const auto* page = r ? get_if<wire::entry_page>(&*r) : nullptr) {
      if (page->entries.empty()) return result<found>(found());
      const auto& status = page->entries.front();
      all = {status.entry.item.attempts, status.entry.postponements.value_or(0)};
      if (status.has_history) return wire::request(wire::get_entry_history{name, id});
    } else if (auto history = answer_as<wire::entry_history>(std::move(r))) {
      all.deliveries = std::move(history->attempts);
    } else {
      return tl::unexpected(std::move(history.error()));
    }
    return result<found>(maker::wrap<delivery_history>(std::move(all)));
  };
  return {entry_lookup(name, id), std::move(read)};
}

}  // namespace

}  // namespace coterie::detail

namespace coterie {

std::optional<delivery_history> queue::history(std::uint64_t id) const {
  return runtime::or_throw(core_->calls.wait_for(detail::read_delivery_history(name_, id)));
}
std::optional<delivery_history> queue::history(std::uint64_t id, std::error_code& ec) const {
  return runtime::or_code(core_->calls.wait_for(detail::read_delivery_history(name_, id)), ec);
}
async_call<std::optional<delivery_history>> queue::async_history(std::uint64_t id) const {
  return not_waiting(core_, detail::read_delivery_history(name_, id));
}

std::string exception_info::type() const { return detail::maker::contents_of<machine::failure_part>(*this).type; }
std::string exception_info::message() const { return detail::maker::contents_of<machine::failure_part>(*this).message; }
std::string exception_info::stack() const { return detail::maker::contents_of<machine::failure_part>(*this).stack; }

std::uint64_t failed_delivery::attempt() const {
  return detail::maker::contents_of<machine::entry_attempt>(*this).attempt;
}
delivery_outcome failed_delivery::outcome() const {
  return static_cast<delivery_outcome>(detail::maker::contents_of<machine::entry_attempt>(*this).outcome);
}
wall_time failed_delivery::started() const { return detail::maker::contents_of<machine::entry_attempt>(*this).started; }
wall_time failed_delivery::finished() const {
  return detail::maker::contents_of<machine::entry_attempt>(*this).finished;
}
std::string failed_delivery::worker() const { return detail::maker::contents_of<machine::entry_attempt>(*this).worker; }
std::string failed_delivery::error() const { return detail::maker::contents_of<machine::entry_attempt>(*this).error; }
std::vector<exception_info> failed_delivery::failure() const {
  return detail::maker::wrap_each<exception_info>(detail::maker::contents_of<machine::entry_attempt>(*this).failure);
}

std::vector<failed_delivery> delivery_history::deliveries() const {
  return detail::maker::wrap_each<failed_delivery>(
      detail::maker::contents_of<detail::history_contents>(*this).deliveries);
}
std::uint32_t delivery_history::postponements() const {
  return detail::maker::contents_of<detail::history_contents>(*this).postponements;
}
std::optional<std::uint32_t> delivery_history::attempts() const {
  const auto own = detail::maker::contents_of<detail::history_contents>(*this).attempts;
  return own == 0 ? std::nullopt : std::optional(own);
}

}  // namespace coterie
