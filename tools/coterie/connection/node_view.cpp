#include "connection/node_view.hpp"

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "connection/api_client.hpp"
#include "connection/documents.hpp"
#include "connection/remote.hpp"
#include "connection/restarts.hpp"

namespace coterie::command {

namespace {

class control_view final : public node_view {
 public:
  explicit control_view(const common& options) : options_(options) {}

  json status(ms timeout) override {
    try {
      return render::to_json(ask(wire::get_status{}, timeout));
    } catch (const command_error& e) {
      if (e.exit_status() != timed_out) throw;
      // The usual advice is to see coterie status.
      throw command_error(timed_out,
                          fmt::format("no answer within {} ms, so the node may be hung or overloaded: run coterie "
                                      "doctor on its machine, or wait longer with --timeout",
                                      timeout.count()),
                          e.code());
    }
  }

  json members(ms timeout) override { return render::to_json(ask(wire::get_members{}, timeout)); }

  json replaceable(ms timeout) override { return render::to_json(ask(wire::get_replaceable{}, timeout)); }

  int follow_events(std::uint64_t since, const std::function<void(const json&)>& show) override {
    const auto follow = [&](client& node) -> int {
      node.send(wire::follow_events{std::exchange(since, 0), true});
      for (;;) show(render::to_json(node.next_of<wire::event_out>()));
    };
    return through_restarts(options_, {"events may have been missed in the meantime, and event indexes start again"},
                            follow);
  }

  std::string await_agreement(std::uint32_t count, ms timeout) override {
    try {
      ask(wire::wait_members{count}, timeout);
      return {};
    } catch (const command_error& e) {
      if (e.exit_status() != timed_out) throw;
      if (e.code() != errc::timeout) return fmt::format("the cluster does not have {} members yet", count);
      const std::string_view why = e.what();
      return std::string(why.substr(0, why.find(": see coterie status")));
    }
  }

  std::string key_in_use(ms timeout) override {
    for (const auto& m : ask(wire::get_members{}, timeout).members)
      if (m.self) return m.keys.substr(0, m.keys.find(' '));
    return {};
  }

 private:
  /// The connection is kept only if the request succeeds.
  template <wire::declared_request Request>
  wire::response_to<Request> ask(Request query, ms timeout) {
    auto node = node_ ? std::move(*node_) : options_.connect();
    node_.reset();
    auto response = node.ask(std::move(query), timeout);
    node_.emplace(std::move(node));
    return response;
  }

  const common& options_;
  std::optional<client> node_;
};

/// Until COTERIE_API has responded, a command that fell back to it fails like any other that finds no local node.
/// Scripts that poll their local node rely on that exit status.
command_error fallback_failed(const command_error& e) {
  return {no_node, fmt::format("no node of this user is running here, and COTERIE_API cannot be used: {}", e.what())};
}

class api_view final : public node_view {
 public:
  api_view(api_client api, ms timeout, bool is_fallback)
      : api_(std::move(api)), timeout_(timeout), is_fallback_(is_fallback) {}

  json status(ms timeout) override { return get("/v1/status", "node_id", timeout); }
  json members(ms timeout) override { return get("/v1/members", "items", timeout).at("items"); }
  json replaceable(ms timeout) override { return get("/v1/replaceable", "replaceable", timeout); }

  void prefer_quorum(ms timeout) override {
    if (api_.address_count() < 2) return;
    const auto first = status(timeout);
    if (flag_at(first, "quorum")) return;
    // Addresses that fail are skipped, so the search ends when it is back at the first node.
    for (std::size_t tried = 1; tried <= api_.address_count(); ++tried) {
      api_.skip_address();
      const auto next = status(timeout);
      if (value_at(next, "node_id") == value_at(first, "node_id")) return;
      if (flag_at(next, "quorum"))
        return complain(
            fmt::format("{} has no quorum; using {} instead", text_at(first, "node"), text_at(next, "node")));
    }
  }

  int follow_events(std::uint64_t since, const std::function<void(const json&)>& show) override {
    status(timeout_);  // Only a node that has responded once is waited for.
    outage_notices notices;
    for (;; pause_for(ms(500))) {
      try {
        auto stream = api_.open_stream(fmt::format("/v1/events?watch=true&after={}", since), timeout_);
        since = 0;
        notices.recovered("events may have been missed in the meantime, and event indexes may start again");
        read_events(stream, show);
      } catch (const command_error& e) {
        if (!is_outage(e)) throw;
        notices.lost(e);
      }
    }
  }

 private:
  json get(const char* target, const char* required_key, ms timeout) {
    try {
      auto document = api_.get(target, required_key, timeout);
      is_fallback_ = false;
      return document;
    } catch (const command_error& e) {
      if (is_fallback_) throw fallback_failed(e);
      throw;
    }
  }

  /// A new stream may come from another node, whose indexes differ. It therefore starts with all retained events, and
  /// those up to the last one shown are skipped by their time. In case the clocks differ, skipping soon ends.
  [[noreturn]] void read_events(http_response& stream, const std::function<void(const json&)>& show) {
    auto skip_until = in(ms(2'000));
    for (std::uint64_t previous = 0;;) {
      const auto document = api_client::next_document(stream);
      if (text_at(document, "type") != "event") continue;
      const auto& event = value_at(document, "event");
      const auto index = number_at(event, "index");
      const std::pair position(parse_rfc3339(text_at(event, "time")).value_or(wall_time()), index);
      if (position <= last_shown_ && std::chrono::steady_clock::now() < skip_until) continue;
      if (previous != 0 && index > previous + 1)
        complain(fmt::format("{} events were dropped because they were not read fast enough", index - previous - 1));
      skip_until = deadline::min();
      previous = index;
      last_shown_ = position;
      show(event);
    }
  }

  api_client api_;
  const ms timeout_;
  bool is_fallback_;
  std::pair<wall_time, std::uint64_t> last_shown_{};
};

std::vector<std::string> split_addresses(std::string_view list) {
  std::vector<std::string> addresses;
  for (;;) {
    list.remove_prefix(std::min(list.find_first_not_of(", \t\r\n"), list.size()));
    if (list.empty()) return addresses;
    list.remove_prefix(addresses.emplace_back(list.substr(0, list.find_first_of(", \t\r\n"))).size());
  }
}

/// COTERIE_API may also list sockets and data directories, which only the client libraries use.
std::vector<std::string> urls_in_environment() {
  const char* list = std::getenv("COTERIE_API");
  auto addresses = split_addresses(list != nullptr ? list : "");
  std::erase_if(addresses, [](const std::string& a) { return !is_url(a); });
  return addresses;
}

}  // namespace

std::unique_ptr<node_view> open_view(const common& options, api_fallback fallback) {
  const auto named = named_node(options.node);
  const auto over_api = [&](const std::vector<std::string>& urls, bool is_fallback) {
    return std::make_unique<api_view>(api_client(urls, options.api), options.timeout, is_fallback);
  };
  if (is_url(named) || options.api.is_given()) {
    const auto urls = named.empty() ? urls_in_environment() : split_addresses(named);
    if (is_remote())
      throw command_error(wrong_usage, "the HTTP API uses a token instead of the cluster key: remove --cluster-key");
    if (urls.empty() || !is_url(urls.front()))
      throw command_error(wrong_usage,
                          "--token-file, --ca-file and --allow-http require the address of the HTTP API: pass --node "
                          "https://HOST:PORT, or set COTERIE_API and unset COTERIE_NODE");
    return over_api(urls, false);
  }
  const auto urls = urls_in_environment();
  if (!named.empty() || is_remote() || urls.empty() || !running_nodes().empty())
    return std::make_unique<control_view>(options);
  if (fallback == api_fallback::refused)
    throw command_error(no_node,
                        "no node of this user is running here: to check or wait for another machine's node, pass "
                        "--node \"$COTERIE_API\"");
  try {
    return over_api(urls, true);
  } catch (const command_error& e) {
    throw fallback_failed(e);
  }
}

bool is_outage(const command_error& e) {
  return e.exit_status() == no_node || e.exit_status() == timed_out || e.code() == errc::closed;
}

std::string warnings_suffix(const json& status_document) {
  const auto warnings = texts_at(status_document, "warnings");
  if (warnings.empty()) return {};
  auto text = fmt::format(". {} warns:", text_at(status_document, "node"));
  for (std::size_t i = 0; i < warnings.size(); ++i)
    text += warnings.size() == 1 ? " " + warnings[i] : fmt::format(" ({}) {}", i + 1, warnings[i]);
  return text;
}

void outage_notices::lost(const command_error& e) {
  if (std::exchange(reason_, e.what()) != e.what())
    complain(fmt::format("waiting for the node to return: {}", reason_));
}

void outage_notices::recovered(std::string_view missed) {
  if (!std::exchange(reason_, {}).empty())
    complain(fmt::format("connected again: continuing{}{}", missed.empty() ? "" : "; ", missed));
}

}  // namespace coterie::command
