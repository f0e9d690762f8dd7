// What goes from node to node without the log: messages, questions, and invalidations of caches.
#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "base/hash.hpp"
#include "base/sort.hpp"
#include "gateway/exchange.hpp"
#include "gateway/routes/table.hpp"
#include "machine/check.hpp"
#include "render/items.hpp"
#include "secure/keyring.hpp"
#include "services/messages/protocol.hpp"

namespace coterie::gateway {

namespace {

constexpr std::size_t max_polled_caches = 1'024, max_followed_prefix = 1'024;

/// A slow client misses some, and sees that in their numbers. It receives a gap line when it has caught up.
class message_lines final : public activity {
 public:
  explicit message_lines(exchange& of) : activity(of) {
    const bool is_remote = x.query.flag("remote");
    const auto ignored = is_remote ? x.client_id() : std::string();
    const bool own = !is_remote || !ignored.empty();
    x.follow(wire::listen{x.name, own, true}, [this, ignored](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      if (holds_alternative<wire::message_gap>(r)) return report_gap();
      const auto* m = get_if<wire::message_out>(&r);
      if (m == nullptr) return beat();
      if (x.is_slow() || !x.has_room_for(m->body.size())) return x.all.log_slow_subscriber(m->channel);
      if (!ignored.empty() && m->client_id == ignored)
        return x.say({{"type", "omitted"}, {"sender", m->sender}, {"boot", fmt::to_string(m->boot)}, {"seq", m->seq}});
      x.say_shared({{"message", m->channel, m->sender, m->instance, m->body}, {m->boot, m->seq}}, [m] {
        json line{{"type", "message"},
                  {"channel", m->channel},
                  {"sender", m->sender},
                  {"boot", fmt::to_string(m->boot)},
                  {"seq", m->seq}};
        render::put_bytes(line, "body", m->body);
        return render::with_instance(std::move(line), m->instance);
      });
    });
  }

 private:
  void report_gap() {
    owes_gap_ = x.is_slow();
    if (!owes_gap_) x.say({{"type", "gap"}});
  }
  void on_drained() override {
    if (owes_gap_) report_gap();
  }
  bool owes_gap_ = false;
};

/// A slow client is told to forget everything, and nothing more until it has caught up: then once again.
class cache_lines final : public activity {
 public:
  explicit cache_lines(exchange& of) : activity(of) {
    x.follow(wire::register_cache{x.name, false, wire::max_cache_lease}, [this](const wire::response& r, bool) {
      if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
      if (const auto* v = get_if<wire::cache_verified>(&r)) return x.say({{"type", "verified"}, {"is", v->is}});
      if (is_behind_) return;
      is_behind_ = x.is_slow();
      const auto* i = get_if<wire::invalidation_out>(&r);
      if (is_behind_ || i == nullptr || (!i->key && i->mark.empty())) return reset();
      json line{{"type", "invalidated"}};
      render::put_bytes(line, i->key ? "key" : "mark", i->key.value_or(i->mark));
      x.say(line);
    });
  }

 private:
  void reset() { x.say({{"type", "reset"}}); }
  void on_drained() override {
    if (std::exchange(is_behind_, false)) reset();
  }
  bool is_behind_ = false;
};

void publish(exchange& x) {
  x.ask(wire::publish{x.name, std::move(x.asked.body), x.client_id(), sending_instance(x)},
        [&x](const wire::done&) { x.reply(); });
}

void listen(exchange& x) { x.start<message_lines>(); }

/// Omits nodes without a handler. An instance that has handlers on several nodes keeps one result, a reply if possible.
void keep_one_per_instance(std::vector<wire::node_answer>& all) {
  std::erase_if(all, [](const auto& a) { return a.what == wire::answer_kind::nobody; });
  sort_by(all, [](const auto& a) { return std::tie(a.instance, a.what, a.node); });
  const auto repeated = std::unique(all.begin(), all.end(), [](const auto& a, const auto& b) {
    return !a.instance.empty() && a.instance == b.instance;
  });
  all.erase(repeated, all.end());
}

void ask(exchange& x) {
  const bool each_instance = x.query.flag("instances");
  x.follow(wire::ask_nodes{x.query.text("node"), x.name, std::move(x.asked.body), each_instance, sending_instance(x)},
           [&x, each_instance, all = std::vector<wire::node_answer>()](const wire::response& r, bool last) mutable {
             if (const auto* f = get_if<failure>(&r)) return x.fail(*f);
             if (const auto* one = get_if<wire::node_answer>(&r)) all.push_back(*one);
             if (!last) return;
             if (each_instance) keep_one_per_instance(all);
             sort_by(all, [](const auto& a) { return std::tie(a.node, a.instance); });
             json items;
             for (const auto& one : all) {
               auto j = render::to_json(one);
               j.erase("body");
               if (!one.instance.empty()) j["instance"] = one.instance;
               render::put_bytes(j, "body", one.body);
               items.push_back(std::move(j));
             }
             x.reply(page_of(std::move(items)));
           });
}

void follow_cache(exchange& x) { x.start<cache_lines>(); }

// The text is the one that api/caches.cpp hashes, so that a client and an embedded cache can agree.
std::uint64_t digest_of_settings(const arguments& a) {
  std::string text = "settings";
  if (a.has("max_entries")) text += fmt::format(" max_entries={}", a.number("max_entries"));
  for (const std::string name : {"expire_after_access", "expire_after_write", "refresh_after_write"})
    if (const auto span = a.span((name + "_ms").c_str())) text += fmt::format(" {}={}", name, span->count());
  for (const auto* name : {"synchronous", "by_copy"})
    if (a.flag(name)) text += fmt::format(" {}=1", name);
  return hash64(text);
}

wire::poll_cache cache_poll_in(const arguments& body, std::string name) {
  wire::poll_cache poll{
      std::move(name), {}, body.span("max_staleness_ms").value_or(wire::max_cache_lease), body.flag("release")};
  for (const auto& one : body.list("leases", "cache_position")) {
    one.need({"lease", "position"});
    poll.leases.push_back({one.number("lease"), one.number("position")});
  }
  if (const auto settings = body.object("settings", "cache_settings")) poll.settings = digest_of_settings(*settings);
  if (body.has("prefix")) poll.prefix = body.text("prefix");
  if (poll.prefix && poll.prefix->size() > max_followed_prefix)
    refuse(errc::bad_argument, fmt::format("'prefix' must have at most {} bytes", max_followed_prefix));
  return poll;
}

json lease_document(const wire::cache_lease& l) {
  auto j = json::object();
  if (!l.refusal.empty()) {
    j["error"] = document_of(problem{"limit", l.refusal});
    return j;
  }
  j["lease"] = l.at.lease == 0 ? json() : json(fmt::to_string(l.at.lease));
  j["position"] = l.at.position;
  j["valid_ms"] = l.valid.count();
  j["reset"] = l.reset;
  auto& changes = j["invalidated"] = json::array();
  for (const auto& change : l.changes) {
    auto& item = changes.emplace_back(json::object());
    render::put_bytes(item, change.is_tag ? "mark" : "key", change.name);
    if (!change.copy || !change.copy->value) continue;
    item["schema"] = change.copy->schema;
    render::put_bytes(item, "value", *change.copy->value);
  }
  return j;
}

void renew_cache_lease(exchange& x) {
  auto poll = cache_poll_in(x.body("cache_poll"), x.name);
  if (poll.prefix) x.check_reach(*poll.prefix);
  x.ask(std::move(poll), [&x](const wire::cache_lease& l) { x.reply(lease_document(l)); });
}

// Whoever knows a group's id receives the invalidations of its caches, so the id must be impossible to guess.
wire::poll_caches poll_group_in(const request& r) {
  if (!r.continuation) return {};
  auto id = decimal_in(*r.continuation);
  if (!id) refuse(errc::bad_argument, "Coterie-Continuation must be 0, or the continuation of the previous response");
  const bool resumes = *id != 0;
  if (!resumes) secure::fill_random(std::as_writable_bytes(std::span(&*id, 1)));
  return {.group = *id, .resumes = resumes};
}

struct refused_poll {
  std::size_t place;  // This is its index in the request.
  std::string cache;
  problem why;
};

// A cache that the caller may not use fails alone, so that it cannot disable the client's other caches.
void renew_cache_leases(exchange& x) {
  const auto body = x.body("cache_polls");
  body.need({"caches"});
  const auto caches = body.list("caches", "named_cache_poll");
  if (caches.size() > max_polled_caches)
    throw oversized(fmt::format("a poll may list at most {} caches", max_polled_caches));
  auto request = poll_group_in(x.asked);
  std::vector<refused_poll> refused;
  for (const auto& one : caches) {
    one.need({"name"});
    auto poll = cache_poll_in(one, one.text("name"));
    try {
      x.check_reach(poll.cache);
      if (poll.prefix) x.check_reach(*poll.prefix);
      if (const auto ok = machine::check_name("cache", poll.cache); !ok) throw problem_of(ok.error());
      request.polls.push_back(std::move(poll));
    } catch (const problem& p) {
      refused.push_back({request.polls.size() + refused.size(), std::move(poll.cache), p});
    }
  }
  const auto group = request.group;
  const bool resumes = request.resumes;
  x.ask(std::move(request), [&x, group, resumes, refused = std::move(refused)](const wire::cache_lease_list& l) {
    const bool has_names = resumes || l.keeps_others;
    auto response = json::object();
    if (l.keeps_others) response["continuation"] = fmt::to_string(group);
    auto& items = response["items"] = json::array();
    for (const auto& lease : l.leases) {
      items.push_back(lease_document(lease));
      if (has_names) items.back()["name"] = lease.cache;
    }
    for (const auto& [place, name, why] : refused) {
      auto& item = *items.insert(items.begin() + (has_names ? 0 : static_cast<std::ptrdiff_t>(place)), json::object());
      item["error"] = document_of(why);
      if (has_names) item["name"] = name;
    }
    x.reply(response);
  });
}

void invalidate(exchange& x) {
  if (x.query.has("mark") && x.query.text("mark").empty())
    refuse(errc::bad_name, "the parameter 'mark' is empty: set it to the tag of the cache entries to invalidate");
  const bool has_value = x.asked.method == "PUT";
  std::optional<wire::cache_copy> copy;
  if (has_value || x.query.has("schema")) copy = wire::cache_copy{0, x.query.number<std::uint32_t>("schema")};
  if (has_value) copy->value = std::move(x.asked.body);
  x.ask(wire::invalidate_cache{.cache = x.name,
                               .key = x.query.bytes("key"),
                               .wait = x.query.flag("wait"),
                               .copy = std::move(copy),
                               .mark = x.query.text("mark")},
        [&x](const wire::done&) { x.reply(); });
}

}  // namespace

std::span<const route> message_routes() {
  // clang-format off
  static constexpr route rows[] = {
      {.method = "POST", .path = "messages/", .needs = role::write, .serve = publish,
       .help = "Publish the body to a channel's current subscribers.", .options = "client instance",
       .body = "bytes", .status = 202},
      {.method = "GET", .path = "messages/", .needs = role::read, .serve = listen,
       .help = "Subscribe to a channel. The subscription is active from the first heartbeat.",
       .options = "remote client", .lines = "message_line omitted_line message_gap_line"},
      // This request waits for an application, so its age says nothing about the load of the node.
      {.method = "POST", .path = "questions/", .needs = role::write, .serve = ask,
       .help = "Send the body as a request to one node or all nodes, and collect their replies.",
       .options = "node instances instance", .body = "bytes", .answer = "answer_list",
       .sheddable = false, .may_be_item = false},
      {.method = "GET", .path = "caches/", .needs = role::read, .serve = follow_cache,
       .help = "Subscribe to a cache's invalidations. The subscription is active from the first reset line.",
       .lines = "reset_line invalidated_line verified_line"},
      {.method = "POST", .path = "leases/caches", .needs = role::read, .serve = renew_cache_leases,
       .help = "Poll up to 1,024 client caches in one request.", .options = "Coterie-Continuation", .required = "body",
       .body = "cache_polls", .answer = "cache_lease_list", .sheddable = false, .may_be_item = false},
      {.method = "POST", .path = "leases/caches/", .needs = role::read, .serve = renew_cache_lease,
       .help = "Acknowledge and receive the invalidations of a client cache, and renew its lease.",
       .body = "cache_poll", .answer = "cache_lease", .most_body = 8u << 10, .sheddable = false, .may_be_item = false},
      {.method = "DELETE", .path = "caches/", .needs = role::write, .serve = invalidate,
       .help = "Invalidate a key, a cache tag or the whole cache on all nodes.", .options = "key mark wait schema",
       .status = 204, .acts_before_wait = true},
      {.method = "PUT", .path = "caches/", .needs = role::write, .serve = invalidate,
       .help = "Invalidate a key on all nodes, and send the body as its new value to caches that copy values.",
       .options = "key schema wait", .required = "key", .body = "bytes", .status = 204, .acts_before_wait = true},
  };
  // clang-format on
  return rows;
}

}  // namespace coterie::gateway
