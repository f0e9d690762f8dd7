// Service discovery for the applications that use client sessions, and their administration.
#include <deque>
#include <memory>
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

}  // namespace

/// Sends the whole list whenever it may have changed. A slow client skips intermediate lists.
class instance_lines final : public activity {
 public:
  explicit instance_lines(exchange& of) : activity(of) {
    x.follow(wire::watch_clients{x.query.text("application")}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      is_outdated_ = true;
      on_drained();
    });
  }
  ~instance_lines() override;

 private:
  friend instance_feed;
  void on_drained() override;
  void send(const wire::response&, std::string_view line);

  std::shared_ptr<instance_feed> feed_;  // It is set while the watcher waits for a list.
  bool is_outdated_ = false;
};

/// Reads and serializes the list once for the watchers that have the same caller and request. A read that is under way
/// may have missed a change, so the watchers that are notified meanwhile share the next one.
class instance_feed {
 public:
  /// A watcher reads its first list alone, because only that read may be refused for lack of memory.
  static std::shared_ptr<instance_feed> of(exchange& x) {
    const auto* owner = x.is_streaming() ? static_cast<const void*>(x.payer().get()) : &x;
    const auto entry = x.all.instance_feeds.try_emplace({owner, x.who.names, x.asked.target}).first;
    auto feed = entry->second.lock();
    if (!feed) entry->second = feed = std::make_shared<instance_feed>(x.all, entry->first);
    return feed;
  }
  instance_feed(hub& h, hub::feed_key key) : hub_(h), key_(std::move(key)) {}
  ~instance_feed() { hub_.instance_feeds.erase(key_); }
  instance_feed(const instance_feed&) = delete;
  instance_feed& operator=(const instance_feed&) = delete;

  void add(instance_lines& watcher) {
    waiting_.push_back(&watcher);
    if (reader_ == nullptr) read();
  }

  void remove(instance_lines& watcher) {
    std::erase(waiting_, &watcher);
    std::erase(recipients_, &watcher);
    if (reader_ == &watcher) read();
  }

 private:
  /// The connections buffer what one read sends until the hub returns, so further watchers wait for another read.
  static constexpr std::size_t max_sent_per_read = 16u << 20;

  void read() {
    recipients_.insert(recipients_.end(), waiting_.begin(), waiting_.end());
    waiting_.clear();
    reader_ = recipients_.empty() ? nullptr : recipients_.front();
    if (reader_ == nullptr) return;
    for (auto* watcher : recipients_) watcher->is_outdated_ = false;
    reader_->x.ask_any(wire::list_clients{reader_->x.query.text("application")},
                       [self = reader_->feed_](const wire::response& r, bool) { self->on_answer(r); });
  }

  void on_answer(const wire::response& r) {
    std::string line;
    if (const auto* list = get_if<wire::client_list>(&r); list != nullptr && !list->has_more) {
      json document{{"type", "instances"}, {"items", json::array()}};
      append_instances(document["items"], reader_->x.who, *list);
      line = text_of(document);
    }
    for (std::size_t sent = 0; !recipients_.empty() && sent < max_sent_per_read; sent += line.size()) {
      auto& watcher = *recipients_.front();
      if (&watcher != reader_ && !watcher.x.has_room_for(line.size())) break;
      recipients_.pop_front();
      watcher.x.guarded([&] { watcher.send(r, line); })();
    }
    read();
  }

  hub& hub_;
  const hub::feed_key key_;
  instance_lines* reader_ = nullptr;        // Its exchange makes the read that is under way, and reserves the memory.
  std::deque<instance_lines*> recipients_;  // of that read, beginning with the reader
  std::deque<instance_lines*> waiting_;     // for the next read
};

instance_lines::~instance_lines() {
  if (feed_) feed_->remove(*this);
}

void instance_lines::on_drained() {
  if (!is_outdated_ || feed_ || x.is_slow()) return;
  feed_ = instance_feed::of(x);
  feed_->add(*this);
}

void instance_lines::send(const wire::response& r, std::string_view line) {
  feed_.reset();
  if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
  if (get<wire::client_list>(r).has_more)
    throw oversized("at most 1000 instances can be watched: specify an application, or list them page by page");
  x.say_text(line);
  on_drained();
}

namespace {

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
