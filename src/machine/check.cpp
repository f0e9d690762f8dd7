// Names, texts, sizes. Looks at one command alone, never at the state.
#include "machine/check.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/limit_kind.hpp"
#include "base/traceparent.hpp"
#include "base/utf8.hpp"
#include "machine/due.hpp"

namespace coterie::machine {
namespace {

result<void> check_points(std::string_view what, std::string_view text, std::size_t most) {
  if (text.size() > most * 4)
    return fail_too_large(fmt::format("the {} is longer than {} characters: shorten it", what, most));
  const auto points = points_of(text);
  if (!points)
    return fail(errc::bad_argument,
                fmt::format("the {} is not UTF-8: convert it to UTF-8, or encode binary data as text", what));
  if (*points > most)
    return fail_too_large(fmt::format("the {} has {} characters, at most {} are allowed", what, *points, most));
  return {};
}

result<void> check_identifier(std::string_view name, std::string_view what, bool allows_hyphens) {
  if (name.empty() || name.size() > 255)
    return fail(errc::bad_name,
                fmt::format("the {} name has {} characters: give a name of 1 to 255 characters", what, name.size()));
  const auto bad = std::find_if_not(name.begin(), name.end(), [allows_hyphens](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '.' || (allows_hyphens && c == '-');
  });
  if (bad == name.end()) return {};
  const auto at = static_cast<std::size_t>(bad - name.begin());
  return fail(errc::bad_name,
              fmt::format("the {} name has a forbidden character at byte {}: use a-z, 0-9, {}_ and .", what, at,
                          allows_hyphens ? "-, " : ""),
              at);
}

result<void> check_label(std::string_view label) { return label.empty() ? result<void>{} : check_name("label", label); }

/// Bytes that a parameter counts for params_bytes; nullopt when its text is not UTF-8.
std::optional<std::size_t> size_of(const job_param& p) {
  const auto* text = std::get_if<std::string>(&p);
  if (text == nullptr) return 8;
  return points_of(*text) ? std::optional(text->size()) : std::nullopt;
}

result<void> check_params(const job_params& params, const limits& max) {
  std::size_t total = 0;
  for (const auto& [name, value] : params) {
    if (const auto r = check_name("parameter", name); !r) return r;
    total += name.size();
    const auto* list = std::get_if<std::vector<job_param>>(&value);
    const auto* first = list != nullptr ? list->data() : &std::get<job_param>(value);
    const std::size_t n = list != nullptr ? list->size() : 1;
    for (std::size_t i = 0; i < n; ++i) {
      const auto size = size_of(first[i]);
      if (!size)
        return fail(
            errc::bad_argument,
            fmt::format("the parameter '{}' is not UTF-8: convert it to UTF-8, or encode binary data as text", name));
      total += *size;
    }
  }
  if (total > max.params_bytes)
    return fail_too_large(fmt::format("the parameters have {} bytes, at most {} are allowed", total, max.params_bytes));
  return {};
}

result<void> check_span(std::string_view what, milliseconds span, const limits& max) {
  if (span >= milliseconds(0) && span <= max.queue_span_max) return {};
  return fail(errc::bad_argument, fmt::format("{} must be between 0 and {} ms", what, max.queue_span_max.count()));
}

result<void> check_options(const queue_options& o, const limits& max) {
  if (o.attempts == 0 || o.attempts > max.queue_attempts)
    return fail(errc::bad_argument,
                fmt::format("the number of attempts must be 1 to {}, not {}", max.queue_attempts, o.attempts));
  if (o.most_entries == 0 || o.most_bytes == 0)
    return fail(errc::bad_argument, "the queue's size limits must allow at least one entry and one byte");
  for (const auto& [what, span] :
       {std::pair("the backoff", o.pause), std::pair("the maximum backoff", o.longest_pause),
        std::pair("the deduplication window", o.key_window), std::pair("the warning age", o.warn_age)})
    if (const auto r = check_span(what, span, max); !r) return r;
  return {};
}

result<void> check_item(const queue_item& item, const limits& max) {
  if (const auto r = check_points("type", item.type, max.journal_type_points); !r) return r;
  if (item.message.size() > max.queue_message_bytes)
    return fail_too_large(
        fmt::format("the message has {} bytes, at most {} are allowed", item.message.size(), max.queue_message_bytes));
  if (!item.binary)
    if (const auto r = check_points("message", item.message, max.queue_message_bytes); !r) return r;
  if (!item.traceparent.empty() && !is_traceparent(item.traceparent))
    return fail(errc::bad_argument,
                "the traceparent is not valid: use the W3C format, e.g. "
                "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
  if (!is_tracestate(item.tracestate))
    return fail(errc::bad_argument, "the tracestate is not valid: use the W3C format, e.g. congo=t61rcWkgMzE");
  if (const auto r = check_span("the handler timeout", item.handler_timeout, max); !r) return r;
  if (!item.key.empty())
    if (const auto r = check_name("key", item.key); !r) return r;
  if (!item.group.empty())
    if (const auto r = check_name("group", item.group); !r) return r;
  if (item.priority >= priorities)
    return fail(errc::bad_argument,
                fmt::format("a queue entry's priority must be 0 to {}, not {}", priorities - 1, item.priority));
  if (const auto r = check_span("the delay", item.delay, max); !r) return r;
  if (item.not_before != wall_time() && item.delay != milliseconds(0))
    return fail(errc::bad_argument, "a queue entry cannot have both a delay and a not_before time: omit one of them");
  if (item.not_before < wall_time() || item.not_before >= std::chrono::sys_days(std::chrono::year(2200) / 1 / 1))
    return fail(errc::bad_argument, "a queue entry's not_before time must be in the years 1970 to 2199");
  if (const auto r = check_span("the entry's TTL", item.expires, max); !r) return r;
  if (item.expires > milliseconds(0) && item.expires <= item.delay)
    return fail(errc::bad_argument,
                "the queue entry would expire before its delay is over: set a TTL longer than the delay (both are "
                "measured from when the entry is added)");
  return {};
}

result<void> resent_without_key() {
  return fail(errc::bad_argument, "a resent write needs an idempotency key for every entry: send the original keys");
}

result<void> check_token(const token_record& t, const limits& max) {
  constexpr std::size_t longest_id = 64, hash_digits = 64;
  if (t.id.empty() || t.id.size() > longest_id ||
      t.id.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-") != t.id.npos)
    return fail(errc::bad_name, "a token name must have 1 to 64 characters from a-z, 0-9, '.' and '-'");
  if (t.hash.size() != hash_digits || t.may > role::operate)
    return fail(errc::bad_argument,
                "the API token cannot be added, because its role or the hash of its secret is invalid");
  if (t.may == role::operate && !t.names.empty())
    return fail(errc::bad_argument,
                "a token with the operate role cannot be limited to prefixes, because that role can create "
                "unrestricted tokens: remove the prefixes, or use the write role");
  if (t.names.size() > max.names_per_token)
    return fail_too_large(fmt::format("a token may have at most {} prefixes", max.names_per_token));
  for (const auto& name : t.names)
    if (const auto r = check_name("prefix", name); !r) return r;
  return {};
}

/// One that was read from the disk.
result<void> check_filed(const entry_card& c) {
  if (c.id != 0 && c.priority < priorities && c.place != entry_place::taken &&
      (c.place == entry_place::finished || c.details.fate == entry_fate::none))
    return {};
  return fail(errc::bad_argument,
              "internal error: the stored metadata of a queue entry is invalid; report this as a bug in coterie");
}

result<void> check_tags(std::string_view whose, const std::map<std::string, std::string>& tags, const limits& max) {
  std::size_t total = 0;
  for (const auto& [key, value] : tags) {
    if (const auto r = check_name("tag", key); !r) return r;
    if (!value.empty())
      if (const auto r = check_name("tag's value", value); !r) return r;
    total += key.size() + value.size();
  }
  if (tags.size() > max.tags_per_job || total > max.tag_bytes)
    return fail_too_large(fmt::format("{} {} tags totalling {} bytes, at most {} tags and {} bytes are allowed", whose,
                                      tags.size(), total, max.tags_per_job, max.tag_bytes));
  return {};
}

result<void> check_config(const job_config& c, const limits& max) {
  if (const auto r = check_name("runner", c.runner); !r) return r;
  if (const auto r = check_name("time zone", calendar::zone_of(c.when)); !r) return r;
  if (const auto r = has_times(c) ? calendar::validate(c.when) : result<void>(); !r) return r;
  if (const auto r = c.after.empty() ? result<void>() : check_name("job", c.after); !r) return r;
  if (const auto r = c.on_failure.empty() ? result<void>() : check_name("runner", c.on_failure); !r) return r;
  if (c.on_misfire > misfire_policy::fire_all || c.on_overlap > overlap_policy::cancel_running)
    return fail(errc::bad_argument, "the job's misfire or overlap policy is not one that this version supports");
  if (c.catch_up < milliseconds(0) || c.catch_up > max.catch_up_max)
    return fail(errc::bad_argument, fmt::format("the job's catch-up window for missed runs must be between 0 and {} ms",
                                                max.catch_up_max.count()));
  if (c.jitter < milliseconds(0) || c.jitter > max.jitter_max)
    return fail(errc::bad_argument,
                fmt::format("the job's jitter must be between 0 and {} ms", max.jitter_max.count()));
  if (c.retries >= max.attempts)
    return fail_too_large(fmt::format("{} retries, at most {} are allowed", c.retries, max.attempts - 1));
  if (c.retry_pause < milliseconds(0) || c.retry_pause > max.retry_pause_max)
    return fail(errc::bad_argument,
                fmt::format("the retry backoff must be between 0 and {} ms", max.retry_pause_max.count()));
  if (c.keep < milliseconds(0) || c.keep > max.keep_max)
    return fail(errc::bad_argument,
                fmt::format("the retention of a finished job must be between 0 and {} ms", max.keep_max.count()));
  if (const auto r = check_tags("the job requires", c.tags, max); !r) return r;
  return check_params(c.params, max);
}

result<void> check_value(const std::string& value, const limits& max) {
  if (value.size() <= max.value_bytes) return {};
  return fail_too_large(fmt::format("the value has {} bytes, at most {} are allowed", value.size(), max.value_bytes));
}

result<void> check_op(const kv_op& op, const limits& max) {
  if (op.what > kv_action::touch) return fail(errc::bad_argument, "the transaction contains an unknown operation");
  const bool by_prefix = op.what == kv_action::remove_all || op.what == kv_action::remove_some;
  if (by_prefix && op.key.empty())
    return fail(errc::bad_argument, "an empty prefix would remove all keys: specify a prefix");
  if (const auto r = check_name(by_prefix ? "prefix" : "key", op.key); !r) return r;
  if (op.lasts < milliseconds(0) || op.lasts > max.kv_lasts_max)
    return fail(errc::bad_argument,
                fmt::format("the TTL must be between 0 and ten years, not {} ms", op.lasts.count()));
  return check_value(op.value, max);
}

result<void> check_instance(const instance_id& id) {
  if (id.application.find('/') != std::string::npos)
    return fail(errc::bad_name, "the application name must not contain '/'");
  if (const auto r = check_name("application", id.application); !r) return r;
  return check_name("instance", id.name);
}

struct checker {
  const limits& max;

  result<void> operator()(const add_member& c) const {
    if (!c.id) return fail(errc::bad_argument, "internal error: the node id is zero; report this as a bug in coterie");
    if (c.at.host.size() > 255)
      return fail(errc::bad_argument, "the host name in the node's address is longer than 255 bytes");
    return c.name.empty() ? result<void>{} : check_name("node", c.name);
  }
  result<void> operator()(const remove_member&) const { return {}; }
  result<void> operator()(const change_view& c) const {
    if (c.failed.size() + c.back.size() > max.members)
      return fail(
          errc::bad_argument,
          fmt::format("internal error: a membership update lists more than {} members; report this as a bug in coterie",
                      max.members));
    return {};
  }
  result<void> operator()(const set_read_lease& c) const {
    if (c.lease != milliseconds(0) && (c.lease < max.read_lease_min || c.lease > max.read_lease_max))
      return fail(errc::bad_argument, fmt::format("a read lease must be between {} and {} ms, or 0 to disable it",
                                                  max.read_lease_min.count(), max.read_lease_max.count()));
    return {};
  }
  result<void> operator()(const set_lead_zone& c) const {
    return c.zone.empty() ? result<void>{} : check_name("zone", c.zone);
  }
  result<void> operator()(const raise_level& c) const {
    if (c.level < first_level)
      return fail(errc::bad_argument,
                  "internal error: the requested feature level does not exist; report this as a bug in coterie");
    return {};
  }
  result<void> operator()(const set_time&) const { return {}; }
  result<void> operator()(const correct_jobs&) const { return {}; }
  result<void> operator()(const retime_jobs&) const { return {}; }
  result<void> operator()(const open_session& c) const {
    if (!c.node)
      return fail(errc::bad_argument, "internal error: the node id is zero; report this as a bug in coterie");
    if (c.ttl < max.session_ttl_min || c.ttl > max.session_ttl_max)
      return fail(errc::bad_argument, fmt::format("the session TTL must be between {} and {} ms",
                                                  max.session_ttl_min.count(), max.session_ttl_max.count()));
    return {};
  }
  result<void> operator()(const expire_session&) const { return {}; }
  result<void> operator()(const close_session&) const { return {}; }
  result<void> operator()(const set_activity&) const { return {}; }
  result<void> operator()(const register_runner& c) const { return check_name("runner", c.runner); }
  result<void> operator()(const unregister_runner& c) const { return check_name("runner", c.runner); }
  result<void> operator()(const set_places& c) const {
    if (c.places == 0 || c.places > max.places)
      return fail(errc::bad_argument,
                  fmt::format("a node's job concurrency must be 1 to {}, not {}", max.places, c.places));
    if (c.apart.size() > max.runners_per_session || !std::is_sorted(c.apart.begin(), c.apart.end()))
      return fail(errc::bad_argument,
                  "internal error: the list of runners is too long or is not sorted; report this as a bug in coterie");
    for (const auto& runner : c.apart)
      if (const auto r = check_name("runner", runner); !r) return r;
    return {};
  }
  result<void> operator()(const forget_jobs&) const { return {}; }

  result<void> operator()(const open_client& c) const {
    if (c.ttl < max.client_ttl_min || c.ttl > max.client_ttl_max)
      return fail(errc::bad_argument,
                  fmt::format("a client session's TTL must be between {} and {} ms, not {}", max.client_ttl_min.count(),
                              max.client_ttl_max.count(), c.ttl.count()));
    if (c.job_concurrency == 0 || c.job_concurrency > max.places)
      return fail(errc::bad_argument,
                  fmt::format("a client's job concurrency must be 1 to {}, not {}", max.places, c.job_concurrency));
    if (!c.endpoint.empty() && !check_name("address", c.endpoint))
      return fail(errc::bad_argument, "an instance's address must be printable UTF-8 of at most 255 bytes");
    if (const auto r = check_tags("the instance has", c.tags, max); !r) return r;
    return check_instance(c.instance);
  }
  result<void> operator()(const close_client&) const { return {}; }
  result<void> operator()(const update_client&) const { return {}; }
  result<void> operator()(const revoke_client&) const { return {}; }
  result<void> operator()(const passivate_instance& c) const { return check_instance(c.instance); }
  result<void> operator()(const use_cursor& c) const {
    if (const auto r = check_journal(c.journal); !r) return r;
    return c.consumer.empty() ? result<void>() : check_journal(c.consumer, "consumer");
  }

  result<void> operator()(const lock_acquire& c) const {
    if (const auto r = check_name("lock", c.name); !r) return r;
    if (c.permits != 0 && !c.shared)
      return fail(errc::bad_argument,
                  "a semaphore cannot be acquired exclusively: acquire a permit, or use a lock instead");
    if (c.permits > max.sharers_per_lock)
      return fail_too_large(fmt::format("{} permits, at most {} are allowed", c.permits, max.sharers_per_lock));
    if (c.delay < milliseconds(0) || c.delay > max.lock_delay_max)
      return fail(errc::bad_argument,
                  fmt::format("the lock delay must be between 0 and {} ms", max.lock_delay_max.count()));
    return check_label(c.label);
  }
  result<void> operator()(const lock_release& c) const { return check_name("lock", c.name); }
  result<void> operator()(const lock_cancel& c) const { return check_name("lock", c.name); }
  result<void> operator()(const lock_end& c) const { return check_name("lock", c.name); }

  result<void> operator()(const schedule_job& c) const {
    if (const auto r = check_name("job", c.id); !r) return r;
    if (c.due.size() > due_limit(max))
      return fail_too_large(fmt::format("{} runs of the job are due at once, which is over the limit", c.due.size()));
    for (const auto& f : c.due)
      if (f.id != c.id)
        return fail(errc::bad_argument,
                    "internal error: a job update includes a run of another job; report this as a bug in coterie");
    return check_config(c.config, max);
  }
  result<void> operator()(const unschedule_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const order_job& c) const {
    if (c.what > job_order::cancel)
      return fail(errc::bad_argument, "internal error: the job operation is unknown; report this as a bug in coterie");
    return check_name("job", c.id);
  }
  result<void> operator()(const assign_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const fire_job& c) const { return check_name("job", c.id); }
  result<void> operator()(const finish_run& c) const {
    if (c.what != outcome::success && c.what != outcome::failed && c.what != outcome::aborted &&
        c.what != outcome::unavailable)
      return fail(errc::bad_argument, "the outcome of a run must be success, failed or aborted");
    if (c.output.size() > max.output_bytes)
      return fail_too_large(fmt::format("the output of a run is longer than {} bytes", max.output_bytes));
    return check_name("job", c.id);
  }

  result<void> operator()(const journal_append& c) const {
    if (const auto r = check_journal(c.journal); !r) return r;
    if (!c.key.empty())
      if (const auto r = check_name("key", c.key); !r) return r;
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    if (c.resent_after && c.key.empty()) return resent_without_key();
    if (c.items.empty()) return fail(errc::bad_argument, "there is nothing to append: give at least one entry");
    if (c.items.size() > max.items_per_append)
      return fail_too_large(
          fmt::format("{} entries at once, at most {} are allowed", c.items.size(), max.items_per_append));
    for (const auto& item : c.items) {
      if (const auto r = check_points("type", item.type, max.journal_type_points); !r) return r;
      if (const auto r = check_points("message", item.message, max.journal_message_points); !r) return r;
      if (item.message.size() > max.journal_message_most)
        return fail_too_large(fmt::format("the message has {} bytes, at most {} are allowed", item.message.size(),
                                          max.journal_message_most));
    }
    return {};
  }
  result<void> operator()(const change_kv& c) const {
    if (const auto r = check_name("key", c.key); !r) return r;
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    if (c.ends && !c.value)
      return fail(errc::bad_argument,
                  "the ephemeral option applies only when a key is written: omit it when you remove a key");
    return c.value ? check_value(*c.value, max) : result<void>();
  }
  result<void> operator()(const step_kv& c) const {
    if (c.ops.empty() && c.additions() == 0 && !(c.delivery && c.delivery->completes))
      return fail(errc::bad_argument, "the transaction changes nothing: add at least one operation");
    if (const auto parts = c.parts(); parts > max.kv_step_parts)
      return fail_too_large(fmt::format("the transaction has {} conditions and operations, at most {} are allowed",
                                        parts, max.kv_step_parts));
    if (c.guard)
      if (const auto r = check_name("lock", c.guard->lock); !r) return r;
    for (const auto& condition : c.conditions)
      if (const auto r = check_name("key", condition.key); !r) return r;
    for (const auto& op : c.ops)
      if (const auto r = check_op(op, max); !r) return r;
    for (const auto& e : c.entries) {
      if (const auto r = check_queue(e.queue); !r) return r;
      if (const auto r = check_item(e.item, max); !r) return r;
    }
    // The messages are checked against their journals' limits when the transaction is applied.
    for (const auto& a : c.appends)
      if (const auto r = check_journal(a.journal); !r) return r;
    if (c.delivery) {
      if (const auto r = check_queue(c.delivery->queue); !r) return r;
      if (const auto size = c.delivery->result.size(); size > max.result_bytes)
        return fail_too_large(fmt::format("the result has {} bytes, at most {} are allowed", size, max.result_bytes));
    }
    if (const auto size = bytes_of(c); size > max.kv_step_bytes)
      return fail_too_large(
          fmt::format("the transaction has {} bytes, at most {} are allowed", size, max.kv_step_bytes));
    return {};
  }
  result<void> operator()(const end_kv&) const { return {}; }
  result<void> operator()(const token_add& c) const { return check_token(c.token, max); }
  result<void> operator()(const token_remove& c) const { return check_name("token", c.id); }
  result<void> operator()(const journal_trim& c) const { return check_journal(c.journal); }
  result<void> operator()(const journal_retention& c) const {
    if (c.keep < milliseconds(1'000) || c.keep > max.journal_keep_max)
      return fail(errc::bad_argument, fmt::format("the retention of a journal must be between 1000 and {} ms",
                                                  max.journal_keep_max.count()));
    return check_journal(c.journal);
  }
  result<void> operator()(const journal_message_limit& c) const {
    if (c.points < max.journal_message_points || c.points > max.journal_message_most)
      return fail(errc::bad_argument, fmt::format("a journal's message size limit must be {} to {} characters, not {}",
                                                  max.journal_message_points, max.journal_message_most, c.points));
    return check_journal(c.journal);
  }

  result<void> operator()(const queue_set& c) const {
    if (const auto r = check_queue(c.queue); !r) return r;
    return check_options(c.options, max);
  }
  result<void> operator()(const queue_drop& c) const { return check_queue(c.queue); }
  result<void> operator()(const queue_add& c) const {
    if (const auto r = check_queue(c.queue); !r) return r;
    if (c.items.empty()) return fail(errc::bad_argument, "there is nothing to add: give at least one entry");
    if (c.items.size() > max.items_per_add)
      return fail_too_large(
          fmt::format("{} entries at once, at most {} are allowed", c.items.size(), max.items_per_add));
    for (const auto& item : c.items) {
      if (c.resent_after && item.key.empty()) return resent_without_key();
      if (const auto r = check_item(item, max); !r) return r;
    }
    return {};
  }
  result<void> operator()(const queue_work& c) const {
    if (c.places > max.queue_places)
      return fail_too_large(fmt::format("a node's total concurrency for one queue may be at most {}, not {}",
                                        max.queue_places, c.places));
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_end& c) const {
    for (const auto& e : c.ends)
      if (const auto r = check_span("the backoff", e.pause.value_or(milliseconds(0)), max); !r) return r;
    return {};
  }
  result<void> operator()(const queue_load& c) const {
    if (c.lane.priority >= priorities || c.lane.place == entry_place::aside || c.lane.place == entry_place::taken ||
        c.cards.size() > max.line_cards)
      return fail(errc::bad_argument,
                  "internal error: a request to load queue entries has an invalid priority, state or size; report this "
                  "as a bug in coterie");
    std::set<std::uint64_t> ids;
    for (const auto& card : c.cards) {
      if (const auto r = check_filed(card); !r) return r;
      if (lane_of(card) != c.lane || !ids.insert(card.id).second)
        return fail(errc::bad_argument,
                    "internal error: a loaded queue entry is a duplicate, or has the wrong priority or state; report "
                    "this as a bug in coterie");
    }
    return {};
  }
  result<void> operator()(const queue_order& c) const {
    if (c.card && c.card->id != c.id)
      return fail(
          errc::bad_argument,
          "internal error: the request contains the metadata of another queue entry; report this as a bug in coterie");
    if (c.card)
      if (const auto r = check_filed(*c.card); !r) return r;
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_forget_keys&) const { return {}; }
  result<void> operator()(const queue_control& c) const {
    if (c.rate_period && *c.rate_period < milliseconds(1))
      return fail(errc::bad_argument, "the period of a rate limit must be at least 1 ms");
    for (const auto& [what, span] :
         {std::pair("the period of a rate limit", c.rate_period), std::pair("the handler timeout", c.handler_timeout),
          std::pair("the result TTL", c.result_ttl)})
      if (const auto r = check_span(what, span.value_or(milliseconds(0)), max); !r) return r;
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_tick&) const { return {}; }
  result<void> operator()(const queue_progress& c) const {
    if (c.reports.empty()) return fail(errc::bad_argument, "there is no progress to report: give at least one entry");
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_change& c) const {
    std::set<std::uint64_t> ids;
    for (const auto& target : c.targets) {
      if (!ids.insert(target.id).second || ids.size() > max.entries_per_change ||
          (target.card && target.card->id != target.id))
        return fail(
            errc::bad_argument,
            "internal error: a change has too many queue entries, or has one twice; report this as a bug in coterie");
      if (target.card)
        if (const auto r = check_filed(*target.card); !r) return r;
    }
    return check_queue(c.queue);
  }
  result<void> operator()(const queue_release_key& c) const {
    if (const auto r = check_name("key", c.key); !r) return r;
    return check_queue(c.queue);
  }
};

}  // namespace

result<void> check_name(std::string_view what, std::string_view name) {
  if (name.empty())
    return fail(errc::bad_name, fmt::format("the {} name is empty: give a name of 1 to 255 bytes", what));
  if (name.size() > 255)
    return fail(errc::bad_name,
                fmt::format("the {} name has {} bytes: give a name of 1 to 255 bytes", what, name.size()));
  for (std::size_t at = 0; at < name.size();) {
    const auto start = at;
    const auto point = next_point(name, at);
    if (!point || *point < 0x20 || (*point >= 0x7f && *point < 0xa0))
      return fail(errc::bad_name, fmt::format("the {} name is not printable UTF-8 at byte {}", what, start), start);
  }
  return {};
}

result<void> check_journal(std::string_view name, std::string_view what) { return check_identifier(name, what, false); }

result<void> check_queue(std::string_view name) { return check_identifier(name, "queue", true); }

result<void> check_backoff(const queue_options& o) {
  if (o.pause <= o.longest_pause || o.pause == queue_options().pause) return {};
  return fail(
      errc::bad_argument,
      fmt::format(
          "the backoff of {} ms is longer than the maximum backoff of {} ms: raise the maximum, or shorten the backoff",
          o.pause.count(), o.longest_pause.count()));
}

void fit_to_limits(entry_end& e, const limits& max) {
  if (e.pause) e.pause = std::clamp(*e.pause, milliseconds(0), max.queue_span_max);
  if (e.what != work_outcome::done)
    e.message = cut_text(e.message, max.error_bytes);
  else if (e.message.size() > max.result_bytes)
    e.message = e.message.substr(0, max.result_bytes + 1);  // still too large, so that it is discarded and not cut
}

std::string cut_text(const std::string& s, std::size_t size) {
  if (s.size() <= size) return s;
  while (size > 0 && (static_cast<unsigned char>(s[size]) & 0xc0) == 0x80) --size;
  return s.substr(0, size);
}

result<void> check(const command_body& body, const limits& max) { return std::visit(checker{max}, body); }

}  // namespace coterie::machine
