// Service discovery for the applications that use client sessions, and their administration.
#include <utility>

#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "gateway/session_headers.hpp"
#include "machine/check.hpp"
#include "render/items.hpp"
#include "services/clients/protocol.hpp"

namespace coterie::gateway {

namespace {

machine::instance_id instance_named(const std::string& text) {
  const auto slash = text.find('/');
  if (slash == text.npos) refuse(errc::bad_name, "an instance must be specified as APPLICATION/INSTANCE");
  return {text.substr(0, slash), text.substr(slash + 1)};
}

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

void show_instance(exchange& x) {
  x.ask(wire::get_instance_state{instance_named(x.name)}, [&x](const wire::instance_state& s) {
    x.reply({{"passive", s.passive}, {"node_active", !x.all.is_passive()}});
  });
}

void patch_instance(exchange& x) {
  const auto instance = instance_named(x.name);
  const auto a = x.body("instance_patch");
  a.need({"passive"});
  x.ask(wire::set_instance_state{{instance, a.flag("passive")}}, [&x](const wire::done&) { x.reply(); });
}

void show_instance_cursor(exchange& x) {
  const auto instance = instance_named(x.query.text("instance"));
  x.check_reach(instance.application);
  const wire::get_instance_cursor get{instance, x.name, x.query.text("consumer"), x.query.flag("rewind")};
  x.ask(get, [&x](const wire::cursor_position& c) { reply_cursor(x, c); });
}

void revoke_session(exchange& x) {
  const auto id = decimal_in(x.name);
  if (!id) refuse(errc::bad_name, "a session must be specified by its numeric id: see GET /v1/instances");
  x.ask(wire::revoke_session{session_epoch(*id)}, [&x](const wire::done&) { x.reply(); });
}

}  // namespace

// Like a session, a sender must not pose as an instance of an application that its token does not cover.
std::string sending_instance(const exchange& x) {
  if (!x.query.has("instance")) return {};
  const auto [application, name] = instance_named(x.query.text("instance"));
  for (const auto& ok : {machine::check_name("application", application), machine::check_name("instance", name)})
    if (!ok) throw problem_of(ok.error());
  return application + '/' + (reaches(x.who, application) ? name : x.who.id + ':' + name);
}

std::span<const route> instance_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "GET", .path = "instances", .needs = role::read, .serve = list_instances,
       .help = "List or watch the application instances that have a session.",
       .options = "application after limit watch", .answer = "instance_list", .lines = "instances_line"},
      {.method = "GET", .path = "instances/", .needs = role::read, .serve = show_instance,
       .help = "Get the last known state of the instance APPLICATION/INSTANCE from this node, without a quorum.",
       .answer = "instance_state"},
      {.method = "PATCH", .path = "instances/", .needs = role::operate, .serve = patch_instance,
       .help = "Passivate or activate the instance APPLICATION/INSTANCE.", .required = "body",
       .body = "instance_patch", .status = 204},
      {.method = "GET", .path = "instance-cursors/", .needs = role::read, .serve = show_instance_cursor,
       .help = "Get an instance's journal cursor from this node's own state, without a quorum.",
       .options = "instance consumer rewind", .required = "instance", .answer = "instance_cursor"},
      {.method = "DELETE", .path = "sessions/", .needs = role::operate, .serve = revoke_session,
       .help = "Revoke a client session. What it holds is freed when its lease expires.", .status = 204},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
