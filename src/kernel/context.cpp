#include "kernel/context.hpp"

namespace coterie::engine {

read_id context::fresh_read(disk_reader& owner) {
  return readers.emplace_hint(readers.end(), read_id(++last_read), started_read{&owner, working_on.call})->first;
}

void context::emit(action&& a) { out->push_back(std::move(a)); }

void context::log(log_level level, std::string text) { emit(log_line{level, std::move(text)}); }

void context::reply(call_id id, wire::response r, bool last) { emit(answer{id, std::move(r), last}); }

void context::refuse(call_id id, errc code, std::string message) { reply(id, failure{code, std::move(message)}); }

void context::halt(node_end how, std::string reason) {
  if (!std::exchange(over, true)) emit(halted{how, std::move(reason)});
}

}  // namespace coterie::engine
