#include "runtime/start.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include <sys/random.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/assert.hpp"
#include "base/big_endian.hpp"
#include "base/sort.hpp"
#include "machine/check.hpp"
#include "net/control_place.hpp"
#include "net/endpoint.hpp"
#include "net/host_names.hpp"
#include "net/socket_owners.hpp"
#include "runtime/credentials.hpp"
#include "runtime/rejoining.hpp"
#include "runtime/survey.hpp"
#include "secure/algorithms.hpp"
#include "secure/node_key.hpp"
#include "secure/server_tls.hpp"
#include "swim/genesis.hpp"

namespace coterie::runtime {

namespace {
result<void> check_bind(const driver_options& o) {
  const auto hosts = net::resolve_now(o.bind.host);
  if (!hosts) return tl::unexpected(hosts.error());
  const auto open_to_others = [](const auto& a) { return !net::unmapped(a).is_loopback(); };
  if (!o.insecure && !o.has_key() && std::any_of(hosts->begin(), hosts->end(), open_to_others))
    return fail(errc::bad_argument,
                fmt::format("refusing to listen on {} without encryption: give all nodes a key with --key ('coterie "
                            "key generate' creates one), or pass --insecure to run unencrypted",
                            o.bind.host));
  if (!o.engine.advertise && hosts->front().is_unspecified())
    return fail(errc::bad_argument,
                fmt::format("{} is a wildcard address, which other nodes cannot connect to: set --advertise to the "
                            "address that they should use, or bind to a specific address",
                            o.bind.host));
  return {};
}

result<void> check_api(const driver_options& o) {
  const auto& api = o.api;
  if (api.certificate.empty() && !api.key.empty())
    return fail(errc::bad_argument, "--api-certificate-key requires a certificate: set --api-certificate");
  if (!api.port && (!api.certificate.empty() || !api.names.empty()))
    return fail(errc::bad_argument, "--api-certificate and --api-names require an API port: set --api");
  if (!api.port) return {};
  if (o.engine.gossip_only)
    return fail(errc::bad_argument,
                "--api requires API tokens, which are not available with --gossip-only: remove one of the two options");
  const auto hosts = net::resolve_now(api.port.host);
  if (!hosts) return tl::unexpected(hosts.error());
  const auto is_here = [](const auto& a) { return net::unmapped(a).is_loopback(); };
  if (o.insecure || !api.certificate.empty() || std::ranges::all_of(*hosts, is_here)) return {};
  return fail(errc::bad_argument, fmt::format("refusing to accept API tokens at {} without encryption: set "
                                              "--api-certificate, or pass --insecure to run unencrypted",
                                              api.port.host));
}

result<void> check_text(const char* what, const std::string& s) {
  if (std::any_of(s.begin(), s.end(), [](unsigned char c) { return c < ' ' || c == 0x7f; }))
    return fail(errc::bad_name, fmt::format("{} contains a control character: remove it", what));
  return {};
}

/// `has_cluster`: the home may know one, and needs no seeds then.
result<void> check_founding(const engine::options& o, bool has_cluster) {
  if (o.gossip_only) return {};
  swim::genesis_options g;
  g.cluster = o.cluster;
  g.name = o.name;
  g.seeds = o.seeds;
  g.bootstrap_single = o.bootstrap_single;
  g.expect = o.bootstrap_expect;
  g.has_cluster = has_cluster;
  const auto list = swim::genesis::validate(g);
  return list ? result<void>() : tl::unexpected(list.error());
}

std::string host_name() {
  std::array<char, 256> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0 || name[0] == '\0') return "node";
  return name.data();
}

/// Returns whether the seed stands for this node and no other.
bool leads_here(const address& seed, const driver_options& o) {
  if (o.engine.bootstrap_expect != 0) return false;
  const auto& own = o.engine.advertise ? o.engine.advertise : o.bind;
  if (seed.port != (own.port != 0 ? own.port : o.bind.port)) return false;
  if (seed.host == own.host) return true;
  const auto there = net::resolve_now(seed.host), here = net::resolve_now(own.host);
  if (!there || !here || std::ranges::find_first_of(*there, *here) == there->end()) return false;
  return net::ambiguous_addresses(seed.host, net::texts_of(*there), net::host_to_bind(o.bind.host).value_or(""))
      .empty();
}

bool seeds_name_others(const driver_options& o) {
  return std::ranges::any_of(o.engine.seeds, [&](const address& s) { return !leads_here(s, o); });
}

result<engine::prepared> prepare(const disk::image& image, bool rejoin, bool gives_way = false) {
  return engine::recover(image, random_word(), random_word(), rejoin, gives_way);
}

void add_node_key(engine::prepared& p) {
  if (!p.state.node_key.empty()) return;
  while (p.state.node_key.size() < secure::node_key_size) put_big_endian(p.state.node_key, random_word());
  p.first_write.push_back(engine::keep_node_key(p.state.node_key));
}

std::string recovery_advice(const driver_options& o) {
  return fmt::format("`coterie cluster recover --from {}` creates a new cluster from the remaining data",
                     o.home.string());
}

failure lost_writes(const driver_options& o, const disk::image& image, const std::string& what) {
  const bool has_peers = o.engine.gossip_only || seeds_name_others(o) || engine::names_other_member(image);
  const auto* first_choice = has_peers ? "if the other nodes have a quorum, start the node with --rejoin to join as a "
                                         "new node and copy their state; otherwise"
                                       : "no other node has a copy, so restore a snapshot; without one";
  return {errc::unavailable, fmt::format("the data in {} has lost writes ({}): {}, {}", o.home.string(), what,
                                         first_choice, recovery_advice(o))};
}

result<void> ask_peers(const driver_options& o, const net::transport_options& network, const engine::prepared& p) {
  if (p.needs_member) {
    const auto has_answered = await_member(network, o.engine, *p.leaves);
    if (!has_answered) return tl::unexpected(has_answered.error());
    if (*has_answered) return {};
    return fail(errc::unavailable,
                fmt::format("this node cannot rejoin, because no member of a cluster named '{}' has answered, so its "
                            "data is unchanged: check the seeds and the key, and start it again; if no other node is "
                            "left, {}",
                            o.engine.cluster, recovery_advice(o)));
  }
  if (!p.state.old_voters) return {};
  const auto running = find_origin(network, o.engine, *p.state.acceptor.committed, *p.state.old_voters);
  if (!running) return tl::unexpected(running.error());
  if (running->empty()) return {};
  std::vector<std::string> addresses;
  for (const auto& at : *running) addresses.push_back(at.str());
  sort_by(addresses);
  // This code keeps the systemd unit from trying again until the voters happen to be down.
  return fail(
      errc::held,
      fmt::format(
          "this node has a copy of a cluster that is still running at {}, and would stop that cluster, because it has "
          "the name and address of a member: to replace that cluster, stop its nodes first. Otherwise, remove this "
          "data directory before anything starts the node again; a drill needs a copy with another name or address",
          fmt::join(addresses, ", ")));
}

/// Closes the store, moves it away, and opens an empty one.
result<void> set_store_aside(const driver_options& o, cluster_id former, std::unique_ptr<store>& disk) {
  disk.reset();
  if (auto done = begin_rejoin(o.home, former); !done) return done;
  auto empty = load_store(o.home_alias);
  if (!empty) return tl::unexpected(empty.error());
  disk = std::move(empty->disk);
  return {};
}

/// Loads the image, but moves most state records into `packed` page by page, so that they are in memory only once.
result<disk::image> load_packed(coterie::store& s, engine::packed_records& packed) {
  packed = {};
  coterie::store::query q{.from = engine::state_memory_begin(), .to = engine::state_memory_end()};
  auto image = s.load(q.from, disk::key_behind(q.from));
  for (bool more = image && image->state_damage.empty(); more;) {
    q.from = disk::key_behind(std::move(q.from));
    auto page = s.range(q);
    if (!page) return tl::unexpected(page.error());
    more = page->more;
    if (more) q.from = page->items.back().first;
    for (auto& row : page->items)
      if (!packed.add(row.first, row.second)) image->state.push_back(std::move(row));
  }
  return image;
}

/// The host may go to another directory later.
void make_absolute(driver_options& o) {
  for (auto* const name :
       {&o.home, &o.key_file, &o.read_socket, &o.certificates.authorities, &o.certificates.certificate,
        &o.certificates.key, &o.api.certificate, &o.api.key, &o.api.group_socket}) {
    std::error_code ec;
    if (name->empty()) continue;
    if (auto whole = std::filesystem::absolute(*name, ec); !ec) *name = std::move(whole);
  }
}

/// The other paths keep their links, through which keys and certificates are replaced.
void resolve_data_directory(driver_options& o) {
  o.home_alias = std::exchange(o.home, net::real_directory(o.home));
  o.engine.data_directory = o.home.string();
}

/// A node that cannot check its peers' users refuses every connection, even its own, so it can use no seed.
result<void> check_peer_users(const driver_options& o) {
  if (o.insecure || o.has_key() || o.engine.seeds.empty()) return {};
  const net::socket_owners owners;
  if (owners.problem().empty()) return {};
  return fail(errc::bad_argument,
              fmt::format("a node admits only its own user without a key, but the users of its seeds cannot be "
                          "checked, because {}: set --key or --insecure on all nodes",
                          owners.problem()));
}

}  // namespace

result<void> check(driver_options& o) {
  make_absolute(o);
  resolve_data_directory(o);
  if (o.home.empty() && !o.engine.gossip_only)
    return fail(errc::bad_argument,
                "a node needs a data directory: set one with --data, or run the node with --gossip-only");
  if (o.engine.name.empty()) o.engine.name = host_name();
  if (o.bind.host.empty()) o.bind.host = "127.0.0.1";
  if (auto ok = check_text("a node's name", o.engine.name); !ok) return ok;
  if (auto ok = check_text("a cluster's name", o.engine.cluster); !ok) return ok;
  if (auto ok = engine::check_tags(o.engine); !ok) return ok;
  if (auto ok = engine::check_plugins(o.engine.plugins); !ok) return ok;
  std::error_code unknown;
  if (auto ok = check_founding(o.engine, std::filesystem::exists(o.home / "db", unknown)); !ok) return ok;
  if (o.accept_unencrypted && !o.has_key())
    return fail(errc::bad_argument, "--accept-unencrypted requires a cluster key: set the key file with --key");
  const auto& c = o.certificates;
  if (c.authorities.empty() != c.certificate.empty() || (c.certificate.empty() && !c.key.empty()))
    return fail(errc::bad_argument,
                "a certificate and its CA must be configured together: set --certificate and --ca, and also "
                "--certificate-key if the private key is in a separate file");
  if (!c.certificate.empty() && !o.has_key())
    return fail(errc::bad_argument,
                "certificates protect only TCP connections, so UDP datagrams still need a cluster key: set the key "
                "file with --key");
  if (o.accept_uncertified && c.certificate.empty())
    return fail(errc::bad_argument, "--accept-uncertified requires a certificate: set --certificate");
  if (o.control && !o.has_key())
    return fail(errc::bad_argument, "--control requires a cluster key: set the key file with --key");
  if (auto ok = check_api(o); !ok) return ok;
  if (auto ok = check_bind(o); !ok) return ok;
  return check_peer_users(o);
}

result<void> dry_start(driver_options o) {
  if (auto ok = check(o); !ok) return ok;
  if (auto able = secure::check_algorithms(); !able) return able;
  if (const auto keys = load_keys(o); !keys) return tl::unexpected(keys.error());
  if (const auto certificates = load_certificates(o); !certificates) return tl::unexpected(certificates.error());
  if (o.api.certificate.empty()) return {};
  return secure::server_certificate::load(o.api.certificate, o.api.key).map([](const auto&) {});
}

std::string first_log_line(const driver_options& o, const address& bound) {
  const auto& e = o.engine;
  return fmt::format("coterie {} is starting as the node '{}' at {}{}, {}", e.version, e.name, e.advertise.str(),
                     bound == e.advertise ? "" : fmt::format(" (bind address {})", bound.str()),
                     o.home.empty() ? "without a data directory" : "with the data directory " + o.home.string());
}

std::uint64_t random_word() {
  std::uint64_t word = 0;
  ssize_t n = -1;
  while (n < 0) n = ::getrandom(&word, sizeof word, 0);  // a signal may interrupt it; so few bytes come whole
  COTERIE_ASSERT(n == sizeof word);
  return word;
}

result<loaded_store> load_store(const std::filesystem::path& home, engine::packed_records* packed) {
  for (bool again = false;; again = true) {
    auto s = coterie::store::open(home);
    if (!s) return tl::unexpected(s.error());
    auto image = packed != nullptr ? load_packed(**s, *packed)
                                   : (*s)->load(engine::state_memory_begin(), engine::state_memory_end());
    if (image) return loaded_store{std::move(*s), std::move(*image)};
    if (again) return tl::unexpected(image.error());
  }
}

result<opened_home> open_home(const driver_options& o, const net::transport_options* network) {
  opened_home home;
  if (o.home.empty()) {
    auto p = prepare({}, false);
    if (!p) return tl::unexpected(p.error());
    add_node_key(*p);
    home.state = std::move(p->state);
    return home;
  }
  engine::packed_records packed;
  auto loaded = load_store(o.home_alias, &packed);
  if (!loaded) return tl::unexpected(loaded.error());
  home.disk = std::move(loaded->disk);
  const auto& image = loaded->image;
  auto p = prepare(image, o.rejoin);
  if (p && engine::gives_way_to_seeds(p->state) && seeds_name_others(o)) p = prepare(image, o.rejoin, true);
  auto lost = home.disk->damage();
  // What follows from damage that is known needs no word of its own; a wrong option does.
  if (!p && !lost && !image.log_damage.empty() && p.error().code != errc::bad_argument) lost = image.log_damage;
  if (!p && !lost) return tl::unexpected(p.error());
  if (!lost && o.rejoin && p->state.damaged) lost = p->state.damaged->what;
  if (lost && !o.rejoin) return tl::unexpected(lost_writes(o, image, *lost));
  if (lost) {
    p = engine::replace_damaged(image, random_word(), random_word());
    home.warning = "starting as a new node: " + *lost;
  }
  add_node_key(*p);
  const bool harmless = !lost && !p->leaves && !p->state.damaged && !image.log_damage.empty();
  if (harmless)
    home.warning = image.log_damage + "; the damaged part was no longer needed, but check the disk for faults";
  if (!p->note.empty()) home.warning = p->note;
  if (!p->state.acceptor.committed)
    if (auto ok = check_founding(o.engine, false); !ok) return tl::unexpected(ok.error());
  // Earlier versions accepted such a name, and their nodes must still start.
  if (const auto ok = machine::check_name("node", o.engine.name); !ok && !o.engine.gossip_only) {
    const auto why = ok.error().message + ", so the cluster cannot register this node: choose another name with --name";
    if (p->state.boot.value == 1) return fail(errc::bad_name, why);
    home.warning += (home.warning.empty() ? "" : "; ") + why;
  }
  if (network != nullptr && !o.engine.gossip_only)
    if (auto ok = ask_peers(o, *network, *p); !ok) return tl::unexpected(ok.error());
  if (p->state.old_voters && !o.engine.gossip_only) p->first_write.push_back(engine::forget_old_voters());
  if (p->leaves)
    if (auto done = set_store_aside(o, *p->leaves, home.disk); !done) return tl::unexpected(done.error());
  home.has_cluster = p->state.acceptor.committed.has_value();
  if (auto done = home.disk->write(p->first_write, true); !done) return tl::unexpected(done.error());
  if (harmless)
    if (auto done = home.disk->forget_damage(); !done) return tl::unexpected(done.error());
  home.state = std::move(p->state);
  // Recovery leaves no global record if it discards the stored state.
  if (!home.state.state.empty()) home.state.packed = std::move(packed);
  return home;
}

address as_registered(const address& at, const std::string& name, const machine::machine& state) {
  for (const auto& [id, m] : state.members())
    if (!m.removed && m.name == name && m.at != at && m.at.port == at.port && net::host_to_bind(at.host) == m.at.host)
      return m.at;
  return at;
}

}  // namespace coterie::runtime
