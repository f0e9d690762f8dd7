// The genesis record's bytes and the seed list's digest; checks of options. Knows nothing of ballots or messages.
#include <algorithm>
#include <string_view>

#include "base/ascii.hpp"
#include "swim/genesis.hpp"

#include "base/little_endian.hpp"

namespace coterie::swim {
namespace {

/// Little-endian, whatever the machine.
class layout {
 public:
  template <class T>
  layout& number(T v) {
    append_little(out_, v);
    return *this;
  }
  layout& size(std::size_t n) { return number(static_cast<std::uint32_t>(n)); }
  layout& blob(byte_view b) {
    size(b.size());
    out_.insert(out_.end(), b.begin(), b.end());
    return *this;
  }
  layout& text(std::string_view s) { return blob(as_bytes(s)); }
  layout& id(node_id v) { return number(v.hi).number(v.lo); }
  layout& ids(const std::vector<node_id>& v) {
    size(v.size());
    for (const node_id i : v) id(i);
    return *this;
  }
  layout& at(const address& a) { return text(a.host).number(a.port); }
  bytes take() { return std::move(out_); }

 private:
  bytes out_;
};

}  // namespace

bytes genesis_record::canonical() const {
  layout l;
  l.number(std::uint32_t{1}).text(cluster).number(digest).number(nonce).size(seeds.size());
  for (const seed_slot& s : seeds) l.id(s.id).text(s.name).at(s.at).blob(s.public_key);
  return l.ids(voters).ids(standbys).take();
}

cluster_id genesis_record::id() const {
  const hash128_value h = hash128(canonical());
  return {h.hi, h.lo};
}

bool genesis_record::lists(node_id id) const {
  return id && std::any_of(seeds.begin(), seeds.end(), [&](const seed_slot& s) { return s.id == id; });
}

std::uint64_t genesis::digest_of(const std::vector<address>& sorted) {
  layout l;
  l.size(sorted.size());
  for (const address& a : sorted) l.at(a);
  return hash64(l.take());
}

address genesis::normal(address a) {
  if (a.port == 0) a.port = default_port;
  a.host = lowered(a.host);
  return a;
}

result<std::vector<address>> genesis::validate(const genesis_options& o) {
  if (o.cluster.empty() || o.cluster.size() > 255 || o.name.size() > 255) {
    return fail(errc::bad_name, "a cluster name must have 1 to 255 bytes, and a node name at most 255");
  }
  if (o.seeds.size() > max_seeds)
    return fail(errc::limit, fmt::format("the seed list has more than {} seeds: list fewer addresses", max_seeds));
  if (o.expect == 1 || o.expect > max_seeds) {
    return fail(errc::bad_argument,
                fmt::format("--bootstrap-expect {} is not between 2 and {}: set it to the number of founding nodes, or "
                            "use --bootstrap single instead for a cluster of one node",
                            o.expect, max_seeds));
  }
  if (o.seeds.empty() && o.expect != 0 && !o.has_cluster) {
    return fail(
        errc::bad_argument,
        "--bootstrap-expect requires seeds: set --seeds to a DNS name with the addresses of the founding nodes");
  }
  if (o.seeds.empty() && !o.bootstrap_single && !o.has_cluster) {
    return fail(errc::bad_argument,
                "no seeds are configured: give the seed list (the addresses of the initial nodes), or use --bootstrap "
                "single for a cluster of one node");
  }
  if (o.redial <= 0s || o.stable_margin <= o.redial || o.rank_delay <= 0s || o.ballot_timeout <= 0s || o.settle < 0s) {
    return fail(errc::bad_argument,
                "internal error: the timeouts for forming a cluster must be positive, and stable_margin longer than "
                "redial; report this as a bug in coterie");
  }
  std::vector<address> list = o.seeds;
  for (address& a : list) {
    if (a.host.empty())
      return fail(errc::bad_argument, "an address in the seed list has no host: write each seed as HOST:PORT");
    a = normal(std::move(a));
  }
  std::sort(list.begin(), list.end());
  if (const auto twice = std::adjacent_find(list.begin(), list.end()); twice != list.end()) {
    return fail(errc::bad_argument, "seed " + twice->str() + " is listed twice");
  }
  const std::set<std::size_t> without(o.without.begin(), o.without.end());
  if (without.size() != o.without.size() || (!without.empty() && *without.rbegin() >= list.size())) {
    return fail(errc::bad_argument, "--without names a seed twice, or an address that is not in the seed list");
  }
  if (!without.empty() && without.size() > list.size() - (list.size() / 2 + 1)) {
    return fail(
        errc::limit,
        fmt::format(
            "--without may drop at most {} of {} seeds: a majority of the seeds must remain to form the cluster",
            list.size() - (list.size() / 2 + 1), list.size()));
  }
  return list;
}

}  // namespace coterie::swim
