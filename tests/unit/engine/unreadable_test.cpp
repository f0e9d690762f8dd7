// Tests what callers see of commands that nodes could not read, and of outcomes and lists that exceed a frame.
#include <set>
#include <string>
#include <vector>

#include "base/limit_kind.hpp"
#include "catch.hpp"
#include "kernel/lists.hpp"
#include "kernel/log/proposals.hpp"
#include "unit/engine/client_session.hpp"
#include "unit/engine/job_world.hpp"
#include "wire/parts.hpp"
#include "wire/readable.hpp"

namespace {

using namespace coterie;
using namespace coterie::test;

machine::queue_end long_name() { return {std::string(256, 'q')}; }

/// An empty string counts nothing towards the limit of parameters, but takes 32 bytes when encoded.
wire::add_job job_of_size(std::string id, std::size_t size, bool is_local = false) {
  wire::add_job r{{}, is_local};
  r.job.id = std::move(id);
  r.job.config.runner = "backup";
  r.job.config.when = calendar::cron_schedule{"0 0 2 1 1 ?"};
  r.job.config.params["list"] = std::vector<machine::job_param>(size / 32, std::string());
  return r;
}

}  // namespace

TEST_CASE("an unreadable write is refused with its reason at any node, and uses up its sequence number") {
  engine::options o;
  o.voters.max_voters = 3;
  o.voters.standbys = 0;
  active_nodes w(3, o);
  const auto observer = w.add("observer");
  REQUIRE(w.run_until_active());
  client_session client(w);
  for (std::size_t at = 0; at <= observer; ++at) {
    const auto response = client.write(w, at, wire::client_results{long_name()});
    CHECK(refusal(response) == errc::bad_name);
    CHECK(reason(response) == "a name has more than 255 bytes: use a shorter one");
    CHECK(w[at].look().machine->session(client.header.session)->used.contains(client.header.seq));
    client.header.seq = client.header.seq.prev();
    CHECK(reason(client.write(w, (at + 1) % w.size(), wire::client_results{long_name()})) == reason(response));
    expect<wire::done>(client.write(w, at, wire::client_runner{"backup"}));
  }
  CHECK(w.logged(*w.leader(), "the command queue_end was refused") == 1);
  CHECK(w.same_state());
}

TEST_CASE("the leader omits its own unreadable command, and applies no proposal that was overwritten") {
  std::vector<engine::action> actions;
  engine::context ctx;
  ctx.out = &actions;
  engine::proposals proposals(ctx);
  std::vector<machine::command> commands(3);
  commands[0].body = machine::queue_tick{"first"};
  commands[1].body = long_name();
  commands[2].body = machine::queue_tick{"last"};
  engine::proposals::batch batch;
  proposals.add(commands, batch);
  REQUIRE(batch.payloads.size() == 2);
  proposals.keep(std::move(batch.decoded), log_index(7), term_number(1));
  const auto queue_at = [&](std::uint64_t index, std::uint64_t term, const shared_bytes& payload) {
    const raft::entry e{term_number(term), log_index(index), raft::entry_kind::command, payload, {}};
    return get<machine::queue_tick>(proposals.take_commands(e).value().at(0).body).queue;
  };
  CHECK(queue_at(7, 1, {}) == "first");
  CHECK(queue_at(8, 2, batch.payloads[0]) == "first");
}

TEST_CASE("the refusal of a node's own command comes after a pause") {
  job_world w;
  const auto runner = w.runner();
  w.schedule();
  auto run = w.first_run(runner);
  run.run.job.assign(256, 'j');
  const auto before = w.now().steady;
  CHECK(refusal(w.finish(run)) == errc::bad_name);
  CHECK(w.now().steady - before >= 900ms);
}

TEST_CASE("a command is limited by its encoded size, which admits the largest batch") {
  active_nodes w(3);
  const auto follower = (*w.leader() + 1) % 3;
  CHECK(is_limit(expect<failure>(w.ask(follower, job_of_size("j", 33u << 20))), limit_kind::request_too_large));
  // These lengths need the most padding.
  machine::queue_item item{"8 bytes.", "", "8 bytes.", "8 bytes."};
  item.traceparent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  item.tracestate = "a=123456";
  item.message.resize((24u << 20) / 10'000 - bytes_of(item), 'm');
  CHECK(expect<wire::appended>(w.ask(follower, wire::add_entries{"q", {10'000, item}})).ids.size() == 10'000);
}

TEST_CASE("the message of a run is truncated before it is forwarded") {
  job_world w(3);
  const auto follower = (*w.leader() + 1) % 3;
  const auto runner = w.runner(follower);
  w.schedule();
  machine::finish_run end{"j", w.first_run(runner).run.fence, machine::outcome::failed, {}, {}};
  end.message.assign(wire::max_entry_bytes + 1, 'm');
  expect<wire::done>(w.ask(follower, wire::finish_job{end}));
  CHECK(w.recorded().message == std::string(255, 'm'));
}

TEST_CASE("a page has at least one item, and a request without pages gets all items") {
  engine::page_budget page({"", 200}), whole({"", 0});
  CHECK(page.take(40u << 20));
  CHECK_FALSE(page.take(1));
  CHECK(whole.take(40u << 20));
  CHECK(whole.take(1));
}

TEST_CASE("local jobs that exceed a frame are listed once each, together with the cluster's jobs") {
  job_world w;
  w.runner();
  std::multiset<std::pair<std::string, bool>> added, listed;
  for (const bool is_local : {false, true}) {
    for (const auto* id : {"a", "b", "c", "d", "e"}) {
      expect<wire::job_added>(w.ask(0, job_of_size(id, is_local ? 7u << 20 : 0, is_local)));
      added.emplace(id, is_local);
    }
  }
  wire::list_in_parts parts(wire::list_jobs{});
  for (bool more = true; more;) {
    auto page = w.ask(0, parts.next()).value();
    CHECK(wire::encode(1, page, true).size() <= wire::max_frame_body(wire::frame_kind::response));
    more = parts.add(get<wire::job_list>(std::move(page)));
  }
  for (const auto& job : parts.take().jobs) listed.emplace(job.job.id, job.local);
  CHECK(listed == added);
}
