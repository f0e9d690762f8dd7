// Service discovery for the applications that use client sessions, and their administration.
#include <utility>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/session_headers.hpp"
#include "render/items.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::gateway {

namespace {

void append_instances(json& items, const caller& who, const wire::client_list& list) {
  for (auto client : list.clients) {
    for (auto* names : {&client.locks, &client.queues, &client.runners})
      std::erase_if(*names, [&](const std::string& name) { return !reaches(who, name); });
    items.push_back(render::to_json(client));
  }
}

/// Sends the whole list whenever it may have changed. A slow client skips intermediate lists.
class instance_lines final : public activity {
 public:
  explicit instance_lines(exchange& of) : activity(of), application_(x.query.text("application")) {
    x.follow(wire::watch_clients{application_}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      is_outdated_ = true;
      on_drained();
    });
  }

 private:
  void on_drained() override {
    if (!is_outdated_ || is_reading_ || x.is_slow()) return;
    is_outdated_ = false;
    is_reading_ = true;
    x.ask(wire::list_clients{application_}, [this](const wire::client_list& list) {
      if (list.has_more)
        throw oversized("at most 1000 instances can be watched: specify an application, or list them page by page");
      json line{{"type", "instances"}, {"items", json::array()}};
      append_instances(line["items"], x.who, list);
      x.say(line);
      is_reading_ = false;
      on_drained();
    });
  }

  const std::string application_;
  bool is_outdated_ = false, is_reading_ = false;
};

void list_instances(exchange& x) {
  const auto application = x.query.text("application");
  x.check_reach(application);
  if (x.query.flag("watch")) return void(x.start<instance_lines>());
  const auto after = x.query.text("after").empty() ? 0 : x.query.number("after");
  x.ask(wire::list_clients{application, session_epoch(after), x.limit()}, [&x](const wire::client_list& list) {
    json items;
    append_instances(items, x.who, list);
    x.reply(page_of(std::move(items), list.has_more ? json(list.clients.back().session.value) : json()));
  });
}

void patch_instance(exchange& x) {
  const auto slash = x.name.find('/');
  if (slash == x.name.npos) refuse(errc::bad_name, "an instance must be specified as APPLICATION/INSTANCE");
  const auto a = x.body("instance_patch");
  a.need({"passive"});
  x.ask(wire::set_instance_state{{{x.name.substr(0, slash), x.name.substr(slash + 1)}, a.flag("passive")}},
        [&x](const wire::done&) { x.reply(); });
}

void revoke_session(exchange& x) {
  const auto id = decimal_in(x.name);
  if (!id) refuse(errc::bad_name, "a session must be specified by its numeric id: see GET /v1/instances");
  x.ask(wire::revoke_session{session_epoch(*id)}, [&x](const wire::done&) { x.reply(); });
}

}  // namespace

std::span<const route> instance_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "instances", .needs = role::read, .serve = list_instances,
       .help = "List or watch the application instances that have a session.",
       .options = "application after limit watch", .answer = "instance_list", .lines = "instances_line"},
      {.method = "PATCH", .path = "instances/", .needs = role::operate, .serve = patch_instance,
       .help = "Passivate or activate the instance APPLICATION/INSTANCE.", .required = "body",
       .body = "instance_patch", .status = 204},
      {.method = "DELETE", .path = "sessions/", .needs = role::operate, .serve = revoke_session,
       .help = "Revoke a client session. What it holds is freed when its lease expires.", .status = 204},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
