// The codecs of journals that tools/codecs does not generate, and the schema of each record.
#pragma once

#include "journals.codec.h"
#include "services/journals/types.hpp"
#include "wire/structs.hpp"

namespace coterie::wire::schema {

void put(JournalEntry::Builder, const machine::journal_entry&);
machine::journal_entry get(JournalEntry::Reader);
void put(JournalRecord::Builder, const machine::journal_record&);
machine::journal_record get(JournalRecord::Reader);
void put(JournalBucket::Builder, const machine::journal_bucket&);
machine::journal_bucket get(JournalBucket::Reader);
void put(JournalKey::Builder, const machine::journal_key&);
machine::journal_key get(JournalKey::Reader);
void put(JournalBlock::Builder, const machine::journal_block&);
machine::journal_block get(JournalBlock::Reader);

/// About how many bytes they take.
std::size_t size_of(const std::vector<machine::journal_entry>&);

template <>
struct stored_as<machine::journal_record> : root<JournalRecord> {};
template <>
struct stored_as<machine::journal_bucket> : root<JournalBucket> {};
template <>
struct stored_as<machine::journal_key> : root<JournalKey> {};
template <>
struct stored_as<machine::journal_block> : root<JournalBlock> {
  static std::size_t size_of(const machine::journal_block& v) { return usual_size + schema::size_of(v.entries); }
};

}  // namespace coterie::wire::schema
