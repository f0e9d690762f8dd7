// Admits requests, passes each to its service, and serves those about the node and its cluster.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/overloaded.hpp"
#include "node/node.hpp"

namespace coterie::engine {

result<void> node::admit(const wire::request& r, const wire::operation& rule) const {
  const bool needs_formed = rule.needs >= wire::prerequisite::formed_cluster && !opt.gossip_only;
  if (opt.gossip_only && rule.needs != wire::prerequisite::none && !holds_alternative<wire::remove_node>(r))
    return fail(errc::unavailable,
                "this node runs with --gossip-only: it supports membership and messaging, but no service that "
                "needs the replicated log");
  if (ctx.end != end_wanted::none && !rule.while_stopping())
    return fail(errc::closed, "the node is stopping: use another node");
  if (ctx.is_data_deleted && rule.writes() && rule.needs != wire::prerequisite::none && !rule.releases())
    return fail(errc::unavailable, "files of this node's data directory were deleted: use another node");
  if (needs_formed && healer) return fail(errc::unavailable, message_of(healer->condition()));
  if (needs_formed && !replica)
    return fail(errc::unavailable, fmt::format("the cluster is not formed yet ({}): wait, or see coterie status",
                                               genesis ? genesis->situation() : ""));
  if (!r.client.session && rule.needs == wire::prerequisite::client_session)
    return fail(errc::bad_argument, "this request needs a client session");
  if (r.client.session && level() < base_level)
    return fail(errc::unavailable, "this node does not know the client session yet: use another node");
  return {};
}

void node::on_call(call& c) {
  constexpr std::chrono::milliseconds longest = 24h * 365;  // what can be added to a clock
  const duration timeout = c.timeout ? duration(std::min(*c.timeout, longest)) : opt.call_timeout;
  const auto rule = traits_of(c.what);
  if (const auto ok = admit(c.what, rule); !ok) return ctx.reply(c.id, ok.error());
  const admitted_call admitted{
      c.id, c.what.client, rule.level, timeout, ctx.now.steady + timeout, payload_size(c.what)};
  if (c.what.is_in<wire::cluster_requests>()) return on_cluster_call(admitted, c.what);
  if (holds_alternative<wire::get_services>(c.what)) return overview.get(c.id, replica);
  if (const auto* x = get_if<wire::get_cursors>(&c.what)) return overview.get_cursors(c.id, x->journal, *replica);
  if (c.what.is_in<wire::comparison_requests>()) return comparisons.on_call(admitted, c.what);
  bool is_served = false;
  each_service(*this, [&]<class Service>(Service& service) {
    if (!c.what.is_in<typename Service::requests>()) return;
    is_served = true;
    service.on_call(admitted, c.what);
  });
  COTERIE_ASSERT(is_served);  // Otherwise, the request's service is missing from service_list.
}

void node::on_cluster_call(const admitted_call& c, const wire::request& request) {
  const auto id = c.id;
  const auto timeout = c.timeout;
  const auto deadline = c.deadline;
  const auto answer_with = [&](auto&& what) {
    if (what)
      ctx.reply(id, std::move(*what));
    else
      ctx.reply(id, what.error());
  };
  const auto answer_done = [&](const result<void>& r) {
    if (r)
      ctx.reply(id, wire::done{});
    else
      ctx.reply(id, r.error());
  };
  visit_in(wire::cluster_requests(), request,
           overloaded{
               [&](const wire::get_status&) { ctx.reply(id, report.status()); },
               [&](const wire::get_brief_status&) { ctx.reply(id, report.brief_status()); },
               [&](const wire::get_members& x) { ctx.reply(id, report.members(x.places)); },
               [&](const wire::get_directories&) {
                 ctx.reply(id, wire::directories{opt.data_directory, opt.shared_home});
               },
               [&](const wire::get_plugins&) { ctx.reply(id, plugins.report()); },
               [&](const wire::get_replaceable&) { leader->stop_check.ask(id, deadline); },
               [&](const wire::wait_members& x) {
                 member_waits.begin(id, x.count, deadline);
                 for (const auto done : member_waits.take_done()) ctx.reply(done, report.members());
               },
               [&](const wire::watch_members&) { member_feed.follow(id); },
               [&](const wire::follow_events& x) { events.follow(id, x); },
               [&](const wire::follow_quorum&) { quorum.follow(id, timeout); },
               [&](const wire::explain_member& x) { answer_with(report.explain(x.node)); },
               [&](const wire::get_round_trip& x) { answer_with(report.round_trip(x)); },
               [&](const wire::init_without& x) { answer_done(genesis->init_without(x.seeds, ctx.now.steady)); },
               [&](const wire::discard_record& x) { discard(id, x.record); },
               [&](const wire::set_tags& x) { answer_done(set_tags(x)); },
               [&](const wire::remove_node& x) { remove(id, x.node, timeout); },
               [&](const wire::leave_cluster&) { ending.begin(id, end_wanted::leave, timeout); },
               [&](const wire::stop_node&) { ending.begin(id, end_wanted::stop, timeout); },
               [&](const wire::announce_stop& x) {
                 leader->monitor.on_announcement(x.is_stopping);
                 x.is_stopping ? ending.announce(id, timeout, x.keeps_serving) : ending.resume(id);
               },
               [&](const wire::transfer_leadership& x) { leader->transfers.begin(id, x.node, deadline); },
               [&](const wire::set_read_lease& x) { submit(c, machine::set_read_lease{x.lease}, respond_done()); },
               [&](const wire::set_lead_zone& x) {
                 if (const auto ok = leader->transfers.check_zone(x.zone); !ok) return ctx.reply(id, ok.error());
                 submit(c, machine::set_lead_zone{x.zone}, respond_done());
               },
               [&](const wire::hold_level& x) {
                 // After a restart, the node claims its stored state's level, and would be refused with a lower one.
                 if (replica) replica->save_state();
                 levels.hold(id, x.hold);
               },
               [&](const wire::resume_cluster& x) {
                 if (replacement.resume(id, x.id)) other_clusters.put_up_with_them();
               },
               [&](const wire::activate_node&) {
                 if (const auto stop = replacement.condition())
                   return ctx.refuse(id, errc::unavailable, message_of(*stop));
                 other_clusters.put_up_with_them();
                 activity.activate(id, deadline);
               },
               [&](const wire::passivate_node& x) { activity.passivate(id, x); },
               [&](const wire::change_keys& x) { key_changes.begin(id, x, deadline); },
           });
}

void node::on_cancel(const cancel_call& c) {
  if (c.unanswered && locks.calls.release_unseen(c.id)) return;
  bool found = false;
  each_part(*this, [&]<class Part>(Part& part) {
    if (found) return;
    if constexpr (requires { found = part.cancel(c.id); })
      found = part.cancel(c.id);
    else if constexpr (requires { part.cancel(c.id); })
      part.cancel(c.id);
    else
      static_assert(
          !requires { &Part::cancel; }, "cancel() takes a call_id");
  });
  if (found) return;
  jobs.calls.end_runner(c);
  for (const auto& place : journals.calls.give_way(c.id)) journals.calls.next(place, *replica);
  std::erase_if(discards, [&](const auto& d) { return d.second == c.id; });
}

// Answered when the record is gone for good.
void node::discard(call_id id, cluster_id record) {
  const auto written = genesis->discard(record, ctx.now.steady);
  if (!written) return ctx.reply(id, written.error());
  discards[*written] = id;
}

result<void> node::set_tags(const wire::set_tags& change) {
  auto tags = members.self().tags;
  for (const auto& k : change.remove) tags.erase(k);
  for (const auto& [k, v] : change.set) tags[k] = v;
  return members.set_tags(std::move(tags), ctx.now);
}

// A member that can't leave by itself. One that is alive can, and would be a stranger with a session.
void node::remove(call_id id, const std::string& name, duration timeout) {
  const auto who = names.find(name);
  if (!who) return ctx.reply(id, who.error());
  const auto* entered = replica ? replica->machine().member(*who) : nullptr;
  const auto* seen = members.find(*who);
  constexpr std::size_t shown_digits = 4;
  if (name.size() < shown_digits && name != (seen != nullptr ? seen->info.name : entered->name))
    return ctx.refuse(
        id, errc::not_found,
        fmt::format("no member is called {}: give its name, or at least {} digits of its id", name, shown_digits));
  if (*who == ctx.self) return ctx.refuse(id, errc::bad_argument, "a node cannot remove itself: use coterie leave");
  if (seen != nullptr && (swim::is_living(seen->state) || (!entered && seen->state == swim::member_state::stopping)))
    return ctx.refuse(id, errc::bad_argument,
                      fmt::format("{} is {}: {}stop it first, because a running member cannot be removed", name,
                                  to_string(seen->state), entered != nullptr ? "run coterie leave on it, or " : ""));
  if (entered != nullptr) return submissions.submit(id, machine::remove_member{*who, false}, respond_done(), timeout);
  members.expire(*who);
  ctx.reply(id, wire::done{});
}

}  // namespace coterie::engine
