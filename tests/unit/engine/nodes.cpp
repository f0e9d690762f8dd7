#include "unit/engine/nodes.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/overloaded.hpp"

#include "support/old_log.hpp"

namespace coterie::test {

nodes::nodes(std::size_t n, engine::options o) : common_(std::move(o)) {
  common_.bootstrap_single = n == 1;
  common_.genesis.listen = 0s;
  for (std::size_t i = 0; i < n; ++i) {
    list_.push_back({.at = address_of(i)});
    if (n > 1) common_.seeds.push_back(address_of(i));
  }
  for (std::size_t i = 0; i < n; ++i) start(i);
  settle();
}

nodes::~nodes() = default;

std::size_t nodes::add(std::string name, std::optional<address> at) {
  auto seeds = common_.seeds;
  if (seeds.empty()) seeds.push_back(address_of(0));
  list_.push_back({.at = at.value_or(address_of(list_.size())), .name = std::move(name), .seeds = std::move(seeds)});
  start(list_.size() - 1);
  settle();
  return list_.size() - 1;
}

std::size_t nodes::add_alone(std::string name) {
  list_.push_back({.at = address_of(list_.size()), .name = std::move(name), .bootstrap = true});
  start(list_.size() - 1);
  settle();
  return list_.size() - 1;
}

void nodes::configure(std::size_t i, std::vector<address> seeds, bool bootstrap) {
  if (!list_[i].over) kill(i);
  list_[i].seeds = std::move(seeds);
  list_[i].bootstrap = bootstrap;
}

bool nodes::active(std::size_t i) const {
  const auto v = list_[i].engine->look();
  return v.raft != nullptr && v.session && v.validity.steady > now_.steady;
}

std::optional<std::size_t> nodes::leader() const {
  for (std::size_t i = 0; i < list_.size(); ++i) {
    const auto* r = list_[i].engine->look().raft;
    if (!list_[i].over && r != nullptr && r->current_role() == raft::role::leader && r->leader_ready()) return i;
  }
  return std::nullopt;
}

std::size_t nodes::logged(std::size_t i, std::string_view part) const {
  return static_cast<std::size_t>(
      std::ranges::count_if(list_[i].log, [&](const auto& l) { return l.text.find(part) != std::string::npos; }));
}

disk::image nodes::image(std::size_t i) const {
  return list_[i].disk.load(engine::state_memory_begin(), engine::state_memory_end());
}

void nodes::run(duration d) {
  for (const auto end = now_.steady + d; now_.steady < end;) {
    pass(10ms);
    while (!under_way_.empty() && under_way_.begin()->first <= now_.steady)
      events_.push_back(std::move(under_way_.extract(under_way_.begin()).mapped()));
    for (std::size_t i = 0; i < list_.size(); ++i)
      if (!list_[i].over && list_[i].engine->next_wake() <= now_.steady) tell(i, engine::wake{});
    settle();
  }
}

bool nodes::run_until_active() {
  return run_until([&] {
    for (std::size_t i = 0; i < list_.size(); ++i)
      if (!list_[i].over && !active(i)) return false;
    return leader().has_value();
  });
}

void nodes::pass(duration d) {
  now_.steady += d;
  now_.boot += d;
  now_.wall += std::chrono::duration_cast<std::chrono::milliseconds>(d);
}

void nodes::tell(std::size_t i, engine::event e) { events_.emplace_back(i, std::move(e)); }

void nodes::settle() {
  while (!events_.empty()) {
    auto [i, e] = std::move(events_.front());
    events_.pop_front();
    if (list_[i].over) continue;
    turn(i, {&e, 1});
  }
}

engine::call_id nodes::call(std::size_t i, wire::request r, std::optional<std::chrono::milliseconds> timeout) {
  const engine::call_id id(++last_call_);
  answers_[id];
  tell(i, engine::call{id, std::move(r), timeout});
  settle();
  return id;
}

std::vector<engine::call_id> nodes::calls(std::size_t i, std::vector<wire::request> all) {
  std::vector<engine::call_id> ids;
  std::vector<engine::event> events;
  for (auto& r : all) {
    ids.emplace_back(++last_call_);
    events.emplace_back(engine::call{ids.back(), std::move(r), {}});
  }
  settle();
  turn(i, events);
  settle();
  return ids;
}

void nodes::cancel(std::size_t i, engine::call_id id) {
  tell(i, engine::cancel_call{id});
  settle();
}

wire::response nodes::take_answer(engine::call_id id) { return std::move(answers_.extract(id).mapped().list.front()); }

std::optional<wire::response> nodes::ask(std::size_t i, wire::request r, duration limit) {
  const auto id = call(i, std::move(r));
  run_until([&] { return !answers_[id].list.empty(); }, limit);
  if (answers_[id].list.empty()) return std::nullopt;
  return answers_[id].list.front();
}

void nodes::cut(std::size_t i, bool off) {
  list_[i].cut = off;
  if (off) end_streams(i, false);
  settle();
}

void nodes::end_streams(std::size_t i, bool refused) {
  for (const auto& [mine, s] : std::exchange(list_[i].streams, {})) {
    list_[s.to].streams.erase(s.there);
    tell(i, engine::stream_down{mine, false, "closed"});
    tell(s.to, engine::stream_down{s.there, refused, "closed"});
  }
}

void nodes::kill(std::size_t i) {
  list_[i].over = true;
  list_[i].disk.kill();
  end_streams(i, true);
  settle();
}

void nodes::wipe(std::size_t i) {
  kill(i);
  list_[i].disk = {};
}

void nodes::replace_disks(feature_level level, wall_time stamp, std::vector<machine::command_body> commands) {
  old_log log{{}, level, stamp, std::move(commands)};
  for (std::size_t i = 0; i < size(); ++i) {
    kill(i);
    log.founders.push_back({old_id(i), name(i), address_of(i), {}});
  }
  for (std::size_t i = 0; i < size(); ++i) list_[i].disk = log.disk_of(i);
}

void nodes::move(std::size_t i, address to, std::vector<address> seeds) {
  if (!list_[i].over) kill(i);
  list_[i].at = std::move(to);
  list_[i].seeds = std::move(seeds);
}

void nodes::exchange(std::size_t i, feature_level level) {
  list_[i].level = level;
  restart(i);
}

void nodes::equip(std::size_t i, wire::plugin_map plugins) {
  list_[i].plugins = std::move(plugins);
  restart(i);
}

void nodes::restart(std::size_t i, bool rejoin, std::string gives_up) {
  if (!list_[i].over) kill(i);
  start(i, rejoin, std::move(gives_up));
  settle();
}

void nodes::release_disk(std::size_t i) {
  list_[i].held = false;
  for (auto& e : std::exchange(list_[i].done, {})) tell(i, std::move(e));
  settle();
}

void nodes::release_disk(std::size_t i, std::size_t from, wire::peer_message what) {
  list_[i].held = false;
  std::vector<engine::event> events;
  for (auto& e : std::exchange(list_[i].done, {})) events.push_back(std::move(e));
  const auto link = std::ranges::find(list_[from].streams, i, [](const auto& s) { return s.second.to; });
  events.emplace_back(frame(link->second.there, {list_[from].engine->look().genesis->state().id, std::move(what)}));
  turn(i, events);
  settle();
}

void nodes::say(std::size_t from, std::size_t to, std::vector<wire::peer_message> all) {
  for (const auto& [mine, s] : list_[from].streams) {
    if (s.to != to) continue;
    std::vector<engine::event> events;
    for (auto& what : all)
      events.push_back(frame(s.there, {list_[from].engine->look().genesis->state().id, std::move(what)}));
    settle();
    turn(to, events);
    return settle();
  }
}

void nodes::say(std::size_t from, std::size_t to, wire::peer_message what) {
  say(from, to, std::vector<wire::peer_message>{std::move(what)});
}

engine::stream_id nodes::connect(std::size_t i, address from, std::vector<std::string> names) {
  const engine::stream_id id(++last_accepted_);
  outside_[id] = {.at = i};
  tell(i, engine::stream_up{id, false, std::move(from), !names.empty(), std::move(names), channel(id)});
  settle();
  return id;
}

void nodes::hear(engine::stream_id id, wire::peer_frame e) {
  tell(outside_[id].at, frame(id, e));
  settle();
}

void nodes::start(std::size_t i, bool rejoin, std::string gives_up) {
  auto& n = list_[i];
  auto mine = common_;
  mine.name = n.name.empty() ? name(i) : n.name;
  mine.advertise = n.at;
  if (!n.seeds.empty()) mine.seeds = n.seeds, mine.bootstrap_single = false;
  if (n.bootstrap) mine.seeds = n.seeds, mine.bootstrap_single = *n.bootstrap;
  mine.rejoin = rejoin;
  mine.gives_up = std::move(gives_up);
  const bool others = std::ranges::any_of(mine.seeds, [&](const address& s) { return s != n.at; });
  mine.level = n.level.value_or(mine.level);
  if (n.level == newest_level) mine.version = coterie_version;
  if (n.plugins) mine.plugins = *n.plugins;
  ++starts_;
  auto prepared = engine::recover(image(i), starts_ > list_.size() ? starts_ : 1, 2 * i + 1, rejoin, others);
  if (!prepared) {
    n.end = engine::halted{engine::node_end::failed, prepared.error().message};
    return;
  }
  n.disk.write(prepared->first_write, true);
  const auto id = prepared->state.self;
  if (common_.swim.notary) mine.swim.notary = std::make_shared<toy_notary>(id.hi ^ id.lo);
  n.engine = std::make_unique<engine::engine>(mine, std::move(prepared->state), clocks(i), starts_);
  n.over = false;
  n.end.reset();
  n.done.clear();
  tell(i, engine::wake{});
}

std::optional<std::size_t> nodes::at(const address& a) const {
  for (std::size_t i = 0; i < list_.size(); ++i)
    if (list_[i].at == a && !list_[i].over) return i;
  return std::nullopt;
}

engine::frame_in nodes::frame(engine::stream_id there, const wire::peer_frame& e) {
  const auto whole = wire::encode(e);
  return {there, {whole.begin() + wire::header_size, whole.end()}};
}

void nodes::turn(std::size_t i, std::span<engine::event> events) {
  std::vector<engine::action> actions;
  const auto before = took ? processor_time() : duration();
  list_[i].engine->step(events, clocks(i), actions);
  if (took) {
    std::ignore = list_[i].engine->next_wake();  // as a driver asks after each turn
    took(i, processor_time() - before);
  }
  for (auto& a : actions) perform(i, a);
  if (list_[i].engine->has_backlog()) tell(i, engine::wake{});
}

void nodes::forward(std::size_t i, const engine::send_frame& x) {
  const byte_view body = byte_view(x.frame).subspan(wire::header_size);
  if (const auto o = outside_.find(x.id); o != outside_.end()) {
    o->second.heard.push_back(wire::decode_peer(body)->body);
    return;
  }
  const auto s = list_[i].streams.find(x.id);
  if (s == list_[i].streams.end()) return;
  if (lose && lose(i, s->second.to, wire::decode_peer(body)->body)) return;
  tell(s->second.to, engine::frame_in{s->second.there, copy(body)});
}

void nodes::disk_done(std::size_t i, engine::event e) {
  if (list_[i].held)
    list_[i].done.push_back(std::move(e));
  else
    tell(i, std::move(e));
}

void nodes::perform(std::size_t i, engine::action& action) {
  auto& n = list_[i];
  std::visit(overloaded{
                 [&](engine::send_datagram& x) {
                   const auto to = at(x.to);
                   if (!to || n.cut || list_[*to].cut) return;
                   std::pair event(*to, engine::event(engine::datagram_in{n.at, std::move(x.data)}));
                   if (const auto takes = way ? way(i, *to) : duration{}; takes > duration{})
                     under_way_.emplace(now_.steady + takes, std::move(event));
                   else
                     events_.push_back(std::move(event));
                 },
                 [&](const engine::dial& x) { dial(i, x); },
                 [&](const engine::send_frame& x) { forward(i, x); },
                 [&](const engine::hang_up& x) {
                   if (const auto o = outside_.find(x.id); o != outside_.end()) o->second.closed = true;
                   const auto s = n.streams.extract(x.id);
                   if (s.empty()) return;
                   list_[s.mapped().to].streams.erase(s.mapped().there);
                   tell(s.mapped().to, engine::stream_down{s.mapped().there, false, "closed"});
                 },
                 [&](const engine::write& x) {
                   n.written_rows += x.what.size();
                   x.derived ? n.disk.write_derived(x.what) : n.disk.write(x.what, x.sync);
                   disk_done(i, engine::written{x.sequence});
                 },
                 [&](const engine::read& x) {
                   ++n.disk_reads;
                   auto page = n.disk.range(x);
                   disk_done(i, engine::read_done{x.id, std::move(page.items), page.more});
                 },
                 [&](const engine::open_view& x) { n.disk.open_view(x.view); },
                 [&](const engine::close_view& x) { n.disk.close_view(x.view); },
                 [&](const engine::install_begin&) { n.disk.install_begin(); },
                 [&](const engine::install_chunk& x) {
                   n.disk.install_chunk(x.items);
                   disk_done(i, engine::written{x.sequence});
                 },
                 [&](const engine::install_commit& x) {
                   n.disk.install_commit(x.what);
                   disk_done(i, engine::written{x.sequence});
                 },
                 [&](engine::answer& x) {
                   answers_[x.id].list.push_back(std::move(x.what));
                   answers_[x.id].over |= x.last;
                 },
                 [&](log_line& x) { n.log.push_back(std::move(x)); },
                 [&](engine::halted& x) {
                   n.over = true;
                   n.end = std::move(x);
                   end_streams(i, true);
                 },
                 [&](const engine::probe_disk&) { disk_done(i, engine::disk_probed{n.probe_error}); },
                 [&](const engine::change_key_file& x) { tell(i, changes_keys(i, x)); },
                 [&](const engine::accept_invalidations& x) {
                   if (!x.accepts) tell(i, engine::invalidations_drained{});
                 },
                 [](const engine::lease&) {},
                 [](const engine::phase_changed&) {},
             },
             action);
}

void nodes::dial(std::size_t i, const engine::dial& d) {
  if (dialled) dialled(i, d.to);
  const auto to = at(d.to);
  if (!to) return tell(i, engine::stream_down{d.id, true, "refused"});
  if (list_[i].cut || list_[*to].cut || to == behind_firewall)
    return tell(i, engine::stream_down{d.id, false, "no answer"});
  const engine::stream_id there(++last_accepted_);
  list_[i].streams[d.id] = {*to, there};
  list_[*to].streams[there] = {i, d.id};
  const bool encrypted = common_.encryption != engine::encryption::none;
  tell(*to, engine::stream_up{there, false, list_[i].at, encrypted, {}, channel(there)});
  tell(i, engine::stream_up{d.id, true, d.to, encrypted, {}, channel(there)});
}

}  // namespace coterie::test
