// Drives etcd through gRPC, on one connection: durable puts at the leader, linearizable reads at a follower, and the
// steps with which tests/bench/peers/peers.py measures a failover.
#include "etcd.hpp"

namespace {

using namespace coterie::peers;

template <class Response>
struct call {
  grpc::ClientContext context;
  Response response;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader;
  clock::time_point begun = clock::now();
};

/// `begin(context, queue)` begins the next call.
template <class Response, class Begin>
void keep_under_way(const arguments& a, Begin begin) {
  measured m(a);
  grpc::CompletionQueue queue;
  unsigned under_way = 0;
  const auto start = [&] {
    auto c = std::make_unique<call<Response>>();
    c->reader = begin(&c->context, &queue);
    auto* raw = c.release();
    raw->reader->Finish(&raw->response, &raw->status, raw);
    ++under_way;
  };
  for (unsigned i = 0; i < a.in_flight; ++i) start();
  void* tag = nullptr;
  for (bool ok = false; under_way > 0 && queue.Next(&tag, &ok);) {
    const std::unique_ptr<call<Response>> c(static_cast<call<Response>*>(tag));
    --under_way;
    if (!c->status.ok()) fail("a call failed: " + c->status.error_message());
    m.done(c->begun);
    if (!m.over()) start();
  }
  m.print("etcd");
}

etcdserverpb::PutRequest put_of(std::uint64_t number, std::size_t size) {
  etcdserverpb::PutRequest r;
  r.set_key(fmt::format("bench/{}", number));
  r.set_value(std::string(size, 'x'));
  return r;
}

void append(const arguments& a) {
  const auto stub = etcdserverpb::KV::NewStub(connect(leader_of(a.endpoints)));
  std::uint64_t number = 0;
  keep_under_way<etcdserverpb::PutResponse>(
      a, [&](auto* context, auto* queue) { return stub->AsyncPut(context, put_of(++number, a.size), queue); });
}

/// Of a key that is not there.
void read(const arguments& a) {
  const auto stub = etcdserverpb::KV::NewStub(connect(follower_of(a.endpoints)));
  etcdserverpb::RangeRequest r;
  r.set_key("none");
  keep_under_way<etcdserverpb::RangeResponse>(
      a, [&](auto* context, auto* queue) { return stub->AsyncRange(context, r, queue); });
}

/// Puts, one at a time; for each that succeeded a line with its beginning and its end in nanoseconds of the monotonic
/// clock. One that takes longer than 0.1 s is given up and begun anew.
void watch(const arguments& a) {
  const auto stub = etcdserverpb::KV::NewStub(connect(a.endpoints.front()));
  std::uint64_t number = 0;
  for (const auto end = clock::now() + a.lasts; clock::now() < end;) {
    grpc::ClientContext context;
    context.set_deadline(std::chrono::system_clock::now() + std::chrono::milliseconds(100));
    etcdserverpb::PutResponse done;
    const auto begun = clock::now();
    if (!stub->Put(&context, put_of(++number, a.size), &done).ok()) continue;
    fmt::print("{} {}\n", begun.time_since_epoch().count(), clock::now().time_since_epoch().count());
    std::fflush(stdout);
  }
}

void transfer(const arguments& a) {
  etcdserverpb::MoveLeaderRequest r;
  r.set_target_id(status_of(follower_of(a.endpoints))->header().member_id());
  grpc::ClientContext context;
  etcdserverpb::MoveLeaderResponse done;
  const auto s = etcdserverpb::Maintenance::NewStub(connect(leader_of(a.endpoints)))->MoveLeader(&context, r, &done);
  if (!s.ok()) fail("the leader did not hand over: " + s.error_message());
}

}  // namespace

int main(int argc, char** argv) {
  const auto a = parse(argc, argv, {"append", "read", "leader", "watch", "transfer"});
  if (a.what == "append") append(a);
  if (a.what == "read") read(a);
  if (a.what == "leader") fmt::print("{}\n", leader_of(a.endpoints));
  if (a.what == "watch") watch(a);
  if (a.what == "transfer") transfer(a);
}
