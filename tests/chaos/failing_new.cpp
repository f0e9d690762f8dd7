// A preloaded library that plants exceptions. It fails allocations by their size, so a test chooses the victim by the
// length of a name or a value. $FAILING_NEW_PLAN names a symbolic link, whose target is "THREAD LEAST MOST HOW":
// allocations of LEAST to MOST bytes on that thread fail. HOW is `always`, `once` or `abort`.
#include <array>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <string_view>

#include <sys/prctl.h>
#include <unistd.h>

namespace {

constexpr std::size_t smallest_victim = 1'000;

struct planted : std::bad_alloc {
  const char* what() const noexcept override { return "planted"; }
};

void fail_if_planned(std::size_t size) {
  static const char* const link = std::getenv("FAILING_NEW_PLAN");
  std::array<char, 80> plan{};
  if (link == nullptr || ::readlink(link, plan.data(), plan.size() - 1) < 0) return;
  std::array<char, 16> thread{}, own{}, how{};
  std::size_t least = 0, most = 0;
  if (std::sscanf(plan.data(), "%15s %zu %zu %15s", thread.data(), &least, &most, how.data()) != 4) std::abort();
  if (size < least || size > most || ::prctl(PR_GET_NAME, own.data()) != 0) return;
  if (std::string_view(own.data()) != thread.data()) return;
  if (std::string_view(how.data()) == "abort") std::abort();
  if (std::string_view(how.data()) == "once") ::unlink(link);
  throw planted();
}

}  // namespace

void* operator new(std::size_t size) {
  if (size >= smallest_victim) fail_if_planned(size);
  if (void* p = std::malloc(size != 0 ? size : 1)) return p;
  throw std::bad_alloc();
}
void operator delete(void* p) noexcept { std::free(p); }
void operator delete(void* p, std::size_t) noexcept { std::free(p); }
