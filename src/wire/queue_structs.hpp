// put() and get() of what belongs to queues, as structs.hpp has them for all else. Private to src/wire.
#pragma once

#include "wire/coding.hpp"
#include "wire/queue_requests.hpp"
#include "wire/schemas/queue.capnp.h"

namespace coterie::wire {

/// The size in version 0.3.0.
template <>
struct least_room<schema::LaneRecord> {
  static constexpr std::size_t data = 6, pointers = 0;
};

}  // namespace coterie::wire

namespace coterie::wire::schema {

void put(QueueOptions::Builder, const machine::queue_options&);
machine::queue_options get(QueueOptions::Reader);
void put(QueueItem::Builder, const machine::queue_item&);
machine::queue_item get(QueueItem::Reader);
void put(EntryCard::Builder, const machine::entry_card&);
machine::entry_card get(EntryCard::Reader);
void put(EntryEnd::Builder, const machine::entry_end&);
machine::entry_end get(EntryEnd::Reader);
void put(QueueSet::Builder, const machine::queue_set&);
machine::queue_set get(QueueSet::Reader);
void put(QueueAdd::Builder, const machine::queue_add&);
machine::queue_add get(QueueAdd::Reader);
void put(QueueWork::Builder, const machine::queue_work&);
machine::queue_work get(QueueWork::Reader);
void put(QueueEnd::Builder, const machine::queue_end&);
machine::queue_end get(QueueEnd::Reader);
void put(QueueLoad::Builder, const machine::queue_load&);
machine::queue_load get(QueueLoad::Reader);
void put(QueueOrder::Builder, const machine::queue_order&);
machine::queue_order get(QueueOrder::Reader);
void put(LaneRecord::Builder, const machine::lane_record&);
machine::lane_record get(LaneRecord::Reader);
void put(QueueTotals::Builder, const machine::queue_totals&);
machine::queue_totals get(QueueTotals::Reader);
void put(QueueRecord::Builder, const machine::queue_record&);
machine::queue_record get(QueueRecord::Reader);
void put(QueueGroup::Builder, const machine::queue_group&);
machine::queue_group get(QueueGroup::Reader);
void put(QueueKey::Builder, const machine::queue_key&);
machine::queue_key get(QueueKey::Reader);
void put(FiledCard::Builder, const machine::filed_card&);
machine::filed_card get(FiledCard::Reader);
void put(EntryText::Builder, const machine::entry_text&);
machine::entry_text get(EntryText::Reader);
void put(EndEntry::Builder, const end_entry&);
end_entry get(EndEntry::Reader);
void put(TellProgress::Builder, const tell_progress&);
tell_progress get(TellProgress::Reader);
void put(ListAside::Builder, const list_aside&);
list_aside get(ListAside::Reader);
void put(QueueEntry::Builder, const queue_entry&);
queue_entry get(QueueEntry::Reader);
void put(EntryGiven::Builder, const entry_given&);
entry_given get(EntryGiven::Reader);
void put(EntryList::Builder, const entry_list&);
entry_list get(EntryList::Reader);
void put(RunningEntry::Builder, const running_entry&);
running_entry get(RunningEntry::Reader);
void put(QueueInfo::Builder, const queue_info&);
queue_info get(QueueInfo::Reader);

/// About how many bytes they take.
std::size_t size_of(const machine::queue_item&);
std::size_t size_of(const std::vector<machine::queue_item>&);

}  // namespace coterie::wire::schema
