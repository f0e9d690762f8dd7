// Makes the home of a new cluster's first node out of a snapshot file or of another home. Runs in the caller's thread;
// nothing else of the runtime is involved.
#include <array>
#include <fstream>
#include <functional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "api/edge.hpp"
#include "base/internal_error.hpp"
#include "coterie/backup.hpp"
#include "kernel/log/recovery.hpp"
#include "machine/check.hpp"
#include "node/new_cluster.hpp"
#include "runtime/clocks.hpp"
#include "runtime/rejoining.hpp"
#include "runtime/start.hpp"
#include "services/snapshots/protocol.hpp"
#include "services/tokens/tokens.hpp"
#include "store/store.hpp"
#include "threads/threads.hpp"
#include "wire/codec.hpp"
#include "zones/database.hpp"

namespace coterie {
namespace {

using disk_items = std::vector<disk::item>;

/// Where the state comes from: gives it in key order, a part at a time.
struct origin {
  std::string cluster;
  cluster_id id;
  log_index index;
  term_number term;
  std::string warning;
  std::vector<node_id> voters;
};

/// Adds what the operator has to check, because the saved state cannot know what happened later.
std::string with_warnings(const std::string& warning, const machine::machine& state,
                          const machine::restored_jobs& jobs) {
  std::vector<std::string> all, tokens;
  if (!warning.empty()) all.push_back(warning);
  for (const auto& [name, token] : tokens_in(state).all()) tokens.push_back(name);
  if (!tokens.empty())
    all.push_back(
        fmt::format("these API tokens were restored, even if they were revoked after this state was saved: {}. "
                    "Start the node without --api, and revoke unwanted ones with `coterie token remove NAME`",
                    fmt::join(tokens, ", ")));
  if (!jobs.lost.empty())
    all.push_back(
        fmt::format("the old cluster may have run these jobs after this state was saved, so their due runs are "
                    "recorded as lost: {}. Start those that still have to run with `coterie job run ID`",
                    fmt::join(jobs.lost, ", ")));
  if (!jobs.paused.empty())
    all.push_back(
        fmt::format("these jobs were paused, because this machine does not know their time zones: {}. Install tzdata, "
                    "and run `coterie job resume ID`, which skips the times that have passed",
                    fmt::join(jobs.paused, ", ")));
  return fmt::format("{}", fmt::join(all, "; "));
}

/// The home in the making. Until commit() it is an empty one.
class building {
 public:
  static result<building> begin(const new_home& o) {
    auto at = address::parse(o.advertise);
    if (!at) return tl::unexpected(at.error());
    if (o.name.empty() || o.local_home.empty())
      return fail(errc::bad_argument,
                  "restoring or recovering creates a new cluster, whose first node needs a name and a data directory: "
                  "set both");
    if (o.name.size() > 255 || o.cluster.size() > 255)
      return fail(errc::bad_name, "the name of the node or the cluster has more than 255 bytes: use a shorter one");
    if (const auto ok = machine::check_name("node", o.name); !ok) return tl::unexpected(ok.error());
    const runtime::signals_blocked deaf;  // the store starts threads
    auto s = store::open(o.local_home);
    if (!s) return tl::unexpected(s.error());
    const auto there = (*s)->load(engine::state_memory_begin(), engine::state_memory_end());
    if (!there) return tl::unexpected(there.error());
    if (!there->meta.empty() || !there->log.empty() || !there->state.empty())
      return fail(errc::exists,
                  fmt::format("{} already contains a node's data: specify an empty directory", o.local_home.string()));
    if (auto ok = (*s)->install_begin(); !ok) return tl::unexpected(ok.error());
    return building(o, std::move(*at), std::move(*s));
  }

  result<void> add(const disk_items& part) {
    for (const auto& [key, value] : part) {
      if (key < engine::state_memory_begin() || key >= engine::state_memory_end()) continue;
      auto r = wire::decode_record(key, value);
      if (!r)
        return fail(errc::bad_argument,
                    "a record in the saved state cannot be decoded: it is damaged or was written by a newer version");
      if (engine::concerns_first_node(*r) || holds_alternative<machine::token_record>(*r))
        memory_.push_back(std::move(*r));
    }
    return store_->install_chunk(part);
  }

  /// Also stores the unsaved changes of `m`, which the entries after the saved state have made.
  result<restored> commit(const origin& from, machine::machine m) {
    engine::new_cluster c;
    c.cluster = options_.cluster.empty() ? from.cluster : options_.cluster;
    c.set_origin(from.id);
    c.self = node_id{runtime::random_word(), runtime::random_word() | 1};
    c.name = options_.name;
    c.at = runtime::as_registered(at_, c.name, m);
    c.old_voters = from.voters;
    c.index = from.index;
    c.term = from.term;
    c.now = runtime::read_clocks().wall;
    const auto rules = m.time_zones().empty() ? calendar::zone_set() : zones::load(zones::system_folder());
    const auto jobs = engine::lose_due_runs(c, m, &rules);
    auto rest = engine::state_writes(m);
    auto b = engine::first_node(c, m);
    rest.insert(rest.end(), std::make_move_iterator(b.begin()), std::make_move_iterator(b.end()));
    if (auto ok = store_->install_commit(rest); !ok) return tl::unexpected(ok.error());
    if (auto ok = store_->mark_synced(); !ok) return tl::unexpected(ok.error());
    // As a start will read it: what was made must be something that a node can start with.
    const auto image = store_->load(engine::state_memory_begin(), engine::state_memory_end());
    if (!image) return tl::unexpected(image.error());
    const auto found = engine::recover(*image, 1, 1, false);
    if (!found) return tl::unexpected(found.error());
    return restored{c.cluster, found->state.acceptor.id.str(), from.index.value, with_warnings(from.warning, m, jobs),
                    jobs.lost};
  }

  /// Returns only the tokens and the records that founding changes. The new cluster takes all other records as they
  /// are.
  machine::machine memory() const {
    machine::machine m;
    m.restore(memory_);
    return m;
  }

 private:
  building(const new_home& o, address at, std::unique_ptr<store> s)
      : options_(o), at_(std::move(at)), store_(std::move(s)) {}

  new_home options_;
  address at_;
  std::unique_ptr<store> store_;
  std::vector<machine::record> memory_;
};

// ---- from a snapshot file: the answers of a node, frame by frame, as they came -------------------------------------

result<wire::snapshot_page> read_page(std::ifstream& in, const std::string& name, bool is_first) {
  const auto offset = static_cast<std::int64_t>(in.tellg());  // A pipe has none.
  const auto where = offset < 0 ? "" : fmt::format(" at byte {}", offset);
  const auto bad = [&](const std::string& why) {
    return fail(errc::bad_argument,
                fmt::format("{} is not a complete snapshot ({}{}): use another copy", name, why, where));
  };
  std::array<std::byte, wire::header_size> head{};
  if (!in.read(reinterpret_cast<char*>(head.data()), head.size())) return bad("unexpected end of file");
  const auto h = wire::parse_header(head);
  if (!h && is_first)
    return fail(
        errc::bad_argument,
        name + " is not a coterie snapshot: if it is compressed or in an archive, decompress or extract it first");
  if (!h) return bad("damaged header");
  bytes body(h->body_size());
  if (!in.read(reinterpret_cast<char*>(body.data()), static_cast<std::streamsize>(body.size())))
    return bad("unexpected end of file");
  if (h->kind != wire::frame_kind::response || !wire::verify(*h, head, body)) return bad("checksum mismatch");
  auto r = wire::decode_response(body);
  if (!r) return bad(r.error().message);
  auto* page = get_if<wire::snapshot_page>(&r->what);
  if (page == nullptr) return bad("unexpected content");
  return std::move(*page);
}

result<restored> from_snapshot(const std::filesystem::path& file, const new_home& o) {
  std::ifstream in(file, std::ios::binary);
  if (!in)
    return fail(
        errc::bad_argument,
        fmt::format("{} cannot be read: check that it exists and that you have permission to read it", file.string()));
  auto page = read_page(in, file.string(), true);
  if (!page) return tl::unexpected(page.error());
  const auto first = *page;
  auto home = building::begin(o);
  if (!home) return tl::unexpected(home.error());
  for (;;) {
    if (page->id != first.id || page->index != first.index || page->view != first.view)
      return fail(errc::bad_argument,
                  fmt::format("{} is made of parts of different snapshots: use another copy", file.string()));
    if (auto ok = home->add(page->items); !ok) return tl::unexpected(ok.error());
    if (!page->more) break;
    page = read_page(in, file.string(), false);
    if (!page) return tl::unexpected(page.error());
  }
  if (in.peek() != std::ifstream::traits_type::eof())
    return fail(errc::bad_argument,
                fmt::format("{} has extra data after the end of the snapshot: use another copy", file.string()));
  return home->commit({first.cluster, first.id, first.index, first.term, {}, first.voters}, home->memory());
}

// ---- from the home of a node that is stopped -----------------------------------------------------------------------

result<void> check_cut(const engine::recovered_state& r, log_index before) {
  if (before <= r.log.applied)
    return fail(errc::bad_argument,
                fmt::format("log entry {} cannot be omitted, because this node's saved state already contains the "
                            "entries up to {}: check the index, or recover from this node without omitting entries",
                            before.value, r.log.applied.value));
  // Such a log may also lack earlier entries, which were acknowledged.
  if (before > r.log.last())
    return fail(errc::bad_argument,
                fmt::format("log entry {} cannot be omitted, because this node's log ends at entry {}: check the "
                            "index, or use another node's data directory",
                            before.value, r.log.last().value));
  return {};
}

/// Returns false if the entry cannot be decoded. After a failure, the state may be half changed.
result<bool> apply_entry(const raft::entry& e, machine::machine& state) try {
  if (!is_command(e.kind)) return true;
  auto commands = wire::decode_commands(e.payload.view());
  if (!commands) return false;
  for (auto& c : *commands) state.apply(e.index, e.term, std::move(c));
  return true;
} catch (...) {
  return fail(errc::unavailable,
              fmt::format("log entry {0} of term {1} cannot be applied ({2}): try again with enough memory and the "
                          "newest version, or else omit it and all later entries with coterie cluster recover "
                          "--before {0}",
                          e.index.value, e.term.value, exception_text(std::current_exception())));
}

/// Applies the entries that follow the saved state, and returns warnings about those that it left out. Omitted entries
/// are not even decoded, because that may be what fails.
result<std::vector<std::string>> replay(const engine::recovered_state& r, const recovery_options& how,
                                        machine::machine& state) {
  std::vector<std::uint64_t> skipped;
  for (const auto& e : r.log.entries) {
    if (e.index <= r.log.applied) continue;
    const auto report = [&](recovery_action action) {
      if (how.on_entry) how.on_entry({action, e.index.value, e.term.value, is_command(e.kind) ? e.payload.size() : 0});
    };
    const bool is_omitted = how.before && e.index.value >= *how.before;
    report(is_omitted ? recovery_action::omit : recovery_action::apply);
    if (is_omitted) continue;
    const auto is_decoded = apply_entry(e, state);
    if (!is_decoded) return tl::unexpected(is_decoded.error());
    if (*is_decoded) continue;
    report(recovery_action::skip);
    skipped.push_back(e.index.value);
  }
  std::vector<std::string> warnings;
  if (!skipped.empty())
    warnings.push_back(fmt::format("these log entries cannot be decoded and were skipped, so their writes are lost: {}",
                                   fmt::join(skipped, ", ")));
  if (how.before)
    warnings.push_back(
        fmt::format("log entries {} to {} were omitted, so their writes are lost", *how.before, r.log.last().value));
  return warnings;
}

result<restored> from_home_once(const std::filesystem::path& old, const new_home& o, const recovery_options& how) {
  if (const auto previous = runtime::pending_rejoin(old); previous && std::filesystem::is_directory(*previous / "db"))
    return fail(errc::bad_argument, fmt::format("the node in {} was rejoining, and had not caught up: recover from its "
                                                "previous data in {}, or from another node",
                                                old.string(), previous->string()));
  if (!std::filesystem::is_directory(old / "db"))
    return fail(errc::bad_argument, fmt::format("{} is not a node's data directory", old.string()));
  auto loaded = runtime::load_store(old);
  if (!loaded) return tl::unexpected(loaded.error());
  auto& s = *loaded->disk;
  const auto found = engine::salvage(loaded->image);
  if (!found) return tl::unexpected(found.error());
  const auto& r = *found;
  if (r.damaged)
    return fail(errc::unavailable, fmt::format("the data in {} is damaged ({}): use another node's data directory, or "
                                               "start the damaged node so that its peers can repair it",
                                               old.string(), r.damaged->what));
  if (!r.acceptor.committed || !r.log.last())
    return fail(errc::bad_argument, fmt::format("the node that used {} was never in a cluster, or never received its "
                                                "state: use the data directory of a former member",
                                                old.string()));
  if (how.before)
    if (auto ok = check_cut(r, log_index(*how.before)); !ok) return tl::unexpected(ok.error());

  auto home = building::begin(o);
  if (!home) return tl::unexpected(home.error());
  store::query q;  // of the state
  for (bool more = true; more;) {
    auto page = s.range(q);
    if (!page) return tl::unexpected(page.error());
    if (auto ok = home->add(page->items); !ok) return tl::unexpected(ok.error());
    more = page->more;
    if (!page->items.empty()) q.from = disk::key_behind(page->items.back().first);
  }
  machine::machine m;
  engine::restore(m, r);
  auto warnings = replay(r, how, m);
  if (!warnings) return tl::unexpected(warnings.error());
  if (const auto lost = s.damage().value_or(r.left_out); !lost.empty())
    warnings->push_back(fmt::format("entries that this node had acknowledged may be missing: {}", lost));
  // The new log begins beyond the omitted entries too, because another node may have made fencing tokens of them.
  const auto last = r.log.last();
  const auto term = r.log.entries.empty() ? r.log.snapshot.term : r.log.entries.back().term;
  const auto warning = fmt::format("{}", fmt::join(*warnings, "; "));
  auto voters = r.log.snapshot.conf.voters;
  for (const auto& e : r.log.entries)
    if (e.kind == raft::entry_kind::configuration) voters = e.conf.voters;
  auto made = home->commit({r.acceptor.committed->cluster, r.acceptor.id, last, term, warning, voters}, std::move(m));
  if (made && how.before) made->index = *how.before - 1;
  return made;
}

/// Who meets a damaged table ends there, and the next one knows what is left.
result<restored> from_home(const std::filesystem::path& old, const new_home& o, const recovery_options& how) {
  auto r = from_home_once(old, o, how);
  return !r && r.error().code == errc::closed ? from_home_once(old, o, how) : r;
}

}  // namespace

restored restore_snapshot(const std::filesystem::path& f, const new_home& o) {
  return runtime::or_throw(from_snapshot(f, o));
}
restored restore_snapshot(const std::filesystem::path& f, const new_home& o, std::error_code& ec) {
  return runtime::or_code(from_snapshot(f, o), ec);
}
restored recover_from_home(const std::filesystem::path& h, const new_home& o) {
  return runtime::or_throw(from_home(h, o, {}));
}
restored recover_from_home(const std::filesystem::path& h, const new_home& o, std::error_code& ec) {
  return runtime::or_code(from_home(h, o, {}), ec);
}
restored recover_from_home(const std::filesystem::path& h, const new_home& o, const recovery_options& how) {
  return runtime::or_throw(from_home(h, o, how));
}
restored recover_from_home(const std::filesystem::path& h, const new_home& o, const recovery_options& how,
                           std::error_code& ec) {
  return runtime::or_code(from_home(h, o, how), ec);
}

}  // namespace coterie
