#include "shell/libraries.hpp"

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <cstring>

#include <dlfcn.h>
#include <sys/mman.h>

#include <fmt/format.h>

#include "shell/output.hpp"

namespace coterie::command {

namespace {

[[noreturn]] void cannot_load(const late_library& library) {
  constexpr int as_the_loader = 127;
  complain(
      command_error(as_the_loader, fmt::format("{} can't be loaded ({}): install it", library.soname, ::dlerror())));
  std::_Exit(as_the_loader);
}

void fill_places(const late_library& library) {
  // Not RTLD_DEEPBIND: the library has to allocate as the command does.
  void* const handle = ::dlopen(library.soname, RTLD_LAZY | RTLD_LOCAL);
  if (handle == nullptr) cannot_load(library);
  for (const auto& s : library.symbols) {
    void* const found = ::dlsym(handle, s.name);
    if (found == nullptr) cannot_load(library);
    if (s.size > 0)
      std::memcpy(library.places + s.place, found, s.size);
    else
      std::atomic_ref(*reinterpret_cast<void**>(library.places + s.place)).store(found);
  }
  const auto& last = library.symbols.back();
  ::mprotect(library.places, last.place + std::max(last.size, sizeof(void*)), PROT_READ);
}

void load_once(late_library& library) { std::call_once(library.loaded, fill_places, library); }

}  // namespace

void load_libraries(std::span<const std::string_view> unused) {
  for (auto& library : late_libraries()) {
    const auto names_it = [&](std::string_view name) { return std::string_view(library.soname).starts_with(name); };
    if (std::ranges::none_of(unused, names_it)) load_once(library);
  }
}

void coterie_load_library(std::size_t index) noexcept { load_once(late_libraries()[index]); }

}  // namespace coterie::command
