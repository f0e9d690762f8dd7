// The entry points of programs that were built with 0.6.0 or earlier, for the functions that now take an any_duration
// or an any_time. The first parameter stands for `this`.
#include <string>
#include <utility>

#include "coterie/node.hpp"

// The mangled name of std::chrono::milliseconds ends with this text, which depends on the type of std::int64_t.
#ifdef __LP64__
#define COTERIE_MANGLED_MS "8durationIlSt5ratioILl1ELl1000EEEE"
#else
#define COTERIE_MANGLED_MS "8durationIxSt5ratioILx1ELx1000EEEE"
#endif

namespace coterie::detail::released_0_6 {

[[gnu::visibility("default")]] bool wait_ready(const node*,
                                               ms) asm("_ZNK7coterie4node10wait_readyENSt6chrono" COTERIE_MANGLED_MS);
[[gnu::visibility("default")]] add_options& handler_timeout(add_options*, ms) asm(
    "_ZN7coterie11add_options15handler_timeoutENSt6chrono" COTERIE_MANGLED_MS);
[[gnu::visibility("default")]] add_options& not_before(add_options*, wall_time) asm(
    "_ZN7coterie11add_options10not_beforeENSt6chrono10time_pointINS1_3_V212system_clockENS1_" COTERIE_MANGLED_MS "EE");
[[gnu::visibility("default")]] work_result postpone(ms, std::string) asm(
    "_ZN7coterie11work_result8postponeENSt6chrono" COTERIE_MANGLED_MS
    "NSt7__cxx1112basic_stringIcSt11char_traitsIcESaIcEEE");

bool wait_ready(const node* n, ms timeout) { return n->wait_ready(timeout); }
add_options& handler_timeout(add_options* options, ms timeout) { return options->handler_timeout(timeout); }
add_options& not_before(add_options* options, wall_time time) { return options->not_before(time); }
work_result postpone(ms delay, std::string reason) { return work_result::postpone(delay, std::move(reason)); }

}  // namespace coterie::detail::released_0_6
