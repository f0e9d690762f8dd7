// What nodes say to each other on streams.
#include <string>
#include <string_view>

#include "messages.codec.h"
#include "node/codecs.hpp"
#include "peer.capnp.h"
#include "services/messages/shared_stream.hpp"
#include "wire/frame_building.hpp"

namespace coterie::wire {

namespace schema {
namespace {

constexpr int peer_nesting = 10;  // a list of messages, each with a list of entries that have lists of ids

/// About how many bytes it takes.
std::size_t hint_of(const peer_message& v) {
  std::size_t n = 512;
  const auto add = [&](const std::vector<raft::entry>& entries) {
    for (const auto& e : entries) n += 40 + e.payload.size();
  };
  if (const auto* m = get_if<raft::message>(&v)) {
    if (const auto* append = std::get_if<raft::append_request>(&m->body)) add(append->entries);
  } else if (const auto* r = get_if<fetched>(&v)) {
    add(r->entries);
  } else if (const auto* f = get_if<forward>(&v)) {
    for (const auto& c : f->commands) n += 16 + c.size();
  } else if (const auto* chunk = get_if<snapshot_chunk>(&v)) {
    n += size_of(chunk->items) + size_of(chunk->erased);
  } else if (const auto* p = get_if<swim::push_pull>(&v)) {
    for (const auto& s : p->statements) n += encoded_size(s);
    for (const auto& u : p->user) n += encoded_size(u);
  } else if (const auto* check = get_if<link_check>(&v)) {
    n += check->padding.size();
  } else if (const auto* u = get_if<user_message>(&v)) {
    n += u->body.size();
  } else if (const auto* question = get_if<user_question>(&v)) {
    n += question->body.size();
  } else if (const auto* answer = get_if<user_answer>(&v)) {
    n += answer->body.size();
    for (const auto& instance : answer->roster) n += 16 + instance.size();
  } else if (const auto* gone = get_if<invalidations>(&v)) {
    for (const auto& i : gone->list) n += 104 + i.mark.size() + (i.copy && i.copy->value ? i.copy->value->size() : 0);
  } else if (const auto* q = get_if<lock_question>(&v)) {
    for (const auto& g : q->grants) n += 32 + g.name.size();
  } else if (const auto* told = get_if<lock_reply>(&v)) {
    for (const auto& use : told->uses) n += 64 + use.name.size() + use.label.size();
  } else if (const auto* own = get_if<plugins_report>(&v)) {
    for (const auto& [name, version] : own->plugins) n += 32 + name.size() + version.size();
  } else if (const auto* s = get_if<services_report>(&v)) {
    for (const auto& c : s->cursors) n += 48 + c.journal.size();
    for (const auto& c : s->caches) n += 64 + c.name.size();
  }
  return n;
}

void put(Invalidation::Builder b, const invalidation& v) {
  b.setCache(text(v.cache));
  b.setSeq(v.seq);
  if (v.key) b.setKey(blob(*v.key));
  b.setWantAck(v.want_ack);
  if (v.copy) put(b.initCopy(), *v.copy);
  if (!v.mark.empty()) b.setMark(text(v.mark));
}
invalidation get(Invalidation::Reader r) {
  const auto cache = r.getCache();
  const auto prefix = std::string_view(cache.cStr()).starts_with(shared_stream) ? shared_stream : std::string_view();
  invalidation v{std::string(prefix) + get_name(cache.slice(prefix.size())), r.getSeq(), std::nullopt, r.getWantAck()};
  if (r.hasKey()) v.key = get_string(r.getKey());
  if (r.hasCopy()) get(r.getCopy(), v.copy.emplace());
  v.mark = get_name(r.getMark());
  return v;
}

struct put_peer {
  Peer::Builder b;
  void operator()(const swim::hello& v) { put(b.initHello(), v); }
  void operator()(const swim::genesis_message& v) { put(b.initGenesis(), v); }
  void operator()(const swim::push_pull& v) { put(b.initPushPull(), v); }
  void operator()(const swim::stream_ping& v) {
    auto m = b.initStreamPing();
    m.setProbe(v.probe);
    put_id(m.initTarget(), v.target);
  }
  void operator()(const swim::stream_ack& v) {
    auto m = b.initStreamAck();
    m.setProbe(v.probe);
    put_id(m.initFrom(), v.from);
  }
  void operator()(const raft::message& v) { put(b.initRaft(), v); }
  void operator()(const join_request& v) {
    auto m = b.initJoinRequest();
    put_id(m.initId(), v.id);
    m.setName(text(v.name));
    put_address(m.initAt(), v.at);
    m.setBoot(v.boot.value);
    m.setGrants(v.grants.value);
  }
  void operator()(const join_answer& v) {
    auto m = b.initJoinAnswer();
    m.setVerdict(static_cast<std::uint8_t>(v.verdict));
    m.setReason(text(v.reason));
    m.setAsOf(v.as_of.value);
  }
  void operator()(const hand_over& v) { put_id(b.initHandOver().initTo(), v.to); }
  void operator()(const forward& v) {
    auto commands = b.initForward().initCommands(count(v.commands));
    for (capnp::uint i = 0; i < count(v.commands); ++i) commands.set(i, blob(v.commands[i].view()));
  }
  void operator()(const forward_refused& v) {
    auto m = b.initForwardRefused();
    put_list(m.initRequests(count(v.requests)), v.requests, [](RefusedRequest::Builder q, const auto& request) {
      q.setSession(request.first.value);
      q.setSeq(request.second.value);
    });
    m.setCode(put_code(v.code));
  }
  void operator()(const keepalives& v) {
    auto m = b.initKeepalives();
    put_list(m.initList(count(v.list)), v.list, [](Keepalive::Builder k, const keepalive& one) {
      k.setEpoch(one.epoch.value);
      k.setId(one.id);
      put_ids(k.initUnanswered(count(one.unanswered)), one.unanswered);
      k.setLeaderTerm(one.leader.value);
    });
    m.setForLeader(v.for_leader);
  }
  void operator()(const keepalive_acks& v) {
    put_list(b.initKeepaliveAcks(count(v.list)), v.list, [](KeepaliveAck::Builder k, const keepalive_ack& one) {
      k.setEpoch(one.epoch.value);
      k.setId(one.id);
      k.setEnded(one.ended);
      k.setCommit(one.commit.value);
    });
  }
  void operator()(const fetch& v) {
    auto m = b.initFetch();
    m.setId(v.id);
    m.setNext(v.next.value);
    put_id(m.initChain(), v.chain);
    m.setDepth(v.depth);
    m.setAhead(v.ahead);
  }
  void operator()(const fetched& v) {
    auto m = b.initFetched();
    m.setId(v.id);
    m.setVerdict(static_cast<std::uint8_t>(v.verdict));
    put_list(m.initEntries(count(v.entries)), v.entries);
    m.setCommit(v.commit.value);
    put_id(m.initLeader(), v.leader);
    m.setTerm(v.term.value);
    m.setDepth(v.depth);
    m.setAge(v.age.count());
  }
  void operator()(const lock_question& v) {
    auto m = b.initLockQuestion();
    m.setId(v.id);
    put_list(m.initGrants(count(v.grants)), v.grants, [](HeldGrant::Builder g, const held_grant& one) {
      g.setName(text(one.name));
      g.setGrant(one.grant.value);
    });
    m.setLast(v.last);
  }
  void operator()(const lock_reply& v) {
    auto m = b.initLockReply();
    m.setId(v.id);
    put_list(m.initUses(count(v.uses)), v.uses);
  }
  void operator()(const services_question&) { b.setServicesQuestion(); }
  void operator()(const services_report& v) {
    auto m = b.initServicesReport();
    const auto put_cursor = [](JournalCursor::Builder c, const journal_cursor& one) {
      c.setJournal(text(one.journal));
      c.setId(one.id);
      c.setOrdinal(one.ordinal);
      if (!one.consumer.empty()) c.setConsumer(text(one.consumer));
    };
    put_list(m.initCursors(count(v.cursors)), v.cursors, put_cursor);
    if (!v.consumers.empty()) put_list(m.initConsumers(count(v.consumers)), v.consumers, put_cursor);
    put_list(m.initCaches(count(v.caches)), v.caches);
  }
  void operator()(const plugins_question&) { b.setComponentsQuestion(); }
  void operator()(const plugins_report& v) { put_map(b.initComponentsReport(count(v.plugins)), v.plugins); }
  void operator()(const key_order& v) {
    auto m = b.initKeyOrder();
    m.setId(v.id);
    m.setChange(to_wire(v.step.what));
    m.setKeys(blob(v.step.keys));
    m.setName(text(v.step.name));
  }
  void operator()(const key_report& v) {
    auto m = b.initKeyReport();
    m.setId(v.id);
    m.setOutcome(static_cast<std::uint8_t>(v.outcome));
    m.setWhy(text(v.why));
  }
  void operator()(const snapshot_chunk& v) {
    auto m = b.initSnapshotChunk();
    m.setTransfer(v.transfer);
    m.setNumber(v.number);
    m.setTerm(v.term.value);
    put(m.initMeta(), v.meta);
    put_id(m.initChain(), v.chain);
    put_list(m.initItems(count(v.items)), v.items);
    m.setLast(v.last);
    if (!v.erased.empty()) put_list(m.initErased(count(v.erased)), v.erased);
  }
  void operator()(const snapshot_ack& v) {
    auto m = b.initSnapshotAck();
    m.setTransfer(v.transfer);
    m.setNumber(v.number);
    m.setOk(v.ok);
    m.setInstalled(v.installed);
  }
  void operator()(const invalidations& v) {
    auto m = b.initInvalidations();
    m.setBoot(v.boot.value);
    put_list(m.initList(count(v.list)), v.list, [](Invalidation::Builder i, const invalidation& one) { put(i, one); });
  }
  void operator()(const invalidation_ack& v) {
    auto m = b.initInvalidationAck();
    m.setBoot(v.boot.value);
    m.setCache(text(v.cache));
    m.setSeq(v.seq);
  }
  void operator()(const invalidation_pull& v) {
    auto m = b.initInvalidationPull();
    m.setCache(text(v.cache));
    m.setBoot(v.boot.value);
    m.setAfter(v.after);
  }
  void operator()(const invalidation_gone& v) {
    auto m = b.initInvalidationGone();
    m.setCache(text(v.cache));
    m.setBoot(v.boot.value);
    m.setLast(v.last);
  }
  void operator()(const user_message& v) {
    auto m = b.initUserMessage();
    m.setChannel(text(v.channel));
    m.setBody(blob(v.body));
    m.setBoot(v.boot.value);
    m.setSeq(v.seq);
    if (!v.client_id.empty()) m.setClientId(text(v.client_id));
    if (!v.instance.empty()) m.setInstance(text(v.instance));
  }
  void operator()(const user_question& v) {
    auto m = b.initUserQuestion();
    m.setId(v.id);
    m.setChannel(text(v.channel));
    m.setBody(blob(v.body));
    m.setPatienceMs(v.patience.count());
    m.setEachInstance(v.each_instance);
    if (!v.instance.empty()) m.setInstance(text(v.instance));
  }
  void operator()(const gate_question& v) { b.setGateQuestion(v.id); }
  void operator()(const gate_report& v) {
    auto m = b.initGateReport();
    m.setId(v.id);
    m.setIs(v.what.is);
    m.setMayFail(v.what.may_fail);
    m.setWhy(text(v.what.why));
  }
  void operator()(const gate_probe& v) {
    auto m = b.initGateProbe();
    m.setRound(v.round);
    put_id(m.initOne(), v.one);
    put_id(m.initOther(), v.other);
    put_ids(m.initRoute(count(v.route)), v.route);
  }
  void operator()(const link_check& v) { b.setLinkCheck(blob(v.padding)); }
  void operator()(const site_report& v) {
    auto m = b.initSiteReport();
    put_list(m.initWays(count(v.ways)), v.ways, [](Way::Builder w, const way& one) {
      put_id(w.initTo(), one.to);
      w.setTakesUs(one.takes_us);
    });
    m.setUsualSyncUs(v.usual_sync_us);
    m.setSlowSyncUs(v.slow_sync_us);
  }
  void operator()(const user_answer& v) {
    auto m = b.initUserAnswer();
    m.setId(v.id);
    m.setKind(static_cast<std::uint8_t>(v.what));
    m.setBody(blob(v.body));
    if (v.instance) m.setInstance(text(*v.instance));
    if (!v.roster.empty()) put_texts(m.initRoster(count(v.roster)), v.roster);
  }
};

forward_refused get_refused(Peer::ForwardRefused::Reader r) {
  return {get_list(r.getRequests(),
                   [](RefusedRequest::Reader q) {
                     return std::pair(session_epoch(q.getSession()), request_seq(q.getSeq()));
                   }),
          get_code(r.getCode())};
}

snapshot_chunk get_chunk(Peer::SnapshotChunk::Reader r) {
  snapshot_chunk v;
  v.transfer = r.getTransfer();
  v.number = r.getNumber();
  v.term = term_number(r.getTerm());
  v.meta = get(r.getMeta());
  v.chain = get_id<hash128_value>(r.getChain());
  v.items = get_list(r.getItems());
  v.erased = get_list(r.getErased());
  v.last = r.getLast();
  return v;
}

fetched get_fetched(Peer::Fetched::Reader r) {
  fetched v;
  v.id = r.getId();
  v.verdict = get_enum(r.getVerdict(), fetch_verdict::fork);
  v.entries = get_list(r.getEntries());
  v.commit = log_index(r.getCommit());
  v.leader = get_id<node_id>(r.getLeader());
  v.term = term_number(r.getTerm());
  v.depth = r.getDepth();
  v.age = get_duration(r.getAge());
  return v;
}

peer_message get_message(Peer::Reader r) {
  switch (r.which()) {
    case Peer::HELLO:
      return get(r.getHello());
    case Peer::GENESIS:
      return get(r.getGenesis());
    case Peer::PUSH_PULL:
      return get(r.getPushPull());
    case Peer::STREAM_PING: {
      const auto m = r.getStreamPing();
      return swim::stream_ping{m.getProbe(), get_id<node_id>(m.getTarget())};
    }
    case Peer::STREAM_ACK: {
      const auto m = r.getStreamAck();
      return swim::stream_ack{m.getProbe(), get_id<node_id>(m.getFrom())};
    }
    case Peer::RAFT:
      return get(r.getRaft());
    case Peer::JOIN_REQUEST: {
      const auto m = r.getJoinRequest();
      return join_request{get_id<node_id>(m.getId()), get_name(m.getName()), get_address(m.getAt()),
                          boot_epoch(m.getBoot()), log_index(m.getGrants())};
    }
    case Peer::JOIN_ANSWER: {
      const auto m = r.getJoinAnswer();
      return join_answer{get_enum(m.getVerdict(), join_verdict::forgotten), get_text(m.getReason()),
                         log_index(m.getAsOf())};
    }
    case Peer::HAND_OVER:
      return hand_over{get_id<node_id>(r.getHandOver().getTo())};
    case Peer::FORWARD:
      return forward{get_list(r.getForward().getCommands(), get_shared)};
    case Peer::FORWARD_REFUSED:
      return get_refused(r.getForwardRefused());
    case Peer::KEEPALIVES: {
      const auto m = r.getKeepalives();
      return keepalives{get_list(m.getList(),
                                 [](Keepalive::Reader k) {
                                   return keepalive{session_epoch(k.getEpoch()), k.getId(), get_ids(k.getUnanswered()),
                                                    term_number(k.getLeaderTerm())};
                                 }),
                        m.getForLeader()};
    }
    case Peer::KEEPALIVE_ACKS:
      return keepalive_acks{get_list(r.getKeepaliveAcks(), [](KeepaliveAck::Reader k) {
        return keepalive_ack{session_epoch(k.getEpoch()), k.getId(), k.getEnded(), log_index(k.getCommit())};
      })};
    case Peer::FETCH: {
      const auto m = r.getFetch();
      return fetch{m.getId(), log_index(m.getNext()), get_id<hash128_value>(m.getChain()), m.getDepth(), m.getAhead()};
    }
    case Peer::LOCK_QUESTION: {
      const auto m = r.getLockQuestion();
      return lock_question{m.getId(),
                           get_list(m.getGrants(),
                                    [](HeldGrant::Reader g) {
                                      return held_grant{get_name(g.getName()), grant_id(g.getGrant())};
                                    }),
                           m.getLast()};
    }
    case Peer::LOCK_REPLY: {
      const auto m = r.getLockReply();
      return lock_reply{m.getId(), get_list(m.getUses(), get_as<lock_use, LockUse::Reader>)};
    }
    case Peer::SERVICES_QUESTION:
      return services_question{};
    case Peer::SERVICES_REPORT: {
      const auto m = r.getServicesReport();
      const auto get_cursor = [](JournalCursor::Reader c) {
        return journal_cursor{get_name(c.getJournal()), c.getId(), c.getOrdinal(), get_name(c.getConsumer())};
      };
      return services_report{get_list(m.getCursors(), get_cursor),
                             get_list(m.getCaches(), get_as<cache_info, CacheInfo::Reader>),
                             get_list(m.getConsumers(), get_cursor)};
    }
    case Peer::COMPONENTS_QUESTION:
      return plugins_question{};
    case Peer::COMPONENTS_REPORT:
      return plugins_report{get_text_map(r.getComponentsReport())};
    case Peer::KEY_ORDER: {
      const auto m = r.getKeyOrder();
      return key_order{m.getId(),
                       {get_enum(m.getChange(), key_change::remove), secret_text(as_text(get_view(m.getKeys()))),
                        get_name(m.getName())}};
    }
    case Peer::KEY_REPORT: {
      const auto m = r.getKeyReport();
      return key_report{m.getId(), get_enum(m.getOutcome(), key_outcome::refused), get_text(m.getWhy())};
    }
    case Peer::RAFT_MESSAGES:  // of several logs
      break;
    case Peer::FETCHED:
      return get_fetched(r.getFetched());
    case Peer::SNAPSHOT_CHUNK:
      return get_chunk(r.getSnapshotChunk());
    case Peer::SNAPSHOT_ACK: {
      const auto m = r.getSnapshotAck();
      return snapshot_ack{m.getTransfer(), m.getNumber(), m.getOk(), m.getInstalled()};
    }
    case Peer::INVALIDATIONS: {
      const auto m = r.getInvalidations();
      return invalidations{boot_epoch(m.getBoot()),
                           get_list(m.getList(), [](Invalidation::Reader i) { return get(i); })};
    }
    case Peer::INVALIDATION_ACK: {
      const auto m = r.getInvalidationAck();
      return invalidation_ack{boot_epoch(m.getBoot()), get_name(m.getCache()), m.getSeq()};
    }
    case Peer::INVALIDATION_PULL: {
      const auto m = r.getInvalidationPull();
      return invalidation_pull{get_name(m.getCache()), boot_epoch(m.getBoot()), m.getAfter()};
    }
    case Peer::INVALIDATION_GONE: {
      const auto m = r.getInvalidationGone();
      return invalidation_gone{get_name(m.getCache()), boot_epoch(m.getBoot()), m.getLast()};
    }
    case Peer::USER_MESSAGE: {
      const auto m = r.getUserMessage();
      return user_message{get_name(m.getChannel()),  get_string(m.getBody()),  boot_epoch(m.getBoot()), m.getSeq(),
                          get_name(m.getClientId()), get_text(m.getInstance())};
    }
    case Peer::USER_QUESTION: {
      const auto m = r.getUserQuestion();
      return user_question{
          m.getId(),           get_name(m.getChannel()), get_string(m.getBody()), get_duration(m.getPatienceMs()),
          m.getEachInstance(), get_text(m.getInstance())};
    }
    case Peer::USER_ANSWER: {
      const auto m = r.getUserAnswer();
      return user_answer{m.getId(), get_enum(m.getKind(), answer_kind::busy), get_string(m.getBody()),
                         m.hasInstance() ? std::optional(get_name(m.getInstance())) : std::nullopt,
                         get_list(m.getRoster(), [](auto name) { return get_name(name); })};
    }
    case Peer::SITE_REPORT: {
      const auto m = r.getSiteReport();
      const auto get_way = [](Way::Reader w) { return way{get_id<node_id>(w.getTo()), w.getTakesUs()}; };
      return site_report{get_list(m.getWays(), get_way), m.getUsualSyncUs(), m.getSlowSyncUs()};
    }
    case Peer::GATE_PROBE: {
      const auto m = r.getGateProbe();
      return gate_probe{m.getRound(), get_id<node_id>(m.getOne()), get_id<node_id>(m.getOther()),
                        get_ids(m.getRoute())};
    }
    case Peer::LINK_CHECK:
      return link_check{get_string(r.getLinkCheck())};
    case Peer::GATE_QUESTION:
      return gate_question{r.getGateQuestion()};
    case Peer::GATE_REPORT: {
      const auto m = r.getGateReport();
      return gate_report{m.getId(), {m.getIs(), m.getMayFail(), get_text(m.getWhy())}};
    }
  }
  refuse_newer("unknown peer message");
}

}  // namespace
}  // namespace schema

bytes encode(const peer_frame& v) {
  return build_frame<schema::Peer>(frame_kind::peer, schema::hint_of(v.body), [&](schema::Peer::Builder b) {
    put_id(b.initCluster(), v.cluster);
    visit_in(engine::all_peer_messages(), v.body, schema::put_peer{b});
  });
}

result<peer_frame> decode_peer(byte_view body) {
  if (auto fits = check_length(body, frame_kind::peer); !fits) return tl::unexpected(std::move(fits.error()));
  return decode<schema::Peer>(
      body,
      [](schema::Peer::Reader r) {
        if (r.getGroup() != 0) refuse_newer("a message about another log");
        return peer_frame{get_id<cluster_id>(r.getCluster()), schema::get_message(r)};
      },
      schema::peer_nesting);
}

}  // namespace coterie::wire
