// `coterie dashboard`: serves a local node's dashboard on a loopback port, and opens it in a browser.
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>
#include <memory>
#include <optional>
#include <thread>

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <fmt/format.h>

#include "commands.hpp"
#include "connection/api_relay.hpp"
#include "connection/remote.hpp"
#include "net/control_place.hpp"
#include "secure/tokens.hpp"
#include "shell/output.hpp"
#include "shell/process.hpp"
#include "shell/text.hpp"

namespace coterie::command {

namespace {

constexpr long max_relayed_requests = 64;

/// The path in the data directory stays valid when the node restarts.
std::filesystem::path api_socket_beside(std::filesystem::path control_socket) {
  if (control_socket.filename() == "control.sock") return control_socket.replace_filename("api.sock");
  const auto home = home_of(control_socket);
  return home ? *home / "api.sock" : control_socket.replace_extension(".api");
}

/// Listens on `port` of the loopback address, and replaces 0 with the port that the system has chosen.
owned_socket listen_on_loopback(std::uint16_t& port) {
  owned_socket listener(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_in at{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_zero = {}};
  socklen_t size = sizeof at;
  auto* generic = reinterpret_cast<sockaddr*>(&at);
  const int on = 1;
  if (::setsockopt(listener.fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(listener.fd, generic, size) != 0 || ::listen(listener.fd, SOMAXCONN) != 0 ||
      ::getsockname(listener.fd, generic, &size) != 0)
    throw command_error(failed,
                        fmt::format("cannot listen on 127.0.0.1:{} ({}): choose another --port", port, reason(errno)));
  port = ntohs(at.sin_port);
  return listener;
}

/// Other users can read a browser's command line, so it gets a private file that redirects to the address.
class browser_launch {
 public:
  explicit browser_launch(const std::string& url) {
    if (!net::secure_directory(page_.parent_path())) return;
    std::ofstream(page_) << fmt::format(R"(<meta http-equiv="refresh" content="0;url={}">)", url);
    // The browser gets a session of its own, so that it outlives this command.
    const auto command =
        fmt::format("setsid \"${{BROWSER:-xdg-open}}\" {} </dev/null >/dev/null 2>&1 &", shell_word(page_.string()));
    [[maybe_unused]] const int ignored = std::system(command.c_str());
  }
  browser_launch(const browser_launch&) = delete;
  ~browser_launch() { ::unlink(page_.c_str()); }

 private:
  const std::filesystem::path page_ = net::control_directory() / fmt::format("dashboard-{}.html", ::getpid());
};

}  // namespace

int dashboard(const common& c, std::uint16_t port, bool opens_browser) {
  if (is_remote() || is_url(named_node(c.node)))
    throw command_error(wrong_usage,
                        "dashboard works only for a node on this machine: for another node, open the address of its "
                        "--api listener in a browser");
  const auto api_socket = api_socket_beside(c.connect().socket());
  if (owned_socket(connect_to(api_socket)).fd < 0)
    throw command_error(
        no_node, fmt::format("the node's HTTP API does not answer at {} ({})", api_socket.string(), reason(errno)));
  const auto listener = listen_on_loopback(port);
  // Each request in progress shares the token, so its use count is their number.
  const auto token = std::make_shared<const std::string>(secure::new_token("dashboard"));
  const auto url = fmt::format("http://127.0.0.1:{}/#token={}", port, *token);
  std::optional<browser_launch> browser;
  if (opens_browser) browser.emplace(url);
  const signal_queue signals({SIGINT, SIGTERM, SIGHUP});
  c.as_json ? print_line(json{{"url", url}})
            : print_text(fmt::format("The dashboard is at {}\nPress Ctrl+C to close it.\n", url));
  while (signals.next() == 0) {
    std::array<pollfd, 2> waited{{{signals.fd(), POLLIN, 0}, {listener.fd, POLLIN, 0}}};
    ::poll(waited.data(), waited.size(), -1);
    owned_socket connection(::accept4(listener.fd, nullptr, nullptr, SOCK_CLOEXEC));
    if (connection.fd < 0 || token.use_count() > max_relayed_requests) continue;
    std::thread([token, api_socket, from = std::move(connection)] {
      relay_request(from, api_socket, *token);
    }).detach();
  }
  browser.reset();
  std::_Exit(ok);  // Requests may still be in progress, so no library must be torn down.
}

}  // namespace coterie::command
