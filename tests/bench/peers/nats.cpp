// Publishes to a JetStream stream with three file replicas, each acknowledged by itself, at the server that leads it.
// As `queue` and `handler` the stream is a work queue, and the same client consumes it.
// Or, as `invalidate`, plain messages from a client of one server to a client of another.
#include <map>
#include <string>
#include <string_view>

#include <nats/nats.h>

#include "load.hpp"

namespace {

using namespace coterie::peers;
using namespace std::chrono_literals;

void must(natsStatus s, const char* what) {
  if (s != NATS_OK) fail(fmt::format("{}: {}", what, natsStatus_GetText(s)));
}

struct connection {
  natsConnection* nc = nullptr;
  jsCtx* js = nullptr;
  /// As soon as the server listens. `at_once`: what is published does not wait up to a millisecond for more.
  explicit connection(const std::string& at, bool at_once = false) {
    natsOptions* o = nullptr;
    must(natsOptions_Create(&o), "options");
    must(natsOptions_SetURL(o, ("nats://" + at).c_str()), "the address");
    must(natsOptions_SetSendAsap(o, at_once), "sending at once");
    natsStatus s = NATS_ERR;
    for (const auto until = clock::now() + 30s; clock::now() < until && s != NATS_OK;)
      s = natsConnection_Connect(&nc, o);
    natsOptions_Destroy(o);
    must(s, "connecting");
    must(natsConnection_JetStream(&js, nc, nullptr), "JetStream");
  }
  ~connection() {
    jsCtx_Destroy(js);
    natsConnection_Destroy(nc);
  }
  connection(const connection&) = delete;
};

/// Makes the stream as soon as the servers are ready for it.
void make_stream(const std::string& at, jsRetentionPolicy retention) {
  const connection c(at);
  jsStreamConfig cfg;
  jsStreamConfig_Init(&cfg);
  const char* subjects[] = {"bench"};
  cfg.Name = "BENCH";
  cfg.Subjects = subjects;
  cfg.SubjectsLen = 1;
  cfg.Retention = retention;
  cfg.Replicas = 3;
  cfg.Storage = js_FileStorage;
  natsStatus s = NATS_ERR;
  for (const auto until = clock::now() + 30s; clock::now() < until && s != NATS_OK;) {
    jsErrCode code{};
    jsStreamInfo* info = nullptr;
    s = js_AddStream(&info, c.js, &cfg, nullptr, &code);
    jsStreamInfo_Destroy(info);
  }
  must(s, "making the stream");
}

/// The endpoint of the server that leads the stream: servers are named after their endpoints.
std::string leader_of(const std::vector<std::string>& endpoints) {
  const connection c(endpoints.front());
  for (const auto until = clock::now() + 30s; clock::now() < until;) {
    jsStreamInfo* info = nullptr;
    jsErrCode code{};
    if (js_GetStreamInfo(&info, c.js, "BENCH", nullptr, &code) != NATS_OK) continue;
    const std::string leader = info->Cluster != nullptr && info->Cluster->Leader ? info->Cluster->Leader : "";
    jsStreamInfo_Destroy(info);
    if (std::find(endpoints.begin(), endpoints.end(), leader) != endpoints.end()) return leader;
  }
  fail("the stream has no leader");
}

void tell(const arguments& a) {
  const connection from(a.endpoints.at(0), a.in_flight == 1), to(a.endpoints.at(1));
  natsSubscription* heard = nullptr;
  must(natsConnection_SubscribeSync(&heard, to.nc, "bench.gone"), "subscribing");
  measured m(a);
  std::map<std::string, clock::time_point> pending;
  std::uint64_t number = 0;
  const auto start = [&] {
    const auto text = fmt::format("{:0>{}}", ++number, a.size);
    pending[text] = clock::now();
    must(natsConnection_Publish(from.nc, "bench.gone", text.data(), static_cast<int>(text.size())), "publishing");
  };
  const auto hear = [&](std::int64_t patience_ms) {
    natsMsg* msg = nullptr;
    if (natsSubscription_NextMsg(&msg, heard, patience_ms) != NATS_OK) return false;
    const auto it =
        pending.find(std::string(natsMsg_GetData(msg), static_cast<std::size_t>(natsMsg_GetDataLength(msg))));
    natsMsg_Destroy(msg);
    if (it == pending.end()) return true;
    m.done(it->second);
    pending.erase(it);
    return true;
  };
  // The other server hears of the subscription in its own time.
  for (const auto until = clock::now() + 30s; clock::now() < until; pending.clear()) {
    start();
    if (hear(100)) break;
  }
  pending.clear();
  for (unsigned i = 0; i < a.in_flight; ++i) start();
  while (!pending.empty()) {
    if (!hear(10'000)) fail("a message was lost");
    while (!m.over() && pending.size() < a.in_flight) start();
  }
  m.print("nats");
  natsSubscription_Destroy(heard);
}

/// The servers send it entries until so many have no acknowledgement: pulling them would cost a request more.
void make_worker(const connection& c, const char* deliver_to, std::int64_t places) {
  jsConsumerConfig cfg;
  jsConsumerConfig_Init(&cfg);
  cfg.Durable = "worker";
  cfg.DeliverSubject = deliver_to;
  cfg.AckPolicy = js_AckExplicit;
  cfg.MaxAckPending = places;
  natsStatus s = NATS_ERR;
  for (const auto until = clock::now() + 30s; clock::now() < until && s != NATS_OK;) {
    jsErrCode code{};
    jsConsumerInfo* info = nullptr;
    s = js_AddConsumer(&info, c.js, "BENCH", &cfg, nullptr, &code);
    jsConsumerInfo_Destroy(info);
  }
  must(s, "making the consumer");
}

/// As `coterie bench queue`: from publishing an entry to its delivery, after which it is acknowledged at once. For
/// `handler` the next one is published when that acknowledgement is confirmed.
void work(const arguments& a) {
  constexpr std::int64_t places = 256;
  const std::size_t most_on_their_way = std::max(1'000u, a.in_flight);
  const bool one_by_one = a.what == "handler";
  make_stream(a.endpoints.front(), js_WorkQueuePolicy);
  const connection c(leader_of(a.endpoints), a.in_flight == 1);
  natsSubscription* heard = nullptr;
  const char* inbox = "_INBOX.worker";  // for entries, which keep their subject, and for answers
  must(natsConnection_SubscribeSync(&heard, c.nc, inbox), "subscribing");
  make_worker(c, inbox, places);
  measured m(a);
  std::map<std::string, clock::time_point> on_their_way;
  std::uint64_t number = 0, added = 0;
  for (;;) {
    while (!m.over() && number - added < a.in_flight && on_their_way.size() < (one_by_one ? 1 : most_on_their_way)) {
      const auto text = fmt::format("{:0>{}}", ++number, a.size);
      on_their_way[text] = clock::now();
      must(natsConnection_PublishRequest(c.nc, "bench", inbox, text.data(), static_cast<int>(text.size())),
           "publishing");
    }
    if (on_their_way.empty() && added == number) break;
    natsMsg* msg = nullptr;
    must(natsSubscription_NextMsg(&msg, heard, 10'000), "waiting for an entry");
    const std::string said(natsMsg_GetData(msg), static_cast<std::size_t>(natsMsg_GetDataLength(msg)));
    if (natsMsg_GetSubject(msg) == std::string_view("bench")) {
      if (const auto sent = on_their_way.extract(said)) m.done(sent.mapped());
      natsMsg* confirmed = nullptr;
      must(one_by_one ? natsConnection_RequestString(&confirmed, c.nc, natsMsg_GetReply(msg), "+ACK", 10'000)
                      : natsConnection_PublishString(c.nc, natsMsg_GetReply(msg), "+ACK"),
           "acknowledging");
      natsMsg_Destroy(confirmed);
    } else {
      if (said.find("\"error\"") != std::string::npos) fail("a publish failed: " + said);
      ++added;
    }
    natsMsg_Destroy(msg);
  }
  m.print("jetstream");
  natsSubscription_Destroy(heard);
}

}  // namespace

int main(int argc, char** argv) {
  const auto a = parse(argc, argv, {"append", "invalidate", "queue", "handler"});
  if (a.what == "invalidate") return tell(a), 0;
  if (a.what != "append") return work(a), 0;
  make_stream(a.endpoints.front(), js_LimitsPolicy);
  const connection c(leader_of(a.endpoints));
  natsSubscription* acks = nullptr;
  must(natsConnection_SubscribeSync(&acks, c.nc, "_INBOX.bench.*"), "subscribing");
  measured m(a);
  const std::string value(a.size, 'x'), inbox = "_INBOX.bench.";
  std::map<std::string, clock::time_point> pending;
  std::uint64_t number = 0;
  const auto start = [&] {
    const auto reply = inbox + std::to_string(++number);
    pending[reply] = clock::now();
    must(natsConnection_PublishRequest(c.nc, "bench", reply.c_str(), value.data(), static_cast<int>(value.size())),
         "publishing");
  };
  for (unsigned i = 0; i < a.in_flight; ++i) start();
  must(natsConnection_Flush(c.nc), "flushing");
  while (!pending.empty()) {
    natsMsg* msg = nullptr;
    must(natsSubscription_NextMsg(&msg, acks, 10'000), "waiting for an acknowledgement");
    const auto it = pending.find(natsMsg_GetSubject(msg));
    const std::string said(natsMsg_GetData(msg), static_cast<std::size_t>(natsMsg_GetDataLength(msg)));
    natsMsg_Destroy(msg);
    if (said.find("\"error\"") != std::string::npos) fail("a publish failed: " + said);
    if (it == pending.end()) continue;
    m.done(it->second);
    pending.erase(it);
    if (!m.over()) start();
  }
  m.print("jetstream");
  natsSubscription_Destroy(acks);
}
