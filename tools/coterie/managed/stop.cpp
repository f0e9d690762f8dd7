// `coterie stop`: ends the linger time of a managed node, as the last process does with `wait-for-stop`.
#include <filesystem>
#include <thread>

#include <fmt/format.h>

#include "commands.hpp"
#include "managed/lock_files.hpp"
#include "net/control_place.hpp"
#include "run/run_notes.hpp"
#include "shell/output.hpp"

namespace coterie::command {

namespace {

constexpr ms stop_poll_interval{20};

/// A data directory is accepted without a response from its node, which may be starting or may have stopped.
std::filesystem::path directory_to_stop(const common& c) {
  if (c.api.is_given()) throw needs_control_connection();
  if (const auto named = named_node(c.node); std::filesystem::is_directory(named)) return named;
  if (const auto data = home_of(find_node(c.node, c.timeout))) return *data;
  throw command_error(wrong_usage, "stop works only on this machine: pass the node's data directory with --node");
}

}  // namespace

int stop_managed(const common& c) {
  const auto data = directory_to_stop(c);
  const auto directory = run_notes{data}.directory();
  const auto not_managed = [&] {
    return command_error(failed, fmt::format("the node in {} is not a managed node: stop the service or process that "
                                             "runs it, or pass another data directory with --node",
                                             data.string()));
  };
  if (!exists(data / "db") && net::socket_answers(data / "control.sock"))
    throw command_error(failed, fmt::format("the files in {} were deleted, so its node may have the last copy of the "
                                            "data: take a snapshot if you need it, and then send the node SIGTERM",
                                            data.string()));
  if (!exists(directory / node_lock_name)) throw not_managed();
  const lock_file node(directory / node_lock_name), users(directory / users_lock_name);
  if (!node.is_held() && net::socket_answers(data / "control.sock")) throw not_managed();
  // An attached process restarts a node that has crashed.
  const auto is_in_use = [&] { return node.is_held() || !users.is_free(); };
  for (const auto until = in(c.timeout); is_in_use(); std::this_thread::sleep_for(stop_poll_interval)) {
    const bool is_late = in(ms(0)) > until;
    users.set_flag(!is_late);
    if (is_late)
      throw command_error(timed_out,
                          fmt::format("the node in {} is still running after {}: stop all processes that use it, or "
                                      "increase --timeout",
                                      data.string(), human(c.timeout)),
                          errc::timeout);
  }
  if (c.as_json)
    print(json{{"data", data.string()}, {"state", "stopped"}});
  else
    print_text(fmt::format("the node in {} is stopped\n", data.string()));
  return ok;
}

}  // namespace coterie::command
