// Implements the listing and watching of client sessions for the public API.
#include "coterie/instances.hpp"

#include <mutex>
#include <optional>

#include "api/core/callback_owner.hpp"
#include "api/core/under_way.hpp"
#include "services/clients/protocol.hpp"

namespace coterie {

namespace {

using instance_list = std::vector<instance_info>;

instance_info instance_from(wire::client_info c) {
  const auto activity = c.active ? instance_state::active : instance_state::passive;
  return {.session = c.session.value,
          .application = std::move(c.instance.application),
          .name = std::move(c.instance.name),
          .address = std::move(c.endpoint),
          .tags = std::move(c.tags),
          .state = c.revoked ? instance_state::revoked : activity,
          .node = std::move(c.node),
          .ttl = c.ttl,
          .opened = c.opened,
          .locks = std::move(c.locks),
          .queues = std::move(c.queues),
          .runners = std::move(c.runners),
          .entries = c.entries,
          .runs = c.runs};
}

detail::errand<instance_list> read_instances(std::string_view application) {
  wire::list_clients request{std::string(application)};
  auto add_page = [request,
                   all = instance_list()](result<wire::client_list> page) mutable -> detail::next_step<instance_list> {
    if (!page) return result<instance_list>(tl::unexpected(std::move(page.error())));
    for (auto& client : page->clients) all.push_back(instance_from(std::move(client)));
    if (!page->has_more) return result<instance_list>(std::move(all));
    request.after = session_epoch(all.back().session);
    return wire::request(request);
  };
  return detail::reading<instance_list>(std::move(request), std::move(add_page));
}

/// Reads the list whenever it may have changed, one read at a time. The node's stream of notifications owns the watch.
/// Reads and retries refer to it weakly, so they stop when the subscription ends.
class instance_watch : public std::enable_shared_from_this<instance_watch> {
 public:
  using handler = std::function<void(const instance_list&)>;
  instance_watch(std::shared_ptr<detail::node_core> n, std::string_view application, std::shared_ptr<runtime::strand> s,
                 handler f)
      : node_(std::move(n)), application_(application), strand_(std::move(s)), handler_(std::move(f)) {}

  void refresh_after(ms delay) {
    node_->calls.post_after(delay, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->refresh();
    });
  }

  /// Must be called on the event loop.
  void refresh() {
    is_outdated_ = is_reading_;
    if (std::exchange(is_reading_, true)) return;
    detail::begin_errand<instance_list>(node_, read_instances(application_), {},
                                        [weak = weak_from_this()](call_result<instance_list> r) {
                                          if (r.code() == errc::closed) return;
                                          if (const auto self = weak.lock()) self->on_read(std::move(r));
                                        });
  }

 private:
  void on_read(call_result<instance_list> r) {
    constexpr ms retry_delay(250);
    is_reading_ = false;
    if (!r) return refresh_after(retry_delay);
    exchange_pending(std::move(r.value()));
    strand_->post_once([self = shared_from_this()] {
      if (const auto list = self->exchange_pending(std::nullopt)) self->handler_(*list);
    });
    if (is_outdated_) refresh();
  }

  std::optional<instance_list> exchange_pending(std::optional<instance_list> list) {
    const std::scoped_lock lock(mutex_);
    return std::exchange(pending_, std::move(list));
  }

  const std::shared_ptr<detail::node_core> node_;
  const std::string application_;
  const std::shared_ptr<runtime::strand> strand_;
  const handler handler_;
  bool is_reading_ = false, is_outdated_ = false;
  std::mutex mutex_;
  std::optional<instance_list> pending_;  // Only the newest list waits for a slow callback.
};

}  // namespace

instance_registry::instance_registry(std::shared_ptr<detail::node_core> core) noexcept : core_(std::move(core)) {}

instance_list instance_registry::list(std::string_view application) const {
  return runtime::or_throw(core_->calls.wait_for(read_instances(application)));
}
instance_list instance_registry::list(std::string_view application, std::error_code& ec) const {
  return runtime::or_code(core_->calls.wait_for(read_instances(application)), ec);
}
async_call<instance_list> instance_registry::async_list(std::string_view application) const {
  return not_waiting(core_, read_instances(application));
}

subscription instance_registry::watch(std::string_view application, std::function<void(const instance_list&)> f,
                                      executor e) const {
  detail::callback_owner owner(f, e);
  const auto strand = core_->host->make_strand(std::move(e), "instance watch '" + std::string(application) + "'");
  const auto watcher = std::make_shared<instance_watch>(core_, application, strand, std::move(f));
  const auto on_change = [watcher](const wire::response& r, bool) {
    if (holds_alternative<wire::done>(r)) watcher->refresh();
  };
  const auto id = runtime::or_throw(core_->calls.open(wire::watch_clients{std::string(application)}, on_change)).id;
  watcher->refresh_after(ms(0));
  return owner.subscribe(
      std::make_shared<runtime::strand_subscription>(strand, [core = core_, id] { core->calls.cancel(id); }));
}

}  // namespace coterie
