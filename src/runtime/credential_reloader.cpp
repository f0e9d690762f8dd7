#include "runtime/credential_reloader.hpp"

#include <asio/post.hpp>

#include "runtime/clocks.hpp"

namespace coterie::runtime {

result<void> credential_reloader::load() {
  marks_ = marks_of(credential_files(opt_));  // They come first, so that a change during the reads is noticed later.
  auto keys = load_keys(opt_);
  if (!keys) return tl::unexpected(keys.error());
  auto certificates = load_certificates(opt_);
  if (!certificates) return tl::unexpected(certificates.error());
  current_ = {std::move(*keys), std::move(*certificates)};
  return {};
}

void credential_reloader::start() {
  if (!current_.keys) return;
  const auto changed = [this](loaded_keys keys, result<secure::certified> certificates) {
    asio::post(io_, [this, keys = std::move(keys), certificates = std::move(certificates)]() mutable {
      take_certificates(std::move(certificates));
      take_keys(std::move(keys));
    });
  };
  const auto ordered = [this](engine::key_file_changed what, std::shared_ptr<const secure::keyring> keys) {
    asio::post(io_, [this, what = std::move(what), keys = std::move(keys)]() mutable {
      if (keys) take_keys(std::move(keys));
      to_.key_file_changed(std::move(what));
    });
  };
  thread_.emplace(opt_, std::move(marks_), credential_thread::sinks{changed, ordered});
}

void credential_reloader::change_key_file(engine::change_key_file change) {
  if (thread_ && !opt_.key_data) return thread_->order(std::move(change));
  const auto* why =
      opt_.key_data ? "it has no key file: change its COTERIE_NODE_KEY_DATA and restart it" : "it has no key file";
  to_.key_file_changed({change.id, wire::key_outcome::refused, why});
}

void credential_reloader::check_certificates() {
  warnings_.set(warning_list::source::certificates, warnings_of(current_.certificates, read_clocks().wall));
}

void credential_reloader::take_certificates(result<secure::certified> found) {
  if (found)
    if (auto why = why_kept(current_.certificates, *found, read_clocks().wall); !why.empty())
      found = fail(errc::unavailable, std::move(why));
  warnings_.set(warning_list::source::certificate_files,
                reload_warnings("the node keeps using its previous certificate", found ? "" : found.error().message));
  if (found) current_.certificates = std::move(*found);
  check_certificates();
}

void credential_reloader::take_keys(loaded_keys found) {
  warnings_.set(warning_list::source::key_file,
                reload_warnings("the node keeps using its previous keys", found ? "" : found.error().message));
  if (found) current_.keys = std::move(*found);
  to_.reloaded();
}

}  // namespace coterie::runtime
