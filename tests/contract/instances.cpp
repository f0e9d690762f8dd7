// Tests how an application that embeds a node lists and watches client sessions.
#include <string>
#include <vector>

#include <fmt/format.h>
#include <asio/io_context.hpp>
#include <asio/local/stream_protocol.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>

#include "contract/hosts.hpp"

using namespace coterie;
using namespace coterie::test;

namespace {

using instance_list = std::vector<instance_info>;

/// A cluster whose first node serves the requests of clients.
struct served_cluster : hosts {
  using hosts::hosts;

  bool request(const std::string& method_and_path, const std::string& body = {}) const {
    asio::io_context io;
    asio::local::stream_protocol::socket socket(io);
    socket.connect((std::filesystem::path(home) / "a/api.sock").string());
    const auto text = fmt::format("{} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n{}", method_and_path,
                                  body.size(), body);
    asio::write(socket, asio::buffer(text));
    const std::string success = "HTTP/1.1 2";
    std::string status(success.size(), ' ');
    asio::read(socket, asio::buffer(status));
    return status == success;
  }

  /// Retries, because a new cluster may not have reached the feature level yet.
  void open(const std::string& application, int number) const {
    const auto body = fmt::format(R"({{"key":"{1:032x}","application":"{0}","instance":"web-{1}","ttl_ms":600000,)"
                                  R"("address":"web:80","tags":{{"zone":"east"}}}})",
                                  application, number);
    REQUIRE(eventually([&] { return request("POST /v1/sessions", body); }));
  }
};

}  // namespace

TEST_CASE("instances are listed by application on any node") {
  served_cluster nodes(3);
  const auto registry = nodes[1].instances();
  CHECK(registry.list().empty());
  nodes.open("shop", 1);
  nodes.open("mail", 2);
  CHECK(registry.list().size() == 2);

  const auto shop = registry.list("shop");
  REQUIRE(shop.size() == 1);
  CHECK(shop[0].application == "shop");
  CHECK(shop[0].name == "web-1");
  CHECK(shop[0].address == "web:80");
  CHECK(shop[0].tags.at("zone") == "east");
  CHECK(shop[0].state == instance_state::active);
  CHECK(shop[0].node == "a");
  CHECK(shop[0].ttl == 600s);

  mailbox<call_result<instance_list>> results;
  registry.async_list("mail").start([&](call_result<instance_list> r) { results.put(std::move(r)); });
  CHECK(results.take().value().at(0).name == "web-2");

  nodes[1].stop();
  std::error_code ec;
  CHECK(registry.list("shop", ec).empty());
  CHECK(ec == errc::closed);
  CHECK(code_of([&] { registry.watch("shop", [](const instance_list&) {}).detach(); }) == errc::closed);
}

TEST_CASE("a watch of instances reports each state") {
  served_cluster nodes(1);
  mailbox<instance_list> lists;
  const auto watch = nodes[0].instances().watch("shop", [&](const instance_list& l) { lists.put(l); });
  const auto wait_for_state = [&](instance_state state) {
    for (;;)
      if (const auto l = lists.take(); l.size() == 1 && l[0].state == state) return l[0].session;
  };
  CHECK(lists.take().empty());
  nodes.open("mail", 1);
  nodes.open("shop", 2);
  const auto session = wait_for_state(instance_state::active);
  REQUIRE(nodes.request("PATCH /v1/instances/shop/web-2", R"({"passive":true})"));
  CHECK(wait_for_state(instance_state::passive) == session);
  REQUIRE(nodes.request(fmt::format("DELETE /v1/sessions/{}", session)));
  CHECK(wait_for_state(instance_state::revoked) == session);
}

TEST_CASE("a list of instances continues after its first page") {
  served_cluster nodes(1);
  for (int i = 1; i <= 1'001; ++i) nodes.open("shop", i);
  const auto all = nodes[0].instances().list("shop");
  REQUIRE(all.size() == 1'001);
  CHECK(all.back().name == "web-1001");
}
