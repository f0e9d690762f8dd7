#include "kernel/log/recovery.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/big_endian.hpp"
#include "wire/codec.hpp"

namespace coterie::engine {

namespace {

const bytes* find(const std::vector<disk::item>& items, std::string_view key) {
  const auto i = std::ranges::lower_bound(items, key, {}, [](const disk::item& at) { return as_text(at.first); });
  return i != items.end() && as_text(i->first) == key ? &i->second : nullptr;
}

auto broken(std::string what) {
  return fail(errc::closed, "the data directory is damaged: " + std::move(what) +
                                ": if the cluster has other members, move it away and start with an empty one, which "
                                "gets the state from them; otherwise, restore a snapshot");
}

struct commit_mark {
  std::uint64_t index = 0;
  std::vector<raft::acknowledged> held;
};

std::optional<commit_mark> read_mark(byte_view b) {
  constexpr std::size_t number = 8, row = 4 * number;
  if (b.size() % row != number) return std::nullopt;
  const auto at = [&](std::size_t i) { return *from_big_endian(b.subspan(i * number, number)); };
  commit_mark m{at(0), {}};
  for (std::size_t i = 1; i * number < b.size(); i += 4)
    m.held.push_back({node_id{at(i), at(i + 1)}, boot_epoch(at(i + 2)), log_index(at(i + 3))});
  return m;
}

comparison_history read_comparisons(byte_view b) {
  if (b.size() % 16 != 8) return {};
  const auto at = [&](std::size_t offset) { return *from_big_endian(b.subspan(offset, 8)); };
  comparison_history h{wall_time(std::chrono::milliseconds(at(0)))};
  for (std::size_t offset = 8; offset < b.size(); offset += 16) h.suspects.insert({at(offset), at(offset + 8)});
  return h;
}

/// The log as found: entries as far as they are whole, and where they are not.
struct found_log {
  std::vector<raft::entry> entries;  ///< behind the last place that is damaged, without a gap
  hash128_value first, last;         ///< running hashes: after the first of them, and after the last
  commit_mark committed;
  std::optional<log_index> damaged;
  std::string what;
};

result<found_log> read_log(const disk::image& image, log_index base, hash128_value base_chain, term_number base_term) {
  found_log r;
  r.last = base_chain;
  auto next = base.next();
  auto last_term = base_term;
  std::optional<hash128_value> chain = base_chain;
  const auto damaged_at = [&](log_index i, const char* how) {
    if (r.what.empty()) r.what = fmt::format("log entry {} {}", i, how);
    r.damaged = i;
    r.entries.clear();
    chain.reset();
  };
  for (const auto& [key, value] : image.log) {
    const auto at = parse_log_key(key);
    if (!at) return broken("a log entry has an invalid key");
    if (*at == log_index(0)) {  // mark_committed()
      auto mark = read_mark(value);
      if (!mark) return broken("the commit index does not decode");
      r.committed = std::move(*mark);
      continue;
    }
    if (*at < next) return broken(fmt::format("log entry {} is missing", next));
    if (*at > next) {
      damaged_at(next, "is missing");
      next = *at;
      r.damaged = next.prev();
    }
    auto e = wire::decode_log_entry(value, chain);
    if (!e || e->what.index != next) {
      damaged_at(next, "fails its checksum");
    } else {
      if (e->what.term < last_term || (e->what.kind == raft::entry_kind::configuration && !e->what.conf.well_formed()))
        return broken(fmt::format("log entry {} does not follow from the one before", next));
      last_term = e->what.term;
      chain = r.last = e->chain;
      if (r.entries.empty()) r.first = e->chain;
      r.entries.push_back(std::move(e->what));
    }
    ++next;
  }
  return r;
}

/// Whether anybody else could have the state, as far as that can still be known.
bool has_peers(const recovered_state& r) {
  const auto other = [&](node_id id) { return id && id != r.self; };
  if (std::ranges::any_of(r.log.snapshot.conf.members(), other)) return true;
  for (const auto& e : r.log.entries)
    if (std::ranges::any_of(e.conf.members(), other)) return true;
  const auto& founded = r.acceptor.committed;
  return founded && std::ranges::any_of(founded->seeds, [&](const auto& s) { return other(s.id); });
}

/// Written with each identity, for released versions compare it: how many logs there are beside the one.
constexpr std::string_view other_logs = "data_groups";

result<void> check_logs(const disk::image& image) {
  const auto* v = find(image.meta, other_logs);
  if (v == nullptr || from_big_endian(*v) == 0u) return {};
  return broken("it has several logs");
}

/// Keeps those entries of a damaged log that lead on from the stored state. That state replaces all entries before
/// them.
void keep_what_follows(const disk::image& image, recovered_state& r) {
  r.log.entries.clear();
  std::optional<hash128_value> chain;
  for (auto next = r.log.applied.next();; ++next) {
    const auto key = log_key(next);
    std::optional<wire::decoded_entry> found;
    for (const auto* rows : {&image.log, &image.log_before})
      if (const auto* row = find(*rows, as_text(key)); row && !found)
        if (auto e = wire::decode_log_entry(*row, chain)) found = std::move(*e);
    if (!found || found->what.index != next) break;
    chain = found->chain;
    r.log.entries.push_back(std::move(found->what));
  }
  r.log.snapshot.index = r.log.applied;
  r.log.snapshot.term = r.log.entries.empty() ? r.log.hard.current : r.log.entries.front().term;
}

constexpr std::array<std::string_view, 5> end_names = {"left", "removed", "outdated", "given up", "forgotten"};
constexpr std::string_view former_key = "former", others_key = "other_clusters", comparisons_key = "comparisons";
constexpr std::string_view replacement_key = "replacement", old_voters_key = "old_voters", only_copy_key = "only_copy";

// meta keys: identity, node_key, boot_epoch, ended, acceptor, data_groups, level_held, passive, former, other_clusters,
// replacement, old_voters, only_copy, lease_grantor, comparisons; of the log hard_state, log_base, applied.
result<void> load_log(const disk::image& image, recovered_state& r, bool salvage) {
  const auto in_meta = [&](std::string_view what) { return find(image.meta, as_text(log_meta_key(what))); };
  if (const auto* v = in_meta("hard_state")) {
    auto h = wire::decode_hard_state(*v);
    if (!h) return broken("term and vote do not decode");
    r.log.hard = *h;
  }
  if (const auto* v = in_meta("log_base")) {
    auto m = wire::decode_snapshot_meta(*v);
    if (!m || !m->meta.conf.well_formed()) return broken("the log's start does not decode");
    r.log.snapshot = m->meta;
    r.base_chain = m->chain;
  }
  r.log.hard.current = std::max(r.log.hard.current, r.log.snapshot.term);
  r.log.applied = r.log.snapshot.index;
  if (const auto* v = in_meta("applied")) {
    const auto n = from_big_endian(*v);
    if (!n) return broken("the applied index does not decode");
    r.log.applied = std::max(log_index(*n), r.log.snapshot.index);
  }
  auto found = read_log(image, r.log.snapshot.index, r.base_chain, r.log.snapshot.term);
  if (!found) return tl::unexpected(found.error());
  r.log.entries = std::move(found->entries);
  r.log.commit = std::max(log_index(found->committed.index), r.log.applied);
  r.held = std::move(found->committed.held);
  r.log_chain = found->last;
  // What it acknowledged last has to be whole: nobody else can say what that was.
  if (found->what.empty()) found->what = image.log_damage;
  if (!found->what.empty() && salvage) {
    r.left_out = image.log_damage.empty() ? found->what : image.log_damage;
    keep_what_follows(image, r);
    return {};
  }
  if (!found->what.empty() && r.log.entries.empty()) return broken(std::move(found->what));
  if (r.log.applied > r.log.last())
    return broken(fmt::format("state is at {} but the log ends at {}", r.log.applied, r.log.last()));
  if (r.log.commit > r.log.last())
    return broken(fmt::format("entry {} was committed but the log ends at {}", r.log.commit, r.log.last()));
  if (!r.log.entries.empty() && r.log.entries.back().term > r.log.hard.current)
    return broken("the log has a later term than the vote record");
  if (found->damaged) r.damaged = damage{std::move(found->what), std::max(*found->damaged, r.log.commit), found->first};
  return {};
}

result<void> load_cursors(const disk::image& image, recovered_state& r) {
  for (const auto& [key, value] : image.local) {
    const auto text = as_text(key);
    cursor c;
    if (!text.starts_with("cursor/") || value.size() != 16) return broken("a cursor does not decode");
    c.id = *from_big_endian(byte_view(value).first(8));
    c.ordinal = *from_big_endian(byte_view(value).last(8));
    r.cursors[std::string(text.substr(7))] = c;
  }
  return {};
}

result<void> load_state(const disk::image& image, recovered_state& r) {
  auto what = image.state_damage;
  for (const auto& [key, value] : image.state) {
    if (r.packed.add(key, value)) continue;
    auto record = wire::decode_record(key, value);
    if (!record && what.empty()) what = "a state record does not decode";
    if (record) r.state.push_back(std::move(*record));
  }
  if (!what.empty() && !r.damaged) {
    r.damaged = damage{std::move(what), r.log.commit, {}};
    if (!r.log.entries.empty()) wire::encode_log_entry(r.log.entries.front(), r.base_chain, r.damaged->chain);
  }
  if (r.damaged && !has_peers(r)) return broken(r.damaged->what);
  if (r.damaged) {
    r.state.clear();
    r.packed = {};
  }
  return load_cursors(image, r);
}

bytes encoded(const former_cluster& f) {
  auto b = big_endian(static_cast<std::uint64_t>(f.locks.count()));
  put_big_endian(b, f.grants.value);
  return b;
}

/// Calls f(command) for all that the log still has, until it is false.
template <class F>
bool each_command(const recovered_state& r, F f) {
  return std::ranges::all_of(r.log.entries, [&](const raft::entry& e) {
    if (!is_command(e.kind)) return true;
    const auto all = wire::decode_commands(e.payload.view());
    return all && std::ranges::all_of(*all, f);
  });
}

}  // namespace

bool always_alone(const recovered_state& r) {
  if (r.damaged || has_peers(r) || !r.acceptor.committed) return false;
  const auto is_other = [&](const machine::record& x) {
    const auto* m = get_if<machine::member_record>(&x);
    return m != nullptr && m->id != r.self;
  };
  return std::ranges::none_of(r.state, is_other) && each_command(r, [&](const machine::command& c) {
           const auto* a = get_if<machine::add_member>(&c.body);
           return a == nullptr || a->id == r.self;
         });
}

bool never_used(const recovered_state& r) {
  return r.log.snapshot.index == log_index(1) && r.acceptor.committed && r.acceptor.committed->lists(r.self) &&
         always_alone(r) && each_command(r, [](const machine::command& c) {
           return traits_of(c.body).does == machine::effect::housekeeping;
         });
}

former_cluster former_of(const recovered_state& r) {
  former_cluster f{.grants = r.log.last()};
  for (const auto& x : r.state)
    if (const auto* g = get_if<machine::global_record>(&x)) f.grants.value += g->grants_ahead;
  for (const auto& x : r.state)
    if (const auto* s = get_if<machine::session_record>(&x); s != nullptr && s->node == r.self)
      f.locks = std::max(f.locks, s->ttl);
  std::ignore = each_command(r, [&](const machine::command& c) {
    if (const auto* s = get_if<machine::open_session>(&c.body); s != nullptr && s->node == r.self)
      f.locks = std::max(f.locks, s->ttl);
    return true;
  });
  return f;
}

disk::op forget_former() { return disk::erase(disk::space::meta, to_bytes(former_key)); }
disk::op keep_other_clusters(bytes b) { return disk::put(disk::space::meta, to_bytes(others_key), std::move(b)); }
disk::op keep_replacement(bytes b) { return disk::put(disk::space::meta, to_bytes(replacement_key), std::move(b)); }

disk::op keep_only_copy_since(wall_time t) {
  return disk::put(disk::space::meta, to_bytes(only_copy_key),
                   big_endian(static_cast<std::uint64_t>(t.time_since_epoch().count())));
}

disk::op forget_old_voters() { return disk::erase(disk::space::meta, to_bytes(old_voters_key)); }

disk::op keep_old_voters(const std::vector<address>& all) {
  std::string lines;
  for (const auto& at : all) lines += at.str() + '\n';
  return disk::put(disk::space::meta, to_bytes(old_voters_key), to_bytes(lines));
}

disk::op keep_comparisons(const comparison_history& h) {
  auto value = big_endian(static_cast<std::uint64_t>(h.last_marker.time_since_epoch().count()));
  for (const auto id : h.suspects)
    for (const auto n : {id.hi, id.lo}) put_big_endian(value, n);
  return disk::put(disk::space::meta, to_bytes(comparisons_key), std::move(value));
}

bytes state_memory_begin() { return machine::memory_begin(); }
bytes state_memory_end() { return machine::memory_end(); }

std::optional<disk::op> format_of(feature_level level) {
  if (level == first_level) return std::nullopt;
  return disk::need_format(disk::format_at(level));
}

disk::batch installed_writes(const raft::snapshot_meta& meta, hash128_value chain, bool kept,
                             const std::vector<machine::record>& state) {
  const auto behind = kept ? log_key(meta.index.next()) : log_end();
  disk::batch b{disk::erase_range(disk::space::log, log_key(log_index(0)), behind),
                disk::put(disk::space::meta, log_meta_key("log_base"), wire::encode(meta, chain)),
                disk::put(disk::space::meta, log_meta_key("applied"), big_endian(meta.index.value))};
  for (const auto& r : state)
    if (const auto* globals = get_if<machine::global_record>(&r))
      if (auto format = format_of(globals->level)) b.push_back(std::move(*format));
  return b;
}

disk::op keep_node_key(byte_view key) { return disk::put(disk::space::meta, to_bytes("node_key"), copy(key)); }

disk::op mark_ended(end_of_identity why) {
  return disk::put(disk::space::meta, to_bytes("ended"), to_bytes(end_names[static_cast<std::size_t>(why)]));
}

namespace {
disk::op mark(std::string_view what, bool there) {
  return there ? disk::put(disk::space::meta, to_bytes(what), bytes()) : disk::erase(disk::space::meta, to_bytes(what));
}
}  // namespace

disk::op mark_level_held(bool held) { return mark("level_held", held); }
disk::op mark_lease_grantor() { return mark("lease_grantor", true); }
bool was_passivated(const disk::image& image) { return find(image.meta, "passive") != nullptr; }
disk::op mark_passive(bool passive) { return mark("passive", passive); }

std::string farewell(end_of_identity e) {
  if (e == end_of_identity::forgotten)
    return "this node was offline for so long that it lost its membership: start it again, and it joins with a new "
           "identity";
  const auto what = [&] {
    switch (e) {
      case end_of_identity::left:
        return "this node has left its cluster";
      case end_of_identity::removed:
        return "this node was removed from its cluster";
      case end_of_identity::given_up:
        return "this node has abandoned its cluster";
      case end_of_identity::outdated:
      case end_of_identity::forgotten:
        break;
    }
    return "this data directory is an older copy of the node's data (a restored backup or a cloned disk), or its disk "
           "has lost writes, so it lacks votes and entries that the node acknowledged";
  };
  return fmt::format("{}: run it with --rejoin to come back with a new identity{}", what(),
                     e == end_of_identity::outdated
                         ? ". If a majority of the voters was rolled back, do not rejoin: stop all nodes, and run "
                           "coterie cluster recover on the newest data directory"
                         : "");
}

namespace {
// Four bytes of a number, for a version that has several logs.
bytes of_log(std::uint8_t number, log_index i) {
  bytes key;
  key.reserve(4 + sizeof i.value);
  key = {{}, {}, {}, std::byte(number)};
  put_big_endian(key, i.value);
  return key;
}
}  // namespace

bytes log_key(log_index i) { return of_log(0, i); }
bytes log_end() { return of_log(1, log_index(0)); }

std::optional<log_index> parse_log_key(const bytes& key) {
  if (key.size() != 12 || key >= log_end()) return std::nullopt;
  return log_index(*from_big_endian(byte_view(key).subspan(4)));
}

bytes log_meta_key(std::string_view what) { return to_bytes("0/" + std::string(what)); }

disk::op mark_committed(log_index i, const std::vector<raft::acknowledged>& held) {
  auto value = big_endian(i.value);
  for (const auto& a : held)
    for (const auto n : {a.who.hi, a.who.lo, a.boot.value, a.upto.value}) put_big_endian(value, n);
  return disk::put(disk::space::log, log_key(log_index(0)), std::move(value));
}

disk::op erase_log(log_index from) { return disk::erase_range(disk::space::log, log_key(from), log_end()); }

bytes cursor_key(std::string_view place) { return to_bytes("cursor/" + std::string(place)); }
bytes cursor_value(cursor c) {
  auto b = big_endian(c.id);
  const auto o = big_endian(c.ordinal);
  b.insert(b.end(), o.begin(), o.end());
  return b;
}

void restore(machine::machine& m, const std::vector<machine::record>& records, packed_records packed) {
  m.restore(records, [&](const machine::record_sink& add) {
    packed.drain([&](const machine::record& r, byte_view) { add(r); });
  });
}

namespace {
void restore_or_bootstrap(machine::machine& m, const recovered_state& r, packed_records packed) {
  const auto& founded = r.acceptor.committed;
  if (r.state.empty() && r.log.applied <= log_index(1) && founded && founded->lists(r.self))
    m.bootstrap(founder_members(*founded));
  else
    restore(m, r.state, std::move(packed));
}
}  // namespace

void restore(machine::machine& m, const recovered_state& r) { restore_or_bootstrap(m, r, r.packed); }
void restore_and_release(machine::machine& m, recovered_state& r) {
  restore_or_bootstrap(m, r, std::exchange(r.packed, {}));
}

disk::op state_write(machine::write w) {
  const auto in = disk::space::state;
  if (auto* p = std::get_if<machine::put>(&w)) {
    auto key = machine::key_of(p->value);
    COTERIE_ASSERT(static_cast<char>(key.front()) == class_of(p->value));
    return disk::put(in, std::move(key), wire::encode(p->value));
  }
  if (auto* e = std::get_if<machine::erase>(&w)) return disk::erase(in, std::move(e->key), e->frees);
  auto& range = std::get<machine::erase_range>(w);
  return disk::erase_range(in, std::move(range.from), std::move(range.to));
}

disk::batch state_writes(machine::machine& m) {
  disk::batch b;
  for (auto& w : m.take_writes()) b.push_back(state_write(std::move(w)));
  return b;
}

raft::snapshot_meta founder_base(const swim::genesis_record& r) {
  raft::snapshot_meta m{log_index(1), term_number(1), {}};
  m.conf.voters = r.voters;
  for (const auto& s : r.seeds)
    if (s.id && std::find(r.voters.begin(), r.voters.end(), s.id) == r.voters.end()) m.conf.learners.push_back(s.id);
  std::sort(m.conf.voters.begin(), m.conf.voters.end());
  std::sort(m.conf.learners.begin(), m.conf.learners.end());
  return m;
}

std::vector<machine::member_record> founder_members(const swim::genesis_record& r) {
  std::vector<machine::member_record> members;
  for (const auto& s : r.seeds)
    if (s.id) members.push_back({.id = s.id, .name = s.name, .at = s.at, .view_joined = 1});
  return members;
}

namespace {

std::vector<address> read_old_voters(std::string_view lines) {
  std::vector<address> all;
  for (auto end = lines.find('\n'); end != lines.npos; lines.remove_prefix(end + 1), end = lines.find('\n'))
    if (auto at = address::parse(lines.substr(0, end))) all.push_back(std::move(*at));
  return all;
}

/// What the disk has of a living identity.
result<void> load_living(const disk::image& image, const bytes& identity, recovered_state& r, bool salvage) {
  const auto id = node_id::parse(as_text(identity));
  const auto* epoch = find(image.meta, "boot_epoch");
  const auto last = epoch ? from_big_endian(*epoch) : std::nullopt;
  if (!id || !last) return broken("the node's identity does not decode");
  r.self = *id;
  r.boot = boot_epoch(*last + 1);
  r.level_held = find(image.meta, "level_held") != nullptr;
  r.lease_grantor = find(image.meta, "lease_grantor") != nullptr;
  r.passive = was_passivated(image);
  if (const auto* v = find(image.meta, "node_key")) r.node_key = copy(*v);
  if (const auto* v = find(image.meta, others_key)) r.other_clusters = copy(*v);
  if (const auto* v = find(image.meta, replacement_key)) r.replacement = copy(*v);
  if (const auto* v = find(image.meta, old_voters_key)) r.old_voters = read_old_voters(as_text(*v));
  if (const auto* v = find(image.meta, only_copy_key))
    r.only_copy_since = wall_time(std::chrono::milliseconds(from_big_endian(*v).value_or(0)));
  if (const auto* v = find(image.meta, comparisons_key)) r.comparisons = read_comparisons(*v);
  if (const auto* v = find(image.meta, former_key); v != nullptr && v->size() == 16)
    r.former = {std::chrono::milliseconds(*from_big_endian(byte_view(*v).first(8))),
                log_index(*from_big_endian(byte_view(*v).last(8)))};
  if (const auto* v = find(image.meta, "acceptor")) {
    auto a = wire::decode_acceptor(*v);
    if (!a) return broken("the genesis record does not decode");
    r.acceptor = std::move(*a);
  }
  // What a founder starts from is not written: it follows from the genesis record.
  if (r.acceptor.committed && r.acceptor.committed->lists(r.self)) r.log.snapshot = founder_base(*r.acceptor.committed);
  if (auto ok = check_logs(image); !ok) return ok;
  if (auto ok = load_log(image, r, salvage); !ok) return ok;
  return load_state(image, r);
}

/// It took a cluster's id, and has no place there as far as it knows: nobody counts on its vote or memory.
bool is_waiting_to_join(const recovered_state& r) {
  const auto is_own = [&](const machine::record& x) {
    const auto* m = get_if<machine::member_record>(&x);
    return m != nullptr && m->id == r.self;
  };
  const auto counts_on_it = [&](const raft::entry& e) { return e.conf.contains(r.self); };
  return r.acceptor.committed && !r.acceptor.committed->lists(r.self) && !r.damaged && !r.log.hard.vote &&
         !r.log.snapshot.conf.contains(r.self) && std::ranges::none_of(r.log.entries, counts_on_it) &&
         std::ranges::none_of(r.state, is_own) && each_command(r, [&](const machine::command& c) {
           const auto* m = get_if<machine::add_member>(&c.body);
           return m == nullptr || m->id != r.self;
         });
}

/// The node begins as somebody else: what people want of the machine stays.
void begin_anew(prepared& p) {
  const bool passive = p.state.passive;
  p.state = {};
  p.state.passive = passive;
  p.first_write = disk::erase_everything();
  if (passive) p.first_write.push_back(mark_passive(true));
}

void take_new_identity(prepared& p, std::uint64_t random_hi, std::uint64_t random_lo) {
  p.state.self = node_id{random_hi, random_lo | 1};
  p.state.boot = boot_epoch(1);
  p.first_write.push_back(disk::put(disk::space::meta, to_bytes("identity"), to_bytes(p.state.self.str())));
  p.first_write.push_back(disk::put(disk::space::meta, to_bytes(other_logs), big_endian(0)));
}

void count_boot(prepared& p) {
  p.first_write.push_back(disk::put(disk::space::meta, to_bytes("boot_epoch"), big_endian(p.state.boot.value)));
}

/// The stored data may be the last copy, so it is set aside, and only once a member has answered.
void prepare_rejoin(const disk::image& image, prepared& p) {
  const auto* stored = find(image.meta, "acceptor");
  p.leaves = stored != nullptr ? wire::decode_acceptor(*stored).value_or(swim::acceptor_state()).id : cluster_id();
  p.needs_member = true;
  p.state.passive = was_passivated(image);
  begin_anew(p);
}

/// Its cluster may be gone meanwhile. If not, its seeds show it again.
void forget_cluster(prepared& p) {
  auto& r = p.state;
  r.acceptor.id = {};
  r.acceptor.committed.reset();
  r.log = {};
  r.log_chain = r.base_chain = {};
  r.state.clear();
  r.packed = {};
  p.first_write = {disk::erase_range(disk::space::log, {}, {}), disk::erase_range(disk::space::state, {}, {}),
                   disk::put(disk::space::meta, to_bytes("acceptor"), wire::encode(r.acceptor))};
  for (const auto* key : {"hard_state", "log_base", "applied"})
    p.first_write.push_back(disk::erase(disk::space::meta, log_meta_key(key)));
}

result<prepared> read_home(const disk::image& image, std::uint64_t random_hi, std::uint64_t random_lo, bool rejoin,
                           bool salvage, bool seeds_name_others) {
  prepared p;
  auto& r = p.state;
  const auto* identity = find(image.meta, "identity");
  const auto* ended = find(image.meta, "ended");
  const bool given_up = ended && as_text(*ended) == end_names[static_cast<std::size_t>(end_of_identity::given_up)];
  if (ended && identity && (given_up || salvage)) {
    if (auto ok = load_living(image, *identity, r, salvage); !ok) return tl::unexpected(ok.error());
    if (salvage) return p;
    p.leaves = r.acceptor.id;
    const auto former = former_of(r);
    begin_anew(p);
    r.former = former;
    p.first_write.push_back(disk::put(disk::space::meta, to_bytes(former_key), encoded(former)));
    identity = nullptr;
  } else if (ended) {
    const auto name = std::find(end_names.begin(), end_names.end(), as_text(*ended));
    if (name == end_names.end()) return broken("the record of why the node left its cluster does not decode");
    const auto why = static_cast<end_of_identity>(name - end_names.begin());
    if (!rejoin && why != end_of_identity::forgotten) return fail(errc::closed, farewell(why));
    if (why != end_of_identity::forgotten) {
      prepare_rejoin(image, p);
    } else {
      r.passive = was_passivated(image);
      begin_anew(p);
      std::erase_if(p.first_write, [](const disk::op& o) { return o.in == disk::space::local; });
      if (auto ok = load_cursors(image, r); !ok) return tl::unexpected(ok.error());
    }
    identity = nullptr;
  } else if (identity) {
    if (auto ok = load_living(image, *identity, r, salvage); !ok) return tl::unexpected(ok.error());
    if (!salvage && seeds_name_others && is_waiting_to_join(r)) forget_cluster(p);
    if (!salvage && seeds_name_others && never_used(r)) {
      p.note = fmt::format(
          "this node's single-node cluster {} was never used, so it is dropped and the node joins the cluster of its "
          "seeds",
          r.acceptor.id.short_str());
      begin_anew(p);
      identity = nullptr;
    }
  } else if (!image.meta.empty() || !image.log.empty() || !image.state.empty()) {
    return broken("there is state but no identity");
  }
  if (!identity) take_new_identity(p, random_hi, random_lo);
  count_boot(p);
  return p;
}

}  // namespace

prepared replace_damaged(const disk::image& image, std::uint64_t random_hi, std::uint64_t random_lo) {
  prepared p;
  prepare_rejoin(image, p);
  take_new_identity(p, random_hi, random_lo);
  count_boot(p);
  return p;
}

bool names_other_member(const disk::image& image) {
  const auto r = salvage(image);
  if (!r) return false;
  if (r->damaged) return has_peers(*r);
  machine::machine state;
  restore(state, *r);
  std::set<node_id> others;
  for (const auto& [id, m] : state.members())
    if (!m.removed) others.insert(id);
  std::ignore = each_command(*r, [&](const machine::command& c) {
    if (const auto* added = get_if<machine::add_member>(&c.body)) others.insert(added->id);
    if (const auto* removed = get_if<machine::remove_member>(&c.body)) others.erase(removed->id);
    return true;
  });
  others.erase(r->self);
  return !others.empty();
}

bool gives_way_to_seeds(const recovered_state& r) { return never_used(r) || is_waiting_to_join(r); }

result<prepared> recover(const disk::image& image, std::uint64_t random_hi, std::uint64_t random_lo, bool rejoin,
                         bool seeds_name_others) {
  return read_home(image, random_hi, random_lo, rejoin, false, seeds_name_others);
}

result<recovered_state> salvage(const disk::image& image) {
  return read_home(image, 1, 1, false, true, false).map([](auto&& p) { return std::move(p.state); });
}

}  // namespace coterie::engine
