#include "api/exception_chain.hpp"

#include <cstdlib>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <typeinfo>
#include <utility>

#include <cxxabi.h>

#include "machine/limits.hpp"

namespace coterie::detail {
namespace {

/// Returns the name of a type, without the wrapper that std::throw_with_nested() adds.
std::string exception_name(const std::type_info& type) {
  const std::unique_ptr<char, decltype(&std::free)> demangled(
      abi::__cxa_demangle(type.name(), nullptr, nullptr, nullptr), &std::free);
  std::string name = demangled ? demangled.get() : type.name();
  constexpr std::string_view wrapper = "std::_Nested_exception<";
  if (!name.starts_with(wrapper)) return name;
  name = name.substr(wrapper.size(), name.size() - wrapper.size() - 1);
  return name.substr(0, name.find_last_not_of(' ') + 1);
}

}  // namespace

std::vector<machine::failure_part> describe_exception(std::exception_ptr next) {
  std::vector<machine::failure_part> parts;
  while (next && parts.size() < machine::limits{}.failure_parts) {
    try {
      std::rethrow_exception(std::exchange(next, nullptr));
    } catch (const std::exception& e) {
      parts.push_back({exception_name(typeid(e)), e.what()});
      if (const auto* nested = dynamic_cast<const std::nested_exception*>(&e)) next = nested->nested_ptr();
    } catch (...) {
      parts.push_back({exception_name(*abi::__cxa_current_exception_type()), unknown_exception});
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
