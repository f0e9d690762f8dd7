// The codecs of the kernel's records.
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(IdRange::Builder b, const machine::id_range& v) {
  b.setFirst(v.first);
  b.setLast(v.last);
}

machine::id_range get(IdRange::Reader r) { return {r.getFirst(), r.getLast()}; }

void put(GlobalRecord::Builder b, const machine::global_record& v) {
  b.setView(v.view);
  b.setLastJournalId(v.last_journal_id);
  b.setLastStamp(put_time(v.last_stamp));
  b.setReadLease(v.read_lease.count());
  b.setLevel(v.level);
  b.setLeapt(v.leapt.count());
  if (!v.correct_from.empty()) b.setCorrectFrom(text(v.correct_from));
  b.setRevision(v.revision);
  if (!v.other_ids.empty()) put_list(b.initOtherIds(count(v.other_ids)), v.other_ids);
  b.setGrantsAhead(v.grants_ahead);
  b.setLastEntryId(v.last_entry_id);
  if (!v.lead_zone.empty()) b.setLeadZone(text(v.lead_zone));
  b.setKeysTrackedSince(v.keys_tracked_since.value);
  b.setRemovedJournalId(v.removed.last_journal_id);
  b.setRemovedKey(v.removed.forgotten_key.value);
  b.setDowntime(v.downtime.count());
  b.setMaxLag(v.max_lag.count());
}

machine::global_record get(GlobalRecord::Reader r) {
  return {r.getView(),
          r.getLastJournalId(),
          get_time(r.getLastStamp()),
          get_duration(r.getReadLease()),
          get_level(r.getLevel()),
          get_duration(r.getLeapt()),
          get_text(r.getCorrectFrom()),
          r.getRevision(),
          get_list(r.getOtherIds()),
          r.getGrantsAhead(),
          r.getLastEntryId(),
          get_text(r.getLeadZone()),
          log_index(r.getKeysTrackedSince()),
          {r.getRemovedJournalId(), log_index(r.getRemovedKey())},
          get_duration(r.getDowntime()),
          get_duration(r.getMaxLag())};
}

void put(MemberRecord::Builder b, const machine::member_record& v) {
  put_id(b.initId(), v.id);
  b.setName(text(v.name));
  put_address(b.initAt(), v.at);
  b.setViewJoined(v.view_joined);
  b.setRemoved(v.removed);
  b.setLeft(v.left);
  b.setStopped(v.stopped);
  b.setFailed(v.failed);
  b.setLevel(v.level);
  if (is_set(v.key)) b.setKey(proof(v.key));
  b.setAway(put_time(v.away));
  b.setForgotten(v.forgotten);
  b.setViewRemoved(v.view_removed);
}

machine::member_record get(MemberRecord::Reader r) {
  machine::member_record v{get_id<node_id>(r.getId()),
                           get_text(r.getName()),
                           get_address(r.getAt()),
                           r.getViewJoined(),
                           r.getRemoved(),
                           r.getLeft(),
                           r.getStopped(),
                           r.getFailed(),
                           get_level(r.getLevel())};
  get_proof(r.getKey(), v.key);
  v.away = get_time(r.getAway());
  v.forgotten = r.getForgotten();
  v.view_removed = r.getViewRemoved();
  return v;
}

void put(SessionRecord::Builder b, const machine::session_record& v) {
  b.setEpoch(v.epoch.value);
  put_id(b.initNode(), v.node);
  b.setBoot(v.boot.value);
  b.setNonce(v.nonce);
  b.setTtl(v.ttl.count());
  b.setActive(v.active);
  b.setStopping(v.stopping);
  put_texts(b.initRunners(count(v.runners)), v.runners);
  b.setAcked(v.acked.value);
  put_list(b.initUsed(count(v.used)), v.used, [](UsedRequest::Builder u, const auto& used) {
    u.setSeq(used.first.value);
    u.setCode(put_code(used.second.code));
    u.setValue(used.second.value);
    u.setValue2(used.second.value2);
    u.setText(text(used.second.text));
    if (const auto& ids = used.second.ids; !ids.empty()) u.setIds(kj::arrayPtr(ids.data(), ids.size()));
  });
  b.setPlaces(v.places);
  if (!v.apart.empty()) put_texts(b.initApart(count(v.apart)), v.apart);
  b.setIsClient(v.is_client);
  if (!v.tags.empty()) put_list(b.initTags(count(v.tags)), v.tags, [](auto to, const auto& tag) { put(to, tag); });
  b.setHung(v.hung);
  b.setFirstOffer(put_time(v.first_offer));
  if (!v.slots.empty())
    put_list(b.initSlots(count(v.slots)), v.slots, [](RunnerSlots::Builder to, const auto& slots) {
      to.setRunner(text(slots.first));
      to.setOwn(slots.second.own);
      to.setHung(slots.second.hung);
    });
}

machine::session_record get(SessionRecord::Reader r) {
  machine::session_record v;
  v.epoch = session_epoch(r.getEpoch());
  v.node = get_id<node_id>(r.getNode());
  v.boot = boot_epoch(r.getBoot());
  v.nonce = r.getNonce();
  v.ttl = get_duration(r.getTtl());
  v.active = r.getActive();
  v.stopping = r.getStopping();
  v.runners = get_list(r.getRunners(), get_text);
  v.acked = request_seq(r.getAcked());
  v.used = get_map<decltype(v.used)>(r.getUsed(), [](UsedRequest::Reader u) {
    return std::pair(request_seq(u.getSeq()),
                     machine::answer{get_code(u.getCode()), u.getValue(), u.getValue2(), get_text(u.getText()),
                                     get_list(u.getIds(), [](std::uint64_t id) { return id; })});
  });
  v.places = r.getPlaces();
  v.apart = get_list(r.getApart(), get_text);
  v.is_client = r.getIsClient();
  get_each(r.getTags(), v.tags, [](auto from, auto& tag) { get(from, tag); });
  v.hung = r.getHung();
  v.first_offer = get_time(r.getFirstOffer());
  v.slots = get_map<decltype(v.slots)>(r.getSlots(), [](RunnerSlots::Reader from) {
    return std::pair(get_text(from.getRunner()), machine::runner_slots{from.getOwn(), from.getHung()});
  });
  return v;
}

}  // namespace coterie::wire::schema
