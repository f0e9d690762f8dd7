#include "runtime/periodic_checks.hpp"

#include <string>
#include <utility>
#include <vector>

#include <asio/post.hpp>

#include "net/loopback.hpp"
#include "runtime/clocks.hpp"

namespace coterie::runtime {

namespace {
constexpr std::chrono::milliseconds check_period = 5s, own_names_ttl = 1min;
constexpr duration time_to_be_reached = 15s;  // Peers test their links to a node every 10 s.
}  // namespace

periodic_checks::periodic_checks(parts p)
    : all_(std::move(p)),
      bound_(all_.network.bound()),
      started_(read_steady()),
      resolver_(std::make_shared<net::resolver>(all_.io, net::resolver::options{.ttl = own_names_ttl})) {
  all_.warnings.set(warning_list::source::api_certificate, all_.check_api_certificate());
  all_.credentials.check_certificates();
  check_address();
  thread_.emplace("coterie-names", check_period, [this] {
    all_.restore_sockets();
    read_files();
  });
}

periodic_checks::~periodic_checks() { resolver_->stop(); }

void periodic_checks::read_files() {
  throttling_.add_sample(cgroup::cpu_quotas("self"));
  memory_.add_sample(sample_memory());
  asio::post(all_.io,
             [this, api = all_.check_api_certificate(), cpu = throttling_.warning(), memory = memory_.warning()] {
               all_.warnings.set(warning_list::source::api_certificate, api);
               all_.warnings.set(warning_list::source::cpu, cpu);
               all_.warnings.set(warning_list::source::memory, memory);
               all_.credentials.check_certificates();
               check_address();
               check_refused_peers();
             });
}

/// Never waits for a name server: a name that is not known yet counts in a later call.
void periodic_checks::check_address() {
  const auto known = [this](const std::string& host) {
    std::vector<std::string> texts;
    for (const auto& a : resolver_->known(host)) texts.push_back(a.to_string());
    return texts;
  };
  const auto& o = all_.options;
  const auto problem = net::find_loopback({o.bind, o.engine.advertise, bound_.host}, o.engine.seeds, known);
  const bool is_unreached = !is_reached_ && read_steady() - started_ >= time_to_be_reached;
  wire::conditions found;
  if (problem && (problem->certain || is_unreached))
    found.push_back(wire::make_condition("loopback_address", problem->what, problem->remedy));
  all_.warnings.set(warning_list::source::address, std::move(found));
}

/// The engine does not know this condition. The driver logs its beginning for each host.
void periodic_checks::check_refused_peers() {
  const bool had_some = std::exchange(has_refused_peers_, !all_.network.strangers().empty());
  if (had_some && !has_refused_peers_)
    all_.log({log_level::info, "resolved: no host has been refused for a minute [peer_refused]"});
}

}  // namespace coterie::runtime
