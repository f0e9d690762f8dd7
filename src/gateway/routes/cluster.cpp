// The node, its cluster, the tokens, and what the API says of itself.
#include <utility>

#include <fmt/format.h>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "node/protocol.hpp"
#include "render/cluster.hpp"
#include "render/items.hpp"
#include "secure/tokens.hpp"
#include "services/kv/protocol.hpp"
#include "services/tokens/protocol.hpp"

namespace coterie::gateway {

namespace {

/// A slow client misses some, and sees that in their indexes.
class event_lines final : public activity {
 public:
  explicit event_lines(exchange& of) : activity(of) {
    const auto after = x.query.number("after");
    x.begin();
    x.follow(wire::follow_events{after, true}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      const auto& e = get<wire::event_out>(r);
      if (!x.is_slow()) x.say({{"type", "event"}, {"after", e.index}, {"event", render::to_json(e)}});
    });
  }
};

/// A slow client's watch is cancelled, and starts again with a snapshot when the client has caught up.
class member_lines final : public activity {
 public:
  explicit member_lines(exchange& of) : activity(of) { watch(); }

 private:
  void watch() {
    call_ = x.follow(wire::watch_members{}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      if (const auto* e = get_if<wire::membership_event>(&r)) on_event(*e);
    });
  }

  void on_event(const wire::membership_event& e) {
    if (e.change == wire::membership_change::snapshot)
      return x.say({{"type", "members"}, {"items", render::to_json(wire::member_list{e.members})}});
    if (x.is_slow()) return x.cancel(std::exchange(call_, 0));
    auto member = render::to_json(e.members.front());
    for (const auto* measurement : {"lag", "broken_links", "conditions"})  // Only a list has them.
      member.erase(measurement);
    x.say({{"type", "member"}, {"change", std::string(to_string(e.change))}, {"member", std::move(member)}});
  }

  void on_drained() override {
    if (call_ == 0) watch();
  }

  call_number call_ = 0;
};

void show_brief_status(exchange& x) {
  x.ask(wire::get_brief_status{}, [&x](const wire::status_info& s) {
    x.reply(
        json{{"node", s.node}, {"state", std::string(to_string(s.state))}, {"ready", s.ready}, {"quorum", s.quorum}});
  });
}

void show_status(exchange& x) {
  x.ask(wire::get_status{}, [&x](wire::status_info s) {
    if (!x.who.names.empty()) s.warnings.clear(), s.conditions.clear(), s.quotas.clear();  // They name jobs and queues.
    x.reply(render::to_json(s));
  });
}

void get_status(exchange& x) { x.asked.prefers_minimal ? show_brief_status(x) : show_status(x); }

struct node_order {
  wire::request what;
  std::optional<milliseconds> patience{};
};

/// One after the other, and then the status.
void carry_out(exchange& x, std::vector<node_order> orders) {
  if (orders.empty()) return show_status(x);
  auto first = std::move(orders.front());
  orders.erase(orders.begin());
  x.execute(
      std::move(first.what), [&x, orders = std::move(orders)] { carry_out(x, orders); }, first.patience);
}

void list_members(exchange& x) {
  if (x.query.flag("watch")) return void(x.start<member_lines>());
  x.ask(wire::get_members{}, [&x](const wire::member_list& l) { x.reply(page_of(render::to_json(l))); });
}

void list_events(exchange& x) {
  if (x.query.flag("watch")) return void(x.start<event_lines>());
  x.follow(wire::follow_events{x.query.number("after"), false},
           [&x, items = json()](const wire::response& r, bool last) mutable {
             if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
             if (const auto* e = get_if<wire::event_out>(&r)) items.push_back(render::to_json(*e));
             if (last) x.reply(page_of(std::move(items)));
           });
}

void show_cluster(exchange& x) {
  x.ask(wire::get_status{}, [&x](const wire::status_info& s) {
    x.ask(wire::get_members{}, [&x, s](const wire::member_list& m) {
      x.ask(wire::get_services{}, [&x, s, m](const wire::services_info& all) {
        auto document = render::cluster(s, m, all);
        document["caller_role"] = render::role_names.at(static_cast<std::size_t>(x.who.may));
        x.reply(document);
      });
    });
  });
}

void patch_node(exchange& x) {
  const auto a = x.body("node_patch");
  std::vector<node_order> orders;
  wire::set_tags tags;
  for (const auto& [key, value] : a.pairs("tags"))
    if (value)
      tags.set[key] = *value;
    else
      tags.remove.push_back(key);
  if (a.has("tags")) orders.push_back({std::move(tags)});
  // The gate's delay comes before the drain; behind it runs and locks have at most a session's time to live to end.
  const auto drain = a.span("drain_ms").value_or(30s);
  if (a.has("active"))
    orders.push_back(a.flag("active") ? node_order{wire::activate_node{}, 10s}
                                      : node_order{wire::passivate_node{drain}, drain + 190s});
  carry_out(x, std::move(orders));
}

void patch_cluster(exchange& x) {
  const auto a = x.body("cluster_patch");
  std::vector<node_order> orders;
  if (a.has("hold_level")) orders.push_back({wire::hold_level{a.flag("hold_level")}});
  machine::set_kv_quotas quotas;
  if (a.has("max_kv_keys")) quotas.max_keys = a.number("max_kv_keys");
  if (a.has("max_kv_bytes")) quotas.max_bytes = a.number("max_kv_bytes");
  if (quotas.max_keys || quotas.max_bytes) orders.push_back({wire::set_kv_quotas{quotas}});
  if (a.has("leader")) orders.push_back({wire::transfer_leadership{a.text("leader")}});
  carry_out(x, std::move(orders));
}

void remove_member(exchange& x) {
  x.ask(wire::remove_node{x.name}, [&x](const wire::done&) { x.reply(); });
}

void list_tokens(exchange& x) {
  x.ask(wire::list_tokens{}, [&x](const wire::token_list& l) {
    json items;
    for (const auto& t : l.tokens) items.push_back(render::to_json(t));
    x.reply(page_of(std::move(items)));
  });
}

void add_token(exchange& x) {
  const auto a = x.body("token_order");
  a.need({"role"});
  const auto token = secure::new_token(x.name);
  const machine::token_record record{x.name, secure::hash_of_token(token),
                                     a.word<role>("role", {"read", "write", "operate"}), a.texts("names"),
                                     a.time("ends").value_or(wall_time())};
  if (a.has("ends") && record.ends <= x.all.node.now().wall)
    refuse(errc::bad_argument, "'ends' is in the past: specify a future expiry time for the token, or omit it");
  auto shown = render::to_json(record);
  shown["token"] = token;
  x.ask(wire::add_token{record}, [&x, shown = std::move(shown)](const wire::done&) { x.reply(shown); });
}

void remove_token(exchange& x) {
  x.ask(wire::remove_token{x.name}, [&x](const wire::done&) { x.reply(); });
}

void show_replaceable(exchange& x) {
  x.ask(wire::get_replaceable{}, [&x](const wire::replaceable_info& r) { x.reply(render::to_json(r)); });
}

void show_directories(exchange& x) {
  x.ask(wire::get_directories{}, [&x](const wire::directories& d) {
    const auto path = [](const std::string& p) { return p.empty() ? json() : json(p); };
    x.reply({{"data", path(d.data)}, {"shared", path(d.shared)}});
  });
}

void list_plugins(exchange& x) {
  x.ask(wire::get_plugins{}, [&x](const wire::plugins_info& all) {
    auto sets = json::array();
    for (const auto& set : all.sets)
      sets.push_back({{"plugins", set.known ? json(set.plugins) : json()}, {"nodes", set.nodes}});
    x.reply({{"plugins", all.sets.front().plugins}, {"sets", std::move(sets)}, {"silent", all.silent}});
  });
}

void describe(exchange& x) { x.reply("application/json", openapi(), ""); }

void explain(exchange& x) {
  const auto* kind = find_problem_kind(x.name);
  if (kind == nullptr)
    refuse(errc::not_found,
           "the URL names an unknown error code: the field x-problems in /v1/openapi.json lists all codes");
  x.reply(document_of(*kind));
}

}  // namespace

std::span<const route> cluster_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "status", .needs = role::read, .serve = get_status,
       .help = "Get the status of this node and its cluster. With the header `Prefer: return=minimal`, the response "
               "has only `node`, `state`, `ready` and `quorum`, at a cost that does not grow with the node's data. "
               "The schema does not describe that form.",
       .answer = "status"},
      {.method = "GET", .path = "replaceable", .needs = role::read, .serve = show_replaceable,
       .help = "Check whether the cluster can safely stop one node now.", .answer = "replaceable"},
      {.method = "GET", .path = "directories", .needs = role::read, .serve = show_directories,
       .help = "Get the paths of this node's data directory and shared directory.", .answer = "directories"},
      {.method = "GET", .path = "plugins", .needs = role::read, .serve = list_plugins,
       .help = "Get the plugins that this node and the other live nodes have declared.", .answer = "plugins"},
      {.method = "GET", .path = "members", .needs = role::read, .serve = list_members,
       .help = "List or watch the members of the cluster.", .options = "watch", .answer = "member_list",
       .lines = "members_line member_line"},
      {.method = "GET", .path = "events", .needs = role::read, .serve = list_events,
       .help = "List or watch this node's recent events.", .options = "after watch", .answer = "event_list",
       .lines = "event_line", .sees_all = true},
      {.method = "GET", .path = "cluster", .needs = role::read, .serve = show_cluster,
       .help = "Get the data that the dashboard displays.", .answer = "object", .sees_all = true},
      {.method = "PATCH", .path = "node", .needs = role::operate, .serve = patch_node,
       .help = "Activate or passivate this node, or change its tags.", .body = "node_patch", .answer = "status"},
      {.method = "PATCH", .path = "cluster", .needs = role::operate, .serve = patch_cluster,
       .help = "Transfer the Raft leadership, hold or release the feature level, or set the store's quotas.",
       .body = "cluster_patch", .answer = "status"},
      {.method = "DELETE", .path = "members/", .needs = role::operate, .serve = remove_member,
       .help = "Remove a member that is permanently down from the cluster.", .status = 204},
      {.method = "GET", .path = "tokens", .needs = role::operate, .serve = list_tokens,
       .help = "List the API tokens, without their secrets.", .answer = "token_list"},
      {.method = "POST", .path = "tokens/", .needs = role::operate, .serve = add_token,
       .help = "Create an API token. Only this response contains the secret.", .required = "body",
       .body = "token_order", .answer = "token",
       .status = 201},
      {.method = "DELETE", .path = "tokens/", .needs = role::operate, .serve = remove_token,
       .help = "Revoke an API token and close its streams.", .status = 204},
      {.method = "GET", .path = "openapi.json", .needs = std::nullopt, .serve = describe,
       .help = "Get the OpenAPI document.", .answer = "object"},
      {.method = "GET", .path = "errors/", .needs = std::nullopt, .serve = explain,
       .help = "Get the description of an error code.", .answer = "problem"},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
