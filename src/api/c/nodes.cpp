// Settings and the life of a node, for coterie.h.
#include <limits>
#include <type_traits>

#include <unistd.h>

#include <fmt/format.h>

#include "api/c/handles.hpp"
#include "api/edge.hpp"
#include "coterie/files.hpp"
#include "settings/assign.hpp"
#include "settings/environment.hpp"

struct coterie_options {
  coterie::settings::values values;
};

namespace coterie::c {
namespace {

[[noreturn]] void refuse_setting(std::string_view name, std::string_view why) {
  runtime::raise({errc::bad_argument, fmt::format("the setting '{}' {}", name, why)});
}

template <class F>
int change_setting(coterie_options* o, const char* name, F f) noexcept {
  return guarded([&] {
    need(o != nullptr, "the options handle");
    const auto& s = *runtime::or_throw(settings::find_for_application(text_of(name)));
    settings::with_value(s, o->values, f);
    if (s.name == "key") o->values.key_data.reset();
  });
}

static_assert(COTERIE_LOCAL_CACHES - COTERIE_LOCAL_LOGS == static_cast<int>(local_folder::caches) &&
              COTERIE_SHARED_PLUGINS - COTERIE_SHARED_DATA == static_cast<int>(shared_folder::plugins));

static_assert(COTERIE_NODE_ACTIVE == static_cast<int>(node_state::active) &&
              COTERIE_NODE_FAILED == static_cast<int>(node_state::failed) &&
              COTERIE_NODE_PASSIVATING == static_cast<int>(node_state::passivating));

void refuse_in_callback(const coterie_node& n, std::string_view ended) {
  if (n.callbacks->is_calling())
    runtime::raise(
        {errc::in_callback,
         fmt::format("a node cannot be {} from one of its own callbacks: make the call on another thread", ended)});
}

std::filesystem::path directory_of(const node& n, int which) {
  if (which >= COTERIE_LOCAL_LOGS && which <= COTERIE_LOCAL_CACHES)
    return n.data_directory(static_cast<local_folder>(which - COTERIE_LOCAL_LOGS));
  if (which >= COTERIE_SHARED_DATA && which <= COTERIE_SHARED_PLUGINS)
    return n.shared_home(static_cast<shared_folder>(which - COTERIE_SHARED_DATA));
  if (which == COTERIE_DATA_DIRECTORY) {
    if (n.data_directory().empty())
      runtime::raise({errc::not_found, "the node has no data directory: set one with --data"});
    return n.data_directory();
  }
  if (which == COTERIE_SHARED_HOME) {
    if (n.shared_home().empty())
      runtime::raise({errc::no_shared_home, "the node has no shared home directory: set one with --shared-home"});
    return n.shared_home();
  }
  runtime::raise({errc::bad_argument, fmt::format("{} is not a value of coterie_directory", which)});
}

}  // namespace
}  // namespace coterie::c

coterie_options* coterie_options_new() {
  coterie_options* o = nullptr;
  coterie::c::guarded([&] { o = new coterie_options(); });
  return o;
}

void coterie_options_free(coterie_options* o) { delete o; }

int coterie_options_set(coterie_options* o, const char* name, const char* text) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(o != nullptr, "the options handle");
    runtime::or_throw(settings::assign(o->values, c::text_of(name), std::string(c::text_of(text))));
  });
}

int coterie_options_read_environment(coterie_options* o) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(o != nullptr, "the options handle");
    runtime::or_throw(settings::read_environment(o->values, environ, settings::used_by::application));
  });
}

int coterie_options_on_log(coterie_options* o, void (*f)(void*, const char*), void* user) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(o != nullptr, "the options handle");
    c::need(f != nullptr, "the log function");
    o->values.log = [f, user](log_severity severity, const std::string& message) {
      f(user, (detail::log_prefix(severity) + message).c_str());
    };
  });
}

int coterie_options_text(coterie_options* o, const char* name, const char* text) {
  using namespace coterie;
  return c::change_setting(o, name, [&]<class T>(T& value) {
    const auto given = c::text_of(text);
    if constexpr (std::is_same_v<T, settings::texts>) {
      value.emplace_back(given);
    } else if constexpr (std::is_same_v<T, settings::pairs>) {
      const auto at = given.find('=');
      if (at == given.npos) c::refuse_setting(name, "takes KEY=VALUE");
      value.insert_or_assign(std::string(given.substr(0, at)), given.substr(at + 1));
    } else if constexpr (std::is_assignable_v<T&, std::string_view>) {
      value = given;
    } else {
      c::refuse_setting(name, "is not a string: use coterie_options_number");
    }
  });
}

int coterie_options_number(coterie_options* o, const char* name, std::int64_t number) {
  using namespace coterie;
  return c::change_setting(o, name, [&]<class T>(T& value) {
    if constexpr (std::is_same_v<T, ms>) {
      value = ms(number);
    } else if constexpr (std::is_arithmetic_v<T>) {
      if (number < 0 || static_cast<std::uint64_t>(number) > std::uint64_t{std::numeric_limits<T>::max()})
        c::refuse_setting(name, fmt::format("cannot be {}", number));
      value = static_cast<T>(number);
    } else {
      c::refuse_setting(name, "is not a number: use coterie_options_text");
    }
  });
}

int coterie_options_plugin(coterie_options* o, const char* name, const char* version, const char* artifact) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(o != nullptr, "the options handle");
    o->values.plugins.insert_or_assign(std::string(c::text_of(name)),
                                       plugin_version(c::text_of(version), c::text_of(artifact)));
  });
}

int coterie_node_start(const coterie_options* o, coterie_node** to) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(to != nullptr, "the output pointer for the node");
    *to = nullptr;
    c::need(o != nullptr, "the options handle");
    auto values = o->values;
    const auto callbacks = std::make_shared<detail::host_calls>(detail::host_calls::options{.name = values.name});
    values.callbacks = [callbacks](std::function<void()> f) { callbacks->call(std::move(f)); };
    const auto n = std::make_shared<coterie_node>(callbacks, node::start(settings::to_public(std::move(values))));
    n->self = n;
    *to = n.get();
  });
}

int coterie_node_stop(coterie_node* n, std::int64_t timeout) {
  using namespace coterie;
  return c::guarded([&] {
    auto& x = c::node_of(n);
    c::refuse_in_callback(*n, "stopped");
    x.stop(ms(timeout));
  });
}

int coterie_node_leave(coterie_node* n, std::int64_t timeout) {
  using namespace coterie;
  return c::guarded([&] {
    auto& x = c::node_of(n);
    c::refuse_in_callback(*n, "made to leave");
    x.leave(ms(timeout));
  });
}

int coterie_node_close(coterie_node* n) {
  if (n == nullptr) return COTERIE_OK;
  return coterie::c::guarded([&] {
    coterie::c::refuse_in_callback(*n, "closed");
    n->node.stop();
    n->callbacks->close();
    n->is_closed = true;
    const auto released = std::move(n->self);
  });
}

int coterie_node_state(coterie_node* n) {
  return static_cast<int>(n == nullptr ? coterie::node_state::stopped : n->node.state());
}

const char* coterie_node_state_name(int state) { return to_string(static_cast<coterie::node_state>(state)); }

const char* coterie_node_end_reason(coterie_node* n) {
  const char* reason = "";
  if (n != nullptr) coterie::c::guarded([&] { reason = n->keep(n->node.end_reason()); });
  return reason;
}

int coterie_node_watch_state(coterie_node* n, void (*f)(void*, int), void* user, coterie_subscription** to) {
  using namespace coterie;
  return c::subscribe(n, f != nullptr, to, [&](node& x, const auto&) {
    return x.on_state([f, user](node_state s) { f(user, static_cast<int>(s)); });
  });
}

coterie_call* coterie_node_wait_ready(coterie_node* n, std::int64_t timeout) {
  return coterie::c::begin_call(n, [&](coterie::node& x) { return x.async_wait_ready(coterie::ms(timeout)); });
}

coterie_call* coterie_node_activate(coterie_node* n, std::int64_t timeout) {
  return coterie::c::begin_call(n, [&](coterie::node& x) { return x.async_activate(coterie::ms(timeout)); });
}

coterie_call* coterie_node_passivate(coterie_node* n, std::int64_t drain) {
  return coterie::c::begin_call(n, [&](coterie::node& x) { return x.async_passivate(coterie::ms(drain)); });
}

coterie_call* coterie_node_passivate_until_activated(coterie_node* n, std::int64_t drain) {
  using namespace coterie;
  return c::begin_call(n, [&](node& x) { return x.async_passivate(ms(drain), passive_until::activated); });
}

int coterie_node_accepting_requests(coterie_node* n) { return n != nullptr && n->node.accepting_requests() ? 1 : 0; }

coterie_call* coterie_node_save_snapshot(coterie_node* n, const char* path, int is_stale) {
  using namespace coterie;
  const auto consistency = is_stale != 0 ? snapshot_consistency::stale : snapshot_consistency::linearizable;
  return c::begin_call(
      n, [&](node& x) { return x.async_save_snapshot(c::text_of(path), consistency); },
      [](const snapshot_info& s) {
        return c::gift{s.index(), {c::row{s.cluster(), s.cluster_id(), s.size()}}};
      });
}

int coterie_node_directory(coterie_node* n, int directory, const char** path) {
  using namespace coterie;
  return c::guarded([&] {
    c::need(path != nullptr, "the output pointer for the path");
    *path = nullptr;
    const auto found = c::directory_of(c::node_of(n), directory);
    *path = n->keep(found.string());
  });
}
