#include "api/exception_chain.hpp"

#include <system_error>
#include <typeinfo>
#include <utility>

#include <cxxabi.h>

#include "machine/limits.hpp"
#include "threads/callbacks.hpp"

namespace coterie::detail {

std::vector<machine::failure_part> describe_exception(std::exception_ptr next) {
  std::vector<machine::failure_part> parts;
  while (next && parts.size() < machine::limits{}.failure_parts) {
    try {
      std::rethrow_exception(std::exchange(next, nullptr));
    } catch (const std::exception& e) {
      parts.push_back({runtime::exception_name(typeid(e)), e.what()});
      if (const auto* nested = dynamic_cast<const std::nested_exception*>(&e)) next = nested->nested_ptr();
    } catch (...) {
      parts.push_back({runtime::exception_name(*abi::__cxa_current_exception_type()), unknown_exception});
    }
  }
  return parts;
}

bool is_caused_by(std::exception_ptr next, errc code) {
  while (next) {
    try {
      std::rethrow_exception(std::exchange(next, nullptr));
    } catch (const std::exception& e) {
      if (const auto* error = dynamic_cast<const std::system_error*>(&e); error != nullptr && error->code() == code)
        return true;
      if (const auto* nested = dynamic_cast<const std::nested_exception*>(&e)) next = nested->nested_ptr();
    } catch (...) {
      break;
    }
  }
  return false;
}

}  // namespace coterie::detail
