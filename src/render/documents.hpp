// What a node says of itself and its cluster, as JSON: the same for the command and for HTTP clients. Keys stay for
// ever.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json.hpp>

#include "base/time_text.hpp"
#include "calendar/schedule.hpp"
#include "wire/cluster_requests.hpp"

// These are only declared, so that a change of one service does not recompile the users of all others.
namespace coterie::machine {
struct job_config;
struct journal_entry;
struct queue_options;
struct token_record;
}  // namespace coterie::machine
namespace coterie::wire {
struct client_info;
struct entry_history;
struct entry_status;
struct job_info;
struct kv_info;
struct lock_info;
struct node_answer;
struct queue_entry;
struct queue_info;
struct run_out;
struct services_info;
struct worker_info;
}  // namespace coterie::wire

namespace coterie::render {

using json = nlohmann::ordered_json;

std::optional<wall_time> parse_rfc3339(std::string_view);
/// Parses `2026-12-24`, or `12-24` for that day of every year.
std::optional<calendar::day_off> parse_day(std::string_view);
std::string format_day(const calendar::day_off&);
json json_of(const std::optional<wall_time>&);
/// What is not there, and an empty text, is null.
inline json or_null(const std::optional<double>& v) { return v ? json(*v) : json(nullptr); }
inline json or_null(const std::string& text) { return text.empty() ? json(nullptr) : json(text); }

json to_json(const wire::member_info&);
json to_json(const wire::member_list&);
json to_json(const wire::level_info&);
json to_json(const wire::replaceable_info&);
json to_json(const wire::status_info&);
json to_json(const wire::job_info&);  ///< without its parameters
json to_json(const wire::lock_info&);
json to_json(const machine::queue_options&);
json to_json(const wire::queue_info&);  ///< without what runs here
json to_json(const wire::event_out&);

/// "3 ms", "12 s", "11 h 48 min", "2 d 3 h".
std::string human(wire::milliseconds);
/// "2026-11-21 02:30:00", with milliseconds when there are any.
std::string human(wall_time);
/// A schedule for people.
std::string words_of(const machine::job_config&);

/// Returns a counter's keys in the status, in letters, digits and underscores. The first one begins with the component,
/// and is also the name of the metric.
std::vector<std::string> names_of_counter(std::string_view counted);

}  // namespace coterie::render
