#include "api/snapshots.hpp"

#include <atomic>
#include <exception>
#include <optional>
#include <stop_token>
#include <string>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "api/core/under_way.hpp"
#include "api/snapshot_stream.hpp"
#include "api/staged_file.hpp"

namespace coterie::detail {

namespace {

struct snapshot_order {
  std::string file;
  snapshot_consistency consistency;
  std::optional<ms> timeout{};  ///< It applies to each page.
};

result<snapshot_info> write_snapshot(node_core& n, const snapshot_order& order, const std::atomic<bool>& is_cancelled) {
  if (const auto ok = n.calls.may_wait(); !ok) return tl::unexpected(ok.error());
  const auto cancelled = fail(errc::closed, "the snapshot was cancelled");
  if (is_cancelled) return cancelled;
  staged_file file(order.file);
  if (const auto ok = file.create(); !ok) return tl::unexpected(ok.error());
  auto summary = stream_snapshot(
      order.consistency == snapshot_consistency::stale,
      [&](const wire::read_snapshot& r) {
        return answer_as<wire::snapshot_page>(n.calls.ask_any(r, {}, order.timeout));
      },
      [&](byte_view frame) -> result<void> {
        if (is_cancelled) return cancelled;
        return file.write(frame);
      });
  if (!summary) return tl::unexpected(summary.error());
  if (const auto ok = file.sync(); !ok) return tl::unexpected(ok.error());
  if (is_cancelled) return cancelled;
  if (const auto ok = file.publish(); !ok) return tl::unexpected(ok.error());
  return maker::wrap<snapshot_info>(std::move(*summary));
}

/// Completes exactly once. Thread-safe.
class snapshot_call final : public call_state {
 public:
  snapshot_call(std::shared_ptr<node_core> n, snapshot_order order, finish<snapshot_info> f)
      : node_(std::move(n)), order_(std::move(order)), finish_(std::move(f)) {}
  /// A node that stops drops the calls that have not begun.
  ~snapshot_call() override {
    complete([] { return result_for_host<snapshot_info>(tl::unexpected(node_closed(true))); });
  }
  snapshot_call(const snapshot_call&) = delete;
  snapshot_call& operator=(const snapshot_call&) = delete;

  void run() noexcept {
    try {
      // The file system may block this thread until after the node has closed.
      const std::stop_callback on_close(node_->abandons_snapshots(),
                                        [this] { end(tl::unexpected(node_closed(true))); });
      end(write_snapshot(*node_, order_, is_over_));
    } catch (const std::exception& e) {
      end(fail(errc::unavailable, fmt::format("the snapshot cannot be saved ({}): try again", e.what())));
    }
  }
  void end(result<snapshot_info> r) noexcept {
    complete([&] { return result_for_host(std::move(r)); });
  }
  void cancel() noexcept override {
    if (node_->calls.here()) complete([] { return failed_call<snapshot_info>(cancellation()); });
  }

 private:
  void complete(const auto& outcome) noexcept {
    if (!is_over_.exchange(true))
      runtime::guarded(node_->host->completion_log(), "an executor", [&] { finish_(outcome()); });
  }

  const std::shared_ptr<node_core> node_;
  const snapshot_order order_;
  const finish<snapshot_info> finish_;
  std::atomic<bool> is_over_ = false;
};

const snapshot_summary& summary_in(const snapshot_info& info) { return maker::contents_of<snapshot_summary>(info); }

}  // namespace

result<snapshot_info> save_snapshot(node_core& n, const std::filesystem::path& file, snapshot_consistency consistency) {
  return write_snapshot(n, {file.string(), consistency}, std::atomic<bool>(false));
}

async_call<snapshot_info> async_save_snapshot(const std::shared_ptr<node_core>& n, const std::filesystem::path& file,
                                              snapshot_consistency consistency) {
  const auto begin = [n, name = file.string(), consistency](std::optional<ms> limit, finish<snapshot_info> f) {
    const auto call = std::make_shared<snapshot_call>(n, snapshot_order{name, consistency, limit}, std::move(f));
    try {
      if (n->calls.here() && n->snapshots().try_post([call] { call->run(); })) return made<pending_call>(call);
    } catch (const std::system_error& e) {
      call->end(fail(errc::limit,
                     fmt::format("a thread for the snapshot cannot be started ({}): try again later", e.what())));
      return pending_call();
    }
    if (!n->calls.here() || n->life.over())
      call->end(tl::unexpected(node_closed(n->calls.here())));
    else
      call->end(fail(errc::limit, "too many snapshots are being saved on this node: try again later"));
    return pending_call();
  };
  return beginning_with<snapshot_info>(*n, effect::some, begin);
}

}  // namespace coterie::detail

namespace coterie {

std::string snapshot_info::cluster() const { return detail::summary_in(*this).cluster; }
std::string snapshot_info::cluster_id() const { return detail::summary_in(*this).cluster_id; }
std::uint64_t snapshot_info::index() const { return detail::summary_in(*this).index; }
std::uint64_t snapshot_info::size() const { return detail::summary_in(*this).size; }

}  // namespace coterie
