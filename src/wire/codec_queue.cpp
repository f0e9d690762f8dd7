// Queues in commands, records, requests and answers.
#include "wire/queue_structs.hpp"

namespace coterie::wire::schema {

std::size_t size_of(const machine::queue_item& v) { return 96 + bytes_of(v); }
std::size_t size_of(const std::vector<machine::queue_item>& items) {
  std::size_t n = 0;
  for (const auto& item : items) n += size_of(item);
  return n;
}

void put(QueueOptions::Builder b, const machine::queue_options& v) {
  b.setAttempts(v.attempts);
  b.setPause(v.pause.count());
  b.setLongestPause(v.longest_pause.count());
  b.setKeyWindow(v.key_window.count());
  b.setWarnAge(v.warn_age.count());
  b.setMostEntries(v.most_entries);
  b.setMostBytes(v.most_bytes);
  b.setWarnLength(v.warn_length);
}
machine::queue_options get(QueueOptions::Reader r) {
  return {r.getAttempts(),
          get_duration(r.getPause()),
          get_duration(r.getLongestPause()),
          get_duration(r.getKeyWindow()),
          get_duration(r.getWarnAge()),
          r.getMostEntries(),
          r.getMostBytes(),
          r.getWarnLength()};
}

void put(QueueItem::Builder b, const machine::queue_item& v) {
  if (!v.type.empty()) b.setType(text(v.type));
  if (!v.message.empty()) b.setMessage(text(v.message));
  if (!v.key.empty()) b.setKey(text(v.key));
  if (!v.group.empty()) b.setGroup(text(v.group));
  b.setPriority(v.priority);
  b.setDelay(v.delay.count());
  b.setExpires(v.expires.count());
}
machine::queue_item get(QueueItem::Reader r) {
  return {get_text(r.getType()), get_text(r.getMessage()),   get_name(r.getKey()),        get_name(r.getGroup()),
          r.getPriority(),       get_duration(r.getDelay()), get_duration(r.getExpires())};
}

void put(EntryCard::Builder b, const machine::entry_card& v) {
  b.setId(v.id);
  b.setPlace(as_enum<std::uint8_t>(v.place));
  b.setOrder(v.order);
  b.setPriority(v.priority);
  if (!v.group.empty()) b.setGroup(text(v.group));
  b.setSize(v.size);
  b.setAttempt(v.attempt);
  b.setLosses(v.losses);
  b.setDue(put_time(v.due));
  b.setEnds(put_time(v.ends));
  if (!v.error.empty()) b.setError(text(v.error));
  b.setSession(v.session.value);
  b.setFence(v.fence);
}
machine::entry_card get(EntryCard::Reader r) {
  require(r.getPriority() < machine::priorities, "there is no such priority");
  return {r.getId(),
          get_enum(r.getPlace(), machine::entry_place::taken),
          r.getOrder(),
          r.getPriority(),
          get_name(r.getGroup()),
          r.getSize(),
          r.getAttempt(),
          r.getLosses(),
          get_time(r.getDue()),
          get_time(r.getEnds()),
          get_text(r.getError()),
          session_epoch(r.getSession()),
          r.getFence()};
}

void put(EntryEnd::Builder b, const machine::entry_end& v) {
  b.setId(v.id);
  b.setFence(v.fence);
  b.setOutcome(as_enum<std::uint8_t>(v.what));
  if (!v.error.empty()) b.setError(text(v.error));
  put_optional(b.initPause(), v.pause);
}
machine::entry_end get(EntryEnd::Reader r) {
  return {r.getId(), r.getFence(), get_enum(r.getOutcome(), machine::work_outcome::lost), get_text(r.getError()),
          get_optional_duration(r.getPause())};
}

// ---- commands -------------------------------------------------------------------------------------------------------

void put(QueueSet::Builder b, const machine::queue_set& v) {
  b.setQueue(text(v.queue));
  put(b.initOptions(), v.options);
}
machine::queue_set get(QueueSet::Reader r) { return {get_name(r.getQueue()), get(r.getOptions())}; }

void put(QueueAdd::Builder b, const machine::queue_add& v) {
  b.setQueue(text(v.queue));
  put_list(b.initItems(count(v.items)), v.items);
}
machine::queue_add get(QueueAdd::Reader r) { return {get_name(r.getQueue()), get_list(r.getItems())}; }

void put(QueueWork::Builder b, const machine::queue_work& v) {
  b.setQueue(text(v.queue));
  b.setPlaces(v.places);
}
machine::queue_work get(QueueWork::Reader r) { return {get_name(r.getQueue()), r.getPlaces()}; }

void put(QueueEnd::Builder b, const machine::queue_end& v) {
  b.setQueue(text(v.queue));
  put_list(b.initEnds(count(v.ends)), v.ends);
}
machine::queue_end get(QueueEnd::Reader r) { return {get_name(r.getQueue()), get_list(r.getEnds())}; }

void put(QueueLoad::Builder b, const machine::queue_load& v) {
  b.setQueue(text(v.queue));
  b.setPlace(as_enum<std::uint8_t>(v.lane.place));
  b.setPriority(v.lane.priority);
  b.setGroup(text(v.lane.group));
  b.setSeen(v.seen);
  put_list(b.initCards(count(v.cards)), v.cards);
  b.setNext(v.next);
}
machine::queue_load get(QueueLoad::Reader r) {
  return {get_name(r.getQueue()),
          {get_enum(r.getPlace(), machine::entry_place::taken), r.getPriority(), get_name(r.getGroup())},
          r.getSeen(),
          get_list(r.getCards()),
          r.getNext()};
}

void put(QueueOrder::Builder b, const machine::queue_order& v) {
  b.setQueue(text(v.queue));
  b.setId(v.id);
  b.setOrder(as_enum<std::uint8_t>(v.what));
  b.setSeen(v.seen);
  if (v.card) put(b.initCard(), *v.card);
}
machine::queue_order get(QueueOrder::Reader r) {
  return {get_name(r.getQueue()), r.getId(), get_enum(r.getOrder(), machine::entry_order::remove), r.getSeen(),
          r.hasCard() ? std::optional(get(r.getCard())) : std::nullopt};
}

// ---- records --------------------------------------------------------------------------------------------------------

void put(LaneRecord::Builder b, const machine::lane_record& v) {
  b.setCount(v.count);
  b.setFrom(v.from);
  b.setShrunk(v.shrunk);
  b.setRemoved(v.removed);
  b.setLoaded(v.loaded);
  b.setBlocked(v.blocked);
  b.setBlockedDue(put_time(v.blocked_due));
}
machine::lane_record get(LaneRecord::Reader r) {
  return {r.getCount(),
          r.getFrom(),
          r.getShrunk(),
          r.getRemoved(),
          r.getLoaded(),
          r.getBlocked(),
          get_time(r.getBlockedDue())};
}

void put(QueueTotals::Builder b, const machine::queue_totals& v) {
  b.setAdded(v.added);
  b.setDone(v.done);
  b.setFailed(v.failed);
  b.setExpired(v.expired);
}
machine::queue_totals get(QueueTotals::Reader r) { return {r.getAdded(), r.getDone(), r.getFailed(), r.getExpired()}; }

void put(QueueRecord::Builder b, const machine::queue_record& v) {
  b.setName(text(v.name));
  put(b.initOptions(), v.options);
  b.setClock(v.clock);
  b.setEntries(v.entries);
  b.setBytes(v.bytes);
  put_list(b.initLines(count(v.lines)), v.lines);
  put(b.initLater(), v.later);
  put(b.initAside(), v.aside);
  b.setLaterGrown(v.later_grown);
  b.setLaterLowest(v.later_lowest);
  put_list(b.initWorkers(count(v.workers)), v.workers, [](QueueWorker::Builder w, const auto& one) {
    w.setSession(one.first.value);
    w.setPlaces(one.second.places);
    w.setServed(one.second.served);
  });
  put(b.initTotals(), v.totals);
  b.setTakings(v.takings);
  b.setPeriod(v.period);
  b.setDoneNow(v.done_now);
  b.setDoneBefore(v.done_before);
  b.setKeyShift(v.key_shift.count());
  b.setLastExpiry(put_time(v.last_expiry));
}
machine::queue_record get(QueueRecord::Reader r) {
  machine::queue_record v{get_name(r.getName()), get(r.getOptions()), r.getClock(), r.getEntries(), r.getBytes()};
  const auto lines = get_list(r.getLines());
  require(lines.size() == v.lines.size(), "a queue must have one list for each priority");
  std::ranges::copy(lines, v.lines.begin());
  v.later = get(r.getLater());
  v.aside = get(r.getAside());
  v.later_grown = r.getLaterGrown();
  v.later_lowest = r.getLaterLowest();
  v.workers = get_map<decltype(v.workers)>(r.getWorkers(), [](QueueWorker::Reader w) {
    return std::pair(session_epoch(w.getSession()), machine::queue_worker{w.getPlaces(), w.getServed()});
  });
  v.totals = get(r.getTotals());
  v.takings = r.getTakings();
  v.period = r.getPeriod();
  v.done_now = r.getDoneNow();
  v.done_before = r.getDoneBefore();
  v.key_shift = get_duration(r.getKeyShift());
  v.last_expiry = get_time(r.getLastExpiry());
  return v;
}

void put(QueueGroup::Builder b, const machine::queue_group& v) {
  b.setQueue(text(v.queue));
  b.setName(text(v.name));
  b.setHead(v.head);
  put(b.initBehind(), v.behind);
}
machine::queue_group get(QueueGroup::Reader r) {
  return {get_name(r.getQueue()), get_name(r.getName()), r.getHead(), get(r.getBehind())};
}

void put(QueueKey::Builder b, const machine::queue_key& v) {
  b.setQueue(text(v.queue));
  b.setKey(text(v.key));
  b.setId(v.id);
  b.setUntil(put_time(v.until));
}
machine::queue_key get(QueueKey::Reader r) {
  return {get_name(r.getQueue()), get_name(r.getKey()), r.getId(), get_time(r.getUntil())};
}

void put(FiledCard::Builder b, const machine::filed_card& v) {
  b.setQueue(text(v.queue));
  b.setFiling(as_enum<std::uint8_t>(v.how));
  put(b.initCard(), v.card);
}
machine::filed_card get(FiledCard::Reader r) {
  return {get_name(r.getQueue()), get_enum(r.getFiling(), machine::filing::by_id), get(r.getCard())};
}

void put(EntryText::Builder b, const machine::entry_text& v) {
  b.setQueue(text(v.queue));
  b.setId(v.id);
  b.setCreated(put_time(v.created));
  if (!v.type.empty()) b.setType(text(v.type));
  if (!v.message.empty()) b.setMessage(text(v.message));
  if (!v.key.empty()) b.setKey(text(v.key));
  b.setDelay(v.delay.count());
  b.setExpires(v.expires.count());
}
machine::entry_text get(EntryText::Reader r) {
  return {get_name(r.getQueue()),     r.getId(),
          get_time(r.getCreated()),   get_text(r.getType()),
          get_text(r.getMessage()),   get_name(r.getKey()),
          get_duration(r.getDelay()), get_duration(r.getExpires())};
}

// ---- requests and answers -------------------------------------------------------------------------------------------

void put(EndEntry::Builder b, const end_entry& v) {
  b.setQueue(text(v.queue));
  put(b.initEnd(), v.end);
}
end_entry get(EndEntry::Reader r) { return {get_name(r.getQueue()), get(r.getEnd())}; }

void put(TellProgress::Builder b, const tell_progress& v) {
  b.setQueue(text(v.queue));
  b.setFence(v.fence);
  if (!v.text.empty()) b.setText(text(v.text));
}
tell_progress get(TellProgress::Reader r) { return {get_name(r.getQueue()), r.getFence(), get_text(r.getText())}; }

void put(ListAside::Builder b, const list_aside& v) {
  b.setQueue(text(v.queue));
  b.setAfter(v.after);
  b.setMax(v.max);
}
list_aside get(ListAside::Reader r) { return {get_name(r.getQueue()), r.getAfter(), r.getMax()}; }

void put(QueueEntry::Builder b, const queue_entry& v) {
  put(b.initItem(), v.item);
  b.setId(v.id);
  b.setFence(v.fence);
  b.setAttempt(v.attempt);
  b.setCreated(put_time(v.created));
  if (!v.error.empty()) b.setError(text(v.error));
}
queue_entry get(QueueEntry::Reader r) {
  return {get(r.getItem()), r.getId(), r.getFence(), r.getAttempt(), get_time(r.getCreated()), get_text(r.getError())};
}

void put(EntryGiven::Builder b, const entry_given& v) {
  put(b.initEntry(), v.entry);
  b.setEpoch(v.epoch.value);
  b.setDeadlineRawNs(v.deadline_raw_ns);
  b.setDeadlineBootNs(v.deadline_boot_ns);
}
entry_given get(EntryGiven::Reader r) {
  return {get(r.getEntry()), session_epoch(r.getEpoch()), r.getDeadlineRawNs(), r.getDeadlineBootNs()};
}

void put(EntryList::Builder b, const entry_list& v) {
  put_list(b.initEntries(count(v.entries)), v.entries);
  b.setMore(v.more);
  b.setNext(v.next);
}
entry_list get(EntryList::Reader r) { return {get_list(r.getEntries()), r.getMore(), r.getNext()}; }

void put(RunningEntry::Builder b, const running_entry& v) {
  b.setId(v.id);
  b.setAttempt(v.attempt);
  b.setBegan(put_time(v.began));
  if (!v.progress.empty()) b.setProgress(text(v.progress));
}
running_entry get(RunningEntry::Reader r) {
  return {r.getId(), r.getAttempt(), get_time(r.getBegan()), get_text(r.getProgress())};
}

void put(QueueInfo::Builder b, const queue_info& v) {
  b.setName(text(v.name));
  put(b.initOptions(), v.options);
  b.setDue(v.due);
  b.setBehind(v.behind);
  b.setLater(v.later);
  b.setTaken(v.taken);
  b.setAside(v.aside);
  b.setBytes(v.bytes);
  b.setPlaces(v.places);
  b.setOldest(v.oldest.count());
  b.setRate(v.rate);
  put(b.initTotals(), v.totals);
  if (!v.warning.empty()) b.setWarning(text(v.warning));
  put_list(b.initHere(count(v.here)), v.here);
}
queue_info get(QueueInfo::Reader r) {
  return {get_name(r.getName()),
          get(r.getOptions()),
          r.getDue(),
          r.getBehind(),
          r.getLater(),
          r.getTaken(),
          r.getAside(),
          r.getBytes(),
          r.getPlaces(),
          get_duration(r.getOldest()),
          r.getRate(),
          get(r.getTotals()),
          get_text(r.getWarning()),
          get_list(r.getHere())};
}

}  // namespace coterie::wire::schema
