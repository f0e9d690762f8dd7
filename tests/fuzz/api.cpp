// What clients send to the HTTP API, in pieces whose size the first byte gives. The node refuses each call. Whatever
// comes, nothing fails unforeseen, and nothing is left when the client is gone.
//
// With libFuzzer this is a target. Without (COTERIE_STANDALONE) it is a program: `fuzz_api N FOLDER` damages the files
// of the folder N times at random.
#include <cstdlib>

#include "fuzz/standalone.hpp"
#include "gateway/exchange.hpp"
#include "services/queues/protocol.hpp"
#include "unit/gateway/stage.hpp"

using namespace coterie;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size == 0) return 0;
  const std::string_view text(reinterpret_cast<const char*>(data) + 1, size - 1);
  const std::size_t piece = data[0] + 1u;
  test::stage s;
  const auto refuse_all = [&s] {
    while (const auto call = s.calls.empty() ? decltype(s.calls)::node_type() : s.calls.extract(s.calls.begin()))
      if (!holds_alternative<wire::work_queue>(call.mapped()))  // its body goes on
        s.hub->on_answer(call.key(), failure{errc::no_quorum, "no"}, true);
  };
  {
    test::player c(s);
    for (std::size_t at = 0; at < text.size(); at += piece) {
      c.talk->on_bytes(text.substr(at, piece));
      refuse_all();
      c.talk->on_drained();
    }
    if (!c.got.empty() && !c.got.starts_with("HTTP/1.1 ")) std::abort();
  }
  // A change outlives its client until the node answers, because its outcome belongs in the audit log.
  for (const auto& x : s.hub->exchanges)
    if (x->asked.method == "GET" || x->lasts()) std::abort();
  refuse_all();
  if (!s.errors.empty() || !s.hub->exchanges.empty() || s.hub->options.budget->used != 0 || s.hub->next_wake() != never)
    std::abort();
  return 0;
}

#ifdef COTERIE_STANDALONE
int main(int argc, char** argv) { return test::damage_corpus(argc, argv); }
#endif
