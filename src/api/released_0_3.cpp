// The entry points of programs that were built with 0.3.0, whose start_terms is smaller than today's.
#include <utility>

#include "coterie/node.hpp"

namespace coterie::detail::released_0_3 {

/// The layout of start_terms in 0.3.0. It must never change.
struct terms {
  std::string give_up;
  bool names_of_the_command, no_busy_wait;
  std::string api;
  std::filesystem::path api_certificate, api_certificate_key;
  std::vector<std::string> api_names;
  std::filesystem::path api_socket;
  std::string api_socket_role;
  bool api_audit;

  start_terms current() const {
    return {give_up,   names_of_the_command, no_busy_wait,    api,      api_certificate, api_certificate_key,
            api_names, api_socket,           api_socket_role, api_audit};
  }
};

[[gnu::visibility("default")]] node start(node_options, const terms&) asm(
    "_ZN7coterie4node5startENS_12node_optionsERKNS_11start_termsE");
[[gnu::visibility("default")]] node start(node_options, const terms&, std::error_code&) asm(
    "_ZN7coterie4node5startENS_12node_optionsERKNS_11start_termsERSt10error_code");
[[gnu::visibility("default")]] void check(const node_options&, const terms&) asm(
    "_ZN7coterie4node5checkERKNS_12node_optionsERKNS_11start_termsE");
[[gnu::visibility("default")]] void check(const node_options&, const terms&, std::error_code&) asm(
    "_ZN7coterie4node5checkERKNS_12node_optionsERKNS_11start_termsERSt10error_code");

node start(node_options o, const terms& t) { return node::start(std::move(o), t.current()); }
node start(node_options o, const terms& t, std::error_code& ec) { return node::start(std::move(o), t.current(), ec); }
void check(const node_options& o, const terms& t) { node::check(o, t.current()); }
void check(const node_options& o, const terms& t, std::error_code& ec) { node::check(o, t.current(), ec); }

}  // namespace coterie::detail::released_0_3
