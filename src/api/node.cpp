// The node of the public API: it makes the services, and passes all else on to api/core.
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <tuple>
#include <utility>

#include "api/core/options.hpp"
#include "api/core/under_way.hpp"
#include "api/health.hpp"
#include "api/membership.hpp"
#include "api/queue_types.hpp"
#include "api/snapshots.hpp"
#include "machine/check.hpp"
#include "services/journals/protocol.hpp"

namespace coterie {

using runtime::or_code;
using runtime::or_throw;

const char* to_string(node_state s) noexcept {
  switch (s) {
    case node_state::starting:
      return "starting";
    case node_state::forming:
      return "forming";
    case node_state::joining:
      return "joining";
    case node_state::active:
      return "active";
    case node_state::stopping:
      return "stopping";
    case node_state::leaving:
      return "leaving";
    case node_state::stopped:
      return "stopped";
    case node_state::left:
      return "left";
    case node_state::failed:
      return "failed";
    case node_state::passive:
      return "passive";
    case node_state::activating:
      return "activating";
    case node_state::passivating:
      return "passivating";
  }
  return "?";
}

// ---- node ----------------------------------------------------------------------------------------------------------

struct node::impl {
  explicit impl(std::shared_ptr<detail::node_core> c)
      : core(std::move(c)),
        lock_core(detail::make_lock_core(core)),
        locks(detail::made<lock_service>(lock_core)),
        jobs(detail::made<job_service>(detail::make_job_core(core))),
        caches(detail::made<cache_manager>(detail::make_cache_core(core))),
        messages(detail::made<messenger>(core)),
        kv(detail::made<kv_store>(core)) {}
  ~impl() {
    if (core->has_finished()) return;  // A callback that outlasted the stop may be the last owner.
    if (!core->host->is_callback_thread() && !core->calls.on_loop_thread() && core->stop(ms(5'000))) return;
    std::fputs(
        "coterie: a node was destroyed in one of its own callbacks, e.g. because a completion handler held the last "
        "shared_ptr to the node's owner: capture a weak_ptr, or destroy the node on another thread\n",
        stderr);
    std::abort();
  }

  const std::shared_ptr<detail::node_core> core;
  const std::shared_ptr<detail::lock_core> lock_core;
  lock_service locks;
  job_service jobs;
  cache_manager caches;
  messenger messages;
  kv_store kv;
};

namespace {

detail::errand<std::vector<member>> all_members() {
  return detail::asking<std::vector<member>>(wire::get_members{}, [](wire::member_list list) {
    std::vector<member> r;
    r.reserve(list.members.size());
    for (auto& m : list.members) r.push_back(detail::member_from(std::move(m)));
    return r;
  });
}

detail::errand<void> change_tags(const std::map<std::string, std::string>& set,
                                 const std::vector<std::string>& remove) {
  return detail::ordering(wire::set_tags{{set.begin(), set.end()}, remove});
}

/// An errand that looks again and again; `make` gives it when the call begins.
template <class T, class Make>
async_call<T> looking(const std::shared_ptr<detail::node_core>& n, detail::effect stays, Make make) {
  return detail::beginning_with<T>(*n, stays, [n, make](std::optional<ms>, detail::finish<T> f) {
    return detail::begin_errand<T>(n, make(n->life), {.pause = detail::life::between_looks}, std::move(f));
  });
}

result<void> set_retention(detail::node_core& c, std::string_view name, std::optional<ms> retention) {
  if (auto ok = machine::check_journal(name); !ok || !retention) return ok;
  return c.calls.wait_for(detail::ordering(wire::keep_journal{std::string(name), *retention}));
}

result<void> declare_queue(detail::node_core& c, std::string_view name, const std::optional<queue_options>& options) {
  if (auto ok = machine::check_queue(name); !ok || !options) return ok;
  return c.calls.wait_for(detail::ordering(wire::set_queue{std::string(name), detail::to_machine(*options)}));
}

}  // namespace

node::node(std::unique_ptr<impl> i) noexcept : impl_(std::move(i)) {}
node::node(std::shared_ptr<detail::node_core> c) : node(c ? std::make_unique<impl>(std::move(c)) : nullptr) {}
node::node(node&&) noexcept = default;
node& node::operator=(node&& other) noexcept {
  const node old(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
node::~node() {
  if (impl_ && impl_->core->abandoned()) std::ignore = impl_.release();
}

node node::start(const node_settings& s) {
  return node(or_throw(detail::node_core::start(detail::settings_state::of(s))));
}
node node::start(const node_settings& s, std::error_code& ec) {
  return node(or_code(detail::node_core::start(detail::settings_state::of(s)), ec));
}
void node::check(const node_settings& s) { or_throw(detail::check_options(detail::settings_state::of(s))); }
void node::check(const node_settings& s, std::error_code& ec) {
  or_code(detail::check_options(detail::settings_state::of(s)), ec);
}

void node::stop(ms timeout) { or_throw(impl_->core->stop(timeout)); }
void node::stop(ms timeout, std::error_code& ec) { or_code(impl_->core->stop(timeout), ec); }
void node::leave(ms timeout) { or_throw(impl_->core->leave(timeout)); }
void node::leave(ms timeout, std::error_code& ec) { or_code(impl_->core->leave(timeout), ec); }
snapshot_info node::save_snapshot(const std::filesystem::path& file, snapshot_consistency consistency) const {
  return or_throw(detail::save_snapshot(*impl_->core, file, consistency));
}
snapshot_info node::save_snapshot(const std::filesystem::path& file, snapshot_consistency consistency,
                                  std::error_code& ec) const {
  return or_code(detail::save_snapshot(*impl_->core, file, consistency), ec);
}

void node::activate(ms timeout) { or_throw(impl_->core->life.activate(timeout)); }
void node::activate(ms timeout, std::error_code& ec) { or_code(impl_->core->life.activate(timeout), ec); }
void node::passivate(ms drain) { passivate(drain, passive_until::restart); }
void node::passivate(ms drain, std::error_code& ec) { passivate(drain, ec, passive_until::restart); }
void node::passivate(ms drain, passive_until end) { or_throw(impl_->core->life.passivate(drain, end)); }
void node::passivate(ms drain, std::error_code& ec, passive_until end) {
  or_code(impl_->core->life.passivate(drain, end), ec);
}
bool node::accepting_requests() const noexcept { return impl_->core->life.gate(); }
executor node::bound_executor() const { return detail::life::bound_executor(impl_->core->shared_life()); }

lock_service& node::locks() noexcept { return impl_->locks; }
job_service& node::jobs() noexcept { return impl_->jobs; }
cache_manager& node::caches() noexcept { return impl_->caches; }
messenger& node::messages() noexcept { return impl_->messages; }
kv_store& node::kv() noexcept { return impl_->kv; }
instance_registry node::instances() const noexcept { return detail::made<instance_registry>(impl_->core); }

election node::election(std::string_view name) {
  or_throw(machine::check_name("election", name));
  return detail::made<coterie::election>(impl_->lock_core, std::string(name));
}

journal node::open_journal(std::string_view name, std::optional<ms> retention) {
  or_throw(set_retention(*impl_->core, name, retention));
  return detail::made<journal>(impl_->core, std::string(name));
}
journal node::open_journal(std::string_view name, std::optional<ms> retention, std::error_code& ec) {
  or_code(set_retention(*impl_->core, name, retention), ec);
  return detail::made<journal>(impl_->core, std::string(name));
}

queue node::open_queue(std::string_view name, std::optional<queue_options> options) {
  or_throw(declare_queue(*impl_->core, name, options));
  return detail::made<queue>(impl_->core, std::string(name));
}
queue node::open_queue(std::string_view name, std::optional<queue_options> options, std::error_code& ec) {
  or_code(declare_queue(*impl_->core, name, options), ec);
  return detail::made<queue>(impl_->core, std::string(name));
}

node_state node::state() const noexcept { return impl_->core->life.state(); }
std::string node::end_reason() const { return impl_->core->life.end_reason(); }
subscription node::on_state(std::function<void(node_state)> f, executor e) {
  return detail::life::on_state(impl_->core->shared_life(), std::move(f), std::move(e));
}
bool node::wait_for_completions(ms timeout) const {
  return impl_->core->host->completions.wait_for_others(std::chrono::steady_clock::now() + detail::bounded(timeout));
}
bool node::ready() const {
  const auto s = impl_->core->calls.ask(wire::get_status{});
  if (!s && s.error().code == errc::in_callback) runtime::raise(s.error());
  return s && s->ready;
}
bool node::wait_ready(ms timeout) const { return impl_->core->life.wait_ready(timeout); }

std::vector<member> node::members() const { return or_throw(impl_->core->calls.wait_for(all_members())); }
std::vector<member> node::members(std::error_code& ec) const {
  return or_code(impl_->core->calls.wait_for(all_members()), ec);
}
health_status node::health() const { return or_throw(impl_->core->calls.wait_for(detail::read_health())); }
health_status node::health(std::error_code& ec) const {
  return or_code(impl_->core->calls.wait_for(detail::read_health()), ec);
}
subscription node::watch_members(std::function<void(const member_event&)> f, executor e) const {
  return detail::watch_members(impl_->core, std::move(f), std::move(e));
}
void node::set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove) {
  or_throw(impl_->core->calls.wait_for(change_tags(set, remove)));
}
void node::set_tags(const std::map<std::string, std::string>& set, const std::vector<std::string>& remove,
                    std::error_code& ec) {
  or_code(impl_->core->calls.wait_for(change_tags(set, remove)), ec);
}
std::string node::owner_of(std::string_view key) const { return impl_->core->owners.owner_of(key); }
const std::string& node::name() const noexcept { return impl_->core->name; }
std::string node::address() const { return impl_->core->bound; }
std::filesystem::path node::data_directory() const { return impl_->core->data_directory(); }
std::filesystem::path node::data_directory(local_folder f) const { return or_throw(impl_->core->folder(f)); }
std::filesystem::path node::data_directory(local_folder f, std::error_code& ec) const {
  return or_code(impl_->core->folder(f), ec);
}
std::filesystem::path node::shared_home() const { return impl_->core->shared_home; }
std::filesystem::path node::shared_home(shared_folder f) const { return or_throw(impl_->core->folder(f)); }
std::filesystem::path node::shared_home(shared_folder f, std::error_code& ec) const {
  return or_code(impl_->core->folder(f), ec);
}
std::string node::http_address() const { return impl_->core->http_address; }

// ---- without a thread that waits ------------------------------------------------------------------------------------

async_call<bool> node::async_wait_ready(ms timeout) const {
  return looking<bool>(impl_->core, detail::effect::none,
                       [timeout](detail::life& l) { return l.until_ready(timeout); });
}
async_call<void> node::async_activate(ms timeout) {
  return not_waiting(impl_->core, detail::ordering(wire::activate_node{}).with_patience(timeout));
}
async_call<void> node::async_passivate(ms drain, passive_until end) {
  return looking<void>(impl_->core, detail::effect::some,
                       [drain, end](detail::life& l) { return l.until_passive(drain, end); });
}
async_call<snapshot_info> node::async_save_snapshot(const std::filesystem::path& file,
                                                    snapshot_consistency consistency) const {
  return detail::async_save_snapshot(impl_->core, file, consistency);
}
async_call<std::vector<member>> node::async_members() const { return not_waiting(impl_->core, all_members()); }
async_call<health_status> node::async_health() const { return not_waiting(impl_->core, detail::read_health()); }
async_call<void> node::async_set_tags(const std::map<std::string, std::string>& set,
                                      const std::vector<std::string>& remove) {
  return not_waiting(impl_->core, change_tags(set, remove));
}

}  // namespace coterie
