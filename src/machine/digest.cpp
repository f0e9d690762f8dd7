// The fields of each record in a fixed order; a new field of a record must be added here.
#include "machine/digest.hpp"

#include <bit>

#include "base/hash.hpp"

namespace coterie::machine {

void digest_builder::number(std::uint64_t v) {
  if (buffer_.size() >= 4'096) fold();
  for (int i = 0; i < 8; ++i) buffer_.push_back(static_cast<std::byte>(v >> (8 * i)));
}

void digest_builder::fold() {
  hash_ = hash64(buffer_, hash_);
  buffer_.clear();
}

std::uint64_t digest_builder::value() {
  fold();
  return hash_;
}

void digest_builder::field(double v) { number(std::bit_cast<std::uint64_t>(v)); }

void digest_builder::field(std::string_view s) {
  number(s.size());
  const auto view = as_bytes(s);
  buffer_.insert(buffer_.end(), view.begin(), view.end());
}

void digest_builder::field(const answer& a) {
  fields(a.code, a.value, a.value2, std::string_view(a.text));
  for (const auto id : a.ids) number(id);
}

void digest_builder::field(const job_param& p) {
  number(p.index());
  if (const auto* s = std::get_if<std::string>(&p)) return field(std::string_view(*s));
  if (const auto* d = std::get_if<double>(&p)) return field(*d);
  if (const auto* b = std::get_if<bool>(&p)) return field(*b);
  field(std::get<std::int64_t>(p));
}

void digest_builder::field(const job_config& c) {
  field(std::string_view(c.runner));
  number(c.when.index());
  if (const auto* s = std::get_if<calendar::cron_schedule>(&c.when))
    fields(std::string_view(s->expression), std::string_view(s->zone), s->dst.gap, s->dst.overlap);
  if (const auto* s = std::get_if<calendar::interval_schedule>(&c.when)) fields(s->every, s->first);
  if (const auto* s = std::get_if<calendar::once_schedule>(&c.when)) field(s->at);
  const auto& within = calendar::bounds_of(c.when);
  fields(within.begin, within.end);
  for (const auto& d : within.except) number(calendar::number_of(d));
  number(c.params.size());
  for (const auto& [name, value] : c.params) {
    field(std::string_view(name));
    number(value.index());
    if (const auto* one = std::get_if<job_param>(&value)) {
      field(*one);
      continue;
    }
    const auto& list = std::get<std::vector<job_param>>(value);
    number(list.size());
    for (const auto& p : list) field(p);
  }
  fields(c.on_misfire, c.catch_up, c.on_overlap, c.rerun_if_lost, c.jitter, c.retries, c.retry_pause, c.keep,
         std::string_view(c.after), std::string_view(c.on_failure));
  for (const auto& [key, value] : c.tags) fields(std::string_view(key), std::string_view(value));
}

void digest_builder::add(const global_record& r) {
  fields('g', r.view, r.last_journal_id, r.last_stamp, r.read_lease, r.level, r.leapt, std::string_view(r.correct_from),
         r.revision);
  for (const auto& ids : r.other_ids) fields(ids.first, ids.last);
  if (r.grants_ahead != 0) field(r.grants_ahead);  // earlier versions know none
  if (r.last_entry_id != 0) fields('e', r.last_entry_id);
  if (!r.lead_zone.empty()) fields('z', std::string_view(r.lead_zone));
  if (r.level >= level_with::safe_resends)
    fields(r.keys_tracked_since, r.removed.last_journal_id, r.removed.forgotten_key);
}

void digest_builder::add(const member_record& r, bool with_level) {
  fields('m', r.id, std::string_view(r.name), std::string_view(r.at.host), r.at.port, r.view_joined, r.removed, r.left,
         r.stopped, r.failed, with_level ? r.level : first_level);
  if (is_set(r.key)) field(as_text(r.key));
  if (r.away != wall_time() || r.forgotten) fields('a', r.away, r.forgotten);
}

void digest_builder::add(const session_record& r) {
  fields('s', r.epoch, r.node, r.boot, r.nonce, r.ttl, r.active, r.stopping, r.acked, r.runners.size(), r.used.size());
  for (const auto& runner : r.runners) field(std::string_view(runner));
  for (const auto& [seq, result] : r.used) fields(seq, result);
  fields(r.places, r.apart.size());
  for (const auto& runner : r.apart) field(std::string_view(runner));
  for (const auto& [key, value] : r.tags) fields(std::string_view(key), std::string_view(value));
}

void digest_builder::add(const client_record& r) {
  fields('c', r.epoch, r.credential.key, r.credential.token, std::string_view(r.instance.application),
         std::string_view(r.instance.name), std::string_view(r.endpoint), r.opened, r.named, r.passive, r.paused,
         r.revoked);
  for (const auto& k : r.keys) fields(k.seq, std::string_view(k.queue), std::string_view(k.key));
}

void digest_builder::add(const instance_record& r) {
  fields('i', std::string_view(r.id.application), std::string_view(r.id.name), r.passive);
  for (const auto& c : r.cursors)
    fields(std::string_view(c.journal), std::string_view(c.consumer), c.position, c.holder, c.used);
}

void digest_builder::add(const lock_record& r) {
  fields('l', std::string_view(r.name), r.holder.has_value(), r.waiters.size());
  if (const auto& h = r.holder) fields(h->session, h->request, h->grant, std::string_view(h->label), h->acquired);
  for (const auto& w : r.waiters) fields(w.session, w.request, std::string_view(w.label), w.shared, w.delay);
  if (r.holder) fields(r.holder->delay, r.holder->until, r.holder->guarded);
  fields(r.permits, r.sharers.size());
  for (const auto& h : r.sharers)
    fields(h.session, h.request, h.grant, h.place, std::string_view(h.label), h.acquired, h.delay, h.until, h.guarded);
}

void digest_builder::add(const job_run_record& r) {
  fields(std::string_view(r.job), r.number, r.version, r.scheduled, r.attempt, r.coalesced, r.fence, r.session, r.node,
         r.claimed);
  fields(r.started, r.took, r.what, std::string_view(r.message), r.by_hand, r.cancelled, r.retry, r.not_before, r.apart,
         r.follows);
}

void digest_builder::add(const job_record& r) {
  fields('j', std::string_view(r.id), r.config, r.version, r.owner, r.next, r.last, r.last_outcome, r.history_first,
         r.history_count, r.created, r.running.size(), r.owed.size());
  for (const auto& run : r.running) add(run);
  for (const auto& run : r.owed) add(run);
  for (const auto& range : r.claimed) fields('t', range.first, range.last);
  fields(milliseconds(r.offset), r.rules, r.paused, r.by_hand, r.recorded, r.succeeded);
}

void digest_builder::add(const journal_record& r) {
  fields('q', std::string_view(r.name), r.first, r.last, r.count, r.trimmed, r.total, r.keep, r.last_created,
         r.message_points);
  if (r.forgotten_key || r.origin != 0) fields(r.forgotten_key, r.origin);
}

void digest_builder::add(const journal_bucket& r) {
  fields('b', std::string_view(r.journal), r.first, r.last, r.count, r.newest);
}

void digest_builder::add(std::string_view key, const kv_value& v) {
  fields('v', key, std::string_view(v.value), v.revision, v.owner, v.ends, v.apart);
}

void digest_builder::add(const journal_key& r) {
  fields('k', std::string_view(r.journal), std::string_view(r.key), r.first, r.last);
  if (r.stored) field(r.stored);
}

void digest_builder::field(const lane_record& r) {
  fields(r.count, r.from, r.shrunk, r.removed, r.loaded, r.blocked, r.blocked_due);
}

void digest_builder::add(const queue_record& r) {
  const auto& o = r.options;
  fields('u', std::string_view(r.name), o.attempts, o.pause, o.longest_pause, o.key_window, o.warn_age, o.most_entries,
         o.most_bytes, o.warn_length);
  fields(r.clock, r.entries, r.bytes, r.later, r.aside, r.later_grown, r.later_lowest, r.workers.size());
  for (const auto& line : r.lines) field(line);
  for (const auto& [session, w] : r.workers)
    fields(session, w.places, w.served, w.served_at, w.succeeded_at, std::string_view(w.name));
  fields(r.totals.added, r.totals.done, r.totals.failed, r.totals.expired, r.takings, r.period, r.done_now,
         r.done_before, r.key_shift, r.last_expiry);
  const auto& c = r.controls;
  fields(c.paused, c.max_concurrency, c.rate_limit, c.rate_period, c.handler_timeout, c.result_ttl);
  fields(r.totals.cancelled, r.totals.timed_out, r.finished, r.finished_bytes, r.last_finished);
  for (const auto& bucket : r.recent) fields(bucket.last, bucket.count);
  for (const auto& [fence, d] : r.detached) fields(fence, d.session, d.id, d.timed_out, d.since);
  if (r.scheduled_grown != 0) fields(r.scheduled, r.scheduled_grown, r.scheduled_lowest);
  if (r.forgotten_removal != 0 || r.forgotten_key) fields(r.forgotten_removal, r.forgotten_key);
}

void digest_builder::add(const queue_removal& r) {
  fields('r', r.clock, r.time);
  for (const auto id : r.ids) number(id);
}

void digest_builder::add(const queue_group& r) { fields('p', std::string_view(r.name), r.head, r.behind); }

void digest_builder::add(const queue_key& r) {
  fields('d', std::string_view(r.queue), std::string_view(r.key), r.id, r.until);
  if (r.stored) field(r.stored);
}

void digest_builder::add(const token_record& r) {
  fields('o', std::string_view(r.id), std::string_view(r.hash), r.may, r.ends, r.names.size());
  for (const auto& name : r.names) field(std::string_view(name));
}

void digest_builder::add(const entry_card& c) {
  fields('t', c.id, c.place, c.order, c.priority, std::string_view(c.group), c.size, c.attempt, c.losses, c.due, c.ends,
         std::string_view(c.error), c.session, c.fence);
  const auto& d = c.details;
  fields(d.handler_timeout, d.started, d.fate, d.decided, std::string_view(d.worker), std::string_view(d.progress));
  for (const auto session : d.failed_by) field(session);
  if (d.keeps_timeout) field('k');
  for (const auto stamp : {c.due_stamp, d.started_stamp, d.decided_stamp})
    if (stamp != wall_time()) field(stamp);
}

}  // namespace coterie::machine
