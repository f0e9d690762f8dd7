#include "api/core/options.hpp"

#include <fmt/format.h>

#include "base/id_prefix.hpp"
#include "kernel/members/non_voters.hpp"
#include "runtime/start.hpp"
#include "settings/check.hpp"
#include "settings/seeds.hpp"

namespace coterie::detail {

namespace {

result<std::string> id_to_give_up(const settings::values& t) {
  if (const auto id = id_prefix_in(t.give_up); id || t.give_up.empty()) return id.value_or("");
  return fail(errc::bad_argument, fmt::format("'{}' is not a valid id for the cluster to abandon: give at least the "
                                              "first 4 digits of its id, in hexadecimal",
                                              t.give_up));
}

result<runtime::api_options> api_options_of(const settings::values& t) {
  const auto role = t.api_socket_role == "read"      ? machine::role::read
                    : t.api_socket_role == "operate" ? machine::role::operate
                                                     : machine::role::write;
  const auto port = t.api.empty() ? address() : address::parse(t.api, default_api_port);
  if (!port) return tl::unexpected(port.error());
  return runtime::api_options{*port, t.api_certificate, t.api_certificate_key, t.api_names, t.api_socket,
                              role,  t.api_audit};
}

}  // namespace

result<runtime::driver_options> driver_options_of(const settings::values& o) {
  if (auto ok = settings::check(o); !ok) return tl::unexpected(ok.error());
  runtime::driver_options d;
  d.engine.messages = {o.max_channel, o.max_body, o.message_profile == "jira", o.messages_per_second};
  d.engine.gate_delay = o.gate_delay;
  d.engine.voters.max_voters = o.max_voters;
  d.engine.voters.standbys = o.standbys == 0 && o.transfer_vote_on_stop ? 1 : o.standbys;
  d.engine.transfer_vote_on_stop = o.transfer_vote_on_stop;
  d.engine.hold_level = o.hold_level;
  d.engine.verify_interval = o.verify_interval;
  d.engine.relay_fan_out = o.relay_fan_out;
  d.engine.name = o.name;
  d.engine.cluster = o.cluster;
  auto seeds = settings::read_seeds(o.seeds);
  if (!seeds) return tl::unexpected(seeds.error());
  d.engine.seeds = std::move(seeds->addresses);
  if (!o.bind.empty()) {
    auto a = address::parse(o.bind);
    if (!a) return tl::unexpected(a.error());
    d.bind = std::move(*a);
  } else {
    d.bind = {"127.0.0.1", default_port};
  }
  if (!o.advertise.empty()) {
    auto a = address::parse(o.advertise, d.bind.port);
    if (!a) return tl::unexpected(a.error());
    d.engine.advertise = std::move(*a);
  }
  d.engine.tags = {o.tags.begin(), o.tags.end()};
  if (o.non_voter) d.engine.tags[engine::non_voter_tag] = "true";
  d.engine.session_ttl = o.session_ttl;
  d.engine.call_timeout = o.call_timeout;
  d.engine.bootstrap_single = o.bootstrap_single;
  d.engine.bootstrap_expect = o.bootstrap_expect;
  d.engine.gossip_only = o.gossip_only;
  d.engine.start_passive = o.start_passive;
  d.engine.plugins = {o.plugins.begin(), o.plugins.end()};
  d.engine.refuse_on_plugin_mismatch = o.refuse_on_plugin_mismatch;
  d.rejoin = d.engine.rejoin = o.rejoin;
  d.insecure = o.insecure;
  d.no_busy_wait = o.no_busy_wait;
  d.key_file = o.key_file;
  d.key_data = o.key_data;
  d.accept_unencrypted = o.accept_unencrypted;
  d.certificates = {o.authority_file, o.certificate_file, o.certificate_key_file};
  d.accept_uncertified = o.accept_uncertified;
  if (!o.control.empty()) {
    auto a = address::parse(o.control, default_control_port);
    if (!a) return tl::unexpected(a.error());
    d.control = std::move(*a);
  }
  d.read_socket = o.read_socket;
  auto api = api_options_of(o);
  if (!api) return tl::unexpected(api.error());
  d.api = std::move(*api);
  d.memory_budget_bytes = o.memory_budget_mib << 20;
  const auto id = id_to_give_up(o);
  if (!id) return tl::unexpected(id.error());
  d.engine.gives_up = *id;
  std::error_code ec;
  if (!o.local_home.empty()) d.home = absolute(o.local_home, ec);
  if (ec) return fail(errc::bad_argument, fmt::format("{}: {}", o.local_home.string(), ec.message()));
  if (!o.shared_home.empty()) d.engine.shared_home = absolute(o.shared_home, ec).string();
  if (ec) return fail(errc::bad_argument, fmt::format("{}: {}", o.shared_home.string(), ec.message()));
  return d;
}

result<void> check_options(const settings::values& o) {
  auto d = driver_options_of(o);
  if (!d) return tl::unexpected(d.error());
  return runtime::dry_start(std::move(*d));
}

}  // namespace coterie::detail
