#include "runtime/fatal_exception.hpp"

#include <new>

#include <fmt/format.h>

#include "base/internal_error.hpp"

namespace coterie::runtime {

namespace {
template <class Exception>
bool is_a(const std::exception_ptr& thrown) {
  try {
    std::rethrow_exception(thrown);
  } catch (const Exception&) {
    return true;
  } catch (...) {
    return false;
  }
}

std::string cause_in(const std::exception_ptr& thrown) {
  return fmt::format("{}{}", is_a<std::bad_alloc>(thrown) ? "out of memory: " : "", exception_text(thrown));
}
}  // namespace

std::string fatal_exception::reason() const {
  if (is_a<storage_out_of_memory>(thrown))
    return "out of memory in the node's storage: raise its memory limit, and restart it; see "
           "docs/how-to/troubleshooting.md";
  if (work.entry) return engine::failed_entry_message(work.entry, work.term, cause_in(thrown));
  return fmt::format(
      "internal error in {} ({}): the state in memory may be half changed, so restart this node, and upgrade it if it "
      "stops again; see docs/how-to/troubleshooting.md",
      work.call ? "a request" : "the event loop", cause_in(thrown));
}

// The retry of a committed write only fetches its stored outcome, which a node with free memory can deliver.
engine::call_id fatal_exception::culprit() const {
  return work.is_committed && is_a<std::bad_alloc>(thrown) ? engine::call_id() : work.call;
}

failure fatal_exception::response(bool is_write) const {
  return internal_failure(is_write,
                          fmt::format("this request stopped the node with an internal error ({}){}: do not retry it, "
                                      "because it could stop another node",
                                      cause_in(thrown), is_write ? ", and its outcome is unknown" : ""));
}

}  // namespace coterie::runtime
