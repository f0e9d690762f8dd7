// Caches and messages, as seen from outside the processes that use them.
#include <fmt/format.h>

#include "commands.hpp"
#include "connection/answers.hpp"
#include "connection/restarts.hpp"
#include "shell/output.hpp"

namespace coterie::command {

json to_json(const wire::cache_info& x) {
  return {{"name", x.name},
          {"entries", nullptr},  // contents stay in the process that has them
          {"hits", nullptr},
          {"misses", nullptr},
          {"invalidations_in", x.invalidations_in},
          {"invalidations_out", x.invalidations_out},
          {"gaps_repaired", x.gaps_repaired},
          {"unverified", x.unverified}};
}

int cache_list(const common& c) {
  const auto l = c.connect().ask(wire::list_caches{}, c.patience());
  if (c.as_json) {
    json r = json::array();
    for (const auto& x : l.caches) r.push_back(to_json(x));
    print(r);
    return ok;
  }
  table t({"CACHE", "IN", "OUT", "GAPS REPAIRED", "VERIFIED"});
  for (const auto& x : l.caches)
    t.add({x.name, fmt::format("{}", x.invalidations_in), fmt::format("{}", x.invalidations_out),
           fmt::format("{}", x.gaps_repaired), x.unverified ? table::cell("no", colour::yellow) : "yes"});
  print_text(t.text());
  return ok;
}

int cache_invalidate(const common& c, const std::string& name, const std::optional<std::string>& key,
                     const std::string& mark) {
  c.connect().ask(wire::invalidate_cache{name, key, true, 0, {}, {}, mark}, c.patience());
  if (c.as_json)
    print(
        json{{"cache", name}, {"key", key ? json(*key) : json(nullptr)}, {"mark", or_null(mark)}, {"confirmed", true}});
  else if (!mark.empty())
    print_text(fmt::format("the entries of {} with the tag {} are invalidated on every live node\n", name, mark));
  else
    print_text(key ? fmt::format("{} of {} is gone on every live node\n", visible(*key), name)
                   : fmt::format("{} is empty on every live node\n", name));
  return ok;
}

int send_message(const common& c, const std::string& channel, const std::string& body) {
  c.connect().ask(wire::publish{channel, body}, c.patience());
  if (c.as_json) print(json{{"channel", channel}, {"sent", true}});
  return ok;
}

int listen_to(const common& c, const std::string& channel) {
  const auto listen = [&](client& node) -> int {
    node.send(wire::listen{.channel = channel, .gaps = true});
    for (;;) {
      const auto a = node.next(deadline::max());
      if (!a) continue;
      if (const auto* f = get_if<failure>(&a->what)) raise(*f);
      if (holds_alternative<wire::message_gap>(a->what))
        complain("the node was cut off from the majority: messages may have been missed");
      const auto* m = get_if<wire::message_out>(&a->what);
      if (m == nullptr) continue;
      if (c.as_json)
        print_line(json{{"channel", m->channel}, {"body", m->body}, {"sender", m->sender}, {"seq", m->seq}});
      else
        print_text(fmt::format("{}  {}\n", m->sender, visible(m->body)));
    }
  };
  return through_restarts(c, {"messages that were sent in the meantime were missed"}, listen);
}

}  // namespace coterie::command
