// The public type that holds a node's settings. src/settings converts and checks the values.
#include "coterie/node_settings.hpp"

#include <utility>

#include <unistd.h>

#include "api/edge.hpp"
#include "base/version.hpp"
#include "settings/assign.hpp"
#include "settings/config_file.hpp"
#include "settings/environment.hpp"

namespace coterie {

static_assert(std::string_view(coterie_version) == COTERIE_VERSION_STRING,
              "the macros in coterie/version.h must state the version of meson.build");

node_settings::node_settings() : state_(std::make_unique<detail::settings_state>()) {}
node_settings::node_settings(const node_settings& other)
    : state_(std::make_unique<detail::settings_state>(*other.state_)) {}
node_settings& node_settings::operator=(const node_settings& other) {
  if (this != &other) *state_ = *other.state_;
  return *this;
}
node_settings::~node_settings() = default;

node_settings& node_settings::assign(std::string_view name, const detail::setting_value& value) {
  runtime::or_throw(settings::assign(state_->all, name, value));
  return *this;
}

node_settings& node_settings::read_file(const std::filesystem::path& file) {
  runtime::or_throw(settings::read_application_config(state_->all, file.string()));
  return *this;
}

node_settings& node_settings::read_environment() {
  runtime::or_throw(settings::read_environment(state_->all, environ, settings::used_by::application));
  return *this;
}

node_settings& node_settings::on_log_message(std::function<void(log_severity, const std::string&)> f) {
  state_->all.log = std::move(f);
  return *this;
}

node_settings& node_settings::run_callbacks_on(executor e) {
  state_->all.callbacks = std::move(e);
  return *this;
}

node_settings& node_settings::local_caches_only(bool is_local) {
  state_->all.local_caches_only = is_local;
  return *this;
}

}  // namespace coterie
