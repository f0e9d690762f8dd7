#include "services/journals/codec.hpp"

namespace coterie::wire::schema {

void put(JournalEntry::Builder b, const machine::journal_entry& v) {
  b.setId(v.id);
  b.setOrdinal(v.ordinal);
  b.setCreated(put_time(v.created));
  b.setType(text(v.type));
  b.setMessage(text(v.message));
}

machine::journal_entry get(JournalEntry::Reader r) {
  return {r.getId(), r.getOrdinal(), get_time(r.getCreated()), get_text(r.getType()), get_text(r.getMessage())};
}

void put(JournalRecord::Builder b, const machine::journal_record& v) {
  b.setName(text(v.name));
  b.setFirst(v.first);
  b.setLast(v.last);
  b.setCount(v.count);
  b.setTrimmed(v.trimmed);
  b.setTotal(v.total);
  b.setKeep(v.keep.count());
  b.setLastCreated(put_time(v.last_created));
  b.setMessagePoints(v.message_points);
  b.setForgottenKey(v.forgotten_key.value);
  b.setOrigin(v.origin);
}

machine::journal_record get(JournalRecord::Reader r) {
  return {get_text(r.getName()),
          r.getFirst(),
          r.getLast(),
          r.getCount(),
          r.getTrimmed(),
          r.getTotal(),
          get_duration(r.getKeep()),
          get_time(r.getLastCreated()),
          r.getMessagePoints(),
          log_index(r.getForgottenKey()),
          r.getOrigin()};
}

void put(JournalBucket::Builder b, const machine::journal_bucket& v) {
  b.setJournal(text(v.journal));
  b.setFirst(v.first);
  b.setLast(v.last);
  b.setCount(v.count);
  b.setNewest(put_time(v.newest));
}

machine::journal_bucket get(JournalBucket::Reader r) {
  return {get_text(r.getJournal()), r.getFirst(), r.getLast(), r.getCount(), get_time(r.getNewest())};
}

void put(JournalKey::Builder b, const machine::journal_key& v) {
  b.setJournal(text(v.journal));
  b.setKey(text(v.key));
  b.setFirst(v.first);
  b.setLast(v.last);
  b.setStored(v.stored.value);
  b.setAutomatic(v.automatic);
}

machine::journal_key get(JournalKey::Reader r) {
  return {get_text(r.getJournal()), get_text(r.getKey()), r.getFirst(), r.getLast(),
          log_index(r.getStored()), r.getAutomatic()};
}

void put(JournalBlock::Builder b, const machine::journal_block& v) {
  b.setJournal(text(v.journal));
  put_list(b.initEntries(count(v.entries)), v.entries);
}

machine::journal_block get(JournalBlock::Reader r) {
  machine::journal_block v{get_text(r.getJournal()), get_list(r.getEntries())};
  require(!v.entries.empty(), "a block without entries");
  return v;
}

std::size_t size_of(const std::vector<machine::journal_entry>& list) {
  std::size_t n = 0;
  for (const auto& e : list) n += 56 + e.type.size() + e.message.size();
  return n;
}

}  // namespace coterie::wire::schema
