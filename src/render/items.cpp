#include "render/items.hpp"

#include <fmt/format.h>

#include "base/utf8.hpp"
#include "services/clients/protocol.hpp"
#include "services/journals/types.hpp"
#include "services/kv/protocol.hpp"
#include "services/locks/protocol.hpp"
#include "services/messages/protocol.hpp"
#include "services/tokens/types.hpp"

namespace coterie::render {

namespace {

json json_of_failure(const std::vector<machine::failure_part>& parts) {
  if (parts.empty()) return nullptr;
  auto all = json::array();
  for (const auto& part : parts) all.push_back({{"type", part.type}, {"message", part.message}, {"stack", part.stack}});
  auto j = std::move(all.front());
  all.erase(0);
  j["causes"] = std::move(all);
  return j;
}

}  // namespace

json with_instance(json j, const std::string& instance) {
  if (!instance.empty()) j["instance"] = instance;
  return j;
}

void put_bytes(json& to, const std::string& name, const std::string& bytes) {
  if (points_of(bytes))
    to[name] = bytes;
  else
    to[name + "_hex"] = to_hex(as_bytes(bytes));
}

json stored_ids(std::uint64_t first, std::uint64_t last) {
  auto ids = json::array();
  for (auto id = first; id <= last; ++id) ids.push_back(id);
  return ids;
}

json to_json(const wire::as_of& x) {
  return {{"index", x.index.value}, {"age_ms", x.age ? json(x.age->count()) : json(nullptr)}};
}

json to_json(const wire::kv_info& v, bool with_value) {
  json r{{"key", v.key}, {"revision", v.revision}, {"size", v.size}, {"node", or_null(v.node)}};
  if (v.left.count() != 0) r["ends_in_ms"] = v.left.count();
  if (with_value) put_bytes(r, "value", v.value);
  return r;
}

json to_json(const std::string& journal, const machine::journal_entry& e) {
  return {
      {"id", e.id}, {"journal", journal}, {"created", rfc3339(e.created)}, {"type", e.type}, {"message", e.message}};
}

json to_json(const std::string& queue, const wire::queue_entry& e) {
  json j{{"id", e.id},
         {"queue", queue},
         {"created", rfc3339(e.created)},
         {"type", e.item.type},
         {"message", e.item.binary ? to_hex(as_bytes(e.item.message)) : e.item.message},
         {"key", or_null(e.item.key)},
         {"group", or_null(e.item.group)},
         {"priority", e.item.priority},
         {"attempt", e.attempt},
         {"fence", e.fence == 0 ? json(nullptr) : json(fmt::format("{}", e.fence))},
         {"error", or_null(e.error)}};
  if (e.item.binary) j["binary"] = true;
  if (!e.item.traceparent.empty()) j["traceparent"] = e.item.traceparent;
  if (!e.item.tracestate.empty()) j["tracestate"] = e.item.tracestate;
  if (e.item.handler_timeout.count() != 0) j["handler_timeout_ms"] = e.item.handler_timeout.count();
  if (e.item.attempts != 0) j["attempts"] = e.item.attempts;
  if (e.postponements) j["postponements"] = *e.postponements;
  return j;
}

json to_json(const std::string& queue, const wire::entry_status& s) {
  auto j = to_json(queue, s.entry);
  j["state"] = machine::entry_state_names.at(static_cast<std::size_t>(s.state));
  j["stopping"] = s.stopping;
  j["losses"] = s.losses;
  for (const auto& [key, time] : {std::pair("due", s.due), {"started", s.started}, {"finished", s.finished}})
    j[key] = time == wall_time() ? json() : json(rfc3339(time));
  j["worker"] = or_null(s.worker);
  j["progress"] = or_null(s.progress);
  if (s.state == machine::entry_state::completed) put_bytes(j, "result", s.result);
  return j;
}

json to_json(const std::string& queue, const wire::entry_status& s, const wire::entry_history& history) {
  auto j = to_json(queue, s);
  auto attempts = json::array();
  for (const auto& a : history.attempts)
    attempts.push_back({{"attempt", a.attempt},
                        {"outcome", machine::attempt_outcome_names.at(static_cast<std::size_t>(a.outcome))},
                        {"started", a.started == wall_time() ? json() : json(rfc3339(a.started))},
                        {"finished", rfc3339(a.finished)},
                        {"worker", or_null(a.worker)},
                        {"error", or_null(a.error)},
                        {"failure", json_of_failure(a.failure)}});
  j["failure"] = attempts.empty() ? json() : attempts.back()["failure"];
  j["history"] = std::move(attempts);
  return j;
}

json to_json(const std::vector<wire::worker_info>& workers) {
  auto all = json::array();
  for (const auto& w : workers)
    all.push_back({{"name", w.name}, {"concurrency", w.concurrency}, {"active", w.active}, {"stopping", w.stopping}});
  return all;
}

json to_json(const wire::run_out& out) {
  const auto& run = out.run;
  json j{{"scheduled", rfc3339(run.scheduled)},
         {"started", json_of(run.started)},
         {"took_ms", run.took ? json(run.took->count()) : json(nullptr)},
         {"outcome", run.what ? json(machine::to_string(*run.what)) : json(nullptr)},
         {"attempt", run.attempt},
         {"coalesced", run.coalesced},
         {"fence", fmt::format("{}", run.fence)},
         {"node", or_null(out.node)},
         {"message", run.message},
         {"by_hand", run.by_hand && !run.follows},
         {"output_bytes", run.output}};
  return with_instance(std::move(j), run.instance);
}

json to_json(const wire::node_answer& a) {
  constexpr std::array results{"answered", "failed", "nobody", "late", "gone", "outdated", "busy"};
  return {{"node", a.node}, {"result", results.at(static_cast<std::size_t>(a.what))}, {"body", a.body}};
}

json to_json(const wire::client_info& c) {
  const char* state = c.active ? "active" : "passive";
  return {{"session", c.session.value},
          {"application", c.instance.application},
          {"instance", c.instance.name},
          {"address", c.endpoint},
          {"tags", c.tags},
          {"state", c.revoked ? "revoked" : state},
          {"node", c.node},
          {"ttl_ms", c.ttl.count()},
          {"opened", rfc3339(c.opened)},
          {"locks", c.locks},
          {"queues", c.queues},
          {"runners", c.runners},
          {"entries", c.entries},
          {"runs", c.runs}};
}

json to_json(const machine::token_record& t) {
  return {{"id", t.id},
          {"role", role_names.at(static_cast<std::size_t>(t.may))},
          {"names", t.names},
          {"ends", t.ends == wall_time() ? json(nullptr) : json(rfc3339(t.ends))}};
}

json lock_in(const std::string& name, const std::vector<wire::lock_info>& found) {
  if (found.empty())
    return {{"name", name},  {"mode", "exclusive"}, {"holders", json::array()},
            {"held", 0},     {"waiters", 0},        {"acquired", nullptr},
            {"idle", false}, {"delayed", false},    {"waiting", json::array()}};
  auto lock = to_json(found.front());
  auto& waiting = lock["waiting"] = json::array();
  for (const auto& w : found.front().waiting)
    waiting.push_back(with_instance({{"node", w.node}, {"label", w.label}, {"shared", w.shared}}, w.instance));
  return lock;
}

json leader_in(const std::string& election, const std::vector<wire::lock_info>& found) {
  if (found.empty() || found.front().idle) return {{"name", election}, {"node", nullptr}};
  const auto& l = found.front();
  json j{{"name", election},
         {"node", l.owner},
         {"label", l.label},
         {"fence", fmt::format("{}", l.fence)},
         {"since", rfc3339(l.acquired)},
         {"candidates", l.waiters}};
  return with_instance(std::move(j), l.instances.empty() ? "" : l.instances.front());
}

}  // namespace coterie::render
