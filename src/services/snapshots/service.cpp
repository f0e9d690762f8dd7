#include "services/snapshots/service.hpp"

namespace coterie::engine {

void snapshot_service::on_call(const admitted_call& c, wire::request& r) {
  visit_in(requests(), r, [&](const wire::read_snapshot& x) {
    if (x.view != 0) return calls.next(c.id, x);
    if (x.stale) return calls.begin(c.id, *k.replica);
    k.serve(c, [this](const ready_read& read) { calls.begin(read.id, *k.replica); });
  });
}

}  // namespace coterie::engine
