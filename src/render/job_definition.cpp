#include "render/job_definition.hpp"

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

namespace coterie::render {

namespace {

/// `names` lists the enumerators in their order.
template <class Enum>
const char* policy_name(Enum value, std::initializer_list<const char*> names) {
  return names.begin()[static_cast<std::size_t>(value)];
}

void put_schedule(json& out, const calendar::schedule& when) {
  const auto put_time = [&](const char* name, const std::optional<wall_time>& time) {
    if (time) out[name] = rfc3339(*time);
  };
  const auto& within = calendar::bounds_of(when);
  if (const auto* cron = std::get_if<calendar::cron_schedule>(&when)) {
    out["cron"] = cron->expression;
    out["zone"] = cron->zone;
    out["dst_gap"] = policy_name(cron->dst.gap, {"shift", "skip", "at_transition"});
    out["dst_overlap"] = policy_name(cron->dst.overlap, {"automatic", "first", "both"});
    put_time("begin", within.begin);
  } else if (const auto* interval = std::get_if<calendar::interval_schedule>(&when)) {
    out["every_ms"] = interval->every.count();
    put_time("begin", interval->first);
  } else if (const auto& at = std::get<calendar::once_schedule>(when).at) {
    put_time("at", at);
  } else {
    out["immediately"] = true;
  }
  put_time("end", within.end);
  for (const auto& day : within.except) out["except"].push_back(format_day(day));
}

std::optional<machine::job_param> parse_scalar(const json& v) {
  if (v.is_boolean()) return v.get<bool>();
  if (v.is_string()) return v.get<std::string>();
  if (v.is_number_float()) return v.get<double>();
  const bool too_large = v.is_number_unsigned() && v.get<std::uint64_t>() > std::numeric_limits<std::int64_t>::max();
  if (v.is_number_integer() && !too_large) return v.get<std::int64_t>();
  return std::nullopt;
}

}  // namespace

json definition_of(const machine::job_config& c) {
  json out{{"runner", c.runner}};
  if (has_times(c)) put_schedule(out, c.when);
  if (!c.after.empty()) out["after"] = c.after;
  out["params"] = json_of_params(c.params);
  out["tags"] = c.tags;
  out["on_misfire"] = policy_name(c.on_misfire, {"fire_once", "skip", "fire_all"});
  if (c.catch_up != machine::job_config().catch_up)
    out["catch_up_ms"] = std::optional<std::chrono::milliseconds>(c.catch_up)->count();
  out["on_overlap"] = policy_name(c.on_overlap, {"skip", "allow", "queue_one", "cancel_running"});
  out["rerun_if_lost"] = c.rerun_if_lost;
  out["jitter_ms"] = c.jitter.count();
  out["retries"] = c.retries;
  out["retry_pause_ms"] = c.retry_pause.count();
  out["keep_ms"] = c.keep.count();
  if (!c.on_failure.empty()) out["on_failure"] = c.on_failure;
  return out;
}

json json_of_params(const machine::job_params& all) {
  const auto one = [](const machine::job_param& p) { return std::visit([](const auto& v) { return json(v); }, p); };
  auto out = json::object();
  for (const auto& [name, value] : all) {
    const auto* list = std::get_if<std::vector<machine::job_param>>(&value);
    out[name] = list == nullptr ? one(std::get<machine::job_param>(value)) : json::array();
    if (list != nullptr)
      for (const auto& p : *list) out[name].push_back(one(p));
  }
  return out;
}

result<machine::job_params> parse_params(const json& all) {
  if (!all.is_object()) return fail(errc::bad_argument, "'params' must be an object");
  machine::job_params out;
  for (const auto& member : all.items()) {
    const bool is_list = member.value().is_array();
    std::vector<machine::job_param> list;
    for (const auto& item : is_list ? member.value() : json::array({member.value()})) {
      auto scalar = parse_scalar(item);
      if (!scalar)
        return fail(
            errc::bad_argument,
            fmt::format("the job parameter '{}' must be a string, a 64-bit number, a boolean, or an array of these",
                        member.key()));
      list.push_back(std::move(*scalar));
    }
    if (is_list)
      out[member.key()] = std::move(list);
    else
      out[member.key()] = std::move(list.front());
  }
  return out;
}

}  // namespace coterie::render
