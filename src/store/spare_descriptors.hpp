// Descriptors that are kept for the store: a host may use up all others for a moment, and a store that can't open its
// next file would have to wait. Private to src/store.
#pragma once

#include <cerrno>

namespace coterie {

/// Returns whether the errno value means that the process or the system has reached its limit of open files.
constexpr bool is_lack_of_descriptors(int error) { return error == EMFILE || error == ENFILE; }

/// While one of these lives some are kept for the whole process.
class spare_descriptors {
 public:
  spare_descriptors() noexcept;
  ~spare_descriptors();
  spare_descriptors(const spare_descriptors&) = delete;

  /// Calls open() until it succeeds, or fails for another reason than a lack of descriptors: lacks(what it gave) tells.
  template <class Open, class Lacks>
  static auto use(Open open, Lacks lacks) {
    auto r = open();
    if (!lacks(r)) return r;
    while (free_some()) {
      r = open();
      if (!lacks(r)) break;
    }
    fill();
    return r;
  }
  /// This form is for calls that return what open(2) and its like do.
  template <class Open>
  static int use(Open open) {
    return use(open, [](int fd) { return fd < 0 && is_lack_of_descriptors(errno); });
  }

 private:
  static bool free_some() noexcept;
  static void fill() noexcept;
};

}  // namespace coterie
