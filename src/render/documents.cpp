#include "render/documents.hpp"

#include <algorithm>
#include <cctype>
#include <charconv>

#include <fmt/format.h>

#include "render/counter_names.hpp"
#include "render/items.hpp"
#include "render/queue_fields.hpp"
#include "services/jobs/protocol.hpp"
#include "services/locks/protocol.hpp"

namespace coterie::render {

std::optional<wall_time> parse_rfc3339(std::string_view s) {
  const auto number = [&](std::size_t at, std::size_t n) -> int {
    int v = -1;
    if (at + n > s.size()) return -1;
    const auto r = std::from_chars(s.data() + at, s.data() + at + n, v);
    return r.ptr == s.data() + at + n && s[at] != '-' ? v : -1;
  };
  if (s.size() < 20 || s[4] != '-' || s[7] != '-' || (s[10] != 'T' && s[10] != 't' && s[10] != ' ') || s[13] != ':' ||
      s[16] != ':')
    return std::nullopt;
  using namespace std::chrono;
  const year_month_day d(year(number(0, 4)), month(static_cast<unsigned>(number(5, 2))),
                         day(static_cast<unsigned>(number(8, 2))));
  const int h = number(11, 2), m = number(14, 2), sec = number(17, 2);
  if (!d.ok() || h < 0 || h > 23 || m < 0 || m > 59 || sec < 0 || sec > 59) return std::nullopt;
  wall_time t = sys_days(d) + hours(h) + minutes(m) + seconds(sec);
  std::size_t i = 19;
  if (s[i] == '.') {
    int scale = 100;
    for (++i; i < s.size() && s[i] >= '0' && s[i] <= '9'; ++i, scale /= 10)
      t += wire::milliseconds(scale * (s[i] - '0'));
  }
  if (i >= s.size()) return std::nullopt;
  if ((s[i] == 'Z' || s[i] == 'z') && i + 1 == s.size()) return t;
  // strftime's %z writes the offset without a colon.
  const bool has_colon = s.size() == i + 6 && s[i + 3] == ':';
  if ((s[i] != '+' && s[i] != '-') || (!has_colon && s.size() != i + 5)) return std::nullopt;
  const int oh = number(i + 1, 2), om = number(s.size() - 2, 2);
  if (oh < 0 || om < 0) return std::nullopt;
  const auto offset = hours(oh) + minutes(om);
  return s[i] == '+' ? t - offset : t + offset;
}

std::optional<calendar::day_off> parse_day(std::string_view s) {
  const bool yearly = s.size() == 5;
  // A leap year has every day.
  const auto t = parse_rfc3339(fmt::format("{}{}T00:00:00Z", yearly ? "2024-" : "", s));
  if (!t || *t < wall_time()) return std::nullopt;
  const std::chrono::year_month_day d(std::chrono::floor<std::chrono::days>(*t));
  return yearly ? calendar::day_off(d.month() / d.day()) : calendar::day_off(d);
}

std::string format_day(const calendar::day_off& day) {
  const auto* date = std::get_if<std::chrono::year_month_day>(&day);
  const auto in_year = [](auto d) { return fmt::format("{:02}-{:02}", unsigned(d.month()), unsigned(d.day())); };
  return (date != nullptr ? fmt::format("{}-", int(date->year())) : "") + std::visit(in_year, day);
}

json json_of(const std::optional<wall_time>& t) { return t ? json(rfc3339(*t)) : json(nullptr); }

std::string human(wire::milliseconds d) {
  const auto n = d.count();
  if (n < 0) return "-" + human(-d);
  if (n < 1'000) return fmt::format("{} ms", n);
  if (n < 10'000 && n % 1'000 != 0) return fmt::format("{:.1f} s", static_cast<double>(n) / 1e3);
  const auto s = n / 1'000;
  if (s < 120) return fmt::format("{} s", s);
  const auto m = s / 60;
  if (m < 60) return fmt::format("{} min", m);
  if (m / 60 < 48) return m % 60 == 0 ? fmt::format("{} h", m / 60) : fmt::format("{} h {} min", m / 60, m % 60);
  const auto h = m / 60;
  return h % 24 == 0 ? fmt::format("{} d", h / 24) : fmt::format("{} d {} h", h / 24, h % 24);
}

std::string human(wall_time t) {
  auto text = rfc3339(t);
  text[10] = ' ';
  text.pop_back();
  return text;
}

std::string words_of(const machine::job_config& c) {
  const auto times = [&w = c.when]() -> std::string {
    if (const auto* i = std::get_if<1>(&w)) return "every " + human(i->every);
    if (const auto* x = std::get_if<0>(&w)) return x->expression;
    const auto& at = std::get<2>(w).at;
    return at ? "at " + human(*at) : "once";
  }();
  return c.after.empty() ? times : times + (times.empty() ? "after " : ", and after ") + c.after;
}

std::vector<std::string> names_of_counter(std::string_view counted) {
  std::string name(counted);
  std::ranges::replace_if(
      name, [](unsigned char c) { return std::isalnum(c) == 0; }, '_');
  const auto* const known = std::ranges::find(known_counters, counted, &counter_info::name);
  if (known == known_counters.end() || known->prefix.empty()) return {name};
  return {fmt::format("{}_{}", known->prefix, name), name};
}

json to_json(const wire::member_info& m) {
  json tags = json::object();
  for (const auto& [k, v] : m.tags) tags[k] = v;
  json links = json::array();
  for (const auto& l : m.broken_links)
    links.push_back({{"to", l.to}, {"tcp", l.tcp}, {"udp", l.udp}, {"one_way", l.one_way}, {"text", l.text}});
  return {{"name", m.name},
          {"id", m.id.str()},
          {"address", m.at.str()},
          {"state", std::string(to_string(m.state))},
          {"role", std::string(to_string(m.role))},
          {"since", m.since == wall_time() ? json(nullptr) : json(rfc3339(m.since))},
          {"rtt_ms", or_null(m.rtt_ms)},
          {"tags", tags},
          {"version", m.version},
          {"leader", m.leader},
          {"self", m.self},
          {"passive", m.activity == wire::member_activity::passive},
          {"log", m.log},
          {"parent", or_null(m.parent)},
          {"depth", m.depth},
          {"lag", m.lag ? json(*m.lag) : json(nullptr)},
          {"broken_links", links},
          {"conditions", m.conditions},
          {"stopped", m.stopped}};
}

json to_json(const wire::member_list& l) {
  json r = json::array();
  for (const auto& m : l.members) r.push_back(to_json(m));
  return r;
}

json to_json(const wire::level_info& l) {
  return {{"level", l.now}, {"level_supported", l.supported}, {"level_waits_for", l.waits_for}};
}

json to_json(const wire::replaceable_info& r) {
  return {{"replaceable", r.is}, {"may_fail", r.may_fail}, {"why", or_null(r.why)}};
}

// A counter also appears under the name with which it is counted.
json to_json(const wire::status_info& s) {
  std::map<std::string, std::uint64_t> counters(s.counters.begin(), s.counters.end());
  for (const auto& [name, n] : s.counters)
    for (const auto& known : names_of_counter(name))
      if (known != name) counters[known] += n;
  json all{{"cluster", s.cluster},
           {"cluster_id", s.id ? json(s.id.str()) : json(nullptr)},
           {"node", s.node},
           {"node_id", s.self.str()},
           {"state", std::string(to_string(s.state))},
           {"ready", s.ready},
           {"view_id", s.view},
           {"leader", or_null(s.leader)},
           {"leader_reason", or_null(s.leader_reason)},
           {"lead_zone", or_null(s.lead_zone)},
           {"term", s.term},
           {"commit_index", s.commit},
           {"applied_index", s.applied},
           {"quorum", s.quorum},
           {"read_lease_ms", s.read_lease_ms},
           {"warnings", s.warnings},
           {"voters", s.quorum_size},
           {"voters_in_contact", s.quorum_alive},
           {"may_fail", s.may_fail ? json(*s.may_fail) : json(nullptr)},
           {"role", std::string(to_string(s.place.role))},
           {"parent", or_null(s.place.parent)},
           {"depth", s.place.depth},
           {"children", s.place.children},
           {"boot", s.boot.value},
           {"version", s.version},
           {"passive", s.passive},
           {"counters", counters}};
  all.update(to_json(s.level));
  auto& conditions = all["conditions"] = json::array();
  for (const auto& c : s.conditions)
    conditions.push_back({{"code", c.code},
                          {"severity", std::string(to_string(c.level))},
                          {"subject_type", c.subject_type},
                          {"subjects", c.subjects},
                          {"count", c.count},
                          {"summary", c.summary},
                          {"remedy", c.remedy}});
  auto& quotas = all["quotas"] = json::array();
  for (const auto& q : s.quotas)
    quotas.push_back({{"name", q.name}, {"description", q.description}, {"used", q.used}, {"max", q.max}});
  auto& others = all["other_clusters"] = json::array();
  for (const auto& o : s.other_clusters)
    others.push_back({{"id", o.id.str()}, {"node", o.node}, {"address", o.at.str()}, {"since", rfc3339(o.since)}});
  return all;
}

json to_json(const wire::job_info& i) {
  const auto& j = i.job;
  const auto* cron = std::get_if<0>(&j.config.when);
  json out{{"id", j.id},
           {"runner", j.config.runner},
           {"schedule", words_of(j.config)},
           {"zone", cron != nullptr ? json(cron->zone) : json(nullptr)},
           {"mode", i.local ? "local" : "once_per_cluster"},
           {"owner", or_null(i.owner)},
           {"next", json_of(j.next)},
           {"last", json_of(j.last)},
           {"last_outcome", j.last_outcome ? json(machine::to_string(*j.last_outcome)) : json(nullptr)},
           {"paused", j.paused},
           {"runnable", i.runnable},
           {"waiting", i.waiting},
           {"tags", j.config.tags},
           {"after", or_null(j.config.after)},
           {"on_failure", or_null(j.config.on_failure)},
           {"last_success", json_of(last_success(j))},
           {"version", j.version}};
  return with_instance(std::move(out), j.running.empty() ? "" : j.running.back().instance);
}

json to_json(const wire::lock_info& l) {
  const auto holder = [](const std::string& node, std::uint64_t fence, const std::string& label) {
    return json{{"node", node}, {"fence", fmt::format("{}", fence)}, {"label", label}};
  };
  auto holders = json::array({holder(l.owner, l.fence, l.label)});
  for (const auto& o : l.others) holders.push_back(holder(o.node, o.fence, o.label));
  for (std::size_t i = 0; i < l.instances.size() && i < holders.size(); ++i)
    if (!l.instances[i].empty()) holders[i]["instance"] = l.instances[i];
  json j{{"name", l.name},
         {"mode", l.permits != 0 ? "semaphore"
                  : l.shared     ? "shared"
                                 : "exclusive"},
         {"holders", std::move(holders)},
         {"held", l.owners},
         {"waiters", l.waiters},
         {"acquired", rfc3339(l.acquired)},
         {"idle", l.idle},
         {"delayed", l.delayed}};
  if (l.permits != 0) j["permits"] = l.permits;
  return j;
}

json to_json(const machine::queue_options& o) { return object_of(queue_option_fields, o); }

json to_json(const wire::queue_info& q) {
  const auto& t = q.totals;
  return {{"name", q.name},
          {"length", q.length()},
          {"due", q.due},
          {"behind", q.behind},
          {"later", q.later},
          {"taken", q.taken},
          {"aside", q.aside},
          {"bytes", q.bytes},
          {"places", q.places},
          {"oldest_ms", q.oldest.count()},
          {"done_per_s", q.rate},
          {"totals", {{"added", t.added}, {"done", t.done}, {"failed", t.failed}, {"expired", t.expired}}},
          // Programs may compare `totals` as a whole.
          {"cancelled", t.cancelled},
          {"timed_out", t.timed_out},
          {"finished", q.finished},
          {"failure_streak", q.failure_streak},
          {"warning", or_null(q.warning)},
          {"options", to_json(q.options)},
          {"controls", object_of(queue_control_fields, q.controls)}};
}

json to_json(const wire::event_out& e) {
  json j{{"index", e.index}, {"time", rfc3339(e.time)}, {"kind", e.kind}};
  for (const auto& [key, value] : e.fields)
    if (!j.contains(key)) j[key] = value;
  return j;
}

}  // namespace coterie::render
