#include "gateway/problems.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "base/internal_error.hpp"
#include "base/limit_kind.hpp"
#include "render/items.hpp"

namespace coterie::gateway {

namespace {

constexpr auto all_kinds = std::to_array<problem_kind>({
    {"unavailable", 503, "safe", "The node cannot serve the request in its current state",
     "Retry later, or use another node."},
    {"bad_argument", 400, "no", "An argument is invalid", "Correct the argument that the detail names."},
    {"bad_name", 400, "no", "The name is invalid", "Use a name that follows the rule in the detail."},
    {"bad_cron", 400, "no", "The cron expression is invalid", "Correct the expression at the reported position."},
    // Proxies and released clients repeat requests after a 5xx status, and the latter also try older forms after a 400.
    {"internal_error", 403, "no", "The request stopped the node, and the outcome of a change is unknown",
     "Do not retry, because the request could stop another node. Read the current state, and see the node's log."},
    {"no_token", 401, "no", "The request has no valid token",
     "Send Authorization: Bearer TOKEN. Create a token with coterie token add."},
    {"not_allowed", 403, "no", "Permission is denied",
     "Use a token with the required role and prefixes, or correct the header that the detail names."},
    {"not_found", 404, "no", "The resource or route does not exist", "Check the name and the path."},
    {"other_method", 405, "no", "The path does not support this method", "Use a method that the Allow header lists."},
    {"exists", 409, "no", "The resource already exists", "Remove it first, or use another name."},
    {"held", 409, "no", "The resource is held by another owner", "Wait longer, or try again later."},
    {"lock_lost", 409, "no", "The lock or work item is no longer held",
     "Stop the work that it protected, because it may have a new owner."},
    {"not_owner", 409, "no", "The lock or work item belongs to another caller",
     "Send the request to the node that granted it, with the same token."},
    {"no_runner", 409, "no", "No active node has the runner", "Start a worker for this runner."},
    {"retention_gap", 410, "no", "Data after the requested position is no longer retained",
     "Read the full current state again."},
    {"session_ended", 410, "no", "The client session has ended",
     "Stop the work that it protected, and open a new session."},
    {"other_revision", 412, "no", "The key's revision does not match",
     "Read the key again, and retry with its current revision if the change still applies."},
    {"limit", 429, "safe", "A limit has been reached",
     "Stay below the limit that the detail names. Retry later if retry_after is present."},
    {"no_quorum", 503, "safe", "The node cannot reach a majority of the voters", "Use another node, or retry later."},
    {"passive", 503, "safe", "The node is passive and does not accept this work", "Use another node."},
    {"closed", 503, "safe", "The node is shutting down", "Use another node."},
    {"timeout", 504, "safe", "The request timed out and changed nothing", "Retry, or increase timeout_ms."},
    {"indeterminate", 504, "same_key",
     "The outcome is unknown: the change may have been applied, or may be applied later",
     "Retry with the same Idempotency-Key, or read the current state first."},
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
  if (is_internal_failure(f)) return {"internal_error", f.message};
  problem p{to_string(f.code), f.message};
  if (f.code == errc::bad_cron) p.more = {{"position", f.first}};
  if (f.code == errc::exists && f.second != 0)
    p.more = {{"id", f.first},
              {"ids", render::stored_ids(f.first, f.second)},
              {"remedy", "Append the entries that are not stored yet under a new idempotency key."}};
  else if (f.code == errc::exists && f.first != 0)
    p.more = {{"id", f.first},
              {"remedy", "Treat the transaction as a duplicate, or let the entry be skipped to apply the rest."}};
  if (f.code == errc::not_found && f.first != 0)
    p.more = {{"required_level", f.first},
              {"remedy", "Upgrade the members that coterie cluster level names, and then retry."}};
  if (f.code == errc::indeterminate && f.first != 0)
    p.more = {{"repeat", "no"}, {"remedy", "Read the current state to find out whether the change was applied."}};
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
