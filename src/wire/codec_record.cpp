// The values of the replicated state; a key's first letter says which struct its value is.
#include "wire/codec.hpp"
#include "wire/structs.hpp"

namespace coterie::wire {
namespace schema {

void put(IdRange::Builder b, const machine::id_range& v) {
  b.setFirst(v.first);
  b.setLast(v.last);
}
machine::id_range get(IdRange::Reader r) { return {r.getFirst(), r.getLast()}; }

namespace {

machine::outcome get_outcome(Outcome o) { return get_enum(o, machine::outcome::lost); }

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
          {r.getRemovedJournalId(), log_index(r.getRemovedKey())}};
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
  return v;
}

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

void put(ValueRecord::Builder b, const machine::kv_record& v) {
  b.setKey(text(v.key));
  b.setValue(blob(v.is.value));
  b.setRevision(v.is.revision);
  b.setOwner(v.is.owner.value);
  b.setEnds(put_time(v.is.ends));
  b.setApart(v.is.apart);
}
machine::kv_record get(ValueRecord::Reader r) {
  return {
      get_text(r.getKey()),
      {get_string(r.getValue()), r.getRevision(), session_epoch(r.getOwner()), get_time(r.getEnds()), r.getApart()}};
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
}
machine::journal_key get(JournalKey::Reader r) {
  return {get_text(r.getJournal()), get_text(r.getKey()), r.getFirst(), r.getLast(), log_index(r.getStored())};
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

void put(JobOutput::Builder b, const machine::job_output_record& v) {
  b.setJob(text(v.job));
  b.setNumber(v.number);
  b.setText(text(v.text));
}
machine::job_output_record get(JobOutput::Reader r) {
  return {get_text(r.getJob()), r.getNumber(), get_text(r.getText())};
}

}  // namespace

void put(JobRun::Builder b, const machine::job_run_record& v) {
  b.setJob(text(v.job));
  b.setNumber(v.number);
  b.setVersion(v.version);
  b.setScheduled(put_time(v.scheduled));
  b.setAttempt(v.attempt);
  b.setCoalesced(v.coalesced);
  b.setFence(v.fence);
  b.setSession(v.session.value);
  put_id(b.initNode(), v.node);
  b.setClaimed(put_time(v.claimed));
  put_optional(b.initStarted(), v.started);
  put_optional(b.initTook(), v.took);
  put_optional(b.initOutcome(), v.what, as_enum<Outcome, machine::outcome>);
  b.setMessage(text(v.message));
  b.setByHand(v.by_hand);
  b.setFollows(v.follows);
  b.setCancelled(v.cancelled);
  b.setRetry(v.retry);
  b.setNotBefore(put_time(v.not_before));
  b.setOutput(v.output);
  b.setApart(v.apart);
}

machine::job_run_record get(JobRun::Reader r) {
  machine::job_run_record v;
  v.job = get_text(r.getJob());
  v.number = r.getNumber();
  v.version = r.getVersion();
  v.scheduled = get_time(r.getScheduled());
  v.attempt = r.getAttempt();
  v.coalesced = r.getCoalesced();
  v.fence = r.getFence();
  v.session = session_epoch(r.getSession());
  v.node = get_id<node_id>(r.getNode());
  v.claimed = get_time(r.getClaimed());
  v.started = get_optional_time(r.getStarted());
  v.took = get_optional_duration(r.getTook());
  v.what = get_optional(r.getOutcome(), get_outcome);
  v.message = get_text(r.getMessage());
  v.by_hand = r.getByHand();
  v.follows = r.getFollows();
  v.cancelled = r.getCancelled();
  v.retry = r.getRetry();
  v.not_before = get_time(r.getNotBefore());
  v.output = r.getOutput();
  v.apart = r.getApart();
  return v;
}

void put(TimeRange::Builder b, const machine::time_range& v) {
  b.setFirst(put_time(v.first));
  b.setLast(put_time(v.last));
}
machine::time_range get(TimeRange::Reader r) { return {get_time(r.getFirst()), get_time(r.getLast())}; }

void put(JobRecord::Builder b, const machine::job_record& v) {
  b.setId(text(v.id));
  put(b.initConfig(), v.config);
  b.setVersion(v.version);
  b.setOwner(v.owner.value);
  put_optional(b.initNext(), v.next);
  put_optional(b.initLast(), v.last);
  put_optional(b.initLastOutcome(), v.last_outcome, as_enum<Outcome, machine::outcome>);
  put_list(b.initRunning(count(v.running)), v.running);
  put_list(b.initOwed(count(v.owed)), v.owed);
  b.setHistoryFirst(v.history_first);
  b.setHistoryCount(v.history_count);
  b.setCreated(put_time(v.created));
  if (!v.claimed.empty()) put_list(b.initClaimed(count(v.claimed)), v.claimed);
  b.setOffset(put_offset(v.offset));
  b.setRules(v.rules);
  b.setPaused(v.paused);
  b.setByHand(put_time(v.by_hand));
  b.setSucceeded(put_time(v.succeeded));
  b.setRecorded(put_time(v.recorded));
}

machine::job_record get(JobRecord::Reader r) {
  machine::job_record v;
  v.id = get_text(r.getId());
  get(r.getConfig(), v.config);
  v.version = r.getVersion();
  v.owner = session_epoch(r.getOwner());
  v.next = get_optional_time(r.getNext());
  v.last = get_optional_time(r.getLast());
  v.last_outcome = get_optional(r.getLastOutcome(), get_outcome);
  v.running = get_list(r.getRunning());
  v.owed = get_list(r.getOwed());
  v.history_first = r.getHistoryFirst();
  v.history_count = r.getHistoryCount();
  v.created = get_time(r.getCreated());
  v.claimed = get_list(r.getClaimed());
  v.offset = std::chrono::minutes(r.getOffset());
  v.rules = r.getRules();
  v.paused = r.getPaused();
  v.by_hand = get_time(r.getByHand());
  v.succeeded = get_time(r.getSucceeded());
  v.recorded = get_time(r.getRecorded());
  return v;
}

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

std::size_t size_of(const std::vector<machine::journal_entry>& list) {
  std::size_t n = 0;
  for (const auto& e : list) n += 56 + e.type.size() + e.message.size();
  return n;
}

namespace {

template <class Root, class T>
shared_bytes encode_as(const T& v, std::size_t size = usual_size) {
  return build<Root>(0, size, [&](typename Root::Builder b) { put(b, v); });
}
template <class Root>
result<machine::record> decode_as(byte_view value) {
  return decode<Root>(value, [](typename Root::Reader r) -> machine::record { return get(r); });
}
template <class Root, class T>
result<machine::record> decode_as(byte_view value) {
  return decode<Root>(value, [](typename Root::Reader r) -> machine::record { return get_as<T>(r); });
}

struct encode_record {
  shared_bytes operator()(const machine::global_record& v) const { return encode_as<GlobalRecord>(v); }
  shared_bytes operator()(const machine::member_record& v) const { return encode_as<MemberRecord>(v); }
  shared_bytes operator()(const machine::session_record& v) const {
    return encode_as<SessionRecord>(v, 512 + v.used.size() * 72);
  }
  shared_bytes operator()(const machine::lock_record& v) const { return encode_as<LockRecord>(v); }
  shared_bytes operator()(const machine::job_record& v) const { return encode_as<JobRecord>(v); }
  shared_bytes operator()(const machine::journal_record& v) const { return encode_as<JournalRecord>(v); }
  shared_bytes operator()(const machine::journal_bucket& v) const { return encode_as<JournalBucket>(v); }
  shared_bytes operator()(const machine::journal_key& v) const { return encode_as<JournalKey>(v); }
  shared_bytes operator()(const machine::journal_block& v) const {
    return encode_as<JournalBlock>(v, usual_size + size_of(v.entries));
  }
  shared_bytes operator()(const machine::job_run_record& v) const { return encode_as<JobRun>(v); }
  shared_bytes operator()(const machine::job_output_record& v) const {
    return encode_as<JobOutput>(v, 512 + v.text.size());
  }
  shared_bytes operator()(const machine::kv_record& v) const {
    return encode_as<ValueRecord>(v, 512 + v.is.value.size());
  }
  shared_bytes operator()(const machine::kv_text& v) const { return encode_as<KvText>(v, 512 + v.value.size()); }
  shared_bytes operator()(const machine::queue_record& v) const { return encode_as<QueueRecord>(v); }
  shared_bytes operator()(const machine::queue_group& v) const { return encode_as<QueueGroup>(v); }
  shared_bytes operator()(const machine::queue_key& v) const { return encode_as<QueueKey>(v); }
  shared_bytes operator()(const machine::queue_removal& v) const {
    return encode_as<QueueRemoval>(v, 512 + 8 * v.ids.size());
  }
  shared_bytes operator()(const machine::filed_card& v) const { return encode_as<FiledCard>(v); }
  shared_bytes operator()(const machine::token_record& v) const { return encode_as<Token>(v); }
  shared_bytes operator()(const machine::client_record& v) const { return encode_as<ClientRecord>(v); }
  shared_bytes operator()(const machine::instance_record& v) const { return encode_as<InstanceRecord>(v); }
  shared_bytes operator()(const machine::entry_text& v) const {
    return encode_as<EntryText>(v, 512 + v.message.size());
  }
};

}  // namespace
}  // namespace schema

shared_bytes encode(const machine::record& v) { return std::visit(schema::encode_record{}, v); }

result<machine::record> decode_record(byte_view key, byte_view value) {
  switch (key.empty() ? '\0' : static_cast<char>(key[0])) {
    case 'g':
      return schema::decode_as<schema::GlobalRecord>(value);
    case 'm':
      return schema::decode_as<schema::MemberRecord>(value);
    case 's':
      return schema::decode_as<schema::SessionRecord>(value);
    case 'l':
      return schema::decode_as<schema::LockRecord>(value);
    case 'j':
      return schema::decode_as<schema::JobRecord>(value);
    case 'q':
      return schema::decode_as<schema::JournalRecord>(value);
    case 'b':
      return schema::decode_as<schema::JournalBucket>(value);
    case 'k':
      return schema::decode_as<schema::JournalKey>(value);
    case 'E':
      return schema::decode_as<schema::JournalBlock>(value);
    case 'H':
      return schema::decode_as<schema::JobRun>(value);
    case 'O':
      return schema::decode_as<schema::JobOutput>(value);
    case 'v':
      return schema::decode_as<schema::ValueRecord>(value);
    case 'V':
      return schema::decode_as<schema::KvText, machine::kv_text>(value);
    case 'u':
      return schema::decode_as<schema::QueueRecord, machine::queue_record>(value);
    case 'p':
      return schema::decode_as<schema::QueueGroup, machine::queue_group>(value);
    case 'd':
      return schema::decode_as<schema::QueueKey, machine::queue_key>(value);
    case 'r':
      return schema::decode_as<schema::QueueRemoval, machine::queue_removal>(value);
    case 't':
    case 'L':
    case 'P':
      return schema::decode_as<schema::FiledCard, machine::filed_card>(value);
    case 'T':
      return schema::decode_as<schema::EntryText, machine::entry_text>(value);
    case 'o':
      return schema::decode_as<schema::Token, machine::token_record>(value);
    case 'c':
      return schema::decode_as<schema::ClientRecord, machine::client_record>(value);
    case 'i':
      return schema::decode_as<schema::InstanceRecord, machine::instance_record>(value);
    default:
      return fail(
          errc::bad_argument,
          "a record of the replicated state has an unknown type: it is damaged or was written by a newer version");
  }
}

}  // namespace coterie::wire
