#include "services/locks/codec.hpp"

namespace coterie::wire::schema {

void put(LockWaiter::Builder b, const machine::lock_waiter& v) {
  b.setSession(v.session.value);
  b.setRequest(v.request.value);
  b.setLabel(text(v.label));
  b.setShared(v.shared);
  b.setDelay(v.delay.count());
}

machine::lock_waiter get(LockWaiter::Reader r) {
  return {session_epoch(r.getSession()), request_seq(r.getRequest()), get_text(r.getLabel()), r.getShared(),
          get_duration(r.getDelay())};
}

void put(LockHolder::Builder b, const machine::lock_holder& v) {
  b.setSession(v.session.value);
  b.setRequest(v.request.value);
  b.setGrant(v.grant.value);
  b.setLabel(text(v.label));
  b.setAcquired(put_time(v.acquired));
  b.setPlace(v.place);
  b.setDelay(v.delay.count());
  put_optional(b.initUntil(), v.until);
  b.setGuarded(v.guarded);
}

machine::lock_holder get(LockHolder::Reader r) {
  return {session_epoch(r.getSession()), request_seq(r.getRequest()),     grant_id(r.getGrant()),
          get_text(r.getLabel()),        get_time(r.getAcquired()),       r.getPlace(),
          get_duration(r.getDelay()),    get_optional_time(r.getUntil()), r.getGuarded()};
}

void put(LockRecord::Builder b, const machine::lock_record& v) {
  b.setName(text(v.name));
  if (v.holder) put(b.initHolder(), *v.holder);
  put_list(b.initWaiters(count(v.waiters)), v.waiters,
           [](LockWaiter::Builder w, const auto& waiter) { put(w, waiter); });
  b.setPermits(v.permits);
  if (v.sharers.empty()) return;
  put_list(b.initSharers(count(v.sharers)), v.sharers, [](LockHolder::Builder h, const auto& one) { put(h, one); });
}

machine::lock_record get(LockRecord::Reader r) {
  machine::lock_record v;
  v.name = get_text(r.getName());
  if (r.hasHolder()) v.holder = get(r.getHolder());
  v.waiters = get_list(r.getWaiters(), [](LockWaiter::Reader w) { return get(w); });
  v.sharers = get_list(r.getSharers(), [](LockHolder::Reader h) { return get(h); });
  v.permits = r.getPermits();
  return v;
}

}  // namespace coterie::wire::schema
