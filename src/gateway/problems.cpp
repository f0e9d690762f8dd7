#include "gateway/problems.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/limit_kind.hpp"

namespace coterie::gateway {

namespace {

constexpr auto all_kinds = std::to_array<problem_kind>({
    {"unavailable", 503, "safe", "The node can't serve this in its present state", "Wait, or ask another node."},
    {"bad_argument", 400, "no", "An argument is not usable", "Change what the detail names."},
    {"bad_name", 400, "no", "The name is not allowed", "Take a name as the detail says."},
    {"bad_cron", 400, "no", "The cron expression does not parse", "Mend it at the position."},
    {"no_token", 401, "no", "No valid token was shown",
     "Send Authorization: Bearer TOKEN; coterie token add makes one."},
    {"not_allowed", 403, "no", "The caller may not do that", "Use a token with that role and these names."},
    {"not_found", 404, "no", "There is nothing of that name", "Check the name and the path."},
    {"other_method", 405, "no", "The path does not take that method", "Use one that Allow names."},
    {"exists", 409, "no", "It exists already", "Remove it first, or take another name."},
    {"held", 409, "no", "It is held by another owner", "Wait longer, or try again later."},
    {"lock_lost", 409, "no", "The hold has ended", "Stop what it guarded: another may own it by now."},
    {"not_owner", 409, "no", "The caller does not hold it", "Ask the node that gave it, with the same token."},
    {"no_runner", 409, "no", "No active node has the runner", "Start a worker for it."},
    {"retention_gap", 410, "no", "What came after that position is gone", "Read everything again."},
    {"other_revision", 412, "no", "The key has another revision", "Read it again, and decide anew."},
    {"limit", 429, "safe", "A limit is reached", "Stay below the limit that the detail names, or come again later."},
    {"no_quorum", 503, "safe", "No contact with a majority of the voters", "Ask another node, or wait."},
    {"passive", 503, "safe", "The node is passive and takes no such work", "Ask another node."},
    {"closed", 503, "safe", "The node stops", "Ask another node."},
    {"timeout", 504, "safe", "It was not possible in time", "Try again, or give a larger timeout_ms."},
    {"indeterminate", 504, "same_key", "It may have been done, or be done yet",
     "Repeat it with the same key, or read first."},
});

}  // namespace

std::span<const problem_kind> problem_kinds() { return all_kinds; }

const problem_kind* find_problem_kind(std::string_view code) {
  const auto* found = std::ranges::find(all_kinds, code, &problem_kind::code);
  return found == all_kinds.end() ? nullptr : found;
}

// Codes that only hosts meet are the first kind here.
const problem_kind& problem::kind() const {
  const auto* found = find_problem_kind(code);
  return found != nullptr ? *found : all_kinds.front();
}

problem problem_of(const failure& f) {
  if (is_limit(f, limit_kind::request_too_large)) return oversized(f.message);
  problem p{to_string(f.code), f.message};
  if (f.code == errc::bad_cron) p.more = {{"position", f.first}};
  p.passes = is_limit(f, limit_kind::temporary);
  return p;
}

problem oversized(std::string detail) { return {"limit", std::move(detail), nullptr, false, 413}; }

void refuse(errc code, std::string detail) { throw problem{to_string(code), std::move(detail)}; }

json document_of(const problem_kind& k) {
  return {{"type", "/v1/errors/" + std::string(k.code)},
          {"title", k.title},
          {"status", k.status},
          {"code", k.code},
          {"remedy", k.remedy},
          {"repeat", k.repeat}};
}

json document_of(const problem& p) {
  auto j = document_of(p.kind());
  j["detail"] = p.detail;
  if (p.passes) j["retry_after"] = 1;  // the last line of a stream has no headers
  j["status"] = p.status();
  if (p.too_large != 0) {
    j["repeat"] = "no";
    j["remedy"] = "Make the request smaller than the limit that the detail names.";
  }
  if (p.more.is_object()) j.update(p.more);
  return j;
}

std::string text_of(const json& j) { return j.dump(-1, ' ', false, json::error_handler_t::replace); }

}  // namespace coterie::gateway
